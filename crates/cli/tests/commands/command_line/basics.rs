//! Tests what all commands share: configuration errors, run directories, events and secrets.

use crate::*;

#[tokio::test(start_paused = true)]
async fn plan_for_bare_hosts_lists_steps_and_sends_only_queries() {
    let hosts = bare();

    let ran = run(&hosts, CONFIG, "plan").await;

    assert_snapshot!(ran.transcript());
    // Each host runs one fact-gathering script, one repository reachability check, and one query for
    // the address of the client. The available engine versions are listed only once, on one host.
    assert_eq!(sent(&hosts), (7, 0));
}

#[tokio::test(start_paused = true)]
async fn plan_supports_json_output() {
    let ran = run(&bare(), CONFIG, "plan --output json").await;

    let plan: serde_json::Value = serde_json::from_str(&ran.stdout).unwrap();

    assert!(plan.to_string().contains("install-mke"), "{plan}");
}

#[tokio::test(start_paused = true)]
async fn no_op_apply_sends_one_command_per_host() {
    let hosts = installed().await;

    let ran = run(&hosts, CONFIG, "apply").await;

    assert_snapshot!(ran.transcript());
    assert_eq!(sent(&hosts), (2, 0), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn reset_dry_run_lists_removals() {
    let hosts = installed().await;

    let ran = run(&hosts, CONFIG, "reset --dry-run").await;

    assert_snapshot!(ran.transcript());
    assert_eq!(sent(&hosts), (2, 0));
}

#[tokio::test(start_paused = true)]
async fn unconfirmed_reset_changes_nothing() {
    let hosts = installed().await;

    let ran = run(&hosts, CONFIG, "reset").await;

    assert_snapshot!(ran.transcript());
    assert_eq!(sent(&hosts), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn all_configuration_errors_are_reported_before_connecting() {
    let hosts = bare();
    let config = CONFIG
        .replace("role: worker", "role: wroker")
        .replace("user: lab}\n  mcr", "user: lab, prot: 1}\n  mcr");

    for command in ["plan", "apply", "reset --force", "describe hosts"] {
        let ran = run(&hosts, &config, command).await;

        assert_eq!(ran.status, 2, "{command}");
        assert_snapshot!("configuration_errors", ran.stderr);
    }
    assert_eq!(sent(&hosts), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn unsupported_version_is_rejected_with_its_location() {
    let config = CONFIG.replace("3.8.8", "4.1.0");
    for command in ["plan", "apply"] {
        let hosts = bare();

        let ran = run(&hosts, &config, command).await;

        assert_eq!(ran.status, 2, "{command}");
        assert_snapshot!("unsupported_version", ran.stderr);
        assert_eq!(sent(&hosts), (0, 0));
    }
}

#[tokio::test(start_paused = true)]
async fn describe_lists_other_hosts_if_one_is_down() {
    let hosts = installed().await;
    hosts.host(HostId(1), |host| host.sshd = Sshd::Down);

    let ran = run(&hosts, CONFIG, "describe hosts").await;

    assert_snapshot!(ran.transcript());
}

#[tokio::test(start_paused = true)]
async fn describe_mke_prints_a_table_or_json() {
    let table = run(&installed().await, CONFIG, "describe mke").await;
    let json = run(&installed().await, CONFIG, "describe mke --output json").await;

    assert_snapshot!(table.transcript());
    let status: serde_json::Value = serde_json::from_str(&json.stdout).unwrap();
    assert_eq!(status["state"], "installed");
}

#[tokio::test(start_paused = true)]
async fn describe_config_redacts_secrets_by_default() {
    let masked = run(&empty_fleet(), CONFIG, "describe config").await;
    let shown = run(&empty_fleet(), CONFIG, "describe config --disable-redact").await;

    assert_eq!((masked.status, shown.status), (0, 0));
    assert!(!masked.stdout.contains(PASSWORD), "{}", masked.stdout);
    assert!(shown.stdout.contains(PASSWORD), "{}", shown.stdout);
}

#[tokio::test(start_paused = true)]
async fn reads_the_configuration_from_stdin() {
    let ran = run(&installed().await, CONFIG, "plan -c -").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn missing_configuration_error_lists_the_paths_tried() {
    let ran = run(&empty_fleet(), CONFIG, "plan -c other.yaml").await;

    assert_snapshot!(ran.transcript());
}

#[tokio::test(start_paused = true)]
async fn each_run_has_its_own_private_directory() {
    let first = run(&installed().await, CONFIG, "apply --debug").await;
    let Ran { home, .. } = first;
    let second = run_in(home, &installed().await, CONFIG, "apply --trace").await;

    let files = second.files();
    let named = |end: &str| files.keys().filter(|path| path.ends_with(end)).count();
    assert_eq!((named("launchpad.log"), named("events.jsonl")), (2, 2));
    let cluster = second.home.path().join(".mirantis-launchpad/cluster/toy");
    let log = std::fs::read_to_string(cluster.join("apply.log")).unwrap();
    let time = log.split(' ').next().unwrap();
    assert!(time.parse::<jiff::Timestamp>().is_ok(), "{time}");
    for path in files.keys().filter(|path| path.starts_with(&cluster)) {
        let mode = |path: &Path| std::fs::metadata(path).unwrap().permissions().mode() & 0o777;
        assert_eq!(mode(path), 0o600, "{}", path.display());
        assert_eq!(mode(path.parent().unwrap()), 0o700, "{}", path.display());
    }
}

#[tokio::test(start_paused = true)]
async fn admin_password_does_not_leak_into_output_or_files() {
    for command in [
        "apply --dry-run --trace",
        "plan --trace",
        "describe hosts --trace",
    ] {
        let ran = run(&bare(), CONFIG, command).await;

        assert!(!ran.stdout.contains(PASSWORD), "{command}");
        assert!(!ran.stderr.contains(PASSWORD), "{command}: {}", ran.stderr);
        for (path, text) in ran.files() {
            assert!(!text.contains(PASSWORD), "{command}: {}", path.display());
        }
    }
}

#[tokio::test(start_paused = true)]
async fn configured_secrets_do_not_leak_into_output_or_files() {
    let hosts = bare();
    hosts.add_proxy("proxy.lab");
    let host = "user: lab}
    environment: {HTTPS_PROXY: \"ann:pr%40xy-one@proxy.lab:3128\", DB_TOKEN: t0ken-two}
    mcrConfig: {proxies: {http-proxy: \"http://bob:pr0xy-three@proxy.lab\"}, log-driver: splunk,
      log-opts: {splunk-token: t0ken-four}}\n";
    let config = CONFIG.replace("user: lab}\n", host).replace(
        "{channel: stable-20.10}",
        "{channel: stable-25.0, repoURL: \"https://eve:rep0-five@repos.mirantis.com\"}",
    );
    let repository = "https://eve:rep0-five@repos.mirantis.com";
    hosts.add_engine_repository(repository, "stable-25.0");
    let secrets = [
        PASSWORD,
        "pr%40xy-one",
        "pr@xy-one",
        "t0ken-two",
        "pr0xy-three",
        "t0ken-four",
        "rep0-five",
    ];

    for command in [
        "plan --output json",
        "apply --trace",
        "reset --force --debug",
    ] {
        hosts.keep_command_lines();
        let ran = run(&hosts, &config, command).await;

        let lines = hosts.command_lines();
        assert!(!lines.is_empty(), "{command}");
        for line in lines.iter().map(|words| words.join(" ")) {
            let found = secrets.iter().find(|secret| line.contains(*secret));
            assert_eq!(found, None, "{command}: {line}");
        }
        let mut texts = ran.files();
        // The configuration file itself contains the secrets.
        texts.retain(|path, _| !path.ends_with("launchpad.yaml"));
        texts.insert("stdout".into(), ran.stdout);
        texts.insert("stderr".into(), ran.stderr);
        for (path, text) in texts {
            for secret in secrets {
                let found = text.lines().find(|line| line.contains(secret));
                assert_eq!(found, None, "{command}: {}", path.display());
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn event_log_has_one_start_and_one_finish_event() {
    let ran = run(&installed().await, CONFIG, "apply").await;

    let files = ran.files();
    let (_, text) = files
        .iter()
        .find(|(path, _)| path.ends_with("events.jsonl"))
        .unwrap();
    let events: Vec<serde_json::Value> = text
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    let count = |kind: &str| {
        events
            .iter()
            .filter(|event| event.to_string().contains(kind))
            .count()
    };
    assert_eq!(
        (count("\"run-started\""), count("\"run-finished\"")),
        (1, 1),
        "{text}"
    );
    assert!(events[0].to_string().contains("\"run-started\""));
    assert!(
        events[events.len() - 1]
            .to_string()
            .contains("\"run-finished\"")
    );
}

#[tokio::test(start_paused = true)]
async fn version_completion_register_and_help_need_no_hosts() {
    let empty_fleet = empty_fleet();
    let version = run(&empty_fleet, "", "version").await;
    assert!(
        version.stdout.starts_with("version: "),
        "{}",
        version.stdout
    );
    for shell in ["bash", "zsh", "fish"] {
        let script = run(
            &empty_fleet,
            "",
            &format!("completion --shell /bin/{shell}"),
        )
        .await;
        assert!(script.stdout.contains("launchpad"), "{shell}");
    }
    assert_eq!(
        run(&empty_fleet, "", "completion --shell tcsh")
            .await
            .status,
        2
    );
    for words in ["register -a", "register -name N --company C -a yes"] {
        assert_eq!(run(&empty_fleet, "", words).await.status, 0, "{words}");
    }
    assert_eq!(run(&empty_fleet, "", "nonsense").await.status, 2);
    assert_eq!(run(&empty_fleet, "", "client-config").await.status, 2);
    let help = run(&empty_fleet, "", "help").await;
    assert_eq!((help.status, help.stderr.as_str()), (0, ""));
    assert!(help.stdout.contains("apply"), "{}", help.stdout);
}
