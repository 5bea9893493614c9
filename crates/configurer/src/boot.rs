//! Identifies one boot of a host, and provides the commands that end it and detect its end.

use std::time::Duration;

use rig::{Command, Effect};

use crate::windows;

const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";

/// Reboots unless the host has already left the boot `$2`, so that a repeated request is harmless.
const REBOOT: &str = r#"now=$(cat "$1") || exit
[ "$now" != "$2" ] || reboot"#;

const SHUTDOWNS: &str = include_str!("scripts/read_shutdowns.sh");

const TIMEOUT: Duration = Duration::from_secs(30);

/// Windows derives the boot time from its clock, which may be adjusted by this many seconds.
const CLOCK_TOLERANCE: i64 = 30;

/// One boot of a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Boot {
    /// The random id that Linux generates for each boot.
    Id(String),
    /// The boot time of a Windows host, as a Unix timestamp.
    Time(i64),
}

impl Boot {
    /// Parses the boot id that discovery reports.
    pub fn parse(id: &str) -> Option<Self> {
        let is_uuid = id.len() == 36 && id.chars().all(|c| c == '-' || c.is_ascii_hexdigit());
        match is_uuid {
            true => Some(Self::Id(id.to_owned())),
            false => id.parse().ok().map(Self::Time),
        }
    }

    /// Parses the last line of `text` that names a boot: an id, or `booted <seconds>`.
    pub fn read(text: &str) -> Option<Self> {
        let parse = |line: &str| match line.strip_prefix("booted ") {
            Some(seconds) => Self::parse(seconds),
            None => Self::parse(line).filter(|boot| matches!(boot, Self::Id(_))),
        };
        text.lines().rev().map(str::trim).find_map(parse)
    }

    /// Returns whether the host has rebooted since `before`.
    pub fn is_after(&self, before: &Self) -> bool {
        match (self, before) {
            (Self::Time(now), Self::Time(before)) => now - before > CLOCK_TOLERANCE,
            (Self::Id(now), Self::Id(before)) => now != before,
            _ => false,
        }
    }

    /// Returns the command that prints the current boot of the same host; see [`Self::read`].
    pub fn query(&self) -> Command {
        match self {
            Self::Id(_) => Command::read("cat")
                .arg(BOOT_ID)
                .title("read the boot id")
                .timeout(TIMEOUT),
            Self::Time(_) => windows::read_boot(),
        }
    }

    /// Returns the command that prints what may end this boot, one line each: `stopping`,
    /// `shutdown <id>` or `timer <unit> <command>`. Windows does not report a pending shutdown.
    pub fn shutdowns(&self) -> Option<Command> {
        matches!(self, Self::Id(_)).then(|| {
            Command::script(SHUTDOWNS, Effect::Read)
                .title("look for a scheduled shutdown")
                // The command of a timer may contain secrets.
                .sensitive_output()
                .timeout(TIMEOUT)
                .elevated()
        })
    }

    /// Returns the command that reboots the host. The connection may end before the command does.
    pub fn request_reboot(&self) -> Command {
        match self {
            Self::Id(id) => Command::script(REBOOT, Effect::Change)
                .args([BOOT_ID, id])
                .title("request a reboot")
                .timeout(TIMEOUT)
                .elevated(),
            Self::Time(_) => windows::request_reboot(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn does_not_mistake_a_clock_adjustment_for_a_reboot() {
        let before = Boot::read("Installed Docker 25.0.14\r\nbooted 1795000000\r\n").unwrap();

        for (now, is_reboot) in [
            (1_795_000_002, false),
            (1_794_999_000, false),
            (1_795_000_600, true),
        ] {
            let now = Boot::read(&format!("booted {now}\n")).unwrap();
            assert_eq!(now.is_after(&before), is_reboot, "{now:?}");
        }
        assert_eq!(Boot::read("booted soon"), None);
    }
}
