//! A fixture for tests that change the configuration of an installed cluster with named hosts.

use fleet::fault::{Fault, Trigger};

use super::*;

/// Simulated hosts, and the configuration that the next command will use.
pub(crate) struct Site {
    pub(crate) fleet: Fleet,
    /// All host names, in fleet order. The first letter gives the role: `m`, `w` or `r` (MSR).
    names: Vec<&'static str>,
    /// The hosts in the configuration, each with its extra keys.
    pub(crate) hosts: BTreeMap<&'static str, &'static str>,
    pub(crate) name: &'static str,
    pub(crate) channel: &'static str,
    pub(crate) mke: &'static str,
    pub(crate) msr: &'static str,
    /// The keys of `spec.cluster`.
    pub(crate) cluster: &'static str,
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
        let edited = |site| Self {
            edits: edits.to_vec(),
            ..site
        };
        let fleet = shared((names, spare, edits), async || {
            let site = edited(Self::bare(names, spare));
            site.expect("apply", 0).await;
            settle().await;
            site.fleet
        });
        edited(Self::on_fleet(fleet, names, spare))
    }

    /// Installs a cluster in which the host `windows` runs Windows.
    pub(crate) async fn installed_with_windows(names: &[&'static str], windows: &str) -> Self {
        let site = Self::bare_with(names, &[], Some(windows));
        site.expect("apply", 0).await;
        settle().await;
        site
    }

    /// Returns bare hosts, and a configuration with those in `names`.
    pub(crate) fn bare(names: &[&'static str], spare: &[&'static str]) -> Self {
        Self::bare_with(names, spare, None)
    }

    fn bare_with(names: &[&'static str], spare: &[&'static str], windows: Option<&str>) -> Self {
        let site = Self::on_fleet(empty_fleet(), names, spare);
        for name in &site.names {
            let mut spec = spec(name);
            if windows == Some(name) {
                "windows-2022".clone_into(&mut spec.profile);
            }
            site.fleet.add_host(&spec).unwrap();
        }
        site.fleet.add_archive();
        for channel in ["stable-25.0", "stable-26.1"] {
            site.fleet.add_engine_repository(config::REPO_URL, channel);
        }
        site.fleet.add_registry("docker.io");
        site
    }

    fn on_fleet(fleet: Fleet, names: &[&'static str], spare: &[&'static str]) -> Self {
        Self {
            fleet,
            names: [names, spare].concat(),
            hosts: names.iter().map(|name| (*name, "")).collect(),
            name: "toy",
            channel: "stable-25.0",
            mke: "3.8.8",
            msr: "2.9.27",
            cluster: "",
            edits: Vec::new(),
        }
    }

    pub(crate) fn config(&self) -> String {
        let host = |(name, more): (&&str, &&str)| {
            let (role, address) = place(name);
            let address = std::net::IpAddr::from(address);
            format!(
                "{{name: {name}, role: {role}, ssh: {{address: {address}, user: lab}}, {more}}}"
            )
        };
        let hosts: Vec<String> = self.hosts.iter().map(host).collect();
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
        let text = format!(
            "apiVersion: launchpad.mirantis.com/mke/v1.6
kind: mke
metadata: {{name: {name}}}
spec:
  hosts: [{}]
  mcr: {{channel: {channel}}}
  mke: {{version: {mke}, adminUsername: admin, adminPassword: {PASSWORD}, installFlags: [--san=10.77.1.1]}}
  cluster: {{{cluster}}}
  {msr}
",
            hosts.join(", ")
        );
        self.edits.iter().fold(text, |text, (old, new)| {
            assert_has(&text, old);
            text.replace(old, new)
        })
    }

    pub(crate) fn id(&self, name: &str) -> HostId {
        HostId(self.names.iter().position(|one| *one == name).unwrap())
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
    pub(crate) async fn wipe(&self, name: &str) {
        self.fleet.power_off(self.id(name));
        let spare = hosts::fleet(2, EPOCH);
        spare.add_host(&spec(name)).unwrap();
        let fresh = spare.world(|world| world.hosts.remove(0));
        self.fleet
            .world(|world| world.hosts[self.id(name).0] = fresh);
        settle().await;
    }
}

/// Returns the role and the address of a host.
fn place(name: &str) -> (&'static str, [u8; 4]) {
    let (role, first) = match &name[..1] {
        "m" => ("manager", 0),
        "w" => ("worker", 10),
        _ => ("msr", 20),
    };
    (role, [10, 77, 1, first + name[1..].parse::<u8>().unwrap()])
}

fn spec(name: &str) -> HostSpec {
    let mut spec = HostSpec::new(name, place(name).1.into());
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
