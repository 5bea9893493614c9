//! `date` and `sleep`. All hosts use UTC.

use std::time::Duration;

use super::coreutils::{Coreutils, usage};
use super::options::{self, Value};
use super::{Invocation, Program};
use fleet::date::{format, parse, parse_interval};

pub(crate) const PROGRAMS: &[Program] = &[
    Program {
        name: "date",
        run: |invocation| Box::pin(async { date(invocation) }),
    },
    Program {
        name: "sleep",
        run: |invocation| Box::pin(sleep(invocation)),
    },
];

/// Options of the real `date` that are not simulated.
const OTHER: [&str; 7] = [
    "debug",
    "file",
    "help",
    "resolution",
    "rfc-email",
    "universal",
    "version",
];

fn date(invocation: &mut Invocation) -> u8 {
    let long = [
        ("utc", 'u', Value::None),
        ("universal", 'u', Value::None),
        ("date", 'd', Value::Needed),
        ("iso-8601", 'I', Value::Optional),
        ("rfc-3339", '3', Value::Needed),
        ("set", 's', Value::Needed),
        ("reference", 'r', Value::Needed),
    ];
    // The value is attached to the option, as in `-Iseconds`.
    for word in &mut invocation.arguments {
        if let Some(rest) = word.strip_prefix("-I").map(str::to_owned) {
            *word = format!("--iso-8601={rest}");
        }
    }
    let known: Vec<&str> = long.iter().map(|(name, ..)| *name).collect();
    let strange = invocation.arguments.iter().find(|word| {
        let name = word
            .strip_prefix("--")
            .and_then(|word| word.split('=').next());
        name.is_some_and(|name| {
            !name.is_empty() && !known.contains(&name) && !OTHER.contains(&name)
        })
    });
    if let Some(strange) = strange
        .cloned()
        .filter(|_| invocation.coreutils == Coreutils::Gnu)
    {
        return invocation.misused(&format!("unrecognized option '{strange}'"));
    }
    let options = match options::read(invocation, "ud:s:r:R", &long) {
        Ok(options) => options,
        Err(status) => return status,
    };
    let may_set = invocation.credentials.uid == 0 && invocation.host(|host| !host.is_container);
    if options.has('s') && !may_set {
        let why = invocation
            .coreutils
            .pick("Operation not permitted", "Permission denied");
        invocation.error(&format!("cannot set date: {why}"));
        return 1;
    }
    if options.has('s') || options.has('r') {
        return invocation.not_simulated("setting the clock, or the time of a file");
    }
    let now = invocation.now();
    let time = match options.value('d') {
        Some(text) => match parse(text, now) {
            Some(time) => time,
            None if text.chars().all(|one| one.is_ascii_lowercase()) => {
                invocation.error(&format!("invalid date '{text}'"));
                return 1;
            }
            None => {
                let what = format!("the date {text}");
                return invocation.not_simulated(&what);
            }
        },
        None => now,
    };
    let wanted = match (
        options.value('I'),
        options.value('3'),
        options.operands.first(),
    ) {
        (Some("" | "date"), _, _) => "%Y-%m-%d".to_owned(),
        (Some("hours"), _, _) => "%Y-%m-%dT%H%:z".to_owned(),
        (Some("minutes"), _, _) => "%Y-%m-%dT%H:%M%:z".to_owned(),
        (Some("seconds" | "s"), _, _) => "%Y-%m-%dT%H:%M:%S%:z".to_owned(),
        (Some("ns"), _, _) => "%Y-%m-%dT%H:%M:%S,%N%:z".to_owned(),
        (Some(_), _, _) => return invocation.not_simulated("this precision"),
        (None, Some("seconds"), _) => "%Y-%m-%d %H:%M:%S%:z".to_owned(),
        (None, Some("date"), _) => "%Y-%m-%d".to_owned(),
        (None, Some(_), _) => return invocation.not_simulated("this precision"),
        (None, None, Some(operand)) => match operand.strip_prefix('+') {
            Some(format) => format.to_owned(),
            None => {
                let text = format!("invalid date '{operand}'");
                invocation.error(&text);
                return 1;
            }
        },
        (None, None, None) if options.has('R') => "%a, %d %b %Y %H:%M:%S %z".to_owned(),
        (None, None, None) => "%a %b %e %H:%M:%S UTC %Y".to_owned(),
    };
    match format(&wanted, time) {
        Some(text) => {
            invocation.print(&format!("{text}\n"));
            0
        }
        None => invocation.not_simulated(&format!("the format {wanted}")),
    }
}

async fn sleep(invocation: &mut Invocation) -> u8 {
    let words = invocation.arguments.clone();
    if words.is_empty() {
        invocation.error("missing operand");
        invocation.complain("Try 'sleep --help' for more information.");
        return 1;
    }
    let mut whole = Duration::ZERO;
    for word in &words {
        if word.starts_with('-')
            && invocation.coreutils == Coreutils::Uutils
            && let Some(status) = usage::unknown(invocation, word)
        {
            return status;
        }
        match parse_interval(word) {
            Some(time) => whole = whole.saturating_add(time),
            None => {
                invocation.error(&format!("invalid time interval '{word}'"));
                invocation.complain("Try 'sleep --help' for more information.");
                return 1;
            }
        }
    }
    if whole == Duration::MAX {
        // Sleep forever without a timer, so that no jump of the clock can end the sleep.
        invocation.flush().await;
        std::future::pending::<()>().await;
    }
    invocation.sleep(whole).await;
    0
}
