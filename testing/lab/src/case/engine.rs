//! Installs an engine by hand, for test cases that need one that launchpad has not installed.

use std::time::Duration;

use anyhow::{Context, Result};

use crate::lab::Host;
use crate::recipe::packages::OLD_CHANNEL;

/// Installs the engine from the Mirantis repository, as an administrator would.
const INSTALL: &str = r#"
set -eu
sudo apt-get update -q
sudo DEBIAN_FRONTEND=noninteractive apt-get install -y -q socat jq
curl -fsSL https://repos.mirantis.com/ubuntu/gpg |
    sudo gpg --batch --yes --dearmor --output /usr/share/keyrings/mirantis.gpg
printf 'Types: deb\nURIs: https://repos.mirantis.com/ubuntu\nSuites: jammy\nArchitectures: amd64\nComponents: %s\nSigned-By: /usr/share/keyrings/mirantis.gpg\n' "$CHANNEL" |
    sudo tee /etc/apt/sources.list.d/mirantis.sources >/dev/null
sudo apt-get update -q
sudo DEBIAN_FRONTEND=noninteractive apt-get install -y -q docker-ee docker-ee-cli containerd.io
sudo docker version --format '{{.Server.Version}}'
"#;

/// Installs the engine on a host without launchpad.
pub(super) async fn install(host: &Host) -> Result<()> {
    host.ssh(&[&format!("CHANNEL={OLD_CHANNEL}"), "sh", "-s"])
        .input(INSTALL)
        .within(Duration::from_secs(300))
        .run()
        .await
        .with_context(|| format!("cannot install the engine on {}", host.name))?;
    Ok(())
}
