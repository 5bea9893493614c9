//! The hosts, the configuration and the backups of a disaster trial.
//!
//! Hosts have neither `name` nor `swarmAddress`, and SSH reaches them under other addresses than the
//! swarm does.

use base64::Engine as _;
use fleet::build::HostSpec;
use fleet::fault::Fault;
use fleet::{Fleet, HostId};
use serde_json::{Value, json};

use crate::EPOCH;
use crate::loops::cluster::{self, Ran, SECRET, settle};
use crate::loops::damage::reinstall;
use crate::loops::event::Signals;
use crate::loops::trial::{check_run, must_succeed};

/// The host names. The second half replaces lost hosts of the first.
const NAMES: [&str; 10] = ["m1", "m2", "m3", "w1", "r1", "m4", "m5", "m6", "w2", "r2"];

pub(crate) const MANAGERS: [HostId; 3] = [HostId(0), HostId(1), HostId(2)];
pub(crate) const WORKER: HostId = HostId(3);
pub(crate) const REPLICA: HostId = HostId(4);
/// A spare host, which no trial with a bastion needs as a replacement.
pub(crate) const BASTION: HostId = HostId(9);

pub(crate) struct Estate {
    pub(crate) fleet: Fleet,
    /// The hosts in the configuration.
    pub(crate) listed: Vec<HostId>,
    pub(crate) mke: String,
    pub(crate) prunes: bool,
    pub(crate) has_bastion: bool,
    /// The commands so far, for the report of a failure.
    pub(crate) history: Vec<String>,
    /// The listed hosts that are off.
    lost: Vec<HostId>,
    seed: u64,
    backups: tempfile::TempDir,
}

fn swarm_address(host: HostId) -> String {
    format!("10.0.0.{}", host.0 + 1)
}

fn ssh_address(host: HostId) -> String {
    format!("public-{}.example.com", host.0 + 1)
}

fn spec(host: HostId) -> HostSpec {
    let mut spec = HostSpec::new(NAMES[host.0], swarm_address(host).parse().unwrap());
    spec.aliases.push(ssh_address(host));
    spec
}

fn role(host: HostId) -> &'static str {
    match &NAMES[host.0][..1] {
        "m" => "manager",
        "w" => "worker",
        _ => "msr",
    }
}

impl Estate {
    /// Returns bare hosts.
    pub(crate) fn new(seed: u64, has_msr: bool) -> Self {
        let fleet = hosts::fleet(seed, EPOCH);
        let all = (0..NAMES.len()).map(HostId);
        for host in all.clone() {
            fleet.add_host(&spec(host)).unwrap();
        }
        fleet.add_archive();
        fleet.add_engine_repository(config::REPO_URL, "stable-25.0");
        fleet.add_registry("docker.io");
        let managers = all.clone().filter(|host| role(*host) == "manager");
        fleet.balance("mke.example.com", managers.collect());
        Self {
            fleet,
            listed: all.take(4 + usize::from(has_msr)).collect(),
            mke: "3.8.8".to_owned(),
            prunes: false,
            has_bastion: false,
            history: Vec::new(),
            lost: Vec::new(),
            seed,
            backups: tempfile::tempdir().unwrap(),
        }
    }

    pub(crate) fn manager(&self) -> HostId {
        self.with_role("manager").unwrap()
    }

    fn with_role(&self, wanted: &str) -> Option<HostId> {
        self.listed
            .iter()
            .copied()
            .find(|host| role(*host) == wanted)
    }

    fn config(&self) -> String {
        let login = |host: HostId| json!({"address": ssh_address(host), "user": "ubuntu"});
        let host = |host: &HostId| {
            let mut ssh = login(*host);
            if self.has_bastion {
                ssh["bastion"] = login(BASTION);
            }
            json!({"role": role(*host), "ssh": ssh})
        };
        let mut spec = json!({
            "hosts": Vec::from_iter(self.listed.iter().map(host)),
            "cluster": {"prune": self.prunes},
            "mcr": {"channel": "stable-25.0"},
            "mke": {
                "version": self.mke,
                "adminUsername": "admin",
                "adminPassword": SECRET,
                "installFlags": ["--san=mke.example.com"],
            },
        });
        if self.with_role("msr").is_some() {
            spec["msr"] = json!({"version": "2.9.28"});
        }
        json!({"apiVersion": "launchpad.mirantis.com/mke/v1.6", "kind": "mke", "spec": spec})
            .to_string()
    }

