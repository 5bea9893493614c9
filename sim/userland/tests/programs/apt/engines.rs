//! Engines other than MCR: the distributions' `docker.io`, and packages that a test offers.

use fleet::{Fleet, HostId};

use crate::testing::{bash, host_of};

const VERSIONS: &str = "dockerd --version | cut -d, -f1; docker version --format \
                        '{{.Server.Version}} {{.Server.Platform.Name}}.'";

/// Runs `quiet` without output, and returns the output of `script`.
async fn after(fleet: &Fleet, host: HostId, quiet: &str, script: &str) -> String {
    let script = format!("PATH=$PATH:/usr/sbin:/sbin\n({quiet}) >/dev/null || exit\n{script}");
    let ran = bash(fleet, host, &script).await;
    assert_eq!(ran.status, 0, "{ran:?}");
    ran.stdout
}

fn install(packages: &str) -> String {
    format!("apt-get update && apt-get install -y --no-install-recommends {packages}")
}

#[tokio::test(start_paused = true)]
async fn docker_io_starts_when_it_is_installed() {
    for (system, packages, version) in [
        ("debian-12", "docker.io", "20.10.24+dfsg1"),
        ("debian-13", "docker.io docker-cli", "26.1.5+dfsg1"),
        ("ubuntu-22.04", "docker.io", "29.1.3"),
    ] {
        let (fleet, host) = host_of(system, |_| {});

        let said = after(&fleet, host, &install(packages), VERSIONS).await;

        assert_eq!(said, format!("Docker version {version}\n{version} .\n"));
    }
}

#[tokio::test(start_paused = true)]
async fn client_is_a_separate_package_on_debian_13() {
    let (fleet, host) = host_of("debian-13", |_| {});
    let script = "command -v docker; systemctl is-active docker";

    assert_eq!(
        after(&fleet, host, &install("docker.io"), script).await,
        "active\n"
    );
}

#[tokio::test(start_paused = true)]
async fn upgrade_of_docker_io_leaves_the_old_engine_running() {
    let (fleet, host) = host_of("debian-12", |_| {});
    after(&fleet, host, &install("docker.io"), "").await;
    fleet.offer_engine(&["docker.io=20.10.25+dfsg1-1"]);

    let upgrade = "apt-get update && apt-get upgrade -y";
    let upgraded = after(&fleet, host, upgrade, VERSIONS).await;
    let restarted = after(&fleet, host, "systemctl restart docker", VERSIONS).await;

    assert_eq!(
        upgraded,
        "Docker version 20.10.25+dfsg1\n20.10.24+dfsg1 .\n"
    );
    assert_eq!(
        restarted,
        "Docker version 20.10.25+dfsg1\n20.10.25+dfsg1 .\n"
    );
}

#[tokio::test(start_paused = true)]
async fn purging_docker_io_deletes_volumes() {
    for (verb, left) in [("remove", "data\n"), ("purge", "")] {
        let (fleet, host) = host_of("debian-12", |_| {});
        let install = install("docker.io");
        let again = format!(
            "{install} && docker volume create data && apt-get {verb} -y docker.io && {install}"
        );

        assert_eq!(
            after(&fleet, host, &again, "docker volume ls -q").await,
            left
        );
    }
}

#[tokio::test(start_paused = true)]
async fn offered_engine_installs_with_apt_and_dnf() {
    for (system, entries, version) in [
        (
            "debian-12",
            "docker-ce docker-ce-cli containerd.io docker-compose-plugin",
            "27.3.1",
        ),
        (
            "debian-12",
            "docker-ce=5:28.1.1-1~debian.12~bookworm",
            "28.1.1",
        ),
        ("ubuntu-24.04", "docker-ce=5:28.1.*", "28.1.1"),
        (
            "rocky-9",
            "docker-ce-3:28.1.1 docker-ce-cli-1:28.1.1",
            "28.1.1",
        ),
        ("rocky-9", "containerd.io docker-ce", "27.3.1"),
    ] {
        let (fleet, host) = host_of(system, |_| {});
        fleet.offer_engine(&Vec::from_iter(entries.split(' ')));
        let script = match system {
            "rocky-9" => format!("dnf install -y {entries} && systemctl start docker"),
            _ => install(entries),
        };

        let said = after(&fleet, host, &script, VERSIONS).await;

        let expected = format!("Docker version {version}\n{version} Docker Engine - Community.\n");
        assert_eq!(said, expected, "{entries}");
    }
}

#[tokio::test(start_paused = true)]
async fn ingress_takes_the_first_subnet_of_the_pool() {
    let (fleet, host) = host_of("debian-12", |_| {});
    let init = format!(
        "{} && docker swarm init --default-addr-pool 10.20.0.0/16,10.30.0.0/16 \
         --default-addr-pool-mask-length 26 --data-path-port 7789",
        install("docker.io")
    );
    let script = "docker network inspect ingress --format '{{range .IPAM.Config}}{{.Subnet}}{{end}}'\n\
                  docker info --format '{{json .Swarm.Cluster.DefaultAddrPool}} {{.Swarm.Cluster.DataPathPort}}'";

    let said = after(&fleet, host, &init, script).await;

    assert_eq!(
        said,
        "10.20.0.0/26\n[\"10.20.0.0/16\",\"10.30.0.0/16\"] 7789\n"
    );
}
