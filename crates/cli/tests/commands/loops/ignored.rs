//! Tests that no change of the configuration of a running cluster is ignored.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use cli::world::Capture;
use fleet::Fleet;
use rand::SeedableRng as _;
use rand::rngs::SmallRng;
use serde_json::{Value, json};

use crate::harness::run_unjudged;
use crate::harness::trace::{self, Trace, block_on_simulated};
use crate::loops::changes::fleet_of;
use crate::loops::draft::Draft;
use crate::loops::mutation::{self, covers, schema_keys, set};
use crate::loops::trial::must_succeed;
use crate::site::settle;

/// Keys whose change is not a change of any host, with the reason. If a key has a mutation, the test
/// verifies that the plan stays empty.
const NO_EFFECT: &[(&str, &[&str])] = &[
    (
        "it describes the file",
        &["document.apiVersion", "document.kind"],
    ),
    (
        "it only holds other keys",
        &[
            "document.metadata",
            "document.spec",
            "spec.hostDefaults",
            "spec.mcr",
            "spec.mke",
            "spec.cluster",
            "spec.update",
        ],
    ),
    (
        "it concerns only files on this machine",
        &["spec.backup", "backup.*"],
    ),
    (
        "it sets how launchpad reaches or names a host",
        &[
            "host.name",
            "host.sudodocker",
            "host.sudooverride",
            "host.sudoPassword",
            "host.ssh",
            "host.openSSH",
            "host.winRM",
            "host.localhost",
            "ssh.*",
            "openSSH.*",
            "winRM.*",
            "localhost.*",
        ],
    ),
    (
        "every `apply` or `reset` runs the hooks",
        &["host.hooks", "hooks.*", "hookPair.*"],
    ),
    (
        "it limits or directs the steps of later upgrades and removals",
        &[
            "host.mcrupgradeskip",
            "mcr.prune",
            "mke.upgradeFlags",
            "mke.nodesHealthRetry",
            "msr.upgradeFlags",
            "cluster.protect",
            "update.*",
        ],
    ),
    (
        "it applies to the engines, images and replicas that later runs install",
        &[
            "mcr.repoKeys",
            "mke.imageRepo",
            "msr.imageRepo",
            "mcr.installURLWindows",
            "mcr.installURLWindowsChecksum",
            "msr.replicaIDs",
        ],
    ),
    (
        "nothing reads it, and loading the file warns about it",
        &[
            "mcr.additionalRuntimes",
            "mcr.defaultRuntime",
            "mcr.installScriptRemoteDirLinux",
            "mcr.forceUpgrade",
            "mcr.installRecommends",
        ],
    ),
];

/// Keys that name a file, or are part of another value, each with the key whose change covers them.
const SAME_AS: &[(&str, &str)] = &[
    ("mke.caCertPath", "mke.caCertData"),
    ("mke.certPath", "mke.certData"),
    ("mke.keyPath", "mke.keyData"),
    ("msr.caCertPath", "msr.caCertData"),
    ("msr.certPath", "msr.certData"),
    ("msr.keyPath", "msr.keyData"),
    ("file.dst", "host.files"),
    ("file.src", "host.files"),
    ("file.data", "host.files"),
    ("file.perm", "host.files"),
    ("file.user", "host.files"),
    ("file.group", "host.files"),
    ("cloud.provider", "mke.cloud"),
    ("cloud.configData", "mke.cloud"),
    ("cloud.configFile", "mke.cloud"),
];

/// Returns values for the keys whose mutation is missing, or leaves the cluster as it is.
fn own_values(directory: &std::path::Path) -> Vec<(&'static str, Value)> {
    let file = |name: &str, content: &[u8]| {
        std::fs::write(directory.join(name), content).unwrap();
        json!(directory.join(name))
    };
    file("image.tar.xz", include_bytes!("../data/image.tar.xz"));
    vec![
        ("host.name", json!("renamed")),
        ("host.role", json!("manager")),
        ("host.swarmAddress", json!("10.0.0.99")),
        ("host.privateInterface", json!("docker0")),
        ("host.imageDir", json!(directory)),
        ("mke.licenseFilePath", file("mke.lic", b"{}")),
        ("mke.configFile", file("mke.toml", b"[auth]")),
        ("msr.installFlags", json!(["--dtr-license=renewed"])),
    ]
}

