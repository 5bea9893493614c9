//! Whether a host is reachable, and how its SSH server responds to a new connection.

use crate::host::{Host, Init, Power, Sshd};

/// The host state that affects its listener. It is compared before and after each access to detect changes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Reach {
    power: Power,
    has_cable: bool,
    sshd: Sshd,
    /// The start time and PID of sshd, if it is running.
    server: Option<(u64, u32)>,
    /// The boot time, as the bits of an `f64`.
    booted: u64,
}

impl Reach {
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
    pub(crate) fn reception(&self) -> Reception {
        if !self.is_open() || self.sshd == Sshd::Filtered {
            return Reception::Vanishes;
        }
        match self.sshd {
            _ if self.server.is_none() => Reception::Refused,
            Sshd::Down => Reception::Refused,
            Sshd::Filtered => Reception::Vanishes,
            Sshd::Resets => Reception::Reset,
            Sshd::Silent => Reception::Silence,
            Sshd::Up => Reception::Welcome(Behaviour::Plain),
            Sshd::Rejects => Reception::Welcome(Behaviour::KnowsNobody),
            Sshd::OtherKey => Reception::Welcome(Behaviour::OtherKey),
        }
    }
}

/// The outcome of a connection attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reception {
    /// The server accepts the connection and starts the SSH handshake.
    Welcome(Behaviour),
    /// The connection is refused.
    Refused,
    /// Packets are dropped.
    Vanishes,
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
    /// Rejects all client keys.
    KnowsNobody,
    /// Presents a different host key.
    OtherKey,
}
