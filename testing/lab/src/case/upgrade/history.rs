//! Hosts with a history: a second apt source for the engine, and held packages.

use anyhow::Result;

use super::damaged::{REFUSING, check_refused};
use super::with_new_engines;
use crate::case::TestContext;
use crate::case::refusal::ExpectedRefusal;
use crate::recipe::packages::OLD_CHANNEL;

/// Replaces launchpad's source and keyring with those of an installation by hand.
const OWN_SOURCE: &str = r#"
    set -e
    rm /etc/apt/sources.list.d/mirantis.sources
    mv /usr/share/keyrings/mirantis-archive-keyring.gpg /etc/apt/engine.gpg
    echo "deb [signed-by=/etc/apt/engine.gpg] https://repos.mirantis.com/ubuntu jammy CHANNEL" \
      >/etc/apt/sources.list.d/docker-ee.list
"#;

/// The commands that the hints must name.
const DISABLE: &str =
    "mv /etc/apt/sources.list.d/docker-ee.list /etc/apt/sources.list.d/docker-ee.list.disabled";
const RELEASE: &str = "apt-mark unhold containerd.io docker-ee";

/// Checks that an engine upgrade is refused, and follows the hints. The next upgrade of the
/// workers shows that the hints work.
pub(super) async fn second_source_and_hold(test: &mut TestContext) -> Result<()> {
    let (with_source, with_hold) = (test.lab.host("w1")?.clone(), test.lab.host("w2")?.clone());
    let own_source = OWN_SOURCE.replace("CHANNEL", OLD_CHANNEL);
    with_source.sh(&own_source).await?;
    with_hold
        .sh("apt-mark hold containerd.io docker-ee")
        .await?;
    let refusal = ExpectedRefusal {
        when: "with a second apt source and held packages",
        within: REFUSING,
        says: &[DISABLE, RELEASE],
        never_says: &["apt cannot read"],
    };
    let config = with_new_engines(test);
    check_refused(test, &config, &refusal).await?;
    // This fails if two sources name different keyrings.
    with_source.sh("apt-cache policy docker-ee").await?;
    with_source.sh(DISABLE).await?;
    with_hold.sh(RELEASE).await.map(drop)
}
