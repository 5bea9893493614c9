//! Parses the output of the scripts for updates, which has sections that start with `== NAME`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rig::packages::Manager;

use super::{Signs, Transaction, is_kernel};

/// The space that a kernel needs in `/boot` if there is no other to compare it with.
const SMALLEST_KERNEL_KIB: u64 = 32 * 1024;

#[derive(Debug, thiserror::Error)]
#[error("{0} has an unexpected format")]
pub struct UnexpectedAnswer(pub(super) &'static str);

/// The updates that a host can get.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Look {
    /// The name of a package manager that launchpad cannot use for updates.
    Unsupported(String),
    Found {
        transaction: Transaction,
        /// The names and versions that launchpad has hidden from the package manager.
        held: Vec<(String, String)>,
        state: State,
    },
}

/// The packages of a host, and its evidence for a reboot.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct State {
    /// The versions of each package. rpm can have several.
    pub installed: Arc<BTreeMap<String, BTreeSet<String>>>,
    /// The packages whose installation has failed or was interrupted, with their versions.
    pub unfinished: BTreeMap<String, String>,
    pub signs: Signs,
}

/// The state of the install that this run starts on a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Install {
    /// It has not started, or the host has rebooted since.
    Absent,
    /// With its last line of output.
    Running(String),
    Ended {
        /// `None` if it was killed.
        status: Option<u32>,
        /// The edited configuration files that were kept.
        kept: Vec<String>,
        /// The copies of edited configuration files that rpm has replaced.
        saved: Vec<String>,
    },
}

impl Look {
    pub(super) fn parse(manager: Manager, output: &str) -> Result<Self, UnexpectedAnswer> {
        if let Ok(name) = section(output, "unsupported") {
            return Ok(Self::Unsupported(name.trim().to_owned()));
        }
        let mut transaction = Transaction::parse(manager, section(output, "transaction")?)?;
        let mut state = State::parse(output)?;
        // dnf does not print the old versions.
        for (name, update) in &mut transaction.updates {
            let old = state
                .installed
                .get(name)
                .filter(|versions| versions.len() == 1);
            update.from = update.from.take().or_else(|| old?.first().cloned());
        }
        let held: Vec<(String, String)> = packages(section(output, "held")?).collect();
        // A package that launchpad hides is reported as such.
        let may_wait = |name: &str| {
            state.installed.contains_key(name) && held.iter().all(|(own, _)| own != name)
        };
        transaction.explain(manager, section(output, "unhindered")?, may_wait);
        // A run keeps this for every host.
        Arc::make_mut(&mut state.installed)
            .retain(|name, _| transaction.updates.contains_key(name));
        Ok(Self::Found {
            transaction,
            held,
            state,
        })
    }
}

impl State {
    /// # Errors
    ///
    /// Fails if a section is missing, or if the host lists no package.
    pub fn parse(output: &str) -> Result<Self, UnexpectedAnswer> {
        let mut installed = BTreeMap::<_, BTreeSet<_>>::new();
        for (name, version) in packages(section(output, "installed")?) {
            installed.entry(name).or_default().insert(version);
        }
        if installed.is_empty() {
            return Err(UnexpectedAnswer("the list of installed packages"));
        }
        Ok(Self {
            installed: Arc::new(installed),
            unfinished: packages(section(output, "unfinished")?).collect(),
            signs: section(output, "system")?.lines().collect(),
        })
    }

    /// Returns the free and the needed KiB in `/boot`, if another kernel would not fit even after
    /// the removals of `plan`.
    pub fn lack_of_boot_space(&self, plan: &Transaction) -> Option<(u64, u64)> {
        let files = || {
            let lines = self.signs.values("boot-file");
            let pairs = lines.filter_map(|line| line.split_once(' '));
            pairs.filter_map(|(size, path)| Some((size.parse::<u64>().ok()?, path)))
        };
        let largest = |start| {
            let of_kind = files().filter(|(_, path)| path.starts_with(start));
            of_kind.map(|(size, _)| size).max().unwrap_or(0)
        };
        // Kernels grow, and bring a few smaller files.
        let needed = (largest("/boot/vmlinu") + largest("/boot/initr")) * 11 / 10;
        let needed = needed.max(SMALLEST_KERNEL_KIB);
        let is_removed = |path: &str| {
            let mut kernels = plan.removals.iter().filter(|(name, _)| is_kernel(name));
            kernels.any(|(name, version)| match name.strip_prefix("linux-image-") {
                Some(release) => path.ends_with(&format!("-{release}")),
                None => path.contains(&format!("-{version}.")),
            })
        };
        let freed = files().filter(|(_, path)| is_removed(path));
        let freed: u64 = freed.map(|(size, _)| size).sum();
        let free = self.signs.value("boot-free").parse::<u64>().ok()? + freed;
        (free < needed).then_some((free, needed))
    }

