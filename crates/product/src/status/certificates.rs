//! Reports certificates that have expired, will soon, or are not the configured ones.

use std::collections::BTreeMap;
use std::time::Duration;

use config::Stack;
use config::{Role, Suggest};
use phase::HostId;

use super::problem::Problems;
use super::survey::Served;
use super::{DAY_SECONDS, Survey};
use crate::check_id::CheckId;
use crate::diagnosis::hint::{exec_hint, run_hint};
use crate::facts::{Certificate, Facts, Health};
use crate::mke::api::renewal_hint;
use crate::mke::certificate_checks;
use crate::msr;
use crate::run::Run;
use crate::server_certificate::ServerCertificate;

const NOTICE: Duration = Duration::from_secs(86_400).saturating_mul(super::NOTICE_DAYS);

const ROTATE: &str = "make a backup, then rotate the CA with the installer of MKE 3.7 or newer, as in \
    \"Manage certificate authorities\" in the vendor's manual";

#[derive(Clone, Copy)]
enum Kind {
    Mke,
    Msr,
    SwarmNode,
    SwarmAuthority,
    EtcdAuthority,
    ClientAuthority,
}

impl Kind {
    /// Returns the key in JSON, and the name in messages.
    fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::Mke => ("mke", "the certificate of MKE"),
            Self::Msr => ("msr", "the certificate of MSR"),
            Self::SwarmNode => ("swarm_node", "the node's swarm certificate"),
            Self::EtcdAuthority => ("etcd_ca", "the certificate of the CA of etcd"),
            Self::ClientAuthority => ("client_ca", "the certificate of the CA for clients"),
            Self::SwarmAuthority => ("swarm_ca", "the certificate of the swarm's CA"),
        }
    }

    fn hint(self, run: &Run, id: HostId) -> String {
        match self {
            Self::Mke | Self::Msr => format!(
                "{}, then {}",
                renewal_hint(self.names().0),
                run_hint(run, Suggest::Plan)
            ),
            Self::SwarmNode => format!(
                "the engine should have renewed it: check the clock, and {}",
                exec_hint(run, id, "docker info")
            ),
            Self::SwarmAuthority if !run.has(Stack::Mke) => {
                "make a backup, then run `docker swarm ca --rotate` on a manager".to_owned()
            }
            Self::SwarmAuthority => {
                format!("{ROTATE} (`ca --cluster --rotate`). `docker swarm ca` can break MKE")
            }
            Self::EtcdAuthority | Self::ClientAuthority => ROTATE.to_owned(),
        }
    }

    /// Returns the warning for a valid certificate that has this much time `left`, if it is due.
    fn warning(self, certificate: &Certificate, left: Duration) -> Option<&'static str> {
        match self {
            // An engine renews its certificate after 50 to 80% of its lifetime of 90 days, so less
            // than 30 days is normal.
            Self::SwarmNode => {
                let notice = NOTICE.min(certificate.lifetime() / 6);
                (left < notice).then_some("was not renewed, and expires soon")
            }
            Self::Mke
            | Self::Msr
            | Self::SwarmAuthority
            | Self::EtcdAuthority
            | Self::ClientAuthority => (left < NOTICE).then_some("expires within 30 days"),
        }
    }
}

