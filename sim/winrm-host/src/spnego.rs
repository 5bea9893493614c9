//! SPNEGO (RFC 4178), the DER encoding in which clients may wrap NTLM messages.

/// The OID of NTLM: 1.3.6.1.4.1.311.2.2.10.
const NTLM: &[u8] = &[0x2b, 6, 1, 4, 1, 0x82, 0x37, 2, 2, 0x0a];
/// The OID of SPNEGO: 1.3.6.1.5.5.2.
const SPNEGO: &[u8] = &[0x2b, 6, 1, 5, 5, 2];

/// Consumes the next DER value, and returns its tag and content.
fn take<'a>(rest: &mut &'a [u8]) -> Option<(u8, &'a [u8])> {
    let (tag, after) = rest.split_first()?;
    let (first, after) = after.split_first()?;
    let (length, after) = match usize::from(*first) {
        short @ 0..0x80 => (short, after),
        long => {
            let (digits, after) = after.split_at_checked(long - 0x80)?;
            if digits.len() > 3 {
                return None;
            }
            let length = digits
                .iter()
                .fold(0, |sum, digit| sum << 8 | usize::from(*digit));
            (length, after)
        }
    };
    let (content, after) = after.split_at_checked(length)?;
    *rest = after;
    Some((*tag, content))
}

/// Returns the content of the first DER value, if it has this tag.
fn inside(mut rest: &[u8], tag: u8) -> Option<&[u8]> {
    take(&mut rest)
        .filter(|(found, _)| *found == tag)
        .map(|(_, content)| content)
}

fn value(tag: u8, content: &[u8]) -> Vec<u8> {
    let length = content.len();
    let mut value = match length {
        0..0x80 => vec![tag, u8::try_from(length).unwrap_or_default()],
        _ => {
            let [.., high, low] = length.to_be_bytes();
            vec![tag, 0x82, high, low]
        }
    };
    value.extend_from_slice(content);
    value
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct SpnegoToken {
    /// The client's `mechTypes`, as raw DER. Only the first token has them.
    pub(crate) kinds: Option<Vec<u8>>,
    /// The NTLM message.
    pub(crate) token: Option<Vec<u8>>,
    /// The `mechListMIC`, which signs the list of mechanisms.
    pub(crate) check: Option<Vec<u8>>,
}

impl SpnegoToken {
    /// Parses a token. Returns `None` if it is not valid SPNEGO.
    pub(crate) fn parse(message: &[u8]) -> Option<Self> {
        let (mut fields, is_first) = match message.first()? {
            0x60 => {
                let mut rest = inside(message, 0x60)?;
                take(&mut rest).filter(|(tag, name)| *tag == 6 && *name == SPNEGO)?;
                (inside(inside(rest, 0xa0)?, 0x30)?, true)
            }
            0xa1 => (inside(inside(message, 0xa1)?, 0x30)?, false),
            _ => return None,
        };
        let mut wrapped = Self::default();
        while !fields.is_empty() {
            let (tag, content) = take(&mut fields)?;
            match tag {
                0xa0 if is_first => wrapped.kinds = Some(content.to_vec()),
                0xa2 => wrapped.token = Some(inside(content, 4)?.to_vec()),
                0xa3 => wrapped.check = Some(inside(content, 4)?.to_vec()),
                _ => {}
            }
        }
        Some(wrapped)
    }

    /// Returns whether the token carries NTLM: the client lists NTLM first, or lists no mechanisms.
    pub(crate) fn is_ntlm(&self) -> bool {
        let kinds = self.kinds.as_deref().unwrap_or_default();
        let first = inside(kinds, 0x30).and_then(|list| inside(list, 6));
        first.is_none_or(|first| first == NTLM)
    }
}

/// The state of the negotiation (`negState`).
#[derive(Debug, Clone, Copy)]
pub(crate) enum NegotiationState {
    /// Authentication has succeeded.
    Complete = 0,
    /// The client must send another token.
    Incomplete = 1,
}

/// Encodes a `NegTokenResp`.
pub(crate) fn wrap(
    progress: NegotiationState,
    token: Option<&[u8]>,
    check: Option<&[u8]>,
) -> Vec<u8> {
    let mut fields = value(0xa0, &value(0x0a, &[progress as u8]));
    if matches!(progress, NegotiationState::Incomplete) {
        fields.extend(value(0xa1, &value(6, NTLM)));
    }
    if let Some(token) = token {
        fields.extend(value(0xa2, &value(4, token)));
    }
    if let Some(check) = check {
        fields.extend(value(0xa3, &value(4, check)));
    }
    value(0xa1, &value(0x30, &fields))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn wrapped_token_round_trips() {
        let token = vec![7; 300];

        let wrapped = wrap(NegotiationState::Incomplete, Some(&token), Some(&[1; 16]));

        let parsed = SpnegoToken::parse(&wrapped).unwrap();
        assert_eq!(parsed.token, Some(token));
        assert_eq!(parsed.check, Some(vec![1; 16]));
    }

    proptest! {
        #[test]
        fn token_parsing_never_panics(mut message in prop::collection::vec(any::<u8>(), 1..80), first: bool) {
            message[0] = if first { 0x60 } else { 0xa1 };
            let _ = SpnegoToken::parse(&message);
        }
    }
}
