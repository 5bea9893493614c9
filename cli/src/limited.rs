//! Size-limited reads from files and streams.

use std::io::{self, Read as _};
use std::path::Path;

/// Reads at most `limit + 1` bytes from a file. See [`read`].
pub(crate) fn read_file(path: &Path, limit: usize) -> io::Result<Vec<u8>> {
    read(std::fs::File::open(path)?, limit)
}

/// Reads at most `limit + 1` bytes. The extra byte lets the caller detect oversized input.
pub(crate) fn read(reader: impl io::Read, limit: usize) -> io::Result<Vec<u8>> {
    let mut text = Vec::new();
    reader.take(limit as u64 + 1).read_to_end(&mut text)?;
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stops_reading_one_byte_past_the_limit() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("large.yaml");
        let file = std::fs::File::create(&path).unwrap();
        // The file is sparse, so it uses no disk space.
        file.set_len(100_000_000_000).unwrap();

        assert_eq!(read_file(&path, 1000).unwrap().len(), 1001);
        assert_eq!(read(&b"abc"[..], 3).unwrap(), b"abc");
        assert!(read_file(directory.path(), 3).is_err());
    }
}
