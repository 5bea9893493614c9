//! Injected faults, which prove that each test case can fail.

use std::time::Duration;

use anyhow::{Result, bail};
use futures_util::future::BoxFuture;

use super::isolation::OUTSIDE;
use super::secrets::ADMIN_PASSWORD;
use crate::lab::Lab;
use crate::lab::isolation::{CHAIN, iptables};

/// A fault, and the point in a test case at which it is injected.
pub(crate) struct Fault {
    pub(crate) name: &'static str,
    pub(crate) case: &'static str,
    /// The injection point, as passed to `TestContext::moment`.
    pub(crate) moment: &'static str,
    /// A one-line description.
    pub(crate) about: &'static str,
    /// Text that one of the test case's failure messages must contain.
    pub(crate) sign: &'static str,
    pub(crate) plant: for<'a> fn(&'a mut Lab) -> BoxFuture<'a, Result<()>>,
}

const REPLACE_REPLICAS: &str = "docker service update --detach --force --update-parallelism 0 web";

const FORGET_HOMES: &str = "docker node update --label-rm launchpad.home.site_db w1 &&
    docker node update --label-rm com.mirantis.launchpad.homes m1";

const LEAVE_BLOCKER: &str =
    "docker volume create -o type=none -o o=bind -o device=/run/launchpad/data-is-on-w1 site_data";

const LOSE_TARGET: &str = "docker service update --detach --label-add edited=yes site_db";

const LEAVE_PAUSE: &str = "docker node update --availability pause w2";

