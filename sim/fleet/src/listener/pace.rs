//! The clock of a fleet that serves real sockets.
//!
//! The hosts run on a dedicated thread and runtime, so they have their own clock. It runs in real time,
//! runs faster by a fixed factor, or jumps to the next timer. Sockets are served by the caller's runtime,
//! in real time.

use std::future::Future;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::runtime::{Builder, Handle};
use tokio::sync::{oneshot, watch};
use tokio::time::Instant;

use crate::pipe::InputObserver;

/// The interval at which the simulated clock is advanced, unless it runs in real time.
pub const TICK: Duration = Duration::from_millis(5);

/// The stack size of the simulation thread. Nested interpreters recurse deeply.
const STACK: usize = 64 << 20;

/// The speed of the simulated clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pace {
    /// Real time.
    Real,
    /// Faster by this factor while the hosts are idle, and real time while they compute.
    Scaled(u32),
    /// The clock jumps to the next timer while a client waits for a host. It runs in real time while no
    /// command is running, or while a command waits for input.
    Instant,
}

impl Pace {
    /// Converts a simulated duration to real time.
    pub(super) fn outside(self, time: Duration) -> Duration {
        match self {
            Self::Real => time,
            Self::Scaled(factor) => time / factor.max(1),
            Self::Instant => Duration::ZERO,
        }
    }

    fn factor(self) -> u32 {
        match self {
            Self::Real | Self::Instant => 1,
            Self::Scaled(factor) => factor.max(1),
        }
    }
}

/// A handle to the simulation thread, which stops when the last handle is dropped.
#[derive(Debug, Clone)]
pub struct Simulation(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    handle: Handle,
    pace: Pace,
    jumps: Arc<Jumps>,
    /// Ends the thread when it is dropped.
    _stop: oneshot::Sender<()>,
}

impl Simulation {
    /// Starts the simulation thread. Must be called from a runtime whose clock is not paused.
    ///
    /// # Errors
    ///
    /// Fails if the thread or its runtime cannot be created.
    pub async fn start(pace: Pace) -> io::Result<Self> {
        let (stop, stopped) = oneshot::channel::<()>();
        let (ready, started) = oneshot::channel();
        let ticks = ticks();
        std::thread::Builder::new()
            .name("hosts".to_owned())
            .stack_size(STACK)
            .spawn(move || {
                let was_idle = Arc::new(AtomicBool::new(false));
                let parked = Arc::clone(&was_idle);
                let mut builder = Builder::new_current_thread();
                let built = builder
                    .on_thread_park(move || parked.store(true, Ordering::Relaxed))
                    .enable_time()
                    .start_paused(pace != Pace::Real)
                    .build();
                let runtime = match built {
                    Ok(runtime) => runtime,
                    Err(error) => return drop(ready.send(Err(error))),
                };
                let jumps = Arc::new(Jumps {
                    handle: runtime.handle().clone(),
                    state: Mutex::new(State {
                        is_real: pace == Pace::Real,
                        ..State::default()
                    }),
                });
                // The caller may have been cancelled.
                let _ = ready.send(Ok(Arc::clone(&jumps)));
                runtime.block_on(async {
                    tokio::select! {
                        _ = stopped => {}
                        () = follow(ticks, pace, &jumps, &was_idle) => {}
                    }
                });
                runtime.shutdown_background();
            })?;
        let jumps = started
            .await
            .unwrap_or_else(|_| Err(io::Error::other("the thread has ended")))?;
        if pace != Pace::Real {
            jumps.change(|state| state.is_never = pace != Pace::Instant);
        }
        Ok(Self(Arc::new(Inner {
            handle: jumps.handle.clone(),
            pace,
            jumps,
            _stop: stop,
        })))
    }

    /// Runs a future on the simulation thread and returns its output.
    ///
    /// # Errors
    ///
    /// Fails if the simulation has stopped or the future panics.
    pub async fn run<T: Send + 'static>(
        &self,
        work: impl Future<Output = T> + Send + 'static,
    ) -> io::Result<T> {
        self.0.handle.spawn(work).await.map_err(io::Error::other)
    }

    /// Runs a future on the simulation thread, skipping its waits regardless of the pace. Only these waits
    /// advance the clock, so the result does not depend on the load of this machine.
    ///
    /// # Errors
    ///
    /// See [`Simulation::run`].
    pub async fn run_at_once<T: Send + 'static>(
        &self,
        work: impl Future<Output = T> + Send + 'static,
    ) -> io::Result<T> {
        let is_real = self.0.pace == Pace::Real;
        self.0.jumps.change(|state| state.is_rushed = true);
        let result = self.run(async move {
            if is_real {
                tokio::time::pause();
            }
            let result = work.await;
            if is_real {
                tokio::time::resume();
            }
            result
        });
        let result = result.await;
        self.0.jumps.change(|state| state.is_rushed = false);
        result
    }

    /// Spawns a task on the simulation thread.
    pub(super) fn spawn(&self, work: impl Future<Output = ()> + Send + 'static) {
        self.0.handle.spawn(work);
    }

    /// Calls `work` on the current thread, in the context of the simulation's runtime.
    pub(super) fn enter<T>(&self, work: impl FnOnce() -> T) -> T {
        let _inside = self.0.handle.enter();
        work()
    }

    /// Returns the speed of the simulated clock.
    pub fn pace(&self) -> Pace {
        self.0.pace
    }

    /// Marks a client as waiting for a host until the guard is dropped. Returns `None` unless the pace is instant.
    pub fn wait_for_host(&self) -> Option<Waiting> {
        (self.0.pace == Pace::Instant).then(|| Waiting::new(&self.0.jumps))
    }

    /// Returns an observer that prevents clock jumps while a command waits for stdin.
    pub fn input(&self) -> Option<Arc<dyn InputObserver>> {
        let jumps = Arc::clone(&self.0.jumps);
        (self.0.pace == Pace::Instant).then(|| Arc::new(Input(jumps)) as Arc<dyn InputObserver>)
    }

    /// Returns an observer that keeps a session from causing clock jumps while it waits for terminal input.
    pub(super) fn terminal_input(&self) -> Option<Arc<dyn InputObserver>> {
        let jumps = Arc::clone(&self.0.jumps);
        (self.0.pace == Pace::Instant).then(|| Arc::new(Prompt(jumps)) as Arc<dyn InputObserver>)
    }
}

