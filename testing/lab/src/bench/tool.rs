//! Runs the tools that the benchmark compares.

use std::fmt::{self, Write};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use serde_json::json;

use super::ansible::Ansible;
use super::scene::Cluster;
use super::work::Work;
use super::{Kind, Options, confined};
use crate::case::TestContext;
use crate::command::Cmd;
use crate::lab::launchpad::Launchpad;
use crate::lab::{Config, Lab};
use crate::paths::write;
use crate::recipe::host::USER;

/// Timeout for one sample. Twelve hosts that reboot one after another need a few minutes.
pub(super) const DEADLINE: Duration = Duration::from_secs(1200);

/// The size of the file that is uploaded.
const PAYLOAD_BYTES: usize = 100_000_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub(super) enum Tool {
    Launchpad,
    Plain,
    Ansible,
    Go,
}

impl fmt::Display for Tool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Launchpad => "launchpad",
            Self::Plain => "plain lines",
            Self::Ansible => "Ansible",
            Self::Go => "Go Launchpad",
        })
    }
}

pub(super) struct Sample {
    pub(super) took: Duration,
    pub(super) output: String,
    /// The `events.jsonl` of a run of launchpad with `--output json`.
    pub(super) events: Option<String>,
}

pub(super) struct Tools {
    /// The working directory of all tools.
    dir: PathBuf,
    launchpad: Launchpad,
    go: Option<Launchpad>,
    ansible: Option<Ansible>,
}

impl Tools {
    pub(super) async fn set_up(lab: &Lab, launchpad: &Path, options: &Options) -> Result<Self> {
        let dir = lab.dir().join("bench");
        write(&dir.join("payload"), vec![b'x'; PAYLOAD_BYTES])?;
        let mut tools = Self {
            launchpad: confined::launchpad(lab, launchpad, &dir).await?,
            go: None,
            ansible: None,
            dir,
        };
        if let Some(binary) = &options.go_launchpad {
            let go = confined::launchpad(lab, binary, &tools.dir).await?;
            // It asks for another type of host key than the lab has recorded, and reports a mismatch.
            tools.go = Some(go.env("SSH_KNOWN_HOSTS", "/dev/null"));
        }
        if options.tools.contains(&Tool::Ansible) {
            tools.ansible = Some(Ansible::install(lab, &tools.dir).await?);
        }
        Ok(tools)
    }

    pub(super) async fn run(
        &self,
        test: &TestContext,
        tool: Tool,
        work: &Work,
        cluster: &Cluster,
    ) -> Result<Sample> {
        let lab = &test.lab;
        let command = work.command(tool, cluster.kind);
        let command = cluster.fill_in(command.context("the tool cannot do this")?);
        let config = cluster.config(lab);
        match (tool, cluster.kind) {
            (Tool::Launchpad, Kind::Swarm) => self.launch(&self.launchpad, &command, &config).await,
            (Tool::Launchpad, Kind::Mke) => {
                let config = lab.signed(config);
                self.launch(&self.launchpad, &command, &config).await
            }
            (Tool::Go, _) => {
                let go = self.go.as_ref().context("there is no Go Launchpad")?;
                // It makes no backup, and the installer refuses an upgrade without one.
                let flags = json!(["--force-recent-backup", "--force-minimums"]);
                let config = config.with("/spec/mke/upgradeFlags", flags);
                self.launch(go, &command, &config).await
            }
            (Tool::Plain, _) => time(self.plain_lines(lab, cluster)?.arg(command)).await,
            (Tool::Ansible, _) => {
                let ansible = self.ansible.as_ref().context("Ansible is not installed")?;
                time(ansible.prepare(lab, &files(lab).join(command)).await?).await
            }
        }
    }

    async fn launch(&self, program: &Launchpad, command: &str, config: &Config) -> Result<Sample> {
        config.save(&self.dir.join("launchpad.yaml"))?;
        // launchpad replaces none of these.
        for result in ["downloads", "support.tar.gz", "report.html"] {
            crate::cache::remove(&self.dir.join(result))?;
        }
        let words: Vec<&str> = command.split(' ').collect();
        let run = program.start(&words)?.finish(DEADLINE).await?.expect(0)?;
        let mut events = None;
        if words.contains(&"json") {
            let result = run.json()?;
            let directory = result["directory"].as_str();
            let directory = Path::new(directory.context("the run has no directory")?);
            events = Some(fs::read_to_string(directory.join("events.jsonl"))?);
        }
        Ok(Sample {
            took: run.took,
            output: run.text(),
            events,
        })
    }

    fn plain_lines(&self, lab: &Lab, cluster: &Cluster) -> Result<Cmd> {
        let mut settings = String::new();
        let (mut managers, mut workers) = (Vec::new(), Vec::new());
        for host in &cluster.hosts {
            writeln!(settings, "Host {}\nHostName {}", host.name, host.ip)?;
            if host.name.is_manager() {
                managers.push(host.name.to_string());
            } else {
                workers.push(host.name.to_string());
            }
        }
        writeln!(
            settings,
            "Host *\nUser {USER}\nIdentityFile {}\nIdentitiesOnly yes\nUserKnownHostsFile {}\n\
             StrictHostKeyChecking accept-new\nBatchMode yes\nConnectTimeout 5",
            lab.key().display(),
            lab.dir().join("known_hosts").display()
        )?;
        write(&self.dir.join("ssh_config"), settings)?;
        let mke = match cluster.kind {
            Kind::Swarm => "",
            Kind::Mke => cluster.mke,
        };
        Ok(Cmd::new("sh")
            .arg(files(lab).join("plain.sh"))
            .inside(&self.dir)
            .env("MANAGERS", managers.join(" "))
            .env("WORKERS", workers.join(" "))
            .env("MKE", mke)
            .env("SAMPLE", cluster.sample.to_string()))
    }
}

fn files(lab: &Lab) -> PathBuf {
    lab.paths.root.join("testing/lab/files/bench")
}

async fn time(command: Cmd) -> Result<Sample> {
    let started = Instant::now();
    command.within(DEADLINE).run().await?;
    Ok(Sample {
        took: started.elapsed(),
        output: String::new(),
        events: None,
    })
}
