//! Tests hosts with a history: held packages, other repository files, and unreachable mirrors.

use fleet::network::Condition;

use super::*;

const WORKER: HostId = HostId(1);

/// Returns an installed cluster whose repository also has the channel `stable-25.0`.
async fn upgradable(profile: &str) -> Fleet {
    shared(profile, async || {
        let hosts = bare_of(profile);
        hosts.add_engine_repository(REPOSITORY, "stable-25.0");
        succeeds(&hosts, CONFIG, "apply").await;
        hosts
    })
}

async fn succeeds(hosts: &Fleet, config: &str, line: &str) -> Ran {
    let ran = run(hosts, config, line).await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    ran
}

async fn on_worker(hosts: &Fleet, script: &str) {
    assert_eq!(hosts.run_script(WORKER, script).await, 0, "{script}");
}

/// Asserts that a command stops before any change, and prints all of `parts`.
async fn refused(hosts: &Fleet, config: &str, line: &str, parts: &[&str]) {
    hosts.forget_counts();
    let ran = run(hosts, config, line).await;
    assert_eq!((ran.status, sent(hosts).1), (1, 0), "{}", ran.stderr);
    for part in parts {
        assert!(ran.stderr.contains(part), "{part}: {}", ran.stderr);
    }
}

fn set_mirror(hosts: &Fleet, condition: Condition) {
    hosts.world(|world| {
        let site = world.network.sites.get_mut("archive.example.com");
        site.unwrap().condition = condition;
    });
}

#[tokio::test(start_paused = true)]
async fn held_packages_stop_an_upgrade_until_the_hint_is_followed() {
    for (profile, hold, release) in [
        ("ubuntu-22.04", "apt-mark hold", "apt-mark unhold"),
        ("rocky-9", "dnf versionlock add", "dnf versionlock delete"),
        ("sles-15.5", "zypper addlock", "zypper removelock"),
    ] {
        let hosts = upgradable(profile).await;
        on_worker(&hosts, "mkdir -p /etc/dnf/plugins").await;
        on_worker(&hosts, &format!("{hold} containerd.io docker-ee")).await;
        let (new, hint) = (
            with_channel("stable-25.0"),
            format!("{release} containerd.io docker-ee"),
        );

        succeeds(&hosts, CONFIG, "apply").await;
        refused(&hosts, &new, "apply --yes", &["10.77.1.11: ", &hint]).await;
        let others = run(&hosts, &new, "plan --only 10.77.1.1").await;
        assert_eq!(others.status, 3, "{}", others.stderr);
        on_worker(&hosts, &hint).await;
        succeeds(&hosts, &new, "apply --yes").await;
    }
}

#[tokio::test(start_paused = true)]
async fn holds_of_other_packages_do_not_stop_an_upgrade() {
    let hosts = upgradable("ubuntu-22.04").await;
    on_worker(&hosts, "apt-mark hold socat curl").await;

    succeeds(&hosts, &with_channel("stable-25.0"), "apply --yes").await;
}

