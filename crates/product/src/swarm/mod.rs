//! The Docker swarm: creating, joining and leaving it, labelling and removing nodes, health gates,
//! and membership checks. This file implements the init, join and leave commands.

pub(crate) mod address_pool;
pub(crate) mod checks;
pub(crate) mod cluster_kind;
pub(crate) mod cluster_name;
pub(crate) mod configured_labels;
pub mod health;
pub mod init_swarm;
pub(crate) mod install_settings;
pub mod join_swarm;
pub mod label_nodes;
pub mod leave_swarm;
pub(crate) mod lineage_label;
pub(crate) mod majority;
pub(crate) mod markers;
pub(crate) mod msr_ucp_url;
pub(crate) mod new_nodes;
pub(crate) mod node;
pub(crate) mod node_changes;
pub(crate) mod node_flags;
pub(crate) mod nodes;
pub(crate) mod pool_flags;
pub(crate) mod prune;
pub mod record_cluster_name;
pub(crate) mod records;
pub(crate) mod roles;
pub mod unlisted_nodes;

use std::time::Duration;

use configurer::Platform;
use phase::{Context, Failure, HostId, Polled, Polling};
use rig::{Command, CommandError, Effect};
use secrecy::{ExposeSecret, SecretString};
use tokio::sync::OnceCell;

use crate::discovery::read_membership;
use crate::facts::{Facts, Swarm, SwarmState};
use crate::run::ClusterDomain;
use crate::run::failure::{explain, explain_or};
use crate::run::linux_host::LinuxHost;
use crate::run::retry::run_with_retry;
use crate::tool::messages::{JOIN_IN_PROGRESS, contains_any};

/// Timeout for a node to join. If 30 hosts join at the same time, some take a minute.
const JOIN_TIMEOUT: Duration = Duration::from_secs(300);

/// Label of nodes that launchpad manages.
pub const LABEL_MANAGED: &str = "com.mirantis.launchpad.managed";
/// Label of nodes with an MSR replica.
pub const LABEL_MSR: &str = "com.mirantis.launchpad.managed.dtr";

/// Creates a swarm. `$1` is the address to advertise. `$2` holds the user's flags, which are
/// expanded by the shell, as they are in the Go Launchpad.
const INIT: &str = include_str!("scripts/init_swarm.sh");

/// Timeout for `docker swarm init`, and for each user command that follows it.
const INIT_TIMEOUT: Duration = Duration::from_secs(120);

/// Prints the manager join token, then the worker join token.
const TOKENS: &str = include_str!("scripts/read_join_tokens.sh");

/// Creates a swarm on a manager. `flags` are the user's flags, as shell text.
pub async fn init(manager: &LinuxHost, advertise: &str, flags: &[String]) -> Result<(), Failure> {
    let command = Command::script(INIT, Effect::Change)
        .args([advertise, &flags.join(" ")])
        .title("docker swarm init")
        .timeout(INIT_TIMEOUT)
        .sensitive_output()
        .docker();
    manager.run(command).await.map(drop).map_err(|error| {
        let hint = "check that `privateInterface` or `swarmAddress` names an address of this host";
        explain_or("cannot create the swarm", &error, hint)
    })
}

/// Runs `docker {text}` on a manager.
pub async fn run_user_command(manager: &LinuxHost, text: &str) -> Result<(), Failure> {
    let command = Command::raw(format!("docker {text}"), Effect::Change)
        .timeout(INIT_TIMEOUT)
        .docker();
    let ended = manager.run(command).await.map(drop);
    ended.map_err(|error| explain(&format!("cannot run `docker {text}`"), &error))
}

/// Reads the join tokens from the leader, and caches them for the run.
pub async fn join_tokens(
    cx: &Context<ClusterDomain>,
    leader: HostId,
) -> Result<JoinTokens, Failure> {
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

#[derive(Debug, Clone, Copy)]
pub struct JoinRequest<'a> {
    /// The join token for the host's role.
    pub token: &'a SecretString,
    /// The address at which other nodes reach the host.
    pub advertise: &'a str,
    /// The address of a manager.
    pub leader: &'a str,
}

/// Joins a host to the swarm, and waits until it is a member.
pub async fn join(
    cx: &Context<ClusterDomain>,
    id: HostId,
    platform: &dyn Platform,
    join_request: JoinRequest<'_>,
) -> Result<(), Failure> {
    let host = cx.run.host(id)?;
    let JoinRequest {
        token,
        advertise,
        leader,
    } = join_request;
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
        Err(error) if is_join_in_progress(&error) => {}
        Err(error) => return Err(explain_or("cannot join the swarm", &error, hint)),
    }
    let joined =
        cx.wait_until(
            id,
            "the node to join the swarm",
            Polling::until(JOIN_TIMEOUT),
            || async {
                let mut facts = Facts::default();
                read_membership(host, platform, &mut facts).await?;
                let Swarm { state, error, .. } = facts.swarm;
                match state {
                    SwarmState::Active => Ok(Polled::Done(())),
                    SwarmState::Pending => Ok(Polled::NotYet(error.unwrap_or_else(|| {
                        format!("the engine is still trying to reach `{leader}`")
                    }))),
                    _ => Err(Failure::new(format!(
                        "the engine could not join the swarm: {}",
                        error.unwrap_or_else(|| format!("its state is `{state}`"))
                    ))),
                }
            },
        );
    joined.await.map_err(|failure| failure.or_hint(hint))
}

/// Returns whether the join continues in the background.
fn is_join_in_progress(error: &CommandError) -> bool {
    let stderr = error.exited().map_or("", |(_, _, stderr)| stderr);
    contains_any(stderr, JOIN_IN_PROGRESS)
}

/// Makes a node leave its swarm. Succeeds if it has already left.
///
/// # Errors
///
/// Fails if the engine refuses, or does not respond for a minute.
pub async fn leave(
    cx: &Context<ClusterDomain>,
    id: HostId,
    platform: &dyn Platform,
) -> Result<(), Failure> {
    let left = run_with_retry(cx, id, "cannot leave the swarm", platform.leave_swarm()).await;
    left.map(drop)
}

#[derive(Debug, Clone)]
pub struct JoinTokens {
    pub manager: SecretString,
    pub worker: SecretString,
}
