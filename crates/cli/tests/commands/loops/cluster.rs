//! A simulated four-host cluster, and helpers that run commands against it.

use std::cell::OnceCell;
use std::io::Cursor;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cli::world::Capture;
use fleet::build::HostSpec;
use fleet::host::Init;
use fleet::{Checkpoint, Fleet, HostId};
use phase::{Envelope, Sink};
use tokio::sync::mpsc::UnboundedReceiver;

use crate::harness::shared::{checkpoint, restore};
use crate::harness::{self, run_judged};
use crate::loops::trial::must_succeed;
use crate::{empty_fleet, fleet_with_seed};

/// A secret that must not appear in any output.
pub(crate) const SECRET: &str = "correct-horse-battery";

/// The name and last address octet of each host.
pub(crate) const HOSTS: [(&str, u8); 4] = [("m1", 11), ("m2", 12), ("m3", 13), ("w1", 21)];

/// The name and last address octet of the bastion, which is added to the fleet after [`HOSTS`].
pub(crate) const BASTION: (&str, u8) = ("b1", 250);

/// The release of MKE that a cluster is installed with.
pub(crate) const FIRST_RELEASE: &str = "3.8.8";

/// The default host order, as in [`HOSTS`].
pub(crate) const ORDER: [usize; 4] = [0, 1, 2, 3];

/// The timeout of the command that probes repositories.
const PROBE_TIMEOUT: Duration = Duration::from_secs(150);

/// Runs a future on a new runtime with its own simulated clock.
pub(crate) fn block_on_simulated<T>(work: impl Future<Output = T>) -> T {
    rehearsal::runtime().unwrap().block_on(work)
}

/// The operating system of a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Machine {
    /// Ubuntu 22.04.
    Plain,
    /// Ubuntu 22.04 with OpenRC instead of systemd.
    OpenRc,
    /// Ubuntu 26.04, with uutils coreutils and sudo-rs.
    Rust,
    /// Windows Server 2022, for workers.
    Windows,
}

/// Three Linux managers and a Windows worker.
pub(crate) const WITH_WINDOWS: [Machine; 4] = [
    Machine::Plain,
    Machine::Plain,
    Machine::Plain,
    Machine::Windows,
];

/// Waits for background activity on the hosts to finish.
pub(crate) async fn settle() {
    tokio::time::sleep(Duration::from_secs(120)).await;
}

/// The result of a command.
pub(crate) struct Ran {
    pub(crate) status: u8,
    /// The combined stdout and stderr.
    pub(crate) printed: String,
    /// All emitted events, as JSON lines.
    pub(crate) event_log: String,
}

impl Ran {
    /// Returns the titles of the commands that a host of [`HOSTS`] has received.
    pub(crate) fn titles(&self, host: HostId) -> Vec<String> {
        let address = format!("10.0.0.{}", HOSTS[host.0].1);
        let events = self
            .event_log
            .lines()
            .map(|line| serde_json::from_str(line).unwrap());
        // The port check uses one session on each host, but emits no command event.
        let is_host_command = |event: &serde_json::Value| {
            event["event"] == "command-started" && event["host"] == address.as_str()
                || event["event"] == "step-started" && event["step"]["phase"] == "check-ports"
        };
        events
            .filter(is_host_command)
            .map(|event| event["command"].as_str().unwrap_or("test ports").to_owned())
            .collect()
    }

    /// Returns the file of the backup that the run has made of a release of MKE.
    pub(crate) fn backup_of(&self, release: &str) -> Option<&str> {
        let start = format!("The backup of MKE {release} is in `");
        let mut lines = self.printed.lines();
        lines.find_map(|line| line.strip_prefix(&start)?.strip_suffix('`'))
    }

    /// Returns whether the vendor's installer refuses to continue an upgrade that was killed between
    /// two of its steps, and the hint names the way back.
    pub(crate) fn advises_restore(&self) -> bool {
        let signs = [
            "several services ucp-worker-agent",
            "restore the backup from before",
        ];
        signs.iter().all(|sign| self.printed.contains(sign))
    }

    /// Returns the number, from 1, of the first command on `host` that starts with `title`.
    pub(crate) fn number_of(&self, host: HostId, title: &str) -> u64 {
        let titles = self.titles(host);
        let at = titles.iter().position(|one| one.starts_with(title));
        at.unwrap_or_else(|| panic!("no command `{title}` among {titles:#?}")) as u64 + 1
    }
}

