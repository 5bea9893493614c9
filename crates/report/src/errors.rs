//! Formats failures for display: message, host, phase, command, its output, causes and hint.
//!
//! Identical failures on different hosts are merged, so that a repository outage produces one error
//! instead of two hundred.

use phase::Failure;

use crate::fold::Titles;
use crate::phrases::{name_hosts, with_id};
use crate::printable::{printable, printable_lines};

/// Maximum number of lines shown of each output stream of a failed command.
const TAIL_LINES: usize = 20;

/// Failures that differ only in their host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Group<'a> {
    /// The first failure of the group.
    pub failure: &'a Failure,
    /// The hosts in order of failure. Empty if the failure is not specific to a host.
    pub hosts: Vec<&'a str>,
    /// Number of failures in the group.
    pub count: usize,
}

/// Groups equal failures, in order of first occurrence.
///
/// The comparison ignores the command's output and the name of the affected host.
pub fn group<'a>(failures: impl IntoIterator<Item = &'a Failure>) -> Vec<Group<'a>> {
    let mut groups: Vec<Group<'a>> = Vec::new();
    let mut places = std::collections::HashMap::new();
    for failure in failures {
        let place = *places.entry(grouping_key(failure)).or_insert_with(|| {
            groups.push(Group {
                failure,
                hosts: Vec::new(),
                count: 0,
            });
            groups.len() - 1
        });
        let group = &mut groups[place];
        group.count += 1;
        if let Some(host) = failure.host.as_deref()
            && !group.hosts.contains(&host)
        {
            group.hosts.push(host);
        }
    }
    groups
}

/// Formats a group of failures as lines, starting with the headline.
pub fn block(group: &Group<'_>, titles: &Titles) -> Vec<String> {
    let failure = group.failure;
    let mut lines = Vec::new();
    let mut message = printable_lines(&failure.message).into_iter();
    let id = failure.id.as_deref().map(printable);
    let headline = with_id(&message.next().unwrap_or_default(), id.as_deref());
    lines.push(match group.hosts.as_slice() {
        [] if group.count > 1 => format!("{headline} ({} times)", group.count),
        [] => headline,
        [host] => format!("{}: {headline}", printable(host)),
        hosts => format!("{} hosts: {headline}", hosts.len()),
    });
    lines.extend(message.map(|line| format!("  {line}")));
    if group.hosts.len() > 1 {
        lines.push(format!("  hosts: {}", name_hosts(&group.hosts)));
    }
    if let Some(phase) = &failure.phase {
        lines.push(format!("  phase: {}", printable(titles.of(phase))));
    }
    for cause in &failure.causes {
        let mut first = true;
        for line in printable_lines(cause) {
            let lead = if first { "cause:" } else { "      " };
            lines.push(format!("  {lead} {line}"));
            first = false;
        }
    }
    if let Some(command) = &failure.command {
        lines.push(format!("  command: {}", printable(&command.command)));
        lines.push(format!("  ended with: {}", printable(&command.status)));
        lines.extend(output(group, "stdout", &command.stdout_tail));
        lines.extend(output(group, "stderr", &command.stderr_tail));
    }
    if let Some(hint) = &failure.hint {
        lines.push(format!("  hint: {}", printable(hint)));
    }
    lines
}

/// Formats failures as uncoloured text, merging equal failures of different hosts.
pub fn text<'a>(failures: impl IntoIterator<Item = &'a Failure>, titles: &Titles) -> String {
    let mut text = String::new();
    for group in group(failures) {
        text.push_str("error: ");
        for line in block(&group, titles) {
            text.push_str(&line);
            text.push('\n');
        }
    }
    text
}

/// Formats a failure as one line: host, message and causes.
pub fn one_line(failure: &Failure) -> String {
    printable(&failure.to_string()).into_owned()
}

fn output(group: &Group<'_>, stream: &str, tail: &[String]) -> Vec<String> {
    let Some(skipped) = tail.len().checked_sub(1) else {
        return Vec::new();
    };
    let skipped = (skipped + 1).saturating_sub(TAIL_LINES);
    let whose = match group.hosts.as_slice() {
        [first, _, ..] => format!(" of {}", printable(first)),
        _ => String::new(),
    };
    let mut lines = vec![format!("  {stream}{whose}:")];
    let shown = tail.iter().skip(skipped);
    lines.extend(shown.map(|line| format!("    | {}", printable(line)).trim_end().to_owned()));
    lines
}

