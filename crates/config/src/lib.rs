//! Loads `launchpad.yaml` into a validated configuration, or reports all of its problems at once.
//!
//! The crate opens no connections, and accesses files and the environment only through [`World`].
//! [`load`] runs the pipeline: parse, migrate, substitute, decode, validate. Scalars are kept as
//! written until decoding, when each field determines the type of its value.
//!
//! The modules follow a file on that way. A module imports only modules that are listed above it; a
//! test enforces this.
//!
//! | module | contents |
//! |---|---|
//! | `sys` | the syntax of the local shell, for hints |
//! | `text` | YAML text: sources and positions, the document tree, scalars, variable expressions and quoting |
//! | `diagnostics` | problems, their codes and rendering, and the detection of the secrets that they must not show |
//! | `parsing` | parsers: from bytes to the document tree, and from strings to flags |
//! | `schema` | the definitions of all keys, and the JSON Schema, reference and suggestions generated from them |
//! | `migration` | the API version of a document, and the conversion of older formats |
//! | `releases` | versions, channels, upgrade paths and the table of compatible releases |
//! | `decoding` | variables, host defaults, local files, and typed access to the document tree |
//! | `model` | the typed configuration, with the decoder of each part |
//! | `validation` | checks across fields, and the sections whose errors stop each command |
//! | `writing` | output: the effective configuration, masked values, and the first configuration of `init` |
//! | `load` | the pipeline from a [`Source`] to a [`Config`] |
//! | [`yaml`] | the parser and the quoting rules, for editing other files |

mod decoding;
mod diagnostics;
mod load;
mod migration;
mod model;
mod parsing;
mod releases;
mod schema;
mod sys;
mod text;
mod validation;
mod writing;
pub mod yaml;

pub use decoding::content::Content;
pub use decoding::world::{EmptyWorld, MAX_FILE_SIZE, NotFound, World, locate};
pub use diagnostics::code::{Code, Example, Page, Severity, UnknownCode};
pub use diagnostics::diagnostic::{Diagnostic, Diagnostics, Snippet};
pub use diagnostics::secret::{without_line_end, without_password};
pub use diagnostics::secret_values::{has_token, secrets_in_command};
pub use diagnostics::shell_words::program_name;
pub use endpoint::{Endpoint, OpenSshEndpoint, SshEndpoint, WinRmEndpoint, WinRmTls};
pub use load::{Loaded, load, load_for, migrated};
pub use migration::{Migrated, Note};
pub use model::address::{Network, is_label};
pub use model::backup::{Backup, REMOTE_DIRECTORY_HINT, is_remote_directory};
pub use model::certificates::{CertificatePart, CertificateParts, Certificates};
pub use model::config::{Cluster, Config, Secrets};
pub use model::data::Data;
pub use model::engine::{
    is_later_setting, is_removed_setting, setting_of_flag, settings_to_validate,
    swarm_conflict_hint,
};
pub use model::files::{HostFile, managed_path_hint};
pub use model::host::{HookPair, Hooks, Host, Role, UnknownRole};
pub use model::labels::is_reserved_label;
pub use model::mcr::{Channel, Mcr, PackageSource, REPO_URL};
pub use model::mke::{Cloud, Mke};
pub use model::mke_settings::{Agreement, ComparedSetting, MkeSettings, NotToml};
pub use model::msr::{Msr, ReplicaIds};
pub use model::networks::KubernetesNetwork;
pub use model::update::{Drain, DrainPolicy, Engines, Share, Update, duration};
pub use parsing::flags::{Flags, InvalidSwitch};
pub use releases::channel::{compare as compare_with_channel, is_fips, version_in};
pub use releases::compatibility::{Compatibility, Fit, Hop, MsrFit, NoPath};
pub use releases::route::Versions;
pub use releases::version::{Version, VersionError};
pub use schema::{Stack, json_schema};
pub use sys::LocalShell;
pub use text::command_line::{KeptFlags, Suggest, option};
pub use text::host_path::{directories, is_below, is_windows_path, path_key};
pub use text::shown::nearest;
pub use text::source::{
    EXAMPLE, MAX_DOCUMENT_SIZE, Position, SIMULATED, SIMULATED_KEY, STDIN, Source,
};
pub use validation::reads::Reads;
pub use validation::releases::Incompatibility;
pub use writing::adopted::{
    Adopted, AdoptedHost, AdoptedMsr, Settings, Variable, Written, is_configurable,
};
pub use writing::mask::{Mask, Section};
pub use writing::starter::{
    DEFAULT_MKE, Inventory, ListedHost, LoadBalancer, PASSWORD_VARIABLE, Starter, StarterError,
    compatible_channel, parse_hosts, parse_inventory, propose_managers,
};
