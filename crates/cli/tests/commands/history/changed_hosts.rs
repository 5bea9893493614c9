//! Tests which hosts count as changed when the leader updates the node of another host.

use crate::plain_swarm::installed;
use crate::site::{Site, assert_has};

const ROLL: &str = "roll --yes --only w1 -- true";

async fn with_drained_worker() -> Site {
    let site = installed(&["m1", "w1"], &[]).await;
    let drain = "docker node update --availability drain \
                 --label-add com.mirantis.launchpad.drained=true w1";
    site.on("m1", drain).await;
    site
}

#[tokio::test(start_paused = true)]
async fn the_leader_does_not_count_for_returning_another_node() {
    let site = with_drained_worker().await;

    let plan = site.expect(&ROLL.replace("--yes", "--dry-run"), 3).await;
    let ran = site.expect(ROLL, 0).await;

    assert_has(&plan.stdout, "return nodes to service: w1");
    assert_has(&plan.stdout, "1 host changes");
    assert_has(&ran.stderr, " steps on 1 host\n");
}
