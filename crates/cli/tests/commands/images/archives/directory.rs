//! Tests which files of `imageDir` are loaded into which hosts, and when.

use fleet::fault::{Fault, Trigger};

use super::*;
use crate::host::windows::{mixed, with_windows};
use crate::site::assert_has;

const WORKER: HostId = HostId(1);

/// Writes an archive with one image for a platform such as `linux/amd64`. Its name may be empty.
fn write_archive(path: &Path, image: &str, platform: &str) {
    let (os, architecture) = platform.split_once('/').unwrap();
    let layer = format!("files of {}", path.display());
    let config = serde_json::json!({
        "architecture": architecture,
        "os": os,
        "rootfs": { "type": "layers", "diff_ids": [format!("sha256:{}", rig::hash::sha256(&layer))] },
    });
    let config = config.to_string();
    let name = format!("{}.json", rig::hash::sha256(&config));
    let tags = (!image.is_empty()).then_some([image]);
    let list = serde_json::json!([{ "Config": name, "RepoTags": tags, "Layers": ["layer.tar"] }]);
    let mut archive = tar::Builder::new(std::fs::File::create(path).unwrap());
    for (name, text) in [
        (name.as_str(), config),
        ("layer.tar", layer),
        ("manifest.json", list.to_string()),
    ] {
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        let added = archive.append_data(&mut header, name, text.as_bytes());
        added.unwrap();
    }
    archive.finish().unwrap();
}

/// Returns a directory with an archive of `shop/web:1`.
fn shop() -> tempfile::TempDir {
    let images = tempfile::tempdir().unwrap();
    write_archive(&images.path().join("web.tar"), "shop/web:1", "linux/amd64");
    images
}

fn with_directory(config: &str, images: &tempfile::TempDir) -> String {
    let own = format!("user: lab}}\n    imageDir: {}", images.path().display());
    config.replace("user: lab}", &own)
}

fn has(hosts: &Fleet, host: HostId, image: &str) -> bool {
    hosts.world(|world| world.engine(host).images.find(image).is_some())
}

async fn apply(hosts: &Fleet, config: &str) -> Ran {
    let ran = run(hosts, config, "apply").await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    ran
}

/// Installs a cluster, and waits until MKE runs on all of its nodes.
async fn settled(hosts: Fleet, config: &str) -> Fleet {
    apply(&hosts, config).await;
    tokio::time::sleep(Duration::from_secs(600)).await;
    hosts
}

/// `xz` and `zstd` wrote the files. Each has two streams, and one of zstd is a skippable frame.
#[tokio::test(start_paused = true)]
async fn archives_compressed_with_xz_and_zstd_are_loaded() {
    let images = tempfile::tempdir().unwrap();
    let write = |name: &str, bytes: &[u8]| std::fs::write(images.path().join(name), bytes).unwrap();
    write("a.tar.xz", include_bytes!("../../data/image.tar.xz"));
    write("b.tar.zst", include_bytes!("../../data/image.tar.zst"));
    let hosts = bare();

    apply(&hosts, &with_directory(CONFIG, &images)).await;

    assert!(has(&hosts, WORKER, "shop/xz:1") && has(&hosts, WORKER, "shop/zst:1"));
}

