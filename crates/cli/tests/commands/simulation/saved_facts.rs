//! Tests rehearsals that start from the facts of a cluster with MSR.

use crate::harness::binary;
use crate::site::{Site, assert_has};

/// Returns the output of a successful `rehearse --from facts.json`.
fn rehearse(config: &str, facts: &str) -> String {
    let home = tempfile::tempdir().unwrap();
    std::fs::write(home.path().join("launchpad.yaml"), config).unwrap();
    std::fs::write(home.path().join("facts.json"), facts).unwrap();
    let ran = binary::launchpad(home.path())
        .args(["rehearse", "--strict", "--from", "facts.json"])
        .output()
        .unwrap();
    let out = String::from_utf8(ran.stdout).unwrap();
    assert!(
        ran.status.success(),
        "{out}{}",
        String::from_utf8_lossy(&ran.stderr)
    );
    out
}

/// Returns a configuration that upgrades MSR, and the facts before that upgrade.
async fn before_upgrade() -> (Site, String) {
    let mut site = Site::installed(&["m1", "r1", "w1"], &[]).await;
    let facts = site.expect("plan --facts -", 0).await.stdout;
    site.msr = "2.9.28";
    (site, facts)
}

#[tokio::test(start_paused = true)]
async fn msr_is_copied_also_at_the_loopback_addresses_of_a_fleet() {
    let (site, facts) = before_upgrade().await;

    for network in ["10.77.1.", "127.77.0."] {
        let moved = |text: &str| text.replace("10.77.1.", network);
        let out = rehearse(&moved(&site.config()), &moved(&facts));

        assert_has(&out, "Upgrade MSR");
        assert!(!out.contains("Install MSR"), "{out}");
    }
}

#[tokio::test(start_paused = true)]
async fn facts_without_msr_versions_still_open() {
    let (site, facts) = before_upgrade().await;
    let mut facts: serde_json::Value = serde_json::from_str(&facts).unwrap();
    facts["snapshot"] = 1.into();
    facts["hosts"][1]
        .as_object_mut()
        .unwrap()
        .remove("msr")
        .unwrap();

    assert_has(&rehearse(&site.config(), &facts.to_string()), "Install MSR");
}

#[tokio::test(start_paused = true)]
async fn rehearses_changes_of_labels() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.hosts.insert("m1", "labels: {disk: ssd, rack: 1}");
    site.expect("apply", 0).await;
    let facts = site.expect("plan --facts -", 0).await.stdout;

    for labels in [
        "labels: {disk: ssd}",
        "labels: {disk: ssd, rack: 1, zone: east}",
    ] {
        site.hosts.insert("m1", labels);

        assert_has(&rehearse(&site.config(), &facts), "Label nodes");
    }
}

#[tokio::test(start_paused = true)]
async fn removed_host_does_not_take_the_name_of_the_first_one() {
    let (mut site, facts) = before_upgrade().await;
    site.hosts.remove("w1");

    assert_has(&rehearse(&site.config(), &facts), "Upgrade MSR");
}

#[tokio::test(start_paused = true)]
async fn masked_labels_are_assumed_to_match_the_configuration() {
    let mut site = Site::bare(&["m1"], &[]);
    site.hosts.insert("m1", "labels: {agent-token: hidden}");
    site.expect("apply", 0).await;

    let facts = site.expect("plan --facts -", 0).await.stdout;

    assert!(!facts.contains("hidden"), "{facts}");
    site.channel = "stable-26.1";
    let out = rehearse(&site.config(), &facts);
    assert!(!out.contains("Label nodes"), "{out}");
}
