//! The `StrictHostKeyChecking` policy, set in ssh_config and applied during host key verification.

/// How to handle unknown host keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum Strictness {
    /// Accept and record new keys.
    #[default]
    AcceptNew,
    /// Accept only recorded keys.
    Known,
    /// Accept new keys even if other key types are recorded. A changed key is still rejected.
    Off,
}
