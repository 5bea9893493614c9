//! Tests air-gapped installs: a bundle is built on hosts with internet access, then used to install
//! a cluster.

use fleet::files::{Content, Credentials};
use fleet::snapshot::differences;
use fleet::windows::{ENGINE_SERVICE, Feature, Service};

use crate::host::windows::with_windows;
use crate::*;

/// The hosts with internet access, one for each OS in the cluster.
const CONNECTED: [HostId; 2] = [HostId(2), HostId(3)];

/// Returns bare hosts that run two operating systems, plus one internet-connected host per OS. The
/// first connected host has an engine installed.
async fn site() -> Fleet {
    site_with("rocky-9", "stable-20.10").await
}

/// Like [`site`], but uses the given channel and replaces Rocky Linux 9 with the given OS profile.
async fn site_with(profile: &str, channel: &str) -> Fleet {
    let hosts = empty_fleet();
    let rows = [
        ("m1", 1, "ubuntu-22.04"),
        ("w1", 11, profile),
        ("c1", 21, "ubuntu-22.04"),
        ("c2", 22, profile),
    ];
    for (name, last, profile) in rows {
        let mut spec = HostSpec::new(name, [10, 77, 1, last].into());
        spec.login = "lab".to_owned();
        profile.clone_into(&mut spec.profile);
        hosts.add_host(&spec).unwrap();
    }
    hosts.add_archive();
    hosts.add_engine_repository("https://repos.mirantis.com", channel);
    hosts.add_registry("docker.io");
    shrink_images(&hosts);
    install_engine(&hosts, CONNECTED[0], channel).await;
    cut_off(&hosts);
    hosts
}

/// Disconnects the cluster hosts from the internet.
fn cut_off(hosts: &Fleet) {
    let cluster = [HostId(0), HostId(1)];
    hosts.world(|world| world.network.without_outside.extend(cluster));
}

/// Installs the engine from a channel on an Ubuntu 22.04 host.
pub(crate) async fn install_engine(hosts: &Fleet, host: HostId, channel: &str) {
    let engine = format!(
        "curl -fsSL https://repos.mirantis.com/ubuntu/gpg | gpg --dearmor > /usr/share/keyrings/x.gpg
        echo 'deb [signed-by=/usr/share/keyrings/x.gpg] https://repos.mirantis.com/ubuntu jammy {channel}' \
        > /etc/apt/sources.list.d/mcr.list
        apt-get update -qq && apt-get install -y -qq docker-ee"
    );
    assert_eq!(hosts.run_script(host, &engine).await, 0);
}

/// Builds a bundle on the given connected hosts.
pub(crate) async fn bundle(
    hosts: &Fleet,
    config: &str,
    from: &[&str],
) -> (tempfile::TempDir, String) {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("site.tar").display().to_string();
    let mut words = vec!["bundle", "--out", &file];
    words.extend(from.iter().flat_map(|from| ["--from", *from]));

    let ran = run_words(hosts, config, &words, Given::default()).await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_eq!(ran.stdout, format!("{file}\n"), "{}", ran.stderr);
    assert!(!ran.stderr.contains("nothing to"), "{}", ran.stderr);
    (directory, file)
}

async fn apply(hosts: &Fleet, config: &str, file: &str) -> Ran {
    let words = ["apply", "--bundle", file];
    run_words(hosts, config, &words, Given::default()).await
}

/// Lists a host's temporary files and package repositories, and counts its images.
const TRACES: &str = "ls -A /var/tmp /etc/apt/sources.list.d /etc/yum.repos.d /etc/zypp/repos.d 2>/dev/null; docker image ls -q | wc -l";

async fn traces(hosts: &Fleet, host: HostId) -> String {
    let script = format!("({TRACES}) > /root/traces");
    hosts.run_script(host, &script).await;
    let traces = hosts.host(host, |host| host.files.text("/root/traces"));
    traces.unwrap_or_default()
}

