//! Scenario events, and their conversion to faults.

use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::value::{Size, Time};
use super::{Entry, ScenarioError, find};
use crate::access::AccessFault;
use crate::engine::registry::host_and_port;
use crate::fault::{CommandFault, Fault, Trigger};
use crate::handle::Fleet;
use crate::host::ApiResponse;
use crate::ids::HostId;

/// A fault and its trigger, as written in a scenario.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct EventSpec {
    /// Triggers the fault at this time after the start.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub at: Option<Time>,
    /// Triggers the fault at the nth command sent to the host, counted from 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub command: Option<u64>,
    /// The host, by address or name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// The kind of fault.
    #[serde(rename = "do")]
    pub what: EventKind,
    /// The connection or login problem, for `access`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trouble: Option<AccessFault>,
    /// The duration of the fault.
    #[serde(rename = "for", skip_serializing_if = "Option::is_none")]
    pub time: Option<Time>,
    /// The other host of a network partition.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// The name of the affected external server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub site: Option<String>,
    /// The exit status for `fail-command`, or the HTTP status for `api-answers`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<u16>,
    /// The request path for `api-answers` (`/api/clientbundle`).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// The error message or response body.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    /// The byte limit for `cut-after`, or the bytes per second for `site-slow`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bytes: Option<Size>,
    /// The number of pulls that a registry allows before rate limiting.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pulls: Option<u32>,
    /// The size of a clock jump, in seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seconds: Option<f64>,
    /// Where a bootstrapper fails: `started`, `checked`, `pulled`, `stored`, `deployed`, `finished`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub point: Option<String>,
}

/// The kind of fault that an event injects.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
#[expect(
    missing_docs,
    reason = "contributing/scenarios.md describes each of them"
)]
pub enum EventKind {
    #[default]
    FailCommand,
    HangCommand,
    LoseCommand,
    LoseAnswer,
    CutAfter,
    Cut,
    RestartSshd,
    Reboot,
    PowerOff,
    Freeze,
    FillDisk,
    LockPackages,
    KillEngine,
    BreakEngine,
    HangEngine,
    SkewClock,
    Unplug,
    #[serde(rename = "part")]
    Partition,
    SiteDown,
    SiteSilent,
    SiteSlow,
    SiteLimits,
    SiteOwnAuthority,
    SiteBadSignature,
    BootstrapperFails,
    BootstrapperDies,
    SecondOperator,
    Access,
    ApiAnswers,
    Undo,
}

impl EventSpec {
    /// Returns whether the event affects a single command, as opposed to a host, the network or a site.
    pub fn is_of_command(&self) -> bool {
        self.command_fault().is_some()
    }

    /// Returns whether the run has reached the time or command number that triggers the event.
    pub fn has_come(&self, fleet: &Fleet, start: Duration) -> bool {
        match (self.command, &self.host) {
            (Some(number), Some(name)) => fleet.world(|world| {
                let host = world.host_at(name);
                host.is_some_and(|host| world.faults.count(host) >= number)
            }),
            _ => fleet.elapsed() >= start + self.at.map_or(Duration::ZERO, |time| time.0),
        }
    }
}

pub(super) enum Planned {
    Command(HostId, u64, CommandFault),
    Fault(HostId, Trigger, Fault),
}

impl EventSpec {
    pub(super) fn plan(&self, fleet: &Fleet, index: usize) -> Result<Planned, ScenarioError> {
        let wrong = |message: String| ScenarioError::Event { index, message };
        let entry = Entry::Event(index);
        let host = match &self.host {
            Some(name) => Some(find(fleet, name, entry)?),
            None => None,
        };
        let needs_host = || {
            host.ok_or_else(|| wrong("`host` is missing: which host does it happen to?".to_owned()))
        };
        if let Some(injected) = self.command_fault() {
            let is_too_great = |status| status > u16::from(u8::MAX);
            if self.what == EventKind::FailCommand && self.status.is_some_and(is_too_great) {
                return Err(wrong("`status` of a command is 255 at most".to_owned()));
            }
            let number = self.command.ok_or_else(|| {
                wrong("`command` is missing: at which command that the host is sent?".to_owned())
            })?;
            return Ok(Planned::Command(needs_host()?, number, injected));
        }
        let fault = self.fault(fleet, &needs_host, &wrong, entry)?;
        let when = match (self.at, self.command) {
            (Some(at), None) => Trigger::At(fleet.elapsed() + at.0),
            (None, Some(number)) => Trigger::Command(needs_host()?, number),
            (None, None) => Trigger::At(Duration::ZERO),
            (Some(_), Some(_)) => {
                return Err(wrong("set `at` or `command`, not both".to_owned()));
            }
        };
        let host = host.unwrap_or(HostId(0));
        Ok(Planned::Fault(host, when, fault))
    }

    fn command_fault(&self) -> Option<CommandFault> {
        Some(match self.what {
            EventKind::FailCommand => CommandFault::Fail {
                // `plan` rejects statuses above 255.
                status: u8::try_from(self.status.unwrap_or(1)).unwrap_or(u8::MAX),
                said: self
                    .text
                    .clone()
                    .unwrap_or_else(|| "failed by the scenario".to_owned()),
            },
            EventKind::HangCommand => CommandFault::Hang,
            EventKind::LoseCommand => CommandFault::LoseBefore,
            EventKind::LoseAnswer => CommandFault::LoseAfter,
            EventKind::CutAfter => CommandFault::CutAfter(self.bytes.map_or(1, |size| size.0)),
            _ => return None,
        })
    }

