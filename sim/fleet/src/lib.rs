//! Simulated hosts: in-memory files, packages, services, a container engine, a swarm and MKE, in virtual
//! time. The shell and the programs that run on them are the crate `userland`, above this one.
//!
//! A host behaves as the real one would: commands are parsed and run, never recognised by their
//! text. What a host does not know fails loudly with its own error, and is listed
//! ([`Fleet::not_simulated`]).
//!
//! No clock, thread, socket, file or random number of the machine is touched: time is
//! `tokio::time`, which a rehearsal pauses, and every choice comes from the seed. Only who opens
//! [`listener`]s gets sockets and a thread.
//!
//! Each module uses only modules that are listed above it. Everything above [`world`] is data and takes
//! no lock; what follows changes that data.
//!
//! | module | holds |
//! |---|---|
//! | [`files`] | file trees |
//! | [`packages`] | packages, and what repositories offer |
//! | [`environment`] | the variables of processes |
//! | [`date`], [`pattern`], [`posix`] | times, wildcards and regular expressions as hosts write them |
//! | [`time`] | what work costs |
//! | [`ids`] | how hosts and sessions are numbered |
//! | `wakers` | tasks that wait for a change |
//! | [`accounts`] | users and groups |
//! | [`systemd`] | units and services |
//! | [`process`] | processes and their signals |
//! | [`port`] | ports: sockets of programs, and what a firewall keeps out |
//! | [`pipe`], [`terminal`], [`stream`] | byte streams between processes |
//! | [`network`], [`web`] | interfaces, links and sites; addresses and requests of HTTP |
//! | [`cut`], [`traffic`] | what breaks a connection; what hosts were sent |
//! | [`windows`] | what only Windows hosts have |
//! | [`profile`] | operating systems as data |
//! | [`engine`] | what container engines, registries and swarms consist of |
//! | [`host`] | one host: everything that it is |
//! | [`openrc`], [`pam`], [`selinux`], [`access`], [`reach`] | parts of a host that are files and settings |
//! | [`inside`] | hosts in containers |
//! | [`fault`] | what goes wrong, and when |
//! | [`world`] | all hosts and what is between them |
//! | [`handle`] | the handle of the world, and the seam to what runs on its hosts |
//! | [`route`] | who reaches whom |
//! | [`launch`], [`open`] | starting programs, opening files |
//! | [`logon`] | starting command lines on Windows hosts |
//! | [`outside`] | repositories of packages outside of the fleet |
//! | [`daemon`] | what container engines do |
//! | [`build`] | building hosts |
//! | [`dial`] | connections and datagrams from hosts to ports of others |
//! | [`fetch`], [`proxy`] | HTTP from hosts, and through proxies |
//! | [`connection`] | how hosts are reached |
//! | [`snapshot`] | what a host is, as lines that can be compared |
//! | [`strike`], [`power`] | letting things go wrong; boots |
//! | [`scenario`] | what hosts are like and what goes wrong, as YAML |
//! | [`listener`] | how hosts are reached from outside: real SSH sockets |

pub mod access;
pub mod accounts;
pub mod build;
pub mod connection;
pub mod cut;
pub mod daemon;
pub mod date;
pub mod dial;
pub mod engine;
pub mod environment;
pub mod fault;
pub mod fetch;
pub mod files;
pub mod handle;
pub mod host;
pub mod ids;
pub mod inside;
pub mod launch;
pub mod listener;
pub mod logon;
pub mod network;
pub mod open;
pub mod openrc;
pub mod outside;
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
pub mod reach;
pub mod route;
pub mod scenario;
pub mod selinux;
pub mod snapshot;
pub mod stream;
pub mod strike;
pub mod systemd;
pub mod terminal;
pub mod time;
pub mod traffic;
mod wakers;
pub mod web;
pub mod windows;
pub mod world;

pub use daemon::seam::{Quorum, Starts};
pub use engine::build::Build;
pub use handle::Fleet;
pub use ids::HostId;
pub use world::NotSimulated;
