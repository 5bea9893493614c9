//! `spec.hostDefaults`: settings that are written once for several hosts.

use config::{Endpoint, Reads, Secrets, Source, load_for};
use serde_json::json;

use crate::fake::{Machine, told};

/// Returns a document with defaults, and hosts that are given as they are written.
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
fn a_host_gets_what_it_does_not_set_and_its_role_wins_over_all() {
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
fn settings_of_a_connection_make_none() {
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
fn what_is_wrong_in_them_is_told_once_and_at_its_place() {
    let defaults = "all: {ssh: {port: many}, mcrConfig: {debug: 3}}\n    worker: {sudodoker: true}";
    let worker = "role: worker, ssh: {address: 10.0.0.2}";

    let problems = machine().problems(document(defaults, &[MANAGER, worker]));

    let told = told(&problems);
    let places = ["all.ssh.port", "all.mcrConfig.debug", "worker.sudodoker"];
    assert_eq!(told.len(), places.len(), "{told:#?}");
    for (told, place) in told.iter().zip(places) {
        assert!(
            told.contains(&format!("| spec.hostDefaults.{place} |")),
            "{told}"
        );
    }
}

#[test]
fn what_each_host_has_for_itself_is_no_default() {
    let defaults = "all: {role: worker, ssh: {address: 10.0.0.9}}";

    let problems = machine().problems(document(defaults, &[MANAGER]));

    let hint = "each host has its own: set it in `spec.hosts`";
    assert_eq!(
        told(&problems),
        [
            format!("5: unknown key `role` | spec.hostDefaults.all.role | {hint}"),
            format!("5: unknown key `address` | spec.hostDefaults.all.ssh.address | {hint}"),
        ]
    );
}

#[test]
fn a_command_that_reads_no_settings_of_engines_does_not_mind_wrong_ones() {
    let text = document("all: {mcrConfig: {debug: 3}}", &[MANAGER]);

    let source = Source {
        name: "launchpad.yaml".to_owned(),
        text: text.into_bytes(),
    };
    let loaded = load_for(source, &machine(), Reads::Hosts).unwrap();

    assert!(loaded.unread_errors > 0);
}

#[test]
fn the_configuration_that_is_shown_has_them_at_each_host() {
    let config = machine().config(&document("all: {ssh: {user: ops}}", &[MANAGER]));

    let shown = config.to_yaml(Secrets::Masked);

    assert!(shown.contains("user: ops"), "{shown}");
    assert!(!shown.contains("hostDefaults"), "{shown}");
}

#[test]
fn defaults_for_more_than_a_machine_can_hold_are_refused() {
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

    let told = told(&problems);
    assert!(
        told[0].contains("the defaults are too large for 401 hosts"),
        "{told:?}"
    );
}
