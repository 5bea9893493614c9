//! The operating systems of hosts.

mod release;

use std::time::Duration;

use fleet::profile::{Family, Profile, names};

#[test]
fn all_profile_data_parses() {
    for name in names() {
        let profile = Profile::read(name, "x86_64", Duration::ZERO).unwrap();

        assert_eq!(profile.bad, Vec::<String>::new(), "{name}");
    }
}

#[test]
fn profiles_differ_in_their_release() {
    for name in names().filter(|name| !name.starts_with("windows")) {
        let profile = Profile::read(name, "x86_64", Duration::ZERO).unwrap();
        let text = profile.files.text("/etc/os-release").unwrap();
        let id = name.split('-').next().unwrap();

        assert!(text.contains(&format!("ID={id}")) || text.contains(&format!("ID=\"{id}\"")));
        assert!(profile.files.exists("/bin/sh"), "{name}");
        assert_eq!(
            profile.packages.get("curl").is_some(),
            id != "debian",
            "{name}"
        );
        let unit = match profile.family {
            Family::Debian => "ssh.service",
            _ => "sshd.service",
        };
        assert!(profile.systemd.is_active(unit), "{name}");
        let has = |path: &str| profile.files.exists(path);
        let managers = (
            has("/usr/bin/apt-get"),
            has("/usr/bin/dnf"),
            has("/usr/bin/zypper"),
        );
        let expected = match profile.family {
            Family::Debian => (true, false, false),
            Family::El => (false, true, false),
            Family::Sles => (false, false, true),
            Family::Windows => (false, false, false),
        };
        assert_eq!(managers, expected, "{name}");
    }
    assert!(Profile::read("windows", "x86_64", Duration::ZERO).is_none());
}
