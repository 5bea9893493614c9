//! Tests uncommon local and host setups that earlier MKE installers mishandled.

use fleet::access::AccessFault;
use fleet::fault::Fault;

use crate::status::describe::inject;
use crate::*;

#[tokio::test(start_paused = true)]
async fn installs_curl_and_gpg_if_missing() {
    let hosts = bare();
    on_all(&hosts, "apt-get remove -y curl gnupg").await;

    let plan = run(&hosts, CONFIG, "plan").await;
    let ran = run(&hosts, CONFIG, "apply").await;

    assert!(plan.stdout.contains("curl"), "{}", plan.stdout);
    assert_eq!(ran.status, 0, "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn sudooverride_runs_whole_pipelines_as_root() {
    let hosts = bare();
    let config = CONFIG.replace("user: lab}", "user: lab}\n    sudooverride: true");
    let ids = "id -u; true | id -u";
    let words = ["exec", "--sudo", "--target", "10.77.1.1", "sh", "-c", ids];

    let twice = run_words(&hosts, &config, &words, Given::default()).await;
    let ran = run(&hosts, &config, "apply").await;

    assert_eq!(twice.stdout, "0\n0\n", "{}", twice.stderr);
    assert_eq!(ran.status, 0, "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn reset_works_without_internet_access() {
    let hosts = installed().await;
    let all = [HostId(0), HostId(1)];
    hosts.world(|world| world.network.without_outside.extend(all));

    let ran = run(&hosts, CONFIG, "reset --force").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn resets_a_host_with_a_permanently_broken_engine() {
    let hosts = installed().await;
    inject(&hosts, 1, Fault::BreakEngine(None)).await;
    let prunes = CONFIG.replace(
        "{channel: stable-20.10}",
        "{channel: stable-20.10, prune: true}",
    );

    let ran = run(&hosts, &prunes, "reset --force").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let is_gone = "! command -v dockerd && [ ! -e /var/lib/docker/swarm ]";
    assert_eq!(hosts.run_script(HostId(1), is_gone).await, 0);
}

#[tokio::test(start_paused = true)]
async fn hooks_time_out_after_30_minutes() {
    let hosts = installed().await;
    let endless = "user: lab}\n    hooks: {apply: {after: [sleep 100000]}}";

    let started = hosts.elapsed();
    let ran = run(&hosts, &CONFIG.replace("user: lab}", endless), "apply").await;

    assert_eq!(ran.status, 1, "{}", ran.stderr);
    let minutes = (hosts.elapsed() - started).as_secs() / 60;
    assert!((30..35).contains(&minutes), "{minutes}: {}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn host_that_drops_packets_does_not_block_the_others() {
    let hosts = installed().await;
    hosts.set_access_fault(HostId(1), AccessFault::Filtered, true);

    let started = hosts.elapsed();
    let ran = run(&hosts, CONFIG, "describe hosts").await;

    assert!((hosts.elapsed() - started).as_secs() < 90, "{}", ran.stderr);
    assert!(ran.stdout.contains("20.10.24"), "{}", ran.stdout);
}

#[tokio::test(start_paused = true)]
async fn missing_image_directory_is_reported() {
    let own = "user: lab}\n    imageDir: /no/such/directory";

    let ran = run(&bare(), &CONFIG.replace("user: lab}", own), "apply").await;

    assert_eq!(ran.status, 1, "{}", ran.stderr);
    assert!(ran.stderr.contains("/no/such/directory"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn registry_username_without_a_password_is_rejected() {
    let user = [("REGISTRY_USERNAME".to_owned(), "ann".to_owned())];
    let given = Given {
        environment: user.into(),
        ..Given::default()
    };
    let hosts = bare();

    let ran = run_words(&hosts, CONFIG, &["apply"], given).await;

    assert_eq!((ran.status, sent(&hosts)), (2, (0, 0)), "{}", ran.stderr);
    assert!(ran.stderr.contains("REGISTRY_PASSWORD"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn ignores_the_debug_variable_of_other_programs() {
    let debug = [("DEBUG".to_owned(), "express:*".to_owned())];
    let given = Given {
        environment: debug.into(),
        ..Given::default()
    };

    let ran = run_words(&installed().await, CONFIG, &["apply"], given).await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert!(!ran.stderr.contains("DEBUG"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn generated_admin_password_is_stored_privately() {
    let hosts = bare();
    let without = CONFIG.replace("    adminPassword: ${PASSWORD}\n", "");

    let ran = run(&hosts, &without, "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let files = ran.files();
    let (path, password) = files
        .iter()
        .find(|(path, _)| path.ends_with("admin-password"))
        .unwrap();
    let mode = std::fs::metadata(path).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    let others = files.iter().filter(|(other, _)| *other != path);
    let texts = others
        .map(|(_, text)| text)
        .chain([&ran.stdout, &ran.stderr]);
    for text in texts {
        assert!(!text.contains(password.trim()), "{text}");
    }
    let whole = CONFIG.replace("${PASSWORD}", password.trim());
    let opened = run(&hosts, &whole, "client-config").await;
    assert_eq!(opened.status, 0, "{}", opened.stderr);
}
