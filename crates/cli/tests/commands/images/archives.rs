//! Tests `imageDir`: local images are sent to the hosts that lack them, so no registry is needed.

use fleet::files::Credentials;

use crate::*;

mod directory;

/// Saves an installed cluster's images to a local archive, selecting names that contain `part`.
pub(crate) async fn saved(part: &str) -> tempfile::TempDir {
    let hosts = installed().await;
    let list = format!("docker image ls --format '{{{{.Repository}}}}:{{{{.Tag}}}}' | grep {part}");
    let save = format!("docker save -o /tmp/all.tar $({list}) && chmod 644 /tmp/all.tar");
    assert_eq!(hosts.run_script(HostId(0), &save).await, 0);
    let directory = tempfile::tempdir().unwrap();
    let target = directory.path().join("all.tar").display().to_string();
    let words = ["download", "--target", "10.77.1.1", "/tmp/all.tar", &target];
    let ran = run_words(&hosts, CONFIG, &words, Given::default()).await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    directory
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_cluster_is_installed_without_a_registry() {
    let images = saved(":").await;
    let own = format!("user: lab}}\n    imageDir: {}", images.path().display());
    let config = CONFIG.replace("user: lab}", &own);
    let hosts = empty_fleet();
    for (name, last) in [("m1", 1), ("w1", 11)] {
        let mut spec = HostSpec::new(name, [10, 77, 1, last].into());
        spec.login = "lab".to_owned();
        hosts.add_host(&spec).unwrap();
    }
    hosts.add_archive();
    hosts.add_engine_repository("https://repos.mirantis.com", "stable-20.10");

    let refused = run(&hosts, CONFIG, "plan").await;
    let plan = run(&hosts, &config, "plan").await;
    let installed = run(&hosts, &config, "apply").await;
    hosts.forget_counts();
    let again = run(&hosts, &config, "apply").await;

    assert_eq!(refused.status, 1, "{}", refused.stderr);
    assert!(
        refused.stderr.contains("registry-1.docker.io"),
        "{}",
        refused.stderr
    );
    assert!(
        plan.stdout.contains("images from `"),
        "{}{}",
        plan.stdout,
        plan.stderr
    );
    assert_eq!(installed.status, 0, "{}", installed.stderr);
    assert_eq!(
        (again.status, sent(&hosts)),
        (0, (2, 0)),
        "{}",
        again.stderr
    );
}

/// Returns a bare manager and seven bare workers, and a configuration that sets `imageDir`.
fn eight(images: &Path) -> (Fleet, String) {
    let hosts = empty_fleet();
    let mut rows = String::new();
    for last in 1..=8 {
        let mut spec = HostSpec::new(&format!("h{last}"), [10, 77, 1, last].into());
        spec.login = "lab".to_owned();
        hosts.add_host(&spec).unwrap();
        let role = if last == 1 { "manager" } else { "worker" };
        let address = format!("{{address: 10.77.1.{last}, user: lab}}");
        let images = images.display();
        rows.push_str(&format!(
            "  - {{role: {role}, ssh: {address}, imageDir: {images}}}\n"
        ));
    }
    hosts.add_archive();
    hosts.add_engine_repository("https://repos.mirantis.com", "stable-20.10");
    hosts.add_registry("docker.io");
    let (head, rest) = CONFIG.split_once("  - role: manager").unwrap();
    let (_, tail) = rest.split_once("  mcr:").unwrap();
    (hosts, format!("{head}{rows}  mcr:{tail}"))
}

/// Returns the bytes sent to all hosts, as a multiple of the archive size.
fn archives_sent(hosts: &Fleet, images: &Path) -> f64 {
    let size = std::fs::metadata(images.join("all.tar")).unwrap().len();
    let sent: u64 = hosts.world(|world| world.traffic.values().map(|one| one.sent).sum());
    sent as f64 / size as f64
}

/// Asserts that host-to-host copies left no files, processes or open ports behind.
fn assert_clean(hosts: &Fleet) {
    let programs = ["launchpad-images", "docker save", "sshd: root@notty"];
    for host in 0..8 {
        let (files, processes, ports) = hosts.host(HostId(host), |host| {
            let files = host.files.list("/run", &Credentials::root()).unwrap();
            let processes = host.processes.all().values();
            let processes: Vec<String> = processes.map(|one| one.command.join(" ")).collect();
            (files, processes, host.ports.open_ports().count())
        });
        assert!(
            !format!("{files:?}").contains("launchpad-images"),
            "{host}: {files:?}"
        );
        let left = processes
            .iter()
            .find(|one| programs.iter().any(|part| one.contains(part)));
        assert_eq!((left, ports), (None, 0), "{host}");
    }
    assert_eq!(hosts.not_simulated(), []);
}

#[tokio::test(start_paused = true)]
async fn archive_is_uploaded_once_for_eight_hosts() {
    let images = saved("/ucp:").await;
    let (hosts, config) = eight(images.path());

    let ran = run(&hosts, &config, "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let sent = archives_sent(&hosts, images.path());
    assert!((1.0..1.2).contains(&sent), "{sent}: {}", ran.stderr);
    assert_eq!(ran.log().matches(": copied `").count(), 7, "{}", ran.log());
    assert!(!ran.stderr.contains("PRIVATE KEY"), "{}", ran.stderr);
    assert_clean(&hosts);
}

#[tokio::test(start_paused = true)]
async fn falls_back_to_upload_if_a_host_cannot_copy_from_a_peer() {
    let images = saved("/ucp:").await;
    let (hosts, config) = eight(images.path());
    assert_eq!(hosts.run_script(HostId(7), "rm /usr/bin/ssh").await, 0);

    let ran = run(&hosts, &config, "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let sent = archives_sent(&hosts, images.path());
    assert!((2.0..2.2).contains(&sent), "{sent}: {}", ran.stderr);
    assert!(ran.log().contains("ssh: not found"), "{}", ran.log());
    assert_clean(&hosts);
}

/// Waits until a worker starts serving images to its peers, powers it off, and returns its id.
async fn power_off_a_source(hosts: &Fleet) -> HostId {
    let serves = |host: &HostId| {
        hosts.host(*host, |host| {
            let mut processes = host.processes.all().values();
            processes.any(|one| one.command.join(" ").contains("docker save"))
        })
    };
    loop {
        tokio::time::sleep(Duration::from_millis(5)).await;
        if let Some(host) = (1..8).map(HostId).find(serves) {
            hosts.power_off(host);
            return host;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn hosts_switch_to_another_source_after_a_power_loss() {
    let images = saved("/ucp:").await;
    let (hosts, config) = eight(images.path());
    let lost = std::sync::Mutex::new(None);
    let watch = async {
        *lost.lock().unwrap() = Some(power_off_a_source(&hosts).await);
        std::future::pending().await
    };

    let ran = tokio::select! {
        ran = run(&hosts, &config, "apply --allow-unreachable 1") => ran,
        () = watch => unreachable!(),
    };

    let sent = archives_sent(&hosts, images.path());
    assert!((1.0..1.2).contains(&sent), "{sent}: {}", ran.stderr);
    assert!(lost.lock().unwrap().is_some(), "{}", ran.stderr);
    let log = ran.log();
    for part in ["Timeout, server", "without 1 host"] {
        assert!(log.contains(part), "{part}: {log}");
    }
}

#[tokio::test(start_paused = true)]
async fn invalid_archive_stops_the_run_before_any_change() {
    let images = tempfile::tempdir().unwrap();
    std::fs::write(images.path().join("notes.tar"), "no archive").unwrap();
    let own = format!("user: lab}}\n    imageDir: {}", images.path().display());
    let hosts = bare();

    let ran = run(&hosts, &CONFIG.replace("user: lab}", &own), "apply").await;

    assert_eq!(ran.status, 1, "{}", ran.stderr);
    for part in ["notes.tar", "`docker save`"] {
        assert!(ran.stderr.contains(part), "{part}: {}", ran.stderr);
    }
    assert_eq!(sent(&hosts).1, 0, "{}", ran.stderr);
}
