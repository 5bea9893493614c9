//! Makes a rehearsal follow the plan that was saved with the facts.
//!
//! The facts omit values that may be secret, so a copy is installed with the configured ones. It must
//! lack those that the plan writes. What the rehearsal still does not execute is named.

use config::{Config, Role};
use product::discovery::snapshot::SavedStep;

/// The planned steps that a rehearsal has not executed as they were planned.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Unrehearsed {
    pub missing: Vec<SavedStep>,
    /// The phase has changed the same host with the same disruption, but not in the same way.
    pub different: Vec<SavedStep>,
}

impl Unrehearsed {
    pub fn of(planned: &[SavedStep], executed: &[SavedStep]) -> Self {
        let mut left = Vec::from_iter(executed);
        let mut take = |step: &SavedStep, what: Option<&String>| {
            let found = left.iter().position(|one| {
                (&one.host, &one.phase, one.disruption)
                    == (&step.host, &step.phase, step.disruption)
                    && what.is_none_or(|what| one.what == *what)
            });
            found.map(|index| left.swap_remove(index)).is_some()
        };
        let mut others = planned.to_vec();
        others.retain(|step| !take(step, Some(&step.what)));
        let (different, missing) = others.into_iter().partition(|step| take(step, None));
        Self { missing, different }
    }
}

/// Returns the configuration without the values that `steps` write.
pub(crate) fn before(steps: &[SavedStep], config: &Config) -> Config {
    let mut before = config.clone();
    let (mut lacks_license, mut lacks_certificate) = (true, true);
    for (host, name) in before.hosts.iter_mut().zip(config.host_names()) {
        let own = Vec::from_iter(
            steps
                .iter()
                .filter(|step| step.host.as_ref() == Some(&name)),
        );
        let writes = |name: &str| {
            own.iter()
                .flat_map(|step| &step.writes)
                .any(|one| one == name)
        };
        host.files.retain(|file| !writes(&file.dst));
        host.environment.retain(|name, _| !writes(name));
        lacks_license &= own.iter().any(|step| step.phase == "install-mcr-license");
        // Without its certificate, MKE has another CA. Replacing that would also restart MSR.
        lacks_certificate &= host.role != Role::Manager
            || writes("ca.pem")
            || writes("cert.pem") && config.msr.is_none();
    }
    if lacks_license && let Some(channel) = before.mcr.channel_mut() {
        channel.license = None;
    }
    if lacks_certificate && let Some(mke) = &mut before.mke {
        mke.certificates = None;
        mke.certificate_parts = config::CertificateParts::default();
    }
    before
}
