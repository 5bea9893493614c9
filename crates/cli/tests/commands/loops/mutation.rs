//! Random configuration changes. Every schema key has a mutation or a documented exemption.

use std::collections::BTreeSet;

use rand::Rng as _;
use rand::seq::IndexedRandom as _;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use serde_json::{Value, json};

use crate::loops::draft::{BALANCER, Draft};

/// The alternative package repository, registry and proxy that mutations refer to.
pub(crate) const MIRROR: &str = "https://packages.example.com";
pub(crate) const REGISTRY: &str = "registry.example.com";
pub(crate) const PROXY: &str = "http://proxy.example.com:3128";

/// The channel that engines are upgraded to.
pub(crate) const NEWER_CHANNEL: &str = "stable-26.1";

/// A change that cannot be expressed as a fixed value. `apply` makes the change and describes it.
struct Mutation {
    /// The schema keys that the mutation covers, as `BLOCK.KEY`.
    keys: &'static [&'static str],
    /// The relative probability of being selected.
    weight: u32,
    apply: fn(&mut Draft) -> String,
}

const fn mutation(
    keys: &'static [&'static str],
    weight: u32,
    apply: fn(&mut Draft) -> String,
) -> Mutation {
    Mutation {
        keys,
        weight,
        apply,
    }
}

const MUTATIONS: &[Mutation] = &[
    mutation(&["mcr.channel"], 12, upgrade_engines),
    mutation(&["mke.version"], 6, upgrade_mke),
    mutation(&[], 6, |draft| {
        format!("{}, {}", upgrade_engines(draft), upgrade_mke(draft))
    }),
    mutation(&["msr.version"], 4, |draft| {
        set(draft, "msr.version", json!("2.9.28"))
    }),
    mutation(&["spec.hosts", "spec.msr"], 8, add_host),
    mutation(&["cluster.prune"], 8, remove_host),
    mutation(&[], 10, replace_host),
    mutation(&["host.role"], 1, change_role),
    mutation(&["host.mcrConfig"], 6, |draft| {
        set(draft, "host.mcrConfig", json!({"debug": true}))
    }),
    mutation(&[], 3, |draft| {
        let drain = set(draft, "update.drain", json!("always"));
        let setting = set(draft, "host.mcrConfig", json!({"debug": true}));
        format!("{drain}, {setting}")
    }),
    mutation(&[], 3, |draft| {
        let hooks = json!({"maintenance": {"before": ["hostname"], "after": ["id"]}});
        let hooks = set(draft, "host.hooks", hooks);
        format!("{hooks}, {}", upgrade_engines(draft))
    }),
    mutation(&[], 6, move_engine_state),
    mutation(&["host.name", "host.swarmAddress"], 1, name_host),
    mutation(
        &["mke.caCertData", "mke.certData", "mke.keyData"],
        2,
        |draft| set_certificate(draft, "mke"),
    ),
    mutation(
        &["msr.caCertData", "msr.certData", "msr.keyData"],
        1,
        |draft| set_certificate(draft, "msr"),
    ),
    mutation(&[], 33, |draft| {
        let (key, value) = *VALUES.choose(&mut draft.rng).unwrap();
        draft.may_be_refused |= REFUSABLE.contains(&key);
        set(draft, key, serde_json::from_str(value).unwrap())
    }),
];

