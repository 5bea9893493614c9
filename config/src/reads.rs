//! What a command reads of a configuration. An error anywhere else does not stop it.

use crate::code::Code;
use crate::node::{self, Node, Step};
use crate::problem::Problem;
use crate::source::Span;

/// What a command reads of a configuration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reads {
    /// All of it: `apply` and `plan`.
    Everything,
    /// All of it but secrets: `describe config`, which masks them.
    Shown,
    /// Which hosts there are, and how to reach them: `exec`, `upload`, `download`, `check`.
    Hosts,
    /// The hosts, and where MKE answers: `describe`.
    Cluster,
    /// The same, and who may log in to MKE: `client-config`.
    Login,
    /// The hosts, and which engine, MKE and MSR they get: `bundle`.
    Supplies,
    /// The hosts, and what decides how much of them is removed: `reset`.
    Removal,
}

/// Settings of a host that only an install reads.
const HOST_INSTALL: &[&str] = &[
    "environment",
    "imageDir",
    "mcrConfig",
    "mcrupgradeskip",
    "privateInterface",
    "swarmAddress",
];

impl Reads {
    /// Returns whether a problem is in something that is read. `root` is the tree it was found in, `secrets`
    /// are the places of secrets in it.
    pub(crate) fn has(self, problem: &Problem, root: &Node, secrets: &[Span]) -> bool {
        match self {
            Self::Everything => return true,
            Self::Shown => {
                let span = problem.span.unwrap_or_default();
                let holds = |secret: &Span| secret.start <= span.start && span.end <= secret.end;
                return problem.code != Code::VariableNotSet || !secrets.iter().any(holds);
            }
            Self::Hosts | Self::Cluster | Self::Login | Self::Supplies | Self::Removal => {}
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
            // What was meant may be a hook of a reset. A connection or role that is missing is told of
            // by itself.
            (Code::UnknownKey | Code::OlderKey, [_]) => self == Self::Removal,
            (_, ["hooks", "apply", ..]) => false,
            (_, ["hooks", ..]) => self == Self::Removal,
            (_, [key, ..]) => !HOST_INSTALL.contains(key),
            (_, []) => true,
        }
    }

    fn has_of_product(self, code: Code, block: &str, keys: &[&str]) -> bool {
        let is_unknown = matches!(code, Code::UnknownKey | Code::OlderKey);
        match (self, block, keys) {
            // What was meant may be `mcr.prune`.
            (Self::Removal, "mcr", keys) => {
                is_unknown || code == Code::WrongType && matches!(keys, [] | ["prune"])
            }
            // What was meant may be `cluster.protect`.
            (Self::Removal, "cluster", keys) => keys != ["prune"],
            (Self::Removal, "mke", ["imageRepo"]) => true,
            (Self::Removal, "mke" | "msr", _) => false,
            (Self::Removal, ..) => is_unknown,
            (Self::Supplies, "mcr", _) => true,
            (Self::Supplies, "mke" | "msr", [key]) => ["version", "imageRepo"].contains(key),
            (Self::Cluster | Self::Login, "mke", ["installFlags"])
                if code == Code::ControllerPort =>
            {
                true
            }
            (Self::Login, "mke", ["installFlags"]) => code != Code::Network,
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
