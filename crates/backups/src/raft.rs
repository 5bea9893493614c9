//! Checks the raft log in the archive of a swarm. SwarmKit encrypts only the content of its entries,
//! so this needs no key.
//!
//! The format is that of etcd's packages `wal` and `snap`. A segment is a sequence of frames, and
//! then the zeros of its reserved space. A frame has a header of 8 bytes, a protobuf record, and
//! padding to a multiple of 8 bytes. Each record has the CRC-32C of the data of all records so far.

use std::collections::BTreeMap;
use std::io::{self, BufRead as _, BufReader, Read};

use crc32c::{Crc32cWriter, crc32c_append};

const SEGMENTS: &str = "swarm/raft/wal-v3-encrypted/";
const SNAPSHOTS: &str = "swarm/raft/snap-v3-encrypted/";

/// SwarmKit refuses transactions of more than 1.5 MB.
const MAX_RECORD: u64 = 16 << 20;
/// More than the fields before the data of a record or a snapshot can take.
const MAX_HEAD: usize = 32;
const BLOCK: usize = 64 << 10;

/// The types of records, other than metadata (1), entries (2) and the positions of snapshots (5).
const STATE: u64 = 3;
const CHECKSUM: u64 = 4;

/// Why an engine would not load a log, or would silently lose a part of it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Damage {
    #[error("segment {segment} has an invalid record at byte {offset}")]
    Record { segment: u64, offset: u64 },
    #[error("segment {0} does not continue the one before it")]
    Gap(u64),
    #[error("neither a snapshot nor a segment has the entries before {0}")]
    Beginning(u64),
    #[error("the snapshot of entry {0} does not match its checksum")]
    Snapshot(u64),
    #[error("it has committed only entry {committed} of {wanted}")]
    Behind { committed: u64, wanted: u64 },
}

/// What the files of a log have shown. An archive can have them in any order.
#[derive(Default)]
pub(crate) struct RaftLog {
    /// By their sequence numbers.
    segments: BTreeMap<u64, Segment>,
    /// Whether each snapshot is intact, by its term and its index.
    snapshots: BTreeMap<(u64, u64), bool>,
}

#[derive(Default)]
struct Segment {
    first_entry: u64,
    /// The checksum of all earlier segments. `None` without a record.
    inherited: Option<u32>,
    checksum: u32,
    committed: u64,
    /// The length of the valid frames.
    length: u64,
    end: End,
}

/// What follows the valid frames of a segment.
#[derive(Default, Clone, Copy, PartialEq, Eq)]
enum End {
    #[default]
    Zeros,
    /// A zero header, and data further on. The engine discards that data.
    Hole,
    /// The beginning of a record, as a crash leaves it. The engine cuts it off.
    Incomplete,
    Invalid,
}

impl RaftLog {
    /// Reads a member of the archive if it belongs to the log.
    pub(crate) fn read(&mut self, path: &str, content: impl Read) -> io::Result<()> {
        if let Some((sequence, first_entry)) = numbers_in(path, SEGMENTS, ".wal") {
            let segment = Segment::read(first_entry, content)?;
            self.segments.insert(sequence, segment);
        } else if let Some(position) = numbers_in(path, SNAPSHOTS, ".snap") {
            self.snapshots.insert(position, is_snapshot(content)?);
        }
        Ok(())
    }

    /// Returns the index of the last committed entry, or `None` if there is no log.
    ///
    /// The copy of a running manager must reach the index `wanted`. It may have a hole afterwards,
    /// because the manager can overtake the reader. Without an index, the engine was stopped, so a
    /// hole is a loss, but the last record may be incomplete.
    pub(crate) fn check(&self, wanted: Option<u64>) -> Result<Option<u64>, Damage> {
        let tolerated = wanted.map_or(End::Incomplete, |_| End::Hole);
        let mut previous: Option<(u64, &Segment)> = None;
        for (position, (&sequence, segment)) in self.segments.iter().enumerate() {
            let is_last = position + 1 == self.segments.len();
            let ends_well = segment.end == End::Zeros || is_last && segment.end == tolerated;
            if !ends_well || segment.inherited.is_none() {
                return Err(Damage::Record {
                    segment: sequence,
                    offset: segment.length,
                });
            }
            if let Some((number, before)) = previous
                && (sequence - number != 1 || segment.inherited != Some(before.checksum))
            {
                return Err(Damage::Gap(sequence));
            }
            previous = Some((sequence, segment));
        }

        let snapshot = match self.snapshots.last_key_value() {
            Some((&(_, index), false)) => return Err(Damage::Snapshot(index)),
            Some((&(_, index), true)) => index,
            None => 0,
        };
        if let Some(first) = self.segments.values().next()
            && first.first_entry > snapshot
        {
            return Err(Damage::Beginning(first.first_entry));
        }
        let committed = self.segments.values().map(|it| it.committed).max();
        let wanted = wanted.unwrap_or(0).max(snapshot);
        match committed.unwrap_or(0) {
            committed if committed < wanted => Err(Damage::Behind { committed, wanted }),
            _ => Ok(committed),
        }
    }
}

