//! Tests for `spec.hostDefaults`, the settings shared by several hosts.

use config::{Endpoint, Reads, Secrets, Source, load_for};
use secrecy::ExposeSecret as _;
use serde_json::json;

use crate::fake::{Machine, summaries};

/// Builds a document from YAML fragments for the defaults and the hosts.
fn document(defaults: &str, hosts: &[&str]) -> String {
    let hosts: Vec<String> = hosts
        .iter()
        .map(|host| format!("  - {{{host}}}\n"))
        .collect();
    format!(
        "apiVersion: launchpad.mirantis.com/mke/v1.6\nkind: mke\nspec:\n  hostDefaults:\n    {defaults}\n  hosts:\n{}  \
         mcr: {{channel: stable-25.0}}\n  mke: {{version: 3.8.8, adminPassword: \"${{PW}}\"}}\n",
        hosts.concat()
    )
}

fn machine() -> Machine {
    Machine::default().var("PW", "longer than eight")
}

const MANAGER: &str = "role: manager, ssh: {address: 10.0.0.1}";

#[test]
fn host_settings_override_role_defaults_which_override_global_defaults() {
    let defaults = "all: {ssh: {user: ops, port: 2222}, mcrConfig: {debug: true, log-opts: {max-size: 10m, max-file: 3}}}\n    \
                    worker: {ssh: {port: 2200}, mcrConfig: {log-opts: {max-size: 1m}}, sudodocker: true}";
    let worker = "role: worker, ssh: {address: 10.0.0.2, user: root}, mcrConfig: {debug: null}";

    let config = machine().config(&document(defaults, &[MANAGER, worker]));

    let ways: Vec<(u16, &str)> = config
        .hosts
        .iter()
        .map(|host| match &host.connection {
            Endpoint::Ssh(ssh) => (ssh.port.unwrap(), ssh.user.as_deref().unwrap()),
            other => panic!("{other:?}"),
        })
        .collect();
    assert_eq!(ways, [(2222, "ops"), (2200, "root")]);
    assert_eq!(
        config.hosts[0].mcr_config["log-opts"],
        json!({"max-size": "10m", "max-file": "3"})
    );
    assert_eq!(
        config.hosts[1].mcr_config["log-opts"],
        json!({"max-size": "1m", "max-file": "3"})
    );
    assert_ne!(
        config.hosts[1].mcr_config.get("debug"),
        Some(&json!(true)),
        "`null` leaves a default out"
    );
    assert!(config.hosts[1].sudodocker && !config.hosts[0].sudodocker);
}

#[test]
fn connection_defaults_do_not_add_a_connection_block() {
    let defaults = "all: {ssh: {user: ops}, openSSH: {user: ada}}";
    let here = "role: worker, localhost: {enabled: true}";
    let other = "role: worker, openSSH: {address: w2}";

    let config = machine().config(&document(defaults, &[MANAGER, here, other]));

    assert!(matches!(config.hosts[1].connection, Endpoint::Local));
    let Endpoint::OpenSsh(open_ssh) = &config.hosts[2].connection else {
        panic!("{:?}", config.hosts[2])
    };
    assert_eq!(open_ssh.user.as_deref(), Some("ada"));
}

#[test]
fn errors_in_defaults_are_reported_once_at_their_source() {
    let defaults = "all: {ssh: {port: many}, mcrConfig: {debug: 3}}\n    worker: {sudodoker: true}";
    let worker = "role: worker, ssh: {address: 10.0.0.2}";

    let problems = machine().problems(document(defaults, &[MANAGER, worker]));

    let reported = summaries(&problems);
    let places = ["all.ssh.port", "all.mcrConfig.debug", "worker.sudodoker"];
    assert_eq!(reported.len(), places.len(), "{reported:#?}");
    for (reported, place) in reported.iter().zip(places) {
        assert!(
            reported.contains(&format!("| spec.hostDefaults.{place} |")),
            "{reported}"
        );
    }
}

#[test]
fn rejects_host_specific_keys_in_defaults() {
    let defaults = "all: {role: worker, ssh: {address: 10.0.0.9}}";

    let problems = machine().problems(document(defaults, &[MANAGER]));

    let hint = "this is a per-host setting: set it in `spec.hosts`";
    assert_eq!(
        summaries(&problems),
        [
            format!("5: unknown key `role` | spec.hostDefaults.all.role | {hint}"),
            format!("5: unknown key `address` | spec.hostDefaults.all.ssh.address | {hint}"),
        ]
    );
}

#[test]
fn invalid_engine_defaults_do_not_stop_commands_that_ignore_them() {
    let text = document("all: {mcrConfig: {debug: 3}}", &[MANAGER]);

    let source = Source {
        name: "launchpad.yaml".to_owned(),
        text: text.into_bytes(),
    };
    let loaded = load_for(source, &machine(), Reads::Hosts).unwrap();

    assert!(loaded.unread_errors > 0);
}

#[test]
fn printed_configuration_merges_defaults_into_hosts() {
    let config = machine().config(&document("all: {ssh: {user: ops}}", &[MANAGER]));

    let shown = config.to_yaml(Secrets::Masked);

    assert!(shown.contains("user: ops"), "{shown}");
    assert!(!shown.contains("hostDefaults"), "{shown}");
}

#[test]
fn rejects_defaults_that_expand_beyond_the_size_limit() {
    let long = format!("all: {{environment: {{A: {}}}}}", "x".repeat(60_000));
    let workers: Vec<String> = (0..400)
        .map(|n| {
            format!(
                "role: worker, ssh: {{address: 10.1.{}.{}}}",
                n / 200,
                n % 200
            )
        })
        .collect();
    let mut hosts = vec![MANAGER];
    hosts.extend(workers.iter().map(String::as_str));

    let problems = machine().problems(document(&long, &hosts));

    let reported = summaries(&problems);
    assert!(
        reported[0].contains("the defaults are too large for 401 hosts"),
        "{reported:?}"
    );
}

#[test]
fn a_default_sudo_password_is_a_secret_of_one_line() {
    let text = document(r#"all: {sudoPassword: "${SUDO}"}"#, &[MANAGER]);

    let config = machine().var("SUDO", "hunter2").config(&text);
    let two_lines = machine().var("SUDO", "hunter2\nhunter3").load(&text);

    let is_password = |secret: &secrecy::SecretString| secret.expose_secret() == "hunter2";
    assert!(config.hosts[0].sudo_password.iter().any(is_password));
    assert!(config.secrets().iter().any(is_password));
    assert!(!config.to_yaml(Secrets::Masked).contains("hunter"));
    let problems = two_lines.err().unwrap().to_string();
    assert!(problems.contains("must be one line"), "{problems}");
    assert!(!problems.contains("hunter"), "{problems}");
}
