//! The node labels in which an unfinished `roll` outlives its run. Their format is stored data.
//!
//! Each command has a label of its own, so that a repair can be rolled, and resumed, while another
//! roll is unfinished. The mark of a failed command is separate, because it concerns every roll.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use phase::Known;
use rig::hash::sha256;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::facts::{LABEL_DRAINED, Node};
use crate::run::{Hosts, Job, Run};
use crate::swarm::configured_labels::Labels;
use crate::workloads::has_unfinished_command;

/// The start of the label of a node that a roll has yet to finish. The digest of the command
/// follows.
const PENDING_PREFIX: &str = "com.mirantis.launchpad.roll.";

/// Label of a node on which a command has started, and was not seen to succeed.
pub(crate) const LABEL_FAILED: &str = "com.mirantis.launchpad.failed-command";

/// Less than a week, so that a weekly job does not continue the roll of the week before.
const LIFETIME: SignedDuration = SignedDuration::from_hours(5 * 24);

/// Number of hexadecimal digits of a digest.
const DIGITS: usize = 8;

/// The run that has written a label. All fields are empty if that is unknown.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Origin {
    pub(crate) run_id: String,
    /// `user@machine`.
    pub(crate) operator: String,
    /// In RFC 3339 format.
    pub(crate) started_at: String,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_patch: bool,
}

/// The progress of one roll on one node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Pending {
    #[serde(flatten)]
    pub(crate) origin: Origin,
    /// Whether the node is finished only after a reboot.
    pub(crate) reboots: bool,
    #[serde(flatten)]
    pub(crate) stage: Stage,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "stage", rename_all = "kebab-case")]
pub(crate) enum Stage {
    /// Other nodes may still lack their labels, and would pass for finished ones. A label that
    /// cannot be read means the same.
    #[default]
    Labelling,
    /// The command has not succeeded.
    Waiting,
    /// The command, if there is one, has succeeded during this boot.
    Changed { boot_id: String },
}

impl Origin {
    pub(crate) fn of(run: &Run) -> Self {
        Self {
            run_id: run.run_id.clone(),
            operator: run.roll().operator.clone(),
            started_at: now(run).strftime("%FT%TZ").to_string(),
            is_patch: matches!(run.inputs.job, Job::Patch(_)),
        }
    }

    /// Names the roll in a message.
    pub(crate) fn describe(&self) -> String {
        if self.operator.is_empty() {
            return "an earlier `roll`".to_owned();
        }
        let command = if self.is_patch { "patch" } else { "roll" };
        format!(
            "the `{command}` that `{}` started at {}",
            self.operator, self.started_at
        )
    }

    fn has_expired(&self, now: Timestamp) -> bool {
        let started = self.started_at.parse();
        started.is_ok_and(|started| now.duration_since(started) > LIFETIME)
    }
}

/// Returns the label for the command of this run, or `None` if it has none, or if the managers
/// report no swarm.
///
/// The command is masked, so a roll can be resumed with a corrected secret. The flags are no part
/// of the digest either, because adding `--sudo` or `--reboot` may be the fix.
pub(crate) fn own_key(hosts: &Hosts) -> Option<String> {
    let salt = hosts.cluster.swarm_id.as_ref().and_then(Known::get)?;
    let command = hosts.run.config.masked_command(hosts.run.roll_command()?);
    let digest = sha256(json!([salt, command]).to_string());
    Some(format!("{PENDING_PREFIX}{}", &digest[..DIGITS]))
}

/// The pending nodes of one roll, by their ids.
pub(crate) type PendingNodes<'h> = BTreeMap<&'h str, Pending>;

/// The labels of all rolls, by their keys.
#[derive(Default)]
pub(crate) struct Rolls<'h> {
    pub(crate) unfinished: BTreeMap<&'h str, PendingNodes<'h>>,
    pub(crate) expired: BTreeMap<&'h str, PendingNodes<'h>>,
}

impl<'h> Rolls<'h> {
    pub(crate) fn of(hosts: &'h Hosts) -> Self {
        let nodes = hosts.cluster.nodes.iter();
        let labels = nodes.map(|(id, node)| (id.as_str(), &node.labels));
        Self::read(labels, now(&hosts.run))
    }

    fn read(nodes: impl IntoIterator<Item = (&'h str, &'h Labels)>, now: Timestamp) -> Self {
        let mut all = BTreeMap::<_, PendingNodes<'_>>::new();
        for (id, labels) in nodes {
            for (key, value) in pending_labels(labels) {
                let pending = serde_json::from_str(value).unwrap_or_default();
                all.entry(key.as_str()).or_default().insert(id, pending);
            }
        }
        // A roll expires as a whole. Otherwise, its older nodes would pass for finished ones.
        let (expired, unfinished) = all
            .into_iter()
            .partition(|(_, nodes)| nodes.values().all(|node| node.origin.has_expired(now)));
        Self {
            unfinished,
            expired,
        }
    }
}

/// Returns the run whose command has failed on a node, or whose result there is unknown.
pub(crate) fn failed_command(node: &Node) -> Option<Origin> {
    if let Some(value) = node.labels.get(LABEL_FAILED) {
        return Some(serde_json::from_str(value).unwrap_or_default());
    }
    // Releases before 0.8 have noted this only in the record of the drain.
    let is_marked = node.labels.contains_key(LABEL_DRAINED)
        && has_unfinished_command(node)
        && pending_labels(&node.labels).next().is_none();
    is_marked.then(Origin::default)
}

fn pending_labels(labels: &Labels) -> impl Iterator<Item = (&String, &String)> {
    labels
        .iter()
        .filter(|(key, _)| key.starts_with(PENDING_PREFIX))
}

fn now(run: &Run) -> Timestamp {
    let since_epoch = SignedDuration::try_from_secs_f64(run.clock.now());
    since_epoch
        .and_then(Timestamp::from_duration)
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str = "com.mirantis.launchpad.roll.0123abcd";
    const CHANGED: &str = r#"{"run_id":"82dc2892","operator":"ops@ci","started_at":"2027-01-04T10:00:00Z","reboots":true,"stage":"changed","boot_id":"b1"}"#;

    fn labels(value: &str) -> Labels {
        [(KEY.to_owned(), value.to_owned())].into()
    }

    #[test]
    fn the_stored_format_is_read_and_written_unchanged() {
        let labels = labels(CHANGED);

        let rolls = Rolls::read([("n0", &labels)], "2027-01-04T11:00:00Z".parse().unwrap());

        let pending = &rolls.unfinished[KEY]["n0"];
        let boot_id = "b1".to_owned();
        assert_eq!(pending.stage, Stage::Changed { boot_id });
        assert_eq!(serde_json::to_string(pending).unwrap(), CHANGED);
    }

    #[test]
    fn a_roll_expires_five_days_after_its_latest_start() {
        let first = labels(CHANGED);
        let later = labels(&CHANGED.replace("01-04", "01-06"));
        let nodes = [("n0", &first), ("n1", &later)];
        let read = |now: &str| Rolls::read(nodes, now.parse().unwrap());

        assert_eq!(read("2027-01-11T09:59:59Z").unfinished[KEY].len(), 2);
        assert_eq!(read("2027-01-11T10:00:01Z").expired[KEY].len(), 2);
    }

    #[test]
    fn a_damaged_label_does_not_count_as_progress() {
        let labels = labels(r#"{"stage":"chan"#);

        let rolls = Rolls::read([("n0", &labels)], Timestamp::MAX);

        assert_eq!(rolls.unfinished[KEY]["n0"].stage, Stage::Labelling);
    }
}
