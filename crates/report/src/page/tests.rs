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
            unread,
            ..RunStatus::default()
        },
    )
}

fn body(page: &str) -> &str {
    page.split_once("<body>").unwrap().1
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
fn page_has_no_script_and_loads_nothing() {
    let page = page(RUN);

    assert!(page.contains("default-src &#39;none&#39;"), "{page}");
    assert_eq!(page.matches("<script").count(), 0);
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
    assert_eq!(page.matches("<script").count(), 0);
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

/// Returns the events of a failed run in which each step takes 10 s: phase, host, disruption,
/// change, and whether it succeeds.
fn failed_run(steps: &[(&str, &str, &str, &str, bool)]) -> String {
    let hosts: std::collections::BTreeSet<&str> = steps.iter().map(|step| step.1).collect();
    let mut lines = vec![json!({
        "at_ms": 0, "event": "run-started", "run_id": "5c1d02ab", "version": "0.1.0", "command": "apply",
        "cluster": "prod", "started_at": "2026-01-12T10:15:00.000Z", "hosts": hosts, "phases": []
    })];
    let mut at = 0;
    for (phase, host, disruption, change, ok) in steps {
        lines.push(json!({"at_ms": at, "event": "step-started", "step": {
            "phase": phase, "host": host, "what": change, "why": "", "disruption": disruption,
            "change": change, "predicts": []
        }}));
        at += 10_000;
        lines.push(json!({
            "at_ms": at, "event": "step-finished", "phase": phase, "host": host, "ok": ok, "duration_ms": 10_000
        }));
    }
    lines.push(json!({
        "at_ms": at, "event": "run-finished", "ending": "failed", "steps_done": 0, "set_aside": [], "duration_ms": at
    }));
    let line = |mut line: Value| {
        line["index"] = 0.into();
        format!("{line}\n")
    };
    lines.into_iter().map(line).collect::<Vec<_>>().concat()
}

#[test]
fn hosts_that_only_received_images_do_not_count_as_changed() {
    let page = page(&failed_run(&[
        ("back-up-mke", "m1", "live", "back up", true),
        ("pull-mke-images", "w1", "live", "pull", true),
        ("pull-mke-images", "w2", "live", "pull", true),
        ("upgrade-mke", "m1", "restart", "upgrade", false),
    ]));

    let headline = "after 40s: no change was completed, 2 hosts only received images</h1>";
    assert!(page.contains(headline), "{page}");
}

#[test]
fn effect_depends_on_the_step() {
    let page = page(&failed_run(&[
        ("upgrade-mcr-on-workers", "w1", "restart", "drain", true),
        ("upgrade-mcr-on-workers", "w1", "restart", "engine", true),
        ("upgrade-mke-on-workers", "w1", "restart", "agent", true),
        ("roll-workers", "w1", "restart", "run", true),
    ]));

    let (_, page) = page.split_once("What was disturbed").unwrap();
    let effect = |what: &str| {
        let row = page.split_once(&format!(">{what}</td><td")).unwrap().1;
        row.split(['>', '<']).nth(1).unwrap()
    };
    assert_eq!(effect("drain"), "moves workloads to other nodes");
    assert_eq!(effect("engine"), "restarts the engine");
    assert_eq!(effect("agent"), "restarts MKE containers");
    assert_eq!(effect("run"), "depends on your command");
}

#[test]
fn node_is_shown_as_drained_until_it_returns_or_the_run_ends() {
    let page = page(&failed_run(&[
        ("roll-workers", "w1", "restart", "drain", true),
        ("roll-workers", "w1", "reboot", "reboot", true),
        ("roll-workers", "w1", "live", "return", true),
        ("roll-workers", "w2", "restart", "drain", true),
        ("roll-workers", "w2", "reboot", "reboot", false),
    ]));

    assert!(
        page.contains("<title>drained (at 10:15:10 UTC, for 10s)"),
        "{page}"
    );
    assert!(page.contains("<title>still drained (at 10:15:40 UTC, for 10s)"));
}

#[test]
fn hosts_are_in_natural_order_in_the_picture_and_the_table() {
    let step = |host| ("label-nodes", host, "live", "label", true);
    let twice = step("w100");

    let page = page(&failed_run(&[step("w10"), twice, twice, step("w2")]));

    let names = page.split(['>', '<']);
    let names: Vec<&str> = names
        .filter(|text| ["w2", "w10", "w100"].contains(text))
        .collect();
    assert_eq!(names[..3], ["w2", "w10", "w100"]);
    assert_eq!(names[names.len() - 3..], ["w2", "w10", "w100"]);
}

#[test]
fn page_for_a_thousand_hosts_is_small() {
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

    assert!(page.len() < 400_000, "{}", page.len());
}

#[test]
fn roll_of_an_earlier_release_is_not_offered_for_repetition() {
    let events = failed_run(&[("roll-workers", "w1", "restart", "run", false)]);

    let page = page(&events.replace("\"apply\"", "\"roll\""));

    assert!(page.contains("it does not skip hosts"), "{page}");
}
