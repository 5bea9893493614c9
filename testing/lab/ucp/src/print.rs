//! Prints data to stdout, and log messages to stderr.

use std::io::Write;
use std::time::{SystemTime, UNIX_EPOCH};

use fake_mke::log::{Format, Level, Line};

/// Renders a line in `format`, and prints it.
pub(crate) fn line(line: &Line, format: Format) {
    let text = line.render(format, now());
    match line {
        Line::Plain(_) => put(std::io::stdout().lock(), &text),
        Line::Raw(_) => {
            let mut out = std::io::stdout().lock();
            let _ = out.write_all(text.as_bytes()).and_then(|()| out.flush());
        }
        Line::Log { .. } => put(std::io::stderr().lock(), &text),
    }
}

/// Prints a line to stdout.
pub(crate) fn plain(text: &str) {
    put(std::io::stdout().lock(), text);
}

/// Logs a fatal error that occurs before the state machine exists.
pub(crate) fn fatal(message: &str) {
    line(&Line::log(Level::Fatal, message), Format::Text);
}

/// Writes a line and ignores errors, because a closed pipe must not abort the operation.
fn put(mut to: impl Write, text: &str) {
    let _ = writeln!(to, "{text}").and_then(|()| to.flush());
}

fn now() -> u64 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .map_or(0, |since| since.as_secs())
}
