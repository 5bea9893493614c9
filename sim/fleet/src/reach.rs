//! Whether a host answers, and how its SSH server meets a new connection.

use crate::host::{Host, Init, Power, Sshd};

/// What the listener of a host depends on. Whoever changes a host is compared before and after.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Reach {
    power: Power,
    has_cable: bool,
    sshd: Sshd,
    /// Whether the server runs, and since when.
    server: Option<(u64, u32)>,
    /// When it was booted.
    booted: u64,
}

impl Reach {
    /// Returns that of a host.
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

    /// Returns whether bytes get in and out.
    pub(crate) fn is_open(&self) -> bool {
        self.power == Power::On && self.has_cable
    }

    /// Returns whether connections from another boot are unknown to it.
    pub(crate) fn forgets(&self, before: &Self) -> bool {
        self.booted != before.booted
    }

    /// Returns how somebody is met who comes now.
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

/// How somebody is met.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reception {
    /// The server talks to him.
    Welcome(Behaviour),
    /// Nothing listens.
    Refused,
    /// His packets vanish.
    Vanishes,
    /// He is taken, and thrown out.
    Reset,
    /// He is taken, and nobody says anything.
    Silence,
}

/// How a server behaves that talks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Behaviour {
    /// As it should.
    Plain,
    /// It knows none of the keys.
    KnowsNobody,
    /// It shows another key than before.
    OtherKey,
}
