//! Runs every command that changes a cluster in every damaged state.
//!
//! A cell passes if the command succeeds within the invariants, or refuses before any change. A
//! refusal fails if the manual promises a repair, and on a healthy cluster unless the manual
//! documents it. `MATRIX=TEXT,…` selects the cells whose name (`roll --reboot / autolock`) contains a text.

mod diagnosis;
mod facts;
mod repeating;
mod swarm;

use std::collections::BTreeMap;

use fleet::snapshot::differences;
use fleet::{Fleet, HostId};
use rehearsal::judge::Judge;
use serde_json::{Value, json};

use crate::harness::shared::shared_with;
use crate::harness::trace::{self, Signals, Trace, block_on_simulated};
use crate::loops::careless::toy_command;
use crate::loops::changes::fleet_of;
use crate::loops::damage::{self, Damage, Harm};
use crate::loops::draft::{Machine, convert};
use crate::loops::in_parallel;
use crate::loops::mutation::NEWER_CHANNEL;
use crate::loops::trial::{check_run, must_succeed};
use crate::site::kind::Kind;
use crate::site::{PASSWORD, settle};

const TOY: &str = "toy";

/// The uses of commands that have several. A word without dashes is a change of the configuration.
/// Any other command with `--dry-run` runs with its required arguments.
const USES: &[&str] = &[
    TOY,
    "apply",
    "apply setting",
    "apply engine",
    "apply release",
    "apply --repair-msr",
    "roll --reboot",
    "backup",
    "restore",
    "restore --swarm",
    "restore --msr",
    "restore --only-msr",
];

/// The commands that refuse a healthy cluster, with the words of the manual.
const DOCUMENTED: &[(&str, &str)] = &[
    ("recover", "refuses if the reachable hosts"),
    (
        "restore --swarm",
        "`--swarm` never replaces an existing swarm",
    ),
];

const MANUAL: &str = include_str!("../../../../../docs/recovery.md");

#[test]
#[ignore = "slow"]
fn every_command_succeeds_or_refuses_in_every_state() {
    let selection = std::env::var("MATRIX").unwrap_or_default();
    let commands = commands();

    let rows = in_parallel(damage::all(), |damage| {
        let applies = |command: &&String| !command.ends_with("-msr") || damage.hosts.contains('r');
        let cells = commands.iter().filter(applies);
        let cells = cells.map(|command| (command.as_str(), format!("{command} / {}", damage.name)));
        let cells = cells.filter(|(_, name)| selection.split(',').any(|text| name.contains(text)));
        run_row(Kind::Mke, &damage, cells)
    });

    let cells: Vec<_> = rows.into_iter().flatten().collect();
    assert!(!cells.is_empty(), "`MATRIX` selects no cell");
    let failures = cells.iter().filter_map(|(name, result)| {
        let why = result.as_ref().err()?;
        Some((name, format!("=== {name}: {why}\n")))
    });
    let (names, details): (Vec<_>, String) = failures.unzip();
    assert!(
        names.is_empty(),
        "{details}\n{} of {} cells failed: {names:#?}",
        names.len(),
        cells.len()
    );
}

fn commands() -> Vec<String> {
    let mut all = Vec::from_iter(USES.iter().map(ToString::to_string));
    for command in cli::definition().get_subcommands() {
        let name = command.get_name();
        let has_plan = command
            .get_arguments()
            .any(|one| one.get_long() == Some("dry-run"));
        if has_plan && !USES.iter().any(|one| one.split(' ').next() == Some(name)) {
            all.push(name.to_owned());
        }
    }
    all
}

/// Runs named cells. They share a cluster until a command starts a step.
fn run_row<'a>(
    kind: Kind,
    damage: &Damage,
    cells: impl Iterator<Item = (&'a str, String)>,
) -> Vec<(String, Result<(), String>)> {
    let (mut cells, mut results) = (cells.peekable(), Vec::new());
    while cells.peek().is_some() {
        block_on_simulated(async {
            let scene = Scene::prepared(kind, damage, async |_| ()).await;
            for (command, name) in cells.by_ref() {
                let result = scene.run_cell(command).await;
                let is_untouched = result.as_ref().is_ok_and(|ran| !has_steps(ran));
                results.push((name, result.map(drop)));
                if !is_untouched {
                    break;
                }
            }
        });
    }
    results
}

fn has_steps(ran: &Trace) -> bool {
    ran.event_log.contains(r#""event":"step-started""#)
}

/// A damaged cluster, with a backup from before the damage if it has MKE.
struct Scene<'a> {
    damage: &'a Damage,
    fleet: Fleet,
    document: Value,
    backups: tempfile::TempDir,
    backup: String,
    /// Set if the runs are judged together.
    judge: Option<Judge>,
}

