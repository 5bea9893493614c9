//! Tests secrets other than passwords: licenses, cloud credentials and the MKE certificate.

use fleet::fault::Fault;

use crate::*;

/// The value used for every secret. It must not appear outside its destination file.
const SECRET: &str = "hunter2-of-the-vendor";

/// Returns the configuration with an MCR license.
fn licensed(text: &str) -> String {
    let license = format!("stable-20.10, license: '{text}'}}");
    CONFIG.replace("stable-20.10}", &license)
}

/// Runs a script on each host, and returns whether it succeeded on all of them.
async fn succeeds_on_all(hosts: &Fleet, script: &str) -> bool {
    let mut all_succeeded = true;
    for host in [HostId(0), HostId(1)] {
        all_succeeded &= hosts.run_script(host, script).await == 0;
    }
    all_succeeded
}

/// Asserts that the secret did not leak into the run's output, its files or remote command lines.
fn assert_not_leaked(hosts: &Fleet, ran: &Ran) {
    assert!(!ran.stdout.contains(SECRET) && !ran.stderr.contains(SECRET));
    let written = |path: &Path| {
        !["launchpad.yaml", "mke.lic"]
            .iter()
            .any(|own| path.ends_with(own))
    };
    let files = ran.files().into_iter();
    for (path, text) in files.filter(|(path, _)| written(path)) {
        assert!(!text.contains(SECRET), "{}", path.display());
    }
    let lines = hosts.command_lines();
    assert!(!lines.is_empty());
    let has_it = |line: &&Vec<String>| line.iter().any(|word| word.contains(SECRET));
    assert_eq!(lines.iter().find(has_it), None);
}

#[tokio::test(start_paused = true)]
async fn license_is_installed_on_each_engine_and_removed_by_reset() {
    let hosts = bare();
    hosts.keep_command_lines();
    let config = licensed(SECRET);

    let first = run(&hosts, &config, "apply").await;
    hosts.forget_counts();
    let second = run(&hosts, &config, "apply").await;

    assert_eq!((first.status, second.status), (0, 0), "{}", first.stderr);
    assert_eq!(sent(&hosts), (2, 0), "{}", second.stderr);
    assert_not_leaked(&hosts, &first);
    let file = "/var/lib/docker/docker.lic";
    let is_there = format!(
        "[ \"$(cat {file})\" = {SECRET} ] && [ \"$(stat -c '%a %U' {file})\" = '400 root' ]"
    );
    assert!(succeeds_on_all(&hosts, &is_there).await);

    let started = "systemctl show -p ExecMainStartTimestampMonotonic docker";
    assert!(succeeds_on_all(&hosts, &format!("{started} > /tmp/started")).await);
    let renewed = run(&hosts, &licensed("another"), "apply").await;
    assert_eq!(renewed.status, 0, "{}", renewed.stderr);
    assert!(succeeds_on_all(&hosts, &format!("grep -q another {file}")).await);
    let not_restarted = format!("{started} | cmp - /tmp/started");
    assert!(
        succeeds_on_all(&hosts, &not_restarted).await,
        "{}",
        renewed.stderr
    );

    let reset = run(&hosts, CONFIG, "reset --force").await;
    assert_eq!(reset.status, 0, "{}", reset.stderr);
    let is_gone = format!("[ ! -e {file} ] && [ -d /var/lib/docker ]");
    assert!(succeeds_on_all(&hosts, &is_gone).await, "{}", reset.stderr);
}

