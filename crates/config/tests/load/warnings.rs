//! Tests for valid but risky settings, which produce warnings and never stop a run.

use config::{ReplicaIds, Severity};

use crate::fake::{Machine, document, summaries};

/// Returns the warnings of a document that loads.
#[expect(clippy::unwrap_used, reason = "a test ends here")]
fn warnings(machine: &Machine, text: &str) -> Vec<String> {
    let loaded = machine.load(text).unwrap();
    let is_warning = |one: &config::Diagnostic| one.severity == Severity::Warning;
    assert!(loaded.warnings.iter().all(is_warning));
    summaries(&loaded.warnings.into())
}

#[test]
fn simulated_configurations_skip_password_and_host_key_warnings() {
    let text = document("", "", "adminPassword: hunter2", "").replace(
        "{address: 10.0.0.1}",
        "{address: 10.0.0.1, hostKey: ssh-ed25519 AAAA}",
    );

    let real = warnings(&Machine::default(), &text);
    let simulated = format!("{}: made by launchpad\n{text}", config::SIMULATED);

    assert_eq!(real.len(), 2, "{real:?}");
    assert_eq!(warnings(&Machine::default(), &simulated), [""; 0]);
}

fn with_managers(count: usize) -> String {
    let more: String = (1..count)
        .map(|index| format!("  - {{role: manager, ssh: {{address: m{index}}}}}\n"))
        .collect();
    document("", "", "", "").replace("  mcr:", &format!("{more}  mcr:"))
}

#[test]
fn warns_about_an_even_number_of_managers() {
    let found = |count| warnings(&Machine::default(), &with_managers(count));

    assert_eq!(
        found(4),
        [
            "6: 4 managers tolerate only 1 failure, the same as 3: more than half of them must be \
             available | spec.hosts | add a manager, or set `role: worker` for one of them"
        ]
    );
    assert_eq!(found(2).len(), 1);
    for odd in [1, 3, 5, 7] {
        assert!(found(odd).is_empty(), "{odd}");
    }
}

#[test]
fn warns_if_kind_or_msr_block_contradicts_host_roles() {
    let found = |kind: &str, host: &str, spec: &str| {
        let text = document("", "", "", spec)
            .replace("kind: mke", &format!("kind: {kind}"))
            .replace("  mcr:", &format!("{host}  mcr:"));
        warnings(&Machine::default(), &text)
    };
    let host = "  - {role: msr, ssh: {address: r1}}\n";
    let msr = "msr: {version: 2.9.28}";

    assert_eq!(found("mke", "", ""), [""; 0]);
    assert_eq!(found("mke+msr", host, msr), [""; 0]);
    assert_eq!(
        found("mke", host, msr),
        [
            "2: `mke` does not exclude MSR: hosts with the role `msr` still get MSR | kind | \
             write `kind: mke+msr`"
        ]
    );
    assert_eq!(
        found("mke+msr", "", ""),
        [
            "2: `mke+msr` has no effect: no host has the role `msr` | kind | \
             set `role: msr` for the MSR hosts, or write `kind: mke`"
        ]
    );
    assert_eq!(
        found("mke+msr", "", msr),
        [
            "13: `spec.msr` has no effect: no host has the role `msr` | spec.msr | \
             set `role: msr` for the MSR hosts, or remove `spec.msr`"
        ]
    );
}

#[test]
fn warns_about_a_private_key_readable_by_others() {
    let key = |mode: u32, path: &str| {
        let machine = Machine::default()
            .mode("/work/keys/a", mode)
            .mode("/home/me/k", mode);
        let text = document("", "", "", "");
        let block = format!("{{address: a, keyPath: {path}}}");
        warnings(&machine, &text.replace("{address: 10.0.0.1}", &block))
    };

    assert_eq!(
        key(0o100_644, "./keys/../keys/a"),
        [""; 0],
        "another path than that of the fake machine"
    );
    assert_eq!(
        key(0o100_644, "./keys/a"),
        [
            "8: the private key `/work/keys/a` is accessible to everybody on this machine | \
             spec.hosts[0].ssh.keyPath | chmod 600 /work/keys/a"
        ]
    );
    assert_eq!(
        key(0o100_640, "~/k"),
        [
            "8: the private key `/home/me/k` is accessible to its group on this machine | \
             spec.hosts[0].ssh.keyPath | chmod 600 /home/me/k"
        ]
    );
    for fine in [0o100_600, 0o100_400] {
        assert!(key(fine, "~/k").is_empty(), "{fine:o}");
    }
}

