//! `patch` with real package managers, while a service with two replicas runs on the workers.

mod dpkg;
mod hosts;
pub(crate) mod real;
pub(crate) mod upkeep;

use std::time::Duration;

use anyhow::{Context, Result};
use rustix::process::Signal;
use serde_json::json;

use self::hosts::{Snapshot, on_all};
use super::serving::{web, while_serving};
use crate::case::TestContext;
use crate::case::interrupted::wait_for;
use crate::case::state::site::Site;
use crate::lab::database::Database;
use crate::lab::launchpad::DEADLINE;
use crate::lab::updates::{REPOSITORY, install_initial_packages, offer};
use crate::lab::{Config, Flavour};
use crate::recipe::packages::{NEW_CHANNEL, OLD_CHANNEL};

const PATCH: &[&str] = &["patch", "--yes"];

const END: Duration = Duration::from_secs(60);

/// Keeps the engine from starting at the next boot, until `/srv/hold` is removed.
const HOLD_BOOT: &str = r#"set -e
touch /srv/hold
cat >/etc/systemd/system/hold.service <<END
[Unit]
Before=docker.service
[Service]
Type=oneshot
ExecStart=sh -c "touch /run/held; while [ -e /srv/hold ]; do sleep 0.1; done"
[Install]
WantedBy=multi-user.target
END
systemctl enable --quiet hold.service"#;

/// Ordinary updates, a new engine setting and deployments, on a plain swarm that has state.
pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let config = test.lab.swarm_config();
    set_up(test, &config).await?;
    let mut site = Site::deploy(test, Database::StandIn, "w1").await?;
    test.expect(&config, &["patch", "--dry-run"], 0).await?;
    let patched = site.writer.during(library(test, &config)).await;
    patched.context("a library")?;

    let config = config.with("/spec/hostDefaults/all/mcrConfig/log-level", json!("warn"));
    let apply = while_serving(test, &config, &["apply"], 0);
    site.writer.during(apply).await.context("a new setting")?;
    site.check(test, 1).await.context("after a new setting")?;

    let patched = kernel_and_deployment(test, &config, &mut site).await;
    patched.context("a kernel, with a deployment during the turn")?;
    site.check_new_token(test).await?;
    site.check_blocked(test, 2).await.context("after a kernel")
}

