//! Installs Ansible, and gives it the settings and the inventory for the running hosts.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use super::tool::DEADLINE;
use crate::cache::{Cache, Recipe};
use crate::command::Cmd;
use crate::lab::Lab;
use crate::paths::write;
use crate::recipe::host::USER;

/// What pip installs. The first package contains the collections.
const REQUIREMENTS: [&str; 2] = ["ansible==15.1.0", "ansible-core==2.22.1"];

pub(super) struct Ansible {
    python: PathBuf,
    /// Also holds the sockets of the SSH connections, which stay open between runs.
    dir: PathBuf,
}

impl Ansible {
    /// Installs Ansible in the lab's cache.
    pub(super) async fn install(lab: &Lab, dir: &Path) -> Result<Self> {
        let cache = Cache::new(lab.paths.cache());
        let id = Recipe::new("ansible").with_all(REQUIREMENTS).id();
        let environment = match cache.ready(&id) {
            Some(environment) => environment,
            None => {
                let part = cache.start(&id)?;
                create_environment(&part).await?;
                cache.finish(&id, &part)?
            }
        };
        Ok(Self {
            python: environment.join("bin/python3"),
            dir: dir.to_owned(),
        })
    }

    /// Returns the command that runs a playbook on all hosts.
    pub(super) async fn prepare(&self, lab: &Lab, playbook: &Path) -> Result<Cmd> {
        let mut inventory = String::new();
        for (group, is_manager) in [("managers", true), ("workers", false)] {
            let hosts = lab.hosts.iter();
            let hosts = hosts.filter(|host| host.name.is_manager() == is_manager);
            let addresses: Vec<String> = hosts.map(|host| host.ip.to_string()).collect();
            inventory.push_str(&format!("[{group}]\n{}\n", addresses.join("\n")));
        }
        // The keepalive ends a connection to a host that the benchmark has replaced.
        let settings = format!(
            "[defaults]\ninventory = inventory\nforks = 100\nremote_user = {USER}\nprivate_key_file = {key}\n\
             interpreter_python = /usr/bin/python3\n\
             [ssh_connection]\npipelining = true\ncontrol_path_dir = {dir}\n\
             ssh_args = -F none -o ControlMaster=auto -o ControlPersist=120s -o ServerAliveInterval=5 \
             -o IdentitiesOnly=yes -o UserKnownHostsFile={known_hosts}\n",
            key = lab.key().display(),
            dir = self.dir.display(),
            known_hosts = lab.dir().join("known_hosts").display(),
        );
        write(&self.dir.join("inventory"), inventory)?;
        write(&self.dir.join("ansible.cfg"), settings)?;
        // This also compiles most of Ansible, so that no sample includes that.
        self.command(playbook).arg("--syntax-check").run().await?;
        Ok(self.command(playbook))
    }

    fn command(&self, playbook: &Path) -> Cmd {
        Cmd::new(&self.python)
            .args(["-m", "ansible", "playbook"])
            .arg(playbook)
            .inside(&self.dir)
            .env("ANSIBLE_CONFIG", self.dir.join("ansible.cfg"))
            .env("ANSIBLE_HOME", &self.dir)
            .env("LC_ALL", "C.UTF-8")
    }
}

async fn create_environment(dir: &Path) -> Result<()> {
    let created = Cmd::new("python3").args(["-m", "venv"]).arg(dir).run();
    created
        .await
        .context("the benchmark needs Python 3.15 or newer, and the package python3-venv")?;
    // Compiling all collections takes minutes. Python compiles the files that it loads.
    Cmd::new(dir.join("bin/python3"))
        .args(["-m", "pip", "install", "--quiet", "--no-compile"])
        .args(REQUIREMENTS)
        .within(DEADLINE)
        .run()
        .await
        .map(drop)
}
