//! Gathers the facts of hosts that no configuration lists.

use std::net::IpAddr;

use config::SshEndpoint;
use configurer::paths::LINUX;
use phase::{Failure, HostId};
use rig::Host;

use crate::facts::parse::{ParseError, parse};
use crate::facts::{Discovery, EngineState, Facts, ParseContext, Sudo, SwarmState};
use crate::host::checks::privilege;
use crate::msr::storage;
use crate::ports;
use crate::run::failure::explain_briefly;
use crate::swarm::cluster_kind::has_mke_or_msr;

/// The default port of MKE and of MSR.
pub(super) const HTTPS_PORT: u16 = 443;

/// Maximum number of ports on which the controller of MKE is searched.
const MAX_CANDIDATES: usize = 8;

/// The variables that Windows hosts report in addition to those that launchpad has set.
pub(super) const PROXY_VARIABLES: [&str; 3] = ["HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY"];

/// The manager that the user has named. It lists the nodes of the cluster.
pub struct Manager {
    pub(super) ssh: SshEndpoint,
    /// The address that the connection has reached, if it is direct.
    pub(super) peer: Option<IpAddr>,
    pub(super) facts: Facts,
    /// `None` for a plain swarm.
    pub(super) mke_version: Option<String>,
    /// `None` if MKE responds on no port.
    pub(super) controller_port: Option<u16>,
}

/// Reads the facts of a host. `mark` must not occur in its files.
///
/// # Errors
///
/// Fails if the script fails, or if the login cannot become root, without which facts are missing.
pub async fn read(host: &Host, address: &str, mark: &str) -> Result<Facts, Failure> {
    let mut facts = gather(host, address, mark, HTTPS_PORT).await?;
    if let Some(replica) = facts.replica_id() {
        facts.probed.msr_storage = storage::read(host, replica).await?;
    }
    Ok(facts)
}

/// Reads the first manager.
///
/// # Errors
///
/// Fails like [`read`], and if the host is not a manager of a working swarm, or has only parts of MKE.
pub async fn read_manager(host: &Host, ssh: SshEndpoint, mark: &str) -> Result<Manager, Failure> {
    let facts = read(host, &ssh.address, mark).await?;
    let mke_version = installed_mke(&facts)?;
    let mut controller_port = (!facts.mke.is_port_closed).then_some(HTTPS_PORT);
    if mke_version.is_some() && facts.mke.ping != Some(200) {
        for port in candidates(&facts, ssh.port.unwrap_or(22)) {
            if gather(host, &ssh.address, mark, port).await?.mke.ping == Some(200) {
                controller_port = Some(port);
                break;
            }
        }
    }
    Ok(Manager {
        peer: host.connection_details().await.peer,
        ssh,
        facts,
        mke_version,
        controller_port,
    })
}

/// Returns the ports that `--controller-port` may have named, those like 8443 first.
fn candidates(facts: &Facts, ssh_port: u16) -> Vec<u16> {
    let mut found = facts.network.listening.clone();
    found.retain(|port| ![22, ssh_port].contains(port) && !ports::is_default(*port));
    found.sort_by_key(|port| port % 1000 != HTTPS_PORT);
    found.truncate(MAX_CANDIDATES);
    found
}

async fn gather(host: &Host, address: &str, mark: &str, port: u16) -> Result<Facts, Failure> {
    let failed = |error| explain_briefly("cannot gather the facts", &error);
    let discovery = Discovery {
        mark,
        sudo: Sudo::of(host, false).await.map_err(failed)?,
        controller_port: Some(port),
        replica_port: HTTPS_PORT,
        data_root: LINUX.data_root,
    };
    let output = host.run(discovery.command()).await.map_err(failed)?;
    let question = ParseContext {
        mark,
        variables: &PROXY_VARIABLES.map(str::to_owned),
        private_interface: None,
        address,
        // The offset of the host's clock is not used.
        now: 0.0,
        clock_margin: 0.0,
    };
    let mut facts = parse(&output.stdout_text(), &question).map_err(|error| match error {
        ParseError::Truncated { .. } | ParseError::NoAnswer { .. } => {
            Failure::new("cannot read the facts").caused_by(&error)
        }
        // These errors quote the facts, whose secrets are not known yet.
        ParseError::NotJson { .. } | ParseError::Field { .. } => {
            Failure::new("cannot read the facts: they are not valid JSON")
        }
    })?;
    Sudo::explain(host, &mut facts).await;
    if let Some(finding) = privilege(HostId(0), &facts).pop() {
        let mut failure = Failure::new(finding.message);
        failure.hint = finding.hint;
        return Err(failure);
    }
    Ok(facts)
}

/// Returns the version of MKE if there is one, or the reason why this host cannot describe a cluster.
fn installed_mke(facts: &Facts) -> Result<Option<String>, Failure> {
    const OTHER: &str = "pass the address of another manager";
    const NEW: &str = "pass the address of a manager. To describe a new cluster, use `--hosts`";
    let refuse = |message: &str, hint: &str| Err(Failure::new(message).hint(hint));
    match &facts.engine.state {
        EngineState::Absent => return refuse("the host has no container engine", NEW),
        EngineState::Silent(why) => {
            let hint = format!(
                "run `{}` on the host, or {OTHER}",
                facts.engine_command("start")
            );
            return refuse(&format!("the engine does not respond: {why}"), &hint);
        }
        EngineState::Running => {}
    }
    if facts.swarm.state == SwarmState::Locked {
        let hint = format!("run `docker swarm unlock` on the host, or {OTHER}");
        return refuse("the swarm of this node is locked", &hint);
    }
    if facts.is_without_leader() {
        let hint = "run again in a minute. If the error persists, start the other managers: more \
                    than half of them must be available";
        return refuse(
            "the swarm has no leader, so its nodes cannot be listed",
            hint,
        );
    }
    if !facts.swarm.is_member() {
        return refuse("the host is not a node of a swarm", NEW);
    }
    if !facts.swarm.is_manager {
        let mut managers = Vec::from_iter(facts.swarm.managers.values().map(String::as_str));
        managers.sort_unstable();
        let hint = format!("pass the address of a manager: {}", managers.join(", "));
        return refuse("the host is a worker, which cannot list the nodes", &hint);
    }
    let mke = &facts.mke;
    match mke.proxy_version.as_ref().or(mke.deployed_version.as_ref()) {
        Some(version) if !mke.services.is_empty() => Ok(Some(version.clone())),
        _ if !has_mke_or_msr(facts) => Ok(None),
        Some(_) | None => refuse(
            "MKE is only partly installed",
            "see `docker ps -a` on the host. To finish the install, list the nodes with `--hosts`",
        ),
    }
}
