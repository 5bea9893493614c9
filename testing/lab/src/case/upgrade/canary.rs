//! Canary objects that reveal whether a cluster was recreated, which a health check would not detect.

use anyhow::Result;

use crate::case::TestContext;
use crate::lab::Host;

/// Creates a volume with a file.
const PLANT: &str = r#"set -e
    docker volume create canary
    hostname >"$(docker volume inspect --format '{{.Mountpoint}}' canary)/name""#;

/// Prints the id of the node, and the file in the volume.
const OF_HOST: &str = r#"docker info --format '{{.Swarm.NodeID}}'
    cat "$(docker volume inspect --format '{{.Mountpoint}}' canary)/name" || true"#;

/// Prints the IDs of the swarm and the config.
const OF_SWARM: &str = "docker info --format '{{.Swarm.Cluster.ID}}'
    docker config inspect --format '{{.ID}}' canary || true";

/// The id of the swarm, a config in it, and the node id and a volume of each host.
pub(super) struct Canaries {
    swarm: String,
    hosts: Vec<(Host, String)>,
}

impl Canaries {
    /// Creates the config and the volumes.
    pub(super) async fn plant(test: &TestContext) -> Result<Self> {
        let manager = test.lab.managers()[0];
        let config = "echo alive | docker config create canary -";
        manager.sh(config).await?;
        let swarm = manager.sh(OF_SWARM).await?.stdout;
        let mut hosts = Vec::new();
        for host in &test.lab.hosts {
            host.sh(PLANT).await?;
            hosts.push((host.clone(), host.sh(OF_HOST).await?.stdout));
        }
        Ok(Self { swarm, hosts })
    }

    /// Records a problem for each canary that is missing or has changed on the remaining hosts.
    pub(super) async fn check(&self, test: &mut TestContext, when: &str) -> Result<()> {
        for host in test.lab.hosts.clone() {
            let name = host.name;
            if name.is_manager() {
                let what = format!("{when}, the swarm id and the config on {name}");
                test.check_equal(&what, &host.sh(OF_SWARM).await?.stdout, &self.swarm);
            }
            if let Some((_, planted)) = self.hosts.iter().find(|(one, _)| one.name == name) {
                let what = format!("{when}, the node id and the volume of {name}");
                test.check_equal(&what, &host.sh(OF_HOST).await?.stdout, planted);
            }
        }
        Ok(())
    }
}
