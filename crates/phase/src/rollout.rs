//! The scope of a phase, and the limit on unavailable hosts during a rollout.
//!
//! A phase sees only the hosts in its scope. A host counts as unavailable from its first step to its
//! last, and hosts that are down count, too.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;

use crate::limits::ConcurrencyClass;
use crate::roster::HostId;
use crate::stop::Stop;

/// The hosts that take part in a phase, and how they are synchronised.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Scope {
    /// Hosts proceed independently. The phase sees one host at a time.
    EachHost(Rollout),
    /// A joint phase: the listed hosts wait for each other. The phase sees all of them, and its
    /// steps run sequentially in plan order.
    Together(Vec<HostId>),
}

/// Settings for a phase in which hosts proceed independently.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Rollout {
    /// The hosts that take part, or `None` for all hosts.
    pub hosts: Option<BTreeSet<HostId>>,
    /// Selects the concurrency limit.
    pub class: ConcurrencyClass,
    /// Maximum number of unavailable hosts. A host counts as unavailable while it is down, and from
    /// the start of its first step to the end of its last.
    pub max_unavailable: Option<Bound>,
}

impl Rollout {
    pub(crate) fn includes(&self, host: HostId) -> bool {
        self.hosts
            .as_ref()
            .is_none_or(|hosts| hosts.contains(&host))
    }

    /// Returns the maximum number of unavailable hosts, given a cluster of `all` hosts.
    pub(crate) fn window(&self, all: usize) -> Option<usize> {
        let count = self.hosts.as_ref().map_or(all, BTreeSet::len);
        self.max_unavailable.map(|bound| bound.of(count).max(1))
    }
}

/// A number of hosts: `5` or `10%`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Bound {
    Hosts(usize),
    Percent(u8),
}

impl Bound {
    /// Resolves the bound against a total of `hosts`, rounding down.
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

/// The error returned when parsing a bound that is neither a number nor a percentage.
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

/// Tracks the unavailable hosts of a run, which are either down or being changed.
///
/// All phases share one window, so that two overlapping phases cannot double the limit.
pub(crate) struct Window {
    unavailable: Mutex<BTreeMap<HostId, Unavailable>>,
    order: Mutex<Order>,
    /// A `watch` channel would wake hosts in random order and make rehearsals non-deterministic.
    changed: Notify,
}

#[derive(Default)]
struct Order {
    /// The hosts that go first.
    first: BTreeSet<HostId>,
    /// The index of the phase that each host has reached.
    reached: BTreeMap<HostId, usize>,
    /// For the phase with each index, the hosts that have planned steps, and have not had their turn.
    queues: Vec<BTreeSet<HostId>>,
}

impl Order {
    /// Returns whether `host` must wait for another host in the phase at `index`.
    fn holds_back(&self, host: HostId, index: usize, rollout: &Rollout) -> bool {
        let is_due = |one: &HostId| {
            rollout.includes(*one) && self.reached.get(one).is_none_or(|at| *at <= index)
        };
        let next = self.queues.get(index).and_then(BTreeSet::first);
        !self.first.contains(&host)
            && (self.first.iter().any(is_due) || next.is_some_and(|next| *next < host))
    }

    /// Removes a host from the queues of the phases before `index`. Returns whether it was next in one.
    fn dequeue(&mut self, host: HostId, index: usize) -> bool {
        let mut was_next = false;
        for queue in self.queues.iter_mut().take(index) {
            was_next |= queue.first() == Some(&host);
            queue.remove(&host);
        }
        was_next
    }
}

/// The reason why a host is unavailable, which determines whether it can still recover.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Unavailable {
    /// A phase is changing the host.
    Changing,
    /// The host is down and has reached the phase with index `at`.
    Down { at: usize },
    /// The host is down and has left the run.
    Lost,
}

/// The result of requesting a slot in the window.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Entry {
    /// The host may be changed now.
    Open,
    /// The run is stopping.
    Stopped,
    /// All slots are held by hosts that are down and will not be repaired. Contains their count.
    Full(usize),
}

impl Window {
    /// Creates the window, given the hosts that are `down` and the hosts that have `left` the run.
    pub(crate) fn new(down: &[HostId], left: &[HostId]) -> Self {
        let down = down.iter().map(|host| (*host, Unavailable::Down { at: 0 }));
        let lost = left.iter().map(|host| (*host, Unavailable::Lost));
        Self {
            unavailable: Mutex::new(down.chain(lost).collect()),
            order: Mutex::default(),
            changed: Notify::new(),
        }
    }

    /// Lets the hosts of each phase take their turns in the order of the configuration. Otherwise, the
    /// order would depend on how fast they have passed the earlier phases.
    pub(crate) fn line_up(&self, queues: Vec<BTreeSet<HostId>>) {
        self.order().queues = queues;
    }

    /// Makes the other hosts of each rollout wait until these have completed its phase.
    pub(crate) fn put_first(&self, hosts: impl IntoIterator<Item = HostId>) {
        self.order().first.extend(hosts);
        self.changed.notify_waiters();
    }

    pub(crate) fn is_first(&self, host: HostId) -> bool {
        self.order().first.contains(&host)
    }

