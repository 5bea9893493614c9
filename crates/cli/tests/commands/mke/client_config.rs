//! Tests `client-config` on simulated clusters: failover between managers, and the client bundles
//! and kubeconfig files that it writes.

use fleet::fault::{Fault, Trigger};
use fleet::host::ApiResponse;

use tokio::sync::mpsc::unbounded_channel;

use crate::*;

/// Returns a configuration with three managers and no workers.
fn three() -> String {
    let mut config = CONFIG.replace("role: worker", "role: manager");
    config = config.replace("10.77.1.11", "10.77.1.2");
    config.replace(
        "  mcr: {",
        "  - role: manager\n    ssh: {address: 10.77.1.3, user: lab}\n  mcr: {",
    )
}

fn bare_managers() -> Fleet {
    let fleet = empty_fleet();
    for last in [1, 2, 3] {
        let mut spec = HostSpec::new(&format!("m{last}"), [10, 77, 1, last].into());
        spec.login = "lab".to_owned();
        fleet.add_host(&spec).unwrap();
    }
    fleet.add_archive();
    fleet.add_engine_repository("https://repos.mirantis.com", "stable-20.10");
    fleet.add_registry("docker.io");
    fleet
}

async fn managers() -> Fleet {
    shared((), async || {
        let fleet = bare_managers();
        let ran = run(&fleet, &three(), "apply").await;
        assert_eq!(ran.status, 0, "{}", ran.stderr);
        // Wait for MKE to restart the proxies on new managers once their certificates include all SANs.
        tokio::time::sleep(Duration::from_secs(60)).await;
        fleet.forget_counts();
        fleet
    })
}

fn bundle(home: &Path) -> PathBuf {
    home.join(".mirantis-launchpad/cluster/toy/bundle/admin")
}

