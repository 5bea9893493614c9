//! Tests `check settings`, and what plans and `status` say about the license and the settings.

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;

use crate::mke::install_settings::{WARNING, assert_quiet};
use crate::site::{EPOCH, Site, assert_has};
use crate::*;

const SETTINGS: (&str, &str) = (
    "mke: {",
    r#"mke: {configData: "auth.scim.token = 'new-s3cret'\n[cluster_config]\ncalico_kdd = true\nmtu = 1400", "#,
);
const UNKNOWN: &str = "Unknown: whether MKE has got";

pub(crate) async fn create_config(site: &Site, name: &str, text: &str) {
    let print = rig::shell::show(["printf", "%s", text]);
    site.on("m1", &format!("{print} | docker config create {name} -"))
        .await;
}

/// Replaces the settings, as the web interface does.
pub(crate) async fn edit_in_mke(site: &Site, revision: u32, document: &str) {
    create_config(site, &format!("com.docker.ucp.config-{revision}"), document).await;
}

/// Returns a cluster without records of its license and its settings.
async fn adopted() -> Site {
    let site = Site::installed(&["m1"], &[]).await;
    let label = "--label-rm com.mirantis.launchpad.installed";
    site.on(
        "m1",
        &format!("docker node update {label}.mke-license {label}.mke-config m1"),
    )
    .await;
    site
}

