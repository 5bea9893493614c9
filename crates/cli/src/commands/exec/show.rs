//! Formats host output: unchanged for a single host, with a line prefix for several, or as JSON.

use anstyle::AnsiColor;
use report::Style;
use rig::observer::OutputStream;
use serde_json::{Value, json};

use crate::hosts::results::{Outcome, keep_tail};
use crate::hosts::selection::SelectedHost;
use crate::hosts::writer::Writer;
use crate::options::OutputFormat;
use crate::world::World;

/// Length at which an unterminated line is flushed, in bytes.
const MAX_LINE_LEN: usize = 64 << 10;
/// Maximum size of each output stream in JSON, in bytes.
const MAX_JSON_OUTPUT: usize = 64 << 20;

/// Prefix colours. Red is reserved for errors.
const COLOURS: [AnsiColor; 5] = [
    AnsiColor::Cyan,
    AnsiColor::Green,
    AnsiColor::Magenta,
    AnsiColor::Yellow,
    AnsiColor::Blue,
];

/// Output settings shared by all hosts.
pub(super) struct Show {
    format: Format,
    /// Whether stdout and stderr are terminals.
    is_terminal: [bool; 2],
    styles: [Style; 2],
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Format {
    Raw,
    Lines,
    Json,
}

impl Show {
    pub(super) fn new(world: &World, output: OutputFormat, chosen: &[SelectedHost]) -> Self {
        let format = match (output, chosen.len()) {
            (OutputFormat::Json, _) => Format::Json,
            (OutputFormat::Table, 1) => Format::Raw,
            (OutputFormat::Table, _) => Format::Lines,
        };
        let is_terminal = [world.stdout.is_terminal, world.stderr.is_terminal];
        Self {
            format,
            is_terminal,
            styles: [&world.stdout, &world.stderr].map(|stream| world.style(stream)),
        }
    }

    /// Returns the handler for one output stream of a host.
    pub(super) fn of(&self, number: usize, name: &str, to: OutputStream) -> Output<'_> {
        let place = usize::from(to == OutputStream::Stderr);
        let colour = COLOURS[number % COLOURS.len()].on_default();
        let prefix = match self.styles[place] {
            Style::Plain => format!("{name}: "),
            Style::Coloured => format!("{colour}{name}:{colour:#} "),
        };
        Output {
            show: self,
            to,
            prefix,
            is_terminal: self.is_terminal[place],
            rest: Vec::new(),
            kept: Vec::new(),
            dropped: 0,
            tail: Vec::new(),
        }
    }

    /// Saves the tail of the output in `outcome`. In JSON mode, also prints the outcome.
    pub(super) async fn finish(
        &self,
        outcome: &mut Outcome,
        outputs: [Output<'_>; 2],
        writer: &Writer,
    ) {
        let [stdout, stderr] = outputs;
        outcome.tail = if stderr.tail.is_empty() {
            stdout.tail
        } else {
            stderr.tail
        };
        if self.format != Format::Json {
            return;
        }
        let mut add = |name: &str, value: Value| outcome.details.insert(name.to_owned(), value);
        for (name, output) in [
            ("stdout", (stdout.kept, stdout.dropped)),
            ("stderr", (stderr.kept, stderr.dropped)),
        ] {
            let (kept, dropped) = output;
            add(name, json!(String::from_utf8_lossy(&kept)));
            if dropped > 0 {
                add(&format!("{name}_dropped_bytes"), json!(dropped));
            }
        }
        let line = format!("{}\n", outcome.to_json());
        writer.write(OutputStream::Stdout, line.into_bytes()).await;
    }
}

/// One output stream of a host.
pub(super) struct Output<'a> {
    show: &'a Show,
    to: OutputStream,
    prefix: String,
    is_terminal: bool,
    /// The current incomplete line.
    rest: Vec<u8>,
    /// The captured output, for JSON.
    kept: Vec<u8>,
    dropped: usize,
    /// The end of the output, for the summary.
    tail: Vec<u8>,
}

impl Output<'_> {
    /// Processes a chunk of output.
    pub(super) async fn take(&mut self, bytes: &[u8], writer: &Writer) {
        match self.show.format {
            Format::Raw => writer.write(self.to, bytes.to_vec()).await,
            Format::Json => {
                let room = MAX_JSON_OUTPUT
                    .saturating_sub(self.kept.len())
                    .min(bytes.len());
                self.kept.extend_from_slice(&bytes[..room]);
                self.dropped += bytes.len() - room;
            }
            Format::Lines => {
                keep_tail(&mut self.tail, bytes);
                let lines = self.lines(bytes);
                writer.write(self.to, lines).await;
            }
        }
    }

    /// Flushes the incomplete line at EOF.
    pub(super) async fn end(&mut self, writer: &Writer) {
        if !self.rest.is_empty() {
            let mut last = Vec::new();
            self.end_line(&mut last);
            writer.write(self.to, last).await;
        }
    }

    /// Returns the completed lines in one buffer, so they cannot interleave with other hosts'
    /// output.
    fn lines(&mut self, bytes: &[u8]) -> Vec<u8> {
        let mut lines = Vec::with_capacity(bytes.len() + self.prefix.len());
        for piece in rig::observer::pieces(bytes) {
            let complete = piece.strip_suffix(b"\n");
            self.rest.extend_from_slice(complete.unwrap_or(piece));
            if complete.is_some() || self.rest.len() >= MAX_LINE_LEN {
                self.end_line(&mut lines);
            }
        }
        lines
    }

    fn end_line(&mut self, lines: &mut Vec<u8>) {
        lines.extend_from_slice(self.prefix.as_bytes());
        if self.is_terminal {
            // Strip control sequences, so that a host cannot overwrite the output of other hosts.
            let text = String::from_utf8_lossy(&self.rest);
            lines.extend_from_slice(rig::observer::printable(&text).as_bytes());
        } else {
            lines.extend_from_slice(&self.rest);
        }
        lines.push(b'\n');
        self.rest.clear();
    }
}
