//! Wildcards of the shell.

use fleet::pattern::Pattern;

#[test]
fn matches_glob_patterns() {
    for (pattern, text, fits) in [
        ("*", "", true),
        ("a*c", "abbc", true),
        ("a*c", "abb", false),
        ("?", "ä", true),
        ("[!a-c]x", "dx", true),
        ("[[:digit:]]*", "1b", true),
        ("[]]", "]", true),
        ("[a", "[a", true),
        ("\\*", "*", true),
        ("\\*", "x", false),
        ("*a*b*", "xxaxxbxx", true),
        ("[a-]", "-", true),
    ] {
        assert_eq!(
            Pattern::new(pattern).matches(text),
            fits,
            "{pattern} {text}"
        );
    }
}

#[test]
fn finds_shortest_and_longest_prefix_and_suffix() {
    for (pattern, text, prefixes, suffixes) in [
        ("*/", "a/b/c", (Some(2), Some(4)), (None, None)),
        ("/*", "a/b/c", (None, None), (Some(3), Some(1))),
        ("*", "äb", (Some(0), Some(3)), (Some(3), Some(0))),
        ("", "ab", (Some(0), Some(0)), (Some(2), Some(2))),
        ("?b", "äbäb", (Some(3), Some(3)), (Some(3), Some(3))),
        ("a*b*", "aabxb", (Some(3), Some(5)), (Some(1), Some(0))),
        ("x", "ab", (None, None), (None, None)),
    ] {
        let pattern = Pattern::new(pattern);
        let both = |cut: &dyn Fn(bool) -> Option<usize>| (cut(false), cut(true));

        assert_eq!(
            both(&|longest| pattern.prefix(text, longest)),
            prefixes,
            "{text}"
        );
        assert_eq!(
            both(&|longest| pattern.suffix(text, longest)),
            suffixes,
            "{text}"
        );
    }
}

#[test]
fn prefix_and_suffix_agree_with_exhaustive_matching() {
    let parts = ["a", "b", "*", "?", "ä"];
    let words = |letters: &[&str]| -> Vec<String> {
        (0..letters.len().pow(4))
            .map(|number| {
                (0..4)
                    .map(|at| letters[number / letters.len().pow(at) % letters.len()])
                    .collect()
            })
            .collect()
    };
    for pattern in words(&parts) {
        let pattern = Pattern::new(&pattern);
        for text in words(&["a", "b", "ä"]) {
            let places: Vec<usize> = text
                .char_indices()
                .map(|(at, _)| at)
                .chain([text.len()])
                .collect();
            let mut fits = places
                .iter()
                .copied()
                .filter(|end| pattern.matches(&text[..*end]));
            let mut starts = places
                .iter()
                .copied()
                .filter(|start| pattern.matches(&text[*start..]));

            assert_eq!(
                pattern.prefix(&text, false),
                fits.clone().next(),
                "{pattern:?} {text}"
            );
            assert_eq!(
                pattern.prefix(&text, true),
                fits.next_back(),
                "{pattern:?} {text}"
            );
            assert_eq!(
                pattern.suffix(&text, false),
                starts.clone().next_back(),
                "{pattern:?} {text}"
            );
            assert_eq!(
                pattern.suffix(&text, true),
                starts.next(),
                "{pattern:?} {text}"
            );
        }
    }
}
