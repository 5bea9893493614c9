//! Formats the status for one screen.

use product::check_id::CheckId;
use product::data::whereabouts::{State, Whereabouts};
use product::facts::Health;
use product::mke::etcd::Etcd;
use product::status::{Group, Level, License, Problem, Status};
use report::line::{self, Line};
use report::phrases::{count, name_hosts, with_id};
use report::printable::printable;
use report::{Style, Tone};

const COLUMNS: usize = 80;

/// The height of a standard terminal, without the line of the prompt.
pub(super) const ROWS: usize = 23;

/// The number of services with data that one screen names.
const DATA_ROWS: usize = 3;

/// Returns the verdict, the figures, and as many problems as fit into `rows`, but at least one.
pub(super) fn text(
    status: &Status,
    verdict: String,
    now: i64,
    rows: usize,
    style: Style,
) -> String {
    let mut lines = vec![verdict];
    let most = if rows == usize::MAX { rows } else { DATA_ROWS };
    for (name, value) in figures(status, now, most) {
        let line = Line::info(format!("  {name:<14}{}", printable(&value)));
        lines.extend(wrap(&line, style));
    }
    for (index, problem) in status.problems.iter().enumerate() {
        let (block, left) = (block(problem, style), status.problems.len() - index);
        if index == 0 {
            lines.push(String::new());
        } else if lines.len() + block.len() + usize::from(left > 1) > rows {
            lines.push(format!("{}: add `--all`", count(left, "more problem")));
            break;
        }
        lines.extend(block);
    }
    lines.join("\n") + "\n"
}

/// Returns the text with all problems, followed by the causes of what is unknown.
pub(super) fn verbose(status: &Status, verdict: String, now: i64, style: Style) -> String {
    let mut text = text(status, verdict, now, usize::MAX, style);
    if !status.unknown.is_empty() {
        text.push('\n');
    }
    for unknown in &status.unknown {
        let mut subject = unknown.subject.clone();
        if !unknown.hosts.is_empty() {
            let hosts = Vec::from_iter(unknown.hosts.iter().map(String::as_str));
            subject = format!("{}: {subject}", name_hosts(&hosts));
        }
        text += &format!(
            "unknown: {}\n  cause: {}\n",
            printable(&subject),
            printable(&unknown.cause)
        );
    }
    text
}

/// Returns the first line.
pub(super) fn verdict(status: &Status, services_down: usize, style: Style) -> String {
    let counted = |(level, noun)| {
        let all = status.problems.iter();
        let number = all.filter(|one| one.level == level).count();
        (number > 0).then(|| format!(", {}", count(number, noun)))
    };
    let levels = [(Level::Error, "error"), (Level::Warning, "warning")];
    let counts: String = levels.into_iter().filter_map(counted).collect();
    let mut errors = status
        .problems
        .iter()
        .filter(|one| one.level == Level::Error);
    let (tone, verdict) = match (status.healthy, services_down) {
        (false, _) if errors.all(Problem::is_unknown) => (Tone::Bad, "unknown".to_owned()),
        (false, _) => (Tone::Bad, "not healthy".to_owned()),
        (true, 0) => (Tone::Good, "healthy".to_owned()),
        (true, 1) => (Tone::Warn, "1 service has no replica".to_owned()),
        (true, down) => (Tone::Warn, format!("{down} services have no replica")),
    };
    let verdict = style.paint(tone, &verdict);
    format!("{}: {verdict}{counts}", printable(&status.cluster))
}

/// Names at most `most` services with data.
fn figures(status: &Status, now: i64, most: usize) -> Vec<(&'static str, String)> {
    let or_unknown = |parts: Vec<String>| match parts.is_empty() {
        true => "unknown".to_owned(),
        false => parts.join(", "),
    };
    let nodes = status.nodes.iter();
    let nodes = nodes.map(|nodes| format!("{} of {} ready", nodes.ready, nodes.total));
    let versions = status.versions.iter().map(|(key, all)| match &all[..] {
        [oldest, .., newest] => format!("{} {oldest} to {newest}", label(key)),
        one => format!("{} {}", label(key), one.concat()),
    });
    let certificates = status
        .certificate_days
        .iter()
        .map(|(key, days)| match days {
            730.. => format!("{} {} years", label(key), days / 365),
            1 => format!("{} 1 day", label(key)),
            0 | 2..730 => format!("{} {days} days", label(key)),
            _ => format!("{} expired", label(key)),
        });
    let backup = status.last_backup.as_ref();
    let none = if status.is_identified {
        "none"
    } else {
        "unknown"
    };
    let backup = backup.map_or_else(|| none.to_owned(), |last| age(now - last.created));
    let has_mke = status.versions.contains_key("mke");
    if !has_mke
        && status
            .problems
            .iter()
            .any(|one| one.id == CheckId::Mke4.as_str())
    {
        // The figures describe MKE 3.
        return Vec::new();
    }
    let mut all = vec![("Managers", group(&status.managers))];
    all.extend(has_mke.then(|| ("etcd", or_unknown(status.etcd.iter().map(etcd).collect()))));
    let replicas = status.msr_replicas.as_ref();
    all.extend(replicas.map(|replicas| ("MSR replicas", group(replicas))));
    all.extend([
        ("Nodes", or_unknown(nodes.collect())),
        ("Versions", or_unknown(versions.collect())),
        ("Certificates", or_unknown(certificates.collect())),
    ]);
    if has_mke {
        all.extend([
            (
                "License",
                or_unknown(status.license.iter().map(license).collect()),
            ),
            ("End of life", end_of_life(status, now)),
        ]);
    }
    let shown = status.data.iter().take(most).map(data);
    let more = status.data.len().saturating_sub(most);
    let more = (more > 0).then(|| format!("{}: add `--all`", count(more, "more service")));
    let names = std::iter::once("Data").chain(std::iter::repeat(""));
    all.extend(names.zip(shown.chain(more)));
    all.push(("Last backup", backup));
    all.extend(
        status
            .last_patch
            .map(|time| ("Last patch", age(now - time))),
    );
    all
}

