//! The cluster configuration and the values derived from it.

use std::fmt;
use std::path::Path;
use std::sync::{Arc, OnceLock};

use endpoint::Endpoint;
use secrecy::{ExposeSecret, SecretString};

use crate::decoding::embedded::Embedded;
use crate::diagnostics::code::Code;
use crate::diagnostics::diagnostic::Diagnostic;
use crate::diagnostics::problem::Problem;
use crate::diagnostics::secret;
use crate::diagnostics::secret_set::SecretSet;
use crate::diagnostics::secret_values;
use crate::model::address;
use crate::model::backup::Backup;
use crate::model::data::Data;
use crate::model::host::{Host, Role};
use crate::model::mcr::{Channel, Mcr};
use crate::model::mke::Mke;
use crate::model::msr::Msr;
use crate::model::update::Update;
use crate::parsing::flags::Flags;
use crate::schema::Stack;
use crate::text::command_line::{KeptFlags, Suggest};
use crate::text::node::{self, Node};
use crate::text::source::{Position, SIMULATED, SIMULATED_KEY, Span, Text};

/// Whether output includes secrets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Secrets {
    Masked,
    /// Secrets are printed. Used only if the user explicitly requests them.
    Shown,
}

/// A cluster configuration. Only the sections that the current command uses are guaranteed to be
/// valid; see [`Reads`](crate::Reads).
#[derive(Debug, Clone)]
pub struct Config {
    pub name: String,
    /// The cluster kind: `mke`, `mke+msr` or `swarm`.
    pub kind: String,
    /// The hosts, including at least one manager.
    pub hosts: Vec<Host>,
    /// The container runtime.
    pub mcr: Mcr,
    /// `None` for `kind: swarm`.
    pub mke: Option<Mke>,
    pub msr: Option<Msr>,
    /// Cluster-wide settings.
    pub cluster: Cluster,
    /// Rolling update settings.
    pub update: Update,
    pub data: Data,
    pub backup: Backup,
    /// The source document.
    pub(crate) document: Arc<Document>,
    /// Secrets from outside the document; see [`Config::add_secrets`].
    pub(crate) added_secrets: Vec<SecretString>,
}

/// Cluster-wide settings (`spec.cluster`).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Cluster {
    /// Whether to remove nodes that are not in the configuration.
    pub prune: bool,
    /// Whether to reject destructive plans.
    pub protect: bool,
    /// The ids of the nodes to remove, regardless of `prune` and `protect`.
    pub remove: Vec<String>,
}

/// A parsed document, retained for later diagnostics.
pub(crate) struct Document {
    pub(crate) text: Text,
    pub(crate) kept_flags: KeptFlags,
    /// The tree after variable substitution.
    pub(crate) root: Node,
    /// The spans to redact in messages.
    pub(crate) hidden: Vec<Span>,
    pub(crate) embedded: Embedded,
    /// A cache of [`Config::secrets`].
    pub(crate) known_secrets: OnceLock<SecretSet>,
}

impl fmt::Debug for Document {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Document({})", self.text.name)
    }
}

impl Config {
    /// Returns the software that launchpad manages on this cluster.
    pub fn stack(&self) -> Stack {
        match (&self.mke, self.mcr.channel()) {
            (Some(_), _) => Stack::Mke,
            (None, Some(_)) => Stack::Mcr,
            (None, None) => Stack::Swarm,
        }
    }

