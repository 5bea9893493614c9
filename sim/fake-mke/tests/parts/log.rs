//! Log line formats.

use fake_mke::log::{Format, Level, Line, timestamp};
use serde_json::Value;

fn text_of(line: &Line) -> String {
    line.render(Format::Text, 1_767_225_600)
}

#[test]
fn values_are_quoted_only_if_needed() {
    let start = "time=\"2026-01-01T00:00:00Z\"";

    assert_eq!(
        text_of(&Line::log(Level::Info, "Done")),
        format!("{start} level=info msg=Done")
    );
    assert_eq!(
        text_of(&Line::log(Level::Warning, "two words").with("phase", "2")),
        format!("{start} level=warning msg=\"two words\" phase=2")
    );
    assert_eq!(
        text_of(&Line::log(Level::Fatal, "a \"b\"\\\n\u{1}").with("of", "")),
        format!("{start} level=fatal msg=\"a \\\"b\\\"\\\\\\n\\x01\" of=\"\"")
    );
}

#[test]
fn a_line_can_be_json() {
    let line = Line::log(Level::Error, "two words").with("node", "x");

    let text = line.render(Format::Json, 0);

    let value: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(
        value,
        serde_json::json!({
            "level": "error", "msg": "two words", "node": "x", "time": "1970-01-01T00:00:00Z",
        })
    );
}

#[test]
fn plain_lines_are_printed_verbatim() {
    let line = Line::Plain("mirantis/ucp-agent:3.8.8".to_owned()).with("x", "y");

    assert_eq!(text_of(&line), "mirantis/ucp-agent:3.8.8");
}

#[test]
fn dates_are_right() {
    assert_eq!(timestamp(0), "1970-01-01T00:00:00Z");
    assert_eq!(timestamp(951_782_399), "2000-02-28T23:59:59Z");
    assert_eq!(timestamp(951_782_400), "2000-02-29T00:00:00Z");
    assert_eq!(timestamp(1_709_164_800), "2024-02-29T00:00:00Z");
    assert_eq!(timestamp(4_107_542_400), "2100-03-01T00:00:00Z");
}