/// Runs a command outside of a rehearsal, which would ignore `imageDir`.
async fn run(fleet: &Fleet, draft: &Draft, command: &str) -> Trace {
    let (printed, home) = (Capture::default(), tempfile::tempdir().unwrap());
    let mut world = trace::world(fleet, draft.document.to_string(), &printed, None);
    (world.policy, world.home) = (cli::world::RunPolicy::REAL, Some(home.path().to_owned()));
    Trace {
        status: run_unjudged(world, &[command, "-c", "-"]).await,
        printed: printed.text(),
        ..Trace::default()
    }
}

fn warnings(ran: &Trace) -> BTreeSet<&str> {
    let lines = ran.printed.lines();
    lines
        .filter_map(|line| Some(line.split_once("WARN")?.1))
        .collect()
}

/// Returns the response of `plan` to a change, or `None` if it is the same as `before`.
fn response(ran: &Trace, before: &Trace) -> Option<&'static str> {
    match ran.status {
        0 if warnings(ran).is_subset(&warnings(before)) => None,
        0 => Some("warning"),
        1 => Some("refusal"),
        3 => Some("step"),
        _ => panic!("{}", ran.printed),
    }
}

/// Returns a manager, two workers and a replica of MSR. Because of MSR, every run needs the login to
/// MKE.
fn smallest_with_msr() -> Draft {
    let drafts = (0..).map(|seed| Draft::new(SmallRng::seed_from_u64(seed)));
    let fits = |mut draft: Draft| {
        let counts = ["manager", "worker", "msr"].map(|role| draft.count(role));
        (counts == [1, 2, 1]).then_some(draft)
    };
    drafts.filter_map(fits).next().unwrap()
}

#[test]
#[ignore = "slow"]
fn every_changed_key_gives_a_step_a_warning_or_a_refusal() {
    let directory = tempfile::tempdir().unwrap();
    let values = own_values(directory.path());
    let installed = smallest_with_msr();
    let mut with_spare = installed.clone();
    with_spare.add("worker");
    let (mut table, mut wrong) = (String::new(), Vec::new());

    block_on_simulated(async {
        let fleet = fleet_of(1, &with_spare.machines);
        must_succeed(&run(&fleet, &installed, "apply").await).unwrap();
        settle().await;
        let before = run(&fleet, &installed, "plan").await;
        must_succeed(&before).unwrap();

        for key in schema_keys() {
            let same = SAME_AS.iter().find(|(one, _)| *one == key);
            let changed = same.map_or(key.as_str(), |(_, other)| other);
            let mut draft = installed.clone();
            let is_changed = match values.iter().find(|(one, _)| *one == changed) {
                Some((_, value)) => {
                    set_on_one_host(&mut draft, changed, value.clone());
                    true
                }
                None => mutation::change(&mut draft, changed),
            };
            let response = match is_changed {
                true => response(&run(&fleet, &draft, "plan").await, &before),
                false => None,
            };
            let mut exempt = NO_EFFECT.iter().flat_map(|(_, keys)| *keys);
            if response.is_some() == exempt.any(|entry| covers(entry, &key)) {
                wrong.push(format!("{key}: {}", response.unwrap_or("ignored")));
            }
            if let Some(response) = response {
                writeln!(table, "{key}: {response}").unwrap();
            }
        }
    });

    assert!(
        wrong.is_empty(),
        "fix the key, or correct NO_EFFECT: {wrong:#?}"
    );
    insta::assert_snapshot!(table);
}

/// Like [`set`], but changes only one host, because names and addresses are unique.
fn set_on_one_host(draft: &mut Draft, key: &str, value: Value) {
    match key.strip_prefix("host.") {
        Some(name) => draft.hosts()[0][name] = value,
        None => drop(set(draft, key, value)),
    }
}