    /// Returns the MKE settings, for code that runs only with [`Stack::Mke`].
    ///
    /// # Panics
    ///
    /// Panics for `kind: swarm`. A test confines the calls to the modules that concern only MKE.
    #[expect(
        clippy::expect_used,
        reason = "commands omit such code for `kind: swarm`"
    )]
    pub fn expect_mke(&self) -> &Mke {
        self.mke.as_ref().expect("the caller needs `Stack::Mke`")
    }

    /// Returns the settings for MCR's packages, for code that runs only with [`Stack::Mcr`].
    ///
    /// # Panics
    ///
    /// Panics without a channel.
    #[expect(
        clippy::expect_used,
        reason = "commands omit such code without a channel"
    )]
    pub fn expect_channel(&self) -> &Channel {
        self.mcr.channel().expect("the caller needs `Stack::Mcr`")
    }

    /// Returns the position of a path such as `spec.hosts[2].role`, or of its closest existing
    /// ancestor.
    pub fn position(&self, path: &str) -> Option<Position> {
        let span = node::find(&self.document.root, path)?;
        Some(self.document.text.position(span.start))
    }

    /// Builds an error diagnostic, including the source line, for the value at `path`.
    pub fn problem_at(&self, code: Code, path: &str, message: String) -> Diagnostic {
        let problem = match node::find(&self.document.root, path) {
            Some(span) => Problem::error(code, span, message),
            None => Problem::whole(code, message),
        };
        Diagnostic::of(
            problem.path(path),
            &self.document.text,
            &self.document.hidden,
        )
    }

    /// Returns a ready-to-paste command line that runs `command` on this cluster, for example
    /// `launchpad apply --config prod.yaml`.
    pub fn command_line(&self, command: Suggest<'_>) -> String {
        self.document
            .text
            .command_line(command, &self.document.kept_flags)
    }

    /// Returns the secrets that are known at startup, for redaction.
    pub fn secrets(&self) -> Vec<SecretString> {
        let (channel, msr) = (self.mcr.channel(), self.msr.as_ref());
        let mut whole = Vec::new();
        let mut texts = Vec::new();
        let mut flags = vec![&self.mcr.swarm_install_flags];
        if let Some(channel) = channel {
            whole.push(&channel.license);
            texts.extend(secret::passwords(&channel.repo_url));
        }
        if let Some(mke) = &self.mke {
            whole.extend([
                &mke.admin_password,
                &mke.license,
                &mke.certificate_parts.key.data,
            ]);
            let cloud = mke.cloud.iter().map(|cloud| &cloud.config_data);
            for file in cloud.chain([&mke.config_data]) {
                whole.push(file);
                let inner = file.iter().map(ExposeSecret::expose_secret);
                texts.extend(inner.flat_map(secret_values::in_file));
            }
            flags.extend([&mke.install_flags, &mke.upgrade_flags]);
        }
        if let Some(msr) = msr {
            whole.push(&msr.certificates.key.data);
            flags.extend([&msr.install_flags, &msr.upgrade_flags]);
        }
        let mut found: Vec<SecretString> = whole.into_iter().flatten().cloned().collect();
        found.extend(self.document.embedded.values.iter().cloned());
        found.extend(self.added_secrets.iter().cloned());
        texts.extend(flags.into_iter().flat_map(Flags::secrets));
        for host in &self.hosts {
            texts.extend(host.sudo_password.as_ref().map(|it| it.expose_secret()));
            for (name, value) in &host.environment {
                match secret::is_secret_host_variable(name) {
                    // Short values, as in `USE_AUTH: yes`, are not secrets.
                    true if value.len() >= secret_values::MIN_LENGTH => texts.push(value),
                    _ => texts.extend(secret::passwords(value)),
                }
            }
            let labels = host.labels.iter().filter(|(name, value)| {
                secret_values::supplies_secret(name) && value.len() >= secret_values::MIN_LENGTH
            });
            texts.extend(labels.map(|(_, value)| value.as_str()));
            let settings = host.mcr_config.iter();
            settings.for_each(|(key, value)| secret::in_json(key, value, &mut texts));
        }
        texts.sort_unstable();
        texts.dedup();
        found.extend(texts.into_iter().map(SecretString::from));
        found
    }

    /// Adds secrets from outside the document, such as those of a command line, to [`Self::secrets`].
    pub fn add_secrets(&mut self, secrets: impl IntoIterator<Item = String>) {
        self.added_secrets
            .extend(secrets.into_iter().map(SecretString::from));
    }

    /// Returns whether an environment variable supplies one of launchpad's own passwords or licenses.
    pub fn is_own_secret(&self, variable: &str) -> bool {
        self.document.embedded.own_variables.contains(variable)
    }

    /// Returns whether this is a copy that `fleet up` has written for its simulated hosts.
    pub fn is_simulated(&self) -> bool {
        let has_simulated_key = |host: &Host| match &host.connection {
            Endpoint::Ssh(ssh) => ssh
                .host_key
                .as_ref()
                .is_some_and(|key| key.ends_with(SIMULATED_KEY)),
            Endpoint::OpenSsh(_) | Endpoint::WinRm(_) | Endpoint::Local => false,
        };
        self.document.text.text.starts_with(SIMULATED) || self.managers().any(has_simulated_key)
    }

    /// Resolves the paths of the local files that hosts receive, for a copy in another directory.
    pub fn resolve_sources(&mut self, base: &Path) {
        let mut paths = Vec::new();
        let mut certificates = Vec::from_iter(self.msr.as_mut().map(|msr| &mut msr.certificates));
        if let Some(mke) = &mut self.mke {
            paths.extend([&mut mke.config_file, &mut mke.license_file_path]);
            paths.extend(mke.cloud.as_mut().map(|cloud| &mut cloud.config_file));
            certificates.push(&mut mke.certificate_parts);
        }
        for parts in certificates {
            paths.extend([
                &mut parts.ca.path,
                &mut parts.cert.path,
                &mut parts.key.path,
            ]);
        }
        for host in &mut self.hosts {
            paths.push(&mut host.image_dir);
            paths.extend(host.files.iter_mut().map(|file| &mut file.src));
        }
        for path in paths.into_iter().flatten() {
            *path = base.join(path.as_path()).components().collect();
        }
        let channel = self.mcr.channel_mut();
        if let Some(installer) = channel.map(|channel| &mut channel.install_url_windows)
            && !installer.contains("://")
        {
            *installer = base.join(installer.as_str()).display().to_string();
        }
    }

    /// Returns the managers in configuration order.
    pub fn managers(&self) -> impl Iterator<Item = &Host> {
        self.hosts.iter().filter(|host| host.role == Role::Manager)
    }

    /// Returns a unique display name for each host: its configured name, or else its entry in
    /// [`Config::host_addresses`].
    pub fn host_names(&self) -> Vec<String> {
        let named = self.host_addresses().into_iter().zip(&self.hosts);
        named
            .map(|(address, host)| host.name.clone().unwrap_or(address))
            .collect()
    }

    /// Returns a unique address for each host. Duplicates are disambiguated by adding the port and,
    /// if necessary, the bastion chain.
    pub fn host_addresses(&self) -> Vec<String> {
        let addresses = self.hosts.iter().map(|it| it.plain_address().to_owned());
        let mut names: Vec<String> = addresses.collect();
        let longer: [fn(&Host) -> String; 2] =
            [Host::address_with_port, Host::address_with_bastions];
        for longer in longer {
            let mut count = std::collections::HashMap::new();
            for name in &names {
                *count.entry(name.clone()).or_insert(0) += 1;
            }
            for (name, host) in names.iter_mut().zip(&self.hosts) {
                if count[name.as_str()] > 1 {
                    *name = longer(host);
                }
            }
        }
        names
    }

    /// Returns the URL of the MKE web UI. Uses MSR's `--ucp-url` if set, then the first `--san`,
    /// then the address of the first manager. Returns `None` for `kind: swarm`.
    pub fn mke_url(&self) -> Option<String> {
        let mke = self.mke.as_ref()?;
        let flags = self.msr.as_ref().map(|msr| &msr.install_flags);
        if let Some(url) = flags.and_then(|flags| flags.value("--ucp-url")) {
            return Some(complete_url(url));
        }
        let sans = mke.install_flags.values("--san");
        let san = sans
            .into_iter()
            .flat_map(|value| value.split(','))
            .map(str::trim)
            // Skip shell expressions, which only the host can evaluate.
            .find(|name| address::check(name).is_ok());
        let first = self.managers().next().map(|host| &host.connection);
        let host = san.or(first.map(Endpoint::address)).unwrap_or_default();
        Some(url_of(host, mke.controller_port()))
    }

    /// Returns the URL of the MSR web UI. Uses `--dtr-external-url` if set, otherwise the address
    /// of the first MSR host.
    pub fn msr_url(&self) -> Option<String> {
        let msr = self.msr.as_ref()?;
        if let Some(url) = msr.install_flags.value("--dtr-external-url") {
            return Some(complete_url(url));
        }
        let host = self.hosts.iter().find(|host| host.role == Role::Msr)?;
        Some(url_of(host.connection.address(), msr.https_port()))
    }
}

fn url_of(host: &str, port: u16) -> String {
    let host = address::in_url(host);
    match port {
        443 => format!("https://{host}/"),
        port => format!("https://{host}:{port}/"),
    }
}

/// Adds a scheme and a path if they are missing.
fn complete_url(url: &str) -> String {
    let url = if url.contains("://") {
        url.to_owned()
    } else {
        format!("https://{url}")
    };
    let has_path = url
        .split_once("://")
        .is_some_and(|(_, rest)| rest.contains('/'));
    if has_path { url } else { format!("{url}/") }
}
