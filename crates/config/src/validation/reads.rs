//! Defines the configuration sections that each command uses. Errors in other sections are not
//! fatal.

use crate::diagnostics::code::Code;
use crate::diagnostics::problem::Problem;
use crate::text::node::{self, Node, Step};
use crate::text::source::Span;

/// The configuration sections that a command uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reads {
    /// All sections: `apply` and `plan`.
    Everything,
    /// All sections but the `files` of hosts: `roll` and `recover`.
    WithoutFiles,
    /// Everything except secret values: `describe config`, which redacts secrets.
    Shown,
    /// The hosts and their connection settings: `exec`, `upload`, `download`, `check`.
    Hosts,
    /// The hosts and the MKE endpoint: `describe`.
    Cluster,
    /// The hosts, the MKE endpoint and `spec.backup`: `backup`.
    Backups,
    /// The hosts, the MKE endpoint and the MKE credentials: `client-config`.
    Login,
    /// The hosts and the MCR, MKE and MSR releases to install: `bundle`.
    Supplies,
    /// The hosts and the settings that control the scope of the removal: `reset`.
    Removal,
}

/// Host settings that are used only during installation.
const HOST_INSTALL: &[&str] = &[
    "environment",
    "imageDir",
    "mcrConfig",
    "mcrupgradeskip",
    "privateInterface",
    "swarmAddress",
];

impl Reads {
    /// Returns whether a problem is in a section that the command uses. `root` is the document
    /// tree, and `secrets` holds the spans of its secrets.
    pub(crate) fn has(self, problem: &Problem, root: &Node, secrets: &[Span]) -> bool {
        match self {
            Self::Everything => return true,
            Self::Shown => {
                let span = problem.span.unwrap_or_default();
                let holds = |secret: &Span| secret.start <= span.start && span.end <= secret.end;
                return problem.code != Code::VariableNotSet || !secrets.iter().any(holds);
            }
            Self::WithoutFiles
            | Self::Hosts
            | Self::Cluster
            | Self::Backups
            | Self::Login
            | Self::Supplies
            | Self::Removal => {}
        }
        let of_place = || problem.span.and_then(|span| node::path_at(root, span));
        let Some(path) = problem.path.clone().or_else(of_place) else {
            return true;
        };
        let steps = node::steps(&path);
        let keys = steps.iter().filter_map(|step| match step {
            Step::Key(key) => Some(key.as_str()),
            Step::Index(_) => None,
        });
        match keys.collect::<Vec<_>>().as_slice() {
            ["spec", "hosts", "files", ..] | ["spec", "hostDefaults", _, "files", ..] => false,
            _ if self == Self::WithoutFiles => true,
            ["spec", "hosts", rest @ ..] | ["spec", "hostDefaults", _, rest @ ..] => {
                self.has_of_host(problem.code, rest)
            }
            ["spec", block, rest @ ..] => self.has_of_product(problem.code, block, rest),
            _ => true,
        }
    }

    fn has_of_host(self, code: Code, keys: &[&str]) -> bool {
        match (code, keys) {
            (Code::NoManager, _) => matches!(self, Self::Login | Self::Removal),
            (Code::MsrWithoutSpec, _) => false,
            // An unknown key may be a misspelling of `hooks`, which `reset` uses. A missing
            // connection or role is reported separately.
            (Code::UnknownKey | Code::OlderKey, [_]) => self == Self::Removal,
            (_, ["hooks", "apply" | "maintenance", ..]) => false,
            (_, ["hooks", ..]) => self == Self::Removal,
            (_, [key, ..]) => !HOST_INSTALL.contains(key),
            (_, []) => true,
        }
    }

    fn has_of_product(self, code: Code, block: &str, keys: &[&str]) -> bool {
        let is_unknown = matches!(code, Code::UnknownKey | Code::OlderKey);
        match (self, block, keys) {
            // The key may be a misspelling of `mcr.prune`.
            (Self::Removal, "mcr", keys) => {
                is_unknown || code == Code::WrongType && matches!(keys, [] | ["prune"])
            }
            // The key may be a misspelling of `cluster.protect`.
            (Self::Removal, "cluster", keys) => keys != ["prune"],
            // `protect` in another block is misplaced, and the user relies on it.
            (Self::Removal, "mke", ["imageRepo"]) | (Self::Removal, _, [.., "protect"]) => true,
            (Self::Removal, "mke" | "msr", _) => false,
            (Self::Removal, ..) => is_unknown,
            (Self::Backups, "backup", _) => true,
            // The key may be a misspelt or misplaced `spec.backup`.
            (Self::Backups, _, [] | ["backup"]) if is_unknown => true,
            (Self::Supplies, "mcr", _) => true,
            (Self::Supplies, "mke" | "msr", [key]) => ["version", "imageRepo"].contains(key),
            (Self::Cluster | Self::Backups | Self::Login, "mke", ["installFlags"])
                if code == Code::ControllerPort =>
            {
                true
            }
            (Self::Login, "mke", ["installFlags"]) => {
                !matches!(code, Code::Network | Code::BrokenProvider)
            }
            (Self::Login, "mke", []) => code != Code::Certificates,
            (Self::Login, "mke", [key]) => [
                "adminUsername",
                "adminPassword",
                "imageRepo",
                "caCertPath",
                "caCertData",
            ]
            .contains(key),
            _ => false,
        }
    }
}
