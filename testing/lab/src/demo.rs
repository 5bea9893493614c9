//! `./dev demo --real`: installs a swarm on three Debian hosts, and patches them while clients use a web service
//! and a database.

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result};

use crate::command::Cmd;
use crate::lab::database::{Database, Writer};
use crate::lab::traffic::{self, Traffic};
use crate::lab::{Flavour, Lab, Name, updates};
use crate::paths::{Paths, write};

pub(crate) const FLAVOUR: Flavour = Flavour::Debian12;

const HOSTS: [&str; 3] = ["m1", "m2", "m3"];

const CONFIG: &str = include_str!("../files/demo/launchpad.yaml");

/// Each replica serves the name of its node. The command returns when both run.
const DEPLOY: &str = r#"launchpad exec --target m1 --sudo -- docker service create --quiet --name web --replicas 2 \
    --publish mode=host,published=80,target=80 --env 'NODE={{.Node.Hostname}}' --init \
    busybox:1 sh -c 'echo $NODE >/tmp/index.html && exec httpd -f -h /tmp'"#;

/// The database has no constraint, so the swarm alone would start it on any node, with an empty volume.
const DEPLOY_DATABASE: &str = r"launchpad exec --target m1 --sudo -- docker service create --quiet --name db \
    --publish mode=host,published=5432,target=5432 --mount src=data,dst=/data \
    --stop-grace-period 2m lab/postgres:15";

const PORT: u16 = 80;

/// Timeout for each command.
const DEADLINE: Duration = Duration::from_secs(1200);

/// What the clients saw during the patch.
pub(crate) struct Outcome {
    traffic: Traffic,
    acknowledged_rows: usize,
    lost_rows: usize,
}

/// Starts the hosts, offers them updates, and writes their configuration.
pub(crate) async fn prepare(lab: &mut Lab) -> Result<()> {
    let names = HOSTS.iter().map(|name| name.parse());
    let names = names.collect::<Result<Vec<Name>>>()?;
    lab.add_hosts(&names, FLAVOUR).await?;
    updates::install_initial_packages(lab).await?;
    updates::offer(lab, "routine").await?;
    Database::Postgres.publish(lab).await?;
    write(&lab.dir().join("launchpad.yaml"), CONFIG)
}

/// Runs the commands of the demo.
pub(crate) async fn run(lab: &Lab) -> Result<Outcome> {
    comment("The hosts are containers with a minimal Debian 12, and have no Docker yet.");
    type_command(lab, "cat launchpad.yaml").await?;
    comment("Install Debian's docker.io, and form a swarm.");
    type_command(lab, "launchpad apply").await?;
    comment("Deploy a web service with two replicas.");
    type_command(lab, DEPLOY).await?;
    comment("Deploy PostgreSQL on a local volume, without a constraint. It takes 13 s to stop.");
    type_command(lab, DEPLOY_DATABASE).await?;
    let mut writer = Writer::new(Database::Postgres, &lab.hosts);
    writer.wait_ready().await?;
    comment("Patch all hosts, while one client sends requests and another one inserts rows.");
    println!("# The updates are stand-ins for a library and a kernel.");
    let addresses = traffic::addresses(&lab.hosts, &[PORT]);
    let patch = type_command(lab, "launchpad patch --yes");
    let (patched, traffic) = traffic::during(&addresses, writer.during(patch)).await;
    patched?;
    writer.wait_ready().await?;
    Ok(Outcome {
        traffic,
        acknowledged_rows: writer.acknowledged(),
        lost_rows: writer.count_lost(&lab.hosts, "db").await?,
    })
}

/// Prints what the clients saw. An unanswered request or a lost row fails the demo.
pub(crate) fn report(outcome: &Outcome) -> ExitCode {
    let traffic = &outcome.traffic;
    comment("The web client sent each request to all hosts, and took the first answer.");
    for (node, count) in &traffic.answers {
        println!("{count:>6} answered by {node}");
    }
    println!(
        "{:>6} of {} unanswered",
        traffic.unanswered,
        traffic.requests()
    );
    comment("The database client looked for each row whose commit was acknowledged.");
    println!("{:>6} rows acknowledged", outcome.acknowledged_rows);
    println!("{:>6} rows lost", outcome.lost_rows);
    if traffic.unanswered == 0 && outcome.lost_rows == 0 {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

/// Prints the commands with which to use and remove the hosts, whose files are in `dir`.
pub(crate) fn say_how_to_continue(paths: &Paths, dir: &Path) {
    comment("The hosts keep running until you run `./dev lab down`. To use them:");
    println!(
        "HOME='{dir}/home' '{}' status --config '{dir}/launchpad.yaml'",
        paths.launchpad().display(),
        dir = dir.display(),
    );
}

fn comment(text: &str) {
    println!("\n# {text}");
}

/// Prints a command line, and runs it in the lab's directory.
async fn type_command(lab: &Lab, line: &str) -> Result<()> {
    println!("$ {line}");
    let binary = lab.paths.launchpad();
    let inherited = std::env::var_os("PATH").unwrap_or_default();
    let directories = binary.parent().map(Path::to_owned).into_iter();
    let path = std::env::join_paths(directories.chain(std::env::split_paths(&inherited)))
        .context("cannot add the directory of launchpad to the PATH")?;
    // With `exec`, an interruption kills the command itself, and not only its shell.
    Cmd::new("sh")
        .args(["-c", &format!("exec {line}")])
        .inside(lab.dir())
        .env("PATH", path)
        // Host keys and logs stay out of the user's home directory.
        .env("HOME", lab.home())
        .within(DEADLINE)
        .show()
        .await
}
