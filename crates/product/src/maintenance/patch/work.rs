//! Decides from the updates and the state of a host what it gets, and describes that.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use configurer::updates::{self, State, Transaction};
use phase::plan::{PACKAGES, Prediction};
use serde::{Serialize as _, Serializer};
use serde_json::json;

use crate::maintenance::agenda::Interruption;

/// The number of packages that a plan names before it only counts the others.
const NAMED: usize = 3;

/// The updates of one host, and its state at the time of the plan.
#[derive(Debug, Default)]
pub struct Work {
    pub(super) transaction: Arc<Transaction>,
    /// The versions that launchpad hides from the package manager, with the names of their
    /// packages.
    pub(super) held: Vec<(String, String)>,
    pub(super) before: State,
    /// The changed packages with a library that a process of the host has loaded.
    pub(super) loaded: BTreeSet<String>,
    /// Whether launchpad runs on this host.
    pub(super) is_own_host: bool,
}

impl Work {
    pub(super) fn installs(&self) -> bool {
        self.packages().next().is_some()
    }

    pub(super) fn reboots(&self) -> bool {
        !self.inactive_until_reboot().is_empty() || !self.before.signs.new_reasons().is_empty()
    }

    /// Returns the packages of the install that take effect only after a reboot.
    pub(super) fn inactive_until_reboot(&self) -> Vec<&str> {
        let core = self.packages().filter(|name| updates::is_core(name));
        let loaded = self.loaded.iter().map(String::as_str);
        by_prominence(core.chain(loaded).collect::<BTreeSet<_>>())
    }

    /// Returns whether the install is safe before the drain.
    pub(super) fn installs_in_service(&self) -> bool {
        self.installs() && !self.changed().any(updates::is_disruptive)
    }

    /// Returns the names of the packages that are updated, repaired or removed.
    pub(super) fn changed(&self) -> impl Iterator<Item = &str> {
        let removals = self.transaction.removals.iter();
        self.packages()
            .chain(removals.map(|(name, _)| name.as_str()))
    }

    /// A reboot would end the run, and leave the node drained.
    pub(super) fn is_left_out(&self) -> bool {
        self.is_own_host && self.reboots()
    }

    /// Returns the old and the new version of the engine's package, if it is updated.
    pub(super) fn new_engine(&self) -> Option<(&str, &str)> {
        let mut all = self.transaction.updates.iter();
        let (_, update) = all.find(|(name, _)| updates::is_engine(name))?;
        Some((update.from.as_deref().unwrap_or_default(), &update.to))
    }

    /// Returns the names of the packages that are updated or repaired.
    pub(super) fn packages(&self) -> impl Iterator<Item = &str> {
        let updates = self.transaction.updates.keys();
        updates.map(String::as_str).chain(self.repairs())
    }

    /// Returns the failed packages that no update replaces.
    fn repairs(&self) -> impl Iterator<Item = &str> {
        let unfinished = self.before.unfinished.keys().map(String::as_str);
        unfinished.filter(|name| !self.transaction.updates.contains_key(*name))
    }

    /// Returns the reason for the host's steps, which includes those for its reboot.
    pub(super) fn why(&self, interruption: Option<Interruption>) -> String {
        let core = self.inactive_until_reboot();
        let mut reasons = Vec::new();
        if interruption.is_some() {
            reasons.push("an earlier run has not finished here".to_owned());
        }
        match core.len() {
            0 => {}
            1 => reasons.push(format!("{} needs a reboot", core[0])),
            _ => reasons.push(format!("{} need a reboot", some(&core))),
        }
        reasons.extend(
            self.before
                .signs
                .new_reasons()
                .iter()
                .map(ToString::to_string),
        );
        if reasons.is_empty() && self.installs() {
            return "updates are available".to_owned();
        } else if reasons.is_empty() {
            return "the hooks of an earlier run have not finished".to_owned();
        }
        reasons.join("; ")
    }

    pub(super) fn versions(&self) -> Vec<Prediction> {
        let mut updates: Vec<_> = self.transaction.updates.iter().collect();
        updates.sort_by_key(|(name, _)| updates::prominence(name));
        let updates = updates
            .into_iter()
            .map(|(name, update)| (name, json!(update.from), json!(update.to)));
        let removals = self.transaction.removals.iter();
        let removals = removals.map(|(name, version)| (name, json!(version), json!(null)));
        let prediction = |(name, from, to)| Prediction {
            fact: format!("{PACKAGES}{name}"),
            from,
            to,
        };
        // The version stays, but only this run completes it.
        let unfinished = self.before.unfinished.iter();
        let repairs = unfinished.filter(|(name, _)| !self.transaction.updates.contains_key(*name));
        let repairs = repairs.map(|(name, version)| (name, json!(version), json!(version)));
        updates
            .chain(repairs)
            .chain(removals)
            .map(prediction)
            .collect()
    }
}

