//! The harness: every test that runs launchpad does so through this module.
//!
//! | module | contents |
//! |---|---|
//! | `ran`, `transcript` | a command in a temporary home directory, and its output |
//! | `trace` | a command without a home directory, and its events |
//! | `site` | the fixture: hosts, their configuration, and the workloads of a cluster in use |
//! | `shared` | installs that run once for many tests |
//! | `wording` | the search for MKE in the output of every run with `kind: swarm` |
//! | `binary` | the binary as a process |

pub(crate) mod binary;
pub(crate) mod ran;
pub(crate) mod shared;
pub(crate) mod site;
pub(crate) mod trace;
mod transcript;
pub(crate) mod wording;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use cli::World;
use cli::simulate::{self, Setting};
use cli::world::{Capture, RunPolicy, Stream};
use fleet::Fleet;
use rehearsal::judge::Judge;

/// Returns the world of a rehearsal on `fleet`, without variables, input or a home directory.
/// `seed` selects the id of the run.
pub(crate) fn world(fleet: &Fleet, seed: u64, stdout: &Capture, stderr: &Capture) -> World {
    let setting = Setting {
        environment: BTreeMap::new(),
        home: None,
        current_dir: "/".into(),
        config: None,
        stdout: Stream::in_memory(stdout.clone()),
        stderr: Stream::in_memory(stderr.clone()),
        seed,
        signals: None,
    };
    simulate::world(fleet, setting)
}

/// Gives a world a home and a working directory, and turns rehearsal mode off.
pub(crate) fn move_in(world: &mut World, home: &Path, current_dir: impl Into<PathBuf>) {
    world.home = Some(home.to_owned());
    world.current_dir = current_dir.into();
    world.policy = RunPolicy::REAL;
}

/// Runs launchpad with these arguments, and returns its exit status. Fails with one line for each
/// invariant that the run has broken.
pub(crate) async fn run_judged(fleet: &Fleet, world: World, words: &[&str]) -> Result<u8, String> {
    run_with_judge(Judge::new(fleet), None, world, words).await
}

/// Like [`run_judged`], with a judge that may have seen earlier runs. Violations that match `limit` are expected.
async fn run_with_judge(
    judge: Judge,
    limit: Option<&regex::Regex>,
    mut world: World,
    words: &[&str],
) -> Result<u8, String> {
    let observer = judge.clone();
    world.observer = Some(Box::new(move |run| observer.observe(run)));
    let status = run_unjudged(world, words).await;
    let mut violations = judge.verdict().await;
    violations.retain(|one| limit.is_none_or(|limit| !limit.is_match(&one.what)));
    let line = |violation| format!("broken invariant: {violation}\n");
    match violations.is_empty() {
        true => Ok(status),
        false => Err(violations.iter().map(line).collect()),
    }
}

/// Like [`run_judged`], for tests that kill the run, need no hosts, or ask the judge themselves.
pub(crate) async fn run_unjudged(world: World, words: &[&str]) -> u8 {
    let line = ["launchpad"].iter().chain(words);
    cli::run(world, line.map(Into::into).collect()).await
}
