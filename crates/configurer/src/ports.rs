//! Tests ports between hosts: the input and output of the test script, and firewall hints.

use std::fmt;
use std::net::IpAddr;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Protocol {
    Tcp,
    Udp,
}

/// A port and protocol, displayed in firewall notation: `2377/tcp`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Port {
    pub number: u16,
    pub protocol: Protocol,
}

impl Port {
    pub const fn tcp(number: u16) -> Self {
        let protocol = Protocol::Tcp;
        Self { number, protocol }
    }

    pub const fn udp(number: u16) -> Self {
        let protocol = Protocol::Udp;
        Self { number, protocol }
    }
}

impl fmt::Display for Port {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let protocol = match self.protocol {
            Protocol::Tcp => "tcp",
            Protocol::Udp => "udp",
        };
        write!(f, "{}/{protocol}", self.number)
    }
}

/// An instruction for the script, sent as one line of stdin.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Order<'a> {
    /// Listens on all given ports. If any port is in use, listens on none of them.
    Listen(Protocol, &'a [u16]),
    /// Connects to ports at an address.
    Dial(&'a str, &'a [Port]),
    /// Waits for all connection attempts to finish.
    Wait,
}

impl fmt::Display for Order<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Listen(protocol, ports) => {
                f.write_str(match protocol {
                    Protocol::Tcp => "tcp",
                    Protocol::Udp => "udp",
                })?;
                ports.iter().try_for_each(|port| write!(f, " {port}"))?;
            }
            Self::Dial(address, ports) => {
                write!(f, "dial {address}")?;
                ports.iter().try_for_each(|port| write!(f, " {port}"))?;
            }
            Self::Wait => f.write_str("wait")?,
        }
        f.write_str("\n")
    }
}

/// An event that the script reports.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ListenerEvent {
    /// The host has no program that can listen on ports.
    CannotListen,
    /// The host is listening on this port.
    Listens(u16),
    /// The host cannot listen on this port, for the given reason.
    Refused(u16, String),
    /// The host has started connecting to this address.
    Dials(String),
    /// A connection to this address and port succeeded.
    Open(String, u16),
    /// A connection to this address and port failed, for the given reason.
    Barred(String, u16, String),
    /// A datagram arrived on this port from the named host.
    Came(u16, String),
    /// All connection attempts have finished or timed out.
    Dialled,
}

impl ListenerEvent {
    /// Parses a line of output. Returns `None` for unrelated lines.
    pub fn read(line: &str) -> Option<Self> {
        // systemd 230 to 252 prints `Listening on [::]:2377 as 3.`
        if let Some(rest) = line.strip_prefix("Listening on ") {
            let (address, _) = rest.split_once(" as ")?;
            return Some(Self::Listens(port_of(address)?));
        }
        // `Failed to listen on [::]:2377: Address already in use`
        if let Some(rest) = line.strip_prefix("Failed to listen on ") {
            let (address, why) = rest.split_once(": ")?;
            return Some(Self::Refused(port_of(address)?, why.to_owned()));
        }
        // `bash: /dev/tcp/10.0.0.1/2377: Connection refused`
        if let Some((_, rest)) = line.split_once(": /dev/tcp/") {
            let (place, why) = rest.split_once(": ")?;
            let (address, port) = place.rsplit_once('/')?;
            let port = port.parse().ok()?;
            return Some(Self::Barred(address.to_owned(), port, why.to_owned()));
        }
        let words: Vec<&str> = line.split(' ').collect();
        Some(match words[..] {
            ["cannot", "listen"] => Self::CannotListen,
            ["dialling", address] => Self::Dials(address.to_owned()),
            ["open", address, port] => Self::Open(address.to_owned(), port.parse().ok()?),
            ["came", port, name] => Self::Came(port.parse().ok()?, name.to_owned()),
            ["dialled"] => Self::Dialled,
            _ => return None,
        })
    }
}

fn port_of(address: &str) -> Option<u16> {
    address.rsplit_once(':')?.1.parse().ok()
}

/// Returns a command line that root can run to open the ports to `sources`, and to nothing else.
/// Without a list, the command takes addresses or networks from the variable `NODES`.
pub fn allow(firewall: Firewall, ports: &[Port], sources: Option<&[IpAddr]>) -> String {
    let sources = sources.map_or("${NODES:?}".to_owned(), |sources| {
        let addresses: Vec<_> = sources.iter().map(IpAddr::to_string).collect();
        addresses.join(" ")
    });
    let rules = match firewall {
        Firewall::Firewalld => firewalld_rules(ports),
        Firewall::Ufw => ufw_rules(ports),
    };
    format!("for ip in {sources}; do {rules}; done")
}

/// Adds each rule to the running and to the stored settings. A reload would remove the engine's
/// rules for published ports.
fn firewalld_rules(ports: &[Port]) -> String {
    let ports: Vec<_> = ports.iter().map(Port::to_string).collect();
    format!(
        "case $ip in *:*) v=6;; *) v=4;; esac; for p in {}; do \
         r=\"rule family=ipv$v source address=$ip port port=${{p%/*}} protocol=${{p#*/}} accept\"; \
         firewall-cmd --add-rich-rule=\"$r\"; \
         firewall-cmd --permanent --add-rich-rule=\"$r\"; done",
        ports.join(" ")
    )
}

