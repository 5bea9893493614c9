//! How hosts and sessions are numbered.

/// The index of a host in the fleet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct HostId(pub usize);

/// Returns the session ID that all processes of a command share.
pub(crate) fn session_of(host: HostId, number: u64) -> u64 {
    ((host.0 as u64 + 1) << 32) | number
}

/// Splits a session ID into its host and command number.
pub(crate) fn command_of(session: u64) -> (HostId, u64) {
    let host = (session >> 32) as usize;
    (HostId(host.wrapping_sub(1)), session & 0xffff_ffff)
}
