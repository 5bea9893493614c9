//! Tests behaviour that follows from the vendor's documentation of MKE and MSR.

use crate::msr::lifecycle::authority;
use crate::site::{Site, assert_has, settle};
use crate::*;

#[tokio::test(start_paused = true)]
async fn adding_replicas_without_shared_storage_warns() {
    const WARNING: &str = "on its own disk";
    let mut site = Site::installed(&["m1", "r1"], &["r2", "r3"]).await;
    assert!(!site.expect("plan", 0).await.stderr.contains(WARNING));
    site.hosts.extend([("r2", ""), ("r3", "")]);

    assert_has(&site.expect("plan", 3).await.stderr, WARNING);

    let nfs = "2.9.27, installFlags: ['--nfs-storage-url=nfs://10.77.1.9/msr']";
    site.edits.push(("2.9.27", nfs));
    assert!(!site.expect("plan", 3).await.stderr.contains(WARNING));
}

#[tokio::test(start_paused = true)]
async fn replacing_a_forgotten_replica_keeps_its_images() {
    let mut site = Site::installed(&["m1", "r1", "r2", "r3"], &[]).await;
    site.on("r3", "docker volume ls -q | grep ^dtr-registry- >/images")
        .await;
    site.fleet.power_off(site.id("r3"));
    settle().await;
    site.hosts.remove("r3");
    site.expect("apply", 0).await;
    site.fleet.power_on(site.id("r3")).await;
    settle().await;
    site.hosts.insert("r3", "");

    let ran = site.expect("apply", 0).await;

    assert_has(&ran.stderr, "which MSR no longer knows");
    site.on("r3", "docker volume inspect $(cat /images)").await;
}

#[tokio::test(start_paused = true)]
async fn msr_2_10_comes_from_the_vendors_registry() {
    let mut site = Site::installed(&["m1", "r1", "r2", "r3", "r4"], &[]).await;
    site.fleet.add_registry("registry.mirantis.com");
    site.fleet.keep_command_lines();
    // The lost replica is removed first, with the installer of 2.9.
    site.fleet.power_off(site.id("r3"));
    settle().await;
    site.hosts.remove("r3");
    site.msr = "2.10.0, imageRepo: docker.io/mirantis";
    // These credentials are for Docker Hub.
    let credentials = [("REGISTRY_USERNAME", "me"), ("REGISTRY_PASSWORD", "pw-1")];
    let given = Given {
        environment: credentials.map(|(a, b)| (a.into(), b.into())).into(),
        ..Given::default()
    };

    site.expect_with(given, "apply", 0).await;

    let lines = site.fleet.command_lines();
    let was_run = |parts: [&str; 2]| {
        let mut lines = lines.iter();
        lines.any(|words| parts.iter().all(|part| words.iter().any(|one| one == part)))
    };
    assert!(was_run(["docker.io/mirantis/dtr:2.9.27", "remove"]));
    assert!(was_run(["registry.mirantis.com/msr/dtr:2.10.0", "upgrade"]));
    assert!(!was_run(["login", "registry.mirantis.com"]));
}

#[tokio::test(start_paused = true)]
async fn releases_past_their_end_of_life_warn() {
    let hosts = bare();
    let plan = async |version| run(&hosts, &CONFIG.replace("3.8.8", version), "plan").await;

    let old = plan("3.7.25").await.stderr;
    assert_has(&old, "MKE 3.7 reached its end of life on 2025-08-29");
    assert_has(
        &plan("3.6.11").await.stderr,
        "MKE 3.6 reached its end of life on 2024-10-13",
    );
    assert!(!plan("3.8.8").await.stderr.contains("end of life"));
}

