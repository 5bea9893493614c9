//! Engine upgrades with apt, dnf and zypper get their packages before any downtime.

use std::time::Duration;

use anyhow::Result;
use futures_util::future::try_join_all;
use serde_json::json;

use super::TestContext;
use super::refusal::{ExpectedRefusal, refused};
use crate::lab::{Config, Flavour, cluster};
use crate::recipe::packages::NEW_CHANNEL;

/// Each worker, with the path and the text of a repository whose server responds with 404.
const DEAD: [(&str, &str, &str); 3] = [
    (
        "w1",
        "/etc/apt/sources.list.d/gone.list",
        "deb http://archive.lab/gone jammy main",
    ),
    (
        "w2",
        "/etc/yum.repos.d/gone.repo",
        "[gone]\nbaseurl=http://archive.lab/gone/$releasever",
    ),
    (
        "w3",
        "/etc/zypp/repos.d/gone.repo",
        "[gone]\nbaseurl=http://archive.lab/gone/$basearch",
    ),
];

/// Hosts, each with a file and a setting in it by which the download succeeds without the new engine.
const PINS: [(&str, &str, &str); 2] = [
    (
        "w1",
        "/etc/apt/preferences.d/engine",
        "Package: docker-ee*\nPin: version /26.1/\nPin-Priority: -1",
    ),
    (
        "w2",
        "/etc/dnf/dnf.conf",
        "exclude=docker-ee-26* docker-ee-cli-26*",
    ),
];

/// With this setting, a plain `dnf install` keeps installed packages.
const NO_BEST: &str = "sed -i s/^best=True/best=False/ /etc/dnf/dnf.conf";

/// Prints a host's sources, keys and packages, when its engine has started, and any download.
const STATE: &str = "
    find /etc/apt/sources.list* /usr/share/keyrings /etc/yum.repos.d /etc/zypp/repos.d /var/lib/launchpad \
      -type f ! -name 'gone.*' -exec sha256sum {} + 2>/dev/null | sort
    { dpkg-query -W || rpm -qa; } 2>/dev/null | sort | sha256sum
    systemctl show docker -p ExecMainStartTimestampMonotonic
    find /var/cache -maxdepth 1 -name 'launchpad*'";

/// Prints a number for each worker that changes with every update of its node, such as a drain.
const NODE_VERSIONS: &str = "docker node inspect --format '{{.Version.Index}}' w1 w2 w3";

/// With this file, apt fails after it has downloaded the packages, and before it changes any.
const BREAK_APT: &str = r#"echo 'DPkg::Pre-Invoke {"false";};' >/etc/apt/apt.conf.d/99fail"#;
const REPAIR_APT: &str = "rm /etc/apt/apt.conf.d/99fail";

/// Makes the repositories unreachable for one host.
const CUT_OFF: &str = "echo 127.0.0.1 repos.mirantis.com archive.lab | sudo tee -a /etc/hosts";

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    for (name, flavour) in [("w2", Flavour::Rocky), ("w3", Flavour::Sles)] {
        test.lab.add_hosts(&[name.parse()?], flavour).await?;
    }
    let config = test.lab.config();
    test.expect(&config, &["apply"], 0).await?;
    let manager = test.lab.host("m1")?.clone();
    cluster::wait_named(&manager).await?;
    let config = config.with("/spec/mcr/channel", json!(NEW_CHANNEL));
    let before = states(test).await?;
    let nodes = manager.sh(NODE_VERSIONS).await?;

    dead_repositories(test, &config).await?;
    check_unchanged(test, &before, "with dead repositories").await?;

    pinned_engines(test, &config).await?;
    check_unchanged(test, &before, "with pinned engines").await?;

    manager.sh(BREAK_APT).await?;
    let text = test.expect(&config, &["apply"], 1).await?;
    test.check(text.contains("has changed no package"), || {
        format!("the upgrade of m1 was not reverted:\n{text}")
    });
    test.moment("first-host-failed").await?;
    check_unchanged(test, &before, "after a failure on the first host").await?;
    let later = manager.sh(NODE_VERSIONS).await?;
    test.check_equal(
        "the versions of the workers' nodes",
        later.text(),
        nodes.text(),
    );
    manager.sh(REPAIR_APT).await?;

    let worker = test.lab.host("w1")?.clone();
    worker.sh(BREAK_APT).await?;
    let only = format!("{},{}", manager.ip, worker.ip);
    let text = test.expect(&config, &["apply", "--only", &only], 1).await?;
    test.check(text.contains("has changed no package"), || {
        format!("the upgrade of w1 was not reverted:\n{text}")
    });
    let workers = Vec::from_iter(before.into_iter().filter(|(name, _)| name != "m1"));
    check_unchanged(test, &workers, "after a failure on a drained worker").await?;
    worker.sh(REPAIR_APT).await?;

    test.lab.host("w2")?.sh(NO_BEST).await?;
    upgrade_without_repositories(test, config).await
}