#[tokio::test(start_paused = true)]
async fn installs_an_air_gapped_cluster_from_a_bundle() {
    let hosts = site().await;
    let before = [
        traces(&hosts, CONNECTED[0]).await,
        traces(&hosts, CONNECTED[1]).await,
    ];
    let from = ["lab@10.77.1.21", "lab@10.77.1.22:22"];

    let (_directory, file) = bundle(&hosts, CONFIG, &from).await;
    let after = [
        traces(&hosts, CONNECTED[0]).await,
        traces(&hosts, CONNECTED[1]).await,
    ];
    let without = run(&hosts, CONFIG, "apply").await;
    let installed = apply(&hosts, CONFIG, &file).await;
    hosts.forget_counts();
    let again = apply(&hosts, CONFIG, &file).await;

    assert_eq!(after, before);
    assert_eq!(without.status, 1, "{}", without.stderr);
    assert_eq!(installed.status, 0, "{}", installed.stderr);
    // The third command looks for the installer on the manager.
    assert_eq!(
        (again.status, sent(&hosts)),
        (0, (3, 0)),
        "{}",
        again.stderr
    );
    for host in [HostId(0), HostId(1)] {
        let traces = traces(&hosts, host).await;
        assert!(!traces.contains("launchpad"), "{traces}");
        assert!(!traces.contains("mirantis"), "{traces}");
        assert!(!traces.contains("docker-ee"), "{traces}");
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn sles_and_el_10_are_installed_from_a_bundle() {
    for (profile, channel) in [("sles-15.5", "stable-25.0"), ("rocky-10", "stable-29.2")] {
        let hosts = site_with(profile, channel).await;
        let config = CONFIG.replace("stable-20.10", channel);
        let before = traces(&hosts, CONNECTED[1]).await;
        let from = ["lab@10.77.1.21", "lab@10.77.1.22"];

        let (_directory, file) = bundle(&hosts, &config, &from).await;
        let installed = apply(&hosts, &config, &file).await;
        let again = apply(&hosts, &config, &file).await;

        assert_eq!(traces(&hosts, CONNECTED[1]).await, before);
        assert_eq!(installed.status, 0, "{profile}: {}", installed.stderr);
        assert!(
            again.stderr.contains("nothing to change"),
            "{}",
            again.stderr
        );
        assert!(!traces(&hosts, HostId(1)).await.contains("launchpad"));
    }
}

#[tokio::test(start_paused = true)]
async fn incomplete_bundle_is_rejected_before_any_change() {
    let hosts = site().await;
    let (_directory, file) = bundle(&hosts, CONFIG, &["lab@10.77.1.21"]).await;
    hosts.forget_counts();

    let system = apply(&hosts, CONFIG, &file).await;
    let version = apply(&hosts, &CONFIG.replace("3.8.8", "3.8.7"), &file).await;
    let bytes = std::fs::read(&file).unwrap();
    std::fs::write(&file, &bytes[..bytes.len() / 2]).unwrap();
    let damaged = apply(&hosts, CONFIG, &file).await;

    for (ran, told) in [
        (
            &system,
            "no packages of channel `stable-20.10` for Rocky Linux 9",
        ),
        (&version, "no images of MKE 3.8.7"),
        (&damaged, "cannot read the bundle"),
    ] {
        assert_eq!(ran.status, 1, "{}", ran.stderr);
        assert!(ran.stderr.contains(told), "{told}: {}", ran.stderr);
        assert!(ran.stderr.contains("`launchpad bundle"), "{}", ran.stderr);
    }
    assert_eq!(sent(&hosts).1, 0);
}

#[tokio::test(start_paused = true)]
async fn building_a_bundle_requires_a_host_with_an_engine() {
    let hosts = site().await;
    let words = ["bundle", "--from", "lab@10.77.1.22"];

    let ran = run_words(&hosts, CONFIG, &words, Given::default()).await;

    assert_eq!(ran.status, 1, "{}", ran.stderr);
    assert!(ran.stderr.contains("running engine"), "{}", ran.stderr);
    let directory = ran.home.path().join("work");
    assert_eq!(std::fs::read_dir(directory).unwrap().count(), 1);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn engines_and_mke_are_upgraded_from_a_newer_bundle() {
    let hosts = site().await;
    let from = ["lab@10.77.1.21", "lab@10.77.1.22"];
    let (_directory, file) = bundle(&hosts, CONFIG, &from).await;
    let installed = apply(&hosts, CONFIG, &file).await;
    assert_eq!(installed.status, 0, "{}", installed.stderr);
    hosts.add_engine_repository("https://repos.mirantis.com", "stable-25.0");
    let config = CONFIG
        .replace("stable-20.10", "stable-25.0")
        .replace("3.8.8", "3.8.9");

    let old = apply(&hosts, &config, &file).await;
    let (_directory, file) = bundle(&hosts, &config, &from).await;
    let upgraded = apply(&hosts, &config, &file).await;

    assert_eq!(old.status, 1, "{}", old.stderr);
    assert!(
        old.stderr.contains("no images of MKE 3.8.9"),
        "{}",
        old.stderr
    );
    assert_eq!(upgraded.status, 0, "{}", upgraded.stderr);
    let table = run(&hosts, &config, "describe hosts").await;
    assert_eq!(
        table.stdout.matches("25.0.14").count(),
        2,
        "{}",
        table.stdout
    );
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn msr_is_installed_and_upgraded_from_a_bundle() {
    let hosts = site().await;
    let mut spec = HostSpec::new("r1", [10, 77, 1, 31].into());
    spec.login = "lab".to_owned();
    let registry = hosts.add_host(&spec).unwrap();
    hosts.world(|world| world.network.without_outside.insert(registry));
    hosts.add_engine_repository("https://repos.mirantis.com", "stable-25.0");
    let registry = "  - role: msr\n    ssh: {address: 10.77.1.31, user: lab}\n  mcr: {channel: stable-25.0}\n  \
                    msr: {version: 2.9.27, replicaIDs: sequential}";
    let older = CONFIG.replace("kind: mke", "kind: mke+msr");
    let older = older.replace("  mcr: {channel: stable-20.10}", registry);
    let newer = older.replace("2.9.27", "2.9.28");
    let from = ["lab@10.77.1.21", "lab@10.77.1.22"];

    for (config, version) in [(&older, "2.9.27"), (&newer, "2.9.28")] {
        let (_directory, file) = bundle(&hosts, config, &from).await;
        let ran = apply(&hosts, config, &file).await;

        assert_eq!(ran.status, 0, "{version}: {}", ran.stderr);
        let status = run(&hosts, config, "describe msr --output json").await;
        assert!(status.stdout.contains(version), "{}", status.stdout);
    }
}

/// Returns a site with a Windows worker. The connected Windows host has a running engine.
async fn site_with_windows() -> Fleet {
    let hosts = site_with("windows-2022", "stable-25.0").await;
    install_windows_engine(&hosts, CONNECTED[1]).await;
    hosts
}

pub(crate) async fn install_windows_engine(hosts: &Fleet, id: HostId) {
    hosts.host(id, |host| {
        let root = Credentials::root();
        let programs = "/C:/Program Files/Docker";
        let made = host.files.make_dirs(programs, 0o755, &root, EPOCH);
        made.unwrap();
        for name in ["docker", "dockerd"] {
            let path = format!("{programs}/{name}.exe");
            let program = Content::Program(name.into());
            let written = host.files.write(&path, program, 0o755, &root, EPOCH);
            written.unwrap();
        }
        let service = Service {
            is_automatic: true,
            ..Service::default()
        };
        let windows = host.windows.as_mut().unwrap();
        windows.services.insert(ENGINE_SERVICE.to_owned(), service);
        windows.containers = Feature::On;
        windows.engine = Some("25.0.14".to_owned());
    });
    hosts.reboot(id).await;
}

/// The internet-connected hosts: Windows first, then Linux.
const BOTH: [&str; 2] = ["lab@10.77.1.22", "lab@10.77.1.21"];

/// Lists the files in launchpad's directory on the worker.
fn kept_on_worker(hosts: &Fleet) -> Vec<String> {
    let directory = "/C:/Program Files/launchpad";
    let names = hosts.host(HostId(1), |host| {
        host.files.list(directory, &Credentials::root())
    });
    names.unwrap_or_default()
}

#[tokio::test(start_paused = true)]
async fn installs_an_air_gapped_windows_worker_from_a_bundle() {
    let hosts = site_with_windows().await;
    let config = with_windows();
    let before = CONNECTED.map(|host| hosts.snapshot(host));
    let killed = "/C:/Program Files/launchpad/packages-x";
    hosts.host(HostId(1), |host| {
        let made = host
            .files
            .make_dirs(killed, 0o755, &Credentials::root(), EPOCH);
        made.unwrap();
    });

    let (_directory, file) = bundle(&hosts, &config, &BOTH).await;
    let after = CONNECTED.map(|host| hosts.snapshot(host));
    let without = run(&hosts, &config, "apply").await;
    let installed = apply(&hosts, &config, &file).await;
    let again = apply(&hosts, &config, &file).await;

    for (before, after) in before.iter().zip(&after) {
        assert_eq!(differences(before, after), Vec::<String>::new());
    }
    assert_eq!(without.status, 1, "{}", without.stderr);
    assert_eq!(installed.status, 0, "{}", installed.log());
    let nothing = "nothing to change";
    assert!(again.stderr.contains(nothing), "{}", again.stderr);
    assert_eq!(kept_on_worker(&hosts), ["install.ps1"]);
    let reset = run(&hosts, &config, "reset --force").await;
    assert_eq!(reset.status, 0, "{}", reset.log());
    assert_eq!(kept_on_worker(&hosts), Vec::<String>::new());
    assert_eq!(hosts.not_simulated(), []);
}

#[tokio::test(start_paused = true)]
async fn upgrades_windows_engines_from_a_newer_bundle() {
    let hosts = site_with("windows-2022", "stable-23.0").await;
    let newer = with_windows();
    let older = newer.replace("stable-25.0", "stable-23.0");
    hosts.world(|world| world.network.without_outside.clear());
    let installed = run(&hosts, &older, "apply").await;
    assert_eq!(installed.status, 0, "{}", installed.log());
    cut_off(&hosts);
    hosts.add_engine_repository("https://repos.mirantis.com", "stable-25.0");

    let (_directory, file) = bundle(&hosts, &newer, &BOTH).await;
    let upgraded = apply(&hosts, &newer, &file).await;

    assert_eq!(upgraded.status, 0, "{}", upgraded.log());
    let engine = hosts.host(HostId(1), |host| host.windows.clone().unwrap().engine);
    assert_eq!(engine.as_deref(), Some("25.0.14"));
    let kept = ["install.ps1", "owned.json", "repository.txt"];
    assert_eq!(kept_on_worker(&hosts), kept);
}

#[tokio::test(start_paused = true)]
async fn missing_windows_content_is_reported_before_any_change() {
    let hosts = site_with("windows-2022", "stable-25.0").await;
    let config = with_windows();
    let (_directory, file) = bundle(&hosts, &config, &BOTH[1..]).await;
    hosts.forget_counts();

    let ran = apply(&hosts, &config, &file).await;

    assert_eq!(ran.status, 1, "{}", ran.stderr);
    for told in [
        "no packages of channel `stable-25.0` for Microsoft Windows Server 2022",
        "no images of MKE 3.8.8 for Windows Server 2022",
    ] {
        assert!(ran.stderr.contains(told), "{told}: {}", ran.stderr);
    }
    assert_eq!(sent(&hosts).1, 0);
}

#[tokio::test(start_paused = true)]
async fn windows_host_without_an_engine_collects_packages_but_not_images() {
    let hosts = site_with("windows-2022", "stable-25.0").await;
    let words = ["bundle", "--from", BOTH[0], "--from", BOTH[1]];

    let ran = run_words(&hosts, &with_windows(), &words, Given::default()).await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    for told in [
        "the bundle will have no images for Windows Server 2022",
        "packages of MCR 25.0.14 for Microsoft Windows Server 2022",
    ] {
        assert!(ran.stderr.contains(told), "{told}: {}", ran.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn installer_with_a_wrong_checksum_is_rejected() {
    let hosts = site_with("windows-2022", "stable-25.0").await;
    let before = hosts.snapshot(CONNECTED[1]);
    let sum = "0".repeat(64);
    let channel = format!("stable-25.0, installURLWindowsChecksum: \"{sum}\"");
    let config = with_windows().replace("stable-25.0", &channel);
    let words = ["bundle", "--from", BOTH[0], "--from", BOTH[1]];

    let ran = run_words(&hosts, &config, &words, Given::default()).await;

    assert_eq!(ran.status, 1, "{}", ran.stderr);
    let told = "the installer has the SHA-256";
    assert!(ran.stderr.contains(told), "{}", ran.stderr);
    let left = differences(&before, &hosts.snapshot(CONNECTED[1]));
    assert_eq!(left, Vec::<String>::new());
}

#[tokio::test(start_paused = true)]
async fn each_image_and_package_is_collected_once() {
    let hosts = site_with("ubuntu-22.04", "stable-20.10").await;
    install_engine(&hosts, CONNECTED[1], "stable-20.10").await;

    let (_directory, file) = bundle(&hosts, CONFIG, &["lab@10.77.1.21", "lab@10.77.1.22"]).await;

    let mut archive = tar::Archive::new(std::fs::File::open(file).unwrap());
    let members = archive.entries().unwrap();
    let names = members.map(|one| one.unwrap().path().unwrap().display().to_string());
    let names: Vec<String> = names.collect();
    assert_eq!(
        names,
        [
            "packages/ubuntu-jammy-amd64.tar",
            "images/mke-3.8.8.tar",
            "launchpad-bundle.json"
        ]
    );
}

#[tokio::test(start_paused = true)]
async fn rehearsal_checks_that_the_bundle_has_what_the_hosts_need() {
    let (_directory, file) = bundle(&site().await, CONFIG, &["lab@10.77.1.21"]).await;
    let line = format!("rehearse --bundle {file}");

    let fits = run(&empty_fleet(), CONFIG, &line).await;
    let other = run(&empty_fleet(), &CONFIG.replace("3.8.8", "3.8.9"), &line).await;

    assert_eq!(fits.status, 0, "{}", fits.stderr);
    assert!(
        fits.stdout
            .contains("whether the packages and images in the bundle work"),
        "{}",
        fits.stdout
    );
    assert_eq!(other.status, 1, "{}", other.stderr);
    assert!(
        other.stderr.contains("has no images of MKE 3.8.9"),
        "{}",
        other.stderr
    );
}

#[tokio::test(start_paused = true)]
async fn a_bundle_from_a_mirror_works_without_that_mirror() {
    let hosts = site_with("ubuntu-22.04", "stable-20.10").await;
    hosts.add_registry("mirror.lab");
    hosts.world(|world| {
        world
            .engines
            .registries
            .registry("mirror.lab")
            .largest_layer = 1_000_000
    });
    let mirrored = CONFIG.replace(
        "version: 3.8.8",
        "version: 3.8.8\n    imageRepo: mirror.lab/mke",
    );
    let (_directory, file) = bundle(&hosts, &mirrored, &["lab@10.77.1.21"]).await;

    let ran = apply(&hosts, CONFIG, &file).await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn a_bundle_is_replaced_only_if_nothing_of_it_is_lost() {
    let hosts = site().await;
    let (_directory, file) = bundle(&hosts, CONFIG, &["lab@10.77.1.21", "lab@10.77.1.22"]).await;
    let before = std::fs::read(&file).unwrap();
    let words = ["bundle", "--out", &file, "--from", "lab@10.77.1.21"];

    for config in [CONFIG.replace("3.8.8", "3.8.12"), CONFIG.to_owned()] {
        let ran = run_words(&hosts, &config, &words, Given::default()).await;

        assert_eq!(ran.status, 1, "{}", ran.stderr);
        assert!(ran.stderr.contains("has other contents"), "{}", ran.stderr);
        assert!(std::fs::read(&file).unwrap() == before);
    }
    let words = [&words[..], &["--from", "lab@10.77.1.22"]].concat();
    let again = run_words(&hosts, CONFIG, &words, Given::default()).await;
    assert_eq!(again.status, 0, "{}", again.stderr);
}
