//! dockerd as a standalone process, as init scripts start it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use super::Invocation;
use fleet::daemon::seam;
use fleet::files::Credentials;
use fleet::process::{Child, Control, Pid, ProcessExit, ProcessSpec, Signal};
use fleet::stream::Writer;
use fleet::{Fleet, HostId, engine, launch};

/// The default PID file.
const PIDFILE: &str = "/run/docker.pid";

/// Kills a host's dockerd with SIGKILL. It is not restarted.
pub(crate) fn kill(fleet: &Fleet, host: HostId) {
    fleet.host(host, |host| {
        let found = host.processes.of_program("/usr/bin/dockerd");
        if let Some(pid) = found.map(|(pid, _)| pid) {
            // This cannot fail: the host has been locked since the lookup.
            let _ = host.processes.kill(pid, Signal::KILL, "root");
        }
    });
}

/// Starts dockerd, which logs to `said`.
pub(super) fn start(invocation: &Invocation, words: Vec<String>, said: Writer) -> Child {
    let pidfile = words
        .iter()
        .position(|word| word == "-p" || word == "--pidfile");
    let pidfile = pidfile.and_then(|at| words.get(at + 1));
    let engine = Dockerd {
        fleet: invocation.fleet.clone(),
        host: invocation.host,
        boot: invocation.host(|host| host.boot_id.clone()),
        pidfile: pidfile.map_or(PIDFILE, String::as_str).to_owned(),
        has_started: false,
    };
    let birth = ProcessSpec::daemon(words);
    launch::start(&invocation.fleet, invocation.host, birth, |pid, control| {
        engine.run(pid, control, said)
    })
}

struct Dockerd {
    fleet: Fleet,
    host: HostId,
    boot: String,
    pidfile: String,
    has_started: bool,
}

impl Dockerd {
    async fn run(
        mut self,
        pid: Pid,
        control: Arc<Control>,
        said: Writer,
    ) -> (ProcessExit, Duration) {
        control.set_dispositions(BTreeSet::from([Signal::TERM, Signal::INT]), BTreeSet::new());
        self.say(&said, "info", "Starting up").await;
        self.write_pidfile(Some(pid));
        tokio::time::sleep(fleet::time::of("dockerd")).await;
        let broken = self.fleet.host(self.host, |host| {
            host.systemd.broken.get("docker.service").cloned()
        });
        let started = match broken {
            Some(broken) => Err(broken),
            None => seam::start(&self.fleet, self.host, &[]),
        };
        if let Err(why) = started {
            // The reason appears only in the log.
            let _ = said.write(format!("{why}\n").as_bytes()).await;
            self.write_pidfile(None);
            return (ProcessExit::Code(1), Duration::ZERO);
        }
        self.has_started = true;
        self.say(&said, "info", "Daemon has completed initialization")
            .await;
        self.say(&said, "info", "API listen on /run/docker.sock")
            .await;
        while control.take_pending().is_none() {
            control.interrupted().await;
        }
        self.say(&said, "info", "Processing signal 'terminated'")
            .await;
        tokio::time::sleep(seam::time_to_stop(&self.fleet, self.host)).await;
        seam::stop(&self.fleet, self.host);
        self.has_started = false;
        self.write_pidfile(None);
        self.say(&said, "info", "Daemon shutdown complete").await;
        (ProcessExit::Code(0), Duration::ZERO)
    }

    async fn say(&self, said: &Writer, level: &str, message: &str) {
        let at = engine::names::timestamp(self.fleet.time_of(self.host));
        let line = format!("time=\"{at}\" level={level} msg=\"{message}\"\n");
        // The line is lost if the disk is full.
        let _ = said.write(line.as_bytes()).await;
    }

    fn write_pidfile(&self, pid: Option<Pid>) {
        let now = self.fleet.time_of(self.host);
        let root = Credentials::root();
        self.fleet.host(self.host, |host| {
            // Ignore errors: the disk may be full, or the file already gone.
            let _ = match pid {
                Some(pid) => {
                    let text = format!("{}\n", pid.0);
                    host.files.write(&self.pidfile, text, 0o644, &root, now)
                }
                None => host.files.remove_file(&self.pidfile, &root, now),
            };
        });
    }
}

impl Drop for Dockerd {
    /// Kills the engine along with the process, unless a power loss or reboot has already stopped it.
    fn drop(&mut self) {
        let same_boot = self.fleet.host(self.host, |host| {
            host.boot_id == self.boot && host.power != fleet::host::Power::Off
        });
        if self.has_started && same_boot {
            seam::kill(&self.fleet, self.host);
        }
    }
}
