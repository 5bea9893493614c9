//! Compares `apply` of `kind: swarm` with a playbook that uses Ansible's `community.docker`.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use futures_util::future::try_join_all;

use super::{INSTALLS, median, time, try_times};
use crate::cache::{Cache, Recipe};
use crate::case::TestContext;
use crate::command::Cmd;
use crate::lab::launchpad::DEADLINE;
use crate::lab::{Flavour, Lab, cluster};
use crate::paths::write;
use crate::recipe::host::USER;

const PLAYBOOK: &str = include_str!("../../../files/playbook.yaml");

/// What pip installs. The first package contains the collections.
const REQUIREMENTS: [&str; 2] = ["ansible==12.3.0", "ansible-core==2.19.14"];

/// Installs what Debian's cloud images have, and Ansible needs. The hosts of both tools get it, before the clock starts.
const PYTHON: &str = "set -e
    apt-get update -q
    DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends python3 python3-apt
    rm -r /var/lib/apt/lists/*_* /var/cache/apt/*.bin
    # Ansible takes the time of this directory for that of the last update.
    touch -d @0 /var/lib/apt/lists";

/// The samples of one tool.
#[derive(Default)]
struct Samples {
    fresh: Vec<Duration>,
    again: Vec<Duration>,
}

/// Measures a fresh install, and a run with nothing to do. The tools take turns, so that other load affects both.
pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let python = install_ansible(&test.lab).await?;
    let launchpad = test.launchpad()?.clone();
    let (mut ours, mut theirs) = (Samples::default(), Samples::default());
    for round in 0..INSTALLS {
        let is_first = round == 0;
        if !is_first {
            renew_hosts(test).await?;
        }
        install_python(&test.lab).await?;
        let path = test.save(&test.lab.swarm_config())?;
        ours.fresh.push(time(&launchpad, &["apply"], &path).await?);
        check_nodes(&test.lab).await?;
        if is_first {
            ours.again = try_times(|| time(&launchpad, &["apply"], &path)).await?;
        }

        renew_hosts(test).await?;
        install_python(&test.lab).await?;
        let playbook = Playbook::prepare(&test.lab, python.clone(), PLAYBOOK).await?;
        theirs.fresh.push(playbook.run().await?.0);
        check_nodes(&test.lab).await?;
        if is_first {
            theirs.again = try_times(|| playbook.run_again()).await?;
        }
    }
    compare(test, "a fresh install", &ours.fresh, &theirs.fresh);
    compare(test, "nothing to do", &ours.again, &theirs.again);
    Ok(())
}

pub(super) fn compare(test: &TestContext, what: &str, ours: &[Duration], theirs: &[Duration]) {
    let (own, other) = (median(ours.to_vec()), median(theirs.to_vec()));
    let ratio = other.div_duration_f64(own);
    test.say(format!(
        "{what}: launchpad {own:.2?}, Ansible {other:.2?}, {ratio:.1} times as fast"
    ));
    test.lab
        .progress
        .detail(format!("launchpad {ours:.2?}\nAnsible   {theirs:.2?}"));
}

async fn renew_hosts(test: &mut TestContext) -> Result<()> {
    test.start_hosts(&["m1", "m2", "m3", "w1"], Flavour::Debian12)
        .await
}

pub(super) async fn install_python(lab: &Lab) -> Result<()> {
    try_join_all(lab.hosts.iter().map(|host| host.sh(PYTHON)))
        .await
        .map(drop)
}

/// Checks that a tool has done the work that was measured.
pub(super) async fn check_nodes(lab: &Lab) -> Result<()> {
    cluster::wait_ready(lab.host("m1")?, lab.hosts.len()).await
}

/// Installs Ansible in the lab's cache, and returns the Python of its environment.
pub(super) async fn install_ansible(lab: &Lab) -> Result<PathBuf> {
    let cache = Cache::new(lab.paths.cache());
    let id = Recipe::new("ansible").with_all(REQUIREMENTS).id();
    if let Some(dir) = cache.ready(&id) {
        return Ok(dir.join("bin/python3"));
    }
    let part = cache.start(&id)?;
    let created = Cmd::new("python3")
        .args(["-m", "venv"])
        .arg(&part)
        .run()
        .await;
    created.context("the benchmark needs Python 3.15 or newer, and the package python3-venv")?;
    // Compiling all collections takes minutes. Python compiles the files that it loads.
    Cmd::new(part.join("bin/python3"))
        .args(["-m", "pip", "install", "--quiet", "--no-compile"])
        .args(REQUIREMENTS)
        .within(DEADLINE)
        .run()
        .await?;
    Ok(cache.finish(&id, &part)?.join("bin/python3"))
}

/// A playbook, with the settings and the inventory for the running hosts.
pub(super) struct Playbook {
    python: PathBuf,
    /// Also holds the sockets of the SSH connections, which stay open between runs.
    dir: tempfile::TempDir,
}

impl Playbook {
    pub(super) async fn prepare(lab: &Lab, python: PathBuf, text: &str) -> Result<Self> {
        let dir = tempfile::tempdir().context("cannot create a directory for Ansible")?;
        let mut inventory = String::new();
        for (group, is_manager) in [("managers", true), ("workers", false)] {
            let hosts = lab
                .hosts
                .iter()
                .filter(|host| host.name.is_manager() == is_manager);
            let addresses: Vec<String> = hosts.map(|host| host.ip.to_string()).collect();
            inventory.push_str(&format!("[{group}]\n{}\n", addresses.join("\n")));
        }
        let settings = format!(
            "[defaults]\ninventory = inventory\nforks = 10\nremote_user = {USER}\nprivate_key_file = {key}\n\
             interpreter_python = /usr/bin/python3\n\
             [ssh_connection]\npipelining = true\ncontrol_path_dir = {dir}\n\
             ssh_args = -F none -o ControlMaster=auto -o ControlPersist=60s -o IdentitiesOnly=yes \
             -o UserKnownHostsFile={known_hosts}\n",
            key = lab.key().display(),
            dir = dir.path().display(),
            known_hosts = lab.dir().join("known_hosts").display(),
        );
        write(&dir.path().join("inventory"), inventory)?;
        write(&dir.path().join("ansible.cfg"), settings)?;
        write(&dir.path().join("playbook.yaml"), text)?;
        let playbook = Self { python, dir };
        // This also compiles most of Ansible, so that no sample includes that.
        playbook.command().arg("--syntax-check").run().await?;
        Ok(playbook)
    }

    fn command(&self) -> Cmd {
        Cmd::new(&self.python)
            .args(["-m", "ansible", "playbook", "playbook.yaml"])
            .inside(self.dir.path())
            .env("ANSIBLE_CONFIG", self.dir.path().join("ansible.cfg"))
            .env("ANSIBLE_HOME", self.dir.path())
            .env("LC_ALL", "C.UTF-8")
            .within(DEADLINE)
    }

    /// Returns the duration and the output of a run.
    pub(super) async fn run(&self) -> Result<(Duration, String)> {
        let started = Instant::now();
        let finished = self.command().run().await?;
        Ok((started.elapsed(), finished.stdout))
    }

    /// Returns the duration of a run that must change nothing.
    pub(super) async fn run_again(&self) -> Result<Duration> {
        let (took, output) = self.run().await?;
        ensure!(
            !output.contains("changed: ["),
            "the playbook has changed a host:\n{output}"
        );
        Ok(took)
    }
}
