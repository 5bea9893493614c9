//! Tests that the updates of `patch` are in effect afterwards, and what it tells an auditor.

use std::time::Duration;

use serde_json::{Value, json};

use super::patch::{swarm, updated};
use super::roll::{boot_ids, rebooted};
use crate::engine::turns::intercept;
use crate::site::{Site, assert_has};

const NODE: &str = "docker node inspect --format '{{.Spec.Availability}}' m1";

/// Starts a process whose memory map has this library. A reboot ends it.
async fn start_process(site: &Site, host: &str, root: &str, library: &str) {
    let script = format!(
        "mkdir /run/77 && ln -s /run/77 /proc/77 && cd /run/77 && ln -s {root} root && echo site-db >comm \
         && echo '7f00-7f10 r-xp 00003000 fe:01 99    {library}' >maps"
    );
    site.on(host, &script).await;
}

#[tokio::test(start_paused = true)]
async fn a_replaced_library_needs_a_reboot_only_outside_containers() {
    let site = swarm().await;
    let library = "/usr/lib/x86_64-linux-gnu/libz.so.1.2.13 (deleted)";
    start_process(&site, "w1", "/", library).await;
    start_process(&site, "w2", "/var/tmp", library).await;
    let before = boot_ids(&site);

    let status = site.expect("status --all", 0).await.stdout;
    let plan = site.expect("patch --dry-run", 3).await.stdout;
    site.expect("patch --yes", 0).await;

    let reason = "replaced libraries (libz.so.1.2.13)";
    assert_has(&status, &format!("w1: the host needs a reboot: {reason}"));
    assert_has(&plan, &format!("{reason} are in use by site-db"));
    assert_eq!(rebooted(&site, &before), ["w1"]);
    site.expect("patch --dry-run", 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_library_that_nothing_has_loaded_needs_no_reboot() {
    let site = swarm().await;
    site.fleet.offer_update("libssl3", "touch /root/updated");
    let before = boot_ids(&site);

    site.expect("patch --yes", 0).await;

    assert_eq!(updated(&site).len(), 3);
    assert!(rebooted(&site, &before).is_empty());
}

#[tokio::test(start_paused = true)]
async fn only_a_disruptive_package_is_installed_after_the_drain() {
    for (package, availability) in [("libc6", "active"), ("systemd", "drain")] {
        let site = swarm().await;
        site.fleet
            .offer_update(package, &format!("{NODE} >/root/seen"));
        let before = boot_ids(&site);

        site.expect("patch --yes --only m1", 0).await;

        site.on("m1", &format!("grep -x {availability} /root/seen"))
            .await;
        assert_eq!(rebooted(&site, &before), ["m1"]);
    }
}

#[tokio::test(start_paused = true)]
async fn after_a_failed_early_install_the_host_stays_in_service_with_its_mark() {
    let site = swarm().await;
    let script = "echo the disk is gone; echo run this:; echo dpkg --configure -a; exit 1";
    site.fleet.offer_update("libc6", script);

    let ran = site.expect("patch --yes", 1).await;

    assert!(!ran.stderr.contains("out of service"), "{}", ran.stderr);
    assert_eq!(
        ran.stderr.matches("the disk is gone").count(),
        1,
        "{}",
        ran.stderr
    );
    assert_has(&ran.log(), "Unpacking libc6");
    site.on("m1", &format!("{NODE} | grep -x active")).await;
    assert_has(&site.expect("status", 1).await.stdout, "[failed-command]");
    assert_has(&site.expect("apply", 1).await.stderr, "[failed-command]");
}

#[tokio::test(start_paused = true)]
async fn the_record_of_a_run_has_the_versions_of_each_host() {
    let site = swarm().await;
    site.fleet.offer_update("libc6", "");
    let patched = site.expect("patch --yes --only w1,w2", 0).await;

    let runs = site.expect_after(patched, "runs --output json", 0).await;
    let listed: Value = serde_json::from_str(&runs.stdout).unwrap();
    let line = format!("report {} --out -", listed[0]["id"].as_str().unwrap());
    let report = site.expect_after(runs, &line, 0).await.stdout;

    let old = "2.36-9+deb12u14";
    assert_has(&report, "<p>w1, w2</p>");
    assert_has(
        &report,
        &format!("<td>libc6</td><td>{old}</td><td>{old}+u1</td>"),
    );
    let row = |host| json!({"host": host, "name": "libc6", "from": old, "to": format!("{old}+u1"), "result": "done"});
    assert_eq!(listed[0]["packages"], json!([row("w1"), row("w2")]));
}

#[tokio::test(start_paused = true)]
async fn a_failed_run_and_its_repair_record_what_each_has_completed() {
    let site = swarm().await;
    site.fleet.offer_update("netbase", "");
    site.fleet.offer_update("tzdata", "test -e /root/repaired");
    let failed = site.expect("patch --yes --only w1", 1).await;
    site.on("w1", "touch /root/repaired").await;
    let repaired = site.expect_after(failed, "patch --yes --only w1", 0).await;

    let runs = site.expect_after(repaired, "runs --output json", 0).await;

    let runs: Vec<Value> = serde_json::from_str(&runs.stdout).unwrap();
    let packages = runs
        .iter()
        .flat_map(|run| run["packages"].as_array().unwrap());
    let results: Vec<_> = packages
        .map(|it| json!([it["name"], it["result"]]))
        .collect();
    assert_eq!(
        json!(results),
        json!([
            ["tzdata", "done"],
            ["netbase", "done"],
            ["tzdata", "failed"]
        ])
    );
}

#[tokio::test(start_paused = true)]
async fn a_reboot_that_the_plan_could_not_foresee_fails_the_run_until_the_next() {
    let site = swarm().await;
    site.fleet
        .offer_update("tzdata", "touch /root/updated /run/reboot-required");
    let before = boot_ids(&site);

    let ran = site.expect("patch --yes", 1).await;

    assert_has(&ran.stderr, "not all hosts are patched");
    assert_eq!(updated(&site).len(), 3);
    site.expect("patch --yes", 0).await;
    assert_eq!(rebooted(&site, &before).len(), 3);
}

#[tokio::test(start_paused = true)]
async fn a_held_update_is_named_but_one_that_is_kept_back_fails_the_run() {
    let site = swarm().await;
    // Simulated apt keeps nothing back. `apt_tests.rs` has the real one.
    let kept = "printf '%s\\n' 'The following packages have been kept back:' '  curl' \
                '0 upgraded, 0 newly installed, 0 to remove and 1 not upgraded.'";
    let free = "echo 'Inst curl [1] (2 site)'; echo '1 upgraded, 0 newly installed, 0 to remove'";
    let held = format!(r#"case "$*" in *--ignore-hold*) {free} ;; *) {kept} ;; esac; exit"#);
    intercept(&site, "w1", "apt-get", "*' -s '*", &held).await;

    let named = site.expect("patch --yes --output json", 0).await;
    intercept(&site, "w2", "apt-get", "*' -s '*", &format!("{kept}; exit")).await;
    let failed = site.expect("patch --yes", 1).await;

    assert_has(&named.stderr, "w1: updates are held for curl.");
    let result: Value = serde_json::from_str(&named.stdout).unwrap();
    assert_eq!(result["held"], json!({"w1": ["curl"]}));
    assert_has(&failed.stderr, "ERROR w2: the package manager keeps back");
    site.expect("patch --yes --skip-check kept-back", 0).await;
}

#[tokio::test(start_paused = true)]
async fn containerd_keeps_its_major_version_and_warns_when_it_may_cross() {
    let site = swarm().await;
    site.fleet.offer_engine(&["containerd=2.1.5-1"]);
    let has = "dpkg-query -W containerd | grep 2.1.5";

    let held = site.expect("patch --yes", 0).await;
    site.on("w1", &format!("! {has}")).await;
    let crossed = site.expect("patch --yes --upgrade-engine", 0).await;

    assert_has(&held.stderr, "containerd 2 is held back");
    assert_has(&crossed.stderr, "[open-files]");
    site.on("w1", has).await;
}

#[tokio::test(start_paused = true)]
async fn status_knows_the_last_patch_and_warns_after_five_weeks() {
    let site = swarm().await;
    let never = site.expect("status --all", 0).await.stdout;
    site.expect("patch --yes --only !w2", 0).await;
    let fresh = site.expect("status --all", 0).await.stdout;
    let age = "echo $(($(date +%s) - 40 * 86400 - 60)) >/var/lib/launchpad/patched";
    site.on("w1", age).await;

    let old = site.expect("status --all", 0).await.stdout;
    site.expect("patch --yes", 0).await;
    let renewed = site.expect("status --all", 0).await.stdout;

    assert!(!never.contains("patch"), "{never}");
    assert_has(&fresh, "Last patch    0 minutes ago");
    assert_has(&old, "w1: the host was last patched 40 days ago");
    assert!(!(fresh + &renewed).contains("[patch-age]"));
}

#[tokio::test(start_paused = true)]
async fn a_dry_run_has_a_row_for_each_host_and_lists_equal_updates_once() {
    let site = swarm().await;
    site.expect("patch --yes --only m1", 0).await;
    for name in ["bash", "libc6", "tzdata"] {
        site.fleet.offer_update(name, "");
    }

    let plan = site.expect("patch --dry-run --verbose", 3).await.stdout;
    let json = site.expect("patch --dry-run --output json", 3).await.stdout;

    let rows: Vec<&str> = plan.lines().take(4).collect();
    insta::assert_snapshot!(rows.join("\n"));
    assert_has(&plan, "install 3 updates (libc6, bash, tzdata)");
    assert_eq!(plan.matches("packages.libc6").count(), 1, "{plan}");
    let json: Value = serde_json::from_str(&json).unwrap();
    assert_eq!(json["updates"][2]["pending"], 3);
}

#[tokio::test(start_paused = true)]
async fn another_updater_that_reboots_is_a_warning() {
    let site = swarm().await;
    let unattended = r#"cd /usr/local/bin && echo "echo \"on='1'\"; echo \"reboots='true'\"" >apt-config &&
        touch /usr/bin/unattended-upgrade && chmod +x apt-config /usr/bin/unattended-upgrade &&
        echo 'Unattended-Upgrade::Automatic-Reboot "true";' >/etc/apt/apt.conf.d/52site"#;
    let timer = "/etc/systemd/system/apt-daily-upgrade.timer";
    site.on("w1", &format!("{unattended} && rm -f {timer}"))
        .await;
    site.on("m1", &format!("{unattended} && ln -sf /dev/null {timer}"))
        .await;
    site.on("w2", "shutdown -r +600").await;

    let status = site.expect("status --all", 0).await.stdout;
    let patch = site.expect("patch --yes", 0).await.stderr;

    for text in [status, patch] {
        assert_has(&text, "w1: unattended-upgrades is set to reboot the host");
        assert!(!text.contains("m1, w1"), "{text}");
        assert_has(&text, "w2: a shutdown of the host is scheduled");
    }
}

#[tokio::test(start_paused = true)]
async fn an_engine_that_was_stopped_is_not_awaited() {
    let site = swarm().await;
    site.on("w1", "systemctl stop docker docker.socket").await;
    site.fleet.offer_update("tzdata", "touch /root/updated");
    let started = site.fleet.elapsed();

    let ran = site.expect("patch --yes", 0).await;

    assert_has(&ran.stderr, "w1: the engine did not answer before");
    assert_eq!(updated(&site).len(), 3);
    assert!(site.fleet.elapsed() - started < Duration::from_secs(200));
}

#[tokio::test(start_paused = true)]
async fn a_dead_worker_stops_the_run_with_the_way_around_it() {
    let site = swarm().await;
    site.fleet.offer_update("tzdata", "touch /root/updated");
    let off = fleet::fault::Fault::PowerOff(None);
    site.fleet.inject(site.id("w1"), off).await;

    let ran = site.expect("patch --yes", 1).await;

    assert_has(&ran.stderr, "pass `--allow-unreachable 1`");
    assert_has(&ran.stderr, "`--concurrency` of at least 2");
    let partial = site
        .expect("patch --yes --allow-unreachable 1 --concurrency 2", 1)
        .await;
    assert_eq!(updated(&site), ["m1", "w2"], "{}", partial.stderr);
}

#[tokio::test(start_paused = true)]
async fn a_dry_run_blames_only_the_repository_of_its_only_host() {
    let site = swarm().await;
    let source =
        "echo 'deb http://gone.example.com/debian trixie main' >/etc/apt/sources.list.d/gone.list";
    site.on("w1", source).await;

    let ran = site.expect("patch --dry-run --only w1", 1).await;

    assert_has(&ran.stderr, "[package-refresh]");
    assert!(!ran.stderr.contains("unsupported-system"), "{}", ran.stderr);
}
