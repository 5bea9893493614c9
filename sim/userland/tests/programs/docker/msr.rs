//! Tests the lifecycle of MSR, from installation to removal, with the commands that a real installer would run.

use super::install;
use crate::cluster::Cluster;

const MKE: &str = "--ucp-url=\"10.0.0.1\" --ucp-username=\"admin\" --ucp-password=\"orca orca\" \
    --ucp-insecure-tls";

/// A manager with MKE, and two workers.
async fn cluster() -> Cluster {
    let cluster = Cluster::swarm(12, 1, 2).await;
    install(&cluster).await;
    cluster.wait(120).await;
    cluster
}

fn bootstrapper(words: &str) -> String {
    format!("docker run -i --rm mirantis/dtr:2.9.28 {words} 2>&1")
}

async fn install_replica(cluster: &Cluster) -> String {
    let words = format!("install {MKE} --ucp-node h1 --replica-id 000000000001");
    cluster.good(1, &bootstrapper(&words)).await
}

#[tokio::test(start_paused = true)]
async fn replicas_are_installed_joined_and_upgraded() {
    let cluster = cluster().await;
    let images = cluster.good(1, &bootstrapper("images")).await;
    assert!(
        images.contains("\nmirantis/dtr-rethink:2.9.28\n"),
        "{images}"
    );

    let log = install_replica(&cluster).await;
    assert!(
        log.trim_end()
            .ends_with("] Replica ID is set to: 000000000001"),
        "{log}"
    );
    let join = format!("join --ucp-node h2 --existing-replica-id 000000000001 {MKE}");
    cluster.good(1, &bootstrapper(&join)).await;
    assert_eq!(known(&cluster, 1).await, "2.9.28 000000000001\n");
    assert!(known(&cluster, 2).await.starts_with("2.9.28 "));

    let upgrade = format!("upgrade --existing-replica-id 000000000001 {MKE}");
    let newer = bootstrapper(&upgrade).replace("2.9.28", "2.9.29");
    cluster.good(1, &newer).await;
    assert_eq!(known(&cluster, 1).await, "2.9.29 000000000001\n");
    assert!(known(&cluster, 2).await.starts_with("2.9.29 "));
    cluster.good(0, "docker network rm dtr-ol").await;
}

/// Returns the version and replica ID from the labels of a replica's RethinkDB container.
async fn known(cluster: &Cluster, host: usize) -> String {
    let script = "docker inspect $(docker ps -aq --filter name=dtr-rethinkdb) --format \
        '{{ index .Config.Labels \"com.docker.dtr.version\"}} \
        {{ index .Config.Labels \"com.docker.dtr.replica\"}}'";
    cluster.good(host, script).await
}

#[tokio::test(start_paused = true)]
async fn reconfigure_restarts_all_replicas_with_another_certificate() {
    let cluster = cluster().await;
    install_replica(&cluster).await;
    let existing = format!("--existing-replica-id 000000000001 {MKE}");
    let join = format!("join --ucp-node h2 {existing}");
    cluster.good(1, &bootstrapper(&join)).await;
    cluster.wait(60).await;
    let served = |host: usize| cluster.fleet.replica_certificate(cluster.hosts[host], 443);
    let own = served(1).unwrap();
    assert_eq!(served(2).as_ref(), Some(&own));
    // Any certificate and matching key will do, so use the MKE controller's.
    let kept = "cd $(docker volume inspect ucp-node-certs --format '{{.Mountpoint}}') && cat controller.json";
    let kept: serde_json::Value = serde_json::from_str(&cluster.good(0, kept).await).unwrap();
    let part = |name: &str| kept["identity"][name].as_str().unwrap().to_owned();
    let (certificate, key) = (part("certificate"), part("key"));
    let started = "docker inspect dtr-nginx-000000000001 --format '{{.State.StartedAt}}'";
    let before = cluster.good(1, started).await;

    let half = format!("reconfigure {existing} --dtr-cert '{certificate}'");
    let refused = cluster.sh(1, &bootstrapper(&half)).await;
    let both = format!("{half} --dtr-key '{key}'");
    let said = cluster.good(1, &bootstrapper(&both)).await;

    assert!(
        refused.stdout.contains("belong together"),
        "{}",
        refused.stdout
    );
    assert_eq!(
        [served(1), served(2)],
        [Some(certificate.clone()), Some(certificate)]
    );
    assert_ne!(cluster.good(1, started).await, before, "{said}");
    cluster.wait(60).await;
    let seen = health(&cluster, 2).await;
    assert_eq!(seen.matches("OK").count(), 2, "{seen}");
}

