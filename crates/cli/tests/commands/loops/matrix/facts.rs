//! Records the facts of each state for the tests in `crates/product/tests/states`.
//!
//! Ids and times differ whenever an install sends another command. A recording is therefore stale only if
//! discovery has other parts now, or if its facts lead to other findings. `UPDATE=1` replaces it then.

#[path = "../../../../../product/tests/states/contracts.rs"]
mod contracts;
#[path = "../../../../../product/tests/states/recording.rs"]
mod recording;

use std::collections::BTreeSet;
use std::io::Write as _;
use std::sync::Arc;
use std::time::Duration;

use configurer::storage::Query;
use product::facts::{Discovery, MsrProblem, Sudo};
use product::run::Job;
use product::run::connect::Connecting;
use product::status::{Status, survey};

use self::recording::{Answer, DIRECTORY, MARK, Recording, UNRECORDED};
use super::Scene;

/// The default of `status --timeout`.
const LIMIT: Duration = Duration::from_secs(15);

/// Fails if the stored recording is stale, or if a fresh one breaks a contract or loses a finding of `status`.
pub(super) async fn compare(scene: &Scene<'_>) -> Result<(), String> {
    let (name, (fresh, live)) = (&scene.damage.name, record(scene).await);
    let stored = Recording::load(name).ok();
    if stored.as_ref().map(essence) != Some(essence(&fresh)) {
        if std::env::var_os("UPDATE").is_none() {
            return Err(
                "its recording is stale: run `UPDATE=1 ./dev test --slow commands_agree`"
                    .to_owned(),
            );
        }
        let file = std::fs::File::create(Recording::path(name)).unwrap();
        let mut file = flate2::write::GzEncoder::new(file, flate2::Compression::best());
        file.write_all(&serde_json::to_vec(&fresh).unwrap())
            .unwrap();
        file.finish().unwrap();
    }
    let verdicts = fresh.verdicts(&|_, _| {});
    contracts::check(&verdicts)?;
    let [live, replayed] = [live, verdicts.status].map(|status| {
        let problems = status
            .problems
            .into_iter()
            .filter(|one| !UNRECORDED.contains(&one.id));
        Vec::from_iter(problems.map(|one| (one.id, one.hosts)))
    });
    match live == replayed {
        true => Ok(()),
        false => Err(format!(
            "`status` finds {live:?} on the hosts, but {replayed:?} in their recording"
        )),
    }
}

/// Returns the number of stored recordings.
pub(super) fn count() -> usize {
    std::fs::read_dir(DIRECTORY).unwrap().count()
}

/// Returns the headers of the parts, and the words of the findings. Their order depends on node ids.
fn essence(recording: &Recording) -> BTreeSet<String> {
    let lines = recording
        .hosts
        .iter()
        .flatten()
        .flat_map(|one| one.discovery.lines());
    let findings = recording.verdicts(&|_, _| {}).to_string();
    let words = findings.split(|c: char| !c.is_alphabetic() && c != '-');
    lines
        .filter(|line| line.starts_with(MARK))
        .chain(words)
        .map(str::to_owned)
        .collect()
}

async fn record(scene: &Scene<'_>) -> (Recording, Status) {
    let (fleet, backup) = (
        &scene.fleet,
        backups::list(&[scene.backups.path().to_owned()]).remove(0),
    );
    let mut recording = Recording {
        config: scene.document.clone(),
        now: (fleet.epoch() + fleet.elapsed())
            .as_secs()
            .try_into()
            .unwrap(),
        hosts: Vec::new(),
        backup: (backup.origin, backup.parts),
        unfinished_downtimes: Vec::new(),
    };
    let run = recording.run(Job::Plain);
    let connecting = Connecting::new(
        Arc::new(hosts::connector(fleet)),
        phase::Emitter::new(Vec::new()),
    );
    let survey = survey(Arc::clone(&run), connecting.clone(), Some(LIMIT)).await;
    recording.unfinished_downtimes = survey.unfinished_downtimes();
    let discovery = Discovery {
        mark: MARK,
        sudo: Sudo::Detect,
        controller_port: Some(443),
        replica_port: 443,
        data_root: configurer::paths::LINUX.data_root,
    };
    for id in run.ids() {
        let Some(facts) = survey.hosts.facts_of(id) else {
            recording.hosts.push(Err(run.unread(id).unwrap().clone()));
            continue;
        };
        let host = connecting
            .open(id, run.name(id), run.host_config(id))
            .await
            .unwrap();
        let output = host.run(discovery.brief_command(LIMIT / 3)).await.unwrap();
        let mut storage = None;
        if let Some(layout) = &facts.probed.layout {
            let query = Query {
                roots: layout.directories.keys().cloned().collect(),
                ..Query::default()
            };
            let command = facts.platform().unwrap().read_storage(&query).unwrap();
            storage = Some((
                query.roots,
                host.run(command).await.unwrap().stdout_text().into_owned(),
            ));
        }
        host.close().await;
        recording.hosts.push(Ok(Answer {
            discovery: output.stdout_text().into_owned(),
            etcd: facts.probed.etcd.clone(),
            msr_members: facts.probed.msr_members.clone(),
            msr_refusal: facts.msr_problem.as_ref().map(MsrProblem::to_string),
            rejected_settings: facts.probed.rejected_settings.clone(),
            storage,
        }));
    }
    let status = Status::of(&survey, recording.now.into());
    (recording, status)
}
