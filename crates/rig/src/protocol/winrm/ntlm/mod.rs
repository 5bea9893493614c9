//! NTLMv2 (MS-NLMP): the three authentication messages and the session keys.
//!
//! Only the options used by current Windows versions are supported: Unicode, extended session
//! security and 128-bit keys. Hosts without them are rejected, because weaker encryption is unsafe.

mod pairs;
mod seal;

use hmac::{Hmac, KeyInit as _, Mac as _};
use md4::{Digest as _, Md4};
use md5::Md5;
use rc4::{Rc4, StreamCipher as _};
use secrecy::{ExposeSecret as _, SecretString};
use zeroize::Zeroizing;

use pairs::Pairs;
pub(super) use seal::{Seal, SealError};

const SIGNATURE: &[u8; 8] = b"NTLMSSP\0";

/// Negotiation flags (MS-NLMP 2.2.2.5).
mod flags {
    pub(super) const UNICODE: u32 = 0x0000_0001;
    pub(super) const REQUEST_TARGET: u32 = 0x0000_0004;
    pub(super) const SIGN: u32 = 0x0000_0010;
    pub(super) const SEAL: u32 = 0x0000_0020;
    pub(super) const NTLM: u32 = 0x0000_0200;
    pub(super) const ALWAYS_SIGN: u32 = 0x0000_8000;
    pub(super) const EXTENDED_SECURITY: u32 = 0x0008_0000;
    pub(super) const TARGET_INFO: u32 = 0x0080_0000;
    pub(super) const VERSION: u32 = 0x0200_0000;
    pub(super) const KEY_128: u32 = 0x2000_0000;
    pub(super) const KEY_EXCHANGE: u32 = 0x4000_0000;
    pub(super) const KEY_56: u32 = 0x8000_0000;

    /// The flags that the client offers.
    pub(super) const OFFERED: u32 = UNICODE
        | REQUEST_TARGET
        | SIGN
        | SEAL
        | NTLM
        | ALWAYS_SIGN
        | EXTENDED_SECURITY
        | VERSION
        | KEY_128
        | KEY_EXCHANGE
        | KEY_56;
    /// The flags that the host must accept.
    pub(super) const REQUIRED: u32 =
        UNICODE | SIGN | SEAL | EXTENDED_SECURITY | KEY_128 | KEY_EXCHANGE;
}

/// Windows 10.0, NTLM revision 15. Hosts read only the last byte.
const VERSION: [u8; 8] = [10, 0, 0, 0, 0, 0, 0, 15];

/// The reason why a host's challenge is rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ChallengeError {
    /// The message is not a valid NTLM challenge.
    #[error("its NTLM challenge is damaged")]
    Damaged,
    /// The host offers only weak encryption.
    #[error("it offers no NTLMv2 with 128-bit keys")]
    Weak,
}

/// The credentials for a login.
#[derive(Debug, Clone)]
pub(super) struct Account {
    pub(super) domain: String,
    pub(super) user: String,
    pub(super) password: SecretString,
}

impl Account {
    /// Parses a user name of the form `DOMAIN\user`, `user@domain` or `user`.
    pub(super) fn parse(name: &str, password: SecretString) -> Self {
        // `user@domain` is sent unchanged, because only a domain controller can resolve it.
        let (domain, user) = name.split_once('\\').unwrap_or(("", name));
        // `.\user` is a local account. With an empty domain, the host checks local accounts first.
        let domain = if domain == "." { "" } else { domain };
        Self {
            domain: domain.to_owned(),
            user: user.to_owned(),
            password,
        }
    }

    /// Derives the response key from the password (NTOWFv2).
    fn key(&self) -> Zeroizing<[u8; 16]> {
        let password = Zeroizing::new(utf16(self.password.expose_secret()));
        let hash: Zeroizing<[u8; 16]> = Zeroizing::new(Md4::digest(&*password).into());
        let name = utf16(&(self.user.to_uppercase() + &self.domain));
        Zeroizing::new(hmac_md5(&*hash, &[&name]))
    }
}

