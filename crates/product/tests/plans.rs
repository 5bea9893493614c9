//! Tests the plans of `apply` and `reset` against facts recorded on real hosts.
//!
//! The recordings are the output of the discovery script on lab hosts (Ubuntu 22.04, engine
//! 20.10.24, fake MKE 3.8.8), run as the login user over SSH.

#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

mod states;

use std::sync::Arc;

use config::{Role, Source};
use phase::fold::fold;
use phase::phases::Severity;
use phase::{Disruption, Domain, Finding, HostId, Manager, Observe, PlanReport, Roster};
use product::engine::probe_sources::ProbeSources;
use product::facts::parse::{ParseError, parse};
use product::facts::{Facts, InstallerContainer, ParseContext};
use product::installer::operation::Operation;
use product::run::{Clock, ClusterDomain, Hosts, Run, RunInputs};
use product::tool::{LABEL_OPERATION, LABEL_REQUEST, MKE};
use proptest::prelude::*;

use crate::states::recording::{Empty, connecting};

const BARE: &str = include_str!("recorded/bare.txt");
const MANAGER: &str = include_str!("recorded/manager.txt");
const WORKER: &str = include_str!("recorded/worker.txt");
/// The section marker in the recordings.
const MARK: &str = "launchpad-recorded";
/// The node label that stores the cluster name.
const NAME: &str = "com.mirantis.launchpad.cluster";

/// The recorded hosts: two managers (the first is the leader) and a worker.
const HOSTS: [(&str, &str); 3] = [
    ("manager", "10.77.1.1"),
    ("manager", "10.77.1.2"),
    ("worker", "10.77.1.11"),
];

struct Case {
    hosts: [String; 3],
    mcr: &'static str,
    mke: &'static str,
    facts: Vec<Facts>,
}

impl Case {
    /// Hosts with nothing installed.
    fn bare() -> Self {
        let facts = HOSTS.iter().enumerate().map(|(index, (_, address))| {
            let text = BARE
                .replace("10.77.1.13", address)
                .replace("\nw3\n", &format!("\nh{index}\n"));
            read(&text, address)
        });
        Self::of(facts.collect())
    }

    /// The cluster after the first `apply`.
    fn installed() -> Self {
        let second = MANAGER
            .replace("10.77.1.1/", "10.77.1.2/")
            .replace("\nm1\n", "\nm2\n");
        let mut second = read(&second, HOSTS[1].1);
        let own = second.nodes.values().find(|node| node.hostname == "m2");
        assert!(own.is_some(), "the recording knows a second manager");
        let id = second.nodes.iter().find(|(_, node)| node.hostname == "m2");
        second.swarm.node_id = id.map(|(id, _)| phase::Known::Is(id.clone()));
        second.swarm.is_leader = false;
        let mut facts = vec![read(MANAGER, HOSTS[0].1), second, read(WORKER, HOSTS[2].1)];
        // The recordings have no cluster name.
        for node in facts.iter_mut().flat_map(|facts| facts.nodes.values_mut()) {
            node.labels.insert(NAME.to_owned(), "toy".to_owned());
        }
        Self::of(facts)
    }

    /// Sets the MKE version that runs on the managers.
    fn with_mke(mut self, version: &str) -> Self {
        for facts in &mut self.facts[..2] {
            facts.mke.proxy_version = Some(version.to_owned());
        }
        self
    }

    fn of(facts: Vec<Facts>) -> Self {
        Self {
            hosts: [String::new(), String::new(), String::new()],
            mcr: "",
            mke: "",
            facts,
        }
    }

