//! Tests a command of `roll` whose damage only the operator's hook can see.

use crate::site::fragile::{BREAKING_COMMAND, CURING_COMMAND, is_broken};
use crate::site::kind::Kind;
use crate::site::{Site, assert_has};

const HOSTS: &[&str] = &["m1", "m2", "m3", "w1"];
const SMOKE_TEST: (&str, &str) = (
    "  hosts:",
    "  hostDefaults: {all: {hooks: {maintenance: {after: ['test ! -e /etc/broken', 'date +%s >/tmp/tested']}}}}\n  hosts:",
);

#[tokio::test(start_paused = true)]
async fn the_plan_names_the_hosts_on_which_nothing_tests_the_command() {
    let mut site = Site::installed_as(Kind::Debian12, HOSTS, &[], &[]).await;

    let plain = site.expect("roll --dry-run -- true", 3).await;
    let reboot = site.expect("roll --dry-run --reboot -- true", 3).await;
    site.edits.push(SMOKE_TEST);
    let hooked = site.expect("roll --dry-run -- true", 3).await;

    assert_has(
        &plain.stdout,
        "Unknown: launchpad restarts no task on m1, m2, m3, so nothing tests the command there.",
    );
    assert_has(&hooked.stdout, "so only `hooks.maintenance.after` can test");
    assert!(!reboot.stdout.contains("Unknown:"), "{}", reboot.stdout);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_failed_smoke_test_holds_back_the_other_managers_but_not_the_revert() {
    for only in ["m3", "manager"] {
        let mut site = Site::installed_as(Kind::Debian12, HOSTS, &[], &[]).await;
        site.edits.push(SMOKE_TEST);
        let roll = |only, command| format!("roll --yes --sudo --only {only} -- {command}");

        site.expect(&roll("m3", BREAKING_COMMAND), 1).await;
        site.expect(&roll("m1,m2", BREAKING_COMMAND), 1).await;
        let broken = Vec::from_iter(
            HOSTS
                .iter()
                .filter(|name| is_broken(&site.fleet, site.id(name))),
        );
        site.expect(&roll(only, CURING_COMMAND), 0).await;

        assert_eq!(broken, [&"m3"]);
        // A real smoke test fails on all hosts until the broken one is repaired.
        let tested = |name| {
            site.fleet
                .host(site.id(name), |host| host.files.text("/tmp/tested"))
                .unwrap_or_default()
        };
        for other in ["m1", "m2"].map(tested) {
            assert!(other.is_empty() || other > tested("m3"));
        }
        site.expect("plan", 0).await;
    }
}
