//! Finds the values of a document that the schema declares secret, also under a wrong key.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use super::{Block, Key, Kind, all_keys, suggest};
use crate::diagnostics::secret;
use crate::text::node::{Kind as Shape, Node};
use crate::text::source::Span;

/// The blocks with a secret key, by the key that holds them. A name, unlike a path, also identifies
/// a block that is misplaced.
static BLOCKS: LazyLock<BTreeMap<&str, &Block>> = LazyLock::new(|| {
    let blocks = all_keys().iter().filter_map(|one| match one.key.kind {
        Kind::One(block) | Kind::Many(block) | Kind::Shared(block) => Some((one.key.name, block)),
        _ => None,
    });
    blocks
        .filter(|(_, block)| block.keys.iter().any(Key::is_secret))
        .collect()
});

/// Returns the spans of the declared secrets, and of all values that look like one.
pub(crate) fn spans(root: &Node) -> Vec<Span> {
    let mut found = secret::spans(root);
    collect(root, None, &mut found);
    found
}

fn collect(node: &Node, block: Option<&Block>, found: &mut Vec<Span>) {
    match &node.kind {
        Shape::Scalar(_) => {}
        Shape::List(items) => items.iter().for_each(|item| collect(item, block, found)),
        Shape::Map(entries) => {
            for entry in entries {
                if block.is_some_and(|block| may_be_secret(block, &entry.key)) {
                    secret::hide(&entry.value, found);
                } else {
                    collect(&entry.value, BLOCKS.get(&*entry.key).copied(), found);
                }
            }
        }
    }
}

/// An unknown key may be a misspelt secret, unless it is the former name of something else.
fn may_be_secret(block: &Block, name: &str) -> bool {
    if let Some(key) = block.key(name) {
        return key.is_secret();
    }
    let mut secrets = block.keys.iter().filter(|key| key.is_secret());
    suggest::former(block, name)
        .is_none_or(|(_, hint)| secrets.any(|key| hint.contains(&format!("`{}`", key.name))))
}
