//! `spec.mcr`: the container runtime.

use std::cmp::Ordering;
use std::fmt;

use secrecy::{ExposeSecret as _, SecretString};
use serde_json::Map;

use crate::decoding::decode::{Fields, Value};
use crate::diagnostics::code::Code;
use crate::model::engine;
use crate::parsing::flags::Flags;
use crate::releases::channel;
use crate::schema::{self, Stack};

/// Container runtime settings.
#[derive(Clone, Default)]
pub struct Mcr {
    pub source: PackageSource,
    /// Flags for `docker swarm init`.
    pub swarm_install_flags: Flags,
    /// Docker commands to run after the swarm is created.
    pub swarm_update_commands: Vec<String>,
}

/// Where a host without an engine gets one.
#[derive(Debug, Clone, Default)]
pub enum PackageSource {
    /// MCR, which launchpad also upgrades and removes.
    Channel(Channel),
    /// These packages, from the host's own repositories.
    Packages(Vec<String>),
    /// The distribution's own engine.
    #[default]
    Distribution,
}

/// The settings for MCR's packages.
#[derive(Clone)]
pub struct Channel {
    /// The name of the channel (`stable-25.0`).
    pub name: String,
    /// Whether to leave installed engines unchanged. Set if the configuration uses an old format
    /// and does not specify an engine version.
    pub keeps_engine: bool,
    /// The base URL of the package repositories.
    pub repo_url: String,
    /// Fingerprints of the trusted package signing keys, in uppercase without spaces. If empty, the
    /// vendor's repositories are verified against the vendor's published keys.
    pub repo_keys: Vec<String>,
    /// The Windows installer: a URL or a local path.
    pub install_url_windows: String,
    /// The SHA-256 digest of the Windows installer, in lowercase.
    pub installer_sha256: Option<String>,
    /// The content of the license file.
    pub license: Option<SecretString>,
    /// Whether `reset` deletes the runtime's leftover data.
    pub prune: bool,
}

impl fmt::Debug for Mcr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Commands may contain passwords.
        f.debug_struct("Mcr")
            .field("source", &self.source)
            .field("swarm_install_flags", &self.swarm_install_flags)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for Channel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // URLs may contain passwords.
        f.debug_struct("Channel")
            .field("name", &self.name)
            .field("license", &self.license)
            .field("prune", &self.prune)
            .finish_non_exhaustive()
    }
}

impl Mcr {
    pub fn channel(&self) -> Option<&Channel> {
        match &self.source {
            PackageSource::Channel(channel) => Some(channel),
            PackageSource::Packages(_) | PackageSource::Distribution => None,
        }
    }

    pub fn channel_mut(&mut self) -> Option<&mut Channel> {
        match &mut self.source {
            PackageSource::Channel(channel) => Some(channel),
            PackageSource::Packages(_) | PackageSource::Distribution => None,
        }
    }

    /// Returns whether installed engines are never upgraded.
    pub fn keeps_engines(&self) -> bool {
        self.channel().is_none_or(|channel| channel.keeps_engine)
    }

    /// Returns whether `reset` deletes the engine's data.
    pub fn prunes(&self) -> bool {
        self.channel().is_some_and(|channel| channel.prune)
    }

    /// Compares an engine version with the channel. Returns `Less` if the channel has only newer
    /// versions, `Equal` if it may contain this version, and `None` if either side has no version.
    pub fn compare(&self, engine: &str) -> Option<Ordering> {
        channel::compare(&self.channel()?.name, engine)
    }

    /// Returns the major version in the channel name, if any.
    pub fn major(&self) -> Option<u64> {
        channel::major(&self.channel()?.name)
    }

    /// Returns the name of the channel, which is empty if there is none.
    pub(crate) fn channel_name(&self) -> &str {
        self.channel().map_or("", |channel| &channel.name)
    }

    /// Returns a message and a hint for each setting that the channel's engines do not support.
    /// Such settings prevent the engine from starting.
    pub fn unknown_settings(
        &self,
        settings: &Map<String, serde_json::Value>,
    ) -> Vec<(String, String)> {
        let found = settings.iter().filter_map(|(key, value)| {
            let (code, message, hint) =
                engine::misnamed(key, value, self.channel_name(), self.major())?;
            (code != Code::WithoutEffect).then_some((message, hint))
        });
        found.collect()
    }
}

