//! Checks the load and migration invariants on the snapshot documents and on mutated copies.

use std::fs;
use std::path::Path;

use proptest::prelude::*;

use crate::damage::{damaged, runner};
use crate::documents::{cases, machine};
use crate::property::check_invariants;

#[test]
#[ignore = "slow"]
fn mutated_documents_are_rejected_or_migrate_without_changing_meaning() {
    let documents = cases().into_iter().map(|case| case.before.into_bytes());
    let machine = machine();

    let result = runner(3000).run(&damaged(documents.collect()), |bytes| {
        check_invariants(&bytes, &machine).map_err(TestCaseError::fail)
    });

    assert!(result.is_ok(), "{}", result.unwrap_err());
}

/// If `CORPUS` is set, also writes the libFuzzer seed corpus to that directory.
#[test]
fn seed_documents_satisfy_the_invariants() {
    let directory = std::env::var_os("CORPUS");
    for (number, case) in cases().into_iter().enumerate() {
        let bytes = case.before.as_bytes();
        assert_eq!(
            check_invariants(bytes, &machine()),
            Ok(()),
            "{}: {}",
            case.file,
            case.name
        );
        if let Some(directory) = &directory {
            let name = format!("{}-{number}", case.file);
            fs::write(Path::new(directory).join(name), bytes).unwrap();
        }
    }
}
