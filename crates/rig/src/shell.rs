//! Quoting for POSIX shells.

/// The text contains a NUL byte, which a shell word cannot represent.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("a NUL byte cannot be part of a shell word")]
pub struct NulByte;

/// Quotes a word so that any POSIX shell reads it literally. Fails on a NUL byte.
///
/// Quotes are always added, because a bare word could be a keyword inside a script.
pub fn quote(text: &str) -> Result<String, NulByte> {
    if text.contains('\0') {
        return Err(NulByte);
    }
    let mut quoted = String::with_capacity(text.len() + 2);
    quoted.push('\'');
    for part in text.split_inclusive('\'') {
        match part.strip_suffix('\'') {
            Some(before) => {
                quoted.push_str(before);
                quoted.push_str(r"'\''");
            }
            None => quoted.push_str(part),
        }
    }
    quoted.push('\'');
    Ok(quoted)
}

/// Returns whether `text` is a valid variable name.
pub fn is_name(text: &str) -> bool {
    let good = |(index, byte): (usize, u8)| {
        byte == b'_' || byte.is_ascii_alphabetic() || (index > 0 && byte.is_ascii_digit())
    };
    !text.is_empty() && text.bytes().enumerate().all(good)
}

/// Quotes words and joins them into a command line. Fails if a word contains a NUL byte.
pub fn join<'a>(words: impl IntoIterator<Item = &'a str>) -> Result<String, NulByte> {
    let words: Result<Vec<String>, NulByte> = words.into_iter().map(quote).collect();
    Ok(words?.join(" "))
}

/// Formats words for display, quoting them only if necessary.
pub fn show<'a>(words: impl IntoIterator<Item = &'a str>) -> String {
    let quoted: Vec<String> = words
        .into_iter()
        .map(|word| {
            shlex::try_quote(word).map_or_else(|_nul| format!("{word:?}"), |word| word.into_owned())
        })
        .collect();
    quoted.join(" ")
}

/// Splits a command line into words like a POSIX shell, without expansion. Returns `None` if a
/// quote is not closed.
pub fn split(line: &str) -> Option<Vec<String>> {
    shlex::split(line)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn escapes_single_quotes_and_rejects_nul() {
        assert_eq!(quote("it's"), Ok(r"'it'\''s'".to_owned()));
        assert_eq!(quote(""), Ok("''".to_owned()));
        assert_eq!(quote("a\0b"), Err(NulByte));
    }

    proptest! {
        #[test]
        fn quoting_round_trips(text in "[^\0]{0,40}") {
            prop_assert_eq!(split(&quote(&text).unwrap()), Some(vec![text]));
        }
    }

    #[test]
    fn quoting_round_trips_through_a_real_shell() {
        let text = "a'b\"c$HOME`id`\\n\n{x,y} *?[z] ~ #!\t€";

        let output = std::process::Command::new("/bin/sh")
            .arg("-c")
            .arg(format!("printf %s {}", quote(text).unwrap()))
            .output()
            .unwrap();

        assert_eq!(String::from_utf8(output.stdout).unwrap(), text);
    }
}
