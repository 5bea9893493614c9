//! Checks host keys against RevokedHostKeys. The file is either a list of public keys or a key
//! revocation list (KRL) from `ssh-keygen -k`; see OpenSSH's PROTOCOL.krl.

use std::io;
use std::path::{Path, PathBuf};

use russh::keys::{Certificate, PublicKey, PublicKeyOrCertificate};
use sha1::Sha1;
use sha2::{Digest as _, Sha256};

/// The magic bytes at the start of a KRL.
const MAGIC: &[u8] = b"SSHKRL\n\0";
/// The supported KRL format version.
const FORMAT: u32 = 1;

/// Returns the first file that revokes a key.
///
/// # Errors
///
/// Fails if a file cannot be read, in which case no host can be trusted.
pub(super) fn revoking<'f>(
    files: &'f [PathBuf],
    offered: &PublicKeyOrCertificate,
) -> Result<Option<&'f Path>, (PathBuf, io::Error)> {
    for path in files {
        let failed = |error| (path.clone(), error);
        let bytes =
            textfile::read_bytes(path, super::known_hosts::MAX_FILE_SIZE).map_err(failed)?;
        let is_revoked = if bytes.starts_with(MAGIC) {
            Keys::of(offered).and_then(|keys| keys.are_in(&bytes))
        } else {
            is_listed(&bytes, offered)
        };
        if is_revoked.map_err(failed)? {
            return Ok(Some(path));
        }
    }
    Ok(None)
}

