//! The table of keys: a changed value for each key of the schema, and what the commands make of it.
//! `contracts` tests each row, and random trials draw their changes from it.

mod adopted;
mod contracts;
mod rewritten;

use std::collections::BTreeSet;

use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use serde_json::{Value, json};

use self::Change::{File, Json, OnWorker, With};
use self::Response::{Named, Nothing, Refusal, Rehearsed, Warning};
use self::adopted::Adopted::{self, Disclaims, Keeps, Lacks, Sets};
use crate::loops::draft::{BALANCER, Draft};
use crate::site::kind::Kind;

/// `@@` in a value stands for this secret, which no output may contain.
const PLANTED: &str = "planted-Zq7xW2vK9";

pub(crate) struct Row {
    /// The keys that the row changes, as `BLOCK.KEY`. The first one gets the value.
    keys: &'static str,
    value: Change,
    response: Response,
    /// The cluster on which the contracts are tested.
    kind: Kind,
    pub(crate) trials: Trials,
}

enum Change {
    Json(&'static str),
    /// The content of a local file.
    File(&'static str),
    /// A text for one worker.
    OnWorker(&'static str),
    With(fn(&mut Draft) -> String),
}

/// What `plan` makes of a change.
#[derive(Debug, Clone, Copy)]
enum Response {
    /// Steps, all of which a rehearsal executes.
    Rehearsed(Adopted),
    /// Steps, some of which a rehearsal only names.
    Named(Adopted),
    Warning(Adopted),
    /// With a part of the error.
    Refusal(&'static str),
    /// An empty plan, with the reason.
    Nothing(&'static str),
}

/// Whether random trials draw a row.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Trials {
    Always,
    /// The value can conflict with the cluster, or with another change.
    Refusable,
    /// The change needs local files or certain hosts, or has a mutation of its own.
    Never,
}

const ACCESS: Response = Nothing("it sets how launchpad reaches or names a host");
const HOOK: Response = Nothing("hooks run each time, and are no drift");
const POLICY: Response = Nothing("it limits or directs the steps of later upgrades and removals");
const LATER: Response =
    Nothing("it applies to the engines, images and replicas that later runs install");

#[rustfmt::skip]
pub(crate) const ROWS: &[Row] = &[
    row("document.kind", Json(r#""mke+msr""#), Nothing("it describes the file")),
    row("metadata.name", Json(r#""renamed""#), Refusal("[cluster-name]")).refusable(),
    row("spec.hosts", With(|draft| draft.add("worker")), Rehearsed(Sets("10.0.0.5"))),
    row("spec.msr", With(|draft| draft.add("msr")), Rehearsed(Sets("10.0.0.5"))),
    row("cluster.prune", With(prune_worker), Named(Lacks("10.0.0.3"))),
    row("cluster.remove", With(remove_worker), Named(Lacks("10.0.0.3"))),
    row("cluster.protect", Json("true"), POLICY).refusable(),

    row("host.name", OnWorker("renamed"), ACCESS),
    row("host.role", OnWorker("manager"), Refusal("[node-role]")),
    row("host.swarmAddress", OnWorker("10.0.0.99"), Warning(Lacks("swarmAddress"))),
    row("host.privateInterface", OnWorker("docker0"), Warning(Lacks("privateInterface"))),
    row("host.privateInterface", Json(r#""eth0""#), Nothing("the host already uses that interface")),
    row("host.mcrConfig", Json(r#"{"debug": true}"#), Rehearsed(Sets("debug: true"))),
    row("host.mcrConfig", Json(r#"{"labels": ["api_token=@@"]}"#), Rehearsed(Sets("api_token="))),
    row("host.environment", Json(r#"{"HTTP_PROXY": "http://proxy.example.com:3128"}"#), Rehearsed(Sets("proxy.example.com"))),
    row("host.environment", Json(r#"{"SITE": "east", "API_TOKEN": "@@"}"#), Rehearsed(Sets("SITE: east"))),
    row("host.labels", Json(r#"{"zone": "east"}"#), Rehearsed(Sets("zone: east"))),
    row("host.labels", Json(r#"{"agent-token": "@@"}"#), Rehearsed(Sets("agent-token"))),
    row("host.imageDir", With(set_image_directory), Named(Disclaims("`imageDir`", "imageDir"))),
    row("host.sudoPassword", Json(r#""@@""#), ACCESS),
    row("host.sudodocker", Json("true"), ACCESS),
    row("host.sudooverride", Json("true"), ACCESS),
    row("host.mcrupgradeskip", Json("true"), POLICY),
    row("host.hooks hooks.apply applyHooks.before applyHooks.after", Json(r#"{"apply": {"before": ["hostname"], "after": ["id"]}}"#), HOOK),
    row("host.hooks applyHooks.afterFiles", Json(r#"{"apply": {"afterFiles": ["hostname"]}}"#), HOOK),
    row("host.hooks hooks.maintenance hookPair.before hookPair.after", Json(r#"{"maintenance": {"before": ["hostname"], "after": ["id"]}}"#), HOOK),
    row("host.hooks hooks.reset", Json(r#"{"reset": {"before": ["hostname"]}}"#), HOOK),

    row("host.files", Json("[]"), Named(Keeps(TOKEN))),
    row("host.files file.dst", Json(r#"[{"dst": "/etc/issue", "data": "Welcome\n"}, {"dst": "/etc/a/b", "data": "@@"}]"#), Rehearsed(Keeps("/etc/a/b"))),
    row("host.files file.data", Json(r#"[{"dst": "/etc/site/token", "data": "@@"}]"#), Rehearsed(Keeps(TOKEN))),
    row("host.files file.perm", Json(r#"[{"dst": "/etc/site/token", "data": "first-token", "perm": "0640"}]"#), Rehearsed(Keeps(TOKEN))),
    row("host.files file.user", Json(r#"[{"dst": "/etc/site/token", "data": "first-token", "user": "ubuntu"}]"#), Rehearsed(Keeps(TOKEN))),
    row("host.files file.group", Json(r#"[{"dst": "/etc/site/token", "data": "first-token", "group": "4"}]"#), Rehearsed(Keeps(TOKEN))),
    row("file.src", With(|draft| with_local_file(draft, "host.files", json!([{"dst": TOKEN, "src": "local"}]))), Rehearsed(Keeps(TOKEN))),

    row("hostDefaults.all", Json(r#"{"mcrConfig": {"log-opts": {"max-size": "10m"}}}"#), Rehearsed(Sets("10m"))),
    row("hostDefaults.manager", Json(r#"{"mcrConfig": {"labels": ["tier=control"]}}"#), Rehearsed(Sets("tier=control"))),
    row("hostDefaults.worker", Json(r#"{"mcrConfig": {"labels": ["tier=work"]}}"#), Rehearsed(Sets("tier=work"))),
    row("hostDefaults.msr", Json(r#"{"mcrConfig": {"labels": ["tier=registry"]}}"#), Rehearsed(Sets("tier=registry"))),

    row("mcr.channel", Json(r#""stable-26.1""#), Rehearsed(Sets("stable-26.1"))),
    row("mcr.packages", Json(r#"["docker-ce", "docker-ce-cli"]"#), LATER).without_channel(),
    row("mcr.repoURL", Json(r#""https://packages.example.com""#), Warning(Lacks("repoURL"))),
    row("mcr.repoKeys", Json(r#"["DD911E995A64A202E85907D6BC14F10B6D085F96"]"#), LATER),
    row("mcr.license", Json(r#""@@""#), Rehearsed(Disclaims("Licenses", "license"))),
    row("mcr.prune", Json("true"), POLICY),
    row("mcr.swarmInstallFlags", Json(r#"["--task-history-limit=3"]"#), Warning(Disclaims("settings of the swarm", "swarmInstallFlags"))),
    row("mcr.swarmUpdateCommands", Json(r#"["swarm update --cert-expiry 720h"]"#), Warning(Disclaims("settings of the swarm", "swarmUpdateCommands"))),

    row("mke.version", Json(r#""3.8.12""#), Rehearsed(Sets("3.8.12"))),
    row("mke.imageRepo", Json(r#""registry.example.com/mirantis""#), LATER),
    row("mke.adminUsername", Json(r#""another-admin""#), Refusal("MKE admin credentials")).refusable(),
    row("mke.adminPassword", Json(r#""@@""#), Refusal("MKE admin credentials")).refusable(),
    row("mke.installFlags", Json(r#"["--san=mke.example.com", "--san=other.example.com"]"#), Named(Sets("--san=other.example.com"))),
    row("mke.upgradeFlags", Json(r#"["--force-minimums"]"#), POLICY),
    row("mke.configData", Json(r#""[auth]\nsearch_password = \"@@\"""#), Warning(Disclaims("`configData`", "configData"))),
    row("mke.configFile", File("[auth]\nsearch_password = \"@@\""), Warning(Disclaims("`configData`", "configData"))),
    row("mke.licenseFilePath", File(r#"{"private_key": "@@"}"#), Warning(Disclaims("Licenses", "license"))),
    row("mke.nodesHealthRetry", Json("3"), POLICY),
    row("mke.keyData mke.certData mke.caCertData", With(|draft| set_certificate(draft, "mke", "Data")), Rehearsed(Disclaims("certificates", "caCert"))),
    row("mke.keyPath mke.certPath mke.caCertPath", With(|draft| set_certificate(draft, "mke", "Path")), Rehearsed(Disclaims("certificates", "caCert"))),
    row("mke.cloud cloud.provider cloud.configData", Json(r#"{"provider": "azure", "configData": "@@"}"#), Named(Disclaims("`cloud`", "cloud"))),
    row("cloud.configFile", With(|draft| with_local_file(draft, "mke.cloud", json!({"provider": "azure", "configFile": "local"}))), Named(Disclaims("`cloud`", "cloud"))),

    row("msr.version", Json(r#""2.9.28""#), Rehearsed(Sets("2.9.28"))),
    row("msr.imageRepo", Json(r#""registry.example.com/mirantis""#), LATER),
    row("msr.installFlags", Json(r#"["--ucp-insecure-tls"]"#), LATER),
    row("msr.installFlags", Json(r#"["--dtr-license=@@"]"#), Warning(Disclaims("flags of the installers", "--dtr-license"))),
    row("msr.upgradeFlags", Json(r#"["--debug"]"#), POLICY),
    row("msr.replicaIDs", Json(r#""random""#), LATER),
    row("msr.keyData msr.certData msr.caCertData", With(|draft| set_certificate(draft, "msr", "Data")), Named(Disclaims("certificates", "caCert"))),
    row("msr.keyPath msr.certPath msr.caCertPath", With(|draft| set_certificate(draft, "msr", "Path")), Named(Disclaims("certificates", "caCert"))),

    row("update.maxUnavailable", Json("2"), POLICY),
    row("update.maxFailures", Json("1"), POLICY),
    row("update.drain", Json(r#""always""#), POLICY),
    row("update.drainTimeout", Json(r#""5m""#), POLICY),
    row("update.drainPolicy", Json(r#""skip""#), POLICY),
    row("update.drainPolicy", Json(r#""force""#), POLICY),
    row("update.ignoreWorkloads", Json(r#"["cleanup"]"#), POLICY),
    row("data.disposable", Json(r#"["cache"]"#), POLICY),
    row("update.mcr", Json(r#""newest""#), Nothing("the engines are the newest of their channel")),
];

/// The file that every host has before a change.
const TOKEN: &str = "/etc/site/token";

/// The keys without a row, each group with its reason. `BLOCK.*` matches all keys of a block.
#[rustfmt::skip]
const WITHOUT_ROW: &[(&str, &str)] = &[
    ("it has only one value", "document.apiVersion"),
    ("it only holds other keys", "document.metadata document.spec spec.hostDefaults spec.mcr spec.mke spec.cluster spec.update spec.data"),
    ("it concerns only files on this machine", "spec.backup backup.*"),
    ("it only affects the connection", "host.ssh host.openSSH host.winRM host.localhost ssh.* openSSH.* winRM.* localhost.*"),
    ("it applies to the engines that later runs install on Windows", "mcr.installURLWindows mcr.installURLWindowsChecksum"),
    ("nothing reads it, and loading the file warns about `false`", "mcr.installURLWindowsAllowUnsigned"),
    (
        "nothing reads it, and loading the file warns about it",
        "mcr.additionalRuntimes mcr.defaultRuntime mcr.installScriptRemoteDirLinux mcr.forceUpgrade mcr.installRecommends",
    ),
];

const fn row(keys: &'static str, value: Change, response: Response) -> Row {
    let trials = match value {
        Json(_) => Trials::Always,
        File(_) | OnWorker(_) | With(_) => Trials::Never,
    };
    Row {
        keys,
        value,
        response,
        kind: Kind::Mke,
        trials,
    }
}

impl Row {
    const fn refusable(mut self) -> Self {
        self.trials = Trials::Refusable;
        self
    }

    const fn without_channel(mut self) -> Self {
        self.kind = Kind::Debian13;
        self
    }

    /// Returns the first row of a key.
    pub(crate) fn of(key: &str) -> &'static Self {
        ROWS.iter()
            .find(|row| row.keys().any(|one| one == key))
            .unwrap()
    }

    fn keys(&self) -> impl Iterator<Item = &'static str> {
        self.keys.split(' ')
    }

    /// Makes the change, and describes it.
    pub(crate) fn change(&self, draft: &mut Draft) -> String {
        let key = self.keys().next().unwrap();
        match self.value {
            Json(text) => draft.set(
                key,
                serde_json::from_str(&text.replace("@@", PLANTED)).unwrap(),
            ),
            File(text) => set_file(draft, key, text.replace("@@", PLANTED).as_bytes()),
            OnWorker(text) => {
                let position = worker(draft);
                draft.hosts()[position][key.strip_prefix("host.").unwrap()] = json!(text);
                format!("{key} = {text} on a worker")
            }
            With(change) => change(draft),
        }
    }
}

fn worker(draft: &mut Draft) -> usize {
    draft
        .hosts()
        .iter()
        .position(|host| host["role"] == "worker")
        .unwrap()
}

fn prune_worker(draft: &mut Draft) -> String {
    let position = worker(draft);
    draft.prune(position).name
}

fn remove_worker(draft: &mut Draft) -> String {
    let position = worker(draft);
    draft.remove(position).name
}

fn set_file(draft: &mut Draft, key: &str, content: &[u8]) -> String {
    draft.files.insert(key.to_owned(), content.to_vec());
    draft.set(key, json!(key))
}

/// Sets a value that names the file `local`.
fn with_local_file(draft: &mut Draft, key: &str, value: Value) -> String {
    draft.files.insert("local".to_owned(), PLANTED.into());
    draft.set(key, value)
}

fn set_image_directory(draft: &mut Draft) -> String {
    let archive = include_bytes!("../data/image.tar.xz");
    draft
        .files
        .insert("images/image.tar.xz".to_owned(), archive.into());
    draft.set("host.imageDir", json!("~/work/images"))
}

fn set_certificate(draft: &mut Draft, block: &str, suffix: &str) -> String {
    let mut authority = CertificateParams::default();
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    authority
        .distinguished_name
        .push(DnType::CommonName, "trial");
    let (authority_key, key) = (KeyPair::generate().unwrap(), KeyPair::generate().unwrap());
    let root = authority.self_signed(&authority_key).unwrap();
    // Include the addresses of hosts that later mutations may add.
    let addresses = (1..20).map(|number| format!("10.0.0.{number}"));
    let names: Vec<String> = addresses.chain([BALANCER.to_owned()]).collect();
    let issuer = Issuer::new(authority, authority_key);
    let server = CertificateParams::new(names).unwrap();
    let server = server.signed_by(&key, &issuer).unwrap();
    for (name, pem) in [
        ("caCert", root.pem()),
        ("cert", server.pem()),
        ("key", key.serialize_pem()),
    ] {
        let key = format!("{block}.{name}{suffix}");
        match suffix {
            "Path" => set_file(draft, &key, pem.as_bytes()),
            _ => draft.set(&key, json!(pem)),
        };
    }
    format!("give {block} a certificate")
}

/// Returns all keys of the schema, as `BLOCK.KEY`.
fn schema_keys() -> BTreeSet<String> {
    let schema: Value = serde_json::from_str(&config::json_schema()).unwrap();
    let blocks = schema["$defs"].as_object().unwrap().iter();
    // Skip `hostSettings`, which duplicates the per-host keys.
    let blocks = blocks.filter(|(name, _)| *name != "hostSettings");
    let blocks = blocks.map(|(name, block)| (name.as_str(), block));
    let mut keys = BTreeSet::new();
    for (name, block) in blocks.chain([("document", &schema)]) {
        let names = block["properties"].as_object().unwrap().keys();
        keys.extend(names.map(|key| format!("{name}.{key}")));
    }
    keys
}

/// Returns whether an entry of a list, which may be `BLOCK.*`, matches a key.
fn covers(entry: &str, key: &str) -> bool {
    match entry.strip_suffix('*') {
        Some(block) => key.starts_with(block),
        None => entry == key,
    }
}

#[test]
fn every_schema_key_has_a_row_or_a_reason() {
    let keys = schema_keys();
    let exempt = WITHOUT_ROW.iter().flat_map(|(_, keys)| keys.split(' '));
    let listed = Vec::from_iter(ROWS.iter().flat_map(Row::keys).chain(exempt));

    let missing = Vec::from_iter(
        keys.iter()
            .filter(|key| !listed.iter().any(|entry| covers(entry, key))),
    );
    let unknown = Vec::from_iter(
        listed
            .iter()
            .filter(|entry| !keys.iter().any(|key| covers(entry, key))),
    );

    assert!(
        missing.is_empty(),
        "add to ROWS or WITHOUT_ROW: {missing:?}"
    );
    assert!(unknown.is_empty(), "not in the schema: {unknown:?}");
}
