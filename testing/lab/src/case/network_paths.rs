//! Network paths to hosts: a bastion, names that only the bastion resolves, IPv6, and a second interface for
//! traffic between nodes.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use futures_util::future::try_join_all;
use serde_json::json;

use super::refusal::{Baseline, ExpectedRefusal, refused};
use super::{TestContext, converged};
use crate::command::Cmd;
use crate::lab::services::MKE_VERSIONS;
use crate::lab::{Config, Host, PREFIX};
use crate::paths::write;
use crate::recipe::host::USER;

const DOMAIN: &str = ".lab.example";

/// The bastion, which is not part of the cluster.
const BASTION: &str = "w9";

/// The hosts that are reachable only through the bastion: one by `ssh.bastion`, and one by `ProxyJump`.
const BEHIND: [&str; 2] = ["m1", "w1"];

/// The address of this machine in the lab's network.
const MACHINE: &str = "10.77.0.1";

/// The second interface, and the network on it.
const INTERFACE: &str = "lab1";
const PRIVATE: &str = "10.77.9";

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let bastion = test.lab.host(BASTION)?.clone();
    let hosts: Vec<Host> = test
        .lab
        .hosts
        .iter()
        .filter(|host| host.name != bastion.name)
        .cloned()
        .collect();
    set_up(&hosts, &bastion).await?;
    let config = config(test, &hosts, &bastion)?;
    let path = test.save(&config)?;
    closed_bastion(test, &path, &hosts, &bastion).await?;

    let before = bastion.ssh_count().await?;
    test.launchpad()?
        .run(&["apply", "-c", &path])
        .await?
        .expect(0)?;
    let plan = test.launchpad()?.run(&["plan", "-c", &path]).await?;
    test.check_equal("the exit status of a plan with nothing to do", plan.code, 0);
    let logins = bastion.ssh_count().await?.since(before).logins;
    test.moment("after-apply").await?;
    // Once by `bastion` and once by `ProxyJump`, for each of the two runs.
    test.check((2..=4).contains(&logins), || {
        format!("two runs have logged in to the bastion {logins} times")
    });
    check_ways(test, &hosts).await?;
    converged::check_hosts(test, &hosts, DOMAIN, MKE_VERSIONS[0]).await?;
    converged::check_repositories(test, &hosts, 1).await?;
    converged::check_clean(test, "after an apply").await
}

fn full_name(host: &Host) -> String {
    format!("{}{DOMAIN}", host.name)
}

fn last_octet(host: &Host) -> u8 {
    host.ip.octets()[3]
}

fn six(host: &Host) -> String {
    format!("fd77::1:{}", last_octet(host))
}

fn is_behind(host: &Host) -> bool {
    BEHIND.contains(&host.name.to_string().as_str())
}

/// Sets up host names, interfaces and addresses, and blocks direct access to the hosts behind the bastion.
async fn set_up(hosts: &[Host], bastion: &Host) -> Result<()> {
    Cmd::new("ip")
        .args([
            "-6",
            "address",
            "replace",
            "fd77::ff/64",
            "dev",
            PREFIX,
            "nodad",
        ])
        .run()
        .await?;
    let names: String = hosts
        .iter()
        .map(|host| format!("{} {}\n", host.ip, full_name(host)))
        .collect();
    bastion
        .exec(["tee", "-a", "/etc/hosts"])
        .input(names)
        .run()
        .await?;
    try_join_all(hosts.iter().map(|host| async move {
        let (name, number) = (full_name(host), last_octet(host));
        // Direct connections have this machine's source address, and are dropped.
        let close = if is_behind(host) {
            format!("iptables -I INPUT -s {MACHINE} -p tcp -j DROP")
        } else {
            format!(
                "sysctl -qw net.ipv6.conf.eth0.disable_ipv6=0\n\
                 ip -6 address add {}/64 dev eth0 nodad",
                six(host)
            )
        };
        let script = format!(
            "set -eu\n\
             echo {name} >/etc/hostname; hostname {name}; echo '{ip} {name}' >>/etc/hosts\n\
             ip link add {INTERFACE} link eth0 type macvlan mode bridge\n\
             ip address add {PRIVATE}.{number}/24 dev {INTERFACE}\n\
             ip link set {INTERFACE} up\n{close}\n",
            ip = host.ip,
        );
        host.sh(&script).await
    }))
    .await
    .context("the ways to the hosts cannot be laid")?;
    Ok(())
}

