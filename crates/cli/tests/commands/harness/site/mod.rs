//! The fixture of all tests of whole commands: simulated hosts, and a configuration for them.

pub(crate) mod fragile;
pub(crate) mod hosts;
pub(crate) mod in_use;
pub(crate) mod kind;
pub(crate) mod pair;
pub(crate) mod stack;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use fleet::build::HostSpec;
use fleet::fault::{Fault, Trigger};
use fleet::{Fleet, HostId};

use self::hosts::{fleet_with_seed, reinstall, sent};
use self::kind::{Kind, PACKAGES};
use super::ran::{Given, Ran, run_words};
use super::shared::shared;
use super::trace::{self, Signals, Trace};

/// An arbitrary start time for the simulated clock.
pub(crate) const EPOCH: Duration = Duration::from_secs(1_795_000_000);

/// The password of MKE, and the start of all other secrets. It must not appear in any output.
pub(crate) const PASSWORD: &str = "s3cret-of-admin";

/// The installed channel, and a newer one.
pub(crate) const CHANNELS: [&str; 2] = ["stable-25.0", "stable-26.1"];

/// Simulated hosts, and the configuration that the next command will use. A clone shares the hosts.
#[derive(Clone)]
pub(crate) struct Site {
    pub(crate) fleet: Fleet,
    /// All hosts, in fleet order. The first letter of a name gives the role: `m`, `w` or `r` (MSR).
    specs: Vec<HostSpec>,
    /// The order of the hosts in the configuration, unless it is alphabetical.
    pub(crate) order: Vec<&'static str>,
    /// Whether the hosts have the key `name`. Without it, launchpad calls them by their addresses.
    pub(crate) has_names: bool,
    pub(crate) bastion: Option<&'static str>,
    /// Whether Windows hosts are reached over WinRM.
    pub(crate) uses_win_rm: bool,
    /// The hosts in the configuration, each with its extra keys.
    pub(crate) hosts: BTreeMap<&'static str, &'static str>,
    pub(crate) name: &'static str,
    /// Set it before [`Site::provision`].
    pub(crate) kind: Kind,
    pub(crate) channel: &'static str,
    pub(crate) mke: &'static str,
    pub(crate) msr: &'static str,
    /// The keys of `spec.cluster`.
    pub(crate) cluster: &'static str,
    /// Whether `apply` drains a node for a restart with new settings, as it does by default.
    drains_always: bool,
    /// Text replacements to apply to the configuration.
    pub(crate) edits: Vec<(&'static str, &'static str)>,
}

impl Site {
    /// Installs a cluster on the hosts in `names`, and leaves the `spare` hosts bare.
    pub(crate) async fn installed(names: &[&'static str], spare: &[&'static str]) -> Self {
        Self::installed_with(names, spare, &[]).await
    }

