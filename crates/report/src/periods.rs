//! The time that a set of steps covers. Overlaps count once, and gaps do not count.

/// Disjoint periods in ascending order, in milliseconds since the start of the run.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Periods(Vec<(u64, u64)>);

impl Periods {
    /// Adds a period, and merges it with those that it touches.
    pub fn add(&mut self, from: u64, to: u64) {
        let to = to.max(from);
        let first = self.0.partition_point(|(_, end)| *end < from);
        let after = self.0.partition_point(|(start, _)| *start <= to);
        let touched = self.0.drain(first..after);
        let merged = touched.fold((from, to), |all, one| (all.0.min(one.0), all.1.max(one.1)));
        self.0.insert(first, merged);
    }

    /// Returns the start and the end of each period.
    pub fn spans(&self) -> &[(u64, u64)] {
        &self.0
    }

    pub fn total_ms(&self) -> u64 {
        self.0.iter().map(|(from, to)| to - from).sum()
    }
}

impl Extend<(u64, u64)> for Periods {
    fn extend<T: IntoIterator<Item = (u64, u64)>>(&mut self, spans: T) {
        for (from, to) in spans {
            self.add(from, to);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlaps_count_once_and_gaps_do_not_count() {
        let mut periods = Periods::default();

        periods.extend([(20, 20), (6, 8), (0, 2), (10, 12), (1, 3), (8, 11)]);

        assert_eq!(periods.spans(), [(0, 3), (6, 12), (20, 20)]);
        assert_eq!(periods.total_ms(), 9);
    }
}
