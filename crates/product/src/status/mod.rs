//! Judges the health of a cluster, for `launchpad status`.
//!
//! [`survey`] asks the hosts within a time limit, and [`Status::of`] judges their answers without
//! I/O. A missing or unexpected answer is an error, except for etcd, the license and the CAs of MKE.
//! Messages do not name their host, so that equal problems of many hosts fold into one.
//!
//! | module | contents |
//! |---|---|
//! | `survey` | asks the hosts |
//! | `login` | logs in, and asks MKE about its nodes |
//! | `problem` | problems, and how equal ones are folded |
//! | `nodes` | what the managers say about the nodes |
//! | `products` | MKE and MSR |
//! | `etcd`, `license` | alarms, members and size; expiry |
//! | `services` | services that are dead, or lack replicas |
//! | `data` | services that run without their data, or could |
//! | `updates` | needed reboots, other updaters, the age of the last patch |
//! | `unknown` | why something is unknown |
//! | `groups` | how many managers and replicas may fail |
//! | `versions`, `certificates`, `backups` | version skew, expiry, the age of the last backup |

mod backups;
mod certificates;
mod data;
mod etcd;
mod groups;
mod license;
mod login;
mod nodes;
mod problem;
mod products;
mod services;
mod survey;
mod unknown;
mod updates;
mod versions;

use std::collections::BTreeMap;
use std::time::Duration;

use config::Version;
use phase::Finding;
use serde::Serialize;

pub use self::backups::Backup;
pub use self::groups::Group;
pub use self::license::License;
pub use self::nodes::Nodes;
pub use self::problem::{Level, Problem};
pub use self::survey::{Survey, survey};
pub use self::unknown::Unknown;

use self::problem::Problems;
use crate::catalogue::Catalogue;
use crate::check_id::CheckId;
use crate::data::whereabouts::Whereabouts;
use crate::diagnosis::{self, Reader};
use crate::mke::checks::unsupported_release;
use crate::mke::etcd::Etcd;

const DAY_SECONDS: i64 = 86_400;

/// How long before an expiry the warnings begin.
const NOTICE_DAYS: u32 = 30;

/// The health of a cluster. The serialised form is documented in docs/formats.md.
#[derive(Debug, Serialize)]
pub struct Status {
    pub cluster: String,
    /// The `kind` of the configuration.
    pub kind: String,
    /// Whether there is no error. Warnings do not count.
    pub healthy: bool,
    pub managers: Group,
    /// `None` without MSR.
    pub msr_replicas: Option<Group>,
    /// `None` if no manager lists the nodes.
    pub nodes: Option<Nodes>,
    /// The running versions of each product, oldest first.
    pub versions: BTreeMap<&'static str, Vec<String>>,
    /// The days until the first certificate of each kind expires.
    pub certificate_days: BTreeMap<&'static str, i64>,
    pub last_backup: Option<Backup>,
    /// The oldest of the hosts' last patches, in seconds since the Unix epoch.
    pub last_patch: Option<i64>,
    /// The services with data.
    pub data: Vec<Whereabouts>,
    /// `None` if no member answers.
    pub etcd: Option<Etcd>,
    /// `None` if no manager reports it.
    pub license: Option<License>,
    /// Of the oldest running release of MKE, as `YYYY-MM-DD`. `None` if it is not known.
    pub end_of_life: Option<String>,
    /// The same for MSR.
    pub msr_end_of_life: Option<String>,
    /// Whether the hosts show which swarm they belong to, and so which backups are its own.
    #[serde(skip)]
    pub is_identified: bool,
    /// Errors first.
    pub problems: Vec<Problem>,
    pub unknown: Vec<Unknown>,
}

impl Status {
    /// Judges the answers of the hosts at `now`, in seconds since the Unix epoch.
    pub fn of(survey: &Survey, now: i64) -> Self {
        let hosts = &survey.hosts;
        let mut problems = Problems::new(hosts);
        // A broken network explains an unfinished run, and the screen shows only the first problems.
        let is_fault = |found: &Finding| found.id != CheckId::OverlayUnknown.as_str();
        let (faults, untested): (Vec<_>, _) = survey.overlay.iter().cloned().partition(is_fault);
        problems.extend(faults);
        problems.extend(diagnosis::findings(Reader::Status, hosts));
        let nodes = nodes::check(survey, &mut problems);
        products::check(hosts, &mut problems);
        products::check_login(survey, &mut problems);
        let etcd = etcd::check(hosts, &mut problems);
        problems.extend(untested);
        services::check(survey, &mut problems);
        problems.name_live_run();
        // A live run does not excuse these.
        data::check(survey, &mut problems);
        let license = license::check(hosts, now, &mut problems);
        let certificate_days = certificates::check(survey, now, &mut problems);
        let versions = versions::check(hosts, &mut problems);
        let last_patch = updates::check(hosts, now, &mut problems);
        let last_backup = backups::check(hosts, now, &mut problems);
        let oldest = |product: &str| Version::parse(versions.get(product)?.first()?).ok();
        let releases = &hosts.run.inputs.compatibility;
        if let Some(mke) = oldest("mke") {
            let time = Duration::from_secs(now.try_into().unwrap_or_default());
            let ended = releases.ended(&mke, oldest("msr").as_ref(), time);
            problems.extend(ended.into_iter().map(unsupported_release));
        }
        if let Some(finding) = diagnosis::veto(hosts) {
            problems = Problems::new(hosts);
            problems.push(finding);
            problems.extend(diagnosis::hosts::apart_from_cluster(hosts));
        }
        let mut status = Self {
            managers: Group::of_managers(hosts, etcd.as_ref()),
            etcd,
            license,
            end_of_life: oldest("mke").and_then(|mke| releases.end_of_life(&mke)),
            msr_end_of_life: oldest("msr").and_then(|msr| releases.msr_end_of_life(&msr)),
            cluster: hosts.run.config.name.clone(),
            kind: hosts.run.config.kind.clone(),
            healthy: problems.is_healthy(),
            msr_replicas: Group::of_replicas(hosts),
            nodes,
            versions,
            certificate_days,
            last_backup,
            last_patch,
            data: survey.data.services.clone(),
            is_identified: Catalogue::of(hosts).is_identified(),
            problems: problems.sorted(),
            unknown: Vec::new(),
        };
        status.unknown = unknown::causes(survey, &status);
        status
    }
}
