//! Generates the JSON Schema (draft 2020-12) of the current API version, for editors and external
//! validators.
//!
//! The schema never rejects a document that launchpad accepts. It omits the checks that only
//! launchpad can perform, such as whether a file exists or whether two keys are compatible.

use serde_json::{Map, Value, json};

use super::{
    Absent, Block, CONNECTIONS, DOCUMENT, Key, Kind, SWARM_KIND, Stack, Support, all_keys,
};
use crate::text::node::{Kind as Shape, Node};
use crate::text::scalar;
use crate::text::source::Text;

const DRAFT: &str = "https://json-schema.org/draft/2020-12/schema";
/// Matches a string that references an environment variable, whose value is not known yet.
const VARIABLE: &str = "\\$";
/// Additional YAML 1.1 spellings of true and false, which editors parse as strings.
const SWITCH_WORDS: [&str; 16] = [
    "y", "Y", "yes", "Yes", "YES", "on", "On", "ON", "n", "N", "no", "No", "NO", "off", "Off",
    "OFF",
];

/// Returns the JSON Schema for the current API version of launchpad.yaml.
pub fn json_schema() -> String {
    let mut root = block(&DOCUMENT);
    root.insert("$schema".to_owned(), DRAFT.into());
    let is_swarm = json!({"required": ["kind"], "properties": {"kind": {"const": SWARM_KIND}}});
    root.insert("if".to_owned(), is_swarm);
    root.insert("then".to_owned(), without_mke(&DOCUMENT));
    root.insert("else".to_owned(), with_mke(&DOCUMENT));
    let mut definitions = Map::new();
    for placed in all_keys() {
        if let Some(below) = placed.key.block() {
            definitions.insert(below.name.to_owned(), Value::Object(block(below)));
        }
        if let Kind::Shared(of) = placed.key.kind {
            definitions.insert(format!("{}Settings", of.name), shared(of, 0));
        }
    }
    root.insert("$defs".to_owned(), Value::Object(definitions));
    // `{:#}` pretty-prints and cannot fail.
    format!("{:#}\n", Value::Object(root))
}

fn block(block: &Block) -> Map<String, Value> {
    let mut properties = Map::new();
    for key in block.keys {
        properties.insert(key.name.to_owned(), Value::Object(property(key)));
    }
    let is_required = |key: &&Key| matches!(key.absent, Absent::Required);
    let required: Vec<&str> = block
        .keys
        .iter()
        .filter(is_required)
        .map(|key| key.name)
        .collect();
    let mut schema = Map::new();
    schema.insert("title".to_owned(), block.title.into());
    schema.insert("description".to_owned(), block.about.into());
    schema.insert("type".to_owned(), "object".into());
    schema.insert("properties".to_owned(), Value::Object(properties));
    schema.insert("additionalProperties".to_owned(), false.into());
    if !required.is_empty() {
        schema.insert("required".to_owned(), required.into());
    }
    if block.key(CONNECTIONS[0]).is_some() {
        let ways: Vec<Value> = CONNECTIONS.iter().map(|name| connection(name)).collect();
        schema.insert("oneOf".to_owned(), ways.into());
    }
    schema
}

/// Returns the constraints of `kind: swarm`: the keys that need MKE may only be empty.
fn without_mke(block: &Block) -> Value {
    let mut properties = Map::new();
    for key in block.keys {
        let constraint = match key.kind {
            _ if key.needs == Stack::Mke => json!({"type": "null"}),
            Kind::One(below) if depends_on_kind(below) => without_mke(below),
            _ => continue,
        };
        properties.insert(key.name.to_owned(), constraint);
    }
    json!({"properties": properties})
}

/// Returns the constraints of the other kinds, which require more keys.
fn with_mke(block: &Block) -> Value {
    let mut properties = Map::new();
    let mut required = Vec::new();
    for key in block.keys {
        let mut constraint = match key.kind {
            Kind::One(below) if depends_on_kind(below) => with_mke(below),
            _ => json!({}),
        };
        if matches!(key.absent, Absent::RequiredForMke) {
            required.push(key.name);
            constraint["not"] = json!({"type": "null"});
        }
        if constraint != json!({}) {
            properties.insert(key.name.to_owned(), constraint);
        }
    }
    json!({"properties": properties, "required": required})
}

fn depends_on_kind(block: &Block) -> bool {
    let mut keys = block.keys.iter();
    keys.any(|key| matches!(key.absent, Absent::RequiredForMke))
}

/// Returns the schema of the shared defaults for `block` and its direct child blocks.
fn shared(block: &Block, depth: usize) -> Value {
    let keys = block.keys.iter().filter(|key| !key.is_own);
    let properties = keys.map(|key| {
        let mut schema = property(key);
        if let (Kind::One(below), 0) = (&key.kind, depth) {
            schema.remove("examples");
            let ways = vec![shared(below, depth + 1), json!({"type": "null"})];
            schema.insert("anyOf".to_owned(), ways.into());
        }
        (key.name.to_owned(), Value::Object(schema))
    });
    let properties: Map<String, Value> = properties.collect();
    json!({"type": "object", "properties": properties, "additionalProperties": false})
}

