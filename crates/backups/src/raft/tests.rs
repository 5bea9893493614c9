//! Seeded properties of the parser, on logs that an encoder of its own writes.

use std::ops::Range;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;

use super::{Damage, RaftLog};

/// A segment, and where its parts are.
#[derive(Debug, Clone, Default)]
struct Written {
    first_entry: u64,
    bytes: Vec<u8>,
    frames: Vec<Range<usize>>,
    data: Vec<Range<usize>>,
    checksum: u32,
}

fn varint(mut value: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    while value >= 0x80 {
        bytes.push(value as u8 | 0x80);
        value >>= 7;
    }
    bytes.push(value as u8);
    bytes
}

impl Written {
    fn push(&mut self, kind: u8, data: &[u8]) {
        self.checksum = crc32c::crc32c_append(self.checksum, data);
        let mut record = [vec![0x08, kind, 0x10], varint(self.checksum.into())].concat();
        if !data.is_empty() {
            record.extend([vec![0x1a], varint(data.len() as u64), data.to_vec()].concat());
        }
        let padding = (8 - record.len() % 8) % 8;
        let flag = if padding == 0 { 0 } else { 0x80 | padding };
        let start = self.bytes.len();
        self.bytes
            .extend((record.len() as u64 | (flag as u64) << 56).to_le_bytes());
        self.bytes.extend(record);
        if !data.is_empty() {
            self.data
                .push(self.bytes.len() - data.len()..self.bytes.len());
        }
        self.bytes.resize(self.bytes.len() + padding, 0);
        self.frames.push(start..self.bytes.len());
    }
}

/// Generates the segments of a log, and the number of its entries. All of them are committed.
fn logs() -> impl Strategy<Value = (Vec<Written>, u64)> {
    let entry = vec(1..=u8::MAX, 1..300);
    vec(vec(entry, 1..6), 1..4).prop_map(|segments| {
        let (mut log, mut index) = (Vec::<Written>::new(), 0);
        for entries in segments {
            let mut segment = Written {
                first_entry: if log.is_empty() { 0 } else { index + 1 },
                checksum: log.last().map_or(0, |before| before.checksum),
                ..Written::default()
            };
            segment.push(4, &[]);
            for entry in entries {
                index += 1;
                segment.push(2, &entry);
                segment.push(3, &[vec![0x08, 2, 0x10, 7, 0x18], varint(index)].concat());
            }
            log.push(segment);
        }
        // Only the last segment keeps its reserved space.
        log.last_mut().unwrap().bytes.extend([0; 4096]);
        (log, index)
    })
}

/// Reads the segments in reverse order, as an archive may have them. An empty one is missing.
fn read(log: &[Written]) -> RaftLog {
    let mut read = RaftLog::default();
    for (sequence, segment) in log.iter().enumerate().rev() {
        let name = format!("{sequence:016x}-{:016x}.wal", segment.first_entry);
        let path = format!("swarm/raft/wal-v3-encrypted/{name}");
        if !segment.bytes.is_empty() {
            read.read(&path, &segment.bytes[..]).unwrap();
        }
    }
    read
}

fn snapshot(data: &[u8]) -> Vec<u8> {
    let checksum = varint(crc32c::crc32c(data).into());
    [
        &[0x08],
        &checksum[..],
        &[0x12],
        &varint(data.len() as u64),
        data,
    ]
    .concat()
}

fn add_snapshot(log: &mut RaftLog, index: u64, content: &[u8]) {
    let path = format!("swarm/raft/snap-v3-encrypted/{:016x}-{index:016x}.snap", 2);
    log.read(&path, content).unwrap();
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn an_intact_log_reaches_exactly_its_last_entry((log, last) in logs()) {
        let read = read(&log);

        prop_assert_eq!(read.check(None), Ok(Some(last)));
        prop_assert_eq!(read.check(Some(last)), Ok(Some(last)));
        let behind = Damage::Behind { committed: last, wanted: last + 1 };
        prop_assert_eq!(read.check(Some(last + 1)), Err(behind));
    }

    #[test]
    fn a_changed_byte_of_any_data_is_found(
        (mut log, last) in logs(), places in any::<[Index; 3]>(), value in 1..=u8::MAX,
    ) {
        let segment = places[0].get_mut(&mut log);
        let data = places[1].get(&segment.data).clone();
        let byte = &mut segment.bytes[data.start + places[2].index(data.len())];
        prop_assume!(*byte != value);
        *byte = value;

        prop_assert!(read(&log).check(None).is_err());
        prop_assert!(read(&log).check(Some(last)).is_err());
    }

    #[test]
    fn zeros_or_a_wrong_length_before_the_last_record_are_found(
        (mut log, last) in logs(), places in any::<[Index; 2]>(), length in 0..4000_u16,
    ) {
        let segment = places[0].get_mut(&mut log);
        // Behind a later header, too little is left to tell a wrong length from an incomplete record.
        let frame = places[1].get(&segment.frames[..segment.frames.len() - 2]).clone();
        prop_assume!(segment.bytes[frame.start..][..2] != length.to_le_bytes());
        if length % 2 == 0 {
            segment.bytes[frame].fill(0);
        } else {
            segment.bytes[frame.start..][..2].copy_from_slice(&length.to_le_bytes());
        }

        prop_assert!(read(&log).check(None).is_err());
        prop_assert!(read(&log).check(Some(last)).is_err());
    }

    #[test]
    fn only_the_log_of_a_stopped_engine_may_end_in_an_incomplete_record(
        (mut log, last) in logs(), cut in any::<Index>(), is_reserved in any::<bool>(),
    ) {
        let segment = log.last_mut().unwrap();
        let (frame, data) = (segment.frames.last().unwrap(), segment.data.last().unwrap());
        let end = frame.start + 1 + cut.index(data.end - frame.start - 1);
        segment.bytes.truncate(end);
        segment.bytes.extend(vec![0; if is_reserved { 4096 } else { 0 }]);

        prop_assert_eq!(read(&log).check(None), Ok(Some(last - 1)));
        prop_assert!(read(&log).check(Some(last - 1)).is_err());
    }

    #[test]
    fn a_running_manager_may_overtake_the_copy((mut log, last) in logs()) {
        log.last_mut().unwrap().bytes.extend(b"later");

        prop_assert_eq!(read(&log).check(Some(last)), Ok(Some(last)));
    }

    #[test]
    fn a_missing_segment_is_found((mut log, last) in logs(), missing in any::<Index>()) {
        missing.get_mut(&mut log).bytes.clear();

        prop_assert!(read(&log).check(Some(last)).is_err());
    }

    #[test]
    fn only_an_intact_snapshot_replaces_the_first_segments(
        (mut log, last) in logs(), data in vec(any::<u8>(), 1..200), place in any::<Index>(),
    ) {
        let older = log.len() - 1;
        log[..older].iter_mut().for_each(|segment| segment.bytes.clear());
        let intact = snapshot(&data);
        let mut changed = intact.clone();
        changed[place.index(intact.len())] ^= 1;
        let cut = &intact[..place.index(intact.len())];

        for (content, expected) in [
            (&intact[..], Ok(Some(last))),
            (&changed, Err(Damage::Snapshot(last))),
            (cut, Err(Damage::Snapshot(last))),
        ] {
            let mut read = read(&log);
            add_snapshot(&mut read, last, content);

            prop_assert_eq!(read.check(Some(last)), expected);
        }
    }
}
