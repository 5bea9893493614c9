//! Tests script mutation, which changes a script's text but not its meaning.

use std::collections::BTreeSet;

use userland::script::mutate;

#[test]
fn mutation_changes_the_script_text() {
    let script = "dir=/tmp\nif [ -d \"$dir\" ]; then echo 'yes'; fi\n";

    let mutated: BTreeSet<String> = (0..20).map(|seed| mutate(script, seed)).collect();

    assert!(mutated.len() > 10, "{mutated:?}");
    assert!(
        mutated.iter().all(|one| !one.contains("$dir\"")),
        "{mutated:?}"
    );
}

#[test]
fn mutation_preserves_exported_and_quoted_names() {
    let script = "export value=1; other=2; printf '%s $other' \"$value\" $other\n";

    assert!(mutate(script, 3).contains("$value"));
    assert!(mutate(script, 3).contains("$other'"));
}
