//! Measures latency and memory use without hosts.
//!
//! Measurements are interleaved and their medians reported, so that background load affects them
//! equally.

use std::collections::BTreeMap;
use std::process::{Command, ExitCode, Stdio};
use std::sync::Arc;
use std::time::Instant;

use async_trait::async_trait;
use config::{Config, MAX_DOCUMENT_SIZE, Source};
use phase::fold::fold;
use phase::{Emitter, HostId, Roster};
use product::facts::parse::parse;
use product::facts::{Facts, ParseContext};
use product::run::connect::Connecting;
use product::run::{Clock, Hosts, Run, RunInputs};

use crate::figures::{Figure, median, memory, report};
use crate::peak::wait_with_peak_memory;
use crate::reference;
use crate::run::BINARY;

const BARE: &str = include_str!("../../../product/tests/recorded/bare.txt");
const MANAGER: &str = include_str!("../../../product/tests/recorded/manager.txt");
/// Number of hosts in a large cluster.
const HOSTS: usize = 1000;

struct Measurement {
    name: &'static str,
    about: &'static str,
    unit: &'static str,
    budget: f64,
    rounds: usize,
    once: Box<dyn FnMut() -> f64>,
}

/// Returns the duration of `work` in seconds.
fn timed(work: impl FnOnce()) -> f64 {
    let started = Instant::now();
    work();
    started.elapsed().as_secs_f64()
}

fn measurements() -> Vec<Measurement> {
    let document = document();
    let (old, again, hostile) = (old_document(), old_document(), hostile());
    let (large, hostile_documents) = (document.clone(), hostile.clone());
    let run = new_run(load(&document));
    let facts = bare_facts();
    let lines: Vec<String> = (0..100_000)
        .map(|number| format!("line {number} of what a vendor's installer has to say"))
        .collect();
    let redactor = rig::redact::Redactor::new();
    for secret in ["orcaorcaorca", "an0ther-secret", "SWMTKN-1-abcdef"] {
        redactor.add(&secrecy::SecretString::from(secret));
    }
    vec![
        Measurement {
            name: "version",
            about: "`launchpad version`, start to end, compared with `ssh -V`",
            unit: "×",
            budget: 3.0,
            rounds: 40,
            once: Box::new(|| timed(|| launch(BINARY, "version")) / timed(|| launch("ssh", "-V"))),
        },
        Measurement {
            name: "load",
            about: "a configuration of 1000 hosts: read, substitute, decode, validate",
            unit: reference::UNIT,
            budget: 3.0,
            rounds: 10,
            once: Box::new(move || timed(|| drop(load(&document)))),
        },
        Measurement {
            name: "old",
            about: "the same 1000 hosts in the format of 2020, including nine migrations",
            unit: reference::UNIT,
            budget: 6.0,
            rounds: 10,
            once: Box::new(move || timed(|| drop(load(&old)))),
        },
        Measurement {
            name: "migrate",
            about: "`migrate` of that file",
            unit: reference::UNIT,
            budget: 20.0,
            rounds: 10,
            once: Box::new(move || timed(|| drop(migrated(&again)))),
        },
        Measurement {
            name: "hostile",
            about: "the worst of: aliases of aliases, 100 000 levels, 1 MiB of one value, of empty lists, \
                    29 000 keys, half of them twice",
            unit: reference::UNIT,
            budget: 50.0,
            rounds: 5,
            once: Box::new(move || {
                let each = hostile.iter().map(|text| timed(|| drop(refused(text))));
                each.fold(0.0, f64::max)
            }),
        },
        Measurement {
            name: "load-memory",
            about: "peak memory of `validate` for the 1000 hosts",
            unit: "MB",
            budget: 30.0,
            rounds: 3,
            once: Box::new(move || validate(|file| fill(file, &large))),
        },
        Measurement {
            name: "hostile-memory",
            about: "peak memory of `validate` for the hostile documents and a file of 100 MB",
            unit: "MB",
            budget: 50.0,
            rounds: 3,
            once: Box::new(move || {
                let huge = validate(|file| file.set_len(100_000_000).unwrap());
                let each = hostile_documents
                    .iter()
                    .map(|text| validate(|file| fill(file, text)));
                each.fold(huge, f64::max)
            }),
        },
        Measurement {
            name: "facts",
            about: "parsing the facts of 1000 managers",
            unit: reference::UNIT,
            budget: 100.0,
            rounds: 5,
            once: Box::new(|| {
                timed(|| {
                    for _ in 0..HOSTS {
                        read(MANAGER, "10.77.1.1");
                    }
                })
            }),
        },
        Measurement {
            name: "plan",
            about: "the whole plan of an install on 1000 bare hosts",
            unit: reference::UNIT,
            budget: 50.0,
            rounds: 5,
            once: Box::new(move || timed(|| plan(&run, &facts))),
        },
        Measurement {
            name: "redact",
            about: "100 000 lines, with three secrets in five spellings",
            unit: reference::UNIT,
            budget: 3.0,
            rounds: 5,
            once: Box::new(move || {
                timed(|| {
                    for line in &lines {
                        std::hint::black_box(redactor.apply(line));
                    }
                })
            }),
        },
        Measurement {
            name: "memory",
            about: "peak memory of all benchmarks in this table",
            unit: "MB",
            budget: 400.0,
            rounds: 1,
            once: Box::new(|| memory("self", "VmHWM:").unwrap()),
        },
    ]
}