    /// Returns the path and response for `api-answers`. The status defaults to 503.
    fn api_answer(
        &self,
        wrong: &dyn Fn(String) -> ScenarioError,
    ) -> Result<(String, ApiResponse), ScenarioError> {
        let path = self.path.clone().filter(|path| path.starts_with('/'));
        let path = path.ok_or_else(|| {
            wrong("`path` is missing: which path of the API, from its `/`?".to_owned())
        })?;
        let status = self.status.unwrap_or(503);
        if !(200..600).contains(&status) {
            return Err(wrong("`status` of an answer is from 200 to 599".to_owned()));
        }
        let text = self.text.clone();
        let text = text.unwrap_or_else(|| "failed by the scenario\n".to_owned());
        Ok((path, ApiResponse { status, text }))
    }

    fn fault(
        &self,
        fleet: &Fleet,
        needs_host: &dyn Fn() -> Result<HostId, ScenarioError>,
        wrong: &dyn Fn(String) -> ScenarioError,
        entry: Entry,
    ) -> Result<Fault, ScenarioError> {
        let time = self.time.map(|time| time.0);
        let site = || {
            let name = self.site.as_deref();
            let name = name.ok_or_else(|| wrong("`site` is missing: which site?".to_owned()))?;
            known_site(fleet, name).map_err(wrong)
        };
        let needs_site = [
            EventKind::SiteDown,
            EventKind::SiteSilent,
            EventKind::SiteSlow,
            EventKind::SiteLimits,
            EventKind::SiteOwnAuthority,
            EventKind::SiteBadSignature,
        ];
        let is_of_fleet = [EventKind::BootstrapperFails, EventKind::BootstrapperDies];
        if !needs_site.contains(&self.what) && !is_of_fleet.contains(&self.what) {
            needs_host()?;
        }
        Ok(match self.what {
            EventKind::Undo => Fault::Undo,
            EventKind::Cut => Fault::Cut,
            EventKind::RestartSshd => Fault::RestartSshd,
            EventKind::Reboot => Fault::Reboot,
            EventKind::PowerOff => Fault::PowerOff(time),
            EventKind::Freeze => Fault::Freeze(time),
            EventKind::FillDisk => Fault::FillDisk(time),
            EventKind::Access => Fault::Access(
                self.trouble.ok_or_else(|| {
                    wrong("`trouble` is missing: what is the matter with the way?".to_owned())
                })?,
                time,
            ),
            EventKind::LockPackages => {
                Fault::LockPackages(time.unwrap_or(Duration::from_secs(120)))
            }
            EventKind::KillEngine => Fault::KillEngine,
            EventKind::BreakEngine => Fault::BreakEngine(time),
            EventKind::HangEngine => Fault::HangEngine(time),
            EventKind::SkewClock => Fault::SkewClock(self.seconds.unwrap_or(300.0)),
            EventKind::Unplug => Fault::Unplug(time),
            EventKind::Partition => {
                let name = self.from.as_deref().ok_or_else(|| {
                    wrong("`from` is missing: from which other host is it cut off?".to_owned())
                })?;
                Fault::Partition(needs_host()?, find(fleet, name, entry)?, time)
            }
            EventKind::SiteDown => Fault::SiteDown(site()?, time),
            EventKind::SiteSilent => Fault::SiteSilent(site()?, time),
            EventKind::SiteSlow => {
                let bandwidth = self.bytes.map_or(50_000, |size| size.0);
                Fault::SiteSlow(site()?, bandwidth)
            }
            EventKind::SiteLimits => Fault::SiteLimits(site()?, self.pulls.unwrap_or(0), time),
            EventKind::SiteOwnAuthority => Fault::SiteOwnAuthority(site()?),
            EventKind::SiteBadSignature => Fault::SiteBadSignature(site()?),
            EventKind::BootstrapperFails | EventKind::BootstrapperDies => {
                let point = self.point.clone().unwrap_or_else(|| "deployed".to_owned());
                let text = self
                    .text
                    .clone()
                    .unwrap_or_else(|| "failed by the scenario".to_owned());
                let (name, value) = match self.what {
                    EventKind::BootstrapperDies => ("UCP_SIM_DIE", "true".to_owned()),
                    _ => ("UCP_SIM_FAIL", text),
                };
                Fault::Bootstrapper(BTreeMap::from([
                    ("UCP_SIM_AT".to_owned(), point),
                    (name.to_owned(), value),
                ]))
            }
            EventKind::ApiAnswers => {
                let (path, answer) = self.api_answer(wrong)?;
                Fault::ApiAnswers(path, answer, time)
            }
            EventKind::SecondOperator => {
                Fault::SecondOperator(time.unwrap_or(Duration::from_secs(120)))
            }
            EventKind::FailCommand
            | EventKind::HangCommand
            | EventKind::LoseCommand
            | EventKind::LoseAnswer
            | EventKind::CutAfter => {
                return Err(wrong("this happens to a command, not to a host".to_owned()));
            }
        })
    }
}

/// Returns the site that serves `name`. A fault of an unknown site would silently have no effect.
fn known_site(fleet: &Fleet, name: &str) -> Result<String, String> {
    let (site, _) = host_and_port(name);
    fleet.world(|world| {
        // A registry on one of the hosts has no entry in the network.
        let registries = world
            .engines
            .registries
            .all
            .keys()
            .map(|domain| host_and_port(domain).0);
        let known = BTreeSet::from_iter(
            world
                .network
                .sites
                .keys()
                .map(String::as_str)
                .chain(registries),
        );
        if known.contains(site) {
            return Ok(site.to_owned());
        }
        Err(format!(
            "there is no site `{name}`; the hosts use {}",
            Vec::from_iter(known).join(", ")
        ))
    })
}
