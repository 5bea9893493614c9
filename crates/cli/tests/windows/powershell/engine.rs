//! Test cases for installing, starting, checking and removing the engine.

use std::time::Duration;

use configurer::removal::Removal;
use configurer::repository::{EngineSource, Installer, Repository};
use configurer::{Action, Boot, Next, Owned, windows};
use fleet::windows::{DAEMON_JSON, DATA_ROOT};
use product::facts::EngineState;
use rig::Command;

use crate::powershell::simulated::{REPOSITORY, engine_of};
use crate::powershell::worker::{Worker, script};

/// Extracts the commands from a list of actions.
pub(crate) fn commands(actions: Vec<Action>) -> Vec<Command> {
    let command = |action| match action {
        Action::Run(command) => Some(command),
        Action::Write { .. } | Action::Remove { .. } => None,
    };
    actions.into_iter().filter_map(command).collect()
}

pub(crate) fn repository(
    worker: &Worker,
    url: &str,
    channel: &str,
    installer: &Installer,
) -> Repository {
    worker.platform.repository(&EngineSource {
        url,
        channel,
        keys: &[],
        installer,
    })
}

pub(crate) fn removal() -> Removal {
    Removal {
        prune: true,
        containerd: false,
        data: DATA_ROOT.to_owned(),
        installer: Installer::default(),
    }
}

fn from_vendor(worker: &Worker) -> Installer {
    Installer {
        url: Some("https://get.mirantis.com/install.ps1".to_owned()),
        sha256: Some(rig::hash::sha256(worker.installer)),
        ..Installer::default()
    }
}

/// Returns the commands that run the installer and start the engine.
fn install(worker: &Worker, channel: &str, installer: &Installer) -> [Command; 2] {
    let repository = repository(worker, REPOSITORY, channel, installer);
    let (packages, mut owned) = Default::default();
    let actions = worker
        .platform
        .install_engine(&repository, &packages, &mut owned);
    commands(actions).try_into().unwrap()
}

/// Runs a command that must request a reboot, and returns the reported boot time.
async fn needs_reboot(worker: &Worker, command: &Command) -> Boot {
    match configurer::run(&worker.host, command).await.unwrap() {
        Next::Reboot { booted, .. } => booted,
        Next::Nothing => panic!("{command} did not ask for a reboot"),
    }
}

async fn reboot(worker: &Worker, before: Boot) {
    worker.ok(windows::request_reboot()).await;
    let mut polls = tokio::time::interval(Duration::from_secs(10));
    for _ in 0..60 {
        polls.tick().await;
        let output = worker.host.run(windows::read_boot()).await;
        if output.is_ok_and(|output| Boot::read(&output.stdout_text()).unwrap().is_after(&before)) {
            return;
        }
    }
    panic!("the host did not reboot");
}

async fn assert_runs(worker: &Worker, channel: &str) {
    let versions = worker.ok(worker.platform.engine_versions()).await;
    assert_eq!(versions, format!("{0}\n{0}\n", engine_of(channel)));
}

pub(crate) async fn the_engine_is_installed_upgraded_and_removed(worker: &Worker) {
    let [installer, start] = install(worker, "stable-20.10", &from_vendor(worker));
    needs_reboot(worker, &installer).await;
    reboot(worker, needs_reboot(worker, &start).await).await;
    worker.ok(start).await;
    assert_runs(worker, "stable-20.10").await;
    // This engine version cannot validate settings.
    worker.ok(worker.platform.check_settings("{".into())).await;

    let from_file = Installer {
        content: worker.installer.into(),
        ..Installer::default()
    };
    let [upgrade, _] = install(worker, "stable-25.0", &from_file);
    worker.ok(upgrade).await;
    assert_runs(worker, "stable-25.0").await;

    for command in commands(worker.platform.remove_engine(&removal(), &Owned::default())) {
        worker.ok(command).await;
    }
    worker
        .ok(worker.platform.remove_engine_data(&removal()))
        .await;
    let facts = worker.facts().await;
    assert_eq!(facts.engine.state, EngineState::Absent);
    assert_eq!(facts.has_engine_data.get(), Some(&false));
}

pub(crate) async fn a_reboot_request_is_detected_in_the_output_of_an_old_installer(
    worker: &Worker,
) {
    let [installer, _] = install(worker, "stable-25.0", &from_vendor(worker));

    needs_reboot(worker, &installer).await;
}

