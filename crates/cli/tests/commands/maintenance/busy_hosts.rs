//! Tests runs on hosts on which a power cut or other software gets in the way.

use crate::site::{Site, assert_has};

#[tokio::test(start_paused = true)]
async fn hint_for_an_empty_ownership_record_leads_to_a_working_run() {
    let site = Site::installed(&["m1", "w1"], &[]).await;
    site.on("w1", ": >/var/lib/launchpad/owned.json").await;

    let refused = site.expect("apply --yes", 1).await;

    assert_has(&refused.stderr, "delete the empty file");
    site.on("w1", "rm /var/lib/launchpad/owned.json").await;
    site.expect("apply --yes", 0).await;
}
