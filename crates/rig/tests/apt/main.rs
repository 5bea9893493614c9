//! Tests the repair of interrupted package runs with the real apt and dpkg of this machine, in a
//! mount namespace with an empty package database.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "tests")]

use std::process::Command;

use rig::packages::{Manager, install_script};

const SANDBOX: &str = include_str!("sandbox.sh");

/// Runs `history`, and then installs `package`. Returns the exit status with the resulting
/// packages, and the output.
fn install_after(history: &str, package: &str) -> (String, String) {
    let directory = tempfile::tempdir().unwrap();
    let script = install_script(Manager::Apt);
    let output = Command::new("unshare")
        .args([
            "--mount", "sh", "-c", SANDBOX, "sh", history, &script, package,
        ])
        .current_dir(directory.path())
        .output()
        .unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (text(output.stdout), text(output.stderr))
}

#[track_caller]
fn assert_installs(history: &str, package: &str, packages: &str) {
    let (result, log) = install_after(history, package);
    assert_eq!(result, format!("0: {packages}"), "{history}\n{log}");
}

#[test]
#[ignore = "needs root"]
fn reinstalls_a_half_unpacked_package_in_its_own_version() {
    for history in [
        "dpkg -i lib_1.deb; interrupt engine_1",
        "dpkg -i lib_1.deb engine_1.deb; interrupt engine_1",
        "dpkg --unpack engine_1.deb; interrupt lib_1",
        "dpkg -i lib_1.deb engine_1.deb; interrupt lib_2",
    ] {
        assert_installs(history, "engine=1", "engine 1 ii lib 1 ii ");
    }
}

#[test]
#[ignore = "needs root"]
fn a_half_unpacked_version_that_is_gone_can_be_replaced() {
    let history = "dpkg -i lib_1.deb; interrupt engine_1; rm engine_1.deb";

    assert_installs(history, "engine=2", "engine 2 ii lib 1 ii ");
}

#[test]
#[ignore = "needs root"]
fn names_a_half_unpacked_package_that_cannot_be_reinstalled() {
    let history = "dpkg -i lib_1.deb; interrupt engine_1; rm engine_1.deb";

    let (result, log) = install_after(history, "engine=1");

    assert!(result.starts_with("1: "), "{result}");
    assert!(
        log.contains("`apt-get install --reinstall engine`"),
        "{log}"
    );
}

#[test]
#[ignore = "needs root"]
fn finishes_an_interrupted_upgrade_with_an_edited_configuration_file() {
    let history = "dpkg -i lib_1.deb; echo edited >/opt/lib.conf; dpkg --unpack lib_2.deb";

    assert_installs(history, "engine=1", "engine 1 ii lib 2 ii edited");
}

#[test]
#[ignore = "needs root"]
fn waits_for_a_lock_that_is_reported_as_in_debian_13() {
    let history = r#"dpkg --unpack lib_1.deb
        printf '%s\n' '#!/bin/sh' '[ "$1" = --audit ] && exec /usr/bin/dpkg "$@"; rm "$0"' \
          'echo "dpkg: error: dpkg frontend lock was locked by /usr/bin/apt process with pid 9"' \
          'exit 2' >/opt/bin/dpkg
        printf '%s\n' '#!/bin/sh' 'ln -s /usr/bin/dpkg /opt/bin/dpkg' >/opt/bin/sleep
        chmod +x /opt/bin/*"#;

    assert_installs(history, "engine=1", "engine 1 ii lib 1 ii ");
}
