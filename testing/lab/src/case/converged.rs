//! The postconditions of a successful `apply`, checked on the hosts.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};

use super::TestContext;
use super::interrupted::wait_for;
use crate::https::TrustedCa;
use crate::lab::Host;
use crate::lab::cluster::{self, Node, SANS};

/// The label of every node that Launchpad manages.
const MANAGED: &str = "com.mirantis.launchpad.managed";

/// The label of managers that holds the name of the cluster.
const CLUSTER: &str = "com.mirantis.launchpad.cluster";

/// Timeout for the API to become healthy after the last node change.
const HEALTHY: Duration = Duration::from_secs(60);

/// Timeout for workers to report to a newly elected leader.
const KNOWN: Duration = Duration::from_secs(30);

/// Checks nodes, roles, labels, certificates, health, and the engines of all hosts.
pub(crate) async fn check(test: &mut TestContext, version: &str) -> Result<TrustedCa> {
    let hosts = test.lab.hosts.clone();
    let ca = check_hosts(test, &hosts, "", version).await?;
    check_repositories(test, &hosts, 1).await?;
    Ok(ca)
}

/// Checks the name of the cluster that every manager has recorded; workers have none.
pub(crate) async fn check_name(test: &mut TestContext, name: Option<&str>) -> Result<()> {
    for node in cluster::nodes(test.lab.managers()[0]).await? {
        let what = format!("label {CLUSTER} of {}", node.hostname);
        let found = node.labels.get(CLUSTER).map(String::as_str);
        test.check_equal(&what, found, name.filter(|_| node.role == "manager"));
    }
    Ok(())
}

/// Checks that each host has `wanted` Mirantis repository files.
pub(crate) async fn check_repositories(
    test: &mut TestContext,
    hosts: &[Host],
    wanted: usize,
) -> Result<()> {
    let places = "/etc/apt/sources.list.d /etc/yum.repos.d /etc/zypp/repos.d";
    // Launchpad's hint renames files to `*.disabled`, which package managers ignore.
    let script = format!("grep -rlsF --exclude='*.disabled' repos.mirantis.com {places} | wc -l");
    for host in hosts {
        let found = host.sh(&script).await?;
        let what = format!("the repositories of the product on {}", host.name);
        test.check_equal(&what, found.text(), &wanted.to_string());
    }
    Ok(())
}

/// Checks the nodes, the API and the engines of `hosts`. `domain` is the suffix of their host names.
pub(crate) async fn check_hosts(
    test: &mut TestContext,
    hosts: &[Host],
    domain: &str,
    version: &str,
) -> Result<TrustedCa> {
    let managers: Vec<&Host> = hosts.iter().filter(|host| host.name.is_manager()).collect();
    let nodes = check_members(test, hosts, domain, managers[0]).await?;
    check_sans(test, hosts, &nodes);
    let ca = cluster::ca(managers[0], version).await?;
    // Connecting by IP address also verifies that each certificate covers it and is signed by the cluster's CA.
    cluster::wait_healthy(&managers, &ca, HEALTHY).await?;
    for host in hosts {
        check_engine(test, host, version).await?;
    }
    Ok(ca)
}

