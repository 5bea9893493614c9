//! The target information in a challenge: attribute-value pairs (MS-NLMP 2.2.2.1).

use super::{Binding, utf16};

const END: u16 = 0;
const FLAGS: u16 = 6;
const TIME: u16 = 7;
const SERVICE: u16 = 9;
const CHANNEL: u16 = 10;

/// Indicates that the AUTHENTICATE message contains a MIC.
const HAS_MIC: u32 = 2;

/// Attribute-value pairs, without the terminator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Pairs(Vec<(u16, Vec<u8>)>);

impl Pairs {
    /// Parses a list of pairs. Returns `None` if it is not terminated.
    pub(super) fn parse(mut bytes: &[u8]) -> Option<Self> {
        let mut pairs = Vec::new();
        loop {
            let ([a, b, c, d], rest) = bytes.split_first_chunk::<4>()?;
            let kind = u16::from_le_bytes([*a, *b]);
            let length = usize::from(u16::from_le_bytes([*c, *d]));
            if kind == END {
                return Some(Self(pairs));
            }
            let (value, rest) = rest.split_at_checked(length)?;
            pairs.push((kind, value.to_vec()));
            bytes = rest;
        }
    }

    fn value(&self, kind: u16) -> Option<&[u8]> {
        let mut found = self.0.iter().filter(|(one, _)| *one == kind);
        found.next().map(|(_, value)| value.as_slice())
    }

    /// Returns the host's timestamp.
    pub(super) fn time(&self) -> Option<u64> {
        let value = self.value(TIME)?.try_into().ok()?;
        Some(u64::from_le_bytes(value))
    }

    /// Serialises the pairs for the response, and adds the service and channel bindings.
    pub(super) fn bound(&self, binding: Binding<'_>) -> Vec<u8> {
        let mut pairs = self.0.clone();
        if self.time().is_some() {
            let flags = self.value(FLAGS).and_then(|value| value.try_into().ok());
            let flags = flags.map_or(0, u32::from_le_bytes) | HAS_MIC;
            pairs.retain(|(kind, _)| *kind != FLAGS);
            pairs.push((FLAGS, flags.to_le_bytes().to_vec()));
        }
        pairs.push((CHANNEL, binding.channel.unwrap_or_default().to_vec()));
        pairs.push((SERVICE, utf16(binding.service)));
        let mut bytes = Vec::new();
        for (kind, value) in &pairs {
            bytes.extend_from_slice(&kind.to_le_bytes());
            let length = u16::try_from(value.len()).unwrap_or(u16::MAX);
            bytes.extend_from_slice(&length.to_le_bytes());
            bytes.extend_from_slice(value);
        }
        bytes.extend_from_slice(&[0; 4]);
        bytes
    }
}
