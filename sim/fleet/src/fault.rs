//! Definitions of faults and their triggers. [`inject`](crate::inject) injects them.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::sync::oneshot;

use crate::access::AccessFault;
use crate::host::ApiResponse;
use crate::ids::HostId;
use crate::traffic::{CommandRecord, Kind};

/// A fault that affects a single command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CommandFault {
    /// The connection drops before the host receives the command.
    LoseBefore,
    /// The command runs, but the connection drops before its exit status is sent.
    LoseAfter,
    /// The connection drops after the host has sent this many bytes.
    CutAfter(u64),
    /// The command fails without any effect.
    Fail {
        /// Its exit status.
        status: u8,
        /// The message on stderr.
        said: String,
    },
    /// The command hangs without any effect.
    Hang,
}

/// A fault that affects a host, the network or an external site.
///
/// A `Duration` is how long the fault lasts. With `None`, it lasts until it is undone.
#[derive(Debug, Clone, PartialEq)]
pub enum Fault {
    /// The SSH server restarts: existing connections drop, new ones succeed.
    RestartSshd,
    /// All connections to the host drop.
    Cut,
    /// The host reboots.
    Reboot,
    /// The host loses power.
    PowerOff(Option<Duration>),
    /// The host freezes, like a paused virtual machine.
    Freeze(Option<Duration>),
    /// The root file system is full.
    FillDisk(Option<Duration>),
    /// The host has a connection or login problem.
    Access(AccessFault, Option<Duration>),
    /// Another process holds the package manager's locks.
    LockPackages(Duration),
    /// The engine is killed; systemd starts it again.
    KillEngine,
    /// The engine is killed and fails to restart.
    BreakEngine(Option<Duration>),
    /// The engine accepts connections but never responds.
    HangEngine(Option<Duration>),
    /// The clock jumps by this many seconds.
    SkewClock(f64),
    /// The network cable is unplugged.
    Unplug(Option<Duration>),
    /// A site refuses connections.
    SiteDown(String, Option<Duration>),
    /// A site drops all packets.
    SiteSilent(String, Option<Duration>),
    /// A site's bandwidth is limited to this many bytes per second.
    SiteSlow(String, u64),
    /// A registry allows this many pulls, then responds with a rate limit error.
    SiteLimits(String, u32, Option<Duration>),
    /// A site's certificate is signed by a private CA, which hosts do not trust by default.
    SiteOwnAuthority(String),
    /// A site signs its packages with another key.
    SiteBadSignature(String),
    /// A network partition separates two hosts.
    Partition(HostId, HostId, Option<Duration>),
    /// The next bootstrapper run fails, as specified by these variables of the fake MKE (`UCP_SIM_…`).
    Bootstrapper(BTreeMap<String, String>),
    /// A concurrent run by another operator takes the cluster lock.
    SecondOperator(Duration),
    /// The MKE API on the host returns a fixed response for a path.
    ApiAnswers(String, ApiResponse, Option<Duration>),
    /// Ends the active faults of the host.
    Undo,
}

/// The trigger of a fault.
#[derive(Debug, Clone, PartialEq)]
pub enum Trigger {
    /// At this time since the start of the fleet.
    At(Duration),
    /// When the host is sent its nth command, counted from 1.
    Command(HostId, u64),
}

/// The record of an injected fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct InjectedFault {
    /// The host.
    pub host: HostId,
    /// When the fault ended, as time since the start of the fleet; `None` while it is active.
    pub ended: Option<Duration>,
}

/// The faults that commands will trigger, and the log of commands sent so far.
#[derive(Debug, Default)]
pub(crate) struct Faults {
    pub(crate) of_commands: BTreeMap<(HostId, u64), CommandFault>,
    pub(crate) scheduled: BTreeMap<(HostId, u64), Vec<(HostId, Fault)>>,
    /// The channels to notify when a command is sent.
    pub(crate) waiting: BTreeMap<(HostId, u64), Vec<oneshot::Sender<()>>>,
    pub(crate) counts: BTreeMap<HostId, u64>,
    pub(crate) kinds: BTreeMap<(HostId, u64), Kind>,
    /// The commands sent so far, in order.
    pub(crate) sent: Vec<CommandRecord>,
    /// The index in `sent` of each command, by host and number.
    pub(crate) positions: BTreeMap<(HostId, u64), usize>,
}

impl Faults {
    /// Returns the most recent record with this host and command number.
    pub(crate) fn sent(&mut self, host: HostId, number: u64) -> Option<&mut CommandRecord> {
        let index = *self.positions.get(&(host, number))?;
        self.sent.get_mut(index)
    }

    /// Returns how many commands a host was sent.
    pub(crate) fn count(&self, host: HostId) -> u64 {
        self.counts.get(&host).copied().unwrap_or(0)
    }

    /// Returns whether a mutating command is running on the host.
    pub(crate) fn is_changing(&self, host: HostId) -> bool {
        let mut running = self.sent.iter().filter(|one| one.ended.is_none());
        running.any(|one| one.host == host && one.kind == Kind::Change)
    }

    pub(crate) fn kind(&self, host: HostId, number: u64) -> Kind {
        let kind = self.kinds.get(&(host, number));
        kind.copied().unwrap_or(Kind::Unknown)
    }
}
