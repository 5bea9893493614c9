//! Tests simulated clusters with Windows workers.

use fleet::HostId;
use fleet::windows::Shell;

use crate::harness::binary;
use crate::*;

const WORKER: HostId = HostId(1);

/// Returns a fleet with a Linux manager and a Windows worker, both without an engine.
pub(crate) fn mixed(release: &str) -> Fleet {
    let fleet = empty_fleet();
    for (name, last, profile) in [("m1", 1, fleet::profile::DEFAULT), ("w1", 11, release)] {
        let mut spec = HostSpec::new(name, [10, 77, 1, last].into());
        spec.login = "lab".to_owned();
        profile.clone_into(&mut spec.profile);
        fleet.add_host(&spec).unwrap();
    }
    fleet.add_archive();
    fleet.add_engine_repository("https://repos.mirantis.com", "stable-25.0");
    fleet.add_registry("docker.io");
    fleet
}

async fn on_worker(fleet: &Fleet, words: &[&str]) -> Ran {
    run_words(fleet, CONFIG, words, Given::default()).await
}

#[tokio::test(start_paused = true)]
async fn runs_commands_with_any_login_shell_and_server_identification() {
    for (shell, names_itself) in [
        (Shell::Cmd, true),
        (Shell::PowerShell, true),
        (Shell::Cmd, false),
        (Shell::PowerShell, false),
    ] {
        let fleet = mixed("windows-2022");
        fleet.host(WORKER, |host| {
            let windows = host.windows.as_mut().unwrap();
            (windows.shell, windows.names_itself) = (shell, names_itself);
        });

        let ran = on_worker(&fleet, &["exec", "--all", "hostname"]).await;

        assert_eq!(ran.status, 0, "{shell:?} {names_itself}: {}", ran.stderr);
        assert_eq!(ran.stdout, "10.77.1.1: m1\n10.77.1.11: w1\n");
        assert_eq!(fleet.not_simulated(), []);
    }
}

#[tokio::test(start_paused = true)]
async fn exec_runs_cmdlets_and_reports_unknown_commands() {
    let fleet = mixed("windows-2019");
    let exec = |words: &'static [&'static str]| {
        let fleet = fleet.clone();
        async move { on_worker(&fleet, &[&["exec", "-r", "worker"], words].concat()).await }
    };

    let service = exec(&["Get-Service", "-Name", "sshd"]).await;
    assert!(
        service.stdout.contains("Running  sshd"),
        "{}",
        service.stderr
    );

    let missing = exec(&["uptime"]).await;
    assert_eq!(missing.status, 1);
    assert!(
        missing.stderr.contains("is not recognized"),
        "{}",
        missing.stderr
    );

    let windows = exec(&["whoami"]).await;
    assert_eq!(windows.stdout, "w1\\lab\n", "{}", windows.stderr);
    let chosen = on_worker(&fleet, &["exec", "-A", "-o", "windows", "hostname"]).await;
    assert_eq!(chosen.stdout, "w1\n", "{}", chosen.stderr);
}

#[tokio::test(start_paused = true)]
async fn uploads_and_downloads_files_intact() {
    let fleet = mixed("windows-2025");
    let path = r"C:\ProgramData\mine\launchpad.yaml";

    for word in ["written", "unchanged"] {
        let words = ["upload", "-r", "worker", "launchpad.yaml", path];
        let ran = on_worker(&fleet, &words).await;
        assert_eq!(ran.status, 0, "{}", ran.stderr);
        let told = format!("{path} {word}");
        assert!(ran.stdout.contains(&told), "{}{}", ran.stdout, ran.stderr);
    }
    let place = "/C:/ProgramData/mine/launchpad.yaml";
    let text = fleet.host(WORKER, |host| host.files.text(place));
    assert_eq!(text.as_deref(), Some(CONFIG));

    let ran = on_worker(&fleet, &["download", "-r", "worker", path, "copy.yaml"]).await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    let copied = ran.files().into_iter();
    let copied = copied.filter(|(path, _)| path.ends_with("copy.yaml"));
    assert_eq!(copied.map(|(_, text)| text).collect::<String>(), CONFIG);

    let ran = on_worker(&fleet, &["download", "-r", "worker", r"C:\none", "x"]).await;
    assert!(
        ran.stderr.contains(r"there is no C:\none"),
        "{}",
        ran.stderr
    );
    assert_eq!(fleet.not_simulated(), []);
}

/// Returns the configuration of a cluster with a Windows worker.
pub(crate) fn with_windows() -> String {
    CONFIG.replace("stable-20.10", "stable-25.0")
}