impl Channel {
    /// Returns whether the channel provides FIPS-approved engines.
    pub fn is_fips(&self) -> bool {
        channel::is_fips(&self.name)
    }

    /// Returns whether a custom Windows installer is configured.
    pub fn has_custom_installer(&self) -> bool {
        self.install_url_windows != INSTALL_URL_WINDOWS
    }

    /// Replaces the configured Windows installer with the vendor's default.
    pub fn use_default_installer(&mut self) {
        INSTALL_URL_WINDOWS.clone_into(&mut self.install_url_windows);
        self.installer_sha256 = None;
    }
}

/// The default base URL of the package repositories.
pub const REPO_URL: &str = "https://repos.mirantis.com";
const INSTALL_URL_WINDOWS: &str = "https://get.mirantis.com/install.ps1";

/// String keys that are accepted but have no effect.
const TEXTS_WITHOUT_EFFECT: [&str; 3] = [
    "additionalRuntimes",
    "defaultRuntime",
    "installScriptRemoteDirLinux",
];

/// Boolean keys that are accepted but have no effect.
const SWITCHES_WITHOUT_EFFECT: [&str; 2] = ["forceUpgrade", "installRecommends"];

/// Decodes `spec.mcr`.
pub(crate) fn decode(value: &Value<'_>) -> Option<Mcr> {
    let mut fields = value.fields(&schema::MCR)?;
    let channel = decode_channel(&mut fields);
    let packages = fields.take("packages");
    let source = if fields.stack().has(Stack::Mcr) {
        if let Some(value) = &packages {
            reject_packages(value, fields.stack());
        }
        PackageSource::Channel(channel)
    } else {
        let entries = packages.map(|value| value.list()).unwrap_or_default();
        if entries.is_empty() {
            PackageSource::Distribution
        } else {
            PackageSource::Packages(entries.iter().filter_map(package).collect())
        }
    };
    let flags = fields.take("swarmInstallFlags").map(|value| value.flags());
    let commands = fields
        .take("swarmUpdateCommands")
        .map(|value| value.texts());
    for key in TEXTS_WITHOUT_EFFECT {
        if let Some(value) = fields.take(key) {
            value.text();
            warn(&value, key);
        }
    }
    for key in SWITCHES_WITHOUT_EFFECT {
        if let Some(value) = fields.take(key) {
            value.boolean();
            warn(&value, key);
        }
    }
    fields.finish();
    Some(Mcr {
        source,
        swarm_install_flags: flags.unwrap_or_default(),
        swarm_update_commands: commands.unwrap_or_default(),
    })
}

/// Decodes the settings for MCR's packages. Without a channel, each of them is an error.
fn decode_channel(fields: &mut Fields<'_>) -> Channel {
    let name = fields.require_for_mke("channel", "set the channel, as in `stable-25.0`");
    let name = name.and_then(|value| channel_text(&value));
    let repo_url = fields.take("repoURL").and_then(|value| url(&value));
    let repo_keys = fields.take("repoKeys").map(|value| value.list());
    let repo_keys = repo_keys.unwrap_or_default();
    let repo_keys = repo_keys.iter().filter_map(fingerprint).collect();
    let install_url_windows = fields.take("installURLWindows").and_then(|value| {
        let text = value.text().filter(|text| !text.is_empty())?;
        if text.contains("://") {
            return Some(text);
        }
        value.local_path().map(|path| path.display().to_string())
    });
    let installer_sha256 = fields.take("installURLWindowsChecksum");
    let installer_sha256 = installer_sha256.and_then(|value| sha256(&value));
    if let Some(value) = fields.take("installURLWindowsAllowUnsigned")
        && value.boolean() == Some(false)
    {
        let message = "launchpad does not verify the signature of the Windows installer";
        let warning = value.warning_key(Code::WithoutEffect, message);
        value.add(warning.hint("set `installURLWindowsChecksum` to verify its content"));
    }
    let license = fields.take("license").and_then(|value| value.secret());
    let prune = fields.switch("prune");
    Channel {
        name: name.unwrap_or_default(),
        keeps_engine: false,
        repo_url: repo_url.unwrap_or_else(|| REPO_URL.to_owned()),
        repo_keys,
        install_url_windows: install_url_windows.unwrap_or_else(|| INSTALL_URL_WINDOWS.to_owned()),
        installer_sha256,
        license: license.filter(|text| !text.expose_secret().is_empty()),
        prune,
    }
}

