//! Runs the same drains against the fake Kubernetes and against real control planes. The results
//! must be equal. `./dev kubernetes` installs the real ones, and runs the ignored tests.
//!
//! `control_plane` starts the real servers, `cluster` stands in for their kubelets, `volumes` for a
//! storage driver, and `scenarios` lists the cases. `kubelet` has one rollout with a real kubelet,
//! and `breaking` one that breaks pods. `controllers` has workloads that change during a rollout, with
//! `operator` as the stand-in for an operator, and `stranded` has pods that cannot return.

mod breaking;
mod cluster;
mod control_plane;
mod controllers;
mod kubelet;
mod operator;
mod scenarios;
mod stranded;
mod volumes;

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use fake_mke::http::Request;
use fake_mke::kubernetes::{Call, Kubernetes};
use regex::Regex;
use serde_json::{Value, json};

use self::cluster::Cluster;
use self::control_plane::{Client, ControlPlane};
use self::scenarios::{Change, Scenario, Trouble};
use crate::run;
use crate::site::{Site, settle};

const HAS_OLD_ENGINE: &str = "docker version --format '{{.Server.Version}}' | grep -q '^25'";

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn drains_with_the_fake() {
    for (index, scenario) in scenarios::all().iter().enumerate() {
        insta::assert_snapshot!(scenario.name, outcome(index, scenario, None).await);
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "needs real Kubernetes: ./dev kubernetes"]
async fn real_1_20_agrees_with_the_fake() {
    compare(20).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "needs real Kubernetes: ./dev kubernetes"]
async fn real_1_34_agrees_with_the_fake() {
    compare(34).await;
}

async fn compare(minor: u8) {
    let servers = ControlPlane::start(minor);
    for (index, scenario) in scenarios::all().iter().enumerate() {
        if minor < scenario.since {
            continue;
        }
        let fake = outcome(index, scenario, None).await;
        let real = outcome(index, scenario, Some(&servers.client)).await;

        let name = scenario.name;
        assert!(fake == real, "{name}\n# fake\n{fake}\n# real\n{real}");
    }
}

/// Runs a command on a manager and two workers. Returns its output and the final state of the cluster.
async fn outcome(index: usize, scenario: &Scenario, real: Option<&Client>) -> String {
    // The scenarios share a control plane, so their workers need different names.
    let workers = [1, 2].map(|last| &*format!("w{}{last}", index + 1).leak());
    let names = ["m1", workers[0], workers[1]];
    let has_windows = scenario.trouble == Trouble::WindowsNodeIsMissing;
    let mut site = match has_windows {
        true => Site::installed_with_windows(&names, workers[0]).await,
        false => Site::installed(&names, &[]).await,
    };
    populate(&site, scenario, workers[0], real);
    settle().await;
    let before = get(&site, "/api/v1/pods");
    cause_trouble(&site, scenario.trouble, workers[0]).await;
    let command = match scenario.change {
        Change::Upgrade => {
            site.channel = "stable-26.1";
            "apply"
        }
        Change::Prune => {
            site.hosts.remove(workers[0]);
            site.cluster = "prune: true";
            "apply"
        }
        Change::Roll => "roll --yes --reboot --only worker",
    };

    let line = format!("{command} --drain-timeout 1m {}", scenario.flags);
    let ran = run(&site.fleet, &site.config(), line.trim()).await;
    tokio::time::sleep(Duration::from_secs(10)).await;

    let mut text = ran.transcript() + &state(&site, &before);
    // The script needs a POSIX shell.
    for name in &workers[usize::from(has_windows)..] {
        let is_old = site.fleet.run_script(site.id(name), HAS_OLD_ENGINE).await == 0;
        text += &format!("engine of {name}: {}\n", if is_old { "old" } else { "new" });
    }
    let replace = |text: &str, pattern, new| {
        let pattern = Regex::new(pattern).unwrap();
        pattern.replace_all(text, new).into_owned()
    };
    let text = replace(&text, r"\bw\d+([12])\b", "w$1");
    replace(&text, r"(/[a-z]+)-[a-z0-9]{5}\b", "$1-[ID]")
}

/// Starts the workloads of a scenario on the first worker.
fn populate(
    site: &Site,
    scenario: &Scenario,
    first: &str,
    real: Option<&Client>,
) -> Option<Arc<Mutex<Cluster>>> {
    let now = crate::EPOCH + site.fleet.elapsed();
    let is_stalled = scenario.trouble == Trouble::NamespaceIsStalled;
    with(site, |kubernetes| {
        let Some(client) = real else {
            for workload in &scenario.workloads {
                let mut workload = workload.clone();
                workload.nodes = vec![first.to_owned()];
                kubernetes.run(workload);
            }
            for budget in &scenario.budgets {
                kubernetes.protect(budget.clone());
            }
            if is_stalled {
                kubernetes.stall_namespace(scenarios::STALLED);
            }
            return None;
        };
        let mut kubelets = kubernetes.kubelets();
        kubelets.retain(|kubelet| kubelet.node == first);
        let cluster = Cluster::new(client, scenario, &kubelets[0], now);
        if is_stalled {
            cluster.stall_namespace(scenarios::STALLED);
        }
        let cluster = Arc::new(Mutex::new(cluster));
        let shared = Arc::clone(&cluster);
        kubernetes
            .forward_to(move |request, kubelets| shared.lock().unwrap().answer(request, kubelets));
        Some(cluster)
    })
}

async fn cause_trouble(site: &Site, trouble: Trouble, node: &'static str) {
    let (path, host) = (format!("/api/v1/nodes/{node}"), site.id(node));
    match trouble {
        Trouble::None | Trouble::NamespaceIsStalled => {}
        Trouble::NodeIsCordoned => {
            let cordon = json!({ "spec": { "unschedulable": true } });
            send(site, "PATCH", &path, &cordon);
        }
        Trouble::NodeIsMissing | Trouble::WindowsNodeIsMissing => {
            send(site, "DELETE", &path, &json!({}));
        }
        Trouble::HostIsRenamed => {
            site.fleet
                .host(host, |host| host.hardware.host_name = "renamed".into());
        }
        Trouble::KubeletIsDead => {
            with(site, |kubernetes| kubernetes.stop_kubelet(node));
            settle().await;
        }
        Trouble::KubeletDiesInUpgrade => {
            let (fleet, manager) = (site.fleet.clone(), site.id("m1"));
            tokio::spawn(async move {
                while fleet.run_script(host, HAS_OLD_ENGINE).await == 0 {
                    tokio::time::sleep(Duration::from_millis(500)).await;
                }
                fleet.kubernetes(manager, |kubernetes| kubernetes.stop_kubelet(node));
            });
        }
    }
}

/// Describes the nodes, and the pods on them. A pod that is not in `before` is new.
fn state(site: &Site, before: &[Value]) -> String {
    let uid = |pod: &Value| pod["metadata"]["uid"].to_string();
    let old: BTreeSet<String> = before.iter().map(uid).collect();
    let pods = get(site, "/api/v1/pods");
    let mut text = String::new();
    for node in get(site, "/api/v1/nodes") {
        let name = node["metadata"]["name"].as_str().unwrap();
        let own = pods.iter().filter(|pod| {
            pod["spec"]["nodeName"] == name && pod["metadata"]["namespace"] != "kube-system"
        });
        let own = own.map(|pod| {
            let age = match old.contains(&uid(pod)) {
                _ if pod["metadata"]["deletionTimestamp"].is_string() => "terminating",
                true => "old",
                false => "new",
            };
            let app = pod["metadata"]["labels"]["app"].as_str().unwrap();
            format!("{app} ({age})")
        });
        let mut own: Vec<String> = own.collect();
        own.sort();
        let is_cordoned = node["spec"]["unschedulable"] == true;
        let state = if is_cordoned { ", cordoned" } else { "" };
        text += &format!("node {name}{state}: [{}]\n", own.join(", "));
    }
    text
}

fn with<T>(site: &Site, work: impl FnOnce(&mut Kubernetes) -> T) -> T {
    site.fleet.kubernetes(site.id("m1"), work).unwrap()
}

/// Returns the items of a list.
fn get(site: &Site, path: &str) -> Vec<Value> {
    let list = send(site, "GET", path, &Value::Null);
    list["items"].as_array().unwrap().clone()
}

fn send(site: &Site, method: &str, path: &str, body: &Value) -> Value {
    let call = Call {
        request: request(method, path, body),
        release: site.mke.to_owned(),
    };
    let answer = with(site, |kubernetes| kubernetes.answer(&call));
    assert_eq!(answer.status, 200, "{method} {path}: {answer:?}");
    serde_json::from_slice(&fake_mke::wire::content(answer.body).1).unwrap()
}

fn request(method: &str, path: &str, body: &Value) -> Request {
    let kind = match method {
        "PATCH" => "application/merge-patch+json",
        _ => "application/json",
    };
    Request {
        method: method.to_owned(),
        path: path.to_owned(),
        content_type: Some(kind.to_owned()),
        body: match body {
            Value::Null => Vec::new(),
            body => body.to_string().into_bytes(),
        },
        ..Request::default()
    }
}
