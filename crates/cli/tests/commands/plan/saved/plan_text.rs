//! Tests what a plan shows to a reviewer: values, hooks, outages, and no secrets.

use fleet::build::HostSpec;
use insta::assert_snapshot;

use crate::site::{Site, assert_has};
use crate::{CONFIG, Given, bare, run};

fn assert_fits(text: &str) {
    assert!(
        text.lines().all(|line| line.chars().count() <= 80),
        "{text}"
    );
}

#[tokio::test(start_paused = true)]
async fn shows_values_hooks_and_interruptions() {
    let mut site = Site::bare(&["m1", "m2", "m3", "w1"], &[]);
    let old = "  hostDefaults: {all: {mcrConfig: {debug: true, log-opts: {max-size: 10m}}, \
               environment: {TIER: test, OLD: x}}}\n  mcr:";
    site.edits.push(("  mcr:", old));
    site.expect("apply", 0).await;
    let new = "  hostDefaults: {all: {mcrConfig: {log-opts: {max-size: 99m, max-file: '3'}}, \
               environment: {TIER: production}}}\n  mcr:";
    *site.edits.last_mut().unwrap() = ("  mcr:", new);
    let hooks = r#"hooks: {apply: {before: ["echo one\necho two", "curl -u eve:abc --pwd xyz https://example.com/a/path/that/is/too/long/for/one/line/of/the/plan/so/it/is/wrapped"]}}"#;
    site.hosts.insert("w1", hooks);

    let plan = site.expect("plan", 3).await;
    let verbose = site.expect("plan --verbose", 3).await;
    let json = site.expect("plan --output json", 3).await;

    assert_snapshot!(plan.stdout);
    assert_fits(&plan.stdout);
    assert_fits(&verbose.stdout);
    assert_has(&verbose.stdout, "files.daemon_json: ");
    assert_has(&json.stdout, r#""from": "10m""#);
}

#[tokio::test(start_paused = true)]
async fn a_list_shows_only_the_items_that_change_unless_they_are_reordered() {
    let mut site = Site::bare(&["m1"], &[]);
    let old = "mcrConfig: {labels: [a=1, b=2, c=3], dns-search: [x.example, y.example]}";
    site.hosts.insert("m1", old);
    site.expect("apply", 0).await;
    let new = "mcrConfig: {labels: [a=1, c=3, d=4], dns-search: [y.example, x.example]}";
    site.hosts.insert("m1", new);

    let plan = site.expect("plan", 3).await;

    let edits = plan.stdout.lines().map(str::trim).skip(3).take(3);
    let expected = [
        "~ dns-search: [x.example, y.example] → [y.example, x.example]",
        "- labels[1]: b=[REDACTED]",
        "+ labels[2]: d=4",
    ];
    assert_eq!(Vec::from_iter(edits), expected, "{}", plan.stdout);
}

#[tokio::test(start_paused = true)]
async fn upgrade_announces_outages_and_only_managers_lack_a_drain() {
    let mut site = Site::installed(&["m1", "m2", "m3", "w1"], &[]).await;
    (site.channel, site.mke) = ("stable-26.1", "3.8.12");

    let plan = site.expect("plan", 3).await;

    assert_snapshot!(plan.stdout);
}

#[tokio::test(start_paused = true)]
async fn former_secrets_are_masked() {
    let mut site = Site::bare(&["m1"], &[]);
    let old = "environment: {FTP_PROXY: 'eve:former-1@proxy', DB_PASS: former-2, A: former-3, \
               B: former-4, C: formerX7k2Qp9}, mcrConfig: {labels: [token=former-5, a=b], \
               log-opts: {tag: former-6}}";
    site.hosts.insert("m1", old);
    site.expect("apply", 0).await;
    let new = "environment: {FTP_PROXY: proxy, DB_PASS: abc, B: '${A_TOKEN}', C: plain}, \
               mcrConfig: {labels: [a=b], log-opts: {tag: '${A_TOKEN}'}}, \
               hooks: {apply: {after: ['echo ${A_TOKEN} done']}}";
    site.hosts.insert("m1", new);
    let leak = regex::Regex::new(r".*former(-\d|X| or).*").unwrap();

    for (line, status) in [
        ("plan --out plan.json", 3),
        ("plan --verbose", 3),
        ("plan --output json", 3),
        ("apply --yes", 0),
    ] {
        let given = Given {
            environment: [("A_TOKEN".into(), "former or not".into())].into(),
            ..Given::default()
        };
        let ran = site.expect_with(given, line, status).await;

        let texts = ran.files().into_values().chain([ran.stdout, ran.stderr]);
        for text in texts {
            assert_eq!(leak.find(&text).map(|found| found.as_str()), None, "{line}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn secrets_in_labels_webhooks_and_short_flags_are_masked_everywhere() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    let secrets = "labels: {password: hidden-1, example.com/db-pass: hidden-2, keycloak: public}, \
        environment: {SLACK_WEBHOOK: 'https://hooks.example.com/hidden-3'}, \
        hooks: {apply: {after: ['echo docker login -u me -p hidden-4', \
        'echo mysql -phidden-5', 'echo sshpass -p hidden-6 ssh -p 222222 x']}}";
    site.hosts.insert("w1", secrets);
    let leak = regex::Regex::new(r".*hidden-\d.*").unwrap();

    for (line, status) in [("plan --out plan.json", 3), ("apply --yes", 0)] {
        let ran = site.expect(line, status).await;

        let shown = format!("{}{}", ran.stdout, ran.stderr);
        assert_has(&shown, "keycloak=public");
        assert_has(&shown, "ssh -p 222222");
        let mut files = ran.files();
        files.retain(|path, _| !path.ends_with("launchpad.yaml"));
        for text in files.into_values().chain([shown]) {
            assert_eq!(leak.find(&text).map(|found| found.as_str()), None, "{line}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn proxy_settings_without_credentials_are_shown_and_wrap_after_commas() {
    let mut site = Site::bare(&["m1"], &[]);
    let proxy = "environment: {NO_PROXY: 'first.example.com,second.example.com,third.example.com,\
        fourth.example.com,fifth.example.com'}";
    site.hosts.insert("m1", proxy);

    let plan = site.expect("plan", 3).await;

    assert_has(&plan.stdout, "+ NO_PROXY: first.example.com,");
    assert_has(&plan.stdout, "fifth.example.com");
    assert!(plan.stdout.contains("example.com,\n"), "{}", plan.stdout);
    assert_fits(&plan.stdout);
}

#[tokio::test(start_paused = true)]
async fn upgrade_announces_that_unlisted_workers_are_not_drained() {
    let mut site = Site::installed(&["m1", "w1", "w2"], &[]).await;
    site.hosts.remove("w2");
    (site.cluster, site.mke) = ("prune: true", "3.8.12");

    let plan = site.expect("plan", 3).await;

    assert_has(&plan.stdout, "No drain: MKE upgrades w2 immediately");
}

#[tokio::test(start_paused = true)]
async fn a_host_that_reboots_is_not_also_counted_as_restarting() {
    let site = Site::installed(&["m1", "w1"], &[]).await;

    let plan = site.expect("roll --reboot --dry-run", 3).await;

    assert_has(&plan.stdout, "steps), 2 reboot.");
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn one_change_on_200_hosts_takes_fewer_than_15_lines() {
    let (fleet, mut hosts) = (bare(), String::new());
    for last in 1..=198 {
        let mut spec = HostSpec::new(&format!("h{last}"), [10, 77, 2, last].into());
        spec.login = "lab".to_owned();
        fleet.add_host(&spec).unwrap();
        let role = if last <= 2 { "manager" } else { "worker" };
        hosts += &format!("  - {{role: {role}, ssh: {{address: 10.77.2.{last}, user: lab}}}}\n");
    }
    let config = |size| {
        let settings = format!("{{all: {{mcrConfig: {{log-opts: {{max-size: {size}}}}}}}}}");
        CONFIG.replace(
            "  mcr:",
            &format!("{hosts}  hostDefaults: {settings}\n  update: {{drain: upgrades}}\n  mcr:"),
        )
    };
    let installed = run(&fleet, &config("10m"), "apply").await;
    assert_eq!(installed.status, 0, "{}", installed.stderr);

    let plan = run(&fleet, &config("99m"), "plan").await;

    assert_snapshot!(plan.stdout);
    assert_fits(&plan.stdout);
    assert!(plan.stdout.lines().count() < 15, "{}", plan.stdout);
}

#[tokio::test(start_paused = true)]
async fn apply_shows_the_same_plan_once() {
    for (line, answer) in [
        ("apply", None),
        ("apply", Some("y")),
        ("apply --yes", Some("n")),
        ("apply --plan plan.json", Some("n")),
    ] {
        let mut site = Site::installed(&["m1"], &[]).await;
        site.hosts.insert("m1", "mcrConfig: {debug: true}");
        let plan = site.expect("plan --out plan.json", 3).await;
        let given = Given {
            answer,
            home: Some(plan.home),
            ..Given::default()
        };

        let ran = site.expect_with(given, line, 0).await;

        // Without a question, the plan follows its warnings on stderr, and does not repeat them.
        let lines = plan.stdout.split_inclusive('\n');
        let same: String = lines
            .filter(|line| !ran.asked.is_empty() || !line.starts_with("Warning: "))
            .collect();
        let shown = ran.asked + &ran.stderr;
        for part in [&same, "+ debug: true", "Outage: "] {
            assert_eq!(shown.matches(part).count(), 1, "{line}: {part}: {shown}");
        }
    }
}