    fn run(&self) -> Arc<Run> {
        let hosts: String = HOSTS
            .iter()
            .zip(&self.hosts)
            .map(|((role, address), more)| {
                format!("  - role: {role}\n    ssh: {{address: {address}, user: lab}}\n{more}")
            })
            .collect();
        let (mcr, mke) = (self.mcr, self.mke);
        let text = format!(
            "apiVersion: launchpad.mirantis.com/mke/v1.6\nkind: mke\nmetadata: {{name: toy}}\nspec:\n  hosts:\n{hosts}\
             \x20 mcr:\n    channel: stable-20.10\n{mcr}  mke:\n    version: 3.8.8\n    \
             adminUsername: admin\n    adminPassword: orcaorcaorca\n    installFlags: \
             [--san=10.77.1.1, --san=10.77.1.2]\n{mke}"
        );
        let source = Source {
            name: "launchpad.yaml".to_owned(),
            text: text.into_bytes(),
        };
        let loaded = config::load(source, &Empty).unwrap_or_else(|problems| panic!("{problems}"));
        let clock = Clock(Arc::new(|| 0.0));
        Arc::new(Run::new(
            loaded.config,
            "run".to_owned(),
            RunInputs::default(),
            clock,
        ))
    }

    fn observed(&self) -> Hosts {
        self.observed_by(self.run())
    }

    fn observed_by(&self, run: Arc<Run>) -> Hosts {
        let facts = self.facts.iter().cloned().enumerate();
        let facts = facts.map(|(index, facts)| (HostId(index), facts));
        Hosts::new(run, facts.collect())
    }

    fn plan_of(&self, manager: &Manager<ClusterDomain>) -> PlanReport {
        let hosts = self.observed();
        let roster = Roster::new(hosts.run.names().iter().cloned());
        let folded = fold(&manager.course(&hosts), &roster, &hosts);
        assert_eq!(folded.blocked, []);
        folded.plan
    }

    fn plan(&self) -> PlanReport {
        self.plan_of(&product::commands::apply::apply(
            config::Stack::Mke,
            connecting(),
            None,
        ))
    }

    fn plan_reset(&self) -> PlanReport {
        self.plan_of(&product::commands::reset::reset(
            config::Stack::Mke,
            connecting(),
        ))
    }

    fn findings(&self, manager: &Manager<ClusterDomain>) -> Vec<Finding> {
        let hosts = self.observed();
        let checks = manager.checks.iter();
        checks.flat_map(|check| check.check(&hosts)).collect()
    }

    /// Returns the error messages from the checks of `apply`.
    fn errors(&self) -> Vec<String> {
        let findings = self.findings(&product::commands::apply::apply(
            config::Stack::Mke,
            connecting(),
            None,
        ));
        assert!(
            findings.iter().all(|one| one.hint.is_some()),
            "{findings:?}"
        );
        findings
            .into_iter()
            .filter(|one| one.severity == Severity::Error)
            .map(|one| one.message)
            .collect()
    }
}

fn question(address: &str) -> ParseContext<'_> {
    ParseContext {
        variables: &[],
        mark: MARK,
        private_interface: None,
        address,
        now: 0.0,
        clock_margin: 0.0,
    }
}

fn read(text: &str, address: &str) -> Facts {
    let mut facts = parse(text, &question(address)).unwrap();
    // The hosts were recorded at different times.
    facts.system.clock_skew_seconds = 0.0;
    facts
}

/// Formats each step as `phase host`.
fn steps(plan: &PlanReport) -> Vec<String> {
    plan.steps
        .iter()
        // The recordings have no digests of the settings that only an install reads.
        .filter(|step| !step.what.starts_with("record the settings"))
        .map(|step| format!("{} {}", step.phase, step.host))
        .collect()
}

#[test]
fn plans_a_full_installation_in_order_on_bare_hosts() {
    let plan = Case::bare().plan();

    assert_eq!(
        steps(&plan),
        [
            "check-ports 10.77.1.1",
            "install-mcr 10.77.1.1",
            "install-mcr 10.77.1.2",
            "install-mcr 10.77.1.11",
            "list-mke-images 10.77.1.1",
            "pull-mke-images 10.77.1.1",
            "pull-mke-images 10.77.1.2",
            "init-swarm 10.77.1.1",
            "install-mke 10.77.1.1",
            "join-managers 10.77.1.2",
            "join-workers 10.77.1.11",
            "validate-mke-health 10.77.1.1",
            "wait-for-nodes 10.77.1.2",
            "wait-for-nodes 10.77.1.11",
            "label-nodes 10.77.1.1",
            "label-nodes 10.77.1.2",
            "label-nodes 10.77.1.11",
            "record-cluster-name 10.77.1.1",
        ]
    );
    let worst = plan.steps.iter().map(|step| step.disruption).max();
    assert_eq!(worst, Some(Disruption::Live));
    // The lab's engines are too old for this version of MKE.
    let told =
        "MKE 3.8.8 needs MCR 23.0.1 or newer, but the channel `stable-20.10` has an older one";
    assert_eq!(Case::bare().errors(), [told]);
}