    fn order(&self) -> MutexGuard<'_, Order> {
        self.order.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<HostId, Unavailable>> {
        self.unavailable
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits until the phase at `index` can change `host` without exceeding the limit of `most`
    /// unavailable hosts. A host that is down already holds a slot, so it does not wait.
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
        if !unavailable.contains_key(&host) && self.order().holds_back(host, index, rollout) {
            return None;
        }
        let others = unavailable
            .iter()
            .filter(|(one, _)| rollout.includes(**one));
        let others: Vec<Unavailable> = others.map(|(_, why)| *why).collect();
        if unavailable.contains_key(&host) || others.len() < most {
            unavailable.insert(host, Unavailable::Changing);
            if self.order().dequeue(host, index + 1) {
                self.changed.notify_waiters();
            }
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

    /// Frees the slot of a host that is back in service.
    pub(crate) fn leave(&self, host: HostId) {
        if self.lock().remove(&host).is_some() {
            self.changed.notify_waiters();
        }
    }

    /// Records that a host has left the run, but is in service. No other host waits for it.
    pub(crate) fn skip(&self, host: HostId) {
        self.leave(host);
        self.lose(host, false);
    }

    /// Records that a host has reached the phase at `index`.
    pub(crate) fn reached(&self, host: HostId, index: usize) {
        self.order().reached.insert(host, index);
        let was_next = self.order().dequeue(host, index);
        if was_next || self.is_first(host) {
            self.changed.notify_waiters();
        }
        if let Some(Unavailable::Down { at }) = self.lock().get_mut(&host) {
            *at = index;
            self.changed.notify_waiters();
        }
    }

    /// Records that a host has left the run. It stays unavailable if it `is_down` or was being
    /// changed.
    pub(crate) fn lose(&self, host: HostId, is_down: bool) {
        // No phase waits for it any longer.
        self.reached(host, usize::MAX);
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

    #[test]
    fn a_skipped_host_no_longer_goes_first() {
        let window = Window::new(&[], &[]);
        let rollout = Rollout::default();
        window.put_first([HostId(0)]);
        assert_eq!(window.try_enter(HostId(1), 0, &rollout, 1), None);

        window.skip(HostId(0));

        assert_eq!(
            window.try_enter(HostId(1), 0, &rollout, 1),
            Some(Entry::Open)
        );
    }

    #[test]
    fn no_host_waits_for_one_that_is_put_first_too_late() {
        let window = Window::new(&[], &[]);
        window.reached(A, 1);
        window.skip(B);

        window.put_first([A, B]);

        assert_eq!(window.try_enter(C, 1, &all(), 1), None);
        assert_eq!(window.try_enter(C, 0, &all(), 1), Some(Entry::Open));
    }

    #[test]
    fn hosts_take_turns_in_order_unless_one_goes_first_or_leaves() {
        let window = Window::new(&[], &[]);
        window.line_up(vec![[A, B, C].into()]);
        assert_eq!(window.try_enter(C, 0, &all(), 3), None);

        window.put_first([C]);
        assert_eq!(window.try_enter(C, 0, &all(), 3), Some(Entry::Open));
        window.reached(C, 1);
        assert_eq!(window.try_enter(B, 0, &all(), 3), None);
        window.skip(A);

        assert_eq!(window.try_enter(B, 0, &all(), 3), Some(Entry::Open));
    }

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
    fn percentage_bound_allows_at_least_one_host() {
        let rollout = Rollout {
            hosts: Some(BTreeSet::from([A, B, C])),
            max_unavailable: Some(Bound::Percent(10)),
            ..Rollout::default()
        };

        assert_eq!(rollout.window(1000), Some(1));
    }

    #[test]
    fn down_host_holds_a_slot_and_is_changed_without_waiting() {
        let window = Window::new(&[A], &[]);

        assert_eq!(window.try_enter(B, 3, &all(), 1), None);
        assert_eq!(window.try_enter(A, 3, &all(), 1), Some(Entry::Open));
        window.leave(A);
        assert_eq!(window.try_enter(B, 3, &all(), 1), Some(Entry::Open));
        assert_eq!(window.try_enter(C, 3, &all(), 1), None);
    }

    #[test]
    fn hosts_that_go_first_hold_the_others_back_within_the_limit() {
        let window = Window::new(&[], &[]);
        window.put_first([B, C]);

        assert_eq!(window.try_enter(A, 3, &all(), 1), None);
        assert_eq!(window.try_enter(B, 3, &all(), 1), Some(Entry::Open));
        assert_eq!(window.try_enter(C, 3, &all(), 1), None);
        window.leave(B);
        window.reached(B, 4);
        window.lose(C, false);
        assert_eq!(window.try_enter(A, 3, &all(), 1), Some(Entry::Open));
    }

    #[test]
    fn hosts_outside_the_rollout_do_not_count() {
        let window = Window::new(&[A], &[]);
        let rollout = Rollout {
            hosts: Some(BTreeSet::from([B, C])),
            ..Rollout::default()
        };

        assert_eq!(window.try_enter(B, 3, &rollout, 1), Some(Entry::Open));
    }

    #[test]
    fn hosts_that_will_not_be_repaired_fill_the_window() {
        let window = Window::new(&[A], &[B]);
        assert_eq!(window.try_enter(C, 3, &all(), 2), None);

        // A has passed the phase and is still down.
        window.reached(A, 4);

        assert_eq!(window.try_enter(C, 3, &all(), 2), Some(Entry::Full(2)));
    }

    #[test]
    fn host_that_fails_during_a_change_keeps_its_slot() {
        let window = Window::new(&[], &[]);
        assert_eq!(window.try_enter(A, 3, &all(), 1), Some(Entry::Open));

        window.lose(A, false);

        assert_eq!(window.try_enter(B, 3, &all(), 1), Some(Entry::Full(1)));
    }
}