#[tokio::test(start_paused = true)]
async fn cloud_providers_are_compared_with_the_release() {
    let hosts = bare();
    for (version, setting, status, expected) in [
        ("3.7.10", "cloud: {provider: aws}", 2, "LP-C0098"),
        ("3.7.12", "cloud: {provider: aws}", 0, ""),
        ("3.9.7", "cloud: {provider: openstack}", 0, "LP-C0099"),
    ] {
        let config = format!("{}    {setting}\n", CONFIG.replace("3.8.8", version));

        let ran = run(&hosts, &config, "validate").await;

        let output = ran.stdout + &ran.stderr;
        assert_eq!(ran.status, status, "{output}");
        assert_eq!(output.contains("LP-C009"), !expected.is_empty(), "{output}");
        assert_has(&output, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn uninstaller_can_write_to_the_log_directory() {
    let site = Site::installed(&["m1"], &[]).await;
    site.fleet.keep_command_lines();

    site.expect("reset --force", 0).await;

    let lines = site.fleet.command_lines();
    let mut lines = lines.iter().map(|words| words.join(" "));
    assert!(lines.any(|line| line.contains("/var/log:/var/log") && line.contains("uninstall-ucp")));
}

#[tokio::test(start_paused = true)]
async fn flags_that_the_installer_does_not_list_warn() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.mke = "3.8.12, upgradeFlags: [--force-minimums, --force-everything=s3cr3t]";

    let ran = site.expect("apply", 1).await;

    let warning = "the help of the MKE installer does not list `--force-everything` for `upgrade`";
    assert_has(&ran.stderr, warning);
    assert_eq!(ran.stderr.matches("does not list").count(), 1);
}

#[tokio::test(start_paused = true)]
async fn the_help_of_an_installer_is_read_without_the_socket() {
    let site = Site::bare(&["m1"], &[]);
    site.fleet.keep_command_lines();

    site.expect("apply", 0).await;

    let lines = site.fleet.command_lines();
    let lines = lines.iter().map(|words| words.join(" "));
    let probes = Vec::from_iter(lines.filter(|line| line.ends_with("install --help")));
    assert!(!probes.is_empty());
    assert!(!probes.concat().contains("docker.sock"), "{probes:?}");
}

#[tokio::test(start_paused = true)]
async fn unusable_mke_certificates_reach_no_manager() {
    let (ca, other) = (authority("Lab CA"), authority("Other CA"));
    let site = Site::installed(&["m1"], &[]).await;
    let with = |keys: String| {
        let keys = keys.trim().replace("\n    ", ", ");
        site.config().replace("mke: {", &format!("mke: {{{keys}, "))
    };
    let valid = [2020, 2090];
    for (server, expected) in [
        (ca.issue("mke.lab", [2020, 2021]), "has expired"),
        (
            ca.issue("mke.lab", [2080, 2090]),
            "not valid before 2080-01-01",
        ),
        (other.issue("mke.lab", valid), "is not signed by the CA"),
        (ca.issue_for(&["other.lab"], valid), "none of the names"),
    ] {
        site.fleet.forget_counts();

        let ran = run(&site.fleet, &with(ca.keys(&server)), "apply").await;

        assert_eq!((ran.status, sent(&site.fleet).1), (1, 0), "{}", ran.stderr);
        assert_has(&ran.stderr, expected);
    }

    let config = with(ca.keys(&ca.issue("mke.lab", valid)));
    let config = config.replace("--san=", "--san=mke.lab, --san=ui.lab, --san=");
    let ran = run(&site.fleet, &config, "apply").await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_has(&ran.stderr, "is not valid for `ui.lab`");
}

#[tokio::test(start_paused = true)]
async fn workloads_of_the_user_are_protected_despite_a_prefix_of_the_vendor() {
    const FRAGILE: &str = "--mount type=bind,src=/etc,dst=/host,readonly busybox sh -c 'test ! -e /host/patched && sleep 1000000'";
    const SERVICE: &str = "service create --quiet --mode global --constraint node.role==worker";
    const CONTAINER: &str = "run --detach --restart always";
    for (host, create, name) in [
        ("m1", SERVICE, "ucp-exporter"),
        ("w1", CONTAINER, "ucp-logs"),
        ("w1", CONTAINER, "dtr-cache"),
    ] {
        let site = Site::installed(&["m1", "w1", "w2"], &[]).await;
        site.on(host, &format!("docker {create} --name {name} {FRAGILE}"))
            .await;
        settle().await;

        let roll =
            "roll --yes --reboot --only worker --drain-timeout 30s --sudo -- touch /etc/patched";
        let ran = site.expect(roll, 1).await;

        assert_has(&ran.stderr, &format!("`{name}`"));
        site.on("w2", "test ! -e /etc/patched").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_host_inside_the_existing_bridge_of_mke_warns() {
    let mut site = Site::installed(&["m1"], &["w1"]).await;
    // The fake MKE does not create this network.
    site.on(
        "m1",
        "docker network create --subnet 172.19.0.0/16 ucp-bridge",
    )
    .await;
    site.on("m1", "docker run --detach --network ucp-bridge nginx")
        .await;
    site.fleet.host(site.id("w1"), |host| {
        let eth0 = host.interfaces.iter_mut().find(|one| one.name == "eth0");
        eth0.unwrap()
            .addresses
            .insert(0, ([172, 19, 5, 11].into(), 24));
    });
    site.hosts.insert("w1", "");

    let plan = site.expect("plan", 3).await;
    let without = site.expect("plan --only m1", 0).await;

    assert_has(&plan.stderr, "172.19.0.0/16 would cover 172.19.5.11");
    assert!(!without.stderr.contains("[engine-network]"));
}

#[tokio::test(start_paused = true)]
async fn address_pools_need_a_subnet_for_each_of_the_three_bridges() {
    let mut site = Site::bare(&["m1"], &[]);
    for (bip, size, warns) in [
        ("", 17, true),
        ("", 18, false),
        ("bip: 10.9.0.1/24, ", 17, false),
        ("bip: 10.9.0.1/24, ", 16, true),
    ] {
        let pools = format!("default-address-pools: [{{base: 10.8.0.0/16, size: {size}}}]");
        site.hosts
            .insert("m1", format!("mcrConfig: {{{bip}{pools}}}").leak());

        let plan = site.expect("plan", 3).await.stderr;

        assert_eq!(
            plan.contains("too few subnets"),
            warns,
            "{bip}{size}: {plan}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn msr_is_installed_on_the_host_that_ucp_node_names() {
    let mut site = Site::installed(&["m1"], &["r1", "r2"]).await;
    site.hosts.extend([("r1", ""), ("r2", "")]);
    let mut wrong = site.clone();
    site.edits
        .push(("msr: {", "msr: {installFlags: [--ucp-node=r2], "));
    wrong
        .edits
        .push(("msr: {", "msr: {installFlags: [--ucp-node=r9], "));

    wrong
        .expect_refusal("apply", "`--ucp-node=r9` names no host")
        .await;
    wrong.expect("plan --skip-check msr-node", 3).await;
    site.expect("apply", 0).await;

    assert_has(&site.expect("status", 0).await.stdout, "2 of 2 healthy");
    // The flag may outlive its host, because only an install reads it.
    wrong.expect("plan", 0).await;
}

#[tokio::test(start_paused = true)]
async fn warnings_about_an_install_do_not_fail_the_drift_check() {
    const STRICT: &str = "plan --fail-on-warning --skip-check LP-C0084";
    let settings = r#"mke: {configData: "scheduling_configuration.enable_admin_ucp_scheduling = false\ncluster_config.pod_cidr = '10.32.0.0/16'", "#;
    let mut site = Site::bare(&["m1", "r1"], &[]);
    site.edits = vec![("mke: {", settings), ("kind: mke", "kind: mke+msr")];
    crate::images::bundle::install_engine(&site.fleet, site.id("m1"), site.channel).await;
    site.on("m1", "docker swarm init --advertise-addr 10.77.1.1")
        .await;

    let install = site.expect("apply", 0).await.stderr;

    assert_has(&install, "[msr-settings]");
    assert_has(&install, "[pod-network]");
    site.expect(STRICT, 0).await;
    site.hosts.insert("r1", "labels: {rack: r7}");
    site.expect(STRICT, 3).await;
    site.msr = "2.9.28";
    site.expect_refusal(STRICT, "[msr-settings]").await;
}