#[test]
fn an_msr_host_gets_the_same_steps_as_a_worker() {
    let manager = product::commands::apply::apply(config::Stack::Mke, connecting(), None);
    let found = |role| {
        let case = Case::bare();
        let mut run = Arc::into_inner(case.run()).unwrap();
        run.config.hosts[2].role = role;
        let hosts = case.observed_by(Arc::new(run));
        let roster = Roster::new(hosts.run.names().iter().cloned());
        let checks = manager.checks.iter();
        let findings: Vec<Finding> = checks.flat_map(|check| check.check(&hosts)).collect();
        let may_be_excluded = ClusterDomain::may_be_excluded(&hosts.run, HostId(2));
        let plan = fold(&manager.course(&hosts), &roster, &hosts).plan;
        // Compare only phases and hosts, because an MSR host has one more label.
        let steps = plan.steps.into_iter().map(|step| (step.phase, step.host));
        let steps: Vec<_> = steps.collect();
        (steps, findings, may_be_excluded)
    };

    assert_eq!(found(Role::Msr), found(Role::Worker));
}

#[test]
fn an_installed_cluster_needs_no_changes() {
    let plan = Case::installed().plan();

    assert_eq!(steps(&plan), Vec::<String>::new());
    assert!(!plan.has_changes());
    assert_eq!(Case::installed().errors(), Vec::<String>::new());
}

#[test]
fn changing_the_settings_of_one_engine_restarts_only_that_engine() {
    let mut case = Case::installed();
    case.hosts[2] = "    mcrConfig: {debug: true}\n".to_owned();

    let plan = case.plan();

    assert_eq!(
        steps(&plan),
        [
            "configure-mcr 10.77.1.11",
            "restart-mcr-on-workers 10.77.1.11",
            "restart-mcr-on-workers 10.77.1.11",
            "restart-mcr-on-workers 10.77.1.11"
        ]
    );
    assert_eq!(plan.steps[2].disruption, Disruption::Restart);
}

#[test]
fn restarts_the_leader_last() {
    let mut case = Case::installed();
    for host in &mut case.hosts[..2] {
        *host = "    mcrConfig: {debug: true}\n".to_owned();
    }

    let plan = case.plan();

    let restarts: Vec<&str> = plan
        .steps
        .iter()
        .filter(|step| step.disruption == Disruption::Restart)
        .map(|step| step.host.as_str())
        .collect();
    assert_eq!(restarts, ["10.77.1.2", "10.77.1.1"]);
}

#[test]
fn removes_a_managed_variable_that_is_no_longer_configured() {
    let mut case = Case::installed();
    let facts = &mut case.facts[2];
    facts.files.texts.environment = Some("LANG=C\nNOTE=x\n".to_owned());
    facts
        .files
        .owned
        .environment
        .insert("NOTE".to_owned(), configurer::owned::hash("x"));

    let plan = case.plan();

    assert_eq!(steps(&plan), ["prepare-hosts 10.77.1.11"]);
    assert_eq!(plan.steps[0].what, "remove NOTE from /etc/environment");
}

#[test]
fn adding_a_worker_changes_no_other_host() {
    let mut case = Case::installed();
    let node = case.facts[2].node_id().unwrap().to_owned();
    for facts in &mut case.facts {
        facts.nodes.remove(&node);
    }
    let bare = BARE.replace("10.77.1.13", HOSTS[2].1);
    case.facts[2] = read(&bare, HOSTS[2].1);

    let plan = case.plan();

    assert_eq!(
        steps(&plan),
        [
            "install-mcr 10.77.1.11",
            "join-workers 10.77.1.11",
            "wait-for-nodes 10.77.1.11",
            "label-nodes 10.77.1.11",
        ]
    );
}

