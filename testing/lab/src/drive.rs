//! The subcommands of the `lab` binary.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, Result, bail};
use clap::{Parser, Subcommand};
use tokio::signal::unix::{SignalKind, signal};

use crate::bench;
use crate::cache::remove;
use crate::case::{self, Outcome};
use crate::client;
use crate::command::Cmd;
use crate::demo;
use crate::lab::{self, Flavour, Lab, Name, PREFIX, machine};
use crate::machine::engine;
use crate::paths::Paths;
use crate::progress::Progress;
use crate::recipe::{self, Systems};
use crate::recordings::{self, RefreshMode, Selection};

/// The lab of real hosts: systemd, sshd, a package manager, a real container engine, in containers of this machine.
#[derive(Debug, Parser)]
#[command(name = "lab")]
pub(crate) struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Start hosts and leave them running
    Up {
        /// Names: m1 to m9 are managers, w1 to w99 workers
        #[arg(long, value_delimiter = ',', default_value = "m1,m2,m3,w1,w2")]
        hosts: Vec<Name>,
        /// What the hosts start from
        #[arg(long, value_enum, default_value = "bare")]
        image: Flavour,
    },
    /// Remove all hosts and services
    Down,
    /// Run test cases on fresh hosts and remove everything afterwards
    Run {
        /// Test cases; all but the hard ones if none is named, and `hard` for all of those
        cases: Vec<String>,
        /// Keep the hosts when the last test case is over
        #[arg(long)]
        keep: bool,
        /// The binary to test instead of the one cargo has built
        #[arg(long)]
        launchpad: Option<PathBuf>,
    },
    /// Run test cases on hosts with their own kernels, apart from the other hosts of the lab
    Machines {
        /// Test cases, without `machines/`; all if none is named
        cases: Vec<String>,
        /// Plant the faults of these test cases, and make sure that they see them
        #[arg(long)]
        faults: bool,
        /// The binary to test instead of the one cargo has built
        #[arg(long)]
        launchpad: Option<PathBuf>,
        /// The driver has repeated the command in new namespaces
        #[arg(long, hide = true)]
        enclosed: bool,
    },
    /// Install a swarm on three Debian hosts, and patch them while clients use a service and a database
    Demo {
        /// Keep the hosts afterwards
        #[arg(long)]
        keep: bool,
    },
    /// Time the commands on hosts with workloads, beside plain shell lines, Ansible and the Go Launchpad
    Bench(bench::Options),
    /// Plant faults and make sure that the test cases see them
    Faults {
        /// Faults; all if none is named
        faults: Vec<String>,
        /// The binary to test instead of the one cargo has built
        #[arg(long)]
        launchpad: Option<PathBuf>,
    },
    /// Run the commands of testing/conformance on fresh hosts and compare the answers with the recorded ones
    Conformance {
        /// Path prefixes of recordings, as in `bare/03 manager` [default: all]
        recordings: Vec<String>,
        /// Replace the recorded answers that differ
        #[arg(long)]
        refresh: bool,
        /// Also rewrite the recorded answers that match
        #[arg(long, requires = "refresh")]
        all: bool,
        /// The binary that makes the cluster instead of the one cargo has built
        #[arg(long)]
        launchpad: Option<PathBuf>,
    },
    /// Run third-party clients against the simulated fleet
    Clients {
        /// Clients (stock, ansible); all if none is named
        clients: Vec<String>,
        /// The binary to test instead of the one cargo has built
        #[arg(long)]
        launchpad: Option<PathBuf>,
    },
    /// List test cases and faults
    List,
    /// Show what runs
    Status,
    /// Print a launchpad.yaml for the running hosts
    Config,
    /// Only build the images that the test cases of CI need
    Images,
}

