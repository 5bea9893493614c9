//! Renders the configuration of a running cluster as YAML.

use std::collections::BTreeMap;

use endpoint::SshEndpoint;
use serde_json::{Value as Json, json};

use super::shared::{Block, Defaults};
use super::{Adopted, AdoptedHost, Settings, Variable};
use crate::model::host::{Role, invalid_name_reason};
use crate::schema::SWARM_KIND;
use crate::text::CURRENT;
use crate::text::command_line::Suggest;
use crate::text::shown::visible;
use crate::text::yaml_out::Tree;
use crate::writing::effective::escaped;
use crate::writing::lines::Lines;
use crate::writing::starter::write::administrator;

/// The keys of a host that have defaults, in the order of the document.
const KEYS: [&str; 4] = ["ssh", "mcrConfig", "environment", "labels"];

/// The entries of a connection, in the order of the document.
const SSH_KEYS: [&str; 5] = ["address", "port", "user", "keyPath", "bastion"];

/// Renders `adopted`, whose settings and repository must already be escaped.
pub(super) fn document(adopted: &Adopted, variables: &[Variable]) -> String {
    let mut lines = Lines::default();
    header(&mut lines, adopted, variables);
    lines.line(0, &format!("apiVersion: {CURRENT}"));
    let kind = match (&adopted.mke_version, &adopted.msr) {
        (None, _) => SWARM_KIND,
        (Some(_), None) => "mke",
        (Some(_), Some(_)) => "mke+msr",
    };
    lines.value(0, "kind", kind);
    lines.line(0, "metadata:");
    if adopted.name.is_none() {
        lines.todo(
            2,
            "choose a cluster name; the first change records the name on its managers",
        );
    }
    lines.value(2, "name", adopted.name.as_deref().unwrap_or("my-cluster"));
    lines.line(0, "spec:");
    hosts(&mut lines, &adopted.hosts);
    products(&mut lines, adopted);
    lines.into_text()
}

fn header(lines: &mut Lines, adopted: &Adopted, variables: &[Variable]) {
    let unknown = if adopted.mke_version.is_some() {
        "Licenses, certificates, the content of files, hooks, image repositories, `imageDir`, `cloud`, `configData`, the \
         settings of the swarm and most flags of the installers"
    } else {
        "The content of files, hooks and most settings of the swarm"
    };
    let init = Suggest::Init;
    lines.comment(
        0,
        &format!("Written by `{init}` from a running cluster. {unknown} cannot be read from it."),
    );
    if !variables.is_empty() {
        lines.line(0, "#");
        lines.comment(0, "Secrets are not in this file. Export these variables:");
    }
    for Variable { name, origin } in variables {
        lines.line(0, &format!("#   {name}: {}", harmless(origin)));
    }
    for note in &adopted.notes {
        lines.line(0, "#");
        lines.comment(0, &format!("Note: {}", harmless(note)));
    }
}

/// Keeps text from a host within its comment.
fn harmless(text: &str) -> String {
    let shown = |c: char| if c.is_control() { ' ' } else { visible(c) };
    text.chars().map(shown).collect()
}

fn hosts(lines: &mut Lines, hosts: &[AdoptedHost]) {
    let column = |of: fn(&AdoptedHost) -> Settings| {
        Vec::from_iter(hosts.iter().map(|host| (host.role, of(host))))
    };
    let mut columns = [
        column(|host| Settings::Known(connection(&host.ssh))),
        column(|host| host.mcr_config.clone()),
        column(|host| host.environment.clone()),
        column(|host| host.labels.clone()),
    ];
    let [ssh, others @ ..] = &mut columns;
    let mut defaults = vec![Defaults::of_connections(ssh)];
    defaults.extend(others.iter_mut().map(|column| Defaults::extract(column)));
    host_defaults(lines, &defaults);
    lines.line(2, "hosts:");
    for (index, (host, name)) in hosts.iter().zip(names(hosts)).enumerate() {
        if let Some(what) = &host.to_do {
            lines.todo(4, &harmless(what));
        }
        for note in &host.notes {
            lines.comment(4, &format!("Note: {}", harmless(note)));
        }
        let mut entries = own_entries(host, name);
        for ((key, column), defaults) in KEYS.into_iter().zip(&columns).zip(&defaults) {
            let has_defaults = defaults.of(None).or(defaults.of(Some(host.role))).is_some();
            let value = match &column[index].1 {
                Settings::Known(values) if !values.is_empty() => block(key, values),
                Settings::Unmanaged if has_defaults => tree(&Json::Null),
                Settings::Known(_) | Settings::Inherited | Settings::Unmanaged => continue,
            };
            entries.push((key.to_owned(), value));
        }
        if !host.files.is_empty() {
            lines.comment(
                4,
                "These `files` stay as they are. To manage their content, add `src` or `data`.",
            );
            let files = host.files.iter().map(|path| json!({"dst": escaped(path)}));
            entries.push(("files".to_owned(), tree(&files.collect())));
        }
        lines.tree(4, &Tree::List(vec![Tree::Map(entries)]));
    }
}

