//! Searches a text for all secrets at once.
//!
//! An automaton has the shortest prefix that distinguishes each spelling from the others. It is fed
//! every reading of the text, and only the spellings that it reports are compared in full.

use std::collections::{BTreeMap, BTreeSet};

use aho_corasick::Anchored;
use aho_corasick::automaton::{Automaton as _, StateID};
use aho_corasick::nfa::noncontiguous::NFA;

use super::spelling::{Spelling, Starts, readings, token};

/// Minimum length of a prefix. Shorter ones would often occur by chance.
const MIN_PREFIX_LENGTH: usize = 4;

/// Minimum ratio between the sizes of two successive parts.
const GROWTH: usize = 8;

/// An automaton cannot grow, so new spellings form a new part, which absorbs the small parts. A run
/// that keeps adding secrets thus has few parts, and rarely rebuilds a large one.
#[derive(Default)]
pub(super) struct Index {
    parts: Vec<Part>,
    starts: Starts,
}

struct Part {
    spellings: Vec<Spelling>,
    /// The automaton and its start. `None` if the spellings exceed its limits.
    prefixes: Option<(NFA, StateID)>,
}

impl Index {
    pub(super) fn extend(&mut self, mut added: Vec<Spelling>) {
        added.iter().for_each(|one| self.starts.add(one));
        while let Some(part) = self
            .parts
            .pop_if(|part| part.spellings.len() <= GROWTH * added.len())
        {
            added.extend(part.spellings);
        }
        self.parts.push(Part::new(added));
    }

    /// Returns the start and the end of each secret in `text`. They may overlap.
    pub(super) fn find(&self, text: &str) -> Vec<(usize, usize)> {
        let mut found = Vec::new();
        // A spelling is not compared again within its own match, nor base64 within a matched token.
        let mut matched_until = BTreeMap::new();
        for start in self.starts.find_in(text) {
            for spelling in self
                .parts
                .iter()
                .flat_map(|part| part.candidates(&text[start..]))
            {
                let key = (!spelling.is_base64).then_some(std::ptr::from_ref(spelling));
                if matched_until.get(&key).is_none_or(|until| start >= *until)
                    && let Some(end) = spelling.end(text, start)
                {
                    let range = match spelling.is_base64 {
                        true => (token(text, start).0, token(text, end).1),
                        false => (start, end),
                    };
                    matched_until.insert(key, range.1);
                    found.push(range);
                }
            }
        }
        found
    }
}

impl Part {
    fn new(mut spellings: Vec<Spelling>) -> Self {
        spellings.sort_by(|one, other| one.text.cmp(&other.text));
        let prefixes = spellings.iter().enumerate().map(|(index, own)| {
            let shared = |other: &Spelling| {
                let pairs = own.text.bytes().zip(other.text.bytes());
                pairs.take_while(|(own, other)| own == other).count()
            };
            let neighbours = spellings[..index]
                .last()
                .into_iter()
                .chain(spellings.get(index + 1));
            let length = neighbours
                .map(|other| shared(other) + 1)
                .fold(MIN_PREFIX_LENGTH, usize::max);
            &own.text.as_bytes()[..length.min(own.text.len())]
        });
        let automaton = NFA::builder()
            .prefilter(false)
            .dense_depth(2)
            .build(prefixes);
        let prefixes = automaton.ok().and_then(|automaton| {
            let start = automaton.start_state(Anchored::Yes).ok()?;
            Some((automaton, start))
        });
        Self {
            spellings,
            prefixes,
        }
    }

    /// Returns the spellings whose prefix is at the start of `text`, in any encoding.
    fn candidates(&self, text: &str) -> Vec<&Spelling> {
        let Some((automaton, start)) = &self.prefixes else {
            return self.spellings.iter().collect();
        };
        let (mut found, mut open) = (BTreeSet::new(), BTreeSet::new());
        let mut next = Some((0, *start));
        while let Some((offset, from)) = next.take().or_else(|| open.pop_first()) {
            readings(&text[offset..], |c, length| {
                let mut state = from;
                for byte in c.encode_utf8(&mut [0; 4]).bytes() {
                    state = automaton.next_state(Anchored::Yes, state, byte);
                    if automaton.is_dead(state) {
                        return;
                    }
                    if automaton.is_match(state) {
                        let matches = 0..automaton.match_len(state);
                        found.extend(matches.map(|index| automaton.match_pattern(state, index)));
                    }
                }
                // Plain text has only one reading, which needs no allocation.
                if next.is_none() && open.is_empty() {
                    next = Some((offset + length, state));
                } else {
                    open.extend(next.take());
                    open.insert((offset + length, state));
                }
            });
        }
        found
            .iter()
            .map(|id| &self.spellings[id.as_usize()])
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compares_few_of_many_similar_secrets() {
        let secret = |number| format!("the same long start {number:03} of a line");
        let mut index = Index::default();
        (0..200).for_each(|number| index.extend(Spelling::all(&secret(number))));

        for number in 0..200 {
            let text = secret(number).replace(' ', "%20");
            let compared = index.parts.iter().flat_map(|part| part.candidates(&text));

            assert!(compared.count() <= 3 && index.parts.len() <= 3);
            assert_eq!(index.find(&text), [(0, text.len())]);
        }
    }
}
