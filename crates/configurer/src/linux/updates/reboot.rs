//! Decides from the state of a host whether it needs a reboot. No rule reads a clock.

use std::fmt;

use super::Signs;

/// Starts the line of a record that names the boot in which its reasons were still there.
const SEEN_IN: &str = "seen-in ";

/// The words that tell the kernels of Enterprise Linux apart, as in `5.15.0-200.el9uek.x86_64`.
const RPM_FLAVOURS: [&str; 4] = ["uek", "rt", "debug", "64k"];

/// Why a host needs a reboot, apart from the updates that it has yet to get.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reason {
    /// An earlier run has begun to install an update that needs it.
    Marked,
    /// The file or the program with which the system asks for a reboot.
    Requested(String),
    Kernel {
        installed: String,
        running: String,
    },
    Engine {
        installed: String,
        running: String,
    },
    /// The file names of replaced libraries, and the programs that still use them.
    Libraries {
        names: Vec<String>,
        programs: Vec<String>,
    },
}

impl Reason {
    /// Identifies the reason in the record on a host. Unlike the message, it must stay the same in
    /// later releases.
    fn key(&self) -> String {
        match self {
            Self::Marked => "marked".to_owned(),
            Self::Requested(source) => format!("request {source}"),
            Self::Kernel { installed, running } => format!("kernel {installed} {running}"),
            Self::Engine { installed, running } => format!("engine {installed} {running}"),
            Self::Libraries { names, .. } => format!("libraries {}", names.join(" ")),
        }
    }

    /// Returns whether the reason cannot end and arise again unchanged, as a request can.
    fn is_unique(&self) -> bool {
        matches!(self, Self::Kernel { .. } | Self::Engine { .. })
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (what, installed, running) = match self {
            Self::Marked => return f.write_str("the updates of an earlier run need a reboot"),
            Self::Libraries { names, programs } => {
                let (names, programs) = (few(names), few(programs));
                return write!(f, "replaced libraries ({names}) are in use by {programs}");
            }
            Self::Requested(source) => return write!(f, "{source} asks for a reboot"),
            Self::Kernel { installed, running } => ("kernel", installed, running),
            Self::Engine { installed, running } => ("engine", installed, running),
        };
        write!(f, "the {what} {installed} is installed, but {running} runs")
    }
}

fn few(names: &[String]) -> String {
    match names {
        [first, second, rest @ ..] if rest.len() > 1 => {
            format!("{first}, {second} and {} more", rest.len())
        }
        [] => "processes that have just ended".to_owned(),
        _ => names.join(", "),
    }
}

impl Signs {
    /// Returns all reasons, also those that have survived a reboot.
    pub fn reasons(&self) -> Vec<Reason> {
        let marked = self.values("marked").map(|_| Reason::Marked);
        let requests = self
            .values("request")
            .map(|source| Reason::Requested(source.to_owned()));
        let running = self.running_kernel();
        // A host can have several flavours, each with versions of its own, and boots only one.
        let kernels = self.values("kernel");
        let kernel = newer(
            kernels.filter(|it| flavour(it) == flavour(running)),
            running,
        );
        let kernel = kernel.map(|(installed, running)| Reason::Kernel { installed, running });
        let engine = newer(self.values("engine"), self.value("running-engine"));
        let engine = engine.map(|(installed, running)| Reason::Engine { installed, running });
        let mut all: Vec<Reason> = marked.chain(requests).chain(kernel).chain(engine).collect();
        let list = |key| self.values(key).map(str::to_owned).collect::<Vec<_>>();
        let names = list("replaced");
        if !names.is_empty() {
            let programs = list("replaced-in");
            all.push(Reason::Libraries { names, programs });
        }
        all
    }

    /// Returns the reasons for which no reboot has been tried.
    pub fn new_reasons(&self) -> Vec<Reason> {
        let mut reasons = self.reasons();
        reasons.retain(|reason| !self.has_survived(reason));
        reasons
    }

    /// Returns whether the host was rebooted for this reason, without effect.
    pub fn has_survived(&self, reason: &Reason) -> bool {
        let record: Vec<&str> = self.values("before-reboot").collect();
        let Some((ended, lines)) = record.split_first() else {
            return false;
        };
        let applies = match lines.iter().find_map(|line| line.strip_prefix(SEEN_IN)) {
            Some(boot) => boot == self.boot(),
            // The run has not seen the host again, so a request may be a new one.
            None => *ended != self.boot() && reason.is_unique(),
        };
        applies && *reason != Reason::Marked && lines.contains(&&*reason.key())
    }

    /// Returns the lines of a record: the id of the boot that ends, and the keys of the reasons.
    pub(super) fn record_before_reboot(&self) -> Vec<String> {
        let reasons = self.reasons().into_iter().filter(Reason::is_unique);
        let keys = reasons.map(|reason| reason.key());
        [self.boot().to_owned()].into_iter().chain(keys).collect()
    }

    /// Like [`Self::record_before_reboot`], for the reasons that are still there afterwards.
    pub(super) fn record_after_reboot(&self, ended: &str) -> Vec<String> {
        let mut lines = vec![ended.to_owned()];
        lines.extend(self.reasons().iter().map(Reason::key));
        if lines.len() > 1 {
            lines.push(format!("{SEEN_IN}{}", self.boot()));
        }
        lines
    }
}