/// Runs one command.
pub(crate) async fn run(arguments: Arguments, progress: Progress) -> Result<ExitCode> {
    if let Command::List = arguments.command {
        print!("{}", case::list());
        return Ok(ExitCode::SUCCESS);
    }
    let paths = Paths::find()?;
    if let Command::Clients { clients, launchpad } = arguments.command {
        let launchpad = launchpad.unwrap_or_else(|| paths.launchpad());
        return client::run(progress, &clients, &launchpad).await;
    }
    if let Command::Machines {
        cases,
        faults,
        launchpad,
        enclosed,
    } = arguments.command
    {
        let cases = case::select_on_machines(&cases)?;
        // The first call builds them, while the mirror is within reach.
        let images = recipe::ensure_machines(&paths, progress).await?;
        if !enclosed {
            machine::enclosed_driver()?.arg("--enclosed").show().await?;
            return Ok(ExitCode::SUCCESS);
        }
        let lab = Lab::start(progress, &paths, images, &machine::prepare().await?).await?;
        let launchpad = launchpad.unwrap_or_else(|| paths.launchpad());
        let outcomes = if faults {
            case::run_faults(lab, &case::faults_on_machines(&cases), &launchpad).await?
        } else {
            case::run_all(lab, &cases, &launchpad).await?
        };
        return Ok(report(progress, &outcomes));
    }
    let _lock = lock()?;
    match arguments.command {
        Command::Up { hosts, image } => {
            let work = up(&paths, progress, &hosts, image);
            until_signal(&paths, progress, work, After::RemoveIfFailed).await?;
            progress.say(format!(
                "ssh -i {dir}/id_ed25519 lab@10.77.1.1; `lab config` prints a launchpad.yaml",
                dir = standing(&paths).display()
            ));
            Ok(ExitCode::SUCCESS)
        }
        Command::Down => {
            tear_down(&paths, progress).await?;
            remove(&standing(&paths))?;
            progress.say("nothing of the lab runs; its images stay for the next time");
            Ok(ExitCode::SUCCESS)
        }
        Command::Run {
            cases,
            keep,
            launchpad,
        } => {
            let cases = case::select(&cases)?;
            let systems = case::systems(&cases);
            let launchpad = launchpad.unwrap_or_else(|| paths.launchpad());
            let work = async {
                let (lab, _dir) = fresh(&paths, &systems, progress, keep).await?;
                case::run_all(lab, &cases, &launchpad).await
            };
            let after = if keep { After::Keep } else { After::Remove };
            let outcomes = until_signal(&paths, progress, work, after).await?;
            Ok(report(progress, &outcomes))
        }
        Command::Demo { keep } => {
            let systems = Flavour::systems([demo::FLAVOUR]);
            let work = async {
                progress.say("preparing three Debian hosts; the first run builds their image");
                let (mut lab, dir) = fresh(&paths, &systems, progress, keep).await?;
                demo::prepare(&mut lab).await?;
                Ok((lab, dir))
            };
            let (lab, _dir) = until_signal(&paths, progress, work, After::RemoveIfFailed).await?;
            let after = if keep { After::Keep } else { After::Remove };
            let outcome = until_signal(&paths, progress, demo::run(&lab), after).await;
            let status = outcome.map(|outcome| demo::report(&outcome));
            if keep {
                demo::say_how_to_continue(&paths, lab.dir());
            }
            status
        }
        Command::Bench(options) => {
            let launchpad = options.launchpad.clone();
            let launchpad = launchpad.unwrap_or_else(|| paths.launchpad());
            let work = async {
                let (lab, _dir) = fresh(&paths, &options.systems(), progress, false).await?;
                bench::run(lab, &options, &launchpad).await
            };
            until_signal(&paths, progress, work, After::Remove).await?;
            Ok(ExitCode::SUCCESS)
        }
        Command::Faults { faults, launchpad } => {
            let faults = case::select_faults(&faults)?;
            let cases: Vec<String> = faults.iter().map(|fault| fault.case.to_owned()).collect();
            let systems = case::systems(&case::select(&cases)?);
            let launchpad = launchpad.unwrap_or_else(|| paths.launchpad());
            let work = async {
                let (lab, _dir) = fresh(&paths, &systems, progress, false).await?;
                case::run_faults(lab, &faults, &launchpad).await
            };
            let outcomes = until_signal(&paths, progress, work, After::Remove).await?;
            Ok(report(progress, &outcomes))
        }
        Command::Conformance {
            recordings,
            refresh,
            all,
            launchpad,
        } => {
            let writes = RefreshMode::from_flags(refresh, all);
            let systems = Flavour::systems([Flavour::Rocky, Flavour::Sles]);
            let selection = Selection::read(&paths.root, &recordings)?;
            let launchpad = launchpad.unwrap_or_else(|| paths.launchpad());
            let work = async {
                let (lab, _dir) = fresh(&paths, &systems, progress, false).await?;
                recordings::run(lab, &selection, writes, &launchpad).await
            };
            let report = until_signal(&paths, progress, work, After::Remove).await?;
            report.say(progress);
            Ok(report.exit_code())
        }
        Command::Status => status().await,
        Command::Config => {
            let dir = standing(&paths);
            let images = images(&paths, &Systems::default(), Progress::new()).await?;
            let lab = Lab::attach(progress, &paths, images, &dir).await?;
            let Some(host) = lab.hosts.first() else {
                bail!("no hosts run: start some with `lab up`");
            };
            // MCR does not support Debian.
            let system = host.sh(". /etc/os-release && echo $ID").await?;
            let config = if system.text() == "debian" {
                lab.swarm_config()
            } else {
                lab.config()
            };
            print!("{}", config.to_yaml());
            Ok(ExitCode::SUCCESS)
        }
        Command::Images => {
            images(&paths, &case::systems(&case::select(&[])?), progress).await?;
            progress.say("the images are ready");
            Ok(ExitCode::SUCCESS)
        }
        Command::Clients { .. } | Command::Machines { .. } | Command::List => Ok(ExitCode::SUCCESS),
    }
}

