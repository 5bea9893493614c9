//! Lines of `/etc/environment`.

use fleet::pam::read;

fn value(text: &str, longest: usize) -> Option<String> {
    let found = read(text, longest);
    let mut found = found.into_iter().filter(|(name, _)| name == "A");
    found.next().map(|(_, value)| value)
}

#[test]
fn parsing_matches_pam_env() {
    for (text, expected) in [
        ("A=1\n", Some("1")),
        (" export A=1 2\n", Some("1 2")),
        ("A=\"x'y\"\n", Some("x'y")),
        ("A=x\"y\"\n", Some("x\"y\"")),
        ("A=\"x#y\"\n", Some("x")),
        ("A=http://u:p#w@proxy:3128\n", Some("http://u:p")),
        ("A=1\nA=2\n", Some("2")),
        ("A=1\nA\n", None),
        ("A=1\\\nB=2\n", Some("1B=2")),
        ("A-B=1\n#A=2\n", None),
    ] {
        assert_eq!(value(text, 8191).as_deref(), expected, "{text}");
    }
}

#[test]
fn lines_that_are_too_long_are_cut() {
    let text = format!("A={}\n", "1,".repeat(600));

    assert_eq!(value(&text, 1023).unwrap().len(), 1021);
    assert_eq!(value(&text, 8191).unwrap().len(), 1200);
}
