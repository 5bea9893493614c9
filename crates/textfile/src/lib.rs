//! The reader for all local text files.
//!
//! Every file has a size limit, which is checked before the file is read. Text is UTF-8, or UTF-16
//! with a byte order mark, as Windows PowerShell writes it. The mark is removed. CRLF is
//! kept, because all parsers accept it, and some files are compared with their copies on hosts.
//! Errors never contain bytes of the file.

mod json;

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use encoding_rs::{Encoding, UTF_8};
pub use json::{JsonTooLarge, check_json_values};

/// Reads a text file of at most `limit` bytes.
///
/// # Errors
///
/// Fails like [`read_bytes`], or with [`io::ErrorKind::InvalidData`] if the content is not text.
pub fn read(path: &Path, limit: usize) -> io::Result<String> {
    Ok(decode(&read_bytes(path, limit)?)?)
}

/// Like [`read`], but replaces invalid characters. For files that are shared with OpenSSH, which
/// accepts any bytes in comments.
///
/// # Errors
///
/// Fails like [`read_bytes`].
pub fn read_lossy(path: &Path, limit: usize) -> io::Result<String> {
    Ok(decode_lossy(&read_bytes(path, limit)?))
}

/// Reads a file of at most `limit` bytes without decoding it.
///
/// # Errors
///
/// Fails if the file is unreadable, or with [`io::ErrorKind::FileTooLarge`].
pub fn read_bytes(path: &Path, limit: usize) -> io::Result<Vec<u8>> {
    let file = File::open(path)?;
    let is_too_large = |size: u64| size > limit as u64;
    if !is_too_large(file.metadata()?.len()) {
        // Pipes and devices report no size.
        let bytes = read_start(file, limit)?;
        if !is_too_large(bytes.len() as u64) {
            return Ok(bytes);
        }
    }
    let message = match limit >> 20 {
        0 => format!("it is larger than the limit of {} KiB", limit >> 10),
        mebibytes => format!("it is larger than the limit of {mebibytes} MiB"),
    };
    Err(io::Error::new(io::ErrorKind::FileTooLarge, message))
}

/// Reads at most `limit + 1` bytes. The extra byte lets the caller detect oversized input.
///
/// # Errors
///
/// Fails if the reader does.
pub fn read_start(reader: impl Read, limit: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    reader.take(limit as u64 + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// The error of [`decode`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("it is not valid {encoding}: save it as UTF-8")]
pub struct NotText {
    /// The name of the encoding that the byte order mark, or its absence, announces.
    pub encoding: &'static str,
}

impl From<NotText> for io::Error {
    fn from(error: NotText) -> Self {
        Self::new(io::ErrorKind::InvalidData, error)
    }
}

/// Decodes bytes according to their byte order mark.
///
/// # Errors
///
/// Fails if they have an invalid sequence.
pub fn decode(bytes: &[u8]) -> Result<String, NotText> {
    match UTF_8.decode(bytes) {
        (text, _, false) => Ok(text.into_owned()),
        (_, encoding, true) => Err(NotText {
            encoding: encoding.name(),
        }),
    }
}

/// Like [`decode`], but replaces invalid characters.
pub fn decode_lossy(bytes: &[u8]) -> String {
    UTF_8.decode(bytes).0.into_owned()
}

/// Returns whether the bytes start with a byte order mark of UTF-16.
pub fn is_utf16(bytes: &[u8]) -> bool {
    Encoding::for_bom(bytes).is_some_and(|(encoding, _)| encoding != UTF_8)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_encodings_give_the_same_text() {
        for text in ["", "a: é\r\n", "\u{1F511} 鍵\n"] {
            let marked = format!("\u{FEFF}{text}");
            let wide = |unit: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(unit).collect();
            let encodings: [Vec<u8>; 4] = [
                text.into(),
                marked.clone().into(),
                wide(u16::to_le_bytes),
                wide(u16::to_be_bytes),
            ];
            for bytes in encodings {
                assert_eq!(decode(&bytes).unwrap(), text);
                assert_eq!(decode_lossy(&bytes), text);
            }
        }
    }

    #[test]
    fn refuses_large_files_and_endless_devices() {
        let file = tempfile::NamedTempFile::new().unwrap();
        // The file is sparse, so it uses no disk space.
        file.as_file().set_len(100_000_000_000).unwrap();

        for path in [file.path(), Path::new("/dev/zero")] {
            let error = read(path, 4096).unwrap_err();

            assert_eq!(error.to_string(), "it is larger than the limit of 4 KiB");
        }
        file.as_file().set_len(4096).unwrap();
        assert_eq!(read_bytes(file.path(), 4096).unwrap().len(), 4096);
    }
}
