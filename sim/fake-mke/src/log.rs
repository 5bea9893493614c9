//! Log line formats: the three formats of logrus, and plain text.

use std::time::Duration;

use jiff::Timestamp;
use serde_json::{Map, Value};

/// The severity of a log line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// Only with `--debug`.
    Debug,
    /// An informational message.
    Info,
    /// A possible problem.
    Warning,
    /// An error.
    Error,
    /// An error that ends the operation.
    Fatal,
}

impl Level {
    /// Returns the word that logrus prints.
    pub fn word(self) -> &'static str {
        match self {
            Self::Debug => "debug",
            Self::Info => "info",
            Self::Warning => "warning",
            Self::Error => "error",
            Self::Fatal => "fatal",
        }
    }
}

/// A line that a process prints.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Line {
    /// A log message, for stderr.
    Log {
        /// The severity.
        level: Level,
        /// The message.
        message: String,
        /// Additional fields, in order.
        fields: Vec<(&'static str, String)>,
    },
    /// A line of output, for stdout.
    Plain(String),
    /// Output for stdout without an added newline, such as a whole file.
    Raw(String),
}

impl Line {
    /// Makes a log line.
    pub fn log(level: Level, message: impl Into<String>) -> Self {
        Self::Log {
            level,
            message: message.into(),
            fields: Vec::new(),
        }
    }

    /// Adds a field.
    pub fn with(mut self, name: &'static str, value: impl Into<String>) -> Self {
        if let Self::Log { fields, .. } = &mut self {
            fields.push((name, value.into()));
        }
        self
    }

    /// Formats the line without adding a newline.
    pub fn render(&self, format: Format, unix_seconds: u64) -> String {
        match self {
            Self::Plain(text) | Self::Raw(text) => text.clone(),
            Self::Log {
                level,
                message,
                fields,
            } => match format {
                Format::Text => text(*level, message, fields, unix_seconds),
                Format::Json => json(*level, message, fields, unix_seconds),
                Format::Terminal(seconds) => terminal(*level, message, fields, seconds),
            },
        }
    }
}

/// The format of log lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// `time="…" level=info msg="…"`.
    Text,
    /// One object per line, with `--jsonlog`.
    Json,
    /// `INFO[0012] …`, with the seconds since the start. MSR uses it even without a terminal
    /// (moby/moby#23414).
    Terminal(u64),
}

fn terminal(level: Level, message: &str, fields: &[(&str, String)], seconds: u64) -> String {
    let level = level.word().to_ascii_uppercase();
    let mut line = format!("{level:.4}[{seconds:04}] {message:<44}");
    for (name, field) in fields {
        line.push_str(&format!(" {name}={}", value(field)));
    }
    line
}

fn text(level: Level, message: &str, fields: &[(&str, String)], unix_seconds: u64) -> String {
    let mut line = format!(
        "time={} level={} msg={}",
        value(&timestamp(unix_seconds)),
        level.word(),
        value(message)
    );
    for (name, field) in fields {
        line.push_str(&format!(" {name}={}", value(field)));
    }
    line
}

fn json(level: Level, message: &str, fields: &[(&str, String)], unix_seconds: u64) -> String {
    let known = [
        ("level", level.word()),
        ("msg", message),
        ("time", &timestamp(unix_seconds)),
    ];
    let further = fields.iter().map(|(name, field)| (*name, field.as_str()));
    let object: Map<String, Value> = known
        .into_iter()
        .chain(further)
        .map(|(name, text)| (name.to_owned(), Value::from(text)))
        .collect();
    Value::Object(object).to_string()
}

/// Quotes a value as logrus does: only if it is empty or contains special characters.
fn value(text: &str) -> String {
    let is_bare = !text.is_empty()
        && text
            .chars()
            .all(|one| one.is_ascii_alphanumeric() || "-._/@^+".contains(one));
    if is_bare {
        return text.to_owned();
    }
    let mut quoted = String::with_capacity(text.len() + 2);
    quoted.push('"');
    for one in text.chars() {
        match one {
            '"' => quoted.push_str("\\\""),
            '\\' => quoted.push_str("\\\\"),
            '\n' => quoted.push_str("\\n"),
            '\r' => quoted.push_str("\\r"),
            '\t' => quoted.push_str("\\t"),
            one if one.is_ascii_control() => quoted.push_str(&format!("\\x{:02x}", one as u32)),
            one => quoted.push(one),
        }
    }
    quoted.push('"');
    quoted
}

/// Formats a Unix time as RFC 3339 in UTC.
pub fn timestamp(unix_seconds: u64) -> String {
    let time = Timestamp::UNIX_EPOCH.checked_add(Duration::from_secs(unix_seconds));
    format!("{:.0}", time.unwrap_or(Timestamp::MAX))
}
