//! Tests the warning about a swarm that has outlived its MKE.

use crate::engine::turns::intercept;
use crate::plain_swarm::installed;

#[tokio::test(start_paused = true)]
async fn only_the_authority_of_a_removed_mke_is_reported() {
    for (url, is_reported) in [
        ("https://10.77.1.1:12381/api/v1/cfssl/sign", true),
        ("https://ca.example.com:8888/api/v1/cfssl/sign", false),
    ] {
        let site = installed(&["m1"], &[]).await;
        // Like a real uninstall, this leaves a trace of MKE, so that the output may name it.
        site.on("m1", "docker volume create ucp-backups").await;
        let list = format!(r#""ExternalCAs":[{{"Protocol":"cfssl","URL":"{url}"}}],"#);
        let script = format!(r#"/usr/bin/curl "$@" | sed 's|"CAConfig":{{|&{list}|'; exit"#);
        intercept(&site, "m1", "curl", "*/info*", &script).await;

        let status = site.expect("status", 0).await.stdout;

        assert_eq!(status.contains("[external-ca]"), is_reported, "{status}");
    }
}
