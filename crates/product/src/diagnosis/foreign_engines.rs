//! Reports engines that launchpad cannot manage: all but MCR if there is a channel. It never replaces or removes them by itself.

use config::Stack;
use phase::{Finding, HostId};
use rig::shell;

use crate::check_id::CheckId;
use crate::engine::versions::installs_packages;
use crate::facts::{Facts, ForeignEngine};
use crate::run::Hosts;
use crate::swarm::unlisted_nodes::presumed_node;

/// Reports the engines that would join the cluster, or whose hosts would get the packages of MCR. An engine
/// from a known package stops any change of its host.
pub(super) fn refused(hosts: &Hosts) -> Vec<Finding> {
    let run = &hosts.run;
    let refused = each(hosts).filter(|(id, facts, engine)| {
        let is_node = facts.has_swarm_state() || presumed_node(hosts, facts).is_some();
        // A node whose own engine is stopped may merely have a user with a rootless one.
        let is_unmanaged = !run.has(Stack::Mcr) && !matches!(engine, ForeignEngine::Rootless(_));
        is_unmanaged
            || matches!(engine, ForeignEngine::Package(_))
            || run.may_change(*id) && !is_node
            || installs_packages(run, *id, facts)
    });
    let error = |(id, facts, engine)| {
        let hint = format!(
            "check the address of this host in the configuration. If it is correct, {}",
            removal(facts, engine)
        );
        CheckId::ForeignEngine.error(id, message(hosts, engine), hint)
    };
    refused.map(error).collect()
}

pub(super) fn all(hosts: &Hosts) -> Vec<Finding> {
    let warning = |(id, facts, engine)| {
        let hint = format!("to replace it, {}", removal(facts, engine));
        CheckId::ForeignEngine.warning(id, message(hosts, engine), hint)
    };
    each(hosts).map(warning).collect()
}

/// Warns that a reset keeps these engines.
pub(super) fn kept(hosts: &Hosts) -> Vec<Finding> {
    let warning = |(id, facts, engine)| {
        let message = format!(
            "{}, so the reset keeps it and its data",
            message(hosts, engine)
        );
        let hint = format!("if you no longer need it, {}", removal(facts, engine));
        CheckId::ForeignEngine.warning(id, message, hint)
    };
    each(hosts).map(warning).collect()
}

fn each(hosts: &Hosts) -> impl Iterator<Item = (HostId, &Facts, &ForeignEngine)> {
    let all = hosts.facts();
    all.filter_map(|(id, facts)| Some((id, facts, facts.engine.foreign.as_ref()?)))
}

fn message(hosts: &Hosts, engine: &ForeignEngine) -> String {
    let origin = match engine {
        ForeignEngine::Package(name) => format!("the package `{name}`"),
        ForeignEngine::Snap => "the snap `docker`".to_owned(),
        ForeignEngine::Rootless(socket) => format!("rootless Docker (`{socket}`)"),
        ForeignEngine::Program(path) => format!("`{path}`"),
        ForeignEngine::Unknown => "an unknown program".to_owned(),
    };
    if hosts.run.has(Stack::Mcr) {
        format!("the container engine comes from {origin}, not MCR")
    } else {
        format!("the container engine comes from {origin}, which launchpad cannot manage")
    }
}

fn removal(facts: &Facts, engine: &ForeignEngine) -> String {
    let action = match engine {
        ForeignEngine::Package(name) => {
            let platform = facts.platform().ok();
            match platform.and_then(|platform| platform.removal_command(name)) {
                Some(command) => format!("run `{command}` as root"),
                None => format!("remove the package `{name}`"),
            }
        }
        ForeignEngine::Snap => {
            "run `snap remove docker` as root, which also deletes its volumes".to_owned()
        }
        ForeignEngine::Program(path) => format!(
            "run `{}; {}` as root, then remove the engine's service and its other programs",
            facts.engine_command("stop"),
            shell::show(["rm", path])
        ),
        ForeignEngine::Rootless(_) => {
            "run `dockerd-rootless-setuptool.sh uninstall` as the user who owns that socket"
                .to_owned()
        }
        ForeignEngine::Unknown => {
            "uninstall the program that `ss -lxp | grep docker.sock` shows to root".to_owned()
        }
    };
    format!("move the host's workloads away and {action}. This stops all its containers")
}
