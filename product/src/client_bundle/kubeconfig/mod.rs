//! Parses the kubeconfig of a client bundle, and merges it into another kubeconfig without I/O.
//!
//! MKE names every entry in `kube.yml` after a manager's address and the user
//! (`ucp_10.0.0.1:6443_admin`). This module renames the context and cluster entries to `<cluster>`,
//! and the user entry to `<user>@<cluster>`. Types that hold a private key never print it.
//!
//! `tree` parses and writes the YAML, `merge` computes the merged tree, and `edit` applies the
//! differences to the original text.

mod edit;
mod merge;
mod tree;

use std::fmt;

use secrecy::SecretString;

pub use merge::{CurrentContext, Merged, check, merge};
use tree::{Kind, Node};

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("line {line}, column {column}: {what}")]
pub struct KubeconfigError {
    /// The 1-based line number.
    pub line: usize,
    /// The 1-based column number.
    pub column: usize,
    pub what: String,
}

impl KubeconfigError {
    fn at(text: &str, place: usize, what: impl Into<String>) -> Self {
        let before = text.get(..place).unwrap_or(text);
        let start = before.rfind('\n').map_or(0, |end| end + 1);
        Self {
            line: before.matches('\n').count() + 1,
            column: before[start..].chars().count() + 1,
            what: what.into(),
        }
    }
}

/// The kubeconfig entries for one cluster: its server, user and context.
pub struct Access {
    /// The name of both the context and the cluster entry.
    pub name: String,
    /// The name of the user entry.
    pub user: String,
    /// The address of the Kubernetes API.
    pub server: String,
    cluster: Node,
    credentials: Node,
}

impl fmt::Debug for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Access({} at {})", self.user, self.server)
    }
}

impl Access {
    /// Extracts the current context from the `kube.yml` of a client bundle.
    ///
    /// # Errors
    ///
    /// Fails if the text is not a kubeconfig, or its current context refers to missing entries.
    pub fn parse(kube_yml: &str, cluster: &str, user: &str) -> Result<Self, KubeconfigError> {
        let wrong = |place: usize, what: String| KubeconfigError::at(kube_yml, place, what);
        let Some(root) = tree::parse(kube_yml)? else {
            return Err(wrong(0, "the file is empty".to_owned()));
        };
        merge::check_tree(kube_yml, &root)?;
        let Some(current) = root.text_at("current-context") else {
            return Err(wrong(0, "`current-context` is missing".to_owned()));
        };
        let part = |list: &str, name: &str, key: &str| {
            let found = merge::named(&root, list, name).and_then(|entry| entry.at(key));
            found.cloned().ok_or_else(|| {
                let name = tree::shown(name);
                wrong(
                    root.start,
                    format!("`{list}` has no `{key}` named `{name}`"),
                )
            })
        };
        let context = part("contexts", current, "context")?;
        let of = |key: &str| {
            let missing = || wrong(context.start, format!("the context has no `{key}`"));
            context.text_at(key).ok_or_else(missing)
        };
        let entry = part("clusters", of("cluster")?, "cluster")?;
        let credentials = part("users", of("user")?, "user")?;
        let Some(server) = entry.text_at("server").map(str::to_owned) else {
            return Err(wrong(entry.start, "the cluster has no `server`".to_owned()));
        };
        Ok(Self {
            name: cluster.to_owned(),
            user: format!("{user}@{cluster}"),
            server,
            cluster: entry,
            credentials,
        })
    }

    /// Returns a standalone kubeconfig with only these entries.
    pub fn document(&self) -> SecretString {
        let root = Node::map([
            ("apiVersion", Node::word("v1")),
            ("clusters", list(self.cluster_entry())),
            ("contexts", list(self.context_entry(&[]))),
            ("current-context", Node::text(&self.name)),
            ("kind", Node::word("Config")),
            ("preferences", Node::map([])),
            ("users", list(self.user_entry())),
        ]);
        tree::document(&root).into()
    }

    fn cluster_entry(&self) -> Node {
        let name = Node::text(&self.name);
        Node::map([("cluster", self.cluster.clone()), ("name", name)])
    }

    fn user_entry(&self) -> Node {
        let name = Node::text(&self.user);
        Node::map([("name", name), ("user", self.credentials.clone())])
    }

    /// Returns the context entry, including the additional keys in `kept`.
    fn context_entry(&self, kept: &[(tree::Key, Node)]) -> Node {
        let mut context = Node::synthetic(Kind::Map(kept.to_vec()));
        context.set("cluster", Node::text(&self.name));
        context.set("user", Node::text(&self.user));
        let name = Node::text(&self.name);
        Node::map([("context", context), ("name", name)])
    }
}

fn list(entry: Node) -> Node {
    Node::synthetic(Kind::List(vec![entry]))
}

#[cfg(test)]
mod tests;
