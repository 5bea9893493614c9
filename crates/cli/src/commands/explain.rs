//! `launchpad explain`: describes an id that launchpad shows in brackets, or that of an assumption.

use clap::Args;
use config::{Code, Suggest};
use phase::Disruption;
use product::assumptions::{ASSUMPTIONS, Assumption};
use product::check_id::CheckId;
use report::Table;
use report::line::{fill, wrap};

use crate::error::{CliError, DONE};
use crate::options::Common;
use crate::world::World;

/// The details of checks. The heading of each section lists its ids.
const DETAILS: &str = include_str!("explain.md");

/// The tags of steps in a plan.
const DISRUPTIONS: [(Disruption, &str); 4] = [
    (
        Disruption::Live,
        "changes files, packages or records, and leaves workloads running",
    ),
    (
        Disruption::Restart,
        "restarts the engine of a host, or its containers",
    ),
    (Disruption::Reboot, "reboots a host"),
    (
        Disruption::Destroy,
        "removes software or data; the plan lists what is lost",
    ),
];

#[derive(Debug, Clone, Args)]
pub(crate) struct ExplainArguments {
    /// An id that is shown in brackets, such as `LP-C0012` or `no-leader`, or by `check cluster` [default: list all ids]
    #[arg(value_name = "CODE")]
    pub(crate) code: Option<String>,
    #[command(flatten)]
    pub(crate) common: Common,
}

pub(crate) fn run(world: &mut World, arguments: &ExplainArguments) -> Result<u8, CliError> {
    let text = match &arguments.code {
        Some(id) => explain(id.trim().trim_matches(['[', ']']))?,
        None => list(),
    };
    let text = match (world.stdout.is_terminal, &arguments.code) {
        (false, _) => text,
        (true, Some(_)) => reflow(&text, world.columns(&world.stdout)),
        (true, None) => wrap(&text, world.columns(&world.stdout)),
    };
    world.print(&text)?;
    Ok(DONE)
}

fn explain(id: &str) -> Result<String, CliError> {
    // Some ids name both a check and an assumption.
    let mut pages = Vec::from_iter(CheckId::parse(id).map(check_page));
    pages.extend(
        ASSUMPTIONS
            .iter()
            .find(|one| one.id == id)
            .map(assumption_page),
    );
    if !pages.is_empty() {
        return Ok(pages.join("\n"));
    }
    if let Some((_, effect)) = DISRUPTIONS.iter().find(|(tag, _)| tag.to_string() == id) {
        return Ok(format!("step[{id}]: the step {effect}\n"));
    }
    Code::parse(id).map(page).map_err(|error| {
        let mut ids = Vec::from_iter(CheckId::ALL.iter().map(|check| check.as_str()));
        ids.extend(ASSUMPTIONS.iter().map(|one| one.id));
        let near = error.near.map(|code| code.to_string());
        let near = near.as_deref().or_else(|| config::nearest(id, &ids));
        let near = near.map(|id| format!("did you mean `{id}`? "));
        let (near, list) = (near.unwrap_or_default(), Suggest::Explain { code: None });
        CliError::Usage(format!("{error}: {near}`{list}` lists all codes"))
    })
}

fn check_page(check: CheckId) -> String {
    let mut paragraphs = vec![format!(
        "check[{check}]: {}",
        without_links(check.problem())
    )];
    let details = sections().filter(|(ids, _)| ids.contains(&check.as_str()));
    paragraphs.extend(details.map(|(_, text)| text.to_owned()));
    // The details describe an override that has another effect.
    let skip = format!("`--skip-check {check}`");
    if check.is_skippable() && !paragraphs.iter().any(|text| text.contains(&skip)) {
        paragraphs.push(format!("{skip} turns the error into a warning."));
    }
    paragraphs.push(format!("See docs/{} in the manual.", guide(check)));
    paragraphs.join("\n\n") + "\n"
}

fn assumption_page(assumption: &Assumption) -> String {
    let mut items = vec![format!(
        "Source: {}",
        assumption.source.unwrap_or("none; it is unverified")
    )];
    if assumption.is_readable() {
        items.push("Tested by: `check cluster`".to_owned());
    } else {
        items.push("Tested by: only a run that changes the cluster".to_owned());
    }
    if !assumption.tasks.is_empty() {
        let tasks = Vec::from_iter(assumption.tasks.iter().map(|task| task.names().1));
        items.push(format!("Needed for: {}", tasks.join(", ")));
    }
    if let Some(check) = assumption.check {
        let mut item = format!("If it is wrong: the check `{check}` reports a problem");
        if check.is_skippable() {
            item += &format!("; `--skip-check {check}` overrides it");
        }
        items.push(item);
    }
    format!(
        "assumption[{}]: {}\n\n- {}\n",
        assumption.id,
        without_links(assumption.statement),
        items.join("\n- ")
    )
}

