//! Tests that a configuration keeps its meaning when launchpad writes it again.
//!
//! `rehearse`, `fleet up` and `describe config` share one writer, and `migrate` has another.

use std::path::{Path, PathBuf};
use std::{fs, io};

use config::{Config, Endpoint, Secrets, Source};
use rand::SeedableRng as _;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use secrecy::{ExposeSecret as _, SecretString};
use serde_json::{Value, json};

use super::ROWS;
use crate::loops::draft::Draft;
use crate::run;
use crate::site::{Site, assert_has};

/// Values that mean something else without their quotes or escapes.
const AWKWARD: [&str; 12] = [
    "$$HOME", "$${A}", "$$$$", "a: #b", "0640", "1.10", "no", "~", " a ", r"C:\new", "'\"", "*é",
];

/// A machine with this working directory. The content of each file is its path.
struct Machine(&'static str);

impl config::World for Machine {
    fn var(&self, name: &str) -> Option<String> {
        Some(format!("value-of-${name}"))
    }

    fn home(&self) -> Option<PathBuf> {
        Some("/home/me".into())
    }

    fn current_dir(&self) -> PathBuf {
        self.0.into()
    }

    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        let normal = PathBuf::from_iter(path.components());
        Ok(normal.display().to_string().into_bytes())
    }
}

#[test]
fn each_key_keeps_its_meaning_among_random_others() {
    for (seed, row) in (0..).zip(ROWS) {
        let roles = [("manager", 1), ("worker", 4), ("msr", 1)];
        let mut draft = Draft::with(SmallRng::seed_from_u64(seed), row.kind, roles);
        let text = AWKWARD[seed as usize % AWKWARD.len()];
        let defaults = json!({
            "mcrConfig": {"log-opts": {"tag": text}},
            "hooks": {"reset": {"after": [text]}},
            "files": [{"dst": "/etc/odd", "data": format!("{text}\n {text}\n\n")}, {"dst": r"C:\odd", "src": "odd"}],
        });
        draft.set("hostDefaults.all", defaults);
        for _ in 0..2 {
            let other = ROWS.choose(&mut draft.rng).unwrap();
            if other.keys != row.keys && other.kind == row.kind {
                other.change(&mut draft);
            }
        }
        row.change(&mut draft);

        assert_keeps_meaning(&draft.document.to_string());
    }
}

#[test]
fn examples_and_older_formats_keep_their_meaning() {
    let read_all = |directory: &str| {
        let entries = fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join(directory)).unwrap();
        Vec::from_iter(entries.map(|entry| fs::read_to_string(entry.unwrap().path()).unwrap()))
    };
    let mut documents = read_all("../../docs/examples");
    for file in read_all("../config/tests/migrate/documents") {
        let cases = file.split("##### ").skip(1).step_by(2);
        let originals = cases.map(|case| case.split_once('\n').unwrap().1.to_owned());
        // The tests of `config` have the values for the variables of these documents.
        documents.extend(originals.filter(|text| {
            config::load(source(text), &config::EmptyWorld).is_ok() && !text.contains("${")
        }));
    }

    assert!(documents.len() > 100, "{}", documents.len());
    documents.iter().for_each(|text| assert_keeps_meaning(text));
}

#[test]
fn copy_of_a_fleet_stays_simulated() {
    let key = format!(
        "user: lab, hostKey: ssh-ed25519 AAAA {}",
        config::SIMULATED_KEY
    );
    let text = Site::describe(1, &["m1"], &[])
        .config()
        .replace("user: lab", &key);

    assert!(load(&text, "/work").is_simulated());
    assert_keeps_meaning(&text);
}

#[tokio::test(start_paused = true)]
async fn rewritten_configuration_has_the_same_plan() {
    let mut site = Site::installed(&["m1"], &[]).await;
    let defaults =
        "hostDefaults: {all: {files: [{dst: /etc/a, data: a}, {dst: C:/a, data: a}]}}\n  cluster:";
    site.edits.push(("cluster:", defaults));
    let plan = async |config: &str| {
        let ran = run(&site.fleet, config, "plan --output json").await;
        assert_eq!(ran.status, 3, "{}", ran.stderr);
        assert_has(&ran.stdout, "Skipped: `files` for another operating system");
        serde_json::from_str::<Value>(&ran.stdout).unwrap()["steps"].clone()
    };

    let described = site.expect("describe config --show-secrets", 0).await;

    assert_eq!(plan(&described.stdout).await, plan(&site.config()).await);
}

