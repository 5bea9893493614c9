//! What launchpad assumes about the vendor's software, and whether a cluster agrees.
//!
//! | module | contents |
//! |---|---|
//! | `table` | the assumptions |
//! | `recording` | the answers of a cluster, as `check cluster --out` saves them |
//! | `record_answers` | the phase that asks the hosts |
//! | `probes` | judges one assumption from a recording, with the parsers that runs use |
//! | `redaction` | removes secrets from a recording |

mod probes;
pub mod record_answers;
mod recording;
mod redaction;
mod table;

pub use self::probes::Verdict;
pub use self::recording::{FORMAT, Recording};
pub use self::table::{ASSUMPTIONS, Assumption, Task};

use self::probes::Evidence;

/// The verdict on each assumption that can be read on a cluster.
pub struct Assessment(pub Vec<(&'static Assumption, Verdict)>);

/// How far a task is known to work.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Support {
    /// The ids of its assumptions that hold.
    pub holding: Vec<&'static str>,
    pub failing: Vec<&'static str>,
    /// Those that could be read, but were not.
    pub untested: Vec<&'static str>,
    /// Those that only a change can test.
    pub unreadable: Vec<&'static str>,
}

impl Assessment {
    pub fn of(recording: &Recording) -> Self {
        let evidence = Evidence::of(recording);
        let judge = |one: &'static Assumption| Some((one, one.probe?(&evidence)));
        Self(ASSUMPTIONS.iter().filter_map(judge).collect())
    }

    pub fn support(&self, task: Task) -> Support {
        let mut support = Support::default();
        for assumption in ASSUMPTIONS.iter().filter(|one| one.tasks.contains(&task)) {
            let found = self.0.iter().find(|(one, _)| one.id == assumption.id);
            let list = match found.map(|(_, verdict)| verdict) {
                Some(Verdict::Holds) => &mut support.holding,
                Some(Verdict::Fails(_)) => &mut support.failing,
                Some(Verdict::Untested(_)) => &mut support.untested,
                Some(Verdict::Irrelevant(_)) => continue,
                None => &mut support.unreadable,
            };
            list.push(assumption.id);
        }
        support
    }
}