/// Replaces each Markdown link with its text.
fn without_links(text: &str) -> String {
    if let Some((start, rest)) = text.split_once("](")
        && let Some((before, label)) = start.rsplit_once('[')
        && let Some((_, after)) = rest.split_once(')')
    {
        return format!("{before}{label}{}", without_links(after));
    }
    text.to_owned()
}

/// Returns the ids and the text of each section of [`DETAILS`].
fn sections() -> impl Iterator<Item = (Vec<&'static str>, &'static str)> {
    DETAILS.split("\n## ").skip(1).map(|section| {
        let (ids, text) = section.split_once('\n').unwrap_or((section, ""));
        (Vec::from_iter(ids.split(", ")), text.trim())
    })
}

/// Returns the section of the manual that helps with a check.
fn guide(check: CheckId) -> &'static str {
    use CheckId::*;
    match check {
        NoRoot => "access.md#privilege",
        Environment => "configuration.md#environment",
        HostFile | FileOwner | HookNeedsFile | HookRestartsEngine | EngineService => {
            "configuration.md#files"
        }
        PortInUse | ClosedPort | Firewall => "install.md#ports",
        WindowsRole | WindowsNetwork | InsecureInstaller => "install.md#windows-workers",
        HostNotRead | ClusterUnknown => "troubleshooting.md#hosts-that-were-not-read",
        HostLost => "troubleshooting.md#hosts-that-are-down",
        FileSystem | DiskSpace => "troubleshooting.md#a-disk-is-full",
        ImageDirectory => "offline.md#images-from-files",
        BundleContents | BundleSource => "offline.md#install-from-a-bundle",
        EngineDown => "safety.md#damaged-clusters",
        EngineLeftovers => "change.md#remove-the-cluster",
        EngineSettings => "configuration.md#mcrconfig",
        EngineStart => "troubleshooting.md#common-errors",
        EngineRestart => "safety.md#preconditions",
        StorageDriver | DataRoot => "configuration.md#storage-settings",
        ClusterName => "safety.md#the-cluster-name",
        NodeRole | MkeDemotion => "change.md#change-a-role",
        NodeInactive | ManagerInactive => "change.md#take-a-node-out-for-repairs",
        LeftDrained | UnfinishedRoll | CommandRunning | NothingToResume => {
            "patching.md#resume-a-roll"
        }
        FailedCommand => "patching.md#half-changed-hosts",
        PendingHooks => "configuration.md#maintenance-hooks",
        UnlistedNode | ListedNode => "change.md#remove-a-node",
        OldNode => "change.md#replace-a-dead-host",
        FailedUpgrade => "upgrade.md#if-the-upgrade-fails",
        NoLeader | MkeStore | UnfinishedRecovery | LostManagers | RecoverySource
        | NeedlessRecovery => "recovery.md#recover-a-lost-quorum",
        NoSwarm | ManagersLost | RestoreTarget => "recovery.md#restore-on-new-hosts",
        FormerManager => "recovery.md#an-old-manager-returns",
        Autolock => "safety.md#autolock",
        ExternalCa => "swarm.md#a-swarm-that-had-mke",
        SwarmAddress | SmallMtu => "install.md#addresses-of-nodes",
        OverlayNetwork | LargePackets | OverlayUnknown => {
            "troubleshooting.md#services-cannot-reach-each-other"
        }
        AddressPool | SwarmFlags => "install.md#networks-of-the-swarm",
        PodNetwork | InstallSettings => "configuration.md#settings-that-only-an-install-reads",
        MkeState | OtherMkeRelease | MkeLeftovers => "recovery.md#restore-mke",
        UnfinishedRestore => "recovery.md",
        MkeHealth | MkeNodeReady | VersionSkew | MissingReplicas | EncryptedOverlays => {
            "troubleshooting.md#status"
        }
        Mke4 => "mke4.md#after-the-migration",
        MkeSettings => "mke.md#change-a-setting",
        Etcd => "mke.md#check-etcd",
        License => "mke.md#renew-the-license",
        MkeLogin => "mke.md#change-the-administrators-password",
        MkeEngineVersion | EndOfLife | MsrCompatibility => "install.md#supported-releases",
        MkeUpgradePath | MultiHop => "upgrade.md#several-releases-in-one-command",
        MkeNames | Certificate | CertificateServed => "mke.md#install-or-renew-a-certificate",
        MsrLost | ReplicasLost => "recovery.md#restore-msr",
        BackupReused => "backups.md#backups-before-upgrades",
        EmptyInstall | EarlierBackups => "recovery.md#restore-after-a-fresh-install",
        RebootNeeded => "patching.md#reboots",
        KeptBack | OpenFiles => "patching.md#what-is-installed",
        PatchAge => "patching.md#show-that-hosts-are-patched",
        OtherUpdater => "upkeep.md",
        MixedSystems | Reboot | ScheduledShutdown | EngineChannel | EngineMajor => {
            "patching.md#reboot-hosts-or-run-a-command"
        }
        OtherRun => "troubleshooting.md#the-cluster-is-locked",
        SshSetup => "access.md",
        PlanChanged => "safety.md#saved-plans",
        FailOnWarning => "ids.md#fail-on-warnings",
        SafetyRule => "safety.md#the-rules",
        InternalError => "troubleshooting.md#report-a-problem",
        // The ids are ordered by subject. Each of these is the first of the next subject.
        _ if check < UnreachableSource => "install.md#host-requirements",
        _ if check < EngineDown => "troubleshooting.md#common-errors",
        _ if check < OtherSwarm => "configuration.md#specmcr",
        _ if check < MkeState => "safety.md#damaged-clusters",
        _ if check < KubernetesAccess => "upgrade.md#how-mke-is-upgraded",
        _ if check < WorkloadDown => "workloads.md#drains",
        _ if check < MsrCompatibility => "workloads.md",
        _ if check < BackupAge => "msr.md",
        _ if check < OnlyHosts => "backups.md",
        _ => "commands.md",
    }
}

