//! Checks that an OpenPGP message (RFC 4880) is complete, without decrypting it.

use std::io;

const BEGIN: &[u8] = b"-----BEGIN PGP MESSAGE-----";
const END: &[u8] = b"-----END PGP MESSAGE-----";

/// Number of bytes kept from each end: enough for the first and last lines of the ASCII armor.
const EDGE_BYTES: usize = 64;

/// A passphrase-encrypted message starts with packet tag 3, in the old or the new format.
const PASSPHRASE_PACKETS: [u8; 2] = [0x8c, 0xc3];

/// Checks a backup incrementally, while it is received or read.
#[derive(Debug, Default)]
pub struct BackupCheck {
    first: Vec<u8>,
    last: Vec<u8>,
    has_nul: bool,
    packets: Packets,
}

impl BackupCheck {
    pub fn update(&mut self, piece: &[u8]) {
        let missing = EDGE_BYTES.saturating_sub(self.first.len());
        self.first.extend(piece.iter().take(missing));
        self.last
            .extend(&piece[piece.len().saturating_sub(EDGE_BYTES)..]);
        self.last
            .drain(..self.last.len().saturating_sub(EDGE_BYTES));
        self.has_nul |= piece.contains(&0);
        self.packets.update(piece);
    }

    /// Returns whether the data begins like a passphrase-encrypted message.
    pub fn is_encrypted(&self) -> bool {
        let first = self.first.first();
        self.first.starts_with(BEGIN) || first.is_some_and(|tag| PASSPHRASE_PACKETS.contains(tag))
    }

    /// Returns the damage that the data received so far shows, if any. An unknown format shows none.
    pub fn problem(&self) -> Option<&'static str> {
        if self.first.is_empty() {
            return Some("it is empty");
        }
        let is_complete = if self.first.starts_with(BEGIN) {
            // Blocks that were never written read as zeros.
            !self.has_nul && self.last.trim_ascii_end().ends_with(END)
        } else {
            !self.is_encrypted() || self.packets.is_complete()
        };
        (!is_complete).then_some("it is incomplete")
    }
}

impl io::Write for BackupCheck {
    fn write(&mut self, piece: &[u8]) -> io::Result<usize> {
        self.update(piece);
        Ok(piece.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Tracks the packet lengths of a binary message (section 4.2).
#[derive(Debug, Default)]
struct Packets {
    count: usize,
    /// The bytes of the next header that have been read so far.
    header: Vec<u8>,
    /// The number of bytes left in the current body.
    remaining: usize,
    /// Whether another part of the same packet follows the current body.
    is_partial: bool,
    /// The final result, set as soon as the remaining bytes can no longer affect it.
    verdict: Option<bool>,
}

impl Packets {
    fn update(&mut self, mut piece: &[u8]) {
        while self.verdict.is_none() {
            let skipped = self.remaining.min(piece.len());
            self.remaining -= skipped;
            let Some((byte, rest)) = piece[skipped..].split_first() else {
                return;
            };
            piece = rest;
            self.header.push(*byte);
            if let Some((length, is_partial)) = self.length() {
                self.count += usize::from(!self.is_partial);
                (self.remaining, self.is_partial) = (length, is_partial);
                self.header.clear();
            }
        }
    }

    /// Returns the length of the next body and whether it is partial, once its header is complete.
    fn length(&mut self) -> Option<(usize, bool)> {
        let number = |bytes: &[u8]| {
            let bytes = bytes.iter();
            bytes.fold(0, |sum: usize, byte| (sum << 8) | usize::from(*byte))
        };
        let length = match self.header.as_slice() {
            length if self.is_partial => length,
            [0xc0..=0xff, length @ ..] => length,
            [tag @ 0x80..=0xbf, length @ ..] if tag & 3 != 3 => {
                return (length.len() == 1 << (tag & 3)).then(|| (number(length), false));
            }
            header => {
                // A packet in the old format may extend to the end of the file.
                self.verdict = Some(matches!(header, [0x80..=0xbf]));
                return None;
            }
        };
        match length {
            [0..=191] => Some((number(length), false)),
            [192..=223, _] => Some((number(length) - (192 << 8) + 192, false)),
            [power @ 224..=254] => Some((1 << (power & 0x1f), true)),
            [255, rest @ ..] if rest.len() == 4 => Some((number(rest), false)),
            _ => None,
        }
    }

    /// Returns whether both the key packet and the data packet are complete.
    fn is_complete(&self) -> bool {
        let is_at_end = self.remaining == 0 && self.header.is_empty() && !self.is_partial;
        self.verdict.unwrap_or(is_at_end && self.count >= 2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problem(bytes: &[u8]) -> Option<&'static str> {
        let mut check = BackupCheck::default();
        bytes.chunks(7).for_each(|piece| check.update(piece));
        check.problem()
    }

    #[test]
    fn rejects_an_armored_message_without_an_end_line() {
        let message = [BEGIN, b"\n\n", &[b'x'; 1000], b"\n", END, b"\n"].concat();
        let mut with_hole = message.clone();
        with_hole[500] = 0;

        assert_eq!(problem(&message), None);
        assert_eq!(problem(&message[..1000]), Some("it is incomplete"));
        assert_eq!(problem(&with_hole), Some("it is incomplete"));
        assert_eq!(problem(b"./ucp-kv/data"), None);
        assert_eq!(problem(b""), Some("it is empty"));
    }

    #[test]
    fn detects_any_truncation_of_a_binary_message() {
        let body = |length| vec![7; length];
        for data in [
            [vec![0xd2, 100], body(100)].concat(),
            [vec![0xd2, 255, 0, 0, 1, 0], body(256)].concat(),
            [vec![0xd2, 0xe9], body(512), vec![192, 8], body(200)].concat(),
            [vec![0xd2, 0xe9], body(512), vec![0]].concat(),
        ] {
            for tag in PASSPHRASE_PACKETS {
                let message = [vec![tag, 13], body(13), data.clone()].concat();

                assert_eq!(problem(&message), None);
                for cut in 1..message.len() {
                    assert_eq!(problem(&message[..cut]), Some("it is incomplete"), "{cut}");
                }
            }
        }
    }
}