#[test]
fn restores_a_removed_label_in_one_step() {
    let mut case = Case::installed();
    for facts in &mut case.facts {
        for node in facts.nodes.values_mut() {
            if node.hostname == "m2" {
                node.labels.retain(|key, _| key == NAME);
            }
        }
    }

    let plan = case.plan();

    assert_eq!(steps(&plan), ["label-nodes 10.77.1.2"]);
}

#[test]
fn restarts_an_unresponsive_engine_without_reinstalling_mke() {
    let text = without_engine(MANAGER);
    let mut case = Case::installed();
    case.facts[0] = read(&text, HOSTS[0].1);

    let plan = case.plan();

    let steps = steps(&plan);
    assert!(
        steps.contains(&"restart-mcr 10.77.1.1".to_owned()),
        "{steps:?}"
    );
    assert!(
        !steps.iter().any(|step| step.starts_with("install-")),
        "{steps:?}"
    );
    assert!(
        !steps.iter().any(|step| step.starts_with("init-")),
        "{steps:?}"
    );
}

#[test]
fn restarts_a_hanging_engine_without_reporting_a_port_conflict() {
    let mut case = Case::installed();
    case.facts[2] = read(&without_engine(WORKER), HOSTS[2].1);
    assert!(
        case.facts[2].network.listening.contains(&7946),
        "dockerd listens"
    );

    let errors = case.errors();

    assert!(errors.is_empty(), "{errors:?}");
    let plan = case.plan();
    let restart = format!("restart-mcr-on-workers {}", HOSTS[2].1);
    assert!(steps(&plan).contains(&restart), "{:?}", steps(&plan));
}

#[test]
fn fails_if_no_manager_responds() {
    let mut case = Case::installed();
    for (facts, (_, address)) in case.facts[..2].iter_mut().zip(HOSTS) {
        *facts = read(&without_engine(MANAGER), address);
    }

    let errors = case.errors();

    assert!(
        errors
            .iter()
            .any(|error| error.contains("no manager's engine answers")
                && error.contains("10.77.1.1: ")
                && error.contains("10.77.1.2: ")),
        "{errors:?}"
    );
    // The queries timed out, which also happens temporarily during an election.
    let findings = case.findings(&product::commands::apply::apply(
        config::Stack::Mke,
        connecting(),
        None,
    ));
    let mut hints = findings.iter().filter_map(|one| one.hint.as_deref());
    assert!(
        hints.any(|hint| hint.contains("electing a leader")),
        "{findings:?}"
    );
    // The worker belongs to the managers' swarm, so no error should suggest leaving it.
    assert!(
        !errors
            .iter()
            .any(|error| error.contains("that no manager belongs to")),
        "{errors:?}"
    );
}

/// Simulates a hanging engine: in the returned discovery output, the engine query has timed out.
fn without_engine(text: &str) -> String {
    let engine = format!("{MARK} engine 0\n");
    let (before, after) = text.split_once(&engine).unwrap();
    let rest = format!("{MARK} end 0\n");
    assert!(after.ends_with(&rest));
    format!("{before}{MARK} engine 124\n{rest}")
}

#[test]
fn partial_mke_installation_is_an_error() {
    let mut case = Case::installed();
    for facts in &mut case.facts {
        facts.mke.proxy_version = None;
    }

    let errors = case.errors();

    assert!(
        errors
            .iter()
            .any(|error| error.contains("partly installed")),
        "{errors:?}"
    );
}

