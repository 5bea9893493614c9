//! The files of the run directory: `events.jsonl` and `launchpad.log`.
//!
//! These are the only sinks that may block the run. Each event is written before the run continues,
//! so the files are complete up to the last event even if launchpad is killed. After a write error,
//! the error is recorded, the file is closed, and the run continues.

use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use phase::{Envelope, Sink};

use crate::display::{Queue, Shared};
use crate::line::{self, Level, Line, Stamp, Verbosity};
use crate::plain;
use crate::style::Style;

/// An error writing a log file of a run.
#[derive(Debug, thiserror::Error)]
#[error("cannot write `{}`", path.display())]
pub struct LogError {
    pub path: PathBuf,
    #[source]
    pub source: io::Error,
}

/// The first error in any log file of a run. Later errors are ignored, so the user is warned once.
#[derive(Clone)]
pub(crate) struct FirstError {
    first: Arc<Mutex<Option<LogError>>>,
    queue: Arc<Queue>,
}

impl FirstError {
    pub(crate) fn new(queue: Arc<Queue>) -> Self {
        Self {
            first: Arc::default(),
            queue,
        }
    }

    /// Records an error and prints a warning, unless an error is already recorded.
    pub(crate) fn report(&self, error: LogError, at_ms: u64) {
        let mut first = self.first.lock().unwrap_or_else(PoisonError::into_inner);
        if first.is_some() {
            return;
        }
        let text = format!(
            "{error}: {}: the run continues, but its log is incomplete",
            error.source
        );
        let text = crate::printable::printable(&text).into_owned();
        self.queue.push(at_ms, vec![Line::new(Level::Warn, text)]);
        *first = Some(error);
    }

    pub(crate) fn take(&self) -> Option<LogError> {
        self.first
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .take()
    }
}

/// A file that is closed after its first write error.
struct File {
    path: PathBuf,
    writer: Mutex<Option<Box<dyn Write + Send>>>,
    error: FirstError,
}

impl File {
    fn new(path: &Path, writer: Box<dyn Write + Send>, error: FirstError) -> Self {
        Self {
            path: path.to_owned(),
            writer: Mutex::new(Some(writer)),
            error,
        }
    }

    fn write(&self, text: &str, at_ms: u64) {
        let mut place = self.writer.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(writer) = place.as_mut() else {
            return;
        };
        let result = writer.write_all(text.as_bytes());
        if let Err(source) = result.and_then(|()| writer.flush()) {
            *place = None;
            let path = self.path.clone();
            self.error.report(LogError { path, source }, at_ms);
        }
    }
}

/// Writes every event as one line of JSON.
pub(crate) struct JsonLines(File);

impl JsonLines {
    pub(crate) fn new(path: &Path, writer: Box<dyn Write + Send>, error: FirstError) -> Self {
        Self(File::new(path, writer, error))
    }
}

impl Sink for JsonLines {
    fn receive(&self, envelope: &Envelope) {
        match serde_json::to_string(envelope) {
            Ok(mut line) => {
                line.push('\n');
                self.0.write(&line, envelope.at_ms);
            }
            Err(error) => {
                let path = self.0.path.clone();
                let source = error.into();
                self.0
                    .error
                    .report(LogError { path, source }, envelope.at_ms);
            }
        }
    }
}

/// Writes all events as timestamped lines of text.
pub(crate) struct PlainLog {
    file: File,
    shared: Arc<Shared>,
}

impl PlainLog {
    pub(crate) fn new(
        path: &Path,
        writer: Box<dyn Write + Send>,
        error: FirstError,
        shared: Arc<Shared>,
    ) -> Self {
        let file = File::new(path, writer, error);
        Self { file, shared }
    }
}

impl Sink for PlainLog {
    fn receive(&self, envelope: &Envelope) {
        let text = self.shared.read(|fold| log_text(fold, envelope));
        self.file.write(&text, envelope.at_ms);
    }
}

/// Formats an event for the run log, at full verbosity and with time and level.
///
/// `fold` is the state after the event.
pub fn log_text(fold: &crate::fold::Fold, envelope: &Envelope) -> String {
    let at = crate::fold::time_of(fold.started_at(), envelope.at_ms);
    let mut lines = plain::lines(fold, envelope, Verbosity::Trace);
    // The command prints these on stderr itself, in a form that may contain secrets.
    for next in &envelope.annotations.next {
        let texts = [format!("{}:", next.why), format!("  {}", next.command)];
        lines.extend(texts.map(|text| Line::info(crate::printable::printable(&text))));
    }
    lines
        .iter()
        .map(|line| line::print(line, Stamp::Log, at, Style::Plain) + "\n")
        .collect()
}
