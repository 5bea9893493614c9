//! The raft log on the disk of each manager, in etcd's format. It holds only the committed index.
//!
//! A real manager's log records that a change is committed only with the next change. Here, only the
//! update of a node writes the log, so a copy without such an update is out of date, too.

use std::time::Duration;

use crate::daemon::disk::disk;
use crate::world::World;

/// The types of records.
const STATE: u64 = 3;
const CHECKSUM: u64 = 4;

/// Writes the current version of a swarm to the logs of its running managers.
pub(super) fn flush(world: &mut World, swarm: usize, now: Duration) {
    let state = numbers(&[2, 0, world.swarm(swarm).version]);
    let segment = [frame(CHECKSUM, &[]), frame(STATE, &state), vec![0; 512]].concat();
    let hosts: Vec<_> = world.swarm(swarm).managers().map(|it| it.host).collect();
    for host in hosts {
        let engine = world.engine(host);
        let membership = engine.membership.as_ref();
        if engine.is_running && membership.is_some_and(|own| own.swarm == swarm) {
            // The log of a manager with a full disk falls behind.
            let _ = disk(world, host, now).keep_raft_log(&segment);
        }
    }
}

/// Encodes the first fields of a protobuf message.
fn numbers(values: &[u64]) -> Vec<u8> {
    let mut message = Vec::new();
    for (field, value) in (1..).zip(values) {
        message.push(field << 3);
        // Writing to a `Vec` cannot fail.
        let _ = leb128::write::unsigned(&mut message, *value);
    }
    message
}

/// Encodes a record that no data precedes in the chain of checksums.
fn frame(kind: u64, data: &[u8]) -> Vec<u8> {
    let mut record = numbers(&[kind, crc32c::crc32c(data).into()]);
    if !data.is_empty() {
        record.extend([0x1a, data.len() as u8]);
        record.extend(data);
    }
    let padding = record.len().next_multiple_of(8) - record.len();
    let mut header = (record.len() as u64).to_le_bytes();
    if padding > 0 {
        header[7] = 0x80 | padding as u8;
    }
    [&header[..], &record, &vec![0; padding]].concat()
}
