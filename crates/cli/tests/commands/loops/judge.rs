//! Tests that the invariant checker detects each kind of violation. Each test fakes a faulty run by
//! emitting events and modifying the hosts directly.

use std::time::Duration;

use cli::world::Capture;
use fleet::fault::Fault;
use fleet::{Fleet, HostId};
use phase::{Emitter, Ending, Event, PlanReport, Resource};
use serde_json::{Value, json};

use crate::EPOCH;
use crate::harness::run_unjudged;
use crate::harness::trace::{self, block_on_simulated};
use crate::loops::draft::convert;
use crate::loops::trial::must_succeed;
use crate::site::kind::Kind;
use crate::site::settle;

const STOP: &str = "systemctl stop docker.socket docker.service";

/// The name and role of each host. The host at index `i` has the address `10.0.0.<i + 1>`.
const HOSTS: [(&str, &str); 8] = [
    ("m1", "manager"),
    ("m2", "manager"),
    ("m3", "manager"),
    ("w1", "worker"),
    ("w2", "worker"),
    ("r1", "msr"),
    ("r2", "msr"),
    ("r3", "msr"),
];

struct Run {
    fleet: Fleet,
    config: String,
    events: Emitter,
}

/// Installs the first `count` hosts, fakes a run with the result `ending`, and returns the
/// invariant violations.
fn judge(count: usize, ending: Ending, play: impl AsyncFnOnce(&Run)) -> Vec<String> {
    judge_kind(Kind::Mke, count, ending, play)
}

fn judge_kind(
    kind: Kind,
    count: usize,
    ending: Ending,
    play: impl AsyncFnOnce(&Run),
) -> Vec<String> {
    block_on_simulated(async {
        let hosts = HOSTS[..count]
            .iter()
            .zip(1..)
            .map(|((name, role), number)| {
                let ssh = json!({"address": format!("10.0.0.{number}"), "user": "ubuntu"});
                json!({"name": name, "role": role, "ssh": ssh})
            });
        let mut document = json!({
            "apiVersion": "launchpad.mirantis.com/mke/v1.6",
            "kind": "mke",
            "spec": {
                "hosts": hosts.collect::<Vec<Value>>(),
                "mcr": {"channel": "stable-25.0"},
                "mke": {"version": "3.8.8", "adminUsername": "admin", "adminPassword": "password"},
            },
        });
        if count > 5 {
            document["spec"]["msr"] = json!({"version": "2.9.28", "replicaIDs": "sequential"});
        }
        convert(&mut document, kind);
        let config = document.to_string();
        let fleet = hosts::fleet(1, EPOCH);
        for ((name, _), number) in HOSTS[..count].iter().zip(1..) {
            let spec = fleet::build::HostSpec::new(name, [10, 0, 0, number].into());
            fleet.add_host(&spec).unwrap();
        }
        kind.add_archive(&fleet);
        fleet.add_engine_repository(config::REPO_URL, "stable-25.0");
        fleet.add_registry("docker.io");
        let installed = trace::run(&fleet, config.clone(), &["apply"], None).await;
        must_succeed(&installed.unwrap()).unwrap();
        settle().await;
        let mut world = trace::world(&fleet, config.clone(), &Capture::default(), None);
        let judge = cli::simulate::judge(&fleet, &mut world);
        // An `apply` with nothing to do gives the judge its configuration.
        assert_eq!(run_unjudged(world, &["apply", "-c", "-"]).await, 0);
        let run = Run {
            fleet,
            config,
            events: Emitter::new(vec![std::sync::Arc::new(judge.clone())]),
        };
        play(&run).await;
        run.events.emit(Event::RunFinished {
            ending,
            steps_done: 0,
            excluded: Vec::new(),
            duration_ms: 0,
        });
        let violations = judge.verdict().await;
        violations.iter().map(ToString::to_string).collect()
    })
}

fn step(host: &str) -> Value {
    json!({
        "phase": "toy", "host": host, "target": format!("host:{host}"), "what": "play", "why": "",
        "disruption": "restart", "change": null, "predicts": [],
    })
}

