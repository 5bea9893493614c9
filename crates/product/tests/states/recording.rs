//! What the hosts have answered in one state of the matrix, and what the commands conclude from it.
//!
//! The matrix in `crates/cli` includes this file, to write the recordings and to test that they are current.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fmt, io};

use async_trait::async_trait;
use configurer::storage::{Layout, Query};
use phase::phases::{Blocks, Severity};
use phase::{Emitter, Failure, HostId, Manager, Roster};
use product::archive::stored_backup::{Details, Origin, Part, StoredBackup};
use product::backup::store::{BackupSource, VerifiedBackup};
use product::commands::{apply::apply, reset::reset, restore::restore, roll::roll};
use product::facts::{Facts, MsrProblem, ParseContext, parse::parse};
use product::run::connect::Connecting;
use product::run::standing::Unread;
use product::run::{
    ApplyJob, Clock, ClusterDomain, Hosts, Job, RestoreJob, RollJob, Run, RunInputs,
};
use product::status::{Level, Status, Survey};
use serde::{Deserialize, Serialize};

pub(crate) const DIRECTORY: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../product/tests/states/recorded"
);
pub(crate) const MARK: &str = "launchpad-recorded";

/// The ids of `status` that need a login to MKE or the list of tasks, which are not recorded.
pub(crate) const UNRECORDED: [&str; 4] = [
    "mke-login",
    "mke-node-ready",
    "workloads-unknown",
    "missing-replicas",
];

const BACKUP: &str = "backup.tar.gpg";

#[derive(Serialize, Deserialize)]
pub(crate) struct Recording {
    pub(crate) config: serde_json::Value,
    /// Unix seconds.
    pub(crate) now: u32,
    pub(crate) hosts: Vec<Result<Answer, (Unread, Failure)>>,
    /// A backup from before the damage.
    pub(crate) backup: (Origin, BTreeMap<Part, Details>),
    pub(crate) unfinished_downtimes: Vec<(String, Vec<String>)>,
}

/// The output of the discovery script, and the results of the probes that `status` adds.
#[derive(Serialize, Deserialize)]
pub(crate) struct Answer {
    pub(crate) discovery: String,
    pub(crate) msr_members: BTreeMap<String, bool>,
    pub(crate) msr_refusal: Option<String>,
    pub(crate) etcd: product::facts::etcd::Reading,
    pub(crate) rejected_settings: Option<(String, String)>,
    /// The data directories that were read with the service of the engine, and the output.
    pub(crate) storage: Option<(BTreeSet<String>, String)>,
}

/// Changes the facts of a host.
pub(crate) type Edit<'e> = &'e dyn Fn(HostId, &mut Facts);

/// What the commands say about a state.
pub(crate) struct Verdicts {
    pub(crate) status: Status,
    /// The findings of each command. Empty if a host was not read: runs then end before their checks.
    pub(crate) runs: BTreeMap<&'static str, Vec<(Level, Failure)>>,
}

impl Recording {
    pub(crate) fn path(state: &str) -> PathBuf {
        Path::new(DIRECTORY).join(state.replace(' ', "-") + ".json.gz")
    }

    pub(crate) fn load(state: &str) -> io::Result<Self> {
        let file = flate2::read::GzDecoder::new(std::fs::File::open(Self::path(state))?);
        Ok(serde_json::from_str(&io::read_to_string(file)?)?)
    }

    pub(crate) fn run(&self, job: Job) -> Arc<Run> {
        let source = config::Source {
            name: "launchpad.yaml".to_owned(),
            text: self.config.to_string().into_bytes(),
        };
        let (origin, parts) = self.backup.clone();
        let backup = StoredBackup {
            file: BACKUP.to_owned(),
            origin,
            parts,
            damage: None,
        };
        let inputs = RunInputs {
            job,
            stored_backups: [backup].into(),
            ..RunInputs::default()
        };
        let (config, now) = (config::load(source, &Empty).unwrap().config, self.now);
        Arc::new(Run::new(
            config,
            "run".to_owned(),
            inputs,
            Clock(Arc::new(move || now.into())),
        ))
    }

