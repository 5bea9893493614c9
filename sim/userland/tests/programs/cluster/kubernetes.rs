//! Tests a cluster's Kubernetes API with `curl` on one of its hosts.

use std::time::Duration;

use super::Cluster;
use super::mke::INSTALL;
use crate::testing::{CommandOutput, bash};
use fleet::daemon::mke::kubernetes::{Budget, Kind, Limit, Workload};
use fleet::daemon::swarm::membership;
use fleet::daemon::swarm::node::{self, Update};
use fleet::engine::swarm::node::Availability;
use fleet::scenario::Scenario;

/// Logs in, and defines `kube METHOD PATH [OPTION…]`.
const LOGIN: &str = r#"
set -e
mke=https://10.0.0.1
token=$(curl -sk -d '{"username":"admin","password":"orcaorca"}' $mke/auth/login | jq -r .auth_token)
kube() {
    method=$1
    path=$2
    shift 2
    curl -sk -X "$method" -H "Authorization: Bearer $token" "$@" "$mke$path"
}
"#;

impl Cluster {
    /// Creates an MKE cluster with one manager.
    async fn with_mke(seed: u64, workers: usize, arguments: &[&str]) -> Self {
        let cluster = Self::swarm(seed, 1, workers).await;
        cluster
            .bootstrap(0, "3.8.8", &[INSTALL, arguments].concat())
            .await;
        let (status, log) = cluster.finish(0);
        assert_eq!(status, 0, "{log}");
        cluster.wait(120).await;
        cluster
    }

    /// Runs a script on the manager, as an administrator who has logged in.
    async fn administrate(&self, script: &str) -> CommandOutput {
        bash(&self.fleet, self.hosts[0], &format!("{LOGIN}{script}")).await
    }

    async fn ready(&self, host: usize) -> String {
        let path = format!("/api/v1/nodes/h{host}");
        let script = format!("kube GET {path} | jq -r '.status.conditions[3].status'");
        self.administrate(&script).await.stdout
    }
}

