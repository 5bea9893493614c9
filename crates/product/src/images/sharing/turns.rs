//! Chooses the source from which each host gets each archive.

use std::collections::{BTreeMap, BTreeSet};

use phase::HostId;
use rig::transfer::Part;

/// Maximum concurrent copies per source. The number of sources thus grows fivefold each round.
const MAX_COPIES_PER_SOURCE: usize = 4;
/// Number of sources that a host tries before it falls back to an upload.
const MAX_COPY_ATTEMPTS: usize = 2;
/// If this many copies fail before any succeeds, the hosts are assumed to be unable to reach each
/// other, and the archive is uploaded to each host instead.
const MAX_INITIAL_FAILURES: usize = 4;

/// How a host gets an archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Route {
    /// The host has already loaded the archive.
    Done,
    Upload,
    Copy(HostId),
    /// All sources are busy, or still loading the archive.
    Wait,
}

/// Tracks which hosts have each archive, and the transfers in progress.
#[derive(Debug, Default)]
pub(super) struct Turns {
    archives: BTreeMap<Part, Archive>,
    /// The number of copies in progress from each source.
    serving: BTreeMap<HostId, usize>,
    /// Hosts that can serve others.
    servers: BTreeSet<HostId>,
    /// Hosts that no longer serve others.
    retired: BTreeSet<HostId>,
    copied: usize,
    failed: usize,
}

#[derive(Debug, Default)]
struct Archive {
    loaded: BTreeSet<HostId>,
    uploading: BTreeSet<HostId>,
    /// For each host, the sources from which it failed to copy.
    failed: BTreeMap<HostId, BTreeSet<HostId>>,
}

impl Turns {
    /// Chooses a route for a host. If `can_serve` is set, the host may later act as a source.
    ///
    /// An upload or a copy counts as in progress until [`Self::end`] is called.
    pub(super) fn next(&mut self, host: HostId, file: &Part, can_serve: bool) -> Route {
        if can_serve {
            self.servers.insert(host);
        }
        let archive = self.archives.entry(file.to_owned()).or_default();
        if archive.loaded.contains(&host) {
            return Route::Done;
        }
        let empty = BTreeSet::new();
        let failed = archive.failed.get(&host).unwrap_or(&empty);
        let serves = |one: &&HostId| self.servers.contains(one) && !self.retired.contains(one);
        let copies_disabled = self.copied == 0 && self.failed >= MAX_INITIAL_FAILURES;
        if failed.len() < MAX_COPY_ATTEMPTS && !copies_disabled {
            let sources = archive.loaded.difference(failed).filter(serves);
            let busy = sources.map(|one| (self.serving.get(one).copied().unwrap_or(0), *one));
            match busy.min() {
                Some((serving, source)) if serving < MAX_COPIES_PER_SOURCE => {
                    self.serving.insert(source, serving + 1);
                    return Route::Copy(source);
                }
                Some(_) => return Route::Wait,
                // After a failed copy, do not wait for another source: it may be unreachable, too.
                None if failed.is_empty() && archive.uploading.iter().any(|one| serves(&one)) => {
                    return Route::Wait;
                }
                None => {}
            }
        }
        archive.uploading.insert(host);
        Route::Upload
    }

    /// Records the end of an upload or a copy.
    pub(super) fn end(&mut self, host: HostId, file: &Part, route: Route, is_loaded: bool) {
        let archive = self.archives.entry(file.to_owned()).or_default();
        if is_loaded {
            archive.loaded.insert(host);
        }
        match route {
            Route::Upload => {
                archive.uploading.remove(&host);
            }
            Route::Copy(source) => {
                if let Some(serving) = self.serving.get_mut(&source) {
                    *serving -= 1;
                }
                if is_loaded {
                    self.copied += 1;
                } else {
                    self.failed += 1;
                    archive.failed.entry(host).or_default().insert(source);
                }
            }
            Route::Done | Route::Wait => {}
        }
    }