pub(crate) fn license(days: u64) -> String {
    let claims = format!(r#"{{"exp": {}}}"#, EPOCH.as_secs() + days * 86_400);
    format!(
        r#"{{"jwt": "eyJ.{}.signature"}}"#,
        BASE64_URL_SAFE_NO_PAD.encode(claims)
    )
}

#[tokio::test(start_paused = true)]
async fn shows_the_differences_and_saves_a_document_that_ends_them() {
    let mut site = Site::installed(&["m1", "m2", "m3"], &[]).await;
    edit_in_mke(&site, 1, "auth.scim.token = 'old-s3cret'\ncluster_config.calico_kdd = false\n[[registries]]\nid = 'msr'").await;
    site.edits.push(SETTINGS);

    let ran = site.expect("check settings --out mke.toml", 3).await;

    assert_snapshot!(ran.transcript());
    assert_eq!(sent(&site.fleet).1, 0);
    assert!(!ran.log().contains("s3cret"));
    let path = ran.home.path().join("work/mke.toml");
    assert!(localfile::mode(&path.metadata().unwrap()).is_none_or(|mode| mode & 0o777 == 0o600));
    assert_eq!(site.expect("check settings --out -", 2).await.stdout, "");
    let saved = std::fs::read_to_string(path).unwrap();
    assert_has(&saved, "[[registries]]");
    edit_in_mke(&site, 2, &saved).await;
    site.fleet.power_off(site.id("m3"));
    site::settle().await;
    site.edits.push(("1400", r"1400\n[[registries]]"));
    let ran = site.expect("check settings", 0).await;
    assert_has(&ran.stdout, "3 equal");
    assert_has(&ran.stderr, "`registries` is neither compared nor merged");
}

#[tokio::test(start_paused = true)]
async fn an_answer_that_is_not_understood_is_unknown_and_is_not_saved() {
    let mut site = Site::installed(&["m1"], &[]).await;
    edit_in_mke(&site, 1, "<html>").await;
    site.edits.push(SETTINGS);

    assert_has(&site.expect("check settings", 0).await.stdout, "3 unknown");
    let ran = site.expect("check settings --out mke.toml", 1).await;

    assert!(!ran.home.path().join("work/mke.toml").exists());
}

#[tokio::test(start_paused = true)]
async fn invalid_toml_stops_only_the_commands_that_use_it() {
    let (mut bare, mut installed) = (
        Site::bare(&["m1"], &[]),
        Site::installed(&["m1"], &[]).await,
    );
    for site in [&mut bare, &mut installed] {
        site.edits = vec![SETTINGS, ("1400", "large")];
    }

    assert_has(
        &bare.expect("validate", 0).await.stderr,
        "line 4 is not valid TOML",
    );
    bare.expect_refusal("apply", "[mke-settings]").await;
    installed.expect("apply", 0).await;
    installed.expect("check settings", 2).await;
    installed.expect("rehearse --command reset", 0).await;
}

#[tokio::test(start_paused = true)]
async fn settings_that_an_adopted_cluster_lacks_are_named_and_never_recorded() {
    let mut site = adopted().await;
    site.edits.push(SETTINGS);
    site.hosts.insert("m1", "labels: {zone: east}");

    site.expect("apply", 0).await;

    assert_quiet(&site).await;
    assert_has(&site.expect("plan", 0).await.stdout, UNKNOWN);
}

#[tokio::test(start_paused = true)]
async fn the_license_of_an_adopted_cluster_is_compared_with_the_file() {
    let (mut site, file) = (adopted().await, tempfile::NamedTempFile::new().unwrap());
    std::fs::write(&file, license(400)).unwrap();
    site.edits.push((
        "mke: {",
        format!("mke: {{licenseFilePath: '{}', ", file.path().display()).leak(),
    ));
    site.hosts.insert("m1", "labels: {zone: east}");
    site.expect("apply", 0).await;
    assert_has(&site.expect("plan", 0).await.stdout, UNKNOWN);

    create_config(&site, "com.docker.license-9", &license(20)).await;
    assert_has(&site.expect("plan", 0).await.stderr, WARNING);
    assert_has(
        &site.expect("status", 0).await.stdout,
        "the license expires on",
    );

    create_config(&site, "com.docker.license-10", &license(400)).await;
    let plan = site.expect("plan", 0).await;
    assert!(!(plan.stdout + &plan.stderr).contains("license"));
    let checked = site.expect("check cluster --verbose", 0).await;
    assert_has(
        &checked.stdout,
        "holds       license-expiry\nholds       license-config",
    );

    let answers = site.expect("check cluster --out -", 0).await.stdout;
    assert_has(&answers, "Valid until 20");
    assert!(!answers.contains("for example"), "the licensee is saved");

    site.expect("apply", 0).await;
    create_config(&site, "com.docker.license-11", &license(800)).await;
    assert_quiet(&site).await;
}

#[tokio::test(start_paused = true)]
async fn the_hint_for_a_license_names_the_upload_to_msr() {
    let site = Site::installed(&["m1", "r1"], &[]).await;
    create_config(&site, "com.docker.license-9", &license(20)).await;

    let status = site.expect("status --all", 0).await;

    assert_has(
        &status.stdout,
        "Admin Settings > License. Also upload it to MSR",
    );
}

#[tokio::test(start_paused = true)]
async fn a_bare_jwt_is_a_license() {
    let mut site = Site::bare(&["m1"], &[]);
    let file = tempfile::NamedTempFile::new().unwrap();
    let key = format!("mke: {{licenseFilePath: '{}', ", file.path().display());
    site.edits.push(("mke: {", key.leak()));

    for (text, warns) in [("eyJa.b.c\n", false), ("an invoice", true)] {
        std::fs::write(&file, text).unwrap();

        let ran = site.expect("validate", 0).await;

        assert_eq!(ran.stderr.contains("LP-C0100"), warns, "{text}");
    }
}

#[tokio::test(start_paused = true)]
async fn variables_and_abbreviated_passwords_are_hidden_on_both_sides() {
    let mut site = Site::installed(&["m1"], &[]).await;
    edit_in_mke(
        &site,
        1,
        "bind = 'oldhush'\nbindPW = 'hush'\nbind_pass = 'hush'",
    )
    .await;
    site.edits.push((
        "mke: {",
        r#"mke: {configData: "bind = '${LDAP_BIND}'\nall = [{a = 'x ${LDAP_BIND}'}]\nbindPW = 'hushed'\nbind_pass = 'hushes'\nlevel = 'verbose'", "#,
    ));

    for line in ["check settings", "check settings --output json"] {
        let given = Given {
            environment: [("LDAP_BIND".into(), "newhush".into())].into(),
            ..Given::default()
        };

        let shown = site.expect_with(given, line, 3).await.transcript();

        assert!(!shown.contains("hush"), "{shown}");
        assert_has(&shown, "verbose");
    }
}

#[tokio::test(start_paused = true)]
async fn networks_in_the_settings_are_checked_like_those_of_flags() {
    let mut site = Site::bare(&["m1"], &[]);
    site.edits.push((
        "mke: {",
        r#"mke: {configData: "cluster_config.pod_cidr = '10.77.0.0/16'", "#,
    ));
    assert_has(
        &site.expect("plan", 3).await.stderr,
        "set `pod_cidr` in `spec.mke.configData`",
    );

    site.edits.push((
        "mcr: {",
        "mcr: {swarmInstallFlags: [--default-addr-pool=10.0.0.0/8], ",
    ));
    assert_has(
        &site.expect("validate", 0).await.stderr,
        "`pod_cidr` overlaps",
    );
    site.expect_refusal("apply", "`pod_cidr=10.77.0.0/16` overlaps")
        .await;

    site.edits.push(("pod_cidr", "service_cluster_ip_range"));
    assert_has(
        &site.expect("plan", 3).await.stderr,
        "the network of services",
    );
}

#[tokio::test(start_paused = true)]
async fn a_changed_network_is_not_merged() {
    let mut site = Site::installed(&["m1"], &[]).await;
    edit_in_mke(&site, 1, "cluster_config.pod_cidr = '192.168.0.0/16'").await;
    site.edits = vec![
        SETTINGS,
        ("calico_kdd = true", "pod_cidr = '172.30.0.0/16'"),
    ];

    let ran = site.expect("check settings --out mke.toml", 3).await;

    assert_has(&ran.stderr, "`cluster_config.pod_cidr` is not merged");
    let saved = std::fs::read_to_string(ran.home.path().join("work/mke.toml")).unwrap();
    assert_has(&saved, "192.168.0.0/16");
    assert_has(&saved, "mtu = 1400");
}
