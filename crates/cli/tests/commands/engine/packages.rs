//! Tests `apply` and `reset` with conflicting, missing or broken packages and repositories, and on
//! newer distributions.

use std::sync::Arc;

use crate::*;

pub(crate) mod downloads;
mod foreign;
mod history;

const REPOSITORY: &str = "https://repos.mirantis.com";

fn with_channel(channel: &str) -> String {
    CONFIG.replace("stable-20.10", channel)
}

#[tokio::test(start_paused = true)]
async fn mcr_replaces_the_distribution_containerd() {
    for (profile, install) in [
        ("sles-15.5", "zypper -n -q install containerd runc"),
        ("rocky-9", "dnf -y -q install runc"),
    ] {
        let hosts = bare_of(profile);
        on_all(&hosts, install).await;

        let plan = run(&hosts, CONFIG, "plan").await;
        let applied = run(&hosts, CONFIG, "apply").await;

        assert!(plan.stdout.contains("which removes"), "{}", plan.stdout);
        assert_eq!(applied.status, 0, "{profile}: {}", applied.stderr);
        on_all(&hosts, "rpm -q containerd.io && ! rpm -q runc").await;
    }
}

#[tokio::test(start_paused = true)]
async fn podman_on_el_8_stops_the_run_before_any_change() {
    let hosts = bare_of("rocky-8");
    on_all(&hosts, "dnf -y -q install podman").await;
    hosts.forget_counts();

    let refused = run(&hosts, CONFIG, "apply").await;

    assert_eq!(refused.status, 1, "{}", refused.stderr);
    let hint = "dnf remove podman runc";
    assert!(refused.stderr.contains(hint), "{}", refused.stderr);
    assert_eq!(sent(&hosts).1, 0, "{}", refused.stderr);

    on_all(&hosts, "dnf remove -y -q podman runc").await;
    let applied = run(&hosts, CONFIG, "apply").await;
    assert_eq!(applied.status, 0, "{}", applied.stderr);
}

#[tokio::test(start_paused = true)]
async fn podman_on_el_9_coexists_with_mcr() {
    let hosts = bare_of("rocky-9");
    on_all(&hosts, "dnf -y -q install podman").await;

    let applied = run(&hosts, CONFIG, "apply").await;

    assert_eq!(applied.status, 0, "{}", applied.stderr);
    on_all(&hosts, "rpm -q podman docker-ee").await;
}

