//! Merges a cluster's entries into an existing kubeconfig, and preserves everything else.

use config::yaml::{Kind, Node};
use secrecy::SecretString;

use crate::client_bundle::kubeconfig::ownership::{self, Owner};
use crate::client_bundle::kubeconfig::{Access, KubeconfigError, edit, tree};

/// The top-level lists of named entries in a kubeconfig.
const LISTS: [&str; 3] = ["clusters", "contexts", "users"];

/// The effect of a merge on `current-context`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CurrentContext {
    /// No context was selected; the merge selected this cluster's context.
    Set,
    /// This cluster's context was already selected.
    Already,
    /// Another context remains selected.
    Kept(String),
}

pub struct Merged {
    pub text: SecretString,
    pub current: CurrentContext,
    /// Whether the original must be kept: an unmarked entry was replaced, or the file had to be
    /// regenerated, which preserves values and order but not comments.
    pub needs_copy: bool,
}

impl std::fmt::Debug for Merged {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Merged")
            .field("current", &self.current)
            .field("needs_copy", &self.needs_copy)
            .finish_non_exhaustive()
    }
}

/// Merges `access` into a kubeconfig. Replaces the entries of an earlier merge, sets the current
/// context if it is unset, and preserves everything else, including comments.
///
/// `elsewhere` is the current context of the other files that `kubectl` reads.
///
/// # Errors
///
/// Fails if the text is not a kubeconfig, or has an entry of the same name that launchpad did not
/// create for this cluster.
pub fn merge(
    existing: &str,
    access: &Access,
    elsewhere: Option<CurrentContext>,
) -> Result<Merged, KubeconfigError> {
    let (existing, ending) = &with_line_feeds(existing);
    let parsed = tree::parse(existing)?;
    let root = match &parsed {
        Some(root) => root.clone(),
        None => Node::map([
            ("apiVersion", Node::word("v1")),
            ("kind", Node::word("Config")),
        ]),
    };
    check_tree(existing, &root)?;
    let replaced = ownership::replaced(&root, access);
    if let Some((kind, entry, _)) = replaced.iter().find(|one| one.2 == Owner::Foreign) {
        let what = format!(
            "a {kind} named `{}` already exists, and launchpad did not create it for this cluster: \
             rename or delete it, or merge into another file with `--merge=PATH`",
            tree::shown(entry.text_at("name").unwrap_or_default())
        );
        return Err(KubeconfigError::at(existing, entry.start, what));
    }
    let current = match root.text_at("current-context") {
        None | Some("") => elsewhere.unwrap_or(CurrentContext::Set),
        Some(name) if name == access.name => CurrentContext::Already,
        Some(name) => CurrentContext::Kept(name.to_owned()),
    };
    let wanted = wanted(&root, access, &current);
    let edited = match parsed {
        Some(_) => edit::splice(existing, &root, &wanted),
        // A file without a document may still contain comments.
        None => Some(
            format!("{}\n{}", existing.trim_end(), tree::document(&wanted))
                .trim_start()
                .to_owned(),
        ),
    };
    let is_as_wanted = |text: &String| matches!(tree::parse(text), Ok(Some(found)) if found.has_same_value(&wanted));
    let edited = edited.filter(is_as_wanted);
    Ok(Merged {
        needs_copy: edited.is_none() || replaced.iter().any(|one| one.2 == Owner::Presumed),
        text: edited
            .unwrap_or_else(|| tree::document(&wanted))
            .replace('\n', ending)
            .into(),
        current,
    })
}

/// Checks that `text` is a kubeconfig that [`merge()`] supports. The error includes the position.
pub fn check(text: &str) -> Result<(), KubeconfigError> {
    let (text, _) = &with_line_feeds(text);
    match tree::parse(text)? {
        Some(root) => check_tree(text, &root),
        None => Ok(()),
    }
}

/// Converts all line endings to LF. Also returns the ending of the first line.
fn with_line_feeds(text: &str) -> (String, &'static str) {
    let rest = text.trim_start_matches(|char| !matches!(char, '\r' | '\n'));
    let ending = ["\r\n", "\r"].into_iter().find(|one| rest.starts_with(one));
    (
        text.replace("\r\n", "\n").replace('\r', "\n"),
        ending.unwrap_or("\n"),
    )
}

/// Checks that a parsed document has the structure of a kubeconfig.
pub(super) fn check_tree(text: &str, root: &Node) -> Result<(), KubeconfigError> {
    let wrong = |node: &Node, what: String| Err(KubeconfigError::at(text, node.start, what));
    let no_kubeconfig = |node| wrong(node, "this is not a kubeconfig".to_owned());
    if !matches!(root.kind, Kind::Map(_)) {
        return no_kubeconfig(root);
    }
    for (key, wanted) in [("kind", "Config"), ("apiVersion", "v1")] {
        match root.at(key) {
            Some(value) if !value.is_null() && value.as_text() != Some(wanted) => {
                return wrong(
                    value,
                    format!("this is not a kubeconfig: unexpected `{key}`"),
                );
            }
            Some(_) | None => {}
        }
    }
    let is_empty = matches!(&root.kind, Kind::Map(entries) if entries.is_empty());
    let has_known_key = ["kind", "apiVersion", "current-context"]
        .iter()
        .any(|key| root.at(key).is_some());
    if !is_empty && !has_known_key && LISTS.iter().all(|list| root.at(list).is_none()) {
        return no_kubeconfig(root);
    }
    for list in LISTS {
        let Some(value) = root.at(list).filter(|value| !value.is_null()) else {
            continue;
        };
        let Kind::List(entries) = &value.kind else {
            return wrong(value, format!("`{list}` is not a list"));
        };
        for entry in entries {
            if entry.text_at("name").is_none() {
                return wrong(entry, format!("this entry of `{list}` has no name"));
            }
        }
    }
    Ok(())
}

/// Finds an entry of a top-level list by name.
pub(super) fn named<'n>(root: &'n Node, list: &str, name: &str) -> Option<&'n Node> {
    entries(root, list)
        .iter()
        .find(|entry| entry.text_at("name") == Some(name))
}

pub(super) fn entries<'n>(root: &'n Node, list: &str) -> &'n [Node] {
    match root.at(list).map(|value| &value.kind) {
        Some(Kind::List(entries)) => entries,
        Some(Kind::Scalar { .. } | Kind::Map(_)) | None => &[],
    }
}

/// Returns the merged tree.
fn wanted(root: &Node, access: &Access, current: &CurrentContext) -> Node {
    let mut wanted = root.clone();
    let old = |list, key| named(root, list, &access.name)?.at(key);
    put(
        &mut wanted,
        "clusters",
        access.cluster_entry(old("clusters", "cluster")),
    );
    put(
        &mut wanted,
        "contexts",
        access.context_entry(old("contexts", "context")),
    );
    put(&mut wanted, "users", access.user_entry());
    if *current == CurrentContext::Set {
        wanted.set("current-context", Node::text(&access.name));
    }
    wanted
}

/// Replaces the list entry of the same name, or appends `entry` if there is none.
fn put(root: &mut Node, list: &str, entry: Node) {
    let name = entry.text_at("name").map(str::to_owned);
    let mut all = entries(root, list).to_vec();
    match all
        .iter_mut()
        .find(|old| old.text_at("name") == name.as_deref())
    {
        Some(old) if old.has_same_value(&entry) => {}
        Some(old) => *old = entry,
        None => all.push(entry),
    }
    let (start, end) = root.at(list).map_or((0, 0), |old| (old.start, old.end));
    let kind = Kind::List(all);
    root.set(list, Node { start, end, kind });
}
