//! Judges the assumptions about the data of MKE: backups, etcd, certificates, the license and the settings.

use super::{Evidence, Verdict, lacking_flags};
use crate::assumptions::recording::Question;
use crate::facts::Certificate;
use crate::facts::etcd::Reading;
use crate::mke::license::Validity;
use crate::tool::names::{MKE_AUTH_STORE, MKE_ETCD};

pub(in crate::assumptions) fn backup_flags(evidence: &Evidence<'_>) -> Verdict {
    evidence.on_text(Question::BackupHelp, |help| {
        lacking_flags("backup", help, &["--passphrase"])
    })
}

pub(in crate::assumptions) fn restore_flags(evidence: &Evidence<'_>) -> Verdict {
    evidence.on_text(Question::RestoreHelp, |help| {
        lacking_flags("restore", help, &["--passphrase", "--san"])
    })
}

pub(in crate::assumptions) fn mke_volumes(evidence: &Evidence<'_>) -> Verdict {
    evidence.on_text(Question::Volumes, |list| {
        lacking_line(list, &[MKE_ETCD, MKE_AUTH_STORE])
    })
}

pub(in crate::assumptions) fn swarm_files(evidence: &Evidence<'_>) -> Verdict {
    evidence.on_text(Question::SwarmFiles, |list| lacking_line(list, &["raft"]))
}

pub(in crate::assumptions) fn etcdctl(evidence: &Evidence<'_>) -> Verdict {
    optional(
        evidence,
        Question::Etcd,
        "`etcdctl` did not list and reach all members",
        |output| {
            let reading = Reading::parse(output);
            (1..=reading.reached.len()).contains(&reading.members.len())
        },
    )
}

pub(in crate::assumptions) fn etcd_quota(evidence: &Evidence<'_>) -> Verdict {
    optional(
        evidence,
        Question::Etcd,
        "the metric was not read; `status --verbose` shows why",
        |output| Reading::parse(output).quota_bytes.is_some(),
    )
}

pub(in crate::assumptions) fn internal_cas(evidence: &Evidence<'_>) -> Verdict {
    optional(
        evidence,
        Question::InternalAuthorities,
        "the files are not certificates",
        |pem| {
            pem.split_inclusive("-----END CERTIFICATE-----")
                .filter_map(Certificate::from_pem)
                .count()
                >= 2
        },
    )
}

pub(in crate::assumptions) fn license_expiry(evidence: &Evidence<'_>) -> Verdict {
    harmless(evidence.on_managers(|facts| {
        let validity = facts.mke.license.as_deref().and_then(Validity::parse);
        validity
            .is_none()
            .then(|| "the engine reports no license in a known form".to_owned())
    }))
}

pub(in crate::assumptions) fn license_config(evidence: &Evidence<'_>) -> Verdict {
    harmless(evidence.on_answer(Question::License, |_| None))
}

pub(in crate::assumptions) fn config_toml(evidence: &Evidence<'_>) -> Verdict {
    harmless(evidence.on_answer(Question::Settings, |_| None))
}

fn lacking_line(text: &str, names: &[&str]) -> Option<String> {
    let missing = names
        .iter()
        .find(|name| !text.lines().any(|line| line == **name))?;
    Some(format!("`{missing}` does not exist"))
}

fn optional(
    evidence: &Evidence<'_>,
    question: Question,
    problem: &str,
    holds: impl Fn(&str) -> bool,
) -> Verdict {
    harmless(evidence.on_text(question, |text| (!holds(text)).then(|| problem.to_owned())))
}

/// For an assumption without which something is only unknown. It changes no exit status.
fn harmless(verdict: Verdict) -> Verdict {
    match verdict {
        Verdict::Fails(reason) => Verdict::Untested(reason),
        other => other,
    }
}
