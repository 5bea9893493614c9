//! Gathers facts about a host before planning, and refreshes them after steps.

pub mod gather_facts;
pub mod snapshot;
mod watched_paths;

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use config::Stack;
use config::Suggest;
use configurer::Platform;
use phase::{Context, Domain, Event, Failure, HostId, Polled, Polling};
use rig::privilege::Privilege;
use rig::{Command, Host};
use serde_json::json;

use crate::facts::parse::foreign;
use crate::facts::parse::{beginning, parse};
use crate::facts::{Discovery, Facts, ParseContext, Sudo, SwarmState};
use crate::run::failure::explain;
use crate::run::settings::{node_network, overlay_mtu};
use crate::run::standing::Unread;
use crate::run::{ClusterDomain, Run, lock};
use crate::tool::names::POD_PREFIX;
use crate::tool::{LABEL_OPERATION, MSR};

/// The exit status of a shell that does not find a program.
const NOT_FOUND: u32 = 127;

/// Runs the discovery script on a host, and parses its output.
pub async fn gather(run: &Run, id: HostId) -> Result<Facts, Failure> {
    gather_with(run, id, None).await
}

/// Polls the facts of a host until `check` accepts them. A failed query ends the wait only as
/// [`Polled::Failed`] does.
pub(crate) async fn poll_facts<T, F>(
    cx: &Context<ClusterDomain>,
    id: HostId,
    what: &str,
    timeout: Duration,
    check: impl Fn(Facts) -> F,
) -> Result<T, Failure>
where
    F: Future<Output = Result<Polled<T>, Failure>>,
{
    cx.wait_until(id, what, Polling::until(timeout), || async {
        match gather(&cx.run, id).await {
            Ok(facts) => check(facts).await,
            Err(failure) => Ok(Polled::failed(failure)),
        }
    })
    .await
}

/// Like [`gather`]. With a `limit`, runs [`Discovery::brief_command`].
pub(crate) async fn gather_with(
    run: &Run,
    id: HostId,
    limit: Option<Duration>,
) -> Result<Facts, Failure> {
    let paths = watched_paths::of(run, id);
    let command = |discovery: &Discovery<'_>| match limit {
        Some(limit) => discovery.brief_command(limit),
        None if paths.is_empty() => discovery.command(),
        None => discovery.command_with_paths(&paths),
    };
    Ok(run_script(run, id, command).await?.0)
}

/// Like [`gather`], and also returns the output of the script, which may contain secrets.
pub(crate) async fn gather_with_output(run: &Run, id: HostId) -> Result<(Facts, String), Failure> {
    run_script(run, id, |script| script.command()).await
}

/// Returns the marker of the header lines in the output of the script.
pub(crate) fn mark(run: &Run) -> String {
    format!("launchpad-{}", run.run_id)
}

