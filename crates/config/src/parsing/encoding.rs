//! Decodes the bytes of a document into text.

use textfile::NotText;

use crate::diagnostics::code::Code;
use crate::diagnostics::diagnostic::Diagnostic;
use crate::text::source::{MAX_DOCUMENT_SIZE, Source, Text};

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
    let text = textfile::decode(&text).map_err(|NotText { encoding }| {
        let problem = (Code::NotText, format!("is not valid {encoding}"));
        let shown = Text::new(name.clone(), textfile::decode_lossy(&text));
        unreadable(shown, char::REPLACEMENT_CHARACTER, problem)
    })?;
    let text = Text::new(name, text);
    if text.text.contains('\0') {
        let problem = (Code::NulByte, "has a NUL byte".to_owned());
        return Err(unreadable(text, '\0', problem));
    }
    Ok(text)
}

/// Returns a diagnostic that points to the first `wrong` character.
fn unreadable(text: Text, wrong: char, (code, fault): (Code, String)) -> Box<Diagnostic> {
    let offset = text.text.find(wrong).unwrap_or_default();
    Box::new(Diagnostic {
        position: Some(text.position(offset)),
        hint: Some("save it as UTF-8".to_owned()),
        ..Diagnostic::of_file(code, text.name, format!("the configuration {fault}"))
    })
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
                "LP-C0002 (2, 1) the configuration is not valid UTF-16LE",
            ),
            (
                b"\xFE\xFF\xD8\0\0a",
                "LP-C0002 (1, 1) the configuration is not valid UTF-16BE",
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
