//! Positions in the text of a scenario.

use fleet::scenario::{Entry, Position, Scenario};

#[test]
fn entries_map_to_their_line_and_column() {
    let text = "# one\nhosts: [{host: a}, {host: b}]\nevents:\n- do: reboot\n  host: a\n- {do: cut, host: b}\n";

    let places = Scenario::parse(text).unwrap().places;

    for (entry, line, column) in [
        (Entry::Host(1), 2, 20),
        (Entry::Event(0), 4, 3),
        (Entry::Event(1), 6, 3),
    ] {
        assert_eq!(places.at(entry), Some(Position { line, column }), "{entry}");
    }
    assert_eq!(places.at(Entry::Event(2)), None);
}

#[test]
fn parse_errors_report_their_position_once() {
    for (text, line, told) in [
        ("events:\n- {do: explode}\n", 2, "explode"),
        ("events:\n- do: cut\n  for: 5\n", 3, "`5` is no time"),
        ("network: {latency: soon}\n", 1, "`soon` is no time"),
        ("seeds: 7\n", 1, "seeds"),
    ] {
        let error = Scenario::parse(text).unwrap_err();

        let message = error.to_string();
        let position = Scenario::default().position_of(&error);
        assert_eq!(position.map(|at| at.line), Some(line), "{text}");
        assert!(message.contains(told), "{message}");
        assert!(
            !message.contains("line ") && !message.contains('\n'),
            "{message}"
        );
    }
}
