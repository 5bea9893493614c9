//! Decides from where each host gets each archive.

use std::collections::{BTreeMap, BTreeSet};

use phase::HostId;
use rig::transfer::Part;

/// How many hosts copy from one at the same time. With that, each round serves five times as many as the one before it.
const MOST: usize = 4;
/// From how many hosts one tries to copy an archive before it gets an upload.
const TRIES: usize = 2;
/// After so many copies that have failed, and none that has not, hosts get uploads: they do not reach each other.
const HOPELESS: usize = 4;

/// From where a host gets an archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Route {
    /// It has loaded it.
    Done,
    /// From this machine.
    Upload,
    /// From another host.
    Copy(HostId),
    /// From a host that is still to have it, or to have time.
    Wait,
}

/// Who has which archive, and who copies from whom.
#[derive(Debug, Default)]
pub(super) struct Turns {
    archives: BTreeMap<Part, Archive>,
    /// How many hosts copy from each.
    serving: BTreeMap<HostId, usize>,
    /// Hosts that can serve others.
    able: BTreeSet<HostId>,
    /// Hosts that serve no more.
    gone: BTreeSet<HostId>,
    copied: usize,
    failed: usize,
}

#[derive(Debug, Default)]
struct Archive {
    loaded: BTreeSet<HostId>,
    uploading: BTreeSet<HostId>,
    /// Hosts that have failed to copy from others.
    failed: BTreeMap<HostId, BTreeSet<HostId>>,
}

impl Turns {
    /// Decides from where a host gets an archive; `is_able` says whether it can serve others then.
    ///
    /// An upload or a copy has begun with that, until [`Self::end`] is told.
    pub(super) fn next(&mut self, host: HostId, file: &Part, is_able: bool) -> Route {
        if is_able {
            self.able.insert(host);
        }
        let archive = self.archives.entry(file.to_owned()).or_default();
        if archive.loaded.contains(&host) {
            return Route::Done;
        }
        let nobody = BTreeSet::new();
        let failed = archive.failed.get(&host).unwrap_or(&nobody);
        let serves = |one: &&HostId| self.able.contains(one) && !self.gone.contains(one);
        let is_hopeless = self.copied == 0 && self.failed >= HOPELESS;
        if failed.len() < TRIES && !is_hopeless {
            let sources = archive.loaded.difference(failed).filter(serves);
            let busy = sources.map(|one| (self.serving.get(one).copied().unwrap_or(0), *one));
            match busy.min() {
                Some((serving, source)) if serving < MOST => {
                    self.serving.insert(source, serving + 1);
                    return Route::Copy(source);
                }
                Some(_) => return Route::Wait,
                // A host that has failed does not wait for one that it may not reach, either.
                None if failed.is_empty() && archive.uploading.iter().any(|one| serves(&one)) => {
                    return Route::Wait;
                }
                None => {}
            }
        }
        archive.uploading.insert(host);
        Route::Upload
    }

    /// Notes that an upload or a copy has ended.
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

    /// Takes a host off the sources; returns whether others still copy from it.
    pub(super) fn leave(&mut self, host: HostId) -> bool {
        self.gone.insert(host);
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

    /// Returns the turns of a run in which one host has the archive.
    fn with_a_source() -> Turns {
        let mut turns = Turns::default();
        let route = next(&mut turns, 0);
        end(&mut turns, 0, route, true);
        turns
    }

    #[test]
    fn the_first_host_gets_an_upload_and_the_others_copy() {
        let mut turns = Turns::default();

        let first = next(&mut turns, 0);
        let meanwhile = next(&mut turns, 1);
        end(&mut turns, 0, first, true);

        assert_eq!((first, meanwhile), (Route::Upload, Route::Wait));
        assert_eq!(next(&mut turns, 0), Route::Done);
        assert_eq!(next(&mut turns, 1), Route::Copy(HostId(0)));
    }

    #[test]
    fn the_next_host_gets_an_upload_if_the_first_one_fails() {
        let mut turns = Turns::default();
        let route = next(&mut turns, 0);

        end(&mut turns, 0, route, false);

        assert_eq!(next(&mut turns, 1), Route::Upload);
    }

    #[test]
    fn a_source_serves_four_hosts_at_a_time() {
        let mut turns = with_a_source();

        let ways: Vec<Route> = (1..=5).map(|host| next(&mut turns, host)).collect();
        end(&mut turns, 1, ways[0], true);

        assert_eq!(ways[..4], [Route::Copy(HostId(0)); 4]);
        assert_eq!(ways[4], Route::Wait);
        // The one that has just copied has nothing to do.
        assert_eq!(next(&mut turns, 5), Route::Copy(HostId(1)));
    }

    #[test]
    fn a_host_that_cannot_copy_gets_an_upload() {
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
    fn hosts_that_do_not_reach_each_other_get_uploads_at_the_same_time() {
        let mut turns = with_a_source();
        let ways: Vec<Route> = (1..=4).map(|host| next(&mut turns, host)).collect();

        for (host, route) in (1..).zip(ways) {
            end(&mut turns, host, route, false);
        }

        let ways: Vec<Route> = (1..=20).map(|host| next(&mut turns, host)).collect();
        assert_eq!(ways, [Route::Upload; 20]);
    }

    #[test]
    fn nobody_waits_for_a_host_that_cannot_serve() {
        let mut turns = Turns::default();
        let file = &archive();

        let ways = [0, 1].map(|host| turns.next(HostId(host), file, false));

        assert_eq!(ways, [Route::Upload; 2]);
    }

    #[test]
    fn a_host_that_joins_is_no_source_any_more() {
        let mut turns = with_a_source();
        let route = next(&mut turns, 1);

        assert!(turns.leave(HostId(0)));
        end(&mut turns, 1, route, true);

        assert!(!turns.leave(HostId(0)));
        assert_eq!(next(&mut turns, 2), Route::Copy(HostId(1)));
    }

    proptest! {
        #[test]
        fn every_host_is_served_whatever_fails(
            hosts in 1..40_usize,
            unable in proptest::collection::btree_set(0..40_usize, 0..20),
            fates in proptest::collection::vec((any::<proptest::sample::Index>(), any::<bool>()), 400),
        ) {
            let mut turns = Turns::default();
            let file = &archive();
            let mut waiting: BTreeSet<usize> = (0..hosts).collect();
            let mut under_way: Vec<(usize, Route)> = Vec::new();
            // When chance is used up, everything succeeds.
            let mut fates = fates.into_iter();

            while !waiting.is_empty() || !under_way.is_empty() {
                for host in waiting.clone() {
                    match turns.next(HostId(host), file, !unable.contains(&host)) {
                        Route::Wait => {}
                        route => {
                            waiting.remove(&host);
                            under_way.push((host, route));
                        }
                    }
                }
                prop_assert!(turns.serving.values().all(|serving| *serving <= MOST));
                prop_assert!(!under_way.is_empty(), "{waiting:?} wait for ever");
                let (place, succeeds) = match fates.next() {
                    Some((index, succeeds)) => (index.index(under_way.len()), succeeds),
                    None => (0, true),
                };
                let (host, route) = under_way.swap_remove(place);
                turns.end(HostId(host), file, route, succeeds);
                if !succeeds {
                    waiting.insert(host);
                }
            }

            prop_assert_eq!(turns.archives[file].loaded.len(), hosts);
        }
    }
}