#[tokio::test(start_paused = true)]
async fn second_apply_recognises_the_fips_channel() {
    let config = with_channel("stable-29.2.1/fips");
    for profile in ["ubuntu-22.04", "rocky-9", "sles-15.5"] {
        let hosts = bare_of(profile);
        hosts.add_engine_repository(REPOSITORY, "stable-29.2.1/fips");

        let first = run(&hosts, &config, "apply").await;
        let second = run(&hosts, &config, "apply").await;

        assert_eq!(first.status, 0, "{profile}: {}", first.stderr);
        assert_eq!(second.status, 0, "{profile}: {}", second.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn a_channel_without_packages_stops_the_run_before_any_change() {
    for (profile, channel, parts) in [
        (
            "ubuntu-22.04",
            "stable-29.1",
            ["Ubuntu 22.04", "amd64", "stable-29.2"],
        ),
        (
            "ubuntu-26.04",
            "stable-25.0",
            ["Ubuntu 26.04", "amd64", "stable-29.8.0"],
        ),
        (
            "rocky-9",
            "stable-29.1",
            ["Rocky Linux 9", "x86_64", "stable-29.2"],
        ),
        (
            "rocky-10",
            "stable-25.0",
            ["Rocky Linux 10", "x86_64", "stable-29.2"],
        ),
        (
            "sles-15.5",
            "stable-29.1",
            ["SUSE Linux", "x86_64", "stable-29.2"],
        ),
    ] {
        let hosts = bare_of(profile);
        hosts.add_engine_repository(REPOSITORY, channel);

        let ran = run(&hosts, &with_channel(channel), "apply").await;

        assert_eq!(ran.status, 1, "{profile}: {}", ran.stderr);
        for part in [channel, "no packages for"].iter().chain(&parts) {
            assert!(ran.stderr.contains(part), "{part}: {}", ran.stderr);
        }
        assert_eq!(sent(&hosts).1, 0, "{profile}: {}", ran.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn installs_mcr_on_hosts_pinned_to_a_minor_release() {
    let hosts = bare_of("rhel-9");
    on_all(&hosts, "echo 9.4 > /etc/dnf/vars/releasever").await;

    let ran = run(&hosts, CONFIG, "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn installs_required_kernel_modules_on_el_10() {
    let hosts = bare_of("rocky-10");
    hosts.add_engine_repository(REPOSITORY, "stable-29.2");

    let ran = run(&hosts, &with_channel("stable-29.2"), "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    on_all(&hosts, "rpm -q kernel-modules-extra").await;
}

#[tokio::test(start_paused = true)]
async fn reset_removes_only_packages_installed_with_the_engine() {
    for (profile, list) in [
        (
            "ubuntu-22.04",
            "dpkg-query -W -f '${Package} ${db:Status-Status}\\n'",
        ),
        ("rocky-9", "rpm -qa --qf '%{NAME}\\n'"),
        ("sles-15.5", "rpm -qa --qf '%{NAME}\\n'"),
    ] {
        let hosts = bare_of(profile);
        let prerequisites = "PATH=$PATH:/usr/sbin; if command -v apt-get >/dev/null; then apt-get \
                             update -qq; apt-get install -y -qq apt-utils socat jq; apt-get remove \
                             -y -qq jq; elif command -v dnf; then dnf install -y -q socat; else zypper \
                             -n -q install socat; fi >/dev/null 2>&1";
        on_all(&hosts, prerequisites).await;
        let before = on_all(&hosts, list).await;

        let applied = run(&hosts, CONFIG, "apply").await;
        let between = on_all(&hosts, list).await;
        let reset = run(&hosts, CONFIG, "reset --force").await;

        assert_eq!((applied.status, reset.status), (0, 0), "{}", reset.stderr);
        assert!(between.contains("cri-dockerd-ee"), "{profile}: {between}");
        let after = on_all(&hosts, list).await;
        let left = after.lines().filter(|line| !before.contains(line));
        let left: Vec<&str> = left
            .filter(|line| !line.starts_with("gpg-pubkey") && !line.ends_with("config-files"))
            .collect();
        assert!(left.is_empty(), "{profile}: {left:?}");
        // Packages that were already orphaned before the install are kept.
        let is_apt = profile.starts_with("ubuntu");
        assert_eq!(after.contains("libjq1 installed"), is_apt, "{after}");
    }
}

/// A function that injects a package fault, paired with the errors expected on Ubuntu, Rocky Linux
/// and SLES.
type Trouble = (fn(&Fleet), [&'static str; 3]);

const TROUBLES: [Trouble; 3] = [
    (
        |hosts| {
            change_engine(hosts, |package| {
                let needed = fleet::packages::Relation::parse("libnowhere2");
                package.depends.push(vec![needed]);
            });
        },
        [
            "docker-ee : Depends: libnowhere2 but it is not installable",
            "nothing provides libnowhere2 needed by docker-ee",
            "nothing provides libnowhere2 needed by",
        ],
    ),
    (
        |hosts| {
            hosts.world(|world| {
                for repository in &mut world.repositories {
                    if repository
                        .packages
                        .iter()
                        .any(|one| one.name == "docker-ee")
                    {
                        repository.signature = fleet::packages::Signature::OtherKey;
                    }
                }
            });
        },
        ["NO_PUBKEY", "GPG", "ignature"],
    ),
    (
        |hosts| {
            for host in [HostId(0), HostId(1)] {
                hosts.host(host, |host| host.packages.is_damaged = true);
            }
        },
        [
            "'/var/lib/dpkg/status' near line",
            "cannot open Packages database in /var/lib/rpm",
            "cannot open Packages database in /var/lib/rpm",
        ],
    ),
];

/// Modifies the engine package in all repositories.
fn change_engine(hosts: &Fleet, change: impl Fn(&mut fleet::packages::Package)) {
    hosts.world(|world| {
        for repository in &mut world.repositories {
            for package in Arc::make_mut(&mut repository.packages) {
                if package.name == "docker-ee" {
                    change(Arc::make_mut(package));
                }
            }
        }
    });
}

#[tokio::test(start_paused = true)]
async fn failed_install_shows_the_package_manager_error() {
    for (damage, reasons) in TROUBLES {
        for (profile, reason) in ["ubuntu-22.04", "rocky-9", "sles-15.5"].iter().zip(reasons) {
            let hosts = bare_of(profile);
            damage(&hosts);

            let ran = run(&hosts, CONFIG, "apply").await;

            assert_eq!(ran.status, 1, "{profile}: {}", ran.stderr);
            assert!(
                ran.stderr.contains(reason),
                "{profile}, {reason}: {}",
                ran.stderr
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn reset_fails_if_packages_cannot_be_removed() {
    let hosts = bare_of("rocky-9");
    let applied = run(&hosts, CONFIG, "apply").await;
    assert_eq!(applied.status, 0, "{}", applied.stderr);
    hosts.host(HostId(1), |host| host.packages.is_damaged = true);

    let refused = run(&hosts, CONFIG, "reset --force").await;
    on_all(&hosts, "rpm --rebuilddb").await;
    let reset = run(&hosts, CONFIG, "reset --force").await;

    assert_eq!(refused.status, 1, "{}", refused.stderr);
    assert!(
        refused.stderr.contains("rpm --rebuilddb"),
        "{}",
        refused.stderr
    );
    assert_eq!(reset.status, 0, "{}", reset.stderr);
}

#[tokio::test(start_paused = true)]
async fn recovers_from_an_interrupted_dpkg_run_that_audit_misses() {
    let hosts = bare();
    let cut =
        "echo 'Package: base-files' > /var/lib/dpkg/updates/0000; test -z \"$(dpkg --audit)\"";
    on_all(&hosts, cut).await;
    on_all(&hosts, "! apt-get install -y socat 2>/dev/null").await;

    let ran = run(&hosts, CONFIG, "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    on_all(&hosts, "test -z \"$(ls /var/lib/dpkg/updates)\"").await;
}

#[tokio::test(start_paused = true)]
async fn waits_for_a_dpkg_run_that_is_still_in_progress() {
    let hosts = bare();
    on_all(
        &hosts,
        "echo 'Package: base-files' > /var/lib/dpkg/updates/0000",
    )
    .await;
    let holder = fleet::packages::Holder {
        pid: 662,
        name: "apt-get".to_owned(),
        until: Some(hosts.elapsed() + Duration::from_mins(2)),
    };
    hosts.host(HostId(1), |host| host.packages.holder = Some(holder));
    assert_eq!(hosts.run_script(HostId(1), "dpkg --configure -a").await, 2);

    let ran = run(&hosts, CONFIG, "apply").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn rhel_on_aws_is_detected_with_a_metadata_token() {
    const METADATA: &str = "169.254.169.254";
    let install = ["install", "-y", "-q", "rh-amazon-rhui-client"];
    for is_in_aws in [true, false] {
        let hosts = bare_of("rhel-9");
        if is_in_aws {
            let document = "/latest/dynamic/instance-identity/document";
            let pages = [
                ("/latest/api/token", "t0ken-of-a-minute"),
                (document, "{\"region\": \"eu-central-1\"}"),
            ];
            let pages = pages.map(|(path, text)| (path.to_owned(), text.to_owned()));
            hosts.add_site(METADATA, pages.into());
        }
        hosts.keep_command_lines();

        let ran = run(&hosts, CONFIG, "apply").await;

        assert_eq!(ran.status, 0, "{}", ran.stderr);
        let lines = hosts.command_lines();
        let has = |part: &str| {
            let mut lines = lines.iter();
            lines.any(|words| words.iter().any(|word| word == part))
        };
        assert!(has("X-aws-ec2-metadata-token-ttl-seconds: 60"));
        assert_eq!(
            has("X-aws-ec2-metadata-token: t0ken-of-a-minute"),
            is_in_aws
        );
        let installs = lines
            .iter()
            .any(|words| words.ends_with(&install.map(str::to_owned)));
        assert_eq!(installs, is_in_aws, "{lines:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_repository_with_an_unexpected_key_is_refused() {
    let key = "AB".repeat(20);
    for (profile, directory) in [
        ("ubuntu-22.04", "ubuntu"),
        ("rocky-9", "rocky"),
        ("sles-15.5", "sles"),
        ("sles-12.5", "sles"),
    ] {
        let hosts = bare_of(profile);
        let page = fleet::packages::armour::armoured(&key);
        let pages = BTreeMap::from([(format!("/{directory}/gpg"), page)]);
        hosts.add_site("repos.mirantis.com", pages);
        hosts.world(|world| {
            let of_vendor =
                |one: &&mut fleet::packages::Repository| one.url.starts_with(REPOSITORY);
            let repositories = world.repositories.iter_mut().filter(of_vendor);
            repositories.for_each(|one| one.key.clone_from(&key));
        });

        let refused = run(&hosts, CONFIG, "apply").await;

        assert_eq!(refused.status, 1, "{profile}: {}", refused.stderr);
        let told = format!("signed by an unexpected key: {key}");
        assert!(refused.stderr.contains(&told), "{}", refused.stderr);
        assert!(
            refused.stderr.contains("spec.mcr.repoKeys"),
            "{}",
            refused.stderr
        );
        on_all(&hosts, "! command -v dockerd").await;

        let named = format!("{{channel: stable-20.10, repoKeys: [{key}]}}");
        let config = CONFIG.replace("{channel: stable-20.10}", &named);
        let ran = run(&hosts, &config, "apply").await;
        assert_eq!(ran.status, 0, "{profile}: {}", ran.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn the_temporary_files_of_apt_do_not_outlive_a_plan() {
    let hosts = bare();
    // Like an apt that is interrupted while it verifies a signature.
    let wrap = "mv /usr/bin/apt-get /usr/bin/apt-get.real && printf '%s\\n' '#!/bin/sh' \
        'echo >\"${TMPDIR:-/tmp}/apt.data.1\" && echo >/called' >/usr/bin/apt-get && chmod +x /usr/bin/apt-get";
    on_all(&hosts, wrap).await;

    run(&hosts, CONFIG, "plan").await;

    let left = "test -e /called && find /tmp /run -name 'apt.data.*'";
    let left = on_all(&hosts, left).await;
    assert!(!left.contains("apt.data"), "{left}");
}
