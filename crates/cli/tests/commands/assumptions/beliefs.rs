//! Makes the simulation contradict the assumptions that have no source. A run must then succeed, or
//! stop without harm and name the way to succeed.

use fake_mke::quirk::Quirk;
use fleet::daemon::mke::kubernetes::{Budget, Kind, Limit, Workload};
use fleet::fault::{Fault, Trigger};
use fleet::host::ApiResponse;
use product::assumptions::ASSUMPTIONS;

use crate::site::{Site, assert_has, settle};
use crate::*;

/// Each unverified assumption, with the file and the name of the test that contradicts it.
const TESTS: [(&str, &str, &str); 12] = [
    (
        "repository-key",
        "engine/packages",
        "a_repository_with_an_unexpected_key_is_refused",
    ),
    (
        "module-streams",
        "assumptions/beliefs",
        "a_hook_removes_a_module_that_hides_the_engine",
    ),
    (
        "engine-version",
        "assumptions/beliefs",
        "an_engine_may_report_another_version_than_its_channel",
    ),
    (
        "installer-help",
        "assumptions/beliefs",
        "an_upgrade_needs_neither_help_nor_logout_nor_a_known_backup",
    ),
    (
        "served-certificate",
        "mke/certificates",
        "an_installed_certificate_need_not_have_a_configured_name",
    ),
    (
        "mke-logout",
        "assumptions/beliefs",
        "an_upgrade_needs_neither_help_nor_logout_nor_a_known_backup",
    ),
    (
        "kubernetes-token",
        "assumptions/beliefs",
        "a_client_bundle_replaces_a_rejected_token",
    ),
    (
        "kubelet-returns",
        "assumptions/beliefs",
        "the_wait_for_a_kubelet_can_be_skipped",
    ),
    (
        "msr-exit-status",
        "assumptions/beliefs",
        "the_exit_status_of_the_msr_installer_can_be_ignored",
    ),
    (
        "data-root-names",
        "assumptions/beliefs",
        "reset_keeps_unknown_files_in_the_data_directory",
    ),
    (
        "stored-ca",
        "images/installers",
        "without_a_stored_ca_the_installer_comes_from_image_dir",
    ),
    (
        "msr-storage-mount",
        "msr/storage",
        "a_registry_with_other_mounts_has_an_unknown_storage",
    ),
];

#[test]
fn every_unverified_assumption_has_a_test() {
    let unverified = ASSUMPTIONS.iter().filter(|one| one.source.is_none());

    assert_eq!(
        Vec::from_iter(unverified.map(|one| one.id)),
        TESTS.map(|(id, ..)| id)
    );
    for (id, file, test) in TESTS {
        let path = format!("{}/tests/commands/{file}.rs", env!("CARGO_MANIFEST_DIR"));
        let source = std::fs::read_to_string(path).unwrap();
        assert!(source.contains(&format!("async fn {test}()")), "{id}");
    }
}

/// Replaces a program of a host with a script, which can call `$real`.
pub(crate) async fn wrap(site: &Site, name: &str, program: &str, script: &str) {
    let path = format!("/usr/local/bin/{program}");
    let text = format!("#!/bin/sh\nreal=/usr/bin/{program}\n{script}\nexec $real \"$@\"");
    site.on(
        name,
        &format!("cat >{path} <<'END'\n{text}\nEND\nchmod 755 {path}"),
    )
    .await;
}

async fn assert_engine(site: &Site, name: &str, version: &str) {
    site.on(
        name,
        &format!("/usr/bin/dockerd --version | grep -F ' {version}.'"),
    )
    .await;
}

/// Returns a cluster whose engines are due for an upgrade.
async fn outdated(names: &[&'static str]) -> Site {
    let mut site = Site::installed(names, &[]).await;
    site.channel = "stable-26.1";
    site
}

#[tokio::test(start_paused = true)]
async fn a_hook_removes_a_module_that_hides_the_engine() {
    let hosts = bare_of("rocky-8");
    let wrapper = "cat >/usr/local/bin/dnf <<'END'
#!/bin/sh
case \"$*\" in
  *'module disable'*) exec touch /etc/no-module ;;
  *install*docker-ee*) [ -e /etc/no-module ] || { echo 'filtered out by modular filtering' >&2; exit 1; } ;;
esac
exec /usr/bin/dnf \"$@\"
END
chmod 755 /usr/local/bin/dnf";
    on_all(&hosts, wrapper).await;
    let hook = "user: lab}\n    hooks: {apply: {before: [sudo /usr/local/bin/dnf -y module disable container-tools]}}\n";

    let failed = run(&hosts, CONFIG, "apply").await;
    let ran = run(&hosts, &CONFIG.replace("user: lab}\n", hook), "apply").await;

    assert_eq!(
        (failed.status, ran.status),
        (1, 0),
        "{}{}",
        failed.stderr,
        ran.stderr
    );
    assert_has(&failed.stderr, "`dnf -y module disable container-tools`");
}