#[tokio::test(start_paused = true)]
async fn installer_falls_back_to_the_environment_for_missing_flags() {
    let cluster = cluster().await;
    let script = "docker run -i --rm -e UCP_URL=10.0.0.1 -e UCP_USERNAME=admin \
        -e UCP_PASSWORD='orca orca' -e UCP_CA=\"$(curl -ks https://10.0.0.1/ca)\" -e UCP_NODE=h9 \
        -e MSR_INSTALL_REPLICA_ID=000000000002 mirantis/dtr:2.9.28 install --ucp-node h1 2>&1";

    cluster.good(0, script).await;

    assert_eq!(known(&cluster, 1).await, "2.9.28 000000000002\n");
}

#[tokio::test(start_paused = true)]
async fn replica_becomes_healthy_and_responds_to_ping() {
    let cluster = cluster().await;
    install_replica(&cluster).await;
    let ask = "docker ps -q -f health=healthy -f name=dtr-nginx | wc -l; \
        curl -kso /dev/null -w '%{http_code}\n' https://localhost:443/_ping";
    assert_eq!(cluster.good(1, ask).await, "0\n503\n");

    cluster.wait(30).await;

    assert_eq!(cluster.good(1, ask).await, "1\n200\n");
    let status = "docker ps -f name=dtr-nginx --format '{{.Status}}'";
    let said = cluster.good(1, status).await;
    assert!(said.ends_with(" (healthy)\n"), "{said}");
}

#[tokio::test(start_paused = true)]
async fn invalid_installer_invocations_are_rejected() {
    let cluster = cluster().await;
    install_replica(&cluster).await;
    let rows = [
        ("install --ucp-node h2", "--ucp-url is required"),
        (
            "install --ucp-node h0 --replica-https-port 443 MKE",
            "there is a replica already",
        ),
        ("join EXISTING --ucp-node h9 MKE", "h9\" was not found"),
        (
            "join EXISTING --ucp-node h0 MKE",
            "already in use on node h0",
        ),
        (
            "join --ucp-node h2 --existing-replica-id 000000000009 MKE",
            "Replica 000000000009 was not found",
        ),
        (
            "join EXISTING --ucp-node h2 --replica-id xyz MKE",
            "Invalid replica ID",
        ),
    ];

    for (words, wanted) in rows {
        let words = words.replace("EXISTING", "--existing-replica-id 000000000001");
        let script = bootstrapper(&words.replace("MKE", MKE));
        let ran = cluster.sh(1, &script).await;

        assert_eq!(ran.status, 1, "{words}: {}", ran.stdout);
        assert!(ran.stdout.contains("FATA["), "{words}: {}", ran.stdout);
        assert!(ran.stdout.contains(wanted), "{words}: {}", ran.stdout);
    }
    let wrong = MKE.replace("orca orca", "wrong");
    let ran = cluster
        .sh(1, &bootstrapper(&format!("install --ucp-node h2 {wrong}")))
        .await;
    assert!(
        ran.stdout.contains("Authentication failed"),
        "{}",
        ran.stdout
    );
}

#[tokio::test(start_paused = true)]
async fn a_replica_is_destroyed() {
    let cluster = cluster().await;
    install_replica(&cluster).await;
    let words = format!("destroy {MKE} --replica-id 000000000001");

    let (status, said) = cluster
        .bad(1, "docker run -it --rm mirantis/dtr:2.9.28 destroy")
        .await;
    assert_eq!(
        (status, said.as_str()),
        (1, "the input device is not a TTY\n")
    );
    cluster.good(1, &bootstrapper(&words)).await;

    // Swarm removes the container of phase 2 a moment later.
    cluster.wait(15).await;
    let left = "docker ps -aq --filter name=dtr-; docker volume ls -q --filter name=dtr-";
    assert_eq!(cluster.good(1, left).await, "");
}

