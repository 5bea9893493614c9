//! Tests zypper on SLES 15.

use std::time::Duration;

use crate::testing::{bash as sh, host_of};
use fleet::packages::Holder;

#[tokio::test(start_paused = true)]
async fn mcr_installs_after_removing_the_distribution_docker() {
    let (fleet, host) = host_of("sles-15", |_| {});
    let script = "zypper -n -q in docker >/dev/null && rpm -q docker >/dev/null && zypper -n -q rm \
                  --clean-deps docker >/dev/null
curl -fsSL -o /tmp/key https://repos.mirantis.com/sles/gpg && rpm --import /tmp/key
zypper addrepo --refresh 'https://repos.mirantis.com/sles/$releasever_major/$basearch/stable-25.0' mirantis >/dev/null
zypper -n -q install containerd.io docker-ee >/dev/null; echo $?
systemctl enable --now docker && docker version --format '{{.Server.Version}}'; rpm -q docker";

    let ran = sh(&fleet, host, script).await;

    assert_eq!(
        ran.stdout, "0\n25.0.14\npackage docker is not installed\n",
        "{}",
        ran.stderr
    );
}

#[tokio::test(start_paused = true)]
async fn lock_timeout_is_read_from_the_environment() {
    let (fleet, host) = host_of("sles-15", |_| {});
    fleet.host(host, |host| {
        host.packages.holder = Some(Holder {
            pid: 4242,
            name: "zypper".to_owned(),
            until: Some(Duration::from_secs(60)),
        });
    });

    let ran = sh(
        &fleet,
        host,
        "zypper -n -q in socat; echo $?; ZYPP_LOCK_TIMEOUT=300 zypper -n -q in socat >/dev/null; echo $?",
    )
    .await;

    assert_eq!(ran.stdout, "7\n0\n", "{}", ran.stderr);
    assert_eq!(
        ran.stderr,
        "System management is locked by the application with pid 4242 (/usr/bin/zypper).\nClose this \
         application before trying again.\n"
    );
}

#[tokio::test(start_paused = true)]
async fn packages_are_collected_and_installed_from_a_directory() {
    let (fleet, host) = host_of("sles-15", |_| {});
    let script = "mkdir -p /srv/repos /srv/packages
zypper -n -q --no-gpg-checks --cache-dir /srv/cache --installroot /srv/root install --download-only socat >/dev/null
rpm -q socat; ls /var/cache/zypp 2>&1 | wc -l
find /srv/cache/packages -name '*.rpm' -exec mv {} /srv/packages/ \\;
ls /srv/packages | grep -c -e ^socat -e ^glibc
printf '[own]\\nenabled=1\\nbaseurl=dir:/srv/packages\\ntype=plaindir\\n' > /srv/repos/own.repo
zypper -n -q --reposd-dir /srv/repos --cache-dir /srv/cache install socat >/dev/null; rpm -q socat | cut -d- -f1";

    let ran = sh(&fleet, host, script).await;

    assert_eq!(
        ran.stdout, "package socat is not installed\n0\n2\nsocat\n",
        "{}",
        ran.stderr
    );
}