/// Returns a schema that matches hosts with the connection block `name`. A disabled `localhost`
/// block does not match.
fn connection(name: &str) -> Value {
    let mut off: Vec<Value> = vec![false.into()];
    off.extend(SWITCH_WORDS.iter().skip(8).map(|word| Value::from(*word)));
    let given = if name == "localhost" {
        let is_off = json!({"required": ["enabled"], "properties": {"enabled": {"enum": off}}});
        json!({"type": "object", "not": is_off})
    } else {
        json!({"type": "object"})
    };
    json!({"required": [name], "properties": {name: given}})
}

fn property(key: &Key) -> Map<String, Value> {
    let is_optional = !matches!(key.absent, Absent::Required);
    let mut value = value(&key.kind, is_optional);
    if is_optional && key.may_be_empty || matches!(key.absent, Absent::RequiredForMke) {
        value = or_null(value);
    }
    let mut schema = match value {
        Value::Object(schema) => schema,
        _ => Map::new(),
    };
    schema.insert("description".to_owned(), description(key).into());
    if let Absent::Value(yaml) = key.absent {
        schema.insert("default".to_owned(), read(yaml, &key.kind));
    }
    if !key.example.is_empty() {
        let example = read(key.example, &key.kind);
        schema.insert("examples".to_owned(), vec![example].into());
    }
    if key.is_secret() {
        schema.insert("writeOnly".to_owned(), true.into());
    }
    if matches!(key.support, Support::Deprecated | Support::NoEffect) {
        schema.insert("deprecated".to_owned(), true.into());
    }
    schema
}

fn description(key: &Key) -> String {
    let mut text = strip_links(key.about);
    if let Absent::Described(phrase) = key.absent {
        text.push_str(&format!(". Default: {phrase}"));
    }
    match key.support {
        Support::Used => text,
        Support::Deprecated => format!("{text}. Deprecated"),
        Support::NoEffect => format!("Without effect: {text}"),
    }
}

/// Strips Markdown links, which only resolve inside the configuration reference.
fn strip_links(markdown: &str) -> String {
    let mut out = String::new();
    let mut rest = markdown;
    while let Some((before, after)) = rest.split_once('[') {
        let link = after.split_once("](").and_then(|(text, tail)| {
            let (_, tail) = tail.split_once(')')?;
            Some((text, tail))
        });
        let Some((text, tail)) = link else { break };
        out.push_str(before);
        out.push_str(if text == "below" {
            "the reference"
        } else {
            text
        });
        rest = tail;
    }
    out.push_str(rest);
    out.replace("**", "")
}

/// Returns a schema for strings that match `pattern` or reference a variable. Unquoted numbers and
/// booleans are also accepted.
fn matching(pattern: &str, is_optional: bool) -> Value {
    // An empty string is equivalent to an absent key.
    let empty = if is_optional { "|^$" } else { "" };
    let pattern = format!("{VARIABLE}{empty}|{pattern}");
    json!({"type": ["string", "number", "boolean"], "pattern": pattern})
}

/// Returns a schema that accepts integers of at least `least`, and strings that match `pattern`.
fn number_or(least: u32, pattern: &str) -> Value {
    let pattern = format!("{VARIABLE}|^$|{pattern}");
    json!({"anyOf": [
        {"type": "integer", "minimum": least},
        {"type": "string", "pattern": pattern},
    ]})
}

fn text() -> Value {
    json!({"type": ["string", "number", "boolean"]})
}

fn variable() -> Value {
    json!({"type": "string", "pattern": VARIABLE})
}