#[tokio::test(start_paused = true)]
async fn the_masks_of_a_described_configuration_are_not_installed() {
    let mut site = Site::bare(&["m1"], &[]);
    let defaults = "hostDefaults: {all: {files: [{dst: /etc/a, data: a}], \
        environment: {HTTP_PROXY: 'http://me:hunter22@proxy'}, \
        hooks: {apply: {after: ['sed s/x/[REDACTED]/ /etc/a']}}}}\n  cluster:";
    site.edits.push(("cluster:", defaults));
    let described = site.expect("describe config", 0).await;

    let ran = run(&site.fleet, &described.stdout, "apply").await;

    assert_eq!(ran.status, 2, "{}", ran.stderr);
    assert_eq!(
        ran.stderr.matches("error[LP-C0107]").count(),
        3,
        "{}",
        ran.stderr
    );
    assert_has(&ran.stderr, "warning[LP-C0107]");
}

fn assert_keeps_meaning(text: &str) {
    let original = load(text, "/work");
    let migrated = config::migrated(source(text), &Machine("/work"))
        .unwrap()
        .text;
    let json = original.to_json(Secrets::Shown).to_string();
    for written in [original.to_yaml(Secrets::Shown), json, migrated] {
        assert_eq!(
            meaning(&load(&written, "/work")),
            meaning(&original),
            "{text}\n{written}"
        );
    }

    let mut copy = original;
    copy.resolve_sources(Path::new("/work"));
    let elsewhere = load(&copy.to_yaml(Secrets::Shown), "/fleet");
    assert_eq!(meaning(&elsewhere), meaning(&copy), "{text}");
}

fn source(text: &str) -> Source {
    Source {
        name: "launchpad.yaml".to_owned(),
        text: text.into(),
    }
}

fn load(text: &str, directory: &'static str) -> Config {
    let loaded = config::load(source(text), &Machine(directory));
    loaded
        .unwrap_or_else(|problems| panic!("{problems}\n{text}"))
        .config
}

/// Lists the values that a run reads, including those that `Debug` hides. It uses no writer.
fn meaning(config: &Config) -> Vec<String> {
    let Config { mcr, mke, msr, .. } = config;
    let mut values = Vec::new();
    let mut add = |value: &dyn std::fmt::Debug| values.push(format!("{value:?}"));
    add(&(config, config.is_simulated()));
    add(&mcr.swarm_update_commands);
    let mut secrets = Vec::new();
    if let Some(channel) = mcr.channel() {
        add(&(&channel.repo_url, &channel.repo_keys));
        add(&(&channel.install_url_windows, &channel.installer_sha256));
        secrets.push(&channel.license);
    }
    if let Some(mke) = mke {
        secrets.extend([&mke.license, &mke.admin_password, &mke.config_data]);
        secrets.extend(mke.cloud.iter().map(|cloud| &cloud.config_data));
    }
    for parts in msr
        .iter()
        .map(|msr| &msr.certificates)
        .chain(mke.iter().map(|mke| &mke.certificate_parts))
    {
        secrets.extend([&parts.ca.data, &parts.cert.data, &parts.key.data]);
    }
    let of_msr = msr
        .iter()
        .flat_map(|msr| [&msr.install_flags, &msr.upgrade_flags]);
    let of_mke = mke
        .iter()
        .flat_map(|mke| [&mke.install_flags, &mke.upgrade_flags]);
    for flags in of_msr.chain(of_mke).chain([&mcr.swarm_install_flags]) {
        add(&flags.shell_words());
    }
    for host in &config.hosts {
        add(&(
            &host.name,
            &host.private_interface,
            &host.swarm_address,
            &host.image_dir,
        ));
        add(&(&host.mcr_config, &host.environment, &host.labels));
        add(&(
            host.sudodocker,
            host.sudooverride,
            host.mcrupgradeskip || mcr.keeps_engines(),
        ));
        for hooks in [
            &host.hooks.apply,
            &host.hooks.maintenance,
            &host.hooks.reset,
        ] {
            add(&(&hooks.before, &hooks.after_files, &hooks.after));
        }
        for file in &host.files {
            add(&(file, String::from_utf8_lossy(file.content.expose())));
        }
        secrets.push(&host.sudo_password);
        match &host.connection {
            Endpoint::OpenSsh(ssh) => add(&(
                &ssh.key_path,
                &ssh.config_path,
                &ssh.options,
                ssh.disable_multiplexing,
            )),
            Endpoint::WinRm(win_rm) => secrets.push(&win_rm.password),
            Endpoint::Ssh(_) | Endpoint::Local => {}
        }
    }
    for secret in secrets {
        add(&secret.as_ref().map(SecretString::expose_secret));
    }
    values
}