fn host_defaults(lines: &mut Lines, defaults: &[Defaults]) {
    let groups = [
        None,
        Some(Role::Manager),
        Some(Role::Worker),
        Some(Role::Msr),
    ];
    let group = |role: Option<Role>| {
        let keys = KEYS.into_iter().zip(defaults);
        let entry = |(key, of): (&str, &Defaults)| Some((key.to_owned(), block(key, of.of(role)?)));
        let entries = Vec::from_iter(keys.filter_map(entry));
        let name = role.map_or_else(|| "all".to_owned(), |role| role.to_string());
        (!entries.is_empty()).then_some((name, Tree::Map(entries)))
    };
    let groups = Vec::from_iter(groups.into_iter().filter_map(group));
    if !groups.is_empty() {
        lines.line(2, "hostDefaults:");
        lines.tree(4, &Tree::Map(groups));
    }
}

/// Returns the entries of a host that never have defaults.
fn own_entries(host: &AdoptedHost, name: Option<&str>) -> Vec<(String, Tree)> {
    let text = |value: Option<&str>| value.map(|value| Tree::Text(escaped(value)));
    let entries = [
        ("role", Some(Tree::Text(host.role.to_string()))),
        ("name", text(name)),
        ("privateInterface", text(host.private_interface.as_deref())),
        ("swarmAddress", text(host.swarm_address.as_deref())),
        (
            "mcrupgradeskip",
            host.keeps_engine.then(|| tree(&json!(true))),
        ),
    ];
    let entries = entries.into_iter();
    Vec::from_iter(entries.filter_map(|(key, value)| Some((key.to_owned(), value?))))
}

/// Names each host after its node, unless that name is invalid or could mean another host.
fn names(hosts: &[AdoptedHost]) -> impl Iterator<Item = Option<&str>> {
    let mut uses: BTreeMap<String, usize> = BTreeMap::new();
    for host in hosts {
        for word in [&host.hostname, &host.ssh.address] {
            *uses.entry(word.to_lowercase()).or_default() += 1;
        }
    }
    hosts.iter().map(move |host| {
        let is_unique = uses.get(&host.hostname.to_lowercase()) == Some(&1);
        let name = host.hostname.as_str();
        (is_unique && invalid_name_reason(name).is_none()).then_some(name)
    })
}

fn connection(ssh: &SshEndpoint) -> Block {
    let key = ssh.key_path.as_ref().map(|path| path.display().to_string());
    let values = [
        json!(escaped(&ssh.address)),
        json!(ssh.port),
        json!(ssh.user.as_deref().map(escaped)),
        json!(key.as_deref().map(escaped)),
        json!(ssh.bastion.as_deref().map(connection)),
    ];
    let entries = SSH_KEYS.map(str::to_owned).into_iter().zip(values);
    entries.filter(|(_, value)| !value.is_null()).collect()
}

fn block(key: &str, values: &Block) -> Tree {
    let mut block = tree(&json!(values));
    if key == "ssh" {
        sort_connection(&mut block);
    }
    block
}

fn sort_connection(connection: &mut Tree) {
    if let Tree::Map(entries) = connection {
        entries.sort_by_key(|(key, _)| SSH_KEYS.iter().position(|known| known == key));
        entries
            .iter_mut()
            .for_each(|(_, value)| sort_connection(value));
    }
}

/// Converts JSON without escaping its texts.
pub(super) fn tree(value: &Json) -> Tree {
    match value {
        Json::String(text) => Tree::Text(text.clone()),
        Json::Null | Json::Bool(_) | Json::Number(_) => Tree::Word(value.to_string()),
        Json::Array(items) => Tree::List(items.iter().map(tree).collect()),
        Json::Object(entries) => {
            let entries = entries
                .iter()
                .map(|(key, value)| (key.clone(), tree(value)));
            Tree::Map(entries.collect())
        }
    }
}

fn products(lines: &mut Lines, adopted: &Adopted) {
    if let Some(channel) = &adopted.channel {
        lines.line(2, "mcr:");
        lines.value(4, "channel", channel);
    } else if !adopted.packages.is_empty() {
        lines.line(2, "mcr:");
        lines.comment(
            4,
            "New hosts get these packages. Add their repository with `files`.",
        );
        lines.tree(4, &tree(&json!({ "packages": adopted.packages })));
    } else if !adopted.swarm_flags.is_empty() {
        lines.line(2, "mcr:");
    }
    if let Some(url) = &adopted.repo_url {
        lines.tree(4, &tree(&json!({ "repoURL": url })));
    }
    if !adopted.swarm_flags.is_empty() {
        lines.tree(
            4,
            &tree(&json!({ "swarmInstallFlags": adopted.swarm_flags })),
        );
    }
    let Some(version) = &adopted.mke_version else {
        return;
    };
    lines.line(2, "mke:");
    lines.value(4, "version", version);
    administrator(lines, adopted.administrator.as_deref());
    lines.comment(
        4,
        "If MKE was installed without Kubernetes, add the flag `--swarm-only`: drains need it.",
    );
    install_flags(lines, &adopted.mke_flags);
    if let Some(msr) = &adopted.msr {
        lines.line(2, "msr:");
        lines.value(4, "version", &msr.version);
        if msr.has_sequential_ids {
            lines.line(4, "replicaIDs: sequential");
        }
        lines.comment(
            4,
            "Before a restore, add the flags for the external URL and for options of NFS, if MSR has them.",
        );
        install_flags(lines, &msr.flags);
    }
}

fn install_flags(lines: &mut Lines, flags: &[String]) {
    if !flags.is_empty() {
        let flags = Vec::from_iter(flags.iter().map(|flag| escaped(flag)));
        lines.tree(4, &tree(&json!({ "installFlags": flags })));
    }
}
