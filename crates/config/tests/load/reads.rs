//! Tests which configuration errors stop which commands.

use config::{Code, Reads, Severity, Source, load_for};

use crate::codes::{BY_COMMANDS, complete_document, generated_example, machine};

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
    (Code::DuplicateKey, "sl"),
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
    (Code::ControllerPort, "scl"),
    (Code::Network, "s"),
    (Code::EngineSetting, "s"),
    (Code::Fingerprint, "s"),
    (Code::Sha256, "s"),
    (Code::BrokenProvider, "s"),
    (Code::FileEntry, "s"),
    (Code::Destination, "s"),
    (Code::RepeatedDestination, "s"),
    (Code::ManagedPath, "s"),
];

#[test]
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
            let stops = |reads: Reads| {
                let name = "launchpad.yaml".to_owned();
                let text = text.clone();
                load_for(Source { name, text }, &machine(), reads).is_err()
            };
            assert!(stops(Reads::Everything), "{code}");
            let found = COMMANDS.iter().filter(|(_, reads)| stops(*reads));
            let found: String = found.map(|(letter, _)| letter).collect();
            if found != expected {
                wrong.push(format!("(Code::{code:?}, \"{found}\"), // {expected}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