    /// Returns the packages of `plan` that this state lacks. `before` is the state at the time of
    /// the plan.
    ///
    /// Another program may have replaced or removed a package since. Its new dependencies are then
    /// not required either.
    pub fn missing<'p>(&self, plan: &'p Transaction, before: &Self) -> Vec<&'p str> {
        let has = |name, version| {
            self.installed
                .get(name)
                .is_some_and(|all| all.contains(version))
        };
        let absent = plan
            .updates
            .iter()
            .filter(|(name, update)| !has(*name, &update.to));
        let (unchanged, overtaken): (Vec<_>, Vec<_>) = absent
            .map(|(name, _)| name.as_str())
            .partition(|name| self.installed.get(*name) == before.installed.get(*name));
        let is_required = |name: &&str| overtaken.is_empty() || self.installed.contains_key(*name);
        unchanged.into_iter().filter(is_required).collect()
    }
}

impl Install {
    /// # Errors
    ///
    /// Fails if the first line is not a state.
    pub fn parse(output: &str) -> Result<Self, UnexpectedAnswer> {
        let status = match output.lines().next().unwrap_or_default() {
            "absent" => return Ok(Self::Absent),
            "running" => {
                let last = output.lines().nth(1).unwrap_or_default();
                return Ok(Self::Running(last.trim().to_owned()));
            }
            "killed" => None,
            number => Some(
                number
                    .parse()
                    .or(Err(UnexpectedAnswer("the state of the install")))?,
            ),
        };
        let lines = |prefix| {
            let lines = output.lines().filter_map(|line| line.strip_prefix(prefix));
            lines.map(str::to_owned).collect()
        };
        Ok(Self::Ended {
            status,
            kept: lines("kept "),
            saved: lines("saved "),
        })
    }
}

/// Returns a section, if another follows it. The last one is `end`.
fn section<'o>(output: &'o str, name: &str) -> Result<&'o str, UnexpectedAnswer> {
    let start = output.split_once(&format!("== {name}"));
    let text = start.and_then(|(_, rest)| rest.split_once("\n== "));
    text.map(|(text, _)| text)
        .ok_or(UnexpectedAnswer("the answer of the host"))
}

fn packages(text: &str) -> impl Iterator<Item = (String, String)> {
    let pairs = text.lines().filter_map(|line| line.split_once(' '));
    pairs.map(|(name, version)| (name.to_owned(), version.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::updates::Update;

    fn text(installed: &str, system: &str) -> String {
        format!("== installed\n{installed}\n== unfinished\n== system\n{system}\n== end\n")
    }

    fn state(installed: &str) -> State {
        State::parse(&text(installed, "")).unwrap()
    }

    #[test]
    fn an_incomplete_answer_is_an_error() {
        let whole = text("bash 5", "");

        assert!(State::parse(whole.trim_end_matches("== end\n")).is_err());
        assert!(State::parse(&text("", "")).is_err());
        assert!(Install::parse("").is_err());
    }

    #[test]
    fn a_planned_package_is_missing_unless_another_program_has_replaced_it() {
        let update = |name: &str| {
            (
                name.to_owned(),
                Update {
                    from: None,
                    to: "2".to_owned(),
                },
            )
        };
        let plan = Transaction {
            updates: ["image", "lib", "meta"].map(update).into(),
            ..Transaction::default()
        };
        let before = state("lib 1\nmeta 1");

        for (installed, missing) in [
            ("image 2\nlib 2\nmeta 2", &[][..]),
            ("lib 2\nmeta 2", &["image"]),
            ("lib 2\nmeta 3", &[]),
            ("lib 1\nmeta 3", &["lib"]),
        ] {
            assert_eq!(
                state(installed).missing(&plan, &before),
                missing,
                "{installed}"
            );
        }
    }

    #[test]
    fn a_kernel_needs_as_much_space_as_the_largest_one() {
        let lack = |free: u64, removed: &[(&str, &str)]| {
            let system = format!(
                "boot-free {free}\nboot-file 10000 /boot/vmlinuz-6.1.0-9-amd64\n\
                 boot-file 90000 /boot/initrd.img-6.1.0-9-amd64\n\
                 boot-file 50000 /boot/initramfs-5.14.0-1.el9.x86_64.img"
            );
            let mut plan = Transaction::default();
            let removals = removed.iter().map(|&(name, old)| (name.into(), old.into()));
            plan.removals.extend(removals);
            let state = State::parse(&text("bash 5", &system)).unwrap();
            state.lack_of_boot_space(&plan)
        };

        assert_eq!(lack(100_000, &[]), Some((100_000, 110_000)));
        assert_eq!(lack(110_000, &[]), None);
        assert_eq!(
            lack(10_000, &[("linux-image-6.1.0-9-amd64", "6.1.27-1")]),
            None
        );
        assert_eq!(lack(60_000, &[("kernel-core", "5.14.0-1.el9")]), None);
        assert!(lack(60_000, &[("other", "5.14.0-1.el9")]).is_some());
    }
}
