//! Lets a ProxyCommand talk to the user while it connects, for example to ask for a code.
//!
//! A ProxyCommand runs in the background, so that Ctrl-C does not end its connection. Before a run,
//! both clients open such connections one at a time with a [`Console`], until one needs no user.

use std::io::Write as _;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use crate::connection::{ConnectError, LoginNotices};
use crate::sys::terminal::{self, Foreground};

/// Timeout for a login that involves the user.
pub(super) const PROMPT_TIMEOUT: Duration = Duration::from_secs(600);
/// A command that neither asks nor says anything for this long does not need the user.
const SILENCE: Duration = Duration::from_secs(10);
/// A command that takes this long after a message has waited for the user, as for a browser login.
const PAUSE: Duration = Duration::from_secs(2);

/// The user's terminal during one login. Cheap to clone.
#[derive(Clone, Default)]
pub(super) struct Console(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    foreground: Option<Foreground>,
    has_asked: bool,
    first_message: Option<Instant>,
    is_interrupted: bool,
    is_closed: bool,
}

/// Closes a console, however its login ends.
struct Close<'a>(&'a Console);

impl Console {
    /// Runs a login, and gives it up if it stays silent.
    pub(super) async fn try_login<T>(
        &self,
        login: impl Future<Output = Result<T, ConnectError>>,
    ) -> Option<Result<T, ConnectError>> {
        let mut login = std::pin::pin!(self.login(login));
        match tokio::time::timeout(SILENCE, &mut login).await {
            Ok(result) => Some(result),
            Err(_elapsed) if self.is_silent() => None,
            Err(_elapsed) => Some(login.await),
        }
    }

    fn is_silent(&self) -> bool {
        let state = self.state();
        !state.has_asked && state.first_message.is_none()
    }

    /// Runs a login. If it has needed the user, its error is final: a retry could not ask again.
    pub(super) async fn login<T>(
        &self,
        login: impl Future<Output = Result<T, ConnectError>>,
    ) -> Result<T, ConnectError> {
        let close = Close(self);
        let result = login.await;
        drop(close);
        if self.state().is_interrupted {
            // The signal arrives asynchronously, and cancels this future. Nothing may start before.
            std::future::pending::<()>().await;
        }
        result.map_err(
            |error| match error.is_transient() && self.has_needed_user() {
                true => ConnectError::InteractiveLogin(Box::new(error)),
                false => error,
            },
        )
    }

    /// Returns whether the login has asked the user, or has waited for them.
    pub(super) fn has_needed_user(&self) -> bool {
        let state = self.state();
        state.has_asked || state.first_message.is_some_and(|at| at.elapsed() >= PAUSE)
    }

    /// Shows what the command writes to standard error, until the login has ended.
    pub(super) fn show(&self, bytes: &[u8]) {
        let mut state = self.state();
        if !state.is_closed {
            state.first_message.get_or_insert_with(Instant::now);
            // If the login fails, its error repeats the text.
            let _ = terminal::open().and_then(|mut terminal| terminal.write_all(bytes));
        }
    }

    /// Takes the terminal back, so that this process can prompt the user.
    pub(super) fn begin_prompt(&self) {
        let mut state = self.state();
        state.has_asked = true;
        state.reclaim();
    }

    fn lend(&self, group: u32) -> std::io::Result<()> {
        let mut state = self.state();
        if state.foreground.is_none() {
            state.foreground = Some(Foreground::of(group)?);
        }
        state.has_asked = true;
        terminal::resume(group);
        Ok(())
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn reclaim(&mut self) {
        self.is_interrupted |= self.foreground.take().is_some_and(Foreground::end);
    }
}

impl Drop for Close<'_> {
    fn drop(&mut self) {
        let mut state = self.0.state();
        state.is_closed = true;
        state.reclaim();
    }
}

/// Returns notices for the logins before a run, which are written to the user's terminal.
pub(super) fn notices() -> LoginNotices {
    LoginNotices::new(|message| {
        // If the login fails, its error repeats the text.
        let _ = terminal::open().and_then(|mut terminal| writeln!(terminal, "{message}"));
    })
}

/// A command needs the terminal, but cannot have it.
pub(super) struct NeedsTerminal;

/// Lends the terminal to the process group of `child` whenever it needs it. Returns only if that is
/// not possible, and then kills the group, which would stay stopped.
pub(super) async fn attend(console: Option<&Console>, child: Option<u32>) -> NeedsTerminal {
    loop {
        terminal::stopped(child).await;
        if let Some(group) = child
            && console.is_none_or(|console| console.lend(group).is_err())
        {
            terminal::kill(group);
            return NeedsTerminal;
        }
    }
}
