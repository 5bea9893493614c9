//! Parses a host's `/etc/ssh/sshd_config`, following sshd_config(5).
//!
//! The first value of a keyword wins. `Include` and `Match` (`all`, `user`, `group`) are supported.
//! Unknown keywords are stored but have no effect, whereas the real sshd would refuse to start.

use std::time::Duration;

use crate::files::{Credentials, Files};
use crate::pattern::fits as matches;

const PATH: &str = "/etc/ssh/sshd_config";

/// The maximum nesting depth of `Include`.
const DEEPEST: usize = 16;

/// The configuration of a server.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Settings {
    lines: Vec<Line>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Line {
    /// The conditions of the enclosing `Match` block; empty outside a block.
    conditions: Vec<(String, String)>,
    /// The keyword, in lower case.
    key: String,
    value: String,
}

/// The user against which `Match` blocks and access lists are evaluated.
#[derive(Debug, Clone, Copy)]
pub struct MatchUser<'a> {
    /// The name of the account.
    pub user: &'a str,
    /// The names of its groups.
    pub groups: &'a [String],
}

/// The limit on unauthenticated connections: `start:rate:full`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MaxStartups {
    /// The count at which the server starts to refuse connections.
    pub start: usize,
    /// The probability of a refusal at `start`, in percent.
    pub rate: u32,
    /// The count at which all connections are refused.
    pub full: usize,
}

impl MaxStartups {
    fn parse(text: &str) -> Option<Self> {
        let mut parts = text.split(':');
        let start = parts.next()?.parse().ok()?;
        let (rate, full) = match (parts.next(), parts.next()) {
            (Some(rate), Some(full)) => (rate.parse().ok()?, full.parse().ok()?),
            _ => (100, start),
        };
        Some(Self { start, rate, full })
    }

    /// Returns the probability of a refusal in percent, given `about_to` unauthenticated connections.
    pub fn refusal(self, about_to: usize) -> u32 {
        if about_to < self.start {
            return 0;
        }
        if about_to >= self.full || self.rate >= 100 {
            return 100;
        }
        let (over, span) = (about_to - self.start, self.full - self.start);
        let more = (100 - self.rate) as usize * over / span.max(1);
        self.rate + u32::try_from(more).unwrap_or(100)
    }
}

impl Settings {
    /// Reads the configuration of a host.
    pub fn read(files: &Files) -> Self {
        let mut all = Self::default();
        let mut conditions = Vec::new();
        let text = files.text(PATH).unwrap_or_default();
        all.add(files, &text, &mut conditions, 0);
        all
    }

    fn add(
        &mut self,
        files: &Files,
        text: &str,
        conditions: &mut Vec<(String, String)>,
        depth: usize,
    ) {
        for line in text.lines().map(str::trim) {
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            let end = line.find(|one: char| one.is_whitespace() || one == '=');
            let (key, value) = line.split_at(end.unwrap_or(line.len()));
            let is_between = |one: char| one.is_whitespace() || one == '=';
            let value = value.trim_start_matches(is_between).trim_end();
            match key.to_ascii_lowercase().as_str() {
                "include" if depth < DEEPEST => {
                    for path in value.split_whitespace().flat_map(|one| found(files, one)) {
                        let text = files.text(&path).unwrap_or_default();
                        // A `Match` block in an included file ends with that file.
                        let mut inside = conditions.clone();
                        self.add(files, &text, &mut inside, depth + 1);
                    }
                }
                "match" => *conditions = conditions_of(value),
                key => self.lines.push(Line {
                    conditions: conditions.clone(),
                    key: key.to_owned(),
                    value: value.trim_matches('"').to_owned(),
                }),
            }
        }
    }

    /// Returns the value of a keyword. `who` is `None` before the user is known.
    pub fn value(&self, key: &str, who: Option<MatchUser<'_>>) -> Option<&str> {
        let fits = |line: &&Line| line.key == key && holds(&line.conditions, who);
        self.lines.iter().find(fits).map(|line| line.value.as_str())
    }

