//! `./dev lab bench`: times launchpad's commands on real hosts with workloads, beside other tools that do the same work.
//! There are no thresholds, because machines differ.
//!
//! | module | holds |
//! |---|---|
//! | `work` | the table of what is timed, and how each tool does it |
//! | `scene` | what the hosts need before a sample |
//! | `tool` | runs a tool |
//! | `ansible`, `confined` | the setup of Ansible, and of both launchpads |
//! | `profile` | how long each guard of a rollout has waited |

mod ansible;
mod confined;
mod profile;
mod scene;
mod tool;
mod work;

use std::collections::BTreeMap;
use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures_util::future::try_join_all;

use self::scene::Cluster;
use self::tool::{Sample, Tool, Tools};
use self::work::{INSTALL, LIFE, ROUTINE, Work};
use crate::case::TestContext;
use crate::lab::{Flavour, Lab, logs};
use crate::recipe::Systems;

#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// What to time, such as `small-update` [default: all]
    #[arg(value_parser = clap::builder::PossibleValuesParser::new(work::all().map(|work| work.name)))]
    works: Vec<String>,
    /// The kinds of cluster
    #[arg(long, value_enum, value_delimiter = ',', default_value = "swarm,mke")]
    kind: Vec<Kind>,
    /// The sizes of the clusters, each of which has three managers
    #[arg(long, value_delimiter = ',', default_value = "4,12", value_parser = clap::value_parser!(u8).range(4..100))]
    hosts: Vec<u8>,
    /// The number of samples of each tool
    #[arg(long, default_value_t = 3)]
    rounds: usize,
    /// The tools to time; `go` needs `--go-launchpad`
    #[arg(
        long,
        value_enum,
        value_delimiter = ',',
        default_value = "launchpad,plain,ansible"
    )]
    tools: Vec<Tool>,
    /// The binary to time instead of the one cargo has built
    #[arg(long)]
    pub(crate) launchpad: Option<PathBuf>,
    /// The binary of the Go Launchpad
    #[arg(long)]
    go_launchpad: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Kind {
    Swarm,
    Mke,
}

impl Kind {
    fn flavour(self) -> Flavour {
        match self {
            Self::Swarm => Flavour::Debian12,
            Self::Mke => Flavour::Bare,
        }
    }
}

impl Options {
    pub(crate) fn systems(&self) -> Systems {
        let mut systems = Flavour::systems(self.kind.iter().map(|kind| kind.flavour()));
        systems.has_stand_ins = true;
        systems
    }

    fn selects(&self, work: &Work) -> bool {
        self.works.is_empty() || self.works.iter().any(|name| name == work.name)
    }
}

/// Measures each selected cluster, and prints its table.
pub(crate) async fn run(lab: Lab, options: &Options, launchpad: &Path) -> Result<()> {
    ensure!(
        options.go_launchpad.is_some() || !options.tools.contains(&Tool::Go),
        "name the binary of the Go Launchpad with `--go-launchpad`"
    );
    let tools = Tools::set_up(&lab, launchpad, options).await?;
    let mut test = TestContext::new(lab);
    for &kind in &options.kind {
        for &size in &options.hosts {
            let mut bench = Bench {
                test: &mut test,
                tools: &tools,
                options,
                kind,
                size,
                times: BTreeMap::new(),
            };
            let measured = bench.measure().await;
            // The samples before a failure took long, and still count.
            println!("\n{kind:?}, {size} hosts\n\n{}", bench.table());
            if measured.is_err() {
                let dir = logs::collect(&test.lab, "bench").await?;
                test.say(format!("the logs of all hosts are in `{}`", dir.display()));
            }
            measured?;
        }
    }
    Ok(())
}

/// The measurements of one kind and size of cluster.
struct Bench<'a> {
    test: &'a mut TestContext,
    tools: &'a Tools,
    options: &'a Options,
    kind: Kind,
    size: u8,
    times: BTreeMap<(&'static str, Tool), Vec<Duration>>,
}

