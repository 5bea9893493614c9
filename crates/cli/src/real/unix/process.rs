//! Identifies this process in the run lock, and proves that the process of another run has ended.

use std::sync::Arc;
use std::{fs, io};

use product::run::lock::LocalProcess;
use rustix::io::Errno;
use rustix::process::{Pid, getpid, test_kill_process};

/// Returns this process, or `None` if there is no `/proc` of its PID namespace.
pub(crate) fn identify(machine: &str) -> Option<Arc<dyn LocalProcess>> {
    Some(Arc::new(Process::own(machine)?))
}

struct Process {
    /// The host name, the boot id and the namespaces. Process ids and start times can be compared
    /// only within one scope.
    scope: String,
    pid: Pid,
    /// The start time, in clock ticks since boot.
    started: u64,
}

impl Process {
    fn own(machine: &str) -> Option<Self> {
        let pid = getpid();
        // `NSpid` lists several ids if `/proc` belongs to an outer namespace.
        let own_ids = format!("NSpid:\t{}", pid.as_raw_nonzero());
        let status = fs::read_to_string("/proc/self/status").ok()?;
        status.lines().find(|line| *line == own_ids)?;
        let boot_id = super::boot_id()?;
        let pids = fs::read_link("/proc/self/ns/pid").ok()?;
        let times = match fs::read_link("/proc/self/ns/time") {
            // Linux has time namespaces since 5.6.
            Err(error) if error.kind() == io::ErrorKind::NotFound => "time:none".into(),
            other => other.ok()?,
        };
        let (pids, times) = (pids.display(), times.display());
        Some(Self {
            scope: format!("{machine} {boot_id} {pids} {times}"),
            pid,
            started: stat(pid)?.started,
        })
    }

    fn parse(id: &str) -> Option<Self> {
        let (rest, started) = id.rsplit_once(' ')?;
        let (scope, pid) = rest.rsplit_once(' ')?;
        Some(Self {
            scope: scope.to_owned(),
            pid: pid
                .parse()
                .ok()
                .filter(|pid| *pid > 0)
                .and_then(Pid::from_raw)?,
            started: started.parse().ok()?,
        })
    }
}

impl LocalProcess for Process {
    fn id(&self) -> String {
        let pid = self.pid.as_raw_nonzero();
        format!("{} {pid} {}", self.scope, self.started)
    }

    fn has_ended(&self, other: &str) -> bool {
        let Some(other) = Self::parse(other).filter(|other| other.scope == self.scope) else {
            return false;
        };
        match stat(other.pid) {
            Some(found) => found.is_zombie || found.started != other.started,
            // `/proc` may hide the processes of other users (`hidepid`); `kill(pid, 0)` does not.
            None => test_kill_process(other.pid) == Err(Errno::SRCH),
        }
    }
}

struct Stat {
    is_zombie: bool,
    started: u64,
}

/// Reads fields 3 and 22 of `/proc/PID/stat`. Field 2, the name, may contain any character.
fn stat(pid: Pid) -> Option<Stat> {
    let text = fs::read_to_string(format!("/proc/{}/stat", pid.as_raw_nonzero())).ok()?;
    let mut fields = text.rsplit_once(") ")?.1.split(' ');
    Some(Stat {
        is_zombie: fields.next()? == "Z",
        started: fields.nth(18)?.parse().ok()?,
    })
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::process::{Command, Stdio};

    use rustix::process::{WaitId, WaitIdOptions, waitid};

    use super::*;

    #[test]
    fn a_process_has_ended_only_after_it_was_killed() {
        let own = Process::own("here").unwrap();
        let mut child = Command::new("cat").stdin(Stdio::piped()).spawn().unwrap();
        let pid = Pid::from_child(&child);
        let other = Process {
            scope: own.scope.clone(),
            pid,
            started: stat(pid).unwrap().started,
        };

        let running = own.has_ended(&other.id());
        child.kill().unwrap();
        let exited = WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
        waitid(WaitId::Pid(pid), exited).unwrap();
        let zombie = own.has_ended(&other.id());
        child.wait().unwrap();
        let reaped = own.has_ended(&other.id());

        assert_eq!((running, zombie, reaped), (false, true, true));
    }

    #[test]
    fn a_reused_process_id_proves_the_end_only_in_the_same_scope() {
        let own = Process::own("here").unwrap();
        let mut earlier = Process::own("here").unwrap();
        earlier.started -= 1;
        let id = earlier.id();

        assert!(own.has_ended(&id));
        for other in [
            own.id(),
            id.replace("here", "there"),
            id.replacen('-', "0", 1),
            id.replace("pid:", "pid:1"),
            id.replace("time:", "time:1"),
            format!("{} -1 1", own.scope),
            String::new(),
        ] {
            assert!(!own.has_ended(&other), "{other}");
        }
    }
}