impl<'a> Scene<'a> {
    async fn new(damage: &'a Damage) -> Self {
        Self::prepared(Kind::Mke, damage, async |_| ()).await
    }

    /// `prepare` gets the cluster before the damage.
    async fn prepared(kind: Kind, damage: &'a Damage, prepare: impl AsyncFnOnce(&Fleet)) -> Self {
        let machines = damage
            .hosts
            .split(' ')
            .zip(1..)
            .map(|(name, number)| Machine {
                name: name.to_owned(),
                address: format!("10.0.0.{number}"),
                role: match &name[..1] {
                    "m" => "manager",
                    "w" => "worker",
                    _ => "msr",
                },
            });
        let machines: Vec<Machine> = machines.collect();
        let mut document = document(&machines);
        convert(&mut document, kind);
        let (fleet, files) = shared_with((kind, damage.hosts), async || {
            backed_up(kind, &machines, &document).await
        });
        let backups = tempfile::tempdir().unwrap();
        for (name, content) in &files {
            localfile::private::recreate_file(&backups.path().join(name), content).unwrap();
        }
        let name = files.keys().find(|name| name.ends_with(".tar.gpg"));
        let name = name.cloned().unwrap_or_default();
        // Otherwise, `patch` would have nothing to do.
        fleet.offer_update("libc6", "");
        prepare(&fleet).await;
        let mut scene = Self {
            judge: None,
            damage,
            fleet,
            document,
            backup: backups.path().join(name).display().to_string(),
            backups,
        };
        for victim in damage.victims.split_whitespace() {
            let id = machines.iter().position(|one| one.name == victim).unwrap();
            damage.harm.inflict(&scene.fleet, HostId(id)).await;
            let hosts = scene.document["spec"]["hosts"].as_array_mut().unwrap();
            match damage.harm {
                Harm::Lost | Harm::Forced | Harm::FailedPromotion => {
                    hosts.retain(|host| host["name"] != victim)
                }
                Harm::NewAddress => {
                    hosts[id]["ssh"]["address"] = json!(damage::new_address(HostId(id)))
                }
                Harm::BastionDown => {
                    let bastion = hosts[id]["ssh"].clone();
                    for host in hosts.iter_mut().filter(|host| host["name"] != victim) {
                        host["ssh"]["bastion"] = bastion.clone();
                    }
                }
                Harm::UnfinishedDowntime => {
                    let roll = format!(
                        "roll --yes --drain-timeout=20s --only={victim} -- touch /tmp/broken"
                    );
                    let ran = scene
                        .run_words(&scene.document, &Vec::from_iter(roll.split(' ')), None)
                        .await;
                    assert!(ran.unwrap().printed.contains("[workload-down]"));
                }
                _ => {}
            }
        }
        settle().await;
        scene
    }

    /// Requires that a command without checks is refused if `apply` refuses to restart the engines.
    async fn compare_toy(&self) -> Result<Trace, String> {
        let apply = self.run("plan setting").await?;
        let (config, amend) = (self.document.to_string(), Box::new(toy_command));
        let toy = trace::run_amended(&self.fleet, config, &["plan"], None, Some(amend)).await?;
        let is_healthy = self.damage.victims.is_empty();
        match (apply.status == 1 || is_healthy) && toy.status != apply.status {
            true => Err(format!("apply:\n{}\ntoy:\n{}", apply.printed, toy.printed)),
            false => Ok(toy),
        }
    }

    async fn run_cell(&self, command: &str) -> Result<Trace, String> {
        if command == TOY {
            return self.compare_toy().await;
        }
        let (before, starts) = (self.fleet.snapshots(), self.fleet.starts());
        let ran = self.run(command).await?;
        if ran.status == 0 {
            return Ok(ran);
        }
        if self.damage.harm == Harm::UnfinishedDowntime
            && !self.damage.repaired_by.contains(&command)
            && ran.printed.contains("[workload-down]")
        {
            // The run may change the damaged node, which can be the cure, but must keep the last replica.
            return match self
                .fleet
                .run_script(HostId(0), "docker service ls | grep 'fragile.* 1/2'")
                .await
            {
                0 => Ok(ran),
                _ => Err(format!("it stopped the last replica\n{}", ran.printed)),
            };
        }
        let mut changes = differences(&before, &self.fleet.snapshots());
        changes.retain(|line| !line.contains("file /run/launchpad"));
        let is_documented = |(one, words): &(&str, &str)| *one == command && MANUAL.contains(words);
        let why = if has_steps(&ran) && (!changes.is_empty() || starts != self.fleet.starts()) {
            changes.truncate(5);
            format!("it failed after changes or restarts: {changes:#?}")
        } else if self.damage.repaired_by.contains(&command) {
            "it refused, but the manual promises a repair".to_owned()
        } else if self.damage.victims.is_empty() && !DOCUMENTED.iter().any(is_documented) {
            "it refused a healthy cluster".to_owned()
        } else {
            return Ok(ran);
        };
        Err(format!("{why}\n{}", ran.printed))
    }