impl fmt::Display for Work {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let updates = by_prominence(self.transaction.updates.keys().map(String::as_str));
        let repairs: Vec<&str> = self.repairs().collect();
        let removals = self.transaction.removals.iter();
        let removals: Vec<_> = removals
            .map(|(name, old)| format!("{name} {old}"))
            .collect();
        let mut parts = Vec::new();
        if !updates.is_empty() {
            parts.push(format!(
                "install {} ({})",
                count(updates.len()),
                some(&updates)
            ));
        }
        if !repairs.is_empty() {
            parts.push(format!("complete the installation of {}", some(&repairs)));
        }
        if !removals.is_empty() {
            parts.push(format!("remove {}", removals.join(", ")));
        }
        if parts.is_empty() {
            return f.write_str("check the packages and the node");
        }
        f.write_str(&parts.join(", and "))?;
        // The site has chosen this, so a warning would only fill the mail of a cron job.
        let held: Vec<&str> = self
            .transaction
            .on_hold
            .iter()
            .map(String::as_str)
            .collect();
        if !held.is_empty() {
            write!(f, "; leave {} on hold", some(&held))?;
        }
        Ok(())
    }
}

impl Work {
    /// Omits the versions, which are among the predictions of the step. A run holds several copies
    /// of its plan.
    pub(super) fn serialize_summary<S: Serializer>(
        &self,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        let Transaction {
            updates, removals, ..
        } = &*self.transaction;
        let repairs: Vec<&str> = self.repairs().collect();
        json!({ "updates": updates.len(), "repairs": repairs, "removals": removals.len() })
            .serialize(serializer)
    }

    /// Uses the lists of `other` if they are equal, as they are on most hosts of a large cluster.
    pub(super) fn share_lists(&mut self, other: &Self) -> bool {
        let is_equal = self.transaction == other.transaction
            && self.before.installed == other.before.installed;
        if is_equal {
            self.transaction = Arc::clone(&other.transaction);
            self.before.installed = Arc::clone(&other.before.installed);
        }
        is_equal
    }
}

fn by_prominence<'n>(names: impl IntoIterator<Item = &'n str>) -> Vec<&'n str> {
    let mut names: Vec<&str> = names.into_iter().collect();
    names.sort_by_key(|name| updates::prominence(name));
    names
}

pub(super) fn count(updates: usize) -> String {
    format!("{updates} update{}", if updates == 1 { "" } else { "s" })
}

/// Names a few packages, and counts the others.
pub(super) fn some(names: &[&str]) -> String {
    if names.len() <= NAMED + 1 {
        return names.join(", ");
    }
    format!(
        "{} and {} more",
        names[..NAMED].join(", "),
        names.len() - NAMED
    )
}

#[cfg(test)]
pub(super) mod tests {
    use configurer::updates::Update;

    use super::*;

    /// `updates` has entries of the form `NAME OLD NEW`. The other arguments are sections of a
    /// state.
    pub(in crate::maintenance::patch) fn work(
        updates: &[&str],
        unfinished: &str,
        system: &str,
    ) -> Work {
        let mut work = Work::default();
        for entry in updates {
            let words: Vec<&str> = entry.split(' ').collect();
            let (from, to) = (Some(words[1].to_owned()), words[2].to_owned());
            Arc::make_mut(&mut work.transaction)
                .updates
                .insert(words[0].to_owned(), Update { from, to });
        }
        let state = format!(
            "== installed\nbash 5\n== unfinished\n{unfinished}\n== system\n{system}\n== end\n"
        );
        work.before = State::parse(&state).unwrap();
        work
    }

    #[test]
    fn ordinary_updates_need_no_reboot() {
        let work = work(&["a 1 2", "b 1 2", "c 1 2", "d 1 2", "tzdata 1 2"], "", "");

        assert!(work.installs() && !work.reboots());
        assert_eq!(work.to_string(), "install 5 updates (a, b, c and 2 more)");
    }

    #[test]
    fn the_reason_names_the_kernel_first_and_no_unused_library() {
        let updates = [
            "dbus 1 2",
            "libc6 1 2",
            "libunused1 1 2",
            "linux-image-amd64 1 2",
        ];
        let work = Work {
            loaded: ["libc6".to_owned()].into(),
            ..work(&updates, "", "request /run/reboot-required")
        };

        assert!(work.reboots());
        assert_eq!(
            work.why(None),
            "linux-image-amd64, libc6, dbus need a reboot; /run/reboot-required asks for a reboot"
        );
    }

    #[test]
    fn an_interrupted_run_loses_no_reboot() {
        let marked = work(&[], "", "marked");
        let half_installed = work(&[], "dbus 2", "");

        assert!(marked.reboots() && !marked.installs());
        assert!(half_installed.reboots() && half_installed.installs());
    }

    #[test]
    fn a_failed_package_is_repaired_unless_an_update_replaces_it() {
        let work = work(&["a 1 2"], "a 1\nb 1", "");

        assert_eq!(
            work.to_string(),
            "install 1 update (a), and complete the installation of b"
        );
    }

    #[test]
    fn the_own_host_is_left_out_only_if_it_needs_a_reboot() {
        for (update, is_left_out) in [("tzdata 1 2", false), ("systemd 1 2", true)] {
            let work = Work {
                is_own_host: true,
                ..work(&[update], "", "")
            };

            assert_eq!(work.is_left_out(), is_left_out);
        }
    }
}