/// Returns the flavour of a kernel, such as `cloud-amd64` for `6.1.0-28-cloud-amd64`.
fn flavour(version: &str) -> Vec<&str> {
    let parts = version.split('-').skip(1);
    let named = parts.skip_while(|part| !part.starts_with(char::is_alphabetic));
    let words = RPM_FLAVOURS.into_iter();
    named
        .chain(words.filter(|word| version.contains(word)))
        .collect()
}

/// Returns the newest installed version and the running one, if that is known and older.
fn newer<'v>(installed: impl Iterator<Item = &'v str>, running: &str) -> Option<(String, String)> {
    let newest = installed.max_by_key(|version| numbers(version))?;
    let own = numbers(running);
    (!own.is_empty() && numbers(newest) > own).then(|| (newest.to_owned(), running.to_owned()))
}

/// Returns the numbers before the first letter. The flavour of a kernel says nothing about its age.
fn numbers(version: &str) -> Vec<u64> {
    // Debian numbers its rebuilds like this: `6.12.90+deb13.1-amd64`.
    let version = version.replace("+deb", ".");
    let parts = version.split(['.', '-']);
    let mut numbers = Vec::new();
    for part in parts {
        let digits = part
            .split(|c: char| !c.is_ascii_digit())
            .next()
            .unwrap_or_default();
        numbers.extend(digits.parse::<u64>());
        // `64k` and `686-pae` are flavours, too, but come after the numbers that differ.
        if digits != part {
            break;
        }
    }
    numbers
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state(system: &str, before_reboot: &str) -> Signs {
        let record = before_reboot.lines();
        let record = record.map(|line| format!("before-reboot {line}"));
        let lines = system.lines().chain(["boot b2"]).map(str::to_owned);
        lines.chain(record).collect()
    }

    #[test]
    fn only_a_newer_kernel_is_a_reason() {
        for (running, installed, is_reason) in [
            ("6.1.0-9-amd64", "6.1.0-28-amd64", true),
            ("6.1.0-28-amd64", "6.1.0-9-amd64", false),
            ("6.12.43+deb13-amd64", "6.12.48+deb13-amd64", true),
            ("6.12.90+deb13-amd64", "6.12.90+deb13.1-amd64", true),
            ("6.6.51+rpt-rpi-v8", "6.6.51+rpt-rpi-2712", false),
            (
                "5.14.0-427.13.1.el9_4.x86_64",
                "5.14.0-427.16.1.el9_4.x86_64",
                true,
            ),
            ("5.14.0-427.13.1.el9_4.x86_64", "0-rescue-9f2c", false),
            ("6.1.0-9-cloud-amd64", "6.1.0-28-amd64", false),
            ("6.1.0-28-amd64", "6.12.48+deb13-amd64", true),
            ("5.15.0-1050-aws", "6.8.0-139-generic", false),
            ("5.14.0-427.el9_4.x86_64", "5.15.0-200.el9uek.x86_64", false),
            ("5.15.0-100.el9uek.x86_64", "5.15.0-200.el9uek.x86_64", true),
            ("5.14.0-427.el9.x86_64", "5.14.0-503.el9.x86_64+rt", false),
            ("6.6.58-0-lts", "lts", false),
            ("", "6.1.0-28-amd64", false),
            (
                "5.14.21-150500.55.65-default",
                "5.14.21-150500.55.7-default",
                false,
            ),
        ] {
            let system = format!("running-kernel {running}\nkernel {running}\nkernel {installed}");

            assert_eq!(
                state(&system, "").reasons().len(),
                usize::from(is_reason),
                "{installed}"
            );
        }
    }

    #[test]
    fn a_request_has_survived_only_in_the_boot_in_which_it_was_seen() {
        let request = "request /run/reboot-required";
        for (record, is_new) in [
            (
                state(request, "").record_after_reboot("b1").join("\n"),
                false,
            ),
            (format!("b0\n{request}\nseen-in b1"), true),
            // As 0.8.0 wrote it.
            (format!("b0\n{request}"), true),
        ] {
            let reasons = state(request, &record).new_reasons();

            assert_eq!(reasons.len(), usize::from(is_new), "{record}");
        }
    }

    #[test]
    fn an_engine_that_does_not_answer_is_no_reason() {
        assert_eq!(state("engine 27.2.0\nrunning-engine ", "").reasons(), []);
        assert_eq!(
            state("engine 27.2.0\nrunning-engine 27.1.0", "")
                .reasons()
                .len(),
            1
        );
    }

    #[test]
    fn a_reason_that_survives_its_reboot_causes_no_other_until_it_changes() {
        let system = "running-kernel 6.1.0-9\nkernel 6.1.0-28";
        for (record, is_new) in [
            ("b1\nkernel 6.1.0-28 6.1.0-9", false),
            // The run was killed before the reboot.
            ("b2\nkernel 6.1.0-28 6.1.0-9", true),
            ("b1\nkernel 6.1.0-27 6.1.0-9", true),
        ] {
            assert_eq!(
                state(system, record).new_reasons().len(),
                usize::from(is_new),
                "{record}"
            );
        }
    }
}
