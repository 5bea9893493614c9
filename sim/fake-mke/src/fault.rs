//! Faults that a test can ask for; how is on the front page of the crate.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use crate::flags::Flags;

/// The volume whose presence on the node lets a held operation go on.
pub const RELEASE: &str = "ucp-sim-release";

/// Where faults can happen, in the order of an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Point {
    /// Nothing was looked at.
    Started,
    /// Everything was looked at, nothing is changed.
    Checked,
    /// The images are there.
    Pulled,
    /// The state of the cluster is stored.
    Stored,
    /// The service is created or updated.
    Deployed,
    /// All is done but the end.
    Finished,
}

/// The points under their names.
pub const POINTS: &[(&str, Point)] = &[
    ("started", Point::Started),
    ("checked", Point::Checked),
    ("pulled", Point::Pulled),
    ("stored", Point::Stored),
    ("deployed", Point::Deployed),
    ("finished", Point::Finished),
];

/// The faults of one run.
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
    /// Reads them off the flags.
    ///
    /// Fails where a value makes no sense: a fault that does not happen proves nothing.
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