/// Publishes the elapsed real time on every tick, until all receivers are dropped.
fn ticks() -> watch::Receiver<Duration> {
    let (sender, receiver) = watch::channel(Duration::ZERO);
    tokio::spawn(async move {
        let start = Instant::now();
        let mut interval = tokio::time::interval(TICK);
        while !sender.is_closed() {
            interval.tick().await;
            sender.send_replace(start.elapsed());
        }
    });
    receiver
}

/// Advances the simulated clock along with real time, except during [`Simulation::run_at_once`].
///
/// Only waiting is scaled. Otherwise, a slow or loaded machine would expire the timeouts on the hosts.
async fn follow(
    mut ticks: watch::Receiver<Duration>,
    pace: Pace,
    jumps: &Jumps,
    was_idle: &AtomicBool,
) {
    if pace == Pace::Real {
        drop(ticks);
        return std::future::pending().await;
    }
    let mut seen = Duration::ZERO;
    while ticks.changed().await.is_ok() {
        let now = *ticks.borrow_and_update();
        let passed = now - seen;
        let waited = match was_idle.swap(false, Ordering::Relaxed) {
            // Anything longer is a stall.
            true => passed.min(2 * TICK),
            false => Duration::ZERO,
        };
        if !jumps.state().is_rushed {
            tokio::time::advance(passed + waited * (pace.factor() - 1)).await;
        }
        seen = now;
    }
    std::future::pending().await
}

/// Controls whether the clock may jump. A paused tokio clock auto-advances when the runtime is idle,
/// unless a blocking task is running.
#[derive(Debug)]
struct Jumps {
    handle: Handle,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// Whether the clock runs in real time, and so needs no blocking task.
    is_real: bool,
    /// Whether jumps for waiting clients are disabled.
    is_never: bool,
    /// Whether jumps are forced, during `run_at_once`.
    is_rushed: bool,
    /// The number of clients that wait for a host.
    waiting: usize,
    /// The number of commands that wait for stdin.
    inputs: usize,
    /// The number of sessions that wait for terminal input.
    prompts: usize,
    /// Ends the blocking task when it is dropped.
    hold: Option<std::sync::mpsc::Sender<()>>,
}

impl Jumps {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn change(&self, change: impl FnOnce(&mut State)) {
        let mut state = self.state();
        change(&mut state);
        let is_waited_for = state.inputs == 0 && state.waiting > state.prompts;
        let may = state.is_rushed || !state.is_never && is_waited_for;
        if may || state.is_real {
            state.hold = None;
        } else if state.hold.is_none() {
            let (hold, held) = std::sync::mpsc::channel::<()>();
            self.handle.spawn_blocking(move || {
                // Blocks until the sender is dropped.
                let _ = held.recv();
            });
            state.hold = Some(hold);
        }
    }
}

/// A guard that marks a client as waiting for a host.
#[derive(Debug)]
pub struct Waiting(Arc<Jumps>);

impl Waiting {
    fn new(jumps: &Arc<Jumps>) -> Self {
        jumps.change(|state| state.waiting += 1);
        Self(Arc::clone(jumps))
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        self.0.change(|state| state.waiting -= 1);
    }
}

#[derive(Debug)]
struct Input(Arc<Jumps>);

impl InputObserver for Input {
    fn set(&self, is_awaited: bool) {
        self.0.change(|state| match is_awaited {
            true => state.inputs += 1,
            false => state.inputs -= 1,
        });
    }
}

#[derive(Debug)]
struct Prompt(Arc<Jumps>);

impl InputObserver for Prompt {
    fn set(&self, is_awaited: bool) {
        self.0.change(|state| match is_awaited {
            true => state.prompts += 1,
            false => state.prompts -= 1,
        });
    }
}
