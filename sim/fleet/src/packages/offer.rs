//! Package repositories, and the indexes that hosts cache from them.

use std::sync::Arc;

use super::Package;

/// How a repository is signed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Signature {
    /// Signed with the repository's key.
    Good,
    /// Signed with a different key.
    OtherKey,
    /// Unsigned.
    Missing,
}

/// The server side of a repository: one component of one suite.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Repository {
    /// The URL, without a trailing slash (`https://repos.mirantis.com/ubuntu`).
    pub url: String,
    /// The suite (`jammy`).
    pub suite: String,
    /// The component (`stable-25.0`).
    pub component: String,
    /// The fingerprint of its key.
    pub key: String,
    /// How it is signed.
    pub signature: Signature,
    /// The available packages.
    pub packages: Arc<Vec<Arc<Package>>>,
}

/// A list of packages that a host has fetched.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Index {
    /// The URL of the repository.
    pub url: String,
    /// The suite.
    pub suite: String,
    /// The component.
    pub component: String,
    /// The packages available when the index was fetched.
    pub packages: Arc<Vec<Arc<Package>>>,
}

/// A host's cached metadata for an rpm repository.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Metadata {
    /// The URL of the repository, with variables expanded.
    pub url: String,
    /// The download time, since the Unix epoch.
    pub fetched: std::time::Duration,
    /// The fingerprint of its key.
    pub key: String,
    /// How it is signed.
    pub signature: Signature,
    /// The packages available when the metadata was fetched.
    pub packages: Arc<Vec<Arc<Package>>>,
}
