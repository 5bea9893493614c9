//! Parses Ansible inventories in YAML, and the JSON from `ansible-inventory --list` or a script.

use serde_json::Value;

use super::super::StarterError;
use super::groups::{Groups, Variables};
use super::inventory_error;
use crate::diagnostics::code::Code;
use crate::parsing::parse::{Duplicates, parse};
use crate::text::node::{Entry, Kind, Node, Scalar, Style};
use crate::text::shown::quoted;
use crate::text::source::{Span, Text};

/// The JSON key that holds the variables of all hosts.
const META: &str = "_meta";

pub(super) fn yaml(text: &str) -> Result<Groups, StarterError> {
    let text = Text::new(String::new(), text.to_owned());
    let line = |span: Span| Some(text.line_at(span.start) + 1);
    // Tags such as `!vault` are ignored: they only occur on values that are not imported.
    let parsed = parse(&text, Duplicates::LastCounts).map_err(|problem| match problem.code {
        Code::TooManyValues | Code::AliasesTooLarge => {
            let why = "the inventory is too large to be read as YAML: run `ansible-inventory -i FILE \
                       --list > hosts.json`, and use that file";
            inventory_error(None, why)
        }
        Code::Empty => inventory_error(None, "the inventory is empty"),
        _ => inventory_error(problem.span.and_then(line), problem.message.clone()),
    })?;
    let mut reader = Reader {
        groups: Groups::default(),
        line: &line,
    };
    reader.root(&parsed.root)?;
    Ok(reader.groups)
}

/// Parses JSON with `serde_json`, because generated inventories can exceed the YAML size limits.
pub(super) fn json(text: &str) -> Result<Groups, StarterError> {
    const MAX_VALUES: usize = 1_000_000;
    textfile::check_json_values(text.as_bytes(), MAX_VALUES)
        .map_err(|error| inventory_error(None, error.to_string()))?;
    let value: Value = serde_json::from_str(text)
        .map_err(|error| inventory_error(Some(error.line()), format!("not valid JSON: {error}")))?;
    let mut reader = Reader {
        groups: Groups::default(),
        line: &|_| None,
    };
    reader.root(&node(value))?;
    Ok(reader.groups)
}

/// Converts a JSON value to a node tree without source positions.
fn node(value: Value) -> Node {
    let scalar = |text: String, style| {
        Kind::Scalar(Scalar {
            text,
            style,
            written: None,
        })
    };
    let kind = match value {
        Value::Null => scalar(String::new(), Style::Plain),
        Value::String(text) => scalar(text, Style::Quoted),
        Value::Bool(_) | Value::Number(_) => scalar(value.to_string(), Style::Plain),
        Value::Array(items) => Kind::List(items.into_iter().map(node).collect()),
        Value::Object(entries) => {
            let entry = |(key, value)| Entry {
                key,
                key_span: Span::default(),
                value: node(value),
            };
            Kind::Map(entries.into_iter().map(entry).collect())
        }
    };
    Node {
        span: Span::default(),
        origin: None,
        kind,
    }
}

/// Collects groups and hosts from a node tree.
struct Reader<'l> {
    groups: Groups,
    line: &'l dyn Fn(Span) -> Option<usize>,
}