    pub(crate) async fn launchpad(&mut self, line: &str) -> Result<Ran, String> {
        self.launchpad_with(line, None).await
    }

    /// Runs a command line. One from a hint names the configuration and the backups itself.
    pub(crate) async fn launchpad_with(
        &mut self,
        line: &str,
        signals: Signals,
    ) -> Result<Ran, String> {
        let line = match line.split_once(" --config -") {
            Some((start, end)) => format!("{start}{end}"),
            None => format!("{line} --backup-dir {}", self.backups.path().display()),
        };
        let words = Vec::from_iter(line.split_whitespace());
        let ran = cluster::run(&self.fleet, self.config(), &words, signals).await;
        let status = ran.as_ref().map(|ran| ran.status).ok();
        self.history
            .push(format!("$ launchpad {line} => {status:?}"));
        let ran = ran?;
        check_run(&self.fleet, &ran).map(|()| ran)
    }

    pub(crate) async fn on(&self, host: HostId, script: &str) -> Result<(), String> {
        match self.fleet.run_script(host, script).await {
            0 => Ok(()),
            status => Err(format!("{}: `{script}` ended with {status}", NAMES[host.0])),
        }
    }

    /// Returns what distinguishes this MKE and MSR from new ones: the salted hash of the password, and
    /// the generated certificate.
    pub(crate) async fn data(&self) -> Result<String, String> {
        let inspect = "docker config inspect ucp-cluster-state >/root/state";
        self.on(self.manager(), inspect).await?;
        let text = self
            .fleet
            .host(self.manager(), |host| host.files.text("/root/state"));
        let config: Value = serde_json::from_str(&text.unwrap()).unwrap();
        let data = config[0]["Spec"]["Data"].as_str().unwrap();
        let data = base64::prelude::BASE64_STANDARD.decode(data).unwrap();
        let state: Value = serde_json::from_slice(&data).unwrap();
        let registry = self.with_role("msr");
        let registry = registry.map(|host| self.fleet.replica_certificate(host, 443));
        Ok(format!("{} {registry:?}", state["password"]))
    }

    /// Ends the faults of the network and of logins.
    pub(crate) async fn repair_access(&self) {
        for host in (0..NAMES.len()).map(HostId) {
            self.fleet.inject(host, Fault::Undo).await;
        }
    }

    pub(crate) async fn recover(&mut self, lost: &[HostId]) -> Result<Ran, String> {
        let names = Vec::from_iter(lost.iter().copied().map(ssh_address)).join(",");
        self.launchpad(&format!("recover --yes --lost {names}"))
            .await
    }

    /// Recovers the swarm while these managers are off, and then lets them return.
    pub(crate) async fn recover_without(&mut self, lost: &[HostId]) -> Result<(), String> {
        lost.iter().for_each(|host| self.fleet.power_off(*host));
        settle().await;
        must_succeed(&self.recover(lost).await?)?;
        for host in lost {
            self.fleet.power_on(*host).await;
        }
        settle().await;
        Ok(())
    }

    pub(crate) fn lose(&mut self, host: HostId, is_wiped: bool) {
        if is_wiped {
            return self.wipe(host);
        }
        self.fleet.power_off(host);
        self.lost.push(host);
    }

    fn wipe(&self, host: HostId) {
        let spare = hosts::fleet(u64::MAX - self.seed - host.0 as u64, EPOCH);
        reinstall(
            &self.fleet,
            host,
            &spare,
            spare.add_host(&spec(host)).unwrap(),
        );
    }

    /// Replaces the lost hosts in the configuration. One of the new ones gets `address` in the swarm.
    pub(crate) fn replace_lost(&mut self, address: Option<&str>) {
        for host in std::mem::take(&mut self.lost) {
            if address == Some(&swarm_address(host)) {
                self.wipe(host);
            } else {
                let place = self.listed.iter().position(|one| *one == host).unwrap();
                self.listed[place] = HostId(host.0 + NAMES.len() / 2);
            }
        }
    }
}