/// Schema keys, each paired with a value that differs from the initial configuration.
const VALUES: &[(&str, &str)] = &[
    ("document.kind", r#""mke+msr""#),
    ("metadata.name", r#""renamed""#),
    ("host.privateInterface", r#""eth0""#),
    (
        "host.environment",
        r#"{"HTTP_PROXY": "http://proxy.example.com:3128"}"#,
    ),
    ("host.environment", r#"{"SITE": "east"}"#),
    (
        "host.hooks",
        r#"{"apply": {"before": ["hostname"], "after": ["id"]}}"#,
    ),
    ("host.labels", r#"{"zone": "east"}"#),
    (
        "host.files",
        r#"[{"dst": "/etc/site/token", "data": "token of the site"},
            {"dst": "/etc/issue", "data": "Welcome\n", "perm": "0664", "user": "ubuntu", "group": "0"}]"#,
    ),
    ("host.sudoPassword", r#""password of the user""#),
    ("host.sudodocker", "true"),
    ("host.sudooverride", "true"),
    ("host.mcrupgradeskip", "true"),
    (
        "hostDefaults.all",
        r#"{"mcrConfig": {"log-opts": {"max-size": "10m"}}}"#,
    ),
    (
        "hostDefaults.manager",
        r#"{"mcrConfig": {"labels": ["tier=control"]}}"#,
    ),
    (
        "hostDefaults.worker",
        r#"{"mcrConfig": {"labels": ["tier=work"]}}"#,
    ),
    (
        "hostDefaults.msr",
        r#"{"mcrConfig": {"labels": ["tier=registry"]}}"#,
    ),
    ("mcr.repoURL", r#""https://packages.example.com""#),
    (
        "mcr.repoKeys",
        r#"["DD911E995A64A202E85907D6BC14F10B6D085F96"]"#,
    ),
    ("mcr.license", r#""license of the engine""#),
    ("mcr.prune", "true"),
    ("mcr.swarmInstallFlags", r#"["--task-history-limit=3"]"#),
    (
        "mcr.swarmUpdateCommands",
        r#"["swarm update --cert-expiry 720h"]"#,
    ),
    ("mke.imageRepo", r#""registry.example.com/mirantis""#),
    ("mke.adminUsername", r#""another-admin""#),
    ("mke.adminPassword", r#""another-password""#),
    (
        "mke.installFlags",
        r#"["--san=mke.example.com", "--san=other.example.com"]"#,
    ),
    ("mke.upgradeFlags", r#"["--force-minimums"]"#),
    ("mke.configData", r#""[scheduling_configuration]""#),
    ("mke.nodesHealthRetry", "3"),
    (
        "mke.cloud",
        r#"{"provider": "azure", "configData": "settings of the cloud"}"#,
    ),
    ("msr.imageRepo", r#""registry.example.com/mirantis""#),
    ("msr.installFlags", r#"["--ucp-insecure-tls"]"#),
    ("msr.upgradeFlags", r#"["--debug"]"#),
    ("msr.replicaIDs", r#""random""#),
    ("cluster.protect", "true"),
    ("update.maxUnavailable", "2"),
    ("update.maxFailures", "1"),
    ("update.drain", r#""always""#),
    ("update.drainTimeout", r#""5m""#),
    ("update.drainPolicy", r#""skip""#),
    ("update.drainPolicy", r#""force""#),
    ("update.ignoreWorkloads", r#"["cleanup"]"#),
    ("update.mcr", r#""newest""#),
];

/// Keys of [`VALUES`] whose new value can conflict with the cluster or with another change.
const REFUSABLE: &[&str] = &[
    "metadata.name",
    "cluster.protect",
    "mke.adminUsername",
    "mke.adminPassword",
];

/// Keys without a mutation, grouped by reason. `BLOCK.*` matches all keys of a block.
const LEFT_OUT: &[(&str, &[&str])] = &[
    ("it has only one value", &["document.apiVersion"]),
    (
        "it only holds other keys",
        &[
            "document.metadata",
            "document.spec",
            "spec.hostDefaults",
            "spec.mcr",
            "spec.mke",
            "spec.cluster",
            "spec.update",
        ],
    ),
    (
        "it concerns only files on this machine",
        &["spec.backup", "backup.*"],
    ),
    (
        "it is part of the value of `host.hooks`, `host.files` or `mke.cloud`",
        &[
            "file.*",
            "hooks.apply",
            "hooks.maintenance",
            "hookPair.before",
            "hookPair.after",
            "cloud.provider",
            "cloud.configData",
        ],
    ),
    ("only `reset` reads it", &["hooks.reset"]),
    (
        "it changes how a host is reached, not the host",
        &[
            "host.ssh",
            "host.openSSH",
            "host.winRM",
            "host.localhost",
            "ssh.*",
            "openSSH.*",
            "winRM.*",
            "localhost.*",
        ],
    ),
    (
        "it names a file with the content of a key that has a mutation",
        &[
            "mke.configFile",
            "mke.caCertPath",
            "mke.certPath",
            "mke.keyPath",
            "cloud.configFile",
            "msr.caCertPath",
            "msr.certPath",
            "msr.keyPath",
        ],
    ),
    (
        "trials have no local files",
        &["mke.licenseFilePath", "host.imageDir"],
    ),
    (
        "rehearsals replace it with the one installer that they know",
        &["mcr.installURLWindows", "mcr.installURLWindowsChecksum"],
    ),
    (
        "it has no effect",
        &[
            "mcr.additionalRuntimes",
            "mcr.defaultRuntime",
            "mcr.installScriptRemoteDirLinux",
            "mcr.forceUpgrade",
            "mcr.installRecommends",
        ],
    ),
];

/// Makes one random change, and returns its description.
pub(crate) fn mutate(draft: &mut Draft) -> String {
    let mutation = MUTATIONS.choose_weighted(&mut draft.rng, |one| one.weight);
    (mutation.unwrap().apply)(draft)
}

/// Applies the mutation of a key. Returns false if it has none.
pub(crate) fn change(draft: &mut Draft, key: &str) -> bool {
    let value = VALUES.iter().find(|(one, _)| *one == key);
    let mutation = MUTATIONS.iter().find(|one| one.keys.contains(&key));
    match (value, mutation) {
        (Some((_, value)), _) => set(draft, key, serde_json::from_str(value).unwrap()),
        (None, Some(mutation)) => (mutation.apply)(draft),
        (None, None) => return false,
    };
    true
}

/// Sets a configuration key. Per-host keys are set either on one random host or on all hosts.
pub(crate) fn set(draft: &mut Draft, key: &str, value: Value) -> String {
    let (block, name) = key.split_once('.').unwrap();
    let mut description = format!("{key} = {value}");
    match block {
        "document" => draft.document[name] = value,
        "metadata" => draft.document[block][name] = value,
        "host" if draft.rng.random_bool(0.5) => {
            let hosts = draft.hosts().iter_mut();
            hosts.for_each(|host| host[name] = value.clone());
        }
        "host" => {
            let position = draft.pick();
            let host = &mut draft.hosts()[position];
            host[name] = value;
            description += &format!(" on {}", host["ssh"]["address"]);
        }
        "msr" => {
            if draft.count("msr") == 0 {
                description += &format!(" on the new host {}", draft.add("msr"));
            }
            draft.msr()[name] = value;
        }
        _ => draft.document["spec"][block][name] = value,
    }
    description
}

fn upgrade_engines(draft: &mut Draft) -> String {
    set(draft, "mcr.channel", json!(NEWER_CHANNEL))
}

fn upgrade_mke(draft: &mut Draft) -> String {
    set(draft, "mke.version", json!("3.8.12"))
}

fn add_host(draft: &mut Draft) -> String {
    let role = *["manager", "worker", "msr"].choose(&mut draft.rng).unwrap();
    format!("add the {role} {}", draft.add(role))
}

/// Removes a random host, or replaces it if too few hosts of its role would remain. At least two
/// workers must remain, so that pods can move during a drain.
fn remove_host(draft: &mut Draft) -> String {
    let position = draft.pick();
    let role = draft.hosts()[position]["role"].as_str().unwrap().to_owned();
    let needed = if role == "worker" { 2 } else { 1 };
    if draft.count(&role) <= needed {
        return replace(draft, position);
    }
    format!("remove {}", draft.remove(position).name)
}

fn replace_host(draft: &mut Draft) -> String {
    let position = draft.pick();
    replace(draft, position)
}

fn replace(draft: &mut Draft, position: usize) -> String {
    let old = draft.remove(position);
    format!("replace {} with {}", old.name, draft.add(old.role))
}

fn change_role(draft: &mut Draft) -> String {
    draft.may_be_refused = true;
    let position = draft.pick();
    let host = &mut draft.hosts()[position];
    let is_manager = host["role"] == "manager";
    host["role"] = json!(if is_manager { "worker" } else { "manager" });
    format!("make {} a {}", host["ssh"]["address"], host["role"])
}

/// Sets a random storage setting that would make the engine lose access to its data.
fn move_engine_state(draft: &mut Draft) -> String {
    draft.may_be_refused = true;
    let settings = [
        json!({"data-root": "/srv/docker"}),
        json!({"storage-driver": "vfs"}),
        json!({"userns-remap": "default"}),
        json!({"features": {"containerd-snapshotter": true}}),
    ];
    let setting = settings.choose(&mut draft.rng).unwrap().clone();
    set(draft, "host.mcrConfig", setting)
}

fn name_host(draft: &mut Draft) -> String {
    let position = draft.pick();
    let host = &mut draft.hosts()[position];
    let address = host["ssh"]["address"].as_str().unwrap().to_owned();
    host["name"] = json!(format!("host-{}", address.replace('.', "-")));
    host["swarmAddress"] = json!(address);
    format!("give {address} a name and a swarm address")
}

fn set_certificate(draft: &mut Draft, block: &str) -> String {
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
        ("caCertData", root.pem()),
        ("certData", server.pem()),
        ("keyData", key.serialize_pem()),
    ] {
        set(draft, &format!("{block}.{name}"), json!(pem));
    }
    format!("give {block} a certificate")
}

/// Returns all keys of the schema, as `BLOCK.KEY`.
pub(crate) fn schema_keys() -> BTreeSet<String> {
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
pub(crate) fn covers(entry: &str, key: &str) -> bool {
    match entry.strip_suffix('*') {
        Some(block) => key.starts_with(block),
        None => entry == key,
    }
}

#[test]
fn every_schema_key_has_a_mutation_or_an_exemption() {
    let keys = schema_keys();
    let mutated = MUTATIONS.iter().flat_map(|one| one.keys);
    let left_out = LEFT_OUT.iter().flat_map(|(_, keys)| *keys);
    let values = VALUES.iter().map(|(key, _)| key);
    let listed: Vec<&str> = mutated.chain(left_out).chain(values).copied().collect();

    let is_missing = |key: &&String| !listed.iter().any(|entry| covers(entry, key));
    let missing: Vec<&String> = keys.iter().filter(is_missing).collect();
    let is_unknown = |entry: &&&str| !keys.iter().any(|key| covers(entry, key));
    let unknown: Vec<&&str> = listed.iter().filter(is_unknown).collect();

    assert!(
        missing.is_empty(),
        "add to VALUES, MUTATIONS or LEFT_OUT: {missing:?}"
    );
    assert!(unknown.is_empty(), "not in the schema: {unknown:?}");
}
