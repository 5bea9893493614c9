//! Defines the configuration sections that each command uses. Errors in other sections are not
//! fatal.

use crate::diagnostics::code::Code;
use crate::diagnostics::problem::Problem;
use crate::text::node::{self, Node, Step};
use crate::text::shown::nearest;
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
    /// The hosts, the MKE endpoint and `spec.data`: `describe` and `status`.
    Cluster,
    /// Like `Cluster`, with the sources of `files`, whose sizes `support-bundle` lists.
    Support,
    /// The hosts, the MKE endpoint, `spec.data` and `spec.backup`: `backup`.
    Backups,
    /// The hosts, the MKE endpoint and the MKE credentials: `client-config`.
    Login,
    /// Like `Login`, with the MKE settings: `check settings`.
    Settings,
    /// The hosts and the MCR, MKE and MSR releases to install: `bundle`.
    Supplies,
    /// The hosts and the settings that control the scope of the removal: `reset`.
    Removal,
}

/// Host settings that are used only during installation.
const HOST_INSTALL: &[&str] = &["environment", "imageDir", "mcrConfig", "mcrupgradeskip"];

/// Host settings that select the address of the node.
const HOST_ADDRESS: &[&str] = &["privateInterface", "swarmAddress"];

impl Reads {
    /// Returns whether the command needs the content of the sources of `files`.
    pub(crate) fn has_sources(self) -> bool {
        matches!(self, Self::Everything | Self::Shown | Self::Support)
    }

    /// Returns whether a problem is in a section that the command uses. `root` is the document
    /// tree, and `secrets` holds the spans of its secrets.
    pub(crate) fn has(self, problem: &Problem, root: &Node, secrets: &[Span]) -> bool {
        match self {
            Self::Everything => return true,
            Self::Shown if problem.code == Code::UnlikelyMode => return false,
            Self::Shown => {
                let span = problem.span.unwrap_or_default();
                let holds = |secret: &Span| secret.start <= span.start && span.end <= secret.end;
                return problem.code != Code::VariableNotSet || !secrets.iter().any(holds);
            }
            Self::WithoutFiles
            | Self::Hosts
            | Self::Cluster
            | Self::Support
            | Self::Backups
            | Self::Settings
            | Self::Login
            | Self::Supplies
            | Self::Removal => {}
        }
        let paths = paths(problem, root);
        let code = problem.code;
        paths.is_empty() || paths.iter().any(|path| self.has_path(code, path, root))
    }

    fn has_path(self, code: Code, path: &[Step], root: &Node) -> bool {
        let value = |depth| path.iter().take(depth).try_fold(root, Node::step);
        let keys = path.iter().filter_map(|step| match step {
            Step::Key(key) => Some(key.as_str()),
            Step::Index(_) => None,
        });
        match keys.collect::<Vec<_>>().as_slice() {
            ["spec", "hosts", "files", ..] | ["spec", "hostDefaults", _, "files", ..] => false,
            _ if self == Self::WithoutFiles => true,
            ["spec", "mke", key, ..]
                if self == Self::Settings
                    && nearest(key, &["configData", "configFile"]).is_some() =>
            {
                true
            }
            _ if self == Self::Settings => Self::Login.has_path(code, path, root),
            ["spec", "hosts", rest @ ..] | ["spec", "hostDefaults", _, rest @ ..] => {
                self.has_of_host(code, rest, value(3))
            }
            ["spec", "mke", "installFlags"] => self.has_install_flag(code, value(path.len())),
            ["spec", block, rest @ ..] => self.has_of_product(code, block, rest),
            _ => true,
        }
    }

    fn has_of_host(self, code: Code, keys: &[&str], host: Option<&Node>) -> bool {
        match (code, keys) {
            (Code::NoManager, _) => matches!(self, Self::Login | Self::Removal),
            (Code::MsrWithoutSpec, _) => false,
            // A backup of the swarm records the address of its manager.
            (_, [key, ..]) if self == Self::Backups && nearest(key, HOST_ADDRESS).is_some() => {
                let role = host.and_then(|host| node::value(host, "role")?.scalar());
                role.is_some_and(|role| role.text == "manager")
            }
            // An unknown key may be a misspelling of `hooks`, which `reset` uses. A missing
            // connection or role is reported separately.
            (Code::UnknownKey | Code::OlderKey, [_]) => self == Self::Removal,
            (_, ["hooks", "apply" | "maintenance", ..]) => false,
            (_, ["hooks", ..]) => self == Self::Removal,
            // Hooks get these variables, as in `rm -rf "$DATA"/*`.
            (_, ["environment", ..]) if self == Self::Removal => {
                host.is_some_and(|host| node::value(host, "hooks.reset").is_some())
            }

            (_, [key, ..]) => !HOST_INSTALL.contains(key) && !HOST_ADDRESS.contains(key),
            (_, []) => true,
        }
    }

