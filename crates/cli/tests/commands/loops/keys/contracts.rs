//! Tests the contracts between commands for each row of the table of keys, on a cluster in use.
//!
//! | contract | meaning |
//! |---|---|
//! | noticed | the change gives a step, a warning or a refusal; after `apply` of a step, the plan is empty |
//! | rehearsed | `rehearse --from` executes or names the steps of that plan, and has the same restarts |
//! | adopted | `init --from-cluster` reproduces or names the setting; its output undoes nothing unnamed |
//! | hidden | no output has a secret, also if its key is misspelt |
//!
//! `KEYS=TEXT,…` selects the rows whose keys contain a text.

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;

use fleet::{Fleet, HostId};
use rand::SeedableRng as _;
use rand::rngs::SmallRng;
use serde_json::{Value, json};

use super::Change::Json;
use super::Response::{Named, Nothing, Refusal, Rehearsed, Warning};
use super::adopted::Adopted;
use super::{PLANTED, ROWS, Row, TOKEN, row};
use crate::harness::binary;
use crate::harness::site::in_use::start_workloads;
use crate::harness::trace::block_on_simulated;
use crate::loops::changes::fleet_of;
use crate::loops::draft::Draft;
use crate::loops::in_parallel;
use crate::site::kind::Kind;
use crate::site::{PASSWORD, assert_has, settle};
use crate::{Given, Ran, run, run_words, shared};

/// A restart that is rehearsed, one that is only named, a secret, a warning, a refusal, and no effect.
const SAMPLE: [&str; 6] = [
    "host.environment",
    "msr.keyData",
    "file.data",
    "mke.configData",
    "mke.adminPassword",
    "hooks.apply",
];

#[test]
#[ignore = "slow"]
fn a_sample_of_keys_keeps_the_contracts() {
    check_rows(SAMPLE.map(Row::of).into());
}

#[test]
#[ignore = "takes minutes"]
fn every_key_keeps_the_contracts() {
    let selection = std::env::var("KEYS").unwrap_or_default();
    let is_selected = |row: &&Row| selection.split(',').any(|text| row.keys.contains(text));
    check_rows(ROWS.iter().filter(is_selected).collect());
}