/// Deploys the stack while the database's host boots. The run patches all hosts, but fails because of the deployment.
async fn kernel_and_deployment(
    test: &mut TestContext,
    config: &Config,
    site: &mut Site,
) -> Result<()> {
    let home = test.lab.host("w1")?.clone();
    home.sh(HOLD_BOOT).await?;
    let deployment = site.deploy_into_blocker();
    // A wait on the host itself would end with its reboot.
    let held = async {
        while !home.exec(["test", "-e", "/run/held"]).succeeds().await {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    };
    let deploy = async {
        let held = tokio::time::timeout(DEADLINE, held).await;
        held.context("the database's host has not rebooted")?;
        deployment.await?;
        home.sh("rm /srv/hold").await
    };

    let both = async { tokio::try_join!(kernel(test, config, 1), deploy) };
    let (text, _) = site.writer.during(both).await?;

    test.check_contains(&text, "deployment");
    test.check_contains(&text, "local-volume");
    Ok(())
}

/// Everything that can go wrong, on a plain swarm of Debian 13.
pub(crate) async fn run_failures(test: &mut TestContext) -> Result<()> {
    let config = test.lab.swarm_config();
    dpkg::locked_during_apply(test, &config)
        .await
        .context("a lock during `apply`")?;
    inhibited(test, &config).await.context("an inhibitor")?;
    set_up(test, &config).await?;
    dpkg::locked_and_interrupted(test, &config)
        .await
        .context("another dpkg")?;
    refusals(test, &config).await.context("bad repositories")?;
    failed_script(test, &config)
        .await
        .context("a failed script")?;
    failed_roll(test, &config).await.context("a failed roll")?;
    killed(test, &config).await.context("a killed run")?;
    old_kernel(test, &config).await.context("an old kernel")?;
    new_engine(test, &config).await.context("a new engine")?;
    breaking(test, &config).await.context("a breaking update")
}

/// MKE, with apt on the manager, and dnf and zypper on the workers.
pub(crate) async fn run_mixed(test: &mut TestContext) -> Result<()> {
    test.lab.add_hosts(&["w1".parse()?], Flavour::Rocky).await?;
    test.lab.add_hosts(&["w2".parse()?], Flavour::Sles).await?;
    let config = test.lab.config();
    set_up(test, &config).await?;
    // The channel now has a newer engine.
    let (old, new) = (OLD_CHANNEL, NEW_CHANNEL);
    on_all(
        test,
        &format!("sed -i s/{old}/{new}/ $(grep -rl {old} /etc/apt /etc/yum.repos.d /etc/zypp)"),
    )
    .await?;
    let engines = on_all(test, "dockerd --version").await?;

    replaced(test, &config)
        .await
        .context("a replaced package")?;
    held(test, &config).await.context("a held package")?;
    library(test, &config).await.context("a library")?;
    loaded(test, &config).await.context("a library in use")?;
    refusals(test, &config).await.context("bad repositories")?;
    kernel(test, &config, 0).await.context("a kernel")?;
    failed_script(test, &config)
        .await
        .context("a failed script")?;

    let now = on_all(test, "dockerd --version").await?;
    test.check_equal("the engines", now, engines);
    Ok(())
}

async fn set_up(test: &mut TestContext, config: &Config) -> Result<()> {
    test.expect(config, &["apply"], 0).await?;
    install_initial_packages(&test.lab).await?;
    hosts::count_boots(test).await?;
    let web = web("test ! -e /srv/broken");
    let create = format!(
        "docker service create --quiet --replicas 2 --constraint node.role==worker \
         --mount type=bind,src=/srv,dst=/srv,ro {web}"
    );
    test.lab.host("m1")?.sh(&create).await?;
    test.moment("deployed").await
}

/// A reboot waits for a shutdown inhibitor, which the systemd of Debian 13 also applies to root.
async fn inhibited(test: &TestContext, config: &Config) -> Result<()> {
    let worker = test.lab.host("w1")?;
    let inhibit = "systemd-run --unit inhibitor systemd-inhibit --what shutdown sleep infinity";
    worker.sh(inhibit).await?;
    wait_for(worker, "systemd-inhibit --list | grep infinity").await?;

    let only = worker.ip.to_string();
    let mut run = test.start(config, &["roll", "--yes", "--reboot", "--only", &only])?;
    run.until_output("to allow its reboot", DEADLINE).await?;
    worker.sh("systemctl stop inhibitor").await?;

    run.finish(DEADLINE).await?.expect(0).map(drop)
}

/// The hosts with rpm start with a package that another one replaces.
async fn replaced(test: &mut TestContext, config: &Config) -> Result<()> {
    let text = while_serving(test, config, PATCH, 0).await?;

    test.check_contains(&text, "install 1 update (modern), and remove legacy");
    let found = on_all(test, "rpm -qa --qf '%{NAME}' legacy modern || :").await?;
    test.check_equal("the packages", &*found.join(" "), " modern modern");
    Ok(())
}

async fn library(test: &mut TestContext, config: &Config) -> Result<()> {
    offer(&test.lab, "library").await?;
    on_all(test, "echo edited >/etc/libdemo.conf").await?;
    let before = Snapshot::take(test).await?;

    let plan = test
        .expect(config, &["patch", "--dry-run", "--verbose"], 3)
        .await?;
    test.check_contains(&plan, "packages.libdemo: 1.0");
    hosts::check_versions(test, "libdemo", &["1.0"; 3]).await?;
    let text = while_serving(test, config, PATCH, 0).await?;

    test.check_contains(&text, "/etc/libdemo.conf was edited");
    test.check_contains(&text, "1 update installed, no reboot");
    hosts::check_versions(test, "libdemo", &["1.1"; 3]).await?;
    let files = on_all(test, "cat /etc/libdemo.conf").await?;
    test.check_equal("the edited files", files, vec!["edited".to_owned(); 3]);
    before.check_undisturbed(test).await
}

/// Each package manager has its own kind of hold.
async fn held(test: &mut TestContext, config: &Config) -> Result<()> {
    const HOLD: &str = "apt-mark hold libdemo || zypper addlock libdemo ||
        echo excludepkgs=libdemo >>/etc/dnf/dnf.conf";
    const RELEASE: &str = "apt-mark unhold libdemo || zypper removelock libdemo ||
        sed -i /^excludepkgs=libdemo/d /etc/dnf/dnf.conf";
    offer(&test.lab, "library").await?;
    on_all(test, HOLD).await?;

    let text = test.expect(config, PATCH, 0).await?;

    let addresses = test.lab.hosts.iter().map(|host| host.ip.to_string());
    let addresses = addresses.collect::<Vec<_>>().join(", ");
    test.check_contains(&text, &format!("{addresses}: updates are held for libdemo"));
    hosts::check_versions(test, "libdemo", &["1.0"; 3]).await?;
    on_all(test, RELEASE).await.map(drop)
}

/// A service on each worker has loaded the library of a package.
async fn loaded(test: &mut TestContext, config: &Config) -> Result<()> {
    const LOAD: &str = "systemd-run --unit user --service-type exec \
        --setenv LD_PRELOAD=/usr/lib/libloaded.so.1 sleep infinity";
    for name in ["w1", "w2"] {
        test.lab.host(name)?.sh(LOAD).await?;
    }
    offer(&test.lab, "loaded").await?;
    let before = Snapshot::take(test).await?;

    let text = while_serving(test, config, PATCH, 0).await?;

    test.check_contains(&text, "libloaded needs a reboot");
    hosts::check_versions(test, "libloaded", &["1.1"; 3]).await?;
    before.check_reboots(test, &[0, 1, 1]).await
}

/// A container keeps the kernel of this machine, like a host with a misconfigured boot loader.
async fn old_kernel(test: &mut TestContext, config: &Config) -> Result<()> {
    const IMAGE: &str = "/boot/vmlinuz-99.$(uname -r | cut -d . -f 2-)";
    let worker = test.lab.host("w2")?.clone();
    worker.sh(&format!("mkdir -p /boot; touch {IMAGE}")).await?;
    let before = Snapshot::take(test).await?;

    for _ in 0..2 {
        let text = test.expect(config, PATCH, 1).await?;
        test.check_contains(&text, "after a reboot, the kernel 99.");
        before.check_reboots(test, &[0, 0, 1]).await?;
    }
    worker.sh(&format!("rm {IMAGE}")).await.map(drop)
}

/// Returns the output of the run, which must exit with `status`.
async fn kernel(test: &mut TestContext, config: &Config, status: i32) -> Result<String> {
    offer(&test.lab, "kernel").await?;
    let before = Snapshot::take(test).await?;

    let text = while_serving(test, config, PATCH, status).await?;

    before.check_reboots(test, &[1; 3]).await?;
    hosts::check_versions(test, "linux-image-99", &["1.0"; 3]).await?;
    if config.to_yaml().contains("kind: swarm") {
        test.check_contains(&text, "moby-engine 28 is held back");
        hosts::check_versions(test, "moby-engine", &["27.2"; 3]).await?;
    }

    let before = Snapshot::take(test).await?;
    test.expect(config, &["patch", "--dry-run"], 0).await?;
    test.expect(config, PATCH, 0).await?;
    before.check_undisturbed(test).await?;
    Ok(text)
}

/// Each fault is on a worker, and must stop the run before it changes the manager.
async fn refusals(test: &mut TestContext, config: &Config) -> Result<()> {
    const UNREADABLE: &str = "a package repository cannot be read";
    const NO_DOWNLOAD: &str = "cannot download updates";
    let before = Snapshot::take(test).await?;
    // zypper would take an empty directory for a repository without packages.
    let dead = r#"rm -r "$PWD""#;
    let forged = "for file in $(find . -name InRelease -o -name repomd.xml); do \
                  sed -i 's/Origin: Lab/Origin: Bad/; s/<revision>/&1/' $file; done";
    let unsigned = "rm -f dists/*/InRelease dists/*/Release.gpg repodata/repomd.xml.*";
    let missing = "find . -name 'linux-image-99*' -delete";
    let full = "mkdir -p /boot; mount -t tmpfs -o size=1m boot /boot";
    let mut faults = vec![
        ("w1", dead, UNREADABLE),
        ("w2", dead, UNREADABLE),
        ("w2", forged, UNREADABLE),
        ("w2", unsigned, UNREADABLE),
        ("w1", missing, NO_DOWNLOAD),
        ("w2", missing, NO_DOWNLOAD),
        ("w2", full, "/boot has 1 MiB free"),
    ];
    // dnf verifies the packages instead of the index.
    if test.lab.host("w1")?.sh("command -v dnf").await.is_ok() {
        let no_key = "rm repodata/repomd.xml.key; rpm -e --allmatches gpg-pubkey";
        faults.push(("w1", no_key, NO_DOWNLOAD));
    }
    for (name, fault, message) in faults {
        offer(&test.lab, "kernel").await?;
        let host = test.lab.host(name)?.clone();
        host.sh(&format!("cd {REPOSITORY}; {fault}")).await?;
        let text = test.expect(config, PATCH, 1).await.context(fault)?;
        let address = host.ip.to_string();
        let names_both = |line: &str| line.contains(&address) && line.contains(message);
        test.check(text.lines().any(names_both), || {
            format!("no line has both {address} and `{message}`:\n{text}")
        });
        host.sh("! mountpoint -q /boot || umount /boot").await?;
    }
    hosts::check_versions(test, "linux-image-lab", &["1.0"; 3]).await?;

    offer(&test.lab, "initial").await?;
    let remove = format!("rm -r {REPOSITORY}");
    for name in ["w1", "w2"] {
        test.lab.host(name)?.sh(&remove).await?;
    }
    let skip = ["patch", "--yes", "--skip-check", "package-refresh"];
    let text = test.expect(config, &skip, 0).await?;
    test.check_contains(&text, UNREADABLE);
    before.check_undisturbed(test).await
}

/// The script fails on both workers. w1 is repaired by hand, and w2 by a corrected package.
async fn failed_script(test: &mut TestContext, config: &Config) -> Result<()> {
    offer(&test.lab, "failing").await?;
    test.lab.host("m1")?.sh("touch /srv/repaired").await?;
    let before = Snapshot::take(test).await?;

    for _ in 0..2 {
        let text = while_serving(test, config, PATCH, 1).await?;
        test.check_contains(&text, "an update has failed");
        before.check_reboots(test, &[1, 0, 0]).await?;
        hosts::check_versions(test, "flaky", &["1.1", "1.1", "1.0"]).await?;
        hosts::check_drained(test, "w1").await?;
    }

    let status = test.expect(config, &["status"], 1).await?;
    test.check_contains(&status, "the `patch` that");

    // rpm has no command that completes an installation, so there the next run does it.
    let repair = "touch /srv/repaired; ! command -v dpkg || dpkg --configure -a";
    test.lab.host("w1")?.sh(repair).await?;
    for _ in 0..2 {
        empty_home(test)?;
        let text = while_serving(test, config, PATCH, 1).await?;
        test.check_contains(&text, "an update has failed");
        before.check_reboots(test, &[1, 1, 0]).await?;
        hosts::check_drained(test, "w2").await?;
    }

    // The other hosts now have an update, too, but must wait for w2.
    offer(&test.lab, "corrected").await?;
    let plan = test.expect(config, &["patch", "--dry-run"], 3).await?;
    test.check_contains(&plan, "Patch unfinished workers");
    empty_home(test)?;
    while_serving(test, config, PATCH, 0).await?;
    before.check_reboots(test, &[1; 3]).await?;
    hosts::check_versions(test, "flaky", &["1.2"; 3]).await?;
    hosts::check_drained(test, "").await
}

async fn failed_roll(test: &mut TestContext, config: &Config) -> Result<()> {
    let only = format!("--only={}", test.lab.host("w2")?.ip);
    super::roll(test, config, &format!("{only} -- false"), 1).await?;

    let text = test.expect(config, PATCH, 1).await?;

    test.check_contains(&text, "with `--resume`");
    super::roll(test, config, &format!("{only} -- true"), 0).await?;
    test.expect(config, PATCH, 0).await.map(drop)
}

/// The install on w1 outlives its run, and the next run starts without any local state.
async fn killed(test: &mut TestContext, config: &Config) -> Result<()> {
    offer(&test.lab, "slow").await?;
    let worker = test.lab.host("w1")?.clone();
    worker.sh("touch /srv/hold").await?;
    let before = Snapshot::take(test).await?;

    let mut run = test.start(config, PATCH)?;
    run.until(wait_for(&worker, "test -e /srv/installing"))
        .await?;
    run.signal(Signal::KILL)?;
    run.finish(END).await?;
    let killed = worker.sh("echo /var/cache/launchpad-*").await?;
    empty_home(test)?;
    // The next run creates its own directory before it looks for updates.
    let looks = format!("ls -d /var/cache/launchpad-* | grep -vx {}", killed.text());
    let release = async {
        wait_for(&worker, &looks).await?;
        worker.sh("rm /srv/hold").await
    };
    tokio::try_join!(while_serving(test, config, PATCH, 0), release)?;

    before.check_reboots(test, &[1; 3]).await?;
    hosts::check_versions(test, "intel-microcode", &["1.2"; 3]).await?;
    hosts::check_drained(test, "").await?;
    hosts::check_clean(test).await
}

async fn new_engine(test: &mut TestContext, config: &Config) -> Result<()> {
    offer(&test.lab, "kernel").await?;

    test.expect(
        config,
        &["patch", "--yes", "--upgrade-engine", "--only=manager"],
        0,
    )
    .await?;

    hosts::check_versions(test, "moby-engine", &["28.0", "27.1", "27.1"]).await
}

async fn breaking(test: &mut TestContext, config: &Config) -> Result<()> {
    offer(&test.lab, "breaking").await?;
    let before = Snapshot::take(test).await?;

    for _ in 0..2 {
        let text = while_serving(test, config, PATCH, 1).await?;
        test.check_contains(&text, "`web`");
        hosts::check_versions(test, "wireguard-lab", &["1.2", "1.2", "1.1"]).await?;
        before.check_reboots(test, &[1, 1, 0]).await?;
    }
    Ok(())
}

/// Removes the state of earlier runs, as if the next one started on another machine.
fn empty_home(test: &TestContext) -> Result<()> {
    crate::cache::remove(&test.lab.home().join(".mirantis-launchpad"))
}
