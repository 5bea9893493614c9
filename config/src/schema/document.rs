//! Schema of the top level, `metadata`, `spec`, `spec.cluster` and `spec.update`.

use super::host::{HOST, HOST_DEFAULTS};
use super::products::{MCR, MKE, MSR};
use super::{Block, Kind, key, switch};
use crate::api::{CURRENT, KINDS};

/// The top level of the document.
pub(crate) static DOCUMENT: Block = Block {
    name: "document",
    title: "launchpad.yaml",
    about: "One cluster of Mirantis Kubernetes Engine.",
    keys: &[
        key(
            "apiVersion",
            Kind::Constant(CURRENT),
            "which form the document has",
        )
        .required()
        .example(CURRENT),
        key(
            "kind",
            Kind::Fixed(KINDS),
            "both mean the same, hosts with role `msr` decide",
        )
        .required()
        .example("mke"),
        key(
            "metadata",
            Kind::One(&METADATA),
            "what the cluster is called",
        )
        .never_empty()
        .example("{name: prod-east}"),
        key("spec", Kind::One(&SPEC), "what the cluster is made of").required(),
    ],
    former: &[
        ("hosts", "it belongs into `spec`: `spec.hosts`"),
        (
            "status",
            "remove it: launchpad keeps no state in the document",
        ),
    ],
};

pub(crate) static METADATA: Block = Block {
    name: "metadata",
    title: "Name of the cluster",
    about: "What the cluster is called.",
    keys: &[key(
        "name",
        Kind::ClusterName,
        "name of the cluster; it names the directory of the logs, so it must be safe as a file name",
    )
    .value("launchpad-mke")
    .example("prod-east")],
    former: &[
        ("clusterName", "it is called `name`"),
        ("cluster_name", "it is called `name`"),
        ("labels", "remove it: a cluster has no labels"),
        ("annotations", "remove it: a cluster has no annotations"),
        ("namespace", "remove it: a cluster is in no namespace"),
    ],
};

pub(crate) static SPEC: Block = Block {
    name: "spec",
    title: "The cluster",
    about: "What the cluster is made of: hosts, runtime, MKE, MSR.",
    keys: &[
        key(
            "hosts",
            Kind::Many(&HOST),
            "the hosts, at least one of them with the role `manager`",
        )
        .required(),
        key(
            "hostDefaults",
            Kind::One(&HOST_DEFAULTS),
            "settings that are written once, for all hosts or for those with a role",
        )
        .newer()
        .example("{all: {ssh: {user: ops}}}"),
        key("mcr", Kind::One(&MCR), "the container runtime (engine)")
            .required()
            .example("{channel: stable-25.0}"),
        key("mke", Kind::One(&MKE), "Mirantis Kubernetes Engine")
            .required()
            .example("{version: 3.8.8}"),
        key(
            "msr",
            Kind::One(&MSR),
            "Mirantis Secure Registry, on the hosts with the role `msr`",
        )
        .example("{version: 2.9.28}"),
        key(
            "cluster",
            Kind::One(&CLUSTER),
            "settings of the cluster as a whole",
        )
        .example("{prune: false}"),
        key(
            "update",
            Kind::One(&UPDATE),
            "how hosts are changed that have work to do",
        )
        .example("{maxUnavailable: 20%}"),
    ],
    former: &[
        ("engine", "it is called `mcr` now"),
        ("ucp", "it is called `mke` now"),
        ("dtr", "it is called `msr` now"),
        ("nodes", "it is called `hosts`"),
        ("machines", "it is called `hosts`"),
        ("servers", "it is called `hosts`"),
        ("docker", "it is called `mcr`"),
        ("kubernetes", "it is called `mke`"),
        ("k0s", "it is called `mke`"),
        ("msr2", "it is called `msr`"),
    ],
};

/// The `spec.cluster` block.
pub(crate) static CLUSTER: Block = Block {
    name: "cluster",
    title: "Settings of the cluster",
    about: "Settings of the cluster as a whole.",
    keys: &[
        switch(
            "prune",
            "remove nodes from the cluster that launchpad has added and that are no longer in the configuration",
        ),
        switch(
            "protect",
            "refuse every plan that removes a node, a replica, software or data, such as that of `reset`",
        ),
    ],
    former: &[],
};

/// The `spec.update` block.
pub(crate) static UPDATE: Block = Block {
    name: "update",
    title: "Changes of hosts that have work to do",
    about: "How engines are upgraded and restarted, and nodes removed. Flags of the command line win.",
    keys: &[
        key(
            "maxUnavailable",
            Kind::Share,
            "how many workers may be unavailable at the same time (`--concurrency`); those that are down \
             count. A percentage is rounded down",
        )
        .otherwise("a tenth of them, at least 1 and at most 5")
        .example("20%"),
        key(
            "maxFailures",
            Kind::Number(0, u32::MAX),
            "how many workers may fail, or not be reachable, before the run stops (`--allow-unreachable`)",
        )
        .value("0")
        .example("2"),
        key(
            "drainTimeout",
            Kind::Duration,
            "how long a worker may take to be empty (`--drain-timeout`)",
        )
        .value("10m")
        .example("30m"),
        key(
            "drainPolicy",
            Kind::Word(&["stop", "skip", "force"]),
            "what happens if it is not empty by then: the run stops, the worker stays as it is and the others \
             go on, or what is left on it is stopped (`--force-drain`)",
        )
        .value("stop")
        .example("skip"),
        key(
            "mcr",
            Kind::Word(&["channel", "newest"]),
            "which engines are upgraded: those that are older than all of the channel, or all that are not \
             its newest (`--force-upgrade`)",
        )
        .value("channel")
        .example("newest"),
    ],
    former: &[],
};