fn read(path: &Path) -> String {
    std::fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

fn json(ran: &Ran) -> serde_json::Value {
    serde_json::from_str(&ran.stdout).unwrap_or_else(|_| panic!("{}{}", ran.stdout, ran.stderr))
}

/// Lists the entries of the directory that holds client bundles.
fn bundles(home: &Path) -> Vec<String> {
    let directory = bundle(home).parent().unwrap().to_owned();
    let Ok(entries) = std::fs::read_dir(directory) else {
        return Vec::new();
    };
    entries
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect()
}

#[tokio::test(start_paused = true)]
async fn client_bundle_is_private() {
    let ran = run(&installed().await, CONFIG, "client-config --trace").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let directory = bundle(ran.home.path());
    let path = directory.display().to_string();
    assert_eq!(ran.stdout.lines().next(), Some(path.as_str()));
    let kubectl = format!("kubectl --kubeconfig {path}/kube.yml get nodes");
    assert!(ran.stdout.contains(&kubectl), "{}", ran.stdout);
    let kube = read(&directory.join("kube.yml"));
    for line in [
        "    server: https://10.77.1.1:6443",
        "current-context: toy",
        "- name: admin@toy",
    ] {
        assert!(kube.lines().any(|found| found == line), "{line}: {kube}");
    }
    let mode = |path: &Path| std::fs::metadata(path).unwrap().permissions().mode() & 0o777;
    let files = ran.files();
    let written: Vec<_> = files
        .keys()
        .filter(|path| path.starts_with(&directory))
        .collect();
    assert_eq!(written.len(), 15, "{written:?}");
    for path in written {
        assert_eq!(mode(path), 0o600, "{}", path.display());
        assert_eq!(mode(path.parent().unwrap()), 0o700, "{}", path.display());
    }
    assert_eq!(mode(directory.parent().unwrap()), 0o700);
    // The password and the key must not appear in any other file or in the output.
    let key = read(&directory.join("key.pem"));
    let key = key.lines().nth(1).unwrap();
    let elsewhere = files
        .iter()
        .filter(|(path, _)| !path.starts_with(&directory));
    let texts = elsewhere
        .map(|(_, text)| text)
        .chain([&ran.stdout, &ran.stderr]);
    for text in texts {
        assert!(!text.contains(PASSWORD) && !text.contains(key), "{text}");
    }
}

#[tokio::test(start_paused = true)]
async fn json_output_describes_the_bundle() {
    let ran = run(
        &installed().await,
        CONFIG,
        "client-config --output json --merge",
    )
    .await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let home = ran.home.path();
    let directory = bundle(home).display().to_string();
    let mut found = json(&ran);
    let files = found["files"].take();
    let until = found["valid_until"].take();
    assert!(
        until.as_str().is_some_and(|until| until.ends_with('Z')),
        "{until}"
    );
    assert_eq!(files.as_array().map(Vec::len), Some(15));
    let wanted = serde_json::json!({
        "directory": directory,
        "files": null,
        "valid_until": null,
        "manager": "10.77.1.1",
        "username": "admin",
        "kubeconfig": format!("{directory}/kube.yml"),
        "context": "toy",
        "server": "https://10.77.1.1:6443",
        "merged": {
            "path": home.join(".kube/config").display().to_string(),
            "current_context": "toy",
            "copy": null,
        },
    });
    assert_eq!(found, wanted);
}

#[tokio::test(start_paused = true)]
async fn fails_over_if_a_manager_is_down() {
    let hosts = managers().await;
    hosts.host(HostId(0), |host| host.sshd = Sshd::Down);

    let ran = run(&hosts, &three(), "client-config --output json").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert!(json(&ran)["manager"] != "10.77.1.1", "{}", ran.stdout);
    assert_eq!(ran.stderr, "");
}

/// Makes the given managers respond to client bundle requests with `status` and `text`.
async fn answer(hosts: &Fleet, managers: &[usize], status: u16, text: &str) {
    for id in managers {
        let answer = ApiResponse {
            status,
            text: text.to_owned(),
        };
        let fault = Fault::ApiAnswers("/api/clientbundle".to_owned(), answer, None);
        hosts.schedule_fault(HostId(*id), Trigger::At(hosts.elapsed()), fault);
    }
    tokio::time::sleep(std::time::Duration::from_secs(1)).await;
}

#[tokio::test(start_paused = true)]
async fn fails_over_if_a_manager_returns_an_invalid_response() {
    for (status, text) in [
        (503, "no healthy upstream"),
        (500, ""),
        (200, "<html>sign in</html>"),
    ] {
        let hosts = managers().await;
        answer(&hosts, &[0, 1], status, text).await;

        let ran = run(&hosts, &three(), "client-config --output json").await;

        assert_eq!(ran.status, 0, "{status}: {}", ran.stderr);
        assert_eq!(json(&ran)["manager"], "10.77.1.3", "{}", ran.stdout);
    }
}

#[tokio::test(start_paused = true)]
async fn invalid_response_keeps_the_previous_bundle() {
    for (status, text, told) in [
        (
            403,
            "{\"errors\":[{\"code\":\"FORBIDDEN\",\"message\":\"no bundles for you\"}]}",
            &[
                "MKE does not allow this user to download a client bundle",
                "no bundles for you",
            ],
        ),
        (
            503,
            "no healthy upstream",
            &["MKE returned no client bundle", "no healthy upstream"],
        ),
        (200, "<html>sign in</html>", &["client bundle", "archive"]),
        (200, "", &["client bundle", "archive"]),
    ] {
        let hosts = installed().await;
        let first = run(&hosts, CONFIG, "client-config").await;
        let before = first.files();
        answer(&hosts, &[0], status, text).await;

        let ran = run_in(first.home, &hosts, CONFIG, "client-config").await;

        assert_eq!(ran.status, 1, "{status}: {}", ran.stderr);
        for part in told.iter().chain(&["10.77.1.1", "hint"]) {
            assert!(
                ran.stderr.contains(part),
                "{status}: {part}: {}",
                ran.stderr
            );
        }
        assert_eq!(bundles(ran.home.path()), ["admin"], "{status}");
        let directory = bundle(ran.home.path());
        let after = ran.files();
        for (path, text) in before
            .iter()
            .filter(|(path, _)| path.starts_with(&directory))
        {
            assert_eq!(after.get(path), Some(text), "{}", path.display());
        }
    }
}

#[tokio::test(start_paused = true)]
async fn ctrl_c_never_leaves_a_partial_bundle() {
    let hosts = installed().await;
    let first = run(&hosts, CONFIG, "client-config").await;
    assert_eq!(first.status, 0, "{}", first.stderr);
    let steps = hosts
        .sent()
        .iter()
        .filter(|one| one.host == HostId(0))
        .count() as u64;
    let directory = bundle(first.home.path());
    let whole = |files: BTreeMap<PathBuf, String>| -> Vec<PathBuf> {
        let names = files.into_keys();
        names
            .filter(|path| path.starts_with(directory.parent().unwrap()))
            .collect()
    };
    let expected = whole(first.files());
    let mut home = first.home;
    let mut interrupted = 0;
    for number in 1..=steps {
        for pause in [0, 20, 60] {
            hosts.forget_counts();
            let (send, signals) = unbounded_channel();
            let sent = hosts.when_sent(HostId(0), number);
            let press = tokio::spawn(async move {
                if sent.await.is_ok() {
                    tokio::time::sleep(Duration::from_millis(pause)).await;
                    // The command may already have finished.
                    let _ = send.send(2);
                }
                std::future::pending::<()>().await;
            });
            let given = Given {
                stdin: CONFIG.as_bytes().to_vec(),
                home: Some(home),
                signals: Some(signals),
                ..Given::default()
            };

            let ran = run_words(&hosts, CONFIG, &["client-config"], given).await;

            press.abort();
            interrupted += u32::from(ran.status == 130);
            assert!(matches!(ran.status, 0 | 130), "{number}: {}", ran.stderr);
            assert_eq!(whole(ran.files()), expected, "{number}: {}", ran.stderr);
            home = ran.home;
        }
    }
    assert!(interrupted > 2, "{interrupted} of {steps} steps");
}

/// Returns the events of a run, except for command and output events.
fn events(ran: &Ran) -> Vec<serde_json::Value> {
    let files = ran.files();
    let log = files
        .iter()
        .find(|(path, _)| path.ends_with("events.jsonl"));
    let (_, text) = log.unwrap_or_else(|| panic!("{}", ran.stderr));
    let events = text.lines().map(|line| serde_json::from_str(line).unwrap());
    let is_of_command = |event: &serde_json::Value| {
        let name = event["event"].as_str().unwrap();
        name.starts_with("command-") || name == "output-line"
    };
    events.filter(|event| !is_of_command(event)).collect()
}

#[tokio::test(start_paused = true)]
async fn emits_the_events_of_a_single_phase() {
    let hosts = installed().await;
    let wrong = CONFIG.replace("${PASSWORD}", "not-the-password");

    let good = events(&run(&hosts, CONFIG, "client-config").await);
    let bad = events(&run(&hosts, &wrong, "client-config").await);

    let names = |events: &[serde_json::Value]| -> Vec<String> {
        let names = events.iter().map(|event| event["event"].as_str().unwrap());
        names.map(str::to_owned).collect()
    };
    let begin = ["run-started", "phase-started", "fact-gathered"];
    let end = ["phase-finished", "run-finished"];
    assert_eq!(names(&good), [&begin[..], &end].concat());
    assert_eq!(names(&bad), [&begin[..], &["failed"], &end].concat());
    let phase = serde_json::json!([{"id": "client-config", "title": "Download client bundle"}]);
    assert_eq!(good[0]["phases"], phase);
    assert_eq!(good[0]["hosts"], serde_json::json!(["10.77.1.1"]));
    assert_eq!(bad[3]["failure"]["phase"], "client-config");
    assert_eq!(
        (&good[3]["ok"], &bad[4]["ok"]),
        (&true.into(), &false.into())
    );
    assert_eq!(
        (&good[4]["ending"], &bad[5]["ending"]),
        (&"done".into(), &"failed".into())
    );
}

#[tokio::test(start_paused = true)]
async fn connects_only_to_managers() {
    let hosts = installed().await;
    hosts.host(HostId(1), |host| host.sshd = Sshd::Silent);

    let ran = run(&hosts, CONFIG, "client-config").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert!(hosts.sent().iter().all(|one| one.host == HostId(0)));
}

#[tokio::test(start_paused = true)]
async fn identical_manager_failures_are_reported_as_one_error() {
    let hosts = bare_managers();
    for id in [0, 1, 2] {
        hosts.host(HostId(id), |host| host.sshd = Sshd::Down);
    }

    let down = run(&hosts, &three(), "client-config").await;
    let absent = run(&bare_managers(), &three(), "client-config").await;

    for (ran, what) in [(&down, "refused"), (&absent, "MKE is not installed")] {
        assert_eq!(ran.status, 1, "{}", ran.stderr);
        assert!(ran.stderr.contains(what), "{}", ran.stderr);
        assert!(ran.stderr.contains("3 hosts: "), "{}", ran.stderr);
        let hosts = "hosts: 10.77.1.1, 10.77.1.2, 10.77.1.3";
        assert!(ran.stderr.contains(hosts), "{}", ran.stderr);
        assert_eq!(bundles(ran.home.path()), Vec::<String>::new());
        assert_eq!(ran.stdout, "");
    }
    assert!(
        absent.stderr.contains("launchpad apply"),
        "{}",
        absent.stderr
    );
}

#[tokio::test(start_paused = true)]
async fn failed_login_keeps_the_previous_bundle() {
    let hosts = installed().await;
    let first = run(&hosts, CONFIG, "client-config").await;
    let before = read(&bundle(first.home.path()).join("key.pem"));
    let wrong = CONFIG.replace("${PASSWORD}", "not-the-password");

    let second = run_in(first.home, &hosts, &wrong, "client-config --trace").await;

    assert_eq!(second.status, 1);
    for part in [
        "10.77.1.1: cannot log in to MKE",
        "does not accept the password of `admin`",
        "`spec.mke.adminPassword`",
    ] {
        assert!(second.stderr.contains(part), "{part}: {}", second.stderr);
    }
    assert!(
        !second.stderr.contains("not-the-password"),
        "{}",
        second.stderr
    );
    assert_eq!(read(&bundle(second.home.path()).join("key.pem")), before);
    assert_eq!(bundles(second.home.path()), ["admin"]);
}

#[tokio::test(start_paused = true)]
async fn new_bundle_replaces_all_old_files() {
    let hosts = installed().await;
    let first = run(&hosts, CONFIG, "client-config").await;
    let directory = bundle(first.home.path());
    let before = read(&directory.join("key.pem"));
    std::fs::write(directory.join("stale.pem"), "of an older version").unwrap();

    let second = run_in(first.home, &hosts, CONFIG, "client-config").await;

    assert_eq!(second.status, 0, "{}", second.stderr);
    assert!(!directory.join("stale.pem").exists());
    assert_ne!(read(&directory.join("key.pem")), before);
    assert_eq!(bundles(second.home.path()), ["admin"]);
}

#[tokio::test(start_paused = true)]
async fn unresponsive_engine_times_out() {
    let hosts = installed().await;
    hosts.schedule_fault(
        HostId(0),
        Trigger::At(hosts.elapsed()),
        Fault::HangEngine(None),
    );
    tokio::time::sleep(Duration::from_secs(1)).await;

    let ran = run(&hosts, CONFIG, "client-config").await;

    assert_eq!(ran.status, 1);
    assert!(
        ran.stderr.contains("the engine does not answer"),
        "{}",
        ran.stderr
    );
    assert!(
        ran.stderr.contains("repeat with: launchpad client-config"),
        "{}",
        ran.stderr
    );
}

#[tokio::test(start_paused = true)]
async fn merges_credentials_into_a_kubeconfig() {
    let hosts = installed().await;
    let home = tempfile::tempdir().unwrap();
    let path = home.path().join(".kube/config");
    std::fs::create_dir(path.parent().unwrap()).unwrap();
    let mine = "# mine\napiVersion: v1\nkind: Config\ncurrent-context: other # stays\n";
    std::fs::write(&path, mine).unwrap();
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o640)).unwrap();

    let first = run_in(home, &hosts, CONFIG, "client-config --merge").await;
    let once = read(&path);
    let second = run_in(first.home, &hosts, CONFIG, "client-config --merge").await;

    assert_eq!((first.status, second.status), (0, 0), "{}", second.stderr);
    assert!(once.starts_with(mine), "{once}");
    for part in ["still `other`", "kubectl --context toy get nodes"] {
        assert!(first.stdout.contains(part), "{part}: {}", first.stdout);
    }
    let twice = read(&path);
    let keys = |text: &str| text.matches("client-key-data").count();
    assert_eq!((keys(&once), keys(&twice)), (1, 1), "{twice}");
    assert_ne!(once, twice);
    let mode = std::fs::metadata(&path).unwrap().permissions().mode() & 0o777;
    assert_eq!(mode, 0o640);
}