/// The cluster under test, and the settings for its configuration.
#[derive(Clone)]
pub(crate) struct Cluster {
    pub(crate) fleet: Fleet,
    /// The order of the hosts in the configuration.
    pub(crate) order: Vec<usize>,
    /// The configured MCR channel.
    pub(crate) channel: &'static str,
    /// A channel with newer engines.
    pub(crate) newer_channel: &'static str,
    /// Whether the hosts are reached through a bastion.
    pub(crate) has_bastion: bool,
    /// The configured MKE version.
    pub(crate) mke: &'static str,
    /// Whether the configuration includes settings that were added after the initial install.
    pub(crate) is_changed: bool,
    /// Whether the extra settings include a proxy.
    pub(crate) has_proxy: bool,
    /// Whether the last host has the MSR role.
    has_registry: bool,
    /// Whether the worker runs Windows.
    has_windows: bool,
    /// Whether the Windows worker is reached over WinRM.
    pub(crate) uses_win_rm: bool,
}

/// The hosts of a trial.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Site {
    /// The seed of the fleet, which selects only ids and delays.
    pub(crate) seed: u64,
    pub(crate) order: [usize; 4],
    pub(crate) machines: [Machine; 4],
    pub(crate) has_registry: bool,
    pub(crate) uses_win_rm: bool,
    pub(crate) has_bastion: bool,
}

impl Site {
    pub(crate) const PLAIN: Self = Self {
        seed: 1,
        order: ORDER,
        machines: [Machine::Plain; 4],
        has_registry: false,
        uses_win_rm: false,
        has_bastion: false,
    };

    /// Five out of eight seeds select a special setup: OpenRC, Ubuntu 26.04 on all hosts,
    /// Ubuntu 26.04 on some hosts, an MSR host, or a Windows worker.
    pub(crate) fn of(seed: u64, order: [usize; 4]) -> Self {
        let machines = match seed % 8 {
            2 => [Machine::Rust; 4],
            5 => [Machine::Rust, Machine::Plain, Machine::Plain, Machine::Rust],
            6 => WITH_WINDOWS,
            7 => [Machine::OpenRc; 4],
            _ => [Machine::Plain; 4],
        };
        Self {
            seed,
            order,
            machines,
            has_registry: seed % 8 == 3,
            uses_win_rm: seed % 16 == 14,
            has_bastion: seed % 4 == 1,
        }
    }

    /// Returns the bare hosts.
    pub(crate) fn build(&self) -> Cluster {
        let cluster = Cluster {
            has_registry: self.has_registry,
            uses_win_rm: self.uses_win_rm,
            ..Cluster::with(self.seed, &self.order, self.machines)
        };
        match self.has_bastion {
            true => cluster.behind_a_bastion(),
            false => cluster,
        }
    }
}

/// The installed cluster of a site. A trial needs it twice, and installs it once.
pub(crate) struct Installed {
    pub(crate) site: Site,
    saved: OnceCell<(Cluster, Checkpoint)>,
}

impl Installed {
    pub(crate) fn on(site: &Site) -> Self {
        Self {
            site: *site,
            saved: OnceCell::new(),
        }
    }

    /// Returns a cluster that no command has used since the install.
    pub(crate) async fn cluster(&self) -> Result<Cluster, String> {
        if self.saved.get().is_none() {
            let mut cluster = self.site.build();
            must_succeed(&cluster.run(&["apply"], None).await?)?;
            // MKE is still starting containers when the command ends.
            settle().await;
            cluster.fleet.forget_counts();
            // The supervisor of OpenRC is a running process, which a checkpoint cannot hold.
            if self.site.machines.contains(&Machine::OpenRc) {
                return Ok(cluster);
            }
            let saved = checkpoint(std::mem::replace(&mut cluster.fleet, empty_fleet())).await;
            self.saved.get_or_init(|| (cluster, saved));
        }
        let (cluster, saved) = self.saved.get().unwrap();
        Ok(Cluster {
            fleet: restore(saved),
            ..cluster.clone()
        })
    }
}