fn ufw_rules(ports: &[Port]) -> String {
    let rules = [(Protocol::Tcp, "tcp"), (Protocol::Udp, "udp")];
    let rules = rules.into_iter().filter_map(|(protocol, name)| {
        let of_it = ports.iter().filter(|port| port.protocol == protocol);
        let numbers: Vec<String> = of_it.map(|port| port.number.to_string()).collect();
        let list = numbers.join(",");
        (!list.is_empty()).then(|| format!("ufw allow from $ip to any port {list} proto {name}"))
    });
    rules.collect::<Vec<_>>().join("; ")
}

/// A host firewall for which launchpad can suggest commands.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Firewall {
    Firewalld,
    Ufw,
}

impl fmt::Display for Firewall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Firewalld => "firewalld",
            Self::Ufw => "ufw",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_each_instruction_as_one_line() {
        let ports = [Port::tcp(2377), Port::udp(4789)];

        let text = format!(
            "{}{}{}",
            Order::Listen(Protocol::Tcp, &[443, 2377]),
            Order::Dial("fd00::1", &ports),
            Order::Wait
        );

        assert_eq!(text, "tcp 443 2377\ndial fd00::1 2377/tcp 4789/udp\nwait\n");
    }

    #[test]
    fn parses_systemd_and_bash_output() {
        let barred = |address: &str, port, why: &str| {
            Some(ListenerEvent::Barred(
                address.to_owned(),
                port,
                why.to_owned(),
            ))
        };
        // Recorded with systemd 252 and bash 5.2.
        for (line, said) in [
            (
                "Listening on [::]:2377 as 3.",
                Some(ListenerEvent::Listens(2377)),
            ),
            (
                "Listening on 0.0.0.0:443 as 4.",
                Some(ListenerEvent::Listens(443)),
            ),
            (
                "Failed to listen on [::]:443: Address already in use",
                Some(ListenerEvent::Refused(
                    443,
                    "Address already in use".to_owned(),
                )),
            ),
            ("Communication attempt on fd 3.", None),
            ("Execing sleep (sleep 600)", None),
            ("bash: connect: Connection refused", None),
            (
                "bash: /dev/tcp/127.0.0.1/47002: Connection refused",
                barred("127.0.0.1", 47002, "Connection refused"),
            ),
            (
                "bash: line 9: /dev/tcp/fd00::1/1: No route to host",
                barred("fd00::1", 1, "No route to host"),
            ),
            (
                "open 10.0.0.1 2377",
                Some(ListenerEvent::Open("10.0.0.1".to_owned(), 2377)),
            ),
            (
                "came 4789 17",
                Some(ListenerEvent::Came(4789, "17".to_owned())),
            ),
            ("came 4789 17 and more", None),
            ("", None),
        ] {
            assert_eq!(ListenerEvent::read(line), said, "{line}");
        }
    }

    /// Returns the calls that a shell makes for the command that opens two ports.
    #[cfg(unix)]
    fn calls(firewall: Firewall, sources: Option<&[IpAddr]>) -> Vec<String> {
        let command = allow(firewall, &[Port::tcp(2377), Port::udp(4789)], sources);
        let aliases = "alias ufw=echo firewall-cmd=echo";
        let output = std::process::Command::new("sh")
            .args(["-c", &format!("{aliases}\n{command}")])
            .env_remove("NODES")
            .output();
        let text = String::from_utf8(output.unwrap().stdout).unwrap();
        text.lines().map(str::to_owned).collect()
    }

    #[test]
    #[cfg(unix)]
    fn opens_ports_only_to_the_sources_and_does_not_reload_firewalld() {
        let sources = ["10.0.0.1", "fd00::2"].map(|address| address.parse().unwrap());

        let ufw = calls(Firewall::Ufw, Some(&sources[..1]));
        let firewalld = calls(Firewall::Firewalld, Some(&sources));

        assert_eq!(
            ufw,
            [
                "allow from 10.0.0.1 to any port 2377 proto tcp",
                "allow from 10.0.0.1 to any port 4789 proto udp"
            ]
        );
        let mut expected = Vec::new();
        for source in [
            "ipv4 source address=10.0.0.1",
            "ipv6 source address=fd00::2",
        ] {
            for port in ["2377 protocol=tcp", "4789 protocol=udp"] {
                let flag = format!("--add-rich-rule=rule family={source} port port={port} accept");
                expected.extend([flag.clone(), format!("--permanent {flag}")]);
            }
        }
        assert_eq!(firewalld, expected);
    }

    #[test]
    #[cfg(unix)]
    fn opens_nothing_until_the_sources_are_set() {
        assert!(calls(Firewall::Ufw, None).is_empty());
        assert!(calls(Firewall::Firewalld, None).is_empty());
    }
}
