//! Patches of nodes: `spec.unschedulable`, labels and annotations.
//!
//! For these fields, a merge patch and a strategic merge patch do the same.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use super::Kubernetes;
use super::node::Node;
use super::status::Failure;

/// The patch media types that the real API server accepts.
const TYPES: &[&str] = &[
    "application/json-patch+json",
    "application/merge-patch+json",
    "application/strategic-merge-patch+json",
    "application/apply-patch+yaml",
];

/// The types that are simulated.
const MERGING: &[&str] = &[
    "application/merge-patch+json",
    "application/strategic-merge-patch+json",
];

impl Kubernetes {
    pub(super) fn patch_node(
        &mut self,
        name: &str,
        kind: Option<&str>,
        body: &[u8],
        is_dry_run: bool,
    ) -> Result<Node, Failure> {
        check_type(kind)?;
        let Some(node) = self.nodes.get(name) else {
            return Err(Failure::not_found("nodes", name));
        };
        let patch: Value = serde_json::from_slice(body)
            .map_err(|error| Failure::bad_request(format!("the patch cannot be read: {error}")))?;
        let mut changed = patched(node, object(&patch, "the patch")?)?;
        if changed != *node && !is_dry_run {
            changed.revision = self.next_revision();
            self.nodes.insert(name.to_owned(), changed.clone());
            self.reconcile();
        }
        Ok(changed)
    }
}

fn check_type(kind: Option<&str>) -> Result<(), Failure> {
    let kind = kind
        .unwrap_or_default()
        .split(';')
        .next()
        .unwrap_or_default()
        .trim();
    if !TYPES.contains(&kind) {
        return Err(Failure::media_type(TYPES));
    }
    if !MERGING.contains(&kind) {
        return Err(Failure::not_simulated(&format!(
            "patches of the type {kind}"
        )));
    }
    Ok(())
}

fn patched(node: &Node, patch: &Map<String, Value>) -> Result<Node, Failure> {
    let mut node = node.clone();
    for (field, value) in patch {
        match field.as_str() {
            "kind" | "apiVersion" => {}
            "metadata" => patch_metadata(&mut node, object(value, field)?)?,
            "spec" => {
                for (field, value) in object(value, field)? {
                    match (field.as_str(), value) {
                        ("unschedulable", Value::Null) => node.is_unschedulable = false,
                        ("unschedulable", Value::Bool(value)) => node.is_unschedulable = *value,
                        ("unschedulable", _) => return Err(mistyped("spec.unschedulable", "bool")),
                        _ => return Err(unknown(&format!("spec.{field}"))),
                    }
                }
            }
            _ => return Err(unknown(field)),
        }
    }
    Ok(node)
}

fn patch_metadata(node: &mut Node, patch: &Map<String, Value>) -> Result<(), Failure> {
    for (field, value) in patch {
        match field.as_str() {
            "name" if value.as_str() == Some(&node.name) => {}
            "name" => {
                return Err(Failure::bad_request(format!(
                    "the name of the object ({}) does not match the name on the URL ({})",
                    value.as_str().unwrap_or_default(),
                    node.name
                )));
            }
            // A patch without `resourceVersion` applies unconditionally.
            "resourceVersion" if value.as_str() == Some(&node.revision.to_string()) => {}
            "resourceVersion" => return Err(Failure::conflict("nodes", &node.name)),
            "annotations" => merge(&mut node.annotations, value, "metadata.annotations")?,
            "labels" => merge(&mut node.labels, value, "metadata.labels")?,
            _ => return Err(unknown(&format!("metadata.{field}"))),
        }
    }
    Ok(())
}

/// Merges a patch into a map. A `null` value removes the key.
fn merge(own: &mut BTreeMap<String, String>, patch: &Value, field: &str) -> Result<(), Failure> {
    for (name, value) in object(patch, field)? {
        match value {
            Value::Null => {
                own.remove(name);
            }
            Value::String(value) => {
                own.insert(name.clone(), value.clone());
            }
            _ => return Err(mistyped(field, "string")),
        }
    }
    Ok(())
}

fn object<'a>(value: &'a Value, field: &str) -> Result<&'a Map<String, Value>, Failure> {
    value.as_object().ok_or_else(|| mistyped(field, "object"))
}

fn mistyped(field: &str, kind: &str) -> Failure {
    Failure::bad_request(format!("{field} has to be of type {kind}"))
}

fn unknown(field: &str) -> Failure {
    Failure::not_simulated(&format!("patches of `{field}` of a node"))
}
