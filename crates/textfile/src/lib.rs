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

pub use json::{JsonTooLarge, check_json_values};

/// Reads a text file of at most `limit` bytes.
///
/// # Errors
///
/// Fails like [`read_bytes`], or with [`io::ErrorKind::InvalidData`] if the content is not text.
pub fn read(path: &Path, limit: usize) -> io::Result<String> {
    // The bytes are freed here, so that at most two copies exist at a time.
    let text = decode(&read_bytes(path, limit)?)?;
    Ok(with_line_feeds(text))
}

/// Like [`read`], but replaces invalid characters. For files that are shared with OpenSSH, which
/// accepts any bytes in comments.
///
/// # Errors
///
/// Fails like [`read_bytes`].
pub fn read_lossy(path: &Path, limit: usize) -> io::Result<String> {
    Ok(with_line_feeds(decode_lossy(&read_bytes(path, limit)?)))
}

/// Converts lines that end with CR alone. Otherwise, a comment would hide the rest of the file.
fn with_line_feeds(text: String) -> String {
    match text.contains('\n') || !text.contains('\r') {
        true => text,
        false => text.replace('\r', "\n"),
    }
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

/// The reason why bytes are not text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    #[error("is not valid UTF-8")]
    Utf8,
    #[error("is not valid UTF-16")]
    Utf16,
    /// Typical of binary files, and of UTF-16 without a byte order mark.
    #[error("has a NUL byte")]
    Nul,
}

/// The error of [`decode`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("it {fault} in line {line}: save it as UTF-8")]
pub struct NotText {
    pub fault: Fault,
    /// Starts at 1.
    pub line: usize,
    /// The position in characters, starting at 1.
    pub column: usize,
}

impl NotText {
    fn after(valid: &str, fault: Fault) -> Self {
        let last = valid.rsplit('\n').next().unwrap_or_default();
        Self {
            fault,
            line: valid.matches('\n').count() + 1,
            column: last.chars().count() + 1,
        }
    }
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
/// Fails at the first invalid sequence or NUL character.
pub fn decode(bytes: &[u8]) -> Result<String, NotText> {
    let mut text = String::new();
    match utf16(bytes) {
        Some(characters) => {
            for character in characters {
                text.push(character.ok_or_else(|| NotText::after(&text, Fault::Utf16))?);
            }
        }
        None => {
            if let Some(chunk) = without_mark(bytes).utf8_chunks().next() {
                if !chunk.invalid().is_empty() {
                    return Err(NotText::after(chunk.valid(), Fault::Utf8));
                }
                text.push_str(chunk.valid());
            }
        }
    }
    match text.split_once('\0') {
        Some((valid, _)) => Err(NotText::after(valid, Fault::Nul)),
        None => Ok(text),
    }
}

/// Like [`decode`], but replaces invalid characters.
pub fn decode_lossy(bytes: &[u8]) -> String {
    match utf16(bytes) {
        Some(all) => all
            .map(|one| one.unwrap_or(char::REPLACEMENT_CHARACTER))
            .collect(),
        None => String::from_utf8_lossy(without_mark(bytes)).into_owned(),
    }
}

/// Returns whether the bytes start with a byte order mark of UTF-16.
pub fn is_utf16(bytes: &[u8]) -> bool {
    utf16(bytes).is_some()
}

fn without_mark(bytes: &[u8]) -> &[u8] {
    bytes.strip_prefix("\u{FEFF}".as_bytes()).unwrap_or(bytes)
}

/// Returns the characters of UTF-16 text, with `None` for each unpaired surrogate.
fn utf16(bytes: &[u8]) -> Option<impl Iterator<Item = Option<char>>> {
    let (rest, unit): (_, fn([u8; 2]) -> u16) = match bytes {
        [0xFF, 0xFE, rest @ ..] => (rest, u16::from_le_bytes),
        [0xFE, 0xFF, rest @ ..] => (rest, u16::from_be_bytes),
        _ => return None,
    };
    // A trailing odd byte counts as an unpaired surrogate.
    let units = rest
        .chunks(2)
        .map(move |pair| pair.try_into().map_or(0xD800, unit));
    Some(char::decode_utf16(units).map(Result::ok))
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
    fn strict_and_lossy_decoding_agree_on_all_short_inputs() {
        const BYTES: [u8; 10] = [0, b'\n', b'a', 0xBB, 0xBF, 0xD8, 0xDC, 0xEF, 0xFE, 0xFF];
        for number in 0..100_000_usize {
            let digits = number.to_string().into_bytes().into_iter();
            let bytes: Vec<u8> = digits
                .map(|digit| BYTES[usize::from(digit - b'0')])
                .collect();

            let lossy = decode_lossy(&bytes);

            match decode(&bytes) {
                Ok(text) => assert_eq!(text, lossy),
                Err(_) => assert!(lossy.contains(['\0', '\u{FFFD}']), "{bytes:?}"),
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
