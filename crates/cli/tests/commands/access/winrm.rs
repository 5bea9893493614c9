//! Tests launchpad's WinRM client against the WinRM service of simulated hosts.

use std::time::Duration;

use fleet::HostId;
use tokio::time::Instant;

use crate::*;

/// Returns a fleet of Windows workers with consecutive addresses.
fn workers(count: u8) -> Fleet {
    let fleet = empty_fleet();
    for last in 1..=count {
        let mut spec = HostSpec::new(&format!("w{last}"), [10, 77, 2, last].into());
        "Administrator".clone_into(&mut spec.login);
        "windows-2022".clone_into(&mut spec.profile);
        fleet.add_host(&spec).unwrap();
    }
    fleet
}

/// Returns the configuration for the hosts of [`workers`].
fn config(count: u8) -> String {
    let hosts = (1..=count).map(|last| {
        format!(
            "\n  - role: worker\n    winRM: {{address: 10.77.2.{last}, user: Administrator, password: it's & <mine>, \
             useNTLM: true}}"
        )
    });
    CONFIG.replace(
        "\n  - role: worker\n    ssh: {address: 10.77.1.11, user: lab}",
        &hosts.collect::<String>(),
    )
}

async fn on_workers(fleet: &Fleet, count: u8, words: &[&str]) -> Ran {
    run_words(fleet, &config(count), words, Given::default()).await
}

#[tokio::test(start_paused = true)]
async fn runs_commands_and_transfers_files() {
    let fleet = workers(2);
    let path = r"C:\ProgramData\mine\launchpad.yaml";

    let ran = on_workers(&fleet, 2, &["exec", "--all", "-r", "worker", "hostname"]).await;
    assert_eq!(
        ran.stdout, "10.77.2.1: w1\n10.77.2.2: w2\n",
        "{}",
        ran.stderr
    );

    let words = ["upload", "--all", "-r", "worker", "launchpad.yaml", path];
    let ran = on_workers(&fleet, 2, &words).await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);

    let words = ["download", "--first", "-r", "worker", path, "copy.yaml"];
    let ran = on_workers(&fleet, 2, &words).await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let copied = ran.files().into_iter();
    let copied = copied.filter(|(path, _)| path.ends_with("copy.yaml"));
    assert_eq!(copied.map(|(_, text)| text).collect::<String>(), config(2));
    assert_eq!(fleet.not_simulated(), []);
}

#[tokio::test(start_paused = true)]
async fn simulated_hosts_accept_configurations_with_a_client_certificate() {
    // Simulated hosts have no TLS, so the content of the files does not matter.
    let file = tempfile::NamedTempFile::new().unwrap();
    let path = file.path().display();
    let login = format!("useHTTPS: true, certPath: {path}, keyPath: {path}");
    let config = config(1).replace("password: it's & <mine>, useNTLM: true", &login);
    assert!(config.contains("certPath"));

    let words = ["exec", "-r", "worker", "hostname"];
    let ran = run_words(&workers(1), &config, &words, Given::default()).await;

    assert_eq!(ran.stdout, "w1\n", "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn a_command_needs_at_most_six_round_trips() {
    let fleet = workers(1);
    let far = Duration::from_millis(20);
    fleet.host(HostId(0), |host| host.link.latency = far);

    let started = Instant::now();
    let ran = on_workers(&fleet, 1, &["exec", "-r", "worker", "hostname"]).await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    // The TCP handshake takes one round trip and the login two. PowerShell also needs time to
    // start.
    let trips = fleet.world(|world| world.traffic[&HostId(0)].round_trips);
    assert!(trips <= 6, "{trips}");
    assert!(started.elapsed() < far * 2 * 9 + Duration::from_secs(2));
}

#[tokio::test(start_paused = true)]
async fn a_wrong_password_is_tried_once_and_reported_with_a_hint() {
    let fleet = workers(5);
    for host in 0..5 {
        fleet.set_password(HostId(host), "another").unwrap();
    }

    let ran = on_workers(&fleet, 5, &["exec", "--all", "-r", "worker", "hostname"]).await;

    assert_eq!(ran.status, 255, "{}", ran.stderr);
    let refused = ran
        .stderr
        .matches("rejected the password of `Administrator`");
    assert_eq!(refused.count(), 1, "{}", ran.stderr);
    assert!(
        ran.stderr.contains("net user Administrator"),
        "{}",
        ran.stderr
    );
    assert!(!ran.stderr.contains("mine"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn uploads_a_large_file_within_the_time_budget() {
    let fleet = workers(1);
    fleet.host(HostId(0), |host| {
        host.link.latency = Duration::from_millis(25)
    });
    let home = tempfile::tempdir().unwrap();
    let image = home.path().join("image.tar");
    std::fs::write(&image, vec![7; 37_000_000]).unwrap();

    let started = Instant::now();
    let image = image.to_str().unwrap();
    let words = ["upload", "-r", "worker", image, r"C:\image.tar"];
    let ran = on_workers(&fleet, 1, &words).await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let took = started.elapsed();
    assert!(took < Duration::from_secs(15), "{took:?}");
}
