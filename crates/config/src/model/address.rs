//! Parsing and validation of host names, IP addresses and networks.

use std::fmt;
use std::net::IpAddr;

use ipnet::IpNet;

/// The reason why a string is not a valid host address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum AddressError {
    #[error("must not be empty")]
    Empty,
    #[error("must not contain a port")]
    Port,
    #[error("must be written without brackets")]
    Brackets,
    #[error("is neither a host name nor an IP address")]
    Other,
}

/// Checks that `text` is a host name (RFC 1123) or an IP address.
pub(crate) fn check(text: &str) -> Result<(), AddressError> {
    if text.is_empty() {
        return Err(AddressError::Empty);
    }
    if text.parse::<IpAddr>().is_ok() || is_host_name(text) {
        return Ok(());
    }
    let inner = text.strip_prefix('[').and_then(|rest| rest.split_once(']'));
    if let Some((inner, rest)) = inner {
        let is_port = rest.starts_with(':');
        return Err(match inner.parse::<IpAddr>() {
            Ok(_) if is_port => AddressError::Port,
            Ok(_) if rest.is_empty() => AddressError::Brackets,
            Ok(_) | Err(_) => AddressError::Other,
        });
    }
    match text.rsplit_once(':') {
        Some((host, port)) if port.parse::<u16>().is_ok() && check(host).is_ok() => {
            Err(AddressError::Port)
        }
        _ => Err(AddressError::Other),
    }
}

/// Returns whether `text` is a valid DNS label. The length is not checked.
pub fn is_label(text: &str) -> bool {
    let is_inner = |c: char| c.is_ascii_alphanumeric() || c == '-';
    !text.is_empty() && text.chars().all(is_inner) && !text.starts_with('-') && !text.ends_with('-')
}

fn is_host_name(text: &str) -> bool {
    let is_label = |label: &str| label.len() <= 63 && is_label(label);
    // Treat a name that ends in a number as a mistyped IP address (`10.0.0.300`).
    let last = text.rsplit('.').next().unwrap_or_default();
    let is_number = text.contains('.') && last.chars().all(|c| c.is_ascii_digit());
    text.len() <= 253 && text.split('.').all(is_label) && !is_number
}

/// Normalizes an address so that equal addresses compare equal as strings.
pub(crate) fn canonical(text: &str) -> String {
    text.parse::<IpAddr>()
        .map_or_else(|_| text.to_lowercase(), |address| address.to_string())
}

/// Formats an address for use in a URL, enclosing an IPv6 address in brackets.
pub(crate) fn in_url(address: &str) -> String {
    match address.parse::<IpAddr>() {
        Ok(IpAddr::V6(address)) => format!("[{address}]"),
        Ok(IpAddr::V4(_)) | Err(_) => address.to_owned(),
    }
}

/// A network such as `10.0.0.0/8`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Network(IpNet);

impl Network {
    /// Parses CIDR notation.
    pub fn parse(text: &str) -> Option<Self> {
        text.parse().ok().map(Self)
    }

    pub fn prefix_length(self) -> u32 {
        self.0.prefix_len().into()
    }

    /// A prefix that is too long gives a network of one address.
    pub(crate) fn v4(address: u32, prefix: u32) -> Self {
        Self::new(IpAddr::V4(address.into()), prefix)
    }

    fn new(address: IpAddr, prefix: u32) -> Self {
        let prefix = u8::try_from(prefix).unwrap_or(u8::MAX);
        IpNet::new(address, prefix).map_or(Self::host(address), Self)
    }

    /// Creates a network that contains only `address`.
    pub fn host(address: IpAddr) -> Self {
        Self(address.into())
    }

    /// Returns the start of this network: the smallest part with `count` subnets of the prefix length
    /// `size`, or the whole network if it has fewer.
    #[must_use]
    pub fn first_subnets(self, size: u32, count: u32) -> Self {
        if self.0.addr().is_ipv6() {
            return self;
        }
        let prefix = size.saturating_sub(count.next_power_of_two().trailing_zeros());
        Self::new(self.0.network(), prefix.max(self.prefix_length()))
    }

    pub fn contains(self, address: IpAddr) -> bool {
        self.0.contains(&address)
    }

    /// Returns whether the two networks have any address in common.
    pub fn overlaps(self, other: Self) -> bool {
        self.0.contains(&other.0) || other.0.contains(&self.0)
    }
}

impl fmt::Display for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_names_and_addresses() {
        for text in [
            "10.0.0.1",
            "::1",
            "fd00::1",
            "a",
            "a-b.example.net",
            "1a.b",
            "localhost",
        ] {
            assert_eq!(check(text), Ok(()), "{text}");
        }
        for (text, error) in [
            ("", AddressError::Empty),
            ("10.0.0.1:22", AddressError::Port),
            ("host:22", AddressError::Port),
            ("[::1]:22", AddressError::Port),
            ("[::1]", AddressError::Brackets),
            ("10.0.0.300", AddressError::Other),
            ("10.0.1", AddressError::Other),
            ("a_b", AddressError::Other),
            ("-a", AddressError::Other),
            ("a.", AddressError::Other),
            ("user@host", AddressError::Other),
            ("ssh://host", AddressError::Other),
        ] {
            assert_eq!(check(text), Err(error), "{text}");
        }
        assert!(check(&"a".repeat(64)).is_err());
    }

    #[test]
    fn the_first_subnets_stay_inside_their_network() {
        for (network, size, expected) in [
            ("10.0.0.0/8", 24, "10.0.0.0/20"),
            ("10.9.8.7/8", 26, "10.0.0.0/22"),
            ("10.1.0.0/22", 24, "10.1.0.0/22"),
            ("10.1.0.0/16", 0, "10.1.0.0/16"),
            ("10.1.0.0/16", 99, "10.1.0.0/32"),
        ] {
            let first = Network::parse(network).unwrap().first_subnets(size, 16);

            assert_eq!(first.to_string(), expected);
        }
    }

    #[test]
    fn networks_overlap_if_one_contains_the_other() {
        for (a, b, overlap) in [
            ("10.0.0.0/8", "10.244.0.0/16", true),
            ("10.244.0.0/16", "10.0.0.0/8", true),
            ("192.168.0.0/16", "10.0.0.0/8", false),
            ("0.0.0.0/0", "10.0.0.0/8", true),
            ("10.1.2.3/16", "10.1.9.9/24", true),
            ("fd00::/8", "fd00:1::/32", true),
            ("::/0", "10.0.0.0/8", false),
        ] {
            let (a, b) = (Network::parse(a).unwrap(), Network::parse(b).unwrap());
            assert_eq!(a.overlaps(b), overlap, "{a:?} {b:?}");
        }
        for text in [
            "10.0.0.0",
            "10.0.0.0/33",
            "10.0.0/8",
            "x/8",
            "10.0.0.0/+8",
            "10.0.0.0/",
        ] {
            assert_eq!(Network::parse(text), None, "{text}");
        }
    }
}
