//! Operations that describe and inspect a host.

use std::collections::BTreeMap;
use std::time::Duration;

use rig::Command;

use crate::action::Action;
use crate::owned::Owned;
use crate::paths::Paths;
use crate::sources::Sources;

/// Host properties and diagnostics.
pub trait SystemOps {
    fn support(&self) -> Support;

    fn paths(&self) -> &'static Paths;

    /// Saves `owned` as the ownership record of the host.
    fn record(&self, owned: &Owned) -> Action {
        owned.record_at(self.paths())
    }

    /// Like [`Self::record`], for the record from before a change that is reverted.
    fn revert_record(&self, former: &Owned) -> Vec<Action> {
        vec![self.record(former)]
    }

    /// Tests which sources the host can reach, using the proxies in `environment`.
    /// [`Sources::read`] parses the output.
    fn probe(&self, sources: &Sources, environment: &BTreeMap<String, String>) -> Command;

    /// Prints those of `accounts` that do not exist, each as `user:NAME` or `group:NAME`. Returns
    /// `None` if files have no such owners on the platform.
    fn find_missing_accounts(&self, _accounts: &[String]) -> Option<Command> {
        None
    }

    /// Listens on ports and connects to other hosts, following the [`Order`](crate::ports::Order)s
    /// on stdin. [`ListenerEvent`](crate::ports::ListenerEvent) parses the output.
    ///
    /// The command exits when stdin closes or after `limit`, and leaves nothing behind. Returns
    /// `None` if the platform cannot test ports.
    fn test_ports(&self, name: &str, limit: Duration) -> Option<Command>;

    /// Describes the node's place in the ingress network. [`overlay`](crate::overlay) parses the
    /// output, and derives the command that tests other nodes. Returns `None` if the platform
    /// cannot test overlay networks.
    fn test_overlay(&self) -> Option<Command> {
        None
    }

    /// Tries to start a container, and leaves nothing behind.
    /// [`container_start`](crate::container_start) parses the output. Returns `None` if the
    /// platform has no such test.
    fn test_container_start(&self) -> Option<Command> {
        None
    }

    /// Prints the state of the system, the engine and its containers, and the last lines of each
    /// log. [`Parts`](crate::diagnostics::Parts) splits the output at `mark`.
    fn show_state(&self, mark: &str, lines: u32) -> Command;
}

/// Properties of a supported operating system.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Support {
    /// Identifies hosts that can install the same packages (`ubuntu-jammy-amd64`).
    pub system: String,
    /// Identifies hosts that can run the same images: the output of `uname -m` (`x86_64`), or the
    /// Windows release.
    pub machine: String,
    /// The architecture in package names (`amd64`, `x86_64`).
    pub architecture: String,
    /// A warning about this release, for the user.
    pub warning: Option<String>,
    /// The hint to show if the channel is missing. Set only for releases that few channels support.
    pub channel_hint: Option<&'static str>,
    /// Instructions for registering the host, if the repositories require registration.
    pub registration: Option<&'static str>,
    /// Whether the vendor has packages of MCR for this system.
    pub has_mcr: bool,
    /// The packages of the distribution's own engine. Empty if launchpad knows none.
    pub own_engine: Vec<&'static str>,
    /// Whether MCR 23.0 and later have the storage driver `btrfs` for this system.
    pub has_btrfs: bool,
}