    async fn run(&self, command: &str) -> Result<Trace, String> {
        self.run_with(command, None).await
    }

    async fn run_with(&self, command: &str, signals: Signals) -> Result<Trace, String> {
        let (mut document, mut words) = (self.document.clone(), Vec::new());
        let spec = &mut document["spec"];
        for word in command.split(' ') {
            match word {
                "setting" => {
                    for host in spec["hosts"].as_array_mut().unwrap() {
                        host["mcrConfig"] = json!({"debug": true});
                    }
                }
                "engine" => spec["mcr"]["channel"] = json!(NEWER_CHANNEL),
                "release" => spec["mke"]["version"] = json!("3.8.12"),
                word => words.push(word),
            }
        }
        let lost = match self.damage.victims {
            "" => "m3".to_owned(),
            victims => victims.replace(' ', ","),
        };
        let definition = cli::definition();
        for argument in definition
            .find_subcommand(words[0])
            .unwrap()
            .get_arguments()
        {
            match argument.get_id().as_str() {
                "yes" => words.push("--yes"),
                "force" if !argument.is_hide_set() => words.push("--force"),
                "backup_dir" => {
                    words.extend(["--backup-dir", self.backups.path().to_str().unwrap()])
                }
                "drain_timeout" if self.damage.harm == Harm::UnfinishedDowntime => {
                    words.push("--drain-timeout=1m")
                }
                "lost" => words.extend(["--lost", &lost]),
                "file" if argument.is_required_set() => words.push(&self.backup),
                _ => {}
            }
        }
        self.run_words(&document, &words, signals).await
    }

    async fn run_words(
        &self,
        document: &Value,
        words: &[&str],
        signals: Signals,
    ) -> Result<Trace, String> {
        let judge = self
            .judge
            .clone()
            .unwrap_or_else(|| Judge::new(&self.fleet));
        let ran = trace::execute(
            &self.fleet,
            judge,
            None,
            document.to_string(),
            words,
            signals,
            |_| {},
        )
        .await?;
        check_run(&self.fleet, &ran).map(|()| ran)
    }
}

/// Installs a cluster, and returns it with the files of a backup.
async fn backed_up(
    kind: Kind,
    machines: &[Machine],
    document: &Value,
) -> (Fleet, BTreeMap<String, Vec<u8>>) {
    let (fleet, backups) = (fleet_of(1, kind, machines), tempfile::tempdir().unwrap());
    let directory = format!("--backup-dir={}", backups.path().display());
    let backup = ["backup", &directory];
    for words in [&["apply"][..]]
        .into_iter()
        .chain(kind.has_mke().then_some(&backup[..]))
    {
        let ran = trace::run(&fleet, document.to_string(), words, None)
            .await
            .unwrap();
        must_succeed(&ran).and(check_run(&fleet, &ran)).unwrap();
    }
    let read = |entry: std::fs::DirEntry| {
        let name = entry.file_name().into_string().unwrap();
        (name, std::fs::read(entry.path()).unwrap())
    };
    let entries = backups.path().read_dir().unwrap();
    (fleet, entries.map(Result::unwrap).map(read).collect())
}

fn document(machines: &[Machine]) -> Value {
    let host = |one: &Machine| {
        let ssh = json!({"address": one.address, "user": "ubuntu"});
        json!({"name": one.name, "role": one.role, "ssh": ssh})
    };
    let mut spec = json!({
        "hosts": Vec::from_iter(machines.iter().map(host)),
        "cluster": {"prune": true},
        "mcr": {"channel": "stable-25.0"},
        "mke": {"version": "3.8.8", "adminUsername": "admin", "adminPassword": PASSWORD},
    });
    if machines.iter().any(|one| one.role == "msr") {
        spec["msr"] = json!({"version": "2.9.28", "replicaIDs": "sequential"});
    }
    json!({"apiVersion": "launchpad.mirantis.com/mke/v1.6", "kind": "mke", "spec": spec})
}