#[test]
fn checks_the_permissions_of_every_private_key() {
    let machine = Machine::default()
        .file("/work/k", "k")
        .mode("/work/k", 0o100_644);
    let text = document(
        "",
        "",
        "caCertPath: k\ncertPath: k\nkeyPath: k",
        "msr: {version: 2.9.28, caCertPath: k, certPath: k, keyPath: k}",
    );
    let hosts = "  - {role: worker, openSSH: {address: b, keyPath: k}}\n  \
                 - {role: msr, ssh: {address: d, bastion: {address: e, keyPath: k}}}\n  mcr:";
    let text = text.replace("kind: mke", "kind: mke+msr");

    let found = warnings(&machine, &text.replacen("  mcr:", hosts, 1));

    let paths: Vec<&str> = found
        .iter()
        .map(|one| one.split(" | ").nth(1).unwrap())
        .collect();
    assert_eq!(
        paths,
        [
            "spec.hosts[1].openSSH.keyPath",
            "spec.hosts[2].ssh.bastion.keyPath",
            "spec.mke.keyPath",
            "spec.msr.keyPath"
        ]
    );
}

#[test]
fn warns_about_plaintext_passwords() {
    let machine = Machine::default().var("PW", "hunter2");
    let text = document(
        "environment: {DB_PASSWORD: hunter2, PATH: /x, TOKEN: $PW, SECRET: ''}",
        "",
        "adminUsername: a\nadminPassword: hunter2\ninstallFlags: [--san=x, '--swarm-secret hunter2', \
         --x-password=$$PW, --y-password=$PW, --z-token=$(cat /z)]",
        "msr: {version: 2.9.28, upgradeFlags: ['--ucp-password=hunter2']}",
    );
    let host = "  - {role: worker, winRM: {address: c, password: hunter2}}\n  \
                - {role: msr, ssh: {address: d}}\n  mcr:";
    let text = text.replace("kind: mke", "kind: mke+msr");

    let found = warnings(&machine, &text.replacen("  mcr:", host, 1));

    let what = "the file contains a password as plain text";
    let one = |line: usize, path: &str, variable: &str| {
        format!("{line}: {what} | {path} | write `${{{variable}}}`, and set the variable")
    };
    assert_eq!(
        found,
        [
            one(9, "spec.hosts[0].environment.DB_PASSWORD", "DB_PASSWORD"),
            one(10, "spec.hosts[1].winRM.password", "WINRM_PASSWORD"),
            one(17, "spec.mke.adminPassword", "MKE_ADMIN_PASSWORD"),
            one(18, "spec.mke.installFlags[1]", "SWARM_SECRET"),
            one(19, "spec.msr.upgradeFlags[0]", "UCP_PASSWORD"),
        ]
    );
    let printed = machine.findings(&text).to_string();
    assert!(!printed.contains("hunter2"), "{printed}");
}

#[test]
fn warns_about_a_password_in_a_variable_default() {
    let machine = Machine::default().var("PW", "other").var("EMPTY", "");
    let text = document(
        "environment: {A_PASSWORD: '${PW:-hunter2}', B_PASSWORD: '${EMPTY-hunter2}', \
         C_PASSWORD: '${PW:-}', D_PASSWORD: '${NONE:-$PW}'}",
        "",
        "adminUsername: a\nadminPassword: ${NONE:-hunter2}\n\
         installFlags: ['--x-password=${NONE:-hunter2}', '--y-password=${NONE:-$PW}']",
        "",
    );

    let found = warnings(&machine, &text);

    let one = |line: usize, path: &str, variable: &str| {
        format!(
            "{line}: the file contains a password as the default of a variable | {path} | write \
             `${{{variable}}}`, and set the variable"
        )
    };
    assert_eq!(
        found,
        [
            one(9, "spec.hosts[0].environment.A_PASSWORD", "A_PASSWORD"),
            one(9, "spec.hosts[0].environment.B_PASSWORD", "B_PASSWORD"),
            one(15, "spec.mke.adminPassword", "MKE_ADMIN_PASSWORD"),
            one(16, "spec.mke.installFlags[0]", "X_PASSWORD"),
        ]
    );
}

#[test]
fn warns_about_a_version_without_a_patch_number() {
    let text = document("", "", "", "").replace("3.8.10", "3.8");

    assert_eq!(
        warnings(&Machine::default(), &text),
        [
            "12: `3.8` is not a full version: it needs three numbers | spec.mke.version | \
             set the version, as in `3.8.10`"
        ]
    );
}

#[test]
fn warns_about_a_channel_without_a_version() {
    let text = document("", "", "", "").replace("stable-25.0", "stable");

    assert_eq!(
        warnings(&Machine::default(), &text),
        [
            "10: the channel `stable` does not specify a version: hosts added later may get a \
             different engine version | spec.mcr.channel | specify the version, as in `stable-25.0`"
        ]
    );
}

#[test]
fn warns_about_todo_comments() {
    let text = document(
        "# TODO: the user\nsudodocker: no # todo",
        "#TODO",
        "# TODOS are fine",
        "",
    );

    let found = warnings(&Machine::default(), &text);

    let hint = "do it, and remove the comment";
    assert_eq!(
        found,
        [
            format!("9: to do: the user | - | {hint}"),
            format!("13: a TODO comment remains here | - | {hint}")
        ]
    );
}

