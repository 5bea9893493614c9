//! A tolerant reader for `events.jsonl`.
//!
//! The file may be truncated mid-line, corrupted, or written by another version of launchpad. Lines
//! that cannot be parsed are counted and skipped.

use std::io::{self, BufRead, Read as _};

use phase::Envelope;

/// Maximum line length in bytes, large enough for the plan of several thousand hosts.
const LONGEST_LINE: u64 = 256 << 20;

/// Counts of the parsed and skipped lines of a file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ParseCounts {
    /// Lines that were parsed as events.
    pub events: u64,
    /// Invalid lines, and events of a kind that this version does not support.
    pub others: u64,
}

/// Calls `take` for each event in a file, in order. Fails only on I/O errors.
pub fn events(
    mut file: impl BufRead,
    mut take: impl FnMut(&mut Envelope),
) -> io::Result<ParseCounts> {
    let mut parse_counts = ParseCounts::default();
    lines(&mut file, |line| {
        match localfile::parse_json::<Envelope>(&String::from_utf8_lossy(line)) {
            Ok(mut envelope) => {
                parse_counts.events += 1;
                take(&mut envelope);
            }
            Err(_) if line.trim_ascii().is_empty() => {}
            // Later versions may add event kinds, and the last line may be truncated.
            Err(_) => parse_counts.others += 1,
        }
    })?;
    Ok(parse_counts)
}

/// Calls `take` for each line of a file. Lines longer than [`LONGEST_LINE`] are split.
pub(crate) fn lines(file: &mut impl BufRead, mut take: impl FnMut(&[u8])) -> io::Result<()> {
    let mut line = Vec::new();
    loop {
        line.clear();
        if file
            .by_ref()
            .take(LONGEST_LINE)
            .read_until(b'\n', &mut line)?
            == 0
        {
            return Ok(());
        }
        take(&line);
    }
}