fn value(kind: &Kind, is_optional: bool) -> Value {
    match kind {
        Kind::Text if !is_optional => matching("^[\\s\\S]+$", false),
        Kind::Text | Kind::Secret | Kind::Path | Kind::File => text(),
        Kind::Constant(word) => json!({"const": word}),
        Kind::Fixed(words) => json!({"enum": words}),
        Kind::Word(words) => json!({"anyOf": [{"enum": words}, variable()]}),
        Kind::ClusterName => matching(
            "^[^/\\\\:*?\"<>|\\s]([^/\\\\:*?\"<>|]*[^/\\\\:*?\"<>|.\\s])?$",
            false,
        ),
        Kind::HostName => matching(
            "^(?!localhost$|[0-9.]*\\.[0-9.]*$)[0-9A-Za-z]([0-9A-Za-z._-]{0,61}[0-9A-Za-z])?$",
            is_optional,
        ),
        Kind::Address => matching(
            "^[0-9A-Za-z-]+(\\.[0-9A-Za-z-]+)*$|^[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*:[0-9A-Fa-f:.]*$",
            is_optional,
        ),
        Kind::Alias | Kind::User => matching("^[^-\\s]\\S*$", is_optional),
        Kind::LongText => matching("^[\\s\\S]{3,}$", is_optional),
        Kind::Url => matching("^\\S*://\\S*$", is_optional),
        Kind::Channel => matching("^[0-9A-Za-z][0-9A-Za-z._~+/-]*$", false),
        Kind::Version => matching("^v?[0-9]", false),
        Kind::HostPath => matching("^/|^[A-Za-z]:[\\\\/]", is_optional),
        Kind::Mode => matching("^(0o)?[0-7]{3,}$", is_optional),
        Kind::Switch => {
            json!({"anyOf": [{"type": "boolean"}, {"enum": SWITCH_WORDS}, variable()]})
        }
        Kind::Number(least, most) => {
            let number = json!({"type": "integer", "minimum": least, "maximum": most});
            json!({"anyOf": [number, variable()]})
        }
        Kind::Share => number_or(1, "^0*[1-9][0-9]*%?$"),
        Kind::Duration => number_or(0, "^([0-9]+[smh]?|([0-9]+[smh])+)$"),
        Kind::Texts => json!({"type": "array", "items": text()}),
        Kind::Packages => {
            let one = matching(
                "^[0-9A-Za-z]([0-9A-Za-z.+:~^=<>*/_-]*[0-9A-Za-z.+:~^*_])?$",
                false,
            );
            json!({"type": "array", "items": one})
        }
        Kind::Fingerprints => {
            let digits = "^\\s*([0-9A-Fa-f]\\s*){40}(([0-9A-Fa-f]\\s*){24})?$";
            let one = json!({"type": "string", "pattern": digits});
            json!({"type": "array", "items": {"anyOf": [one, variable()]}})
        }
        Kind::NodeIds => {
            let one = json!({"type": "string", "pattern": "^[0-9a-z]{25}$"});
            json!({"type": "array", "items": {"anyOf": [one, variable()]}})
        }
        Kind::Sha256 => matching("^[0-9A-Fa-f]{64}$", is_optional),
        Kind::Flags => {
            let first = json!({"type": "string", "pattern": "^\\s*$|^\\s*[\"']?-|\\$"});
            json!({"type": "array", "prefixItems": [first], "items": text()})
        }
        Kind::Free => json!({"type": "object"}),
        Kind::Variables => json!({
            "type": "object",
            "propertyNames": {"pattern": "^[^=\\s]+$"},
            "additionalProperties": {"type": ["string", "number", "boolean", "null"]},
        }),
        Kind::Labels => json!({
            "type": "object",
            "propertyNames": {"pattern": "^[A-Za-z0-9]([A-Za-z0-9._/-]*[A-Za-z0-9])?$"},
            "additionalProperties": {"type": ["string", "number", "boolean", "null"]},
        }),
        Kind::Options => {
            let several = json!({"type": "array", "items": text()});
            json!({"type": "object", "additionalProperties": {"anyOf": [text(), several]}})
        }
        Kind::Shared(block) => json!({"$ref": format!("#/$defs/{}Settings", block.name)}),
        Kind::One(below) => json!({"$ref": format!("#/$defs/{}", below.name)}),
        Kind::Many(below) => {
            let item = json!({"$ref": format!("#/$defs/{}", below.name)});
            let mut list = json!({"type": "array", "items": item});
            if below.key("role").is_some() {
                let manager = json!({"anyOf": [{"const": "manager"}, variable()]});
                list["contains"] = json!({"required": ["role"], "properties": {"role": manager}});
            }
            list
        }
    }
}

/// Extends a schema to also accept null.
fn or_null(mut value: Value) -> Value {
    let nothing = json!({"type": "null"});
    if let Some(ways) = value.get_mut("anyOf").and_then(Value::as_array_mut) {
        ways.push(nothing);
        return value;
    }
    match value.get("type").cloned() {
        Some(Value::Array(mut types)) => {
            types.push("null".into());
            value["type"] = types.into();
            value
        }
        Some(one) => {
            value["type"] = vec![one, "null".into()].into();
            value
        }
        None => json!({"anyOf": [value, nothing]}),
    }
}

/// Converts a default or example from YAML to JSON, according to the type of its key.
pub(super) fn read(yaml: &str, kind: &Kind) -> Value {
    let text = Text::new(String::new(), yaml.to_owned());
    let parsed = crate::parsing::parse::parse(&text, crate::parsing::parse::Duplicates::Refused);
    // The fallback is never used: a test parses every default and example.
    parsed.map_or(Value::Null, |parsed| converted(&parsed.root, kind))
}

fn converted(node: &Node, kind: &Kind) -> Value {
    match (&node.kind, kind) {
        (Shape::Scalar(found), Kind::Switch | Kind::Number(..) | Kind::Free | Kind::Options) => {
            scalar::json(found)
        }
        (Shape::Scalar(found), _) => found.text.clone().into(),
        (Shape::List(items), kind) => items.iter().map(|item| converted(item, kind)).collect(),
        (Shape::Map(entries), kind) => {
            let each = entries.iter().map(|entry| {
                let kind = match kind {
                    Kind::One(below) | Kind::Many(below) | Kind::Shared(below) => {
                        below.key(&entry.key).map_or(kind, |key| &key.kind)
                    }
                    _ => kind,
                };
                (entry.key.clone(), converted(&entry.value, kind))
            });
            Value::Object(each.collect())
        }
    }
}
