//! What goes wrong, and when, as data. [`strike`](crate::strike) lets it happen.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::sync::oneshot;

use crate::access::Trouble;
use crate::host::ApiAnswer;
use crate::ids::HostId;
use crate::traffic::{Kind, Sent};

/// What becomes of a command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    /// The connection breaks before the host has read it.
    LoseBefore,
    /// It is carried out; the connection breaks before anybody knows.
    LoseAfter,
    /// The connection breaks when the host has sent so many bytes.
    CutAfter(u64),
    /// It fails without having done anything.
    Fail {
        /// Its exit status.
        status: u8,
        /// What it says on standard error.
        said: String,
    },
    /// It does nothing, for ever.
    Hang,
}

/// Something that happens to a host or to what is around it.
#[derive(Debug, Clone, PartialEq)]
pub enum Blow {
    /// The SSH server restarts: its connections break, new ones come through.
    RestartSshd,
    /// All connections break.
    Cut,
    /// The host boots anew.
    Reboot,
    /// The host loses its power, for so long; for ever without.
    PowerOff(Option<Duration>),
    /// The host does nothing, for so long; for ever without.
    Freeze(Option<Duration>),
    /// The disk is full, for so long; for ever without.
    FillDisk(Option<Duration>),
    /// The way to the host, or its login, is not what it was, for so long; for ever without.
    Access(Trouble, Option<Duration>),
    /// Somebody holds the locks of the package manager, for so long.
    LockPackages(Duration),
    /// The engine is killed; systemd starts it again.
    KillEngine,
    /// The engine is killed, and does not start again for so long; for ever without.
    BreakEngine(Option<Duration>),
    /// The engine takes connections and answers nothing, for so long; for ever without.
    HangEngine(Option<Duration>),
    /// The clock jumps by so many seconds.
    SkewClock(f64),
    /// The cable is out, for so long; for ever without.
    Unplug(Option<Duration>),
    /// A site is down, for so long; for ever without.
    SiteDown(String, Option<Duration>),
    /// A site lets packets vanish, for so long; for ever without.
    SiteSilent(String, Option<Duration>),
    /// A site sends so many bytes a second.
    SiteSlow(String, u64),
    /// A registry hands out so many images, and says then that these were too many, for so long; for ever
    /// without.
    SiteLimits(String, u32, Option<Duration>),
    /// The certificate of a site is signed by an authority that hosts have to be told about.
    SiteOwnAuthority(String),
    /// A site signs its packages with another key.
    SiteBadSignature(String),
    /// Two hosts do not reach each other, for so long; for ever without.
    Part(HostId, HostId, Option<Duration>),
    /// The next run of the bootstrapper fails: flags of the fake MKE (`UCP_SIM_…`).
    Bootstrapper(BTreeMap<String, String>),
    /// Somebody else begins a run at the same time: he takes the lock of the cluster.
    SecondOperator(Duration),
    /// The API of MKE on the host answers requests to a path with this, for so long; for ever
    /// without.
    ApiAnswers(String, ApiAnswer, Option<Duration>),
    /// The blows that have struck the host and still last are ended.
    Undo,
}

/// When something goes wrong.
#[derive(Debug, Clone, PartialEq)]
pub enum When {
    /// So long after the start of the fleet.
    At(Duration),
    /// When a host is sent its command of this number, from 1.
    Command(HostId, u64),
}

/// A blow that has struck a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Struck {
    /// The host.
    pub host: HostId,
    /// When the blow ended, as time since the start of the fleet; `None` while it lasts.
    pub ended: Option<Duration>,
}

/// What goes wrong at commands, and what has been sent so far.
#[derive(Debug, Default)]
pub(crate) struct Faults {
    pub(crate) verdicts: BTreeMap<(HostId, u64), Verdict>,
    pub(crate) blows: BTreeMap<(HostId, u64), Vec<(HostId, Blow)>>,
    /// Who waits for a command.
    pub(crate) waiting: BTreeMap<(HostId, u64), Vec<oneshot::Sender<()>>>,
    pub(crate) counts: BTreeMap<HostId, u64>,
    pub(crate) kinds: BTreeMap<(HostId, u64), Kind>,
    /// Commands that were sent, in their order.
    pub(crate) sent: Vec<Sent>,
    /// The index in `sent` of each command, by host and number.
    pub(crate) positions: BTreeMap<(HostId, u64), usize>,
}

impl Faults {
    /// Returns what was noted of a command, the latest of this number.
    pub(crate) fn sent(&mut self, host: HostId, number: u64) -> Option<&mut Sent> {
        let index = *self.positions.get(&(host, number))?;
        self.sent.get_mut(index)
    }

    /// Returns how many commands a host was sent.
    pub(crate) fn count(&self, host: HostId) -> u64 {
        self.counts.get(&host).copied().unwrap_or(0)
    }

    /// Returns whether a command runs on a host that may change it.
    pub(crate) fn is_changing(&self, host: HostId) -> bool {
        let mut running = self.sent.iter().filter(|one| one.ended.is_none());
        running.any(|one| one.host == host && one.kind == Kind::Change)
    }

    pub(crate) fn kind(&self, host: HostId, number: u64) -> Kind {
        let kind = self.kinds.get(&(host, number));
        kind.copied().unwrap_or(Kind::Unknown)
    }
}