pub(crate) async fn installer_failures_are_reported(worker: &Worker) {
    let (mut other, mut missing) = (from_vendor(worker), from_vendor(worker));
    other.sha256 = Some("0".repeat(64));
    missing.url = Some("https://get.mirantis.com/none.ps1".to_owned());
    for (channel, installer, status, told) in [
        ("stable-25.0", other, 46, "the installer has the SHA-256"),
        ("stable-25.0", missing, 1, "(404)"),
        ("none", from_vendor(worker), 1, "(404)"),
    ] {
        let [command, _] = install(worker, channel, &installer);
        worker.fails(command, status, told).await;
        let repository = repository(worker, REPOSITORY, channel, &installer);
        let collect = worker.platform.collect_packages(&repository, "1").unwrap();
        worker.fails(collect, status, told).await;
    }
    let receive = worker.platform.receive_packages("1").stdin("no archive");
    worker
        .fails(receive, 1, "the packages cannot be unpacked")
        .await;

    assert_eq!(worker.facts().await.files.leftovers, [""; 0]);
}

pub(crate) async fn packages_are_collected_and_installed_offline(worker: &Worker) {
    let (platform, installer) = (&worker.platform, from_vendor(worker));
    let repository = repository(worker, REPOSITORY, "stable-25.0", &installer);
    let collect = platform.collect_packages(&repository, "1").unwrap();
    let archive = worker.host.run(collect).await.unwrap().stdout;

    worker
        .ok(platform.receive_packages("2").stdin(archive))
        .await;
    let (packages, mut owned) = Default::default();
    let actions = platform.install_received_engine("2", &installer, &packages, &mut owned);
    needs_reboot(worker, &commands(actions)[0]).await;

    worker.ok(platform.remove_packages("2")).await;
    let facts = worker.facts().await;
    assert!(
        facts.is_unresponsive() && facts.files.leftovers.is_empty(),
        "{facts:?}"
    );
}

pub(crate) async fn scripts_handle_a_missing_engine(worker: &Worker) {
    let platform = &worker.platform;

    worker.ok(platform.check_settings("{".into())).await;
    worker.ok(worker.prune()).await;
    worker
        .fails(platform.engine_versions(), 1, "not recognized")
        .await;
    worker
        .fails(platform.restart_engine(), 1, "Cannot find any service")
        .await;
    worker
        .fails(platform.remove_mke(), 1, "docker.exe is not installed")
        .await;
    let parts = crate::powershell::docker::parts(worker).await;
    assert_eq!(
        parts,
        ["system.txt", "engine.txt", "containers.txt", "docker.log"]
    );
}

pub(crate) async fn settings_are_checked(worker: &Worker) {
    let check = |settings: &str| worker.platform.check_settings(settings.into());

    assert_eq!(worker.ok(check("{\"debug\": true}")).await, "");
    worker
        .fails(check("{\"nothing\": 1}"), 1, DAEMON_JSON)
        .await;
}

pub(crate) async fn an_engine_that_does_not_start_is_reported(worker: &Worker) {
    let platform = &worker.platform;
    worker.write(DAEMON_JSON, "{\"nothing\": 1}").await;

    worker.fails(platform.restart_engine(), 1, "nothing").await;

    assert!(worker.facts().await.is_unresponsive());
    let versions = worker.ok(platform.engine_versions()).await;
    assert_eq!(versions.trim_end(), engine_of("stable-25.0"));
    for command in [platform.membership(), platform.leave_swarm()] {
        worker.fails(command, 1, "timed out").await;
    }
}

pub(crate) async fn only_engine_data_is_removed(worker: &Worker) {
    let remove = || worker.ok(worker.platform.remove_engine_data(&removal()));
    assert_eq!(remove().await, "");

    // The configuration directory does not exist yet.
    let layer = format!(r"{DATA_ROOT}\windowsfilter\layer");
    worker.write(&layer, "").await;
    worker.write(&format!(r"{DATA_ROOT}\mine"), "").await;
    assert_eq!(remove().await, format!("{DATA_ROOT}\\mine\n"));
    assert_eq!(worker.read(&layer).await, None);

    worker.write(DAEMON_JSON, "{}").await;
    worker.write(&format!(r"{DATA_ROOT}\yours"), "").await;
    assert_eq!(
        remove().await,
        format!("{DATA_ROOT}\\mine\n{DATA_ROOT}\\yours\n")
    );
}

pub(crate) async fn removals_fail_if_a_file_is_locked(worker: &Worker) {
    let layer = format!(r"{DATA_ROOT}\windowsfilter\layer");
    worker.write(&layer, "").await;
    worker.write(&format!("{layer}.launchpad-1"), "").await;
    worker.write(r"C:\locked", "yes").await;

    for remove in [
        script("remove_paths").arg(&layer),
        script("remove_partial_copies").arg(&layer),
        script("remove_own_path").arg(&layer),
        worker.platform.remove_engine_data(&removal()),
        worker.prune(),
    ] {
        worker.fails(remove, 1, "used by another process").await;
    }

    assert!(worker.read(&layer).await.is_some());
}