#[test]
fn suggests_checking_the_address_if_a_worker_is_a_manager_of_another_swarm() {
    let mut case = Case::installed();
    let swarm = &mut case.facts[2].swarm;
    swarm.cluster_id = Some(phase::Known::Is("other".to_owned()));
    swarm.node_id = Some(phase::Known::Is("stranger".to_owned()));
    (swarm.is_manager, swarm.is_leader) = (true, true);

    let findings = case.findings(&product::commands::apply::apply(
        config::Stack::Mke,
        connecting(),
        None,
    ));

    let told: Vec<_> = findings
        .iter()
        .filter(|one| one.message.contains("swarm"))
        .collect();
    assert_eq!(told.len(), 1, "{told:?}");
    assert_eq!(told[0].host, Some(HostId(2)), "{told:?}");
    assert!(told[0].message.contains("in a different swarm"), "{told:?}");
    let hint = told[0].hint.as_deref().unwrap_or_default();
    assert!(hint.starts_with("check the address"), "{told:?}");
    let (_, consequence) = hint.split_once("docker swarm leave --force").unwrap();
    assert!(consequence.contains("loses all services"), "{told:?}");
}

#[test]
fn rejects_managers_in_different_swarms_before_any_change() {
    let mut case = Case::installed();
    case.facts[1].swarm.cluster_id = Some(phase::Known::Is("other".to_owned()));

    let errors = case.errors();

    assert!(
        errors
            .iter()
            .any(|error| error.contains("2 different swarms")),
        "{errors:?}"
    );
}

#[test]
fn docker_ce_is_not_mistaken_for_mcr() {
    let mut case = Case::installed();
    case.facts[2].engine.foreign = Some(product::facts::ForeignEngine::Package("docker-ce"));

    let errors = case.errors();

    assert!(
        errors.iter().any(|error| error.contains("`docker-ce`")),
        "{errors:?}"
    );
}

#[test]
fn rejects_a_downgrade_of_mke_but_not_an_engine_that_was_patched() {
    let newer = Case::installed().with_mke("3.9.0");
    let mut engine = Case::installed();
    engine.facts[2].engine.version = Some(phase::Known::Is("25.0.14".to_owned()));

    assert!(
        newer
            .errors()
            .iter()
            .any(|error| error.contains("cannot be downgraded"))
    );
    let findings = engine.findings(&product::commands::apply::apply(
        config::Stack::Mke,
        connecting(),
        None,
    ));
    let finding = findings.iter().find(|one| one.id == "engine-downgrade");
    assert_eq!(finding.unwrap().severity, Severity::Warning);
}

#[test]
fn user_upgrade_flags_override_the_defaults() {
    let mut case = Case::installed().with_mke("3.8.1");
    case.mke = "    upgradeFlags: [--id x]\n";

    let plan = case.plan();

    let step = plan.steps.iter().find(|step| step.phase == "upgrade-mke");
    let flags = step.unwrap().change["flags"].to_string();
    assert_eq!(flags.matches("--id").count(), 1, "{flags}");
}

#[test]
fn an_upgrade_is_one_step_for_the_whole_cluster() {
    let mut case = Case::installed().with_mke("3.8.1");
    case.mke = "    upgradeFlags: [--force-minimums]\n";

    let plan = case.plan();

    let step = plan.steps.iter().find(|step| step.phase == "upgrade-mke");
    let step = step.unwrap();
    assert_eq!(step.what, "upgrade MKE 3.8.1 → 3.8.8");
    assert_eq!(step.also, ["10.77.1.2"], "every manager restarts");
    let flags: Vec<&str> = step.change["flags"]
        .as_array()
        .unwrap()
        .iter()
        .filter_map(|flag| flag.as_str())
        .collect();
    let id = case.facts[0].cluster_id().unwrap();
    let id = format!("--id={id}");
    assert_eq!(
        flags,
        [
            "--force-minimums",
            &id,
            "--force-recent-backup",
            "--manual-worker-upgrade"
        ]
    );
    assert_eq!(case.errors(), Vec::<String>::new());
    assert_eq!(plan.outages().len(), 1, "{plan:?}");
}

