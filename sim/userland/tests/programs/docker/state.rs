//! Tests what services with state depend on: pins, grace periods, bind sources, and a working runtime.

use fleet::{Fleet, HostId};
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::dnf::REPOSITORY;
use crate::testing::{bash, host_of};

pub(super) const CURL: &str = "curl -sS --unix-socket /var/run/docker.sock";

/// A database that needs 20 s of its 60 s to shut down.
const DATABASE: &str = "docker service create --quiet --name db --constraint node.role==worker \
    --stop-grace-period 60s --container-label fleet.shutdown=20 \
    --mount 'type=volume,src=data{{.Task.Slot}},dst=/data'";

/// launchpad's test of whether a host can start a container.
const START_TEST: &str = r#"name=launchpad-start-test
docker rm --force "$name" >/dev/null 2>&1
docker rmi "$name" >/dev/null 2>&1
head -c 1024 /dev/zero | docker import - "$name" >/dev/null || exit
docker run --rm --name "$name" --pull never --init=false "$name" /absent 2>&1
echo "status $?"
docker rmi "$name" >/dev/null
bridge=$(docker network inspect --format '{{index .Options "com.docker.network.bridge.name"}}' bridge 2>/dev/null)
[ -z "$bridge" ] || [ -e "/sys/class/net/$bridge" ] || echo "missing bridge $bridge"
echo "$bridge""#;

/// Returns a swarm with two workers and the database, and the id and the host of the database's node.
pub(super) async fn with_database(flags: &str) -> (Cluster, String, usize) {
    let cluster = Cluster::swarm(1, 1, 2).await;
    // Updates of a node that has just joined can conflict with its own reports.
    cluster.wait(60).await;
    cluster
        .good(0, "mkdir -p /var/run && touch /var/run/docker.sock")
        .await;
    cluster.good(0, &format!("{DATABASE} {flags} nginx")).await;
    let place = "docker service ps --no-resolve --format '{{.Node}}' db";
    let node = cluster.good(0, place).await.trim().to_owned();
    let host = cluster.see(|world, _| world.swarm(0).nodes[&node].host.0);
    (cluster, node, host)
}

impl Cluster {
    pub(super) async fn database(&self) -> Value {
        self.get(0, "/services/db").await.1
    }

    /// Sends a changed spec of the database, and returns the response.
    pub(super) async fn edit(&self, service: &Value, change: impl FnOnce(&mut Value)) -> String {
        let mut spec = service["Spec"].clone();
        change(&mut spec);
        let version = &service["Version"]["Index"];
        let script = format!(
            "{CURL} -w ' %{{http_code}}' --data-binary @- \
             'http://localhost/services/db/update?version={version}'"
        );
        let words = ["sh", "-c", &script];
        let body = spec.to_string();
        let ran = crate::testing::run_with(&self.fleet, self.hosts[0], &words, &body).await;
        ran.stdout
    }

    pub(super) async fn pin(&self, node: &str) {
        let pin = |spec: &mut Value| {
            spec["Labels"]["pin"] = json!(node);
            spec["TaskTemplate"]["Placement"]["Constraints"] = json!([format!("node.id=={node}")]);
        };
        let said = self.edit(&self.database().await, pin).await;
        assert_eq!(said, "{\"Warnings\":null}\n 200");
    }

    /// Returns the state of each task of the database, newest first.
    pub(super) async fn states(&self) -> String {
        let list = "docker service ps --format '{{.CurrentState}}' db | cut -d ' ' -f 1 | xargs";
        self.good(0, list).await.trim().to_owned()
    }

    pub(super) async fn set_availability(&self, node: &str, availability: &str) {
        let update = format!("docker node update --availability {availability} {node}");
        self.good(0, &update).await;
    }

    fn clean_shutdowns(&self) -> Vec<bool> {
        let all = self.fleet.shutdowns("db");
        all.iter().map(|shutdown| shutdown.is_clean).collect()
    }

    pub(super) fn moves(&self) -> usize {
        self.see(|world, _| world.swarm(0).moves.len())
    }
}

