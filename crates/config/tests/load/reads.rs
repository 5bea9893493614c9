//! Tests which configuration errors stop which commands.

use config::{Code, Reads, Severity, Source, load_for};

use crate::codes::{BY_COMMANDS, complete_document, generated_example, machine};
use crate::fake::document;

/// The sections that each command reads, with the letter that identifies it in `STOPS`. In order:
/// `describe config`, `exec` and similar commands, `describe`, `client-config` and `reset`.
const COMMANDS: [(char, Reads); 5] = [
    ('s', Reads::Shown),
    ('h', Reads::Hosts),
    ('c', Reads::Cluster),
    ('l', Reads::Login),
    ('r', Reads::Removal),
];

/// Errors that stop only some commands, each with the letters of those commands. Which commands
/// stop depends on where the error is located in the code's invalid example.
const STOPS: &[(Code, &str)] = &[
    (Code::Tag, "sl"),
    (Code::KeyNotText, "s"),
    (Code::DuplicateKey, "s"),
    (Code::VariableNotSet, "s"),
    (Code::UnclosedBrace, "sl"),
    (Code::MissingKey, "s"),
    (Code::EmptyKey, "s"),
    (Code::OlderKey, "sr"),
    (Code::WrongType, "s"),
    (Code::InterfaceName, "s"),
    (Code::NoManager, "slr"),
    (Code::EnvironmentVariable, "s"),
    (Code::MsrWithoutSpec, "s"),
    (Code::FileUnreadable, "s"),
    (Code::FileNotText, "s"),
    (Code::FileTooLarge, "s"),
    (Code::Channel, "s"),
    (Code::Version, "s"),
    (Code::Url, "s"),
    (Code::Flag, "sl"),
    (Code::AdminDiffers, "sl"),
    (Code::AdminIsCommand, "sl"),
    (Code::AdminWithoutValue, "sl"),
    (Code::Certificates, "s"),
    (Code::CloudConfig, "s"),
    (Code::RemoteBackups, "s"),
    (Code::Redacted, "sl"),
    (Code::UnlikelyMode, ""),
    (Code::ControllerPort, "scl"),
    (Code::Network, "s"),
    (Code::EngineSetting, "s"),
    (Code::Fingerprint, "s"),
    (Code::Sha256, "sr"),
    (Code::BrokenProvider, "s"),
    (Code::FileEntry, "s"),
    (Code::Destination, "s"),
    (Code::RepeatedDestination, "s"),
    (Code::ManagedPath, "s"),
    (Code::NotForKind, "sr"),
];

#[test]
#[ignore = "slow"]
fn an_error_stops_only_commands_that_read_the_affected_key() {
    let mut wrong = Vec::new();
    for &code in Code::ALL {
        if code.severity() != Severity::Error || BY_COMMANDS.contains(&code) {
            continue;
        }
        let examples = code.page().examples().into_iter();
        let examples = examples.filter(|one| one.is_wrong);
        let texts = examples.map(|one| complete_document(&one).into_bytes());
        let expected = STOPS.iter().find(|(of, _)| *of == code);
        let expected = expected.map_or("shclr", |(_, letters)| letters);
        for text in texts.chain(generated_example(code)) {
            let found = stopped(&text, &COMMANDS);
            if found != expected {
                wrong.push(format!("(Code::{code:?}, \"{found}\"), // {expected}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// Returns the letters of the commands that an invalid document stops.
fn stopped(text: &[u8], commands: &[(char, Reads)]) -> String {
    let stops = |reads: Reads| {
        let (name, text) = ("launchpad.yaml".to_owned(), text.to_vec());
        load_for(Source { name, text }, &machine(), reads).is_err()
    };
    assert!(stops(Reads::Everything), "{}", text.escape_ascii());
    let found = commands.iter().filter(|(_, reads)| stops(*reads));
    found.map(|(letter, _)| letter).collect()
}

#[test]
fn a_duplicate_password_stops_a_login() {
    let text = document(
        "",
        "",
        "adminPassword: first-one\nadminPassword: second-one",
        "",
    );

    assert_eq!(stopped(text.as_bytes(), &COMMANDS), "sl");
}

#[test]
fn a_backup_does_not_record_a_doubtful_address() {
    let commands = [('c', Reads::Cluster), ('b', Reads::Backups)];
    for key in ["swarmAddress: $UNSET", "swarmAdress: 10.0.0.1"] {
        let text = document(key, "", "", "");

        assert_eq!(stopped(text.as_bytes(), &commands), "b", "{key}");
    }
}

#[test]
fn every_kind_of_error_in_a_used_key_stops_the_command() {
    // `exec`, `describe`, `bundle` and `reset`.
    let commands = [
        ('h', Reads::Hosts),
        ('c', Reads::Cluster),
        ('b', Reads::Supplies),
        ('r', Reads::Removal),
    ];
    let host = |text| document(text, "", "", "");
    let mcr = |text| document("", text, "", "");
    let mke = |text| document("", "", text, "");
    let spec = |text| document("", "", "", text);
    let (hook, variable) = ("hooks: {reset: {after: [id]}}", "environment: {A: $UNSET}");
    let defaults = format!("hostDefaults: {{all: {{{variable}}}}}");
    let cases = [
        (mcr("prune: true\nprune: false"), "br"),
        (mcr("prune: $UNSET"), "br"),
        (mcr("prune: !not true"), "br"),
        (mcr("<<: prune"), "br"),
        (mcr("channel: stable-23.0"), "b"),
        (mke("imageRepo: a.lab/a\nimageRepo: b.lab/b"), "br"),
        (mke("imageRep: a.lab/a"), "br"),
        (mke("version: 3.8.9"), "b"),
        (mke("installFlags: []\ninstallFlags: [--debug]"), "cbr"),
        (mke("instalFlags: [--debug]"), "cbr"),
        (mke("installFlags: [$UNSET]"), "cbr"),
        (mke("installFlags: [unmanaged-cni]"), "r"),
        (mke("installFlags: --swarm-only"), "b"),
        (mke("installFlags: [controller-port=8443]"), "c"),
        (mke("installFlags: [--admin-password=$UNSET]"), ""),
        (spec("update: {maxFailures: 9, maxFailures: 0}"), "r"),
        (spec("cluster: {protect: false, protect: true}"), "r"),
        (spec("cluster: {}\ncluster: {protect: true}"), "r"),
        (mke("cluster: {protect: true}"), "r"),
        (spec("installFlags: [--debug]"), "cbr"),
        (spec("mek: {}"), "cbr"),
        (host(variable), ""),
        (document(&format!("{hook}\n{variable}"), "", "", ""), "r"),
        (document(hook, "", "", &defaults), "r"),
        (
            host("imageDir: &a /$UNSET\nhooks: {reset: {after: [*a]}}"),
            "r",
        ),
    ];

    let wrong = cases.iter().filter_map(|(text, expected)| {
        let found = stopped(text.as_bytes(), &commands);
        (found != *expected).then(|| format!("{text}stops `{found}`, not `{expected}`\n"))
    });

    let wrong = String::from_iter(wrong);
    assert!(wrong.is_empty(), "{wrong}");
}
