//! Tests `init --from-cluster`: the file that it writes, and the plan with that file.

use fleet::selinux::SeLinux;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::Value;

use crate::site::{Site, assert_has, settle};
use crate::*;

const INIT: &str = "init --from-cluster lab@10.77.1.1";

/// The secrets that tests put on hosts, each with the variable that must replace it.
const SECRETS: [(&str, &str); 6] = [
    ("HOST_HTTPS_PROXY_PASSWORD", "pr%40xy-$one"),
    ("HOST_DB_TOKEN", "t0ken-two"),
    ("MCR_LOG_OPTS_SPLUNK_TOKEN", "t0ken-three"),
    ("MCR_LABELS_API_KEY", "k3y-four"),
    ("NODE_JOIN_TOKEN", "t0ken-five"),
    ("MCR_REPO_PASSWORD", "rep0-six"),
];

/// Values of `mcrConfig`, `environment` and `labels` for clusters that launchpad installs.
const CONFIGURED: [&[&str]; 3] = [
    &[
        "mcrConfig: {debug: true, log-opts: {max-size: 10m, max-file: 3}}",
        "mcrConfig: {log-opts: {max-size: 50m}, registry-mirrors: ['https://mirror.lab']}",
        "mcrConfig: {log-driver: splunk, log-opts: {splunk-token: t0ken-three, tag: '$$app-{{.ID}}'}}",
        "mcrConfig: {labels: [rack=7, api-key=k3y-four], mtu: 1400}",
    ],
    &[
        "environment: {HTTPS_PROXY: 'http://ann:pr%40xy-$$one@proxy.lab:3128', NO_PROXY: '10.77.0.0/16,.lab'}",
        "environment: {DB_TOKEN: t0ken-two, PRICE: '$$5 or $${six} $$$$', EMPTY: ''}",
        "environment: {http_proxy: 'http://proxy.lab:3128', RELEASE: '1.10'}",
    ],
    &[
        "labels: {zone: east}",
        "labels: {zone: west, ssd: 'true', rank: '010'}",
        "labels: {join-token: t0ken-five, note: 'a: b # $$c'}",
    ],
];

/// Contents of daemon.json that an administrator has written.
const DAEMON_JSONS: [&str; 7] = [
    r#"{"log-opts":{"max-size":"10m","max-file":"3"},"debug":false}"#,
    r#"{ "log-opts": {"max-size": "10m"}, "insecure-registries": [], "dns": ["10.77.0.2"] }"#,
    r#"{"log-driver":"splunk","log-opts":{"splunk-token":"t0ken-three","tag":"${HOME}"}}"#,
    r#"{"default-ulimits":{"nofile":{"Name":"nofile","Hard":64000,"Soft":64000}},"features":{}}"#,
    r#"{"log-opts":{"max-file":3},"registry-mirror":"https://mirror.lab","debug":true}"#,
    r#"{"debug": true,}"#,
    "",
];

/// Proxy drop-ins that an administrator has written, without their section header.
const DROP_INS: [&str; 4] = [
    "Environment=\"NO_PROXY=10.77.0.0/16,.lab\" \"HTTPS_PROXY=http://ann:pr%%40xy-$one@proxy.lab:3128\"",
    "# Ticket 17\nEnvironment=HTTP_PROXY=http://proxy.lab:3128\nLimitNOFILE=65536",
    "EnvironmentFile=-/etc/proxy",
    "Environment=HTTP_PROXY=http://proxy.lab:3128 NO_PROXY=a#b",
];

/// Runs `init`, and asserts that it succeeds, changes nothing and shows no secret.
async fn adopt(fleet: &Fleet, line: &str) -> Ran {
    fleet.forget_counts();
    let ran = run(fleet, "", line).await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_eq!(sent(fleet).1, 0, "{}", ran.stderr);
    let files = ran.files();
    for text in files.values().chain([&ran.stdout, &ran.stderr]) {
        for (_, secret) in SECRETS {
            let start = secret.split('$').next().unwrap();
            assert!(!text.contains(start), "`{secret}` is in:\n{text}");
        }
    }
    ran
}

