//! Tests errors in parts of the configuration that a command does not use.

use crate::*;

/// Commands that install nothing, each with its expected output on an installed cluster.
const COMMANDS: &[(&str, &str)] = &[
    ("describe hosts", "10.77.1.11"),
    ("describe mke", "1/1 healthy"),
    ("exec --all hostname", "w1"),
    ("upload --all launchpad.yaml /tmp/copy", ""),
    ("download --all /etc/hostname copies", ""),
    ("check ssh", "10.77.1.11"),
    ("client-config", ""),
    ("reset --force", ""),
];

/// Returns the configuration with the first occurrence of `right` replaced by `wrong`.
fn with(right: &str, wrong: &str) -> String {
    assert!(CONFIG.contains(right), "{right}");
    CONFIG.replacen(right, wrong, 1)
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn install_only_errors_do_not_block_other_commands() {
    let worker = "ssh: {address: 10.77.1.11, user: lab}";
    let documents = [
        with("{channel: stable-20.10}", "{channel: 'no channel'}"),
        with("  mcr: {channel: stable-20.10}\n", ""),
        with("version: 3.8.8", "version: ${MKE_VERSION}"),
        with("version: 3.8.8", "version: newest"),
        with(
            "version: 3.8.8",
            "version: 3.8.8\n    licenseFilePath: /nowhere",
        ),
        with("version: 3.8.8", "version: 3.8.8\n    certPath: /nowhere"),
        with("--force-minimums", "--pod-cidr=everything"),
        with(
            worker,
            &format!("{worker}\n    mcrConfig: {{live-restore: true}}"),
        ),
        with(
            worker,
            &format!("{worker}\n    environment: {{HTTP_PROXY: $PROXY}}"),
        ),
        with("version: 3.8.8", "version: 4.1.0"),
    ];
    for document in &documents {
        let hosts = installed().await;
        for (line, told) in COMMANDS {
            let ran = run(&hosts, document, line).await;

            assert_eq!(ran.status, 0, "{line}: {}\n{document}", ran.stderr);
            assert!(ran.stdout.contains(told), "{line}: {}", ran.stdout);
        }
        let refused = run(&bare(), document, "apply").await;
        assert_eq!(refused.status, 2, "{}\n{document}", refused.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn missing_credentials_block_only_commands_that_log_in() {
    let hosts = installed().await;
    let document = CONFIG.replace("${PASSWORD}", "${FORGOTTEN}");

    for (line, _) in COMMANDS {
        let ran = run(&hosts, &document, line).await;

        let logs_in = *line == "client-config";
        assert_eq!(
            ran.status,
            if logs_in { 2 } else { 0 },
            "{line}: {}",
            ran.stderr
        );
        assert_eq!(ran.stderr.contains("`FORGOTTEN` is not set"), logs_in);
        assert_eq!(
            ran.stderr.contains("ignoring 1 configuration error in"),
            !logs_in
        );
    }
    let shown = run(&hosts, &document, "describe config").await;
    assert_eq!(shown.status, 0, "{}", shown.stderr);
}

#[tokio::test(start_paused = true)]
async fn errors_in_keys_that_a_command_uses_are_fatal() {
    let hosts = installed().await;
    let worker = "ssh: {address: 10.77.1.11, user: lab}";
    let prune = with("stable-20.10}", "stable-20.10, prune: perhaps}");
    let hook = format!("{worker}\n    hooks: {{reset: {{before: uptime}}}}");
    for (document, line) in [
        (
            with("address: 10.77.1.11", "address: $WORKER"),
            "exec --all id",
        ),
        (
            with("address: 10.77.1.11", "adress: 10.77.1.11"),
            "describe hosts",
        ),
        (
            with("--force-minimums", "--controller-port=https"),
            "describe mke",
        ),
        (prune, "reset --force"),
        (
            with("stable-20.10}", "stable-20.10, prune: true, prune: false}"),
            "reset --force",
        ),
        (with(worker, &hook), "reset --force"),
    ] {
        let ran = run(&hosts, &document, line).await;

        assert_eq!(ran.status, 2, "{line}: {}\n{document}", ran.stderr);
    }
    assert_eq!(sent(&hosts), (0, 0));
}
