//! Tests the simulated fleet by running unmodified third-party tools against `launchpad fleet up`.
//!
//! | module | holds |
//! |---|---|
//! | `sim` | a running fleet, and access to its hosts |
//! | `stock` | the OpenSSH clients, rsync and curl |
//! | `ansible` | Ansible without Python on the hosts |

mod ansible;
mod sim;
mod stock;

use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, bail};

use crate::progress::{Progress, seconds};
use sim::Sim;

type Check = for<'a> fn(&'a Fixture) -> Pin<Box<dyn Future<Output = Result<()>> + 'a>>;

/// How long a check may take.
const DEADLINE: Duration = Duration::from_secs(120);

/// A client and its named checks.
struct Client {
    name: &'static str,
    checks: &'static [(&'static str, Check)],
}

const CLIENTS: &[Client] = &[
    Client {
        name: "stock",
        checks: stock::CHECKS,
    },
    Client {
        name: "ansible",
        checks: ansible::CHECKS,
    },
];

/// The fixture that the checks of one client share.
pub(crate) struct Fixture {
    sim: Sim,
    /// A temporary directory for local files.
    directory: PathBuf,
}

impl Fixture {
    fn path(&self, name: &str) -> PathBuf {
        self.directory.join(name)
    }
}

/// Runs the checks of the named clients, or of all if `names` is empty. Each client gets a fresh fleet.
pub(crate) async fn run(
    progress: Progress,
    names: &[String],
    launchpad: &Path,
) -> Result<ExitCode> {
    let launchpad = std::path::absolute(launchpad)?;
    if let Some(name) = names.iter().find(|name| {
        let client = |client: &Client| client.name == **name;
        !CLIENTS.iter().any(client)
    }) {
        bail!("there is no client `{name}`");
    }
    let mut failed = 0;
    let is_wanted =
        |client: &&Client| names.is_empty() || names.iter().any(|name| name == client.name);
    for client in CLIENTS.iter().filter(is_wanted) {
        let directory = tempfile::tempdir()?;
        let bench = Fixture {
            sim: Sim::start(&launchpad, &directory.path().join("sim")).await?,
            directory: directory.path().to_owned(),
        };
        for (what, check) in client.checks {
            let started = Instant::now();
            let ended = tokio::time::timeout(DEADLINE, check(&bench)).await;
            let ended = ended.unwrap_or_else(|_| Err(anyhow!("it does not end")));
            let took = seconds(started.elapsed());
            match ended {
                Ok(()) => progress.say(format!("{}: {what} ({took})", client.name)),
                Err(error) => {
                    failed += 1;
                    progress.say(format!("{}: {what} ({took}): FAILED", client.name));
                    progress.detail(format!("{error:#}"));
                }
            }
        }
        failed += usize::from(!bench.sim.stop(progress).await?);
    }
    progress.say(match failed {
        0 => "all client tests have passed".to_owned(),
        _ => format!("{failed} checks have failed"),
    });
    Ok(match failed {
        0 => ExitCode::SUCCESS,
        _ => ExitCode::FAILURE,
    })
}

/// Fails unless `is_so` is true, and includes the output `said` in the error.
fn ensure_true(is_so: bool, what: &str, said: impl std::fmt::Debug) -> Result<()> {
    if !is_so {
        bail!("{what}: {said:#?}");
    }
    Ok(())
}

/// Fails unless `came` equals `expected`.
fn ensure_same<T: PartialEq<U> + std::fmt::Debug, U: std::fmt::Debug>(
    what: &str,
    came: T,
    expected: U,
) -> Result<()> {
    if came != expected {
        bail!("{what}: expected {expected:?}, came {came:?}");
    }
    Ok(())
}
