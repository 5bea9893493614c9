//! Decodes CLIXML, the XML format that PowerShell uses when standard error is not a terminal.
//!
//! Output from other programs may appear between the XML documents and is passed through.

use std::borrow::Cow;

use roxmltree::{Document, Node};

/// The marker that PowerShell writes before its first document.
const MARK: &[u8] = b"#< CLIXML";
const START: &[u8] = b"<Objs ";
const END: &[u8] = b"</Objs>";

/// Maximum size of a document. Larger documents are passed through undecoded.
const MAX_DOCUMENT: usize = 4 << 20;

/// A streaming decoder that converts CLIXML documents to text.
#[derive(Debug, Default)]
pub(super) struct Decoder {
    buffer: Vec<u8>,
    /// Whether the marker has been seen. Documents only appear after it.
    is_marked: bool,
    /// Number of buffered bytes that have already been searched for the closing tag.
    searched: usize,
}

impl Decoder {
    /// Consumes a chunk, and returns the text that can be decoded so far.
    pub(super) fn take(&mut self, piece: &[u8]) -> Vec<u8> {
        self.buffer.extend_from_slice(piece);
        let mut text = Vec::new();
        while self.step(&mut text) {}
        text
    }

    /// Returns the remaining buffered bytes.
    pub(super) fn finish(&mut self) -> Vec<u8> {
        let rest = std::mem::take(&mut self.buffer);
        let is_mark = matches!(rest.strip_prefix(MARK), Some([] | [b'\r']));
        if is_mark { Vec::new() } else { rest }
    }

    /// Consumes the next marker, document or run of plain text. Returns whether to continue.
    fn step(&mut self, text: &mut Vec<u8>) -> bool {
        if self.buffer.starts_with(MARK) {
            return self.pass_mark();
        }
        if self.is_marked && self.buffer.starts_with(START) {
            return self.pass_document(text);
        }
        // Documents occur only after the marker.
        let starts = if self.is_marked {
            &[MARK, START][..]
        } else {
            &[MARK]
        };
        let next = (0..self.buffer.len()).find(|at| {
            let rest = &self.buffer[*at..];
            let begins = |start: &&[u8]| rest.starts_with(start) || start.starts_with(rest);
            starts.iter().any(begins)
        });
        let plain = next.unwrap_or(self.buffer.len());
        text.extend(self.buffer.drain(..plain));
        let is_whole = |start: &&[u8]| self.buffer.starts_with(start);
        plain > 0 && starts.iter().any(is_whole)
    }

    /// Skips the marker and its line ending.
    fn pass_mark(&mut self) -> bool {
        let line_end = match &self.buffer[MARK.len()..] {
            [b'\r', b'\n', ..] => 2,
            [b'\n', ..] => 1,
            [] | [b'\r'] => return false,
            _ => 0,
        };
        self.buffer.drain(..MARK.len() + line_end);
        self.is_marked = true;
        true
    }

    fn pass_document(&mut self, text: &mut Vec<u8>) -> bool {
        let from = self.searched.saturating_sub(END.len());
        let found = self.buffer[from..]
            .windows(END.len())
            .position(|part| part == END);
        let Some(end) = found.map(|at| from + at + END.len()) else {
            self.searched = self.buffer.len();
            if self.buffer.len() > MAX_DOCUMENT {
                self.searched = 0;
                text.append(&mut self.buffer);
            }
            return false;
        };
        self.searched = 0;
        let document: Vec<u8> = self.buffer.drain(..end).collect();
        match std::str::from_utf8(&document).ok().and_then(read) {
            Some(message) => text.extend_from_slice(message.as_bytes()),
            None => text.extend_from_slice(&document),
        }
        true
    }
}