pub(crate) const FAULTS: &[Fault] = &[
    Fault {
        name: "plan-changes-a-host",
        case: "install",
        moment: "after-plan",
        about: "a plan updates the package lists of one host",
        sign: "a plan changed w2",
        plant: |lab| Box::pin(on(lab, "w2", "apt-get update -q")),
    },
    Fault {
        name: "label-not-set",
        case: "install",
        moment: "after-apply",
        about: "one node lacks its label",
        sign: "label com.mirantis.launchpad.managed of w1",
        plant: |lab| {
            let script = "docker node update --label-rm com.mirantis.launchpad.managed w1";
            Box::pin(on(lab, "m1", script))
        },
    },
    Fault {
        name: "controller-down",
        case: "install",
        moment: "after-apply",
        about: "MKE's API does not answer on one manager",
        sign: "/_ping of m3 is not OK",
        plant: |lab| {
            let script = "iptables -I INPUT -p tcp --dport 443 -j REJECT --reject-with tcp-reset";
            Box::pin(on(lab, "m3", script))
        },
    },
    Fault {
        name: "second-apply-rewrites",
        case: "again",
        moment: "after-second-apply",
        about: "a second apply writes a repository file again, with the same content",
        sign: "written again with the same content",
        plant: |lab| {
            let script = "cd /etc/apt/sources.list.d && for f in *; do cp -p $f /tmp/x && mv /tmp/x $f; done";
            Box::pin(on(lab, "w1", script))
        },
    },
    Fault {
        name: "second-apply-asks-more",
        case: "again",
        moment: "after-second-apply",
        about: "a second apply sends one host two commands more",
        sign: "an apply with nothing to do sent",
        plant: |lab| {
            Box::pin(async {
                let host = lab.host("w2")?.clone();
                host.ssh(&["true"]).run().await?;
                host.ssh(&["true"]).run().await?;
                Ok(())
            })
        },
    },
    Fault {
        name: "no-daemon-reload",
        case: "hard/change",
        moment: "before-change",
        about: "systemd on w1 does not read changed units again",
        // Launchpad itself detects this fault, and does not report success.
        sign: "engine-proxy",
        plant: |lab| {
            let script = r#"
                mv /usr/bin/systemctl /usr/bin/systemctl.real
                cat >/usr/bin/systemctl <<'END'
#!/bin/sh
# Enabling a unit makes systemd read all of them again, too.
case $1 in daemon-reload|enable) exit 0 ;; esac
exec /usr/bin/systemctl.real "$@"
END
                chmod 755 /usr/bin/systemctl"#;
            Box::pin(on(lab, "w1", script))
        },
    },
    Fault {
        name: "other-host-touched",
        case: "hard/change",
        moment: "before-comparing",
        about: "the engine of a host that has nothing to change is restarted",
        sign: "w2 was not to be touched",
        plant: |lab| Box::pin(on(lab, "w2", "systemctl restart docker")),
    },
    Fault {
        name: "replica-stopped",
        case: "hard/msr",
        moment: "after-apply",
        about: "an MSR replica does not serve",
        sign: "the replica on w2",
        plant: |lab| {
            let stop = "docker stop $(docker ps -q --filter name=dtr-nginx)";
            Box::pin(on(lab, "w2", stop))
        },
    },
    Fault {
        name: "worker-left-drained",
        case: "hard/degraded-upgrade",
        moment: "after-engines",
        about: "a worker takes no work after the upgrade of its engine",
        sign: "the nodes of the swarm",
        // Any other manager may be the lost one.
        plant: |lab| Box::pin(on(lab, "m4", "docker node update --availability drain w2")),
    },
    Fault {
        name: "volume-lost",
        case: "hard/degraded-upgrade",
        moment: "after-data-root",
        about: "a worker loses a volume",
        sign: "the node id and the volume of w1",
        plant: |lab| Box::pin(on(lab, "w1", "docker volume rm canary")),
    },
    Fault {
        name: "replicas-replaced-in-roll",
        case: "hard/reboots",
        moment: "clients-started",
        about: "both replicas are replaced at once during the reboots",
        sign: "3 workers were silent",
        plant: |lab| Box::pin(on(lab, "m1", REPLACE_REPLICAS)),
    },
    Fault {
        name: "downtime-forgotten",
        case: "hard/repeated",
        moment: "run-failed",
        about: "the record of the downtime is removed, so the next run takes another replica",
        sign: "replicas after run 2",
        plant: |lab| {
            let script = "for node in w1 w2 w3; do \
                docker node update --label-rm com.mirantis.launchpad.downtime $node || true; done";
            Box::pin(on(lab, "m1", script))
        },
    },
    Fault {
        name: "client-missing",
        case: "hard/database-first",
        moment: "workers-changed",
        about: "the client is stopped after the run",
        sign: "replicas are missing",
        plant: |lab| Box::pin(on(lab, "m1", "docker service scale --detach api=0")),
    },
    Fault {
        name: "database-missing",
        case: "hard/database-last",
        moment: "workers-changed",
        about: "the database is stopped after the run",
        sign: "replicas are missing",
        plant: |lab| Box::pin(on(lab, "m1", "docker service scale --detach db=0")),
    },
    Fault {
        name: "last-replica-stopped",
        case: "hard/breaking",
        moment: "run-failed",
        about: "the workers are drained, so no replica is left",
        sign: "no replica is ready",
        plant: |lab| {
            Box::pin(on(
                lab,
                "m1",
                "for node in w1 w2; do docker node update --availability drain $node; done; sleep 5",
            ))
        },
    },
    Fault {
        name: "bad-setting-left",
        case: "hard/turns",
        moment: "run-failed",
        about: "a host keeps the bad setting",
        sign: "does not survive a reboot",
        plant: |lab| {
            let script = r#"echo '{"bip": "172.26.0.0/16"}' >/etc/docker/daemon.json; sync"#;
            Box::pin(on(lab, "m1", script))
        },
    },
    Fault {
        name: "port-opened",
        case: "hard/diagnosis",
        moment: "port-closed",
        about: "the promotion goes ahead",
        sign: "the promotion was not refused",
        plant: |lab| Box::pin(on(lab, "w1", "iptables -D INPUT 1")),
    },
    Fault {
        name: "container-left-stopped",
        case: "hard/workloads",
        moment: "hosts-changed",
        about: "a container is down after the run",
        sign: "`attached` is down, and the run does not say so",
        plant: |lab| Box::pin(on(lab, "w1", "docker stop attached")),
    },
    Fault {
        name: "replicas-replaced-in-upgrade",
        case: "hard/maintenance",
        moment: "clients-started",
        about: "both replicas are replaced at once during the upgrade",
        sign: "3 workers were silent",
        plant: |lab| Box::pin(on(lab, "m1", REPLACE_REPLICAS)),
    },
    Fault {
        name: "command-repeated",
        case: "hard/roll",
        moment: "after-roll",
        about: "the command runs twice on a worker",
        sign: "the runs of the command on w2",
        plant: |lab| Box::pin(on(lab, "w2", "echo patched >>/root/patched")),
    },
    Fault {
        name: "service-lost",
        case: "hard/recovery",
        moment: "after-recover",
        about: "a service is replaced during the recovery",
        sign: "after recover, the swarm and its objects",
        plant: |lab| {
            let replace = "docker service rm canary && \
                docker service create --detach --name canary \
                --env UCP_IMAGE=mirantis/ucp-agent:3.8.8 mirantis/ucp-agent:3.8.8 proxy";
            Box::pin(on(lab, "m1", replace))
        },
    },
    Fault {
        name: "forced-with-autolock",
        case: "hard/recovery-refusals",
        moment: "after-autolock",
        about: "the swarm is forced despite autolock",
        sign: "the swarm state of the survivor",
        plant: |lab| Box::pin(on(lab, "m1", "! docker swarm init --force-new-cluster")),
    },
    Fault {
        name: "majority-lost",
        case: "hard/degraded-upgrade",
        moment: "manager-stopped",
        about: "the running managers are restarted while the third is down",
        sign: "the majority was lost",
        plant: |lab| {
            Box::pin(async {
                for host in lab.managers() {
                    host.sh("systemctl try-restart docker").await?;
                }
                Ok(())
            })
        },
    },
    Fault {
        name: "worker-of-seven-left-drained",
        case: "hard/upgrade",
        moment: "after-engines",
        about: "a worker takes no work after the upgrade of its engine",
        sign: "the nodes of the swarm",
        plant: |lab| Box::pin(on(lab, "m1", "docker node update --availability drain w2")),
    },
    Fault {
        name: "worker-of-twelve-left-drained",
        case: "hard/window",
        moment: "after-engines",
        about: "the same",
        sign: "the nodes of the swarm",
        plant: |lab| Box::pin(on(lab, "m1", "docker node update --availability drain w2")),
    },
    Fault {
        name: "worker-left-drained-by-a-power-cut",
        case: "hard/power-cut",
        moment: "after-power-cut",
        about: "a worker takes no work after the power cut",
        sign: "the nodes of the swarm",
        plant: |lab| Box::pin(on(lab, "m2", "docker node update --availability drain w2")),
    },
    Fault {
        name: "other-engine-restarted",
        case: "hard/outages",
        moment: "after-restart",
        about: "the engine of a worker is restarted, where only that of the leader was dead",
        sign: "engine starts on w2",
        plant: |lab| Box::pin(on(lab, "w2", "systemctl restart docker")),
    },
    Fault {
        name: "one-of-thirty-restarted-again",
        case: "hard/thirty",
        moment: "after-change",
        about: "the engine of one of thirty hosts is restarted twice",
        sign: "engine starts on w20",
        plant: |lab| Box::pin(on(lab, "w20", "systemctl restart docker")),
    },
    Fault {
        name: "name-taken-away",
        case: "hard/adopted",
        moment: "before-plan",
        about: "the certificates of a manager lack a name that the configuration has",
        sign: "the exit status of a plan for it",
        plant: |lab| {
            let script = "docker node update --label-add com.docker.ucp.SANs=m1 m1";
            Box::pin(on(lab, "m1", script))
        },
    },
    Fault {
        name: "setting-not-adopted",
        case: "hard/adopt",
        moment: "before-apply",
        about: "the file lacks a proxy variable that the engine of w1 has",
        sign: "the starts of the engine of w1",
        plant: |lab| {
            let script = "echo Environment=FTP_PROXY=http://127.0.0.1:3128 \
                          >>/etc/systemd/system/docker.service.d/http-proxy.conf";
            Box::pin(on(lab, "w1", script))
        },
    },
    Fault {
        name: "temporary-file-left",
        case: "hard/interrupted",
        moment: "after-interrupt",
        about: "an interrupted run leaves a temporary file beside its target",
        sign: "/etc/docker/daemon.json.tmp",
        plant: |lab| {
            Box::pin(on(
                lab,
                "w1",
                "mkdir -p /etc/docker && touch /etc/docker/daemon.json.tmp",
            ))
        },
    },
    Fault {
        name: "installer-removed",
        case: "hard/interrupted",
        moment: "held",
        about: "the installer at work is replaced by a new one",
        sign: "installer",
        plant: |lab| Box::pin(on(lab, "m1", "docker unpause ucp; docker rm -f ucp")),
    },
    Fault {
        name: "repository-left",
        case: "hard/reset",
        moment: "after-reset",
        about: "a reset leaves the product's repository on a host",
        sign: "/etc/apt/sources.list.d/mirantis.sources",
        plant: |lab| {
            Box::pin(on(
                lab,
                "w1",
                "echo left >/etc/apt/sources.list.d/mirantis.sources",
            ))
        },
    },
    Fault {
        name: "data-left",
        case: "hard/reset",
        moment: "after-prune",
        about: "a reset with prune leaves the engine's data",
        sign: "file /var/lib/docker: new",
        plant: |lab| Box::pin(on(lab, "w1", "mkdir -p /var/lib/docker/volumes")),
    },
    Fault {
        name: "secret-in-arguments",
        case: "secrets",
        moment: "during-apply",
        about: "a process on a host has the administrator's password in its arguments",
        sign: "the admin password was in the Arguments",
        plant: |lab| {
            Box::pin(async {
                let host = lab.host("w1")?.clone();
                host.exec(["sh", "-c", "sleep 1; :", ADMIN_PASSWORD])
                    .run()
                    .await?;
                Ok(())
            })
        },
    },
    Fault {
        name: "secret-in-a-file",
        case: "secrets",
        moment: "after-apply",
        about: "a host keeps the administrator's password in a file, as JSON",
        sign: "the admin password is in files of w1",
        plant: |lab| {
            Box::pin(async {
                let host = lab.host("w1")?.clone();
                let content = serde_json::json!({ "password": ADMIN_PASSWORD }).to_string();
                host.exec(["tee", "/root/answers.json"])
                    .input(content)
                    .run()
                    .await?;
                Ok(())
            })
        },
    },
    Fault {
        name: "refusal-changes-a-host",
        case: "hard/logins",
        moment: "after-refusal",
        about: "a run that refuses has updated the package lists of one host",
        sign: "without a way to become root, launchpad has changed m1",
        plant: |lab| Box::pin(on(lab, "m1", "apt-get update -q")),
    },
    Fault {
        name: "refusal-writes-a-file",
        case: "hard/shortage",
        moment: "after-refusal",
        about: "a run that refuses has written the settings of an engine",
        sign: "without its package repository, launchpad has changed w1",
        plant: |lab| {
            let script = "mkdir -p /etc/docker && echo '{}' >/etc/docker/daemon.json";
            Box::pin(on(lab, "w1", script))
        },
    },
    Fault {
        name: "ca-missing",
        case: "hard/files",
        moment: "after-apply",
        about: "the new host lacks the CA of the registry",
        sign: "the errors of TLS on w1",
        plant: |lab| Box::pin(on(lab, "w1", "rm /etc/docker/certs.d/private.lab/ca.crt")),
    },
    Fault {
        name: "qualify-leaves-data",
        case: "hard/qualify",
        moment: "after-qualify",
        about: "a host keeps data of the engine after the qualification",
        sign: "left on w1",
        plant: |lab| Box::pin(on(lab, "w1", "mkdir -p /var/lib/docker/volumes")),
    },
    Fault {
        name: "port-left-open",
        case: "hard/ports",
        moment: "after-test",
        about: "a host goes on listening after the test of its ports",
        sign: "ports left open on w1",
        plant: |lab| {
            let script = "setsid systemd-socket-activate -l 12376 sleep 600 >/dev/null 2>&1 &";
            Box::pin(on(lab, "w1", script))
        },
    },
    Fault {
        name: "reason-lost",
        case: "hard/current-engine",
        moment: "before-restore",
        about: "a failed restore does not show its reason",
        sign: "`etcd-did-not-start` is missing",
        plant: |lab| {
            Box::pin(on(
                lab,
                "m1",
                "sed -i s/etcd-did-not-start/other/ /usr/local/bin/docker",
            ))
        },
    },
    Fault {
        name: "no-ssh",
        case: "hard/images",
        moment: "before-apply",
        about: "two hosts have no program to copy with",
        sign: "was sent more than once",
        plant: |lab| {
            Box::pin(async move {
                on(lab, "w1", "rm /usr/bin/ssh").await?;
                on(lab, "w2", "rm /usr/bin/ssh").await
            })
        },
    },
    Fault {
        name: "repository-asked",
        case: "hard/air-gap",
        moment: "after-install",
        about: "a host of the closed network asks for packages",
        sign: "packets of w1 to package repositories",
        plant: |lab| Box::pin(on(lab, "w1", "curl -sm 2 http://archive.lab/ || :")),
    },
    Fault {
        name: "repository-asked-later",
        case: "hard/air-gap",
        moment: "after-upgrade",
        about: "a host of the closed network asks for packages after the upgrade",
        sign: "packets of w1 to package repositories",
        plant: |lab| Box::pin(on(lab, "w1", "curl -sm 2 http://archive.lab/ || :")),
    },
    Fault {
        name: "host-thaws",
        case: "hard/frozen",
        moment: "frozen",
        about: "the host that freezes in the middle of an apply goes on at once",
        sign: "the exit status with a host that freezes in the middle",
        plant: |lab| {
            Box::pin(async {
                let host = lab.host("w2")?.clone();
                host.unpause().await
            })
        },
    },
    Fault {
        name: "direct-way",
        case: "hard/ways",
        moment: "after-apply",
        about: "a run tries the direct way to a host behind a bastion",
        sign: "packets of this machine that were dropped by m1",
        plant: |lab| {
            Box::pin(async {
                let address = (lab.host("m1")?.ip, 22);
                let connecting = tokio::net::TcpStream::connect(address);
                let tried = tokio::time::timeout(Duration::from_secs(2), connecting).await;
                match tried {
                    Ok(Ok(_)) => bail!("the direct way to m1 is open"),
                    Ok(Err(_)) | Err(_) => Ok(()),
                }
            })
        },
    },
    Fault {
        name: "engine-not-enabled",
        case: "hard/mixed",
        moment: "after-apply",
        about: "the engine of a host with Rocky Linux does not start with it",
        sign: "the engine of w2",
        plant: |lab| Box::pin(on(lab, "w2", "systemctl disable docker.service")),
    },
    Fault {
        name: "sources-changed-early",
        case: "hard/downloads",
        moment: "first-host-failed",
        about: "the sources of a worker change before its turn",
        sign: "the sources and packages of w2",
        plant: |lab| Box::pin(on(lab, "w2", "echo >>/etc/yum.repos.d/docker-ee.repo")),
    },
    Fault {
        name: "foreign-engine-changed",
        case: "hard/foreign-engines",
        moment: "after-refusal",
        about: "a refused run writes settings for a foreign engine",
        sign: "launchpad has changed w2",
        plant: |lab| {
            Box::pin(on(
                lab,
                "w2",
                "mkdir -p /etc/docker && echo {} >/etc/docker/daemon.json",
            ))
        },
    },
    Fault {
        name: "backup-tool-killed",
        case: "hard/backup-signals",
        moment: "after-second-signal",
        about: "the second signal reaches the backup tool",
        sign: "the tool has not survived",
        plant: |lab| {
            Box::pin(on(
                lab,
                "m1",
                "docker stop $(docker ps -q -f label=com.mirantis.launchpad.backup)",
            ))
        },
    },
    Fault {
        name: "traffic-leaves-the-lab",
        case: "hard/isolation",
        moment: "before-sending",
        about: "the packet filter accepts traffic to the network of the test case's server",
        sign: "from a container of m1 to 10.78.0.2:443 was not refused",
        plant: |_| {
            Box::pin(async {
                let rule = format!("-I {CHAIN} -d {OUTSIDE} -j ACCEPT");
                iptables("filter", &rule).run().await.map(drop)
            })
        },
    },
    Fault {
        name: "overlay-cut",
        case: "swarm",
        moment: "after-apply",
        about: "a firewall drops the overlay traffic to one node",
        sign: "that m1 reaches over the overlay network",
        plant: |lab| {
            Box::pin(on(
                lab,
                "w1",
                "iptables -I INPUT -p udp --dport 4789 -j DROP",
            ))
        },
    },
    Fault {
        name: "isolated-node-returns",
        case: "hard/swarm-network",
        moment: "run-failed",
        about: "a node returns to service without its overlay network",
        sign: "the availability of w1",
        plant: |lab| Box::pin(on(lab, "m1", "docker node update --availability active w1")),
    },
    Fault {
        name: "reset-removes-a-volume",
        case: "hard/swarm-debian-13",
        moment: "after-reset",
        about: "a reset removes a named volume",
        sign: "the engine and the data of w1",
        plant: |lab| Box::pin(on(lab, "w1", "docker volume rm precious")),
    },
    Fault {
        name: "adoption-restarts",
        case: "hard/swarm-adopt",
        moment: "after-adoption",
        about: "adopting a swarm restarts a standalone container",
        sign: "the engine and the containers of w1",
        plant: |lab| Box::pin(on(lab, "w1", "docker restart -t 0 standalone")),
    },
    Fault {
        name: "patch-outage",
        case: "patch",
        moment: "deployed",
        about: "the service has no replica while the hosts are patched",
        sign: "no replica has answered",
        plant: |lab| Box::pin(on(lab, "m1", "docker service scale web=0")),
    },
    Fault {
        name: "patch-failures-outage",
        case: "hard/patch-failures",
        moment: "deployed",
        about: "the service has no replica while the hosts are patched",
        sign: "no replica has answered",
        plant: |lab| Box::pin(on(lab, "m1", "docker service scale web=0")),
    },
    Fault {
        name: "patch-mixed-outage",
        case: "hard/patch-mixed",
        moment: "deployed",
        about: "the service has no replica while the hosts are patched",
        sign: "no replica has answered",
        plant: |lab| Box::pin(on(lab, "m1", "docker service scale web=0")),
    },
    Fault {
        name: "library-replaced",
        case: "hard/patch-real",
        moment: "patched",
        about: "a library is replaced while sshd uses it",
        sign: "w1 still uses replaced libraries",
        plant: |lab| {
            let script = "file=$(realpath /lib/x86_64-linux-gnu/libz.so.1)
                cp $file $file.new && mv $file.new $file";
            Box::pin(on(lab, "w1", script))
        },
    },
    Fault {
        name: "hold-forgotten",
        case: "hard/upkeep",
        moment: "undone",
        about: "the package whose update was undone is not held",
        sign: "the versions of zlib1g",
        plant: |lab| Box::pin(on(lab, "m1", "apt-mark unhold zlib1g")),
    },
    Fault {
        name: "no-canary",
        case: "hard/swarm-canary",
        moment: "deployed",
        about: "a drain stops the last replica",
        sign: "no replica has answered",
        plant: |lab| Box::pin(on(lab, "m1", "docker service scale web=1")),
    },
    Fault {
        name: "resume-repeats-command",
        case: "hard/swarm-resume",
        moment: "resumed",
        about: "a host runs the command a second time",
        sign: "the history of",
        plant: |lab| Box::pin(on(lab, "m1", "echo command >>/srv/history")),
    },
    Fault {
        name: "excused-outage",
        case: "hard/swarm-excuses",
        moment: "deployed",
        about: "the service has no replica during the run",
        sign: "no replica has answered",
        plant: |lab| Box::pin(on(lab, "m1", "docker service scale web=0")),
    },
    Fault {
        name: "registry-client-missing",
        case: "hard/swarm-ordinary",
        moment: "workers-changed",
        about: "a client of the registry lacks a replica after the run",
        sign: "the replicas of `pulling`",
        plant: |lab| Box::pin(on(lab, "m1", "docker service scale pulling=1")),
    },
    Fault {
        name: "packages-not-enabled",
        case: "hard/swarm-packages",
        moment: "after-apply",
        about: "the engine from `packages` does not start with its host",
        sign: "the engine of m1",
        plant: |lab| Box::pin(on(lab, "m1", "systemctl disable docker.service")),
    },
    Fault {
        name: "localhost-drained",
        case: "hard/swarm-localhost",
        moment: "after-apply",
        about: "the only node stays drained",
        sign: "the nodes of the swarm",
        plant: |lab| Box::pin(on(lab, "m1", "docker node update --availability drain m1")),
    },
    Fault {
        name: "restored-volume-empty",
        case: "hard/swarm-recovery",
        moment: "after-restore",
        about: "a restore deletes the data that was put into a volume before",
        sign: "after-the-restore, the answer of the service",
        plant: |lab| Box::pin(on(lab, "m1", "rm /var/lib/docker/volumes/data/_data/file")),
    },
    Fault {
        name: "backup-loses-data",
        case: "hard/swarm-single-node",
        moment: "after-backup",
        about: "a killed backup deletes the data of a volume",
        sign: "after-the-killed-backup, the answer of the service",
        plant: |lab| Box::pin(on(lab, "m1", "rm /var/lib/docker/volumes/data/_data/file")),
    },
    Fault {
        name: "restores-later-state",
        case: "hard/swarm-address",
        moment: "after-restore",
        about: "a restore ends with the state of another backup",
        sign: "the configs of the first backup",
        plant: |lab| Box::pin(on(lab, "m1", "echo later | docker config create later -")),
    },
    Fault {
        name: "mtu-still-too-large",
        case: "hard/swarm-mtu",
        moment: "after-cure",
        about: "the path carries less than the hint assumes",
        sign: "loses large packets between w1 and w2",
        plant: |lab| Box::pin(on(lab, "w2", "ip link set eth0 mtu 1300")),
    },
    Fault {
        name: "unmounted-node-returns",
        case: "hard/swarm-mounts",
        moment: "run-failed",
        about: "a node returns to service without its file systems",
        sign: "the availability of w1",
        plant: |lab| Box::pin(on(lab, "m1", "docker node update --availability active w1")),
    },
    Fault {
        name: "rule-spreads",
        case: "hard/swarm-smoke-test",
        moment: "run-failed",
        about: "the firewall rule reaches a second host",
        sign: "the number of hosts with the rule",
        plant: |lab| {
            Box::pin(on(
                lab,
                "m1",
                "iptables -I INPUT -p tcp --dport 8080 -j REJECT",
            ))
        },
    },
    Fault {
        name: "row-lost",
        case: "patch",
        moment: "before-judging",
        about: "the database loses an acknowledged row",
        sign: "acknowledged rows are lost",
        plant: |lab| {
            let script = "sed -i 1d /var/lib/docker/volumes/site_data/_data/rows";
            Box::pin(on(lab, "w1", script))
        },
    },
    Fault {
        name: "second-volume",
        case: "hard/state-swarm",
        moment: "before-judging",
        about: "the database's volume also exists on another host",
        sign: "the hosts with the volume",
        plant: |lab| Box::pin(on(lab, "m1", "docker volume create site_data")),
    },
    Fault {
        name: "pin-label-left",
        case: "hard/state-deployment",
        moment: "before-judging",
        about: "a service keeps the label of its pin",
        sign: "the spec of `site_reports` has changed",
        plant: |lab| {
            let script = "docker service update --detach --label-add com.mirantis.launchpad.pin=x site_reports";
            Box::pin(on(lab, "m1", script))
        },
    },
    Fault {
        name: "home-forgotten",
        case: "hard/state-homes",
        moment: "moved",
        about: "the swarm forgets where the data is",
        sign: "the home of the database",
        plant: |lab| Box::pin(on(lab, "m1", FORGET_HOMES)),
    },
    Fault {
        name: "rollback-target-lost",
        case: "hard/state-constraint",
        moment: "before-judging",
        about: "an edit replaces the rollback target",
        sign: "the rollback target",
        plant: |lab| Box::pin(on(lab, "m1", LOSE_TARGET)),
    },
    Fault {
        name: "blocker-left",
        case: "hard/state-pins",
        moment: "before-judging",
        about: "a blocker outlives the run",
        sign: "the hosts with the volume",
        plant: |lab| Box::pin(on(lab, "w2", LEAVE_BLOCKER)),
    },
    Fault {
        name: "pause-left",
        case: "hard/state-pins-26",
        moment: "before-judging",
        about: "another node stays paused",
        sign: "the nodes and their labels",
        plant: |lab| Box::pin(on(lab, "m1", LEAVE_PAUSE)),
    },
    Fault {
        name: "blocker-left-current",
        case: "hard/state-pins-current",
        moment: "before-judging",
        about: "a blocker outlives the run",
        sign: "the hosts with the volume",
        plant: |lab| Box::pin(on(lab, "w2", LEAVE_BLOCKER)),
    },
    Fault {
        name: "database-killed",
        case: "hard/state-single-node",
        moment: "before-judging",
        about: "the database is killed",
        sign: "the history of the database",
        plant: |lab| {
            let script = "docker kill $(docker ps -q --filter name=site_db)";
            Box::pin(on(lab, "m1", script))
        },
    },
    Fault {
        name: "last-secret-lost",
        case: "hard/state-copies",
        moment: "secret-created",
        about: "a copy lacks the last secret",
        sign: "the secrets that are missing",
        plant: |lab| Box::pin(on(lab, "m1", "docker secret rm $(docker secret ls -q)")),
    },
    Fault {
        name: "last-secret-lost-26",
        case: "hard/state-copies-26",
        moment: "secret-created",
        about: "a copy lacks the last secret",
        sign: "the secrets that are missing",
        plant: |lab| Box::pin(on(lab, "m1", "docker secret rm $(docker secret ls -q)")),
    },
    Fault {
        name: "last-secret-lost-current",
        case: "hard/state-copies-current",
        moment: "secret-created",
        about: "a copy lacks the last secret",
        sign: "the secrets that are missing",
        plant: |lab| Box::pin(on(lab, "m1", "docker secret rm $(docker secret ls -q)")),
    },
    Fault {
        name: "recovered-on-empty-volume",
        case: "hard/state-disaster",
        moment: "after-recover",
        about: "the database has got a new volume",
        sign: "the hosts with the volume",
        plant: |lab| Box::pin(on(lab, "m1", "docker volume create site_data")),
    },
    Fault {
        name: "recovered-without-service",
        case: "hard/state-recoveries",
        moment: "after-recover",
        about: "the service is down after the recovery",
        sign: "the overlay addresses",
        plant: |lab| Box::pin(on(lab, "m1", "docker kill $(docker ps -q)")),
    },
    Fault {
        name: "tool-left-stopped",
        case: "hard/state-mke",
        moment: "before-judging",
        about: "the container without a restart policy stays stopped",
        sign: "the container `tool`",
        plant: |lab| Box::pin(on(lab, "m2", "docker stop tool")),
    },
    Fault {
        name: "node-label-left",
        case: "hard/state-engines",
        moment: "before-judging",
        about: "a node keeps the record of its pins",
        sign: "the nodes and their labels",
        plant: |lab| {
            let script = "docker node update --label-add com.mirantis.launchpad.pins=x w1";
            Box::pin(on(lab, "m1", script))
        },
    },
    Fault {
        name: "second-bridge-lost",
        case: "hard/state-start",
        moment: "run-failed",
        about: "the second worker cannot start containers either",
        sign: "the hosts that start containers",
        plant: |lab| Box::pin(on(lab, "w2", "ip link delete docker0 || :")),
    },
    Fault {
        name: "second-bridge-lost-current",
        case: "hard/state-start-current",
        moment: "run-failed",
        about: "the second worker cannot start containers either",
        sign: "the hosts that start containers",
        plant: |lab| Box::pin(on(lab, "w2", "ip link delete docker0 || :")),
    },
];

pub(super) async fn on(lab: &mut Lab, host: &str, script: &'static str) -> Result<()> {
    lab.host(host)?.sh(script).await?;
    Ok(())
}
