//! Fuzzes the parser of raft logs: no input may cause a panic, or pass without reaching its index.

#![no_main]

#[path = "../src/raft.rs"]
mod raft;

/// Separates the files in the input. The first two bytes of each select its name.
const SEPARATOR: u8 = 0xfe;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let mut log = raft::RaftLog::default();
    for file in bytes.split(|byte| *byte == SEPARATOR) {
        let [first, second, content @ ..] = file else {
            continue;
        };
        let name = format!("{:x}-{second:x}", first / 2);
        let path = if first % 2 == 0 {
            format!("swarm/raft/wal-v3-encrypted/{name}.wal")
        } else {
            format!("swarm/raft/snap-v3-encrypted/{name}.snap")
        };
        log.read(&path, content).expect("a slice can be read");
    }
    let _ = log.check(None);
    for wanted in [1, 100, u64::MAX] {
        if let Ok(committed) = log.check(Some(wanted)) {
            assert!(committed >= Some(wanted));
        }
    }
});
