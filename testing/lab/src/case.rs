//! Test cases: user workflows that are verified on the hosts, and the injected faults that must make them fail.

mod adopt;
mod adopted;
mod again;
mod air_gap;
mod backup_signals;
mod change;
mod converged;
mod current_engine;
mod diagnosis;
mod downloads;
mod engine;
mod fault;
mod files;
mod foreign_engines;
mod frozen;
mod images;
mod install;
mod interrupted;
mod isolation;
mod logins;
mod machines;
mod manual;
mod mixed;
mod msr;
mod network_paths;
mod outages;
mod ports;
mod qualify;
mod recovery;
mod recovery_refusals;
mod refusal;
mod reset;
mod runner;
mod secrets;
mod shortage;
mod state;
mod swarm;
mod thirty;
mod turns;
mod upgrade;

use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use futures_util::future::BoxFuture;
use tokio::sync::Notify;

use crate::lab::launchpad::{DEADLINE, Launchpad, Running};
use crate::lab::services::MKE_VERSIONS;
use crate::lab::{Config, Flavour, Lab, Name};
use crate::progress::seconds;
use crate::recipe::Systems;

pub(crate) use fault::Fault;
pub(crate) use runner::{caught, run_all, run_faults};

/// A user workflow and its assertions.
pub(crate) struct Case {
    pub(crate) name: &'static str,
    /// A one-line summary of the behaviour under test.
    pub(crate) about: &'static str,
    /// The hosts to start before the test case runs.
    hosts: &'static [&'static str],
    flavour: Flavour,
    /// The state of the hosts before the test case, and after it has passed.
    from: State,
    leaves: State,
    run: for<'a> fn(&'a mut TestContext) -> BoxFuture<'a, Result<()>>,
}

impl Case {
    /// Returns whether the test case belongs to `./dev check full`.
    fn is_hard(&self) -> bool {
        self.name.starts_with(HARD)
    }
}

/// The state of the running hosts, which decides whether the next test case can reuse them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// Freshly started.
    Bare,
    /// A cluster made by `apply` of the lab's configuration.
    Installed,
    /// Arbitrarily modified. The next test case gets fresh hosts.
    Used,
}

