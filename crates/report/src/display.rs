//! Prints the progress of a run without blocking the run.
//!
//! The sink only queues lines. A separate task prints them at most eight times per second, followed
//! by the live status lines on a terminal. A blocked stream (a paused terminal, a full pipe) stalls
//! only that task: intermediate frames are skipped, and if the queue overflows, the oldest lines
//! are dropped and counted. The final state is always printed.

use std::collections::VecDeque;
use std::io::{self, Write};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use phase::{Envelope, Event, Sink};
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::time::{Instant, sleep_until, timeout};

use crate::fold::{self, Fold};
use crate::line::{self, Line, Stamp, Verbosity};
use crate::plain;
use crate::style::Style;
use crate::summary;
use crate::terminal::{self, Painter, Size};
use crate::writer::{Writer, Writing};

/// Minimum interval between two frames.
const REFRESH: Duration = Duration::from_millis(125);

/// Maximum interval between redraws of the live lines, so that elapsed times keep updating.
const TICK: Duration = Duration::from_secs(1);

/// Interval between progress messages for a long-running step, and the delay before the first. Used
/// only if live lines are disabled.
const HEARTBEAT: Duration = Duration::from_secs(30);

/// Maximum number of lines queued for a blocked stream.
const MAX_QUEUED_LINES: usize = 10_000;

/// Timeout for writing the remaining output at the end of a run.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(600);

/// The run state that all sinks read, and the time of its last update.
pub(crate) struct Shared(Mutex<Seen>);

#[derive(Clone)]
struct Seen {
    fold: Fold,
    at: Instant,
}

/// Updates the shared run state. Must be the first sink.
pub(crate) struct FoldSink(pub(crate) Arc<Shared>);

/// Queues lines for the display task.
pub(crate) struct DisplaySink {
    pub(crate) shared: Arc<Shared>,
    pub(crate) queue: Arc<Queue>,
    pub(crate) settings: DisplaySettings,
}

/// Settings for the content and format of the displayed lines.
#[derive(Clone)]
pub(crate) struct DisplaySettings {
    pub(crate) verbosity: Verbosity,
    pub(crate) live: bool,
    pub(crate) sums_up_plan: bool,
    pub(crate) repeat_with: Option<String>,
    pub(crate) report: Option<String>,
    pub(crate) log: Option<String>,
}

/// An output stream and its capabilities.
pub struct Output {
    pub writer: Box<dyn Write + Send>,
    pub writing: Writing,
    /// Whether the stream is a terminal that supports cursor movement, which live lines require.
    pub live: bool,
    /// Whether lines are wrapped even without live lines, because the stream is a terminal.
    pub wraps: bool,
    /// Whether long-running steps are shown, as live lines or as heartbeats.
    pub shows_progress: bool,
    pub style: Style,
    /// Returns the terminal size. Called for every frame, because the terminal may be resized.
    pub size: Box<dyn Fn() -> Size + Send + Sync>,
}

/// Lines waiting to be printed.
pub(crate) struct Queue {
    lines: Mutex<Waiting>,
    changed: Notify,
    /// Number of active [`Held`] guards. The display is paused while this is nonzero.
    holders: AtomicUsize,
}

#[derive(Default)]
struct Waiting {
    lines: VecDeque<(u64, Line)>,
    left_out: u64,
}

/// The task that prints the queued lines and the live lines.
pub(crate) struct Display {
    shared: Arc<Shared>,
    queue: Arc<Queue>,
    writer: Writer,
    painter: Painter,
    live: bool,
    wraps: bool,
    shows_progress: bool,
    style: Style,
    size: Box<dyn Fn() -> Size + Send + Sync>,
}

/// A handle that pauses the display, so that other code can prompt the user.
#[derive(Clone)]
pub struct PauseHandle {
    pub(crate) queue: Arc<Queue>,
    pub(crate) asked: mpsc::Sender<oneshot::Sender<()>>,
}

/// A guard that keeps the display paused until it is dropped.
pub struct Held {
    queue: Arc<Queue>,
}

impl PauseHandle {
    /// Clears the live lines and pauses the display until the returned guard is dropped.
    ///
    /// Returns once all earlier output has been written, so that a prompt can follow. Lines queued
    /// during the pause are printed afterwards.
    pub async fn hold(&self) -> Held {
        self.queue.holders.fetch_add(1, Ordering::SeqCst);
        let held = Held {
            queue: Arc::clone(&self.queue),
        };
        let (quiet, is_quiet) = oneshot::channel();
        // Both calls fail only if the display task has ended, so there is nothing to pause.
        if self.asked.send(quiet).await.is_ok() {
            let _ = is_quiet.await;
        }
        held
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        self.queue.holders.fetch_sub(1, Ordering::SeqCst);
        self.queue.changed.notify_one();
    }
}