#[test]
fn warnings_are_reported_after_errors() {
    let text = with_managers(2).replace("3.8.10", "latest");

    let found = Machine::default().findings(&text);

    let severities: Vec<Severity> = found.items.iter().map(|one| one.severity).collect();
    assert_eq!(severities, [Severity::Error, Severity::Warning], "{found}");
    assert!(found.has_errors() && found.count(Severity::Warning) == 1);
}

#[test]
fn prints_an_error_first_even_if_many_warnings_precede_it() {
    let hosts: String = (0..30)
        .map(|index| format!("  - {{role: worker, winRM: {{address: w{index}, password: x}}}}\n"))
        .collect();
    let text = document("", "", "", "x: 1").replacen("  mcr:", &format!("{hosts}  mcr:"), 1);

    let found = Machine::default().findings(&text);

    assert!(
        found
            .to_string()
            .starts_with("error[LP-C0032]: unknown key `x`"),
        "{found}"
    );
    assert!(
        found
            .to_string()
            .contains("= also in lines 12, 13, 14, 15 and 23 more"),
        "{found}"
    );
}

#[test]
fn warns_about_invalid_sans() {
    let found = |flag: &str| {
        let flags = format!("installFlags: [\"{flag}\"]");
        warnings(&Machine::default(), &document("", "", &flags, ""))
    };

    for (flag, why) in [
        ("--san=", "must not be empty"),
        ("--san=null", "looks like an empty value from a script"),
        ("--san=mke.example.com:443", "must not contain a port"),
        (
            "--san=https://mke.example.com/",
            "is neither a host name nor an IP address",
        ),
        (
            "--san=a.example.com,b.example.com",
            "is neither a host name nor an IP address",
        ),
    ] {
        let reported = found(flag);
        assert!(
            reported.len() == 1 && reported[0].contains(&format!("`{flag}` {why}")),
            "{reported:?}"
        );
    }
    for fine in [
        "--san=mke",
        "--san=10.0.0.1",
        "--san=fd00::1",
        "--san=*.example.com",
    ] {
        assert!(found(fine).is_empty(), "{fine}");
    }
}

#[test]
fn flag_warnings_point_at_the_offending_list_item() {
    let flags = "installFlags: [--san=a.example.com, --san=null, --pod-cidr=10.0.0.0/8]";

    let found = warnings(&Machine::default(), &document("", "", flags, ""));

    assert!(
        found[0].contains("| spec.mke.installFlags[1] |"),
        "{found:?}"
    );
    assert!(
        found[1].contains("| spec.mke.installFlags[2] |"),
        "{found:?}"
    );
}

#[test]
fn warns_about_keys_that_have_no_effect() {
    let keys = "installRecommends: true\nforceUpgrade: true";
    let found = warnings(&Machine::default(), &document("", keys, "", ""));

    assert!(
        found.iter().all(|one| one.contains("has no effect")),
        "{found:?}"
    );
    assert_eq!(found.len(), 2);
}

#[test]
fn only_a_demand_for_a_signed_windows_installer_is_a_warning() {
    for (value, count) in [("true", 0), ("false", 1)] {
        let key = format!("installURLWindowsAllowUnsigned: {value}");

        let found = warnings(&Machine::default(), &document("", &key, "", ""));

        assert_eq!(found.len(), count, "{found:?}");
        assert!(found.iter().all(|one| one.contains("Checksum")));
    }
}

#[test]
fn unknown_replica_ids_values_fall_back_to_random() {
    let spec = |word: &str| format!("msr: {{version: 2.9.28, replicaIDs: {word}}}");
    for (word, hint) in [
        ("sequental", "did you mean `sequential`?"),
        ("Random", "did you mean `random`?"),
        ("'3'", "use `random` or `sequential`"),
    ] {
        let text = document("", "", "", &spec(word)).replace("kind: mke", "kind: mke+msr");
        let host = "  - {role: msr, ssh: {address: r}}\n  mcr:";

        let loaded = Machine::default()
            .load(text.replace("  mcr:", host))
            .unwrap();

        assert_eq!(loaded.config.msr.unwrap().replica_ids, ReplicaIds::Random);
        let shown = word.trim_matches('\'');
        assert_eq!(
            summaries(&loaded.warnings.into()),
            [format!(
                "14: `{shown}` is not a valid `replicaIDs` value: `random` is used | \
                 spec.msr.replicaIDs | {hint}"
            )]
        );
    }
}

#[test]
fn text_next_to_a_variable_is_not_a_default() {
    let machine = Machine::default().var("PW", "hunter22");
    let text = document("", "", "adminUsername: a\nadminPassword: start-${PW}", "");

    assert_eq!(warnings(&machine, &text), Vec::<String>::new());
}
