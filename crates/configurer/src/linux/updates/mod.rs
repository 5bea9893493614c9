//! Finds, downloads and installs the updates of the operating system.
//!
//! Like a [`Download`], they use a private index and cache. The index is refreshed once, so the
//! package manager cannot find newer packages than the plan has shown. Commands that write only
//! that index count as reads, so a dry run may use them.

mod answer;
#[cfg(test)]
mod apt_tests;
mod failure;
mod kinds;
mod reboot;
#[cfg(test)]
mod rpm_tests;
mod signs;
#[cfg(test)]
mod signs_tests;
mod transaction;

use std::collections::BTreeMap;
use std::time::Duration;

use rig::packages::Manager;
use rig::{Command, Effect};

pub use self::answer::{Install, Look, State, UnexpectedAnswer};
pub use self::failure::explanation;
pub use self::kinds::{
    is_containerd, is_core, is_disruptive, is_engine, is_from_channel, is_kernel, is_release,
    major, prominence,
};
pub use self::reboot::Reason;
pub use self::signs::{SIGNS, Signs};
pub use self::transaction::{Transaction, Update};
use super::download::{COPY_SOURCES, Download};
use crate::repository::path_of;

// The header of each script documents its arguments.
const COMMON: &str = include_str!("../../scripts/updates/common.sh");
const APT: &str = include_str!("../../scripts/updates/apt.sh");
const RPM: &str = include_str!("../../scripts/updates/rpm.sh");
const DNF: &str = include_str!("../../scripts/updates/dnf.sh");
const ZYPPER: &str = include_str!("../../scripts/updates/zypper.sh");
const LOOK: &str = include_str!("../../scripts/updates/look.sh");
const LOADED: &str = include_str!("../../scripts/updates/find_loaded.sh");
const START: &str = include_str!("../../scripts/updates/start_install.sh");
const FOLLOW: &str = include_str!("../../scripts/updates/follow_install.sh");

const RECORD_REASONS: &str = r#"if [ $# -lt 2 ]; then
  rm -f $reasons
else
  mkdir -p "${reasons%/*}" && printf '%s\n' "$@" >$reasons && sync $reasons
fi"#;

const RECORD_PATCH: &str =
    r#"mkdir -p "${patched%/*}" && echo "$1" >$patched.new && mv $patched.new $patched"#;

/// The log of a run keeps about as much of the output of one command.
const READ_LOG: &str = r"tail -c 1000000 $job/log | tr -d '\r'";

const QUEUED_RESTARTS: &str = r#"jobs=$(systemctl list-jobs --no-legend) || echo unknown
printf '%s\n' "$jobs" | grep -E 'docker|containerd' || :"#;

/// An install that outlives its run still needs its packages.
const REMOVE: &str = r#"if is_own_job && is_installing; then exit 0; fi
rm -rf -- "$dir""#;

/// The exit status of [`Updates::look`] if a repository does not answer.
pub const REFRESH_FAILED: u32 = 20;

/// The directory of the latest install. It has `pid`, and `status` once the install has ended.
pub const JOB: &str = "/run/launchpad-patch/job";

/// The output of the latest install, until the host reboots.
pub const LOG: &str = "/run/launchpad-patch/job/log";

/// Timeout for commands that use the network, or wait for another package manager.
const SLOW: Duration = Duration::from_secs(60 * 60);

const QUICK: Duration = Duration::from_secs(300);

/// Which updates of the engine a host gets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EnginePolicy {
    /// None, and nothing else from the repository of its channel.
    Channel,
    /// None, and containerd keeps its major version.
    Keep,
    /// The engine and containerd keep their major versions.
    SameMajor,
    Newest,
}

/// How a refresh of the index treats a repository that does not answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Refresh {
    /// It exits with [`REFRESH_FAILED`].
    Strict,
    /// It continues with the other repositories.
    Lenient,
}

/// The commands for the updates of one host in one run.
#[derive(Debug)]
pub struct Updates(Download);

impl Updates {
    pub fn new(download: Download) -> Self {
        Self(download)
    }

    /// Creates the private directory, with a copy of the host's sources.
    pub fn prepare(&self, policy: EnginePolicy) -> Command {
        // The script empties the copy of this file, and rewrites the path of a keyring.
        let mut omitted = path_of(self.0.manager()).to_owned();
        if policy != EnginePolicy::Channel {
            let name = omitted.rfind('/').map_or(0, |slash| slash + 1);
            omitted.insert_str(name, "launchpad-no-");
        }
        let arguments = [self.0.directory(), &omitted, "", "/launchpad-none"];
        Command::script(COPY_SOURCES, Effect::Read)
            .args(arguments)
            .title("copy the package sources")
            .timeout(QUICK)
            .elevated()
    }

    /// Returns the command that refreshes the index and resolves the updates, for
    /// [`Self::parse_look`].
    pub fn look(&self, policy: EnginePolicy, refresh: Refresh) -> Command {
        // `-` is the name of no package.
        let none = || "-".to_owned();
        let patterns = match policy {
            EnginePolicy::Channel => [kinds::channel_pattern(), none()],
            EnginePolicy::Keep => [kinds::engine_pattern(), kinds::runtime_pattern()],
            EnginePolicy::SameMajor => [none(), kinds::runtime_pattern()],
            EnginePolicy::Newest => [none(), none()],
        };
        self.command("look for updates", LOOK, Effect::Read, SLOW)
            .arg(yes_or_no(refresh == Refresh::Strict))
            .args(patterns)
    }

