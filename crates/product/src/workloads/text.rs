//! Phrases and lists that several messages share.

use config::Stack;

/// Maximum number of workloads that a message names.
pub(crate) const MAX_NAMED: usize = 10;

/// Maximum number of items in a line of progress.
const MAX_SUMMARISED: usize = 3;

pub(crate) const AWAIT_DELAY: &str = "wait until the restart delay has passed, then run again";

pub(crate) const MAKE_ROOM: &str = "add a node, or relax their constraints";

/// Returns the hint for workloads that have not returned.
pub(crate) fn diagnose(stack: Stack) -> String {
    let pods = if stack.has(Stack::Mke) {
        " or `kubectl get pods -A -o wide`"
    } else {
        ""
    };
    format!(
        "see `docker service ps --no-trunc NAME`{pods}; `--drain-timeout` gives workloads more time"
    )
}

/// Joins the first [`MAX_NAMED`] items, and counts the others.
pub(crate) fn list(items: impl ExactSizeIterator<Item = impl ToString>, separator: &str) -> String {
    join(items, separator, MAX_NAMED)
}

/// Like [`list`], for a line of progress.
pub(crate) fn summarise(items: &[impl std::fmt::Display]) -> String {
    join(items.iter(), "; ", MAX_SUMMARISED)
}

fn join(
    items: impl ExactSizeIterator<Item = impl ToString>,
    separator: &str,
    most: usize,
) -> String {
    let more = items.len().saturating_sub(most);
    let mut texts = Vec::from_iter(items.take(most).map(|item| item.to_string()));
    texts.extend((more > 0).then(|| format!("and {more} more")));
    texts.join(separator)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn truncates_a_long_list_of_workloads() {
        let left = ["a runs", "b runs", "c runs", "d runs", "e runs"].map(str::to_owned);

        assert_eq!(summarise(&left[..1]), "a runs");
        assert_eq!(summarise(&left), "a runs; b runs; c runs; and 2 more");
    }
}
