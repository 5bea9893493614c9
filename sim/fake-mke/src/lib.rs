//! MKE as a state machine, for tests and the lab.
//!
//! This crate performs no I/O and uses no files, sockets, clocks, threads or randomness. An adapter
//! owns a real or simulated engine. It starts a [`Machine`] for one command line, supplies the
//! input that the machine requests, and executes the machine's next action. The crate also computes
//! a controller's responses to HTTP requests ([`controller`]). The same inputs always produce the
//! same outputs.
//!
//! ```text
//! command line, environment ── Command::parse ──> Machine
//!      adapter:  step(now, Input) ──> Step { lines, next }
//!                next = Look | Do | Serve | Idle | Exit
//! ```
//!
//! This is not a complete MKE: it has no key-value store, and only enough of Kubernetes to drain a
//! node. It models the behaviour that an installer can observe: flags, log lines, exit status,
//! services, containers, configs, volumes, images and the HTTPS API of the controllers.
//!
//! | module | holds |
//! |---|---|
//! | [`command`] | the supported commands and their flags |
//! | [`flags`] | the parser for the bootstrapper's command line |
//! | [`machine`] | the state machine, driven step by step |
//! | [`mailbox`] | the messages between the machine and its adapter |
//! | `context` | the context of an operation |
//! | [`engine`] | the observed state of an engine, and the actions that it supports |
//! | `operation` | one file per operation: install, upgrade, uninstall-ucp, … |
//! | [`fault`] | faults that tests can inject |
//! | [`quirk`] | behaviour that tests can change |
//! | [`log`] | log line formats |
//! | [`image`] | image names |
//! | [`sessions`] | the login sessions of the administrator |
//! | [`state`] | the cluster state that is stored in the swarm |
//! | [`certificate`] | CAs and certificates |
//! | [`password`] | salted hashes and generated secrets |
//! | [`http`] | requests and responses |
//! | [`controller`] | the API handlers of a controller |
//! | [`backup`] | backup records and archives |
//! | `openpgp` | the encryption of backups |
//! | [`bundle`] | the entries of a client bundle |
//! | [`msr`] | MSR: its bootstrapper and the health of its replicas |
//! | [`kubernetes`] | nodes, pods, evictions and disruption budgets |
//! | [`wire`] | HTTP and TLS, for adapters that serve a controller |
//!
//! # Faults
//!
//! Inject a fault with a flag on any operation, or with an environment variable of its container:
//! `--sim-fail=TEXT` is equivalent to `UCP_SIM_FAIL=TEXT`. All faults trigger at the same point of
//! the operation. The default is `checked`, after all checks and before the first change.
//!
//! | flag | effect |
//! |---|---|
//! | `--sim-at=POINT` | moves the faults to `started`, `checked`, `pulled`, `stored`, `deployed` or `finished` |
//! | `--sim-fail=TEXT` | logs a fatal line with this text and exits with status 1 |
//! | `--sim-exit=N` | logs an error line, but no fatal line, and exits with status N |
//! | `--sim-die` | exits silently with status 137, as if killed |
//! | `--sim-hold` | waits until the volume [`fault::RELEASE`] exists on the node |
//! | `--sim-slow=SECONDS` | sleeps for this duration at *every* point |
//! | `--sim-long-line` | logs a 100 KiB line, which exceeds the buffer of typical line readers |
//! | `--sim-private-cipher` | `backup` names a cipher that only `restore --passphrase` knows |
//! | `--sim-padding=BYTES` | `backup` adds a file of this size to the archive |
//!
//! `docker pause` on the container can suspend an operation at any point, because timeouts are
//! evaluated only after the engine has been polled again.

pub mod backup;
pub mod bundle;
pub mod certificate;
pub mod command;
pub mod context;
pub mod controller;
pub mod engine;
pub mod fault;
pub mod flags;
pub mod http;
pub mod image;
pub mod kubernetes;
pub mod log;
pub mod machine;
pub mod mailbox;
pub mod msr;
mod openpgp;
mod operation;
pub mod password;
pub mod quirk;
pub mod sessions;
pub mod state;
pub mod wire;

pub use command::{Command, ProcessContext};
pub use flags::Environment;
pub use machine::{Machine, Step};
pub use mailbox::{Input, Next};
