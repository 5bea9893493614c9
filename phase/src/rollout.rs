//! Who takes part in a phase, and how many hosts may be unavailable while it goes on.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;

use crate::limits::ConcurrencyClass;
use crate::roster::HostId;
use crate::stop::Stop;

/// Who takes part in a phase, and how they relate to each other.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Scope {
    /// Every host at its own pace. The phase sees one host at a time.
    EachHost(Rollout),
    /// These hosts wait for each other. The phase sees all of them; its steps run one after the
    /// other, in the order of the plan.
    Together(Vec<HostId>),
}

/// How a phase goes over hosts that do not wait for each other.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Rollout {
    /// The hosts that take part; all by default.
    pub hosts: Option<BTreeSet<HostId>>,
    /// The kind of work, which bounds how many hosts do it at the same time.
    pub class: ConcurrencyClass,
    /// How many of the hosts may be unavailable at the same time. A host that is changed counts as
    /// unavailable from its first step to its last, and so does one that is down.
    pub max_unavailable: Option<Bound>,
}

impl Rollout {
    /// Returns whether a host takes part.
    pub(crate) fn includes(&self, host: HostId) -> bool {
        self.hosts
            .as_ref()
            .is_none_or(|hosts| hosts.contains(&host))
    }

    /// Returns how many hosts may be unavailable, of `all` in the cluster.
    pub(crate) fn window(&self, all: usize) -> Option<usize> {
        let count = self.hosts.as_ref().map_or(all, BTreeSet::len);
        self.max_unavailable.map(|bound| bound.of(count).max(1))
    }
}

/// A number of hosts: `5` or `10%`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Bound {
    /// So many.
    Hosts(usize),
    /// So many of a hundred.
    Percent(u8),
}

impl Bound {
    /// Returns how many of `hosts` that is, rounded down.
    pub fn of(self, hosts: usize) -> usize {
        match self {
            Self::Hosts(count) => count,
            Self::Percent(percent) => hosts * usize::from(percent) / 100,
        }
    }
}

impl fmt::Display for Bound {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Hosts(count) => write!(f, "{count}"),
            Self::Percent(percent) => write!(f, "{percent}%"),
        }
    }
}

/// The text is neither a number nor a percentage.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is neither a number nor a percentage such as `10%`")]
pub struct NotABound(String);

impl FromStr for Bound {
    type Err = NotABound;

    fn from_str(text: &str) -> Result<Self, NotABound> {
        let bound = match text.strip_suffix('%') {
            Some(number) => number
                .parse()
                .ok()
                .filter(|percent| *percent <= 100)
                .map(Self::Percent),
            None => text.parse().ok().map(Self::Hosts),
        };
        bound.ok_or_else(|| NotABound(text.to_owned()))
    }
}

/// The hosts of a run that are unavailable: those that are down, and those that are being changed.
///
/// One window serves all phases, so that two of them cannot take twice as many hosts away.
pub(crate) struct Window {
    unavailable: Mutex<BTreeMap<HostId, Unavailable>>,
    /// Not a `watch` channel: that wakes hosts in a random order, and rehearsals could not be repeated.
    changed: Notify,
}

/// Why a host is unavailable, and whether that can end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Unavailable {
    /// A phase is changing it.
    Changing,
    /// It is down, and has come to this phase of the list.
    Down { at: usize },
    /// It is down, and has left the run.
    Lost,
}

/// What a host that wants to be changed is told.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Entry {
    /// It may be changed now.
    Open,
    /// The run is stopping.
    Stopped,
    /// Hosts that are down, this many, fill the window, and none of them will be repaired.
    Full(usize),
}