    /// Like [`Site::installed`], with text replacements for the configuration.
    pub(crate) async fn installed_with(
        names: &[&'static str],
        spare: &[&'static str],
        edits: &[(&'static str, &'static str)],
    ) -> Self {
        Self::installed_as(Kind::Mke, names, spare, edits).await
    }

    /// Like [`Site::installed_with`], for any kind.
    pub(crate) async fn installed_as(
        kind: Kind,
        names: &[&'static str],
        spare: &[&'static str],
        edits: &[(&'static str, &'static str)],
    ) -> Self {
        let edited = |site| Self {
            kind,
            edits: edits.to_vec(),
            ..site
        };
        let fleet = shared((kind, names, spare, edits), async || {
            let site = edited(Self::describe(1, names, spare)).provision(&CHANNELS, |_, _| ());
            site.expect("apply", 0).await;
            settle().await;
            site.fleet
        });
        edited(Self {
            fleet,
            ..Self::describe(1, names, spare)
        })
    }

    /// Installs a cluster in which the host `windows` runs Windows.
    pub(crate) async fn installed_with_windows(names: &[&'static str], windows: &str) -> Self {
        let site = Self::describe(1, names, &[]).provision(&CHANNELS, |_, spec| {
            if spec.name == windows {
                "windows-2022".clone_into(&mut spec.profile);
            }
        });
        site.expect("apply", 0).await;
        settle().await;
        site
    }

    /// Returns bare hosts, and a configuration with those in `names`.
    pub(crate) fn bare(names: &[&'static str], spare: &[&'static str]) -> Self {
        Self::describe(1, names, spare).provision(&CHANNELS, |_, _| ())
    }

    /// Creates the bare hosts as `adjust` leaves them, and the servers that an install needs.
    pub(crate) fn provision(
        mut self,
        channels: &[&str],
        adjust: impl Fn(HostId, &mut HostSpec),
    ) -> Self {
        for (index, spec) in self.specs.iter_mut().enumerate() {
            self.kind.adjust(spec);
            adjust(HostId(index), spec);
            self.fleet.add_host(spec).unwrap();
        }
        self.kind.add_archive(&self.fleet);
        for channel in channels {
            self.fleet.add_engine_repository(config::REPO_URL, channel);
        }
        self.fleet.add_registry("docker.io");
        self
    }

    /// Returns a site whose hosts [`Site::provision`] has yet to create. The seed selects ids and delays.
    pub(crate) fn describe(seed: u64, names: &[&'static str], spare: &[&'static str]) -> Self {
        Self {
            fleet: fleet_with_seed(seed),
            specs: names.iter().chain(spare).copied().map(spec).collect(),
            order: Vec::new(),
            has_names: true,
            bastion: None,
            uses_win_rm: false,
            hosts: names.iter().map(|name| (*name, "")).collect(),
            name: "toy",
            kind: Kind::Mke,
            channel: CHANNELS[0],
            mke: "3.8.8",
            msr: "2.9.27",
            cluster: "",
            drains_always: true,
            edits: Vec::new(),
        }
    }

    /// Puts a load balancer in front of the managers.
    pub(crate) fn with_balancer(mut self) -> Self {
        if !self.kind.has_mke() {
            return self;
        }
        let managers = self.specs.iter().filter(|spec| spec.name.starts_with('m'));
        self.fleet.balance(
            "mke.example.com",
            managers.map(|spec| self.id(&spec.name)).collect(),
        );
        self.edits
            .push(("--san=10.77.1.1", "--san=mke.example.com"));
        self
    }

    /// Returns the address at which launchpad reaches a host: its alias, if it has one.
    pub(crate) fn address(&self, name: &str) -> String {
        let alias = self.specs[self.id(name).0].aliases.first().cloned();
        alias.unwrap_or_else(|| place(name).1.to_string())
    }

    fn host_entry(&self, name: &str) -> String {
        let login = |name| format!("address: {}, user: lab", self.address(name));
        let jump = self
            .bastion
            .map(|one| format!(", bastion: {{{}}}", login(one)));
        let keys = login(name) + &jump.unwrap_or_default();
        let connection =
            if self.uses_win_rm && self.specs[self.id(name).0].profile.starts_with("windows") {
                format!("winRM: {{{keys}, password: {PASSWORD}-winrm, useNTLM: true}}")
            } else {
                format!("ssh: {{{keys}}}")
            };
        let label = String::from_iter(self.has_names.then(|| format!("name: {name}, ")));
        format!(
            "{{{label}role: {}, {connection}, {}}}",
            place(name).0,
            self.hosts[name]
        )
    }

    pub(crate) fn config(&self) -> String {
        let mut names = Vec::from_iter(self.hosts.keys());
        names.sort_by_key(|name| self.order.iter().position(|one| one == *name));
        let hosts = Vec::from_iter(names.into_iter().map(|name| self.host_entry(name)));
        let has_msr = self.hosts.keys().any(|name| name.starts_with('r'));
        let msr = has_msr.then(|| format!("msr: {{version: {}}}", self.msr));
        let msr = msr.unwrap_or_default();
        let Self {
            name,
            channel,
            mke,
            cluster,
            ..
        } = self;
        let mcr = match self.kind {
            Kind::Mke | Kind::Channel => format!("channel: {channel}"),
            Kind::Packages => format!("packages: [{}]", PACKAGES.join(", ")),
            Kind::Debian12 | Kind::Debian13 => String::new(),
        };
        let mke = self.kind.has_mke().then(|| {
            format!("mke: {{version: {mke}, adminUsername: admin, adminPassword: {PASSWORD}, installFlags: [--san=10.77.1.1]}}")
        });
        let mke = mke.unwrap_or_default();
        let kind = self.kind.name();
        let text = format!(
            "apiVersion: launchpad.mirantis.com/mke/v1.6
kind: {kind}
metadata: {{name: {name}}}
spec:
  hosts: [{}]
  mcr: {{{mcr}}}
  {mke}
  cluster: {{{cluster}}}
  {msr}
",
            hosts.join(", ")
        );
        let text = self.edits.iter().fold(text, |text, (old, new)| {
            assert_has(&text, old);
            text.replace(old, new)
        });
        if self.drains_always {
            text
        } else if text.contains("update: {") {
            text.replace("update: {", "update: {drain: upgrades, ")
        } else {
            text.replace("  mcr:", "  update: {drain: upgrades}\n  mcr:")
        }
    }

    /// Like [`Site::installed`], but `apply` restarts engines with new settings without a drain.
    pub(crate) async fn undrained(names: &[&'static str], spare: &[&'static str]) -> Self {
        Self {
            drains_always: false,
            ..Self::installed(names, spare).await
        }
    }

    pub(crate) fn id(&self, name: &str) -> HostId {
        HostId(self.specs.iter().position(|one| one.name == name).unwrap())
    }

    /// Calls [`trace::run`] with the configuration.
    pub(crate) async fn run(&self, words: &[&str], signals: Signals) -> Result<Trace, String> {
        trace::run(&self.fleet, self.config(), words, signals).await
    }

    /// Runs a command and asserts that it exits with `status`.
    pub(crate) async fn expect(&self, line: &str, status: u8) -> Ran {
        self.expect_with(Given::default(), line, status).await
    }

    /// Returns the host that would execute the step of a command that begins with `what`.
    pub(crate) async fn executor(&self, line: &str, what: &str) -> String {
        let plan = self
            .expect(&format!("{line} --dry-run --output json"), 3)
            .await;
        let plan: serde_json::Value = serde_json::from_str(&plan.stdout).unwrap();
        let mut steps = plan["steps"].as_array().unwrap().iter();
        let step = steps.find(|step| step["what"].as_str().unwrap().starts_with(what));
        step.unwrap()["host"].as_str().unwrap().to_owned()
    }

    pub(crate) async fn expect_with(&self, given: Given, line: &str, status: u8) -> Ran {
        self.fleet.forget_counts();
        let words: Vec<&str> = line.split(' ').collect();
        let ran = run_words(&self.fleet, &self.config(), &words, given).await;
        assert_eq!(ran.status, status, "{line}: {}{}", ran.stdout, ran.stderr);
        ran
    }

    /// Runs a command in the home directory of an earlier one.
    pub(crate) async fn expect_after(&self, earlier: Ran, line: &str, status: u8) -> Ran {
        let given = Given {
            home: Some(earlier.home),
            ..Given::default()
        };
        self.expect_with(given, line, status).await
    }

    /// Runs a command and asserts that it fails before any change.
    pub(crate) async fn refused(&self, line: &str) -> Ran {
        let ran = self.expect(line, 1).await;
        assert_eq!(sent(&self.fleet).1, 0, "{}", ran.stderr);
        ran
    }

    /// Runs a command and asserts that it fails with `reason` before any change.
    pub(crate) async fn expect_refusal(&self, line: &str, reason: &str) -> Ran {
        let ran = self.refused(line).await;
        assert_has(&ran.stderr, reason);
        ran
    }

    /// Runs a script as root and asserts that it succeeds.
    pub(crate) async fn on(&self, name: &str, script: &str) {
        let status = self.fleet.run_script(self.id(name), script).await;
        assert_eq!(status, 0, "{name}: {script}");
    }

    /// Asserts that the first manager lists exactly these swarm nodes.
    pub(crate) async fn assert_nodes(&self, names: &str) {
        let list = "docker node ls --format '{{.Hostname}}' | sort | tr '\\n' ' '";
        let manager = self.hosts.keys().next().unwrap();
        self.on(manager, &format!("test \"$({list})\" = '{names} '"))
            .await;
    }

    pub(crate) fn node_id(&self, name: &str) -> String {
        self.fleet
            .world(|world| world.engine(self.id(name)).membership.clone().unwrap().node)
    }

    /// Protects the cluster, and lists the current nodes of these hosts in `spec.cluster.remove`.
    pub(crate) fn permit_removal(&mut self, names: &[&str]) {
        let ids = Vec::from_iter(names.iter().map(|name| self.node_id(name)));
        self.cluster = format!("protect: true, remove: [{}]", ids.join(", ")).leak();
    }

    pub(crate) fn make_leader(&self, name: &str) {
        self.fleet.world(|world| {
            let node = world.engine(self.id(name)).membership.clone().unwrap().node;
            world.swarm_mut(0).leader = Some(node);
        });
    }

    /// Makes an engine accept requests but never respond. The swarm node stays healthy.
    pub(crate) async fn hang_engine(&self, name: &str) {
        let now = Trigger::At(self.fleet.elapsed());
        self.fleet
            .schedule_fault(self.id(name), now, Fault::HangEngine(None));
        settle().await;
    }

    /// Replaces a host with a bare host at the same address.
    pub(crate) fn reinstall(&self, host: HostId) {
        reinstall(&self.fleet, host, &self.specs[host.0]);
    }

    /// Like [`Site::wipe`], with another operating system.
    pub(crate) async fn change_system(&mut self, name: &str, profile: &str) {
        let host = self.id(name);
        profile.clone_into(&mut self.specs[host.0].profile);
        self.wipe(name).await;
    }

    /// Like [`Site::reinstall`], and waits until the managers have noticed.
    pub(crate) async fn wipe(&self, name: &str) {
        self.reinstall(self.id(name));
        settle().await;
    }
}

/// Returns the role of a host, and its address in the swarm.
pub(crate) fn place(name: &str) -> (&'static str, IpAddr) {
    let (role, first) = match &name[..1] {
        "m" => ("manager", 0),
        "w" => ("worker", 10),
        "b" => ("bastion", 240),
        _ => ("msr", 20),
    };
    (
        role,
        [10, 77, 1, first + name[1..].parse::<u8>().unwrap()].into(),
    )
}

fn spec(name: &str) -> HostSpec {
    let mut spec = HostSpec::new(name, place(name).1);
    "lab".clone_into(&mut spec.login);
    spec
}

/// Waits long enough for the managers to notice a change.
pub(crate) async fn settle() {
    tokio::time::sleep(Duration::from_secs(60)).await;
}

/// Asserts that `text` contains `part`, which may be wrapped there.
#[track_caller]
pub(crate) fn assert_has(text: &str, part: &str) {
    let unwrapped = || Vec::from_iter(text.lines().map(str::trim)).join(" ");
    let is_found = text.contains(part) || unwrapped().contains(part);
    assert!(is_found, "`{part}` is not in:\n{text}");
}
