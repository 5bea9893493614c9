//! Hosts with a history: holds, other repository files, dead proxies and mirrors, and inactive workers.
//!
//! Nothing listens on port 9 of a host's loopback address.

use std::time::Duration;

use anyhow::Result;

use crate::case::TestContext;
use crate::case::refusal::{Baseline, ExpectedRefusal, refused};
use crate::lab::cluster;
use crate::progress::seconds;

/// How long a run may take to refuse.
const REFUSING: Duration = Duration::from_secs(40);

/// A state of a host that must stop a run.
struct Obstacle {
    host: &'static str,
    /// The script that creates it.
    cause: &'static str,
    /// Text that the error must contain.
    says: &'static str,
    /// The script that follows the hint. `None` pastes `says`, which is then the command in the hint.
    remedy: Option<&'static str>,
}

const INSTALL: &[Obstacle] = &[
    Obstacle {
        host: "m1",
        cause: r#"echo 'Acquire::https::Proxy "http://127.0.0.1:9";' >/etc/apt/apt.conf.d/95proxy"#,
        says: "apt cannot read the repository of the engine",
        remedy: Some("rm /etc/apt/apt.conf.d/95proxy"),
    },
    Obstacle {
        host: "m2",
        cause: "echo proxy=http://127.0.0.1:9 >>/etc/dnf/dnf.conf",
        says: "dnf cannot reach the repository `baseos`",
        remedy: Some("sed -i /^proxy=/d /etc/dnf/dnf.conf"),
    },
    Obstacle {
        host: "m2",
        cause: "printf '[mirantis]\nbaseurl=https://repos.mirantis.com/rocky/9/x86_64/stable-20.10\n' \
                >/etc/yum.repos.d/mcr.repo",
        says: "mv /etc/yum.repos.d/mcr.repo /etc/yum.repos.d/mcr.repo.disabled",
        remedy: None,
    },
    Obstacle {
        host: "w2",
        cause: "printf '[gone]\nbaseurl=http://127.0.0.1:9/os\n' >/etc/yum.repos.d/gone.repo",
        says: "dnf config-manager --set-disabled gone",
        remedy: None,
    },
    Obstacle {
        host: "w2",
        cause: "echo 'excludepkgs=kernel*,docker*' >>/etc/dnf/dnf.conf",
        says: "remove `docker*` from `excludepkgs` in /etc/dnf/dnf.conf",
        remedy: Some("sed -i 's/,docker\\*//' /etc/dnf/dnf.conf"),
    },
    Obstacle {
        host: "m3",
        cause: "printf '[mcr]\nbaseurl=https://repos.mirantis.com/sles/15/x86_64/stable-26.1\n' \
                >/etc/zypp/repos.d/mcr.repo",
        says: "mv /etc/zypp/repos.d/mcr.repo /etc/zypp/repos.d/mcr.repo.disabled",
        remedy: None,
    },
    Obstacle {
        host: "w1",
        cause: "printf '[gone]\nbaseurl=http://127.0.0.1:9/os\n' >/etc/zypp/repos.d/gone.repo",
        says: "zypper modifyrepo --disable gone",
        remedy: None,
    },
];

/// Settings that the package managers tolerate. They stay until the reset has finished.
const HARMLESS: &[(&str, &str)] = &[
    (
        "w2",
        "printf '[optional]\nbaseurl=http://127.0.0.1:9/os\nskip_if_unavailable=1\n' \
         >/etc/yum.repos.d/optional.repo",
    ),
    (
        "m3",
        "zypper addlock --repo SLES15-SP5 'docker*' && zypper addlock --type pattern 'container*'",
    ),
];

const UPGRADE: &[Obstacle] = &[
    Obstacle {
        host: "w2",
        cause: "dnf versionlock add containerd.io docker-ee",
        says: "dnf versionlock delete containerd.io docker-ee",
        remedy: None,
    },
    Obstacle {
        host: "m2",
        cause: "echo 'exclude=docker-ee*' >>/etc/yum.repos.d/docker-ee.repo",
        says: "remove `docker-ee*` from `exclude` in /etc/yum.repos.d/docker-ee.repo",
        remedy: Some("sed -i /^exclude=/d /etc/yum.repos.d/docker-ee.repo"),
    },
    Obstacle {
        host: "w1",
        cause: "zypper addlock containerd.io 'docker-ee >= 21'",
        says: "zypper removelock containerd.io 'docker-ee >= 21'",
        remedy: None,
    },
    Obstacle {
        host: "m3",
        cause: "zypper addlock --repo mirantis docker-ee-cli",
        says: "zypper removelock --repo mirantis docker-ee-cli",
        remedy: None,
    },
];

