//! Compares rollouts with the plainest shell lines that do the same work, and shows what they wait for.

use std::time::{Duration, Instant};

use anyhow::Result;
use serde_json::json;

use super::{INSTALLS, median, profile};
use crate::case::TestContext;
use crate::lab::updates::{install_initial_packages, offer};
use crate::lab::{Config, Host, Lab, cluster, launchpad};

const SERVICES: &str = "set -e
    docker service create --quiet --name pair --replicas 2 --init busybox:1 sleep 86400
    docker service create --quiet --name agent --mode global --init busybox:1 sleep 86400";

const DEADLINE: Duration = Duration::from_secs(120);

#[derive(Clone, Copy)]
enum Work {
    Update,
    Command,
    Reboot,
    Setting,
}

/// launchpad and the plain lines take turns on the same hosts, so that other load affects both.
pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let mut config = test.lab.swarm_config();
    test.expect(&config, &["apply"], 0).await?;
    test.lab.host("m1")?.sh(SERVICES).await?;
    for (work, words) in [
        (Work::Update, "patch --yes --output json"),
        (
            Work::Command,
            "roll --yes --output json --only manager -- true",
        ),
        (Work::Reboot, "roll --yes --output json --reboot"),
        (Work::Setting, "apply --yes --output json"),
    ] {
        let words = Vec::from_iter(words.split(' '));
        let (mut ours, mut plain, mut waits) = (Vec::new(), Vec::new(), String::new());
        for round in 0..INSTALLS {
            config = work.prepare(&test.lab, config, round).await?;
            let run = test
                .start(&config, &words)?
                .finish(launchpad::DEADLINE)
                .await?
                .expect(0)?;
            ours.push(run.took);
            waits = profile::of(&run)?;

            config = work.prepare(&test.lab, config, round).await?;
            let started = Instant::now();
            for host in &test.lab.hosts {
                work.by_hand(&test.lab, host).await?;
            }
            plain.push(started.elapsed());
        }
        let samples = format!("launchpad   {ours:.2?}\nplain lines {plain:.2?}\n{waits}");
        let (line, ours, plain) = (words.join(" "), median(ours), median(plain));
        test.say(format!("{line}: {ours:.1?}, plain lines {plain:.1?}"));
        test.lab.progress.detail(samples);
    }
    Ok(())
}

impl Work {
    /// Gives the next run something to do, on a swarm whose tasks have settled.
    async fn prepare(self, lab: &Lab, config: Config, round: usize) -> Result<Config> {
        wait_for_tasks(
            lab.host("m1")?,
            "Running ([5-9]|[0-9]{2}) seconds|Running .*(minute|hour)",
        )
        .await?;
        match self {
            Self::Update => {
                install_initial_packages(lab).await?;
                offer(lab, "library").await?;
            }
            Self::Setting => {
                let setting = json!({ "mcrConfig": { "max-concurrent-downloads": round + 4 } });
                return Ok(config.with("/spec/hostDefaults/all", setting));
            }
            Self::Command | Self::Reboot => {}
        }
        Ok(config)
    }

    /// The plain lines check nothing, except that a restarted node and the services are back.
    async fn by_hand(self, lab: &Lab, host: &Host) -> Result<()> {
        let other = lab.host(if host.name == lab.host("m1")?.name {
            "m2"
        } else {
            "m1"
        })?;
        let sudo = |words: &[&str]| host.ssh(&[&["sudo"], words].concat());
        match self {
            Self::Command if !host.name.is_manager() => return Ok(()),
            Self::Command => return host.ssh(&["true"]).run().await.map(drop),
            Self::Update => {
                sudo(&["apt-get", "update"]).run().await?;
                return sudo(&["apt-get", "-y", "upgrade"]).run().await.map(drop);
            }
            Self::Setting => drop(sudo(&["systemctl", "restart", "docker"]).run().await?),
            Self::Reboot => {
                let boot = host.boot_id().await?;
                set_availability(other, host, "drain").await?;
                // The reboot may end the connection before the command has returned.
                let _ = sudo(&["reboot"]).run().await;
                host.wait_reboot(&boot, DEADLINE).await?;
                cluster::wait_ready(other, lab.hosts.len()).await?;
                set_availability(other, host, "active").await?;
            }
        }
        cluster::wait_ready(other, lab.hosts.len()).await?;
        wait_for_tasks(other, "Running").await
    }
}

/// The restart of the leader causes an election, during which updates fail.
async fn set_availability(manager: &Host, host: &Host, availability: &str) -> Result<()> {
    let update = format!(
        "docker node update --availability {availability} {}",
        host.name
    );
    let script = format!("for _ in $(seq 300); do {update} && exit; sleep 0.2; done; exit 1");
    manager.sh(&script).await.map(drop)
}

/// Waits until each node has its agent, and the state of each task matches `pattern`.
async fn wait_for_tasks(manager: &Host, pattern: &str) -> Result<()> {
    let script = format!(
        "wanted=$(($(docker node ls --quiet | wc -l) + 2))
         for _ in $(seq 600); do
             states=$(docker service ps --filter desired-state=running --format '{{{{.CurrentState}}}}' pair agent)
             [ \"$(echo \"$states\" | grep -cE '{pattern}')\" = $wanted ] && exit
             sleep 0.2
         done
         exit 1"
    );
    manager.sh(&script).await.map(drop)
}
