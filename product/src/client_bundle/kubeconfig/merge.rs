//! Merges a cluster's entries into an existing kubeconfig, and preserves everything else.

use secrecy::SecretString;

use crate::client_bundle::kubeconfig::tree::{Kind, Node};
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
    /// Whether the file had to be regenerated, which preserves values and order but not comments.
    pub is_rewritten: bool,
}

impl std::fmt::Debug for Merged {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Merged")
            .field("current", &self.current)
            .field("is_rewritten", &self.is_rewritten)
            .finish_non_exhaustive()
    }
}

/// Merges `access` into a kubeconfig. Replaces the entries of an earlier merge, sets the current
/// context if it is unset, and preserves everything else, including comments.
///
/// # Errors
///
/// Fails if the text is not a kubeconfig, has a context or cluster of the same name that launchpad
/// did not create, or uses YAML features that cannot be round-tripped.
pub fn merge(existing: &str, access: &Access) -> Result<Merged, KubeconfigError> {
    let Some(root) = tree::parse(existing)? else {
        use secrecy::ExposeSecret as _;
        // A file without a document may still contain comments.
        let mut text = existing.trim_end().to_owned();
        if !text.is_empty() {
            text.push('\n');
        }
        text.push_str(access.document().expose_secret());
        return Ok(Merged {
            text: text.into(),
            current: CurrentContext::Set,
            is_rewritten: false,
        });
    };
    check_tree(existing, &root)?;
    reject_foreign_entries(existing, &root, access)?;
    let current = match root.text_at("current-context") {
        None | Some("") => CurrentContext::Set,
        Some(name) if name == access.name => CurrentContext::Already,
        Some(name) => CurrentContext::Kept(name.to_owned()),
    };
    let wanted = wanted(&root, access, &current);
    let is_as_wanted = |text: &String| matches!(tree::parse(text), Ok(Some(found)) if found.has_same_value(&wanted));
    let edited = edit::splice(existing, &root, &wanted).filter(is_as_wanted);
    Ok(Merged {
        is_rewritten: edited.is_none(),
        text: edited.unwrap_or_else(|| tree::document(&wanted)).into(),
        current,
    })
}

/// Checks that `text` is a kubeconfig that [`merge()`] supports. The error includes the position.
pub fn check(text: &str) -> Result<(), KubeconfigError> {
    match tree::parse(text)? {
        Some(root) => check_tree(text, &root),
        None => Ok(()),
    }
}

/// Checks that a parsed document has the structure of a kubeconfig.
pub(super) fn check_tree(text: &str, root: &Node) -> Result<(), KubeconfigError> {
    let wrong = |node: &Node, what: String| Err(KubeconfigError::at(text, node.start, what));
    let no_kubeconfig = |node| wrong(node, "this is no kubeconfig".to_owned());
    if !matches!(root.kind, Kind::Map(_)) {
        return no_kubeconfig(root);
    }
    for (key, wanted) in [("kind", "Config"), ("apiVersion", "v1")] {
        match root.at(key) {
            Some(value) if !value.is_null() && value.as_text() != Some(wanted) => {
                return wrong(
                    value,
                    format!("this is no kubeconfig: its `{key}` is another"),
                );
            }
            Some(_) | None => {}
        }
    }
    if root.at("kind").is_none() && LISTS.iter().all(|list| root.at(list).is_none()) {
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

fn entries<'n>(root: &'n Node, list: &str) -> &'n [Node] {
    match root.at(list).map(|value| &value.kind) {
        Some(Kind::List(entries)) => entries,
        Some(Kind::Scalar { .. } | Kind::Map(_)) | None => &[],
    }
}

/// Refuses to overwrite entries that launchpad did not create. A context counts as launchpad's if
/// it refers to the cluster of the same name and to a user named `…@<cluster>`.
fn reject_foreign_entries(text: &str, root: &Node, access: &Access) -> Result<(), KubeconfigError> {
    let name = access.name.as_str();
    let suffix = format!("@{name}");
    let is_ours = |user: Option<&str>| user.is_some_and(|user| user.ends_with(&suffix));
    let context = named(root, "contexts", name);
    let cluster = named(root, "clusters", name);
    let (list, entry) = match (context, cluster) {
        (Some(entry), _) => {
            let context = entry.at("context");
            let leads_to = |key| context.and_then(|context| context.text_at(key));
            if leads_to("cluster") == Some(name) && is_ours(leads_to("user")) {
                return Ok(());
            }
            ("context", entry)
        }
        (None, Some(entry)) => {
            let mut users = entries(root, "users").iter();
            if users.any(|user| is_ours(user.text_at("name"))) {
                return Ok(());
            }
            ("cluster", entry)
        }
        (None, None) => return Ok(()),
    };
    let what = format!(
        "a {list} named `{}` exists that launchpad did not create: rename it, or merge into \
         another file with `--merge=PATH`",
        tree::shown(name)
    );
    Err(KubeconfigError::at(text, entry.start, what))
}

/// Returns the merged tree.
fn wanted(root: &Node, access: &Access, current: &CurrentContext) -> Node {
    let mut wanted = root.clone();
    put(&mut wanted, "clusters", access.cluster_entry());
    put(&mut wanted, "contexts", context(root, access));
    put(&mut wanted, "users", access.user_entry());
    if *current == CurrentContext::Set {
        wanted.set("current-context", Node::text(&access.name));
    }
    wanted
}

/// Returns the context entry, preserving a namespace that the user has set.
fn context(root: &Node, access: &Access) -> Node {
    let old = named(root, "contexts", &access.name).and_then(|entry| entry.at("context"));
    match old.map(|context| &context.kind) {
        Some(Kind::Map(kept)) => access.context_entry(kept),
        Some(Kind::Scalar { .. } | Kind::List(_)) | None => access.context_entry(&[]),
    }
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