/// Runs a command with an adopted file, and with the variables for its secrets.
async fn with_file(fleet: &Fleet, file: &str, line: &str) -> Ran {
    let given = Given {
        environment: SECRETS
            .map(|(name, value)| (name.into(), value.into()))
            .into(),
        ..Given::default()
    };
    run_words(fleet, file, &Vec::from_iter(line.split(' ')), given).await
}

async fn assert_empty_plan(fleet: &Fleet, file: &str) -> Ran {
    let plan = with_file(fleet, file, "plan").await;
    assert_eq!(plan.status, 0, "{file}{}{}", plan.stdout, plan.stderr);
    plan
}

/// Asserts that `apply` disrupts nothing, leaves the files of the engines alone, and converges.
async fn assert_harmless(site: &Site, file: &str) {
    let plan = with_file(&site.fleet, file, "plan --output json").await;
    assert!([0, 3].contains(&plan.status), "{file}{}", plan.stderr);
    let json: Value = serde_json::from_str(&plan.stdout).unwrap();
    let disruptions = values_of(&json, "disruption");
    assert_eq!(disruptions.is_empty(), plan.status == 0, "{json:#}");
    assert!(disruptions.iter().all(|it| *it == "live"), "{file}{json:#}");
    let state = "{ systemctl show docker -p ExecMainStartTimestampMonotonic; cat /etc/docker/daemon.json \
                 /etc/systemd/system/docker.service.d/http-proxy.conf; } 2>&1";
    for name in site.hosts.keys() {
        site.on(name, &format!("{state} >/tmp/before | cat")).await;
    }
    let applied = with_file(&site.fleet, file, "apply").await;
    assert_eq!(applied.status, 0, "{file}{}", applied.stderr);
    for name in site.hosts.keys() {
        let same =
            "grep -q Monotonic /tmp/after && test \"$(cat /tmp/before)\" = \"$(cat /tmp/after)\"";
        site.on(name, &format!("{state} >/tmp/after | cat; {same}"))
            .await;
    }
    assert_empty_plan(&site.fleet, file).await;
}

/// Returns all values with this key, at any depth.
fn values_of<'j>(json: &'j Value, key: &str) -> Vec<&'j Value> {
    let inner: Vec<&Value> = match json {
        Value::Array(items) => items.iter().collect(),
        Value::Object(entries) => entries.values().collect(),
        _ => Vec::new(),
    };
    let inner = inner.into_iter().flat_map(|value| values_of(value, key));
    json.get(key).into_iter().chain(inner).collect()
}

/// Removes what launchpad has recorded, as if the cluster had been installed by hand.
async fn forget_launchpad(site: &Site) {
    let keys = "$(docker node inspect --format '{{json .Spec.Labels}}' $node | grep -o 'com.mirantis[a-z.-]*')";
    for name in site.hosts.keys() {
        site.on(name, "rm -r /var/lib/launchpad").await;
        let script = format!(
            "node={name}; for key in {keys}; do docker node update --label-rm $key $node || exit; done"
        );
        site.on("m1", &script).await;
    }
}

async fn write(site: &Site, name: &str, path: &str, text: &str) {
    let (directory, _) = path.rsplit_once('/').unwrap();
    let script = format!("mkdir -p {directory}; cat >{path} <<'END'\n{text}\nEND\n");
    site.on(name, &script).await;
}

async fn write_drop_in(site: &Site, name: &str, lines: &str) {
    write(
        site,
        name,
        configurer::proxy::PATH,
        &format!("[Service]\n{lines}"),
    )
    .await;
}

/// Returns the keys of a host, for [`Site::hosts`].
fn keys(entries: &[&str]) -> &'static str {
    entries.join(", ").leak()
}

