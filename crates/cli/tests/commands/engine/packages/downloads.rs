//! Tests that an engine upgrade gets its packages before any downtime, and what a failure leaves behind.

use std::time::Duration;

use fleet::network::Condition;
use fleet::{Fleet, HostId};
use tokio::sync::mpsc::unbounded_channel;

use crate::engine::turns::intercept;
use crate::site::{CHANNELS, Site, assert_has, settle};
use crate::{Given, shared};

struct System {
    profile: &'static str,
    program: &'static str,
    sources: &'static str,
}

const APT: System = System {
    profile: "ubuntu-22.04",
    program: "apt-get",
    sources: "/etc/apt/sources.list.d",
};
const DNF: System = System {
    profile: "rocky-9",
    program: "dnf",
    sources: "/etc/yum.repos.d",
};
const ZYPPER: System = System {
    profile: "sles-15.5",
    program: "zypper",
    sources: "/etc/zypp/repos.d",
};

/// The branches of a `case` that select the install of the engine, but not its download or dry run.
pub(crate) const INSTALL: &str = "*--download*|*--assumeno*|'install -s'*) ;; *install*docker-ee*";

/// Makes apt fail after it has upgraded one of the engine's packages.
pub(crate) async fn fail_halfway(hosts: &Fleet, host: HostId) {
    let wrapper = format!(
        "cat >/usr/local/bin/apt-get <<'END'
#!/bin/sh
case \"$*\" in {INSTALL}) /usr/bin/apt-get update; /usr/bin/apt-get install -y docker-ee-cli; exit 100 ;; esac
exec /usr/bin/apt-get \"$@\"
END
chmod 755 /usr/local/bin/apt-get"
    );
    assert_eq!(hosts.run_script(host, &wrapper).await, 0);
}

const HAS_NO_DOWNLOAD: &str = "! ls -d /var/cache/launchpad-packages-*";
const IS_IN_SERVICE: &str = "docker node ls | grep 'w1 .*Ready *Active'";

async fn outdated(system: &System) -> Site {
    let describe = || Site::describe(1, &["m1", "w1"], &[]);
    let mut site = describe();
    site.fleet = shared(system.profile, async || {
        let site = describe().provision(&CHANNELS, |_, spec| {
            system.profile.clone_into(&mut spec.profile)
        });
        site.expect("apply", 0).await;
        settle().await;
        site.fleet
    });
    site.channel = CHANNELS[1];
    site
}

/// Asserts that the engine and the sources of a host are those of `channel`, and that no download is left.
async fn assert_on_channel(site: &Site, system: &System, host: &str, channel: &str) {
    let version = channel.trim_start_matches("stable-");
    site.on(
        host,
        &format!("docker version --format '{{{{.Server.Version}}}}' | grep ^{version}"),
    )
    .await;
    site.on(host, &format!("grep {channel} {}/*", system.sources))
        .await;
    site.on(host, HAS_NO_DOWNLOAD).await;
}

