//! `journalctl`.

use futures_util::future::BoxFuture;

use super::{Invocation, Program, clock};
use fleet::host::Host;
use fleet::systemd::{Entry, full_name};

pub(crate) const PROGRAMS: &[Program] = &[Program {
    name: "journalctl",
    run: journalctl,
}];

/// The parsed command line.
#[derive(Debug, Default)]
struct Args {
    unit: Option<String>,
    most: Option<usize>,
    is_quiet: bool,
    style: Style,
    only_errors: bool,
    since: Option<u64>,
}

/// The output format, which determines the timestamp of each line.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Style {
    /// `Nov 25 21:15:41`.
    #[default]
    Short,
    /// The same with microseconds.
    Precise,
    /// `2026-11-25T21:15:41+0000`.
    Iso,
    /// The same with microseconds.
    IsoPrecise,
    /// `Wed 2026-11-25 21:15:41 UTC`.
    Full,
    /// `1795641341.123456`.
    Unix,
    Message,
}

impl Style {
    fn parse(name: &str) -> Option<Self> {
        Some(match name {
            "short" => Self::Short,
            "short-precise" => Self::Precise,
            "short-iso" => Self::Iso,
            "short-iso-precise" => Self::IsoPrecise,
            "short-full" => Self::Full,
            "short-unix" => Self::Unix,
            "cat" => Self::Message,
            _ => return None,
        })
    }

    /// Formats a Unix time given in microseconds. Since systemd 255, the ISO time zone offset has a colon
    /// (<https://github.com/systemd/systemd/pull/29134>).
    fn time(self, at: u64, systemd: u32) -> String {
        let (seconds, rest) = (at / 1_000_000, at % 1_000_000);
        let zone = if systemd < 255 { "+0000" } else { "+00:00" };
        let stamp = fake_mke::log::timestamp(seconds);
        let iso = stamp.trim_end_matches('Z');
        match self {
            Self::Short | Self::Message => clock::syslog(seconds),
            Self::Precise => format!("{}.{rest:06}", clock::syslog(seconds)),
            Self::Iso => format!("{iso}{zone}"),
            Self::IsoPrecise => format!("{iso}.{rest:06}{zone}"),
            Self::Full => clock::systemd(seconds),
            Self::Unix => format!("{seconds}.{rest:06}"),
        }
    }
}

/// Options of the real `journalctl` that are not simulated.
const OPTIONS: &[&str] = &[
    "--all",
    "--after-cursor",
    "--boot",
    "--case-sensitive",
    "--catalog",
    "--cursor",
    "--directory",
    "--disk-usage",
    "--dmesg",
    "--facility",
    "--field",
    "--fields",
    "--file",
    "--flush",
    "--follow",
    "--grep",
    "--header",
    "--identifier",
    "--list-boots",
    "--list-catalog",
    "--machine",
    "--merge",
    "--no-full",
    "--no-hostname",
    "--no-tail",
    "--output-fields",
    "--relinquish-var",
    "--reverse",
    "--root",
    "--rotate",
    "--show-cursor",
    "--sync",
    "--system",
    "--until",
    "--user",
    "--user-unit",
    "--utc",
    "--vacuum-files",
    "--vacuum-size",
    "--vacuum-time",
    "--verify",
    "--version",
];

/// A command line error.
enum Wrong {
    NoSuch(String),
    NotSimulated(String),
}

fn journalctl(invocation: &mut Invocation) -> BoxFuture<'_, u8> {
    Box::pin(async move {
        invocation.spend(fleet::time::of("systemctl")).await;
        let now = invocation.now().as_secs();
        let args = match parse(&invocation.arguments, now) {
            Ok(args) => args,
            Err(Wrong::NoSuch(option)) => {
                invocation.error(&format!("unrecognized option '{option}'"));
                return 1;
            }
            Err(Wrong::NotSimulated(what)) => return invocation.not_simulated(&what),
        };
        let may_read = invocation.credentials.uid == 0 || {
            let group =
                invocation.host(|host| fleet::accounts::group(&host.files, "systemd-journal"));
            group.is_some_and(|group| invocation.credentials.groups.contains(&group.gid))
        };
        let text = if may_read {
            told(invocation, &args)
        } else {
            String::new()
        };
        if !text.is_empty() {
            invocation.print(&text);
        } else if !args.is_quiet {
            invocation.print("-- No entries --\n");
        }
        0
    })
}

