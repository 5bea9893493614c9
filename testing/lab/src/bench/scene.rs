//! Gives the hosts and the configuration what a sample needs, before the clock starts.

use anyhow::Result;
use futures_util::future::try_join_all;
use serde_json::{Value, json};

use super::Kind;
use crate::case::TestContext;
use crate::lab::services::MKE_VERSIONS;
use crate::lab::updates::{install_initial_packages, offer};
use crate::lab::{Config, Host, Lab, Name, cluster};
use crate::recipe::host::USER;
use crate::recipe::packages::NEW_CHANNEL;

const MANAGERS: [&str; 3] = ["m1", "m2", "m3"];

/// Installs what Debian's cloud images have, and Ansible needs. The hosts of all tools get it.
const PYTHON: &str = "set -e
    apt-get update -q
    DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends python3 python3-apt
    rm -r /var/lib/apt/lists/*_* /var/cache/apt/*.bin
    # Ansible takes the time of this directory for that of the last update.
    touch -d @0 /var/lib/apt/lists";

/// Adds an index with about as many packages and dependencies as Debian 12 has. The lab's own has a few hundred.
const LARGE_INDEX: &str = r#"set -e
mkdir /var/lib/lab-index 2>/dev/null || exit 0
awk 'BEGIN { for (n = 0; n < 63000; n++) {
    printf "Package: filler%d\nVersion: 1.%d\nArchitecture: amd64\nMaintainer: Lab\nDepends: libc6", n, n
    for (k = 2; k < 7; k++) printf ", filler%d (>= 1.0)", n / k
    printf "\nFilename: filler%d.deb\nSize: 1\nSHA256: %064d\nDescription: %0500d\n\n", n, n, n
} }' >/var/lib/lab-index/Packages
cd /var/lib/lab-index
printf 'Date: %s\nSHA256:\n %s %s Packages\n' "$(date -Ru)" "$(sha256sum <Packages | cut -c -64)" \
    "$(wc -c <Packages)" >Release
echo 'deb [trusted=yes] copy:/var/lib/lab-index ./' >/etc/apt/sources.list.d/index.list
# Like real hosts, these have an index before the first sample.
apt-get update"#;

const SERVICES: &str = "set -e
    docker service create --detach --name pair --replicas 2 --init busybox:1 sleep 86400
    docker service create --detach --name agent --mode global --init busybox:1 sleep 86400";

/// Succeeds once all tasks have run for five seconds, so that no tool waits for those of the previous sample.
const HAS_SETTLED: &str = "[ $(docker service ps --filter desired-state=running --format '{{.CurrentState}}' pair agent |
    grep -cE 'Running (([5-9]|[0-9]{2}) seconds|.*(minute|hour))') = $(($(docker node ls --quiet | wc -l) + 2)) ]";

/// The state from which a work starts.
#[derive(Clone, Copy)]
pub(super) enum Scene {
    Bare,
    /// Whatever the previous work has left.
    Unchanged,
    Settled,
    /// The hosts have the first versions of the stand-in packages, and are offered this repository.
    Offered(&'static str),
    NewSetting,
    NewEngines,
    NewMke,
    BackedUp,
    /// Two of three managers are lost.
    WithoutQuorum,
    /// Bare hosts have replaced all managers.
    NewManagers,
}

impl Scene {
    /// Returns whether the tool must have made a backup. That of a restore precedes the recovery, too.
    pub(super) fn needs_backup(self) -> bool {
        matches!(
            self,
            Self::BackedUp | Self::WithoutQuorum | Self::NewManagers
        )
    }
}

/// What the tools need to know about the running hosts.
pub(super) struct Cluster {
    pub(super) kind: Kind,
    /// The hosts of the configuration, including lost ones.
    pub(super) hosts: Vec<Host>,
    /// The values that differ from the lab's default configuration.
    edits: Vec<(&'static str, Value)>,
    /// The installed or wanted version of MKE.
    pub(super) mke: &'static str,
    /// Counts the samples, so that each gets a new setting.
    pub(super) sample: usize,
    /// The path of launchpad's backup. It is empty for another tool.
    pub(super) backup: Option<String>,
}

impl Cluster {
    /// Replaces all hosts with bare ones.
    pub(super) async fn start(test: &mut TestContext, kind: Kind, size: u8) -> Result<Self> {
        let workers = (1..).map(|number| format!("w{number}"));
        let names = MANAGERS.map(str::to_owned).into_iter().chain(workers);
        test.lab.remove_hosts().await?;
        add_hosts(&mut test.lab, kind, names.take(size.into())).await?;
        Ok(Self {
            kind,
            hosts: test.lab.hosts.clone(),
            edits: Vec::new(),
            mke: MKE_VERSIONS[0],
            sample: 0,
            backup: None,
        })
    }

    pub(super) async fn deploy(&self, lab: &Lab) -> Result<()> {
        cluster::wait_ready(lab.host("m1")?, self.hosts.len()).await?;
        lab.host("m1")?.sh(SERVICES).await.map(drop)
    }

    pub(super) async fn prepare(&mut self, test: &mut TestContext, scene: Scene) -> Result<()> {
        let lab = &mut test.lab;
        self.sample += 1;
        match scene {
            Scene::Bare | Scene::Unchanged => return Ok(()),
            Scene::NewManagers => return self.replace_managers(lab).await,
            Scene::WithoutQuorum => {
                wait_for(lab, HAS_SETTLED).await?;
                for host in &self.hosts[1..MANAGERS.len()] {
                    lab.lose(host).await?;
                }
                return wait_for(lab, "! docker node ls").await;
            }
            Scene::Settled | Scene::BackedUp => {}
            Scene::Offered(repository) => {
                on_all(&lab.hosts, LARGE_INDEX).await?;
                install_initial_packages(lab).await?;
                offer(lab, repository).await?;
            }
            Scene::NewSetting => {
                let labels = json!([format!("sample={}", self.sample)]);
                let path = "/spec/hostDefaults/all/mcrConfig/labels";
                self.edits.push((path, labels));
            }
            Scene::NewEngines => self.edits.push(("/spec/mcr/channel", json!(NEW_CHANNEL))),
            Scene::NewMke => {
                self.mke = MKE_VERSIONS[1];
                // A backup fits only its own release.
                self.backup = None;
                self.edits.push(("/spec/mke/version", json!(self.mke)));
            }
        }
        on_all(&lab.hosts, "touch /run/before-sample").await?;
        wait_for(lab, HAS_SETTLED).await
    }

    async fn replace_managers(&self, lab: &mut Lab) -> Result<()> {
        let managers: Vec<Host> = lab.managers().into_iter().cloned().collect();
        for host in &managers {
            lab.lose(host).await?;
        }
        lab.forget_host_keys()?;
        add_hosts(lab, self.kind, MANAGERS.map(str::to_owned)).await
    }

    /// Returns the configuration without the key of the lab's packages, which the Go Launchpad rejects.
    pub(super) fn config(&self, lab: &Lab) -> Config {
        let config = match self.kind {
            Kind::Swarm => Config::swarm(&self.hosts, &lab.key()),
            Kind::Mke => Config::of(&self.hosts, &lab.key()),
        };
        let edits = self.edits.iter();
        edits.fold(config, |config, (path, to)| config.with(path, to.clone()))
    }

    /// Replaces the names in a command or a proof.
    pub(super) fn fill_in(&self, text: &str) -> String {
        let lost = format!("{},{}", self.hosts[1].ip, self.hosts[2].ip);
        text.replace("SAMPLE", &self.sample.to_string())
            .replace("LOST", &lost)
            .replace("BACKUP", self.backup.as_deref().unwrap_or_default())
    }
}

async fn add_hosts(
    lab: &mut Lab,
    kind: Kind,
    names: impl IntoIterator<Item = String>,
) -> Result<()> {
    let names = names.into_iter().map(|name| name.parse());
    let names = names.collect::<Result<Vec<Name>>>()?;
    let first = lab.hosts.len();
    lab.add_hosts(&names, kind.flavour()).await?;
    // The Go Launchpad treats the engine and MKE as absent if the login user has no access to the engine.
    let access = format!("groupadd --force --system docker && usermod -aG docker {USER}");
    let script = match kind {
        Kind::Swarm => PYTHON,
        Kind::Mke => &access,
    };
    on_all(&lab.hosts[first..], script).await
}

async fn on_all(hosts: &[Host], script: &str) -> Result<()> {
    let all = hosts.iter().map(|host| host.sh(script));
    try_join_all(all).await.map(drop)
}

async fn wait_for(lab: &Lab, condition: &str) -> Result<()> {
    let script = format!("for _ in $(seq 400); do {condition} && exit; sleep 0.2; done; exit 1");
    lab.host("m1")?.sh(&script).await.map(drop)
}