#[tokio::test(start_paused = true)]
async fn an_engine_may_report_another_version_than_its_channel() {
    for (flag, status) in [("", 1), (" --skip-check engine-version", 0)] {
        let site = outdated(&["m1"]).await;
        let renumber =
            "[ \"$1\" != --version ] || { $real --version | sed 's/ 26\\.1\\./ 26.0./'; exit; }";
        wrap(&site, "m1", "dockerd", renumber).await;

        let ran = site.expect(&format!("apply{flag}"), status).await;

        assert_has(&ran.stderr, "[engine-version]");
        assert_eq!(
            ran.stderr.contains("pass `--skip-check engine-version`"),
            status == 1
        );
        assert_engine(&site, "m1", "26.1").await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_needs_neither_help_nor_logout_nor_a_known_backup() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.mke = "3.8.12";
    site.fleet.set_quirk(Quirk::HelpOmitsFlags, true);
    site.fleet.set_quirk(Quirk::BackupNotRecognised, true);
    site.fleet.set_quirk(Quirk::NoUpgradeChecks, true);
    let missing = ApiResponse {
        status: 404,
        text: String::new(),
    };
    let fault = Fault::ApiAnswers("/id/logout".to_owned(), missing, None);
    site.fleet
        .schedule_fault(site.id("m1"), Trigger::At(site.fleet.elapsed()), fault);

    let ran = site.expect("apply", 0).await;

    assert_has(&ran.stderr, "does not list `--force-recent-backup`");
    assert_has(&ran.stderr, "answered the logout with status 404");
}

#[tokio::test(start_paused = true)]
async fn failed_upgrade_checks_stop_before_the_installer_unless_they_are_skipped() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.mke = "3.8.12";
    site.fleet.set_quirk(Quirk::UpgradeChecksFail, true);

    let refused = site.expect("apply", 1).await;
    site.on("m1", "docker ps -f name=ucp-proxy | grep 3.8.8")
        .await;
    site.expect("apply --skip-check mke-upgrade-checks", 0)
        .await;

    assert_has(&refused.stderr, "the pre-upgrade checks failed");
    assert_has(&refused.stderr, "pass `--skip-check mke-upgrade-checks`");
}

#[tokio::test(start_paused = true)]
async fn an_unreadable_help_does_not_prove_that_the_upgrade_has_no_checks() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.mke = "3.8.12";
    let fail =
        "case \"$*\" in *'upgrade checks --help') echo 'no space left' >&2; exit 125 ;; esac";
    wrap(&site, "m1", "docker", fail).await;

    let refused = site.expect("apply", 1).await;

    assert_has(&refused.stderr, "no space left");
    assert_has(&refused.stderr, "pass `--skip-check mke-upgrade-checks`");
    site.on("m1", "docker ps -f name=ucp-proxy | grep 3.8.8")
        .await;
}

#[tokio::test(start_paused = true)]
async fn an_unusable_client_bundle_is_not_downloaded_again() {
    let site = outdated(&["m1", "w1"]).await;
    site.fleet.set_quirk(Quirk::KubernetesRejectsToken, true);
    let answer = ApiResponse {
        status: 200,
        text: "not an archive".to_owned(),
    };
    let fault = Fault::ApiAnswers("/api/clientbundle".to_owned(), answer, None);
    site.fleet
        .schedule_fault(site.id("m1"), Trigger::At(site.fleet.elapsed()), fault);

    let refused = site.expect_refusal("apply", "pass `--force-drain`").await;

    assert_has(&refused.stderr, "cannot use a client bundle");
    assert_has(&refused.stderr, "you can remove its public key");
    assert!(!refused.stderr.contains("waited"), "{}", refused.stderr);
}

#[tokio::test(start_paused = true)]
async fn a_client_bundle_replaces_a_rejected_token() {
    let site = outdated(&["m1", "w1", "w2"]).await;
    let workload = Workload {
        nodes: vec!["w1".to_owned()],
        ..Workload::new(Kind::ReplicaSet, "web")
    };
    site.fleet.kubernetes(site.id("m1"), |_| ());
    site.fleet
        .run_pods(&workload, Some(&Budget::new("web", Limit::MinAvailable(1))));
    site.fleet.set_quirk(Quirk::KubernetesRejectsToken, true);
    settle().await;

    let plan = site.expect("plan", 3).await;
    let blocked = site.expect("apply --drain-timeout 1m", 1).await;
    let relaxed = Budget::new("web", Limit::MinAvailable(0));
    site.fleet
        .kubernetes(site.id("m1"), |kubernetes| kubernetes.protect(relaxed));
    let ran = site.expect("apply", 0).await;

    assert_has(&plan.stderr, "the run will try a new client bundle");
    assert_has(&blocked.stderr, "The disruption budget web needs 1");
    assert_eq!(ran.stderr.matches("using a new client bundle").count(), 1);
    assert!(
        ran.files()
            .values()
            .all(|text| !text.contains("PRIVATE KEY"))
    );
    assert_engine(&site, "w1", "26.1").await;
}

