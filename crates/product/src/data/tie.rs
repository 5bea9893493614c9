//! Decides whether storage ties a service to its nodes, and whether a pin can keep it there.

use std::collections::{BTreeMap, BTreeSet};

use phase::Failure;

use super::inventory::{Place, Written};
use super::storage::{Class, Piece, Storage};
use crate::check_id::CheckId;
use crate::swarm::nodes::activation;
use crate::workloads::model::{Kind, Workload};
use crate::workloads::pin::Hold;
use crate::workloads::service_spec::{Condition, Nodes, ServiceSpec};
use crate::workloads::text::list;

/// The storage that a replica would leave behind on another node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Tie {
    /// Never empty.
    pub(crate) pieces: Vec<Piece>,
    pub(crate) hold: Hold,
    pub(crate) protection: Protection,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Protection {
    /// The swarm starts no replica on another node anyway.
    Unneeded,
    Pin,
    Impossible(Obstacle),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Obstacle {
    NoPlacement,
    PausedUpdate,
    /// Replicas have storage of their own, and share nodes. No constraint can tell them apart.
    SlotVolumes,
    /// A pinned task would never start again.
    PausedNode,
    /// Any new task gets a new volume.
    Anonymous(Written),
}

/// A service with the nodes that it has, and those that it could get.
pub(super) struct Candidate<'a> {
    pub(super) service: &'a Workload,
    pub(super) spec: &'a ServiceSpec,
    pub(super) places: Vec<Place>,
    /// The other nodes that its rules permit.
    pub(super) permitted: BTreeSet<&'a str>,
}

impl<'a> Candidate<'a> {
    /// `nodes` are the nodes of the swarm at each time that matters.
    pub(super) fn new(
        service: &'a Workload,
        places: Vec<Place>,
        nodes: &[&'a Nodes],
    ) -> Option<Self> {
        let spec = service.spec.as_deref()?;
        let is_own = |id: &str| places.iter().any(|(node, _)| node == id);
        let all = nodes.iter().copied().flatten();
        let others = all.filter(|(id, node)| !is_own(id) && spec.permits(id, node));
        Some(Self {
            service,
            spec,
            permitted: others.map(|(id, _)| id.as_str()).collect(),
            places,
        })
    }

    /// Returns whether the swarm may start one of its replicas on a node that has none.
    pub(super) fn may_move(&self) -> bool {
        self.service.kind == Kind::Replicated
            && self.spec.restart_policy().condition != Condition::None
            && !self.permitted.is_empty()
    }

    /// Returns the tie of these pieces, which are its data and what no other node can give it.
    pub(super) fn tie(&self, pieces: Vec<Piece>) -> Option<Tie> {
        if pieces.is_empty() {
            return None;
        }
        let mut counts = BTreeMap::<&String, usize>::new();
        for (node, _) in &self.places {
            *counts.entry(node).or_default() += 1;
        }
        let is_spread = counts.len() > 1;
        let hold = Hold {
            nodes: counts.keys().copied().cloned().collect(),
            is_one_per_node: is_spread && counts.values().all(|count| *count == 1),
        };
        let is_replaced = self.service.kind == Kind::Replicated
            && self.spec.restart_policy().condition != Condition::None;
        // If its tasks fill all its nodes, each can only return to the one that it has left.
        let has_room = counts.values().any(|it| *it < self.spec.own_per_node());
        let may_leave = self.may_move() || is_replaced && is_spread && has_room;
        let is_per_slot = pieces.iter().any(|piece| piece.slot_template.is_some());
        let protection = if !may_leave {
            Protection::Unneeded
        } else if is_spread && is_per_slot && !hold.is_one_per_node {
            Protection::Impossible(Obstacle::SlotVolumes)
        } else {
            Protection::Pin
        };
        Some(Tie {
            pieces,
            hold,
            protection,
        })
    }
}

impl Tie {
    /// Returns whether the rules for workloads must expect its replicas on their present nodes only,
    /// and take these down one at a time.
    pub(super) fn is_held(&self) -> bool {
        let is_per_slot = self.pieces.iter().any(|it| it.slot_template.is_some());
        match self.protection {
            Protection::Pin => true,
            Protection::Unneeded => is_per_slot && self.hold.is_spread(),
            Protection::Impossible(_) => false,
        }
    }

    pub(super) fn has_named_storage(&self) -> bool {
        self.pieces
            .iter()
            .any(|it| it.class != Class::Unprotectable)
    }

    /// Returns the pieces whose content would be lost with their node.
    pub(crate) fn data(&self) -> impl Iterator<Item = &Piece> {
        let pieces = self.pieces.iter();
        pieces.filter(|piece| matches!(piece.class, Class::Data | Class::Unprotectable))
    }

    /// Names its storage on one node.
    pub(crate) fn describe(&self, node: &str) -> String {
        describe(self.pieces.iter().filter(|piece| piece.node == node))
    }