#[tokio::test(start_paused = true)]
async fn pinned_task_keeps_running_and_waits_for_its_drained_node() {
    let (cluster, node, host) = with_database("").await;
    let original = cluster.database().await;

    cluster.pin(&node).await;
    cluster.wait(5).await;
    assert_eq!(cluster.states().await, "Running");
    let pinned = cluster.database().await;
    assert_eq!(pinned["PreviousSpec"], original["Spec"]);
    assert_eq!(pinned["UpdateStatus"], Value::Null);

    cluster.set_availability(&node, "drain").await;
    cluster.wait(15).await;
    assert_eq!(cluster.states().await, "Pending Running");
    cluster.wait(15).await;
    assert_eq!(cluster.states().await, "Pending Shutdown");
    cluster.set_availability(&node, "active").await;
    cluster.wait(5).await;
    let unpin = |spec: &mut Value| *spec = original["Spec"].clone();
    cluster.edit(&pinned, unpin).await;
    cluster.wait(5).await;

    assert_eq!(cluster.states().await, "Running Shutdown");
    assert_eq!(cluster.database().await["Spec"], original["Spec"]);
    assert_eq!(cluster.good(host, "docker volume ls -q").await, "data1\n");
    assert_eq!(cluster.clean_shutdowns(), [true]);
    assert_eq!(cluster.moves(), 0);
}

#[tokio::test(start_paused = true)]
async fn unpinned_task_moves_once_it_has_shut_down() {
    let (cluster, node, _) = with_database("").await;

    cluster.set_availability(&node, "drain").await;
    cluster.wait(15).await;
    assert_eq!(cluster.states().await, "Ready Running");
    cluster.wait(45).await;

    assert_eq!(cluster.states().await, "Running Shutdown");
    assert_eq!(cluster.moves(), 1);
}

#[tokio::test(start_paused = true)]
async fn stale_update_is_refused() {
    let (cluster, node, _) = with_database("").await;
    let stale = cluster.database().await;
    cluster.pin(&node).await;

    let said = cluster.edit(&stale, |_| {}).await;

    assert!(said.ends_with("out of sequence\"}\n 500"), "{said}");
}