#[tokio::test(start_paused = true)]
async fn force_drain_continues_without_kubernetes() {
    let site = outdated(&["m1", "w1", "w2"]).await;
    site.fleet.set_quirk(Quirk::NoKubernetes, true);

    site.expect_refusal("apply", "pass `--force-drain`").await;
    let ran = site.expect("apply --force-drain", 0).await;

    assert_eq!(
        ran.stderr.matches("continuing without moving pods").count(),
        1
    );
    assert_engine(&site, "w2", "26.1").await;
}

#[tokio::test(start_paused = true)]
async fn the_wait_for_a_kubelet_can_be_skipped() {
    let site = outdated(&["m1", "w1"]).await;
    site.fleet
        .kubernetes(site.id("m1"), |kubernetes| kubernetes.stop_kubelet("w1"));

    let failed = site.expect("apply", 1).await;
    site.expect("apply --skip-check kubelet-ready", 0).await;

    assert_has(&failed.stderr, "pass `--skip-check kubelet-ready`");
    site.expect("plan", 0).await;
}

#[tokio::test(start_paused = true)]
async fn the_exit_status_of_the_msr_installer_can_be_ignored() {
    let site = Site::bare(&["m1", "r1", "r2"], &[]);
    site.fleet.set_quirk(Quirk::MsrExitsNonZero, true);

    let failed = site.expect("apply", 1).await;
    site.expect("apply --skip-check msr-installer-status", 0)
        .await;

    assert_has(&failed.stderr, "pass `--skip-check msr-installer-status`");
    assert_has(&site.expect("status", 0).await.stdout, "2 of 2 healthy");
}

#[tokio::test(start_paused = true)]
async fn an_unknown_answer_of_msr_blocks_only_changes() {
    let mut site = Site::installed(&["m1", "r1"], &[]).await;
    wrap(
        &site,
        "r1",
        "curl",
        "case \"$*\" in *cluster_status*) printf '{}\\n200'; exit ;; esac",
    )
    .await;

    assert_has(&site.expect("apply", 0).await.stderr, "[msr-health-answer]");
    site.hosts.insert("m1", "labels: {zone: a}");
    site.expect_refusal("apply", "pass `--skip-check msr-health-answer`")
        .await;
    site.expect("apply --skip-check msr-health-answer", 0).await;
}

#[tokio::test(start_paused = true)]
async fn reset_keeps_unknown_files_in_the_data_directory() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.on("m1", "touch /var/lib/docker/new-in-mcr").await;
    site.edits.push(("mcr: {", "mcr: {prune: true, "));

    let ran = site.expect("reset --force", 1).await;

    assert_has(&ran.stderr, "/var/lib/docker");
    site.on(
        "m1",
        "test -e /var/lib/docker/new-in-mcr && ! command -v dockerd",
    )
    .await;
}

/// The vendor's tests make this step in one run.
#[tokio::test(start_paused = true)]
async fn engine_29_can_be_installed_under_mke_3_8_11_and_msr_2_9() {
    let mut site = Site::bare(&["m1", "r1"], &[]);
    site.mke = "3.8.11";
    site.expect("apply", 0).await;
    site.fleet
        .add_engine_repository(config::REPO_URL, "stable-29.2");
    (site.mke, site.channel) = ("3.8.12", "stable-29.2");

    let refused = site.refused("apply").await;
    site.expect("apply --skip-check engine-order,msr-compatibility", 0)
        .await;

    assert_has(&refused.stderr, "pass `--skip-check engine-order`");
    assert_has(&refused.stderr, "pass `--skip-check msr-compatibility`");
    site.expect("plan", 0).await;
}

#[tokio::test(start_paused = true)]
async fn the_apt_source_of_the_go_launchpad_is_disabled_by_a_planned_step() {
    let site = outdated(&["m1"]).await;
    site.fleet.add_engine_repository(config::REPO_URL, "stable");
    let old = "deb [arch=amd64] https://ann:pw@repos.mirantis.com/ubuntu jammy stable";
    let other = "deb http://archive.example.com/ubuntu jammy main";
    let path = "/etc/apt/sources.list.d/docker.list";
    site.on("m1", &format!("printf '%s\\n' '{old}' '{other}' >{path}"))
        .await;

    let plan = site.expect("plan", 3).await;
    site.expect("apply", 0).await;

    assert_has(
        &plan.stdout,
        "comment out the channel `stable` of repos.mirantis.com/ubuntu",
    );
    site.on(
        "m1",
        &format!("grep -Fx '#{old}' {path} && grep -Fx '{other}' {path}"),
    )
    .await;
    assert_engine(&site, "m1", "26.1").await;
}

#[tokio::test(start_paused = true)]
async fn an_engine_that_patching_took_beyond_the_channel_blocks_nothing() {
    let mut site = outdated(&["m1"]).await;
    site.expect("apply", 0).await;
    site.channel = "stable-25.0";
    site.expect_refusal("apply", "engines cannot be downgraded")
        .await;

    site.on(
        "m1",
        "echo '# Edited.' >>/etc/apt/sources.list.d/mirantis.sources",
    )
    .await;

    assert_has(&site.expect("apply", 0).await.stderr, "[engine-downgrade]");
}
