//! Regular expressions of POSIX.

use fleet::posix::{Syntax, compile};

#[test]
fn compiles_basic_and_extended_regular_expressions() {
    for (basic, extended, text, fits) in [
        ("a\\+b", "a+b", "aab", true),
        ("a+b", "a\\+b", "aab", false),
        ("^\\(ab\\)*$", "^(ab)*$", "abab", true),
        ("[[:digit:]]\\{2\\}", "[[:digit:]]{2}", "x12", true),
        ("*a", "\\*a", "*a", true),
        ("a\\|b", "a|b", "b", true),
        ("[]a]", "[]a]", "]", true),
        ("[a\\]", "[a\\]", "\\", true),
        ("x$y", "x\\$y", "x$y", true),
        ("a\\.b", "a\\.b", "axb", false),
    ] {
        for (pattern, syntax) in [(basic, Syntax::Basic), (extended, Syntax::Extended)] {
            let regex = compile(pattern, syntax, false).unwrap();
            assert_eq!(regex.is_match(text.as_bytes()), fits, "{pattern} {text}");
        }
    }
}
