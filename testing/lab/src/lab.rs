//! A running lab: its services and hosts, and the operations that test cases use.

pub(crate) mod cluster;
pub(crate) mod config;
pub(crate) mod database;
pub(crate) mod host;
pub(crate) mod inventory;
pub(crate) mod isolation;
pub(crate) mod launchpad;
pub(crate) mod logs;
pub(crate) mod machine;
pub(crate) mod services;
pub(crate) mod slow;
pub(crate) mod traffic;
pub(crate) mod updates;
pub(crate) mod watch;
pub(crate) mod wrappers;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use futures_util::future::{join_all, try_join_all};
use serde_json::json;

pub(crate) use config::Config;
pub(crate) use host::{Host, Name};

use crate::command::Cmd;
use crate::paths::Paths;
use crate::progress::{Progress, seconds};
use crate::recipe::debian::Release;
use crate::recipe::machine::BUSYBOX;
use crate::recipe::{Images, Systems};

/// The name prefix and label of the lab's containers, networks and volumes.
pub(crate) const PREFIX: &str = "launchpad-lab";

/// The lab's network: `m1` is .1.1, `w1` is .1.11, the services are in .255.
pub(crate) const SUBNET: &str = "10.77.0.0/16";

/// Timeout for a new host to accept an SSH login.
pub(crate) const BOOT: Duration = Duration::from_secs(300);

/// Which image hosts start from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Flavour {
    /// A fresh installation of Ubuntu.
    Bare,
    /// Ubuntu with the engine of the older channel installed.
    Engine,
    /// A fresh installation of Rocky Linux.
    Rocky,
    /// A fresh installation of SLES.
    Sles,
    /// A minimal installation of Debian 12.
    #[value(name = "debian-12")]
    Debian12,
    /// A minimal installation of Debian 13.
    #[value(name = "debian-13")]
    Debian13,
    /// Debian 13 with its engine, and its own kernel.
    #[value(skip)]
    Machine,
}

impl Flavour {
    /// Returns the systems that must be built for hosts of these flavours.
    pub(crate) fn systems(flavours: impl IntoIterator<Item = Self>) -> Systems {
        let mut systems = Systems::default();
        for flavour in flavours {
            match flavour {
                Self::Bare | Self::Engine => systems.has_stand_ins = true,
                Self::Rocky | Self::Sles => (systems.has_stand_ins, systems.has_rpm) = (true, true),
                Self::Debian12 => systems.debian.extend([Release::Bookworm]),
                // Debian 12 costs little, and lets test cases upgrade from it.
                Self::Debian13 => systems.debian.extend([Release::Bookworm, Release::Trixie]),
                Self::Machine => {}
            }
        }
        systems
    }
}

/// A lab with its services running.
pub(crate) struct Lab {
    pub(crate) progress: Progress,
    pub(crate) paths: Paths,
    pub(crate) images: Images,
    /// The running hosts, in the order they were started.
    pub(crate) hosts: Vec<Host>,
    /// The hosts that a test case has destroyed.
    pub(crate) lost: Vec<Host>,
    /// Contains this run's SSH keys, `known_hosts` and home directory.
    dir: PathBuf,
    /// The fingerprint of the key that signs the lab's packages in the vendor's place.
    signer: String,
}

impl Lab {
    /// Removes what an earlier run left and starts the services.
    pub(crate) async fn start(
        progress: Progress,
        paths: &Paths,
        images: Images,
        dir: &Path,
    ) -> Result<Self> {
        if images.machine.is_none() {
            down().await?;
            services::start(&images, dir).await?;
            progress.say("the package repository and the registries answer");
        }
        if !dir.join("id_ed25519").exists() {
            Cmd::new("ssh-keygen")
                .args(["-q", "-t", "ed25519", "-N", "", "-C", "launchpad-lab", "-f"])
                .arg(dir.join("id_ed25519"))
                .run()
                .await?;
        }
        std::fs::create_dir_all(dir.join("home")).context("cannot create a home directory")?;
        Ok(Self {
            progress,
            paths: paths.clone(),
            signer: images.keys.fingerprint()?,
            images,
            hosts: Vec::new(),
            lost: Vec::new(),
            dir: dir.to_owned(),
        })
    }

    /// Starts over: no hosts, fresh services.
    pub(crate) async fn renew(&mut self) -> Result<()> {
        self.remove_hosts().await?;
        if self.images.machine.is_some() {
            return Ok(());
        }
        down().await?;
        services::start(&self.images, &self.dir).await
    }

