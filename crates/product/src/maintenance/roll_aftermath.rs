//! Asks a host whether the command of `roll` has done something that must not reach further hosts.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use config::{Mcr, Suggest, Version};
use configurer::Boot;
use phase::{Context, Failure, HostId, Polled, Polling};
use rig::Command;

use crate::check_id::CheckId;
use crate::engine::api_clients::socket_users;
use crate::engine::versions::release;
use crate::facts::Facts;
use crate::maintenance::shutdown_words;
use crate::run::failure::{Classify as _, explain};
use crate::run::{ClusterDomain, Hosts};

/// Timeout for an answer. The command may have restarted sshd or the network.
const TIMEOUT: Duration = Duration::from_secs(300);

/// The lines of [`Boot::shutdowns`] that take a host down.
#[derive(Default)]
pub(super) struct Shutdowns(BTreeSet<String>);

impl Shutdowns {
    /// Asks a host. With `--reboot`, there is no need: the reboot cancels whatever is scheduled.
    pub(super) async fn read(
        cx: &Context<ClusterDomain>,
        id: HostId,
        facts: &Facts,
    ) -> Result<Self, Failure> {
        let command = Boot::parse(&facts.system.boot_id).and_then(|boot| boot.shutdowns());
        let Some(command) = command.filter(|_| !cx.run.roll().reboots) else {
            return Ok(Self::default());
        };
        let (check, what) = (CheckId::ScheduledShutdown, "its scheduled shutdowns");
        let text = ask(cx, id, check, what, command).await?.unwrap_or_default();
        let lines = text.lines().filter(|line| match timer(line) {
            Some((_, command)) => shutdown_words::mentioned(command).is_some(),
            None => true,
        });
        Ok(Self(lines.map(str::to_owned).collect()))
    }

    /// Fails if a shutdown is new since `before`. An earlier one only gives a warning.
    pub(super) fn check(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        before: &Self,
    ) -> Result<(), Failure> {
        if let Some(new) = self.0.difference(&before.0).next() {
            let message = "the command has scheduled a shutdown, so the next host could go down \
                           before this one is back";
            let hint = format!("{}; to reboot hosts, pass `--reboot`", remedy(new));
            let failure = Failure::new(message).hint(hint);
            return cx.enforce(id, CheckId::ScheduledShutdown.failure(failure));
        }
        if let Some(earlier) = self.0.first() {
            let message = "a shutdown was already scheduled, and it will not wait for other hosts";
            cx.warn(Some(id), message, Some(&remedy(earlier)));
        }
        Ok(())
    }
}

/// Returns the unit and the command of a line about a timer.
fn timer(line: &str) -> Option<(&str, &str)> {
    line.strip_prefix("timer ")?.split_once(' ')
}

fn remedy(line: &str) -> String {
    let cancel = match timer(line) {
        Some((unit, _)) => rig::shell::show(["systemctl", "stop", unit]),
        None if line == "stopping" => return "wait until the host is back".to_owned(),
        None => "shutdown -c".to_owned(),
    };
    format!("cancel it with `{cancel}` as root on the host")
}

/// Returns the installed version of the engine if it has left the channel since `before` was
/// observed. The installed version counts, because it runs after the next restart.
pub(super) async fn engine_outside_channel(
    cx: &Context<ClusterDomain>,
    id: HostId,
    before: &Facts,
) -> Result<Option<String>, Failure> {
    let mcr = &cx.run.config.mcr;
    let old = before.engine_version();
    let Some(old) = old.filter(|old| mcr.compare(old).is_some()) else {
        return Ok(None);
    };
    let (check, what) = (CheckId::EngineChannel, "the version of its engine");
    let command = before.platform()?.engine_versions();
    let Some(text) = ask(cx, id, check, what, command).await? else {
        return Ok(None);
    };
    let new = text.lines().next().unwrap_or_default().trim();
    if mcr.compare(new).is_none() {
        let failure = Failure::new("the engine reports no version after the command")
            .hint("see `dockerd --version` on the host");
        cx.enforce(id, check.failure(failure))?;
        return Ok(None);
    }
    Ok(has_left(mcr, old, new).then(|| new.to_owned()))
}