#[tokio::test(start_paused = true)]
async fn applies_and_resets_a_cluster_with_a_windows_worker() {
    for release in ["windows-2019", "windows-2022", "windows-2025"] {
        let fleet = mixed(release);
        let config = with_windows();

        let ran = run(&fleet, &config, "apply").await;
        assert_eq!(ran.status, 0, "{release}: {}", ran.log());
        assert_eq!(fleet.not_simulated(), []);
        let nodes = on_manager(
            &fleet,
            "docker node ls --format '{{.Hostname}} {{.Status}}'",
        )
        .await;
        assert_eq!(nodes, "m1 Ready\nw1 Ready\n");

        let again = run(&fleet, &config, "apply").await;
        assert_eq!(again.status, 0, "{}", again.log());
        assert!(again.stderr.contains("nothing"), "{}", again.stderr);

        let reset = run(&fleet, &config, "reset --force").await;
        assert_eq!(reset.status, 0, "{release}: {}", reset.log());
        assert_eq!(fleet.not_simulated(), []);
        let left = fleet.host(WORKER, |host| {
            let windows = host.windows.as_ref().unwrap();
            let own = host.files.exists("/C:/Program Files/launchpad");
            (windows.engine.clone(), own)
        });
        assert_eq!(left, (None, false));
    }
}