#[test]
fn rejects_an_mke_upgrade_if_the_engines_are_too_old() {
    let case = Case::installed().with_mke("3.8.1");

    let errors = case.errors();

    let old = errors
        .iter()
        .filter(|error| error.contains("is too old for MKE 3.8.8"));
    assert_eq!(old.count(), 3, "{errors:?}");
}

#[test]
fn finishes_a_running_upgrade_first() {
    let mut case = Case::installed().with_mke("3.8.1");
    case.hosts[2] = "    mcrConfig: {debug: true}\n".to_owned();
    let plan = case.plan();
    let step = plan.steps.iter().find(|step| step.phase == "upgrade-mke");
    let flags = step.unwrap().change["flags"].as_array().unwrap().clone();
    let flags = flags.iter().map(|flag| flag.as_str().unwrap().to_owned());
    let operation = Operation {
        tool: &MKE,
        name: "upgrade",
        image: "docker.io/mirantis/ucp:3.8.8".to_owned(),
        version: "3.8.8".to_owned(),
        flags: flags.collect(),
        secrets: Vec::new(),
        deadline: std::time::Duration::ZERO,
    };
    // Leadership can change during the upgrade.
    let container = InstallerContainer {
        id: "ucp".to_owned(),
        running: true,
        exit_code: 0,
        labels: [
            (LABEL_OPERATION, "upgrade".to_owned()),
            (LABEL_REQUEST, operation.request_hash()),
        ]
        .map(|(name, value)| (name.to_owned(), value))
        .into(),
    };
    case.facts[1].installers.insert(MKE.container, container);

    let steps = steps(&case.plan());

    assert_eq!(steps[0], "finish-mke-upgrade 10.77.1.2", "{steps:?}");
    assert!(!steps.iter().any(|step| step.starts_with("upgrade-mke ")));
    assert_eq!(case.errors(), Vec::<String>::new());
}

/// Simulates a login user who cannot become root. `said` is the output of sudo or doas, as recorded
/// on Debian bookworm.
fn without_privilege(text: &str, said: &str) -> String {
    let privilege = format!("{MARK} privilege 0\nsudo\n");
    assert!(text.contains(&privilege));
    text.replace(&privilege, &format!("{MARK} privilege 0\nnone\n{said}"))
}

#[test]
fn a_privilege_error_quotes_sudo_or_doas_and_suggests_a_fix() {
    for (said, hint) in [
        (
            "sudo> sudo: sorry, you must have a tty to run sudo\n",
            "`Defaults:lab !requiretty`",
        ),
        (
            "sudo> sudo: a password is required\n",
            "`lab ALL=(ALL) NOPASSWD: ALL`",
        ),
        (
            "doas> doas: Authentication required\n",
            "`permit nopass lab`",
        ),
        ("", "install sudo"),
    ] {
        let mut case = Case::installed();
        case.facts[0] = read(
            &without_privilege(&without_engine(MANAGER), said),
            HOSTS[0].1,
        );
        case.facts[0].network.listening.push(7946);

        let findings = case.findings(&product::commands::apply::apply(
            config::Stack::Mke,
            connecting(),
            None,
        ));

        // Expect a single error, not one for each fact that is missing without root.
        let errors = findings.iter();
        let errors: Vec<_> = errors
            .filter(|one| one.severity == Severity::Error)
            .collect();
        assert_eq!(errors.len(), 1, "{errors:?}");
        let told = errors[0];
        assert!(told.message.starts_with("`lab` is not root"), "{told:?}");
        for line in said.lines() {
            let (_, words) = line.split_once("> ").unwrap();
            assert!(told.message.contains(words), "{told:?}");
        }
        assert!(told.hint.as_ref().unwrap().contains(hint), "{told:?}");
    }
}

#[test]
fn a_slow_response_is_not_reported_as_clock_skew() {
    // Two managers read their clocks, then waited 14 s for an election before responding.
    let mut case = Case::installed();
    for facts in &mut case.facts[..2] {
        (
            facts.system.clock_skew_seconds,
            facts.system.clock_margin_seconds,
        ) = (-7.0, 7.0);
    }
    let slow = case.errors();
    case.facts[2].system.clock_skew_seconds = 30.0;
    let wrong = case.errors();

    assert!(slow.is_empty(), "{slow:?}");
    assert_eq!(wrong.len(), 1, "{wrong:?}");
    assert!(
        wrong[0].contains("the clock is 37 s ahead of those of the other hosts"),
        "{wrong:?}"
    );
}

