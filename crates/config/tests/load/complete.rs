//! Tests with a document that sets every key.

use std::collections::BTreeSet;

use config::{Code, Endpoint, HookPair, ReplicaIds, Role, Secrets, SshEndpoint};
use secrecy::{ExposeSecret as _, SecretString};
use serde_json::{Value, json};

use crate::fake::{Machine, summaries};

const COMPLETE: &str = include_str!("complete.yaml");

fn machine() -> Machine {
    Machine::default()
        .var("WINPW", "w: #1")
        .var("MKE_PW", "p: '#\"x")
        .file("/work/mke.lic", "{the terms}")
        .file("/work/mke.toml", "[auth]")
        .file("/home/me/ca.pem", "CA")
        .file("/home/me/cert.pem", "CERT")
        .file("/home/me/key.pem", "KEY")
        .file("/work/azure.json", "{}")
}

fn shown(secret: Option<&SecretString>) -> &str {
    secret.map_or("", |secret| secret.expose_secret())
}

#[test]
fn reads_every_key_of_a_host() {
    let config = machine().config(COMPLETE);

    let manager = &config.hosts[0];
    assert_eq!(
        (manager.role, manager.address()),
        (Role::Manager, "10.1.0.11")
    );
    let Endpoint::Ssh(ssh) = &manager.connection else {
        panic!("{manager:?}")
    };
    assert_eq!(ssh.key_path.as_deref(), Some("/home/me/.ssh/ops".as_ref()));
    assert_eq!((ssh.port, ssh.user.as_deref()), (Some(22), Some("ops")));
    let bastion = SshEndpoint {
        address: "jump.example.net".to_owned(),
        port: None,
        user: Some("ops".to_owned()),
        key_path: None,
        host_key: None,
        bastion: None,
    };
    assert_eq!(ssh.bastion.as_deref(), Some(&bastion));
    assert_eq!(manager.private_interface.as_deref(), Some("ens5"));
    assert_eq!(manager.swarm_address.as_deref(), Some("10.1.0.11"));
    assert_eq!(manager.mcr_config["debug"], json!(true));
    assert_eq!(
        manager.mcr_config["log-opts"],
        json!({"max-size": "10m", "max-file": "3"})
    );
    assert_eq!(
        manager.environment["HTTPS_PROXY"],
        "http://proxy.example.net:3128"
    );
    assert_eq!(manager.environment["VERSION"], "3.10");
    let apply = HookPair {
        after_files: Vec::new(),
        before: vec!["uptime".to_owned()],
        after: vec!["docker ps -q".to_owned()],
    };
    assert_eq!(manager.hooks.apply, apply);
    assert_eq!(manager.hooks.reset.after, ["rm -rf /opt/demo"]);
    assert_eq!(manager.image_dir.as_deref(), Some("./images".as_ref()));
    assert!(manager.sudodocker && !manager.sudooverride && manager.mcrupgradeskip);
}

#[test]
fn reads_every_kind_of_connection() {
    let config = machine().config(COMPLETE);

    let Endpoint::WinRm(win_rm) = &config.hosts[1].connection else {
        panic!()
    };
    assert_eq!(shown(win_rm.password.as_ref()), "w: #1");
    assert_eq!(
        (win_rm.port, win_rm.use_https, win_rm.tls.insecure),
        (5986, true, true)
    );
    let Endpoint::OpenSsh(open_ssh) = &config.hosts[2].connection else {
        panic!()
    };
    assert_eq!(open_ssh.options["StrictHostKeyChecking"], ["yes"]);
    assert_eq!(open_ssh.options["ConnectTimeout"], ["10"]);
    assert_eq!(
        open_ssh.options["Ciphers"],
        ["aes128-gcm@openssh.com", "aes256-ctr"]
    );
    assert!(open_ssh.disable_multiplexing);
    assert!(matches!(config.hosts[3].connection, Endpoint::Local));
    assert_eq!(config.host_names()[3], "localhost");
    assert_eq!(config.hosts[3].path(), "spec.hosts[3]");
}