fn launch(program: &str, argument: &str) {
    let status = Command::new(program)
        .arg(argument)
        .stderr(Stdio::null())
        .stdout(Stdio::null())
        .status();
    assert!(status.unwrap().success());
}

/// Runs `launchpad validate` on a document, and returns its peak resident memory in MB.
fn validate(fill: impl FnOnce(&mut std::fs::File)) -> f64 {
    let mut document = tempfile::NamedTempFile::new().unwrap();
    fill(document.as_file_mut());
    let mut child = Command::new(BINARY)
        .args(["validate", "-c"])
        .arg(document.path())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let (_, peak) = wait_with_peak_memory(&mut child);
    peak
}

fn fill(file: &mut std::fs::File, document: &str) {
    std::io::Write::write_all(file, document.as_bytes()).unwrap();
}

fn address(index: usize) -> String {
    format!("10.77.{}.{}", 10 + index / 200, 1 + index % 200)
}

/// Returns a configuration with three managers and many workers.
fn document() -> String {
    let hosts: String = (0..HOSTS)
        .map(|index| {
            let role = if index < 3 { "manager" } else { "worker" };
            let address = address(index);
            format!("  - role: {role}\n    ssh: {{address: {address}, user: ops}}\n")
        })
        .collect();
    format!(
        "apiVersion: launchpad.mirantis.com/mke/v1.6\nkind: mke\nspec:\n  hosts:\n{hosts}\
         \x20 mcr: {{channel: stable-20.10}}\n  mke:\n    version: 3.8.8\n    \
         adminPassword: orcaorcaorca\n"
    )
}

/// Returns the same hosts as [`document`], in the 2020 configuration format.
fn old_document() -> String {
    let hosts: String = (0..HOSTS)
        .map(|index| {
            let role = if index < 3 { "manager" } else { "worker" };
            let address = address(index);
            format!("  - address: {address} # one of many\n    user: ops\n    role: {role}\n")
        })
        .collect();
    format!(
        "apiVersion: launchpad.mirantis.com/v1beta1\nkind: UCP\nspec:\n  hosts:\n{hosts}\
         \x20 engine: {{version: '20.10.13'}}\n  ucp:\n    version: 3.8.8\n"
    )
}

/// The most unknown keys that a document can contain and still be parsed completely. Each key
/// counts as two values towards the document's value limit.
const MAX_KEYS: usize = 29_000;