fn reject_packages(value: &Value<'_>, stack: Stack) {
    let (message, hint) = if stack.has(Stack::Mke) {
        (
            "`packages` works only with `kind: swarm`",
            "remove it: MKE requires MCR from `spec.mcr.channel`",
        )
    } else {
        (
            "`packages` and `channel` exclude each other",
            "remove one of them",
        )
    };
    value.add(value.wrong_key(Code::NotForKind, message).hint(hint));
}

/// Decodes a package name with an optional version. Package managers take a leading `-` for an
/// option and a leading `.` or `/` for a file, and apt removes a package whose name ends with `-`.
fn package(value: &Value<'_>) -> Option<String> {
    value.parsed("a package name, with an optional version", |text| {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || ".+:~^=<>*/_-".contains(c);
        let is_package = text.starts_with(|c: char| c.is_ascii_alphanumeric())
            && text.chars().all(is_allowed)
            && !text.ends_with(['-', '=', '<', '>', '/']);
        is_package.then(|| text.to_owned())
    })
}

fn warn(value: &Value<'_>, key: &str) {
    let warning = value.warning_key(Code::WithoutEffect, format!("`{key}` has no effect"));
    value.add(warning.hint("remove it"));
}

/// Decodes and validates the channel name, which is embedded in URLs and repository files.
fn channel_text(value: &Value<'_>) -> Option<String> {
    let text = value.text()?;
    let is_channel = text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "._~+/-".contains(c))
        && !text.contains("..");
    if !is_channel {
        let problem = value.wrong(Code::Channel, format!("{} is not a channel", value.shown()));
        value.add(
            problem.hint("use a name such as `stable`, `stable-25.0` or `stable-29.2.1/fips`"),
        );
        return None;
    }
    if !text.contains(|c: char| c.is_ascii_digit()) {
        let message = format!(
            "the channel {} does not specify a version: hosts added later may get a different \
             engine version",
            value.shown()
        );
        let warning = value.warning(Code::ChannelWithoutVersion, message);
        value.add(warning.hint("specify the version, as in `stable-25.0`"));
    }
    Some(text)
}

/// Decodes an OpenPGP key fingerprint in the format that `gpg` prints.
fn fingerprint(value: &Value<'_>) -> Option<String> {
    let text = value.text()?;
    let plain: String = text.split_whitespace().collect();
    let is_one = matches!(plain.len(), 40 | 64) && plain.bytes().all(|c| c.is_ascii_hexdigit());
    if !is_one {
        let message = format!("{} is not a key fingerprint", value.shown());
        let hint = "use all 40 digits that `gpg --show-keys` prints";
        value.add(value.wrong(Code::Fingerprint, message).hint(hint));
        return None;
    }
    Some(plain.to_uppercase())
}

fn sha256(value: &Value<'_>) -> Option<String> {
    let text = value.text().filter(|text| !text.is_empty())?;
    if text.len() != 64 || !text.bytes().all(|c| c.is_ascii_hexdigit()) {
        let message = format!("{} is not a SHA-256 checksum", value.shown());
        let hint = "use all 64 digits that `sha256sum` prints";
        value.add(value.wrong(Code::Sha256, message).hint(hint));
        return None;
    }
    Some(text.to_lowercase())
}

fn url(value: &Value<'_>) -> Option<String> {
    let text = value.text().filter(|text| !text.is_empty())?;
    let is_url =
        text.contains("://") && !text.contains(|c: char| c.is_whitespace() || c.is_control());
    if !is_url {
        let problem = value.wrong(Code::Url, format!("{} is not a URL", value.shown()));
        value.add(problem.hint("start it with `https://`"));
        return None;
    }
    Some(text)
}