/// Returns the messages in a document, or `None` if it is malformed.
fn read(document: &str) -> Option<String> {
    let document = Document::parse(document).ok()?;
    let mut text = String::new();
    for record in document.root_element().children().filter(Node::is_element) {
        // Progress records are not useful in a log.
        let kind = record.attribute("S").unwrap_or_default();
        let before = match kind.to_ascii_lowercase().as_str() {
            "error" => "",
            "warning" => "WARNING: ",
            "verbose" => "VERBOSE: ",
            "debug" => "DEBUG: ",
            _ => continue,
        };
        let message = match record.tag_name().name() {
            "S" => record.text(),
            _ => {
                let mut parts = record.children();
                let shown = parts.find(|part| part.tag_name().name() == "ToString");
                shown.and_then(|shown| shown.text())
            }
        };
        let message = unescaped(message.unwrap_or_default());
        text.push_str(before);
        text.push_str(&message);
        // Error records already include their line endings.
        if !before.is_empty() || record.tag_name().name() != "S" {
            text.push_str("\r\n");
        }
    }
    Some(text)
}

/// Decodes .NET escapes such as `_x000A_`, each of which is a UTF-16 code unit.
fn unescaped(text: &str) -> Cow<'_, str> {
    if !text.contains("_x") {
        return Cow::Borrowed(text);
    }
    let mut units: Vec<u16> = Vec::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find("_x") {
        units.extend(rest[..at].encode_utf16());
        let code = rest.get(at + 2..at + 6);
        let code = code.and_then(|code| u16::from_str_radix(code, 16).ok());
        match code.filter(|_| rest[at + 6..].starts_with('_')) {
            Some(code) => {
                units.push(code);
                rest = &rest[at + 7..];
            }
            None => {
                units.extend("_x".encode_utf16());
                rest = &rest[at + 2..];
            }
        }
    }
    units.extend(rest.encode_utf16());
    Cow::Owned(String::from_utf16_lossy(&units))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const STDERR: &str = "#< CLIXML\r\n<Objs Version=\"1.1.0.1\" \
        xmlns=\"http://schemas.microsoft.com/powershell/2004/04\"><Obj S=\"progress\" RefId=\"0\"><MS>\
        <I64 N=\"SourceId\">1</I64></MS></Obj><S S=\"Error\">it&apos;s gone_x000D__x000A_</S>\
        <S S=\"warning\">caf\u{e9} _xD83D__xDE00_</S></Objs>docker: no such image\r\n\
        <Objs Version=\"1.1.0.1\"><S S=\"Error\">second_x000D__x000A_</S></Objs>";
    const TEXT: &str =
        "it's gone\r\nWARNING: caf\u{e9} \u{1f600}\r\ndocker: no such image\r\nsecond\r\n";

    fn decode<'a>(pieces: impl IntoIterator<Item = &'a [u8]>) -> String {
        let mut decoder = Decoder::default();
        let mut text: Vec<u8> = Vec::new();
        for piece in pieces {
            text.extend(decoder.take(piece));
        }
        text.extend(decoder.finish());
        String::from_utf8_lossy(&text).into_owned()
    }

    #[test]
    fn decodes_errors_and_warnings_across_chunk_boundaries() {
        for at in 0..=STDERR.len() {
            let (first, second) = STDERR.as_bytes().split_at(at);

            assert_eq!(decode([first, second]), TEXT, "cut at {at}");
        }
        assert_eq!(decode(STDERR.as_bytes().chunks(1)), TEXT);
    }

    #[test]
    fn plain_text_is_not_buffered() {
        let mut decoder = Decoder::default();

        assert_eq!(decoder.take(b"pulling #1"), b"pulling #1");
        assert_eq!(
            decoder.take(b"<Objs is not XML here"),
            b"<Objs is not XML here"
        );
    }

    #[test]
    fn an_unterminated_document_is_passed_through() {
        let message = "#< CLIXML\r\n<Objs Version=\"1\"><S S=\"Error\">cut";

        assert_eq!(decode([message.as_bytes()]), &message[11..]);
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(500))]

        #[test]
        fn malformed_input_does_not_panic(at in 0..STDERR.len(), junk in "(_x[0-9D]{0,5}|<|&|\u{e9}|_){0,6}") {
            let at = (0..=at).rev().find(|at| STDERR.is_char_boundary(*at)).unwrap();
            let text = format!("{}{junk}{}", &STDERR[..at], &STDERR[at..]);
            decode(text.as_bytes().chunks(7));
        }
    }
}