    pub(crate) fn hosts(&self, job: Job, edit: Edit<'_>) -> Hosts {
        self.with_facts(job, self.facts(edit))
    }

    fn with_facts(&self, job: Job, facts: BTreeMap<HostId, Facts>) -> Hosts {
        let run = self.run(job);
        for (id, answer) in run.ids().zip(&self.hosts) {
            if let Err((cause, failure)) = answer {
                run.set_unread(id, *cause, failure.clone());
            }
        }
        Hosts::new(run, facts)
    }

    fn facts(&self, edit: Edit<'_>) -> BTreeMap<HostId, Facts> {
        let read = |(index, answer): (usize, &Result<Answer, _>)| {
            let answer = answer.as_ref().ok()?;
            let context = ParseContext {
                mark: MARK,
                variables: &[],
                private_interface: None,
                address: self.config["spec"]["hosts"][index]["ssh"]["address"]
                    .as_str()
                    .unwrap(),
                now: self.now.into(),
                clock_margin: 0.0,
            };
            let mut facts = parse(&answer.discovery, &context).unwrap();
            // The hosts were recorded one after the other.
            facts.system.clock_skew_seconds = 0.0;
            facts.msr_problem = answer.msr_refusal.clone().map(MsrProblem::CannotServe);
            facts.probed.msr_members.clone_from(&answer.msr_members);
            facts
                .probed
                .rejected_settings
                .clone_from(&answer.rejected_settings);
            facts.probed.etcd.clone_from(&answer.etcd);
            facts.probed.layout = answer.storage.clone().map(|(roots, output)| {
                Layout::parse(
                    &output,
                    &Query {
                        roots,
                        ..Query::default()
                    },
                )
            });
            edit(HostId(index), &mut facts);
            Some((HostId(index), facts))
        };
        self.hosts.iter().enumerate().filter_map(read).collect()
    }

    pub(crate) fn verdicts(&self, edit: Edit<'_>) -> Verdicts {
        let hosts = self.hosts(Job::Plain, edit);
        let facts = BTreeMap::from_iter(hosts.facts().map(|(id, facts)| (id, facts.clone())));
        let survey = Survey::of_facts(hosts, self.unfinished_downtimes.clone());
        let mut status = Status::of(&survey, self.now.into());
        status.problems.retain(|one| !UNRECORDED.contains(&one.id));
        let reboot = RollJob {
            reboots: true,
            ..RollJob::default()
        };
        let of_mke = RestoreJob {
            mke: true,
            ..RestoreJob::default()
        };
        let commands = [
            (
                "apply",
                Job::Apply(ApplyJob::default()),
                apply(config::Stack::Mke, connecting(), None),
            ),
            (
                "roll",
                Job::Roll(reboot),
                roll(config::Stack::Mke, connecting()),
            ),
            (
                "restore",
                Job::Restore(of_mke),
                restore(
                    config::Stack::Mke,
                    connecting(),
                    self.verified_backup(),
                    None,
                    of_mke,
                ),
            ),
            ("reset", Job::Plain, reset(config::Stack::Mke, connecting())),
        ];
        let runs = commands
            .into_iter()
            .filter(|_| facts.len() == self.hosts.len());
        let runs = runs.map(|(name, job, manager)| {
            (
                name,
                findings(&manager, &self.with_facts(job, facts.clone())),
            )
        });
        Verdicts {
            status,
            runs: runs.collect(),
        }
    }

    fn verified_backup(&self) -> VerifiedBackup {
        let (origin, parts) = self.backup.clone();
        VerifiedBackup {
            file: BACKUP.to_owned(),
            version: Some(origin.version.clone()),
            origin: Some(origin),
            parts,
            unlisted_parts: Vec::new(),
            unproved: BTreeMap::new(),
            source: Arc::new(Nowhere),
        }
    }
}

