//! Loads `launchpad.yaml` into a validated configuration, or reports all of its problems at once.
//!
//! The crate opens no connections, and accesses files and the environment only through [`World`].
//! [`load`] runs the pipeline: parse, migrate, substitute, decode, validate. Scalars are kept as
//! written until decoding, when each field determines the type of its value.
//!
//! Loading:
//! - `load`: the pipeline from a [`Source`] to a [`Config`]
//! - `source`: source text, spans and positions
//! - `encoding`: UTF-8 and UTF-16 decoding
//! - `lookalike`, `unrendered`: detection of copy-and-paste errors and unrendered templates
//! - `documents`: splitting of multi-document YAML streams
//! - `parse`: YAML parsing, with size limits
//! - `node`: the document tree, with a span for every value
//! - `api`: `apiVersion` and `kind`
//! - `migration`: conversion of older formats to the current format
//! - `substitute`: environment variable substitution
//! - `defaults`: settings shared by several hosts
//! - `decode`: typed access to the tree
//! - `scalar`: YAML 1.1 type resolution for plain scalars
//! - `partial`: best-effort decoding of the whole document
//! - `validate`: cross-field validation
//! - `reads`: the sections that each command uses, which determine the errors that stop it
//! - `world`: access to the local machine, and lookup of the configuration file
//!
//! Configuration:
//! - `config`: the top-level type and derived values
//! - `host`, `connection`: hosts and their connection settings
//! - `labels`: the node labels of a host
//! - `engine`: engine settings and the versions that support them
//! - `mcr`, `mke`, `msr`: product settings
//! - `certificates`, `credentials`: TLS certificates and administrator credentials
//! - `flags`: lists of command-line flags
//! - `version`: version parsing and ordering
//! - `channel`: parsing of MCR channel names
//! - `compatibility`: upgrade paths and supported engine versions
//! - `releases`: checks that the configured releases are known and compatible
//! - `address`: host names, IP addresses and networks
//! - `effective`, `yaml_out`: serialization of the effective configuration
//!
//! Schema:
//! - `schema`: definitions of all keys, and the JSON Schema and reference generated from them
//! - `suggest`: suggestions for unknown keys
//!
//! Generation:
//! - [`yaml`]: the parser and the quoting rules, for editing other files
//! - `starter`: an initial configuration for a list of hosts
//!
//! Diagnostics:
//! - `code`: problem codes and their explanations
//! - `command_line`: the commands that hints suggest
//! - `problem`: collection of problems and their spans
//! - `diagnostic`: rendering of problems
//! - `secret`: detection of secrets for redaction
//! - `secret_values`: secrets inside other values, and in variables
//! - `mask`: the values of hosts in plans, facts and support bundles
//! - `shown`: formatting of user input in messages

mod address;
mod api;
mod certificates;
mod channel;
mod code;
mod command_line;
mod compatibility;
mod config;
mod connection;
mod credentials;
mod decode;
mod defaults;
mod diagnostic;
mod documents;
mod effective;
mod encoding;
mod engine;
mod flags;
mod host;
mod labels;
mod load;
mod lookalike;
mod mask;
mod mcr;
mod migration;
mod mke;
mod msr;
mod networks;
mod node;
mod parse;
mod partial;
mod problem;
mod reads;
mod releases;
mod scalar;
mod schema;
mod secret;
mod secret_values;
mod shown;
mod source;
mod starter;
mod substitute;
mod suggest;
mod unrendered;
mod update;
mod validate;
mod version;
mod world;
pub mod yaml;
mod yaml_out;

pub use address::is_label;
pub use certificates::{CertificatePart, CertificateParts, Certificates};
pub use channel::{is_fips, version_in};
pub use code::{Code, Example, Page, Severity, UnknownCode, reference};
pub use command_line::{KeptFlags, Suggest, option};
pub use compatibility::{Compatibility, Fit, Hop, MsrFit, NoPath, Versions};
pub use config::{Cluster, Config, Secrets};
pub use diagnostic::{Diagnostic, Diagnostics, Snippet};
pub use endpoint::{Endpoint, OpenSshEndpoint, SshEndpoint, WinRmEndpoint, WinRmTls};
pub use engine::{settings_to_validate, swarm_conflict_hint};
pub use flags::Flags;
pub use host::{HookPair, Hooks, Host, Role, UnknownRole};
pub use load::{Loaded, load, load_for};
pub use mask::{Mask, Section};
pub use mcr::{Mcr, REPO_URL};
pub use migration::{Migrated, Note, migrated};
pub use mke::{Cloud, Mke};
pub use msr::{Msr, ReplicaIds};
pub use networks::KubernetesNetwork;
pub use reads::Reads;
pub use releases::Incompatibility;
pub use schema::json_schema;
pub use secret::without_password;
pub use source::{MAX_DOCUMENT_SIZE, Position, SIMULATED, STDIN, Source};
pub use starter::{
    DEFAULT_MKE, Inventory, ListedHost, LoadBalancer, PASSWORD_VARIABLE, Starter, StarterError,
    compatible_channel, parse_hosts, parse_inventory, propose_managers,
};
pub use update::{DrainPolicy, Engines, Share, Update, duration};
pub use version::{Version, VersionError};
pub use world::{MAX_FILE_SIZE, NotFound, World, locate};