#[test]
fn reads_every_product_key() {
    let loaded = machine().load(COMPLETE).unwrap();

    let config = loaded.config;
    assert_eq!(
        (config.name.as_str(), config.kind.as_str()),
        ("prod-east", "mke+msr")
    );
    let mcr = &config.mcr;
    let channel = config.expect_channel();
    assert_eq!(channel.name, "stable-25.0");
    assert!(channel.prune && channel.license.is_none());
    assert_eq!(
        mcr.swarm_install_flags.value("--default-addr-pool"),
        Some("172.30.0.0/16")
    );
    assert_eq!(
        mcr.swarm_update_commands,
        ["swarm update --cert-expiry 720h"]
    );
    let mke = config.expect_mke();
    assert_eq!(mke.version.as_str(), "3.8.10");
    assert_eq!(mke.image_repo, "docker.io/mirantis");
    assert!(!mke.has_custom_repo());
    assert_eq!(mke.admin_username.as_deref(), Some("admin"));
    assert_eq!(shown(mke.admin_password.as_ref()), "p: '#\"x");
    assert_eq!(mke.install_flags.shell_words().len(), 3);
    assert!(mke.upgrade_flags.has("--manual-worker-upgrade"));
    assert_eq!(shown(mke.license.as_ref()), "{the terms}");
    assert_eq!(shown(mke.config_data.as_ref()), "[auth]");
    assert_eq!(
        mke.certificates.as_ref().unwrap().key.expose_secret(),
        "KEY"
    );
    assert_eq!(
        shown(mke.cloud.as_ref().unwrap().config_data.as_ref()),
        "{}"
    );
    assert_eq!((mke.nodes_health_retry, mke.controller_port()), (3, 8443));
    let msr = config.msr.as_ref().unwrap();
    assert_eq!(
        (msr.version.as_str(), msr.image_repo.as_str()),
        ("2.9.28", "docker.io/mirantis")
    );
    assert_eq!(msr.replica_ids, ReplicaIds::Sequential);
    assert_eq!(shown(msr.certificates.ca.data.as_ref()), "CA");
    assert!(config.cluster.prune);
    assert_eq!(config.mke_url().unwrap(), "https://mke.example.net:8443/");
    assert_eq!(
        summaries(&loaded.warnings.into()),
        [
            "18: the file contains a password as plain text | spec.hosts[0].environment.API_TOKEN \
             | write `${API_TOKEN}`, and set the variable",
            "46: `additionalRuntimes` has no effect | spec.mcr.additionalRuntimes | remove it",
            "47: `defaultRuntime` has no effect | spec.mcr.defaultRuntime | remove it",
            "48: `installScriptRemoteDirLinux` has no effect | \
             spec.mcr.installScriptRemoteDirLinux | remove it",
            "49: `forceUpgrade` has no effect | spec.mcr.forceUpgrade | remove it",
            "65: Kubernetes has removed the built-in cloud provider `azure`, so MKE 3.8.10 may reject it | \
             spec.mke.cloud.provider | check the vendor's installation guide for this release",
            "70: the file contains a password as plain text | spec.msr.installFlags[2] | write \
             `${UCP_PASSWORD}`, and set the variable",
        ]
    );
}

#[test]
fn printed_configuration_round_trips() {
    let config = machine().config(COMPLETE);

    let shown = config.to_yaml(Secrets::Shown);
    let again = machine().config(&shown);

    assert_eq!(again.to_yaml(Secrets::Shown), shown);
    let again = machine().config(&config.to_json(Secrets::Shown).to_string());
    assert_eq!(again.to_yaml(Secrets::Shown), shown);
    assert!(shown.contains("password: \"w: #1\""), "{shown}");
    assert!(
        shown.contains("licenseFilePath: ./mke.lic # 11 bytes"),
        "{shown}"
    );
}

