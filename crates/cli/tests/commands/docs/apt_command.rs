//! Runs the manual's command for patching with real apt and dpkg, in a root directory of its own.

use std::process::Command;

use super::read;

/// Installs a metapackage and a package with a configuration file, edits that file, and publishes
/// updates of both. The new metapackage depends on a new package, as that of a kernel does.
const SET_UP: &str = r#"
mkdir -p repo root/var/lib/dpkg root/var/lib/apt/lists root/var/cache/apt/archives root/etc/apt
mkdir -p root/var/log/apt
cat >apt.conf <<END
Dir "$PWD/root";
Dir::State::status "$PWD/root/var/lib/dpkg/status";
APT::Sandbox::User "root";
DPkg::Options { "--root=$PWD/root"; "--log=$PWD/dpkg.log"; };
END
: >root/var/lib/dpkg/status
echo "deb [trusted=yes] copy:$PWD/repo ./" >root/etc/apt/sources.list
publish() {
    mkdir -p "$1-$2/DEBIAN" "$1-$2/etc"
    echo "$2" >"$1-$2/etc/$1.conf"
    echo "/etc/$1.conf" >"$1-$2/DEBIAN/conffiles"
    printf '%s\n' "Package: $1" "Version: $2" "Architecture: all" "Maintainer: none" \
        "Description: a test" ${3:+"Depends: $3"} >"$1-$2/DEBIAN/control"
    deb=$1-$2.deb
    dpkg-deb --nocheck --build "$1-$2" "repo/$deb"
    cat "$1-$2/DEBIAN/control" >>repo/Packages
    printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' "$deb" "$(wc -c <"repo/$deb")" \
        "$(sha256sum <"repo/$deb" | cut -d' ' -f1)" >>repo/Packages
}
publish kernel-1 1
publish kernel 1 kernel-1
publish daemon 1
apt-get update
apt-get -y install kernel daemon
echo edited >root/etc/daemon.conf
publish kernel-2 1
publish kernel 2 kernel-2
publish daemon 2
rm root/var/lib/apt/lists/*Packages*
"#;

#[test]
#[ignore = "needs root"]
fn the_apt_command_installs_new_kernels_and_keeps_edited_files() {
    for page in ["docs/swarm.md", "docs/upgrade.md"] {
        let text = read(page);
        let line = text
            .lines()
            .find(|line| line.contains("apt-get -y upgrade"));
        let documented = shlex::split(line.unwrap()).unwrap().pop().unwrap();
        let directory = tempfile::tempdir().unwrap();
        let run = |script: &str| {
            let output = Command::new("sh")
                .args(["-ec", script])
                .env("APT_CONFIG", directory.path().join("apt.conf"))
                .current_dir(&directory)
                .output()
                .unwrap();
            assert!(output.status.success(), "{page}: {output:?}");
        };
        run(SET_UP);

        run(&documented);

        let etc = directory.path().join("root/etc");
        assert!(etc.join("kernel-2.conf").exists(), "{page}");
        let kept = std::fs::read_to_string(etc.join("daemon.conf")).unwrap();
        assert_eq!(kept, "edited\n", "{page}");
    }
}