#[tokio::test(start_paused = true)]
async fn update_of_a_service_without_placement_fails_the_test() {
    let (cluster, node, _) = with_database("").await;
    assert!(cluster.fleet.remove_placement("db"));
    let inspect = "docker service inspect --format '{{json .Spec.TaskTemplate.Placement}}' db";
    assert_eq!(cluster.good(0, inspect).await, "{}\n");
    let stored = cluster.database().await;
    assert_eq!(stored["Spec"]["TaskTemplate"].get("Placement"), None);

    let placement = json!({ "Constraints": [format!("node.id=={node}")] });
    let pin = |spec: &mut Value| spec["TaskTemplate"]["Placement"] = placement;
    cluster.edit(&stored, pin).await;

    assert_eq!(cluster.fleet.not_simulated().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn completed_slot_starts_again_only_by_force() {
    let (cluster, node, host) = with_database("--restart-condition on-failure").await;
    cluster.set_availability(&node, "pause").await;
    cluster
        .good(host, "docker stop -t 60 $(docker ps -q)")
        .await;

    cluster.pin(&node).await;
    cluster.wait(10).await;
    assert_eq!(cluster.states().await, "Complete");
    let force = |spec: &mut Value| spec["TaskTemplate"]["ForceUpdate"] = json!(1);
    cluster.edit(&cluster.database().await, force).await;
    cluster.wait(10).await;
    assert_eq!(cluster.states().await, "Pending Complete");
    cluster.set_availability(&node, "active").await;
    cluster.wait(10).await;

    assert_eq!(cluster.states().await, "Running Complete");
    assert_eq!(
        cluster.database().await["UpdateStatus"]["State"],
        "completed"
    );
    assert_eq!(cluster.clean_shutdowns(), [true]);
}

#[tokio::test(start_paused = true)]
async fn stopping_engine_ignores_the_grace_period_of_a_service() {
    let (cluster, _, host) = with_database("").await;

    cluster.stop(host);

    assert_eq!(cluster.clean_shutdowns(), [false]);
}

#[tokio::test(start_paused = true)]
async fn stop_gives_all_containers_their_time_at_once() {
    let cluster = Cluster::new(1, 1);
    let run = "docker run -d --name db --label fleet.shutdown=20 nginx
        docker run -d --name slower --label fleet.shutdown=40 nginx";
    cluster.good(0, run).await;
    let before = cluster.fleet.elapsed();

    cluster.good(0, "docker stop -t 30 slower db").await;

    assert_eq!((cluster.fleet.elapsed() - before).as_secs(), 30);
    assert_eq!(cluster.clean_shutdowns(), [true]);
    assert!(!cluster.fleet.shutdowns("slower")[0].is_clean);
}

#[tokio::test(start_paused = true)]
async fn task_without_its_bind_source_is_rejected() {
    let cluster = Cluster::swarm(1, 1, 0).await;
    let create = "docker service create --detach --name db \
        --mount type=bind,src=/srv/db,dst=/data,readonly nginx";

    cluster.good(0, create).await;
    cluster.wait(20).await;

    let list = "docker service ps --no-trunc --format '{{.CurrentState}} {{.Error}}' db | tail -1";
    let oldest = cluster.good(0, list).await;
    let error = r#"invalid mount config for type "bind": bind source path does not exist: /srv/db"#;
    assert!(oldest.starts_with("Rejected"), "{oldest}");
    assert!(oldest.contains(error), "{oldest}");
    let spec = &cluster.database().await["Spec"]["TaskTemplate"]["ContainerSpec"];
    assert_eq!(spec["Mounts"][0]["ReadOnly"], true);
}

async fn with_engine(system: &str, install: &str) -> (Fleet, HostId) {
    let (fleet, host) = host_of(system, |_| {});
    let script = format!("PATH=$PATH:/usr/sbin:/sbin\n{install} && systemctl start docker");
    let ran = bash(&fleet, host, &script).await;
    assert_eq!(ran.status, 0, "{ran:?}");
    (fleet, host)
}

const DOCKER_IO: &str = "apt-get update && apt-get install -y docker.io";

const MCR_ON_SLES: &str = "curl -fsSL -o /tmp/key https://repos.mirantis.com/sles/gpg
    rpm --import /tmp/key
    zypper addrepo 'https://repos.mirantis.com/sles/$releasever_major/$basearch/stable-25.0' mirantis
    zypper -n install containerd.io docker-ee";

#[tokio::test(start_paused = true)]
async fn start_test_finds_no_program_and_leaves_nothing_behind() {
    for (system, install) in [
        ("debian-12", DOCKER_IO),
        ("debian-13", &format!("{DOCKER_IO} docker-cli")),
        ("ubuntu-22.04", DOCKER_IO),
        ("ubuntu-26.04", DOCKER_IO),
        ("rocky-9", &format!("{REPOSITORY}dnf install -y docker-ee")),
        ("sles-15", MCR_ON_SLES),
    ] {
        let (fleet, host) = with_engine(system, install).await;
        let before = (fleet.snapshots(), fleet.world(|world| world.rng.clone()));

        let ran = bash(&fleet, host, START_TEST).await;

        let end = "stat /absent: no such file or directory: unknown.\nstatus 127\ndocker0\n";
        assert!(ran.stdout.ends_with(end), "{system}: {ran:?}");
        assert_eq!(ran.stderr, "");
        assert!(before == (fleet.snapshots(), fleet.world(|world| world.rng.clone())));
        assert!(fleet.not_simulated().is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn start_test_reports_a_broken_runtime() {
    let limit = r#"mkdir -p /etc/docker
        echo '{"default-ulimits":{"nofile":{"Name":"nofile","Soft":9999999,"Hard":9999999}}}' \
        >/etc/docker/daemon.json && systemctl restart docker"#;
    for (change, error) in [
        (limit, "error setting rlimits"),
        ("rm /usr/sbin/runc", "unable to retrieve OCI runtime error"),
    ] {
        let (fleet, host) = with_engine("debian-12", DOCKER_IO).await;

        let ran = bash(&fleet, host, &format!("{change}\n{START_TEST}")).await;

        assert!(ran.stdout.contains(error), "{ran:?}");
        assert_eq!(ran.stderr, "");
    }
}
