//! Packet filter rules on this machine that keep the traffic of hosts, and of their containers, inside the lab.
//!
//! An internal Docker network would not do: its containers have no default route, unlike real hosts.

use anyhow::{Context, Result};

use super::services::NAME_SERVER;
use super::{PREFIX, SUBNET};
use crate::command::Cmd;

/// The lab's chain in the `filter` table, which gets all packets that leave the lab.
pub(crate) const CHAIN: &str = "LAUNCHPAD-LAB-OUTSIDE";

/// Returns the rules in the machine's own chains, each with its table.
fn hooks() -> Vec<(&'static str, String)> {
    let mut hooks = vec![
        (
            "filter",
            format!("DOCKER-USER -i {PREFIX} ! -o {PREFIX} -j {CHAIN}"),
        ),
        (
            "filter",
            format!("INPUT -i {PREFIX} ! -d {SUBNET} -j {CHAIN}"),
        ),
        // Without bridge netfilter, the answer to a redirected query would bypass this machine, and be ignored.
        (
            "nat",
            format!("POSTROUTING -d {NAME_SERVER} -m conntrack --ctstate DNAT -j MASQUERADE"),
        ),
    ];
    // The engines of hosts give their containers public name servers. Rejecting these queries is not enough: the
    // kernel limits the rate of ICMP errors, and the resolver of engine 20.10 does not pass errors on.
    for protocol in ["udp", "tcp"] {
        let queries = format!("-i {PREFIX} ! -d {SUBNET} -p {protocol} --dport 53");
        hooks.push((
            "nat",
            format!("PREROUTING {queries} -j DNAT --to-destination {NAME_SERVER}"),
        ));
    }
    hooks
}

/// Rejects all traffic that leaves the lab's network, and redirects DNS queries to the lab's name server.
pub(crate) async fn add_rules() -> Result<()> {
    let chain = [
        format!("-N {CHAIN}"),
        format!("-A {CHAIN} -p tcp -j REJECT --reject-with tcp-reset"),
        format!("-A {CHAIN} -j REJECT"),
    ];
    let chain = chain.into_iter().map(|rule| ("filter", rule));
    let hooks = hooks()
        .into_iter()
        .map(|(table, rule)| (table, format!("-I {rule}")));
    for (table, rule) in chain.chain(hooks) {
        let added = iptables(table, &rule).run().await;
        added.context("cannot isolate the lab's network")?;
    }
    Ok(())
}

/// Removes the rules, if there are any.
pub(crate) async fn remove_rules() {
    for (table, rule) in hooks() {
        while iptables(table, &format!("-D {rule}")).succeeds().await {}
    }
    for action in ["-F", "-X"] {
        // The chain may not exist.
        let _ = iptables("filter", &format!("{action} {CHAIN}"))
            .finish()
            .await;
    }
}

/// Returns a command that changes a table. No argument in `words` may contain a space.
pub(crate) fn iptables(table: &str, words: &str) -> Cmd {
    Cmd::new("iptables")
        .args(["--wait", "-t", table])
        .args(words.split(' '))
}