#[tokio::test(start_paused = true)]
async fn file_of_an_installed_cluster_gives_an_empty_plan() {
    let mut site = Site::bare(&["m1", "m2", "m3", "r1", "w1", "w2"], &[]);
    let repository = "https://eve:rep0-six@mirror.lab/mcr";
    site.fleet.add_engine_repository(repository, "stable-25.0");
    site.fleet.add_proxy("proxy.lab");
    let [settings, variables, labels] = CONFIGURED;
    for (name, own) in &mut site.hosts {
        *own = match *name {
            "w1" => keys(&[settings[2], variables[0], labels[0]]),
            "w2" => keys(&[settings[3], variables[0], labels[0]]),
            "r1" => keys(&[variables[1], labels[2]]),
            _ => settings[0],
        };
    }
    site.edits = vec![
        (
            "stable-25.0",
            "stable-25.0, repoURL: 'https://eve:rep0-six@mirror.lab/mcr'",
        ),
        ("--san=10.77.1.1", "--san=10.77.1.1, --san=mke.lab"),
        (
            "2.9.27",
            "2.9.27, replicaIDs: sequential, installFlags: [--replica-https-port=4443]",
        ),
    ];
    site.expect("apply", 0).await;
    settle().await;

    let ran = adopt(&site.fleet, INIT).await;

    assert_snapshot!(ran.transcript());
    // One command for each host, and two for the storage of the replica.
    assert_eq!(sent(&site.fleet), (8, 0));
    assert_empty_plan(&site.fleet, &ran.stdout).await;
    adopt(&site.fleet, &format!("{INIT} --trace --debug")).await;
}

#[tokio::test(start_paused = true)]
async fn secrets_inside_other_values_become_variables() {
    let site = Site::installed(&["m1"], &[]).await;
    let settings = serde_json::json!({
        "log-opts": {"splunk-token": "hidden-1", "tag": "x-hidden-1", "url": "https://a.lab/?token=hidden-2"},
        "proxies": {"http-proxy": "ann:hidden-3@p.lab:3128", "https-proxy": "http://bob:hidden-4@p.lab"},
        "registry-mirrors": ["https://hidden-5@a.lab", "https://Hidden6666666:x@b.lab", "https://c.lab"],
        "runtimes": {"own": {"path": "/bin/own", "runtimeArgs": ["--token", "hidden-7", "--fast"]}},
    });
    write(
        &site,
        "m1",
        "/etc/docker/daemon.json",
        &settings.to_string(),
    )
    .await;

    let ran = adopt(&site.fleet, INIT).await;

    let transcript = ran.transcript();
    assert!(
        !transcript.to_lowercase().contains("hidden"),
        "{transcript}"
    );
    assert_snapshot!(transcript);
}