#[test]
#[ignore = "slow"]
#[should_panic(expected = "but `plan` ends with 0")]
fn noticed_rejects_a_planted_key_that_nothing_reads() {
    let response = Rehearsed(Adopted::Sets("runc"));

    block_on_simulated(check(&row(
        "mcr.defaultRuntime",
        Json(r#""runc""#),
        response,
    )));
}

#[test]
#[ignore = "slow"]
#[should_panic(expected = "a secret is in")]
fn hidden_rejects_a_planted_secret_that_is_not_recognised() {
    let response = Rehearsed(Adopted::Sets("zone"));

    block_on_simulated(check(&row(
        "host.labels",
        Json(r#"{"zone": "@@"}"#),
        response,
    )));
}

#[test]
#[ignore = "slow"]
#[should_panic(expected = "neither rehearsed nor named: restart planted")]
fn rehearsed_rejects_a_planted_step() {
    block_on_simulated(async {
        let mut operator = Operator::after(Row::of("host.labels"));
        let config = operator.draft.document.to_string();
        let planned = operator
            .expect(&config, "plan --output json --facts facts.json", 3)
            .await;
        let mut plan: Value = serde_json::from_str(&planned.stdout).unwrap();
        let step = json!({"phase": "restart-mcr", "disruption": "restart", "what": "planted"});
        plan["steps"].as_array_mut().unwrap().push(step);

        operator.rehearse(&plan);
    });
}

#[test]
#[ignore = "slow"]
#[should_panic(expected = "the adopted file would")]
fn adopted_rejects_a_planted_wrong_value() {
    block_on_simulated(async {
        let mut operator = Operator::after(Row::of("host.labels"));
        let mut init = operator
            .expect("", "init --from-cluster ubuntu@10.0.0.1", 0)
            .await;
        init.stdout = init.stdout.replace("rack: r7", "rack: r8");

        operator.assert_undoes_nothing(&init).await;
    });
}

fn check_rows(rows: Vec<&Row>) {
    assert!(!rows.is_empty(), "`KEYS` selects no row");
    let failed = in_parallel(rows, |row| {
        let panic = catch_unwind(AssertUnwindSafe(|| block_on_simulated(check(row)))).err()?;
        Some(format!(
            "=== {}: {}\n",
            row.keys,
            panic.downcast_ref::<String>().map_or("", String::as_str)
        ))
    });
    let failed = String::from_iter(failed.into_iter().flatten());
    assert!(failed.is_empty(), "{failed}");
}

async fn check(row: &Row) {
    let mut operator = Operator::after(row);
    start_workloads(&operator.fleet, HostId(0)).await;
    let config = format!("{:#}", operator.draft.document);
    let planned = operator
        .run(
            &config,
            "plan --output json --out plan.json --facts facts.json",
        )
        .await;
    let plan: Value = serde_json::from_str(&planned.stdout).unwrap();
    // The ids of the configuration's warnings are in upper case.
    let warns = items(&plan["warnings"]).any(|one| !text(&one["id"]).starts_with("LP-"));
    match (row.response, planned.status, warns) {
        (Rehearsed(adopted) | Named(adopted), 3, _) => {
            let is_complete = operator.rehearse(&plan);
            assert_eq!(
                is_complete,
                matches!(row.response, Rehearsed(_)),
                "whether all steps are rehearsed"
            );
            operator
                .expect(&config, "apply --plan plan.json --trace", 0)
                .await;
            operator.expect(&config, "plan --facts after.json", 0).await;
            operator.adopt(adopted).await;
        }
        (Warning(adopted), 0, true) => operator.adopt(adopted).await,
        (Refusal(error), 1, _) => assert_has(&planned.stderr, error),
        (Nothing(reason), status, _) => {
            assert!(status == 0 && !warns, "{reason}, but: {}", planned.stderr)
        }
        (response, status, _) => panic!(
            "expected {response:?}, but `plan` ends with {status}: {}",
            planned.stderr
        ),
    }
    operator.expect(&config, "describe config", 0).await;
    for (_, name) in row.keys().filter_map(|key| key.split_once('.')) {
        let misspelt = config.replace(&format!("\"{name}\":"), &format!("\"{}\":", &name[1..]));
        operator.expect(&misspelt, "validate", 2).await;
    }
}

/// A cluster in use, its changed configuration, and one home directory for all commands.
struct Operator {
    fleet: Fleet,
    draft: Draft,
    home: Option<tempfile::TempDir>,
    secrets: Vec<String>,
}

struct Output {
    status: u8,
    stdout: String,
    stderr: String,
}

impl Operator {
    fn after(row: &Row) -> Self {
        let (fleet, mut draft) = cluster(row.kind);
        row.change(&mut draft);
        draft.document = draft.with_node_ids(&fleet);
        let home = tempfile::tempdir().unwrap();
        let mut inputs = draft.document.to_string().replace("\\n", "\n");
        for (name, content) in &draft.files {
            let path = home.path().join("work").join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, content).unwrap();
            inputs += &String::from_utf8_lossy(content);
        }
        // The first line of a private key is nearly the same in all keys.
        let keys = inputs
            .split("BEGIN PRIVATE KEY")
            .skip(1)
            .filter_map(|key| key.lines().nth(2));
        let secrets = keys
            .map(|line| &line[..16])
            .chain([PLANTED, PASSWORD])
            .map(str::to_owned)
            .collect();
        Self {
            fleet,
            draft,
            home: Some(home),
            secrets,
        }
    }

    /// Runs a command, and asserts that no secret is in its output, or in any file written so far.
    async fn run(&mut self, config: &str, line: &str) -> Output {
        // An adopted file has a variable for each secret.
        let names = config
            .split("${")
            .skip(1)
            .filter_map(|rest| rest.split('}').next());
        let variables = names
            .map(|name| (name, PLANTED))
            .chain([("MKE_ADMIN_PASSWORD", PASSWORD)]);
        let given = Given {
            home: self.home.take(),
            environment: variables
                .map(|(name, value)| (name.into(), value.into()))
                .collect(),
            ..Given::default()
        };
        let ran = Box::pin(run_words(
            &self.fleet,
            config,
            &Vec::from_iter(line.split(' ')),
            given,
        ))
        .await;
        let mut outputs = ran.files();
        let Ran {
            status,
            stdout,
            stderr,
            home,
            ..
        } = ran;
        for input in self
            .draft
            .files
            .keys()
            .map(String::as_str)
            .chain(["launchpad.yaml"])
        {
            outputs.remove(&home.path().join("work").join(input));
        }
        outputs.insert(PathBuf::from("the output"), format!("{stdout}{stderr}"));
        for (name, output) in outputs {
            self.assert_hidden(&format!("{} after `{line}`", name.display()), &output);
        }
        self.home = Some(home);
        Output {
            status,
            stdout,
            stderr,
        }
    }

    async fn expect(&mut self, config: &str, line: &str, status: u8) -> Output {
        let output = self.run(config, line).await;
        assert_eq!(
            output.status, status,
            "{line}: {}{}",
            output.stdout, output.stderr
        );
        output
    }

    fn assert_hidden(&self, place: &str, output: &str) {
        for secret in self
            .secrets
            .iter()
            .filter(|secret| output.contains(*secret))
        {
            let line = output.lines().find(|line| line.contains(secret));
            assert_eq!(line, None, "a secret is in {place}");
        }
    }

    /// Rehearses the saved facts, and returns whether that has executed all steps of their plan.
    fn rehearse(&self, plan: &Value) -> bool {
        let home = self.home.as_ref().unwrap().path();
        let ran = binary::launchpad(home)
            .args(["rehearse", "--strict", "--from", "facts.json"])
            .current_dir(home.join("work"))
            .output()
            .unwrap();
        let printed = String::from_utf8([ran.stdout, ran.stderr].concat()).unwrap();
        assert!(ran.status.success(), "{printed}");
        self.assert_hidden("the rehearsal", &printed);
        let runs = home
            .join(".mirantis-launchpad/cluster/trial/runs")
            .read_dir()
            .unwrap();
        let run = runs
            .map(Result::unwrap)
            .find(|run| run.file_name().to_string_lossy().contains("rehearse"));
        let events = std::fs::read_to_string(run.unwrap().path().join("events.jsonl")).unwrap();
        let events = events
            .lines()
            .map(|line| serde_json::from_str::<Value>(line).unwrap());
        let events = Vec::from_iter(events.filter(|event| event["event"] == "step-started"));
        let executed = BTreeSet::from_iter(events.iter().map(|event| identity(&event["step"])));
        let planned = BTreeSet::from_iter(changes(plan).map(identity));
        let named = printed
            .split("\n\n")
            .find(|part| part.starts_with("Planned, but not rehearsed"))
            // Long steps are wrapped.
            .map(|part| Vec::from_iter(part.split_whitespace()).join(" "));
        for step in changes(plan).filter(|step| !executed.contains(&identity(step))) {
            let line = format!("{} {}", text(&step["disruption"]), text(&step["what"]));
            assert!(
                named.as_ref().is_some_and(|named| named.contains(&line)),
                "neither rehearsed nor named: {line}\n{printed}"
            );
        }
        let disrupts = |step: &&[&str; 3]| !["none", "live"].contains(&step[2]);
        assert_eq!(
            executed.difference(&planned).find(disrupts),
            None,
            "{printed}"
        );
        assert_eq!(
            printed.contains("nothing was restarted"),
            !planned.iter().any(|step| disrupts(&step)),
            "{printed}"
        );
        named.is_none()
    }

    async fn adopt(&mut self, wanted: Adopted) {
        let init = self
            .expect("", "init --from-cluster ubuntu@10.0.0.1", 0)
            .await;
        assert!(
            wanted.holds(&init.stdout, self.draft.hosts()),
            "expected {wanted:?}: {}",
            init.stdout
        );
        let hosts = init.stdout.matches("- role: ").count();
        assert_eq!(hosts, self.draft.hosts().len(), "{}", init.stdout);
        self.assert_undoes_nothing(&init).await;
    }

    /// Asserts that `apply` of the adopted file would change nothing.
    async fn assert_undoes_nothing(&mut self, init: &Output) {
        let planned = self.run(&init.stdout, "plan --output json").await;
        assert!([0, 3].contains(&planned.status), "{}", planned.stderr);
        let plan = serde_json::from_str(&planned.stdout).unwrap();
        let undone = Vec::from_iter(changes(&plan).map(|step| text(&step["what"])));
        assert!(undone.is_empty(), "the adopted file would {undone:?}");
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn changes(plan: &Value) -> impl Iterator<Item = &Value> {
    items(&plan["steps"]).filter(|step| step["disruption"] != "none")
}

/// Returns the phase, target and disruption of a step. The nodes of a copy have other ids.
fn identity(step: &Value) -> [&str; 3] {
    let target = Some(text(&step["target"])).filter(|target| !target.starts_with("node:"));
    [
        text(&step["phase"]),
        target.unwrap_or_default(),
        text(&step["disruption"]),
    ]
}

/// Returns a manager, two workers and a replica of MSR, with files, hooks and labels. Because
/// of MSR, every run needs the login to MKE.
fn cluster(kind: Kind) -> (Fleet, Draft) {
    let mut draft = Draft::with(
        SmallRng::seed_from_u64(1),
        kind,
        [("manager", 1), ("worker", 2), ("msr", 1)],
    );
    for host in draft.hosts() {
        host["files"] = json!([{"dst": TOKEN, "data": "first-token"}]);
        host["hooks"] = json!({"apply": {"after": ["true"]}, "maintenance": {"before": ["true"], "after": ["true"]}});
        host["labels"] = json!({"rack": "r7"});
    }
    let fleet = shared(kind, async || {
        let mut with_spare = draft.clone();
        with_spare.add("worker");
        let fleet = fleet_of(1, kind, &with_spare.machines);
        let ran = Box::pin(run(&fleet, &draft.document.to_string(), "apply")).await;
        assert_eq!(ran.status, 0, "{}", ran.stderr);
        settle().await;
        fleet
    });
    (fleet, draft)
}
