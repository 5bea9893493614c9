//! Tests whether a value from a host can be written to the configuration.

use serde_json::{Value as Json, json};

use super::write::tree;
use crate::decoding::decode::{Context, Value};
use crate::decoding::world::EmptyWorld;
use crate::diagnostics::problem::Problems;
use crate::migration::read::check_pasted_text;
use crate::model::engine;
use crate::model::host::{self, Host};
use crate::parsing::parse::{Duplicates, parse};
use crate::releases::channel;
use crate::text::source::Text;
use crate::text::yaml_out;
use crate::writing::mask::Section;

/// Returns whether a host with this entry is valid for `channel`, and loads with the same value.
///
/// A value that the decoder converts, such as the number in `log-opts: {max-file: 3}`, would differ
/// from the one on the host, and `apply` would replace it.
pub fn is_configurable(section: Section, key: &str, value: &Json, channel: &str) -> bool {
    let block = json!({ key: value });
    let entry = json!({"role": "worker", "localhost": {"enabled": true}, section.key(): block});
    let Some(host) = decode(&entry) else {
        return false;
    };
    match section {
        Section::McrConfig => {
            let misnamed = engine::misnamed(key, value, channel, channel::major(channel));
            misnamed.is_none() && json!(host.mcr_config) == block
        }
        Section::Environment => json!(host.environment) == block,
        Section::Labels => json!(host.labels) == block,
        Section::Hooks => false,
    }
}

fn decode(entry: &Json) -> Option<Host> {
    let text = Text::new(String::new(), yaml_out::write(&tree(entry)));
    let parsed = parse(&text, Duplicates::Refused).ok()?;
    let problems = Problems::default();
    check_pasted_text(&parsed, &text, &problems).ok()?;
    let cx = Context::new(&EmptyWorld, &problems, &[]);
    host::decode(&Value::root(&cx, &parsed.root), 0).filter(|_| !problems.has_errors())
}
