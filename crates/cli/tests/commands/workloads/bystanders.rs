//! Tests that a run notices a service that dies on a node which it has not changed.

use super::storage::swarm;
use super::*;

const SLOW_ROLL: &str = "roll --yes --only w1,w2 --drain-timeout 1m --sudo -- sh /tmp/work";

/// Returns a swarm whose service `web` runs on w3 until that host has `/etc/lost`.
async fn site() -> Site {
    let site = swarm(THREE).await;
    let flags = "--constraint node.hostname==w3 --mount type=bind,src=/etc,dst=/host,readonly \
                 --health-cmd 'test ! -e /host/lost' --health-interval 5s --health-retries 2";
    create(&site, "web", flags).await;
    for name in ["w1", "w2"] {
        site.on(name, "echo 'touch /tmp/changed; sleep 60' >/tmp/work")
            .await;
    }
    settle().await;
    site
}

/// Runs `script` on a host once the command has begun on w1.
async fn after_change(site: &Site, name: &str, script: &str) {
    site.on("w1", "until test -e /tmp/changed; do sleep 1; done")
        .await;
    site.on(name, script).await;
}

#[tokio::test(start_paused = true)]
async fn a_service_that_dies_on_another_node_stops_the_run_at_the_first_host() {
    let site = site().await;

    let (ran, ()) = tokio::join!(
        site.expect(SLOW_ROLL, 1),
        after_change(&site, "w3", "touch /etc/lost")
    );

    assert_has(
        &ran.stderr,
        "no ready replica since the change of this host: web",
    );
    site.on("w2", "test ! -e /tmp/changed").await;
}

#[tokio::test(start_paused = true)]
async fn a_service_that_recovers_or_is_scaled_to_zero_stops_no_run() {
    for (name, script) in [
        ("w3", "touch /etc/lost; sleep 80; rm /etc/lost"),
        ("m1", "docker service scale --detach web=0"),
    ] {
        let site = site().await;

        tokio::join!(site.expect(SLOW_ROLL, 0), after_change(&site, name, script));
    }
}

#[tokio::test(start_paused = true)]
async fn a_service_that_its_owner_has_broken_is_not_blamed_on_the_change() {
    let site = site().await;
    let line = SLOW_ROLL.replace("--sudo", "--skip-check workload-down --sudo");
    let deploy = "docker service update --detach --constraint-add node.labels.rack==none web";

    let (ran, ()) = tokio::join!(site.expect(&line, 0), after_change(&site, "m1", deploy));

    // The override is for the judge, and would only turn a failure into a warning.
    assert!(!ran.stderr.contains("no ready replica"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn a_service_that_was_between_two_crashes_stops_no_run() {
    for crashes in [1, 2, 5] {
        let site = swarm(THREE).await;
        let create = "docker service create --detach --name app --restart-delay 8s \
                      --constraint node.hostname==w3 busybox sh -c 'sleep 4; exit 1'";
        site.on("m1", create).await;
        let states = "1 0 ".repeat(crashes);
        let until = "until docker service ls | grep \" app .* $n/1\"; do sleep 0.1; done";
        site.on("m1", &format!("for n in {states} 1; do {until}; done"))
            .await;

        site.expect("roll --yes --only w1 --drain-timeout 1m -- true", 0)
            .await;
    }
}
