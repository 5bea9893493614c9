//! The parser of flags.

use fake_mke::flags::{Flag, FlagError, Flags};

const KNOWN: &[Flag] = &[
    Flag::switch("debug").short("D"),
    Flag::one("id").variable("ID"),
    Flag::many("san"),
];

fn parse(arguments: &[&str]) -> Result<Flags, FlagError> {
    parse_in(arguments, &[])
}

fn parse_in(arguments: &[&str], environment: &[(&str, &str)]) -> Result<Flags, FlagError> {
    let arguments: Vec<String> = arguments.iter().map(ToString::to_string).collect();
    Flags::parse(KNOWN, &arguments, &environment.iter().copied().collect())
}

#[test]
fn a_value_follows_an_equals_sign_or_is_the_next_argument() {
    for arguments in [&["--id=x y"][..], &["--id", "x y"], &["-id", "x y"]] {
        assert_eq!(parse(arguments).unwrap().value("id"), Some("x y"));
    }
    assert_eq!(parse(&["--id", "--x"]).unwrap().value("id"), Some("--x"));
    assert_eq!(parse(&["--id=a=b"]).unwrap().value("id"), Some("a=b"));
}

#[test]
fn boolean_flag_without_a_value_is_true() {
    assert!(parse(&["-D"]).unwrap().has("debug"));
    assert!(parse(&["--debug=1"]).unwrap().has("debug"));
    assert!(!parse(&["--debug=false"]).unwrap().has("debug"));
    assert!(!parse(&[]).unwrap().has("debug"));
}

#[test]
fn list_flags_accept_repeated_and_comma_separated_values() {
    let flags = parse(&["--san", "a", "--san=b, c,"]).unwrap();

    assert_eq!(flags.list("san"), ["a", "b", "c"]);
}

#[test]
fn parse_errors_match_go() {
    for (arguments, message) in [
        (&["--nope"][..], "flag provided but not defined: -nope"),
        (&["--id"], "flag needs an argument: -id"),
        (
            &["--debug=maybe"],
            "invalid boolean value \"maybe\" for -debug: parse error",
        ),
        (&["--=x"], "bad flag syntax: --=x"),
        (&["word"], "unexpected argument behind the flags"),
        (&["-"], "unexpected argument behind the flags"),
    ] {
        assert_eq!(parse(arguments), Err(FlagError(message.to_owned())));
    }
}

#[test]
fn missing_flags_fall_back_to_the_environment() {
    let environment = [("ID", "from environment")];

    let flags = parse_in(&[], &environment).unwrap();
    assert_eq!(flags.value("id"), Some("from environment"));
    let flags = parse_in(&["--id=x"], &environment).unwrap();
    assert_eq!(flags.value("id"), Some("x"));
    assert!(!parse_in(&[], &[("ID", "")]).unwrap().has("id"));
}

#[test]
fn values_are_not_printed() {
    let flags = parse(&["--id=secret"]).unwrap();

    assert_eq!(format!("{flags:?}"), r#"{"id"}"#);
}
