//! HTTP framing of encrypted messages (MS-WSMV 2.2.9.1).

use super::ntlm::{Seal, SealError};

/// Content type of an unencrypted message.
pub(super) const PLAIN: &str = "application/soap+xml;charset=UTF-8";
/// Content type of an encrypted message.
pub(super) const SEALED: &str = "multipart/encrypted;protocol=\"application/HTTP-SPNEGO-session-encrypted\";boundary=\"Encrypted Boundary\"";

const BOUNDARY: &str = "--Encrypted Boundary";

/// An error in decoding an encrypted response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum FrameError {
    /// The framing is malformed.
    #[error("an encrypted message is damaged")]
    Damaged,
    /// The signature is invalid.
    #[error(transparent)]
    Seal(#[from] SealError),
}

/// Encrypts and frames a message.
pub(super) fn seal(seal: &mut Seal, text: &str) -> Vec<u8> {
    let mut sealed = text.as_bytes().to_vec();
    let length = sealed.len();
    let signature = seal.seal(&mut sealed);
    let head = format!(
        "{BOUNDARY}\r\n\tContent-Type: application/HTTP-SPNEGO-session-encrypted\r\n\tOriginalContent: \
         type=application/soap+xml;charset=UTF-8;Length={length}\r\n{BOUNDARY}\r\n\tContent-Type: \
         application/octet-stream\r\n"
    );
    let mut body = Vec::with_capacity(head.len() + length + 64);
    body.extend_from_slice(head.as_bytes());
    body.extend_from_slice(&u32::try_from(signature.len()).unwrap_or(0).to_le_bytes());
    body.extend_from_slice(&signature);
    body.append(&mut sealed);
    // No newline precedes the boundary, because hosts would treat it as part of the message.
    body.extend_from_slice(format!("{BOUNDARY}--\r\n").as_bytes());
    body
}

/// Extracts and decrypts a framed message.
pub(super) fn open(seal: &mut Seal, body: &[u8]) -> Result<String, FrameError> {
    let (signature, sealed) = parts(body).ok_or(FrameError::Damaged)?;
    let mut text = sealed.to_vec();
    seal.open(signature, &mut text)?;
    String::from_utf8(text).map_err(|_not_utf8| FrameError::Damaged)
}

/// Returns the signature and the ciphertext of a body.
fn parts(body: &[u8]) -> Option<(&[u8], &[u8])> {
    const DATA: &[u8] = b"application/octet-stream\r\n";
    let start = body.windows(DATA.len()).position(|part| part == DATA)?;
    let (head, rest) = (&body[..start], &body[start + DATA.len()..]);
    let head = std::str::from_utf8(head).ok()?;
    let (_, length) = head.split_once("Length=")?;
    let digits = length.split(|c: char| !c.is_ascii_digit()).next()?;
    let length: usize = digits.parse().ok()?;
    let (size, rest) = rest.split_first_chunk::<4>()?;
    let size = usize::try_from(u32::from_le_bytes(*size)).ok()?;
    let (signature, rest) = rest.split_at_checked(size)?;
    let (sealed, end) = rest.split_at_checked(length)?;
    end.starts_with(b"--").then_some((signature, sealed))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn frames_messages_in_the_expected_format() {
        let mut keys = Seal::of_client(&[1; 16]);

        let body = seal(&mut keys, "<s/>");

        let head = "--Encrypted Boundary\r\n\
                    \tContent-Type: application/HTTP-SPNEGO-session-encrypted\r\n\
                    \tOriginalContent: type=application/soap+xml;charset=UTF-8;Length=4\r\n\
                    --Encrypted Boundary\r\n\
                    \tContent-Type: application/octet-stream\r\n\
                    \x10\0\0\0";
        assert!(body.starts_with(head.as_bytes()));
        assert!(body.ends_with(b"--Encrypted Boundary--\r\n"));
        assert_eq!(body.len(), head.len() + 16 + 4 + 24);
        assert_eq!(parts(&body).map(|(_, text)| text.len()), Some(4));
    }

    proptest! {
        #[test]
        fn malformed_bodies_do_not_panic(at in 0_usize..300, byte: u8, cut in 0_usize..300) {
            let mut keys = Seal::of_client(&[1; 16]);
            let mut body = seal(&mut keys, "<s:Envelope/>");
            if let Some(place) = body.get_mut(at) {
                *place = byte;
            }
            body.truncate(cut);
            let _ = open(&mut keys, &body);
        }
    }
}
