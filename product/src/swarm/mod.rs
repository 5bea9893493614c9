//! Commands of the swarm, and what their answers mean.

pub(crate) mod checks;
pub(crate) mod cluster_name;
pub mod health;
pub mod init_swarm;
pub mod join_swarm;
pub mod label_nodes;
pub mod leave_swarm;
pub(crate) mod node_changes;
pub(crate) mod nodes;
pub(crate) mod prune;
pub mod record_cluster_name;
pub mod unlisted_nodes;

use std::time::Duration;

use configurer::Platform;
use phase::{Context, Failure, HostId, Polled, Polling};
use rig::{Command, CommandError, Effect};
use secrecy::{ExposeSecret, SecretString};
use tokio::sync::OnceCell;

use crate::discovery::read_membership;
use crate::facts::{Facts, Swarm, SwarmState};
use crate::run::failure::{explain, explain_or};
use crate::run::linux_host::LinuxHost;
use crate::run::retry::run_with_retry;
use crate::run::{Hosts, MkeDomain};

/// How long a node may take to join. Where 30 hosts join at the same time, some need a minute.
const JOIN: Duration = Duration::from_secs(300);

/// Label of the nodes that launchpad takes care of.
pub const LABEL_MANAGED: &str = "com.mirantis.launchpad.managed";
/// Label of nodes with a replica of MSR.
pub const LABEL_MSR: &str = "com.mirantis.launchpad.managed.dtr";
/// Label by which MKE learns the names of its certificates; managers only.
pub const LABEL_SANS: &str = "com.docker.ucp.SANs";

/// $1 address to advertise, $2 the user's flags as shell text (the seed's semantics).
const INIT: &str = include_str!("scripts/init_swarm.sh");

/// How long the engine may take to make the swarm, or to run a command of the user.
const INIT_LIMIT: Duration = Duration::from_secs(120);

/// Prints both join tokens, managers' first.
const TOKENS: &str = include_str!("scripts/read_join_tokens.sh");

/// Returns the address pool to give to a new swarm, where the default one overlaps with the network of pods.
pub fn non_overlapping_pool(hosts: &Hosts) -> Option<String> {
    let addresses = &hosts.cluster.addresses;
    hosts.run.config.non_overlapping_pool(addresses)
}

/// Makes a swarm on a manager. `advertise` is the address by which the others will reach it, `flags` are the
/// user's, as shell text.
///
/// # Errors
///
/// Fails where the engine refuses.
pub async fn init(manager: &LinuxHost, advertise: &str, flags: &[String]) -> Result<(), Failure> {
    let command = Command::script(INIT, Effect::Change)
        .args([advertise, &flags.join(" ")])
        .title("docker swarm init")
        .timeout(INIT_LIMIT)
        .sensitive_output()
        .docker();
    manager.run(command).await.map(drop).map_err(|error| {
        let otherwise =
            "check that `privateInterface` or `swarmAddress` names an address of this host";
        explain_or("cannot create the swarm", &error, otherwise)
    })
}

/// Runs a command of the user on a manager: `text` is what comes after `docker`.
///
/// # Errors
///
/// Fails where the command does.
pub async fn run_users(manager: &LinuxHost, text: &str) -> Result<(), Failure> {
    let command = Command::raw(format!("docker {text}"), Effect::Change)
        .timeout(INIT_LIMIT)
        .docker();
    let ended = manager.run(command).await.map(drop);
    ended.map_err(|error| explain(&format!("cannot run `docker {text}`"), &error))
}

