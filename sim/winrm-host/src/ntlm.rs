//! The server side of NTLMv2 (MS-NLMP): issues a challenge and verifies the response.

use std::time::Duration;

use md4::{Digest as _, Md4};
use md5::Md5;

use crate::machine::{Account, Binding};
use crate::seal::{Keys, hmac_md5, rc4};

/// Negotiation flags (MS-NLMP 2.2.2.5).
mod flag {
    pub(super) const UNICODE: u32 = 1;
    pub(super) const TARGET: u32 = 1 << 2;
    pub(super) const IS_SERVER: u32 = 1 << 17;
    pub(super) const EXTENDED: u32 = 1 << 19;
    pub(super) const TARGET_INFO: u32 = 1 << 23;
    pub(super) const VERSION: u32 = 1 << 25;
    pub(super) const EXCHANGE: u32 = 1 << 30;
    /// The flags that a client may request. The unnamed bits are signing, sealing, NTLM, and 128- and 56-bit keys.
    pub(super) const KNOWN: u32 = UNICODE
        | TARGET
        | EXTENDED
        | VERSION
        | EXCHANGE
        | 1 << 4
        | 1 << 5
        | 1 << 9
        | 1 << 15
        | 1 << 29
        | 1 << 31;
}

/// The IDs of `AV_PAIR` entries (MS-NLMP 2.2.2.1).
mod entry {
    pub(super) const COMPUTER: u16 = 1;
    pub(super) const DOMAIN: u16 = 2;
    pub(super) const DNS_COMPUTER: u16 = 3;
    pub(super) const DNS_DOMAIN: u16 = 4;
    pub(super) const FLAGS: u16 = 6;
    pub(super) const TIME: u16 = 7;
    pub(super) const CHANNEL: u16 = 10;
}

fn utf16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

fn text(bytes: &[u8]) -> String {
    String::from_utf16le_lossy(bytes)
}

fn number(message: &[u8], at: usize) -> Option<u32> {
    let bytes = message.get(at..at + 4)?;
    Some(u32::from_le_bytes(bytes.try_into().ok()?))
}

/// Returns the payload described by the length and offset fields at `at`.
fn part(message: &[u8], at: usize) -> Option<&[u8]> {
    let length = u16::from_le_bytes(message.get(at..at + 2)?.try_into().ok()?);
    let start = usize::try_from(number(message, at + 4)?).ok()?;
    message.get(start..)?.get(..usize::from(length))
}

/// A challenge that awaits the client's response.
pub(crate) struct Challenge {
    first: Vec<u8>,
    /// The encoded `CHALLENGE_MESSAGE`.
    pub(crate) message: Vec<u8>,
    nonce: [u8; 8],
}

/// The data against which a response is verified.
pub(crate) struct Expected<'a> {
    /// Looks up an account by user name.
    pub(crate) account: &'a dyn Fn(&str) -> Option<Account>,
    /// The TLS channel binding data; `None` without TLS.
    pub(crate) channel: Option<&'a [u8]>,
    /// Whether channel binding is required.
    pub(crate) binding: Binding,
}

pub(crate) struct VerifiedLogin {
    pub(crate) account: Account,
    pub(crate) keys: Keys,
}

impl Challenge {
    /// Answers a `NEGOTIATE_MESSAGE`. Returns `None` if it is malformed, or lacks Unicode or extended session security.
    pub(crate) fn ask(
        first: &[u8],
        computer: &str,
        nonce: [u8; 8],
        time: Duration,
    ) -> Option<Self> {
        if !first.starts_with(b"NTLMSSP\0\x01\0\0\0") {
            return None;
        }
        let wanted = number(first, 12)?;
        if wanted & flag::UNICODE == 0 || wanted & flag::EXTENDED == 0 {
            return None;
        }
        let flags = wanted & flag::KNOWN | flag::TARGET_INFO | flag::IS_SERVER | flag::TARGET;
        let name = utf16(computer);
        // Windows counts from 1601, in steps of 100 ns.
        let ticks =
            u64::try_from(time.as_nanos() / 100).unwrap_or_default() + 116_444_736_000_000_000;
        let list = [
            (entry::DOMAIN, name.clone()),
            (entry::COMPUTER, name.clone()),
            (entry::DNS_DOMAIN, utf16(&computer.to_lowercase())),
            (entry::DNS_COMPUTER, utf16(&computer.to_lowercase())),
            (entry::TIME, ticks.to_le_bytes().to_vec()),
            (0, Vec::new()),
        ];
        let mut info = Vec::new();
        for (kind, value) in &list {
            info.extend_from_slice(&kind.to_le_bytes());
            info.extend_from_slice(&u16::try_from(value.len()).ok()?.to_le_bytes());
            info.extend_from_slice(value);
        }
        let field = |value: &[u8], at: usize| -> Option<[u8; 8]> {
            let length = u16::try_from(value.len()).ok()?.to_le_bytes();
            let at = u32::try_from(at).ok()?.to_le_bytes();
            let all = [length, length].concat();
            [all.as_slice(), &at].concat().try_into().ok()
        };
        let mut message = b"NTLMSSP\0\x02\0\0\0".to_vec();
        message.extend_from_slice(&field(&name, 56)?);
        message.extend_from_slice(&flags.to_le_bytes());
        message.extend_from_slice(&nonce);
        message.extend_from_slice(&[0; 8]);
        message.extend_from_slice(&field(&info, 56 + name.len())?);
        // Windows Server 2019.
        message.extend_from_slice(&[10, 0, 0x63, 0x45, 0, 0, 0, 15]);
        message.extend_from_slice(&name);
        message.extend_from_slice(&info);
        Some(Self {
            first: first.to_vec(),
            message,
            nonce,
        })
    }

