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
    /// Whether the command runs as root.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_elevated: bool,
    /// When the newest node that the roll knows has joined, in RFC 3339 format.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) newest_node: Option<String>,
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

/// The unfinished rolls, by their keys.
pub(crate) type Rolls<'h> = BTreeMap<&'h str, PendingNodes<'h>>;

pub(crate) fn rolls(hosts: &Hosts) -> Rolls<'_> {
    let nodes = hosts.cluster.nodes.iter();
    read(nodes.map(|(id, node)| (id.as_str(), &node.labels)))
}

fn read<'h>(nodes: impl IntoIterator<Item = (&'h str, &'h Labels)>) -> Rolls<'h> {
    let mut all = Rolls::new();
    for (id, labels) in nodes {
        for (key, pending) in pending_labels(labels) {
            all.entry(key).or_default().insert(id, pending);
        }
    }
    all
}

/// Returns the progress of each unfinished roll on a node.
pub(crate) fn pending(node: &Node) -> impl Iterator<Item = Pending> {
    pending_labels(&node.labels).map(|(_, pending)| pending)
}

/// Returns whether a node has joined since a roll began. It then lacks a label, but is not finished.
pub(crate) fn is_newer(node: &Node, roll: &PendingNodes<'_>) -> bool {
    let known = roll.values().filter_map(|pending| {
        let newest = pending.newest_node.as_ref();
        newest.unwrap_or(&pending.origin.started_at).parse().ok()
    });
    let both = node.created_at.zip(known.min());
    both.is_some_and(|(created, known): (Timestamp, Timestamp)| created > known)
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

fn pending_labels(labels: &Labels) -> impl Iterator<Item = (&str, Pending)> {
    let own = labels
        .iter()
        .filter(|(key, _)| key.starts_with(PENDING_PREFIX));
    own.map(|(key, value)| {
        (
            key.as_str(),
            serde_json::from_str(value).unwrap_or_default(),
        )
    })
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

        let rolls = read([("n0", &labels)]);

        let pending = &rolls[KEY]["n0"];
        let boot_id = "b1".to_owned();
        assert_eq!(pending.stage, Stage::Changed { boot_id });
        assert_eq!(serde_json::to_string(pending).unwrap(), CHANGED);
    }

    #[test]
    fn a_damaged_label_does_not_count_as_progress() {
        let labels = labels(r#"{"stage":"chan"#);

        let rolls = read([("n0", &labels)]);

        assert_eq!(rolls[KEY]["n0"].stage, Stage::Labelling);
    }
}
