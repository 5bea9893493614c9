//! Limits the memory that parsing a JSON text needs, which its size alone does not.

/// An object takes about as much memory as this many other values.
const OBJECT: usize = 5;
/// A string counts as one more value for each this many bytes.
const STRING_BYTES: usize = 32;
/// Maximum length of a string in bytes. Commands copy a string several times to display it.
const MAX_STRING: usize = 16 << 20;

/// The error of [`check_json_values`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum JsonTooLarge {
    #[error("it has more than the limit of {0} JSON values")]
    Values(usize),
    #[error("it has a string that is longer than the limit of {} MiB", MAX_STRING >> 20)]
    String,
}

/// Counts the values of a JSON text without parsing it. Keys count as values, and objects and long
/// strings as several.
///
/// # Errors
///
/// Fails as soon as the count exceeds `limit`, or a string is too long.
pub fn check_json_values(text: &[u8], limit: usize) -> Result<(), JsonTooLarge> {
    let (mut count, mut string_start) = (1, None);
    let mut bytes = text.iter().enumerate();
    while let Some((offset, byte)) = bytes.next() {
        match (string_start, byte) {
            (None, b'"') => string_start = Some(offset + 1),
            (None, b',' | b'[' | b':') => count += 1,
            (None, b'{') => count += OBJECT,
            (Some(start), _) if offset - start > MAX_STRING => return Err(JsonTooLarge::String),
            (Some(start), b'"') => {
                count += (offset - start) / STRING_BYTES;
                string_start = None;
            }
            (Some(_), b'\\') => {
                bytes.next();
            }
            _ => {}
        }
        if count > limit {
            return Err(JsonTooLarge::Values(limit));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_values_outside_strings() {
        for (text, count) in [
            ("0", 1),
            ("[0, 0, 0]", 4),
            (r#"["\",[{", "\\", 0]"#, 4),
            (r#"{"a": {"b": 0}}"#, 13),
            (r#"{"a": 0, "b": 0, "c": 0}"#, 11),
            (&format!(r#"["{}"]"#, "x".repeat(64)), 4),
        ] {
            assert!(check_json_values(text.as_bytes(), count).is_ok(), "{text}");
            assert!(
                check_json_values(text.as_bytes(), count - 1).is_err(),
                "{text}"
            );
        }
    }

    #[test]
    fn limits_the_length_of_a_string() {
        let check = |length| {
            let text = format!(r#""{}""#, "x".repeat(length));
            check_json_values(text.as_bytes(), usize::MAX)
        };

        assert_eq!(check(MAX_STRING), Ok(()));
        assert_eq!(check(MAX_STRING + 1), Err(JsonTooLarge::String));
    }
}