/// Returns whether a list of public keys contains the key or the CA that signed it.
fn is_listed(bytes: &[u8], offered: &PublicKeyOrCertificate) -> io::Result<bool> {
    let keys = Keys::of(offered)?;
    let text = textfile::decode_lossy(bytes);
    let lines = text.lines().map(str::trim);
    for line in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let Ok(listed) = PublicKey::from_openssh(line) else {
            continue;
        };
        let listed = listed.to_bytes().map_err(io::Error::other)?;
        if listed == keys.key
            || keys
                .authority()
                .is_some_and(|authority| listed == authority)
        {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The server's key and, for a certificate, its CA key, in wire format.
struct Keys<'c> {
    key: Vec<u8>,
    certificate: Option<(&'c Certificate, Vec<u8>)>,
}

impl<'c> Keys<'c> {
    fn of(offered: &'c PublicKeyOrCertificate) -> io::Result<Self> {
        let key = offered.public_key().to_bytes().map_err(io::Error::other)?;
        let certificate = match offered.certificate() {
            None => None,
            Some(certificate) => {
                let authority = PublicKey::new(certificate.signature_key().clone(), "");
                let authority = authority.to_bytes().map_err(io::Error::other)?;
                Some((certificate, authority))
            }
        };
        Ok(Self { key, certificate })
    }

    fn authority(&self) -> Option<&[u8]> {
        let certificate = self.certificate.as_ref();
        certificate.map(|(_, authority)| authority.as_slice())
    }

    /// Returns whether a KRL revokes these keys.
    fn are_in(&self, list: &[u8]) -> io::Result<bool> {
        let mut list = Reader(list.get(MAGIC.len()..).unwrap_or_default());
        if list.number()? != FORMAT {
            return Err(invalid("its version is not known"));
        }
        // Skip the KRL version, generation date, flags, reserved field and comment.
        for _ in 0..3 {
            list.read_u64()?;
        }
        list.string()?;
        list.string()?;
        while !list.0.is_empty() {
            let kind = list.byte()?;
            let mut section = Reader(list.string()?);
            if self.are_in_section(kind, &mut section)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn are_in_section(&self, kind: u8, section: &mut Reader<'_>) -> io::Result<bool> {
        let both = || std::iter::once(self.key.as_slice()).chain(self.authority());
        match kind {
            1 => self.is_certificate_in(section),
            2 => section.any(|listed| both().any(|key| listed == key)),
            3 => section.any(|listed| both().any(|key| listed == Sha1::digest(key).as_slice())),
            // Ignore signatures; the list is protected by file permissions.
            4 => Ok(false),
            5 => section.any(|listed| both().any(|key| listed == Sha256::digest(key).as_slice())),
            255 => section.extension(),
            _ => Err(invalid("it has a section of an unknown kind")),
        }
    }

    /// Checks a certificate section, which applies to one CA, or to any CA if its CA key is empty.
    fn is_certificate_in(&self, section: &mut Reader<'_>) -> io::Result<bool> {
        let by = section.string()?;
        section.string()?;
        let certificate = self.certificate.as_ref();
        let of_it = certificate.filter(|(_, authority)| by.is_empty() || by == authority);
        let Some((certificate, _)) = of_it else {
            return Ok(false);
        };
        let serial = certificate.serial();
        while !section.0.is_empty() {
            let kind = section.byte()?;
            let mut inner = Reader(section.string()?);
            let is_in = match kind {
                0x20 => inner.any_serial(serial)?,
                0x21 => (inner.read_u64()?..=inner.read_u64()?).contains(&serial),
                0x22 => inner.has_bit(serial)?,
                0x23 => inner.any(|id| id == certificate.key_id().as_bytes())?,
                0x39 => inner.extension()?,
                _ => return Err(invalid("it has certificates of an unknown kind")),
            };
            if is_in {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

fn invalid(what: &str) -> io::Error {
    io::Error::new(
        io::ErrorKind::InvalidData,
        format!("the key revocation list cannot be read: {what}"),
    )
}

/// Reads SSH wire-format integers and strings (RFC 4251, section 5).
struct Reader<'b>(&'b [u8]);

impl<'b> Reader<'b> {
    fn take(&mut self, length: usize) -> io::Result<&'b [u8]> {
        let cut = self.0.split_at_checked(length);
        let (taken, rest) = cut.ok_or_else(|| invalid("it ends too early"))?;
        self.0 = rest;
        Ok(taken)
    }

    fn byte(&mut self) -> io::Result<u8> {
        Ok(self.take(1)?.first().copied().unwrap_or_default())
    }

    fn number(&mut self) -> io::Result<u32> {
        let bytes = self.take(4)?.iter();
        Ok(bytes.fold(0, |number, byte| number << 8 | u32::from(*byte)))
    }

    fn read_u64(&mut self) -> io::Result<u64> {
        let bytes = self.take(8)?.iter();
        Ok(bytes.fold(0, |number, byte| number << 8 | u64::from(*byte)))
    }

    fn string(&mut self) -> io::Result<&'b [u8]> {
        let length = self.number()?;
        self.take(usize::try_from(length).map_err(|_too_long| invalid("it ends too early"))?)
    }

    /// Returns whether any remaining string satisfies the predicate.
    fn any(&mut self, predicate: impl Fn(&[u8]) -> bool) -> io::Result<bool> {
        while !self.0.is_empty() {
            if predicate(self.string()?) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn any_serial(&mut self, serial: u64) -> io::Result<bool> {
        while !self.0.is_empty() {
            if self.read_u64()? == serial {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns whether a serial is set in a bitmap, encoded as an offset and big-endian bits.
    fn has_bit(&mut self, serial: u64) -> io::Result<bool> {
        let Some(index) = serial.checked_sub(self.read_u64()?) else {
            return Ok(false);
        };
        let bits = self.string()?;
        let byte = usize::try_from(index / 8).ok();
        let byte = byte.and_then(|byte| bits.iter().rev().nth(byte));
        Ok(byte.is_some_and(|byte| byte >> (index % 8) & 1 == 1))
    }

    /// Skips a non-critical extension. Fails on a critical one.
    fn extension(&mut self) -> io::Result<bool> {
        self.string()?;
        match self.byte()? {
            0 => Ok(false),
            _ => Err(invalid("it has an unsupported critical extension")),
        }
    }
}
