//! Asks a package manager which engine an upgrade would install.

use std::time::Duration;

use rig::packages::Manager;
use rig::{Command, Effect};

use super::mcr::ENGINE;

// These two take the arguments of an install. Without its lock, apt ignores an interrupted dpkg.
pub(super) const RESOLVE_APT: &str =
    "LC_ALL=C apt-get install -s -q -o Debug::NoLocking=1 \"$@\"\n";
pub(super) const RESOLVE_DNF: &str = include_str!("../scripts/resolve_dnf_packages.sh");

/// zypper's summary has no versions, but it caches every package, even from a local repository.
/// Argument: the cache.
pub(super) const LIST_ZYPPER: &str = "find \"$1\" -type f -name '*.rpm'\n";

pub(super) fn command(script: String, arguments: &[&str]) -> Command {
    Command::script(script, Effect::Change)
        .args(arguments.iter().copied())
        .title("resolve the upgrade of the engine")
        .timeout(Duration::from_secs(600))
        .elevated()
}

/// Returns the version of the engine's package in the output of one of the scripts above.
pub(super) fn engine(manager: Manager, output: &str) -> Option<&str> {
    let is_version = |text: &&str| text.starts_with(|letter: char| letter.is_ascii_digit());
    match manager {
        // `Inst docker-ee [5:23.0.9] (5:25.0.8 jammy [amd64])`
        Manager::Apt => output.lines().find_map(|line| {
            let rest = line.strip_prefix("Inst ")?.strip_prefix(ENGINE)?;
            let (_, new) = rest.strip_prefix(' ')?.split_once('(')?;
            new.split(' ').next()
        }),
        // The columns begin with the name, the architecture and the version. Long rows are wrapped.
        Manager::Dnf => {
            let (_, table) = output.split_once("\n=====")?;
            let table = table.split("\nSkipping").next()?;
            let mut words = table.split_whitespace().skip_while(|word| *word != ENGINE);
            words.nth(2).filter(is_version)
        }
        // `docker-ee-25.0.8-1.x86_64.rpm`
        Manager::Zypper => output.lines().find_map(|path| {
            let rest = path.rsplit('/').next()?.strip_prefix(ENGINE)?;
            let rest = rest.strip_prefix('-').filter(is_version)?;
            rest.rsplitn(3, '.').last()
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TABLE: &str = "Package docker-ee-3:23.0.9-1.noarch is already installed.\n=======\n";

    #[test]
    fn finds_the_engine_but_not_its_client() {
        let apt = "Inst docker-ee-cli [5:23.0.9] (5:25.0.7 localhost [all])\n";
        let dnf = format!("{TABLE}Upgrading:\n docker-ee-cli  noarch  1:25.0.7-1  mirantis  6 k\n");
        let zypper = "/cache/packages/mirantis/docker-ee-cli-25.0.7-1.noarch.rpm\n";
        for (manager, others, line, version) in [
            (
                Manager::Apt,
                apt,
                "Inst docker-ee [5:23.0.9] (5:25.0.8 localhost [all])",
                "5:25.0.8",
            ),
            (
                Manager::Dnf,
                &dnf,
                " docker-ee\n      noarch  3:25.0.8-1  mirantis  6 k",
                "3:25.0.8-1",
            ),
            (
                Manager::Zypper,
                zypper,
                "/cache/packages/mirantis/docker-ee-25.0.8-1.noarch.rpm",
                "25.0.8-1",
            ),
        ] {
            assert_eq!(engine(manager, others), None);
            assert_eq!(engine(manager, &format!("{others}{line}")), Some(version));
        }
    }

    #[test]
    fn a_package_that_dnf_skips_is_not_installed() {
        let output = format!(
            "{TABLE}Skipping packages with broken dependencies:\n docker-ee  noarch  3:25.0.8-1"
        );

        assert_eq!(engine(Manager::Dnf, &output), None);
    }
}
