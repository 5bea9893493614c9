//! Which recordings are run, and which of them are compared.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use conformance::{DATA, Recording, Rules, STATES, State};

/// The selected recordings, and the normalisation rules for comparing them.
pub(crate) struct Selection {
    pub(super) root: PathBuf,
    pub(super) rules: Rules,
    /// The recordings to run, grouped by state.
    pub(super) states: Vec<(&'static State, Vec<Recording>)>,
    /// The path prefixes of the recordings to compare. Empty selects all.
    words: Vec<String>,
}

impl Selection {
    /// Reads the recordings whose path starts with one of `words`, and those that must run before them.
    pub(crate) fn read(root: &Path, words: &[String]) -> Result<Self> {
        let document = root.join(DATA).join("normalise.md");
        let text = std::fs::read_to_string(&document)
            .with_context(|| format!("cannot read `{}`", document.display()))?;
        let mut all = Vec::new();
        for state in STATES {
            all.push((state, Recording::read_all(root, state)?));
        }
        for word in words {
            let mut paths = all
                .iter()
                .flat_map(|(_, recordings)| recordings)
                .map(Recording::path);
            if !paths.any(|path| path.starts_with(word.as_str())) {
                let states: Vec<&str> = STATES.iter().map(|state| state.name).collect();
                bail!(
                    "no recording begins with `{word}`; the states are {}",
                    states.join(", ")
                );
            }
        }
        let states = all
            .into_iter()
            .map(|(state, recordings)| (state, needed(state, recordings, words)))
            .filter(|(_, recordings)| !recordings.is_empty());
        Ok(Self {
            root: root.to_owned(),
            rules: Rules::parse(&text)?,
            states: states.collect(),
            words: words.to_vec(),
        })
    }

    /// Returns whether `recording` is selected for comparison.
    pub(super) fn has(&self, recording: &Recording) -> bool {
        is_chosen(recording, &self.words)
    }
}

fn is_chosen(recording: &Recording, words: &[String]) -> bool {
    let path = recording.path();
    words.is_empty() || words.iter().any(|word| path.starts_with(word.as_str()))
}

/// Returns the recordings of a state that have to run: the chosen ones, and those that they may depend on.
fn needed(state: &State, mut recordings: Vec<Recording>, words: &[String]) -> Vec<Recording> {
    if state.is_ordered {
        let last = recordings
            .iter()
            .rposition(|recording| is_chosen(recording, words));
        recordings.truncate(last.map_or(0, |last| last + 1));
    } else {
        recordings.retain(|recording| is_chosen(recording, words));
    }
    recordings
}

#[cfg(test)]
mod tests {
    use super::*;

    fn paths(state: &str, words: &[&str]) -> Vec<String> {
        let state = State::named(state).unwrap();
        let recordings = ["01-a", "02-b", "03-c", "04-d"]
            .iter()
            .map(|name| Recording::parse(state, name, "true\n"))
            .collect();
        let words: Vec<String> = words.iter().map(|word| (*word).to_owned()).collect();
        needed(state, recordings, &words)
            .iter()
            .map(Recording::path)
            .collect()
    }

    #[test]
    fn empty_filter_selects_all_recordings() {
        assert_eq!(paths("bare", &[]).len(), 4);
        assert_eq!(paths("manager", &[]).len(), 4);
    }

    #[test]
    fn read_only_recordings_run_without_their_predecessors() {
        assert_eq!(paths("bare", &["bare/03", "manager"]), ["bare/03-c"]);
    }

    #[test]
    fn recordings_that_others_depend_on_are_run_before_them() {
        let expected = ["changes/01-a", "changes/02-b", "changes/03-c"];
        assert_eq!(paths("changes", &["changes/03", "changes/01"]), expected);
    }

    #[test]
    fn state_without_selected_recordings_is_skipped() {
        assert!(paths("worker", &["manager"]).is_empty());
    }

    #[test]
    fn prefix_matching_no_recording_is_rejected() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");

        let refused = Selection::read(&root, &["nosuch".to_owned()]);

        let shown = refused.err().unwrap().to_string();
        assert!(
            shown.contains("no recording begins with `nosuch`"),
            "{shown}"
        );
    }

    #[test]
    fn the_recordings_of_the_repository_can_be_read() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");

        let selection = Selection::read(&root, &["bare/01".to_owned()]).unwrap();

        assert_eq!(selection.states.len(), 1);
        assert!(selection.has(&selection.states[0].1[0]));
    }
}
