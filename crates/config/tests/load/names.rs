//! Tests for the `name` key of hosts.

use config::Secrets;

use crate::fake::{Machine, document, summaries};

/// Returns a document with one manager and one worker.
fn two(manager: &str, worker: &str) -> String {
    let worker = format!("  - {{role: worker, {worker}}}\n  mcr:");
    document(manager, "", "", "").replace("  mcr:", &worker)
}

#[test]
fn a_host_name_is_displayed_but_does_not_change_the_address() {
    let text = document("name: db1", "", "", "");

    let config = Machine::default().config(&text);

    assert_eq!(config.host_names(), ["db1"]);
    assert_eq!(config.host_addresses(), ["10.0.0.1"]);
    let shown = config.to_yaml(Secrets::Masked);
    assert!(shown.contains("    name: db1\n"), "{shown}");
}

#[test]
fn rejects_a_name_that_matches_another_host() {
    let ssh = "ssh: {address: db2.example.com}";
    for (manager, worker, message, line) in [
        (
            "name: db1",
            format!("name: DB1, {ssh}"),
            "10: `DB1` also matches host 1 of the list | spec.hosts[1].name",
            "that host is in line 7",
        ),
        (
            "name: db2.EXAMPLE.com",
            ssh.to_owned(),
            "9: `db2.EXAMPLE.com` also matches host 2 of the list | spec.hosts[0].name",
            "that host is in line 10",
        ),
    ] {
        let problems = Machine::default().problems(two(manager, &worker));

        assert_eq!(summaries(&problems), [format!("{message} | {line}")]);
    }
}

#[test]
fn accepts_a_name_equal_to_the_address_of_the_same_host() {
    let worker = "name: db2.example.com, ssh: {address: db2.example.com}";

    let config = Machine::default().config(&two("", worker));

    assert_eq!(config.host_names(), ["10.0.0.1", "db2.example.com"]);
}

#[test]
fn rejects_invalid_and_reserved_names() {
    for (name, why) in [
        ("10.0.0.9", "it looks like an address"),
        (
            "localhost",
            "it is reserved for the machine that runs launchpad",
        ),
        ("a,b", "it contains invalid characters"),
        ("../x", "it contains invalid characters"),
        ("-x", "it does not begin and end with a letter or digit"),
    ] {
        let text = document(&format!("name: '{name}'"), "", "", "");

        assert_eq!(
            summaries(&Machine::default().problems(&text)),
            [format!(
                "9: `{name}` is not a valid host name: {why} | spec.hosts[0].name | use letters, \
                 digits, `-`, `_` and `.`, as in `db1`"
            )]
        );
    }
}

#[test]
fn ignores_the_name_key_in_old_formats_that_ignored_unknown_keys() {
    let old = "apiVersion: launchpad.mirantis.com/v1\nkind: DockerEnterprise\nspec:\n  hosts:\n  \
               - {role: manager, name: 'any thing', address: 10.0.0.1}\n  ucp: {version: 3.3.0}\n";

    let loaded = Machine::default().load(old).unwrap();

    assert_eq!(loaded.config.host_names(), ["10.0.0.1"]);
    let reported = summaries(&loaded.warnings.into());
    let ignored = reported.iter().find(|one| one.contains("`name`"));
    assert!(
        ignored.is_some_and(|one| one.contains("it is ignored") && one.contains("mke/v1.6")),
        "{reported:?}"
    );
}