/// Reads the join tokens from the leader, once a run.
///
/// # Errors
///
/// Fails where the leader does not hand them out.
pub async fn join_tokens(cx: &Context<MkeDomain>, leader: HostId) -> Result<JoinTokens, Failure> {
    let host = cx.run.manager(leader)?;
    cx.run
        .cache::<OnceCell<JoinTokens>>()
        .get_or_try_init(|| async {
            let command = Command::script(TOKENS, Effect::Read)
                .title("read the join tokens")
                .timeout(Duration::from_secs(60))
                .sensitive_output()
                .docker();
            let failed = "cannot read the join tokens of the swarm";
            let output = run_with_retry(cx, leader, failed, command).await?;
            let text = output.stdout_text();
            let mut lines = text
                .lines()
                .map(str::trim)
                .filter(|line| line.starts_with("SWMTKN-"));
            match (lines.next(), lines.next()) {
                (Some(manager), Some(worker)) => {
                    let tokens = JoinTokens {
                        manager: SecretString::from(manager.to_owned()),
                        worker: SecretString::from(worker.to_owned()),
                    };
                    host.redact(&tokens.manager);
                    host.redact(&tokens.worker);
                    Ok(tokens)
                }
                _ => Err(Failure::new("the leader printed no join tokens")),
            }
        })
        .await
        .cloned()
}

/// How a host joins a swarm.
#[derive(Debug, Clone, Copy)]
pub struct Invitation<'a> {
    /// The token of its role.
    pub token: &'a SecretString,
    /// The address by which the others will reach it.
    pub advertise: &'a str,
    /// The address of a manager.
    pub leader: &'a str,
}

/// Joins a host to the swarm, and waits until it is a member.
///
/// # Errors
///
/// Fails where the engine refuses or the leader does not answer.
pub async fn join(
    cx: &Context<MkeDomain>,
    id: HostId,
    platform: &dyn Platform,
    invitation: Invitation<'_>,
) -> Result<(), Failure> {
    let host = cx.run.host(id)?;
    let Invitation {
        token,
        advertise,
        leader,
    } = invitation;
    let request = serde_json::json!({
        "ListenAddr": "0.0.0.0:2377",
        "AdvertiseAddr": advertise,
        "RemoteAddrs": [leader],
        "JoinToken": token.expose_secret(),
    });
    let command = platform.join_swarm(request.to_string());
    let hint =
        format!("check that `{leader}` can be reached from this host, and that port 2377 is open");
    match host.run(command).await {
        Ok(_) => return Ok(()),
        Err(error) if is_under_way(&error) => {}
        Err(error) => return Err(explain_or("cannot join the swarm", &error, hint)),
    }
    let joined =
        cx.wait_until(
            id,
            "the node to join the swarm",
            Polling::until(JOIN),
            || async {
                let mut facts = Facts::default();
                read_membership(host, platform, &mut facts).await?;
                let Swarm { state, error, .. } = facts.swarm;
                match state {
                    SwarmState::Active => Ok(Polled::Done(())),
                    SwarmState::Pending => Ok(Polled::NotYet(error.unwrap_or_else(|| {
                        format!("the engine goes on trying to reach `{leader}`")
                    }))),
                    _ => Err(Failure::new(format!(
                        "the engine could not join the swarm: {}",
                        error.unwrap_or_else(|| format!("its state is `{state}`"))
                    ))),
                }
            },
        );
    joined.await.map_err(|failure| match failure.hint {
        Some(_) => failure,
        None => failure.hint(hint),
    })
}

/// Returns whether an engine goes on joining by itself: after 20 s it lets its client go. It says
/// that it is in a swarm already where an earlier request is still under way.
fn is_under_way(error: &CommandError) -> bool {
    let said = error.exited().map_or("", |(_, _, stderr)| stderr);
    said.contains("continue in the background") || said.contains("already part of a swarm")
}

/// Takes a node out of its swarm; one that has left already is well.
///
/// # Errors
///
/// Fails where the engine refuses, or does not answer for a minute.
pub async fn leave(
    cx: &Context<MkeDomain>,
    id: HostId,
    platform: &dyn Platform,
) -> Result<(), Failure> {
    let left = run_with_retry(cx, id, "cannot leave the swarm", platform.leave_swarm()).await;
    left.map(drop)
}

/// The secrets by which nodes join.
#[derive(Debug, Clone)]
pub struct JoinTokens {
    /// For managers.
    pub manager: SecretString,
    /// For workers.
    pub worker: SecretString,
}
