//! Decodes the bytes of a document into text.

use crate::code::Code;
use crate::diagnostic::Diagnostic;
use crate::source::{MAX_DOCUMENT_SIZE, Source, Text};

/// Decodes a document as UTF-8, or as UTF-16 if it starts with a UTF-16 byte order mark.
///
/// # Errors
///
/// Fails if the document is too large, is not validly encoded, or contains a NUL character.
pub(crate) fn decode(source: Source) -> Result<Text, Box<Diagnostic>> {
    let Source { name, text } = source;
    if text.len() > MAX_DOCUMENT_SIZE {
        let limit = MAX_DOCUMENT_SIZE >> 20;
        let message = format!("the configuration is larger than {limit} MiB");
        return Err(Box::new(Diagnostic::of_file(Code::TooLarge, name, message)));
    }
    let (text, bad) = text_of(text);
    let text = Text::new(name, text);
    let nul = || text.text.find('\0').map(|at| (at, EncodingError::Nul));
    match bad.map(|bad| (text.text.len(), bad)).or_else(nul) {
        Some((at, bad)) => Err(Box::new(unreadable(&text, at, bad))),
        None => Ok(text),
    }
}

/// Builds the diagnostic for invalid input at offset `at`.
fn unreadable(text: &Text, at: usize, bad: EncodingError) -> Diagnostic {
    let (code, message, hint) = match bad {
        EncodingError::Utf8 => (
            Code::NotText,
            "the configuration is not valid UTF-8",
            "save it as UTF-8",
        ),
        EncodingError::Utf16 => (
            Code::NotText,
            "the configuration is not valid UTF-16",
            "save it as UTF-8",
        ),
        EncodingError::Nul => (
            Code::NulByte,
            "the configuration has a NUL byte",
            "save it as UTF-8, or as UTF-16 with a byte order mark",
        ),
    };
    Diagnostic {
        position: Some(text.position(at)),
        hint: Some(hint.to_owned()),
        ..Diagnostic::of_file(code, text.name.clone(), message)
    }
}

/// The reason why the input is not valid text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum EncodingError {
    Utf8,
    Utf16,
    Nul,
}

/// Decodes bytes according to their byte order mark. Returns the valid prefix and the error, if
/// any.
fn text_of(bytes: Vec<u8>) -> (String, Option<EncodingError>) {
    match bytes.as_slice() {
        [0xFF, 0xFE, rest @ ..] => wide(rest, u16::from_le_bytes),
        [0xFE, 0xFF, rest @ ..] => wide(rest, u16::from_be_bytes),
        [0xEF, 0xBB, 0xBF, rest @ ..] => utf8(rest.to_vec()),
        _ => utf8(bytes),
    }
}

fn wide(rest: &[u8], unit: fn([u8; 2]) -> u16) -> (String, Option<EncodingError>) {
    let units = rest.chunks(2).map(|pair| match pair {
        [a, b] => unit([*a, *b]),
        // Treat a trailing odd byte as an unpaired surrogate.
        _ => 0xD800,
    });
    let mut text = String::new();
    for decoded in char::decode_utf16(units) {
        match decoded {
            Ok(c) => text.push(c),
            // The only possible error is an unpaired surrogate.
            Err(_) => return (text, Some(EncodingError::Utf16)),
        }
    }
    (text, None)
}

fn utf8(bytes: Vec<u8>) -> (String, Option<EncodingError>) {
    String::from_utf8(bytes).map_or_else(
        |error| {
            let valid = error.utf8_error().valid_up_to();
            let mut bytes = error.into_bytes();
            bytes.truncate(valid);
            (
                String::from_utf8(bytes).unwrap_or_default(),
                Some(EncodingError::Utf8),
            )
        },
        |text| (text, None),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decoded(bytes: &[u8]) -> Result<String, String> {
        let source = Source {
            name: "x".to_owned(),
            text: bytes.to_vec(),
        };
        let message = |error: Box<Diagnostic>| {
            let at = error.position.map_or((0, 0), |at| (at.line, at.column));
            format!("{} {at:?} {}", error.code, error.message)
        };
        decode(source).map(|text| text.text).map_err(message)
    }

    #[test]
    fn decodes_utf8_and_utf16() {
        assert_eq!(decoded("é: 1".as_bytes()).unwrap(), "é: 1");
        assert_eq!(decoded(b"\xEF\xBB\xBFa: 1").unwrap(), "a: 1");
        assert_eq!(decoded(b"\xFF\xFEa\0:\0").unwrap(), "a:");
        assert_eq!(decoded(b"\xFE\xFF\0a\0:").unwrap(), "a:");
    }

    #[test]
    fn reports_the_position_of_invalid_bytes() {
        for (bytes, message) in [
            (
                &b"a: 1\nb: \xFF"[..],
                "LP-C0002 (2, 4) the configuration is not valid UTF-8",
            ),
            (
                b"\xC3\xA9\xE9: 1",
                "LP-C0002 (1, 2) the configuration is not valid UTF-8",
            ),
            (
                b"\xFF\xFEa\0\n\0b",
                "LP-C0002 (2, 1) the configuration is not valid UTF-16",
            ),
            (
                b"\xFE\xFF\xD8\0\0a",
                "LP-C0002 (1, 1) the configuration is not valid UTF-16",
            ),
            (
                b"a: 1\nb\0: 2",
                "LP-C0003 (2, 2) the configuration has a NUL byte",
            ),
            (
                b"a\0:\0",
                "LP-C0003 (1, 2) the configuration has a NUL byte",
            ),
        ] {
            assert_eq!(decoded(bytes).unwrap_err(), message);
        }
    }
}
