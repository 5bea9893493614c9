//! The drain scenarios. All workloads start on the first of two workers.

use std::time::Duration;

use fake_mke::kubernetes::{Budget, Crashes, Kind, Limit, Workload};

/// The namespace of [`Trouble::NamespaceIsStalled`]. Its pods are listed first.
pub(super) const STALLED: &str = "a";

pub(super) struct Scenario {
    /// Also the namespace of the workloads.
    pub(super) name: &'static str,
    pub(super) workloads: Vec<Workload>,
    pub(super) budgets: Vec<Budget>,
    pub(super) trouble: Trouble,
    pub(super) change: Change,
    /// Additional flags of the command.
    pub(super) flags: &'static str,
    /// The oldest minor release of Kubernetes that the scenario is compared with.
    pub(super) since: u8,
}

/// The condition of the first worker or its pods.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Trouble {
    None,
    NodeIsCordoned,
    NodeIsMissing,
    WindowsNodeIsMissing,
    HostIsRenamed,
    KubeletIsDead,
    KubeletDiesInUpgrade,
    NamespaceIsStalled,
}

#[derive(Clone, Copy)]
pub(super) enum Change {
    /// Upgrades all engines.
    Upgrade,
    /// Removes the first worker.
    Prune,
    /// Reboots the workers.
    Roll,
}

pub(super) fn all() -> Vec<Scenario> {
    let of = Workload::new;
    let web = || Workload {
        replicas: 2,
        ..of(Kind::ReplicaSet, "web")
    };
    let (bare, agent) = (of(Kind::Nothing, "bare"), of(Kind::DaemonSet, "agent"));
    let cache = Workload {
        has_empty_dir: true,
        ..of(Kind::StatefulSet, "cache")
    };
    let wiki = Workload {
        shares_volume: true,
        ..web()
    };
    let pinned = Workload {
        is_pinned: true,
        ..of(Kind::ReplicaSet, "pinned")
    };
    let stuck = Workload {
        namespace: STALLED.to_owned(),
        ..of(Kind::ReplicaSet, "stuck")
    };
    // The run starts a minute later, during the fourth run of its container.
    let looping = Workload {
        crashes: Some(Crashes {
            after: Duration::from_secs(8),
            since: Duration::ZERO,
        }),
        ..of(Kind::ReplicaSet, "looping")
    };
    let with_database = vec![web(), of(Kind::StatefulSet, "db")];
    let every_kind = vec![web(), bare.clone(), agent.clone()];
    let one = Limit::MinAvailable(1);
    vec![
        Scenario::new("upgrade", every_kind).budget("web", one),
        Scenario::new("empty-dir", vec![cache]),
        // Kubernetes 1.20 does not count an evicted pod as failed, and replaces it.
        Scenario {
            since: 34,
            ..Scenario::new("job", vec![of(Kind::RunningJob, "batch")])
        },
        Scenario::new("tolerated-cordon", vec![pinned]),
        Scenario::new("strict-budget", vec![web()]).budget("web", Limit::MinAvailable(2)),
        Scenario::new("two-budgets", vec![web()])
            .budget("one", one)
            .budget("two", one),
        Scenario::new("refused-eviction", vec![stuck, web()]).with(Trouble::NamespaceIsStalled),
        Scenario::new("dead-kubelet", vec![web()]).with(Trouble::KubeletIsDead),
        Scenario::new("stale-ready", vec![web()]).with(Trouble::KubeletDiesInUpgrade),
        Scenario::new("missing-node", Vec::new()).with(Trouble::NodeIsMissing),
        Scenario::new("missing-node-forced", Vec::new())
            .with(Trouble::NodeIsMissing)
            .forced(),
        Scenario::new("renamed-host", vec![web()]).with(Trouble::HostIsRenamed),
        Scenario::new("cordoned-by-hand", vec![agent.clone()]).with(Trouble::NodeIsCordoned),
        Scenario::new("prune", vec![web(), agent]).prune(),
        Scenario::new("prune-bare-pod", vec![web(), bare.clone()]).prune(),
        Scenario::new("prune-forced", vec![web(), bare])
            .prune()
            .forced(),
        Scenario::new("roll", vec![web()]).budget("web", one).roll(),
        Scenario::new("roll-strict-budget", vec![web()])
            .budget("web", Limit::MinAvailable(2))
            .roll(),
        Scenario::new("shared-volume", vec![wiki]).roll(),
        Scenario::new("missing-windows-node", Vec::new())
            .with(Trouble::WindowsNodeIsMissing)
            .roll(),
        Scenario::new("crash-loop", vec![looping]).roll(),
        Scenario::new("early-pods", with_database.clone()).roll(),
        // The database must keep running.
        Scenario::new("early-pods-blocked", with_database)
            .budget("web", Limit::MinAvailable(2))
            .roll(),
    ]
}

impl Scenario {
    pub(super) fn new(name: &'static str, mut workloads: Vec<Workload>) -> Self {
        for workload in workloads.iter_mut().filter(|one| one.namespace != STALLED) {
            name.clone_into(&mut workload.namespace);
        }
        Self {
            name,
            workloads,
            budgets: Vec::new(),
            trouble: Trouble::None,
            change: Change::Upgrade,
            flags: "",
            since: 0,
        }
    }

    /// Adds a disruption budget for the workload `web`.
    fn budget(mut self, name: &str, limit: Limit) -> Self {
        self.budgets.push(Budget {
            namespace: self.name.to_owned(),
            name: name.to_owned(),
            ..Budget::new("web", limit)
        });
        self
    }

    fn with(self, trouble: Trouble) -> Self {
        Self { trouble, ..self }
    }

    fn prune(self) -> Self {
        let change = Change::Prune;
        Self { change, ..self }
    }

    fn roll(self) -> Self {
        let change = Change::Roll;
        Self { change, ..self }
    }

    fn forced(self) -> Self {
        let flags = "--force-drain";
        Self { flags, ..self }
    }
}
