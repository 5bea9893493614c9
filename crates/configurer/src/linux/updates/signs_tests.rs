//! Tests the search for replaced libraries with real processes, in namespaces of their own.

use std::process::Command;

use super::{Reason, SIGNS, Signs};

/// Starts a program that keeps a library which is then deleted. $1 is the directory of that library,
/// $2 a command that precedes the program, and $3 the root that the program then changes to.
const SCENE: &str = r#"
mount -t tmpfs none /usr/libexec && mount -t tmpfs none /mnt || exit
library=$(ldd /bin/ls | sed -n 's/.* => \(.*libselinux[^ ]*\) .*/\1/p')
cp "$library" "$1/libdemo.so.1" && mkfifo /mnt/started || exit
$2 env LD_PRELOAD="$1/libdemo.so.1" perl -e 'chroot shift or die; close STDOUT; sleep' "$3" >/mnt/started &
read -r _ </mnt/started
kill -0 $! && rm "$1/libdemo.so.1" && signs 1
"#;

fn replaced(directory: &str, prefix: &str, root: &str) -> Option<Reason> {
    let output = Command::new("unshare")
        .args(["--mount", "--pid", "--fork", "--mount-proc", "sh", "-c"])
        .args([&format!("{SIGNS}{SCENE}"), "sh", directory, prefix, root])
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    let signs: Signs = str::from_utf8(&output.stdout).unwrap().lines().collect();
    let mut reasons = signs.reasons().into_iter();
    reasons.find(|reason| matches!(reason, Reason::Libraries { .. }))
}

#[test]
#[ignore = "needs root"]
fn only_a_library_of_the_system_in_a_process_of_the_host_counts() {
    let expected = Some(Reason::Libraries {
        names: vec!["libdemo.so.1".to_owned()],
        programs: vec!["perl".to_owned()],
    });

    assert_eq!(replaced("/usr/libexec", "", "/"), expected);
    assert_eq!(replaced("/usr/libexec", "unshare --mount", "/"), expected);
    assert_eq!(replaced("/usr/libexec", "", "/mnt"), expected);
    // A container has both its own mounts and its own root.
    assert_eq!(replaced("/usr/libexec", "unshare --mount", "/mnt"), None);
    assert_eq!(replaced("/mnt", "", "/"), None);
}
