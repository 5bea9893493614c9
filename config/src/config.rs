//! The configuration of a cluster, and what follows from it.

use std::fmt;
use std::sync::Arc;

use endpoint::Endpoint;
use secrecy::SecretString;

use crate::address;
use crate::code::Code;
use crate::diagnostic::Diagnostic;
use crate::flags::Flags;
use crate::host::{Host, Role};
use crate::mcr::Mcr;
use crate::mke::Mke;
use crate::msr::Msr;
use crate::node::{self, Node};
use crate::problem::Problem;
use crate::secret;
use crate::source::{Position, Span, Text};
use crate::update::Update;

/// The shortest value of a variable that counts as a secret for its name.
const SHORTEST_VARIABLE: usize = 6;

/// Whether secrets are shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Secrets {
    /// They are not.
    Masked,
    /// They are: somebody has asked for it.
    Shown,
}

/// The configuration of a cluster. Nothing is wrong in what the command reads of it; see
/// [`Reads`](crate::Reads).
#[derive(Debug, Clone)]
pub struct Config {
    /// The name of the cluster.
    pub name: String,
    /// The kind of cluster, `mke` or `mke+msr`.
    pub kind: String,
    /// The hosts, at least one manager among them.
    pub hosts: Vec<Host>,
    /// The container runtime.
    pub mcr: Mcr,
    /// MKE.
    pub mke: Mke,
    /// MSR, if it is asked for.
    pub msr: Option<Msr>,
    /// Settings of the cluster as a whole.
    pub cluster: Cluster,
    /// How hosts are changed that have work to do.
    pub update: Update,
    /// The document that it was read from.
    pub(crate) document: Arc<Document>,
}

/// `spec.cluster`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Cluster {
    /// Whether nodes that are not in the configuration are removed.
    pub prune: bool,
    /// Whether every plan with a loss is refused.
    pub protect: bool,
}

/// A document after it was read, for messages about it.
pub(crate) struct Document {
    /// The text.
    pub(crate) text: Text,
    /// The tree, variables of the environment put in.
    pub(crate) root: Node,
    /// What no message may show.
    pub(crate) hidden: Vec<Span>,
}

impl fmt::Debug for Document {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Document({})", self.text.name)
    }
}

impl Config {
    /// Returns where a path stands in the document (`spec.hosts[2].role`), or what of it is there.
    pub fn position(&self, path: &str) -> Option<Position> {
        let span = node::find(&self.document.root, path)?;
        Some(self.document.text.position(span.start))
    }

    /// Returns an error about the value at a path, with its line.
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

    /// Returns the command line by which a command of launchpad works on this cluster, to be pasted:
    /// `launchpad apply --config prod.yaml`.
    pub fn command_line(&self, command: &str) -> String {
        self.document.text.command_line(command)
    }

    /// Returns the secrets that are known from the start, for what has to keep them out of texts.
    pub fn secrets(&self) -> Vec<SecretString> {
        let (mcr, mke, msr) = (&self.mcr, &self.mke, self.msr.as_ref());
        let whole = [
            &mke.admin_password,
            &mke.license,
            &mcr.license,
            &mke.config_data,
        ];
        let keys = [
            Some(&mke.certificate_parts),
            msr.map(|msr| &msr.certificates),
        ];
        let keys = keys.into_iter().flatten();
        let keys = keys.filter_map(|parts| parts.key.data.as_ref());
        let cloud = mke
            .cloud
            .iter()
            .filter_map(|cloud| cloud.config_data.as_ref());
        let whole = whole.into_iter().flatten().chain(keys).chain(cloud);
        let mut found: Vec<SecretString> = whole.cloned().collect();

        let mut texts = secret::passwords(&mcr.repo_url);
        let flags = [
            &mcr.swarm_install_flags,
            &mke.install_flags,
            &mke.upgrade_flags,
        ];
        let of_msr = msr.map(|msr| [&msr.install_flags, &msr.upgrade_flags]);
        let flags = flags.into_iter().chain(of_msr.into_iter().flatten());
        texts.extend(flags.flat_map(Flags::secrets));
        for host in &self.hosts {
            for (name, value) in &host.environment {
                match secret::is_secret_variable(name) {
                    // `USE_AUTH: yes` is none.
                    true if value.len() >= SHORTEST_VARIABLE => texts.push(value),
                    _ => texts.extend(secret::passwords(value)),
                }
            }
            let settings = host.mcr_config.iter();
            settings.for_each(|(key, value)| secret::in_json(key, value, &mut texts));
        }
        texts.sort_unstable();
        texts.dedup();
        found.extend(texts.into_iter().map(SecretString::from));
        found
    }

    /// Returns the managers, in the order of the configuration.
    pub fn managers(&self) -> impl Iterator<Item = &Host> {
        self.hosts.iter().filter(|host| host.role == Role::Manager)
    }

    /// Returns the names of all hosts in messages, each one its own: the one that the host was given, else
    /// that of [`Config::host_addresses`].
    pub fn host_names(&self) -> Vec<String> {
        let named = self.host_addresses().into_iter().zip(&self.hosts);
        named
            .map(|(address, host)| host.name.clone().unwrap_or(address))
            .collect()
    }

    /// Returns the addresses of all hosts, each one its own: with the port where several hosts share one, and
    /// with the way there where that is not enough.
    pub fn host_addresses(&self) -> Vec<String> {
        let addresses = self.hosts.iter().map(|it| it.plain_address().to_owned());
        let mut names: Vec<String> = addresses.collect();
        let longer: [fn(&Host) -> String; 2] = [Host::address_with_port, Host::address_with_way];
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

    /// Returns the address of MKE in a browser: that which MSR is told, else the first name of its
    /// certificate, else the first manager.
    pub fn mke_url(&self) -> String {
        let flags = self.msr.as_ref().map(|msr| &msr.install_flags);
        if let Some(url) = flags.and_then(|flags| flags.value("--ucp-url")) {
            return complete_url(url);
        }
        let sans = self.mke.install_flags.values("--san");
        let san = sans
            .into_iter()
            .flat_map(|value| value.split(','))
            .map(str::trim)
            // What a host has to evaluate first is not known here.
            .find(|name| address::check(name).is_ok());
        let first = self.managers().next().map(|host| &host.connection);
        let host = san.or(first.map(Endpoint::address)).unwrap_or_default();
        url_of(host, self.mke.controller_port())
    }

    /// Returns the address of MSR in a browser: that which its installer is told, else that of its first host.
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

/// Adds a scheme and a path where they are missing.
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