/// Returns the days until the first certificate of each kind expires.
pub(super) fn check(
    survey: &Survey,
    now: i64,
    problems: &mut Problems<'_>,
) -> BTreeMap<&'static str, i64> {
    let run = &survey.hosts.run;
    let time = Duration::from_secs(now.try_into().unwrap_or_default());
    let mut first = BTreeMap::new();
    let of_mke = certificate_checks::wanted(&survey.hosts).map(|wanted| (Role::Manager, wanted));
    let of_msr = msr::certificate::wanted(run).map(|wanted| (Role::Msr, wanted));
    for (role, wanted) in of_mke.into_iter().chain(of_msr) {
        compare(survey, role, &wanted, time, problems);
    }
    orphaned_authority(survey, problems);
    for (id, facts) in survey.hosts.facts() {
        for (kind, read) in of_host(survey, id, facts) {
            let (key, name) = kind.names();
            let certificate = match read {
                Ok(certificate) => certificate,
                Err(reason) => {
                    let message = format!("{name} cannot be read: {reason}");
                    let hint = match kind {
                        Kind::Mke | Kind::Msr => "run again if the server is starting, with a higher `--timeout` if it is slow; otherwise, check that sshd allows TCP forwarding".to_owned(),
                        Kind::SwarmNode | Kind::SwarmAuthority => exec_hint(run, id, "docker info"),
                        // Only a belief says what these files contain.
                        Kind::EtcdAuthority | Kind::ClientAuthority => continue,
                    };
                    problems.push(CheckId::Certificate.error(id, &message, &hint));
                    continue;
                }
            };
            let left = certificate.expires().saturating_sub(time);
            if let Some(problem) = certificate.date_problem(time) {
                problems.push(CheckId::Certificate.error(
                    id,
                    format!("{name} {problem}"),
                    kind.hint(run, id),
                ));
            } else if let Some(warning) = kind.warning(&certificate, left) {
                problems.push(CheckId::Certificate.warning(
                    id,
                    format!("{name} {warning}"),
                    kind.hint(run, id),
                ));
            }
            let expires = i64::try_from(certificate.expires().as_secs()).unwrap_or(i64::MAX);
            let days = expires.saturating_sub(now).div_euclid(DAY_SECONDS);
            let least = first.entry(key).or_insert(days);
            *least = days.min(*least);
        }
    }
    first
}

/// Warns about a plain swarm that still asks MKE to sign its certificates. With `kind: mke`, a
/// missing MKE is an error of its own.
fn orphaned_authority(survey: &Survey, problems: &mut Problems<'_>) {
    if survey.hosts.run.has(Stack::Mke) {
        return;
    }
    let mut facts = survey.hosts.facts();
    if let Some(url) = facts.find_map(|(_, facts)| facts.mke.swarm_ca_url.as_ref()) {
        let message = format!(
            "the swarm still uses the CA of a removed MKE (`{url}`), so nodes may be unable to \
             join, or to renew their certificates"
        );
        let hint = "before the node certificates expire, install MKE again, or move the workloads \
                    to a new swarm";
        problems.push(CheckId::ExternalCa.warning(None, message, hint));
    }
}

/// Warns about servers that do not have the configured certificate, or have it although it is unusable.
fn compare(
    survey: &Survey,
    role: Role,
    wanted: &ServerCertificate<'_>,
    now: Duration,
    problems: &mut Problems<'_>,
) {
    let run = &survey.hosts.run;
    let product = wanted.tool.product;
    let Some(leaf) = wanted.leaf() else {
        return;
    };
    for (id, served) in survey
        .served
        .iter()
        .filter(|(id, _)| run.role(**id) == role)
    {
        match served {
            Ok(served) if *served != leaf => {
                let plan = run_hint(run, Suggest::Plan);
                let hint = format!(
                    "{plan}. If that changes nothing, upload the certificate in the web interface of {product}"
                );
                let message =
                    format!("{product} serves a different certificate than the configured one");
                problems.push(CheckId::Certificate.warning(*id, message, hint));
            }
            Ok(served) if served.date_problem(now).is_none() => problems.extend(wanted.defect(run)),
            // These are errors, also without a configured certificate.
            Ok(_) | Err(_) => {}
        }
    }
}

fn of_host(survey: &Survey, id: HostId, facts: &Facts) -> impl Iterator<Item = (Kind, Served)> {
    let (kind, answers) = match survey.hosts.run.is_manager(id) {
        true => (Kind::Mke, facts.mke.ping.is_some()),
        false => (
            Kind::Msr,
            Health::of_ping(facts.msr.as_ref().and_then(|msr| msr.ping)).is_healthy(),
        ),
    };
    // A server that does not answer at all is reported elsewhere.
    let served = survey.served.get(&id);
    let served = served.filter(|served| answers || served.is_ok()).cloned();
    let parse =
        |pem: &String| Certificate::from_pem(pem).ok_or_else(|| "its file is damaged".to_owned());
    let [of_etcd, of_clients] = &facts.mke.authorities;
    let all = [
        (kind, served),
        (Kind::EtcdAuthority, of_etcd.as_ref().map(parse)),
        (Kind::ClientAuthority, of_clients.as_ref().map(parse)),
        (Kind::SwarmNode, facts.swarm.certificate.as_ref().map(parse)),
        (
            Kind::SwarmAuthority,
            facts.swarm.authority.as_ref().map(parse),
        ),
    ];
    all.into_iter()
        .filter_map(|(kind, read)| Some((kind, read?)))
}
