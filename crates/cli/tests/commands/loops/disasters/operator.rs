//! What the operator of a disaster trial can do to its site, and a log of the commands.
//!
//! Hosts have neither `name` nor `swarmAddress`, and SSH reaches them under other addresses than the
//! swarm does.

use base64::Engine as _;
use fleet::HostId;
use fleet::fault::Fault;
use serde_json::Value;

use crate::harness::trace::Signals;
use crate::harness::trace::Trace;
use crate::loops::trial::{check_run, must_succeed};
use crate::site::kind::Kind;
use crate::site::{CHANNELS, Site, place, settle};

/// The host names. The second half replaces lost hosts of the first.
const NAMES: [&str; 10] = ["m1", "m2", "m3", "w1", "r1", "m4", "m5", "m6", "w2", "r2"];

pub(crate) const MANAGERS: [HostId; 3] = [HostId(0), HostId(1), HostId(2)];
pub(crate) const WORKER: HostId = HostId(3);
pub(crate) const REPLICA: HostId = HostId(4);
/// A spare host, which no trial with a bastion needs as a replacement.
pub(crate) const BASTION: &str = "r2";

pub(crate) struct Operator {
    pub(crate) site: Site,
    /// The commands so far, for the report of a failure.
    pub(crate) history: Vec<String>,
    /// The listed hosts that are off.
    lost: Vec<HostId>,
    backups: tempfile::TempDir,
}

impl Operator {
    /// Starts with bare hosts.
    pub(crate) fn new(seed: u64, kind: Kind, has_msr: bool) -> Self {
        let (listed, spare) = NAMES.split_at(4 + usize::from(has_msr));
        let mut site = Site::describe(seed, listed, spare);
        site.kind = kind;
        let mut site = site
            .provision(&CHANNELS, |host, spec| {
                spec.aliases
                    .push(format!("public-{}.example.com", host.0 + 1));
            })
            .with_balancer();
        (site.has_names, site.msr) = (false, "2.9.28");
        Self {
            site,
            history: Vec::new(),
            lost: Vec::new(),
            backups: tempfile::tempdir().unwrap(),
        }
    }

    /// Returns the hosts in the configuration, the managers first.
    pub(crate) fn listed(&self) -> Vec<HostId> {
        self.site
            .hosts
            .keys()
            .map(|name| self.site.id(name))
            .collect()
    }

    pub(crate) fn manager(&self) -> HostId {
        self.listed()[0]
    }

    pub(crate) async fn launchpad(&mut self, line: &str) -> Result<Trace, String> {
        self.launchpad_with(line, None).await
    }

    /// Runs a command line. One from a hint names the configuration and the backups itself.
    pub(crate) async fn launchpad_with(
        &mut self,
        line: &str,
        signals: Signals,
    ) -> Result<Trace, String> {
        let line = match line.split_once(" --config -") {
            Some((start, end)) => format!("{start}{end}"),
            None => format!("{line} --backup-dir {}", self.backups.path().display()),
        };
        let words = Vec::from_iter(line.split_whitespace());
        let ran = self.site.run(&words, signals).await;
        let status = ran.as_ref().map(|ran| ran.status).ok();
        self.history
            .push(format!("$ launchpad {line} => {status:?}"));
        let ran = ran?;
        check_run(&self.site.fleet, &ran).map(|()| ran)
    }

    pub(crate) async fn on(&self, host: HostId, script: &str) -> Result<(), String> {
        match self.site.fleet.run_script(host, script).await {
            0 => Ok(()),
            status => Err(format!("{}: `{script}` ended with {status}", NAMES[host.0])),
        }
    }

    /// Returns what distinguishes this MKE and MSR from new ones: the salted hash of the password, and
    /// the generated certificate. Without MKE, it is the id of the swarm.
    pub(crate) async fn data(&self) -> Result<String, String> {
        if !self.site.kind.has_mke() {
            let inspect = "docker info --format '{{.Swarm.Cluster.ID}}' >/root/state";
            self.on(self.manager(), inspect).await?;
            let read = |host: &mut fleet::host::Host| host.files.text("/root/state").unwrap();
            return Ok(self.site.fleet.host(self.manager(), read));
        }
        let inspect = "docker config inspect ucp-cluster-state >/root/state";
        self.on(self.manager(), inspect).await?;
        let text = self
            .site
            .fleet
            .host(self.manager(), |host| host.files.text("/root/state"));
        let config: Value = serde_json::from_str(&text.unwrap()).unwrap();
        let data = config[0]["Spec"]["Data"].as_str().unwrap();
        let data = base64::prelude::BASE64_STANDARD.decode(data).unwrap();
        let state: Value = serde_json::from_slice(&data).unwrap();
        let registry = self
            .listed()
            .into_iter()
            .find(|host| NAMES[host.0].starts_with('r'));
        let registry = registry.map(|host| self.site.fleet.replica_certificate(host, 443));
        Ok(format!("{} {registry:?}", state["password"]))
    }

    /// Ends the faults of the network and of logins.
    pub(crate) async fn repair_access(&self) {
        for host in (0..NAMES.len()).map(HostId) {
            self.site.fleet.inject(host, Fault::Undo).await;
        }
    }

    pub(crate) async fn recover(&mut self, lost: &[HostId]) -> Result<Trace, String> {
        let names =
            Vec::from_iter(lost.iter().map(|host| self.site.address(NAMES[host.0]))).join(",");
        self.launchpad(&format!("recover --yes --lost {names}"))
            .await
    }

    /// Recovers the swarm while these managers are off, and then lets them return.
    pub(crate) async fn recover_without(&mut self, lost: &[HostId]) -> Result<(), String> {
        lost.iter()
            .for_each(|host| self.site.fleet.power_off(*host));
        settle().await;
        must_succeed(&self.recover(lost).await?)?;
        for host in lost {
            self.site.fleet.power_on(*host).await;
        }
        settle().await;
        Ok(())
    }

    pub(crate) fn lose(&mut self, host: HostId, is_wiped: bool) {
        if is_wiped {
            return self.site.reinstall(host);
        }
        self.site.fleet.power_off(host);
        self.lost.push(host);
    }

    /// Replaces the lost hosts in the configuration. One of the new ones gets `address` in the swarm.
    pub(crate) fn replace_lost(&mut self, address: Option<&str>) {
        for host in std::mem::take(&mut self.lost) {
            if address == Some(&place(NAMES[host.0]).1.to_string()) {
                self.site.reinstall(host);
            } else {
                self.site.hosts.remove(NAMES[host.0]);
                self.site.hosts.insert(NAMES[host.0 + NAMES.len() / 2], "");
            }
        }
    }
}
