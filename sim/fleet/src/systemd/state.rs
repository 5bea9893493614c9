//! The runtime state of systemd units.

/// Whether a unit is active (`ActiveState`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Active {
    /// It was never started, or was stopped.
    #[default]
    Inactive,
    /// It is being started.
    Activating,
    /// It has started successfully.
    Active,
    /// It is being stopped.
    Deactivating,
    /// It has failed.
    Failed,
}

impl Active {
    /// Returns the value of the `ActiveState` property.
    pub fn word(self) -> &'static str {
        match self {
            Self::Inactive => "inactive",
            Self::Activating => "activating",
            Self::Active => "active",
            Self::Deactivating => "deactivating",
            Self::Failed => "failed",
        }
    }
}

/// The runtime state of a unit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnitState {
    /// Whether it is active.
    pub active: Active,
    /// `SubState`.
    pub sub: &'static str,
    /// `Result`.
    pub result: &'static str,
    /// The PID of the main process, or 0 if there is none.
    pub main_pid: u32,
    /// The exit status of the main process.
    pub exit_status: u8,
    /// When its main process was started, in microseconds since the boot; 0 for never.
    pub started: u64,
    /// The time of the last state change, in seconds since the Unix epoch.
    pub since: u64,
    /// The number of automatic restarts.
    pub restarts: u32,
    /// Recent start times for the start rate limit, in seconds since the fleet's start.
    pub attempts: Vec<u64>,
}

impl Default for UnitState {
    fn default() -> Self {
        Self {
            active: Active::Inactive,
            sub: "dead",
            result: "success",
            main_pid: 0,
            exit_status: 0,
            started: 0,
            since: 0,
            restarts: 0,
            attempts: Vec::new(),
        }
    }
}

impl UnitState {
    /// Returns whether it is active.
    pub fn is_active(&self) -> bool {
        self.active == Active::Active
    }
}

impl UnitState {
    /// Resets the failed state and the start counters (`reset-failed`).
    pub fn clear_failure(&mut self) {
        self.attempts.clear();
        self.restarts = 0;
        if self.active == Active::Failed {
            self.active = Active::Inactive;
            self.sub = "dead";
            self.result = "success";
        }
    }
}