impl Reader<'_> {
    fn inventory_error(&self, span: Span, why: impl Into<String>) -> StarterError {
        inventory_error((self.line)(span), why)
    }

    fn root(&mut self, root: &Node) -> Result<(), StarterError> {
        let entries = match &root.kind {
            Kind::Map(entries) => entries,
            Kind::List(_) => return self.hosts(None, root),
            Kind::Scalar(_) => return Err(self.inventory_error(root.span, "there is no group")),
        };
        if let Some(plugin) = root.field("plugin") {
            let why = "this file configures an Ansible inventory plugin: run `ansible-inventory -i \
                       FILE --list > hosts.json`, and use that file";
            return Err(self.inventory_error(plugin.key_span, why));
        }
        if let Some(version) = root.field("apiVersion") {
            let why = "this is a configuration, not an inventory";
            return Err(self.inventory_error(version.key_span, why));
        }
        for entry in entries.iter().filter(|entry| entry.key != META) {
            self.group(entry)?;
        }
        let of_hosts = root.field(META).map(|entry| &entry.value);
        if let Some(hosts) = of_hosts.and_then(|meta| meta.field("hostvars")) {
            self.hosts(None, &hosts.value)?;
        }
        Ok(())
    }

    fn group(&mut self, group: &Entry) -> Result<(), StarterError> {
        let name = group.key.as_str();
        self.groups.add_group(name);
        let parts = match &group.value.kind {
            Kind::Map(parts) => parts,
            // Inventory scripts may print just a list of host names.
            Kind::List(_) => return self.hosts(Some(name), &group.value),
            Kind::Scalar(_) if group.value.is_null() => return Ok(()),
            Kind::Scalar(_) => {
                let why = format!("{} is not a group: it has no `hosts`", quoted(name));
                return Err(self.inventory_error(group.key_span, why));
            }
        };
        for part in parts {
            match part.key.as_str() {
                "hosts" => self.hosts(Some(name), &part.value)?,
                "children" => self.children(name, &part.value)?,
                "vars" => self.groups.add_group(name).extend(variables(&part.value)),
                other => {
                    let why = format!(
                        "{} does not belong in the group {}: expected `hosts`, `children` or \
                         `vars`",
                        quoted(other),
                        quoted(name)
                    );
                    return Err(self.inventory_error(part.key_span, why));
                }
            }
        }
        Ok(())
    }

    /// Adds hosts from a mapping of names to variables, a list of names or a single name.
    fn hosts(&mut self, group: Option<&str>, hosts: &Node) -> Result<(), StarterError> {
        match &hosts.kind {
            Kind::Map(entries) => {
                for entry in entries {
                    let line = (self.line)(entry.key_span);
                    // Ansible refuses this, too. Ignoring it would drop the address of the host.
                    if entry
                        .value
                        .scalar()
                        .is_some_and(|it| !it.is_null() && !it.text.is_empty())
                    {
                        let why = format!(
                            "expected variables below the host {}, as in `ansible_host: 10.0.0.1`, with a plain space after the colon",
                            quoted(&entry.key)
                        );
                        return Err(self.inventory_error(entry.value.span, why));
                    }
                    let variables = variables(&entry.value);
                    self.groups.add_hosts(&entry.key, line, group, &variables)?;
                }
            }
            Kind::List(items) => {
                for item in items {
                    let name = item.scalar().ok_or_else(|| {
                        self.inventory_error(
                            item.span,
                            "each host in a list must be a name or an address",
                        )
                    })?;
                    let line = (self.line)(item.span);
                    self.groups
                        .add_hosts(&name.text, line, group, &Variables::new())?;
                }
            }
            Kind::Scalar(name) if !name.is_null() => {
                let line = (self.line)(hosts.span);
                self.groups
                    .add_hosts(&name.text, line, group, &Variables::new())?;
            }
            Kind::Scalar(_) => {}
        }
        Ok(())
    }

    fn children(&mut self, group: &str, children: &Node) -> Result<(), StarterError> {
        match &children.kind {
            Kind::Map(entries) => {
                for entry in entries {
                    self.groups.add_child(group, &entry.key);
                    self.group(entry)?;
                }
            }
            Kind::List(items) => {
                let names = items.iter().filter_map(Node::scalar);
                names.for_each(|name| self.groups.add_child(group, &name.text));
            }
            Kind::Scalar(name) if !name.is_null() => self.groups.add_child(group, &name.text),
            Kind::Scalar(_) => {}
        }
        Ok(())
    }
}

/// Returns the variables that have non-null scalar values.
fn variables(of: &Node) -> Variables {
    let Kind::Map(entries) = &of.kind else {
        return Variables::new();
    };
    let set = entries.iter().filter(|entry| !entry.value.is_null());
    let single =
        set.filter_map(|entry| Some((entry.key.clone(), entry.value.scalar()?.text.clone())));
    single.collect()
}
