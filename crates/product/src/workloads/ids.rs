//! The identifiers of nodes and workloads. They are distinct types because all of them are map keys.

use serde::{Deserialize, Serialize};

macro_rules! identifiers {
    ($($(#[$comment:meta])* $name:ident;)*) => {$(
        $(#[$comment])*
        #[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(transparent)]
        pub(crate) struct $name(String);

        impl $name {
            pub(crate) fn new(text: impl Into<String>) -> Self {
                Self(text.into())
            }
        }

        impl AsRef<str> for $name {
            fn as_ref(&self) -> &str {
                &self.0
            }
        }
    )*};
}

identifiers! {
    /// The id of a node in the swarm. For a host outside the swarm, the name of the host.
    NodeId;
    /// The name of a node in Kubernetes, which can differ from its hostname.
    KubeName;
    /// The kind, namespace and name of a workload, which stay the same if it is deployed again.
    WorkloadKey;
}

/// Identifies the entry of a workload in the record of a node.
pub(crate) type EntryId = (NodeId, WorkloadKey);
