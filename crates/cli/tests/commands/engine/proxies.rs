//! Tests that an engine really uses the proxies of `environment`.

use crate::site::{Site, assert_has};

const PROXIES: &str =
    "environment: {HTTP_PROXY: 'http://ann:hunter2@proxy.example.com:3128', no_proxy: '*'}";

const DROP_IN: &str = "/etc/systemd/system/docker.service.d/override.conf";

/// Returns a cluster with [`PROXIES`] for w1, where a later drop-in sets `variable`.
async fn overriding(variable: &str) -> Site {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    let write = format!(
        "mkdir -p $(dirname {DROP_IN}) && printf '[Service]\\nEnvironment={variable}\\n' >{DROP_IN}"
    );
    site.on("w1", &write).await;
    site.hosts.insert("w1", PROXIES);
    site
}

#[tokio::test(start_paused = true)]
async fn overridden_proxy_fails_each_run_until_it_is_cured() {
    let site = overriding("HTTP_PROXY=http://old.example.com:3128").await;

    for _ in 0..2 {
        let log = site.expect("apply", 1).await.log();
        assert_has(&log, "`HTTP_PROXY` on w1");
        assert_has(&log, "--reboot");
        assert!(!log.contains("hunter2"), "{log}");
        site.on("m1", "! docker node ls | grep Drain").await;
    }

    site.on("w1", &format!("rm {DROP_IN}")).await;
    site.expect("roll --yes --only w1 --reboot", 0).await;
    site.expect("apply", 0).await;
}

#[tokio::test(start_paused = true)]
async fn name_in_upper_case_overrides_the_other_unless_the_check_is_skipped() {
    let site = overriding("NO_PROXY=localhost").await;

    site.expect("apply --skip-check engine-proxy", 0).await;

    assert_has(&site.expect("apply", 1).await.log(), "`NO_PROXY` on w1");
}

#[tokio::test(start_paused = true)]
async fn drop_in_with_another_proxy_variable_stops_no_run() {
    let site = overriding("HTTPS_PROXY=http://other.example.com:3128").await;

    site.expect("apply", 0).await;

    site.expect("plan", 0).await;
}
