//! Swarms with autolock.

use crate::cluster::Cluster;

const STATE: &str = "docker info --format '{{.Swarm.LocalNodeState}}'";
const SETTING: &str =
    "docker info --format '{{.Swarm.Cluster.Spec.EncryptionConfig.AutoLockManagers}}'";

async fn restart(cluster: &Cluster, host: usize) {
    cluster.stop(host);
    cluster.start(host);
    cluster.wait(30).await;
}

#[tokio::test(start_paused = true)]
async fn a_restarted_manager_is_locked_until_it_gets_the_key() {
    let cluster = Cluster::new(1, 1);
    let printed = cluster.good(0, "docker swarm init --autolock").await;
    let key = cluster.good(0, "docker swarm unlock-key -q").await;
    assert!(printed.contains(&key), "{printed}");
    assert_eq!(cluster.good(0, SETTING).await, "true\n");

    restart(&cluster, 0).await;

    assert_eq!(cluster.good(0, STATE).await, "locked\n");
    assert_eq!(cluster.leader(), None);
    let (_, error) = cluster.bad(0, "docker node ls").await;
    assert!(error.contains("needs to be unlocked"), "{error}");
    let (_, error) = cluster
        .bad(0, "echo SWMKEY-1-x | docker swarm unlock")
        .await;
    assert!(error.contains("invalid key"), "{error}");
    let unlock = format!("echo {} | docker swarm unlock", key.trim());
    cluster.good(0, &unlock).await;
    cluster.wait(5).await;
    assert_eq!(cluster.good(0, STATE).await, "active\n");
    assert_eq!(cluster.leader(), Some(0));
}

#[tokio::test(start_paused = true)]
async fn only_managers_are_locked_and_only_while_autolock_is_on() {
    let cluster = Cluster::swarm(2, 1, 1).await;

    cluster.good(0, "docker swarm update --autolock").await;
    restart(&cluster, 1).await;
    cluster
        .good(0, "docker swarm update --autolock=false")
        .await;
    restart(&cluster, 0).await;

    assert_eq!(cluster.good(0, STATE).await, "active\n");
    assert_eq!(cluster.good(1, STATE).await, "active\n");
    let (_, error) = cluster.bad(0, "docker swarm unlock-key").await;
    assert_eq!(error, "no unlock key is set\n");
}