#[tokio::test(start_paused = true)]
async fn kubectl_hint_names_a_non_default_kubeconfig() {
    let hosts = installed().await;

    for (given, file) in [
        ("./kc", Some("work/kc")),
        ("../other/config", Some("work/../other/config")),
        ("~/two words", Some("two words")),
        ("~/.kube/config", None),
        ("../.kube/./config", Some("work/../.kube/config")),
    ] {
        let merge = format!("--merge={given}");
        let ran = run_words(&hosts, CONFIG, &["client-config", &merge], Given::default()).await;

        assert_eq!(ran.status, 0, "{given}: {}", ran.stderr);
        let file = file.map(|file| ran.home.path().join(file).display().to_string());
        let words = file.iter().flat_map(|file| ["--kubeconfig", file.as_str()]);
        let words = ["kubectl"].into_iter().chain(words);
        let command = rig::shell::show(words.chain(["--context", "toy", "get", "nodes"]));
        assert!(
            ran.stdout.contains(&format!("\n  {command}\n")),
            "{given}: {command}: {}",
            ran.stdout
        );
    }
}

#[tokio::test(start_paused = true)]
async fn merge_follows_symlinks_and_rejects_invalid_kubeconfigs() {
    let hosts = installed().await;
    let home = tempfile::tempdir().unwrap();
    let link = home.path().join("link");
    std::os::unix::fs::symlink("work/real", &link).unwrap();
    let line = format!("client-config --merge={}", link.display());

    let linked = run_in(home, &hosts, CONFIG, &line).await;
    assert_eq!(linked.status, 0, "{}", linked.stderr);
    hosts.forget_counts();
    let refused = run(&hosts, CONFIG, "client-config --merge=launchpad.yaml").await;

    assert!(link.is_symlink());
    assert!(read(&linked.home.path().join("work/real")).contains("admin@toy"));
    assert_eq!(refused.status, 2);
    let place = "launchpad.yaml:2:7`: this is not a kubeconfig";
    assert!(refused.stderr.contains(place), "{}", refused.stderr);
    assert_eq!(sent(&hosts), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn local_problems_are_reported_before_connecting() {
    let hosts = bare();
    let nameless = CONFIG.replace("    adminUsername: admin\n", "");
    let without = CONFIG.replace("    adminPassword: ${PASSWORD}\n", "");
    let home = tempfile::tempdir().unwrap();
    std::fs::write(home.path().join(".mirantis-launchpad"), "a file").unwrap();

    let nameless = run(&hosts, &nameless, "client-config").await;
    let without = run(&hosts, &without, "client-config").await;
    let blocked = run_in(home, &hosts, CONFIG, "client-config").await;

    let statuses = [nameless.status, without.status, blocked.status];
    assert_eq!(statuses, [2, 2, 1], "{}", blocked.stderr);
    assert!(
        nameless.stderr.contains("spec.mke.adminUsername"),
        "{}",
        nameless.stderr
    );
    assert!(
        without.stderr.contains("spec.mke.adminPassword"),
        "{}",
        without.stderr
    );
    assert!(
        blocked.stderr.contains("cannot create the directory"),
        "{}",
        blocked.stderr
    );
    assert_eq!(sent(&hosts), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn deprecated_command_and_flags_work_with_warnings() {
    let line = "download-bundle --username bob --Password hunter22";

    let ran = run(&installed().await, CONFIG, line).await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    for part in [
        "renamed to `client-config`",
        "`--username` is ignored",
        "`--password` is ignored",
    ] {
        assert!(ran.stderr.contains(part), "{part}: {}", ran.stderr);
    }
    for text in ran.files().values().chain([&ran.stdout, &ran.stderr]) {
        assert!(!text.contains("hunter22"), "{text}");
    }
    assert!(bundle(ran.home.path()).join("cert.pem").exists());
}

#[tokio::test(start_paused = true)]
async fn wrong_password_is_reported_once_for_all_managers() {
    let wrong = three().replace("${PASSWORD}", "not-the-password");

    let ran = run(&managers().await, &wrong, "client-config").await;

    assert_eq!(ran.status, 1);
    let told = ran.stderr.matches("cause: MKE does not accept").count();
    assert_eq!(told, 1, "{}", ran.stderr);
    assert!(!ran.stderr.contains("3 hosts"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn pulls_the_installer_if_the_ca_is_not_on_the_disk() {
    let hosts = installed().await;
    let hook = CONFIG.replacen(
        "user: lab}",
        "user: lab}\n    hooks: {apply: {after: [sudo docker image rm -f docker.io/mirantis/ucp:3.8.8]}}",
        1,
    );
    let removed = run(&hosts, &hook, "apply").await;
    assert_eq!(removed.status, 0, "{}", removed.stderr);
    let remove = "rm /var/lib/docker/volumes/ucp-node-certs/_data/ca.pem";
    assert_eq!(hosts.run_script(HostId(0), remove).await, 0);
    hosts.forget_counts();

    let ran = run(&hosts, CONFIG, "client-config").await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let (_, changes) = sent(&hosts);
    hosts.forget_counts();
    let again = run(&hosts, CONFIG, "client-config").await;

    assert_eq!((again.status, changes), (0, 1), "{}", again.stderr);
    assert_eq!(sent(&hosts).1, 0);
}

#[tokio::test(start_paused = true)]
async fn hanging_login_times_out_within_a_minute() {
    let hosts = installed().await;
    assert_eq!(
        hosts
            .run_script(HostId(0), "docker pause ucp-controller")
            .await,
        0
    );
    let started = tokio::time::Instant::now();

    let ran = run(&hosts, CONFIG, "client-config").await;

    assert_eq!(ran.status, 1, "{}", ran.stdout);
    assert!(
        started.elapsed() < Duration::from_secs(60),
        "{}",
        ran.stderr
    );
    for part in [
        "10.77.1.1: MKE does not answer",
        "docker logs ucp-controller",
    ] {
        assert!(ran.stderr.contains(part), "{part}: {}", ran.stderr);
    }
}

/// Runs `client-config --merge` with two files in `KUBECONFIG`, of which only the second exists.
async fn merge_before(second: &str) -> Ran {
    let home = tempfile::tempdir().unwrap();
    std::fs::write(home.path().join("second"), second).unwrap();
    let given = Given {
        home: Some(home),
        environment: [("KUBECONFIG".into(), "../first:../second".into())].into(),
        ..Given::default()
    };
    run_words(
        &installed().await,
        CONFIG,
        &["client-config", "--merge"],
        given,
    )
    .await
}

#[tokio::test(start_paused = true)]
async fn merge_hides_nothing_in_later_files() {
    let kept = merge_before("kind: Config\ncurrent-context: b\n").await;
    let clash = merge_before("clusters:\n- {name: toy, cluster: {server: 'https://b'}}\n").await;

    assert!(kept.stdout.contains("still `b`"), "{}", kept.stdout);
    assert!(!read(&kept.home.path().join("first")).contains("current-context"));
    assert!(
        clash.stderr.contains("second:2:3`: a cluster named"),
        "{}",
        clash.stderr
    );
    assert!(!clash.home.path().join("first").exists());
}

#[tokio::test(start_paused = true)]
async fn merge_respects_the_lock_of_kubectl_but_not_that_of_a_killed_run() {
    let hosts = installed().await;
    for (lock, status) in [("", 1), ("launchpad\n", 0)] {
        let home = tempfile::tempdir().unwrap();
        std::fs::write(home.path().join("config.lock"), lock).unwrap();

        let ran = run_in(home, &hosts, CONFIG, "client-config --merge=~/config").await;

        assert_eq!(ran.status, status, "{}", ran.stderr);
        assert_eq!(ran.home.path().join("config").exists(), status == 0);
        assert_eq!(ran.home.path().join("config.lock").exists(), status != 0);
    }
}

#[tokio::test(start_paused = true)]
async fn merge_refuses_a_read_only_file() {
    let home = tempfile::tempdir().unwrap();
    let path = home.path().join("config");
    std::fs::write(&path, "kind: Config\n").unwrap();
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o400)).unwrap();

    let ran = run_in(
        home,
        &installed().await,
        CONFIG,
        "client-config --merge=~/config",
    )
    .await;

    assert!(ran.stderr.contains("it is read-only"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
#[ignore = "needs real Kubernetes: ./dev kubernetes"]
async fn real_kubectl_shares_a_file_with_merges() {
    let releases = PathBuf::from(std::env::var_os("KUBERNETES_RELEASES").unwrap());
    for release in ["1.20", "1.34"] {
        let (hosts, home) = (installed().await, tempfile::tempdir().unwrap());
        let path = home.path().join("config");
        let kubectl = |line: &str| {
            let mut command =
                std::process::Command::new(releases.join(release).join("bin/kubectl"));
            let command = command
                .env("KUBECONFIG", &path)
                .arg("config")
                .args(line.split(' '));
            let output = command.output().unwrap();
            assert!(output.status.success(), "{line}: {output:?}");
            String::from_utf8(output.stdout).unwrap()
        };
        kubectl("set-cluster mine --server=https://127.0.0.1:1");
        kubectl("set-credentials mine --token=mine");
        kubectl("set-context mine --cluster=mine --user=mine");
        kubectl("use-context mine");
        let mine = kubectl("view --raw --minify");
        std::fs::write(&path, format!("# a comment\n{}", read(&path))).unwrap();

        let first = run_in(home, &hosts, CONFIG, "client-config --merge=~/config").await;
        assert!(read(&path).starts_with("# a comment\n"), "{}", first.stderr);
        // This rewrites the whole file.
        kubectl("set-context toy --namespace=web");
        let second = run_in(first.home, &hosts, CONFIG, "client-config --merge=~/config").await;

        assert_eq!(second.status, 0, "{}", second.stderr);
        assert!(!path.with_added_extension("bak").exists());
        assert_eq!(kubectl("view --raw --minify"), mine);
        let ours = kubectl("view --raw --minify --context=toy");
        for part in [
            "namespace: web",
            "server: https://10.77.1.1:6443",
            "client-key-data",
        ] {
            assert!(ours.contains(part), "{part}: {ours}");
        }
    }
}
