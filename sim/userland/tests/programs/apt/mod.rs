//! Tests apt on Debian and Ubuntu hosts.

mod engines;
mod place;

use crate::testing::{bash, host_of};

#[tokio::test(start_paused = true)]
async fn a_source_for_another_architecture_has_no_package_for_the_host() {
    // Matches apt 2.6.1 on Debian 12, with `APT::Architecture=arm64`.
    let missing = "install 100\nE: Unable to locate package docker-ee\n";
    let fetched = "/stable-25.0 amd64 Packages [";
    for (stanza, line, said) in [
        ("Architectures: amd64\n", "arch=amd64", missing),
        (
            "Architectures: amd64 arm64\n",
            "arch=amd64,arm64",
            "install 0\n",
        ),
        ("", "trusted=no", "install 0\n"),
    ] {
        let deb822 = format!(
            "Types: deb\nURIs: https://repos.mirantis.com/ubuntu\nSuites: jammy\n{stanza}\
             Components: stable-25.0\nSigned-By: /usr/share/keyrings/x.gpg\n"
        );
        let one_line = format!(
            "deb [{line} signed-by=/usr/share/keyrings/x.gpg] \
             https://repos.mirantis.com/ubuntu jammy stable-25.0\n"
        );
        for (name, text) in [("x.sources", deb822), ("x.list", one_line)] {
            let (fleet, host) = host_of("ubuntu-22.04", |spec| spec.machine = "aarch64".to_owned());
            let script = format!(
                "PATH=$PATH:/usr/sbin:/sbin\ncurl -fsSL https://repos.mirantis.com/ubuntu/gpg | gpg --dearmor -o \
                 /usr/share/keyrings/x.gpg\nprintf '%s' '{text}' > \
                 /etc/apt/sources.list.d/{name}\napt-get update > /tmp/said\napt-get install \
                 -y -qq docker-ee >/dev/null; echo install $?; cat /tmp/said >&2"
            );

            let ran = bash(&fleet, host, &script).await;

            let errors = ran.stderr.lines().filter(|line| line.starts_with("E: "));
            let errors: String = errors.map(|line| format!("{line}\n")).collect();
            assert_eq!(format!("{}{errors}", ran.stdout), said, "{text}{ran:?}");
            let is_fetched = ran.stderr.contains(fetched);
            assert_eq!(is_fetched, text.contains("amd64"), "{text}{ran:?}");
        }
    }
}

/// Returns a script that configures `channel` as the only MCR source, and runs `apt-get` with `words`.
fn with_channel(channel: &str, words: &str) -> String {
    format!(
        "PATH=$PATH:/usr/sbin:/sbin\ncurl -fsSL https://repos.mirantis.com/ubuntu/gpg | gpg \
         --dearmor > /usr/share/keyrings/x.gpg\necho 'deb [signed-by=/usr/share/keyrings/x.gpg] \
         https://repos.mirantis.com/ubuntu jammy {channel}' > /etc/apt/sources.list.d/mcr.list\n\
         (apt-get update && apt-get {words}) >/dev/null\n"
    )
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_restarts_engine_and_containerd() {
    let (fleet, host) = host_of("ubuntu-22.04", |_| {});
    fleet.add_engine_repository("https://repos.mirantis.com", "stable-29.0");
    let install = |channel: &str| {
        let apt = with_channel(channel, "install -y docker-ee docker-ee-cli containerd.io");
        format!(
            "{apt}docker version --format '{{{{.Server.Version}}}}'\nsystemctl show -p MainPID \
             --value containerd"
        )
    };

    let before = bash(&fleet, host, &install("stable-25.0")).await;
    let after = bash(&fleet, host, &install("stable-29.0")).await;

    let (old, old_containerd) = before.stdout.split_once('\n').unwrap();
    let (new, new_containerd) = after.stdout.split_once('\n').unwrap();
    assert_eq!((old, new), ("25.0.14", "29.0.4"), "{after:?}");
    assert_ne!(old_containerd, new_containerd);
}

#[tokio::test(start_paused = true)]
async fn a_removed_package_is_remembered_until_it_is_purged() {
    let (fleet, host) = host_of("ubuntu-22.04", |_| {});
    let known = || {
        fleet.host(host, |host| {
            host.packages.last_configured_version("docker-ee")
        })
    };
    let install = with_channel("stable-25.0", "install -y docker-ee");

    bash(&fleet, host, &install).await;
    bash(&fleet, host, "apt-get remove -y docker-ee").await;
    let removed = known();
    bash(&fleet, host, "apt-get purge -y docker-ee").await;

    assert_eq!(removed, "5:25.0.14-1~ubuntu-jammy");
    assert_eq!(known(), "");
}

#[tokio::test(start_paused = true)]
async fn size_format_matches_apt() {
    let (fleet, host) = host_of("ubuntu-22.04", |_| {});
    let script = "apt-get update >/dev/null; apt-get install -y jq socat \
                  | sed -n -e 's/^Get:.*\\[/[/p' -e '/^Need/p' -e '/^After/p'";

    let ran = bash(&fleet, host, script).await;

    assert_eq!(
        ran.stdout,
        "Need to get 762 kB of archives.\nAfter this operation, 2742 kB of additional disk space will be used.\n\
         [188 kB]\n[136 kB]\n[64.0 kB]\n[375 kB]\n"
    );
}
