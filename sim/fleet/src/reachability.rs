//! Whether a host is reachable, and how its SSH server responds to a new connection.

use crate::host::{Host, Init, Power, Sshd};

/// The host state that affects its listener. It is compared before and after each access to detect changes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Reachability {
    power: Power,
    has_cable: bool,
    sshd: Sshd,
    /// The start time and PID of sshd, if it is running.
    server: Option<(u64, u32)>,
    /// The boot time, as the bits of an `f64`.
    booted: u64,
}

impl Reachability {
    /// Captures the current state of a host.
    pub(crate) fn of(host: &Host) -> Self {
        let server = match host.init {
            Init::Systemd => {
                let state = host.systemd.states.get(host.family.ssh_unit());
                let state = state.filter(|state| state.is_active());
                state.map(|state| (state.since, state.main_pid))
            }
            Init::OpenRc => {
                let process = host.processes.of_program("/usr/sbin/sshd");
                process.map(|(pid, process)| (process.started.as_secs(), pid.0))
            }
            Init::Windows => host.runs_service("sshd").then_some((0, 0)),
        };
        Self {
            power: host.power,
            has_cable: host.has_cable,
            sshd: host.sshd,
            server,
            booted: host.booted.to_bits(),
        }
    }

    /// Returns whether the host is running and connected to the network.
    pub(crate) fn is_open(&self) -> bool {
        self.power == Power::On && self.has_cable
    }

    /// Returns whether the host has rebooted since `before`, losing its connections.
    pub(crate) fn forgets(&self, before: &Self) -> bool {
        self.booted != before.booted
    }

    /// Returns how the host responds to a new connection.
    pub(crate) fn connect_outcome(&self) -> ConnectOutcome {
        if !self.is_open() || self.sshd == Sshd::Filtered {
            return ConnectOutcome::Dropped;
        }
        match self.sshd {
            _ if self.server.is_none() => ConnectOutcome::Refused,
            Sshd::Down => ConnectOutcome::Refused,
            Sshd::Filtered => ConnectOutcome::Dropped,
            Sshd::Resets => ConnectOutcome::Reset,
            Sshd::Silent => ConnectOutcome::Silence,
            Sshd::Up => ConnectOutcome::Welcome(Behaviour::Plain),
            Sshd::Rejects => ConnectOutcome::Welcome(Behaviour::RejectsAllKeys),
            Sshd::OtherKey => ConnectOutcome::Welcome(Behaviour::OtherKey),
        }
    }
}

/// The outcome of a connection attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ConnectOutcome {
    /// The server accepts the connection and starts the SSH handshake.
    Welcome(Behaviour),
    Refused,
    Dropped,
    /// The connection is accepted, then reset.
    Reset,
    /// The connection is accepted, but the server never responds.
    Silence,
}

/// How the server behaves during the SSH handshake.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Behaviour {
    /// Behaves normally.
    Plain,
    RejectsAllKeys,
    /// Presents a different host key.
    OtherKey,
}
