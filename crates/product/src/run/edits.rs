//! Describes the values that a step writes, for the plan. [`Mask`] decides what may be shown.

use std::collections::BTreeMap;

use config::Mask;
use phase::plan::Edit;
use serde_json::Value;

/// Returns the edits that turn one JSON object into another. Nested keys are joined with dots.
pub(crate) fn between(mask: &Mask<'_>, old: &Value, new: &Value) -> Vec<Edit> {
    let (old, new) = (leaves(old), leaves(new));
    let mut names: Vec<&String> = old.keys().chain(new.keys()).collect();
    names.sort_unstable();
    names.dedup();
    names.retain(|name| old.get(*name) != new.get(*name));
    let edit = |name: &String| match [&old, &new].map(|values| values.get(name).copied()) {
        [Some(Value::Array(old)), Some(Value::Array(new))] => of_list(mask, name, old, new),
        [old, new] => vec![of(mask, name, old.cloned(), new.cloned())],
    };
    names.into_iter().flat_map(edit).collect()
}

/// Returns the items that a list loses and gains if it keeps some in the same order, and otherwise
/// both lists.
fn of_list(mask: &Mask<'_>, name: &str, old: &[Value], new: &[Value]) -> Vec<Edit> {
    let shown = |item: &Value| match new.contains(item) {
        true => mask.configured(name, item),
        false => Mask::removed(item),
    };
    let split = |list: &[Value], other: &[Value]| {
        let (mut kept, mut own) = (Vec::new(), Vec::new());
        for (index, item) in list.iter().enumerate() {
            match other.contains(item) {
                true => kept.push(item.clone()),
                false => own.push((format!("{name}[{index}]"), shown(item))),
            }
        }
        (kept, own)
    };
    let ((before, removed), (after, added)) = (split(old, new), split(new, old));
    if before.is_empty() || before != after {
        let whole =
            |list: &[Value]| format!("[{}]", Vec::from_iter(list.iter().map(shown)).join(", "));
        let (name, from, to) = (name.to_owned(), whole(old), whole(new));
        return vec![Edit::Change { name, from, to }];
    }
    let removed = removed.into_iter().map(|(name, from)| Edit::Remove {
        name,
        from: Some(from),
    });
    let added = added.into_iter().map(|(name, to)| Edit::Add { name, to });
    removed.chain(added).collect()
}

/// Returns the edit of one value. `None` means that the value is not set.
pub(crate) fn of<V: Into<Value>>(
    mask: &Mask<'_>,
    name: &str,
    old: Option<V>,
    new: Option<V>,
) -> Edit {
    let name = name.to_owned();
    let Some(new) = new.map(Into::into) else {
        return Edit::Remove { name, from: None };
    };
    let to = mask.configured(&name, &new);
    match old.map(|old| mask.replaced(&name, &old.into(), &new)) {
        Some(from) => Edit::Change { name, from, to },
        None => Edit::Add { name, to },
    }
}

fn leaves(value: &Value) -> BTreeMap<String, &Value> {
    let mut found = BTreeMap::new();
    for (key, value) in value.as_object().into_iter().flatten() {
        let nested = leaves(value);
        if nested.is_empty() {
            found.insert(key.clone(), value);
        }
        let nested = nested.into_iter();
        found.extend(nested.map(|(name, value)| (format!("{key}.{name}"), value)));
    }
    found
}