fn page(code: Code) -> String {
    let (severity, title) = (code.severity(), code.title());
    format!("{severity}[{code}]: {title}\n\n{}", code.page().to_text())
}

/// Wraps the paragraphs and list items of a page again. Examples, which are indented, stay as they are.
fn reflow(page: &str, columns: usize) -> String {
    let block = |block: &str| match block.starts_with(' ') {
        true => block.to_owned(),
        false => {
            let items = block.replace("\n- ", "\0- ").replace("\n  ", " ");
            let items = items.replace('\n', " ");
            let indent = |item: &str| if item.starts_with("- ") { "  " } else { "" };
            let items = items.split('\0').map(|it| fill(it, columns, indent(it)));
            items.collect::<Vec<_>>().join("\n")
        }
    };
    let blocks: Vec<String> = page.trim_end().split("\n\n").map(block).collect();
    blocks.join("\n\n") + "\n"
}

fn list() -> String {
    let mut table = Table::new(["CODE", "SEVERITY", "PROBLEM"]);
    for code in Code::ALL {
        table.row([
            Some(code.to_string()),
            Some(code.severity().to_string()),
            Some(code.title().to_owned()),
        ]);
    }
    let mut checks = Table::new(["CHECK", "PROBLEM"]);
    for check in CheckId::ALL {
        checks.row([
            Some(check.to_string()),
            Some(without_links(check.problem())),
        ]);
    }
    let mut assumptions = Table::new(["ASSUMPTION", "STATEMENT"]);
    for one in ASSUMPTIONS {
        assumptions.row([Some(one.id.to_owned()), Some(without_links(one.statement))]);
    }
    [table.to_text(), checks.to_text(), assumptions.to_text()].join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_section_is_on_the_pages_of_its_checks() {
        for (ids, text) in sections() {
            for id in ids {
                let check = CheckId::parse(id).unwrap_or_else(|| panic!("unknown check `{id}`"));

                assert!(!text.is_empty() && check_page(check).contains(text), "{id}");
            }
        }
    }

    #[test]
    fn required_check_shows_only_its_details_and_no_override() {
        let page = check_page(CheckId::NoLeader);

        assert!(page.contains("more than half of its managers"), "{page}");
        assert!(!page.contains("sudo"), "{page}");
        assert!(!page.contains("--skip-check"), "{page}");
    }
}