    /// Verifies an `AUTHENTICATE_MESSAGE`. Returns the claimed user name and, on success, the account and keys.
    pub(crate) fn judge(
        &self,
        answer: &[u8],
        expected: &Expected<'_>,
    ) -> (String, Option<VerifiedLogin>) {
        let name = part(answer, 36).map(text).unwrap_or_default();
        let proven = self.prove(answer, &name, expected);
        (name, proven)
    }

    fn prove(&self, answer: &[u8], name: &str, expected: &Expected<'_>) -> Option<VerifiedLogin> {
        if !answer.starts_with(b"NTLMSSP\0\x03\0\0\0") {
            return None;
        }
        let account = (expected.account)(name)?;
        let domain = text(part(answer, 28)?);
        let (proof, blob) = part(answer, 20)?.split_at_checked(16)?;
        let password = Md4::digest(utf16(&account.password));
        let key = hmac_md5(&password, &[&utf16(&(name.to_uppercase() + &domain))]);
        if hmac_md5(&key, &[&self.nonce, blob]) != proof {
            return None;
        }
        let list = List(blob.get(28..)?);
        let is_bound = match (
            expected.binding,
            expected.channel,
            list.value(entry::CHANNEL),
        ) {
            (Binding::None, _, _) | (_, None, _) => true,
            (Binding::Relaxed, _, None) => true,
            (_, Some(_), None) => false,
            (binding, Some(channel), Some(named)) => {
                let is_empty = named.iter().all(|byte| *byte == 0);
                named == hash_of(channel) || is_empty && binding == Binding::Relaxed
            }
        };
        let base = hmac_md5(&key, &[proof]);
        let session = match number(answer, 60)? & flag::EXCHANGE {
            0 => base.to_vec(),
            _ => rc4(&base, part(answer, 52)?.to_vec()),
        };
        let flags = list.value(entry::FLAGS).and_then(|flags| number(flags, 0));
        let has_check = flags.unwrap_or_default() & 2 != 0;
        let is_whole = !has_check || self.is_whole(answer, &session)?;
        (is_bound && is_whole).then(|| VerifiedLogin {
            account,
            keys: Keys::new(&session),
        })
    }

    /// Verifies the message integrity code (MIC) over all three handshake messages.
    fn is_whole(&self, answer: &[u8], session: &[u8]) -> Option<bool> {
        let mut plain = answer.to_vec();
        let place = plain.get_mut(72..88)?;
        let check: Vec<u8> = place.to_vec();
        place.fill(0);
        Some(hmac_md5(session, &[&self.first, &self.message, &plain]) == *check)
    }
}

/// The `AV_PAIR` list in a client's response.
struct List<'a>(&'a [u8]);

impl<'a> List<'a> {
    fn value(&self, wanted: u16) -> Option<&'a [u8]> {
        let mut rest = self.0;
        loop {
            let ([a, b, c, d], after) = rest.split_first_chunk::<4>()?;
            let (value, next) =
                after.split_at_checked(usize::from(u16::from_le_bytes([*c, *d])))?;
            match u16::from_le_bytes([*a, *b]) {
                0 => return None,
                kind if kind == wanted => return Some(value),
                _ => rest = next,
            }
        }
    }
}

/// Returns the MD5 hash of the GSS-API channel bindings structure for `channel` (RFC 2744, 3.11).
fn hash_of(channel: &[u8]) -> [u8; 16] {
    let mut hash = Md5::new();
    // The initiator and acceptor addresses are empty.
    hash.update([0; 16]);
    hash.update(
        u32::try_from(channel.len())
            .unwrap_or_default()
            .to_le_bytes(),
    );
    hash.update(channel);
    hash.finalize().into()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::machine::AccessLevel;

    fn question() -> Challenge {
        let first = [&b"NTLMSSP\0\x01\0\0\0"[..], &u32::MAX.to_le_bytes()].concat();
        Challenge::ask(&first, "WIN-1", [1; 8], Duration::ZERO).unwrap()
    }

    #[test]
    fn clients_without_unicode_get_no_challenge() {
        let first = [&b"NTLMSSP\0\x01\0\0\0"[..], &(u32::MAX - 1).to_le_bytes()].concat();

        assert!(Challenge::ask(&first, "WIN-1", [1; 8], Duration::ZERO).is_none());
    }

    proptest! {
        #[test]
        fn arbitrary_responses_are_rejected_without_panicking(mut answer in prop::collection::vec(any::<u8>(), 0..256)) {
            let start = b"NTLMSSP\0\x03\0\0\0";
            if answer.len() > start.len() {
                answer[..start.len()].copy_from_slice(start);
            }
            let account = |_: &str| Some(Account {
                password: "x".to_owned(),
                standing: AccessLevel::Administrator,
            });
            let expected = Expected { account: &account, channel: None, binding: Binding::None };

            prop_assert!(question().judge(&answer, &expected).1.is_none());
        }
    }
}