impl Output {
    /// Creates an output for a stream.
    pub fn new(writer: Box<dyn Write + Send>, live: bool, style: Style) -> Self {
        Self {
            writer,
            writing: Writing::Thread,
            live,
            wraps: false,
            shows_progress: true,
            style,
            size: Box::new(Size::default),
        }
    }

    /// Sets the function that returns the terminal size.
    #[must_use]
    pub fn sized_by(mut self, size: impl Fn() -> Size + Send + Sync + 'static) -> Self {
        self.size = Box::new(size);
        self
    }

    /// Marks the stream as an in-memory stream that never blocks.
    #[must_use]
    pub fn in_memory(mut self) -> Self {
        self.writing = Writing::Inline;
        self
    }
}

impl Shared {
    pub(crate) fn new() -> Self {
        Self(Mutex::new(Seen {
            fold: Fold::default(),
            at: Instant::now(),
        }))
    }

    pub(crate) fn read<T>(&self, read: impl FnOnce(&Fold) -> T) -> T {
        read(&self.seen().fold)
    }

    /// Calls `read` with the run state and the current time, in milliseconds since the run started.
    fn read_now<T>(&self, read: impl FnOnce(&Fold, u64) -> T) -> T {
        let seen = self.seen();
        let now_ms = seen.fold.at_ms + phase::event::millis(seen.at.elapsed());
        read(&seen.fold, now_ms)
    }

    fn seen(&self) -> MutexGuard<'_, Seen> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Sink for FoldSink {
    fn receive(&self, envelope: &Envelope) {
        let mut seen = self.0.seen();
        seen.fold.apply(envelope);
        seen.at = Instant::now();
    }
}

impl Sink for DisplaySink {
    fn receive(&self, envelope: &Envelope) {
        let settings = &self.settings;
        let event = &envelope.event;
        // A plan with changes is shown in full, and ends with its summary. Only a later one is announced.
        let is_first = || self.shared.read(|fold| fold.counts.plans == 1);
        let is_omitted = matches!(event, Event::Planned { plan } if !settings.sums_up_plan || plan.has_changes() && is_first())
            && settings.verbosity <= Verbosity::Normal;
        if is_omitted || settings.live && !terminal::scrolls(event, settings.verbosity) {
            return self.queue.changed.notify_one();
        }
        let lines = self.shared.read(|fold| {
            let shows_hosts = !settings.live && settings.verbosity == Verbosity::Normal;
            let mut lines = Vec::from_iter(plain::transition(fold, event).filter(|_| shows_hosts));
            lines.extend(plain::lines(fold, envelope, settings.verbosity));
            if matches!(event, Event::RunFinished { .. }) {
                let (again, log) = (settings.repeat_with.as_deref(), settings.log.as_deref());
                lines.extend(summary::pointers(
                    fold,
                    again,
                    settings.report.as_deref(),
                    log,
                ));
                lines.retain(|line| line.level <= settings.verbosity.level());
            }
            lines
        });
        self.queue.push(envelope.at_ms, lines);
    }
}

impl Queue {
    pub(crate) fn new() -> Self {
        Self {
            lines: Mutex::default(),
            changed: Notify::new(),
            holders: AtomicUsize::new(0),
        }
    }

    /// Appends lines, dropping the oldest ones if the queue is full.
    pub(crate) fn push(&self, at_ms: u64, lines: Vec<Line>) {
        {
            let mut waiting = self.waiting();
            for line in lines {
                if waiting.lines.len() == MAX_QUEUED_LINES {
                    waiting.lines.pop_front();
                    waiting.left_out += 1;
                }
                waiting.lines.push_back((at_ms, line));
            }
        }
        self.changed.notify_one();
    }

    fn take(&self) -> Waiting {
        std::mem::take(&mut *self.waiting())
    }

    fn is_held(&self) -> bool {
        self.holders.load(Ordering::SeqCst) > 0
    }