#[tokio::test(start_paused = true)]
async fn license_is_written_to_the_engine_data_root() {
    let hosts = bare();
    let settings = "mkdir -p /etc/docker && echo '{\"data-root\": \"/data/docker\"}' > /etc/docker/daemon.json";
    assert!(succeeds_on_all(&hosts, settings).await);
    let config = licensed(SECRET);

    let ran = run(&hosts, &config, "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let is_there = "[ -f /data/docker/docker.lic ] && [ ! -e /var/lib/docker/docker.lic ]";
    assert!(succeeds_on_all(&hosts, is_there).await);
    assert_eq!(run(&hosts, &config, "plan").await.status, 0);
    let reset = run(&hosts, &config, "reset --force").await;
    assert_eq!(reset.status, 0, "{}", reset.stderr);
    assert!(succeeds_on_all(&hosts, "[ ! -e /data/docker/docker.lic ]").await);
}

#[tokio::test(start_paused = true)]
async fn reset_keeps_a_preexisting_license_unless_pruning() {
    let hosts = installed().await;
    let file = "/var/lib/docker/docker.lic";
    assert!(succeeds_on_all(&hosts, &format!("printf %s {SECRET} > {file}")).await);
    hosts.forget_counts();

    let same = run(&hosts, &licensed(SECRET), "apply").await;
    assert_eq!((same.status, sent(&hosts)), (0, (2, 0)), "{}", same.stderr);
    let reset = run(&hosts, CONFIG, "reset --force").await;
    assert_eq!(reset.status, 0, "{}", reset.stderr);
    assert!(succeeds_on_all(&hosts, &format!("grep -q {SECRET} {file}")).await);

    let prune = CONFIG.replace("stable-20.10}", "stable-20.10, prune: true}");
    let reset = run(&hosts, &prune, "reset --force").await;
    assert_eq!(reset.status, 0, "{}", reset.stderr);
    assert!(succeeds_on_all(&hosts, "[ ! -e /var/lib/docker ]").await);
}

#[tokio::test(start_paused = true)]
async fn installer_secrets_do_not_appear_in_command_lines() {
    let hosts = bare();
    hosts.keep_command_lines();
    let home = tempfile::tempdir().unwrap();
    std::fs::create_dir(home.path().join("work")).unwrap();
    let license = format!("{{\n  \"key_id\": \"{SECRET}\"\n}}\n");
    std::fs::write(home.path().join("work/mke.lic"), license).unwrap();
    let flags = format!("[--registry-password={SECRET}, --unlock-key='{SECRET}', ");
    let config = CONFIG
        .replace(
            "version: 3.8.8\n",
            "version: 3.8.8\n    licenseFilePath: mke.lic\n",
        )
        .replace("installFlags: [", &format!("installFlags: {flags}"));

    let ran = run_in(home, &hosts, &config, "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_not_leaked(&hosts, &ran);
    let has_license = "docker config inspect ucp-cluster-state | grep '\"Data\"' | cut -d '\"' -f 4 | \
                       base64 -d | grep -q '\"has_license\":true'";
    assert_eq!(hosts.run_script(HostId(0), has_license).await, 0);
}

/// Returns the configuration with the given `spec.mke.cloud` keys.
fn in_cloud(cloud: &str) -> String {
    let text = format!("    version: 3.8.8\n    cloud: {{{cloud}}}\n");
    CONFIG.replace("    version: 3.8.8\n", &text)
}

/// Waits for the MKE agents to settle, then returns whether each host has a kubelet.
async fn kubelets(hosts: &Fleet) -> [bool; 2] {
    tokio::time::sleep(Duration::from_secs(300)).await;
    let known = hosts.kubernetes(HostId(0), |kubernetes| {
        ["m1", "w1"].map(|name| kubernetes.knows(name))
    });
    known.unwrap()
}

#[tokio::test(start_paused = true)]
async fn cloud_configuration_is_written_before_mke_is_installed() {
    for (provider, file) in [("azure", "azure.json"), ("openstack", "openstack.conf")] {
        let hosts = bare();
        hosts.keep_command_lines();
        let config = in_cloud(&format!("provider: {provider}, configData: '{SECRET}'"));

        let first = run(&hosts, &config, "apply").await;
        hosts.forget_counts();
        let second = run(&hosts, &config, "apply").await;

        assert_eq!((first.status, second.status), (0, 0), "{}", first.stderr);
        assert_eq!(sent(&hosts), (2, 0), "{}", second.stderr);
        assert_not_leaked(&hosts, &first);
        assert_eq!(kubelets(&hosts).await, [true, true], "{provider}");
        let path = format!("/etc/kubernetes/{file}");
        let is_there = format!("grep -q {SECRET} {path} && [ $(stat -c %a {path}) = 600 ]");
        assert!(succeeds_on_all(&hosts, &is_there).await);

        let another = config.replace(SECRET, "another");
        let renewed = run(&hosts, &another, "apply").await;
        assert_eq!(renewed.status, 0, "{}", renewed.stderr);
        assert!(succeeds_on_all(&hosts, &format!("grep -q another {path}")).await);
        let reset = run(&hosts, CONFIG, "reset --force").await;
        assert_eq!(reset.status, 0, "{}", reset.stderr);
        assert!(succeeds_on_all(&hosts, "[ ! -e /etc/kubernetes ]").await);
    }
}

#[tokio::test(start_paused = true)]
async fn cloud_provider_is_passed_to_mke_without_a_config_file() {
    // Azure kubelets need a config file, so their failure proves that MKE received the provider.
    for (provider, kubelet) in [("aws", true), ("azure", false)] {
        let hosts = bare();
        let config = in_cloud(&format!("provider: {provider}"));

        let ran = run(&hosts, &config, "apply").await;

        assert_eq!(ran.status, 0, "{}", ran.stderr);
        assert_eq!(kubelets(&hosts).await, [kubelet; 2], "{provider}");
        assert!(succeeds_on_all(&hosts, "[ ! -e /etc/kubernetes ]").await);
    }
}

/// Returns the CA, certificate and key of the cluster's manager as configuration keys.
async fn certificate(hosts: &Fleet) -> String {
    let script = "cd \"$(docker volume inspect ucp-node-certs --format '{{.Mountpoint}}')\" && cat controller.json";
    let words = [
        "exec",
        "--target",
        "10.77.1.1",
        "--sudo",
        "sh",
        "-c",
        script,
    ];
    let ran = run_words(hosts, CONFIG, &words, Given::default()).await;
    let kept: serde_json::Value = serde_json::from_str(&ran.stdout).unwrap();
    let (own, authority) = (&kept["identity"], &kept["state"]["authority"]);
    format!(
        "version: 3.8.8\n    caCertData: {}\n    certData: {}\n    keyData: {}",
        authority["certificate"], own["certificate"], own["key"]
    )
}

#[tokio::test(start_paused = true)]
async fn mke_uses_a_custom_certificate_and_reloads_it_after_renewal() {
    let other = installed().await;
    let first = CONFIG.replace("version: 3.8.8", &certificate(&other).await);
    let renewed = run(
        &other,
        &CONFIG.replace("san=10.77.1.2", "san=mke.lab"),
        "apply",
    )
    .await;
    assert_eq!(renewed.status, 0, "{}", renewed.stderr);
    tokio::time::sleep(Duration::from_secs(60)).await;
    let second = CONFIG.replace("version: 3.8.8", &certificate(&other).await);
    assert_ne!(first, second);
    let hosts = bare();
    let started = "docker inspect ucp-controller --format '{{.State.StartedAt}}'";

    let ran = run(&hosts, &first, "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let directory = "cd /var/lib/docker/volumes/ucp-controller-server-certs/_data";
    let is_guarded =
        format!("{directory} && [ \"$(stat -c %a key.pem)\" = 600 ] && {started} > /tmp/started");
    assert_eq!(hosts.run_script(HostId(0), &is_guarded).await, 0);
    assert_eq!(run(&hosts, &first, "plan").await.status, 0);

    let ran = run(&hosts, &second, "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let not_restarted = format!("{started} | cmp - /tmp/started");
    assert_eq!(
        hosts.run_script(HostId(0), &not_restarted).await,
        1,
        "{}",
        ran.stderr
    );
    assert_eq!(run(&hosts, &second, "plan").await.status, 0);
    let bundle = run(&hosts, &second, "client-config").await;
    assert_eq!(bundle.status, 0, "{}", bundle.stderr);
}

#[tokio::test(start_paused = true)]
async fn preexisting_mke_config_is_not_overwritten() {
    let hosts = bare();
    let data = "version: 3.8.8\n    configData: '[scheduling_configuration]'";
    let config = CONFIG.replace("version: 3.8.8", data);
    // A failed install leaves the engine in place, without MKE.
    let failing = Fault::Bootstrapper(BTreeMap::from([
        ("UCP_SIM_AT".to_owned(), "started".to_owned()),
        ("UCP_SIM_FAIL".to_owned(), "not today".to_owned()),
    ]));
    hosts.inject(HostId(0), failing).await;
    assert_eq!(run(&hosts, CONFIG, "apply").await.status, 1);
    let theirs = "echo theirs | docker config create com.docker.ucp.config -";
    assert_eq!(hosts.run_script(HostId(0), theirs).await, 0);

    let refused = run(&hosts, &config, "apply").await;

    assert_eq!(refused.status, 1, "{}", refused.stderr);
    let next = "docker config rm com.docker.ucp.config";
    assert!(refused.stderr.contains(next), "{}", refused.stderr);
    // A successful removal proves that the refused run left the config in place.
    assert_eq!(hosts.run_script(HostId(0), next).await, 0);
    let ran = run(&hosts, &config, "apply").await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_eq!(hosts.run_script(HostId(0), next).await, 1);
}
