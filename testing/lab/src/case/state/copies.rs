//! Copies of a running manager restore with the secret that was created just before them.

use anyhow::Result;
use futures_util::future::try_join_all;
use serde_json::json;

use crate::case::interrupted::wait_for;
use crate::case::swarm::recovery::back_up;
use crate::case::{TestContext, current_engine};
use crate::lab::{Config, Host};
use crate::recipe::packages::NEW_CHANNEL;

const LOG: &str = "/var/lib/docker/swarm/raft/wal-v3-encrypted";

/// Creates and removes configs until `/run/busy` is removed.
const LOAD: &str = "while [ -e /run/busy ]; do
    echo text | docker config create load - && docker config rm load
done";

/// Fills most of the first segment of the log, which takes 64 MB.
const FILL: &str = "for n in $(seq 120); do
    head -c 490000 /dev/urandom | docker config create fill - && docker config rm fill || exit
done >/dev/null";

/// Fills the rest, in the background.
const OVERFLOW: &str = "setsid flock /run/load sh -c 'for n in $(seq 20); do
    head -c 490000 /dev/urandom | docker config create fill - && docker config rm fill
done' >/dev/null 2>&1 &";

struct Copy {
    file: String,
    /// The manager that was copied.
    host: Host,
    secret: String,
}

struct Trial {
    /// The engine channel. `None` selects Debian's engine.
    channel: Option<String>,
    hosts: Vec<Host>,
    copies: Vec<Copy>,
}

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    run_with(test, None).await
}

pub(crate) async fn run_26(test: &mut TestContext) -> Result<()> {
    run_with(test, Some(NEW_CHANNEL.to_owned())).await
}

pub(crate) async fn run_current(test: &mut TestContext) -> Result<()> {
    let channel = current_engine::offer(test).await?;
    run_with(test, Some(channel)).await
}

async fn run_with(test: &mut TestContext, channel: Option<String>) -> Result<()> {
    let mut trial = Trial {
        channel,
        hosts: test.lab.hosts.clone(),
        copies: Vec::new(),
    };
    let (all, first) = (trial.hosts.clone(), trial.hosts[0].clone());
    test.expect(&trial.config(test, &all[..1]), &["apply"], 0)
        .await?;
    trial.copy(test, &all[..1], "alone-quiet").await?;
    start_load(&first).await?;
    trial.copy(test, &all[..1], "alone-busy").await?;
    stop_load(&first).await?;

    test.expect(&trial.config(test, &all), &["apply"], 0)
        .await?;
    let starts = try_join_all(all.iter().map(Host::engine_starts)).await?;
    trial.copy_each(test, "quiet").await?;
    start_load(&first).await?;
    trial.copy_each(test, "busy").await?;
    stop_load(&first).await?;

    first.sh(FILL).await?;
    first.sh(OVERFLOW).await?;
    let follower_first = [all[1].clone(), all[2].clone(), first.clone()];
    trial.copy(test, &follower_first, "new-segment").await?;
    first.sh("flock /run/load true").await?;
    all[1]
        .sh(&format!("ls {LOG}/0000000000000001-*.wal"))
        .await?;

    // A snapshot lets the managers remove the first segment.
    first
        .sh("docker swarm update --snapshot-interval 10")
        .await?;
    start_load(&first).await?;
    for host in &all {
        wait_for(host, &format!("! ls {LOG}/0000000000000000-*.wal")).await?;
    }
    trial.copy_each(test, "snapshots").await?;
    stop_load(&first).await?;

    for round in ["rotation", "second-rotation"] {
        first.sh("docker swarm ca --rotate --detach").await?;
        trial.copy_each(test, round).await?;
        let is_over = "docker info -f '{{.Swarm.Cluster.RootRotationInProgress}}' | grep false";
        wait_for(&first, is_over).await?;
    }
    trial.copy_each(test, "new-ca").await?;
    let now = try_join_all(all.iter().map(Host::engine_starts)).await?;
    test.check_equal("the starts of the engines", now, starts);

    trial.restore_all(test).await
}

async fn start_load(host: &Host) -> Result<()> {
    let script =
        format!("touch /run/busy; setsid flock /run/load sh -c '{LOAD}' >/dev/null 2>&1 &");
    host.sh(&script).await.map(drop)
}

async fn stop_load(host: &Host) -> Result<()> {
    host.sh("rm /run/busy; flock /run/load true")
        .await
        .map(drop)
}

/// An engine that has left its swarm sometimes keeps its gossip port until it restarts.
async fn leave(host: &Host) -> Result<()> {
    let script = "docker swarm leave --force && systemctl reset-failed && systemctl restart docker";
    host.sh(script).await.map(drop)
}

impl Trial {
    fn config(&self, test: &TestContext, hosts: &[Host]) -> Config {
        let config = Config::swarm(hosts, &test.lab.key());
        match &self.channel {
            Some(channel) => test
                .lab
                .signed(config)
                .with("/spec/mcr/channel", json!(channel)),
            None => config,
        }
    }

    /// Copies the leader, and both followers.
    async fn copy_each(&mut self, test: &mut TestContext, when: &str) -> Result<()> {
        let mut hosts = self.hosts.clone();
        for _ in 0..hosts.len() {
            self.copy(test, &hosts, when).await?;
            hosts.rotate_left(1);
        }
        Ok(())
    }

    /// Copies the first of `hosts`.
    async fn copy(&mut self, test: &mut TestContext, hosts: &[Host], when: &str) -> Result<()> {
        let host = hosts[0].clone();
        let secret = format!("{when}-{}", host.name);
        let create = format!("echo text | docker secret create {secret} -");
        self.hosts[0].sh(&create).await?;
        test.moment("secret-created").await?;
        let file = back_up(test, &self.config(test, hosts)).await?;
        self.copies.push(Copy { file, host, secret });
        Ok(())
    }

    /// Restores each copy on the host that it was made on. The hosts work at the same time.
    async fn restore_all(&self, test: &mut TestContext) -> Result<()> {
        try_join_all(self.hosts.iter().map(leave)).await?;
        let restores = self.hosts.iter().map(|host| self.restore_on(test, host));
        let missing = try_join_all(restores).await?.concat();
        let version = self.hosts[0].sh("docker version -f '{{.Server.Version}}'");
        let (version, all) = (version.await?, self.copies.len());
        let good = all - missing.len();
        test.say(format!(
            "engine {}: {good} of {all} copies have their last secret",
            version.text()
        ));
        test.check_equal("the secrets that are missing", &*missing.join(" "), "");
        Ok(())
    }

    /// Returns the secrets that are missing.
    async fn restore_on(&self, test: &TestContext, host: &Host) -> Result<Vec<String>> {
        let path = test.lab.dir().join(format!("{}.yaml", host.name));
        self.config(test, std::slice::from_ref(host)).save(&path)?;
        let config = path.display().to_string();
        let mut missing = Vec::new();
        for copy in self.copies.iter().filter(|it| it.host.name == host.name) {
            let restore = ["restore", &copy.file, "--yes", "-c", &config];
            test.launchpad()?.run(&restore).await?.expect(0)?;
            let listed = host.sh("docker secret ls --format '{{.Name}}'").await?;
            if !listed.text().lines().any(|name| name == copy.secret) {
                missing.push(copy.secret.clone());
            }
            leave(host).await?;
        }
        Ok(missing)
    }
}
