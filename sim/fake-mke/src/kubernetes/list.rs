//! List requests: query parameters, selectors and pagination.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use serde_json::{Value, json};

use super::status::Failure;
use crate::http::Answer;

/// The query parameters of a URL.
#[derive(Debug, Default)]
pub(super) struct Query(BTreeMap<String, String>);

impl Query {
    pub(super) fn parse(text: Option<&str>) -> Self {
        let pairs = text.unwrap_or_default().split('&');
        let pairs = pairs.filter_map(|pair| pair.split_once('='));
        Self(
            pairs
                .map(|(name, value)| (decode(name), decode(value)))
                .collect(),
        )
    }

    /// Returns a parameter that is not empty.
    pub(super) fn value(&self, name: &str) -> Option<&str> {
        self.0
            .get(name)
            .map(String::as_str)
            .filter(|value| !value.is_empty())
    }

    fn limit(&self) -> Result<usize, Failure> {
        let Some(text) = self.value("limit") else {
            return Ok(0);
        };
        text.parse().map_err(|_error| {
            Failure::bad_request(format!(
                "strconv.ParseInt: parsing \"{text}\": invalid syntax"
            ))
        })
    }

    /// Returns the last key of the previous page, from the `continue` token.
    pub(super) fn start(&self) -> Result<Option<String>, Failure> {
        let Some(token) = self.value("continue") else {
            return Ok(None);
        };
        let bytes = BASE64_URL_SAFE_NO_PAD.decode(token).unwrap_or_default();
        let token: Value = serde_json::from_slice(&bytes).unwrap_or_default();
        match token["start"].as_str() {
            Some(start) => Ok(Some(start.to_owned())),
            None => Err(Failure::bad_request("continue key is not valid")),
        }
    }
}

/// Decodes URL-encoded text.
fn decode(text: &str) -> String {
    let mut bytes = Vec::new();
    let mut rest = text.as_bytes();
    while let Some((first, after)) = rest.split_first() {
        let digits = after.get(..2).and_then(|two| std::str::from_utf8(two).ok());
        let escaped = digits.and_then(|two| u8::from_str_radix(two, 16).ok());
        match (first, escaped) {
            (b'%', Some(byte)) => {
                bytes.push(byte);
                rest = &after[2..];
            }
            (b'+', _) => {
                bytes.push(b' ');
                rest = after;
            }
            _ => {
                bytes.push(*first);
                rest = after;
            }
        }
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// An object that a list may include.
pub(super) struct Item<'a> {
    /// The sort key, which pagination uses.
    pub(super) key: String,
    /// The values for field selectors.
    pub(super) fields: Vec<(&'static str, String)>,
    pub(super) labels: BTreeMap<String, String>,
    /// Builds the JSON object. Only called for the items of the requested page.
    pub(super) document: Box<dyn FnOnce() -> Value + 'a>,
}

/// The resource type of a list.
pub(super) struct Kind<'a> {
    pub(super) name: &'a str,
    pub(super) version: &'a str,
    /// The supported field selectors.
    pub(super) fields: &'a [&'a str],
}

/// Responds with the items that match the query. Each page reflects the current state, whereas the real
/// server keeps the snapshot of the first page for five minutes.
pub(super) fn answer<'a>(
    kind: &Kind<'_>,
    revision: u64,
    items: impl Iterator<Item = Item<'a>>,
    query: &Query,
) -> Result<Answer, Failure> {
    if query.value("watch").is_some() {
        return Err(Failure::not_simulated("watches"));
    }
    let fields = requirements(query.value("fieldSelector"))?;
    if let Some(unknown) = fields.iter().find(|one| !kind.fields.contains(&one.name)) {
        let message = format!("field label not supported: {}", unknown.name);
        return Err(Failure::bad_request(message));
    }
    let labels = requirements(query.value("labelSelector"))?;
    let (limit, start) = (query.limit()?, query.start()?);
    let mut left = items.filter(|item| {
        let field = |name: &str| item.fields.iter().find(|(own, _)| *own == name);
        let is_after = start.as_ref().is_none_or(|start| item.key > *start);
        let has_fields = fields.iter().all(|one| {
            one.fits(
                field(one.name)
                    .map(|(_, value)| value.as_str())
                    .unwrap_or_default(),
            )
        });
        let has_labels = labels.iter().all(|one| match item.labels.get(one.name) {
            Some(value) => one.fits(value),
            None => !one.is_equal,
        });
        is_after && has_fields && has_labels
    });
    let mut metadata = json!({ "resourceVersion": revision.to_string() });
    let chosen = Vec::from_iter(
        left.by_ref()
            .take(if limit > 0 { limit } else { usize::MAX }),
    );
    if left.next().is_some() {
        let last = chosen.last().map(|item| item.key.as_str());
        let token = json!({ "v": "meta.k8s.io/v1", "rv": revision, "start": last }).to_string();
        metadata["continue"] = json!(BASE64_URL_SAFE_NO_PAD.encode(token));
        // With a selector, the real server does not know how many items remain.
        if fields.is_empty() && labels.is_empty() {
            metadata["remainingItemCount"] = json!(1 + left.count());
        }
    }
    let documents = chosen
        .into_iter()
        .map(|item| without_kind((item.document)()));
    let list = json!({
        "kind": format!("{}List", kind.name), "apiVersion": kind.version, "metadata": metadata,
        "items": documents.collect::<Vec<_>>(),
    });
    Ok(Answer::json(200, &list))
}

/// Removes `kind` and `apiVersion`, which list items omit.
fn without_kind(mut document: Value) -> Value {
    if let Some(fields) = document.as_object_mut() {
        fields.remove("kind");
        fields.remove("apiVersion");
    }
    document
}

/// A part of a selector, like `spec.nodeName=w1`, `app in (a,b)`, `app` or `!app`.
struct Requirement<'a> {
    name: &'a str,
    /// Empty if any value matches.
    values: Vec<&'a str>,
    is_equal: bool,
}

impl Requirement<'_> {
    fn fits(&self, value: &str) -> bool {
        (self.values.is_empty() || self.values.contains(&value)) == self.is_equal
    }
}

fn requirements(selector: Option<&str>) -> Result<Vec<Requirement<'_>>, Failure> {
    let selector = selector.unwrap_or_default();
    let set = selector.strip_suffix(')');
    if let Some((name, values)) = set.and_then(|set| set.split_once(" in (")) {
        return Ok(vec![Requirement {
            name,
            values: values.split(',').collect(),
            is_equal: true,
        }]);
    }
    let parts = selector.split(',').map(str::trim);
    let requirement = |part| {
        let (name, value, is_equal) = match str::split_once(part, "!=") {
            Some((name, value)) => (name, Some(value), false),
            None => match part.split_once('=') {
                Some((name, value)) => (name, value.strip_prefix('=').or(Some(value)), true),
                None if !part.contains([' ', '!', '(', ')']) => (part, None, true),
                None if part.starts_with('!') => (&part[1..], None, false),
                None => return Err(Failure::not_simulated(&format!("the selector `{part}`"))),
            },
        };
        Ok(Requirement {
            name: name.trim(),
            values: Vec::from_iter(value.map(str::trim)),
            is_equal,
        })
    };
    let parts = parts.filter(|part| !part.is_empty());
    parts.map(requirement).collect()
}
