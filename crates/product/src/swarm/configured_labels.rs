//! Compares the `labels` of a host with those of its node.
//!
//! A label of the node records what launchpad has set. Any other label belongs to the administrator
//! and is never removed, and so does a label that was edited since.

use std::collections::BTreeMap;

use crate::facts::LABEL_CONFIGURED;

pub(crate) type Labels = BTreeMap<String, String>;

/// The changes that give a node its configured labels.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Difference {
    pub(crate) set: Labels,
    pub(crate) remove: Vec<String>,
    /// The labels that are no longer configured, and that an administrator has edited or removed.
    pub(crate) release: Vec<String>,
    /// The new value of [`LABEL_CONFIGURED`], or `None` if launchpad has no label on the node.
    pub(crate) record: Option<String>,
}

pub(crate) fn difference(wanted: &Labels, present: &Labels) -> Difference {
    // With a damaged record, all labels count as the administrator's.
    let recorded = present.get(LABEL_CONFIGURED);
    let recorded = recorded.and_then(|text| serde_json::from_str::<Labels>(text).ok());
    let recorded = recorded.unwrap_or_default();
    let mut set = wanted.clone();
    set.retain(|key, value| present.get(key) != Some(value));
    let mut owned = wanted.clone();
    owned.retain(|key, _| set.contains_key(key) || recorded.contains_key(key));
    let dropped = recorded.keys().filter(|key| !wanted.contains_key(*key));
    let (remove, release) = dropped
        .cloned()
        .partition(|key| present.get(key) == recorded.get(key));
    Difference {
        set,
        remove,
        release,
        record: (!owned.is_empty()).then(|| serde_json::json!(owned).to_string()),
    }
}