#[test]
fn masked_and_debug_output_redact_secrets() {
    let config = machine().config(COMPLETE);

    let masked = config.to_yaml(Secrets::Masked);
    let debug = format!("{config:?}");

    for secret in [
        "w: #1",
        "p: '#",
        "{the terms}",
        "[auth]",
        "CERT\n",
        "hunter2",
    ] {
        assert!(!masked.contains(secret), "{secret}\n{masked}");
        assert!(!debug.contains(secret), "{secret}\n{debug}");
    }
    assert!(masked.contains("adminPassword: \"[REDACTED]\""), "{masked}");
    assert!(masked.contains("--ucp-password=[REDACTED]"), "{masked}");
    assert!(
        masked.contains("configFile: mke.toml # 6 bytes\n"),
        "{masked}"
    );
    assert!(!masked.contains("configData"), "{masked}");
}

#[test]
fn maps_paths_to_source_positions() {
    let config = machine().config(COMPLETE);

    for (path, line, column) in [
        ("spec.hosts[1].role", 27, 11),
        ("spec.hosts[1]", 27, 5),
        ("spec.hosts[1].winRM", 28, 5),
        ("spec.hosts[0].ssh.bastion.address", 11, 26),
        ("spec.mke.installFlags[1]", 57, 7),
        ("spec.mke.nothing.there", 51, 3),
        ("spec.hosts[9]", 6, 3),
    ] {
        let position = config.position(path).unwrap();
        assert_eq!((position.line, position.column), (line, column), "{path}");
    }
    assert_eq!(config.position("nothing"), None);
    let problem = config.problem_at(
        Code::NotYet,
        "spec.hosts[1].winRM",
        "cannot do this yet".to_owned(),
    );
    assert_eq!(
        problem.to_string(),
        "error[LP-C0075]: cannot do this yet\n  --> launchpad.yaml:28:5\n   |\n28 |     winRM: {address: \
         10.1.0.30, user: Administrator, password: [REDACTED],\n   |     ^^^^^\n   = path: \
         spec.hosts[1].winRM"
    );
}

/// Adds the paths of all keys below a node of the JSON Schema. Bastions and the entries of
/// `hostDefaults` repeat other blocks, and are not entered.
fn schema_paths(schema: &Value, node: &Value, path: &str, paths: &mut BTreeSet<String>) {
    if let Some(reference) = node["$ref"].as_str() {
        let block = schema.pointer(reference.trim_start_matches('#'));
        assert!(block.is_some(), "{reference}");
        schema_paths(schema, block.unwrap_or(&Value::Null), path, paths);
    }
    let choices = node["anyOf"].as_array().into_iter().flatten();
    for inner in choices.chain(node.get("items")) {
        schema_paths(schema, inner, path, paths);
    }
    for (key, inner) in node["properties"].as_object().into_iter().flatten() {
        let below = format!("{path}/{key}");
        if key != "bastion" && path != "/spec/hostDefaults" {
            schema_paths(schema, inner, &below, paths);
        }
        paths.insert(below);
    }
}

/// Returns the paths of the keys that start a line, including those that are commented out.
fn written_paths(yaml: &str) -> BTreeSet<String> {
    let mut parents: Vec<(usize, String)> = Vec::new();
    let mut paths = BTreeSet::new();
    for line in yaml.lines() {
        let indented = line.replacen("- ", "  ", 1);
        let text = indented.trim_start();
        let depth = indented.len() - text.len();
        if let Some((key, _)) = text.trim_start_matches("# ").split_once(':') {
            parents.retain(|(outer, _)| *outer < depth);
            let parent = parents.last().map_or("", |(_, path)| path);
            let path = format!("{parent}/{key}");
            paths.insert(path.clone());
            parents.push((depth, path));
        }
    }
    paths
}

#[test]
fn the_complete_example_has_every_key_of_the_schema() {
    let schema: Value = serde_json::from_str(&config::json_schema()).unwrap();
    let mut keys = BTreeSet::new();
    schema_paths(&schema, &schema, "", &mut keys);

    let written = written_paths(include_str!("../../../../docs/examples/complete.yaml"));

    assert!(keys.contains("/spec/hosts/hooks/reset/after"), "{keys:?}");
    let missing: Vec<_> = keys.difference(&written).collect();
    assert!(missing.is_empty(), "{missing:?}");
}
