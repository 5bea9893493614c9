//! Schema of the top level, `metadata`, `spec`, `spec.cluster`, `spec.update`, `spec.data` and `spec.backup`.

use super::host::{HOST, HOST_DEFAULTS};
use super::products::{MCR, MKE, MSR};
use super::{Block, Kind, SWARM_KIND, Stack, key, switch};
use crate::text::CURRENT;

/// The values of `kind`.
pub(crate) const KINDS: &[&str] = &["mke", "mke+msr", SWARM_KIND];

/// The top level of the document.
pub(crate) static DOCUMENT: Block = Block {
    name: "document",
    title: "launchpad.yaml",
    about: "One cluster: Mirantis Kubernetes Engine, or a plain Docker swarm.",
    keys: &[
        key(
            "apiVersion",
            Kind::Constant(CURRENT),
            "version of the format",
        )
        .required()
        .example(CURRENT),
        key(
            "kind",
            Kind::Fixed(KINDS),
            "`swarm` is a plain Docker swarm. The other two install MKE, and MSR if a host has the role `msr`",
        )
        .required()
        .example("mke"),
        key("metadata", Kind::One(&METADATA), "name of the cluster")
            .never_empty()
            .example("{name: prod-east}"),
        key(
            "spec",
            Kind::One(&SPEC),
            "hosts and products of the cluster",
        )
        .required(),
    ],
    former: &[
        ("hosts", "it belongs under `spec`: `spec.hosts`"),
        (
            "status",
            "remove it: launchpad keeps no state in the document",
        ),
    ],
};

pub(crate) static METADATA: Block = Block {
    name: "metadata",
    title: "Name of the cluster",
    about: "The name of the cluster.",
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
        ("namespace", "remove it: a cluster has no namespace"),
    ],
};

pub(crate) static SPEC: Block = Block {
    name: "spec",
    title: "The cluster",
    about: "The hosts, the runtime, MKE and MSR.",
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
            "defaults for all hosts, or for the hosts with a role",
        )
        .newer()
        .example("{all: {ssh: {user: ops}}}"),
        key("mcr", Kind::One(&MCR), "the container runtime (engine)")
            .required_for_mke()
            .example("{channel: stable-25.0}"),
        key("mke", Kind::One(&MKE), "Mirantis Kubernetes Engine")
            .required_for_mke()
            .needs(Stack::Mke)
            .example("{version: 3.8.8}"),
        key(
            "msr",
            Kind::One(&MSR),
            "Mirantis Secure Registry, on the hosts with the role `msr`",
        )
        .needs(Stack::Mke)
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
            "how upgrades, restarts and removals are rolled out",
        )
        .example("{maxUnavailable: 20%}"),
        key(
            "data",
            Kind::One(&DATA),
            "which storage of services matters",
        )
        .newer()
        .example("{disposable: [shop_cache]}"),
        key(
            "backup",
            Kind::One(&BACKUP),
            "where backups are stored, and how many",
        )
        .newer()
        .example("{directory: /srv/backups}"),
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
        key(
            "remove",
            Kind::NodeIds,
            "the full ids of nodes to remove, with their MSR replicas, regardless of `prune` and `protect`",
        )
        .example("[qhsk9kz506vb5a9wr7o5u5mkz]"),
    ],
    former: &[],
};

/// The `spec.update` block.
pub(crate) static UPDATE: Block = Block {
    name: "update",
    title: "Rollout settings",
    about: "How engines are upgraded and restarted, and nodes removed. Command-line flags override \
     these settings.",
    keys: &[
        key(
            "maxUnavailable",
            Kind::Share,
            "maximum number of unavailable workers, including those that are down (`--concurrency`). \
             A percentage is rounded down",
        )
        .otherwise("10%, at least 1 and at most 5")
        .example("20%"),
        key(
            "maxFailures",
            Kind::Number(0, u32::MAX),
            "number of failed or unreachable workers to tolerate (`--allow-unreachable`)",
        )
        .value("0")
        .example("2"),
        key(
            "drain",
            Kind::Word(&["upgrades", "always"]),
            "`always`: `apply` drains a node before it stops its engine. `upgrades`: not for a \
             restart with new settings",
        )
        .value("always")
        .example("upgrades"),
        key(
            "drainTimeout",
            Kind::Duration,
            "timeout for draining a node, and for the workloads that have moved (`--drain-timeout`)",
        )
        .value("10m")
        .example("30m"),
        key(
            "drainPolicy",
            Kind::Word(&["stop", "skip", "force"]),
            "action if a drain times out. `stop`: end the run. `skip`: leave this worker unchanged. \
             `force`: stop its remaining workloads (`--force-drain`)",
        )
        .value("stop")
        .example("skip"),
        key(
            "ignoreWorkloads",
            Kind::Texts,
            "services, containers and `NAMESPACE/NAME` of pod controllers that no run waits for (`--ignore-workload`). \
             Their data is still protected",
        )
        .example("[cleanup, shop/importer]"),
        key(
            "mcr",
            Kind::Word(&["channel", "newest"]),
            "`channel`: upgrade only engines older than the channel's version. `newest`: always upgrade to its \
             latest release (`--force-upgrade`)",
        )
        .needs(Stack::Mcr)
        .value("channel")
        .example("newest"),
    ],
    former: &[],
};

/// The `spec.data` block.
pub(crate) static DATA: Block = Block {
    name: "data",
    title: "Data of services",
    about: "By default, all that a service writes to a volume or a bind mount on its node is data.",
    keys: &[key(
        "disposable",
        Kind::Texts,
        "services, volumes, paths of hosts, or `SERVICE:PATH` in a container, whose content may be \
         lost. These services move freely",
    )
    .example("[shop_cache, /srv/thumbnails]")],
    former: &[],
};

/// The `spec.backup` block.
pub(crate) static BACKUP: Block = Block {
    name: "backup",
    title: "Backups",
    about: "Settings of all commands that make or look for backups. Command-line flags override them.",
    keys: &[
        key("directory", Kind::Path, "directory for new backups (`--backup-dir`). Commands look for backups there, and in the default directories")
            .otherwise("`~/.mirantis-launchpad/cluster/NAME/backups`")
            .example("/srv/backups"),
        key("passphraseFile", Kind::Path, "file with the passphrase of the backups (`--passphrase-file`). Only making or opening a backup requires it")
            .otherwise("`MKE_BACKUP_PASSPHRASE`, or a generated key")
            .example("/srv/launchpad/passphrase"),
        key("keep", Kind::Number(1, 65535), "number of backups that `backup` keeps in `directory` (`--keep`)")
            .otherwise("all")
            .example("14"),
    ],
    former: &[("dir", "it is called `directory`"), ("passphrase", "put it into a file, and set `passphraseFile`")],
};
