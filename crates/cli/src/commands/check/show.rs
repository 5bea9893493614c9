//! Formats check results as a table or as JSON.

use std::time::Duration;

use report::fold::Titles;
use report::line::wrap;
use report::{Table, errors};
use rig::privilege::Privilege;
use serde_json::{Value, json};

use super::judge::{Finding, Severity};
use super::on_host::Checked;

/// Formats one table row per host, followed by the findings.
pub(super) fn text(found: &[Checked], columns: usize) -> String {
    let mut table = Table::new(["HOST", "ROUTE", "LOGIN", "PRIVILEGE", "ROUND_TRIP", "STATE"]);
    for checked in found {
        table.row([
            Some(checked.name.clone()),
            checked.connected_in.map(|_| route(checked)),
            login(checked),
            checked.access.as_ref().map(|access| {
                let word = access
                    .privilege
                    .as_ref()
                    .map_or("none", |it| privilege(*it));
                word.to_owned()
            }),
            checked
                .sessions
                .as_ref()
                .map(|it| format!("{} ms", it.round_trip.as_millis())),
            Some(state(checked)),
        ]);
    }
    let findings = found.iter().flat_map(|checked| {
        let findings = checked.findings.iter();
        findings.map(|finding| (checked.name.as_str(), finding))
    });
    let findings = self::findings(&findings.collect::<Vec<_>>());
    table.to_text_within(columns) + &wrap(&findings, columns)
}

/// Formats findings, most severe first. Identical findings on several hosts are grouped.
pub(super) fn findings(found: &[(&str, &Finding)]) -> String {
    let mut text = String::new();
    for (severity, word) in [
        (Severity::Problem, "error"),
        (Severity::Warning, "warning"),
        (Severity::Note, "note"),
    ] {
        let failures: Vec<_> = found
            .iter()
            .filter(|(_, finding)| finding.severity == severity)
            .map(|(name, finding)| finding.failure.clone().on_host(name))
            .collect();
        for group in errors::group(&failures) {
            text.push_str(&format!("\n{word}: "));
            for line in errors::block(&group, &Titles::default()) {
                text.push_str(&line);
                text.push('\n');
            }
        }
    }
    text
}

fn privilege(privilege: Privilege) -> &'static str {
    match privilege {
        Privilege::Root => "root",
        Privilege::Sudo | Privilege::SudoWithPassword => "sudo",
        Privilege::Doas => "doas",
        Privilege::Administrator => "administrator",
    }
}

fn route(checked: &Checked) -> String {
    match checked.details.through.as_slice() {
        [] => "direct".to_owned(),
        through => format!("via {}", through.join(", ")),
    }
}

fn login(checked: &Checked) -> Option<String> {
    let access = checked.access.as_ref().map(|access| access.user.clone());
    access.or_else(|| checked.details.user.clone())
}

fn state(checked: &Checked) -> String {
    let of = |severity| {
        let those = checked
            .findings
            .iter()
            .filter(move |it| it.severity == severity);
        // On its own, the class `login` does not read as a problem.
        those
            .map(|it| {
                if it.class == "login" {
                    "login refused"
                } else {
                    it.class
                }
            })
            .collect::<Vec<_>>()
    };
    match (of(Severity::Problem), of(Severity::Warning)) {
        (problems, warnings) if problems.is_empty() && warnings.is_empty() => "ok".to_owned(),
        (problems, warnings) if problems.is_empty() => format!("ok ({})", warnings.join(", ")),
        (problems, _) => problems.join(", "),
    }
}

/// Formats the results as one JSON object. The schema is documented and stable.
pub(super) fn json(found: &[Checked]) -> String {
    let problems = found.iter().filter(|it| it.has_problem()).count();
    let hosts: Vec<Value> = found.iter().map(host).collect();
    let object = json!({
        "hosts": hosts,
        "ok": found.len() - problems,
        "failed": problems,
    });
    format!("{object:#}\n")
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

fn host(checked: &Checked) -> Value {
    let details = &checked.details;
    let access = checked.access.as_ref();
    json!({
        "host": checked.name,
        "state": if checked.has_problem() { "failed" } else { "ok" },
        "findings": checked.findings.iter().map(finding).collect::<Vec<_>>(),
        "way": {
            "target": details.target,
            "through": details.through,
            "user": details.user,
            "credential": details.credential,
            "host_key": details.host_key,
            "known_by": details.known_by,
        },
        "login": access.map(|access| json!({
            "user": access.user,
            "uid": access.uid,
            "shell": access.shell,
            "home": access.home,
            "greeting": access.greeting,
        })),
        "privilege": access.and_then(|it| it.privilege.as_ref().ok()).map(|it| privilege(*it)),
        "places": access.map(|access| access.places.iter().map(|place| json!({
            "path": place.path,
            "exists": place.exists,
            "writable": place.is_writable,
            "read_only": place.is_read_only(),
            "noexec": place.is_noexec(),
            "free_bytes": place.free_kib.map(|kib| kib.saturating_mul(1024)),
            "free_inodes": place.free_inodes,
        })).collect::<Vec<_>>()),
        "sessions": checked.sessions.as_ref().map(|it| it.open),
        "connect_ms": checked.connected_in.map(millis),
        "round_trip_ms": checked.sessions.as_ref().map(|it| millis(it.round_trip)),
        "duration_ms": millis(checked.duration),
    })
}

pub(super) fn finding(finding: &Finding) -> Value {
    json!({
        "weight": match finding.severity {
            Severity::Problem => "problem",
            Severity::Warning => "warning",
            Severity::Note => "note",
        },
        "class": finding.class,
        "message": finding.failure.message,
        "causes": finding.failure.causes,
        "hint": finding.failure.hint,
    })
}