impl Bench<'_> {
    /// The tools alternate, so that a drift in the speed of the machine affects all of them.
    async fn measure(&mut self) -> Result<()> {
        let options = self.options;
        let mut shared = None;
        for work in ROUTINE.iter().filter(|work| options.selects(work)) {
            for tool in self.turns(|tool| work.command(tool, self.kind).is_some()) {
                let cluster = match &mut shared {
                    Some(cluster) => cluster,
                    None => shared.insert(self.install(Tool::Launchpad).await?.0),
                };
                self.time(work, tool, cluster).await?;
            }
        }
        let kind = self.kind;
        let is_timed =
            |work: &Work, tool| options.selects(work) && work.command(tool, kind).is_some();
        for tool in self.turns(|tool| {
            [&INSTALL]
                .into_iter()
                .chain(LIFE)
                .any(|work| is_timed(work, tool))
        }) {
            let (mut cluster, install) = self.install(tool).await?;
            self.note(&INSTALL, tool, &install)?;
            for work in LIFE.iter().filter(|work| is_timed(work, tool)) {
                self.time(work, tool, &mut cluster).await?;
            }
        }
        Ok(())
    }

    /// Returns the selected tools that take part, once for each round.
    fn turns(&self, takes_part: impl Fn(Tool) -> bool) -> Vec<Tool> {
        let mut tools = self.options.tools.clone();
        tools.retain(|tool| takes_part(*tool));
        tools.repeat(self.options.rounds)
    }

    async fn install(&mut self, tool: Tool) -> Result<(Cluster, Sample)> {
        let mut cluster = Cluster::start(self.test, self.kind, self.size).await?;
        let sample = self.sample(&INSTALL, tool, &mut cluster).await?;
        cluster.deploy(&self.test.lab).await?;
        Ok((cluster, sample))
    }

    async fn time(&mut self, work: &Work, tool: Tool, cluster: &mut Cluster) -> Result<()> {
        let sample = self.sample(work, tool, cluster).await?;
        self.note(work, tool, &sample)
    }

    async fn sample(&mut self, work: &Work, tool: Tool, cluster: &mut Cluster) -> Result<Sample> {
        let sample = async {
            if work.scene.needs_backup() && cluster.backup.is_none() {
                Box::pin(self.sample(&work::BACKUP, tool, cluster)).await?;
            }
            cluster.prepare(self.test, work.scene).await?;
            let sample = self.tools.run(self.test, tool, work, cluster).await?;
            if work.name == work::BACKUP.name {
                let path = sample.output.lines().find(|line| line.starts_with('/'));
                cluster.backup = Some(path.unwrap_or_default().to_owned());
            }
            let proof = cluster.fill_in(work.proof);
            try_join_all(self.test.lab.hosts.iter().map(|host| host.sh(&proof)))
                .await
                .context("the work was not done")?;
            anyhow::Ok(sample)
        };
        let sample = sample.await;
        sample.with_context(|| format!("`{}` with {tool}", work.name))
    }

    fn note(&mut self, work: &Work, tool: Tool, sample: &Sample) -> Result<()> {
        let lab = &self.test.lab;
        let (name, took) = (work.name, sample.took);
        lab.progress.say(format!("{name}, {tool}: {took:.2?}"));
        self.times.entry((name, tool)).or_default().push(took);
        if let Some(events) = &sample.events {
            lab.progress.detail(profile::of(events)?);
            let file = format!("bench/{:?}-{}-{name}.jsonl", self.kind, self.size);
            crate::paths::write(&lab.paths.logs().join(file.to_lowercase()), events)?;
        }
        Ok(())
    }

    /// Returns the medians and their ranges as a table for `contributing/benchmarks.md`.
    fn table(&self) -> String {
        let tools = &self.options.tools;
        let titles: String = tools.iter().map(|tool| format!(" {tool} |")).collect();
        let mut table = format!("| work |{titles}\n|---|{}\n", "---|".repeat(tools.len()));
        for work in work::all() {
            let samples = |tool: &Tool| self.times.get(&(work.name, *tool));
            if tools.iter().any(|tool| samples(tool).is_some()) {
                let cell = |tool| samples(tool).map_or(String::new(), |times| summary(times));
                let cells: Vec<String> = tools.iter().map(cell).collect();
                let _ = writeln!(table, "| `{}` | {} |", work.name, cells.join(" | "));
            }
        }
        table
    }
}

fn summary(times: &[Duration]) -> String {
    let mut seconds: Vec<f64> = times.iter().map(Duration::as_secs_f64).collect();
    seconds.sort_by(f64::total_cmp);
    let median = seconds[seconds.len() / 2];
    let digits = if median < 2.0 { 2 } else { 1 };
    match seconds[..] {
        [least, .., most] => format!("{median:.digits$} s ({least:.digits$} to {most:.digits$})"),
        _ => format!("{median:.digits$} s"),
    }
}