    /// Returns whether an error in `value`, which is MKE's `installFlags` or one of its items, may
    /// affect a flag that the command uses.
    fn has_install_flag(self, code: Code, value: Option<&Node>) -> bool {
        let flag = match self {
            _ if matches!(code, Code::Network | Code::BrokenProvider) => return false,
            Self::Hosts => return false,
            Self::Everything | Self::WithoutFiles | Self::Shown | Self::Login | Self::Settings => {
                return true;
            }
            Self::Cluster | Self::Support | Self::Backups => "controller-port",
            Self::Supplies => "swarm-only",
            Self::Removal => "unmanaged-cni",
        };
        match (code, value.and_then(Node::scalar)) {
            (Code::ControllerPort, _) => flag == "controller-port",
            (Code::AdminDiffers | Code::AdminIsCommand | Code::AdminWithoutValue, _) => false,
            (Code::DuplicateKey, _) | (_, None) => true,
            // An unset variable leaves no text, and could have been any flag.
            (_, Some(item)) => item.text.is_empty() || item.text.contains(flag),
        }
    }

    fn has_of_product(self, code: Code, block: &str, keys: &[&str]) -> bool {
        let is_unknown = matches!(code, Code::UnknownKey | Code::OlderKey);
        let used = self.used_keys(block);
        match (self, block, keys) {
            // The key may be a misspelling of `cluster.protect`.
            (Self::Removal, "cluster", keys) => !matches!(keys, ["prune"] | ["remove", ..]),
            // In another block, these are misplaced, and the user relies on them.
            (Self::Removal, _, [.., "protect" | "cluster" | "prune" | "mcr"]) => true,
            // The key may be a misspelt or misplaced `mcr.prune` or `cluster`.
            (Self::Removal, ..) if is_unknown && !matches!(block, "mke" | "msr") => true,
            // The key may be a misspelt or misplaced `spec.backup`.
            (Self::Backups, _, [] | ["backup"]) if is_unknown => true,
            // `status` and `backup` judge the storage of services.
            (Self::Backups | Self::Cluster, "data", _) => true,
            (Self::Backups, "backup", _) | (Self::Supplies, "mcr", _) => true,
            // The key may be a misspelt `mke`, or one of its keys without indentation.
            (.., []) if is_unknown => {
                let used = self.used_keys("mke");
                used.contains(&block) || !used.is_empty() && nearest(block, &["mke"]).is_some()
            }
            (.., [key]) if is_unknown => nearest(key, used).is_some(),
            (.., [key, ..]) => used.contains(key),
            (.., []) => match code {
                Code::Certificates => false,
                // The keys that the other commands use are optional.
                Code::MissingKey | Code::EmptyKey => {
                    matches!(self, Self::Login | Self::Supplies) && !used.is_empty()
                }
                // An error in the block itself may hide any of its keys.
                _ => !used.is_empty(),
            },
        }
    }

    /// Returns the keys that the command uses of a block in `spec`, unless it uses the whole block.
    fn used_keys(self, block: &str) -> &'static [&'static str] {
        match (self, block) {
            (Self::Removal, "mcr") => &["prune", "installURLWindows", "installURLWindowsChecksum"],
            (Self::Removal, "mke") => &["imageRepo", "installFlags"],
            (Self::Removal, "update") => &["maxFailures"],
            (Self::Supplies, "mke") => &["version", "imageRepo", "installFlags"],
            (Self::Supplies, "msr") => &["version", "imageRepo"],
            (Self::Cluster | Self::Support | Self::Backups, "mke") => &["installFlags"],
            (Self::Login, "mke") => &[
                "adminUsername",
                "adminPassword",
                "imageRepo",
                "installFlags",
                "caCertPath",
                "caCertData",
            ],
            _ => &[],
        }
    }
}

/// Returns the paths of all values that a problem affects.
fn paths(problem: &Problem, root: &Node) -> Vec<Vec<Step>> {
    match (&problem.path, problem.also, problem.span) {
        (Some(path), ..) => vec![node::steps(path)],
        // The tree has only the first of two equal keys.
        (None, Some((first, _)), _) if problem.code == Code::DuplicateKey => {
            node::paths_at(root, first)
        }
        (None, _, Some(span)) => node::paths_at(root, span),
        (None, _, None) => Vec::new(),
    }
}