fn parse(arguments: &[String], now: u64) -> Result<Args, Wrong> {
    let mut args = Args::default();
    let mut words = arguments.iter();
    while let Some(word) = words.next() {
        let (name, inline) = match (word.split_once('='), word.split_at_checked(2)) {
            (Some((name, value)), _) if name.starts_with("--") => (name, Some(value.to_owned())),
            (_, Some((name @ ("-n" | "-u" | "-o" | "-p" | "-S"), rest))) if !rest.is_empty() => {
                (name, Some(rest.to_owned()))
            }
            _ => (word.as_str(), None),
        };
        let mut value = || {
            inline
                .clone()
                .or_else(|| words.next().cloned())
                .unwrap_or_default()
        };
        match name {
            "-u" | "--unit" | "-xeu" | "-eu" | "-xu" => args.unit = Some(full_name(&value())),
            "-n" | "--lines" => args.most = value().parse().ok(),
            "-o" | "--output" => {
                let name = value();
                let unknown = || Wrong::NotSimulated(format!("output {name}"));
                args.style = Style::parse(&name).ok_or_else(unknown)?;
            }
            "-p" | "--priority" => {
                args.only_errors = match value().as_str() {
                    "err" | "error" | "3" | "crit" | "2" => true,
                    "info" | "6" | "debug" | "7" => false,
                    other => return Err(Wrong::NotSimulated(format!("priority {other}"))),
                };
            }
            "-S" | "--since" => {
                let text = value();
                let since = since(&text, now);
                let unknown = || Wrong::NotSimulated(format!("the time {text}"));
                args.since = Some(since.ok_or_else(unknown)?);
            }
            "-q" | "--quiet" => args.is_quiet = true,
            "--no-pager" | "-x" | "-e" | "-b" | "-xe" | "-a" | "-l" | "--pager-end" | "--full" => {}
            other if !other.starts_with("--") || OPTIONS.contains(&other) => {
                return Err(Wrong::NotSimulated(format!("option {other}")));
            }
            other => return Err(Wrong::NoSuch(other.to_owned())),
        }
    }
    Ok(args)
}

/// Parses a `--since` value: `today`, `2 hours ago`, `-5min`, `@1795641600`.
fn since(text: &str, now: u64) -> Option<u64> {
    if text == "today" {
        return Some(now - now % 86_400);
    }
    if let Some(seconds) = text.strip_prefix('@') {
        return seconds.parse().ok();
    }
    let span = text
        .strip_suffix("ago")
        .or_else(|| text.strip_prefix('-'))?
        .trim();
    let end = span
        .find(|one: char| !one.is_ascii_digit())
        .unwrap_or(span.len());
    let (count, unit) = span.split_at(end);
    let unit = match unit.trim() {
        "s" | "sec" | "second" | "seconds" | "" => 1,
        "m" | "min" | "minute" | "minutes" => 60,
        "h" | "hour" | "hours" => 3600,
        "d" | "day" | "days" => 86_400,
        _ => return None,
    };
    Some(now.saturating_sub(count.parse::<u64>().ok()? * unit))
}

/// Returns the last lines of one unit, as `systemctl status` shows them.
pub(super) fn lines(invocation: &Invocation, unit: Option<&str>, most: Option<usize>) -> String {
    let args = Args {
        unit: unit.map(str::to_owned),
        most,
        ..Args::default()
    };
    told(invocation, &args)
}

/// Formats the journal entries that `args` selects.
fn told(invocation: &Invocation, args: &Args) -> String {
    let (name, systemd) = invocation.host(|host| (host.host_name().to_owned(), version(host)));
    let chosen: Vec<Entry> = invocation.host(|host| {
        let belongs = |entry: &&Entry| {
            let is_of_unit = args.unit.as_ref().is_none_or(|unit| {
                entry.unit == *unit
                    || (entry.unit == "init.scope" && entry.message.contains(&format!(" {unit} ")))
            });
            is_of_unit
                && (!args.only_errors || entry.is_error)
                && args.since.is_none_or(|since| entry.at / 1_000_000 >= since)
        };
        let entries = host.systemd.journal.entries().rev().filter(belongs);
        let mut entries: Vec<Entry> = entries
            .take(args.most.unwrap_or(usize::MAX))
            .cloned()
            .collect();
        entries.reverse();
        entries
    });
    let mut text = String::new();
    for entry in chosen {
        if args.style == Style::Message {
            text.push_str(&format!("{}\n", entry.message));
            continue;
        }
        let at = args.style.time(entry.at, systemd);
        let who = match entry.pid {
            0 => entry.identifier,
            pid => format!("{}[{pid}]", entry.identifier),
        };
        text.push_str(&format!("{at} {name} {who}: {}\n", entry.message));
    }
    text
}

fn version(host: &Host) -> u32 {
    let package = host.packages.get("systemd").map(|one| &one.package.version);
    let digits =
        package.and_then(|version| version.split(|one: char| !one.is_ascii_digit()).next());
    digits.and_then(|digits| digits.parse().ok()).unwrap_or(252)
}