    /// Explains why a node cannot go down. `names` are the node's id and host name.
    pub(crate) fn refusal(
        &self,
        obstacle: &Obstacle,
        service: &str,
        (node, hostname): (&str, &str),
    ) -> Failure {
        let (reason, cure) = match obstacle {
            Obstacle::NoPlacement => (
                "its specification has no `Placement`, so a temporary constraint could crash \
                 the managers",
                format!(
                    "add the constraint `node.hostname=={hostname}` in the tool that manages the \
                     service"
                ),
            ),
            Obstacle::PausedUpdate => (
                "its update is paused",
                format!(
                    "deploy a corrected service, or run `{}` on a manager",
                    rig::shell::show(["docker", "service", "rollback", service])
                ),
            ),
            Obstacle::SlotVolumes => (
                "each of its replicas has storage of its own, and some of them share a node",
                format!(
                    "give the nodes that have the data a label, and run `docker service update \
                     --constraint-add node.labels.LABEL==VALUE --replicas-max-per-node N {}`, \
                     where N is the present number of replicas on each",
                    rig::shell::show([service])
                ),
            ),
            Obstacle::PausedNode => (
                "its node is paused, and would not get it back",
                format!("run `{}` on a manager", activation(hostname)),
            ),
            Obstacle::Anonymous(written) => (
                "each new task gets a new anonymous volume",
                keep_anonymous(service, hostname, written),
            ),
        };
        let message = format!(
            "the service `{service}` cannot be kept with its data ({}): {reason}",
            self.describe(node)
        );
        CheckId::LocalVolume.failure(Failure::new(message).hint(cure))
    }
}

pub(crate) fn describe<'a>(pieces: impl Iterator<Item = &'a Piece>) -> String {
    let storage: BTreeSet<&Storage> = pieces.map(|piece| &piece.storage).collect();
    list(storage.into_iter(), ", ")
}

/// Returns the hint for an anonymous volume with data.
pub(super) fn keep_anonymous(service: &str, hostname: &str, written: &Written) -> String {
    let Written {
        container,
        source,
        target,
        ..
    } = written;
    let directory = format!("/srv/{service}{}", target.replace('/', "-"));
    // The pause gives a consistent copy, and `mkdir` refuses a directory that already has one.
    let copy = [
        rig::shell::show(["sudo", "mkdir", &directory]),
        rig::shell::show(["sudo", "docker", "pause", container]),
        rig::shell::show(["sudo", "cp", "-aT", source, &directory]),
    ];
    let unpause = rig::shell::show(["sudo", "docker", "unpause", container]);
    format!(
        "if this is a cache, add `{service}:{target}` to `spec.data.disposable`. To keep the \
         content, stop its clients, and run `{}; {unpause}` on {hostname}. Then add \
         `{directory}:{target}` to the `volumes` of the service, and `node.hostname == {hostname}` \
         to its constraints, and deploy it",
        copy.join(" && ")
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const SLOTS: Protection = Protection::Impossible(Obstacle::SlotVolumes);

    /// Judges a service with data, and with one task on each of `nodes`.
    fn protection(nodes: &str, permitted: &[&str], most: usize, is_per_slot: bool) -> Protection {
        let template = json!({"Placement": {"MaxReplicas": most}});
        let spec = json!({"ID": "s", "Spec": {"TaskTemplate": template}});
        let places = nodes.chars().enumerate();
        let candidate = Candidate {
            service: &Workload::default(),
            spec: &serde_json::from_value(spec).unwrap(),
            places: places
                .map(|(slot, node)| (node.to_string(), slot.to_string()))
                .collect(),
            permitted: permitted.iter().copied().collect(),
        };
        let piece = Piece {
            slot_template: is_per_slot.then(String::new),
            ..Piece::new("a", Storage::named("data"), Class::Data)
        };
        candidate.tie(vec![piece]).unwrap().protection
    }

    #[test]
    fn only_a_service_that_its_own_rules_do_not_hold_is_pinned() {
        for (nodes, permitted, most, is_per_slot, expected) in [
            ("a", &["c"][..], 0, false, Protection::Pin),
            ("a", &[], 0, false, Protection::Unneeded),
            ("aa", &["c"], 0, true, Protection::Pin),
            ("ab", &["c"], 1, true, Protection::Pin),
            ("ab", &[], 0, false, Protection::Pin),
            ("ab", &[], 1, true, Protection::Unneeded),
            ("aabb", &[], 2, true, Protection::Unneeded),
            ("aab", &["c"], 0, false, Protection::Pin),
            ("aab", &["c"], 0, true, SLOTS),
        ] {
            let protection = protection(nodes, permitted, most, is_per_slot);

            assert_eq!(protection, expected, "{nodes} {permitted:?} {most}");
        }
    }
}
