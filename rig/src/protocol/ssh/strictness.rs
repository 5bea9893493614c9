//! `StrictHostKeyChecking`: ssh_config sets it, the check of host keys follows it.

/// What to do with keys that are not known.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum Strictness {
    /// Record new ones.
    #[default]
    AcceptNew,
    /// Accept only recorded ones.
    Known,
    /// Accept new ones, whatever else is recorded; a changed one is still refused.
    Off,
}
