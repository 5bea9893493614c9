//! Tests the record of failed updates that dnf and zypper share. A shell function stands in for rpm.

use std::process::Command;

use super::{COMMON, RPM, SIGNS};

/// Returns the unfinished packages of a host that has these packages, and the
/// `/var/lib/launchpad/failed-updates` that 0.8.0 left on a host of the lab.
fn unfinished(installed: &str) -> String {
    let host = r#"
failed=tests/updates/failed-updates-0.8.0.txt
rpm() { echo "$INSTALLED"; }
unfinished"#;
    let output = Command::new("sh")
        .args(["-c", &format!("{SIGNS}{COMMON}{RPM}{host}"), "sh", ".", ""])
        .env("INSTALLED", installed)
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn a_failed_update_of_an_earlier_release_counts_until_the_package_is_replaced() {
    assert_eq!(unfinished("bash 5.1-1\nflaky 0:1.1-1"), "flaky 1.1-1\n");
    assert_eq!(unfinished("bash 5.1-1\nflaky 1.2-1"), "");
}