fn data(service: &Whereabouts) -> String {
    let home = service.home.as_deref().unwrap_or_default();
    let runs_on = service.runs_on.join(", ");
    let place = match service.state {
        State::Home => format!("home {home}"),
        State::Away => format!("home {home}, but runs on {runs_on}"),
        State::Lost => format!("home {home}, which was removed"),
        State::InDoubt | State::Unknown => "home unknown".to_owned(),
        State::Unrecorded | State::PerReplica if runs_on.is_empty() => "not running".to_owned(),
        State::Unrecorded => format!("on {runs_on}, no home yet"),
        State::PerReplica if service.runs_on.len() > DATA_ROWS => {
            format!("on {}", count(service.runs_on.len(), "node"))
        }
        State::PerReplica => format!("on {runs_on}"),
        State::Unprotectable => format!("on {runs_on}, in an anonymous volume"),
    };
    format!("{}: {place}", service.service)
}

fn end_of_life(status: &Status, now: i64) -> String {
    let now = jiff::Timestamp::from_second(now).unwrap_or_default();
    let today = now.strftime("%Y-%m-%d").to_string();
    let describe = |date: Option<&str>| match date {
        Some(date) if date <= today.as_str() => format!("passed on {date}"),
        Some(date) => date.to_owned(),
        None => "unknown".to_owned(),
    };
    let mke = describe(status.end_of_life.as_deref());
    if !status.versions.contains_key("msr") {
        return mke;
    }
    let msr = describe(status.msr_end_of_life.as_deref());
    format!("MKE {mke}, MSR {msr}")
}

fn etcd(etcd: &Etcd) -> String {
    let [up, unknown] =
        [Health::Healthy, Health::Unknown].map(|health| etcd.with_health(health).count());
    let members = match (etcd.is_listed, etcd.members.len(), unknown) {
        (false, ..) => format!("{up} up"),
        (true, total, 0) => format!("{up} of {total} up"),
        (true, total, _) => format!("{up} of {total} up, {unknown} unknown"),
    };
    let leader = etcd
        .leader
        .as_ref()
        .map_or_else(|| "no leader".to_owned(), |name| format!("leader {name}"));
    let quota = etcd
        .quota_bytes
        .map(|bytes| format!(" of {}", bytes.div_ceil(1 << 20)));
    let alarms = match etcd.alarms.is_empty() {
        true => "no alarm".to_owned(),
        false => format!("alarm {}", Vec::from_iter(etcd.alarms.clone()).join(", ")),
    };
    format!(
        "{members}; {leader}; {}{} MiB; {alarms}",
        etcd.size_bytes.div_ceil(1 << 20),
        quota.unwrap_or_default()
    )
}

fn license(license: &License) -> String {
    match (&license.expires, license.days) {
        (Some(date), Some(..0)) => format!("expired on {date}"),
        (Some(date), _) => format!("valid until {date}"),
        (None, _) => "none".to_owned(),
    }
}

fn label(key: &str) -> String {
    match key {
        "client_ca" | "etcd_ca" | "swarm_ca" => key.replace("_ca", " CA"),
        "mcr" => "engine".to_owned(),
        "swarm_node" => "nodes".to_owned(),
        product => product.to_uppercase(),
    }
}

fn group(group: &Group) -> String {
    if group.unknown == group.total && group.unknown > 0 {
        return "unknown".to_owned();
    }
    let margin = match group.may_fail {
        None if group.healthy + group.unknown > group.total / 2 => "quorum unknown".to_owned(),
        None => "no quorum".to_owned(),
        Some(0) => "none may fail".to_owned(),
        Some(number) => format!("{number} may fail"),
    };
    let unknown = (group.unknown > 0).then(|| format!(", {} unknown", group.unknown));
    format!(
        "{} of {} healthy{}; {margin}",
        group.healthy,
        group.total,
        unknown.unwrap_or_default()
    )
}

fn age(seconds: i64) -> String {
    let minutes = usize::try_from(seconds / 60).unwrap_or_default();
    let age = match minutes {
        0..120 => count(minutes, "minute"),
        120..2880 => count(minutes / 60, "hour"),
        _ => count(minutes / 1440, "day"),
    };
    format!("{age} ago")
}

fn block(problem: &Problem, style: Style) -> Vec<String> {
    let level = match problem.level {
        Level::Error => line::Level::Error,
        Level::Warning => line::Level::Warn,
    };
    let hosts: Vec<&str> = problem.hosts.iter().map(String::as_str).collect();
    let message = with_id(&printable(&problem.message), Some(problem.id));
    let headline = match hosts.is_empty() {
        true => message,
        false => format!("{}: {message}", name_hosts(&hosts)),
    };
    let hint = format!("  hint: {}", printable(&problem.hint));
    let lines = Line::message(level, [headline, hint]);
    lines.iter().flat_map(|line| wrap(line, style)).collect()
}

fn wrap(line: &Line, style: Style) -> Vec<String> {
    let text = line::print_within(line, COLUMNS, style);
    text.lines().map(str::to_owned).collect()
}