impl Cluster {
    /// Returns four bare hosts with the given operating systems.
    pub(crate) fn with(seed: u64, order: &[usize], machines: [Machine; 4]) -> Self {
        let fleet = fleet_with_seed(seed);
        for ((name, last), machine) in HOSTS.into_iter().zip(machines) {
            let mut spec = HostSpec::new(name, [10, 0, 0, last].into());
            match machine {
                Machine::Plain => {}
                Machine::OpenRc => spec.init = Init::OpenRc,
                Machine::Rust => "ubuntu-26.04".clone_into(&mut spec.profile),
                Machine::Windows => "windows-2022".clone_into(&mut spec.profile),
            }
            let host = fleet.add_host(&spec).unwrap();
            if machine == Machine::Windows {
                let password = format!("{SECRET}-winrm");
                fleet.set_password(host, &password).unwrap();
            }
        }
        fleet.add_archive();
        // Older channels have no packages for Ubuntu 26.04.
        let (channel, newer_channel) = match machines.contains(&Machine::Rust) {
            true => ("stable-29.8.0", "stable-29.9.0"),
            false => ("stable-25.0", "stable-26.1"),
        };
        for channel in [channel, newer_channel] {
            fleet.add_engine_repository("https://repos.mirantis.com", channel);
        }
        fleet.add_registry("docker.io");
        let managers = HOSTS.iter().filter(|(name, _)| name.starts_with('m'));
        let managers = (0..managers.count()).map(HostId).collect();
        fleet.balance("mke.example.com", managers);
        fleet.audit();
        Self {
            fleet,
            order: order.to_vec(),
            channel,
            newer_channel,
            has_bastion: false,
            mke: FIRST_RELEASE,
            is_changed: false,
            has_proxy: !machines.contains(&Machine::OpenRc),
            has_registry: false,
            has_windows: machines.contains(&Machine::Windows),
            uses_win_rm: false,
        }
    }

    /// Adds a bastion in front of the hosts.
    pub(crate) fn behind_a_bastion(mut self) -> Self {
        let (name, last) = BASTION;
        let spec = HostSpec::new(name, [10, 0, 0, last].into());
        self.fleet.add_host(&spec).unwrap();
        self.has_bastion = true;
        self
    }

    fn config(&self) -> String {
        let way = if self.has_bastion {
            format!(", bastion: {{address: 10.0.0.{}, user: ubuntu}}", BASTION.1)
        } else {
            String::new()
        };
        let mut hosts = String::new();
        for index in &self.order {
            let (name, last) = HOSTS[*index];
            let role = match (name.starts_with('m'), self.has_registry) {
                (true, _) => "manager",
                (false, false) => "worker",
                (false, true) => "msr",
            };
            let more = match (self.is_changed, self.has_proxy) {
                (false, _) => "",
                (true, false) => "    mcrConfig: {debug: true}\n",
                (true, true) => {
                    "    mcrConfig: {debug: true}\n    environment: {HTTP_PROXY: \
                     http://10.0.0.9:3128}\n"
                }
            };
            let hook = match self.has_windows && role == "worker" {
                true => "whoami",
                false => "test -e /etc/hosts",
            };
            let (block, login) = match self.uses_win_rm && role == "worker" {
                true => (
                    "winRM",
                    format!(", password: {SECRET}-winrm, useNTLM: true"),
                ),
                false => ("ssh", String::new()),
            };
            hosts.push_str(&format!(
                "  - role: {role}\n    {block}: {{address: 10.0.0.{last}, user: ubuntu{login}{way}}}\n{more}    \
                 hooks: {{apply: {{before: [hostname], after: [\"{hook}\"]}}}}\n"
            ));
        }
        let (channel, mke) = (self.channel, self.mke);
        let msr = match self.has_registry {
            true => "  msr: {version: 2.9.28, replicaIDs: sequential}\n",
            false => "",
        };
        let network = if self.has_windows {
            ", --calico-vxlan=true"
        } else {
            ""
        };
        let (license, cloud) = match self.is_changed {
            false => (String::new(), String::new()),
            true => (
                format!(", license: {SECRET}-license"),
                format!("    cloud: {{provider: azure, configData: {SECRET}-cloud}}\n"),
            ),
        };
        format!(
            "apiVersion: launchpad.mirantis.com/mke/v1.6\nkind: mke\nmetadata: {{name: loop}}\n\
             spec:\n  hosts:\n{hosts}  mcr: {{channel: {channel}, prune: true{license}}}\n  mke:\n    \
             version: {mke}\n    adminUsername: admin\n    adminPassword: {SECRET}\n    \
             installFlags: [--san=mke.example.com, --force-minimums{network}]\n{cloud}{msr}"
        )
    }