impl Window {
    /// Makes the window of a run in which these hosts are down; some of them have `left` it.
    pub(crate) fn new(down: &[HostId], left: &[HostId]) -> Self {
        let down = down.iter().map(|host| (*host, Unavailable::Down { at: 0 }));
        let lost = left.iter().map(|host| (*host, Unavailable::Lost));
        Self {
            unavailable: Mutex::new(down.chain(lost).collect()),
            changed: Notify::new(),
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<HostId, Unavailable>> {
        self.unavailable
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits until `host` may be changed by the phase at `index`, so that at most `most` hosts of
    /// its rollout are unavailable. A host that is down needs no place: it has one.
    pub(crate) async fn enter(
        &self,
        host: HostId,
        index: usize,
        rollout: &Rollout,
        most: usize,
        stop: &Stop,
    ) -> Entry {
        loop {
            let changed = self.changed.notified();
            if let Some(entry) = self.try_enter(host, index, rollout, most) {
                return entry;
            }
            tokio::select! {
                biased;
                () = stop.stopping() => return Entry::Stopped,
                () = changed => {}
            }
        }
    }

    fn try_enter(
        &self,
        host: HostId,
        index: usize,
        rollout: &Rollout,
        most: usize,
    ) -> Option<Entry> {
        let mut unavailable = self.lock();
        let others = unavailable
            .iter()
            .filter(|(one, _)| rollout.includes(**one));
        let others: Vec<Unavailable> = others.map(|(_, why)| *why).collect();
        if unavailable.contains_key(&host) || others.len() < most {
            unavailable.insert(host, Unavailable::Changing);
            return Some(Entry::Open);
        }
        let may_end = |one: &Unavailable| match one {
            Unavailable::Changing => true,
            Unavailable::Down { at } => *at <= index,
            Unavailable::Lost => false,
        };
        let is_stuck = !others.iter().any(may_end);
        is_stuck.then_some(Entry::Full(others.len()))
    }

    /// Notes that a host was changed and does its work.
    pub(crate) fn leave(&self, host: HostId) {
        if self.lock().remove(&host).is_some() {
            self.changed.notify_waiters();
        }
    }

    /// Notes that a host has come to the phase at `index`.
    pub(crate) fn reached(&self, host: HostId, index: usize) {
        if let Some(Unavailable::Down { at }) = self.lock().get_mut(&host) {
            *at = index;
            self.changed.notify_waiters();
        }
    }

    /// Notes that a host has left the run; it stays unavailable if it `is_down` or was being changed.
    pub(crate) fn lose(&self, host: HostId, is_down: bool) {
        let mut unavailable = self.lock();
        if is_down || unavailable.contains_key(&host) {
            unavailable.insert(host, Unavailable::Lost);
            self.changed.notify_waiters();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: HostId = HostId(0);
    const B: HostId = HostId(1);
    const C: HostId = HostId(2);

    fn all() -> Rollout {
        Rollout::default()
    }

    #[test]
    fn bounds_are_numbers_or_percentages() {
        assert_eq!("5".parse(), Ok(Bound::Hosts(5)));
        assert_eq!("10%".parse(), Ok(Bound::Percent(10)));
        assert_eq!(Bound::Percent(10).of(29), 2);
        for wrong in ["", "%", "101%", "-1", "ten", "5 %"] {
            assert!(wrong.parse::<Bound>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_percentage_of_few_hosts_is_one() {
        let rollout = Rollout {
            hosts: Some(BTreeSet::from([A, B, C])),
            max_unavailable: Some(Bound::Percent(10)),
            ..Rollout::default()
        };

        assert_eq!(rollout.window(1000), Some(1));
    }

    #[test]
    fn a_host_that_is_down_needs_no_place_and_takes_one() {
        let window = Window::new(&[A], &[]);

        assert_eq!(window.try_enter(B, 3, &all(), 1), None);
        assert_eq!(window.try_enter(A, 3, &all(), 1), Some(Entry::Open));
        window.leave(A);
        assert_eq!(window.try_enter(B, 3, &all(), 1), Some(Entry::Open));
        assert_eq!(window.try_enter(C, 3, &all(), 1), None);
    }

    #[test]
    fn hosts_outside_of_the_rollout_do_not_count() {
        let window = Window::new(&[A], &[]);
        let rollout = Rollout {
            hosts: Some(BTreeSet::from([B, C])),
            ..Rollout::default()
        };

        assert_eq!(window.try_enter(B, 3, &rollout, 1), Some(Entry::Open));
    }

    #[test]
    fn hosts_that_will_not_be_repaired_close_the_window() {
        let window = Window::new(&[A], &[B]);
        assert_eq!(window.try_enter(C, 3, &all(), 2), None);

        // It has passed the phase and is still down.
        window.reached(A, 4);

        assert_eq!(window.try_enter(C, 3, &all(), 2), Some(Entry::Full(2)));
    }

    #[test]
    fn a_host_that_failed_while_it_was_changed_keeps_its_place() {
        let window = Window::new(&[], &[]);
        assert_eq!(window.try_enter(A, 3, &all(), 1), Some(Entry::Open));

        window.lose(A, false);

        assert_eq!(window.try_enter(B, 3, &all(), 1), Some(Entry::Full(1)));
    }
}
