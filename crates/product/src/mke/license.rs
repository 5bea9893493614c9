//! The license of a cluster: when it expires, and whether it is the configured one.

use std::time::Duration;

use config::Agreement;
use phase::{Failure, HostId};
use rig::hash::sha256;
use rig::{Command, Effect};
use serde_json::Value;
use x509_cert::der::DateTime;

use crate::run::Run;
use crate::run::failure::Classify as _;
use crate::tool::messages::{LICENSE_EXPIRED, LICENSE_MISSING, LICENSE_VALID};

const READ: &str = include_str!("scripts/read_license.sh");

/// `ProductLicense` of an engine. The earliest expiry sorts first.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Validity {
    /// The last day, and its start since the Unix epoch.
    Until {
        seconds: i64,
        date: String,
    },
    Unlicensed,
}

impl Validity {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        if text.starts_with(LICENSE_MISSING) {
            return Some(Self::Unlicensed);
        }
        // Newer engines append ` for SUBJECT`.
        let date = text
            .strip_prefix(LICENSE_VALID)
            .or(text.strip_prefix(LICENSE_EXPIRED))?
            .split_whitespace()
            .next()?;
        let start: DateTime = format!("{date}T00:00:00Z").parse().ok()?;
        Some(Self::Until {
            seconds: start.unix_duration().as_secs().try_into().ok()?,
            date: date.to_owned(),
        })
    }
}

/// Digests of the signed parts of a license, which do not depend on how its file is formatted.
pub(crate) struct Fingerprint {
    jwt: Option<String>,
    /// Older licenses have only this part.
    authorization: Option<String>,
}

impl Fingerprint {
    pub(crate) fn of(text: &str) -> Option<Self> {
        let json: Value = serde_json::from_str(text).unwrap_or_default();
        let json = json.get("license_config").unwrap_or(&json);
        let field = |name| json.get(name)?.as_str().filter(|text| !text.is_empty());
        let bare = Some(text.trim()).filter(|text| text.starts_with("eyJ"));
        let jwt = field("jwt").or(bare).map(sha256);
        let authorization = field("key_id")
            .zip(field("authorization"))
            .map(|(id, signed)| sha256(format!("{id} {signed}")));
        (jwt.is_some() || authorization.is_some()).then_some(Self { jwt, authorization })
    }

    /// Reads the license of the swarm. Fails if there is none, or if it cannot be read.
    pub(crate) async fn read(run: &Run, manager: HostId) -> Result<Self, Failure> {
        let command = Command::script(READ, Effect::Read)
            .title("read the MKE license")
            .timeout(Duration::from_secs(30));
        let output = run
            .host(manager)?
            .run(command.sensitive_output().docker())
            .await
            .map_err(|error| error.failure())?;
        Self::of(&output.stdout_text()).ok_or_else(|| {
            // The pipes of the script hide the exit status of docker.
            let error = output.stderr.lines().next();
            Failure::new(error.unwrap_or("no config has a license in a known form"))
        })
    }

    pub(crate) fn compare(self, other: Self) -> Agreement {
        match self
            .jwt
            .zip(other.jwt)
            .or(self.authorization.zip(other.authorization))
        {
            Some((one, other)) if one == other => Agreement::Same,
            Some(_) => Agreement::Differs,
            None => Agreement::Unknown,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_expiry_is_read_with_and_without_a_subject() {
        for text in [
            "Valid until 1970-01-02",
            "Valid until 1970-01-02 for Example Inc.",
            "Expired on 1970-01-02",
            "Expired on 1970-01-02 for example",
        ] {
            let expected = Validity::Until {
                seconds: 86_400,
                date: "1970-01-02".to_owned(),
            };

            assert_eq!(Validity::parse(text), Some(expected), "{text}");
        }
    }

    #[test]
    fn licenses_are_compared_by_the_parts_that_both_have() {
        let old = r#"{"key_id": "a", "authorization": "1"}"#;
        for (one, other, expected) in [
            ("eyJa.b.c\n", r#"{"jwt": "eyJa.b.c"}"#, Agreement::Same),
            ("eyJa.b.c", "eyJa.b.d", Agreement::Differs),
            (
                old,
                &format!(r#"{{"license_config": {old}}}"#),
                Agreement::Same,
            ),
            (old, &old.replace('1', "2"), Agreement::Differs),
            (old, "eyJa.b.c", Agreement::Unknown),
        ] {
            let [first, second] = [one, other].map(|text| Fingerprint::of(text).unwrap());

            assert_eq!(first.compare(second), expected, "{one} {other}");
        }
        assert!(Fingerprint::of(r#"{"jwt": ""}"#).is_none());
    }
}
