//! YAML text: sources and positions, the document tree, scalars, variable expressions and quoting.

pub(crate) mod command_line;
pub(crate) mod documents;
pub(crate) mod expression;
pub(crate) mod host_path;
pub(crate) mod node;
pub(crate) mod scalar;
pub(crate) mod shown;
pub(crate) mod source;
pub(crate) mod yaml_out;

/// The current `apiVersion`.
pub(crate) const CURRENT: &str = "launchpad.mirantis.com/mke/v1.6";
