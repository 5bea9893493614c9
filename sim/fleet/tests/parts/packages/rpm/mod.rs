//! Names and requirements of rpm packages.

mod repofile;
mod version;

use fleet::packages::rpm::{meets, nevra, nvra, relation, show};
use fleet::packages::{Package, PackageFile};

fn package(name: &str, version: &str) -> Package {
    Package::base(name, version, "x86_64")
}

#[test]
fn nevra_includes_the_epoch_if_set() {
    assert_eq!(nevra(&package("a", "1.0-1.el9")), "a-1.0-1.el9.x86_64");
    assert_eq!(nevra(&package("a", "3:1.0-1")), "a-3:1.0-1.x86_64");
    assert_eq!(nvra(&package("a", "3:1.0-1")), "a-1.0-1.x86_64");
}

#[test]
fn dependency_is_satisfied_by_name_capability_file_or_architecture() {
    let mut one = package("containerd.io", "1.6.20-1.el9");
    one.provides = vec![relation("runc"), relation("libonig.so.5()(64bit)")];
    one.files = vec![PackageFile::Program("/usr/bin/runc".to_owned())];

    for need in [
        "containerd.io",
        "containerd.io >= 1.6.4",
        "containerd.io = 1.6.20",
        "containerd.io < 1.7",
        "runc",
        "libonig.so.5()(64bit)",
        "/usr/bin/runc",
        "containerd.io(x86-64) = 1.6.20-1.el9",
    ] {
        assert!(meets(&one, &relation(need)), "{need}");
    }
    for need in [
        "containerd.io > 1.6.20",
        "runc >= 1",
        "/usr/bin/ctr",
        "docker",
    ] {
        assert!(!meets(&one, &relation(need)), "{need}");
    }
    // A requirement without an epoch means epoch 0, so it does not equal a version with epoch 1.
    let other = package("docker-ee-cli", "1:20.10.24-1");
    assert!(!meets(&other, &relation("docker-ee-cli = 20.10.24")));
    assert!(meets(&other, &relation("docker-ee-cli = 1:20.10.24-1")));
}

#[test]
fn relations_are_shown_as_they_are_written() {
    for text in ["a", "a >= 1", "a = 1:2-3", "a < 2", "a > 2", "a <= 2"] {
        assert_eq!(show(&relation(text)), text);
    }
}
