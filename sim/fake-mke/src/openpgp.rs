//! Writes and reads passphrase-encrypted OpenPGP messages (RFC 4880), independently of launchpad's implementation.
//!
//! The vendor documents only that `gpg --decrypt` opens a backup. The algorithms and the armor are
//! assumptions. The key derivation is the cheapest that the format allows, to keep tests fast.

use aes::Aes128;
use aes::cipher::{BlockCipherEncrypt as _, KeyInit as _};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use sha1::Sha1;
use sha2::{Digest as _, Sha256};

use crate::command::Seed;
use crate::password::derive;

const AES_128: u8 = 7;
const SHA_256: u8 = 8;
/// The number of bytes that are hashed for the coded count 0 (section 3.7.1.3).
const HASHED_BYTES: usize = 1024;
/// The first cipher id for private use (section 9.2). Here it is another name for AES-128.
const PRIVATE_CIPHER: u8 = 100;
/// The length of a packet header, as [`packet`] writes it.
const HEADER: usize = 6;

/// Encrypts an archive. Equal seeds give equal messages.
pub(crate) fn seal(archive: &[u8], passphrase: &str, seed: Seed, is_private: bool) -> String {
    let cipher = if is_private { PRIVATE_CIPHER } else { AES_128 };
    let salt = &derive(seed, "backup salt")[..8];
    let key = derive(seed, "backup key");
    let wrapped = [&[cipher], &key[..16]].concat();
    let wrapped = cfb(&stretch(salt, passphrase), wrapped, Direction::Encrypt);
    let key_packet = packet(3, &[&[4, cipher, 3, SHA_256], salt, &[0], &wrapped]);

    let prefix = &derive(seed, "backup prefix")[..16];
    let literal = packet(11, &[b"b\0\0\0\0\0", archive]);
    let mut plain = [prefix, &prefix[14..], &literal, &[0xd3, 20]].concat();
    plain.extend(Sha1::digest(&plain));
    let encrypted = cfb(&key, plain, Direction::Encrypt);
    armor(&[key_packet, packet(18, &[&[1], &encrypted])].concat())
}

/// Decrypts a message of [`seal`]. Returns `None` for another message or a wrong passphrase.
pub(crate) fn open(message: &[u8], passphrase: &str) -> Option<Vec<u8>> {
    let lines = str::from_utf8(message).ok()?.lines().skip(2);
    let text: String = lines.take_while(|line| !line.starts_with('=')).collect();
    let message = BASE64_STANDARD.decode(text).ok()?;
    let (salt, rest) = message.get(HEADER + 4..)?.split_at_checked(8)?;
    let (wrapped, rest) = rest.get(1..)?.split_at_checked(17)?;
    let key = cfb(
        &stretch(salt, passphrase),
        wrapped.into(),
        Direction::Decrypt,
    );
    let plain = cfb(
        &key[1..],
        rest.get(HEADER + 1..)?.into(),
        Direction::Decrypt,
    );
    let (plain, digest) = plain.split_last_chunk::<20>()?;
    let archive = plain.get(18 + HEADER + 6..plain.len().checked_sub(2)?)?;
    (Sha1::digest(plain)[..] == digest[..]).then(|| archive.to_vec())
}

/// Derives a key from a passphrase.
fn stretch(salt: &[u8], passphrase: &str) -> [u8; 32] {
    let salted = [salt, passphrase.as_bytes()].concat();
    let length = HASHED_BYTES.max(salted.len());
    let repeated: Vec<u8> = salted.into_iter().cycle().take(length).collect();
    Sha256::digest(repeated).into()
}

fn packet(tag: u8, body: &[&[u8]]) -> Vec<u8> {
    let body = body.concat();
    let length = u32::try_from(body.len()).unwrap_or(u32::MAX);
    [&[0xc0 | tag, 255], &length.to_be_bytes()[..], &body].concat()
}

#[derive(Clone, Copy)]
enum Direction {
    Encrypt,
    Decrypt,
}

/// Applies CFB mode with the first 16 bytes of `key`.
fn cfb(key: &[u8], mut data: Vec<u8>, direction: Direction) -> Vec<u8> {
    let cipher = Aes128::new(&std::array::from_fn::<u8, 16, _>(|i| key[i]).into());
    let mut feedback = [0; 16].into();
    for block in data.chunks_mut(16) {
        cipher.encrypt_block(&mut feedback);
        for (byte, mask) in block.iter_mut().zip(feedback.iter_mut()) {
            let input = *byte;
            *byte ^= *mask;
            *mask = match direction {
                Direction::Encrypt => *byte,
                Direction::Decrypt => input,
            };
        }
    }
    data
}

fn armor(message: &[u8]) -> String {
    let crc24 = message.iter().fold(0xb7_04ce_u32, |crc, byte| {
        let shift = |crc: u32, _| (crc << 1) ^ ((crc >> 23) * 0x186_4cfb);
        (0..8).fold(crc ^ (u32::from(*byte) << 16), shift)
    });
    let checksum = BASE64_STANDARD.encode(&crc24.to_be_bytes()[1..]);
    let lines = message.chunks(48).map(|line| BASE64_STANDARD.encode(line));
    let text = lines.collect::<Vec<_>>().join("\n");
    format!("-----BEGIN PGP MESSAGE-----\n\n{text}\n={checksum}\n-----END PGP MESSAGE-----\n")
}