#[tokio::test(start_paused = true)]
async fn settings_made_by_hand_are_adopted_without_a_restart() {
    let site = Site::installed(&["m1", "w1", "w2", "w3"], &[]).await;
    forget_launchpad(&site).await;
    for (name, index) in [("m1", 0), ("w1", 2), ("w2", 4), ("w3", 5)] {
        write(&site, name, "/etc/docker/daemon.json", DAEMON_JSONS[index]).await;
    }
    write_drop_in(&site, "w1", DROP_INS[0]).await;
    write_drop_in(&site, "w2", DROP_INS[2]).await;
    site.on(
        "w3",
        "echo http_proxy=http://proxy.lab:3128 >>/etc/environment",
    )
    .await;
    site.on(
        "m1",
        "docker node update --label-add zone=east --label-add 'my rack=7' w1",
    )
    .await;

    let ran = adopt(&site.fleet, INIT).await;

    assert_snapshot!(ran.transcript());
    assert_harmless(&site, &ran.stdout).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn random_clusters_are_adopted_without_a_restart() {
    for seed in 0..8 {
        let rng = &mut SmallRng::seed_from_u64(seed);
        let mut names = ["m1", "m2", "m3"][..*[1, 1, 3].choose(rng).unwrap()].to_vec();
        names.extend(&["w1", "w2", "w3"][..rng.random_range(0..=3)]);
        names.extend(rng.random_bool(0.2).then_some("r1"));
        let mut site = Site::bare(&names, &[]);
        site.fleet.add_proxy("proxy.lab");
        let is_by_hand = seed % 2 == 1;
        let pick = |rng: &mut SmallRng, of: &[&'static str]| {
            of.choose(rng).copied().filter(|_| rng.random_bool(0.7))
        };
        // Hosts mostly agree, so that the file gets defaults.
        let usual = CONFIGURED.map(|of| pick(rng, of));
        for own in site.hosts.values_mut().filter(|_| !is_by_hand) {
            let each = CONFIGURED.iter().zip(usual);
            let each = each.filter_map(|(of, usual)| {
                if rng.random_bool(0.3) {
                    pick(rng, of)
                } else {
                    usual
                }
            });
            *own = keys(&Vec::from_iter(each));
        }
        site.expect("apply", 0).await;
        settle().await;
        if is_by_hand {
            forget_launchpad(&site).await;
        }
        for name in names.iter().filter(|_| is_by_hand) {
            if let Some(text) = pick(rng, &DAEMON_JSONS) {
                write(&site, name, "/etc/docker/daemon.json", text).await;
            }
            if let Some(lines) = pick(rng, &DROP_INS) {
                write_drop_in(&site, name, lines).await;
            }
            if let Some(label) = pick(rng, &["zone=east", "ssd=", "_odd=1", "cost=$5"]) {
                site.on(
                    "m1",
                    &format!("docker node update --label-add '{label}' {name}"),
                )
                .await;
            }
        }
        let first = ["10.77.1.1", "m1"].choose(rng).unwrap();
        println!("seed {seed}");

        let ran = adopt(
            &site.fleet,
            &format!("init --user lab --from-cluster {first}"),
        )
        .await;

        assert_eq!(ran.stdout.matches("- role: ").count(), names.len());
        match is_by_hand {
            true => assert_harmless(&site, &ran.stdout).await,
            false => drop(assert_empty_plan(&site.fleet, &ran.stdout).await),
        }
    }
}

#[tokio::test(start_paused = true)]
async fn nodes_are_reached_through_a_manager_with_another_address() {
    let site = Site::installed(&["m1", "w1", "w2"], &[]).await;
    site.fleet.host(site.id("m1"), |host| {
        let mut interfaces = host.interfaces.iter_mut();
        let interface = interfaces.find(|one| one.name == "eth0").unwrap();
        interface
            .addresses
            .push(("2001:db8::1".parse().unwrap(), 64));
    });
    let line = "init --from-cluster lab@[2001:db8::1]:2222 --key ~/.ssh/prod";

    let ran = adopt(&site.fleet, line).await;
    site.fleet.host(site.id("m1"), |host| host.forwards = false);
    let refused = adopt(&site.fleet, line).await;
    let direct = adopt(&site.fleet, INIT).await;
    site.fleet.host(site.id("m1"), |host| host.forwards = true);

    assert_snapshot!(ran.transcript());
    assert_empty_plan(&site.fleet, &ran.stdout).await;
    assert_has(
        &refused.stderr,
        "w1 (10.77.1.11) is listed without its settings",
    );
    assert!(!direct.stdout.contains("bastion") && !direct.stderr.contains("warning"));
}

#[tokio::test(start_paused = true)]
async fn unreadable_hosts_are_listed_with_the_defaults() {
    let mut site = Site::bare(&["m1", "w1", "w2", "w3"], &[]);
    site.hosts
        .values_mut()
        .for_each(|own| *own = "mcrConfig: {debug: true}");
    site.hosts
        .insert("w2", "mcrConfig: {debug: true}, labels: {zone: west}");
    site.expect("apply", 0).await;
    site.fleet.power_off(site.id("w2"));
    site.on("w3", "mv /usr/bin/sudo /usr/bin/sudo.off").await;
    settle().await;

    let ran = adopt(&site.fleet, INIT).await;

    assert_snapshot!(ran.transcript());
    site.fleet.power_on(site.id("w2")).await;
    site.on("w3", "mv /usr/bin/sudo.off /usr/bin/sudo").await;
    settle().await;
    assert_empty_plan(&site.fleet, &ran.stdout).await;
}

#[tokio::test(start_paused = true)]
async fn unreadable_host_does_not_inherit_settings_made_by_hand() {
    let site = Site::installed(&["m1", "w1", "w2"], &[]).await;
    for name in ["m1", "w1"] {
        write(&site, name, "/etc/docker/daemon.json", DAEMON_JSONS[0]).await;
        write_drop_in(&site, name, DROP_INS[1]).await;
    }
    site.fleet
        .host(site.id("w2"), |host| host.sshd = Sshd::Rejects);

    let ran = adopt(&site.fleet, INIT).await;

    assert_has(&ran.stdout, "mcrConfig: null environment: null");
    site.fleet.host(site.id("w2"), |host| host.sshd = Sshd::Up);
    assert_harmless(&site, &ran.stdout).await;
}

#[tokio::test(start_paused = true)]
async fn nodes_without_a_host_are_not_listed() {
    let site = Site::installed(&["m1", "w1", "w2"], &[]).await;
    site.on("w1", "docker swarm leave").await;
    site.expect("apply", 0).await;
    site.wipe("w2").await;

    let ran = adopt(&site.fleet, INIT).await;

    assert_eq!(ran.stdout.matches("- role: ").count(), 2, "{}", ran.stdout);
    assert_has(
        &ran.stderr,
        "down) is not listed: the host at 10.77.1.12 is not this node",
    );
    assert_empty_plan(&site.fleet, &ran.stdout).await;
}

#[tokio::test(start_paused = true)]
async fn older_engines_are_not_upgraded() {
    let mut site = Site::installed(&["m1", "w1", "w2"], &[]).await;
    site.channel = "stable-26.1";
    site.hosts.extend([
        ("m1", "mcrupgradeskip: true"),
        ("w1", "mcrupgradeskip: true"),
    ]);
    site.expect("apply --force", 0).await;

    let ran = adopt(&site.fleet, INIT).await;
    site.on("w2", "rm /etc/apt/sources.list.d/mirantis.sources")
        .await;
    let derived = adopt(&site.fleet, INIT).await;

    assert_has(&ran.stderr, "m1, w1: MCR 25.0.");
    assert_has(&derived.stderr, "`stable-26.1` is derived from its version");
    for file in [&ran.stdout, &derived.stdout] {
        assert_has(file, "channel: stable-26.1");
        assert_empty_plan(&site.fleet, file).await;
    }
}

#[tokio::test(start_paused = true)]
async fn windows_worker_is_adopted_with_its_settings() {
    let fleet = host::windows::mixed("windows-2022");
    fleet.add_proxy("proxy.lab");
    let own = format!(
        "lab}}\n    {}\n    {}\n  mcr:",
        CONFIGURED[0][0], CONFIGURED[1][0]
    );
    let config = CONFIG
        .replace("lab}\n  mcr:", &own)
        .replace("20.10", "25.0");
    assert_eq!(run(&fleet, &config, "apply").await.status, 0);

    let ran = adopt(&fleet, INIT).await;

    assert_has(&ran.stdout, "ann:${HOST_HTTPS_PROXY_PASSWORD}@proxy.lab");
    assert_has(&ran.stdout, "max-size: 10m");
    assert_empty_plan(&fleet, &ran.stdout).await;
}

#[tokio::test(start_paused = true)]
async fn selinux_is_not_enabled_in_an_engine_that_runs_without_it() {
    let fleet = empty_fleet();
    let mut spec = HostSpec::new("m1", [10, 77, 1, 1].into());
    (spec.login, spec.profile) = ("lab".to_owned(), "rocky-9".to_owned());
    spec.selinux = Some(SeLinux::Enforcing);
    let id = fleet.add_host(&spec).unwrap();
    fleet.add_archive();
    fleet.add_engine_repository(config::REPO_URL, "stable-25.0");
    fleet.add_registry("docker.io");
    let config = Site::bare(&["m1"], &[]).config();
    assert_eq!(run(&fleet, &config, "apply").await.status, 0);
    assert_eq!(fleet.run_script(id, "rm /etc/docker/daemon.json").await, 0);

    let ran = adopt(&fleet, INIT).await;

    assert_has(&ran.stdout, "selinux-enabled: false");
    assert!(!ran.stderr.contains("warning"), "{}", ran.stderr);
    assert_empty_plan(&fleet, &ran.stdout).await;
}

#[tokio::test(start_paused = true)]
async fn port_of_the_controller_is_found() {
    let mut site = Site::bare(&["m1"], &[]);
    site.edits = vec![("--san=10.77.1.1", "--san=10.77.1.1, --controller-port=8443")];
    site.expect("apply", 0).await;

    let ran = adopt(&site.fleet, INIT).await;

    assert_has(&ran.stdout, "- --controller-port=8443");
    let plan = assert_empty_plan(&site.fleet, &ran.stdout).await;
    assert!(
        !plan.stderr.contains("during installation"),
        "{}",
        plan.stderr
    );
}

#[tokio::test(start_paused = true)]
async fn address_must_be_a_manager_of_a_cluster_with_mke() {
    let site = Site::installed(&["m1", "m2", "m3", "w1"], &["w2"]).await;
    let refusal = async |address: &str| {
        let line = format!("init --from-cluster lab@{address} --output new.yaml");
        let ran = site.refused(&line).await;
        assert!(!ran.home.path().join("work/new.yaml").exists());
        ran.transcript()
    };

    let mut text = refusal("10.77.1.11").await + &refusal("10.77.1.12").await;
    site.on("w1", "docker swarm leave").await;
    text += &refusal("10.77.1.11").await;
    site.on("w1", "docker swarm init").await;
    settle().await;
    text += &refusal("10.77.1.11").await;
    site.on("m2", "systemctl stop docker.socket docker").await;
    text += &refusal("10.77.1.2").await;
    site.fleet
        .host(site.id("m3"), |host| host.sshd = Sshd::Rejects);
    text += &refusal("10.77.1.3").await;
    site.fleet.power_off(site.id("m3"));
    settle().await;
    text += &refusal("10.77.1.1").await;

    assert_snapshot!(text);
}

#[tokio::test(start_paused = true)]
async fn name_flag_applies_only_to_a_cluster_without_a_name() {
    let site = Site::installed(&["m1"], &[]).await;
    let line = format!("{INIT} --name prod");

    let refused = site.expect(&line, 2).await;
    forget_launchpad(&site).await;
    let named = adopt(&site.fleet, &line).await;

    assert_has(&refused.stderr, "the cluster is named `toy`, not `prod`");
    assert_has(&named.stdout, "metadata: name: prod");
}

#[tokio::test(start_paused = true)]
async fn existing_file_is_replaced_only_with_force() {
    let site = Site::installed(&["m1"], &[]).await;
    let line = format!("{INIT} --output launchpad.yaml");
    let file = |ran: &Ran| std::fs::read_to_string(ran.home.path().join("work/launchpad.yaml"));

    let refused = site.expect(&line, 2).await;
    let commands = sent(&site.fleet);
    let forced = site.expect(&format!("{line} --force"), 0).await;

    assert_eq!((file(&refused).unwrap(), commands), (site.config(), (0, 0)));
    assert_has(&file(&forced).unwrap(), "from a running cluster");
    assert_has(&forced.stderr, "Wrote launchpad.yaml (1 host)");
}

#[tokio::test(start_paused = true)]
async fn invalid_arguments_are_rejected_before_connecting() {
    let site = Site::bare(&["m1"], &[]);
    for (arguments, message) in [
        ("10.77.1.1,10.77.1.2", "exactly one manager"),
        ("10.77.1.1:ssh", "the port is not a number"),
        ("lab:hunter2@10.77.1.1", "must not have a password"),
        ("10.77.1.1 --hosts 10.77.1.2", "cannot be used with"),
    ] {
        let ran = site
            .expect(&format!("init --from-cluster {arguments}"), 2)
            .await;

        assert_has(&ran.stderr, message);
        assert!(!ran.stderr.contains("hunter2"), "{}", ran.stderr);
        assert_eq!(sent(&site.fleet), (0, 0));
    }
}

#[tokio::test(start_paused = true)]
async fn plan_shows_what_a_drop_in_made_by_hand_loses() {
    let mut site = Site::installed(&["m1"], &[]).await;
    let lines = "Environment=\"HTTP_PROXY=http://bob:pa#b@proxy.lab\" DOCKER_TMPDIR=/var/tmp\nLimitNOFILE=9";
    write_drop_in(&site, "m1", lines).await;
    site.hosts
        .insert("m1", "environment: {NO_PROXY: localhost}");

    let plan = site.expect("plan", 3).await;

    for name in ["HTTP_PROXY", "DOCKER_TMPDIR", "LimitNOFILE"] {
        assert_has(&plan.stdout, &format!("- {name} in /etc/systemd"));
    }
    assert!(!plan.stdout.contains("pa#b"), "{}", plan.stdout);
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_the_file_omits_keeps_its_engine_compatible() {
    let mut site = Site::bare(&["m1", "r1"], &[]);
    site.mke = "3.8.12";
    site.expect("apply", 0).await;
    site.fleet
        .add_engine_repository(config::REPO_URL, "stable-29.2");
    site.channel = "stable-29.2";
    site.edits.extend([
        ("role: msr", "role: worker"),
        ("msr: {version: 2.9.27}", ""),
    ]);

    site.expect_refusal("plan", "does not run on MCR 29 [msr-compatibility]")
        .await;
}

#[tokio::test(start_paused = true)]
async fn names_survive_a_promotion_and_doubtful_settings_are_marked() {
    let site = Site::installed(&["m1", "w1"], &[]).await;
    site.on("m1", "docker node promote w1").await;
    let settings = r#"{"registry-mirrors":["https://bob:t0ken-two x@mirror.lab"]}"#;
    write(&site, "m1", "/etc/docker/daemon.json", settings).await;
    settle().await;

    let ran = adopt(&site.fleet, "init --from-cluster ssh://lab@10.77.1.1").await;

    assert_has(&ran.stdout, "--san=10.77.1.1");
    assert_has(
        &ran.stderr,
        "daemon.json was edited after the engine started",
    );
}

#[tokio::test(start_paused = true)]
async fn interrupt_writes_no_file() {
    let site = Site::installed(&["m1", "w1"], &[]).await;
    site.fleet
        .host(site.id("w1"), |host| host.sshd = Sshd::Silent);
    let (send, signals) = tokio::sync::mpsc::unbounded_channel();
    tokio::spawn(async move {
        tokio::time::sleep(Duration::from_secs(10)).await;
        send.send(2).unwrap();
    });
    let given = Given {
        signals: Some(signals),
        ..Given::default()
    };

    let ran = site
        .expect_with(given, &format!("{INIT} --output new.yaml"), 130)
        .await;

    assert!(!ran.home.path().join("work/new.yaml").exists());
}

#[tokio::test(start_paused = true)]
async fn the_suggested_plan_keeps_the_flags_that_reach_the_hosts() {
    let site = Site::installed(&["m1"], &[]).await;

    let ran = adopt(&site.fleet, &format!("{INIT} --allow-match-exec")).await;

    assert_has(&ran.stderr, "`launchpad plan --allow-match-exec=true`");
}

#[tokio::test(start_paused = true)]
async fn bastion_is_announced_and_survives_a_promotion() {
    let site = Site::installed(&["m1", "w1", "w2"], &[]).await;
    site.fleet.host(site.id("m1"), |host| {
        let mut interfaces = host.interfaces.iter_mut();
        let interface = interfaces.find(|one| one.name == "eth0").unwrap();
        interface
            .addresses
            .push(("2001:db8::1".parse().unwrap(), 64));
    });

    let ran = adopt(&site.fleet, "init --from-cluster lab@[2001:db8::1]").await;

    assert_has(
        &ran.stderr,
        "the manager m1 is the `bastion` of other hosts",
    );
    let promoted = ran.stdout.replace("role: worker", "role: manager");
    let shown = with_file(&site.fleet, &promoted, "describe config --json").await;
    let json: Value = serde_json::from_str(&shown.stdout).unwrap();
    assert_eq!(values_of(&json, "bastion").len(), 2, "{json:#}");
}

#[tokio::test(start_paused = true)]
async fn label_that_looks_like_a_template_is_left_unchanged() {
    let site = Site::installed(&["m1", "w1"], &[]).await;
    site.on(
        "m1",
        "docker node update --label-add 'rack={{ rack_id }}' w1",
    )
    .await;

    let ran = adopt(&site.fleet, INIT).await;

    assert_has(&ran.stderr, "cannot represent the label `rack`");
    assert_empty_plan(&site.fleet, &ran.stdout).await;
}

#[tokio::test(start_paused = true)]
async fn managed_files_stay_as_they_are() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.hosts
        .insert("m1", "files: [{dst: /etc/site/token, data: hunter22}]");
    site.expect("apply", 0).await;

    let file = adopt(&site.fleet, "init --from-cluster lab@10.77.1.1")
        .await
        .stdout;
    let applied = with_file(&site.fleet, &file, "apply").await;

    assert_eq!(applied.status, 0, "{}", applied.stderr);
    site.on("m1", "grep hunter22 /etc/site/token && rm /etc/site/token")
        .await;
    let missing = with_file(&site.fleet, &file, "apply").await;
    assert!(missing.stderr.contains("[host-file]"), "{}", missing.stderr);
}
