//! Parses host lists such as `10.0.0.11`, `10.0.0.11-10.0.0.15`, `node[01-05].example.com` or
//! `ops@10.0.0.1:2222`.

use std::net::IpAddr;

use super::StarterError;
use crate::model::address;
use crate::model::host::Role;
use crate::parsing::parse::MAX_HOSTS;

/// A host from a host list or an inventory.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ListedHost {
    /// The alias in an inventory, if the inventory also has an address.
    pub name: Option<String>,
    pub address: String,
    pub user: Option<String>,
    /// The SSH port.
    pub port: Option<u16>,
    /// The path of the private key.
    pub key: Option<String>,
    /// The role, if the list specifies one.
    pub role: Option<Role>,
    /// Whether this is the machine that runs launchpad.
    pub is_local: bool,
}

/// Parses a list of hosts separated by commas or whitespace.
///
/// # Errors
///
/// Fails on the first invalid or duplicate host, or if there are too many hosts.
pub fn parse_hosts(text: &str) -> Result<Vec<ListedHost>, StarterError> {
    let mut found: Vec<ListedHost> = Vec::new();
    for word in words(text) {
        found.extend(hosts(&word)?);
        check_count(found.len())?;
    }
    for (index, host) in found.iter().enumerate() {
        let is_same = |other: &ListedHost| other.address == host.address && other.port == host.port;
        if found[..index].iter().any(is_same) {
            return Err(invalid_host(&host.address, "it is listed twice"));
        }
    }
    Ok(found)
}

pub(super) fn check_count(count: usize) -> Result<(), StarterError> {
    if count > MAX_HOSTS {
        return Err(StarterError::TooMany(MAX_HOSTS));
    }
    Ok(())
}

/// Splits a list at commas and whitespace, except inside brackets.
fn words(text: &str) -> Vec<String> {
    let mut found = vec![String::new()];
    let mut is_inside = false;
    for c in text.chars() {
        match c {
            '[' => is_inside = true,
            ']' => is_inside = false,
            _ => {}
        }
        let is_gap = !is_inside && (c == ',' || c.is_whitespace());
        match found.last_mut() {
            Some(last) if !is_gap => last.push(c),
            _ => found.push(String::new()),
        }
    }
    found.retain(|word| !word.is_empty());
    found
}

fn invalid_host(text: &str, why: &str) -> StarterError {
    StarterError::Host {
        text: crate::text::shown::short(text),
        why: why.to_owned(),
    }
}

/// Parses one list entry: `[USER@]HOSTS[:PORT]`.
fn hosts(word: &str) -> Result<Vec<ListedHost>, StarterError> {
    expanded(word)?.into_iter().map(checked).collect()
}

/// Parses an entry that must be a single host: `[USER@]HOST[:PORT]`.
pub(super) fn host(word: &str) -> Result<ListedHost, StarterError> {
    match <[ListedHost; 1]>::try_from(expanded(word)?) {
        Ok([host]) => checked(host),
        Err(_several) => Err(invalid_host(word, "expected one address, not a range")),
    }
}

fn checked(host: ListedHost) -> Result<ListedHost, StarterError> {
    address::check(&host.address)
        .map_err(|error| invalid_host(&host.address, &error.to_string()))?;
    Ok(host)
}

/// Expands an entry into hosts. The names are not validated, because they may be inventory aliases.
pub(super) fn expanded(word: &str) -> Result<Vec<ListedHost>, StarterError> {
    let (user, rest) = match word.rsplit_once('@') {
        Some((user, rest)) => (Some(user), rest),
        None => (None, word),
    };
    if user.is_some_and(|user| user.is_empty() || user.contains([':', '@'])) {
        return Err(invalid_host(
            word,
            "expected a user name without a password before the `@`",
        ));
    }
    let (names, port) = port(rest).ok_or_else(|| invalid_host(word, "the port is not a number"))?;
    let host = |address| ListedHost {
        address,
        user: user.map(str::to_owned),
        port,
        ..ListedHost::default()
    };
    Ok(addresses(names)?.into_iter().map(host).collect())
}