fn with(mut step: Value, key: &str, value: Value) -> Value {
    step[key] = value;
    step
}

impl Run {
    fn emit(&self, event: Value) {
        self.events.emit(serde_json::from_value(event).unwrap());
    }

    /// Emits a plan that contains `step`, followed by the step's start event.
    fn start(&self, step: &Value) {
        self.emit(json!({"event": "planned", "plan": {"steps": [step], "skipped": []}}));
        self.emit(json!({"event": "step-started", "step": step}));
    }

    async fn exec(&self, host: &str, script: &str) {
        let words = ["exec", "--target", host, "--sudo", "sh", "-c", script];
        let ran = trace::run(&self.fleet, self.config.clone(), &words, None).await;
        must_succeed(&ran.unwrap()).unwrap();
    }

    /// Runs a script as a planned step that declares no losses or outage.
    async fn step(&self, host: &str, script: &str) {
        self.start(&step(host));
        self.exec(host, script).await;
    }
}

#[test]
fn replacing_the_swarm_violates_the_identity_and_data_invariants() {
    let found = judge(1, Ending::Failed, async |run| {
        let script = "docker swarm leave --force && docker swarm init && docker rm canary";
        run.start(&with(
            step("m1"),
            "outage",
            json!("the only manager restarts"),
        ));
        run.exec("m1", script).await;
    });

    assert_eq!(
        found,
        [
            "identity: m1 has lost its node id",
            "identity: the node of m1 was removed from the swarm",
            "identity: the run created a new swarm, although the cluster had one",
            "data: m1 has lost a user's container",
        ]
    );
}

#[test]
fn removing_data_is_a_violation_unless_the_step_declares_it() {
    let found = judge(2, Ending::Failed, async |run| {
        run.step("m1", "docker volume rm canary && docker config rm canary")
            .await;
        let losses = json!([{"kind": "data", "what": "a volume"}]);
        run.start(&with(step("m2"), "losses", losses));
        run.exec("m2", "docker volume rm canary").await;
    });

    let expected = [
        "data: m1 has lost a user's volume",
        "data: the config of a user is gone",
    ];
    assert_eq!(found, expected);
}

#[test]
fn without_a_channel_no_plan_excuses_the_loss_of_an_engine_or_a_volume() {
    let found = judge_kind(Kind::Packages, 1, Ending::Failed, async |run| {
        let losses = json!([{"kind": "data", "what": "a volume"}, {"kind": "software", "what": "the engine"}]);
        run.start(&with(step("m1"), "losses", losses));
        run.exec("m1", "docker volume rm canary && rm /usr/bin/dockerd")
            .await;
    });

    assert_eq!(
        found,
        [
            "data: m1 has lost a user's volume",
            "data: m1 has lost its engine"
        ]
    );
}

#[test]
fn quorum_loss_is_a_violation_if_the_fault_precedes_the_step() {
    let found = judge(3, Ending::Failed, async |run| {
        run.step("m1", "true").await;
        run.fleet.inject(HostId(2), Fault::PowerOff(None)).await;
        tokio::time::sleep(Duration::from_secs(30)).await;
        run.step("m2", STOP).await;
    });

    assert_eq!(
        found,
        ["majority: stopping m2 left 1 of 3 managers running"]
    );
}

#[test]
fn quorum_loss_is_allowed_if_a_fault_occurs_during_the_step() {
    let found = judge(3, Ending::Failed, async |run| {
        run.start(&step("m2"));
        run.fleet.inject(HostId(2), Fault::PowerOff(None)).await;
        tokio::time::sleep(Duration::from_secs(30)).await;
        run.exec("m2", STOP).await;
    });

    assert_eq!(found, [""; 0]);
}

