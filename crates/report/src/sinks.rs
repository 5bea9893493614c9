//! Opens and closes the sinks of a run.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use phase::Sink;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;

use crate::directory::RunDirectory;
use crate::display::{
    Display, DisplaySettings, DisplaySink, FoldSink, Output, PauseHandle, Queue, Shared,
};
use crate::fold::Fold;
use crate::jsonl::{FirstError, JsonLines, LogError, PlainLog};
use crate::line::Verbosity;

/// Options for [`Sinks::open`].
pub struct SinksOptions {
    /// The stream for progress output.
    pub stderr: Output,
    /// The run directory, or `None` to write no files.
    pub directory: Option<RunDirectory>,
    /// The verbosity of stderr. The run log always contains everything.
    pub verbosity: Verbosity,
    /// Whether stderr shows the one-line summary of a plan without changes.
    pub sums_up_plan: bool,
    /// The command line that repeats the run, for example `launchpad apply -c prod.yaml`.
    pub repeat_with: Option<String>,
}

/// The sinks of one run.
pub struct Sinks {
    shared: Arc<Shared>,
    sinks: Vec<Arc<dyn Sink>>,
    error: FirstError,
    holder: PauseHandle,
    finish: oneshot::Sender<()>,
    display: JoinHandle<io::Result<()>>,
    directory: Option<PathBuf>,
}

/// The errors of the sinks and the final state of the run.
#[derive(Debug)]
pub struct FinishReport {
    /// The first error writing a log file. The user has already been warned.
    pub log_error: Option<LogError>,
    /// The first error writing to stderr.
    pub display_error: Option<io::Error>,
    /// The final state of the run.
    pub fold: Fold,
    /// The run directory, if there is one.
    pub directory: Option<PathBuf>,
}

impl Sinks {
    /// Opens the sinks of a run and starts the display task. Requires a Tokio runtime.
    ///
    /// Never fails. The first error creating or writing a file is printed as a warning and returned
    /// in the [`FinishReport`].
    pub fn open(options: SinksOptions) -> Self {
        let shared = Arc::new(Shared::new());
        let queue = Arc::new(Queue::new());
        let error = FirstError::new(Arc::clone(&queue));
        let settings = DisplaySettings {
            verbosity: options.verbosity,
            live: options.stderr.live,
            sums_up_plan: options.sums_up_plan,
            repeat_with: options.repeat_with,
            report: options
                .directory
                .as_ref()
                .and_then(RunDirectory::report_command),
            log: log_of(options.directory.as_ref()),
        };
        // Order matters: update the state, write the files (which may block), then display.
        let mut sinks: Vec<Arc<dyn Sink>> = vec![Arc::new(FoldSink(Arc::clone(&shared)))];
        if let Some(directory) = &options.directory {
            sinks.extend(files(directory, &shared, &error));
        }
        sinks.push(Arc::new(DisplaySink {
            shared: Arc::clone(&shared),
            queue: Arc::clone(&queue),
            settings,
        }));
        let (asked, asking) = mpsc::channel(1);
        let (finish, finished) = oneshot::channel();
        let display = Display::new(Arc::clone(&shared), Arc::clone(&queue), options.stderr);
        Self {
            shared,
            sinks,
            error,
            holder: PauseHandle { queue, asked },
            finish,
            display: tokio::spawn(display.run(asking, finished)),
            directory: options
                .directory
                .map(|directory| directory.path().to_owned()),
        }
    }

    /// Returns the sinks for [`phase::Emitter::new`]. Their order must be preserved.
    pub fn sinks(&self) -> Vec<Arc<dyn Sink>> {
        self.sinks.clone()
    }

    /// Returns a handle that pauses the display during prompts.
    pub fn holder(&self) -> PauseHandle {
        self.holder.clone()
    }

    /// Returns a snapshot of the run state.
    pub fn fold(&self) -> Fold {
        self.shared.read(Fold::clone)
    }

    /// Prints the remaining output and stops the display task.
    ///
    /// Waits up to ten minutes for a blocked stream, so that the final summary is not lost.
    /// Dropping the sinks also prints the remaining output, but does not wait for it.
    pub async fn finish(self) -> FinishReport {
        // Fails only if the task has already ended; the join handle reports its result.
        let _ = self.finish.send(());
        let display_error = match self.display.await {
            Ok(result) => result.err(),
            Err(error) => Some(io::Error::other(error)),
        };
        FinishReport {
            log_error: self.error.take(),
            display_error,
            fold: self.shared.read(Fold::clone),
            directory: self.directory,
        }
    }
}

fn log_of(directory: Option<&RunDirectory>) -> Option<String> {
    directory.map(|directory| directory.log().display().to_string())
}

fn files(directory: &RunDirectory, shared: &Arc<Shared>, error: &FirstError) -> Vec<Arc<dyn Sink>> {
    let mut sinks: Vec<Arc<dyn Sink>> = Vec::new();
    let open = |path: &std::path::Path| match directory.create_file(path) {
        Ok(file) => Some(file),
        Err(source) => {
            let path = path.to_owned();
            error.report(LogError { path, source }, 0);
            None
        }
    };
    let events = directory.events();
    if let Some(file) = open(&events) {
        // This tells other processes that the run is in progress, if the file system supports it.
        let _ = localfile::mark_in_use(&file);
        let file = Box::new(file);
        sinks.push(Arc::new(JsonLines::new(&events, file, error.clone())));
    }
    let log = directory.log();
    if let Some(file) = open(&log) {
        let shared = Arc::clone(shared);
        sinks.push(Arc::new(PlainLog::new(
            &log,
            Box::new(file),
            error.clone(),
            shared,
        )));
        if directory.is_apply()
            && let Err(link) = directory.link_apply_log()
        {
            let (path, source) = (link.path, link.source);
            error.report(LogError { path, source }, 0);
        }
    }
    sinks
}