/// The client's nonces for one login. All fields except `time` are random.
pub(super) struct Nonces {
    pub(super) client_challenge: [u8; 8],
    pub(super) session_key: Zeroizing<[u8; 16]>,
    /// Timestamp in 100 ns intervals since 1601. Used if the challenge has no timestamp.
    pub(super) time: u64,
}

/// The service and channel bindings of a login.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Binding<'a> {
    /// The service principal name, `HTTP/name`.
    pub(super) service: &'a str,
    /// The TLS channel binding hash, or `None` without TLS.
    pub(super) channel: Option<[u8; 16]>,
}

/// Returns the NEGOTIATE message.
pub(super) fn negotiate() -> Vec<u8> {
    let mut message = Vec::with_capacity(40);
    message.extend_from_slice(SIGNATURE);
    message.extend_from_slice(&1_u32.to_le_bytes());
    message.extend_from_slice(&flags::OFFERED.to_le_bytes());
    // The domain and workstation fields are empty.
    message.extend_from_slice(&[0; 16]);
    message.extend_from_slice(&VERSION);
    message
}

/// The host's CHALLENGE message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Challenge {
    flags: u32,
    server_challenge: [u8; 8],
    target: Pairs,
}

impl Challenge {
    /// Parses a CHALLENGE message. Fails if it is malformed or lacks a required security flag.
    pub(super) fn parse(message: &[u8]) -> Result<Self, ChallengeError> {
        let damaged = ChallengeError::Damaged;
        let is_challenge = message.starts_with(SIGNATURE) && number(message, 8) == Some(2);
        if !is_challenge {
            return Err(damaged);
        }
        let flags = number(message, 20).ok_or(damaged)?;
        if flags & flags::REQUIRED != flags::REQUIRED {
            return Err(ChallengeError::Weak);
        }
        let server_challenge = message.get(24..32).and_then(|bytes| bytes.try_into().ok());
        Ok(Self {
            flags,
            server_challenge: server_challenge.ok_or(damaged)?,
            target: Pairs::parse(field(message, 40).ok_or(damaged)?).ok_or(damaged)?,
        })
    }
}

/// The AUTHENTICATE message and the resulting session keys.
pub(super) struct Login {
    pub(super) message: Vec<u8>,
    pub(super) seal: Seal,
}

/// Responds to a challenge. `first` and `second` are the NEGOTIATE and CHALLENGE messages, which
/// are needed to compute the message integrity code (MIC).
pub(super) fn authenticate(
    account: &Account,
    challenge: &Challenge,
    binding: Binding<'_>,
    nonces: &Nonces,
    (first, second): (&[u8], &[u8]),
) -> Login {
    let key = account.key();
    let time = challenge.target.time();
    let target = challenge.target.bound(binding);
    let response = response(
        &key,
        challenge.server_challenge,
        nonces.client_challenge,
        time.unwrap_or(nonces.time),
        &target,
    );
    let mut sealed_key = nonces.session_key.clone();
    rc4(&response.session_key).apply_keystream(&mut *sealed_key);
    // If the challenge has a timestamp, the LMv2 response must be all zeros.
    let old = match time {
        Some(_) => vec![0; 24],
        None => lm_response(&key, challenge.server_challenge, nonces.client_challenge),
    };
    let payload = [
        utf16(&account.domain),
        utf16(&account.user),
        Vec::new(),
        old,
        response.proof,
        sealed_key.to_vec(),
    ];
    let flags = challenge.flags & (flags::OFFERED | flags::TARGET_INFO);
    let mut message = authenticate_message(&payload, flags);
    let check = hmac_md5(&*nonces.session_key, &[first, second, &message]);
    message[MIC_OFFSET..MIC_OFFSET + 16].copy_from_slice(&check);
    Login {
        message,
        seal: Seal::of_client(&nonces.session_key),
    }
}

/// Offsets of the MIC and the payload in the AUTHENTICATE message.
const MIC_OFFSET: usize = 72;
const PAYLOAD_OFFSET: usize = 88;

