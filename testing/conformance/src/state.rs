//! The host states in which recorded commands run.

/// The operating system of a state's hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum System {
    /// Ubuntu 22.04: apt.
    Ubuntu,
    /// Rocky Linux 9: dnf.
    Rocky,
    /// SLES 15 SP5: zypper.
    Sles,
    /// Ubuntu 22.04 with OpenRC in place of systemd.
    OpenRc,
    /// Ubuntu 26.04: uutils coreutils and sudo-rs.
    Uutils,
}

/// A set of hosts, and how commands are run on it.
#[derive(Debug, PartialEq, Eq)]
pub struct State {
    /// The directory of its commands and recorded answers.
    pub name: &'static str,
    /// The operating system of the hosts.
    pub system: System,
    /// The host names. Consecutive states with the same names and system share their hosts.
    pub hosts: &'static [&'static str],
    /// The default host, for commands without `# host:`.
    pub host: &'static str,
    /// Whether launchpad has installed a cluster on the hosts.
    pub is_installed: bool,
    /// Whether commands may depend on the effects of earlier commands.
    pub is_ordered: bool,
}

/// All states, in the order in which their commands are run.
pub const STATES: &[State] = &[
    State {
        name: "bare",
        system: System::Ubuntu,
        hosts: &["m1", "w1"],
        host: "w1",
        is_installed: false,
        is_ordered: false,
    },
    State {
        name: "changes",
        system: System::Ubuntu,
        hosts: &["m1", "w1"],
        host: "m1",
        is_installed: false,
        is_ordered: true,
    },
    State {
        name: "worker",
        system: System::Ubuntu,
        hosts: &["m1", "m2", "m3", "w1"],
        host: "w1",
        is_installed: true,
        is_ordered: true,
    },
    State {
        name: "manager",
        system: System::Ubuntu,
        hosts: &["m1", "m2", "m3", "w1"],
        host: "m1",
        is_installed: true,
        is_ordered: true,
    },
    State {
        name: "el9",
        system: System::Rocky,
        hosts: &["m1"],
        host: "m1",
        is_installed: false,
        is_ordered: true,
    },
    State {
        name: "sles15",
        system: System::Sles,
        hosts: &["m1"],
        host: "m1",
        is_installed: false,
        is_ordered: true,
    },
    State {
        name: "openrc",
        system: System::OpenRc,
        hosts: &["m1"],
        host: "m1",
        is_installed: false,
        is_ordered: true,
    },
    State {
        name: "uutils",
        system: System::Uutils,
        hosts: &["m1"],
        host: "m1",
        is_installed: false,
        is_ordered: true,
    },
];

impl State {
    /// Looks up a state by name.
    pub fn named(name: &str) -> Option<&'static Self> {
        STATES.iter().find(|state| state.name == name)
    }

    /// Returns whether this state reuses the hosts of the preceding state, `before`.
    #[must_use]
    pub fn follows(&self, before: &Self) -> bool {
        (self.hosts, self.system) == (before.hosts, before.system)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_are_reused_only_for_the_same_system() {
        let follows = |state, before| {
            let before = State::named(before).unwrap();
            State::named(state).unwrap().follows(before)
        };

        assert!(follows("changes", "bare") && follows("manager", "worker"));
        assert!(!follows("worker", "changes"));
        assert!(!follows("sles15", "el9"));
    }
}
