//! The evidence of whether the updates of a host are in effect. `reboot` draws the conclusions.

/// Defines the shell function `signs`, whose lines [`Signs`] holds.
pub const SIGNS: &str = include_str!("../../scripts/updates/signs.sh");

/// Lines of the form `KEY VALUE`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Signs(Vec<String>);

impl<L: Into<String>> FromIterator<L> for Signs {
    fn from_iter<I: IntoIterator<Item = L>>(lines: I) -> Self {
        Self(lines.into_iter().map(Into::into).collect())
    }
}

impl Signs {
    /// Returns whether the host has not reported any, as on Windows.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn boot(&self) -> &str {
        self.value("boot")
    }

    pub fn running_kernel(&self) -> &str {
        self.value("running-kernel")
    }

    /// Returns when `patch` has last left the host up to date, in seconds since the Unix epoch.
    pub fn last_patch(&self) -> Option<i64> {
        self.value("patched").parse().ok()
    }

    /// Returns the names of the other updaters that are set to reboot the host.
    pub fn rebooting_updaters(&self) -> impl Iterator<Item = &str> {
        self.values("rebooted-by")
    }

    pub fn has_scheduled_shutdown(&self) -> bool {
        self.values("shutdown-scheduled").next().is_some()
    }

    /// Returns the first value of a key, or an empty one.
    pub(super) fn value(&self, key: &'static str) -> &str {
        self.values(key).next().unwrap_or_default()
    }

    pub(super) fn values(&self, key: &'static str) -> impl Iterator<Item = &str> {
        self.0.iter().filter_map(move |line| {
            let (name, value) = line.split_once(' ').unwrap_or((line, ""));
            (name == key).then_some(value)
        })
    }
}