    /// # Errors
    ///
    /// Fails if the answer is incomplete, or if a part of it is not understood.
    pub fn parse_look(&self, output: &str) -> Result<Look, UnexpectedAnswer> {
        Look::parse(self.0.manager(), output)
    }

    /// Returns the command that prints a line for each package with a library that is in use.
    pub fn loaded(&self) -> Command {
        self.command("find the libraries in use", LOADED, Effect::Read, QUICK)
    }

    /// Returns the command that shows what [`Self::start`] would do now, for
    /// [`Self::parse_transaction`]. `only` has entries of the form `NAME=VERSION`, or none for all
    /// updates.
    pub fn resolve(&self, only: &[String]) -> Command {
        let script = r#"resolve "$@""#;
        self.command("resolve the updates", script, Effect::Read, SLOW)
            .args(only)
    }

    /// # Errors
    ///
    /// Fails if the packages in the output do not match its summary.
    pub fn parse_transaction(&self, output: &str) -> Result<Transaction, UnexpectedAnswer> {
        Transaction::parse(self.0.manager(), output)
    }

    pub fn download(&self) -> Command {
        self.command("download updates", "download >&2", Effect::Change, SLOW)
    }

    /// Starts the install, unless this run has started it. With `needs_reboot`, the host first gets
    /// a mark that only a reboot removes.
    pub fn start(&self, only: &[String], needs_reboot: bool) -> Command {
        self.command("start the install", START, Effect::Change, QUICK)
            .args([yes_or_no(needs_reboot), &self.functions()])
            .args([self.0.directory(), &self.0.places()])
            .args(only)
    }

    /// Returns the command that waits briefly for the install, for [`Install::parse`].
    pub fn follow(&self) -> Command {
        self.command("follow the install", FOLLOW, Effect::Read, QUICK)
    }

    /// Returns the command whose output [`State::parse`] reads.
    pub fn state(&self) -> Command {
        self.command("read the installed packages", "state", Effect::Read, QUICK)
    }

    /// Returns the command that prints the output of the install, for [`explanation`].
    pub fn log(&self) -> Command {
        self.command("read the log of the install", READ_LOG, Effect::Read, QUICK)
    }

    /// Records the reasons for the reboot that ends the boot of `signs`, in case the run is killed.
    pub fn record_reboot(&self, signs: &Signs) -> Command {
        self.record_reasons(signs.record_before_reboot())
    }

    /// Records that the reasons in `signs` have survived the reboot that has ended `earlier_boot`.
    pub fn record_survivors(&self, earlier_boot: &str, signs: &Signs) -> Command {
        self.record_reasons(signs.record_after_reboot(earlier_boot))
    }

    fn record_reasons(&self, lines: Vec<String>) -> Command {
        let title = "record the reasons for the reboot";
        self.command(title, RECORD_REASONS, Effect::Change, QUICK)
            .args(lines)
    }

    /// Records that the host is up to date at `time`, in seconds since the Unix epoch.
    pub fn record_patch(&self, time: i64) -> Command {
        let title = "record the time of the patch";
        self.command(title, RECORD_PATCH, Effect::Change, QUICK)
            .arg(time.to_string())
    }

    /// Returns the command that prints a line for each pending job of the engine's units, or if
    /// that is unknown.
    pub fn queued_restarts(&self) -> Command {
        Command::script(QUEUED_RESTARTS, Effect::Read)
            .title("look for a pending restart of the engine")
            .timeout(QUICK)
            .elevated()
    }

    pub fn remove(&self) -> Command {
        self.command("remove packages", REMOVE, Effect::Read, QUICK)
    }

    fn command(&self, title: &str, script: &str, effect: Effect, limit: Duration) -> Command {
        Command::script(format!("{}{script}", self.functions()), effect)
            .args([self.0.directory(), &self.0.places()])
            .title(title.to_owned())
            .timeout(limit)
            .elevated()
    }

    fn functions(&self) -> String {
        match self.0.manager() {
            Manager::Apt => format!("{SIGNS}{COMMON}{APT}"),
            Manager::Dnf => format!("{SIGNS}{COMMON}{RPM}{DNF}"),
            Manager::Zypper => format!("{SIGNS}{COMMON}{RPM}{ZYPPER}"),
        }
    }
}

/// Adds the proxies in `environment`. The session may predate them.
pub fn with_proxies(command: Command, environment: &BTreeMap<String, String>) -> Command {
    crate::proxy::with(command, environment)
}

fn yes_or_no(value: bool) -> &'static str {
    if value { "yes" } else { "no" }
}

#[cfg(all(test, unix))]
mod tests {
    use super::{COMMON, FOLLOW, Install};

    #[test]
    fn a_running_install_reports_its_last_line() {
        let directory = tempfile::tempdir().unwrap();
        let job = r#"job=.; sleep() { :; }; echo "$dir" >owner; echo $$ >pid
            printf 'Setting up tzdata\r\n10%%\r20%%\r\n\n' >log"#;
        let script = format!("{COMMON}{job}\n{FOLLOW}");

        let output = std::process::Command::new("sh")
            .args(["-c", &script, "sh", "own", ""])
            .current_dir(directory.path())
            .output()
            .unwrap();

        let state = Install::parse(str::from_utf8(&output.stdout).unwrap());
        assert_eq!(state.unwrap(), Install::Running("20%".to_owned()));
    }
}
