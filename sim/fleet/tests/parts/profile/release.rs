//! Releases, and their packages.

use fleet::profile::release::{Family, PackageLocation, find, names, packages};

#[test]
fn every_release_has_complete_metadata() {
    for name in names() {
        let release = find(name).unwrap();

        assert_eq!(release.name, name);
        assert!(!release.kernel.release.is_empty(), "{name}");
        if release.family == Family::Debian {
            assert!(!release.codename.is_empty(), "{name}");
            continue;
        }
        let id = name.split('-').next();
        assert_eq!(release.value("ID"), id, "{name}");
        // Windows has no packages.
        if release.family == Family::Windows {
            continue;
        }
        assert!(!release.dist.is_empty(), "{name}");
        let all = packages(&release, "x86_64");
        assert!(all.len() > 30, "{name}: {}", all.len());
        assert!(all.iter().all(|(_, one)| !one.summary.is_empty()), "{name}");
    }
}

#[test]
fn name_without_a_service_pack_resolves_to_the_latest() {
    assert_eq!(find("sles-15").unwrap().name, "sles-15.7");
    assert_eq!(find("sles-12").unwrap().name, "sles-12.5");
    assert_eq!(find("rhel-1"), None);
}

#[test]
fn packages_match_the_release_and_architecture() {
    let release = find("rocky-8").unwrap();
    let all = packages(&release, "aarch64");
    let find = |name: &str| all.iter().find(|(_, package)| package.name == name);

    let (place, bash) = find("bash").unwrap();
    assert_eq!(*place, PackageLocation::Host);
    assert_eq!(
        (bash.version.as_str(), bash.architecture.as_str()),
        ("4.4.20-5.el8", "aarch64")
    );
    assert!(find("iptables-nft").is_none());
    assert_eq!(find("socat").unwrap().0, PackageLocation::Repository);
}
