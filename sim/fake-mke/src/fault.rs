//! Faults that tests can inject. The crate documentation lists their flags.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use crate::flags::Flags;

/// Creating this volume on the node resumes an operation that `--sim-hold` has paused.
pub const RELEASE: &str = "ucp-sim-release";

/// The points at which faults can trigger, in the order in which an operation reaches them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Point {
    /// Before any check.
    Started,
    /// After all checks, and before the first change.
    Checked,
    /// The images are pulled.
    Pulled,
    /// The state of the cluster is stored.
    Stored,
    /// The service is created or updated.
    Deployed,
    /// Just before a successful exit.
    Finished,
}

/// The values of `--sim-at`.
pub const POINTS: &[(&str, Point)] = &[
    ("started", Point::Started),
    ("checked", Point::Checked),
    ("pulled", Point::Pulled),
    ("stored", Point::Stored),
    ("deployed", Point::Deployed),
    ("finished", Point::Finished),
];

#[derive(Debug, Clone, Default)]
pub(crate) struct Faults {
    pub(crate) at: Option<Point>,
    pub(crate) fail: Option<String>,
    pub(crate) exit: Option<u8>,
    pub(crate) dies: bool,
    pub(crate) is_held: bool,
    pub(crate) slow: Option<Duration>,
    pub(crate) has_long_line: bool,
    pub(crate) has_private_cipher: bool,
    pub(crate) padding: Option<usize>,
}

impl Faults {
    /// Parses the `--sim-*` flags.
    ///
    /// Fails on an invalid value, so that a test cannot pass without its fault.
    pub(crate) fn parse(flags: &Flags) -> Result<Self, String> {
        let at = flags.value("sim-at").unwrap_or("checked");
        let point = POINTS.iter().find(|(name, _)| *name == at);
        let Some((_, point)) = point else {
            return Err(format!("there is no point {at} for a fault"));
        };
        Ok(Self {
            at: Some(*point),
            fail: flags.value("sim-fail").map(str::to_owned),
            exit: number(flags, "sim-exit")?,
            dies: flags.has("sim-die"),
            is_held: flags.has("sim-hold"),
            slow: number(flags, "sim-slow")?.map(Duration::from_secs),
            has_long_line: flags.has("sim-long-line"),
            has_private_cipher: flags.has("sim-private-cipher"),
            padding: number(flags, "sim-padding")?,
        })
    }
}

fn number<T>(flags: &Flags, name: &str) -> Result<Option<T>, String>
where
    T: FromStr<Err: fmt::Display>,
{
    let number = flags.value(name).map(|value| {
        let parsed = value.parse();
        parsed.map_err(|wrong| format!("--{name} is wrong: {wrong}"))
    });
    number.transpose()
}
