//! Limits the memory that parsing a JSON text needs, which its size alone does not.

/// An object takes about as much memory as this many other values.
const OBJECT: usize = 8;

/// The error of [`check_json_values`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("it has more than the limit of {0} JSON values")]
pub struct TooManyValues(usize);

/// Counts the values of a JSON text without parsing it. An object counts as eight.
///
/// # Errors
///
/// Fails as soon as the count exceeds `limit`.
pub fn check_json_values(text: &[u8], limit: usize) -> Result<(), TooManyValues> {
    let (mut count, mut is_string) = (1, false);
    let mut bytes = text.iter();
    while let Some(byte) = bytes.next() {
        match (is_string, byte) {
            (_, b'"') => is_string = !is_string,
            (true, b'\\') => {
                bytes.next();
            }
            (false, b',' | b'[') => count += 1,
            (false, b'{') => count += OBJECT,
            _ => {}
        }
        if count > limit {
            return Err(TooManyValues(limit));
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
            (r#"{"a": {"b": 0}}"#, 17),
        ] {
            assert!(check_json_values(text.as_bytes(), count).is_ok(), "{text}");
            assert!(
                check_json_values(text.as_bytes(), count - 1).is_err(),
                "{text}"
            );
        }
    }
}