impl Segment {
    fn read(first_entry: u64, content: impl Read) -> io::Result<Self> {
        let mut content = BufReader::with_capacity(BLOCK, content);
        let mut segment = Self {
            first_entry,
            ..Self::default()
        };
        let mut frame = Vec::new();
        segment.end = loop {
            read_padded(&mut content, 8, &mut frame)?;
            let header = u64::from_le_bytes(frame[..].try_into().unwrap_or_default());
            let length = header & (u64::MAX >> 8);
            let padding = if header >> 63 == 1 {
                (header >> 56) & 7
            } else {
                0
            };
            if header == 0 {
                break End::Zeros;
            }
            if length > MAX_RECORD {
                break End::Invalid;
            }
            read_padded(&mut content, length + padding, &mut frame)?;
            let record = &frame[..length as usize];
            if segment.add(record).is_none() {
                break end_at(record);
            }
            segment.length += 8 + length + padding;
        };
        if has_data(&mut content)? {
            segment.end = match segment.end {
                End::Zeros | End::Hole => End::Hole,
                End::Incomplete | End::Invalid => End::Invalid,
            };
        }
        Ok(segment)
    }

    /// Returns `None` if the record is not the next one in the chain.
    fn add(&mut self, record: &[u8]) -> Option<()> {
        let (kind, checksum, data) = parse_record(record)?;
        match (kind, self.inherited) {
            (CHECKSUM, None) => self.inherited = Some(checksum),
            (1..=5, Some(_)) if crc32c_append(self.checksum, data) == checksum => {}
            _ => return None,
        }
        self.checksum = checksum;
        if kind == STATE {
            let state = &mut { data };
            let [_term, _vote, committed] = [1, 2, 3].map(|field| number(state, field));
            self.committed = committed?;
        }
        Some(())
    }
}

/// Judges a record that does not continue the chain. It is incomplete if zeros stand for its end,
/// unless the length in its header contradicts its own.
fn end_at(record: &[u8]) -> End {
    let written = record.iter().rposition(|byte| *byte != 0);
    let written = written.map_or(0, |last| last + 1);
    let is_plausible = written < MAX_HEAD || parse_record(record).is_some();
    if written < record.len() && is_plausible {
        End::Incomplete
    } else {
        End::Invalid
    }
}

/// Returns the type, the checksum and the data of a record. etcd writes them in this order.
fn parse_record(mut record: &[u8]) -> Option<(u64, u32, &[u8])> {
    let kind = number(&mut record, 1)?;
    let checksum = number(&mut record, 2)?.try_into().ok()?;
    let is_whole = record.is_empty() || length(&mut record, 3)? == record.len() as u64;
    is_whole.then_some((kind, checksum, record))
}

/// Returns whether a file has a checksum, and exactly the data that matches it.
fn is_snapshot(mut content: impl Read) -> io::Result<bool> {
    let mut head = Vec::new();
    (&mut content)
        .take(MAX_HEAD as u64)
        .read_to_end(&mut head)?;
    let mut rest = &head[..];
    let stated = number(&mut rest, 1).zip(length(&mut rest, 2));
    let mut sum = Crc32cWriter::new(io::sink());
    let size = io::copy(&mut rest.chain(content), &mut sum)?;
    Ok(size > 0 && stated == Some((sum.crc32c().into(), size)))
}

/// Takes a protobuf field with a number from the start of a message.
fn number(message: &mut &[u8], field: u8) -> Option<u64> {
    *message = message.strip_prefix(&[field << 3])?;
    leb128::read::unsigned(message).ok()
}

/// Takes the tag and the length of a protobuf field with bytes from the start of a message.
fn length(message: &mut &[u8], field: u8) -> Option<u64> {
    *message = message.strip_prefix(&[(field << 3) | 2])?;
    leb128::read::unsigned(message).ok()
}

/// Reads `size` bytes. The end of a file counts as zeros, like the reserved space of a shorter log.
fn read_padded(content: &mut impl Read, size: u64, bytes: &mut Vec<u8>) -> io::Result<()> {
    bytes.clear();
    content.take(size).read_to_end(bytes)?;
    bytes.resize(size as usize, 0);
    Ok(())
}

/// Returns whether anything but zeros is left.
fn has_data(content: &mut BufReader<impl Read>) -> io::Result<bool> {
    static ZEROS: [u8; BLOCK] = [0; BLOCK];
    while let block @ [_, ..] = content.fill_buf()? {
        if !ZEROS.starts_with(block) {
            return Ok(true);
        }
        let size = block.len();
        content.consume(size);
    }
    Ok(false)
}

/// Parses a path such as `DIRECTORY/0000000000000001-00000000000002a0.wal`.
fn numbers_in(path: &str, directory: &str, extension: &str) -> Option<(u64, u64)> {
    let name = path.strip_prefix(directory)?.strip_suffix(extension)?;
    let (first, second) = name.split_once('-')?;
    let parse = |digits| u64::from_str_radix(digits, 16).ok();
    parse(first).zip(parse(second))
}

#[cfg(test)]
mod tests;