/// Checks that the plan names the dead repositories. If that check is skipped, the downloads must fail.
async fn dead_repositories(test: &mut TestContext, config: &Config) -> Result<()> {
    for (host, path, text) in DEAD {
        test.lab
            .host(host)?
            .sh(&format!("echo '{text}' >{path}"))
            .await?;
    }
    let refusal = ExpectedRefusal {
        when: "with dead repositories",
        within: Duration::from_secs(120),
        says: &[
            "http://archive.lab/gone jammy",
            "dnf config-manager --set-disabled gone",
            "zypper modifyrepo --disable gone",
        ],
        never_says: &[],
    };
    let path = test.save(config)?;
    refused(test, &["plan", "-c", &path], &refusal).await?;

    let text = test
        .expect(config, &["apply", "--skip-check", "package-refresh"], 1)
        .await?;

    for error in [
        "E: The repository",
        "metadata for repo 'gone'",
        "Repository 'gone' is invalid",
    ] {
        test.check(text.contains(error), || {
            format!("no download has failed with `{error}`:\n{text}")
        });
    }
    for (host, path, _) in DEAD {
        test.lab.host(host)?.sh(&format!("rm {path}")).await?;
    }
    Ok(())
}

/// Checks that a setting which keeps the new engine out stops the run, and is named.
async fn pinned_engines(test: &mut TestContext, config: &Config) -> Result<()> {
    for (name, path, setting) in PINS {
        let host = test.lab.host(name)?.clone();
        let pin = format!("touch {path} && cp {path} /root/unpinned && echo '{setting}' >>{path}");
        host.sh(&pin).await?;

        let text = test.expect(config, &["apply"], 1).await?;

        test.check(
            text.contains("[engine-version]") && text.contains(path),
            || format!("the setting in {path} of {name} is not named:\n{text}"),
        );
        host.sh(&format!("cp /root/unpinned {path}")).await?;
    }
    Ok(())
}

/// Upgrades workers that lose their repositories just before they are drained.
async fn upgrade_without_repositories(test: &mut TestContext, mut config: Config) -> Result<()> {
    for (host, ..) in DEAD {
        let hooks = json!({ "maintenance": { "before": [CUT_OFF] } });
        config = config.with_host(test.lab.host(host)?, "hooks", hooks);
    }

    test.expect(&config, &["apply"], 0).await?;

    let version = NEW_CHANNEL.trim_start_matches("stable-");
    let is_upgraded = format!(
        "docker version --format '{{{{.Server.Version}}}}' | grep ^{version} &&
         grep -qrs {NEW_CHANNEL} /etc/apt/sources.list.d /etc/yum.repos.d /etc/zypp/repos.d &&
         ! ls -d /var/cache/launchpad* && ! curl -m 5 https://repos.mirantis.com/"
    );
    for (host, ..) in DEAD {
        test.lab.host(host)?.sh(&is_upgraded).await?;
    }
    Ok(())
}

/// Returns the name and the [`STATE`] of each host.
async fn states(test: &TestContext) -> Result<Vec<(String, String)>> {
    let hosts = &test.lab.hosts;
    let outputs = try_join_all(hosts.iter().map(|host| host.sh(STATE))).await?;
    let all = hosts.iter().zip(outputs);
    Ok(all
        .map(|(host, output)| (host.name.to_string(), output.stdout))
        .collect())
}

/// Checks that the hosts in `before` still have their state, and that all nodes are in service.
async fn check_unchanged(
    test: &mut TestContext,
    before: &[(String, String)],
    when: &str,
) -> Result<()> {
    for (name, state) in before {
        let now = test.lab.host(name)?.sh(STATE).await?;
        test.check_equal(
            &format!("the sources and packages of {name} {when}"),
            &now.stdout,
            state,
        );
    }
    for node in cluster::nodes(test.lab.host("m1")?).await? {
        let what = format!("the availability of {} {when}", node.hostname);
        test.check_equal(&what, node.availability.as_str(), "active");
    }
    Ok(())
}