/// Checks that exactly `hosts` are ready nodes, with their roles and launchpad's label. Returns the nodes.
pub(super) async fn check_members(
    test: &mut TestContext,
    hosts: &[Host],
    domain: &str,
    leader: &Host,
) -> Result<Vec<Node>> {
    let started = Instant::now();
    let nodes = loop {
        let nodes = cluster::nodes(leader).await?;
        let is_known = nodes.iter().all(|node| node.state != "unknown");
        if is_known || started.elapsed() > KNOWN {
            break nodes;
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    };
    let found: Vec<String> = nodes
        .iter()
        .map(|node| {
            format!(
                "{} {} {} {}",
                node.hostname, node.role, node.state, node.availability
            )
        })
        .collect();
    let mut wanted: Vec<String> = hosts
        .iter()
        .map(|host| {
            let role = if host.name.is_manager() {
                "manager"
            } else {
                "worker"
            };
            format!("{}{domain} {role} ready active", host.name)
        })
        .collect();
    wanted.sort();
    test.check_equal("the nodes of the swarm", found, wanted);
    for node in &nodes {
        let managed = node.labels.get(MANAGED).map(String::as_str);
        test.check_equal(
            &format!("label {MANAGED} of {}", node.hostname),
            managed,
            Some("true"),
        );
    }
    Ok(nodes)
}

/// Checks that the label of each manager has the addresses of all managers.
fn check_sans(test: &mut TestContext, hosts: &[Host], nodes: &[Node]) {
    let addresses: BTreeSet<String> = hosts
        .iter()
        .filter(|host| host.name.is_manager())
        .map(|host| host.ip.to_string())
        .collect();
    for node in nodes {
        // MKE adds the host name to the SANs.
        let mut sans = node.labels.get(SANS).map(|sans| names(sans));
        if let Some(sans) = &mut sans {
            sans.remove(&node.hostname);
            // Existing SANs are kept, including the addresses of lost managers.
            for lost in &test.lab.lost {
                sans.remove(&lost.ip.to_string());
            }
        }
        let wanted = (node.role == "manager").then(|| addresses.clone());
        test.check_equal(&format!("label {SANS} of {}", node.hostname), sans, wanted);
    }
}

fn names(list: &str) -> BTreeSet<String> {
    list.split(',').map(str::to_owned).collect()
}

/// Checks that the MCR packages are installed, that the engine is enabled and active, and that MKE's proxy and agent run.
pub(super) async fn check_engine(test: &mut TestContext, host: &Host, version: &str) -> Result<()> {
    let script = r#"
        if command -v dpkg-query >/dev/null; then
            dpkg-query -W -f '${Package} ${db:Status-Abbrev}\n' docker-ee docker-ee-cli containerd.io
        else
            rpm -q --qf '%{NAME} ii\n' containerd.io docker-ee docker-ee-cli
        fi
        systemctl is-enabled docker.service
        systemctl is-active docker.service containerd.service
    "#;
    let found = host.sh(script).await?;
    let lines: Vec<&str> = found.stdout.lines().map(str::trim).collect();
    let wanted = vec![
        "containerd.io ii",
        "docker-ee ii",
        "docker-ee-cli ii",
        "enabled",
        "active",
        "active",
    ];
    test.check_equal(&format!("the engine of {}", host.name), lines, wanted);
    let wanted = format!("mirantis/ucp-proxy:{version} true");
    let proxy = wait_proxy(host, &wanted).await?;
    test.check_equal(
        &format!("container ucp-proxy of {}", host.name),
        proxy,
        wanted,
    );
    // The proxy starts with the engine, but the swarm replaces the agent's task only after its restart delay.
    let agent = "docker ps --format '{{.Names}}' | grep -E '^ucp-(worker-)?agent'";
    wait_for(host, agent)
        .await
        .with_context(|| format!("MKE's agent does not run on {}", host.name))
}

/// Waits for `ucp-proxy`, which the agent starts asynchronously after a node joins.
async fn wait_proxy(host: &Host, wanted: &str) -> Result<String> {
    let started = Instant::now();
    loop {
        let proxy = host
            .exec([
                "docker",
                "inspect",
                "--format",
                "{{.Config.Image}} {{.State.Running}}",
            ])
            .arg("ucp-proxy")
            .finish()
            .await?;
        // Ignore the registry part of the image name.
        let found = proxy.text();
        let found = found
            .find("mirantis/")
            .map_or(found, |start| &found[start..]);
        if found == wanted || started.elapsed() > HEALTHY {
            return Ok(found.to_owned());
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

/// Checks that a run left no temporary file, lock, package manager process or half-installed package.
pub(crate) async fn check_clean(test: &mut TestContext, when: &str) -> Result<()> {
    for host in test.lab.hosts.clone() {
        let left = leftovers(&host).await?;
        test.check(left.is_empty(), || {
            format!("{when}, {} has left on it: {left}", host.name)
        });
    }
    Ok(())
}

/// Lists the leftovers of a run on `host`. Empty if the host is clean.
pub(crate) async fn leftovers(host: &Host) -> Result<String> {
    // Finds temporary files of editors and downloads, and launchpad's files in volatile directories.
    let script = r#"
        find /etc /root /home /usr/local /usr/share/keyrings -xdev \
            \( -name '*.tmp' -o -name '*.part' -o -name '*.launchpad-*' -o -name '.launchpad*' \
            -o -name '*.dpkg-new' -o -name '*~' \) 2>/dev/null
        find /tmp /var/tmp /dev/shm -mindepth 1 -maxdepth 1 \
            ! -name 'systemd-private-*' ! -name '.*-unix' 2>/dev/null
        find /run/lock -type f 2>/dev/null
        find /run -maxdepth 1 -iname '*launchpad*' ! -name launchpad 2>/dev/null
        # The name of the last run stays: by it the next one sees that its facts are not stale.
        find /run/launchpad -mindepth 1 ! -name last-run 2>/dev/null
        pgrep -a -x 'apt-get|dpkg|apt|dnf|yum|rpm|zypper' || true
        if command -v dpkg >/dev/null; then dpkg --audit; fi
    "#;
    let found = host.sh(script).await?;
    Ok(found.stdout.lines().collect::<Vec<_>>().join("; "))
}
