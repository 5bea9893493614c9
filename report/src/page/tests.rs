//! Tests that render complete pages from event streams.

use proptest::prelude::*;
use serde_json::{Value, json};

use super::*;

/// Events written by an earlier release: an engine upgrade on one host and a failure on another.
const RUN: &str = include_str!("run.jsonl");

fn history(text: &str) -> (History, ParseCounts) {
    let mut history = History::default();
    let parse_counts = events(text.as_bytes(), |envelope| history.apply(envelope)).unwrap();
    (history, parse_counts)
}

fn page(text: &str) -> String {
    let (history, parse_counts) = history(text);
    let unread = parse_counts.others;
    html(
        &history,
        RunStatus {
            is_running: false,
            unread,
        },
    )
}

/// Returns the body, excluding the style and the script.
fn body(page: &str) -> &str {
    let body = page.split_once("<body>").unwrap().1;
    body.split_once("<script>").unwrap().0
}

/// Returns the names of all tags in the body.
fn tags(page: &str) -> std::collections::BTreeSet<&str> {
    let names = body(page).split('<').skip(1);
    names
        .map(|rest| rest.split(['>', ' ']).next().unwrap())
        .collect()
}

#[test]
fn page_shows_the_result_failures_and_effects_of_a_run() {
    let page = page(RUN);

    insta::assert_snapshot!(body(&page));
}

#[test]
fn truncated_stream_renders_a_complete_page() {
    for cut in (0..RUN.len())
        .filter(|cut| RUN.is_char_boundary(*cut))
        .step_by(7)
    {
        let page = page(&RUN[..cut]);

        assert!(page.starts_with("<!doctype html>"), "{cut}");
        assert!(page.ends_with("</html>\n"), "{cut}");
    }
}

#[test]
fn invalid_lines_are_counted_and_skipped() {
    let more = "{\"index\":90,\"at_ms\":1,\"event\":\"of-a-later-release\"}\nno json\n\n\u{0}\n";

    let (_, parse_counts) = history(&format!("{RUN}{more}"));

    assert_eq!(parse_counts.others, 3);
    assert_eq!(parse_counts.events, RUN.lines().count() as u64);
}

#[test]
fn page_runs_only_its_own_script() {
    let page = page(RUN);

    assert!(page.contains("default-src &#39;none&#39;"), "{page}");
    assert_eq!(page.matches("<script").count(), 1);
    assert_eq!(page.matches(" style=").count(), 0);
    assert_eq!(
        page.matches("http://").count() + page.matches("https://").count(),
        0
    );
}