#[tokio::test(start_paused = true)]
async fn an_administrator_drains_a_worker() {
    let cluster = Cluster::with_mke(21, 2, &[]).await;
    let web = Workload {
        replicas: 2,
        nodes: vec!["h1".to_owned()],
        ..Workload::new(Kind::ReplicaSet, "web")
    };
    let budget = Budget::new("web", Limit::MinAvailable(2));
    cluster.fleet.run_pods(&web, Some(&budget));

    let script = r#"
kube PATCH /api/v1/nodes/h1 -H 'Content-Type: application/merge-patch+json' \
    -d '{"spec":{"unschedulable":true}}' | jq .spec.unschedulable
for pod in $(kube GET '/api/v1/namespaces/default/pods?fieldSelector=spec.nodeName%3Dh1' |
    jq -r '.items[].metadata.name'); do
    kube POST "/api/v1/namespaces/default/pods/$pod/eviction" \
        -H 'Content-Type: application/json' \
        -d "{\"apiVersion\":\"policy/v1\",\"kind\":\"Eviction\",\"metadata\":{\"name\":\"$pod\"}}" |
        jq -r .details.causes[0].message
done
"#;
    let refused = cluster.administrate(script).await;
    let why = "The disruption budget web needs 2 healthy pods and has 2 currently";
    assert_eq!(
        refused.stdout,
        format!("true\n{why}\n{why}\n"),
        "{refused:?}"
    );

    cluster.fleet.kubernetes(cluster.hosts[0], |kubernetes| {
        kubernetes.protect(Budget::new("web", Limit::MinAvailable(1)));
    });
    let script = r#"
pods='/api/v1/namespaces/default/pods'
for pod in $(kube GET "$pods?fieldSelector=spec.nodeName%3Dh1" | jq -r '.items[].metadata.name'); do
    until code=$(kube POST "$pods/$pod/eviction" -o /dev/null -w '%{http_code}' \
        -H 'Content-Type: application/json' -d "{\"metadata\":{\"name\":\"$pod\"}}")
        echo "$code"
        [ "$code" = 201 ]; do
        sleep 2
    done
done
"#;
    let evicted = cluster.administrate(script).await;
    let codes: Vec<&str> = evicted.stdout.lines().collect();
    assert_eq!(
        codes.iter().filter(|code| **code == "201").count(),
        2,
        "{evicted:?}"
    );
    assert!(codes.contains(&"429"), "{evicted:?}");

    cluster.wait(5).await;
    let pods = cluster.fleet.kubernetes(cluster.hosts[0], |kubernetes| {
        ["h1", "h2"].map(|node| kubernetes.pods_on(node).len())
    });
    assert_eq!(pods, Some([0, 2]));
    assert_eq!(
        cluster.fleet.snapshot(cluster.hosts[1])["kubernetes"],
        "cordoned"
    );
    assert!(cluster.fleet.not_simulated().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_scenario_places_pods() {
    let cluster = Cluster::with_mke(24, 2, &[]).await;
    let text = "workloads:\n- {name: web, replicas: 3, hosts: [10.0.0.2], min-available: 50%}\n\
                - {name: db, kind: stateful-set, hosts: [h2], max-unavailable: 0}\n";

    Scenario::parse(text)
        .unwrap()
        .apply(&cluster.fleet)
        .unwrap();

    cluster.wait(5).await;
    let pods = cluster.fleet.kubernetes(cluster.hosts[0], |kubernetes| {
        (kubernetes.pods_on("h1").len(), kubernetes.pods_on("h2"))
    });
    assert_eq!(pods, Some((3, vec!["default/db-0".to_owned()])));
    let budgets = "kube GET /apis/policy/v1/poddisruptionbudgets |
                   jq -r '.items[].status.disruptionsAllowed'";
    assert_eq!(cluster.administrate(budgets).await.stdout, "0\n1\n");
    let nowhere = Scenario::parse("workloads: [{name: web, hosts: [h9]}]").unwrap();
    assert!(nowhere.check(&cluster.fleet).is_err());
    assert!(Scenario::parse("workloads: [{name: web, min-available: few}]").is_err());
}

#[tokio::test(start_paused = true)]
async fn nodes_follow_the_swarm() {
    let cluster = Cluster::with_mke(22, 2, &[]).await;
    let drain = Update {
        availability: Some(Availability::Drain),
        ..Update::default()
    };
    cluster.see(|world, now| node::update(world, 0, "h1", &drain, now).unwrap());
    cluster.wait(60).await;
    assert_eq!(
        cluster.ready(1).await,
        "True\n",
        "a drained node is still one of Kubernetes"
    );

    cluster.stop(1);
    cluster.wait(30).await;
    assert_eq!(cluster.ready(1).await, "True\n");
    cluster.wait(15).await;
    assert_eq!(cluster.ready(1).await, "Unknown\n");
    cluster.start(1);
    cluster.wait(20).await;
    assert_eq!(cluster.ready(1).await, "True\n");

    cluster.see(|world, now| {
        membership::leave(world, cluster.hosts[1], true, now).unwrap();
    });
    cluster.wait(60).await;
    assert_eq!(cluster.ready(1).await, "Unknown\n");
    cluster.see(|world, now| node::remove(world, 0, "h1", true, now).unwrap());
    let names = "kube GET /api/v1/nodes | jq -r '.items[].metadata.name'";
    assert_eq!(cluster.administrate(names).await.stdout, "h0\nh2\n");
}

#[tokio::test(start_paused = true)]
async fn swarm_only_cluster_has_no_kubernetes() {
    let cluster = Cluster::with_mke(23, 0, &["--swarm-only"]).await;

    let ran = cluster
        .administrate("kube GET /api/v1/nodes -o /dev/null -w '%{http_code}'")
        .await;

    assert_eq!(ran.stdout, "404", "{ran:?}");
    let placed = cluster
        .fleet
        .kubernetes(cluster.hosts[0], |_| Duration::ZERO);
    assert_eq!(placed, None);
}
