//! Lines of `authorized_keys`.

use fleet::listener::authorized::Entry;
use fleet::listener::{KeyKind, key_of};

#[test]
fn options_are_split_at_commas_that_are_not_quoted() {
    let key = key_of(1, KeyKind::Ed25519, &[]).unwrap();
    let key = key.public_key().to_openssh().unwrap();
    let text = format!(
        "# no key\nnonsense\n{key} a comment, with words\n\
         no-pty,Command=\"echo \\\"a, b\\\" $X\",from=\"10.0.0.*\" {key} me\n"
    );

    let all = Entry::read_all(&text);

    assert_eq!(all.len(), 2);
    assert!(all[0].options.is_empty());
    let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
    assert_eq!(
        all[1].options,
        [
            pair("no-pty", ""),
            pair("command", "echo \"a, b\" $X"),
            pair("from", "10.0.0.*")
        ]
    );
    assert!(all[1].has("no-pty") && !all[1].has("pty"));
}
