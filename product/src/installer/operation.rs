//! One operation of an installer, and how a container that is already there relates to it. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use config::Flags;
use rig::command::{Command, Effect};
use rig::hash::sha256;
use secrecy::{ExposeSecret, SecretString};

use crate::facts::InstallerContainer;
use crate::tool::{LABEL_OPERATION, LABEL_REQUEST, LABEL_VERSION, Tool};

/// The flag by which an upgrade begins without a recent backup.
pub const FORCE_BACKUP: &str = "--force-recent-backup";

/// Starts the container. $1 flags as shell text, $2.. what stands before them: options of
/// `docker run`, image, operation. The environment of the container comes on stdin: it is in no
/// environment and no argument list of the host's own processes.
const START: &str = include_str!("start.sh");

/// One operation of an installer.
#[derive(Debug, Clone)]
pub struct Operation {
    /// The installer.
    pub tool: &'static Tool,
    /// `install`, `upgrade`, `uninstall-ucp`.
    pub name: &'static str,
    /// The image, with its tag.
    pub image: String,
    /// The version, for the label.
    pub version: String,
    /// The user's flags and ours, as shell text: the seed's semantics, `$(…)` included.
    pub flags: Vec<String>,
    /// Secrets, none of which is among the flags.
    pub secrets: Vec<Secret>,
    /// How long it may take.
    pub deadline: Duration,
}

/// A secret, and how it gets to the installer.
#[derive(Debug, Clone)]
pub enum Secret {
    /// As a variable in the environment of the container; a single line.
    Variable(&'static str, SecretString),
    /// As a variable whose value has several lines, such as a key. The client of the engine has it in its own
    /// environment for a moment, which only root can read.
    Text(&'static str, SecretString),
}

impl Secret {
    /// Returns its name and its value, for [`phase::Phase::values`].
    pub fn exposed(&self) -> (&'static str, String) {
        let (Self::Variable(name, value) | Self::Text(name, value)) = self;
        (name, value.expose_secret().to_owned())
    }
}

/// Flags of users that the installer of MKE also takes as variables (`--help` names them): arguments of a container
/// can be seen on its host.
const VARIABLES: [(&str, &str); 3] = [
    ("--license", "UCP_LICENSE"),
    ("--registry-password", "REGISTRY_PASSWORD"),
    ("--unlock-key", "UNLOCK_KEY"),
];

/// Takes the secrets out of flags for the installer of MKE, as far as they can be told here.
pub fn take_secrets(flags: &mut Flags) -> Vec<Secret> {
    let taken = VARIABLES.iter().filter_map(|(flag, variable)| {
        let value = flags.take_secret(flag)?;
        Some(Secret::Variable(variable, value))
    });
    taken.collect()
}

/// How a container that is already there relates to an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Found {
    /// There is none: start one.
    Nothing,
    /// It is this very operation: read it to its end.
    Same,
    /// It has ended, and was another one: remove it, then start.
    EndedOther,
    /// It is running, and is not this operation: refuse.
    RunningOther,
}

impl Operation {
    /// Returns everything that the installer gets, for [`phase::Phase::values`].
    pub fn values(&self) -> serde_json::Value {
        let secrets: Vec<_> = self.secrets.iter().map(Secret::exposed).collect();
        serde_json::json!([self.name, self.image, self.flags, secrets])
    }

    /// Compares the operation with the container that discovery has found.
    pub fn compare(&self, found: Option<&InstallerContainer>) -> Found {
        let Some(found) = found else {
            return Found::Nothing;
        };
        let same = found.labels.get(LABEL_REQUEST) == Some(&self.request_hash())
            && found.labels.get(LABEL_OPERATION).map(String::as_str) == Some(self.name);
        match (same, found.running) {
            (true, _) => Found::Same,
            (false, true) => Found::RunningOther,
            (false, false) => Found::EndedOther,
        }
    }

    /// Returns the container as discovery would find it once it has been started.
    pub(super) fn started(&self) -> InstallerContainer {
        InstallerContainer {
            id: String::new(),
            running: true,
            exit_code: 0,
            labels: self.labels(),
        }
    }

    /// Returns the hash of what is asked: operation, image and flags, no secret. How much the
    /// installer says is not part of it, nor whether it looks for a backup first.
    pub fn request_hash(&self) -> String {
        let flags = self.flags.iter().map(String::as_str);
        let flags = flags.filter(|flag| !["--debug", FORCE_BACKUP].contains(flag));
        let parts = [self.name, &self.image].into_iter().chain(flags);
        let request: String = parts.flat_map(|part| [part, "\0"]).collect();
        sha256(request)[..32].to_owned()
    }

    fn labels(&self) -> BTreeMap<String, String> {
        let labels = [
            (LABEL_OPERATION, self.name.to_owned()),
            (LABEL_VERSION, self.version.clone()),
            (LABEL_REQUEST, self.request_hash()),
        ];
        labels.map(|(name, value)| (name.to_owned(), value)).into()
    }

    /// Returns the command that starts its container.
    pub(super) fn start_command(&self, selinux_enforcing: bool) -> Command {
        let mut environment = String::new();
        let (mut texts, mut variables) = (Vec::new(), Vec::new());
        for secret in &self.secrets {
            match secret {
                Secret::Variable(name, value) => {
                    environment.push_str(&format!("{name}={}\n", value.expose_secret()));
                }
                Secret::Text(name, value) => {
                    texts.push(format!("--env={name}"));
                    variables.push((*name, value.clone()));
                }
            }
        }
        let labels = self.labels().into_iter();
        let command = Command::script(START, Effect::Change)
            .arg(self.flags.join(" "))
            .arg(format!("--name={}", self.tool.container))
            .args(labels.map(|(name, value)| format!("--label={name}={value}")))
            .args(texts)
            .args(self.tool.options(selinux_enforcing))
            .args([self.image.as_str(), self.name])
            .title(format!("start {}: {}", self.tool, self.name))
            .timeout(Duration::from_secs(300))
            .secret_stdin(SecretString::from(environment))
            .docker();
        variables
            .into_iter()
            .fold(command, |command, (name, value)| {
                command.secret_env(name, value)
            })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tool::MKE;

    fn operation(flags: &[&str]) -> Operation {
        Operation {
            tool: &MKE,
            name: "install",
            image: "docker.io/mirantis/ucp:3.8.8".into(),
            version: "3.8.8".into(),
            flags: flags.iter().map(ToString::to_string).collect(),
            secrets: vec![Secret::Variable(
                "UCP_ADMIN_PASSWORD",
                SecretString::from("hunter2"),
            )],
            deadline: Duration::from_secs(60),
        }
    }

    fn found(operation: &Operation, running: bool) -> InstallerContainer {
        InstallerContainer {
            running,
            ..operation.started()
        }
    }

    #[test]
    fn joins_only_the_same_operation() {
        let ours = operation(&["--san=a"]);
        let other = operation(&["--san=b"]);

        assert_eq!(ours.compare(None), Found::Nothing);
        assert_eq!(ours.compare(Some(&found(&ours, true))), Found::Same);
        assert_eq!(ours.compare(Some(&found(&ours, false))), Found::Same);
        assert_eq!(
            ours.compare(Some(&found(&other, true))),
            Found::RunningOther
        );
        assert_eq!(ours.compare(Some(&found(&other, false))), Found::EndedOther);
    }

    #[test]
    fn the_hash_does_not_depend_on_secrets() {
        let mut other = operation(&["--san=a"]);
        other.secrets.clear();

        assert_eq!(operation(&["--san=a"]).request_hash(), other.request_hash());
    }
}