/// Runs `action` as soon as the manager, which goes first, has the new sources.
fn in_first_turn(
    site: &Site,
    system: &System,
    action: impl Future<Output = ()> + Send + 'static,
) -> tokio::task::JoinHandle<()> {
    let site = site.clone();
    let has_begun = format!("grep {} {}/*", CHANNELS[1], system.sources);
    tokio::spawn(async move {
        while site.fleet.run_script(site.id("m1"), &has_begun).await != 0 {
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
        action.await;
    })
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_needs_no_repository_once_it_has_begun() {
    for system in [APT, DNF, ZYPPER] {
        let site = outdated(&system).await;
        let fleet = site.fleet.clone();
        let outage = in_first_turn(&site, &system, async move {
            for name in ["repos.mirantis.com", "archive.example.com"] {
                fleet.world(|world| {
                    world.network.sites.get_mut(name).unwrap().condition = Condition::Down
                });
            }
        });

        site.expect("apply", 0).await;

        assert!(outage.is_finished());
        assert_on_channel(&site, &system, "w1", CHANNELS[1]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn packages_that_have_gone_are_downloaded_again() {
    let site = outdated(&DNF).await;
    let other = site.clone();
    let removal = in_first_turn(&site, &DNF, async move {
        other
            .on(
                "w1",
                "rm /var/cache/launchpad-packages-*/cache/*/packages/docker-ee-cli*",
            )
            .await;
    });

    site.expect("apply", 0).await;

    removal.await.unwrap();
    assert_on_channel(&site, &DNF, "w1", CHANNELS[1]).await;
}

#[tokio::test(start_paused = true)]
async fn a_failed_download_stops_the_run_before_any_downtime() {
    for system in [APT, DNF, ZYPPER] {
        let site = outdated(&system).await;
        intercept(
            &site,
            "w1",
            system.program,
            "*install*",
            "sleep 120; exit 1",
        )
        .await;

        let ran = site.expect("apply", 1).await;

        assert_has(&ran.stderr, "cannot download packages");
        site.on("m1", IS_IN_SERVICE).await;
        for host in ["m1", "w1"] {
            assert_on_channel(&site, &system, host, CHANNELS[0]).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn allow_unreachable_leaves_out_a_worker_whose_download_fails() {
    let site = outdated(&APT).await;
    intercept(&site, "w1", APT.program, "*install*", "exit 1").await;

    site.expect("apply --allow-unreachable 1", 1).await;

    site.on("m1", IS_IN_SERVICE).await;
    assert_on_channel(&site, &APT, "m1", CHANNELS[1]).await;
    assert_on_channel(&site, &APT, "w1", CHANNELS[0]).await;
}

#[tokio::test(start_paused = true)]
async fn a_failure_on_the_first_host_leaves_all_sources_unchanged() {
    for system in [APT, DNF, ZYPPER] {
        let site = outdated(&system).await;
        intercept(&site, "m1", system.program, INSTALL, "exit 1").await;

        let ran = site.expect("apply", 1).await;

        assert_has(&ran.stderr, "the upgrade has changed no package");
        for host in ["m1", "w1"] {
            assert_on_channel(&site, &system, host, CHANNELS[0]).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_that_changes_no_package_is_reverted() {
    // With 0, the package manager claims success.
    for exit in ["exit 1", "exit 0"] {
        let mut site = outdated(&APT).await;
        site.hosts.insert(
            "w1",
            "mcrConfig: {debug: true}, hooks: {maintenance: {after: [touch back]}}",
        );
        site.on("w1", "cp /var/lib/launchpad/owned.json /root/owned")
            .await;
        intercept(&site, "w1", APT.program, INSTALL, exit).await;

        let ran = site.expect("apply", 1).await;

        assert!(!ran.stderr.contains("stays drained"), "{}", ran.stderr);
        assert_has(&ran.stderr, "w1: the drain of this run was undone");
        site.on("m1", IS_IN_SERVICE).await;
        assert_on_channel(&site, &APT, "w1", CHANNELS[0]).await;
        site.on(
            "w1",
            "test -e /home/lab/back && ! grep debug /etc/docker/daemon.json",
        )
        .await;
        site.on(
            "w1",
            r#"test "$(cat /root/owned)" = "$(cat /var/lib/launchpad/owned.json)""#,
        )
        .await;
        site.on("w1", "rm /usr/local/bin/apt-get").await;
        site.expect("apply", 0).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_saved_plan_continues_after_a_run_that_left_its_downloads() {
    let site = outdated(&APT).await;
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("plan.json");
    site.expect(&format!("plan --out {}", file.display()), 3)
        .await;
    let apply = format!("apply --plan {}", file.display());
    let (sender, signals) = unbounded_channel();
    let fleet = site.fleet.clone();
    let manager = site.id("m1");
    in_first_turn(&site, &APT, async move {
        // An interrupted dpkg would need a repair, which no saved plan has.
        let upgraded = "while ls -d /var/cache/launchpad-packages-*; do sleep 0.1; done";
        fleet.run_script(manager, upgraded).await;
        sender.send(2).unwrap();
        sender.send(2).unwrap();
    });
    let given = Given {
        signals: Some(signals),
        ..Given::default()
    };
    site.expect_with(given, &apply, 130).await;
    site.on("w1", "ls -d /var/cache/launchpad-packages-*").await;
    settle().await;

    site.expect(&apply, 0).await;

    for host in ["m1", "w1"] {
        assert_on_channel(&site, &APT, host, CHANNELS[1]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_plan_names_a_repository_without_an_index() {
    for system in [DNF, ZYPPER] {
        let site = outdated(&system).await;
        let text = "[tools]\nbaseurl=http://archive.example.com/tools/$releasever/$basearch";
        site.on(
            "w1",
            &format!("echo '{text}' >{}/tools.repo", system.sources),
        )
        .await;

        site.expect_refusal(
            "plan",
            "`tools`: http://archive.example.com (HTTP status 404)",
        )
        .await;

        // A server can hide a repository from requests that lack its login.
        intercept(&site, "w1", system.program, "*tools*", "exit 0").await;
        site.expect("plan", 3).await;
    }
}

/// Makes the package manager of `w1` leave out the engine, and succeed. The real programs do that for
/// the settings in the tests below, which the simulated ones ignore.
async fn leave_out_engine(site: &Site, system: &System) {
    let filter =
        r#"for word; do shift; case $word in docker-ee*) ;; *) set -- "$@" "$word" ;; esac; done"#;
    intercept(site, "w1", system.program, "*", filter).await;
}

#[tokio::test(start_paused = true)]
async fn a_download_without_the_new_engine_stops_the_run_and_names_the_setting() {
    for (system, path, text, setting) in [
        (
            APT,
            "/etc/apt/preferences.d/engine",
            "Package: docker-ee*\nPin: version 5:25.0*\nPin-Priority: 600",
            "Pin: version 5:25.0*",
        ),
        (
            DNF,
            "/etc/dnf/dnf.conf",
            "exclude=docker-ee-26* docker-ee-cli-26*",
            "exclude=docker-ee-26* docker-ee-cli-26*",
        ),
        (
            ZYPPER,
            "/etc/zypp/repos.d/own.repo",
            "[own]\nenabled=0\npriority=10",
            "priority=10",
        ),
    ] {
        let site = outdated(&system).await;
        let write = format!("mkdir -p $(dirname {path}); echo '{text}' >>{path}");
        site.on("w1", &write).await;
        leave_out_engine(&site, &system).await;

        let ran = site.expect("apply", 1).await;

        assert_has(&ran.stderr, "the package manager would keep docker-ee");
        assert_has(&ran.stderr, &format!("`{setting}` in {path}"));
        site.on("m1", IS_IN_SERVICE).await;
        for host in ["m1", "w1"] {
            assert_on_channel(&site, &system, host, CHANNELS[0]).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn dnf_upgrades_the_engine_whatever_best_is() {
    for flags in ["", " --skip-check package-download"] {
        let site = outdated(&DNF).await;
        // With `best=False`, the real dnf reports that the packages are already installed.
        let keeps = "*--best*) ;; install*docker-ee*";
        intercept(&site, "w1", DNF.program, keeps, "exit 0").await;

        site.expect(&format!("apply{flags}"), 0).await;

        assert_on_channel(&site, &DNF, "w1", CHANNELS[1]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_private_sources_have_what_the_package_manager_normally_reads() {
    let dnf =
        "mkdir /srv/repos && echo 'reposdir=/etc/yum.repos.d, /srv/repos' >>/etc/dnf/dnf.conf &&
        echo '# own' >/srv/repos/docker-ee.repo && echo '# stale' >/etc/yum.repos.d/redhat.repo";
    let in_dnf = "echo '# fresh' >/etc/yum.repos.d/redhat.repo && cd sources &&
        grep -q fresh redhat.repo && grep -q '# own' *.repo && grep -q 26.1 docker-ee.repo";
    let zypper = "for id in own mirantis; do
        mkdir -p /var/cache/zypp/raw/$id && touch /var/cache/zypp/raw/$id/trusted; done";
    let in_zypper = "[ -e cache/raw/own/trusted ] && [ ! -e cache/raw/mirantis/trusted ]";
    for (system, setup, test) in [(DNF, dnf, in_dnf), (ZYPPER, zypper, in_zypper)] {
        let site = outdated(&system).await;
        site.on("w1", setup).await;
        let script = format!("(cd /var/cache/launchpad-packages-* && {test}) || exit 1");
        intercept(&site, "w1", system.program, "*--download*", &script).await;

        site.expect("apply", 0).await;

        assert_on_channel(&site, &system, "w1", CHANNELS[1]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_plugin_that_rejects_the_private_sources_costs_a_flag() {
    let site = outdated(&DNF).await;
    intercept(&site, "w1", DNF.program, "*reposdir*", "exit 1").await;

    let failed = site.expect("apply", 1).await;
    site.expect("apply --skip-check package-download", 0).await;

    assert_has(&failed.stderr, "`--skip-check package-download`");
    site.on("m1", IS_IN_SERVICE).await;
    assert_on_channel(&site, &DNF, "w1", CHANNELS[1]).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn at_most_32_hosts_download_at_once() {
    let workers = (1..=33).map(|number| &*format!("w{number}").leak());
    let names: Vec<&str> = std::iter::once("m1").chain(workers).collect();
    let mut site = Site::installed(&names, &[]).await;
    site.channel = CHANNELS[1];
    let script = "touch /run/began; sleep 600; exit 1";
    for name in &names {
        intercept(&site, name, APT.program, "*--download*", script).await;
    }
    let count = async {
        tokio::time::sleep(Duration::from_secs(500)).await;
        let mut count = 0;
        for name in &names {
            let status = site
                .fleet
                .run_script(site.id(name), "[ -e /run/began ]")
                .await;
            count += usize::from(status == 0);
        }
        count
    };

    let (_, count) = tokio::join!(site.expect("apply", 1), count);

    assert_eq!(count, 32);
}