/// Serialises the AUTHENTICATE message. The payload consists of domain, user, workstation, LMv2
/// response, NTLMv2 response and encrypted session key.
fn authenticate_message(payload: &[Vec<u8>; 6], flags: u32) -> Vec<u8> {
    let mut offset = PAYLOAD_OFFSET;
    let mut fields = payload.iter().map(|part| {
        let length = u16::try_from(part.len()).unwrap_or(u16::MAX).to_le_bytes();
        let at = u32::try_from(offset).unwrap_or(u32::MAX).to_le_bytes();
        offset += part.len();
        [
            length[0], length[1], length[0], length[1], at[0], at[1], at[2], at[3],
        ]
    });
    let mut next = || fields.next().unwrap_or_default();
    let (domain, user, workstation, old, response, key) =
        (next(), next(), next(), next(), next(), next());
    let mut message = Vec::with_capacity(512);
    message.extend_from_slice(SIGNATURE);
    message.extend_from_slice(&3_u32.to_le_bytes());
    for field in [old, response, domain, user, workstation, key] {
        message.extend_from_slice(&field);
    }
    message.extend_from_slice(&flags.to_le_bytes());
    message.extend_from_slice(&VERSION);
    message.extend_from_slice(&[0; 16]);
    for part in payload {
        message.extend_from_slice(part);
    }
    message
}

/// The NTLMv2 response and the session base key.
struct Response {
    proof: Vec<u8>,
    session_key: Zeroizing<[u8; 16]>,
}

fn response(
    key: &[u8; 16],
    server_challenge: [u8; 8],
    client_challenge: [u8; 8],
    time: u64,
    target: &[u8],
) -> Response {
    let mut blob = vec![1, 1, 0, 0, 0, 0, 0, 0];
    blob.extend_from_slice(&time.to_le_bytes());
    blob.extend_from_slice(&client_challenge);
    blob.extend_from_slice(&[0; 4]);
    blob.extend_from_slice(target);
    blob.extend_from_slice(&[0; 4]);
    let hash = hmac_md5(key, &[&server_challenge, &blob]);
    let mut proof = hash.to_vec();
    proof.extend_from_slice(&blob);
    Response {
        session_key: Zeroizing::new(hmac_md5(key, &[&hash])),
        proof,
    }
}

/// Computes the LMv2 response, which only old hosts read.
fn lm_response(key: &[u8; 16], server: [u8; 8], client: [u8; 8]) -> Vec<u8> {
    let mut response = hmac_md5(key, &[&server, &client]).to_vec();
    response.extend_from_slice(&client);
    response
}

fn hmac_md5(key: &[u8], parts: &[&[u8]]) -> [u8; 16] {
    // HMAC accepts keys of any length, so this cannot fail.
    let Ok(mut mac) = Hmac::<Md5>::new_from_slice(key) else {
        return [0; 16];
    };
    for part in parts {
        mac.update(part);
    }
    mac.finalize().into_bytes().into()
}

fn rc4(key: &[u8; 16]) -> Rc4 {
    // The RC4 key schedule repeats the key up to 256 bytes, so doubling it gives the same cipher.
    let mut twice = Zeroizing::new([0; 32]);
    twice[..16].copy_from_slice(key);
    twice[16..].copy_from_slice(key);
    Rc4::new((&*twice).into())
}

fn utf16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

fn number(message: &[u8], at: usize) -> Option<u32> {
    let bytes = message.get(at..at.checked_add(4)?)?;
    Some(u32::from_le_bytes(bytes.try_into().ok()?))
}

/// Returns the payload that a field descriptor (length, maximum length, offset) refers to.
fn field(message: &[u8], at: usize) -> Option<&[u8]> {
    let length = message.get(at..at + 2)?.try_into().ok()?;
    let start = usize::try_from(number(message, at + 4)?).ok()?;
    message.get(start..start.checked_add(usize::from(u16::from_le_bytes(length)))?)
}

#[cfg(test)]
mod tests;
