//! The answers of a cluster, before they are parsed.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The version of the file format.
pub const FORMAT: u32 = 1;

/// The marker of the header lines in [`Question::Discovery`].
pub(super) const MARK: &str = "launchpad";

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recording {
    /// The version of the file format.
    pub recording: u32,
    /// False if the configuration has `--swarm-only`.
    pub(super) has_kubernetes: bool,
    /// The hosts in configuration order, including those that did not answer.
    pub(super) hosts: Vec<RecordedHost>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RecordedHost {
    pub(super) name: String,
    pub(super) answers: Answers,
}

pub(super) type Answers = BTreeMap<Question, Answer>;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Question {
    /// The parts of the discovery script that concern the vendor's software.
    Discovery,
    UpgradeHelp,
    /// The CA that the installer prints.
    Authority,
    /// `/_ping`, with a verified certificate.
    VerifiedPing,
    /// The answer never includes the token.
    Login,
    Logout,
    MkeNodes,
    KubernetesResources,
    KubernetesNodes,
    KubernetesLease,
    MsrStatus,
    BackupHelp,
    RestoreHelp,
    /// The names of the volumes `ucp-*`.
    Volumes,
    /// The entries of the directory `swarm`.
    SwarmFiles,
    Etcd,
    /// The certificates of the CAs for etcd and for clients.
    InternalAuthorities,
    /// These two contain secrets, so their answers only say whether they were understood.
    License,
    Settings,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Answer {
    /// The output of a program.
    Text(String),
    Http {
        status: u16,
        body: String,
    },
    /// Why there is no answer.
    Error(String),
    /// Why the question was not asked.
    NotAsked(String),
}
