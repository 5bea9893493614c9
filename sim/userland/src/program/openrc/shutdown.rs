//! System V `shutdown`, as in sysvinit-core 3.06 of Debian 12. It has no long options and requires a time.

use super::Invocation;
use crate::program::power;

const USAGE: &str = include_str!("../../../data/openrc/shutdown-usage.txt");

/// The parsed command line.
#[derive(Debug, PartialEq, Eq)]
enum Asked {
    Now(&'static str),
    /// An error message, printed before the usage text.
    Wrong(String),
    NotSimulated(String),
}

/// `shutdown -r|-h TIME`.
pub(crate) async fn shutdown(invocation: &mut Invocation) -> u8 {
    let asked = match invocation.credentials.uid {
        0 => read(&invocation.name, &invocation.arguments),
        _ => Asked::Wrong("shutdown: you must be root to do that!\n".to_owned()),
    };
    match asked {
        Asked::Now(verb) => power::ask(invocation, verb).await,
        Asked::Wrong(what) => {
            invocation.print_error(&what);
            invocation.print_error(USAGE);
            1
        }
        Asked::NotSimulated(what) => invocation.not_simulated(&what),
    }
}

/// Parses the arguments. As with `getopt`, options may come before or after the time.
fn read(name: &str, arguments: &[String]) -> Asked {
    let mut flags = String::new();
    let mut operands = Vec::new();
    let mut words = arguments.iter();
    while let Some(word) = words.next() {
        match word.strip_prefix('-') {
            Some("-") => operands.extend(words.by_ref()),
            Some(letters) if !letters.is_empty() => flags.push_str(letters),
            _ => operands.push(word),
        }
    }
    for flag in flags.chars() {
        match flag {
            'r' | 'h' | 'P' | 'H' | 'f' => {}
            'a' | 'c' | 'F' | 'g' | 'i' | 'k' | 'n' | 'q' | 'Q' | 't' | 'y' => {
                return Asked::NotSimulated(format!("option -{flag}"));
            }
            _ => return Asked::Wrong(format!("{name}: invalid option -- '{flag}'\n")),
        }
    }
    let halts = flags.contains('h');
    if !halts && flags.contains(['P', 'H']) {
        let what = "shutdown: -H and -P flags can only be used along with -h flag.\n";
        return Asked::Wrong(what.to_owned());
    }
    let Some(time) = operands.first() else {
        return Asked::Wrong(String::new());
    };
    let digits = time.strip_prefix('+').unwrap_or(time);
    match time.as_str() {
        "now" | "0" | "+0" if flags.contains('r') => Asked::Now("reboot"),
        "now" | "0" | "+0" if halts => Asked::Now("poweroff"),
        "now" | "0" | "+0" => Asked::NotSimulated("without -r or -h".to_owned()),
        _ if digits.starts_with(|first: char| first.is_ascii_digit()) => {
            Asked::NotSimulated(format!("time {time}"))
        }
        _ => Asked::Wrong(String::new()),
    }
}