/// Configures the path to each host, partly in `launchpad.yaml` and partly in `~/.ssh/config`.
fn config(test: &TestContext, hosts: &[Host], bastion: &Host) -> Result<Config> {
    let key = test.lab.key();
    let mut config = test.lab.signed(Config::of(hosts, &key));
    for host in hosts {
        config = config.with_host(host, "privateInterface", json!(INTERFACE));
        if host.name.to_string() == BEHIND[0] {
            let bastion =
                json!({ "address": bastion.ip.to_string(), "user": USER, "keyPath": key });
            config = config.with_host(host, "ssh/bastion", bastion);
        }
        let address = if is_behind(host) {
            full_name(host)
        } else {
            six(host)
        };
        // Set the address last, because `with_host` finds the host by its IP address.
        config = config.with_host(host, "ssh/address", json!(address));
    }
    let ssh_config = ssh_config(bastion, &key);
    write(&test.lab.home().join(".ssh/config"), ssh_config)?;
    Ok(config)
}

fn ssh_config(bastion: &Host, key: &Path) -> String {
    format!(
        "Host {}{DOMAIN}\n  ProxyJump {USER}@{ip}\n\nHost {ip}\n  IdentityFile {}\n  IdentitiesOnly yes\n",
        BEHIND[1],
        key.display(),
        ip = bastion.ip,
    )
}

/// Checks the error for a bastion that disables TCP forwarding.
async fn closed_bastion(
    test: &mut TestContext,
    path: &str,
    hosts: &[Host],
    bastion: &Host,
) -> Result<()> {
    let set = |allowed: &str| {
        format!(
            "echo 'AllowTcpForwarding {allowed}' >/etc/ssh/sshd_config.d/forwarding.conf; systemctl reload ssh"
        )
    };
    bastion.sh(&set("no")).await?;
    let before = Baseline::of(hosts).await?;
    let address = bastion.ip.to_string();
    let when = "behind a bastion that does not forward";
    let behind = BEHIND.map(|name| format!("{name}{DOMAIN}"));
    let refusal = ExpectedRefusal {
        when,
        within: Duration::from_secs(20),
        says: &[
            &address,
            &behind[0],
            &behind[1],
            "refuses to forward",
            "`AllowTcpForwarding`",
        ],
        never_says: &[],
    };
    refused(test, &["apply", "-c", path], &refusal).await?;
    before.check_unchanged(test, when).await?;
    bastion.sh(&set("yes")).await?;
    Ok(())
}

/// Checks that no connection tried to bypass the bastion, and that the nodes use the second interface.
/// Then removes the firewall rules, so that later checks can reach the hosts.
async fn check_ways(test: &mut TestContext, hosts: &[Host]) -> Result<()> {
    for host in hosts {
        let address = host
            .exec(["docker", "info", "--format", "{{.Swarm.NodeAddr}}"])
            .run()
            .await?;
        let wanted = format!("{PRIVATE}.{}", last_octet(host));
        test.check_equal(
            &format!("the address of the node {}", host.name),
            address.text(),
            &wanted,
        );
        if !is_behind(host) {
            continue;
        }
        let script = format!(
            "iptables -nvxL INPUT | awk '$8 == \"{MACHINE}\" {{ print $1 }}'; \
             iptables -D INPUT -s {MACHINE} -p tcp -j DROP"
        );
        let packets = host.sh(&script).await?;
        test.check_equal(
            &format!("packets of this machine that were dropped by {}", host.name),
            packets.text(),
            "0",
        );
    }
    Ok(())
}
