//! Tests the functions for apt with the real apt and dpkg of this machine, in a mount namespace with
//! an empty package database.

use std::process::Command;

use rig::packages::Manager;

use super::{APT, COMMON, LOOK, Look, SIGNS, Transaction};

const SANDBOX: &str = include_str!("../../../../rig/tests/apt/sandbox.sh");

/// Leaves three kernels, the running one, and a library that nothing needs. A fourth kernel is
/// available.
const HISTORY: &str = r#"
echo 'APT::VersionedKernelPackages { "linux-.*"; };' >/etc/apt/apt.conf.d/kernels
for number in 1 2 3 4; do
  build linux-image-1.0.0-$number-test 2.$number ''
  build linux-image-test $number "Depends: linux-image-1.0.0-$number-test\n"
done
running=linux-image-$(uname -r)
build $running 1 ''
rm /var/lib/apt/lists/*Packages*
apt-get update -qq
for number in 1 2 3; do apt-get -qq install linux-image-test=$number; done
apt-get -qq install lib $running
apt-mark auto lib $running
"#;

#[test]
#[ignore = "needs root"]
fn an_update_removes_only_old_kernels_and_shows_them_first() {
    let directory = tempfile::tempdir().unwrap();
    let script = format!("{SIGNS}{COMMON}{APT}\nresolve >resolved && download && apply");
    let script = format!("set -- . ''\n{script}");

    let output = Command::new("unshare")
        .args(["--mount", "sh", "-c", SANDBOX, "sh", HISTORY, &script, ""])
        .current_dir(directory.path())
        .output()
        .unwrap();

    let packages = String::from_utf8(output.stdout).unwrap();
    let log = String::from_utf8(output.stderr).unwrap();
    assert!(packages.starts_with("0: lib 2 ii "), "{packages}\n{log}");
    // Of five kernels, the running one stays, with the old and the new newest one.
    assert_eq!(packages.matches(" ii ").count(), 5, "{packages}");
    for kept in ["-3-test 2.3 ii", "-4-test 2.4 ii"] {
        assert!(packages.contains(kept), "{packages}");
    }
    let resolved = std::fs::read_to_string(directory.path().join("resolved")).unwrap();
    let removals = Transaction::parse(Manager::Apt, &resolved)
        .unwrap()
        .removals;
    let names = Vec::from_iter(removals.iter().map(|(name, _)| name.as_str()));
    assert_eq!(
        names,
        ["linux-image-1.0.0-1-test", "linux-image-1.0.0-2-test"]
    );
}

/// `engine` 3 needs `lib` 3, `broken` and `excused` 2 need a missing package, and `staged` 2 has reached no host.
const BLOCKED: &str = r#"
build broken 1 ''
build broken 2 'Depends: missing\n'
build excused 1 ''
build excused 2 'Depends: missing\n'
build staged 1 ''
build staged 2 'Phased-Update-Percentage: 0\n'
build lib 3 ''
build engine 3 'Depends: lib (>= 3)\n'
echo 'APT::Get::Show-Versions true; APT::Get::Never-Include-Phased-Updates true;' >/etc/apt/apt.conf
rm /var/lib/apt/lists/*Packages*
apt-get update -qq
apt-get -qq install lib=2 engine=2 broken=1 excused=1 staged=1
apt-mark hold lib excused
"#;

#[test]
#[ignore = "needs root"]
fn only_an_update_that_no_hold_explains_is_kept_back() {
    let directory = tempfile::tempdir().unwrap();
    let script = format!("set -- . '' no - -\n{SIGNS}{COMMON}{APT}\n{{\n{LOOK}}} >looked");

    let output = Command::new("unshare")
        .args(["--mount", "sh", "-c", SANDBOX, "sh", BLOCKED, &script, ""])
        .current_dir(directory.path())
        .output()
        .unwrap();

    let looked = std::fs::read_to_string(directory.path().join("looked"));
    let Ok(Look::Found { transaction, .. }) = Look::parse(Manager::Apt, &looked.unwrap()) else {
        panic!("{output:?}");
    };
    assert_eq!(Vec::from_iter(transaction.kept_back), ["broken"]);
    assert_eq!(
        Vec::from_iter(transaction.on_hold),
        ["engine", "excused", "lib", "staged"]
    );
}
