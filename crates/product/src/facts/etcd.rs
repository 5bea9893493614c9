//! What etcd answers on one manager. Exit statuses say little: a full etcd, and one without a leader, give 0.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::facts::parse::beginning;
use crate::tool::messages::ETCD_NO_LEADER;

const STATE: &str = "the state of etcd";
pub(crate) const QUOTA: &str = "the quota of etcd";

/// A part that is missing or not understood is empty.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Reading {
    pub(crate) own: Option<MemberStatus>,
    pub(crate) members: Vec<ListedMember>,
    /// The members that have answered this manager.
    pub(crate) reached: Vec<MemberStatus>,
    pub(crate) quota_bytes: Option<u64>,
    /// Why the part that [`Self::missing`] names is missing.
    #[serde(skip)]
    pub(crate) cause: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct MemberStatus {
    pub(crate) header: Header,
    pub(crate) db_size: u64,
    pub(crate) leader: Option<u64>,
    #[serde(default)]
    errors: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Header {
    pub(crate) cluster_id: u64,
    pub(crate) member_id: u64,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct ListedMember {
    #[serde(rename = "ID")]
    pub(crate) id: u64,
    #[serde(rename = "peerURLs")]
    peer_urls: Vec<String>,
    /// A learner has no vote.
    #[serde(rename = "isLearner", default)]
    is_learner: bool,
}

#[derive(Deserialize)]
struct Endpoint {
    #[serde(rename = "Status")]
    status: MemberStatus,
}

#[derive(Default, Deserialize)]
struct MemberList {
    members: Vec<ListedMember>,
}

impl Reading {
    /// Parses the output of `read_etcd.sh`.
    pub fn parse(output: &str) -> Self {
        let statuses = |name| {
            let all = part::<Vec<Endpoint>>(output, name)
                .into_iter()
                .flatten()
                .map(|one| one.status);
            all.filter(|one| {
                one.has_leader()
                    || one
                        .errors
                        .iter()
                        .any(|error| error.contains(ETCD_NO_LEADER))
            })
        };
        let mut members = part::<MemberList>(output, "members ")
            .unwrap_or_default()
            .members;
        members.retain(|one| !one.is_learner);
        let quota = part::<f64>(output, "etcd_server_quota_backend_bytes ");
        Self {
            own: statuses("own ").next(),
            members,
            reached: statuses("cluster ").collect(),
            quota_bytes: quota
                .filter(|bytes| *bytes >= 1.0)
                .map(|bytes| bytes as u64),
            cause: None,
        }
    }

    pub(crate) fn failed(cause: String) -> Self {
        Self {
            cause: Some(cause),
            ..Self::default()
        }
    }

    /// Like [`Self::parse`], and takes the cause of a missing part from the errors of the script.
    pub(crate) fn with_cause(output: &str, stderr: &str) -> Self {
        let mut reading = Self::parse(output);
        let (of_quota, of_etcdctl): (Vec<&str>, Vec<&str>) = stderr
            .lines()
            .partition(|line| line.contains("curl: ") || line.starts_with("cannot read "));
        reading.cause = reading
            .missing()
            .map(|subject| match (subject, &of_etcdctl[..]) {
                (QUOTA, _) => beginning(of_quota.first().copied().unwrap_or("the metrics lack it")),
                (_, []) => format!("the answer is not understood: {}", beginning(output)),
                (_, [status]) => beginning(status),
                // Before its error, etcdctl logs each retry.
                (_, [.., error, status]) => beginning(&format!("{status}: {error}")),
            });
        reading
    }

    /// Names the first part that is missing.
    fn missing(&self) -> Option<&'static str> {
        if self.own.is_none() {
            Some(STATE)
        } else if self.members.is_empty() || self.reached.is_empty() {
            Some("the state of the other members of etcd")
        } else if self.quota_bytes.is_none() {
            Some(QUOTA)
        } else {
            None
        }
    }

    /// Returns the first part that is missing, and the cause.
    pub(crate) fn unknown(&self) -> Option<(&'static str, &str)> {
        self.missing().zip(self.cause.as_deref())
    }
}

impl MemberStatus {
    pub(crate) fn has_leader(&self) -> bool {
        self.leader.is_some_and(|id| id != 0)
    }

    /// Returns `NOSPACE` of `memberID:1 alarm:NOSPACE `.
    pub(crate) fn alarms(&self) -> impl Iterator<Item = &str> {
        self.errors
            .iter()
            .filter_map(|error| Some(error.split_once("alarm:")?.1.trim()))
    }
}

impl ListedMember {
    pub(crate) fn address(&self) -> Option<&str> {
        let (_, authority) = self.peer_urls.first()?.split_once("://")?;
        Some(authority.rsplit_once(':')?.0.trim_matches(['[', ']']))
    }
}

fn part<T: DeserializeOwned>(output: &str, name: &str) -> Option<T> {
    serde_json::from_str(output.lines().find_map(|line| line.strip_prefix(name))?).ok()
}
