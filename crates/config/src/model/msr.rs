//! `spec.msr`: Mirantis Secure Registry 2.

use crate::decoding::decode::{Fields, Value};
use crate::diagnostics::code::Code;
use crate::model::certificates::CertificateParts;
use crate::model::mke;
use crate::parsing::flags::Flags;
use crate::releases::version::Version;
use crate::schema;
use crate::text::shown::nearest;

/// The only repository in which the vendor publishes MSR 2.10 and newer.
const VENDOR_REPO: &str = "registry.mirantis.com/msr";

/// MSR settings.
#[derive(Debug, Clone)]
pub struct Msr {
    pub version: Version,
    pub image_repo: String,
    pub install_flags: Flags,
    pub upgrade_flags: Flags,
    pub replica_ids: ReplicaIds,
    /// The individual certificate settings, as configured.
    pub certificates: CertificateParts,
}

/// The strategy for assigning replica IDs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReplicaIds {
    /// MSR generates the IDs.
    Random,
    Sequential,
}

impl Msr {
    /// Returns the HTTPS port of a replica on its host.
    pub fn https_port(&self) -> u16 {
        let given = self.install_flags.value("--replica-https-port");
        given.and_then(|port| port.parse().ok()).unwrap_or(443)
    }

    /// Returns whether the images come from a custom repository.
    pub fn has_custom_repo(&self) -> bool {
        mke::is_custom(&self.image_repo) && self.image_repo != VENDOR_REPO
    }

    /// Returns the repository that has `version`, which may be the installed one.
    pub fn repo_of(&self, version: &str) -> String {
        match Version::parse(version) {
            Ok(other) if other != self.version && !self.has_custom_repo() => {
                image_repo(None, &other)
            }
            _ => self.image_repo.clone(),
        }
    }

    /// Returns the repository in which the vendor publishes a release.
    pub fn vendor_repo(version: &Version) -> String {
        image_repo(None, version)
    }

    /// Returns the registry host of the image repository, or `None` for Docker Hub.
    pub fn registry(&self) -> Option<&str> {
        mke::registry_of(&self.image_repo)
    }
}

/// Returns the effective image repository. The vendor's examples spell out the former default, so
/// that value also selects the default.
fn image_repo(given: Option<String>, version: &Version) -> String {
    let repository = mke::image_repo(given, is_legacy(version));
    match repository == mke::IMAGE_REPO && (version.major(), version.minor()) >= (2, 10) {
        true => VENDOR_REPO.to_owned(),
        false => repository,
    }
}

/// Returns whether the images of this MSR version are in the legacy repository.
fn is_legacy(version: &Version) -> bool {
    match (version.major(), version.minor(), version.patch()) {
        (2, 8, patch) => patch < 2,
        (2, 7, patch) => patch < 8,
        (2, 6, patch) => patch < 15,
        (major, minor, _) => (major, minor) < (2, 6),
    }
}

/// Decodes `spec.msr`.
pub(crate) fn decode(value: &Value<'_>) -> Option<Msr> {
    let mut fields = value.fields(&schema::MSR)?;
    let version = mke::version(&mut fields, "set the version, as in `2.9.28`");
    let version = version.unwrap_or_else(Version::zero);
    let given = fields.text("imageRepo");
    let mut flags = |key| {
        fields
            .take(key)
            .map(|value| value.flags())
            .unwrap_or_default()
    };
    let (install_flags, upgrade_flags) = (flags("installFlags"), flags("upgradeFlags"));
    let replica_ids = fields.take("replicaIDs");
    let replica_ids = replica_ids.and_then(|value| self::replica_ids(&value));
    let certificates = CertificateParts::decode(&mut fields);
    check_certificates(&certificates, value, &fields);
    fields.finish();
    Some(Msr {
        image_repo: image_repo(given, &version),
        version,
        install_flags,
        upgrade_flags,
        replica_ids: replica_ids.unwrap_or(ReplicaIds::Random),
        certificates,
    })
}

/// Checks for incomplete certificate settings. MSR would generate the missing parts, and they would
/// not match the configured parts. Omitting the CA is only a warning, because clients may already
/// trust it. Setting only the CA is allowed for backward compatibility.
fn check_certificates(parts: &CertificateParts, block: &Value<'_>, fields: &Fields<'_>) {
    match parts.missing().as_slice() {
        [] | ["certPath", "keyPath"] => {}
        ["caCertPath"] => {
            let message = "the MSR server certificate has no CA certificate: MSR generates its own \
                           CA, which does not match";
            let hint = "set `caCertPath`, unless all clients know the CA";
            block.add(block.warning_key(Code::NoCa, message).hint(hint));
        }
        missing => {
            let message = format!(
                "incomplete certificate settings: missing `{}`",
                missing.join("` and `")
            );
            let hint = "set `caCertPath`, `certPath` and `keyPath`, or none of them";
            fields.error(Code::Certificates, message, hint);
        }
    }
}

/// Decodes `replicaIDs`. Older releases treat any unknown value as `random`, and existing files
/// rely on that, so a typo causes only a warning.
fn replica_ids(value: &Value<'_>) -> Option<ReplicaIds> {
    let text = value.text()?;
    match text.as_str() {
        "random" => return Some(ReplicaIds::Random),
        "sequential" => return Some(ReplicaIds::Sequential),
        _ => {}
    }
    let message = format!(
        "{} is not a valid `replicaIDs` value: `random` is used",
        value.shown()
    );
    let problem = value.warning(Code::ReplicaIds, message);
    value.add(
        problem.hint(match nearest(&text, &["random", "sequential"]) {
            Some(name) => format!("did you mean `{name}`?"),
            None => "use `random` or `sequential`".to_owned(),
        }),
    );
    Some(ReplicaIds::Random)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_versions_use_the_legacy_repository() {
        for (version, legacy) in [
            ("2.5.9", true),
            ("2.6.14", true),
            ("2.6.15", false),
            ("2.7.7", true),
            ("2.7.8", false),
            ("2.8.1", true),
            ("2.8.2", false),
            ("2.9.0", false),
        ] {
            let version = Version::parse(version).unwrap();
            assert_eq!(is_legacy(&version), legacy, "{version}");
        }
    }
}
