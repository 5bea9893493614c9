//! `support-bundle` collects diagnostics into one archive, even if some hosts are unreachable.

use std::io::Read as _;

use crate::*;

/// Returns the files of a support bundle, with the top-level directory stripped from their paths.
pub(crate) fn members(path: &Path) -> BTreeMap<String, String> {
    let file = std::fs::File::open(path).unwrap();
    let mut archive = tar::Archive::new(flate2::read::GzDecoder::new(file));
    let mut members = BTreeMap::new();
    for entry in archive.entries().unwrap() {
        let mut entry = entry.unwrap();
        assert_eq!(entry.header().mode().unwrap(), 0o600);
        let name = entry.path().unwrap().display().to_string();
        let (directory, name) = name.split_once('/').unwrap();
        assert!(
            directory.starts_with("launchpad-support-toy-"),
            "{directory}"
        );
        let mut text = String::new();
        entry.read_to_string(&mut text).unwrap();
        members.insert(name.to_owned(), text);
    }
    members
}

async fn collected(before: Ran, hosts: &Fleet) -> (Ran, BTreeMap<String, String>) {
    let given = Given {
        home: Some(before.home),
        ..Given::default()
    };
    let ran = run_words(hosts, CONFIG, &["support-bundle"], given).await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let path = PathBuf::from(ran.stdout.trim_end());
    let mode = std::fs::metadata(&path).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    let members = members(&path);
    (ran, members)
}

#[tokio::test(start_paused = true)]
async fn contains_logs_and_state_of_all_hosts_without_secrets() {
    let hosts = bare();
    let applied = run(&hosts, CONFIG, "apply").await;
    assert_eq!(applied.status, 0, "{}", applied.stderr);
    let before = sent(&hosts).1;

    let (ran, members) = collected(applied, &hosts).await;

    for (name, part) in [
        ("launchpad.yaml", "version: 3.8.8"),
        ("facts.json", "\"10.77.1.11\""),
        ("hosts/10.77.1.1/system.txt", "Mem:"),
        ("hosts/10.77.1.1/engine.txt", "Server"),
        ("hosts/10.77.1.1/containers.txt", "ucp-proxy"),
        ("hosts/10.77.1.1/nodes.txt", "Leader"),
        ("hosts/10.77.1.1/docker.log", "docker"),
        ("hosts/10.77.1.1/containers/ucp-controller.log", ""),
        ("contents.txt", "hosts/10.77.1.1/engine.txt"),
    ] {
        let text = members.get(name);
        let text = text.unwrap_or_else(|| panic!("{name}: {:?}", members.keys()));
        assert!(text.contains(part), "{name}: {text}");
    }
    for end in ["launchpad.log", "events.jsonl", "report.html"] {
        assert!(
            members
                .keys()
                .any(|name| name.starts_with("runs/") && name.ends_with(end)),
            "{end}"
        );
    }
    for (name, text) in &members {
        assert!(!text.contains(PASSWORD), "{name}");
        assert!(!text.contains("command not found"), "{name}: {text}");
    }
    assert!(
        !members["contents.txt"].contains("missing"),
        "{}",
        members["contents.txt"]
    );
    assert!(!ran.stderr.contains("warning"), "{}", ran.stderr);
    assert_eq!(sent(&hosts).1, before, "a command has changed something");
    assert!(
        hosts.not_simulated().is_empty(),
        "{:?}",
        hosts.not_simulated()
    );
}

#[tokio::test(start_paused = true)]
async fn contains_logs_and_state_of_windows_workers() {
    let hosts = host::windows::mixed("windows-2022");
    let applied = run(&hosts, &host::windows::with_windows(), "apply").await;
    assert_eq!(applied.status, 0, "{}", applied.stderr);

    let (_, members) = collected(applied, &hosts).await;

    for (name, part) in [
        ("system.txt", "Microsoft Windows Server 2022"),
        ("engine.txt", "25.0"),
        ("containers.txt", "ucp"),
    ] {
        let text = members.get(&format!("hosts/10.77.1.11/{name}"));
        let text = text.unwrap_or_else(|| panic!("{name}: {:?}", members.keys()));
        assert!(text.contains(part), "{name}: {text}");
    }
    assert!(!members["contents.txt"].contains("missing"));
    assert_eq!(hosts.not_simulated(), []);
}

#[tokio::test(start_paused = true)]
async fn lists_unreachable_hosts() {
    let hosts = installed().await;
    hosts.host(HostId(1), |host| host.sshd = Sshd::Down);
    let described = run(&hosts, CONFIG, "describe hosts").await;

    let (ran, members) = collected(described, &hosts).await;

    assert!(members.contains_key("hosts/10.77.1.1/engine.txt"));
    let contents = &members["contents.txt"];
    assert!(
        contents.contains("What is missing\n\nhosts/10.77.1.11: "),
        "{contents}"
    );
    assert!(
        ran.stderr.contains("hosts/10.77.1.11 is not complete"),
        "{}",
        ran.stderr
    );
}

#[tokio::test(start_paused = true)]
async fn its_masked_configuration_can_be_rehearsed_but_is_not_valid_for_real_hosts() {
    let mut site = site::Site::installed(&["m1", "w1"], &[]).await;
    site.hosts.insert("w1", "environment: {API_TOKEN: hunter22}, files: [{dst: /etc/systemd/system/docker.service.d/a.conf, data: '[Service]'}]");
    site.edits.push(("mke: {", "mke: {configData: 'a = 1', "));
    let ran = site.expect("support-bundle", 0).await;
    let members = members(Path::new(ran.stdout.trim_end()));
    std::fs::write(
        ran.home.path().join("work/facts.json"),
        &members["facts.json"],
    )
    .unwrap();
    let config = &members["launchpad.yaml"];

    let rehearsed = run_in(
        ran.home,
        &site.fleet,
        config,
        "rehearse --from facts.json --command roll --reboot",
    )
    .await;
    let validated = run(&site.fleet, config, "validate").await;

    assert_eq!(
        rehearsed.status, 0,
        "{}{}",
        rehearsed.stdout, rehearsed.stderr
    );
    site::assert_has(&validated.stderr, "error[LP-C0107]");
}