async fn run_script(
    run: &Run,
    id: HostId,
    command: impl FnOnce(&Discovery<'_>) -> Command,
) -> Result<(Facts, String), Failure> {
    let host = run.host(id)?;
    let config = run.host_config(id);
    let mark = mark(run);
    let failed = |error| {
        let failure = explain("cannot gather the facts", &error);
        if matches!(error, rig::CommandError::NoShell { .. }) {
            run.set_unread(id, Unread::Login, failure.clone());
        }
        failure
    };
    if host.has_sudo_password() {
        Box::pin(run.test_sudo_on_a_manager()).await;
    }
    let sudo = Sudo::of(host, config.sudooverride).await.map_err(failed)?;
    let discovery = Discovery {
        mark: &mark,
        sudo,
        controller_port: run.controller_port(),
        replica_port: run.replica_port(),
        data_root: run.data_root(id),
    };
    let command = command(&discovery);
    let asked_at = run.clock.now();
    let output = host.run(command).await.map_err(failed)?;
    let answered_at = run.clock.now();
    let wanted = run.environment(id);
    let variables: Vec<String> = wanted.keys().cloned().collect();
    let question = ParseContext {
        mark: &mark,
        variables: &variables,
        private_interface: config.private_interface.as_deref(),
        address: config.address(),
        now: f64::midpoint(asked_at, answered_at),
        clock_margin: (answered_at - asked_at).abs() / 2.0,
    };
    let output = output.stdout_text().into_owned();
    let mut facts = parse(&output, &question).map_err(|error| {
        let check = run
            .config
            .command_line(Suggest::CheckSsh { host: run.name(id) });
        Failure::new("cannot read the facts")
            .caused_by(&error)
            .hint(format!("run `{check}` to diagnose the login"))
    })?;
    facts.files.compare(&config.files);
    if !run.has(Stack::Mke) {
        // Another Kubernetes may use the engine. Its pods are no sign of MKE.
        let containers = &mut facts.mke.containers;
        containers.retain(|name| !name.starts_with(POD_PREFIX));
    }
    if !run.has(Stack::Mcr) {
        facts.engine.foreign = foreign::without_channel(&facts);
    }
    Sudo::explain(host, &mut facts).await;
    let found = Privilege::parse(&facts.system.privilege);
    if !host.has_sudo_password() {
        host.adopt_privilege(
            found.ok_or_else(|| facts.system.no_privilege.clone().unwrap_or_default()),
        );
    }
    if let Ok(platform) = facts.platform() {
        let environment = facts.files.texts.environment.as_deref();
        let outdated = platform.outdated_proxies(environment, &wanted, &facts.files.owned);
        host.unset(outdated);
    }
    lock::record(run, id, &facts);
    node_network::record(run, id, &mut facts);
    overlay_mtu::record(run, id, &facts);
    facts.system.login_key = host.connection_details().await.login_key;
    let installer = facts.installers.get(MSR.container);
    let restarts = |operation| ["upgrade", "reconfigure"].contains(&operation);
    if installer.is_some_and(|one| one.running && restarts(one.label(LABEL_OPERATION))) {
        run.cache::<MsrChanging>().0.store(true, Ordering::Relaxed);
    }
    Ok((facts, output))
}

/// Refreshes only the swarm membership in `facts`. Fails if the engine does not respond.
pub async fn read_membership(
    host: &Host,
    platform: &dyn Platform,
    facts: &mut Facts,
) -> Result<(), Failure> {
    let output = host
        .run(platform.membership())
        .await
        .map_err(|error| match error.exited() {
            Some((_, status, _)) if status.code() == Some(NOT_FOUND) => {
                Failure::new("the `docker` command is missing")
                    .hint("install it on the host; Debian 13 has it in the package `docker-cli`")
            }
            _ => explain("cannot read the swarm membership", &error),
        })?;
    parse_membership(&output.stdout_text(), facts)
}

fn parse_membership(text: &str, facts: &mut Facts) -> Result<(), Failure> {
    let words: Vec<&str> = text.trim().splitn(5, ' ').collect();
    let known = |index: usize| {
        words
            .get(index)
            .filter(|word| !word.is_empty())
            .map(|word| phase::Known::Is((*word).to_owned()))
    };
    let state = SwarmState::from(words[0]);
    if matches!(state, SwarmState::Other(_)) {
        let printed = beginning(text);
        return Err(Failure::new(format!(
            "cannot read the swarm membership: the host printed `{printed}`"
        )));
    }
    if state == SwarmState::Inactive {
        facts.forget_swarm();
        return Ok(());
    }
    facts.swarm.state = state;
    facts.swarm.node_id = known(1);
    facts.swarm.cluster_id = known(2);
    facts.swarm.is_manager = words.get(3) == Some(&"true");
    facts.swarm.error = words.get(4).map(|error| (*error).to_owned());
    Ok(())
}

/// Emits an event for each software version that differs from `known`.
pub(crate) fn emit_versions(cx: &Context<impl Domain>, id: HostId, known: &Facts, facts: &Facts) {
    // The first discovery always emits this event, even for a host without an engine.
    if known.system.hostname.is_empty() || known.engine.version != facts.engine.version {
        let engine = serde_json::to_value(&facts.engine).unwrap_or_default();
        emit_fact(cx, id, "engine", engine);
    }
    emit_products(cx, id, known, facts);
}

/// Emits an event for MKE and for MSR if its version differs from `known`.
fn emit_products(cx: &Context<impl Domain>, id: HostId, known: &Facts, facts: &Facts) {
    let msr = |facts: &Facts| facts.msr.as_ref().and_then(|msr| msr.version.clone());
    for (name, before, now) in [
        (
            "mke",
            known.mke.proxy_version.clone(),
            facts.mke.proxy_version.clone(),
        ),
        ("msr", msr(known), msr(facts)),
    ] {
        if before != now {
            emit_fact(cx, id, name, json!({ "version": now }));
        }
    }
}

pub(crate) fn emit_fact(
    cx: &Context<impl Domain>,
    id: HostId,
    fact: &str,
    value: serde_json::Value,
) {
    cx.emit(Event::FactGathered {
        host: Some(cx.roster.name(id).to_owned()),
        fact: fact.to_owned(),
        value,
    });
}

#[derive(Default)]
struct MsrChanging(AtomicBool);

/// Returns whether discovery found a running MSR upgrade or reconfiguration, which restarts
/// the replicas.
pub(crate) fn is_msr_changing(run: &Run) -> bool {
    run.cache::<MsrChanging>().0.load(Ordering::Relaxed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_membership_output_is_quoted_in_the_error() {
        let failure = parse_membership("#< CLIXML\r\n<Objs>", &mut Facts::default()).unwrap_err();

        assert!(failure.message.ends_with("`#< CLIXML <Objs>`"), "{failure}");
    }

    #[test]
    fn invalid_discovery_output_is_quoted_in_the_error() {
        let question = ParseContext {
            mark: "M",
            private_interface: None,
            address: "10.0.0.1",
            variables: &[],
            now: 0.0,
            clock_margin: 0.0,
        };

        let error = parse("#< CLIXML\r\n<Objs>", &question).unwrap_err();

        assert!(error.to_string().ends_with("`#< CLIXML <Objs>`"), "{error}");
    }
}