    /// Calls [`run`] with the cluster's configuration.
    pub(crate) async fn run(
        &self,
        words: &[&str],
        signals: Option<UnboundedReceiver<i32>>,
    ) -> Result<Ran, String> {
        run(&self.fleet, self.config(), words, signals).await
    }

    /// Returns the number of commands sent to each host since the last [`Fleet::forget_counts`].
    pub(crate) fn counts(&self) -> Vec<(HostId, u64)> {
        let sent = self.fleet.sent();
        let count = |index: usize| {
            let host = HostId(index);
            (
                host,
                sent.iter().filter(|one| one.host == host).count() as u64,
            )
        };
        (0..HOSTS.len()).map(count).collect()
    }
}

/// Returns the `World` for a command that reads its configuration from stdin.
pub(crate) fn world(
    fleet: &Fleet,
    config: String,
    printed: &Capture,
    signals: Option<UnboundedReceiver<i32>>,
) -> cli::World {
    let seed = fleet.elapsed().as_millis() as u64;
    let mut world = harness::world(fleet, seed, printed, printed);
    world.stdin = Box::new(Cursor::new(config));
    if let Some(signals) = signals {
        world.signals = signals;
    }
    world
}

/// Runs a command. Fails if it exceeds six hours of simulated time or violates an invariant.
pub(crate) async fn run(
    fleet: &Fleet,
    config: String,
    words: &[&str],
    signals: Option<UnboundedReceiver<i32>>,
) -> Result<Ran, String> {
    run_amended(fleet, config, words, signals, None).await
}

/// Like [`run`], with modified phases.
pub(crate) async fn run_amended(
    fleet: &Fleet,
    config: String,
    words: &[&str],
    signals: Option<UnboundedReceiver<i32>>,
    amend_phases: Option<cli::world::AmendPhases>,
) -> Result<Ran, String> {
    let printed = Capture::default();
    let event_log = EventRecorder::default();
    let mut world = world(fleet, config, &printed, signals);
    world.amend_phases = amend_phases;
    world.listeners.push(Arc::new(event_log.clone()));
    let line = [&[words[0], "-c", "-"], &words[1..]].concat();
    let limit = Duration::from_secs(6 * 3600);
    let status = tokio::time::timeout(limit, run_judged(fleet, world, &line)).await;
    let printed = printed.text();
    let Ok(status) = status else {
        return Err(format!(
            "{words:?} did not end within six hours:\n{printed}"
        ));
    };
    let status = status.map_err(|broken| broken + &printed)?;
    wait_for_probes(fleet).await;
    Ok(Ran {
        status,
        printed,
        event_log: event_log.text(),
    })
}

/// Returns whether a line of a snapshot is about the temporary directory of an apt probe.
pub(crate) fn is_scratch(line: &str) -> bool {
    line.contains(" file /run/launchpad-apt.")
}

/// Waits for apt probes that have outlived their run, as they may after a second Ctrl-C. Until they
/// end, their directories look like leaks to `check_run`, which reports any that remain.
async fn wait_for_probes(fleet: &Fleet) {
    let has_scratch = || fleet.snapshots().keys().any(|key| is_scratch(key));
    let deadline = fleet.elapsed() + PROBE_TIMEOUT;
    while !fleet.violations().is_empty() && fleet.elapsed() < deadline && has_scratch() {
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

/// A sink that records events as JSON lines.
#[derive(Clone, Default)]
struct EventRecorder(Arc<Mutex<String>>);

impl EventRecorder {
    fn text(&self) -> String {
        self.0.lock().unwrap().clone()
    }
}

impl Sink for EventRecorder {
    fn receive(&self, envelope: &Envelope) {
        let line = serde_json::to_string(envelope).unwrap();
        let mut text = self.0.lock().unwrap();
        text.push_str(&line);
        text.push('\n');
    }
}