/// Splits off the port. An IPv6 address can only have a port if the address is in brackets.
fn port(text: &str) -> Option<(&str, Option<u16>)> {
    let inner = text.strip_prefix('[').and_then(|rest| rest.split_once(']'));
    let is_address = |inner: &str| inner.contains(':') && inner.parse::<IpAddr>().is_ok();
    if let Some((inner, rest)) = inner.filter(|(inner, _)| is_address(inner)) {
        return match rest.strip_prefix(':') {
            Some(port) => Some((inner, Some(port.parse().ok().filter(|port| *port > 0)?))),
            None => rest.is_empty().then_some((inner, None)),
        };
    }
    match text.rsplit_once(':') {
        Some((names, port)) if !names.contains(':') && !port.contains(']') => {
            Some((names, Some(port.parse().ok().filter(|port| *port > 0)?)))
        }
        _ => Some((text, None)),
    }
}

/// Expands a range into addresses. Any other input is returned as a single address.
fn addresses(text: &str) -> Result<Vec<String>, StarterError> {
    if let Some((before, rest)) = text.split_once('[') {
        let (range, after) = rest
            .split_once(']')
            .ok_or_else(|| invalid_host(text, "a bracket is not closed"))?;
        let mut found = Vec::new();
        for number in
            numbers(range).ok_or_else(|| invalid_host(text, "write a range like `[01-05]`"))?
        {
            found.extend(addresses(&format!("{before}{number}{after}"))?);
            check_count(found.len())?;
        }
        return Ok(found);
    }
    let ends = text.split_once('-').and_then(|(first, last)| {
        let first: IpAddr = first.parse().ok()?;
        Some((first, last))
    });
    match ends {
        Some((first, last)) => between(first, last).ok_or_else(|| {
            invalid_host(text, "a range must go from a lower address to a higher one")
        })?,
        None => Ok(vec![text.to_owned()]),
    }
}

/// Expands a numeric range (`01-05`, `1:3`, `1:9:2`, `1,4-6`) or a letter range (`a-f`). Numbers
/// are zero-padded to the width of the lower bound.
fn numbers(text: &str) -> Option<Vec<String>> {
    let mut found = Vec::new();
    for part in text.split(',') {
        let mut ends = part.split(['-', ':']);
        let first = ends.next()?;
        let last = ends.next().unwrap_or(first);
        let step: usize = ends.next().map_or(Some(1), |step| step.parse().ok())?;
        if step == 0 || ends.next().is_some() {
            return None;
        }
        if let (Some(first), Some(last)) = (letter(first), letter(last)) {
            if first > last || first.is_lowercase() != last.is_lowercase() {
                return None;
            }
            found.extend((first..=last).step_by(step).map(String::from));
            continue;
        }
        let is_number = |text: &str| !text.is_empty() && text.chars().all(|c| c.is_ascii_digit());
        if !is_number(first) || !is_number(last) {
            return None;
        }
        let (low, high): (usize, usize) = (first.parse().ok()?, last.parse().ok()?);
        if low > high {
            return None;
        }
        let width = first.len();
        // One more than the limit is enough for the caller to report it.
        let room = (MAX_HOSTS + 1).saturating_sub(found.len());
        let numbers = (low..=high).step_by(step).take(room);
        found.extend(numbers.map(|number| format!("{number:0width$}")));
    }
    Some(found)
}

/// Returns the letter if `text` is a single ASCII letter.
fn letter(text: &str) -> Option<char> {
    let mut chars = text.chars();
    let first = chars.next().filter(char::is_ascii_alphabetic);
    first.filter(|_| chars.next().is_none())
}

