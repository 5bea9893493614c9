//! Finds the settings by which a package manager prefers an older engine to that of the channel.
//!
//! Unlike [holds](crate::holds), their effect depends on all repositories of a host. So they only
//! explain a transaction that lacks the new engine.

use std::time::Duration;

use rig::{Command, Effect};

use crate::holds::matches;
use crate::mcr::ENGINE;

const READ: &str = include_str!("scripts/read_package_pins.sh");

/// The priority of the engine's repository for dnf and zypper. A lower number wins.
const DEFAULT_PRIORITY: u32 = 99;

/// Returns the command whose output [`suspects`] takes.
pub fn read() -> Command {
    Command::script(READ, Effect::Read)
        .title("read the pins of the package manager")
        .timeout(Duration::from_secs(30))
        .elevated()
}

/// Describes the settings that name the engine. If there are none, describes those that apply to
/// whole repositories.
pub fn suspects(output: &str) -> Vec<String> {
    let (mut specific, mut general) = (Vec::new(), Vec::new());
    let mut packages = "";
    for line in output.lines() {
        let Some((path, setting)) = line.split_once(':') else {
            continue;
        };
        let Some((key, value)) = setting.split_once([':', '=']) else {
            continue;
        };
        let (key, value) = (key.trim().to_ascii_lowercase(), value.trim());
        let described = format!("`{}` in {path}", setting.trim());
        match key.as_str() {
            "package" => packages = value,
            "pin" if packages == "*" => general.push(described),
            "pin" | "exclude" | "excludepkgs" => {
                if names_engine(if key == "pin" { packages } else { value }) {
                    specific.push(described);
                }
            }
            "priority" if value.parse().is_ok_and(|own: u32| own >= DEFAULT_PRIORITY) => {}
            _ => general.push(described),
        }
    }
    if specific.is_empty() {
        general
    } else {
        specific
    }
}

/// Returns whether a list of patterns covers the engine, or some of its versions.
fn names_engine(patterns: &str) -> bool {
    patterns.split([' ', '\t', ',']).any(|pattern| {
        // apt also accepts regular expressions. Pins use only their simplest forms.
        if let Some(expression) = pattern.strip_prefix('/') {
            let text = expression.trim_matches(['^', '$', '/']).replace(".*", "*");
            return matches(&format!("*{text}*"), ENGINE);
        }
        let rest = pattern.strip_prefix(ENGINE).unwrap_or_default();
        let rest = rest.trim_start_matches(['-', ':', '*']);
        matches(pattern, ENGINE) || rest.starts_with(|letter: char| letter.is_ascii_digit())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_that_name_the_engine_hide_general_ones() {
        let general = "/p/all:Package: *\n/p/all:Pin: origin mirror.lab\n";
        for (packages, expected) in [
            ("docker-ee docker-ee-cli", "`Pin: version 5:23*` in /p/own"),
            ("docker*", "`Pin: version 5:23*` in /p/own"),
            ("/^docker-.*/", "`Pin: version 5:23*` in /p/own"),
            ("docker-ee-cli", "`Pin: origin mirror.lab` in /p/all"),
            ("nginx", "`Pin: origin mirror.lab` in /p/all"),
        ] {
            let own = format!("/p/own:Package: {packages}\n/p/own:Pin: version 5:23*\n");

            assert_eq!(suspects(&format!("{general}{own}")), [expected]);
        }
    }

    #[test]
    fn only_settings_of_dnf_that_can_hide_the_engine_are_named() {
        for (setting, is_named) in [
            ("exclude=kernel*, docker-ee-25*", true),
            ("excludepkgs = docker-ee-3:25*", true),
            ("exclude=kernel* docker-ee-cli", false),
            ("includepkgs=kernel*", true),
            ("priority=10", true),
            ("priority=99", false),
        ] {
            let found = suspects(&format!("/etc/dnf/dnf.conf:{setting}"));

            assert_eq!(found.len(), usize::from(is_named), "{setting}");
        }
    }
}