    fn waiting(&self) -> MutexGuard<'_, Waiting> {
        self.lines.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Display {
    pub(crate) fn new(shared: Arc<Shared>, queue: Arc<Queue>, output: Output) -> Self {
        Self {
            shared,
            queue,
            writer: Writer::new(output.writer, output.writing),
            painter: Painter::default(),
            live: output.live,
            wraps: output.wraps,
            shows_progress: output.shows_progress,
            style: output.style,
            size: output.size,
        }
    }

    /// Prints until `finished` resolves, then flushes the queue. Returns the first write error.
    pub(crate) async fn run(
        mut self,
        mut asked: mpsc::Receiver<oneshot::Sender<()>>,
        mut finished: oneshot::Receiver<()>,
    ) -> io::Result<()> {
        let mut beat = Instant::now() + HEARTBEAT;
        let mut drawn_at: Option<Instant> = None;
        let mut is_dirty = false;
        loop {
            let due = self.due(drawn_at, is_dirty, beat);
            tokio::select! {
                biased;
                // Stop when a message arrives or the sender is dropped.
                _ = &mut finished => break,
                Some(quiet) = asked.recv() => {
                    let cleared = self.clear_live_lines();
                    tokio::select! {
                        biased;
                        _ = &mut finished => break,
                        () = cleared => drop(quiet.send(())),
                    }
                }
                () = self.queue.changed.notified(), if !is_dirty => is_dirty = true,
                () = sleep_until(due) => {
                    if Instant::now() >= beat {
                        self.beat();
                        beat = Instant::now() + HEARTBEAT;
                    }
                    drawn_at = Some(Instant::now());
                    if self.writer.is_free() && !self.queue.is_held() {
                        let text = self.render_frame(true);
                        drop(self.writer.put(text));
                        is_dirty = false;
                    }
                }
            }
        }
        let rest = async {
            self.writer.ready().await;
            let text = self.render_frame(false);
            drop(self.writer.put(text));
            self.writer.close().await
        };
        match timeout(FLUSH_TIMEOUT, rest).await {
            Ok(None) => Ok(()),
            Ok(Some(error)) => Err(error),
            Err(elapsed) => Err(io::Error::new(io::ErrorKind::TimedOut, elapsed)),
        }
    }

    /// Returns the time of the next frame.
    fn due(&self, drawn_at: Option<Instant>, is_dirty: bool, beat: Instant) -> Instant {
        let Some(drawn_at) = drawn_at else {
            return if is_dirty { Instant::now() } else { beat };
        };
        if is_dirty {
            drawn_at + REFRESH
        } else if self.live {
            drawn_at + TICK
        } else {
            beat
        }
    }

    /// Queues a heartbeat line for each long-running step, unless live lines already show it.
    fn beat(&self) {
        if self.live || !self.shows_progress {
            return;
        }
        let long_ms = phase::event::millis(HEARTBEAT);
        let (now_ms, lines) = self
            .shared
            .read_now(|fold, now_ms| (now_ms, plain::heartbeat(fold, now_ms, long_ms)));
        self.queue.push(now_ms, lines);
    }

    /// Clears the live lines and waits for the write to complete.
    async fn clear_live_lines(&mut self) {
        self.writer.ready().await;
        let text = self.render_frame(false);
        // An error means that the writer thread has ended, so there is nothing to wait for.
        let _ = self.writer.put(text).await;
    }

    /// Renders the queued lines, followed by the live lines if `with_live` is set.
    fn render_frame(&mut self, with_live: bool) -> String {
        let waiting = self.queue.take();
        let with_live = with_live && self.live && self.shows_progress;
        // Holding the lock blocks the emitter, so render only the live lines while it is held.
        let (started_at, live) = self.shared.read_now(|fold, now_ms| {
            let live = if with_live {
                terminal::live_lines(fold, now_ms, (self.size)(), self.style)
            } else {
                Vec::new()
            };
            (fold.started_at(), live)
        });
        let left_out = waiting.left_out;
        let left_out = (left_out > 0).then(|| format!("({left_out} lines are not shown here)"));
        let columns = (self.size)().columns;
        let print = |(at_ms, line): &(u64, Line)| {
            let at = fold::time_of(started_at, *at_ms);
            match (self.live, self.wraps) {
                (true, _) => line::print_within(line, columns, self.style),
                (false, true) => line::print_stamped_within(line, at, columns, self.style),
                (false, false) => line::print(line, Stamp::Clock, at, self.style),
            }
        };
        let above: Vec<String> = left_out
            .into_iter()
            .chain(waiting.lines.iter().map(print))
            .collect();
        self.painter.frame(&above, &live)
    }
}
