//! The service manager, which starts and stops systemd units.

use std::time::Duration;

use super::Invocation;
use super::daemon::{self, Exit, WITHOUT_IPTABLES};
use crate::program::machine::lacks_module;
use fleet::daemon::seam;
use fleet::process::{Pid, Process, Signal};
use fleet::systemd::{Active, Behaviour, Entry, Load, Unit, UnitState, split_words};
use fleet::{Fleet, HostId};

/// The error of a failed job, such as starting or stopping a unit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct JobError {
    /// The message for stderr.
    pub(crate) text: String,
    pub(crate) status: u8,
}

/// A handle to a host's service manager, used by commands and at boot.
#[derive(Debug, Clone)]
pub(super) struct Manager {
    pub(super) fleet: Fleet,
    pub(super) host: HostId,
}

/// Kills a host's dockerd with SIGKILL, and simulates systemd's automatic restart.
pub(crate) async fn kill_engine(fleet: &Fleet, host: HostId) {
    let manager = Manager {
        fleet: fleet.clone(),
        host,
    };
    let unit = manager.unit("docker.service");
    let before = manager.state(&unit.name);
    if !before.is_active() {
        return;
    }
    seam::kill(fleet, host);
    fleet.host(host, |host| host.processes.remove(Pid(before.main_pid)));
    let said = "docker.service: Main process exited, code=killed, status=9/KILL";
    manager.say(&unit.name, "systemd", 1, said);
    manager.set(&unit.name, |state| {
        state.active = Active::Activating;
        state.sub = "auto-restart";
        state.main_pid = 0;
        state.restarts += 1;
    });
    tokio::time::sleep(Duration::from_secs(2)).await;
    while manager.state(&unit.name).active == Active::Activating {
        if manager.start(&unit, 0).await.is_ok() {
            return;
        }
        if manager.state(&unit.name).result == "start-limit-hit" {
            return;
        }
        manager.set(&unit.name, |state| {
            state.active = Active::Activating;
            state.sub = "auto-restart";
        });
        tokio::time::sleep(Duration::from_secs(2)).await;
    }
}

/// Starts all units that are enabled at boot.
pub(crate) async fn boot(fleet: &Fleet, host: HostId) {
    let manager = Manager {
        fleet: fleet.clone(),
        host,
    };
    let wanted = fleet.host(host, |host| fleet::systemd::wanted_at_boot(&host.files));
    for name in wanted {
        let known = manager.unit(&name);
        if known.load == Load::Loaded && !manager.state(&known.name).is_active() {
            // A failed service does not stop the boot.
            let _ = manager.start(&known, 0).await;
        }
    }
}

impl Manager {
    pub(super) fn of(invocation: &Invocation) -> Self {
        Self {
            fleet: invocation.fleet.clone(),
            host: invocation.host,
        }
    }

    fn unit(&self, name: &str) -> std::sync::Arc<Unit> {
        self.fleet.host(self.host, |host| {
            let files = host.files.clone();
            host.systemd.unit(&files, name)
        })
    }

    pub(super) fn state(&self, name: &str) -> UnitState {
        self.fleet.host(self.host, |host| host.systemd.state(name))
    }

    pub(super) fn set(&self, name: &str, change: impl FnOnce(&mut UnitState)) {
        let now = self.fleet.time_of(self.host).as_secs();
        self.fleet.host(self.host, |host| {
            let mut state = host.systemd.state(name);
            change(&mut state);
            state.since = now;
            host.systemd.set_state(name, state);
        });
    }

    pub(super) fn say(&self, unit: &str, identifier: &str, pid: u32, message: impl Into<String>) {
        let message = message.into();
        let at = self.fleet.time_of(self.host).as_micros() as u64;
        let entry = Entry {
            at,
            unit: unit.to_owned(),
            identifier: identifier.to_owned(),
            pid,
            is_error: message.starts_with("Failed to start"),
            message,
        };
        self.fleet.host(self.host, |host| {
            std::sync::Arc::make_mut(&mut host.systemd.journal).add(entry);
        });
    }