    /// Attaches to a lab that an earlier `lab` process has started.
    pub(crate) async fn attach(
        progress: Progress,
        paths: &Paths,
        images: Images,
        dir: &Path,
    ) -> Result<Self> {
        let list = Cmd::new("docker")
            .args([
                "ps",
                "--filter",
                &format!("label={PREFIX}.host"),
                "--format",
            ])
            .arg(format!("{{{{.Label \"{PREFIX}.host\"}}}}"))
            .run()
            .await?;
        let mut names = list
            .stdout
            .lines()
            .map(str::parse)
            .collect::<Result<Vec<Name>, anyhow::Error>>()?;
        names.sort();
        let hosts = names.into_iter().map(|name| Host::new(name, dir)).collect();
        Ok(Self {
            progress,
            paths: paths.clone(),
            signer: images.keys.fingerprint()?,
            images,
            hosts,
            lost: Vec::new(),
            dir: dir.to_owned(),
        })
    }

    /// Starts fresh hosts in parallel, and waits until each accepts an SSH login.
    pub(crate) async fn add_hosts(&mut self, names: &[Name], flavour: Flavour) -> Result<()> {
        let started = Instant::now();
        let image = self.image(flavour)?.to_owned();
        let key = self.public_key()?;
        let hosts: Vec<Host> = names
            .iter()
            .map(|name| match flavour {
                Flavour::Machine => Host::machine(*name, &self.dir, image.as_ref(), &key),
                _ => Host::new(*name, &self.dir),
            })
            .collect();
        self.lost.retain(|old| !names.contains(&old.name));
        // Register the hosts first, so that cleanup and log collection include any that fail to start.
        self.hosts.extend(hosts.iter().cloned());
        try_join_all(hosts.iter().map(|host| async {
            host.start(&image, &key).await?;
            host.wait_ssh(BOOT).await?;
            if flavour == Flavour::Machine {
                let import = ["docker", "import", BUSYBOX, "mirantis/busybox:1"];
                host.exec(import).within(BOOT).run().await?;
            }
            anyhow::Ok(())
        }))
        .await?;
        let list: Vec<String> = names.iter().map(ToString::to_string).collect();
        self.progress.say(format!(
            "{} let their user in after {}",
            list.join(" "),
            seconds(started.elapsed())
        ));
        Ok(())
    }

    /// Returns the name of a container image, or the path of the image of machines.
    fn image(&self, flavour: Flavour) -> Result<&str> {
        let rpm = || {
            let built = self.images.stand_ins()?.rpm.as_ref();
            built.context("only hard test cases can have hosts with rpm")
        };
        let debian = |release| {
            let built = self.images.debian.get(&release);
            built.context(
                "only test cases with this release of Debian, or a newer one, can add such hosts",
            )
        };
        Ok(match flavour {
            Flavour::Bare => &self.images.stand_ins()?.bare,
            Flavour::Engine => &self.images.stand_ins()?.engine,
            Flavour::Rocky => &rpm()?.rocky,
            Flavour::Sles => &rpm()?.sles,
            Flavour::Debian12 => &debian(Release::Bookworm)?.image,
            Flavour::Debian13 => &debian(Release::Trixie)?.image,
            Flavour::Machine => {
                let built = self.images.machine.as_deref().and_then(Path::to_str);
                built.context("run this test case with `lab machines`")?
            }
        })
    }

    /// Destroys a host without removing it from the swarm.
    pub(crate) async fn lose(&mut self, host: &Host) -> Result<()> {
        host.remove().await?;
        self.hosts.retain(|other| other.name != host.name);
        self.lost.push(host.clone());
        Ok(())
    }

    /// Forgets all host keys, so that new hosts can take the addresses of lost ones.
    pub(crate) fn forget_host_keys(&self) -> Result<()> {
        crate::cache::remove(&self.dir.join("known_hosts"))?;
        crate::cache::remove(&self.home().join(".ssh/known_hosts"))
    }

    /// Removes all hosts, so that others can be started under their names.
    pub(crate) async fn remove_hosts(&mut self) -> Result<()> {
        if self.images.machine.is_none() {
            thaw().await;
        }
        let removed = join_all(self.hosts.iter().map(Host::remove)).await;
        self.hosts.clear();
        self.lost.clear();
        // New hosts on the same addresses have other keys.
        crate::cache::remove(&self.dir.join("known_hosts"))?;
        crate::cache::remove(&self.home())?;
        std::fs::create_dir_all(self.home()).context("cannot create a home directory")?;
        removed.into_iter().collect()
    }

    pub(crate) fn host(&self, name: &str) -> Result<&Host> {
        let found = self.hosts.iter().find(|host| host.name.to_string() == name);
        found.with_context(|| format!("the lab has no host {name}"))
    }

