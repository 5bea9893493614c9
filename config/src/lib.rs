//! The `launchpad.yaml` document: from its text to a configuration in which nothing is wrong, or to
//! all of its problems at once.
//!
//! The crate connects to nothing, and reads files and the environment only through [`World`]. The
//! way of a document is [`load`]: parse, migrate, substitute, decode, validate. A scalar is read
//! once, as it was written; the field that wants it decides what it means.
//!
//! Loading:
//! - `load`: the way from a [`Source`] to a [`Config`]
//! - `source`: the text, and places in it
//! - `encoding`: from bytes to the text
//! - `lookalike`, `unrendered`: what was copied from elsewhere as it is
//! - `documents`: where the first of several documents ends
//! - `parse`: from text to tree, bounded
//! - `node`: the tree, with the place of every value
//! - `api`: `apiVersion` and `kind`
//! - `migration`: from the form of any release to the current one
//! - `substitute`: variables of the environment
//! - `defaults`: what is written once for several hosts
//! - `decode`: asking a tree for values
//! - `scalar`: what a plain scalar means in YAML 1.1
//! - `partial`: what could be decoded of the whole document
//! - `validate`: what has to be true of the whole
//! - `reads`: what a command reads, and which errors thus stop it
//! - `world`: the machine, and where the file is looked for
//!
//! The configuration:
//! - `config`: all of it, and what follows from it
//! - `host`, `connection`: hosts, and how they are reached
//! - `engine`: settings of the engine, and which version knows them
//! - `mcr`, `mke`, `msr`: the products
//! - `certificates`, `credentials`: what they share
//! - `flags`: lists of command-line flags
//! - `version`: versions and their order
//! - `channel`: what the name of a channel says about its engines
//! - `compatibility`: which releases can follow each other, and which engines they run on
//! - `releases`: whether a configuration names releases that are known and fit each other
//! - `address`: names, addresses and networks
//! - `effective`, `yaml_out`: the configuration as YAML
//!
//! The description:
//! - `schema`: every key, and the JSON Schema and the reference that are made of it
//! - `suggest`: what was meant by a key that is not there
//!
//! A new one:
//! - `starter`: a first configuration for hosts of a list
//!
//! Messages:
//! - `code`: the kinds of problems, and what explains them
//! - `problem`: what was found, with its place
//! - `diagnostic`: a problem as it is told
//! - `secret`: what is never shown
//! - `shown`: texts of the user in messages

mod address;
mod api;
mod certificates;
mod channel;
mod code;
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
mod load;
mod lookalike;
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
mod yaml_out;

pub use address::is_label;
pub use certificates::{CertificatePart, CertificateParts, Certificates};
pub use channel::is_fips;
pub use code::{Code, Example, Page, Severity, UnknownCode, reference};
pub use compatibility::{Compatibility, Fit, Hop, MsrFit, NoPath};
pub use config::{Cluster, Config, Secrets};
pub use diagnostic::{Diagnostic, Diagnostics, Snippet};
pub use endpoint::{Endpoint, OpenSshEndpoint, SshEndpoint, WinRmEndpoint, WinRmTls};
pub use engine::{doubtful_settings, unfit_for_swarm};
pub use flags::Flags;
pub use host::{HookPair, Hooks, Host, Role, UnknownRole};
pub use load::{Loaded, load, load_for};
pub use mcr::{Mcr, REPO_URL};
pub use migration::{Migrated, Note, migrated};
pub use mke::{Cloud, Mke};
pub use msr::{Msr, ReplicaIds};
pub use networks::KubernetesNetwork;
pub use reads::Reads;
pub use releases::Misfit;
pub use schema::json_schema;
pub use secret::{holds_secret, without_password};
pub use source::{LARGEST_DOCUMENT, Position, SIMULATED, STDIN, Source};
pub use starter::{
    Inventory, ListedHost, LoadBalancer, PASSWORD_VARIABLE, Starter, StarterError, USUAL_MKE,
    fitting_channel, parse_hosts, parse_inventory, propose_managers,
};
pub use update::{DrainPolicy, Engines, Share, Update, duration};
pub use version::{Version, VersionError};
pub use world::{LARGEST_FILE, NotFound, World, locate};
