//! Loopback addresses for fleets. The tests of `launchpad fleet` include this file, too.

use std::net::IpAddr;
use std::sync::atomic::{AtomicU8, Ordering};

/// Returns a loopback address that no other test uses.
///
/// A simulated host releases its port while its sshd is down. On a shared address, another socket could take the port.
pub(crate) fn private_loopback() -> IpAddr {
    static NEXT: AtomicU8 = AtomicU8::new(2);
    let [.., high, low] = std::process::id().to_be_bytes();
    IpAddr::from([127, high, low, NEXT.fetch_add(1, Ordering::Relaxed)])
}