/// Returns pathological documents that are designed to exhaust time or memory.
fn hostile() -> Vec<String> {
    let mut aliases = "a0: &a0 [x, x, x, x, x, x, x, x, x]\n".to_owned();
    for level in 1..20 {
        let before = level - 1;
        let list = vec![format!("*a{before}"); 9].join(", ");
        aliases += &format!("a{level}: &a{level} [{list}]\n");
    }
    let deep = format!("a: {}", "[".repeat(100_000));
    let room = MAX_DOCUMENT_SIZE - 10;
    let long = format!("a: {}", "x".repeat(room));
    let keys = |count: usize| -> String { (0..count).map(|key| format!("k{key}: 1\n")).collect() };
    let twice = format!(
        "apiVersion: launchpad.mirantis.com/mke/v1.5\n{0}{0}",
        keys(MAX_KEYS / 2)
    );
    let empty = "[],".repeat(room / 3);
    vec![
        aliases,
        deep,
        long,
        keys(MAX_KEYS),
        twice,
        format!("[{empty}]"),
    ]
}

fn source(document: &str) -> Source {
    Source {
        name: "launchpad.yaml".to_owned(),
        text: document.as_bytes().to_vec(),
    }
}

fn migrated(document: &str) -> String {
    match config::migrated(source(document), &config::EmptyWorld) {
        Ok(migrated) => migrated.text,
        Err(problems) => panic!("{problems}"),
    }
}

fn refused(document: &str) -> String {
    match config::load(source(document), &config::EmptyWorld) {
        Ok(_) => panic!("loaded: {document}"),
        Err(problems) => problems.to_string(),
    }
}

fn load(document: &str) -> Config {
    match config::load(source(document), &config::EmptyWorld) {
        Ok(loaded) => loaded.config,
        Err(problems) => panic!("{problems}"),
    }
}

fn new_run(config: Config) -> Arc<Run> {
    let clock = Clock(Arc::new(|| 0.0));
    Arc::new(Run::new(
        config,
        "run".to_owned(),
        RunInputs::default(),
        clock,
    ))
}

fn read(text: &str, address: &str) -> Facts {
    let question = ParseContext {
        mark: "launchpad-recorded",
        private_interface: None,
        address,
        variables: &[],
        now: 0.0,
        clock_margin: 0.0,
    };
    parse(text, &question).unwrap()
}

fn bare_facts() -> BTreeMap<HostId, Facts> {
    (0..HOSTS)
        .map(|index| (HostId(index), read(BARE, &address(index))))
        .collect()
}

struct PanickingConnector;

#[async_trait]
impl rig::Connector for PanickingConnector {
    async fn connect(
        &self,
        _: &rig::Endpoint,
    ) -> Result<Arc<dyn rig::Connection>, rig::ConnectError> {
        panic!("a plan connects to nobody")
    }
}

fn plan(run: &Arc<Run>, facts: &BTreeMap<HostId, Facts>) {
    let connecting = Connecting::new(Arc::new(PanickingConnector), Emitter::new(Vec::new()));
    let manager = product::commands::apply::apply(config::Stack::Mke, connecting, None);
    let hosts = Hosts::new(Arc::clone(run), facts.clone());
    let roster = Roster::new(run.names().iter().cloned());
    let folded = fold(&manager.course(&hosts), &roster, &hosts);
    assert!(folded.plan.steps.len() > 3 * HOSTS);
}

pub(crate) fn benchmark() -> ExitCode {
    let mut measurements = measurements();
    let mut samples: Vec<Vec<f64>> = measurements.iter().map(|_| Vec::new()).collect();
    let rounds = measurements.iter().map(|one| one.rounds).max().unwrap_or(0);
    for round in 0..rounds {
        let reference = reference::seconds();
        for (one, samples) in measurements.iter_mut().zip(&mut samples) {
            if round < one.rounds {
                let scale = if one.unit == reference::UNIT {
                    reference
                } else {
                    1.0
                };
                samples.push((one.once)() / scale);
            }
        }
    }
    let figures: Vec<Figure> = measurements
        .iter()
        .zip(samples)
        .map(|(one, samples)| Figure {
            name: one.name,
            value: median(samples),
            unit: one.unit,
            budget: one.budget,
            about: one.about,
        })
        .collect();
    report("Without hosts", &figures)
}
