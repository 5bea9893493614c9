//! Snapshot tests for migration from every old API version. Set `UPDATE=1` to update the snapshots.
//!
//! Each case in a snapshot file consists of `##### name`, the original document, `##### becomes`,
//! the migrated document, and one `! message` line per warning.

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};

use crate::fake::Machine;
use crate::{load_shown, migrate};

/// A document and its expected migration result.
pub(crate) struct Case {
    pub(crate) file: String,
    pub(crate) name: String,
    pub(crate) before: String,
    becomes: String,
}

fn directory() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/migrate/documents")
}

pub(crate) fn cases() -> Vec<Case> {
    let mut files: Vec<PathBuf> = fs::read_dir(directory())
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    files.sort();
    let mut found = Vec::new();
    for file in files {
        let text = fs::read_to_string(&file).unwrap();
        let file = file.file_stem().unwrap().to_str().unwrap().to_owned();
        for case in text.split("##### ").skip(1).collect::<Vec<_>>().chunks(2) {
            let (name, before) = case[0].split_once('\n').unwrap();
            let (_, becomes) = case[1].split_once('\n').unwrap();
            found.push(Case {
                file: file.clone(),
                name: name.to_owned(),
                before: before.to_owned(),
                becomes: becomes.strip_suffix('\n').unwrap_or(becomes).to_owned(),
            });
        }
    }
    found
}

/// Returns a fake machine with the variables that the documents use.
pub(crate) fn machine() -> Machine {
    Machine::default()
        .var("ADDRESS", "10.0.0.1")
        .var("VERSION", "25.0.9")
        .var("CHANNEL", "stable")
        .var("MKE", "3.7.1")
}

fn render_migration(before: &str) -> String {
    match migrate(before) {
        Err(problems) => format!("refused: {problems}\n"),
        Ok(migrated) => {
            let mut out = migrated.text.clone();
            if migrated.is_plain {
                out.push_str("(written anew)\n");
            }
            for note in migrated.notes.iter().filter(|note| note.changes_meaning) {
                let old = note.old.as_deref().unwrap_or("-");
                let _ = writeln!(out, "! {}: {old}: {}", note.line, note.why);
            }
            out
        }
    }
}

#[test]
fn migrated_documents_match_their_snapshots() {
    let cases = cases();
    assert!(cases.len() >= 150, "{} documents", cases.len());
    if std::env::var_os("UPDATE").is_some() {
        return update(&cases);
    }
    let mut wrong = Vec::new();
    for case in &cases {
        let now = render_migration(&case.before);
        if now != case.becomes {
            wrong.push(format!("{}: {}\n{now}", case.file, case.name));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

fn update(cases: &[Case]) {
    let mut files: std::collections::BTreeMap<&str, String> = std::collections::BTreeMap::new();
    for case in cases {
        let text = files.entry(&case.file).or_default();
        let _ = write!(
            text,
            "##### {}\n{}##### becomes\n{}\n",
            case.name,
            case.before,
            render_migration(&case.before)
        );
    }
    for (file, text) in files {
        fs::write(directory().join(format!("{file}.txt")), text).unwrap();
    }
}

#[test]
fn migration_preserves_the_effective_configuration() {
    for case in cases() {
        let new = migrate(&case.before).unwrap().text;
        let (old, new) = (load_shown(&case.before), load_shown(&new));
        // A document with a `TODO` may fail to load until the user resolves it.
        if let (Ok(old), Ok(new)) = (&old, &new) {
            assert_eq!(old, new, "{}: {}", case.file, case.name);
        } else {
            let is_left = migrate(&case.before).unwrap().text.contains("# TODO");
            assert!(is_left, "{}: {}: {old:?} {new:?}", case.file, case.name);
        }
    }
}

#[test]
fn migration_is_idempotent() {
    for case in cases() {
        let once = migrate(&case.before).unwrap().text;
        let twice = migrate(&once).unwrap();
        assert_eq!(once, twice.text);
        assert!(twice.notes.is_empty());
    }
}

#[test]
fn migration_preserves_line_endings() {
    for case in cases() {
        let windows = case.before.replace('\n', "\r\n");
        let migrated = migrate(&windows).unwrap();
        let expected = migrate(&case.before).unwrap();
        if !migrated.is_plain {
            assert_eq!(
                migrated.text,
                expected.text.replace('\n', "\r\n"),
                "{}: {}",
                case.file,
                case.name
            );
        }
        assert_eq!(
            migrated.is_plain, expected.is_plain,
            "{}: {}",
            case.file, case.name
        );
    }
}

#[test]
fn password_hint_suggests_migration_if_the_api_version_lacks_variables() {
    let hint = |version: &str| {
        let text = format!(
            "apiVersion: launchpad.mirantis.com/{version}\nkind: mke\nspec:\n  hosts:\n  - role: manager\n    \
             address: 10.0.0.1\n  {}:\n    version: 3.8.8\n    installFlags:\n    - --admin-username=admin\n    \
             - --admin-password=hunter2\n",
            if version == "v1" { "ucp" } else { "mke" }
        );
        let text = text.replace(
            "kind: mke",
            if version == "v1" {
                "kind: DockerEnterprise"
            } else {
                "kind: mke"
            },
        );
        let loaded = config::load(crate::source(&text), &machine()).unwrap();
        let found = loaded
            .warnings
            .into_iter()
            .find(|one| one.code == config::Code::PlainPassword);
        found.unwrap().hint.unwrap()
    };

    assert!(hint("v1").contains("launchpad migrate"), "{}", hint("v1"));
    assert!(
        hint("mke/v1.1").contains("write `${"),
        "{}",
        hint("mke/v1.1")
    );
}