/// Returns a replica's `cluster_status` response, followed by the HTTP status.
async fn health(cluster: &Cluster, host: usize) -> String {
    let ask = "curl -ks -w '%{http_code}\n' -u 'admin:orca orca' \
        https://localhost/api/v0/meta/cluster_status";
    cluster.good(host, ask).await
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_is_lost_is_removed_before_another_one_joins() {
    let cluster = Cluster::swarm(12, 1, 4).await;
    install(&cluster).await;
    cluster.wait(120).await;
    install_replica(&cluster).await;
    let existing = format!("--existing-replica-id 000000000001 {MKE}");
    for host in [2, 3] {
        let words = format!("join {existing} --ucp-node h{host} --replica-id 00000000000{host}");
        cluster.good(1, &bootstrapper(&words)).await;
    }
    cluster.wait(60).await;
    let all = "\"000000000001\":\"OK\",\"000000000002\":\"OK\",\"000000000003\":\"OK\"";
    assert!(health(&cluster, 1).await.contains(all));

    cluster.stop(3);
    cluster.wait(60).await;

    let seen = health(&cluster, 1).await;
    assert!(
        seen.contains("reachable: dtr_rethinkdb_000000000003"),
        "{seen}"
    );
    let join = bootstrapper(&format!("join {existing} --ucp-node h4"));
    let refused = cluster.sh(1, &join).await;
    assert!(
        refused.stdout.contains("is not healthy"),
        "{}",
        refused.stdout
    );
    let remove = format!("remove {existing} --replica-ids 000000000003");
    cluster.good(1, &bootstrapper(&remove)).await;
    cluster.good(1, &join).await;
    cluster.wait(60).await;
    let seen = health(&cluster, 4).await;
    assert_eq!(seen.matches("OK").count(), 3, "{seen}");
}

#[tokio::test(start_paused = true)]
async fn a_registry_without_a_quorum_is_repaired_from_one_replica() {
    let cluster = cluster().await;
    install_replica(&cluster).await;
    let existing = format!("--existing-replica-id 000000000001 {MKE}");
    let join = format!("join {existing} --ucp-node h2");
    cluster.good(1, &bootstrapper(&join)).await;
    cluster.wait(60).await;

    cluster.stop(2);
    cluster.wait(60).await;

    assert!(health(&cluster, 1).await.ends_with("500\n"));
    let repair = format!("emergency-repair {existing} --yes");
    cluster.good(1, &bootstrapper(&repair)).await;
    assert!(health(&cluster, 1).await.ends_with("200\n"));
}

#[tokio::test(start_paused = true)]
async fn an_installer_older_than_2_10_is_refused_by_engine_29() {
    for (engine, msr, is_refused) in [
        ("23.0.17", "2.10.0", false),
        ("25.0.14", "2.9.28", false),
        ("29.0.4", "2.9.28", true),
        ("29.0.4", "2.10.0", false),
    ] {
        let cluster = cluster().await;
        for host in 0..3 {
            cluster.stop(host);
            cluster.start_as(host, engine);
        }
        cluster.wait(120).await;

        let words = format!("install {MKE} --ucp-node h1");
        cluster.fleet.add_registry("registry.mirantis.com");
        let script = bootstrapper(&words).replace("2.9.28", msr);
        let script = script.replace("mirantis/dtr:2.10", "registry.mirantis.com/msr/dtr:2.10");
        let ran = cluster.sh(1, &script).await;

        let said = "client version 1.24 is too old. Minimum supported API version is 1.40";
        assert_eq!(
            ran.stdout.contains(said),
            is_refused,
            "{engine} {msr}: {}",
            ran.stdout
        );
        assert_eq!(
            ran.status,
            u8::from(is_refused),
            "{engine} {msr}: {}",
            ran.stdout
        );
    }
}

#[tokio::test(start_paused = true)]
async fn client_honours_docker_api_version() {
    let cluster = Cluster::new(13, 1);
    cluster.stop(0);
    cluster.start_as(0, "29.0.4");

    let (status, said) = cluster.bad(0, "DOCKER_API_VERSION=1.24 docker ps").await;

    assert_eq!(status, 1);
    assert!(
        said.starts_with("Error response from daemon: client version 1.24 is too old."),
        "{said}"
    );
    cluster.good(0, "DOCKER_API_VERSION=1.40 docker ps").await;
}