const RESET: &[Obstacle] = &[
    Obstacle {
        host: "m1",
        cause: "apt-mark hold docker-ee",
        says: "apt-mark unhold docker-ee",
        remedy: None,
    },
    // dnf would keep the package, and exit with 0.
    Obstacle {
        host: "m2",
        cause: "echo exclude=docker-ee >>/etc/dnf/dnf.conf",
        says: "remove `docker-ee` from `exclude` in /etc/dnf/dnf.conf",
        remedy: Some("sed -i /^exclude=/d /etc/dnf/dnf.conf"),
    },
    Obstacle {
        host: "w1",
        cause: "zypper addlock 'docker*'",
        says: "zypper removelock 'docker*'",
        remedy: None,
    },
];

/// Removes the files and settings that these checks leave on hosts with rpm.
const FORGET: &str = "
    rm -f /etc/yum.repos.d/gone.repo /etc/yum.repos.d/optional.repo /etc/yum.repos.d/*.disabled
    rm -f /etc/zypp/repos.d/gone.repo /etc/zypp/repos.d/*.disabled /etc/zypp/locks
    if [ -e /etc/dnf/dnf.conf ]; then
      sed -i /^excludepkgs=/d /etc/dnf/dnf.conf
      : >/etc/dnf/plugins/versionlock.list
    fi";

/// The availability that an administrator has given each worker before the upgrade.
const INACTIVE: [(&str, &str); 2] = [("w1", "pause"), ("w2", "drain")];

/// Checks that an install is refused, and follows the hints.
pub(super) async fn before_install(test: &mut TestContext, path: &str) -> Result<()> {
    for (host, script) in HARMLESS {
        test.lab.host(host)?.sh(script).await?;
    }
    let when = "with dead proxies, dead mirrors and other repository files";
    check_refused(test, &["apply", "-c", path], when, INSTALL).await
}

/// Checks that an engine upgrade is refused, follows the hints, and upgrades with inactive workers.
pub(super) async fn upgrade(test: &mut TestContext, path: &str) -> Result<()> {
    let command = ["apply", "-c", path];
    check_refused(test, &command, "with locked packages", UPGRADE).await?;
    let manager = test.lab.managers()[0].clone();
    for (name, availability) in INACTIVE {
        let flags = format!("--availability {availability}");
        manager.update_node(name, &flags).await?;
    }

    let run = test.launchpad()?.run(&command).await?.expect(0)?;

    test.say(format!("an engine upgrade took {}", seconds(run.took)));
    let (text, nodes) = (run.text(), cluster::nodes(&manager).await?);
    for (name, availability) in INACTIVE {
        let named = format!("the node `{name}` has the availability `{availability}`");
        test.check(text.contains(&named), || {
            format!("the upgrade does not say `{named}`:\n{text}")
        });
        let node = nodes.iter().find(|node| node.hostname == name);
        let found = node.map(|node| (node.state.as_str(), node.availability.as_str()));
        let what = format!("the node {name} after the upgrade");
        test.check_equal(&what, found, Some(("ready", availability)));
        // The uninstaller of MKE would wait two minutes for an inactive node.
        manager.update_node(name, "--availability active").await?;
    }
    Ok(())
}

/// Checks that a reset is refused, and follows the hints. A version lock does not stop a reset.
pub(super) async fn before_reset(test: &mut TestContext, path: &str) -> Result<()> {
    let lock = "dnf versionlock add docker-ee";
    test.lab.host("w2")?.sh(lock).await?;
    let command = ["reset", "--force", "-c", path];
    check_refused(test, &command, "with held packages", RESET).await
}

/// Undoes what the test case itself has changed on the hosts.
pub(super) async fn forget(test: &TestContext) -> Result<()> {
    for host in &test.lab.hosts {
        host.sh(FORGET).await?;
    }
    Ok(())
}

/// Creates the obstacles, checks that one run names all of them before any change, and removes them.
async fn check_refused(
    test: &mut TestContext,
    command: &[&str],
    when: &str,
    obstacles: &[Obstacle],
) -> Result<()> {
    for obstacle in obstacles {
        test.lab.host(obstacle.host)?.sh(obstacle.cause).await?;
    }
    let says: Vec<&str> = obstacles.iter().map(|obstacle| obstacle.says).collect();
    let refusal = ExpectedRefusal {
        when,
        within: REFUSING,
        says: &says,
        never_says: &[],
    };
    let before = Baseline::of(&test.lab.hosts).await?;
    refused(test, command, &refusal).await?;
    before.check_unchanged(test, when).await?;
    for obstacle in obstacles {
        let remedy = obstacle.remedy.unwrap_or(obstacle.says);
        test.lab.host(obstacle.host)?.sh(remedy).await?;
    }
    Ok(())
}
