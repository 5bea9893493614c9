//! Plants a different secret in every place of the configuration that can hold one, and searches
//! everything that the commands print or write. Also tests the limit on the output of hosts.

use rand::distr::{Alphanumeric, SampleString as _};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

use crate::site::{Site, assert_has};
use crate::*;

/// Each `@@` becomes a secret, either literally or through a variable with a neutral name. Each `%%`
/// becomes a variable with a secret name.
const TEMPLATE: &str = r#"apiVersion: launchpad.mirantis.com/mke/v1.6
kind: mke+msr
metadata: {name: toy}
spec:
  hostDefaults:
    all:
      environment: {API_TOKEN: "@@", FTP_PROXY: "http://eve:@@@proxy:3128", rsync_proxy: "eve:@@@proxy:3128", SITE: "%%"}
      mcrConfig: {labels: ["api_token=@@", "site=%%"], log-opts: {tag: "%%"}}
      sudoPassword: "@@"
  hosts:
  - role: manager
    ssh: {address: 10.77.1.1, user: lab}
    hooks:
      apply:
        before: ["echo %%", "echo --password @@"]
        after: ["sudo cat /etc/kubernetes/azure.json /etc/environment /etc/docker/daemon.json"]
  - role: msr
    ssh: {address: 10.77.1.11, user: lab}
  mcr:
    channel: stable-25.0
    repoURL: "https://eve:@@@repos.mirantis.com"
    license: "@@"
    swarmInstallFlags: ["--external-ca=protocol=cfssl,url=https://eve:@@@ca.lab"]
    swarmUpdateCommands: ["node ls --filter label=token=@@"]
  mke:
    version: 3.8.8
    adminUsername: admin
    adminPassword: "@@"
    installFlags: [--san=10.77.1.1, "--cni-installer-url=https://eve:@@@cni.lab", "--license=@@"]
    upgradeFlags: ["--registry-password=@@"]
    configData: "[auth]\nsearch_password = \"@@\"\n"
    cloud:
      provider: azure
      configData: "{\n  \"aadClientSecret\": \"@@\"\n}"
  msr:
    version: 2.9.28
    installFlags: ["--https-proxy=http://eve:@@@proxy:3128"]
    upgradeFlags: ["--ucp-password=@@"]
"#;

/// Returns a configuration, its environment variables, and its secrets.
fn planted(seed: u64) -> (String, BTreeMap<String, String>, Vec<String>) {
    let mut rng = SmallRng::seed_from_u64(seed);
    let (mut variables, mut secrets) = (BTreeMap::new(), Vec::new());
    let places = regex::Regex::new("@@|%%").unwrap();
    let config = places.replace_all(TEMPLATE, |place: &regex::Captures<'_>| {
        let secret = Alphanumeric.sample_string(&mut rng, 12);
        secrets.push(secret.clone());
        let name = match &place[0] {
            "%%" => format!("SITE_TOKEN_{}", secrets.len()),
            _ if rng.random() => format!("VALUE_{}", secrets.len()),
            _ => return secret,
        };
        variables.insert(name.clone(), secret);
        format!("${{{name}}}")
    });
    (config.into_owned(), variables, secrets)
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn no_output_contains_a_secret() {
    for seed in 0..3 {
        let (config, variables, secrets) = planted(seed);
        let hosts = crate::msr::lifecycle::hosts();
        let (mut home, mut outputs) = (None, BTreeMap::new());
        for (line, status) in [
            ("validate", 0),
            ("describe config", 0),
            ("plan --output json --out plan.json", 3),
            ("plan --verbose", 3),
            ("apply --plan plan.json --trace", 0),
            ("plan --facts facts.json", 0),
            ("describe hosts --output json", 0),
            ("report", 0),
            ("support-bundle --output support.tar.gz", 0),
        ] {
            let given = Given {
                home,
                environment: variables.clone(),
                ..Given::default()
            };
            let words: Vec<&str> = line.split(' ').collect();
            let ran = run_words(&hosts, &config, &words, given).await;
            assert_eq!(ran.status, status, "{line}: {}", ran.stderr);
            outputs.extend(ran.files());
            outputs.insert(line.into(), format!("{}{}", ran.stdout, ran.stderr));
            home = Some(ran.home);
        }
        let work = home.as_ref().unwrap().path().join("work");
        outputs.insert("the support bundle".into(), support_bundle(&work));
        outputs.remove(&work.join("launchpad.yaml"));

        let mut leaks = Vec::new();
        for (name, text) in &outputs {
            let lines = secrets
                .iter()
                .filter_map(|one| text.lines().find(|line| line.contains(one)));
            leaks.extend(lines.map(|line| format!("{}: {line:.300}", name.display())));
        }
        assert!(leaks.is_empty(), "seed {seed}:\n{}", leaks.join("\n"));
    }
}