    /// Starts a unit after its dependencies. `depth` bounds the recursion in dependency cycles.
    pub(super) async fn start(&self, unit: &Unit, depth: usize) -> Result<(), JobError> {
        let name = unit.name.clone();
        if self.state(&name).is_active() || depth > 8 {
            return Ok(());
        }
        for key in ["Requires", "Wants", "BindsTo"] {
            for needed in unit.values("Unit", key) {
                let needed = self.unit(&needed);
                if needed.load != Load::Loaded {
                    continue;
                }
                let started = Box::pin(self.start(&needed, depth + 1)).await;
                if key != "Wants" && started.is_err() {
                    return Err(JobError {
                        text: format!(
                            "A dependency job for {name} failed. See 'journalctl -xe' for \
                             details.\n"
                        ),
                        status: 1,
                    });
                }
            }
        }
        self.say(
            "init.scope",
            "systemd",
            1,
            format!("Starting {}...", named(unit)),
        );
        let behaviour = unit.behaviour();
        if self.is_over_limit(unit) {
            return Err(self.fail(
                unit,
                "start-limit-hit",
                "Start request repeated too quickly.",
            ));
        }
        self.set(&name, |state| {
            state.active = Active::Activating;
            state.sub = "start";
        });
        match self.launch(unit, &behaviour).await {
            Ok(()) => {
                self.up(unit, &behaviour);
                Ok(())
            }
            Err(Exit { status, said }) => {
                let program = program_of(&behaviour);
                let pid = self
                    .fleet
                    .host(self.host, |host| host.processes.take_number());
                if let Some(said) = said {
                    self.say(&name, program, pid, said);
                }
                let how = daemon::ended(status);
                self.say(
                    &name,
                    "systemd",
                    1,
                    format!("{name}: Main process exited, {how}"),
                );
                self.set(&name, |state| state.exit_status = status);
                Err(self.fail(unit, "exit-code", "Failed with result 'exit-code'."))
            }
        }
    }

    /// Returns whether a service has hit its start rate limit (`StartLimitBurst`). If not, records the attempt.
    fn is_over_limit(&self, unit: &Unit) -> bool {
        if !unit.name.ends_with(".service") {
            return false;
        }
        let number = |key: &str| {
            let value = unit
                .value("Service", key)
                .or_else(|| unit.value("Unit", key));
            value.and_then(|value| value.trim_end_matches('s').parse::<u64>().ok())
        };
        let burst = number("StartLimitBurst").unwrap_or(5) as usize;
        let interval = number("StartLimitInterval")
            .or_else(|| number("StartLimitIntervalSec"))
            .unwrap_or(10);
        let now = self.fleet.elapsed().as_secs();
        let mut is_over = false;
        self.set(&unit.name, |state| {
            state.attempts.retain(|at| at + interval > now);
            is_over = state.attempts.len() >= burst;
            if !is_over {
                state.attempts.push(now);
            }
        });
        is_over
    }

    async fn launch(&self, unit: &Unit, behaviour: &Behaviour) -> Result<(), Exit> {
        let broken = self.fleet.host(self.host, |host| {
            host.systemd.broken.get(&unit.name).cloned()
        });
        let time = match behaviour {
            Behaviour::Engine => fleet::time::of("dockerd"),
            Behaviour::Passive => Duration::ZERO,
            _ => fleet::time::of("service"),
        };
        tokio::time::sleep(time).await;
        if let Some(said) = broken {
            return Err(Exit::saying(said));
        }
        let lacks_iptables = || {
            self.fleet
                .host(self.host, |host| lacks_module(host, "xt_addrtype"))
        };
        match behaviour {
            Behaviour::Engine if lacks_iptables() => Err(Exit::saying(WITHOUT_IPTABLES.to_owned())),
            Behaviour::Engine => {
                let command = unit.value("Service", "ExecStart").unwrap_or_default();
                let flags = split_words(command).into_iter().skip(1);
                // Variables in `ExecStart` are treated as empty.
                let flags = flags.filter(|word| !word.starts_with('$'));
                let flags: Vec<String> = flags.collect();
                self.fleet
                    .world(|world| world.engine_mut(self.host).environment = unit.environment());
                seam::start(&self.fleet, self.host, &flags).map_err(Exit::saying)
            }
            Behaviour::OneShot(words) => self.run_once(words).await,
            Behaviour::Containerd | Behaviour::Daemon(_) | Behaviour::Passive => Ok(()),
        }
    }

    async fn run_once(&self, words: &[String]) -> Result<(), Exit> {
        match fleet::connection::login::run_as_root(&self.fleet, self.host, words).await {
            0 => Ok(()),
            status => Err(Exit { status, said: None }),
        }
    }

    fn up(&self, unit: &Unit, behaviour: &Behaviour) {
        let program = program_of(behaviour);
        let has_process = matches!(
            behaviour,
            Behaviour::Engine | Behaviour::Containerd | Behaviour::Daemon(_)
        );
        let uptime = self.fleet.host(self.host, |host| -host.booted);
        let started = (self.fleet.elapsed().as_secs_f64() + uptime) * 1e6;
        let child = daemon::start(self, unit, behaviour);
        let pid = match (&child, has_process) {
            (Some(child), _) => child.pid.0,
            (None, true) => self.add_process(unit, program),
            (None, false) => 0,
        };
        self.set(&unit.name, |state| {
            state.active = Active::Active;
            state.result = "success";
            state.main_pid = pid;
            state.sub = match behaviour {
                Behaviour::OneShot(_) => "exited",
                Behaviour::Passive if unit.name.ends_with(".socket") => "listening",
                Behaviour::Passive => "active",
                _ => "running",
            };
            if has_process {
                state.started = started as u64;
            }
        });
        if matches!(behaviour, Behaviour::OneShot(_))
            && unit.value("Service", "RemainAfterExit") != Some("yes")
        {
            self.set(&unit.name, |state| {
                state.active = Active::Inactive;
                state.sub = "dead";
            });
        }
        if *behaviour == Behaviour::Engine {
            self.say_as_engine(&unit.name, pid, daemon::STARTING);
        }
        self.say(
            "init.scope",
            "systemd",
            1,
            format!("Started {}.", named(unit)),
        );
        if *behaviour == Behaviour::Engine {
            self.say_as_engine(&unit.name, pid, &["API listen on /run/docker.sock"]);
        }
        if let Some(child) = child {
            daemon::watch(self, unit, child);
        }
    }

