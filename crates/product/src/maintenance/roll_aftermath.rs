//! Asks a host whether the command of `roll` has done something that must not reach further hosts.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::time::Duration;

use config::{Mcr, Suggest};
use configurer::Boot;
use phase::{Context, Failure, HostId, Polled, Polling};
use rig::Command;

use crate::check_id::CheckId;
use crate::facts::Facts;
use crate::maintenance::shutdown_words;
use crate::run::ClusterDomain;
use crate::run::failure::{Classify as _, explain};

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