/// Sets every string in an event to `text` if it could come from a host or the configuration.
fn replace(value: &mut Value, text: &str) {
    const KEPT: &[&str] = &[
        "event",
        "ending",
        "disruption",
        "stream",
        "started_at",
        "id",
        "fact",
    ];
    match value {
        Value::String(old) => text.clone_into(old),
        Value::Array(items) => items.iter_mut().for_each(|item| replace(item, text)),
        Value::Object(map) => {
            let texts = map
                .iter_mut()
                .filter(|(key, _)| !KEPT.contains(&key.as_str()));
            texts.for_each(|(_, item)| replace(item, text));
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

fn with_text(text: &str) -> String {
    let mut stream = String::new();
    for line in RUN.lines() {
        let mut event: Value = serde_json::from_str(line).unwrap();
        replace(&mut event, text);
        stream.push_str(&event.to_string());
        stream.push('\n');
    }
    stream
}

fn assert_escaped(text: &str) {
    let usual = page(RUN);
    let mut known = tags(&usual);
    known.extend(["code", "/code"]);

    let page = page(&with_text(text));

    let unknown: Vec<&str> = tags(&page)
        .into_iter()
        .filter(|tag| !known.contains(tag))
        .collect();
    assert!(unknown.is_empty(), "{unknown:?}");
    assert_eq!(page.matches("<script").count(), 1);
    assert!(!page.contains('\u{1b}') && !page.contains('\u{202e}'));
}

#[test]
fn text_from_hosts_is_escaped() {
    for text in [
        "<script>alert(1)</script>",
        "\"><img src=x onerror=alert(1)>",
        "`<b>`",
        "</style></title></pre>",
        "&lt;b&gt;",
        "\u{1b}[31m<i>\u{1b}[0m \u{202e}evil",
    ] {
        assert_escaped(text);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn arbitrary_text_is_escaped(text in "[<>&\"'`/a-z \\PC]{0,40}") {
        assert_escaped(&text);
    }
}

#[test]
fn timeline_merges_hosts_except_outliers() {
    let mut stream = String::new();
    let mut add = |at_ms: u64, mut event: Value| {
        event["index"] = 0.into();
        event["at_ms"] = at_ms.into();
        stream.push_str(&format!("{event}\n"));
    };
    for host in 0..50 {
        let host = format!("w{host}");
        let step = json!({
            "phase": "install-mcr", "host": host, "what": format!("install MCR on {host}"), "why": "",
            "disruption": "live", "change": null, "predicts": []
        });
        add(0, json!({"event": "step-started", "step": step}));
    }
    for host in 0..50 {
        let took = if host == 7 { 60_000 } else { 10_000 };
        add(
            took,
            json!({
                "event": "step-finished", "phase": "install-mcr", "host": format!("w{host}"), "ok": host < 30,
                "duration_ms": took
            }),
        );
    }

    let page = page(&stream);

    let rows: Vec<&str> = page
        .split("<span class=\"name\">")
        .skip(1)
        .map(|row| row.split("</span><svg").next().unwrap())
        .collect();
    assert_eq!(
        rows,
        [
            "install-mcr</span><span class=\"about\">50 hosts, failed on 20",
            "20 hosts</span><span class=\"about\">failed: install MCR on …",
            "w7</span><span class=\"about\">install MCR on w7",
            "29 hosts</span><span class=\"about\">install MCR on …",
        ]
    );
}

#[test]
fn page_for_a_thousand_hosts_is_under_one_megabyte() {
    let hosts: Vec<String> = (0..1000)
        .map(|host| format!("worker-{host}.rack-{}.example.com", host % 40))
        .collect();
    let mut lines = vec![json!({
        "event": "run-started", "run_id": "5c1d02ab", "version": "0.1.0", "command": "apply", "cluster": "big",
        "started_at": "2026-01-12T10:15:00.000Z", "hosts": hosts, "phases": []
    })];
    for phase in 0..15 {
        for (index, host) in hosts.iter().enumerate() {
            let what = format!(
                "do {phase} on {host} at 10.0.{}.{}",
                index / 250,
                index % 250
            );
            lines.push(json!({"event": "step-started", "step": {
                "phase": format!("phase-{phase}"), "host": host, "what": what, "why": "it is not done",
                "disruption": "restart", "change": null, "predicts": []
            }}));
        }
        for (index, host) in hosts.iter().enumerate() {
            // Some steps fail, each with a different error.
            let ok = index % 100 != phase;
            lines.push(json!({
                "event": "step-finished", "phase": format!("phase-{phase}"), "host": host, "ok": ok, "duration_ms": 1
            }));
            if !ok {
                lines.push(json!({"event": "failed", "failure": {
                    "message": format!("cannot do {index}"), "causes": ["x".repeat(200)], "host": host,
                    "phase": format!("phase-{phase}"), "command": null, "hint": null, "unreachable": false
                }}));
            }
        }
    }
    let mut stream = String::new();
    for (index, mut line) in lines.into_iter().enumerate() {
        line["index"] = index.into();
        line["at_ms"] = (index * 10).into();
        stream.push_str(&format!("{line}\n"));
    }

    let page = page(&stream);

    assert!(page.len() < 1_000_000, "{}", page.len());
}
