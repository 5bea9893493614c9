//! Clusters that contradict one of launchpad's beliefs, each with a pending change that depends on it.

use std::collections::BTreeMap;

use fake_mke::quirk::Quirk;
use fleet::fault::{Fault, Trigger};
use fleet::host::ApiResponse;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};

use crate::engine::turns::{intercept, write_settings};
use crate::host::ports::wall;
use crate::site::fragile::{BREAKING_COMMAND, Failure, Fragile, Shape};
use crate::site::{CHANNELS, PASSWORD, Site, settle};

const SINGLE: &[&str] = &["m1"];
const PAIR: &[&str] = &["m1", "w1"];

/// The first run stops at one worker, and the next has to pass both.
const TRIO: &[&str] = &["m1", "w1", "w2"];
const WORKERS: [&str; 2] = ["w1", "w2"];

pub(super) async fn engine_knows_other_settings() -> Site {
    let mut site = engine_upgrade(PAIR).await;
    site.hosts
        .insert("m1", "mcrConfig: {content-trust: {mode: permissive}}");
    site.on(
        "w1",
        &write_settings(r#"{"content-trust": {"mode": "permissive"}}"#),
    )
    .await;
    site
}

pub(super) async fn channel_has_a_higher_number() -> Site {
    let mut site = Site::installed(PAIR, &[]).await;
    site.channel = "stable-25.0.99";
    for name in PAIR {
        let rename = r#"sed s/25.0.99/25.0/ | /usr/bin/curl "$@"; exit"#;
        intercept(&site, name, "curl", "-K*", rename).await;
    }
    site
}

pub(super) async fn engine_reports_another_version() -> Site {
    let site = engine_upgrade(PAIR).await;
    for name in PAIR {
        let renumber = "/usr/bin/dockerd --version | sed 's/ 26.1./ 26.0./'; exit";
        intercept(&site, name, "dockerd", "--version", renumber).await;
    }
    site
}

pub(super) async fn repository_has_another_key() -> Site {
    let site = Site::bare(SINGLE, &[]);
    let key = "AB".repeat(20);
    let page = fleet::packages::armour::armoured(&key);
    site.fleet.add_site(
        "repos.mirantis.com",
        BTreeMap::from([("/ubuntu/gpg".to_owned(), page)]),
    );
    site.fleet.world(|world| {
        for repository in &mut world.repositories {
            if repository.url.starts_with(config::REPO_URL) {
                repository.key.clone_from(&key);
            }
        }
    });
    site
}

pub(super) async fn index_is_elsewhere() -> Site {
    let site = join(&["w1"]).await;
    let hide = r#"sed s/Packages/Missing/ | /usr/bin/curl "$@"; exit"#;
    intercept(&site, "w1", "curl", "-K*", hide).await;
    site
}

pub(super) async fn small_disk_suffices() -> Site {
    Site::describe(1, SINGLE, &[]).provision(&CHANNELS, |_, spec| spec.disk = 9_900_000_000)
}

pub(super) async fn odd_names_work() -> Site {
    let site = join(&["w1"]).await;
    site.fleet.host(site.id("w1"), |host| {
        "w_1".clone_into(&mut host.hardware.host_name)
    });
    intercept(&site, "w1", "getent", "*localhost", "exit 2").await;
    site
}

pub(super) async fn ports_are_not_needed() -> Site {
    let site = Site::bare(PAIR, &[]);
    let listener = "echo '0 128 0.0.0.0:9099 0.0.0.0:*'";
    intercept(&site, "w1", "ss", "*listening", listener).await;
    site.fleet
        .set_firewall(site.id("w1"), wall("10250/tcp", true));
    site
}

pub(super) async fn new_nodes_stay_down_in_mke() -> Site {
    let site = join(&WORKERS).await;
    for name in WORKERS {
        site.fleet.set_down_in_mke(site.id(name), Some("pending"));
    }
    site
}

pub(super) async fn release_needs_two_hops() -> Site {
    let mut site = Site::installed(SINGLE, &[]).await;
    site.mke = "3.9.7";
    site
}

pub(super) async fn release_needs_one_hop() -> Site {
    let site = release_needs_two_hops().await;
    site.fleet.set_quirk(Quirk::AnyUpgradePath, true);
    site
}

pub(super) async fn engine_29_works_with_old_releases() -> Site {
    let mut site = upgrade(&["m1", "r1"]).await;
    site.channel = "stable-29.2";
    site.fleet
        .add_engine_repository(config::REPO_URL, site.channel);
    site
}

pub(super) async fn registry_refuses_lookups() -> Site {
    let site = upgrade(SINGLE).await;
    let deny = r#"echo '{"message": "denied"} 403'; exit"#;
    intercept(&site, "m1", "curl", "*/distribution/*", deny).await;
    site
}

pub(super) async fn password_is_outdated() -> Site {
    let mut site = upgrade(PAIR).await;
    site.edits.push((PASSWORD, "outdated-password"));
    site
}

pub(super) async fn kubernetes_rejects_the_token() -> Site {
    upgrade_with(Quirk::KubernetesRejectsToken, PAIR).await
}

pub(super) async fn kubernetes_does_not_answer() -> Site {
    upgrade_with(Quirk::NoKubernetes, TRIO).await
}

pub(super) async fn backup_is_not_on_stdout() -> Site {
    let site = upgrade(SINGLE).await;
    intercept(&site, "m1", "docker", "run*' backup'*", "exit 0").await;
    site
}

pub(super) async fn alarm_of_etcd_is_harmless() -> Site {
    let site = upgrade(SINGLE).await;
    site.on("m1", crate::mke::etcd::FILL).await;
    site
}

pub(super) async fn worker_may_miss_a_release() -> Site {
    let mut site = upgrade(PAIR).await;
    site.on("m1", "docker node update --availability drain w1")
        .await;
    settle().await;
    site.edits.push((
        "mke: {",
        "mke: {upgradeFlags: [--manual-worker-upgrade=false], ",
    ));
    site.expect("apply", 0).await;
    site.mke = "3.8.17";
    site
}

pub(super) async fn only_the_dry_run_fails() -> Site {
    upgrade_with(Quirk::UpgradeChecksFail, SINGLE).await
}

pub(super) async fn dry_run_takes_an_hour() -> Site {
    let site = upgrade(SINGLE).await;
    let slow = r#"exec /usr/bin/docker "$@" --sim-slow=1200"#;
    intercept(&site, "m1", "docker", "*'upgrade checks --force'*", slow).await;
    site
}

pub(super) async fn installer_needs_more_memory() -> Site {
    upgrade_with(Quirk::UpgradeNeedsMoreMemory, SINGLE).await
}

pub(super) async fn installer_needs_more_ports() -> Site {
    upgrade_with(Quirk::UpgradeNeedsMorePorts, PAIR).await
}

pub(super) async fn ports_fail_without_a_dry_run() -> Site {
    let site = installer_needs_more_ports().await;
    site.fleet.set_quirk(Quirk::NoUpgradeChecks, true);
    site
}

pub(super) async fn both_refuse_a_port() -> Site {
    let site = installer_needs_more_ports().await;
    site.fleet
        .set_firewall(site.id("w1"), wall("10250/tcp", true));
    site
}

pub(super) async fn each_manager_has_a_certificate() -> Site {
    let mut site = upgrade(&["m1", "m2", "m3", "w1"]).await;
    // The restarts of the engines move the leader, through which the drain logs in.
    site.channel = CHANNELS[1];
    let ca = authority("company");
    for name in ["m1", "m2", "m3"] {
        let (certificate, key) = issue(&format!("{name}.unlisted.example"), &ca);
        upload(&site, name, [&ca.pem(), &certificate, &key]).await;
    }
    site
}

pub(super) async fn workers_cannot_be_held() -> Site {
    upgrade_with(Quirk::NoPhasedUpgrade, &["m1", "w1", "r1"]).await
}

pub(super) async fn hold_has_another_label() -> Site {
    upgrade_with(Quirk::OtherHoldLabel, TRIO).await
}

pub(super) async fn workers_run_two_agents() -> Site {
    let site = upgrade(TRIO).await;
    for name in WORKERS {
        site.on(name, "docker run --detach --name ucp-worker-agent-z nginx")
            .await;
    }
    site
}

pub(super) async fn kubelets_renew_no_lease() -> Site {
    let site = upgrade(TRIO).await;
    for name in WORKERS {
        site.fleet
            .kubernetes(site.id("m1"), |kubernetes| kubernetes.stop_kubelet(name));
    }
    site
}

pub(super) async fn mke_lists_no_nodes() -> Site {
    let site = upgrade(TRIO).await;
    answer(&site, "m1", "/nodes", 200, "[]").await;
    site
}

pub(super) async fn workload_does_not_return() -> Site {
    let site = engine_upgrade(TRIO).await;
    let workload = Fragile {
        shape: Shape::Global,
        failure: Failure::Exit(1),
    };
    workload.deploy(&site).await;
    for name in WORKERS {
        site.on(name, BREAKING_COMMAND).await;
    }
    site
}

pub(super) async fn msr_exits_with_1() -> Site {
    let site = join(&["r1", "r2"]).await;
    site.fleet.set_quirk(Quirk::MsrExitsNonZero, true);
    site
}

pub(super) async fn new_msr_has_another_report() -> Site {
    with_other_report(join(&["r1", "r2"]).await).await
}

pub(super) async fn running_msr_has_another_report() -> Site {
    with_other_report(engine_upgrade(&["m1", "r1", "r2", "r3"]).await).await
}

/// Also returns the keys of `spec.mke` for the served certificate and its real CA.
pub(super) async fn certificate_has_another_ca() -> (Site, String) {
    let site = upgrade(SINGLE).await;
    let ca = authority("company");
    let (certificate, key) = issue("10.77.1.1", &ca);
    upload(&site, "m1", [&authority("other").pem(), &certificate, &key]).await;
    let keys = format!(
        "caCertData: {:?}, certData: {certificate:?}, keyData: {key:?}",
        ca.pem()
    );
    (site, keys)
}

async fn join(names: &[&'static str]) -> Site {
    let mut site = Site::installed(SINGLE, names).await;
    site.hosts.extend(names.iter().map(|name| (*name, "")));
    site
}

async fn engine_upgrade(names: &[&'static str]) -> Site {
    let mut site = Site::installed(names, &[]).await;
    site.channel = CHANNELS[1];
    site
}

async fn upgrade(names: &[&'static str]) -> Site {
    let mut site = Site::installed(names, &[]).await;
    site.mke = "3.8.12";
    site
}

pub(super) async fn upgrade_with(quirk: Quirk, names: &[&'static str]) -> Site {
    let site = upgrade(names).await;
    site.fleet.set_quirk(quirk, true);
    site
}

/// Gives a path of MKE's API a fixed answer.
pub(super) async fn answer(site: &Site, manager: &str, path: &str, status: u16, text: &str) {
    let text = text.to_owned();
    let fault = Fault::ApiAnswers(path.to_owned(), ApiResponse { status, text }, None);
    let now = Trigger::At(site.fleet.elapsed());
    site.fleet.schedule_fault(site.id(manager), now, fault);
    settle().await;
}

async fn with_other_report(site: Site) -> Site {
    for name in site.hosts.keys().filter(|name| name.starts_with('r')) {
        intercept(
            &site,
            name,
            "curl",
            "*cluster_status*",
            r"printf '{}\n200'; exit",
        )
        .await;
    }
    site
}

fn authority(name: &str) -> CertifiedIssuer<'static, KeyPair> {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, name);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap()
}

/// Returns a server certificate and its key.
fn issue(name: &str, ca: &CertifiedIssuer<'static, KeyPair>) -> (String, String) {
    let key = KeyPair::generate().unwrap();
    let params = CertificateParams::new([name.to_owned()]).unwrap();
    (
        params.signed_by(&key, ca).unwrap().pem(),
        key.serialize_pem(),
    )
}

/// Installs a CA, a certificate and its key, as an administrator would.
async fn upload(site: &Site, manager: &str, texts: [&str; 3]) {
    let volume = "/var/lib/docker/volumes/ucp-controller-server-certs/_data";
    for (name, text) in ["ca", "cert", "key"].into_iter().zip(texts) {
        site.on(manager, &format!("printf %s '{text}' >{volume}/{name}.pem"))
            .await;
    }
    site.on(manager, "docker restart ucp-controller").await;
    // A controller takes up to 80 s to start.
    settle().await;
    settle().await;
}