/// Returns the findings of the checks and, unless one of them ends the run, those of the plan. An error
/// that blocks only some plans counts as an error.
fn findings(manager: &Manager<ClusterDomain>, hosts: &Hosts) -> Vec<(Level, Failure)> {
    let roster = Roster::new(hosts.run.names().iter().cloned());
    let (mut all, mut is_refused) = (Vec::new(), false);
    let checks = || {
        manager
            .checks
            .iter()
            .flat_map(|check| check.check(hosts))
            .collect()
    };
    for finding in (manager.veto)(hosts).map_or_else(checks, |veto| vec![veto]) {
        let is_error = finding.severity == Severity::Error;
        is_refused |= is_error && finding.blocks == Blocks::Run;
        let failure = Failure {
            host: finding.host.map(|id| hosts.run.name(id).to_owned()),
            hint: finding.hint,
            id: Some(finding.id.to_owned()),
            ..Failure::new(finding.message)
        };
        all.push((
            if is_error {
                Level::Error
            } else {
                Level::Warning
            },
            failure,
        ));
    }
    if !is_refused {
        let blocked = phase::fold::fold(&manager.course(hosts), &roster, hosts).blocked;
        all.extend(blocked.into_iter().map(|failure| (Level::Error, failure)));
    }
    all
}

/// Prints each finding once, with the commands that report it.
impl fmt::Display for Verdicts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let status = &self.status;
        let verdict = if status.healthy {
            "healthy"
        } else {
            "not healthy"
        };
        write!(
            f,
            "{verdict}; managers {}/{}",
            status.managers.healthy, status.managers.total
        )?;
        if let Some(nodes) = &status.nodes {
            write!(f, "; nodes {}/{}", nodes.ready, nodes.total)?;
        }
        let mut all: Vec<(String, Vec<&str>)> = Vec::new();
        let mut add = |command, level: Level, [id, host, message, hint]: [&str; 4]| {
            let text = without_ids(&format!(
                "{level:?} [{id}] ({host}) {message}\n  hint: {hint}"
            ));
            match all.iter_mut().find(|(one, _)| *one == text) {
                Some((_, commands)) => commands.push(command),
                None => all.push((text, vec![command])),
            }
        };
        for one in &status.problems {
            add(
                "status",
                one.level,
                [one.id, &one.hosts.join(", "), &one.message, &one.hint],
            );
        }
        for (command, findings) in &self.runs {
            for (level, one) in findings {
                let [id, host, hint] =
                    [&one.id, &one.host, &one.hint].map(|text| text.as_deref().unwrap_or_default());
                let message = one.causes.iter().fold(one.message.clone(), |text, cause| {
                    format!("{text}: {cause}")
                });
                add(command, *level, [id, host, &message, hint]);
            }
        }
        all.iter()
            .try_for_each(|(text, commands)| write!(f, "\n{}: {text}", commands.join(", ")))
    }
}

/// Masks the ids of nodes and swarms, which differ in each recording.
fn without_ids(text: &str) -> String {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric());
    words
        .filter(|word| word.len() == 25)
        .fold(text.to_owned(), |text, id| text.replace(id, "ID"))
}

struct Nowhere;

#[async_trait]
impl rig::Connector for Nowhere {
    async fn connect(
        &self,
        _: &rig::Endpoint,
    ) -> Result<Arc<dyn rig::Connection>, rig::ConnectError> {
        panic!("a plan opens no connection")
    }
}

/// An environment without variables or files.
pub(crate) struct Empty;

impl config::World for Empty {
    fn var(&self, _: &str) -> Option<String> {
        None
    }
    fn home(&self) -> Option<PathBuf> {
        None
    }
    fn current_dir(&self) -> PathBuf {
        PathBuf::from("/")
    }
    fn read(&self, _: &Path) -> io::Result<Vec<u8>> {
        Err(io::ErrorKind::NotFound.into())
    }
}

pub(crate) fn connecting() -> Connecting {
    Connecting::new(Arc::new(Nowhere), Emitter::new(Vec::new()))
}

impl BackupSource for Nowhere {
    fn read(&self, _: Part) -> io::Result<Box<dyn io::Read + Send>> {
        panic!("a plan reads no backup")
    }

    fn vendor_passphrase(&self) -> Option<secrecy::SecretString> {
        None
    }
}
