//! Reports a license that has expired, or will soon. MKE keeps working, so both are warnings.

use serde::Serialize;

use super::problem::Problems;
use super::{DAY_SECONDS, NOTICE_DAYS};
use crate::check_id::CheckId;
use crate::mke::license::Validity;
use crate::run::Hosts;
use crate::swarm::install_settings::UPLOAD_LICENSE;

const UPLOAD_TO_MSR: &str =
    ". Also upload it to MSR, under System > General: MSR refuses pushes without a valid license";

/// Both fields are `None` if the cluster has no license.
#[derive(Debug, Default, Serialize)]
pub struct License {
    /// As `YYYY-MM-DD`.
    pub expires: Option<String>,
    /// Negative after the expiry.
    pub days: Option<i64>,
}

pub(super) fn check(hosts: &Hosts, now: i64, problems: &mut Problems<'_>) -> Option<License> {
    // A manager without a leader cannot read the license of the swarm.
    let managers = hosts.facts().filter(|(_, facts)| !facts.nodes.is_empty());
    let validity = managers
        .filter_map(|(_, facts)| Validity::parse(facts.mke.license.as_deref()?))
        .min()?;
    let Validity::Until { seconds, date } = validity else {
        return Some(License::default());
    };
    let days = seconds / DAY_SECONDS - now / DAY_SECONDS;
    if days <= NOTICE_DAYS.into() {
        let verb = if days < 0 { "expired" } else { "expires" };
        let msr = if hosts.run.msr().is_some() {
            UPLOAD_TO_MSR
        } else {
            ""
        };
        problems.push(CheckId::License.warning(
            None,
            format!("the license {verb} on {date}"),
            format!("renew it, and {UPLOAD_LICENSE}{msr}"),
        ));
    }
    Some(License {
        expires: Some(date),
        days: Some(days),
    })
}
