//! The ids of all checks. Programs match on them, so an id is never reused for another check.
//!
//! A check that rests on a belief about other software, or on a measurement that can mislead, is
//! skippable. Identity, majorities, losses, host keys and the verification of TLS are required.

use std::fmt;

use phase::phases::{Blocks, Severity};
use phase::{Failure, Finding, HostId};

#[derive(PartialEq, Eq)]
enum Override {
    Required,
    Skippable,
}

macro_rules! checks {
    ($($name:ident $id:literal $override:ident $blocks:ident $problem:literal)*) => {
        /// A check, named after the problem that it reports.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum CheckId {
            $($name,)*
        }

        impl CheckId {
            pub const ALL: &[Self] = &[$(Self::$name,)*];
        }

        const ROWS: &[(&str, Override, Blocks, &str)] =
            &[$(($id, Override::$override, Blocks::$blocks, $problem),)*];
    };
}

checks! {
    // Hosts.
    NoRoot "no-root" Required Run "the login user cannot become root"
    UnsupportedSystem "unsupported-system" Required Run "the operating system is unknown or untested"
    FileSystem "file-system" Required HostChanges "a file system is read-only or full"
    UnreadableFile "unreadable-file" Required Run "a file that launchpad manages cannot be read"
    OwnershipRecord "ownership-record" Required Run "the record of what launchpad has created cannot be read"
    PackageDatabase "package-database" Required Run "the package manager cannot read its database"
    Environment "environment" Required Run "a variable of `environment` cannot be set"
    HostFile "host-file" Required Run "an entry of `files` cannot be written to its path, or a file to keep is missing"
    LoginKey "login-key" Skippable Run "`files` would remove the key of this login from `authorized_keys`"
    FileOwner "file-owner" Required Run "the `user` or `group` of an entry of `files` does not exist"
    HookNeedsFile "hook-needs-file" Required Run "a `before` hook names a file that is written after it"
    HookRestartsEngine "hook-restarts-engine" Required Run "an `afterFiles` hook restarts docker or containerd on a node"
    LocalhostName "localhost-name" Skippable HostChanges "`localhost` does not resolve"
    InternalAddress "internal-address" Required Run "the internal address is not an address of the host, or `swarmAddress` is a DNS name"
    HostName "host-name" Skippable Run "Kubernetes does not accept the host name"
    DuplicateHost "duplicate-host" Required Run "hosts share a name or an internal address"
    ClockSkew "clock-skew" Skippable Changes "the clocks of the hosts differ by more than 5 s"
    RebootNeeded "reboot-needed" Skippable Run "a host has updates that take effect only after a reboot"
    PatchAge "patch-age" Required Run "`patch` has not succeeded on a host for 35 days"
    OtherUpdater "other-updater" Required Run "another program will reboot the host, without a drain"
    Memory "memory" Required Run "the host has less memory than MKE needs"
    DiskSpace "disk-space" Skippable Run "the host has too little free disk space"
    PortInUse "port-in-use" Skippable Run "another program listens on a port of the swarm, MKE or MSR"
    ClosedPort "closed-port" Skippable Run "hosts cannot reach each other on a port of the swarm or MKE"
    Firewall "firewall" Required Run "a firewall runs on the host"
    PodInterfaces "pod-interfaces" Required Run "NetworkManager manages the interfaces of pods"
    IpForwarding "ip-forwarding" Required Run "IP forwarding is off"
    WindowsRole "windows-role" Required Run "a Windows host has a role that needs Linux"
    WindowsNetwork "windows-network" Skippable Run "pods on Windows workers would have no network"
    HostNotRead "host-not-read" Required Run "this machine, a bastion or the login keeps a host from being read"
    HostLost "host-lost" Required Run "a host does not answer, or a node or an MSR replica is down"

    // Packages and images.
    UnreachableSource "unreachable-source" Skippable Run "a host cannot reach the repository or the registry"
    MissingChannel "missing-channel" Skippable Run "the channel has no packages for a host"
    EngineOffer "engine-offer" Skippable Run "the versions in the channel cannot be read"
    SystemRepositories "system-repositories" Skippable Run "no repository of the operating system is enabled"
    PackageRefresh "package-refresh" Skippable Run "the package manager cannot read a repository"
    PackageDownload "package-download" Skippable Run "a host cannot download the packages of an engine upgrade in advance"
    PackageSourceConflict "package-source-conflict" Required Run "another repository file conflicts with that of the engine"
    RepositoryUrl "repository-url" Required Run "hosts still use the previous `repoURL`"
    HeldPackages "held-packages" Required Run "the run would change packages that are held"
    KeptBack "kept-back" Skippable Run "the package manager cannot install an update, and no hold explains that"
    ConflictingPackages "conflicting-packages" Required Run "installed packages conflict with the engine"
    InsecureInstaller "insecure-installer" Required Run "Windows hosts would download their installer without TLS"
    ImageAvailability "image-availability" Skippable Run "a host cannot pull an image"
    ImageDirectory "image-directory" Required Run "`imageDir` cannot be read, or has files that are not loaded"
    BundleContents "bundle-contents" Required Run "an offline bundle lacks packages or images"
    BundleSource "bundle-source" Required Run "a host cannot provide its part of an offline bundle"

    // Engines.
    EngineDown "engine-down" Required Run "an engine is missing, stopped or hanging"
    EngineLeftovers "engine-leftovers" Skippable Run "`reset` would leave the swarm state, MKE and MSR on an engine that does not respond"
    ForeignEngine "foreign-engine" Skippable HostChanges "the engine is not MCR, or without a channel, not a system service of Docker"
    EnginePackages "engine-packages" Required Run "without a channel, a host needs an engine or its client, and it is unclear from which packages"
    EngineVariant "engine-variant" Skippable Run "only one of the engine and the channel is FIPS"
    EngineDowngrade "engine-downgrade" Skippable Run "the engine is newer than the channel"
    EngineOutdated "engine-outdated" Required Run "an engine stays older than the channel, or runs another version than is installed"
    EngineVersion "engine-version" Skippable Run "an upgrade would not install, or has not installed, the engine version of the channel"
    EngineOrder "engine-order" Skippable Run "the new engine was not tested with the installed MKE"
    EngineProxy "engine-proxy" Skippable Run "the engine runs without a proxy variable of `environment`"
    EngineSettings "engine-settings" Required Run "the engine would reject its settings, or they are not applied"
    EngineRestart "engine-restart" Required Run "an engine would not start after a restart, or does not start at boot"
    EngineStart "engine-start" Required Run "an engine has failed to start"
    EngineService "engine-service" Required Run "a file affects the start of the engine in a way that launchpad cannot evaluate, or has a line that systemd ignores"
    EngineOptions "engine-options" Skippable Run "the new engine lacks a setting, a flag or a storage option in use"
    EngineApi "engine-api" Required Run "services use the socket of an engine that will reject old API clients"
    OpenFiles "open-files" Required Run "containerd 2 lowers the limit of open files in all containers"
    EncryptedOverlays "encrypted-overlays" Required Run "nodes have engines between which encrypted overlay networks pass no traffic"
    EngineNetwork "engine-network" Required Run "a network of the engine would cover a host, or the address that launchpad connects from"
    StorageDriver "storage-driver" Skippable Run "the new engine lacks the storage driver in use"
    DataRoot "data-root" Required Run "the hosts differ in `data-root`"

    // Swarm.
    OtherSwarm "other-swarm" Required Run "a host belongs to another swarm"
    ClusterName "cluster-name" Required Run "the cluster has recorded another name"
    ClusterKind "cluster-kind" Skippable Run "the cluster has recorded `kind: swarm`, and the configuration has MKE"
    MkePresent "mke-present" Required Run "the configuration has `kind: swarm`, and hosts have MKE or MSR"
    ClonedNode "cloned-node" Required Run "hosts share a node id"
    NodeRole "node-role" Required Run "the role of a node differs from the configuration"
    NodeState "node-state" Required Run "a node is not ready, not in the swarm, locked, or has an error"
    NodeAddress "node-address" Required Run "a node joined with an address that its host no longer has, or that differs from the configured one"
    SwarmAddress "swarm-address" Required Run "new nodes would use a public address, or one of several private networks"
    SmallMtu "small-mtu" Required Run "the network of the swarm has a small MTU, and launchpad cannot lower that of all overlay networks"
    OverlayNetwork "overlay-network" Skippable Run "the overlay network or the routing mesh does not work on a node"
    LargePackets "large-packets" Skippable Run "the overlay network loses large packets between nodes"
    OverlayUnknown "overlay-unknown" Skippable Run "the overlay network of a node cannot be tested, or its test has not finished in time"
    NodeInactive "node-inactive" Required Run "a node is drained or paused"
    ManagerInactive "manager-inactive" Required Run "MKE would be installed or upgraded while a manager is drained or paused"
    LeftDrained "left-drained" Required Run "an unfinished run has left a node drained"
    PendingHooks "pending-hooks" Required Run "an unfinished run has not completed `hooks.maintenance.after` of a host"
    UnfinishedRoll "unfinished-roll" Required Run "a `roll` has not finished on some hosts"
    FailedCommand "failed-command" Skippable Run "a host lacks the command or the reboot of a `roll` or `patch`"
    CommandRunning "command-running" Skippable Run "an install, or the command of an earlier `roll`, still runs on the host"
    NothingToResume "nothing-to-resume" Required Run "`--resume` finds no roll that it can complete"
    UnlistedNode "unlisted-node" Required Run "a node has no host in the configuration"
    ListedNode "listed-node" Required Run "`spec.cluster.remove` lists the current node of a host in the configuration"
    OldNode "old-node" Required Run "the node of a lost or reinstalled host must be removed first"
    NoLeader "no-leader" Required Run "the swarm has no leader, or has lost its quorum"
    NoSwarm "no-swarm" Required Run "no manager has the state of the swarm"
    ClusterUnknown "cluster-unknown" Required Run "too few hosts were read to know the state of the cluster"
    ManagersLost "managers-lost" Required Run "no manager of the swarm answers"
    FormerManager "former-manager" Required Run "a host has a stale copy of the swarm"
    Autolock "autolock" Required Run "the swarm has autolock enabled"
    ExternalCa "external-ca" Required Run "the swarm gets its certificates from an MKE that was removed"
    PodNetwork "pod-network" Skippable Run "the network of pods or services overlaps with another one"
    AddressPool "address-pool" Required Run "the first networks of a new swarm would overlap a host or a bridge"
    SwarmFlags "swarm-flags" Required Run "a flag in `swarmInstallFlags` applies only to the first manager"
    InstallSettings "install-settings" Required Run "an install-only setting has changed"

    // MKE.
    MkeState "mke-state" Required Run "MKE is missing, partly installed, or its state is unknown"
    Mke4 "mke4" Skippable Run "a host runs k0s, as after a move to MKE 4"
    MkeLeftovers "mke-leftovers" Skippable Run "a part of MKE still runs after its removal"
    MkeSettings "mke-settings" Skippable Run "MKE would be installed with settings that are not valid TOML"
    Etcd "etcd" Skippable Run "etcd has an alarm, no leader or little space, or a member is down"
    License "license" Required Run "the license has expired, or expires soon"
    MkeHealth "mke-health" Required Run "MKE does not run or does not serve on a node"
    MkeNodeReady "mke-node-ready" Skippable Run "MKE does not report a node as ready"
    MkeDemotion "mke-demotion" Skippable Run "MKE does not turn a demoted manager into a worker"
    MkeStore "mke-store" Skippable Run "after a recovery, MKE passes its health check, but Kubernetes cannot read its store"
    MkeLogin "mke-login" Required Run "the administrator's login is missing, rejected or untested"
    MkeVersion "mke-version" Required Run "the installed MKE release is unreadable or newer, or differs from the configuration"
    MkeUpgradePath "mke-upgrade-path" Skippable Run "the release table has no direct upgrade path"
    MkeUpgradeChecks "mke-upgrade-checks" Skippable Run "`upgrade checks` of the MKE installer fails"
    MkeUpgradeFlags "mke-upgrade-flags" Required Run "`--force-minimums` is in `installFlags`, but not in `upgradeFlags`"
    MkeEngineVersion "mke-engine-version" Skippable Run "the engine is too old or too new for MKE"
    MkeWorkers "mke-workers" Skippable Run "workers still run an earlier MKE release"
    MkeWorkerUpgrade "mke-worker-upgrade" Required Run "a worker does not get the new MKE release; `--manual-worker-upgrade` continues without it"
    MkeWorkerAgent "mke-worker-agent" Skippable Run "an upgraded worker still runs a second MKE agent"
    MkeNames "mke-names" Required Run "no `--san` is given"
    FailedUpgrade "failed-upgrade" Required Run "an MKE upgrade has failed"
    InstallerSwitch "installer-switch" Skippable Run "a switch in `installFlags` or `upgradeFlags` has an invalid value"
    RunningInstaller "running-installer" Required Run "a vendor installer is running"
    Certificate "certificate" Required Run "a certificate is expired, expires soon, or is unusable"
    CertificateServed "certificate-served" Skippable Run "MKE or MSR does not serve a certificate that the run has installed"
    EndOfLife "end-of-life" Required Run "a release is past its end of life"
    VersionSkew "version-skew" Required Run "versions differ between hosts, or from the configuration"

    // Kubernetes.
    KubernetesAccess "kubernetes-access" Required Run "Kubernetes does not answer, or rejects the login; `--force-drain` continues without it"
    PodEviction "pod-eviction" Required Run "pods cannot be moved, because there is no login or they have no controller"
    KubeletReady "kubelet-ready" Skippable Run "a node does not become ready in Kubernetes after its maintenance"

    // Workloads.
    WorkloadDown "workload-down" Skippable Run "a workload has not returned after maintenance of its host, or has died during a rollout"
    MissingMount "missing-mount" Skippable Run "a file system that workloads bind-mount has not returned after a reboot"
    ContainerStart "container-start" Skippable Run "a host cannot start containers since its maintenance"
    WillNotReturn "will-not-return" Required Run "the run stops replicas that will not be replaced"
    MayNotReturn "may-not-return" Required Run "the restart policy of a service may keep its tasks from being replaced"
    PausedUpdate "paused-update" Required Run "the update of a service has failed and is paused, so new tasks get the failing specification"
    LocalVolume "local-volume" Skippable Run "a service cannot be kept with its local data, runs without it, is free to leave it, or is still pinned"
    CannotMove "cannot-move" Required Run "`move` cannot give the service this home"
    EmptyDir "empty-dir" Required Run "an eviction deletes the data of an `emptyDir` volume"
    DisruptionBudget "disruption-budget" Required Run "a disruption budget allows no eviction of a pod"
    RunningJob "running-job" Required Run "a running job blocks a drain, or is interrupted"
    WorkloadsUnknown "workloads-unknown" Required Run "services, pods or containers cannot be read"
    WorkloadUnproven "workload-unproven" Required Run "a service failed during another outage, and has not worked on a changed host since"
    UnfinishedDowntime "unfinished-downtime" Required Run "a run has ended before the workloads of a node were back"
    MissingReplicas "missing-replicas" Skippable Run "a service lacks replicas"

    // MSR.
    MsrCompatibility "msr-compatibility" Skippable Run "this MSR version is incompatible with the engine or with MKE"
    MsrVersion "msr-version" Required Run "the installed MSR release is unreadable or newer, or differs from that of a backup"
    MsrUpgradePath "msr-upgrade-path" Skippable Run "the MSR upgrade skips a minor release"
    MsrInstallerStatus "msr-installer-status" Skippable Run "the MSR installer exits with a nonzero status, but logs no error"
    MsrHealth "msr-health" Required Run "a replica is missing, or does not serve"
    MsrHealthAnswer "msr-health-answer" Skippable Changes "a replica serves, but its report on the other replicas cannot be read"
    MsrLost "msr-lost" Required Run "MSR has no replica, or only leftover replica data"
    ReplicasLost "replicas-lost" Required Run "no MSR replica answers, and a backup includes MSR"
    MsrReplicas "msr-replicas" Required Run "the number of replicas is even, or a replica is not in the configuration"
    MsrNode "msr-node" Skippable Run "`--ucp-node` names no host with the role `msr`"
    MsrStorage "msr-storage" Required Run "replicas do not share their storage"
    MsrRestoreStorage "msr-restore-storage" Skippable Run "a restore would change the MSR storage, or that storage is unknown"
    MsrUcpUrl "msr-ucp-url" Required Run "the run removes or demotes the manager through which MSR reaches MKE"
    MsrSettings "msr-settings" Required Run "a replica keeps a port or a CA that differs from the configuration, or a setting of MKE blocks MSR's installer"

    // Backups and recovery.
    BackupAge "backup-age" Required Run "the newest backup is missing, old, incomplete or unproved"
    BackupExpiry "backup-expiry" Required Run "the backup of the swarm expires"
    BackupDirectory "backup-directory" Required Run "backups cannot be stored, or their directory has little free space"
    BackupPassphrase "backup-passphrase" Required Run "the passphrase is missing, cannot be read, is empty, or begins or ends with a space"
    BackupReused "backup-reused" Required Run "an upgrade relies on a backup that it cannot verify, or ignores one"
    BackupIncomplete "backup-incomplete" Skippable Run "a new backup lacks MSR or the swarm"
    BackupUnproved "backup-unproved" Skippable Run "launchpad cannot read a part of a new backup as an archive"
    BackupContents "backup-contents" Required Run "a backup lacks a part, or has one that is not restored"
    ForeignBackup "foreign-backup" Required Run "a backup belongs to another cluster, or its cluster is unknown"
    OtherMkeRelease "other-mke-release" Required Run "a restore needs another `spec.mke.version`"
    EmptyInstall "empty-install" Skippable Run "an empty swarm, MKE or MSR would replace one that has backups, and `spec.cluster.protect` is set"
    EarlierBackups "earlier-backups" Required Run "a swarm, MKE or MSR was installed empty, and backups of an earlier one exist"
    RestoreTarget "restore-target" Required Run "the hosts do not match the backup"
    RestoreEngine "restore-engine" Skippable Run "a plain swarm would be restored on an older engine"
    UnfinishedRestore "unfinished-restore" Required Run "a restore has not finished"
    UnfinishedRecovery "unfinished-recovery" Skippable Run "a new swarm was forced, and MKE has not come back since"
    LostManagers "lost-managers" Required Run "`--lost` does not match the swarm, or a manager that it names still runs"
    RecoverySource "recovery-source" Required Run "the manager with the newest state is unknown"
    NeedlessRecovery "needless-recovery" Required Run "the swarm has a leader, or enough managers for a quorum"

    // Commands.
    OnlyHosts "only-hosts" Required Run "`--only` cannot make the change"
    MultiHop "multi-hop" Required Run "`--multi-hop` cannot make the change"
    MixedSystems "mixed-systems" Required Run "`roll` runs one command on Linux and on Windows"
    Reboot "reboot" Required Run "a host cannot be rebooted"
    ScheduledShutdown "scheduled-shutdown" Skippable Run "the command of `roll` may shut its host down, or a shutdown is scheduled"
    EngineMajor "engine-major" Required Run "a `roll` changes the major version of an engine"
    EngineChannel "engine-channel" Skippable Run "the command of `roll` has taken an engine out of the channel"
    IgnoredErrors "ignored-errors" Required Run "the configuration has errors in settings that the command can run without"
    OtherRun "other-run" Required Run "another run holds the lock"
    SshSetup "ssh-setup" Required Run "a local key or setting of SSH is ignored, or the limit of open files is too low"
    PlanChanged "plan-changed" Required Run "a step is not in the saved plan"
    FailOnWarning "fail-on-warning" Required Run "the plan or the status has a warning, and `--fail-on-warning` is set"
    SafetyRule "safety-rule" Required Run "a step would break a [safety rule](safety.md#the-rules)"
    InternalError "internal-error" Required Run "a plan violates an internal rule of launchpad"
}