/// Returns the directory of a lab that outlives this process (`up` and `run --keep`).
fn standing(paths: &Paths) -> PathBuf {
    paths.lab.join("up")
}

/// Takes a machine-wide lock, because the lab uses fixed container names and addresses.
fn lock() -> Result<File> {
    let path = std::env::temp_dir().join(format!("{PREFIX}.lock"));
    let file = File::options()
        .create(true)
        .append(true)
        .open(&path)
        .with_context(|| format!("cannot open `{}`", path.display()))?;
    if file.try_lock().is_err() {
        bail!(
            "another driver is at work on this machine (it holds `{}`)",
            path.display()
        );
    }
    Ok(file)
}

async fn images(paths: &Paths, systems: &Systems, progress: Progress) -> Result<recipe::Images> {
    engine::ensure(paths, progress).await?;
    recipe::ensure(paths, systems, progress).await
}

async fn up(paths: &Paths, progress: Progress, hosts: &[Name], image: Flavour) -> Result<()> {
    let images = images(paths, &Flavour::systems([image]), progress).await?;
    let dir = standing(paths);
    remove(&dir)?;
    private_directory(&dir)?;
    let mut lab = Lab::start(progress, paths, images, &dir).await?;
    let added = lab.add_hosts(hosts, image).await;
    if added.is_err() {
        let logs = lab::logs::collect(&lab, "up").await?;
        progress.say(format!("the logs of the hosts are in `{}`", logs.display()));
    }
    added
}

/// Starts a lab for test cases, with its keys in a directory that is removed with it.
async fn fresh(
    paths: &Paths,
    systems: &Systems,
    progress: Progress,
    keep: bool,
) -> Result<(Lab, Option<tempfile::TempDir>)> {
    let images = images(paths, systems, progress).await?;
    if keep {
        let dir = standing(paths);
        remove(&dir)?;
        private_directory(&dir)?;
        return Ok((Lab::start(progress, paths, images, &dir).await?, None));
    }
    let dir = tempfile::Builder::new()
        .prefix("launchpad-lab-")
        .tempdir()
        .context("cannot create a directory for the run")?;
    let lab = Lab::start(progress, paths, images, dir.path()).await?;
    Ok((lab, Some(dir)))
}

fn private_directory(dir: &Path) -> Result<()> {
    use std::os::unix::fs::DirBuilderExt;
    std::fs::DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(dir)
        .with_context(|| format!("cannot create `{}`", dir.display()))
}

/// Whether to remove the lab after a subcommand.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum After {
    Remove,
    RemoveIfFailed,
    Keep,
}

/// Runs `work` until it finishes or a signal arrives, and then cleans up according to `after`.
async fn until_signal<T>(
    paths: &Paths,
    progress: Progress,
    work: impl Future<Output = Result<T>>,
    after: After,
) -> Result<T> {
    let mut interrupt = signal(SignalKind::interrupt()).context("cannot handle signals")?;
    let mut terminate = signal(SignalKind::terminate()).context("cannot handle signals")?;
    let mut hang_up = signal(SignalKind::hangup()).context("cannot handle signals")?;
    let ended = tokio::select! {
        ended = work => ended,
        _ = interrupt.recv() => Err(anyhow::anyhow!("interrupted")),
        _ = terminate.recv() => Err(anyhow::anyhow!("terminated")),
        _ = hang_up.recv() => Err(anyhow::anyhow!("the terminal is gone")),
    };
    if after == After::Remove || ended.is_err() && after == After::RemoveIfFailed {
        tear_down(paths, progress).await?;
    }
    ended
}

/// Removes the lab. An engine that kills many containers at once may keep a stale count of their network's
/// endpoints, which a restart corrects.
async fn tear_down(paths: &Paths, progress: Progress) -> Result<()> {
    match lab::down().await {
        Err(error) if format!("{error:#}").contains("active endpoints") => {
            engine::restart_idle(paths, progress).await?;
            lab::down().await
        }
        ended => ended,
    }
}

async fn status() -> Result<ExitCode> {
    let table = Cmd::new("docker")
        .args([
            "ps",
            "-a",
            "--filter",
            &format!("label={PREFIX}"),
            "--format",
        ])
        .arg("table {{.Names}}\t{{.Status}}\t{{.Image}}")
        .run()
        .await?;
    print!("{}", table.stdout);
    Ok(ExitCode::SUCCESS)
}

fn report(progress: Progress, outcomes: &[Outcome]) -> ExitCode {
    for outcome in outcomes {
        progress.say(outcome.to_string());
    }
    let red = outcomes
        .iter()
        .filter(|outcome| !outcome.is_green())
        .count();
    progress.say(format!(
        "{} of {} as expected",
        outcomes.len() - red,
        outcomes.len()
    ));
    if red == 0 {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}