#[test]
fn detects_a_lost_replica_majority_and_too_many_unavailable_workers() {
    let found = judge(8, Ending::Failed, async |run| {
        run.step("m1", "docker node update --availability drain w1")
            .await;
        for host in ["w2", "r1", "r2"] {
            run.step(host, STOP).await;
        }
    });

    assert_eq!(
        found,
        [
            "majority: stopping r2 left 1 of 3 replicas of MSR running",
            "availability: 2 workers were unavailable at once; the limit is 1",
            "availability: w1 was left with availability `drain`",
        ]
    );
}

#[test]
fn detects_unplanned_steps_and_missing_convergence() {
    let found = judge(4, Ending::Done, async |run| {
        run.emit(json!({"event": "step-started", "step": step("w1")}));
        let script = "docker node update --label-rm com.mirantis.launchpad.managed w1";
        run.exec("m1", script).await;
    });

    assert_eq!(found.len(), 2, "{found:#?}");
    assert_eq!(found[0], "plan: no plan showed this step for w1: play");
    assert!(
        found[1].starts_with("convergence: the next plan has a step"),
        "{found:#?}"
    );
}

#[test]
fn loss_of_the_cluster_exempts_only_the_resources_that_it_names() {
    let found = judge(4, Ending::Failed, async |run| {
        let create = "for name in ucp-own own; do echo a | docker secret create $name -; docker volume create $name; done";
        run.exec("m1", create).await;
        let step = with(
            step("m1"),
            "losses",
            json!([{"kind": "cluster", "what": "MKE"}]),
        );
        let mut plan: PlanReport =
            serde_json::from_value(json!({"steps": [step], "skipped": []})).unwrap();
        plan.steps[0].losses[0].covers = vec![Resource::Mke, Resource::Prefixed("ucp-")];
        run.events.emit(Event::Planned { plan });
        run.emit(json!({"event": "step-started", "step": step}));
        let remove = "docker secret rm ucp-own own && docker volume rm ucp-own own && \
            docker service rm ucp-agent canary && docker node rm --force w1 && \
            docker swarm update --task-history-limit 1";
        run.exec("m1", remove).await;
    });

    assert_eq!(
        found,
        [
            "identity: the node of w1 was removed from the swarm",
            "identity: the settings of the swarm have changed",
            "data: m1 has lost the volume `own`",
            "data: the secret `own` is gone",
            "data: the service of a user is gone",
        ]
    );
}

#[test]
fn detects_settings_on_a_host_that_has_not_had_its_turn() {
    let write = r#"mkdir -p /etc/docker; echo '{"debug": true}' >/etc/docker/daemon.json"#;
    let found = judge(5, Ending::Failed, async |run| {
        for host in ["w1", "w2"] {
            run.step(host, write).await;
            run.events.emit(phase::Event::StepFinished {
                phase: "toy".to_owned(),
                host: host.to_owned(),
                ok: true,
                duration_ms: 0,
            });
        }
        run.start(&with(step("w1"), "effects", json!(["stops-engine"])));
    });

    assert_eq!(
        found,
        ["restart: w2 has new engine settings, but has not had its turn"]
    );
}