/// Returns all addresses from `first` to `last`. `last` may be a single octet (`10.0.0.11-15`).
fn between(first: IpAddr, last: &str) -> Option<Result<Vec<String>, StarterError>> {
    let last = match (first, last.parse::<u8>()) {
        (IpAddr::V4(first), Ok(part)) => {
            let [a, b, c, _] = first.octets();
            IpAddr::from([a, b, c, part])
        }
        _ => last.parse().ok()?,
    };
    let (low, high) = match (first, last) {
        (IpAddr::V4(low), IpAddr::V4(high)) => (low.to_bits().into(), high.to_bits().into()),
        (IpAddr::V6(low), IpAddr::V6(high)) => (low.to_bits(), high.to_bits()),
        (IpAddr::V4(_), IpAddr::V6(_)) | (IpAddr::V6(_), IpAddr::V4(_)) => return None,
    };
    if high < low {
        return None;
    }
    if high - low >= MAX_HOSTS as u128 {
        return Some(Err(StarterError::TooMany(MAX_HOSTS)));
    }
    let address = |bits: u128| match (first, u32::try_from(bits)) {
        (IpAddr::V4(_), Ok(bits)) => std::net::Ipv4Addr::from_bits(bits).to_string(),
        _ => std::net::Ipv6Addr::from_bits(bits).to_string(),
    };
    Some(Ok((low..=high).map(address).collect()))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn listed(text: &str) -> Vec<String> {
        let hosts = parse_hosts(text).unwrap();
        hosts.into_iter().map(|host| host.address).collect()
    }

    #[test]
    fn expands_host_ranges() {
        for (text, hosts) in [
            ("10.0.0.1", "10.0.0.1"),
            ("a, b c", "a b c"),
            (
                "10.0.0.254-10.0.1.1",
                "10.0.0.254 10.0.0.255 10.0.1.0 10.0.1.1",
            ),
            ("10.0.0.11-13", "10.0.0.11 10.0.0.12 10.0.0.13"),
            ("fd00::9-fd00::a", "fd00::9 fd00::a"),
            (
                "node[08-10].example.com",
                "node08.example.com node09.example.com node10.example.com",
            ),
            ("n[1:2]-r[1,3]", "n1-r1 n1-r3 n2-r1 n2-r3"),
            ("n[1:9:4] db-[a:c].x", "n1 n5 n9 db-a.x db-b.x db-c.x"),
            ("node-1,node-2", "node-1 node-2"),
            ("10.0.0.[1-2]", "10.0.0.1 10.0.0.2"),
            ("", ""),
        ] {
            assert_eq!(listed(text).join(" "), hosts, "{text}");
        }
    }

    #[test]
    fn parses_user_and_port() {
        let hosts = parse_hosts("ops@10.0.0.1-2:2222 [fd00::1]:22").unwrap();

        assert_eq!(hosts[1].address, "10.0.0.2");
        assert_eq!(
            (hosts[1].user.as_deref(), hosts[1].port),
            (Some("ops"), Some(2222))
        );
        assert_eq!(
            (hosts[2].address.as_str(), hosts[2].port),
            ("fd00::1", Some(22))
        );
    }

    #[test]
    fn rejects_invalid_hosts_with_a_reason() {
        for (text, why) in [
            ("10.0.0.300", "is neither a host name nor an IP address"),
            ("a_b", "is neither a host name nor an IP address"),
            ("10.0.0.9-10.0.0.1", "from a lower address to a higher one"),
            ("10.0.0.9-x", "from a lower address to a higher one"),
            ("n[3-1]", "write a range like"),
            ("n[a-C]", "write a range like"),
            ("n[1:9:0]", "write a range like"),
            ("n[1", "a bracket is not closed"),
            ("a:x", "the port is not a number"),
            ("a:0", "the port is not a number"),
            ("a,b,a", "it is listed twice"),
            ("me:pw@a", "without a password"),
            ("10.0.0.0-10.255.0.0", "more than 5000 hosts"),
            ("n[1-10000]", "more than 5000 hosts"),
            ("n[0-99]-[0-99]-[0-99]", "more than 5000 hosts"),
        ] {
            let message = parse_hosts(text).unwrap_err().to_string();
            assert!(message.contains(why), "{text}: {message}");
        }
    }

    proptest! {
        #[test]
        fn arbitrary_input_does_not_panic(text in "[0-9a-c.:@,\\[\\]\\- ]{0,24}") {
            let _ = parse_hosts(&text);
        }
    }
}
