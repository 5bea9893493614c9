//! Invariants that must hold for any input bytes.
//!
//! The tests check them on a deterministically mutated corpus, and `./dev fuzz` checks them on
//! input from libFuzzer.

use config::{Diagnostics, MAX_DOCUMENT_SIZE, Secrets, Source, World, load, migrated};

/// Loads and migrates `bytes`. Fails with a description of the first violated invariant.
pub(crate) fn check_invariants(bytes: &[u8], world: &dyn World) -> Result<(), String> {
    let before = match load(source(bytes), world) {
        Ok(loaded) => {
            check_positions(&loaded.warnings.into(), bytes)?;
            loaded.config.to_yaml(Secrets::Shown)
        }
        Err(problems) => {
            check_positions(&problems, bytes)?;
            // A document that fails to load may still be migrated, which must not panic.
            drop(migrated(source(bytes), world));
            return Ok(());
        }
    };
    let Ok(first) = migrated(source(bytes), world) else {
        return Ok(());
    };
    if first.text.contains("# TODO") {
        return Ok(());
    }
    let after = load(source(first.text.as_bytes()), world)
        .map(|loaded| loaded.config.to_yaml(Secrets::Shown));
    if after.as_ref() != Ok(&before) {
        return Err(format!(
            "it meant\n{before}\nand means, once migrated,\n{after:?}\n{}",
            first.text
        ));
    }
    match migrated(source(first.text.as_bytes()), world) {
        Ok(second) if second.text == first.text => Ok(()),
        Ok(second) => Err(format!(
            "migrated once:\n{}\nand twice:\n{}",
            first.text, second.text
        )),
        Err(problems) => Err(format!("cannot be migrated again: {problems}")),
    }
}

fn source(bytes: &[u8]) -> Source {
    Source {
        name: "launchpad.yaml".to_owned(),
        text: bytes.to_vec(),
    }
}

/// Checks that every diagnostic has a position within the input.
fn check_positions(found: &Diagnostics, bytes: &[u8]) -> Result<(), String> {
    let longest = bytes.len() + 1;
    for one in &found.items {
        let Some(at) = one.position else {
            if bytes.len() > MAX_DOCUMENT_SIZE {
                continue;
            }
            return Err(format!("without a place: {one}"));
        };
        let mut is_inside = (1..=longest).contains(&at.line) && (1..=longest).contains(&at.column);
        if let Some(snippet) = &one.snippet {
            let width = snippet.line.chars().count();
            is_inside &= snippet.width >= 1 && snippet.start + snippet.width <= width + 1;
        }
        if !is_inside {
            return Err(format!("outside of the text: {one:?}"));
        }
    }
    Ok(())
}