fn support_bundle(directory: &Path) -> String {
    let file = std::fs::File::open(directory.join("support.tar.gz")).unwrap();
    std::io::read_to_string(flate2::read::GzDecoder::new(file)).unwrap()
}

/// Neither the names nor the values look secret, except for the variable that a hook prints.
#[tokio::test(start_paused = true)]
async fn variables_are_shown_as_written_when_added_and_rotated_and_never_when_removed() {
    let mut site = Site::installed(&["m1"], &[]).await;
    let keys = "environment: {SITE: '${A}'}, labels: {agent: 'x-${B}', db-pass: own-planted, zone: east}, \
        mcrConfig: {labels: [rack=7, 'site=${C}'], log-opts: {tag: $D}, dns-search: [$D]}, \
        hooks: {apply: {before: ['true ${E}', 'echo --from ${F}']}}";
    let added = [
        "+ SITE: ${A}",
        "+ agent: x-${B}",
        "site=${C}",
        "tag: $D",
        "$ true ${E}",
    ];
    let rotated = ["SITE: [REDACTED] → ${A}", "agent: [REDACTED] → x-${B}"];
    let removed = ["- SITE", "- agent", "- labels[1]: site=[REDACTED]"];
    let leak = regex::Regex::new(".{0,80}planted.{0,20}").unwrap();

    for (round, keys, parts) in [
        ("first", keys, &added[..]),
        ("second", keys, &rotated),
        ("third", "mcrConfig: {labels: [rack=7]}", &removed),
    ] {
        site.hosts.insert("m1", keys);
        let variable = |name: &str| (name.to_owned(), format!("{name}-planted-{round}"));
        let mut environment = BTreeMap::from(["A", "B", "C", "D", "E"].map(variable));
        environment.insert("F".into(), format!("Xk7planted{round}"));
        let (mut home, mut texts) = (None, Vec::new());
        for (line, status) in [
            ("plan --verbose", 3),
            ("plan --output json --out plan.json --facts facts.json", 3),
            ("support-bundle --output support.tar.gz", 0),
            ("apply --plan plan.json --trace", 0),
            ("report", 0),
            ("status --output json", 0),
        ] {
            let given = Given {
                home,
                environment: environment.clone(),
                ..Given::default()
            };
            let ran = site.expect_with(given, line, status).await;
            let mut files = ran.files();
            files.retain(|path, _| !path.ends_with("launchpad.yaml"));
            texts.extend(
                [ran.stdout, ran.stderr]
                    .into_iter()
                    .chain(files.into_values()),
            );
            home = Some(ran.home);
        }
        texts.push(support_bundle(&home.unwrap().path().join("work")));

        parts.iter().for_each(|part| assert_has(&texts[0], part));
        let all = texts.join("\n");
        let leaks = Vec::from_iter(leak.find_iter(&all).map(|found| found.as_str()));
        assert!(leaks.is_empty(), "{round}: {leaks:#?}");
    }
}

#[tokio::test(start_paused = true)]
async fn saved_plans_pin_the_values_of_variables() {
    let mut site = Site::installed(&["m1"], &[]).await;
    let given = |value: &str, home| Given {
        home,
        environment: [("A".into(), value.into())].into(),
        ..Given::default()
    };
    for keys in [
        "labels: {site: $A}",
        "environment: {SITE: $A}",
        "mcrConfig: {labels: [site=$A]}",
        "labels: {a: b}, hooks: {apply: {before: [echo $A]}}",
    ] {
        site.hosts.insert("m1", keys);
        let plan = site
            .expect_with(given("east", None), "plan --out plan.json", 3)
            .await;

        let other = given("west", Some(plan.home));
        let refused = site.expect_with(other, "apply --plan plan.json", 1).await;

        assert_has(&refused.stderr, "values differ from the plan");
    }
}

