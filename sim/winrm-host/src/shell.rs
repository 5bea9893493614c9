//! Remote shells. Deleting a shell terminates its commands.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use crate::command::Command;
use crate::machine::Signal;

#[derive(Default)]
pub(crate) struct Shells(Mutex<BTreeMap<String, Arc<Shell>>>);

pub(crate) struct Shell {
    pub(crate) user: String,
    pub(crate) environment: Vec<(String, String)>,
    pub(crate) directory: Option<String>,
    idle: Duration,
    state: Mutex<State>,
}

struct State {
    /// The time of the last request.
    used: Instant,
    /// How many commands were started in it: Windows counts them until the shell is deleted.
    started: usize,
    commands: BTreeMap<String, Arc<Command>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Shell {
    pub(crate) fn new(
        user: &str,
        environment: Vec<(String, String)>,
        directory: Option<String>,
        idle: Duration,
    ) -> Self {
        Self {
            user: user.to_owned(),
            environment,
            directory,
            idle,
            state: Mutex::new(State {
                used: Instant::now(),
                started: 0,
                commands: BTreeMap::new(),
            }),
        }
    }

    pub(crate) fn add(&self, id: String, command: Arc<Command>) {
        let mut state = lock(&self.state);
        state.started += 1;
        state.commands.insert(id, command);
    }

    pub(crate) fn command(&self, id: &str) -> Option<Arc<Command>> {
        let mut state = lock(&self.state);
        state.used = Instant::now();
        state.commands.get(id).cloned()
    }

    pub(crate) fn forget(&self, id: &str) {
        lock(&self.state).commands.remove(id);
    }

    fn is_over(&self) -> bool {
        lock(&self.state).used.elapsed() > self.idle
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        for command in lock(&self.state).commands.values() {
            command.stop(Signal::Terminate);
        }
    }
}

impl Shells {
    /// Returns the shells, without expired ones.
    fn all(&self) -> MutexGuard<'_, BTreeMap<String, Arc<Shell>>> {
        let mut shells = lock(&self.0);
        shells.retain(|_, shell| !shell.is_over());
        shells
    }

    /// Adds a shell. Returns `false` if its user already has `most` shells.
    pub(crate) fn add(&self, id: &str, shell: Shell, most: usize) -> bool {
        let mut shells = self.all();
        let own = shells.values().filter(|one| one.user == shell.user);
        let may = own.count() < most;
        if may {
            shells.insert(id.to_owned(), Arc::new(shell));
        }
        may
    }

    pub(crate) fn find(&self, id: &str) -> Option<Arc<Shell>> {
        let shell = self.all().get(id).cloned()?;
        lock(&shell.state).used = Instant::now();
        Some(shell)
    }

    /// Returns the number of commands started in a user's open shells.
    pub(crate) fn started(&self, user: &str) -> usize {
        let shells = self.all();
        let own = shells.values().filter(|shell| shell.user == user);
        own.map(|shell| lock(&shell.state).started).sum()
    }

    pub(crate) fn delete(&self, id: &str) -> bool {
        self.all().remove(id).is_some()
    }

    pub(crate) fn clear(&self) {
        lock(&self.0).clear();
    }

    pub(crate) fn count(&self) -> usize {
        self.all().len()
    }
}