#[tokio::test(start_paused = true)]
async fn pulls_windows_images_before_the_worker_joins() {
    let fleet = mixed("windows-2022");
    fleet.keep_command_lines();

    let ran = run(&fleet, &with_windows(), "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.log());
    let lines = fleet.command_lines();
    let is_pull = |line: &Vec<String>| line.join(" ").contains("pull mirantis/ucp-agent-win:3.8.8");
    assert!(lines.iter().any(is_pull), "{}", ran.log());
    let log = ran.log();
    let pulled = log.find("docker pull of 3 images").unwrap();
    assert!(pulled < log.rfind("join the swarm").unwrap(), "{log}");
}

#[tokio::test(start_paused = true)]
async fn detects_a_reboot_if_the_default_shell_is_powershell() {
    let fleet = mixed("windows-2022");
    fleet.host(WORKER, |host| {
        host.windows.as_mut().unwrap().shell = Shell::PowerShell;
    });

    let ran = run(&fleet, &with_windows(), "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.log());
    assert_eq!(fleet.not_simulated(), []);
}

/// Runs a script on the manager as root.
async fn on_manager(fleet: &Fleet, script: &str) -> String {
    let words = ["exec", "-r", "manager", "--sudo", "sh", "-c", script];
    let ran = run_words(fleet, CONFIG, &words, Given::default()).await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    ran.stdout
}

#[tokio::test(start_paused = true)]
async fn rejects_invalid_windows_configurations_before_any_change() {
    let config = with_windows();
    let manager = config.replace("role: worker", "role: manager");
    let winrm = manager.replace(
        "ssh: {address: 10.77.1.11, user: lab}",
        "winRM: {address: 10.77.1.11, password: x}",
    );
    let by_http = "stable-25.0, installURLWindows: \"http://get.mirantis.com/install.ps1\"";
    for (config, status, told) in [
        (manager, 1, "the role `manager` requires Linux"),
        (winrm, 2, "a Windows host cannot have the role `manager`"),
        (
            config.replace("--force-minimums", "--calico-vxlan=false"),
            1,
            "which `--calico-vxlan=false` turns off",
        ),
        (
            config.replace("stable-25.0", by_http),
            1,
            "would fetch their installer without encryption",
        ),
        (
            config.replace("stable-25.0", "stable-25.0, installURLWindows: none.ps1"),
            1,
            "cannot read the installer for Windows hosts",
        ),
        (
            config.replace(
                "role: worker",
                "role: worker\n    environment: {PATH: tools}",
            ),
            1,
            "`PATH` is set by the operating system",
        ),
    ] {
        let fleet = mixed("windows-2022");

        let ran = run(&fleet, &config, "apply").await;

        assert_eq!(ran.status, status, "{told}: {}", ran.stderr);
        assert!(ran.stderr.contains(told), "{told}: {}", ran.stderr);
        assert_eq!(sent(&fleet).1, 0, "{told}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_windows_worker_can_be_added_unless_the_install_turned_vxlan_off() {
    let with =
        |flag: &str| with_windows().replace("--force-minimums", &format!("{flag}--force-minimums"));
    for (installed, status) in [("", 3), ("--calico-vxlan=false, ", 1)] {
        let (fleet, config) = (mixed("windows-2022"), with(installed));
        let (start, rest) = config.split_once("  - role: worker").unwrap();
        let (_, end) = rest.split_once("  mcr:").unwrap();
        let first = run(&fleet, &format!("{start}  mcr:{end}"), "apply").await;
        assert_eq!(first.status, 0, "{}", first.log());

        for flag in ["", "--calico-vxlan=true, "] {
            let ran = run(&fleet, &with(flag), "plan").await;

            assert_eq!(ran.status, status, "{}", ran.stderr);
            assert_eq!(ran.stderr.contains("vxlan"), status == 1, "{}", ran.stderr);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn runs_the_installer_only_if_its_checksum_matches() {
    let right = rig::hash::sha256(fleet::windows::INSTALLER);
    for (sum, place, status) in [
        (right.clone(), "", 0),
        (right, ", installURLWindows: MINE", 0),
        ("0".repeat(64), "", 1),
    ] {
        let fleet = mixed("windows-2022");
        let channel = format!("stable-25.0, installURLWindowsChecksum: \"{sum}\"{place}");
        let home = tempfile::tempdir().unwrap();
        let installer = home.path().join("mine.ps1");
        std::fs::write(&installer, fleet::windows::INSTALLER).unwrap();
        let channel = channel.replace("MINE", installer.to_str().unwrap());
        let config = with_windows().replace("stable-25.0", &channel);

        let ran = run_in(home, &fleet, &config, "apply").await;

        assert_eq!(ran.status, status, "{}", ran.log());
        let is_told = ran.stderr.contains("the installer has the SHA-256");
        assert_eq!(is_told, status != 0, "{}", ran.stderr);
        let engine = fleet.host(WORKER, |host| host.windows.clone().unwrap().engine);
        assert_eq!(engine.is_some(), status == 0);
    }
}

#[tokio::test(start_paused = true)]
async fn rejects_a_login_without_administrator_rights() {
    let fleet = mixed("windows-2019");
    fleet.host(WORKER, |host| {
        host.windows.as_mut().unwrap().is_administrator = false;
    });

    let ran = run(&fleet, &with_windows(), "apply").await;

    assert_eq!(ran.status, 1);
    let told = "has no administrator rights in this session";
    assert!(ran.stderr.contains(told), "{}", ran.stderr);
    assert!(!ran.stderr.contains("sudo"), "{}", ran.stderr);
    assert_eq!(sent(&fleet).1, 0);
}

#[tokio::test(start_paused = true)]
async fn a_hook_that_fails_on_windows_stops_the_run() {
    let fleet = mixed("windows-2025");
    let hook = "user: lab}\n    hooks: {apply: {before: [whoami, \"exit 3\"]}}\n  mcr";
    let config = with_windows().replace("user: lab}\n  mcr", hook);

    let ran = run(&fleet, &config, "apply").await;

    assert_eq!(ran.status, 1);
    assert!(ran.stderr.contains("hook 2 failed"), "{}", ran.stderr);
    assert!(ran.log().contains("hook 1: w1\\lab"), "{}", ran.log());
}

#[tokio::test(start_paused = true)]
async fn rehearses_a_change_on_a_simulated_copy_of_the_worker() {
    let fleet = mixed("windows-2019");
    let config = with_windows();
    let first = run(&fleet, &config, "apply").await;
    assert_eq!(first.status, 0, "{}", first.log());
    // Wait until MKE stops updating the new node objects, to avoid update conflicts.
    tokio::time::sleep(Duration::from_secs(60)).await;
    // The hook uses a command that exists only on Windows.
    let changed = config.replace(
        "user: lab}\n  mcr",
        "user: lab}\n    mcrConfig: {debug: true}\n    hooks: {apply: {after: [Get-Service sshd]}}\n  mcr",
    );

    let saved = run(&fleet, &changed, "plan --facts facts.json").await;
    let rehearsed = binary::launchpad(saved.home.path())
        .args(["rehearse", "--strict", "--from", "facts.json"])
        .env("PASSWORD", PASSWORD)
        .current_dir(saved.home.path().join("work"))
        .output()
        .unwrap();

    let (out, error) = (&rehearsed.stdout, &rehearsed.stderr);
    let (out, error) = (String::from_utf8_lossy(out), String::from_utf8_lossy(error));
    assert!(rehearsed.status.success(), "{out}{error}");
    let facts = std::fs::read_to_string(saved.home.path().join("work/facts.json")).unwrap();
    assert!(facts.contains("windows-10.0.17763"), "{facts}");
}

#[tokio::test(start_paused = true)]
async fn check_ssh_verifies_administrator_rights() {
    let fleet = mixed("windows-2022");

    let ran = run(&fleet, CONFIG, "check ssh").await;

    assert_eq!(ran.status, 0, "{}{}", ran.stdout, ran.stderr);
    assert!(ran.stdout.ends_with(" ok\n"), "{}", ran.stdout);
    fleet.host(WORKER, |host| {
        host.windows.as_mut().unwrap().is_administrator = false;
    });
    let ran = run(&fleet, CONFIG, "check ssh").await;
    assert_eq!(ran.status, 1, "{}{}", ran.stdout, ran.stderr);
    let told = r"`w1\lab` has no administrator rights in this session";
    assert!(ran.stdout.contains(told), "{}", ran.stdout);
    assert_eq!(fleet.not_simulated(), []);
}

#[tokio::test(start_paused = true)]
async fn an_invalid_engine_setting_is_not_applied() {
    let fleet = mixed("windows-2022");
    let config = with_windows();
    let first = run(&fleet, &config, "apply").await;
    assert_eq!(first.status, 0, "{}", first.log());
    let wrong = "user: lab}\n    mcrConfig: {labels: [com.docker.shelf=3]}\n  mcr";

    let ran = run(&fleet, &config.replace("user: lab}\n  mcr", wrong), "apply").await;

    assert_eq!(ran.status, 1, "{}", ran.stderr);
    let told = "change `labels` in `mcrConfig`";
    assert!(ran.stderr.contains(told), "{}", ran.stderr);
    let again = run(&fleet, &config, "apply").await;
    assert_eq!(again.status, 0, "{}", again.stderr);
    assert!(again.stderr.contains("nothing"), "{}", again.stderr);
}

#[tokio::test(start_paused = true)]
async fn plan_shows_the_reboot_and_describe_shows_the_windows_release() {
    let fleet = mixed("windows-2019");
    let config = with_windows();

    let plan = run(&fleet, &config, "plan").await;
    let told = plan.stdout.to_lowercase();
    assert!(told.contains("reboot"), "{}", plan.stdout);

    let first = run(&fleet, &config, "apply").await;
    assert_eq!(first.status, 0, "{}", first.log());
    let hosts = run(&fleet, &config, "describe hosts").await;
    assert_eq!(hosts.status, 0, "{}", hosts.stderr);
    assert!(
        hosts.stdout.contains("Windows Server 2019"),
        "{}",
        hosts.stdout
    );
    assert_eq!(fleet.not_simulated(), []);
}

#[tokio::test(start_paused = true)]
async fn converges_with_empty_variables_and_names_that_differ_only_in_case() {
    let fleet = mixed("windows-2022");
    let variables =
        "\n    environment: {NO_PROXY: 10.77.1.0/24, no_proxy: 10.77.1.0/24, NOTE: \"\"}\n  mcr";
    let config = with_windows().replace("user: lab}\n  mcr", &format!("user: lab}}{variables}"));

    let ran = run(&fleet, &config, "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.log());
    let again = run(&fleet, &config, "apply").await;
    assert_eq!(again.status, 0, "{}", again.log());
    assert!(again.stderr.contains("nothing"), "{}", again.stderr);
}

#[tokio::test(start_paused = true)]
async fn an_unchanged_worker_needs_at_most_six_round_trips() {
    let fleet = mixed("windows-2022");
    let over_winrm =
        "winRM: {address: 10.77.1.11, user: lab, password: it's secret, useNTLM: true}";
    let config = with_windows().replace("ssh: {address: 10.77.1.11, user: lab}", over_winrm);
    let first = run(&fleet, &config, "apply").await;
    assert_eq!(first.status, 0, "{}", first.log());
    fleet.forget_counts();

    let again = run(&fleet, &config, "apply").await;

    assert_eq!(again.status, 0, "{}", again.log());
    assert!(again.stderr.contains("nothing"), "{}", again.stderr);
    // The count excludes the login.
    let trips = fleet.world(|world| world.traffic[&WORKER].round_trips);
    assert!((1..=6).contains(&trips), "{trips}");
}

#[tokio::test(start_paused = true)]
async fn registry_password_with_special_characters_works_and_is_not_leaked() {
    let (registry, user, password) = (
        "registry.lab:5000",
        "robot$ci",
        "a'b\"c $HOME %PATH% `id` &|é",
    );
    let fleet = mixed("windows-2022");
    fleet.add_private_registry(registry, user, password);
    fleet.keep_command_lines();
    let repository = format!("version: 3.8.8\n    imageRepo: {registry}/mke");
    let config = with_windows().replace("version: 3.8.8", &repository);
    let login = [("REGISTRY_USERNAME", user), ("REGISTRY_PASSWORD", password)];
    let login = login.map(|(name, value)| (name.to_owned(), value.to_owned()));
    let given = Given {
        environment: login.into_iter().collect(),
        ..Given::default()
    };

    let ran = run_words(&fleet, &config, &["apply"], given).await;

    assert_eq!(ran.status, 0, "{}", ran.log());
    assert_eq!(fleet.not_simulated(), []);
    let lines = fleet.command_lines();
    assert!(
        lines.iter().flatten().any(|word| word.contains("login")),
        "{lines:?}"
    );
    assert!(!lines.iter().flatten().any(|word| word.contains("%PATH%")));
}
