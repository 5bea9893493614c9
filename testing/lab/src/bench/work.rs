//! What the benchmark times, and how each tool does it.

use super::Kind;
use super::scene::Scene;
use super::tool::Tool;

/// One row of the results. Commands and proofs may contain the names that `Cluster::fill_in` replaces.
pub(super) struct Work {
    pub(super) name: &'static str,
    pub(super) scene: Scene,
    /// `None` for both kinds.
    only_for: Option<Kind>,
    /// The arguments. With `--output json`, the run gets a profile.
    launchpad: &'static str,
    /// A function of `files/bench/plain.sh`.
    plain: Option<&'static str>,
    /// A playbook in `files/bench`. They support only plain swarms.
    ansible: Option<&'static str>,
    /// The arguments of the Go Launchpad, which supports only MKE.
    go: Option<&'static str>,
    /// A script that succeeds on every host if the work was done.
    pub(super) proof: &'static str,
}

const IS_NODE: &str = "docker info | grep 'Swarm: active'";

/// A reboot empties `/run`.
const HAS_REBOOTED: &str = "test ! -e /run/before-sample";

pub(super) const INSTALL: Work = Work::new("install", "apply --output json")
    .from(Scene::Bare)
    .plain("install")
    .ansible("install.yaml")
    .go("apply")
    .proof(IS_NODE);

pub(super) const BACKUP: Work = Work::new("backup", "backup").plain("back_up");

/// Work that can be repeated, so all tools share one cluster.
pub(super) const ROUTINE: &[Work] = &[
    Work::new("no-update", "patch --yes")
        .from(Scene::Offered("initial"))
        .plain("refresh")
        .ansible("patch.yaml"),
    Work::new("small-update", "patch --yes --output json")
        .from(Scene::Offered("library"))
        .plain("update")
        .ansible("patch.yaml")
        .proof("dpkg -s libdemo | grep -x 'Version: 1.1'"),
    Work::new("kernel", "patch --yes --output json")
        .from(Scene::Offered("routine"))
        .plain("update_kernel")
        .ansible("patch.yaml")
        .proof(HAS_REBOOTED),
    Work::new("roll", "roll --yes --output json --only manager -- true").plain("run_command"),
    Work::new("reboot", "roll --yes --output json --reboot")
        .plain("reboot")
        .proof(HAS_REBOOTED),
    Work::new("setting", "apply --yes --output json")
        .from(Scene::NewSetting)
        .plain("configure")
        .proof("docker info | grep -x ' *sample=SAMPLE'"),
];

/// The life of a cluster after [`INSTALL`], in order. Each tool works on a cluster that it has installed itself.
pub(super) const LIFE: &[Work] = &[
    Work::new("nothing-to-do", "apply")
        .plain("inspect")
        .ansible("install.yaml")
        .go("apply"),
    Work::new("plan", "plan").plain("inspect"),
    Work::new("status", "status").plain("inspect"),
    Work::new("describe", "describe hosts")
        .plain("inspect")
        .go("describe hosts"),
    Work::new("check-ssh", "check ssh").plain("log_in"),
    Work::new("check-ports", "check ports").plain("inspect"),
    Work::new("exec", "exec --all -- true")
        .plain("log_in")
        .go("exec --all --parallel true"),
    Work::new("upload", "upload --all payload /tmp/payload")
        .plain("upload")
        .proof("test -s /tmp/payload"),
    Work::new("download", "download --all /usr/bin/docker downloads").plain("download"),
    Work::new("support-bundle", "support-bundle --out support.tar.gz").plain("collect_logs"),
    Work::new("client-config", "client-config")
        .only_for(Kind::Mke)
        .go("client-config"),
    Work::new("validate", "validate"),
    Work::new("runs", "runs"),
    Work::new("report", "report --out report.html"),
    BACKUP,
    Work::new("backup-verify", "backup verify").from(Scene::BackedUp),
    Work::new("engine-upgrade", "apply --yes --output json")
        .only_for(Kind::Mke)
        .from(Scene::NewEngines)
        .plain("upgrade_engines")
        .go("apply")
        .proof("docker version --format '{{.Server.Version}}' | grep '^26.1'"),
    Work::new("mke-upgrade", "apply --yes --output json")
        .only_for(Kind::Mke)
        .from(Scene::NewMke)
        .plain("upgrade_mke")
        .go("apply")
        .proof("docker images | grep 3.8.9"),
    Work::new("recover", "recover --yes --output json --lost LOST")
        .from(Scene::WithoutQuorum)
        .plain("recover")
        .proof(IS_NODE),
    Work::new("restore", "restore --yes --swarm --output json BACKUP")
        .from(Scene::NewManagers)
        .plain("restore")
        .proof(IS_NODE),
    Work::new("reset", "reset --force --output json")
        .from(Scene::Unchanged)
        .plain("reset")
        .go("reset --force")
        .proof("! docker info | grep 'Swarm: active'"),
];

pub(super) fn all() -> impl Iterator<Item = &'static Work> {
    [&INSTALL].into_iter().chain(ROUTINE).chain(LIFE)
}

impl Work {
    /// Returns `None` if the tool cannot do this work on such a cluster.
    pub(super) fn command(&self, tool: Tool, kind: Kind) -> Option<&'static str> {
        if self.only_for.is_some_and(|only| only != kind) {
            return None;
        }
        match (tool, kind) {
            (Tool::Launchpad, _) => Some(self.launchpad),
            (Tool::Plain, _) => self.plain,
            (Tool::Ansible, Kind::Swarm) => self.ansible,
            (Tool::Go, Kind::Mke) => self.go,
            (Tool::Ansible, Kind::Mke) | (Tool::Go, Kind::Swarm) => None,
        }
    }

    const fn new(name: &'static str, launchpad: &'static str) -> Self {
        Self {
            name,
            scene: Scene::Settled,
            only_for: None,
            launchpad,
            plain: None,
            ansible: None,
            go: None,
            proof: "true",
        }
    }

    const fn from(self, scene: Scene) -> Self {
        Self { scene, ..self }
    }

    const fn only_for(mut self, kind: Kind) -> Self {
        self.only_for = Some(kind);
        self
    }

    const fn plain(mut self, function: &'static str) -> Self {
        self.plain = Some(function);
        self
    }

    const fn ansible(mut self, playbook: &'static str) -> Self {
        self.ansible = Some(playbook);
        self
    }

    const fn go(mut self, arguments: &'static str) -> Self {
        self.go = Some(arguments);
        self
    }

    const fn proof(self, proof: &'static str) -> Self {
        Self { proof, ..self }
    }
}
