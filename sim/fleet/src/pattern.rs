//! Glob patterns, as used in `case`, parameter expansion and pathname expansion.

/// One element of a pattern: `*`, `?`, a literal or a bracket expression.
#[derive(Debug, Clone, PartialEq)]
enum Item {
    Any,
    One,
    Character(char),
    Set {
        is_negated: bool,
        ranges: Vec<(char, char)>,
        classes: Vec<&'static str>,
    },
}

/// A parsed glob pattern.
#[derive(Debug, Clone)]
pub struct Pattern(Vec<Item>);

const CLASSES: &[&str] = &[
    "alpha", "digit", "alnum", "upper", "lower", "space", "blank", "punct", "print", "graph",
    "cntrl", "xdigit",
];

/// Returns whether a character belongs to a POSIX character class.
pub fn is_in_class(one: char, class: &str) -> bool {
    match class {
        "alpha" => one.is_alphabetic(),
        "digit" => one.is_ascii_digit(),
        "alnum" => one.is_alphanumeric(),
        "upper" => one.is_uppercase(),
        "lower" => one.is_lowercase(),
        "space" => one.is_whitespace() || one == '\u{b}',
        "blank" => one == ' ' || one == '\t',
        "punct" => one.is_ascii_punctuation(),
        "print" => !one.is_control(),
        "graph" => !one.is_control() && one != ' ',
        "cntrl" => one.is_control(),
        "xdigit" => one.is_ascii_hexdigit(),
        _ => false,
    }
}

/// Returns whether `text` matches a glob pattern.
pub fn fits(pattern: &str, text: &str) -> bool {
    Pattern::new(pattern).matches(text)
}

impl Pattern {
    /// Parses a pattern. A backslash escapes the next character.
    pub fn new(text: &str) -> Self {
        let all: Vec<char> = text.chars().collect();
        let mut items = Vec::with_capacity(all.len());
        let mut at = 0;
        while let Some(one) = all.get(at) {
            at += 1;
            match one {
                '*' => {
                    if items.last() != Some(&Item::Any) {
                        items.push(Item::Any);
                    }
                }
                '?' => items.push(Item::One),
                '\\' if at < all.len() => {
                    items.push(Item::Character(all[at]));
                    at += 1;
                }
                '[' => match set(&all, at) {
                    Some((item, next)) => {
                        items.push(item);
                        at = next;
                    }
                    None => items.push(Item::Character('[')),
                },
                one => items.push(Item::Character(*one)),
            }
        }
        Self(items)
    }

    /// Returns whether the pattern matches all of `text`.
    pub fn matches(&self, text: &str) -> bool {
        let items = &self.0;
        let mut at = 0;
        let mut rest = text.chars();
        let mut back: Option<(usize, std::str::Chars<'_>)> = None;
        loop {
            if items.get(at) == Some(&Item::Any) {
                at += 1;
                back = Some((at, rest.clone()));
                continue;
            }
            let mut next = rest.clone();
            match (items.get(at), next.next()) {
                (None, None) => return true,
                (Some(item), Some(one)) if item.fits(one) => {
                    at += 1;
                    rest = next;
                }
                (_, _) => match &mut back {
                    // Backtrack: the last `*` consumes one more character.
                    Some((start, from)) => {
                        if from.next().is_none() {
                            return false;
                        }
                        at = *start;
                        rest = from.clone();
                    }
                    None => return false,
                },
            }
        }
    }

    /// Returns the length of the shortest or longest matching prefix.
    pub fn prefix(&self, text: &str, is_longest: bool) -> Option<usize> {
        let ends = text
            .char_indices()
            .map(|(at, one)| (one, at + one.len_utf8()));
        reach(self.0.iter(), 0, ends, is_longest)
    }

    /// Returns the offset of the shortest or longest matching suffix.
    pub fn suffix(&self, text: &str, is_longest: bool) -> Option<usize> {
        let starts = text.char_indices().rev().map(|(at, one)| (one, at));
        reach(self.0.iter().rev(), text.len(), starts, is_longest)
    }
}

/// Returns the offset at which a match from `start` ends. `steps` yields each character and the offset past it.
///
/// Tracks all alternatives at once, like an NFA. Scripts split long texts line by line, and trying
/// each length separately would take quadratic time.
fn reach<'a>(
    items: impl Iterator<Item = &'a Item>,
    start: usize,
    steps: impl Iterator<Item = (char, usize)>,
    is_longest: bool,
) -> Option<usize> {
    let items: Vec<&Item> = items.collect();
    let is_star = |at: usize| items.get(at) == Some(&&Item::Any);
    // `ways` holds the active states as indices into `items`. A `*` may also match the empty string.
    let arrive = |ways: &mut Vec<usize>, at: usize| {
        for place in at..=at + usize::from(is_star(at)) {
            if !ways.contains(&place) {
                ways.push(place);
            }
        }
    };
    let mut ways = Vec::new();
    arrive(&mut ways, 0);
    let mut found = ways.contains(&items.len()).then_some(start);
    for (one, place) in steps {
        if ways.is_empty() || (found.is_some() && !is_longest) {
            break;
        }
        let mut next = Vec::with_capacity(ways.len());
        for at in ways {
            if is_star(at) {
                arrive(&mut next, at);
            } else if items.get(at).is_some_and(|item| item.fits(one)) {
                arrive(&mut next, at + 1);
            }
        }
        ways = next;
        if ways.contains(&items.len()) {
            found = Some(place);
        }
    }
    found
}

impl Item {
    fn fits(&self, one: char) -> bool {
        match self {
            Self::Any => false,
            Self::One => true,
            Self::Character(wanted) => *wanted == one,
            Self::Set {
                is_negated,
                ranges,
                classes,
            } => {
                let is_in = ranges.iter().any(|(from, to)| (*from..=*to).contains(&one))
                    || classes.iter().any(|class| is_in_class(one, class));
                is_in != *is_negated
            }
        }
    }
}

/// Parses a bracket expression, starting after `[`. Returns it and the index after `]`.
fn set(all: &[char], start: usize) -> Option<(Item, usize)> {
    let mut at = start;
    let is_negated = matches!(all.get(at), Some('!' | '^'));
    at += usize::from(is_negated);
    let first = at;
    let (mut ranges, mut classes) = (Vec::new(), Vec::new());
    loop {
        let one = *all.get(at)?;
        if one == ']' && at > first {
            let item = Item::Set {
                is_negated,
                ranges,
                classes,
            };
            return Some((item, at + 1));
        }
        if one == '[' && all.get(at + 1) == Some(&':') {
            let rest: String = all[at + 2..].iter().take(12).collect();
            if let Some(class) = CLASSES.iter().find(|class| {
                rest.strip_prefix(**class)
                    .is_some_and(|rest| rest.starts_with(":]"))
            }) {
                classes.push(*class);
                at += class.len() + 4;
                continue;
            }
        }
        let (from, next) = member(all, at)?;
        at = next;
        let is_range = all.get(at) == Some(&'-') && all.get(at + 1).is_some_and(|one| *one != ']');
        if is_range {
            let (to, next) = member(all, at + 1)?;
            ranges.push((from, to));
            at = next;
        } else {
            ranges.push((from, from));
        }
    }
}

fn member(all: &[char], at: usize) -> Option<(char, usize)> {
    match all.get(at)? {
        '\\' => Some((*all.get(at + 1)?, at + 2)),
        one => Some((*one, at + 1)),
    }
}
