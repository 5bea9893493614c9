//! Describes an installer operation, and compares it with an existing container. Performs no I/O.

use std::collections::BTreeMap;
use std::time::Duration;

use config::Flags;
use rig::command::{Command, Effect};
use rig::hash::sha256;
use secrecy::{ExposeSecret, SecretString};

use crate::facts::InstallerContainer;
use crate::tool::{LABEL_OPERATION, LABEL_REQUEST, LABEL_VERSION, Tool};

/// Allows an upgrade without a recent backup.
pub const FORCE_BACKUP: &str = "--force-recent-backup";

/// Starts the container. $1 holds the flags as shell text; the other arguments (`docker run`
/// options, image and operation) are placed before the flags. The container's environment is read
/// from stdin, so it does not appear in the environment or arguments of any host process.
const START: &str = include_str!("start.sh");

/// Like [`START`], for an installer that reads standard input.
const START_WITH_INPUT: &str = include_str!("start_with_input.sh");

#[derive(Debug, Clone)]
pub struct Operation {
    pub tool: &'static Tool,
    /// `install`, `upgrade`, `uninstall-ucp`.
    pub name: &'static str,
    /// The image reference, including the tag.
    pub image: String,
    /// The value of the version label.
    pub version: String,
    /// All flags, as shell text. As in the Go Launchpad, `$(…)` is expanded.
    pub flags: Vec<String>,
    /// Passed separately from the flags.
    pub secrets: Vec<Secret>,
    pub deadline: Duration,
}

/// A secret, and how it is passed to the installer.
#[derive(Debug, Clone)]
pub enum Secret {
    /// A single-line environment variable of the container.
    Variable(&'static str, SecretString),
    /// A multi-line variable, such as a key. It is briefly present in the docker CLI's environment,
    /// which only root can read.
    Text(&'static str, SecretString),
}

impl Secret {
    /// Returns the name and the plain value, for [`phase::Phase::values`].
    pub fn exposed(&self) -> (&'static str, String) {
        let (Self::Variable(name, value) | Self::Text(name, value)) = self;
        (name, value.expose_secret().to_owned())
    }
}

/// Secret flags that the MKE installer also accepts as variables, according to its `--help`.
/// Variables are used because a container's arguments are visible on its host.
const VARIABLES: [(&str, &str); 3] = [
    ("--license", "UCP_LICENSE"),
    ("--registry-password", "REGISTRY_PASSWORD"),
    ("--unlock-key", "UNLOCK_KEY"),
];

/// Converts the MKE installer's secret flags to environment variables if their values are literals.
pub fn take_secrets(flags: &mut Flags) -> Vec<Secret> {
    let taken = VARIABLES.iter().filter_map(|(flag, variable)| {
        let value = flags.take_secret(flag)?;
        Some(Secret::Variable(variable, value))
    });
    taken.collect()
}

/// How an existing container relates to an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Found {
    /// No container exists: start one.
    Nothing,
    /// The container belongs to the same operation: follow it to the end.
    Same,
    /// A different operation has finished, or an operation was killed: remove its container, then start.
    EndedOther,
    /// A different operation is running: fail.
    RunningOther,
}

impl Operation {
    /// Returns the inputs that a saved plan pins, for [`phase::Phase::values`]. A plan may be
    /// applied with or without `--debug`.
    pub fn values(&self) -> serde_json::Value {
        let secrets: Vec<_> = self.secrets.iter().map(Secret::exposed).collect();
        let flags = Vec::from_iter(self.flags.iter().filter(|flag| *flag != "--debug"));
        serde_json::json!([self.name, self.image, flags, secrets])
    }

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

    /// Returns the container as discovery would report it once it has started.
    pub(super) fn started(&self) -> InstallerContainer {
        InstallerContainer {
            id: String::new(),
            running: true,
            exit_code: 0,
            labels: self.labels(),
        }
    }

    /// Hashes the operation, the image and the flags. Secrets, `--debug` and [`FORCE_BACKUP`] are
    /// excluded.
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

    pub(super) fn start_command(&self, selinux_enforcing: bool) -> Command {
        let (mut environment, mut texts) = (String::new(), Vec::new());
        for secret in &self.secrets {
            match secret {
                Secret::Variable(name, value) => {
                    match config::without_line_end(value.expose_secret()) {
                        // In an env-file, the next line would set another variable.
                        value if value.contains('\n') => texts.push(secret),
                        value => environment.push_str(&format!("{name}={value}\n")),
                    }
                }
                Secret::Text(..) => texts.push(secret),
            }
        }
        self.command(START, &texts, selinux_enforcing)
            .timeout(Duration::from_secs(300))
            .secret_stdin(SecretString::from(environment))
    }

    /// Standard input is taken, so every secret is passed like a [`Secret::Text`].
    pub(super) fn start_command_with_input(&self, selinux_enforcing: bool) -> Command {
        let secrets = Vec::from_iter(&self.secrets);
        self.command(START_WITH_INPUT, &secrets, selinux_enforcing)
    }

    /// Returns a command for a container that no later run joins, so it has no name and no labels.
    /// `script` takes the arguments of [`START`].
    pub(crate) fn attached_command(&self, script: &'static str, selinux: bool) -> Command {
        self.run_command(script, Vec::new(), &Vec::from_iter(&self.secrets), selinux)
    }

    fn command(&self, script: &'static str, secrets: &[&Secret], selinux: bool) -> Command {
        let mut options = vec![format!("--name={}", self.tool.container)];
        let labels = self.labels().into_iter();
        options.extend(labels.map(|(name, value)| format!("--label={name}={value}")));
        self.run_command(script, options, secrets, selinux)
    }

    /// Returns a command that passes `secrets` through the environment of the docker CLI.
    fn run_command(
        &self,
        script: &'static str,
        options: Vec<String>,
        secrets: &[&Secret],
        selinux: bool,
    ) -> Command {
        let secrets = secrets.iter().map(|secret| {
            let (Secret::Variable(name, value) | Secret::Text(name, value)) = secret;
            (*name, value.clone())
        });
        let command = Command::script(script, Effect::Change)
            .arg(self.flags.join(" "))
            .args(options)
            .args(secrets.clone().map(|(name, _)| format!("--env={name}")))
            .args(self.tool.options(selinux))
            .args([self.image.as_str(), self.name])
            .title(format!("start {}: {}", self.tool, self.name))
            .docker();
        secrets.fold(command, |command, (name, value)| {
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
    fn every_flag_but_debug_changes_the_values() {
        let values = |flags| operation(flags).values();

        assert_eq!(values(&["--id=a"]), values(&["--id=a", "--debug"]));
        assert_ne!(values(&["--id=a"]), values(&["--id=b"]));
        assert_ne!(values(&["--id=a"]), values(&["--id=a", "--new=b"]));
    }

    #[test]
    fn reattaches_only_to_the_same_operation() {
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
