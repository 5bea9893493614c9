//! Tests the warnings about changed settings that only an install reads.

use insta::assert_snapshot;

use crate::mke::settings::edit_in_mke;
use crate::site::{Site, assert_has, settle};
use crate::{Given, Ran};

pub(crate) const WARNING: &str = "it only takes effect during installation";
const LABEL: &str = "com.mirantis.launchpad.installed";
const PLAIN: &str = "adminUsername: admin,";
const FIRST: &str = r#"adminUsername: admin, configData: "[auth]\nsecret = 'first-s3cret'\n","#;
const SECOND: &str = r#"adminUsername: admin, configData: "[auth]\nsecret = 'second-s3cret'\n","#;

/// Runs the commands of the hint that ends a warning.
async fn accept(site: &Site, warned: &Ran, manager: &str) {
    let mut parts = warned.stderr.split('`');
    let command = parts.find(|part| part.starts_with("docker node update"));
    site.on(manager, command.unwrap()).await;
    site.expect("apply", 0).await;
}

pub(crate) async fn assert_quiet(site: &Site) {
    let ran = site.expect("plan", 0).await;
    assert!(!ran.stderr.contains(WARNING), "{}", ran.stderr);
}

/// Returns a cluster that is installed with [`FIRST`].
async fn installed(names: &[&'static str], spare: &[&'static str]) -> Site {
    Site::installed_with(names, spare, &[(PLAIN, FIRST)]).await
}

#[tokio::test(start_paused = true)]
async fn changed_setting_warns_until_mke_has_it() {
    let mut site = installed(&["m1", "m2", "m3"], &[]).await;
    assert_quiet(&site).await;

    site.edits = vec![(PLAIN, SECOND)];
    let warned = site.expect("apply", 0).await;
    assert_snapshot!(warned.transcript());
    site.hosts.insert("m1", "labels: {zone: east}");
    site.expect("apply", 0).await;
    assert_has(&site.expect("plan", 0).await.stderr, WARNING);

    edit_in_mke(&site, 1, "auth.secret = 'second-s3cret'").await;
    assert_quiet(&site).await;
    site.expect("apply", 0).await;
    edit_in_mke(&site, 2, "auth.secret = 'from-the-web-interface'").await;
    assert_quiet(&site).await;

    site.edits = vec![(PLAIN, FIRST)];
    assert_has(&site.expect("plan", 0).await.stderr, WARNING);
}

#[tokio::test(start_paused = true)]
async fn line_endings_and_the_password_are_not_recorded() {
    let mut site = installed(&["m1"], &[]).await;

    site.edits = vec![
        (PLAIN, FIRST),
        (r"\n", r"\r\n"),
        (crate::PASSWORD, "another-password"),
    ];

    assert_quiet(&site).await;
}

#[tokio::test(start_paused = true)]
async fn record_outlives_the_manager_that_ran_the_installer() {
    let mut site = installed(&["m1"], &["m2"]).await;
    site.edits = vec![(PLAIN, SECOND)];
    site.hosts.insert("m2", "");
    site.expect("apply", 0).await;
    settle().await;
    site.hosts.remove("m1");
    site.cluster = "prune: true";
    site.edits.push(("--san=10.77.1.1", "--san=10.77.1.2"));
    site.expect("apply", 0).await;

    assert_has(&site.expect("plan", 0).await.stderr, WARNING);
    site.edits[0] = (PLAIN, FIRST);
    assert_quiet(&site).await;
}

#[tokio::test(start_paused = true)]
async fn cluster_without_records_gets_them_with_its_next_change() {
    let mut site = installed(&["m1", "w1"], &[]).await;
    site.hosts.insert("w1", "environment: {SITE: east}");
    let saved = site.expect("plan --out plan.json", 3).await;
    for name in [
        "mke-flags",
        "mke-license",
        "mke-config",
        "swarm-flags",
        "swarm-commands",
    ] {
        let remove = format!("docker node update --label-rm {LABEL}.{name} m1");
        site.on("m1", &remove).await;
    }
    edit_in_mke(&site, 1, "auth.secret = 'second-s3cret'").await;
    site.edits = vec![(PLAIN, SECOND)];
    site.hosts.insert("w1", "");
    assert_quiet(&site).await;

    // Like the plan of an earlier release, the saved plan lacks the step that adds the records.
    site.hosts.insert("w1", "environment: {SITE: east}");
    let given = Given {
        home: Some(saved.home),
        ..Given::default()
    };
    site.expect_with(given, "apply --plan plan.json", 0).await;

    assert_quiet(&site).await;
    site.edits = vec![(PLAIN, FIRST)];
    assert_has(&site.expect("plan", 0).await.stderr, WARNING);
}

#[tokio::test(start_paused = true)]
async fn flags_of_an_earlier_release_are_compared_with_its_record() {
    let mut site = Site::installed(&["m1"], &[]).await;
    let remove = format!("docker node update --label-rm {LABEL}.mke-flags m1");
    site.on("m1", &remove).await;
    site.edits = vec![("[--san", "[--pod-cidr=172.29.0.0/16, --san")];
    site.hosts.insert("m1", "labels: {zone: east}");

    assert_has(&site.expect("apply", 0).await.stderr, WARNING);

    accept(&site, &site.expect("plan", 0).await, "m1").await;
    assert_quiet(&site).await;
}

#[tokio::test(start_paused = true)]
async fn changed_repository_warns_until_the_hosts_use_it() {
    const MIRROR: &str = "https://packages.example.com";
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    for channel in ["stable-25.0", "stable-26.1"] {
        site.fleet.add_engine_repository(MIRROR, channel);
    }
    site.edits = vec![("mcr: {", "mcr: {repoURL: 'https://packages.example.com/', ")];

    assert_snapshot!(site.expect("apply", 0).await.transcript());

    site.channel = "stable-26.1";
    for command in ["apply", "plan"] {
        let ran = site.expect(command, 0).await;
        assert!(!ran.stderr.contains("repoURL"), "{}", ran.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn changed_license_of_msr_warns_until_it_is_accepted() {
    let mut site = Site::installed(&["m1", "r1"], &[]).await;
    site.edits = vec![("msr: {", "msr: {installFlags: [--ucp-insecure-tls], ")];
    assert_quiet(&site).await;

    site.edits = vec![("msr: {", "msr: {installFlags: [--dtr-license=renewed], ")];
    let warned = site.expect("plan", 0).await;

    assert_has(&warned.stderr, "`spec.msr.installFlags` has changed");
    accept(&site, &warned, "m1").await;
    assert_quiet(&site).await;
}

#[tokio::test(start_paused = true)]
async fn changed_address_of_a_node_warns() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.hosts.insert("m1", "swarmAddress: 10.77.1.1");
    site.hosts.insert("w1", "swarmAddress: 10.77.1.99");

    let warned = site.expect("plan", 0).await;

    assert_snapshot!(warned.transcript());
}