#[test]
fn reports_all_problems_of_all_hosts_at_once() {
    let mut case = Case::bare();
    case.facts[0].system.privilege = "none".to_owned();
    case.facts[1].system.hostname = "h2".to_owned();
    case.facts[1].network.listening.push(2377);
    case.facts[2].network.localhost_resolves = false;
    case.facts[2].system.machine.free_disk_bytes = 1;
    case.facts[2].system.clock_skew_seconds = 900.0;

    let errors = case.errors();

    for part in [
        "is not root",
        "host name `h2`",
        "2377",
        "`localhost` does not resolve",
        "free disk",
        "the clock is 900 s ahead",
    ] {
        assert!(
            errors.iter().any(|error| error.contains(part)),
            "{part}: {errors:?}"
        );
    }
}

#[test]
fn low_disk_space_message_uses_a_windows_path_on_windows() {
    let mut case = Case::bare();
    case.facts[2].system.os.id = "windows".to_owned();
    case.facts[2].system.machine.free_disk_bytes = 1;

    let errors = case.errors().join("\n");

    assert!(errors.contains(r"under C:\ProgramData\docker,"), "{errors}");
}

#[test]
fn warns_about_changed_install_flags() {
    let mut case = Case::installed();
    case.facts[0].files.owned.mke_install_flags = Some("another".to_owned());

    let findings = case.findings(&product::commands::apply::apply(
        config::Stack::Mke,
        connecting(),
        None,
    ));

    let found = findings
        .iter()
        .find(|one| one.message.contains("installFlags"))
        .unwrap();
    assert_eq!(found.severity, Severity::Warning);
}

#[test]
fn reset_removes_everything_and_the_leader_leaves_last() {
    let plan = Case::installed().plan_reset();

    assert_eq!(
        steps(&plan),
        [
            "uninstall-mke 10.77.1.1",
            "leave-swarm 10.77.1.11",
            "leave-swarm-as-managers 10.77.1.2",
            "leave-swarm-as-managers 10.77.1.1",
            "uninstall-mcr 10.77.1.1",
            "uninstall-mcr 10.77.1.2",
            "uninstall-mcr 10.77.1.11",
            "clean-up 10.77.1.1",
            "clean-up 10.77.1.2",
            "clean-up 10.77.1.11",
        ]
    );
}

#[test]
fn a_host_with_an_unsupported_system_is_refused_without_a_probe() {
    let mut case = Case::bare();
    case.facts[2].files.texts.os_release = "ID=alpine\nPRETTY_NAME=\"Alpine 3.20\"\n".to_owned();
    let is_probed = |index: usize| {
        let (run, facts) = (case.run(), &case.facts[index]);
        ProbeSources.is_needed(&run, HostId(index), facts)
    };

    let others = Case::bare().errors();
    let mut errors = case.errors();
    errors.retain(|error| !others.contains(error));
    assert_eq!(errors, ["Alpine 3.20 is not supported"]);
    assert!(is_probed(0) && !is_probed(2));
}

#[test]
fn reset_does_not_report_an_unresponsive_node_as_unlisted() {
    let reset = product::commands::reset::reset(config::Stack::Mke, connecting());
    let mut silent = Case::installed();
    silent.facts[2] = read(&without_engine(WORKER), HOSTS[2].1);
    let mut stranger = Case::installed();
    stranger.facts[2] = read(&BARE.replace("10.77.1.13", "10.77.9.9"), "10.77.9.9");

    let found = silent.findings(&reset);
    let ids = Vec::from_iter(found.iter().map(|one| one.id));
    assert_eq!(ids, ["engine-leftovers"]);
    let told = stranger.findings(&reset);
    assert!(
        told.iter().any(|one| one.message.contains("`w1`")),
        "{told:?}"
    );
}