    /// Writes messages to the journal in dockerd's log format.
    fn say_as_engine(&self, name: &str, pid: u32, all: &[&str]) {
        let now = self.fleet.time_of(self.host);
        for said in all {
            let at = fleet::engine::names::timestamp(now);
            self.say(
                name,
                "dockerd",
                pid,
                format!("time=\"{at}\" level=info msg=\"{said}\""),
            );
        }
    }

    /// Adds a service's main process to the process table and returns its PID.
    fn add_process(&self, unit: &Unit, program: &str) -> u32 {
        let command = unit.value("Service", "ExecStart").unwrap_or(program);
        let process = Process {
            parent: Pid(1),
            session: 0,
            user: "root".to_owned(),
            command: split_words(command),
            started: self.fleet.time_of(self.host),
            control: std::sync::Arc::default(),
        };
        self.fleet
            .host(self.host, |host| host.processes.add_resident(None, process))
            .0
    }

    fn fail(&self, unit: &Unit, result: &'static str, said: &str) -> JobError {
        let name = &unit.name;
        self.set(name, |state| {
            state.active = Active::Failed;
            state.sub = "failed";
            state.result = result;
            state.main_pid = 0;
        });
        self.say(name, "systemd", 1, format!("{name}: {said}"));
        self.say(
            name,
            "systemd",
            1,
            format!("Failed to start {}.", named(unit)),
        );
        let why = if result == "start-limit-hit" {
            format!(
                "Job for {name} failed.\nSee \"systemctl status {name}\" and \"journalctl -xeu \
                 {name}\" for details.\n"
            )
        } else {
            format!(
                "Job for {name} failed because the control process exited with error code.\nSee \
                 \"systemctl status {name}\" and \"journalctl -xeu {name}\" for details.\n"
            )
        };
        JobError {
            text: why,
            status: 1,
        }
    }

    /// Stops the units that require `unit`, and then `unit` itself.
    pub(super) async fn stop(&self, unit: &Unit) {
        let name = unit.name.clone();
        let dependants: Vec<String> = self.fleet.host(self.host, |host| {
            let needs = |other: &Unit| {
                let needed = [
                    other.values("Unit", "Requires"),
                    other.values("Unit", "BindsTo"),
                ];
                needed.concat().contains(&name)
            };
            let read = host.systemd.read.values();
            let needing = read
                .filter(|other| needs(other))
                .map(|other| other.name.clone());
            needing
                .filter(|other| host.systemd.is_active(other))
                .collect()
        });
        for dependant in dependants {
            let dependant = self.unit(&dependant);
            Box::pin(self.stop(&dependant)).await;
        }
        let before = self.state(&name);
        if before.active == Active::Inactive || before.active == Active::Failed {
            return;
        }
        self.say(
            "init.scope",
            "systemd",
            1,
            format!("Stopping {}...", named(unit)),
        );
        self.set(&name, |state| {
            state.active = Active::Deactivating;
            state.sub = "stop-sigterm";
        });
        let behaviour = unit.behaviour();
        if behaviour == Behaviour::Engine {
            self.say_as_engine(&name, before.main_pid, daemon::STOPPING);
            tokio::time::sleep(seam::time_to_stop(&self.fleet, self.host)).await;
            seam::stop(&self.fleet, self.host);
        }
        self.fleet.host(self.host, |host| {
            // The process may have exited already.
            let _ = host
                .processes
                .kill(Pid(before.main_pid), Signal::TERM, "root");
            host.processes.remove(Pid(before.main_pid));
        });
        self.set(&name, |state| {
            state.active = Active::Inactive;
            state.sub = "dead";
            state.main_pid = 0;
        });
        if behaviour != Behaviour::Passive {
            self.say(
                &name,
                "systemd",
                1,
                format!("{name}: Deactivated successfully."),
            );
        }
        self.say(
            "init.scope",
            "systemd",
            1,
            format!("Stopped {}.", named(unit)),
        );
    }
}

fn named(unit: &Unit) -> String {
    format!("{} - {}", unit.name, unit.description())
}

fn program_of(behaviour: &Behaviour) -> &str {
    match behaviour {
        Behaviour::Engine => "dockerd",
        Behaviour::Containerd => "containerd",
        Behaviour::Daemon(name) => name,
        Behaviour::OneShot(words) => {
            let first = words.first().map_or("", String::as_str);
            first.rsplit('/').next().unwrap_or_default()
        }
        Behaviour::Passive => "systemd",
    }
}