/// Returns the failure for a `version` from [`engine_outside_channel`].
pub(super) fn left_channel(cx: &Context<ClusterDomain>, version: &str) -> Failure {
    let config = &cx.run.config;
    let failure = Failure::new(format!(
        "the command has installed the engine {version}, which is outside the channel `{}`",
        config.expect_channel().name
    ));
    CheckId::EngineChannel.failure(failure.hint(format!(
        "exclude the packages `docker-ee*` from the command. Reinstall the previous engine on this \
         host, or set `spec.mcr.channel` to the new release, then check with `{}`",
        config.command_line(Suggest::Plan)
    )))
}

/// The changes of the engine's major version that the run has warned of, as old and new number.
#[derive(Default)]
struct NewMajors(Mutex<BTreeSet<(u64, u64)>>);

/// Warns at the first host whose engine has got another major version since its facts were read.
/// Clients that the new API rejects keep running, so no wait for workloads notices them.
pub(super) async fn warn_of_new_major(cx: &Context<ClusterDomain>, id: HostId, hosts: &Hosts) {
    let Some((old, new)) = versions(cx, id, &hosts[id].facts).await else {
        return;
    };
    let is_new = |majors: &mut BTreeSet<_>| majors.insert((old.major(), new.major()));
    let warned = cx.run.cache::<NewMajors>();
    if old.major() == new.major()
        || !is_new(&mut warned.0.lock().unwrap_or_else(PoisonError::into_inner))
    {
        return;
    }
    // The engine of this host may be restarting.
    let other = cx.run.managers().into_iter().find(|other| *other != id);
    let users = match socket_users(&cx.run, other.unwrap_or(id)).await {
        Ok(names) if names.is_empty() => "no service mounts its socket".to_owned(),
        Ok(names) => format!("these services mount its socket: {}", names.join(", ")),
        Err(failure) => format!("the services that mount its socket are unknown: {failure}"),
    };
    cx.warn_of(
        CheckId::EngineMajor.as_str(),
        Some(id),
        format!("the roll changes the engine's major version, from {old} to {new}; {users}"),
        Some(
            "check that the programs which use the engine's API support the new version. To stop \
             after this host, press Ctrl-C once",
        ),
    );
}

/// Returns the version that ran before, and the one that is installed now. This serves only a
/// warning, so it does not wait for a host that does not answer.
async fn versions(
    cx: &Context<ClusterDomain>,
    id: HostId,
    before: &Facts,
) -> Option<(Version, Version)> {
    let old = release(before.engine_version()?)?;
    let command = before.platform().ok()?.engine_versions();
    let output = cx.run.host(id).ok()?.run(command).await.ok()?;
    Some((old, release(output.stdout_text().lines().next()?.trim())?))
}

/// An engine that was outside the channel before may still get patches of its own release.
fn has_left(mcr: &Mcr, old: &str, new: &str) -> bool {
    let is_inside = |version| mcr.compare(version) == Some(Ordering::Equal);
    !is_inside(new) && (is_inside(old) || old.split('.').next() != new.split('.').next())
}

/// Returns the output of a query, or `None` if it has failed and `check` is skipped.
async fn ask(
    cx: &Context<ClusterDomain>,
    id: HostId,
    check: CheckId,
    what: &str,
    command: Command,
) -> Result<Option<String>, Failure> {
    let (host, waiting) = (cx.run.host(id)?, format!("the host to report {what}"));
    let answer = cx.wait_until(id, &waiting, Polling::until(TIMEOUT), || async {
        match host.run(command.clone()).await {
            Ok(output) => Ok(Polled::Done(output.stdout_text().into_owned())),
            Err(error) => match error.exited().and_then(|(_, status, _)| status.code()) {
                Some(_) => Err(explain(&format!("the host cannot report {what}"), &error)),
                None => Ok(error.polled()),
            },
        }
    });
    match answer.await {
        Ok(text) => Ok(Some(text)),
        Err(failure) => {
            let failure = failure.or_hint("check on the host what the command has changed");
            cx.enforce(id, check.failure(failure)).map(|()| None)
        }
    }
}
