//! The server side of NTLM message signing and encryption (MS-NLMP 3.4.4).

use hmac::{Hmac, KeyInit as _, Mac as _};
use md5::{Digest as _, Md5};

/// The cipher of NTLM.
struct Rc4 {
    state: [u8; 256],
    i: u8,
    j: u8,
}

impl Rc4 {
    fn new(key: &[u8]) -> Self {
        let mut state = [0; 256];
        for (place, value) in state.iter_mut().zip(0..=255) {
            *place = value;
        }
        let mut j = 0_u8;
        for (i, byte) in (0..256).zip(key.iter().cycle()) {
            j = j.wrapping_add(state[i]).wrapping_add(*byte);
            state.swap(i, usize::from(j));
        }
        Self { state, i: 0, j: 0 }
    }

    fn apply(&mut self, data: &mut [u8]) {
        for byte in data {
            self.i = self.i.wrapping_add(1);
            let first = self.state[usize::from(self.i)];
            self.j = self.j.wrapping_add(first);
            let second = self.state[usize::from(self.j)];
            self.state.swap(usize::from(self.i), usize::from(self.j));
            *byte ^= self.state[usize::from(first.wrapping_add(second))];
        }
    }
}

/// Encrypts or decrypts `data` with a fresh RC4 state, for the key exchange.
pub(crate) fn rc4(key: &[u8], mut data: Vec<u8>) -> Vec<u8> {
    Rc4::new(key).apply(&mut data);
    data
}

/// Returns the HMAC-MD5 of the concatenated `parts`.
pub(crate) fn hmac_md5(key: &[u8], parts: &[&[u8]]) -> [u8; 16] {
    // Cannot fail: HMAC accepts keys of any length.
    let Ok(mut mac) = Hmac::<Md5>::new_from_slice(key) else {
        return [0; 16];
    };
    for part in parts {
        mac.update(part);
    }
    mac.finalize().into_bytes().into()
}

/// The keys, cipher state and sequence number for one direction.
struct Direction {
    signing: [u8; 16],
    sealing: [u8; 16],
    cipher: Rc4,
    count: u32,
}

impl Direction {
    fn new(session: &[u8], name: &str) -> Self {
        let key = |what: &str| -> [u8; 16] {
            let constant = format!("session key to {name} {what} key magic constant\0");
            let mut hash = Md5::new();
            hash.update(session);
            hash.update(constant.as_bytes());
            hash.finalize().into()
        };
        let sealing = key("sealing");
        Self {
            signing: key("signing"),
            sealing,
            cipher: Rc4::new(&sealing),
            count: 0,
        }
    }

    fn signature(&mut self, text: &[u8]) -> [u8; 16] {
        let count = self.count.to_le_bytes();
        let mut sum = hmac_md5(&self.signing, &[&count, text]);
        self.cipher.apply(&mut sum[..8]);
        self.count = self.count.wrapping_add(1);
        let mut signature = [1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
        signature[4..12].copy_from_slice(&sum[..8]);
        signature[12..].copy_from_slice(&count);
        signature
    }
}

/// The keys of an authenticated connection.
pub(crate) struct Keys {
    from_client: Direction,
    to_client: Direction,
}

impl Keys {
    /// Derives the signing and sealing keys from the session key.
    pub(crate) fn new(session: &[u8]) -> Self {
        Self {
            from_client: Direction::new(session, "client-to-server"),
            to_client: Direction::new(session, "server-to-client"),
        }
    }

    /// Decrypts a message; `None` if its signature is wrong.
    pub(crate) fn open(&mut self, signature: &[u8], mut data: Vec<u8>) -> Option<Vec<u8>> {
        self.from_client.cipher.apply(&mut data);
        (self.from_client.signature(&data) == signature).then_some(data)
    }

    /// Encrypts a message; returns its signature, too.
    pub(crate) fn seal(&mut self, text: &[u8]) -> ([u8; 16], Vec<u8>) {
        let mut data = text.to_vec();
        self.to_client.cipher.apply(&mut data);
        (self.to_client.signature(text), data)
    }

    /// Verifies the client's SPNEGO `mechListMIC` and returns the server's. Resets both ciphers afterwards.
    pub(crate) fn vouch(&mut self, signature: &[u8], list: &[u8]) -> Option<[u8; 16]> {
        let is_right = self.from_client.signature(list) == signature;
        let own = self.to_client.signature(list);
        for way in [&mut self.from_client, &mut self.to_client] {
            way.cipher = Rc4::new(&way.sealing);
        }
        is_right.then_some(own)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The client message from the example in MS-NLMP 4.2.4.4.
    #[test]
    fn decrypts_the_specification_example() {
        let data = [
            0x54, 0xe5, 0x01, 0x65, 0xbf, 0x19, 0x36, 0xdc, 0x99, 0x60, 0x20, 0xc1, 0x81, 0x1b,
            0x0f, 0x06, 0xfb, 0x5f,
        ];
        let signature = [
            1, 0, 0, 0, 0x7f, 0xb3, 0x8e, 0xc5, 0xc5, 0x5d, 0x49, 0x76, 0, 0, 0, 0,
        ];

        let text = Keys::new(&[0x55; 16]).open(&signature, data.to_vec());

        let expected: Vec<u8> = "Plaintext"
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect();
        assert_eq!(text, Some(expected));
    }

    #[test]
    fn a_wrong_signature_is_noticed() {
        assert_eq!(Keys::new(&[0x55; 16]).open(&[0; 16], vec![1, 2]), None);
    }
}