    /// Stops using a host as a source. Returns whether copies from it are still in progress.
    pub(super) fn leave(&mut self, host: HostId) -> bool {
        self.retired.insert(host);
        self.serving.get(&host).is_some_and(|serving| *serving > 0)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn archive() -> Part {
        Part {
            path: "all.tar".into(),
            start: 0,
            size: 1,
        }
    }

    fn next(turns: &mut Turns, host: usize) -> Route {
        turns.next(HostId(host), &archive(), true)
    }

    fn end(turns: &mut Turns, host: usize, route: Route, is_loaded: bool) {
        turns.end(HostId(host), &archive(), route, is_loaded);
    }

    /// Returns a state in which host 0 has the archive.
    fn with_a_source() -> Turns {
        let mut turns = Turns::default();
        let route = next(&mut turns, 0);
        end(&mut turns, 0, route, true);
        turns
    }

    #[test]
    fn uploads_to_the_first_host_and_copies_to_the_rest() {
        let mut turns = Turns::default();

        let first = next(&mut turns, 0);
        let meanwhile = next(&mut turns, 1);
        end(&mut turns, 0, first, true);

        assert_eq!((first, meanwhile), (Route::Upload, Route::Wait));
        assert_eq!(next(&mut turns, 0), Route::Done);
        assert_eq!(next(&mut turns, 1), Route::Copy(HostId(0)));
    }

    #[test]
    fn uploads_to_the_next_host_if_the_first_upload_fails() {
        let mut turns = Turns::default();
        let route = next(&mut turns, 0);

        end(&mut turns, 0, route, false);

        assert_eq!(next(&mut turns, 1), Route::Upload);
    }

    #[test]
    fn a_source_serves_four_hosts_at_a_time() {
        let mut turns = with_a_source();

        let routes: Vec<Route> = (1..=5).map(|host| next(&mut turns, host)).collect();
        end(&mut turns, 1, routes[0], true);

        assert_eq!(routes[..4], [Route::Copy(HostId(0)); 4]);
        assert_eq!(routes[4], Route::Wait);
        // Host 1 has just finished its copy and is idle.
        assert_eq!(next(&mut turns, 5), Route::Copy(HostId(1)));
    }

    #[test]
    fn falls_back_to_an_upload_if_a_host_cannot_copy() {
        let mut turns = with_a_source();
        let route = next(&mut turns, 1);
        end(&mut turns, 1, route, true);

        let first = next(&mut turns, 2);
        end(&mut turns, 2, first, false);
        let second = next(&mut turns, 2);
        end(&mut turns, 2, second, false);

        assert_eq!(
            (first, second),
            (Route::Copy(HostId(0)), Route::Copy(HostId(1)))
        );
        assert_eq!(next(&mut turns, 2), Route::Upload);
    }

    #[test]
    fn falls_back_to_parallel_uploads_if_all_copies_fail() {
        let mut turns = with_a_source();
        let routes: Vec<Route> = (1..=4).map(|host| next(&mut turns, host)).collect();

        for (host, route) in (1..).zip(routes) {
            end(&mut turns, host, route, false);
        }

        let routes: Vec<Route> = (1..=20).map(|host| next(&mut turns, host)).collect();
        assert_eq!(routes, [Route::Upload; 20]);
    }

    #[test]
    fn does_not_wait_for_a_host_that_cannot_be_a_source() {
        let mut turns = Turns::default();
        let file = &archive();

        let routes = [0, 1].map(|host| turns.next(HostId(host), file, false));

        assert_eq!(routes, [Route::Upload; 2]);
    }

    #[test]
    fn a_host_stops_serving_before_it_joins_the_swarm() {
        let mut turns = with_a_source();
        let route = next(&mut turns, 1);

        assert!(turns.leave(HostId(0)));
        end(&mut turns, 1, route, true);

        assert!(!turns.leave(HostId(0)));
        assert_eq!(next(&mut turns, 2), Route::Copy(HostId(1)));
    }

    proptest! {
        #[test]
        fn every_host_gets_the_archive_despite_failures(
            hosts in 1..40_usize,
            unable in proptest::collection::btree_set(0..40_usize, 0..20),
            outcomes in proptest::collection::vec((any::<proptest::sample::Index>(), any::<bool>()), 400),
        ) {
            let mut turns = Turns::default();
            let file = &archive();
            let mut waiting: BTreeSet<usize> = (0..hosts).collect();
            let mut in_progress: Vec<(usize, Route)> = Vec::new();
            // After the random outcomes run out, every transfer succeeds.
            let mut outcomes = outcomes.into_iter();

            while !waiting.is_empty() || !in_progress.is_empty() {
                for host in waiting.clone() {
                    match turns.next(HostId(host), file, !unable.contains(&host)) {
                        Route::Wait => {}
                        route => {
                            waiting.remove(&host);
                            in_progress.push((host, route));
                        }
                    }
                }
                prop_assert!(turns.serving.values().all(|serving| *serving <= MAX_COPIES_PER_SOURCE));
                prop_assert!(!in_progress.is_empty(), "{waiting:?} wait for ever");
                let (place, succeeds) = match outcomes.next() {
                    Some((index, succeeds)) => (index.index(in_progress.len()), succeeds),
                    None => (0, true),
                };
                let (host, route) = in_progress.swap_remove(place);
                turns.end(HostId(host), file, route, succeeds);
                if !succeeds {
                    waiting.insert(host);
                }
            }

            prop_assert_eq!(turns.archives[file].loaded.len(), hosts);
        }
    }
}