/// All test cases, in the order they run.
const CASES: &[Case] = &[
    Case {
        name: "install",
        about: "a plan changes nothing, an apply makes a healthy cluster of bare hosts",
        hosts: &["m1", "m2", "m3", "w1", "w2"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Installed,
        run: |test| Box::pin(install::run(test)),
    },
    Case {
        name: "again",
        about: "an apply with nothing to do changes nothing and asks each host once",
        hosts: &["m1", "m2", "m3", "w1", "w2"],
        flavour: Flavour::Bare,
        from: State::Installed,
        leaves: State::Installed,
        run: |test| Box::pin(again::run(test)),
    },
    Case {
        name: "secrets",
        about: "an install and a reboot with a sudo password; passwords reach only the programs that need them",
        hosts: &["m1", "w1"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(secrets::run(test)),
    },
    Case {
        name: "swarm",
        about: "`kind: swarm` turns bare Debian 12 into a swarm whose services talk over an overlay network",
        hosts: &["m1", "m2", "m3", "w1"],
        flavour: Flavour::Debian12,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(swarm::run(test)),
    },
    Case {
        name: "patch",
        about: "a library update moves no container; a database keeps its rows through a new setting, a new kernel and deployments",
        hosts: &["m1", "w1", "w2"],
        flavour: Flavour::Debian12,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(swarm::patch::run(test)),
    },
    Case {
        name: "hard/patch-failures",
        about: "bad repositories, failed scripts, a killed run and a breaking update stop `patch` safely",
        hosts: &["m1", "w1", "w2"],
        flavour: Flavour::Debian13,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(swarm::patch::run_failures(test)),
    },
    Case {
        name: "hard/patch-mixed",
        about: "`patch` with apt, dnf and zypper on an MKE cluster, whose engines stay as they are",
        hosts: &["m1"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(swarm::patch::run_mixed(test)),
    },
    Case {
        name: "hard/patch-real",
        about: "after Debian's real updates, no process uses a replaced library, and a database has its rows",
        hosts: &["m1", "w1"],
        flavour: Flavour::Debian12,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(swarm::patch::real::run(test)),
    },
    Case {
        name: "hard/upkeep",
        about: "the manual's recipes undo an update, rotate the key, restrain another updater, and reach Debian 13",
        hosts: &["m1"],
        flavour: Flavour::Debian12,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(swarm::patch::upkeep::run(test)),
    },
    Case {
        name: "hard/swarm-debian-13",
        about: "the same on Debian 13; `reset` keeps the engine, its settings and its data",
        hosts: &["m1", "m2", "m3", "w1"],
        flavour: Flavour::Debian13,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(swarm::run_and_reset(test)),
    },
    Case {
        name: "hard/swarm-adopt",
        about: "`live-restore` is refused; a hand-made swarm is adopted without a restart, and reset",
        hosts: &["m1", "w1"],
        flavour: Flavour::Debian12,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(swarm::adopt::run(test)),
    },
    Case {
        name: "hard/swarm-canary",
        about: "one of two replicas always answers while three managers reboot, even with a breaking patch",
        hosts: &["m1", "m2", "m3"],
        flavour: Flavour::Debian12,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(swarm::canary::run(test)),
    },
    Case {
        name: "hard/swarm-resume",
        about: "a killed roll is finished from an empty home directory, and changes no host twice",
        hosts: &["m1", "m2", "m3"],
        flavour: Flavour::Debian12,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(swarm::resume::run(test)),
    },
    Case {
        name: "hard/swarm-excuses",
        about: "neither monitoring containers nor pinned services excuse a setting that breaks a service",
        hosts: &["m1", "w1", "w2", "w3"],
        flavour: Flavour::Debian12,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(swarm::excuses::run(test)),
    },
    Case {
        name: "hard/swarm-ordinary",
        about: "harmless rollouts finish beside a registry, a log collector and an interrupted periodic job",
        hosts: &["m1", "w1", "w2", "w3"],
        flavour: Flavour::Debian12,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(swarm::ordinary::run(test)),
    },
    Case {
        name: "hard/swarm-packages",
        about: "one node with an engine from `packages`, with apt and with dnf, and from a channel",
        // The test case starts the Rocky Linux and Ubuntu hosts itself.
        hosts: &["m1"],
        flavour: Flavour::Debian12,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(swarm::packages::run(test)),
    },
    Case {
        name: "hard/swarm-smoke-test",
        about: "the manual's smoke test stops a firewall rule at the first host, and `roll` can remove the rule",
        hosts: &["m1", "m2", "m3"],
        flavour: Flavour::Debian12,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(swarm::smoke_test::run(test)),
    },
    Case {
        name: "hard/swarm-network",
        about: "a blocked data path port stops a roll at the first host, and `status` names that host",
        hosts: &["m1"],
        flavour: Flavour::Debian13,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(swarm::network::run(test)),
    },
    Case {
        name: "hard/swarm-mounts",
        about: "a worker stays drained while a bind-mounted file system is missing after its reboot",
        hosts: &["m1", "w1"],
        flavour: Flavour::Debian12,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(swarm::mounts::run(test)),
    },
    Case {
        name: "hard/swarm-localhost",
        about: "launchpad runs on a bare host, and turns it into a swarm of one node",
        hosts: &["m1"],
        // A binary that was built on this machine may need a recent libc.
        flavour: Flavour::Debian13,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(swarm::localhost::run(test)),
    },
    Case {
        name: "hard/swarm-recovery",
        about: "a swarm backup is restored on bare managers with a newer engine; `recover` after two lost managers",
        // The test case starts with Debian 12 hosts, and replaces the managers.
        hosts: &[],
        flavour: Flavour::Debian13,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(swarm::recovery::run(test)),
    },
    Case {
        name: "hard/swarm-single-node",
        about: "one node is restored from a backup with an expired certificate; `backup` and `restore` are killed and repeated",
        // The test case starts with a Debian 12 host, and replaces it.
        hosts: &[],
        flavour: Flavour::Debian13,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(swarm::recovery::single_node(test)),
    },
    Case {
        name: "hard/swarm-address",
        about: "a swarm on a second interface is restored with its real address and one backup",
        // The test case starts with Debian 12 hosts, and replaces them.
        hosts: &[],
        flavour: Flavour::Debian13,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(swarm::address::run(test)),
    },
    Case {
        name: "hard/swarm-mtu",
        about: "the hint of `small-mtu` cures a path that loses large packets, also while services run",
        hosts: &["m1", "w1", "w2"],
        flavour: Flavour::Debian13,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(swarm::mtu::run(test)),
    },
    Case {
        name: "hard/state-swarm",
        about: "PostgreSQL keeps its rows through reboots and a killed run; a service without `Placement` is not pinned",
        hosts: &["m1", "w1"],
        flavour: Flavour::Debian12,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(state::swarm(test)),
    },
    Case {
        name: "hard/state-deployment",
        about: "a deployment during the turn meets no blocker; the database returns to its data",
        hosts: &["m1", "w1"],
        flavour: Flavour::Debian12,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(state::deployment(test)),
    },
    Case {
        name: "hard/state-homes",
        about: "PostgreSQL away from its data stays an error through deployments and a node removal, until `move`",
        hosts: &["m1", "w1", "w2"],
        flavour: Flavour::Debian12,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(state::homes::run(test)),
    },
    Case {
        name: "hard/state-constraint",
        about: "PostgreSQL with the home's constraint never starts elsewhere, and keeps its rollback target",
        hosts: &["m1", "w1", "w2"],
        flavour: Flavour::Debian12,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(state::homes::constraint(test)),
    },
    Case {
        name: "hard/state-pins",
        about: "with engine 20.10, pins and blockers keep replicas with their data, and an anonymous volume survives",
        hosts: &["m1", "w1", "w2"],
        flavour: Flavour::Debian12,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(state::pins::run(test)),
    },
    Case {
        name: "hard/state-pins-26",
        about: "the same with engine 26.1",
        hosts: &["m1", "w1", "w2"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(state::pins::run_26(test)),
    },
    Case {
        name: "hard/state-pins-current",
        about: "the same with the current engine",
        hosts: &["m1", "w1", "w2"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(state::pins::run_current(test)),
    },
    Case {
        name: "hard/state-single-node",
        about: "PostgreSQL on a single node shuts down cleanly for a new setting and a reboot",
        hosts: &["m1"],
        flavour: Flavour::Debian12,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(state::single_node(test)),
    },
    Case {
        name: "hard/state-mke",
        about: "PostgreSQL on an MKE manager, which is not drained, keeps its rows through an engine upgrade",
        hosts: &["m1", "m2", "m3"],
        flavour: Flavour::Bare,
        from: State::Installed,
        leaves: State::Used,
        run: |test| Box::pin(state::mke(test)),
    },
    Case {
        name: "hard/state-engines",
        about: "the pin works with engine 26.1, during an upgrade, and with the current engine",
        hosts: &["m1", "w1"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(state::engines(test)),
    },
    Case {
        name: "hard/state-start",
        about: "four changes that keep containers from starting stop at the first host, twice, and can be undone",
        hosts: &["m1", "w1", "w2"],
        flavour: Flavour::Debian12,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(state::container_start::run(test)),
    },
    Case {
        name: "hard/state-start-current",
        about: "the same with the current engine and the containerd image store",
        hosts: &["m1", "w1", "w2"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(state::container_start::run_current(test)),
    },
    Case {
        name: "hard/state-copies",
        about: "copies of running managers with engine 20.10 restore with their last secret",
        hosts: &["m1", "m2", "m3"],
        flavour: Flavour::Debian12,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(state::copies::run(test)),
    },
    Case {
        name: "hard/state-copies-26",
        about: "the same with engine 26.1",
        hosts: &["m1", "m2", "m3"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(state::copies::run_26(test)),
    },
    Case {
        name: "hard/state-copies-current",
        about: "the same with the current engine",
        hosts: &["m1", "m2", "m3"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(state::copies::run_current(test)),
    },
    Case {
        name: "hard/state-disaster",
        about: "the site loses all hosts, and returns from a backup and a dump, as the manual says",
        hosts: &["m1", "m2", "m3"],
        flavour: Flavour::Debian13,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(state::disaster::run(test)),
    },
    Case {
        name: "hard/state-recoveries",
        about: "ten recoveries with a custom address pool bring back a service on an overlay network",
        hosts: &["m1", "m2"],
        flavour: Flavour::Debian13,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(state::disaster::recoveries(test)),
    },
    Case {
        name: "hard/roll",
        about: "a command and a reboot of every host keep the majority, with one silent worker at most",
        hosts: &["m1", "m2", "m3", "w1", "w2", "w3", "w4"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(upgrade::roll(test)),
    },
    Case {
        name: "hard/reboots",
        about: "after reboots, each workload is back, was announced as lost, or has stopped the run; a slow service stays up",
        hosts: &["m1", "w1", "w2", "w3"],
        flavour: Flavour::Bare,
        from: State::Installed,
        leaves: State::Used,
        run: |test| Box::pin(upgrade::maintenance::reboot(test)),
    },
    Case {
        name: "hard/workloads",
        about: "the workloads of `hard/reboots` with a changed setting, without and with a drain",
        hosts: &["m1", "w1", "w2", "w3"],
        flavour: Flavour::Bare,
        from: State::Installed,
        leaves: State::Used,
        run: |test| Box::pin(upgrade::maintenance::settings(test)),
    },
    Case {
        name: "hard/repeated",
        about: "repeating a run that breaks a service takes no further replica; reverting the setting cures it",
        hosts: &["m1", "w1", "w2", "w3"],
        flavour: Flavour::Bare,
        from: State::Installed,
        leaves: State::Used,
        run: |test| Box::pin(upgrade::repeated::run(test)),
    },
    Case {
        name: "hard/breaking",
        about: "a change that makes a service unhealthy, or drives it to other nodes, leaves it a replica",
        hosts: &["m1", "w1", "w2"],
        flavour: Flavour::Bare,
        from: State::Installed,
        leaves: State::Used,
        run: |test| Box::pin(upgrade::breaking::run(test)),
    },
    Case {
        name: "hard/database-first",
        about: "harmless changes finish, although clients exit until their database on the first worker is back",
        hosts: &["m1", "w1", "w2", "w3"],
        flavour: Flavour::Bare,
        from: State::Installed,
        leaves: State::Used,
        run: |test| Box::pin(upgrade::database::run(test, "w1")),
    },
    Case {
        name: "hard/database-last",
        about: "harmless changes finish, although clients exit until their database on the last worker is back",
        hosts: &["m1", "w1", "w2", "w3"],
        flavour: Flavour::Bare,
        from: State::Installed,
        leaves: State::Used,
        run: |test| Box::pin(upgrade::database::run(test, "w3")),
    },
    Case {
        name: "hard/maintenance",
        about: "a slow service stays up during an upgrade and a new setting; a worker and a manager exchange roles",
        hosts: &["m1", "m2", "m3", "w1", "w2", "w3"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(upgrade::maintenance::changes(test)),
    },
    Case {
        name: "hard/mixed",
        about: "Ubuntu, Rocky Linux and SLES in one cluster: an apply, an engine upgrade and a reset, on hosts with a history",
        // The test case starts the Rocky Linux and SLES hosts itself.
        hosts: &["m1"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(mixed::run(test)),
    },
    Case {
        name: "hard/downloads",
        about: "with apt, dnf and zypper, a dead repository drains no worker, and a failed upgrade changes no sources",
        // The test case starts the Rocky Linux and SLES hosts itself.
        hosts: &["m1", "w1"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(downloads::run(test)),
    },
    Case {
        name: "hard/foreign-engines",
        about: "engines that are not MCR are refused before any change, and the printed commands remove them",
        // The test case starts the hosts with foreign engines itself.
        hosts: &["m1"],
        flavour: Flavour::Bare,
        from: State::Installed,
        leaves: State::Used,
        run: |test| Box::pin(foreign_engines::run(test)),
    },
    Case {
        name: "hard/reset",
        about: "reset with and without prune leaves hosts as they were, twice, and usable",
        hosts: &["m1", "m2", "m3", "w1"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(reset::run(test)),
    },
    Case {
        name: "hard/change",
        about: "a new host, engine settings, an environment, labels: only those hosts are touched",
        hosts: &["m1", "m2", "m3", "w1", "w2"],
        flavour: Flavour::Bare,
        from: State::Installed,
        leaves: State::Installed,
        run: |test| Box::pin(change::run(test)),
    },
    Case {
        name: "hard/diagnosis",
        about: "a closed port stops a promotion; a partitioned manager and stale addresses are named, with safe hints",
        hosts: &["m1", "m2", "m3", "w1", "w2"],
        flavour: Flavour::Bare,
        from: State::Installed,
        leaves: State::Used,
        run: |test| Box::pin(diagnosis::run(test)),
    },
    Case {
        name: "hard/outages",
        about: "a dead engine, a frozen host, a new host key, another swarm, a slow way, a reboot",
        // The hosts that `hard/change` leaves, so `lab run hard/change hard/outages` installs only once.
        hosts: &["m1", "m2", "m3", "w1", "w2", "w3"],
        flavour: Flavour::Bare,
        from: State::Installed,
        leaves: State::Used,
        run: |test| Box::pin(outages::run(test)),
    },
    Case {
        name: "hard/interrupted",
        about: "Ctrl-C at four points, kill -9, a cut connection, two applies at once",
        hosts: &["m1", "m2", "m3", "w1"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(interrupted::run(test)),
    },
    Case {
        name: "hard/backup-signals",
        about: "after one or two signals during the MKE, MSR or swarm backup, the next backup works",
        hosts: &["m1", "w1"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(backup_signals::run(test)),
    },
    Case {
        name: "hard/adopt",
        about: "a cluster with hand-made settings: `init --from-cluster`, then an apply that restarts nothing",
        hosts: &["m1", "m2", "w1"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(adopt::run(test)),
    },
    Case {
        name: "hard/adopted",
        about: "a cluster of the Go Launchpad: plan, change, reset with and without prune",
        hosts: &["m1", "m2", "w1"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(adopted::run(test)),
    },
    Case {
        name: "hard/logins",
        about: "login shells that are not Bourne's and chat, few sessions, sudo that refuses, doas",
        hosts: &["m1", "w1", "w2", "w3"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(logins::run(test)),
    },
    Case {
        name: "hard/shortage",
        about: "no packages, no room, a registry that refuses, one with a CA of its own",
        hosts: &["m1", "w1"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(shortage::run(test)),
    },
    Case {
        name: "hard/files",
        about: "`files` give new hosts a mirror and a registry; harmful drop-ins are refused; a reset removes only what was created",
        // The test case starts the worker itself.
        hosts: &["m1"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(files::run(test)),
    },
    Case {
        name: "hard/ports",
        about: "firewalls between hosts are named before an engine is installed, and no port stays open",
        hosts: &["m1", "w1", "w2"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(ports::run(test)),
    },
    Case {
        name: "hard/images",
        about: "images of an archive leave this machine once, and hosts copy them from each other",
        hosts: &["m1", "w1", "w2", "w3", "w4", "w5", "w6", "w7"],
        flavour: Flavour::Engine,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(images::run(test)),
    },
    Case {
        name: "hard/current-engine",
        about: "with the containerd store: restores, an upgrade to the newest engine and client, archives and a reset",
        hosts: &["m1", "w1"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(current_engine::run(test)),
    },
    Case {
        name: "hard/ways",
        about: "bastions, names that only they resolve, IPv6, a second interface",
        hosts: &["m1", "w1", "w2", "w9"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(network_paths::run(test)),
    },
    Case {
        name: "hard/thirty",
        about: "3 managers and 27 workers: installed at the first try, one engine setting changed, reset",
        hosts: THIRTY,
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(thirty::run(test)),
    },
    Case {
        name: "hard/upgrade",
        about: "engines and MKE of a healthy cluster are upgraded, and a lost manager is replaced",
        hosts: &["m1", "m2", "m3", "w1", "w2", "w3", "w4"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(upgrade::healthy(test)),
    },
    Case {
        name: "hard/degraded-upgrade",
        about: "a changed data-root is refused; upgrades with a stopped and a lost manager keep the cluster",
        hosts: &["m1", "m2", "m3", "w1", "w2"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(upgrade::run(test)),
    },
    Case {
        name: "hard/power-cut",
        about: "the leader loses its power while its engine is upgraded",
        hosts: &["m1", "m2", "m3", "w1", "w2"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(upgrade::power_cut(test)),
    },
    Case {
        name: "hard/recovery",
        about: "recover after two lost managers, and a swarm backup restored on new ones, keep workloads and settings",
        hosts: &["m1", "m2", "m3", "w1"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(recovery::run(test)),
    },
    Case {
        name: "hard/recovery-refusals",
        about: "recover refuses while the other managers run but reject the login, and with autolock",
        hosts: &["m1", "m2", "m3", "w1"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(recovery_refusals::run(test)),
    },
    Case {
        name: "hard/window",
        about: "the engines of 12 hosts are upgraded, a quarter of the workers at a time",
        hosts: &[
            "m1", "m2", "m3", "w1", "w2", "w3", "w4", "w5", "w6", "w7", "w8", "w9",
        ],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(upgrade::window(test)),
    },
    Case {
        name: "hard/air-gap",
        about: "a cluster without internet is installed from a bundle, and upgraded from a second one",
        // The test case starts the other hosts itself.
        hosts: &["m1", "w1"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(air_gap::run(test)),
    },
    Case {
        name: "hard/frozen",
        about: "a host that freezes in the middle of an apply, an engine that hangs",
        hosts: &["m1", "w1", "w2"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(frozen::run(test)),
    },
    Case {
        name: "hard/turns",
        about: "slow engines keep serving; after a setting that prevents the start, all hosts survive a reboot",
        hosts: &["m1", "w1", "w2"],
        flavour: Flavour::Bare,
        from: State::Installed,
        leaves: State::Used,
        run: |test| Box::pin(turns::run(test)),
    },
    Case {
        name: "hard/qualify",
        about: "`./dev qualify` refuses a host with data, and takes bare hosts through all its steps",
        hosts: &["m1", "w1", "w2"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(qualify::run(test)),
    },
    Case {
        name: "hard/isolation",
        about: "hosts and their containers reach nothing outside the lab's network, and fail at once",
        hosts: &["m1"],
        flavour: Flavour::Engine,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(isolation::run(test)),
    },
    Case {
        name: "hard/msr",
        about: "MSR on three systems: installed, upgraded, a lost host replaced, removed",
        // The test case starts the Rocky Linux and SLES hosts itself.
        hosts: &["m1", "w1"],
        flavour: Flavour::Bare,
        from: State::Bare,
        leaves: State::Used,
        run: |test| Box::pin(msr::run(test)),
    },
];

/// Three managers and 27 workers.
const THIRTY: &[&str] = &[
    "m1", "m2", "m3", "w1", "w2", "w3", "w4", "w5", "w6", "w7", "w8", "w9", "w10", "w11", "w12",
    "w13", "w14", "w15", "w16", "w17", "w18", "w19", "w20", "w21", "w22", "w23", "w24", "w25",
    "w26", "w27",
];

/// The context of a test case: the lab, the binary under test, the fault to inject, and the failed checks.
pub(crate) struct TestContext {
    pub(crate) lab: Lab,
    launchpad: Option<Launchpad>,
    fault: Option<&'static Fault>,
    is_planted: bool,
    /// Notified when a check reports the planted fault.
    detected: Arc<Notify>,
    problems: Vec<String>,
}

impl TestContext {
    /// Creates a context for `lab`, which may already have running hosts.
    pub(crate) fn new(lab: Lab) -> Self {
        Self {
            lab,
            launchpad: None,
            fault: None,
            is_planted: false,
            detected: Arc::default(),
            problems: Vec::new(),
        }
    }

    /// Replaces all running hosts with fresh ones.
    pub(crate) async fn start_hosts(&mut self, names: &[&str], flavour: Flavour) -> Result<()> {
        let names = names
            .iter()
            .map(|name| name.parse())
            .collect::<Result<Vec<Name>>>()?;
        self.lab.remove_hosts().await?;
        self.lab.add_hosts(&names, flavour).await
    }

    /// Sets the launchpad binary under test.
    pub(crate) fn use_launchpad(&mut self, binary: &Path) -> Result<()> {
        let output = self.lab.dir().join("output");
        self.launchpad = Some(Launchpad::new(binary, &self.lab.home(), &output)?);
        Ok(())
    }

    /// Installs a cluster on all hosts, and checks that it has converged.
    pub(crate) async fn install(&mut self) -> Result<()> {
        let config = self.save(&self.lab.config())?;
        self.launchpad()?
            .run(&["apply", "-c", &config])
            .await?
            .expect(0)?;
        // MKE agents start their containers asynchronously, some of them after `apply` has exited.
        converged::check(self, MKE_VERSIONS[0]).await?;
        Ok(())
    }

    /// Returns the problems recorded since the last call.
    pub(crate) fn take_problems(&mut self) -> Vec<String> {
        std::mem::take(&mut self.problems)
    }

    pub(crate) fn launchpad(&self) -> Result<&Launchpad> {
        self.launchpad
            .as_ref()
            .context("this test case does not run launchpad")
    }

    /// Starts a command with `config`.
    pub(crate) fn start(&self, config: &Config, words: &[&str]) -> Result<Running> {
        let path = self.save(config)?;
        // Everything after `--` belongs to the operator's command.
        let end = words.iter().position(|word| *word == "--");
        let (own, command) = words.split_at(end.unwrap_or(words.len()));
        self.launchpad()?
            .start(&[own, &["-c", &path], command].concat())
    }

    /// Runs a command that must exit with `status`, and returns its output.
    pub(crate) async fn expect(
        &self,
        config: &Config,
        words: &[&str],
        status: i32,
    ) -> Result<String> {
        // Machines slow down far more than containers when the processors are busy.
        let patience = if self.lab.images.machine.is_some() {
            3
        } else {
            1
        };
        let run = self
            .start(config, words)?
            .finish(DEADLINE * patience)
            .await?
            .expect(status)?;
        self.say(format!("{} took {}", words[0], seconds(run.took)));
        Ok(run.text())
    }

    /// Records a problem unless `is_true`. The test case continues, so that one run reports all problems.
    pub(crate) fn check(&mut self, is_true: bool, problem: impl FnOnce() -> String) {
        if !is_true {
            self.problem(problem());
        }
    }

    /// Records a problem unless `found` equals `wanted`.
    pub(crate) fn check_equal<T: PartialEq + fmt::Debug>(
        &mut self,
        what: &str,
        found: T,
        wanted: T,
    ) {
        if found != wanted {
            self.problem(format!("{what}: {found:?} instead of {wanted:?}"));
        }
    }

    /// Records a problem unless `output` contains `words`.
    pub(crate) fn check_contains(&mut self, output: &str, words: &str) {
        self.check(output.contains(words), || {
            format!("`{words}` is missing from:\n{output}")
        });
    }

    /// Prints and records a problem.
    pub(crate) fn problem(&mut self, problem: String) {
        let mut lines = problem.lines();
        self.lab
            .progress
            .say(format!("problem: {}", lines.next().unwrap_or_default()));
        self.lab
            .progress
            .detail(lines.collect::<Vec<_>>().join("\n"));
        if self.is_planted && self.fault.is_some_and(|fault| problem.contains(fault.sign)) {
            self.detected.notify_one();
        }
        self.problems.push(problem);
    }

    /// Marks the injection point `name`, and injects the selected fault if it belongs there.
    pub(crate) async fn moment(&mut self, name: &str) -> Result<()> {
        match self.fault {
            Some(fault) if fault.moment == name => {
                self.lab.progress.say(format!(
                    "planting the fault `{}`: {}",
                    fault.name, fault.about
                ));
                self.is_planted = true;
                let planted = (fault.plant)(&mut self.lab).await;
                planted.with_context(|| format!("cannot plant the fault `{}`", fault.name))
            }
            _ => Ok(()),
        }
    }

    /// Writes the configuration and returns the path for the command line.
    pub(crate) fn save(&self, config: &Config) -> Result<String> {
        let path = self.lab.dir().join("launchpad.yaml");
        config.save(&path)?;
        Ok(path.display().to_string())
    }

    pub(crate) fn say(&self, line: impl AsRef<str>) {
        self.lab.progress.say(line);
    }
}

/// The result of a test case or a fault injection.
#[derive(Debug)]
pub(crate) struct Outcome {
    name: String,
    took: Duration,
    problems: Vec<String>,
}

impl Outcome {
    fn new(name: &str, took: Duration, problems: Vec<String>) -> Self {
        Self {
            name: name.to_owned(),
            took,
            problems,
        }
    }

    /// Returns whether there were no problems.
    pub(crate) fn is_green(&self) -> bool {
        self.problems.is_empty()
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let word = if self.is_green() { "ok    " } else { "FAILED" };
        write!(f, "{word} {} ({})", self.name, seconds(self.took))?;
        for problem in &self.problems {
            let line: String = problem
                .lines()
                .next()
                .unwrap_or_default()
                .chars()
                .take(160)
                .collect();
            write!(f, "\n             - {line}")?;
        }
        Ok(())
    }
}

/// The name prefix of slow test cases, which run only on request.
const HARD: &str = "hard/";

/// The name prefixes of the slow test cases that need no hosts with rpm.
const WITHOUT_RPM: [&str; 4] = [
    "hard/state-",
    "hard/patch-real",
    "hard/upkeep",
    "hard/degraded-upgrade",
];

/// Returns the named test cases, or the CI set if `names` is empty. `hard` selects all hard ones.
pub(crate) fn select(names: &[String]) -> Result<Vec<&'static Case>> {
    let (hard, usual): (Vec<_>, Vec<_>) = CASES.iter().partition(|case| case.is_hard());
    if names.is_empty() {
        return Ok(usual);
    }
    let mut found = Vec::new();
    for name in names {
        if name == HARD.trim_end_matches('/') {
            found.extend(&hard);
        } else {
            found.push(by_name(name)?);
        }
    }
    Ok(found)
}

/// Returns the systems that `cases` need. Each may use the stand-ins, and hard ones may add hosts with rpm.
pub(crate) fn systems(cases: &[&Case]) -> Systems {
    let mut systems = Flavour::systems(cases.iter().map(|case| case.flavour));
    systems.has_stand_ins = true;
    let may_add_rpm = |case: &&Case| {
        case.is_hard() && !WITHOUT_RPM.iter().any(|start| case.name.starts_with(start))
    };
    systems.has_rpm |= cases.iter().any(may_add_rpm);
    systems
}

/// Returns the named test cases on machines, or all of them if `names` is empty.
pub(crate) fn select_on_machines(names: &[String]) -> Result<Vec<&'static Case>> {
    if names.is_empty() {
        return Ok(machines::CASES.iter().collect());
    }
    let named = |name| by_name(&format!("machines/{name}"));
    names.iter().map(named).collect()
}

/// Returns the faults of test cases on machines.
pub(crate) fn faults_on_machines(cases: &[&Case]) -> Vec<&'static Fault> {
    let is_selected = |fault: &&Fault| cases.iter().any(|case| case.name == fault.case);
    machines::FAULTS.iter().filter(is_selected).collect()
}

fn all_cases() -> impl Iterator<Item = &'static Case> {
    CASES.iter().chain(machines::CASES)
}

fn all_faults() -> impl Iterator<Item = &'static Fault> {
    fault::FAULTS.iter().chain(machines::FAULTS)
}

fn by_name(name: &str) -> Result<&'static Case> {
    let found = all_cases().find(|case| case.name == name);
    found.with_context(|| {
        let known: Vec<&str> = all_cases().map(|case| case.name).collect();
        format!(
            "there is no test case `{name}`; there are {}",
            known.join(", ")
        )
    })
}

/// Returns the named faults, or all if `names` is empty.
pub(crate) fn select_faults(names: &[String]) -> Result<Vec<&'static Fault>> {
    if names.is_empty() {
        return Ok(fault::FAULTS.iter().collect());
    }
    let mut found = Vec::new();
    for name in names {
        match fault::FAULTS.iter().find(|fault| fault.name == name) {
            Some(fault) => found.push(fault),
            None => bail!("there is no fault `{name}`"),
        }
    }
    Ok(found)
}

/// Lists test cases and faults.
pub(crate) fn list() -> String {
    let cases = all_cases().map(|case| format!("{:<16} {}\n", case.name, case.about));
    let faults =
        all_faults().map(|fault| format!("{:<26} ({}) {}\n", fault.name, fault.case, fault.about));
    format!(
        "Test cases:\n{}\nFaults that must turn a test case red:\n{}",
        cases.collect::<String>(),
        faults.collect::<String>()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_case_has_a_fault_and_every_fault_a_case() {
        for case in all_cases() {
            let has_fault = all_faults().any(|fault| fault.case == case.name);
            assert!(has_fault, "no fault for {}", case.name);
        }
        for fault in all_faults() {
            assert!(by_name(fault.case).is_ok(), "{}", fault.name);
            let namesakes = all_faults().filter(|one| one.name == fault.name);
            assert_eq!(namesakes.count(), 1, "{}", fault.name);
        }
    }

    #[test]
    fn hard_cases_run_only_if_they_are_named() {
        let names = |asked: &[&str]| -> Vec<&str> {
            let asked: Vec<String> = asked.iter().map(ToString::to_string).collect();
            let found = select(&asked).unwrap();
            found.iter().map(|case| case.name).collect()
        };

        assert!(names(&[]).iter().all(|name| !name.contains('/')));
        assert!(names(&["hard"]).iter().all(|name| name.starts_with(HARD)));
        assert_eq!(names(&[]).len() + names(&["hard"]).len(), CASES.len());
        assert_eq!(names(&["again", "hard/frozen"]), ["again", "hard/frozen"]);
    }

    #[test]
    fn ci_builds_only_one_base_and_no_hosts_with_rpm() {
        let systems = systems(&select(&[]).unwrap());

        assert!(!systems.has_rpm);
        assert_eq!(
            systems.debian,
            [crate::recipe::debian::Release::Bookworm].into()
        );
    }

    #[test]
    fn every_case_has_valid_host_names() {
        for name in all_cases().flat_map(|case| case.hosts) {
            assert!(name.parse::<Name>().is_ok(), "{name}");
        }
    }
}