impl CheckId {
    pub fn parse(id: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|one| one.as_str() == id)
    }

    /// Returns whether `id` is the id of a skippable check.
    pub fn is_skippable_id(id: &str) -> bool {
        Self::parse(id).is_some_and(Self::is_skippable)
    }

    pub const fn as_str(self) -> &'static str {
        ROWS[self as usize].0
    }

    /// Returns whether `--skip-check` accepts this id.
    pub fn is_skippable(self) -> bool {
        ROWS[self as usize].1 == Override::Skippable
    }

    /// Returns what an error of this check blocks.
    pub fn blocks(self) -> Blocks {
        ROWS[self as usize].2
    }

    /// Describes the problem, as a phrase.
    pub fn problem(self) -> &'static str {
        ROWS[self as usize].3
    }

    pub fn error(
        self,
        host: impl Into<Option<HostId>>,
        message: impl Into<String>,
        hint: impl Into<String>,
    ) -> Finding {
        Finding {
            blocks: self.blocks(),
            ..Finding::error(self.as_str(), host, message, hint)
        }
    }

    pub fn warning(
        self,
        host: impl Into<Option<HostId>>,
        message: impl Into<String>,
        hint: impl Into<String>,
    ) -> Finding {
        Finding {
            severity: Severity::Warning,
            ..self.error(host, message, hint)
        }
    }

    /// Attributes the failure of a step to this check, for [`phase::Context::enforce`].
    pub(crate) fn failure(self, failure: Failure) -> Failure {
        failure.with_id(self.as_str())
    }
}

impl fmt::Display for CheckId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn includes_the_ids_that_the_phase_manager_reports() {
        assert_eq!(CheckId::WorkloadDown.as_str(), phase::domain::WORKLOAD_DOWN);
        assert_eq!(CheckId::PlanChanged.as_str(), phase::consent::PLAN_CHANGED);
        assert_eq!(
            CheckId::FailOnWarning.as_str(),
            phase::warning::FAIL_ON_WARNING
        );
    }
}