/// Returns the key by which failures of different hosts are grouped.
fn grouping_key(failure: &Failure) -> String {
    let host = failure.host.as_deref();
    let address = failure.address.as_deref();
    let command = failure.command.as_ref();
    let parts = [
        Some(&failure.message),
        failure.phase.as_ref(),
        failure.hint.as_ref(),
        command.map(|command| &command.command),
        command.map(|command| &command.status),
    ];
    let mut grouping_key = String::new();
    for part in parts.into_iter().chain(failure.causes.iter().map(Some)) {
        let text = part.map(|text| without_host(text, host, "<host>"));
        let text = text.map(|text| without_host(&text, address, "<host>"));
        grouping_key.push_str(&text.unwrap_or_default());
        grouping_key.push('\0');
    }
    if host.is_some() {
        grouping_key.push_str("on a host");
    }
    grouping_key
}

/// Replaces whole-word occurrences of a host name, both with and without its port.
pub(crate) fn without_host(text: &str, host: Option<&str>, with: &str) -> String {
    let Some(host) = host.filter(|host| !host.is_empty()) else {
        return text.to_owned();
    };
    let text = replace_word(text, host, with);
    match host.rsplit_once(':') {
        Some((address, port)) if !address.is_empty() && port.parse::<u16>().is_ok() => {
            replace_word(&text, address, with)
        }
        _ => text,
    }
}

fn replace_word(text: &str, word: &str, with: &str) -> String {
    let inside =
        |char: Option<char>| char.is_some_and(|char| char.is_alphanumeric() || char == '-');
    let mut replaced = String::with_capacity(text.len());
    let mut from = 0;
    for (start, found) in text.match_indices(word) {
        let end = start + found.len();
        let before = text[..start].chars().next_back();
        let after = text[end..].chars().next();
        if inside(before) || inside(after) {
            continue;
        }
        replaced.push_str(&text[from..start]);
        replaced.push_str(with);
        from = end;
    }
    replaced.push_str(&text[from..]);
    replaced
}

#[cfg(test)]
mod tests {
    use phase::event::PhaseName;
    use phase::failure::FailedCommand;

    use super::*;

    fn titles() -> Titles {
        Titles::new(&[PhaseName {
            id: "install-mcr".to_owned(),
            title: "Install MCR".to_owned(),
        }])
    }

    fn failure(host: &str, stderr: Vec<String>) -> Failure {
        let mut failure = Failure::new("cannot install `docker-ee`")
            .on_host(host)
            .in_phase("install-mcr")
            .hint("check that `repos.mirantis.com` is reachable")
            .command(FailedCommand {
                command: "apt-get install docker-ee".to_owned(),
                status: "exit status 100".to_owned(),
                stderr_tail: stderr,
                stdout_tail: Vec::new(),
            });
        failure.causes = vec![format!("no answer for {host}")];
        failure
    }

    #[test]
    fn merges_equal_errors_of_different_hosts() {
        let failures: Vec<Failure> = (1..=37)
            .map(|i| {
                failure(
                    &format!("w{i}"),
                    vec![format!("E: w{i}: \u{1b}[31mno\u{1b}[m")],
                )
            })
            .collect();

        let expected = "\
error: 37 hosts: cannot install `docker-ee`
  hosts: w1, w2, w3, w4, w5 and 32 more
  phase: Install MCR
  cause: no answer for w1
  command: apt-get install docker-ee
  ended with: exit status 100
  stderr of w1:
    | E: w1: no
  hint: check that `repos.mirantis.com` is reachable
";
        assert_eq!(text(&failures, &titles()), expected);
    }

    #[test]
    fn different_errors_are_not_merged() {
        let mut other = failure("w2", Vec::new());
        other.causes = vec!["disk full".to_owned()];
        let failures = [failure("w1", Vec::new()), other, failure("w3", Vec::new())];

        let groups = group(&failures);

        let hosts: Vec<_> = groups.iter().map(|group| group.hosts.clone()).collect();
        assert_eq!(hosts, [vec!["w1", "w3"], vec!["w2"]]);
    }

    #[test]
    fn grouping_ignores_the_host_address_with_or_without_port() {
        let refused = |host: &str, text: &str| {
            let mut failure = Failure::new("cannot connect").on_host(host);
            failure.causes = vec![text.to_owned()];
            failure
        };
        let failures = [
            refused("10.0.0.1:22", "10.0.0.1:22 refused 10.0.0.1"),
            refused("10.0.0.10:22", "10.0.0.10:22 refused 10.0.0.10"),
            refused("10.0.0.2:22", "10.0.0.20:22 refused 10.0.0.2"),
        ];

        assert_eq!(group(&failures).len(), 2);
    }

    #[test]
    fn the_last_twenty_lines_of_stderr_are_shown() {
        let stderr = (1..=25).map(|i| format!("line {i}")).collect();
        let failures = [failure("w1", stderr)];

        insta::assert_snapshot!(text(&failures, &titles()));
    }
}
