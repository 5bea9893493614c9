//! Runs the test script on hosts. One round trip finds the addresses, and a second one tests links.

use std::collections::{BTreeMap, BTreeSet};

use configurer::overlay::{self, Ingress, Reach};
use futures_util::future::join_all;
use phase::{Failure, HostId};
use rig::Command;

use super::judge::{Link, Results};
use crate::facts::{Facts, NodeState};
use crate::run::failure::explain;
use crate::run::{Hosts, Run};

const FAILED: &str = "cannot test the overlay network";

/// The command that describes each of some hosts.
pub(crate) type Probes = BTreeMap<HostId, Command>;

/// Returns `None` for a host that cannot be tested.
pub(crate) fn command(facts: &Facts) -> Option<Command> {
    let command = facts.platform().ok()?.test_overlay()?;
    facts.has_root().then_some(command)
}

/// Returns whether a host runs a node that the managers list as ready.
pub(crate) fn is_ready(hosts: &Hosts, facts: &Facts) -> bool {
    let node = facts.node_id().and_then(|id| hosts.cluster.nodes.get(id));
    facts.is_running_node() && node.is_some_and(|node| node.state == NodeState::Ready)
}

impl Results {
    /// Replaces what is known about the place of `hosts` in the ingress network.
    pub(crate) async fn describe(&mut self, run: &Run, probes: &Probes, hosts: BTreeSet<HostId>) {
        let describe = |host| async move {
            let parse = |text: String| Ingress::parse(&text).ok_or_else(unexpected);
            let answer = ask(run, host, probes[&host].clone()).await;
            (host, answer.and_then(parse))
        };
        for (host, answer) in join_all(hosts.into_iter().map(describe)).await {
            self.ingress.remove(&host);
            self.unknown.remove(&host);
            match answer {
                Ok(ingress) => drop(self.ingress.insert(host, ingress)),
                Err(failure) => drop(self.unknown.insert(host, failure)),
            }
        }
    }

    /// Tests those of `links` that have not passed yet, and forgets all others.
    pub(crate) async fn dial(&mut self, run: &Run, probes: &Probes, links: BTreeSet<Link>) {
        self.links.retain(|link, _| links.contains(link));
        let mut due = BTreeMap::<_, (Vec<_>, Vec<_>)>::new();
        for (from, to) in links {
            let has_passed = self.links.get(&(from, to)) == Some(&Reach::All);
            if let (Some(peer), false) = (self.attachment(to), has_passed) {
                let (hosts, peers) = due.entry(from).or_default();
                hosts.push(to);
                peers.push(peer);
            }
        }
        let dials = due.iter().filter_map(|(&from, (_, peers))| {
            let command = overlay::dial(&probes[&from], &self.attachment(from)?, peers);
            Some(async move { (from, ask(run, from, command).await) })
        });
        for (from, answer) in join_all(dials.collect::<Vec<_>>()).await {
            let (hosts, peers) = &due[&from];
            let reached = answer.and_then(|text| {
                let reached = overlay::reached(&text);
                let each = peers.iter().map(|peer| reached.get(&peer.address).copied());
                each.collect::<Option<Vec<_>>>().ok_or_else(unexpected)
            });
            match reached {
                Ok(reached) => {
                    let links = hosts.iter().map(|to| (from, *to));
                    self.links.extend(links.zip(reached));
                }
                Err(failure) => drop(self.unknown.insert(from, failure)),
            }
        }
    }
}

async fn ask(run: &Run, host: HostId, command: Command) -> Result<String, Failure> {
    let output = run.host(host)?.run(command).await;
    let output = output.map_err(|error| explain(FAILED, &error))?;
    Ok(output.stdout_text().to_string())
}

fn unexpected() -> Failure {
    Failure::new(format!("{FAILED}: the host gave an incomplete answer"))
}
