//! `backup`.

use fake_mke::backup::{BackupState, Record};
use fake_mke::engine::Config;

use crate::backup::example;
use crate::fake_engine::FakeEngine;

fn installed() -> FakeEngine {
    let mut engine = FakeEngine::manager();
    engine.run("install", &[]);
    let id = engine.view.configs[0].id.clone();
    engine.run("serve", &[("UCP_STATE", &id)]);
    engine
}

fn record(engine: &FakeEngine) -> Record {
    Record::all(&engine.view).remove(0)
}

#[test]
fn an_archive_is_printed() {
    let mut engine = installed();

    let run = engine.run("backup --no-passphrase", &[]);

    assert_eq!(run.status, 0, "{run:?}");
    let archive = run.data().concat();
    assert_eq!(archive.len() % 512, 0);
    assert_eq!(archive.matches("\0ustar\0").count(), 28);
    assert!(archive.contains("./ucp-controller-server-certs/key.pem\0"));
    assert_eq!(record(&engine).backup_state, BackupState::Success);
}

#[test]
fn a_file_is_written_with_a_passphrase() {
    let mut engine = installed();
    let line = "backup --file mybackup.tar --passphrase secret12chars";

    let run = engine.run(&format!("{line} --include-logs=false"), &[]);

    assert_eq!((run.status, run.data()), (0, vec![]));
    let sealed = &engine.files["/backup/mybackup.tar"];
    assert!(sealed.starts_with("-----BEGIN PGP MESSAGE-----\n"));
    assert!(!engine.files.contains_key("/backup/backup.log"));
    assert!(record(&engine).encrypted);
    assert!(!run.everything().contains("secret12chars"));

    engine.run(line, &[]);
    assert!(engine.files.contains_key("/backup/backup.log"));
}

#[test]
fn backup_fails_if_preconditions_are_not_met() {
    let mut engine = installed();

    let run = engine.run("backup", &[]);
    assert!(run.fatal().contains("--no-passphrase"), "{run:?}");

    let bare = FakeEngine::manager().run("backup --no-passphrase", &[]);
    assert!(bare.fatal().contains("not installed"), "{bare:?}");

    let mut other = example(engine.view.time);
    other.backup_state = BackupState::InProgress;
    engine.view.configs.push(Config {
        name: other.config(),
        data: other.payload(),
        ..Config::default()
    });
    let run = engine.run("backup --no-passphrase", &[]);
    assert!(run.fatal().contains("another backup"), "{run:?}");
}
