//! Tests the warnings about hosts that are patched only in part.

use crate::engine::turns::intercept;
use crate::plain_swarm::installed;
use crate::site::assert_has;

#[tokio::test(start_paused = true)]
async fn engines_that_cannot_share_encrypted_overlays_are_a_warning() {
    let site = installed(&["m1", "w1"], &[]).await;
    let set = |version: &str, which: &str| {
        let edit = format!(r#"s|"EngineVersion":"[^"]*"|"EngineVersion":"{version}"|{which}"#);
        format!(r#"/usr/bin/curl "$@" | sed '{edit}'; exit"#)
    };

    intercept(&site, "m1", "curl", "*/nodes*", &set("29.1.3", "")).await;
    let split = site.expect("status", 0).await.stdout;
    intercept(&site, "m1", "curl", "*/nodes*", &set("29.1.3", "g")).await;
    let equal = site.expect("status", 0).await.stdout;

    assert_has(&split, "[encrypted-overlays]");
    assert!(!equal.contains("[encrypted-overlays]"), "{equal}");
}
