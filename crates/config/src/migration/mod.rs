//! Migrates documents from any released API version to the current one.
//!
//! [`FORMS`] lists the old API versions. Each has a module that migrates it to the next version. A
//! step modifies the tree through a [`Draft`], which records each change as a typed edit with its
//! source span. Unchanged values keep their spans, so errors point at the line that the user wrote
//! even after many steps, and [`rewrite`] can preserve all unchanged text.
//!
//! Changes that affect the meaning of a document are reported as warnings when it is loaded.

pub(crate) mod api;
mod bare;
mod document;
mod draft;
mod edit;
mod flag;
mod mke_v1_1;
mod mke_v1_2;
mod mke_v1_3;
mod mke_v1_4;
mod mke_v1_5;
mod notes;
pub(crate) mod read;
mod rewrite;
mod v1;
mod v1beta1;
mod v1beta2;
mod v1beta3;

use crate::text::CURRENT;
use crate::text::node::Node;

pub use document::Migrated;
pub(crate) use document::migrate_text;
use draft::{Draft, Outcome};
pub use notes::Note;
pub(crate) use notes::{Paths, warnings};

/// An old API version of the document format.
pub(crate) struct Form {
    /// The `apiVersion`. Empty for Launchpad 0.5.0, which had none.
    pub(crate) name: &'static str,
    /// The releases in which this was the current API version.
    pub(crate) releases: &'static str,
    /// Whether unknown keys were ignored (before 1.1.0-rc2).
    pub(crate) ignores_unknown: bool,
    /// Whether environment variables were expanded (since 1.1).
    pub(crate) has_variables: bool,
    /// The default engine version.
    engine: &'static str,
    /// Migrates a document to the next API version.
    step: fn(&mut Draft),
}

/// All old API versions, oldest first.
pub(crate) const FORMS: &[Form] = &[
    Form {
        name: "",
        releases: "0.5",
        ignores_unknown: true,
        has_variables: false,
        engine: "19.03.8",
        step: bare::step,
    },
    Form {
        name: "launchpad.mirantis.com/v1beta1",
        releases: "0.6 to 0.11",
        ignores_unknown: true,
        has_variables: false,
        engine: "19.03.8",
        step: v1beta1::step,
    },
    Form {
        name: "launchpad.mirantis.com/v1beta2",
        releases: "0.12",
        ignores_unknown: true,
        has_variables: false,
        engine: "19.03.8",
        step: v1beta2::step,
    },
    Form {
        name: "launchpad.mirantis.com/v1beta3",
        releases: "0.13 and 0.14",
        ignores_unknown: true,
        has_variables: false,
        engine: "19.03.12",
        step: v1beta3::step,
    },
    Form {
        name: "launchpad.mirantis.com/v1",
        releases: "1.0",
        ignores_unknown: true,
        has_variables: false,
        engine: "19.03.12",
        step: v1::step,
    },
    Form {
        name: "launchpad.mirantis.com/v1.1",
        releases: "1.1.0-rc1 to rc4",
        ignores_unknown: true,
        has_variables: true,
        engine: "19.03.12",
        step: v1::rename_products,
    },
    Form {
        name: "launchpad.mirantis.com/mke/v1.1",
        releases: "1.1",
        ignores_unknown: false,
        has_variables: true,
        engine: "19.03.12",
        step: mke_v1_1::step,
    },
    Form {
        name: "launchpad.mirantis.com/mke/v1.2",
        releases: "1.2.0-beta3 to beta6",
        ignores_unknown: false,
        has_variables: true,
        engine: "20.10.0",
        step: mke_v1_2::step,
    },
    Form {
        name: "launchpad.mirantis.com/mke/v1.3",
        releases: "1.2",
        ignores_unknown: false,
        has_variables: true,
        engine: "20.10.0",
        step: mke_v1_3::step,
    },
    Form {
        name: "launchpad.mirantis.com/mke/v1.4",
        releases: "1.3.0 to 1.5.7",
        ignores_unknown: false,
        has_variables: true,
        engine: "20.10.0 or 20.10.13",
        step: mke_v1_4::step,
    },
    Form {
        name: "launchpad.mirantis.com/mke/v1.5",
        releases: "1.5.8 to 1.5.15",
        ignores_unknown: false,
        has_variables: true,
        engine: "20.10.13",
        step: mke_v1_5::step,
    },
];

/// The purpose of a migration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// Loading the document. Variables are already expanded, and any remaining `$` is literal.
    Load,
    /// Printing the document. Variable expressions are unexpanded and must keep their meaning.
    Rewrite,
}

/// Looks up an old API version. Returns `None` for the current version and for unknown versions.
pub(crate) fn form(api_version: &str) -> Option<&'static Form> {
    let is_it = |form: &&Form| form.name == api_version;
    FORMS
        .iter()
        .filter(|form| !form.name.is_empty())
        .find(is_it)
}

/// Returns the 0.5.0 format if a document without `apiVersion` matches it.
pub(crate) fn bare_form(root: &Node) -> Option<&'static Form> {
    let has = |key: &str| root.field(key).is_some();
    let is_bare = has("hosts") && !has("apiVersion") && !has("spec") && !has("kind");
    FORMS.first().filter(|_| is_bare)
}

/// Migrates a tree to the current API version and returns the changes.
pub(crate) fn migrate(root: &mut Node, form: &'static Form, purpose: Purpose) -> Outcome {
    let first = FORMS.iter().position(|one| std::ptr::eq(one, form));
    let mut draft = Draft::new(std::mem::replace(root, Node::nothing()), form, purpose);
    for step in FORMS.iter().skip(first.unwrap_or(0)) {
        (step.step)(&mut draft);
    }
    let (migrated, outcome) = draft.finish();
    *root = migrated;
    outcome
}
