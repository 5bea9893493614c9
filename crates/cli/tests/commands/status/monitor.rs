//! Tests `status` as a monitor: its first line, its exit status, and `--notify`.

use crate::docs::monitor_command;
use crate::plain_swarm::installed;
use crate::site::{Site, assert_has, settle};
use crate::{Given, Ran, run_words};

const STRICT: &str = "status --fail-on-warning --skip-check backup-age";
const PRINT: &str =
    r#"echo "told: $LAUNCHPAD_RESULT $LAUNCHPAD_STATUS $LAUNCHPAD_ERROR|$LAUNCHPAD_MESSAGE""#;

async fn with_dead_service() -> Site {
    let site = installed(&["m1", "w1"], &[]).await;
    let create = "docker service create -d --name db --constraint node.hostname==none nginx";
    site.on("m1", create).await;
    site
}

async fn notified(site: &Site, line: &str) -> Ran {
    let words: Vec<&str> = line.split(' ').chain(["--notify", PRINT]).collect();
    run_words(&site.fleet, &site.config(), &words, Given::default()).await
}

#[tokio::test(start_paused = true)]
async fn a_service_without_replicas_is_in_the_first_line_but_fails_only_on_request() {
    let site = with_dead_service().await;

    let lenient = site.expect("status", 0).await;
    let strict = site.expect(STRICT, 1).await;
    let accepted = site.expect(&format!("{STRICT},missing-replicas"), 0).await;

    let first = lenient.stdout.lines().next().unwrap();
    assert!(
        first.ends_with(": 1 service has no replica, 2 warnings"),
        "{first}"
    );
    assert_eq!(strict.stdout, lenient.stdout);
    assert_has(&strict.stderr, "add `--skip-check missing-replicas`");
    assert_eq!(
        (accepted.stdout, accepted.stderr),
        (lenient.stdout, String::new())
    );
}

#[tokio::test(start_paused = true)]
async fn a_required_check_cannot_be_skipped() {
    let site = installed(&["m1", "w1"], &[]).await;
    site.fleet.power_off(site.id("w1"));
    settle().await;

    let refused = site.expect("status --skip-check host-lost", 2).await;
    let failed = site.expect(&format!("{STRICT},host-lost"), 1).await;

    assert_has(&refused.stderr, "the check `host-lost` cannot be skipped");
    assert_has(&failed.stdout, "not healthy");
}

#[tokio::test(start_paused = true)]
async fn an_error_that_hides_all_other_problems_stays_an_error() {
    let site = Site::installed(&["m1", "w1", "w2"], &[]).await;
    let unit = "printf '[Service]\\nExecStart=/bin/sleep infinity\\n[Install]\\n\
                WantedBy=multi-user.target\\n' >/etc/systemd/system/k0sworker.service \
                && systemctl daemon-reload && systemctl enable k0sworker";
    site.on("w1", unit).await;

    let ran = site.expect("status --skip-check mke4", 1).await;

    assert_has(&ran.stdout, "error: the cluster seems to have moved");
}

#[tokio::test(start_paused = true)]
async fn a_skipped_error_is_a_warning() {
    let site = Site::installed(&["m1"], &[]).await;
    site.on("m1", crate::mke::etcd::FILL).await;
    site.expect("status", 1).await;

    let ran = site.expect("status --all --skip-check etcd", 0).await;

    assert_has(&ran.stdout, "[etcd]");
}

#[tokio::test(start_paused = true)]
async fn notify_receives_the_verdict_and_the_first_failing_problem() {
    let site = with_dead_service().await;

    let failed = notified(&site, STRICT).await;
    site.on("m1", "docker service rm db").await;
    let done = notified(&site, STRICT).await;
    let invalid = notified(&site, "status --skip-check host-lost").await;

    assert_has(
        &failed.stderr,
        "told: failed 1 missing-replicas|launchpad status on ",
    );
    assert_has(
        &failed.stderr,
        "no replica, 2 warnings: services lack replicas: db (0/1)\n",
    );
    assert_has(&done.stderr, "told: done 0 |launchpad status on ");
    assert_has(&done.stderr, ": healthy, 1 warning\n");
    assert_has(&invalid.stderr, "told: failed 2 usage|");
    assert_eq!([failed.status, done.status, invalid.status], [1, 0, 2]);
}

#[tokio::test(start_paused = true)]
async fn the_line_of_the_manual_pages_only_for_a_problem() {
    let site = with_dead_service().await;
    let line = monitor_command().replace("./page.sh", "echo paged:");
    site.on("m1", "sleep 180").await;
    let words = rig::shell::split(&line).unwrap();
    let words: Vec<&str> = words.iter().skip(1).map(String::as_str).collect();
    let config = site.config();

    let failed = run_words(&site.fleet, &config, &words, Given::default()).await;
    site.on("m1", "docker service scale db=0").await;
    let done = run_words(&site.fleet, &config, &words, Given::default()).await;

    assert_has(&failed.stderr, "paged: launchpad status");
    assert_eq!((done.status, done.stderr.as_str()), (0, ""));
}