#[test]
fn every_key_that_can_hold_a_secret_is_planted() {
    /// Keys with their own tests: a connection or a certificate must be real to be used.
    const ELSEWHERE: [&str; 3] = ["password", "keyData", "installURLWindows"];
    let can_hold = regex::Regex::new("(?i:password|license)$|(Flags|Commands|Config|URL|URLWindows)$|^(keyData|configData|hooks|environment)$").unwrap();
    let schema: serde_json::Value = serde_json::from_str(&config::json_schema()).unwrap();
    let blocks = schema["$defs"].as_object().unwrap().values();
    let keys = blocks.flat_map(|block| block["properties"].as_object().unwrap().keys());

    for key in keys.filter(|key| can_hold.is_match(key) && !ELSEWHERE.contains(&key.as_str())) {
        assert_has(TEMPLATE, &format!(" {key}:"));
    }
}

#[tokio::test(start_paused = true)]
async fn saved_plans_pin_secrets_and_redaction_can_be_disabled() {
    let hosts = bare();
    let with = |password| {
        CONFIG.replace(
            "--force",
            &format!("'--cni-installer-url=https://a:{password}@b', --force"),
        )
    };
    let plan = run(&hosts, &with("first-secret"), "plan --out plan.json").await;

    let changed = run_in(
        plan.home,
        &hosts,
        &with("other-secret"),
        "apply --plan plan.json",
    )
    .await;
    let shown = run(
        &hosts,
        &with("first-secret"),
        "plan --output json --disable-redact",
    )
    .await;

    assert_has(&changed.stderr, "since the plan was created");
    assert_has(&shown.stdout, "first-secret");
}

#[tokio::test(start_paused = true)]
async fn notify_loses_only_the_variables_with_own_secrets() {
    let config = CONFIG.replace("  mcr: {", "  mcr: {license: '${ENGINE}', ");
    let variables = [("ENGINE", "a-license"), ("CHAT_TOKEN", "for-the-command")];
    let given = Given {
        environment: variables.map(|(a, b)| (a.into(), b.into())).into(),
        ..Given::default()
    };
    let words = [
        "apply",
        "--notify",
        "echo \"[$PASSWORD$ENGINE] $CHAT_TOKEN\"",
    ];

    let ran = run_words(&bare(), &config, &words, given).await;

    assert_has(&ran.stderr, "[] for-the-command");
}

#[tokio::test(start_paused = true)]
async fn only_the_start_and_the_end_of_a_long_output_are_stored() {
    let hook = "seq 1 100000; seq 1 100000 | tr -d '\\\\n'";
    let hooks = format!("- role: worker\n    hooks: {{apply: {{before: [\"{hook}\"]}}}}");

    let ran = run(
        &installed().await,
        &CONFIG.replace("- role: worker", &hooks),
        "apply",
    )
    .await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert!(ran.files().values().map(String::len).sum::<usize>() < 5 << 20);
    let log = ran.log();
    for part in [
        "hook 1: 1\n",
        "lines omitted]",
        "hook 1: 100000\n",
        "bytes omitted]",
    ] {
        assert!(log.contains(part), "{part}");
    }
}

#[tokio::test(start_paused = true)]
async fn plans_contain_no_unkeyed_hashes() {
    let (config, environment, _) = planted(0);
    let given = Given {
        environment,
        ..Given::default()
    };
    let words = ["plan", "--output", "json", "--out", "plan.json"];

    let ran = run_words(&crate::msr::lifecycle::hosts(), &config, &words, given).await;

    let saved = std::fs::read(ran.home.path().join("work/plan.json")).unwrap();
    let saved: serde_json::Value = serde_json::from_slice(&saved).unwrap();
    let hash = regex::Regex::new(".{0,60}[0-9a-f]{64}").unwrap();
    for text in [ran.stdout, saved["plan"].to_string()] {
        assert_has(&text, "files.environment");
        assert_eq!(hash.find(&text).map(|found| found.as_str()), None);
    }
}