    pub(crate) fn managers(&self) -> Vec<&Host> {
        self.hosts
            .iter()
            .filter(|host| host.name.is_manager())
            .collect()
    }

    /// Returns what a service has logged.
    pub(crate) async fn service_log(&self, name: &str) -> Result<String> {
        let log = Cmd::new("docker")
            .args(["logs", &format!("{PREFIX}-{name}")])
            .run()
            .await?;
        Ok(format!("{}{}", log.stdout, log.stderr))
    }

    /// Returns the home directory that Launchpad gets.
    pub(crate) fn home(&self) -> PathBuf {
        self.dir.join("home")
    }

    /// Returns the directory of this run.
    pub(crate) fn dir(&self) -> &Path {
        &self.dir
    }

    /// Returns the configuration of a cluster of all hosts.
    pub(crate) fn config(&self) -> Config {
        self.signed(Config::of(&self.hosts, &self.key()))
    }

    /// Returns the minimal configuration of a swarm of all hosts, without MKE.
    pub(crate) fn swarm_config(&self) -> Config {
        Config::swarm(&self.hosts, &self.key())
    }

    /// Adds the signing key of the lab's packages to `config`.
    pub(crate) fn signed(&self, config: Config) -> Config {
        config.with("/spec/mcr/repoKeys", json!([self.signer]))
    }

    /// Returns the private key of this run.
    pub(crate) fn key(&self) -> PathBuf {
        self.dir.join("id_ed25519")
    }

    fn public_key(&self) -> Result<String> {
        let file = self.dir.join("id_ed25519.pub");
        let key = std::fs::read_to_string(&file)
            .with_context(|| format!("cannot read `{}`", file.display()))?;
        Ok(key.trim().to_owned())
    }
}

/// Thaws the lab's containers, and those that a test case has paused inside them. Frozen processes cannot be killed,
/// and would prevent the removal of the host. Errors are ignored.
async fn thaw() {
    let script = r#"
        ids=$(docker ps --quiet --filter "label=$1")
        [ -n "$ids" ] || exit 0
        find /sys/fs/cgroup -name freezer.state -o -name cgroup.freeze | grep -F "$ids" | while read -r state; do
            read -r value <"$state" || continue
            case $value in
                FROZEN) echo THAWED >"$state" ;;
                1) echo 0 >"$state" ;;
            esac
        done
    "#;
    let shell = Cmd::new("sh").args(["-c", script, "sh", PREFIX]);
    let _ = shell.finish().await;
}

/// Removes a network, including the stale endpoints of killed containers.
async fn remove_network(network: &str) -> Result<()> {
    let ends = Cmd::new("docker")
        .args(["network", "inspect", "--format"])
        .args([
            "{{range $id, $end := .Containers}}{{$end.Name}} {{end}}",
            network,
        ])
        .run()
        .await?;
    for end in ends.stdout.split_whitespace() {
        Cmd::new("docker")
            .args(["network", "disconnect", "--force", network, end])
            .finish()
            .await?;
    }
    Cmd::new("docker")
        .args(["network", "rm", network])
        .run()
        .await?;
    Ok(())
}

/// Removes every container, volume and network of the lab.
pub(crate) async fn down() -> Result<()> {
    slow::restore().await;
    let label = format!("label={PREFIX}");
    let list = |args: &[&str]| Cmd::new("docker").args(args).args(["--filter", &label]);
    thaw().await;
    let containers = list(&["ps", "-aq"]).run().await?;
    let removals = containers.stdout.lines().map(|id| {
        Cmd::new("docker")
            .args(["rm", "--force", "--volumes", id])
            .finish()
    });
    let mut removed = join_all(removals).await;
    // A busy engine fails some removals. Retry them one at a time.
    for id in list(&["ps", "-aq"]).run().await?.stdout.lines() {
        let again = Cmd::new("docker")
            .args(["rm", "--force", "--volumes", id])
            .finish();
        removed.push(again.await);
    }
    for volume in list(&["volume", "ls", "-q"]).run().await?.stdout.lines() {
        Cmd::new("docker")
            .args(["volume", "rm", "--force", volume])
            .run()
            .await?;
    }
    for network in list(&["network", "ls", "-q"]).run().await?.stdout.lines() {
        remove_network(network).await?;
    }
    let left = list(&["ps", "-aq"]).run().await?;
    if left.text().is_empty() {
        isolation::remove_rules().await;
        return Ok(());
    }
    let said: Vec<String> = removed
        .into_iter()
        .map(|end| end.map_or_else(|error| format!("{error:#}"), |finished| finished.stderr))
        .collect();
    bail!(
        "containers of the lab cannot be removed: {}",
        said.join("; ")
    );
}