#[test]
fn detects_engines_that_the_run_leaves_unable_to_restart() {
    let write = |text| format!("mkdir -p /etc/docker; echo '{text}' >/etc/docker/daemon.json");
    let found = judge(5, Ending::Failed, async |run| {
        run.exec("w2", &write("{")).await;
        for (host, text) in [
            ("m1", r#"{"data-root": "/srv/docker"}"#),
            ("m2", r#"{"live-restore": true}"#),
            ("m3", r#"{"hosts": ["unix:///run/other.sock"]}"#),
            ("w1", r#"{"debug": true}"#),
        ] {
            run.step(host, &write(text)).await;
        }
    });

    assert_eq!(found.len(), 3, "{found:#?}");
    for (found, host) in found.iter().zip(["m1", "m2", "m3"]) {
        assert!(
            found.starts_with(&format!("restart: the engine of {host} ")),
            "{found}"
        );
    }
}

#[test]
fn detects_a_lost_majority_of_mke() {
    let found = judge(3, Ending::Failed, async |run| {
        let fault = "events: [{host: m3, do: api-answers, path: /_ping}]";
        fleet::scenario::Scenario::parse(fault)
            .unwrap()
            .apply(&run.fleet)
            .unwrap();
        settle().await;
        run.step("m2", STOP).await;
    });

    assert_eq!(
        found,
        ["majority: stopping m2 left 1 of 3 controllers of MKE running"]
    );
}

#[test]
fn neither_a_clean_exit_nor_a_warning_excuses_a_workload_that_serves_clients() {
    let found = judge(5, Ending::Done, async |run| {
        let create = "docker service create --quiet --name web --label fleet.serves --mode global \
            --constraint node.role==worker --restart-condition on-failure nginx";
        run.exec("m1", create).await;
        run.emit(json!({"event": "warning", "message": "", "id": "workloads-unknown"}));
        for host in ["w1", "w2"] {
            run.start(&with(
                step(host),
                "effects",
                json!([phase::Effect::StopsEngine]),
            ));
            run.exec(host, "docker stop $(docker ps --quiet --filter name=web)")
                .await;
        }
    });

    assert_eq!(
        found,
        [
            "workloads: `web` loses its last replica on w2, and no plan said so",
            "workloads: the run has succeeded, but `web` has not recovered from the downtime of w1",
        ]
    );
}

/// Creates `db` on w1 with a volume, and without a constraint.
const DATABASE: &str = "docker service create --quiet --name db --constraint node.hostname==w1 \
    --mount type=volume,src=data,dst=/data --update-order start-first nginx && \
    docker service update --constraint-rm node.hostname==w1 db";

/// Returns only the violations of the storage rule.
fn judge_storage(ending: Ending, play: impl AsyncFnOnce(&Run)) -> Vec<String> {
    let mut found = judge_kind(Kind::Debian13, 4, ending, play);
    found.retain(|one| one.starts_with("storage: "));
    found
}

#[test]
fn failed_run_excuses_a_move_only_to_a_host_that_had_the_volume() {
    for (before, count) in [("true", 1), ("docker volume create data", 0)] {
        let found = judge_storage(Ending::Failed, async |run| {
            run.exec("m1", DATABASE).await;
            for host in ["m1", "m2", "m3"] {
                run.exec(host, before).await;
            }
            run.step(
                "m1",
                "docker node update --availability drain w1 && sleep 30",
            )
            .await;
            let failure =
                json!({"message": "", "id": "local-volume", "causes": [], "unreachable": false});
            run.emit(json!({"event": "failed", "failure": failure}));
        });

        assert_eq!(found.len(), count, "{found:#?}");
    }
}

#[test]
fn detects_an_edit_that_starts_a_second_container_on_a_volume() {
    let force = r#"docker node update --availability pause m1 && docker node update --availability pause m2 &&
        docker node update --availability pause m3 &&
        version=$(docker service inspect --format '{{.Version.Index}}' db) &&
        docker service inspect --format '{{json .Spec}}' db |
        sed 's/"ForceUpdate":0/"ForceUpdate":1/; s/"StopGracePeriod":[0-9]*,//' |
        curl -fsS --unix-socket /var/run/docker.sock --data-binary @- \
        "http://localhost/services/db/update?version=$version" && sleep 30"#;

    let found = judge_storage(Ending::Failed, async |run| {
        run.exec("m1", DATABASE).await;
        run.step("m1", force).await;
    });

    assert_eq!(
        found,
        ["storage: an edit made `db` run twice on `data` of w1"]
    );
}

#[test]
fn detects_a_blocker_and_a_pause_after_a_successful_run() {
    let leave = "docker volume create --label com.mirantis.launchpad.blocker=x --opt device=/absent data && \
        docker node update --label-add com.mirantis.launchpad.paused-for=x --label-add launchpad.home.db=true w1";

    let found = judge_storage(Ending::Done, async |run| run.step("m1", leave).await);

    assert_eq!(
        found,
        [
            "storage: the run has succeeded, but m1 still has the blocker `data`",
            "storage: the run has succeeded, but w1 still has the label `com.mirantis.launchpad.paused-for`",
        ]
    );
}
