//! Records of backups.

use std::time::Duration;

use fake_mke::backup::{BackupState, RECENT, Record};
use fake_mke::log::timestamp;

/// Returns the record of a successful backup.
pub(crate) fn example(completed: Duration) -> Record {
    Record {
        id: "b1".to_owned(),
        encrypted: false,
        file_name: String::new(),
        log_file_name: String::new(),
        backup_path: String::new(),
        backup_state: BackupState::Success,
        node_location: "m1".to_owned(),
        short_error: String::new(),
        created_at: timestamp(completed.as_secs()),
        completed_at: timestamp(completed.as_secs()),
    }
}

#[test]
fn a_record_has_the_fields_of_the_api() {
    let record = serde_json::to_value(example(Duration::ZERO)).unwrap();

    assert_eq!(record["backupState"], "SUCCESS");
    assert_eq!(record["nodeLocation"], "m1");
    assert_eq!(record["completed_at"], "1970-01-01T00:00:00Z");
}

#[test]
fn only_a_good_backup_of_the_last_day_is_recent() {
    let made = Duration::from_secs(1_795_000_000);
    let record = example(made);
    let failed = Record {
        backup_state: BackupState::Failed,
        ..record.clone()
    };

    assert!(record.is_recent(made + RECENT));
    assert!(!record.is_recent(made + RECENT + Duration::from_secs(1)));
    assert!(!failed.is_recent(made));
}
