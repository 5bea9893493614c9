//! Events about connections and commands, for logs and progress output.

use std::time::Duration;

/// One of the two output streams of a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OutputStream {
    /// Standard output.
    Stdout,
    /// Standard error.
    Stderr,
}

/// An event on a host. All text is redacted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Observation {
    /// A command was sent.
    CommandStarted {
        /// Sequence number of the command on this host, starting at 1.
        id: u64,
        /// The command or its title.
        command: String,
        /// Whether the command was declared read-only.
        reads_only: bool,
    },
    /// A command printed a line.
    OutputLine {
        id: u64,
        output: OutputStream,
        /// The line, without control characters.
        line: String,
    },
    /// A command finished.
    CommandFinished {
        id: u64,
        /// The outcome, such as `exit status 0` or `the connection was lost: …`.
        status: String,
        duration: Duration,
    },
    /// An operation failed and will be retried.
    Retrying {
        /// The name of the operation.
        what: &'static str,
        /// Number of the failed attempt, starting at 1.
        attempt: u32,
        /// Delay before the next attempt.
        delay: Duration,
        error: String,
    },
    /// A login is waiting for the server, which has sent a message.
    LoginWaiting { message: String },
    /// The connection was established.
    Connected {
        /// Time taken to connect.
        duration: Duration,
    },
}

/// Receives the events of one host.
pub trait Observer: Send + Sync {
    /// Handles one event. Must not block.
    fn observe(&self, observation: Observation);
}

/// An observer that discards all events.
#[derive(Debug, Clone, Copy, Default)]
pub struct NoopObserver;

impl Observer for NoopObserver {
    fn observe(&self, _: Observation) {}
}

/// Splits bytes after each line feed.
pub fn pieces(mut bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let end = memchr::memchr(b'\n', bytes).map_or(bytes.len(), |at| at + 1);
        let (piece, rest) = bytes.split_at(end);
        bytes = rest;
        (!piece.is_empty()).then_some(piece)
    })
}

/// Removes escape sequences and all control characters except tabs, for safe display.
pub fn printable(line: &str) -> String {
    // Fast path: most lines are printable ASCII.
    if line.bytes().all(|byte| (b' '..=b'~').contains(&byte)) {
        return line.to_owned();
    }
    let mut clean = String::with_capacity(line.len());
    let mut chars = line.chars().peekable();
    while let Some(character) = chars.next() {
        match character {
            '\u{1b}' if chars.peek() == Some(&'[') => {
                // A control sequence ends at the first byte in the range `@` to `~` after the
                // bracket.
                chars.next();
                for character in chars.by_ref() {
                    if ('@'..='~').contains(&character) {
                        break;
                    }
                }
            }
            '\t' => clean.push('\t'),
            character if character.is_control() => {}
            character => clean.push(character),
        }
    }
    clean
}

#[cfg(test)]
mod tests {
    use super::{pieces, printable};

    #[test]
    fn splits_after_line_feeds() {
        let cut = |text: &'static str| pieces(text.as_bytes()).collect::<Vec<_>>();

        assert_eq!(cut("a\n\nb"), [&b"a\n"[..], b"\n", b"b"]);
        assert_eq!(cut("a\n"), [b"a\n"]);
        assert!(cut("").is_empty());
    }

    #[test]
    fn removes_escape_sequences_and_control_characters() {
        assert_eq!(
            printable("\u{1b}[31;1mred\u{1b}[0m\r\u{7}\tend"),
            "red\tend"
        );
    }
}