#[tokio::test(start_paused = true)]
async fn other_files_are_named_once_and_macos_metadata_is_skipped() {
    let images = shop();
    for name in ["._web.tar", ".DS_Store", "db.tar.bz2", "notes.txt"] {
        std::fs::write(images.path().join(name), "x").unwrap();
    }
    std::fs::create_dir(images.path().join("old")).unwrap();

    let ran = apply(&bare(), &with_directory(CONFIG, &images)).await;

    let named = "`db.tar.bz2`, `notes.txt`, `old`";
    assert!(ran.stderr.contains(named), "{}", ran.stderr);
    assert!(!ran.stderr.contains("._web"), "{}", ran.stderr);
    assert!(!ran.stderr.contains("DS_Store"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn an_archive_for_another_architecture_is_named_and_not_loaded() {
    let images = shop();
    write_archive(&images.path().join("arm.tar"), "shop/arm:1", "linux/arm64");
    let hosts = bare();

    let ran = apply(&hosts, &with_directory(CONFIG, &images)).await;

    let told = "arm.tar` has images for linux/arm64";
    assert!(ran.stderr.contains(told), "{}", ran.stderr);
    assert!(has(&hosts, WORKER, "shop/web:1") && !has(&hosts, WORKER, "shop/arm:1"));
}

#[tokio::test(start_paused = true)]
async fn new_archives_are_loaded_into_linux_and_windows_nodes() {
    let hosts = settled(mixed("windows-2022"), &with_windows()).await;
    let images = shop();
    write_archive(
        &images.path().join("iis.tar"),
        "shop/iis:1",
        "windows/amd64",
    );
    let config = with_directory(&with_windows(), &images);

    let ran = apply(&hosts, &config).await;

    assert!(has(&hosts, HostId(0), "shop/web:1") && has(&hosts, WORKER, "shop/iis:1"));
    assert!(!ran.stderr.contains("is not loaded"), "{}", ran.stderr);
    assert_eq!(run(&hosts, &config, "plan").await.status, 0);
}

#[tokio::test(start_paused = true)]
async fn collected_images_are_not_loaded_again_until_the_archive_changes() {
    let images = shop();
    let config = with_directory(CONFIG, &images);
    let hosts = settled(bare(), &config).await;
    assert_eq!(hosts.run_script(WORKER, "docker rmi shop/web:1").await, 0);
    hosts.forget_counts();

    apply(&hosts, &config).await;
    assert_eq!(sent(&hosts), (2, 0));

    std::fs::rename(images.path().join("web.tar"), images.path().join("w.tar")).unwrap();
    apply(&hosts, &config).await;
    assert!(has(&hosts, WORKER, "shop/web:1"));

    assert_eq!(run(&hosts, &config, "reset --force").await.status, 0);
    on_all(&hosts, "test ! -e /var/lib/launchpad").await;
}

#[tokio::test(start_paused = true)]
async fn a_load_that_cannot_unpack_an_image_fails_and_is_repeated() {
    let hosts = bare();
    hosts.add_engine_repository("https://repos.mirantis.com", "stable-29.2");
    let config = CONFIG
        .replace("stable-20.10", "stable-29.2")
        .replace("3.8.8", "3.9.7");
    let hosts = settled(hosts, &config).await;
    let images = shop();
    let config = with_directory(&config, &images);
    let mount = "mount -t tmpfs -o ro none /var/lib/containerd/io.containerd.snapshotter.v1.overlayfs/snapshots";
    assert_eq!(hosts.run_script(WORKER, mount).await, 0);

    let failed = run(&hosts, &config, "apply").await;

    assert_eq!(failed.status, 1, "{}", failed.stderr);
    let told = "Error unpacking image shop/web:1";
    assert!(failed.stderr.contains(told), "{}", failed.stderr);
    assert!(!has(&hosts, WORKER, "shop/web:1"));
    assert_eq!(run(&hosts, &config, "plan").await.status, 3);
}

#[tokio::test(start_paused = true)]
async fn a_node_without_mke_and_its_images_gets_known_archives_again() {
    let (images, image) = (shop(), "mirantis/ucp-pause:3.8.8");
    write_archive(&images.path().join("mke.tar"), image, "linux/amd64");
    let config = with_directory(CONFIG, &images);
    let hosts = settled(crate::installed().await, &config).await;
    let offline = Fault::SiteDown("registry-1.docker.io".to_owned(), None);
    hosts.schedule_fault(WORKER, Trigger::At(hosts.elapsed()), offline);
    let empty = "sleep 1; docker rm -f $(docker ps -aq); docker image rm -f $(docker image ls -q)";
    assert_eq!(hosts.run_script(WORKER, empty).await, 0);

    apply(&hosts, &config).await;

    assert!(has(&hosts, WORKER, image) && has(&hosts, WORKER, "shop/web:1"));
    assert_eq!(run(&hosts, &config, "plan").await.status, 0);
    assert_eq!(hosts.run_script(HostId(0), empty).await, 0);
    let without_mke = run(&hosts, &config, "plan").await;
    assert_has(&without_mke.stderr, "lacks images of MKE: load");
}

#[tokio::test(start_paused = true)]
async fn the_hint_for_another_platform_works_with_the_containerd_store() {
    let images = shop();
    write_archive(&images.path().join("arm.tar"), "shop/db:1", "linux/arm64");

    let ran = run(&bare(), &with_directory(CONFIG, &images), "plan").await;

    assert_has(&ran.transcript(), "`docker save --platform linux/amd64`");
}

/// Returns a cluster whose paused worker has missed an upgrade of MKE, and its configuration.
async fn with_lagging_worker() -> (Fleet, String) {
    let hosts = settled(bare(), CONFIG).await;
    let pause = "docker node update --availability pause w1";
    assert_eq!(hosts.run_script(HostId(0), pause).await, 0);
    hosts.add_engine_repository(config::REPO_URL, "stable-25.0");
    let config = CONFIG
        .replace("3.8.8", "3.8.10")
        .replace("stable-20.10", "stable-25.0");
    (settled(hosts, &config).await, config)
}

#[tokio::test(start_paused = true)]
async fn an_image_without_a_name_is_loaded_once_on_a_worker_with_an_old_release() {
    let (hosts, config) = with_lagging_worker().await;
    let images = tempfile::tempdir().unwrap();
    write_archive(&images.path().join("a.tar"), "", "linux/amd64");
    let config = with_directory(&config, &images);

    apply(&hosts, &config).await;

    let ran = run(&hosts, &config, "plan").await;
    assert_eq!(ran.status, 0, "{}{}", ran.stdout, ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn an_empty_directory_stops_a_run_only_if_a_lagging_worker_is_upgraded() {
    let (hosts, config) = with_lagging_worker().await;
    let images = tempfile::tempdir().unwrap();
    let config = with_directory(&config, &images);

    let paused = run(&hosts, &config, "plan").await;
    let activate = "docker node update --availability active w1";
    assert_eq!(hosts.run_script(HostId(0), activate).await, 0);
    let active = run(&hosts, &config, "plan").await;

    for (ran, status) in [(&paused, 0), (&active, 1)] {
        assert_eq!(ran.status, status, "{}{}", ran.stdout, ran.stderr);
        assert!(ran.stderr.contains("there is no `*.tar`"), "{}", ran.stderr);
    }
    assert!(
        !active.stdout.contains("Nothing to do"),
        "{}",
        active.stdout
    );
}

#[tokio::test(start_paused = true)]
async fn a_zstd_window_that_is_too_large_is_named() {
    let images = tempfile::tempdir().unwrap();
    // The output of `printf x | zstd --long=30 --no-check`.
    let frame = [0x28, 0xb5, 0x2f, 0xfd, 0, 0xa0, 9, 0, 0, b'x'];
    std::fs::write(images.path().join("a.tar.zst"), frame).unwrap();

    let ran = run(&bare(), &with_directory(CONFIG, &images), "plan").await;

    assert_eq!(ran.status, 1, "{}", ran.stderr);
    for part in [
        "window of 1024 MiB, and the limit is 128 MiB",
        "`--long=27`",
    ] {
        assert!(ran.stderr.contains(part), "{}", ran.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn the_plan_counts_one_image_in_the_singular() {
    let images = shop();

    let ran = run(&bare(), &with_directory(CONFIG, &images), "plan").await;

    assert!(ran.stdout.contains("load 1 image from"), "{}", ran.stdout);
}
