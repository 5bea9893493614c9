//! Simulated hosts: in-memory files, packages, services, a container engine, a swarm and MKE, in
//! virtual time. The shell and the programs that run on the hosts are in the `userland` crate,
//! which depends on this one.
//!
//! Hosts behave like real ones: commands are parsed and executed, never matched by their text.
//! Unsupported operations fail with a distinct error and are recorded ([`Fleet::not_simulated`]).
//!
//! The simulation uses no real clocks, threads, sockets, files or randomness. Time comes from
//! `tokio::time`, which is paused during a rehearsal, and every random choice derives from the
//! seed. The only exception is [`listener`], which uses sockets and a thread.
//!
//! Each module depends only on the modules listed above it. The modules above [`world`] are plain
//! data and take no locks; the remaining modules modify that data.
//!
//! | module | holds |
//! |---|---|
//! | [`name_map`] | a compact map from names to values |
//! | [`files`] | file trees |
//! | [`date`], [`pattern`], [`posix`] | date formats, glob patterns and POSIX regular expressions |
//! | [`packages`] | installed and available packages |
//! | [`environment`] | environment variables |
//! | [`time`] | the virtual duration of operations |
//! | [`ids`] | host and session ids |
//! | `wakers` | tasks that wait for a change |
//! | [`accounts`] | users and groups |
//! | [`systemd`] | units and services |
//! | [`process`] | processes and their signals |
//! | [`port`] | listening ports and firewall rules |
//! | [`pipe`], [`terminal`], [`stream`] | byte streams between processes |
//! | [`network`], [`web`] | interfaces, links and sites; URLs and HTTP requests |
//! | [`disconnect`], [`traffic`] | connection failures; a record of the traffic of each host |
//! | [`windows`] | Windows-specific host state |
//! | [`profile`] | operating system definitions |
//! | [`engine`] | the data model of container engines, registries and swarms |
//! | [`host`] | the complete state of one host |
//! | [`openrc`], [`pam`], [`selinux`], [`access`], [`reachability`] | host subsystems that consist of files and settings |
//! | [`nested`] | hosts in containers |
//! | [`fault`] | fault definitions and their triggers |
//! | [`world`] | all hosts and the network between them |
//! | [`handle`] | the handle to the world, and the interface to the programs on its hosts |
//! | [`route`] | name resolution and routing |
//! | [`launch`], [`open`] | starting programs, opening files |
//! | [`logon`] | starting command lines on Windows hosts |
//! | [`outside`] | package repositories outside the fleet |
//! | [`daemon`] | the behaviour of container engines |
//! | [`build`] | building hosts |
//! | [`dial`] | connections and datagrams between hosts |
//! | [`overlay`] | the ingress network of a swarm |
//! | [`fetch`], [`proxy`] | HTTP requests from hosts, directly or through proxies |
//! | [`connection`] | the host side of a connection |
//! | [`snapshot`] | host state as comparable lines of text |
//! | `undo`, [`inject`], [`power`] | the end of faults; fault injection; power and reboots |
//! | [`scenario`] | host properties and faults, as YAML |
//! | [`listener`] | real SSH sockets for external clients |

pub mod access;
pub mod accounts;
pub mod build;
pub mod connection;
pub mod daemon;
pub mod date;
pub mod dial;
pub mod disconnect;
pub mod engine;
pub mod environment;
pub mod fault;
pub mod fetch;
pub mod files;
pub mod handle;
pub mod host;
pub mod ids;
pub mod inject;
pub mod launch;
pub mod listener;
pub mod logon;
pub mod name_map;
pub mod nested;
pub mod network;
pub mod open;
pub mod openrc;
pub mod outside;
pub mod overlay;
pub mod packages;
pub mod pam;
pub mod pattern;
pub mod pipe;
pub mod port;
pub mod posix;
pub mod power;
pub mod process;
pub mod profile;
pub mod proxy;
pub mod reachability;
pub mod route;
pub mod scenario;
pub mod selinux;
pub mod snapshot;
pub mod stream;
pub mod systemd;
pub mod terminal;
pub mod time;
pub mod traffic;
mod undo;
mod wakers;
pub mod web;
pub mod windows;
pub mod world;

pub use daemon::seam::{Quorum, Starts};
pub use engine::build::Build;
pub use handle::{Checkpoint, Fleet};
pub use ids::HostId;
pub use world::NotSimulated;