    pub(super) fn values<'a>(
        &'a self,
        key: &'a str,
        who: Option<MatchUser<'a>>,
    ) -> impl Iterator<Item = &'a str> {
        let lines = self.lines.iter().filter(move |line| line.key == key);
        let lines = lines.filter(move |line| holds(&line.conditions, who));
        lines.map(|line| line.value.as_str())
    }

    /// Returns whether a keyword is set to `yes`.
    pub fn is_on(&self, key: &str, who: Option<MatchUser<'_>>, default: bool) -> bool {
        let value = self.value(key, who);
        value.map_or(default, |value| value.eq_ignore_ascii_case("yes"))
    }

    /// Returns the value of a keyword as a number.
    pub fn number(&self, key: &str, who: Option<MatchUser<'_>>, default: u64) -> u64 {
        let value = self.value(key, who).and_then(|value| value.parse().ok());
        value.unwrap_or(default)
    }

    /// Returns `LoginGraceTime`, or `None` if it is unlimited.
    pub fn grace_time(&self) -> Option<Duration> {
        let value = self.value("logingracetime", None).and_then(time);
        let value = value.unwrap_or(Duration::from_secs(120));
        (!value.is_zero()).then_some(value)
    }

    /// Returns the limit on unauthenticated connections.
    pub fn max_startups(&self) -> MaxStartups {
        let value = self.value("maxstartups", None).and_then(MaxStartups::parse);
        value.unwrap_or(MaxStartups {
            start: 10,
            rate: 30,
            full: 100,
        })
    }

    /// Returns whether keyboard-interactive authentication is offered.
    pub(super) fn asks_interactively(&self, who: Option<MatchUser<'_>>) -> bool {
        let old = self.is_on("challengeresponseauthentication", who, true);
        self.is_on("kbdinteractiveauthentication", who, old)
    }

    /// Returns whether `AcceptEnv` allows a variable.
    pub(super) fn accepts_variable(&self, name: &str, who: Option<MatchUser<'_>>) -> bool {
        let patterns = self
            .values("acceptenv", who)
            .flat_map(str::split_whitespace);
        patterns.into_iter().any(|pattern| matches(pattern, name))
    }

    /// Returns whether `AllowUsers`, `DenyUsers`, `AllowGroups` and `DenyGroups` permit a login.
    pub fn lets_in(&self, who: MatchUser<'_>) -> bool {
        let says = |key: &str, names: &[&str]| {
            let words = self.values(key, Some(who)).flat_map(str::split_whitespace);
            let mut words = words.peekable();
            let is_said = words.peek().is_some();
            let is_named = words.any(|word| names.iter().any(|name| matches(word, name)));
            (is_said, is_named)
        };
        let groups: Vec<&str> = who.groups.iter().map(String::as_str).collect();
        let user = [who.user];
        let (_, denied) = says("denyusers", &user);
        let (_, group_denied) = says("denygroups", &groups);
        let (is_listed, allowed) = says("allowusers", &user);
        let (is_group_listed, group_allowed) = says("allowgroups", &groups);
        !denied && !group_denied && (!is_listed || allowed) && (!is_group_listed || group_allowed)
    }
}

fn conditions_of(text: &str) -> Vec<(String, String)> {
    let mut words = text.split_whitespace();
    let mut all = Vec::new();
    while let Some(word) = words.next() {
        let key = word.to_ascii_lowercase();
        let value = match key.as_str() {
            "all" => String::new(),
            _ => words.next().unwrap_or_default().to_owned(),
        };
        all.push((key, value));
    }
    all
}

fn holds(conditions: &[(String, String)], who: Option<MatchUser<'_>>) -> bool {
    conditions.iter().all(|(key, value)| {
        let mut patterns = value.split(',');
        match (key.as_str(), who) {
            ("all", _) => true,
            ("user", Some(who)) => patterns.any(|pattern| matches(pattern, who.user)),
            ("group", Some(who)) => {
                patterns.any(|pattern| who.groups.iter().any(|name| matches(pattern, name)))
            }
            _ => false,
        }
    })
}

/// Expands an `Include` pattern to a sorted list of paths.
fn found(files: &Files, word: &str) -> Vec<String> {
    let word = match word.starts_with('/') {
        true => word.to_owned(),
        false => format!("/etc/ssh/{word}"),
    };
    let (directory, pattern) = crate::files::split(&word);
    let mut names = files
        .list(directory, &Credentials::root())
        .unwrap_or_default();
    names.retain(|name| matches(pattern, name));
    names.sort();
    let paths = names.into_iter().map(|name| format!("{directory}/{name}"));
    paths.collect()
}

/// Parses a duration in sshd_config(5) format: `30`, `2m`, `1h30m`.
fn time(text: &str) -> Option<Duration> {
    let mut seconds = 0;
    let mut number = String::new();
    for one in text.chars() {
        if one.is_ascii_digit() {
            number.push(one);
            continue;
        }
        let count: u64 = std::mem::take(&mut number).parse().ok()?;
        seconds += count
            * match one.to_ascii_lowercase() {
                's' => 1,
                'm' => 60,
                'h' => 3600,
                'd' => 86_400,
                'w' => 604_800,
                _ => return None,
            };
    }
    if !number.is_empty() {
        seconds += number.parse::<u64>().ok()?;
    }
    Some(Duration::from_secs(seconds))
}
