//! The HTTP framing of encrypted messages (MS-WSMV 2.2.9.1). As on Windows, it must match byte for byte.

use crate::seal::Keys;

/// The content type of an encrypted body.
pub(crate) const KIND: &str = "multipart/encrypted;protocol=\"application/HTTP-SPNEGO-session-encrypted\";boundary=\"Encrypted Boundary\"";

const START: &[u8] = b"--Encrypted Boundary\r\n\tContent-Type: application/HTTP-SPNEGO-session-encrypted\r\n\tOriginalContent: type=application/soap+xml;charset=UTF-8;Length=";
const MIDDLE: &[u8] = b"\r\n--Encrypted Boundary\r\n\tContent-Type: application/octet-stream\r\n";
const END: &[u8] = b"--Encrypted Boundary--\r\n";

/// Decrypts a body; `None` if its frame or its signature is wrong.
pub(crate) fn open(keys: &mut Keys, body: &[u8]) -> Option<Vec<u8>> {
    let rest = body.strip_prefix(START)?;
    let digits = rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
    let (length, rest) = rest.split_at(digits);
    let length: usize = std::str::from_utf8(length).ok()?.parse().ok()?;
    let rest = rest.strip_prefix(MIDDLE)?.strip_suffix(END)?;
    let (size, rest) = rest.split_first_chunk::<4>()?;
    let size = usize::try_from(u32::from_le_bytes(*size)).ok()?;
    let (signature, data) = rest.split_at_checked(size)?;
    let text = keys.open(signature, data.to_vec())?;
    (text.len() == length).then_some(text)
}

/// Encrypts and frames a response.
pub(crate) fn seal(keys: &mut Keys, text: &[u8]) -> Vec<u8> {
    let (signature, data) = keys.seal(text);
    let length = text.len().to_string();
    let size = 16_u32.to_le_bytes();
    let parts = [
        START,
        length.as_bytes(),
        MIDDLE,
        &size,
        &signature,
        &data,
        END,
    ];
    parts.concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn extra_line_feed_is_rejected() {
        let body = seal(&mut Keys::new(&[1; 16]), b"<s/>");
        let wrong = [&body[..body.len() - END.len()], b"\r\n", END].concat();

        // Each direction has its own keys, so even the correctly framed body fails its signature check.
        for body in [body, wrong] {
            assert_eq!(open(&mut Keys::new(&[1; 16]), &body), None);
        }
    }
}
