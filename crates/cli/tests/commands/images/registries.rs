//! Tests private registries: certificates, credentials, rate limits and the timing of pulls.

use fleet::fault::Fault;

use crate::*;

const REGISTRY: &str = "registry.lab:5000";

/// Returns a configuration whose `imageRepo` has a port and a nested path.
fn config() -> String {
    let repository = format!("version: 3.8.8\n    imageRepo: {REGISTRY}/team-a/mirror/mke");
    CONFIG.replace("version: 3.8.8", &repository)
}

/// Runs a command with extra environment variables.
pub(crate) async fn run_with(
    hosts: &Fleet,
    config: &str,
    line: &str,
    variables: &[(&str, &str)],
) -> Ran {
    let variables = variables.iter();
    let given = Given {
        environment: variables
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect(),
        ..Given::default()
    };
    let words: Vec<&str> = line.split(' ').collect();
    run_words(hosts, config, &words, given).await
}

#[tokio::test(start_paused = true)]
async fn untrusted_registry_works_after_its_ca_is_uploaded() {
    let hosts = bare();
    hosts.add_registry(REGISTRY);
    let authority = Fault::SiteOwnAuthority("registry.lab".to_owned());
    hosts.inject(HostId(0), authority).await;

    let refused = run(&hosts, &config(), "apply").await;

    let path = format!("/etc/docker/certs.d/{REGISTRY}/ca.crt");
    assert_eq!(refused.status, 1, "{}", refused.stderr);
    assert!(refused.stderr.contains(&path), "{}", refused.stderr);
    assert_eq!(sent(&hosts).1, 0, "{}", refused.stderr);

    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("ca.crt").display().to_string();
    std::fs::write(&file, hosts.registry_authority().unwrap()).unwrap();
    on_all(&hosts, &format!("mkdir -p /etc/docker/certs.d/{REGISTRY}")).await;
    let words = ["upload", "--all", "--parallel", "--sudo", &file, &path];
    let uploaded = run_words(&hosts, CONFIG, &words, Given::default()).await;
    assert_eq!(uploaded.status, 0, "{}", uploaded.stderr);
    let ran = run(&hosts, &config(), "apply").await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn credentials_may_contain_special_characters() {
    let (user, password) = ("robot$ci+pull", "a'b\"c $HOME `id` \\ #%é;&|");
    let hosts = bare();
    hosts.add_private_registry(REGISTRY, user, password);
    let login = [
        ("REGISTRY_USERNAME", "somebody"),
        ("REGISTRY_PASSWORD", "else"),
        ("MKE_REGISTRY_USERNAME", user),
        ("MKE_REGISTRY_PASSWORD", password),
    ];

    let refused = run_with(&hosts, &config(), "apply", &login[..2]).await;
    let ran = run_with(&hosts, &config(), "apply", &login).await;

    assert_eq!(refused.status, 1, "{}", refused.stderr);
    let told = format!("cannot log in to the registry `{REGISTRY}`");
    assert!(refused.stderr.contains(&told), "{}", refused.stderr);
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let is_forgotten = "[ ! -e /root/.docker ] && [ -z \"$(ls /run/launchpad | grep docker)\" ]";
    assert_eq!(hosts.run_script(HostId(1), is_forgotten).await, 0);
}

#[tokio::test(start_paused = true)]
async fn rate_limited_pulls_are_retried_for_a_limited_time() {
    let store = "user: lab}\n    mcrConfig: {features: {containerd-snapshotter: true}}\n";
    let store = config().replace("user: lab}\n", store);
    for (config, error, minutes, status) in [
        (config(), "toomanyrequests", 4, 0),
        (config(), "toomanyrequests", 60, 1),
        (store, "429 Too Many Requests", 60, 1),
    ] {
        let hosts = bare();
        hosts.add_registry(REGISTRY);
        let time = Duration::from_secs(minutes * 60);
        let limit = Fault::SiteLimits("registry.lab".to_owned(), 3, Some(time));
        let limits = hosts.clone();
        let limited = tokio::spawn(async move { limits.inject(HostId(0), limit).await });

        let ran = run(&hosts, &config, "apply").await;

        limited.abort();
        assert_eq!(ran.status, status, "{}", ran.stderr);
        let is_told = ran.stderr.contains(error) && ran.stderr.contains("run again later");
        assert_eq!(is_told, status == 1, "{}", ran.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn workers_pull_new_images_before_their_upgrade() {
    let hosts = bare();
    hosts.add_engine_repository("https://repos.mirantis.com", "stable-25.0");
    let config = CONFIG.replace("stable-20.10", "stable-25.0");
    let ran = run(&hosts, &config, "apply").await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    // Wait for the MKE agent to start on the worker.
    tokio::time::sleep(Duration::from_secs(300)).await;
    // With this flag, workers are not upgraded until the user releases them.
    let newer = "version: 3.8.12\n    upgradeFlags: [--manual-worker-upgrade]";

    let ran = run(
        &hosts,
        &config.replace("version: 3.8.8", newer),
        "apply --yes",
    )
    .await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let is_held = "[ \"$(docker ps -q -f name=ucp-proxy -f ancestor=mirantis/ucp-proxy:3.8.8)\" ]";
    assert_eq!(hosts.run_script(HostId(1), is_held).await, 0);
    for (image, status) in [("ucp-proxy", 0), ("ucp-controller", 1)] {
        let has_image = format!("docker image inspect mirantis/{image}:3.8.12");
        assert_eq!(
            hosts.run_script(HostId(1), &has_image).await,
            status,
            "{image}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn missing_image_is_reported_and_not_retried() {
    let hosts = bare();
    hosts.add_registry(REGISTRY);
    let images = ["ucp", "ucp-agent", "ucp-controller", "ucp-proxy"];
    hosts.world(|world| {
        let registries = &mut world.engines.registries;
        registries.registry(REGISTRY).has_all_of_mke = false;
        for name in images {
            let version = if name == "ucp-agent" {
                "3.8.7"
            } else {
                "3.8.8"
            };
            let path = format!("team-a/mirror/mke/{name}");
            let image = fleet::engine::registry::image_of_mke(&path, version).unwrap();
            registries.add(&format!("{REGISTRY}/{path}:{version}"), image);
        }
    });
    hosts.keep_command_lines();

    let ran = run(&hosts, &config(), "apply").await;

    let lacking = format!("{REGISTRY}/team-a/mirror/mke/ucp-agent:3.8.8");
    assert_eq!(ran.status, 1, "{}", ran.stderr);
    for part in [lacking.as_str(), "manifest unknown", "`spec.mke.imageRepo`"] {
        assert!(ran.stderr.contains(part), "{part}: {}", ran.stderr);
    }
    let pull = ["pull".to_owned(), lacking];
    let lines = hosts.command_lines();
    let pulls = lines.iter().filter(|words| words.ends_with(&pull)).count();
    assert_eq!(pulls, 2, "once a host");
}

const LOGIN: [(&str, &str); 2] = [
    ("REGISTRY_USERNAME", "ann"),
    ("REGISTRY_PASSWORD", "s3cret-of-ann"),
];

#[tokio::test(start_paused = true)]
async fn msr_hosts_log_in_to_the_registry_of_msr() {
    let hosts = msr::lifecycle::hosts();
    hosts.add_private_registry(REGISTRY, "ann", "s3cret-of-ann");
    let repository = format!("version: 2.9.28\n    imageRepo: {REGISTRY}/msr");
    let config = msr::lifecycle::CONFIG.replace("version: 2.9.28", &repository);
    let login = [
        ("MSR_REGISTRY_USERNAME", "ann"),
        ("MSR_REGISTRY_PASSWORD", "s3cret-of-ann"),
    ];

    let plan = run_with(&hosts, &config, "plan --output json", &login).await;
    let installed = run_with(&hosts, &config, "apply", &login).await;

    assert!(!plan.stdout.contains("log in to \""), "{}", plan.stdout);
    assert_eq!(installed.status, 0, "{}", installed.stderr);

    // The removal of a replica needs the installer, which the kubelet has collected.
    for host in 2..5 {
        let collect = format!("docker rmi {REGISTRY}/msr/dtr:2.9.28");
        assert_eq!(hosts.run_script(HostId(host), &collect).await, 0);
    }
    let smaller = config.replace(
        "  - role: msr\n    ssh: {address: 10.77.1.23, user: lab}\n",
        "",
    ) + "  cluster: {prune: true}\n";
    let removed = run_with(&hosts, &smaller, "apply --yes", &login).await;
    assert_eq!(removed.status, 0, "{}", removed.stderr);
    let is_forgotten = "[ -z \"$(ls /run/launchpad | grep docker)\" ]";
    assert_eq!(hosts.run_script(HostId(2), is_forgotten).await, 0);
}

/// Returns a cluster that was installed from a private registry, and its configuration.
async fn installed_with_login() -> (Fleet, String) {
    shared_with((), async || {
        let hosts = bare();
        hosts.add_engine_repository("https://repos.mirantis.com", "stable-25.0");
        hosts.add_private_registry(REGISTRY, "ann", "s3cret-of-ann");
        let config = config().replace("stable-20.10", "stable-25.0");
        let ran = run_with(&hosts, &config, "apply", &LOGIN).await;
        assert_eq!(ran.status, 0, "{}", ran.stderr);
        hosts.forget_counts();
        (hosts, config)
    })
}

/// Removes the installer from the manager, as the kubelet does if the disk fills up.
async fn collect_installer(hosts: &Fleet) {
    let list = "docker image ls --format '{{.Repository}}:{{.Tag}}' | grep /ucp:";
    let script = format!("docker rmi -f $({list})");
    assert_eq!(hosts.run_script(HostId(0), &script).await, 0);
}

#[tokio::test(start_paused = true)]
async fn a_wrong_login_stops_an_upgrade_before_any_change() {
    let (hosts, config) = installed_with_login().await;
    let new = config.replace("3.8.8", "3.8.12");
    let wrong = [LOGIN[0], ("REGISTRY_PASSWORD", "wr0ng-of-ann")];
    hosts.keep_command_lines();

    let refused = run_with(&hosts, &new, "apply --yes", &wrong).await;

    let status = (refused.status, sent(&hosts).1);
    assert_eq!(status, (1, 0), "{}", refused.stderr);
    for part in ["/ucp:3.8.12", "unauthorized", "REGISTRY_PASSWORD"] {
        assert!(refused.stderr.contains(part), "{part}: {}", refused.stderr);
    }
    let lines = format!("{:?}", hosts.command_lines());
    assert!(!lines.contains("X-Registry-Auth"), "{lines}");
}

#[tokio::test(start_paused = true)]
async fn a_backup_logs_in_and_pulls_a_collected_installer() {
    let (hosts, config) = installed_with_login().await;
    let new = config.replace("3.8.8", "3.8.12");

    for (config, line) in [(&config, "backup"), (&new, "apply --yes")] {
        collect_installer(&hosts).await;

        let ran = run_with(&hosts, config, line, &LOGIN).await;

        assert_eq!(ran.status, 0, "{line}: {}", ran.stderr);
        on_all(&hosts, "! ls /run/launchpad | grep docker").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_missing_backup_image_stops_only_an_upgrade_with_a_backup() {
    let (hosts, config) = installed_with_login().await;
    collect_installer(&hosts).await;
    hosts.world(|world| {
        let registries = &mut world.engines.registries;
        registries.registry(REGISTRY).has_all_of_mke = false;
        for name in ["ucp", "ucp-agent"] {
            let path = format!("team-a/mirror/mke/{name}");
            let image = fleet::engine::registry::image_of_mke(&path, "3.8.12").unwrap();
            registries.add(&format!("{REGISTRY}/{path}:3.8.12"), image);
        }
    });
    let new = config.replace("3.8.8", "3.8.12");

    let refused = run_with(&hosts, &new, "apply --yes", &LOGIN).await;

    let status = (refused.status, sent(&hosts).1);
    assert_eq!(status, (1, 0), "{}", refused.stderr);
    assert!(refused.stderr.contains("/ucp:3.8.8"), "{}", refused.stderr);
    let plan = run_with(&hosts, &new, "apply --dry-run --no-backup", &LOGIN).await;
    assert_eq!(plan.status, 3, "{}", plan.stderr);
}