#[test]
fn a_reset_of_bare_hosts_has_nothing_to_do() {
    assert!(!Case::bare().plan_reset().has_changes());
}

#[test]
fn plan_does_not_leak_secrets() {
    let mut case = Case::bare();
    case.hosts[0] = "    environment: {HTTPS_PROXY: \"http://u:hunter2@proxy:3128\"}\n    \
                     mcrConfig: {log-opts: {splunk-url: \"http://u:hunter2@proxy\"}}\n    \
                     hooks: {apply: {before: [\"echo hunter2\"]}}\n"
        .to_owned();

    let text = serde_json::to_string(&case.plan()).unwrap();

    assert!(text.contains("HTTPS_PROXY"));
    assert!(
        !text.contains("hunter2") && !text.contains("orcaorca"),
        "{text}"
    );
}

#[test]
fn parses_the_recorded_facts() {
    let facts = read(MANAGER, "10.77.1.1");

    assert_eq!(
        (facts.system.privilege.as_str(), facts.system.login.as_str()),
        ("sudo", "lab")
    );
    assert_eq!(
        (
            facts.system.os.id.as_str(),
            facts.system.os.version.as_str()
        ),
        ("ubuntu", "22.04")
    );
    assert_eq!(facts.system.hostname, "m1");
    assert_eq!(facts.network.internal_address, "10.77.1.1");
    assert_eq!(facts.network.private_interface.as_deref(), Some("eth0"));
    assert!(facts.engine_runs() && facts.swarm.is_manager && facts.swarm.is_leader);
    assert!(facts.engine_version().unwrap().starts_with("20.10.24"));
    assert_eq!(facts.mke.proxy_version.as_deref(), Some("3.8.8"));
    assert_eq!((facts.mke.agents, facts.mke.ping), (1, Some(200)));
    assert!(facts.packages.installed.contains_key("docker-ee"));
    assert!(facts.files.owned.packages.contains("docker-ee"));
    assert!(facts.network.listening.contains(&443));
    let worker = read(WORKER, "10.77.1.11");
    assert!(worker.swarm.is_member() && !worker.swarm.is_manager);
    assert!(!read(BARE, "10.77.1.13").engine_runs());
}

proptest! {
    #[test]
    fn rejects_truncated_discovery_output(at in 0..MANAGER.len()) {
        let at = (0..=at).rev().find(|at| MANAGER.is_char_boundary(*at)).unwrap_or(0);
        let whole = MANAGER.trim_end().len();

        let result = parse(&MANAGER[..at], &question("10.77.1.1"));

        let is_refused =
            matches!(result, Err(ParseError::Truncated { .. } | ParseError::NoAnswer { .. }));
        prop_assert!(is_refused || at >= whole - 1);
    }

    #[test]
    fn parsing_corrupted_output_never_panics(
        at in 0..MANAGER.len(),
        length in 0_usize..200,
        noise in "[ -~\n]{0,60}",
    ) {
        let boundary = |at: usize| (0..=at).rev().find(|at| MANAGER.is_char_boundary(*at));
        let start = boundary(at).unwrap_or(0);
        let end = boundary((at + length).min(MANAGER.len())).unwrap_or(0);
        let text = format!("{}{noise}{}", &MANAGER[..start], &MANAGER[end..]);

        let _ = parse(&text, &question("10.77.1.1"));
    }
}

#[test]
fn force_minimums_turns_old_engines_into_warnings() {
    for (flags, severity) in [
        ("", Severity::Error),
        ("    upgradeFlags: [--force-minimums]\n", Severity::Warning),
    ] {
        let mut case = Case::installed().with_mke("3.8.7");
        case.mke = flags;

        let found = case.findings(&product::commands::apply::apply(
            config::Stack::Mke,
            connecting(),
            None,
        ));

        let old = found.iter().filter(|one| one.id == "mke-engine-version");
        assert_eq!(Vec::from_iter(old.map(|one| one.severity)), [severity; 3]);
    }
}
