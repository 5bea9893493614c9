//! Runs the script for etcd against three real members on loopback, with TLS. Only `docker exec` is a stand-in.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use phase::HostId;
use product::facts::Health;
use product::facts::etcd::Reading;
use product::mke::etcd::{Etcd, READ_SCRIPT};

const QUOTA: u64 = 8 << 20;
const CERTIFICATES: &str = "volumes/ucp-kv-certs/_data";
const DOCKER: &str = "#!/bin/sh\nshift\nwhile [ \"$1\" = -e ]; do export \"$2\"; shift 2; done\nshift\nexec \"$@\"\n";

struct Members {
    directory: tempfile::TempDir,
    children: Vec<Child>,
}

/// An address of its own lets each member use the ports of MKE.
fn address(member: usize) -> String {
    let [.., high, low] = std::process::id().to_be_bytes();
    format!("127.{}.{high}.{low}", 210 + member)
}

impl Members {
    fn start() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let identity = rcgen::generate_simple_self_signed([0, 1, 2].map(address)).unwrap();
        let (certificates, docker) = (
            directory.path().join(CERTIFICATES),
            directory.path().join("docker"),
        );
        std::fs::create_dir_all(&certificates).unwrap();
        for (name, text) in [
            ("ca.pem", identity.cert.pem()),
            ("cert.pem", identity.cert.pem()),
            ("key.pem", identity.signing_key.serialize_pem()),
        ] {
            std::fs::write(certificates.join(name), text).unwrap();
        }
        std::fs::write(&docker, DOCKER).unwrap();
        std::fs::set_permissions(docker, Permissions::from_mode(0o755)).unwrap();
        let mut members = Self {
            directory,
            children: Vec::new(),
        };
        members.children = (0..3).map(|member| members.spawn(member)).collect();
        members
    }

    fn shell(&self, script: &str) -> Command {
        let programs = std::env::var("KUBERNETES_RELEASES").unwrap();
        let mut command = Command::new("/bin/sh");
        command
            .args(["-c", script, "sh", "."])
            .current_dir(&self.directory)
            .stderr(Stdio::null());
        command
            .env_clear()
            .env("PATH", format!(".:{programs}/1.34/bin:/usr/bin:/bin"));
        command
    }

    fn spawn(&self, member: usize) -> Child {
        let peer = |member| format!("http://{}:12380", address(member));
        let all = [0, 1, 2]
            .map(|member| format!("{member}={}", peer(member)))
            .join(",");
        let (client, peer) = (format!("https://{}:12379", address(member)), peer(member));
        let script = format!(
            "exec etcd --name {member} --quota-backend-bytes {QUOTA} --initial-cluster {all} --listen-peer-urls {peer} \
             --initial-advertise-peer-urls {peer} --listen-client-urls {client} --advertise-client-urls {client} \
             --client-cert-auth --trusted-ca-file {CERTIFICATES}/ca.pem --cert-file {CERTIFICATES}/cert.pem \
             --key-file {CERTIFICATES}/key.pem"
        );
        self.shell(&script).spawn().unwrap()
    }

    fn stop(&mut self, member: usize) {
        self.children[member].kill().unwrap();
        self.children[member].wait().unwrap();
    }

    fn read(&self, member: usize) -> Reading {
        let script = READ_SCRIPT
            .replace(":2379", ":12379")
            .replace("127.0.0.1", &address(member))
            .replace("/etc/docker/ssl", CERTIFICATES);
        Reading::parse(&String::from_utf8_lossy(
            &self.shell(&script).output().unwrap().stdout,
        ))
    }

    /// Waits until exactly the members in `down` are down, and the others are up.
    fn wait_for(&self, down: &[usize], has_leader: bool) -> Etcd {
        let deadline = Instant::now() + Duration::from_secs(60);
        loop {
            let readings = [0, 1, 2].map(|member| self.read(member));
            let expected = (0..3).map(|member| Health::known(!down.contains(&member)));
            match Etcd::of(&Vec::from_iter((0..).map(HostId).zip(&readings)), |_| None) {
                Some(etcd)
                    if etcd.leader.is_some() == has_leader
                        && expected.eq(etcd.members.iter().map(|one| one.health)) =>
                {
                    return etcd;
                }
                last => assert!(Instant::now() < deadline, "{down:?}: {last:?}"),
            }
        }
    }
}

impl Drop for Members {
    fn drop(&mut self) {
        (0..self.children.len()).for_each(|member| self.stop(member));
    }
}

#[test]
#[ignore = "needs the programs of `./dev kubernetes`"]
fn recognises_a_healthy_a_degraded_a_leaderless_and_a_full_etcd() {
    let mut members = Members::start();

    let healthy = members.wait_for(&[], true);
    assert_eq!(
        (healthy.quota_bytes, healthy.alarms.len()),
        (Some(QUOTA), 0)
    );

    members.stop(2);
    members.wait_for(&[2], true);
    members.stop(1);
    members.wait_for(&[1, 2], false);
    for member in [1, 2] {
        members.children[member] = members.spawn(member);
    }
    members.wait_for(&[], true);

    let fill = format!(
        "cd {CERTIFICATES}; for key in $(seq 20); do head -c 1000000 /dev/zero | \
         etcdctl --endpoints https://{}:12379 --cacert ca.pem --cert cert.pem --key key.pem put $key; done",
        address(0)
    );
    assert!(!members.shell(&fill).output().unwrap().status.success());
    let full = members.wait_for(&[], true);
    assert_eq!(Vec::from_iter(full.alarms), ["NOSPACE"]);
    assert!(full.size_bytes > QUOTA * 85 / 100);
}