#[tokio::test(start_paused = true)]
async fn excluded_packages_stop_an_install() {
    for key in ["exclude", "excludepkgs"] {
        let hosts = bare_of("rocky-9");
        let script = format!("echo '{key}=kernel* docker*' >>/etc/dnf/dnf.conf");
        on_worker(&hosts, &script).await;

        let hint = format!("remove `docker*` from `{key}` in /etc/dnf/dnf.conf");
        refused(&hosts, CONFIG, "apply", &[&hint]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_exclusion_in_the_engines_repository_stops_an_upgrade_but_no_reset() {
    let hosts = upgradable("rocky-9").await;
    let path = "/etc/yum.repos.d/docker-ee.repo";
    on_worker(&hosts, &format!("echo 'exclude=docker-ee*' >>{path}")).await;

    let hint = format!("remove `docker-ee*` from `exclude` in {path}");
    refused(&hosts, &with_channel("stable-25.0"), "apply", &[&hint]).await;
    succeeds(&hosts, CONFIG, "reset --force").await;
}

#[tokio::test(start_paused = true)]
async fn a_version_that_versionlock_excludes_stops_an_upgrade_to_it() {
    let hosts = upgradable("rocky-9").await;
    let exclude = |version| {
        format!(
            "mkdir -p /etc/dnf/plugins
             echo '!docker-ee-3:{version}-3.el9.*' >/etc/dnf/plugins/versionlock.list"
        )
    };
    let new = with_channel("stable-25.0");

    on_worker(&hosts, &exclude("23.0.1")).await;
    assert_eq!(run(&hosts, &new, "plan").await.status, 3);
    on_worker(&hosts, &exclude("25.0.*")).await;
    refused(&hosts, &new, "apply", &["versionlock delete docker-ee`"]).await;
}

/// The entries are those that zypper 1.14 writes.
#[tokio::test(start_paused = true)]
async fn zypper_locks_are_read_with_their_type_version_and_repository() {
    let hosts = bare_of("sles-15.5");
    let lock = |fields| {
        format!(
            "printf '\n{fields}\nmatch_type: glob\ncase_sensitive: on\nsolvable_name: docker*\n\n' \
             >/etc/zypp/locks"
        )
    };

    for fields in ["type: pattern", "repo: SLES15-SP5\ntype: package"] {
        on_worker(&hosts, &lock(fields)).await;
        assert_eq!(run(&hosts, CONFIG, "plan").await.status, 3, "{fields}");
    }
    for (fields, hint) in [
        (
            "type: package\nversion: >= 20",
            "`zypper removelock 'docker* >= 20'`",
        ),
        (
            "repo: mirantis\ntype: package",
            "`zypper removelock --repo mirantis 'docker*'`",
        ),
    ] {
        on_worker(&hosts, &lock(fields)).await;
        refused(&hosts, CONFIG, "apply", &[hint]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_version_lock_allows_installing_the_locked_release_again() {
    let hosts = upgradable("rocky-9").await;
    let lock = "mkdir -p /etc/dnf/plugins; dnf versionlock add docker-ee containerd.io";
    on_worker(&hosts, lock).await;
    succeeds(&hosts, CONFIG, "reset --force").await;

    let new = with_channel("stable-25.0");
    refused(&hosts, &new, "apply", &["versionlock delete docker-ee`"]).await;
    succeeds(&hosts, CONFIG, "apply").await;
}

#[tokio::test(start_paused = true)]
async fn a_second_apt_source_with_another_keyring_stops_an_upgrade() {
    for (name, text) in [
        (
            "docker-ee.list",
            "deb [arch=amd64 signed-by=/etc/apt/engine.gpg] https://repos.mirantis.com/ubuntu/ jammy stable-20.10",
        ),
        (
            "vendor.sources",
            "Types: deb\nURIs: https://repos.mirantis.com/ubuntu\nSuites: jammy\n\
             Components: stable-20.10\nSigned-By: /etc/apt/engine.gpg",
        ),
    ] {
        let hosts = upgradable("ubuntu-22.04").await;
        let path = format!("/etc/apt/sources.list.d/{name}");
        let adopt = format!(
            "rm /etc/apt/sources.list.d/mirantis.sources && echo '{text}' >{path} &&
             mv /usr/share/keyrings/mirantis-archive-keyring.gpg /etc/apt/engine.gpg"
        );
        on_worker(&hosts, &adopt).await;
        let (new, hint) = (
            with_channel("stable-25.0"),
            format!("mv {path} {path}.disabled"),
        );

        succeeds(&hosts, CONFIG, "apply").await;
        refused(&hosts, &new, "apply --yes", &["10.77.1.11: ", &hint]).await;
        on_worker(&hosts, &hint).await;
        succeeds(&hosts, &new, "apply --yes").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_second_rpm_repository_with_newer_engines_stops_an_install() {
    for (profile, path, directory) in [
        ("rocky-9", "/etc/yum.repos.d/mcr.repo", "rocky/9"),
        ("sles-15.5", "/etc/zypp/repos.d/mcr.repo", "sles/15"),
    ] {
        let hosts = bare_of(profile);
        hosts.add_engine_repository(REPOSITORY, "stable-25.0");
        let text = format!("[mcr]\nbaseurl={REPOSITORY}/{directory}/$basearch/stable-25.0");
        on_worker(&hosts, &format!("echo '{text}' >{path}")).await;

        refused(&hosts, CONFIG, "apply", &[path, "`stable-25.0`"]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_unreachable_mirror_stops_an_install_that_needs_its_packages() {
    for script in ["true", "apt-get remove -y -q curl"] {
        let hosts = bare();
        on_worker(&hosts, script).await;
        set_mirror(&hosts, Condition::Down);

        let parts = ["10.77.1.11", "archive.example.com", "Connection refused"];
        refused(&hosts, CONFIG, "apply", &parts).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_unreachable_mirror_is_a_warning_if_no_package_is_missing() {
    let hosts = upgradable("ubuntu-22.04").await;
    set_mirror(&hosts, Condition::Down);

    let ran = succeeds(&hosts, &with_channel("stable-25.0"), "apply --yes").await;

    assert!(ran.stderr.contains("archive.example.com"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn a_refresh_that_fails_during_the_run_is_reported() {
    let hosts = bare();
    let script = "sed -i s/archive.example.com/gone.example.com/ /etc/apt/sources.list";
    let hook = format!("user: lab}}\n    hooks: {{apply: {{before: [sudo {script}]}}}}");

    let ran = run(&hosts, &CONFIG.replace("user: lab}", &hook), "apply").await;

    assert_eq!(ran.status, 1, "{}", ran.stderr);
    let cause = "Could not resolve 'gone.example.com'";
    assert!(ran.stderr.contains(cause), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn workers_are_upgraded_after_managers_with_selinux() {
    let hosts = upgradable("rocky-9").await;
    let config = CONFIG.replace("stable-20.10", "stable-25.0");
    succeeds(&hosts, &config, "apply --only 10.77.1.1").await;

    succeeds(&hosts, &config, "apply").await;
}

#[tokio::test(start_paused = true)]
async fn a_dead_proxy_of_apt_stops_an_upgrade() {
    let hosts = upgradable("ubuntu-22.04").await;
    let proxy = r#"Acquire::https::Proxy "http://gone.example.com:3128";"#;
    let script =
        format!("mkdir -p /etc/apt/apt.conf.d; echo '{proxy}' >/etc/apt/apt.conf.d/95proxy");
    on_worker(&hosts, &script).await;

    let parts = ["10.77.1.11", "Could not resolve 'gone.example.com'"];
    refused(&hosts, &with_channel("stable-25.0"), "apply", &parts).await;
}

#[tokio::test(start_paused = true)]
async fn a_wrong_password_stops_an_upgrade_after_image_repo_has_changed() {
    let hosts = upgradable("ubuntu-22.04").await;
    let moved = "imageRepo: registry.example.net/mirantis\n    adminPassword: wrong-password";
    let config = with_channel("stable-25.0").replace("adminPassword: ${PASSWORD}", moved);

    refused(&hosts, &config, "apply", &["does not accept the password"]).await;
}

#[tokio::test(start_paused = true)]
async fn unreachable_repositories_of_dnf_and_zypper_stop_an_install() {
    let repositories = "echo '[a]\nbaseurl=https://eve:hid=den@gone.example.com/os\n\
                        [b]\nbaseurl=https://off.example.com/os\nenabled=0'";
    let gone = "https://gone.example.com (cannot resolve the name)";
    for (profile, script, refresh, parts) in [
        (
            "rocky-9",
            format!("{repositories} >/etc/yum.repos.d/own.repo"),
            "dnf makecache",
            [gone, "`dnf config-manager --set-disabled a`"],
        ),
        (
            "sles-15.5",
            format!("{repositories} >/etc/zypp/repos.d/own.repo"),
            "zypper --non-interactive refresh",
            [gone, "`zypper modifyrepo --disable a`"],
        ),
        (
            "rocky-9",
            "echo proxy=http://gone:3128 >>/etc/dnf/dnf.conf".to_owned(),
            "dnf makecache",
            ["cannot resolve the proxy", "`proxy` in /etc/dnf/dnf.conf"],
        ),
    ] {
        let hosts = bare_of(profile);
        on_worker(&hosts, &script).await;
        on_worker(&hosts, &format!("! {refresh}")).await;

        refused(&hosts, CONFIG, "apply", &parts).await;

        let said = run(&hosts, CONFIG, "plan").await.stderr;
        for hidden in ["off.example", "eve:", "den@"] {
            assert!(!said.contains(hidden), "{said}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_repository_that_dnf_skips_is_a_warning() {
    let gone = "printf '[a]\nbaseurl=https://gone.example.com/os\n' >/etc/yum.repos.d/own.repo";
    for skip in [
        "echo skip_if_unavailable=1 >>/etc/yum.repos.d/own.repo",
        "sed -i s/unavailable=False/unavailable=True/ /etc/dnf/dnf.conf",
    ] {
        let hosts = bare_of("rocky-9");
        on_worker(&hosts, &format!("{gone}; {skip}")).await;

        let ran = succeeds(&hosts, CONFIG, "apply").await;

        assert!(ran.stderr.contains("gone.example.com"), "{}", ran.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn skipped_repositories_stop_an_install_that_needs_their_packages() {
    let hosts = bare_of("rocky-9");
    let script = "sed -i s/unavailable=False/unavailable=True/ /etc/dnf/dnf.conf
                  sed -i 's,://[^/]*,://gone.example.com,' /etc/yum.repos.d/*.repo";
    on_worker(&hosts, script).await;

    refused(&hosts, CONFIG, "apply", &["that could provide socat"]).await;
}

#[tokio::test(start_paused = true)]
async fn repositories_that_dnf_may_reach_in_another_way_do_not_stop_a_plan() {
    let hosts = bare_of("rocky-9");
    for lines in [
        "baseurl=https://gone.example.com/os,https://repos.mirantis.com/os",
        "baseurl=https://gone.example.com/os\n  https://repos.mirantis.com/os",
        "baseurl=https://gone.example.com/os\n  file:///srv/os",
        "baseurl=https://gone.example.com/os\nproxy=http://proxy.example.com",
        "baseurl=https://$region.example.com/os",
        // A plugin of RHEL on AWS replaces this word.
        "mirrorlist=https://rhui.REGION.example.com/os",
    ] {
        let script = format!("echo '[a]\n{lines}' >/etc/yum.repos.d/own.repo");
        on_worker(&hosts, &script).await;

        let ran = run(&hosts, CONFIG, "plan").await;

        assert_eq!(ran.status, 3, "{lines}: {}", ran.stderr);
    }
}
