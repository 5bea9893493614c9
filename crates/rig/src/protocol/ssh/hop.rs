//! The route to a host, as a chain of jump hosts.

use super::config::{JumpSpec, Proxy};
use crate::connection::SshEndpoint;

/// A host on a route, linked to the hops before it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Hop {
    /// The host. Its bastion is stored in `before`.
    pub(super) endpoint: SshEndpoint,
    /// Where the host is configured.
    pub(super) named_in: NamedIn,
    /// The previous hop. Even if this is `None`, ssh_config may specify a jump host.
    pub(super) before: Option<Box<Hop>>,
}

/// Where a host is configured. This determines the default login user.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum NamedIn {
    /// In `launchpad.yaml`. The default user is root.
    Configuration,
    /// In a ProxyJump of ssh_config. The default user is the local user.
    SshConfig,
}

impl Hop {
    /// Returns the route to a host as configured in `launchpad.yaml`.
    pub(super) fn to(endpoint: &SshEndpoint) -> Self {
        let before = endpoint
            .bastion
            .as_deref()
            .map(|one| Box::new(Self::to(one)));
        Self {
            endpoint: SshEndpoint {
                bastion: None,
                ..endpoint.clone()
            },
            named_in: NamedIn::Configuration,
            before,
        }
    }

    /// Builds a route from ProxyJump hosts, given in connection order.
    fn over(jumps: &[JumpSpec]) -> Option<Self> {
        jumps.iter().fold(None, |before, jump| {
            Some(Self {
                endpoint: SshEndpoint {
                    address: jump.host.clone(),
                    port: jump.port,
                    user: jump.user.clone(),
                    key_path: None,
                    host_key: None,
                    bastion: None,
                },
                named_in: NamedIn::SshConfig,
                before: before.map(Box::new),
            })
        })
    }

    /// Returns the previous hop. `launchpad.yaml` overrides ssh_config. In a ProxyJump list, only
    /// the first host may have its own route.
    pub(super) fn before(&self, proxy: &Proxy) -> Option<Self> {
        match (&self.before, proxy) {
            (Some(before), _) => Some((**before).clone()),
            (None, Proxy::Jump(jumps)) => Self::over(jumps),
            (None, Proxy::None | Proxy::Command(_)) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn endpoint(address: &str, bastion: Option<SshEndpoint>) -> SshEndpoint {
        SshEndpoint {
            address: address.to_owned(),
            port: None,
            user: None,
            key_path: None,
            host_key: None,
            bastion: bastion.map(Box::new),
        }
    }

    fn jump(host: &str) -> JumpSpec {
        JumpSpec {
            user: None,
            host: host.to_owned(),
            port: Some(2222),
        }
    }

    fn names(hop: Option<Hop>) -> Vec<String> {
        let mut names = Vec::new();
        let mut next = hop;
        while let Some(hop) = next {
            names.push(hop.endpoint.address.clone());
            next = hop.before.map(|before| *before);
        }
        names
    }

    #[test]
    fn configured_bastion_overrides_ssh_config() {
        let jumps = Proxy::Jump(vec![jump("j")]);
        let host = Hop::to(&endpoint(
            "h",
            Some(endpoint("b", Some(endpoint("a", None)))),
        ));

        assert_eq!(names(host.before(&jumps)), ["b", "a"]);
        assert_eq!(names(Hop::to(&endpoint("h", None)).before(&jumps)), ["j"]);
        assert_eq!(
            names(Hop::to(&endpoint("h", None)).before(&Proxy::None)),
            [""; 0]
        );
    }

    #[test]
    fn jump_hosts_keep_their_order() {
        let jumps = Proxy::Jump(vec![jump("first"), jump("second")]);

        let last = Hop::to(&endpoint("h", None)).before(&jumps);

        assert_eq!(last.as_ref().unwrap().named_in, NamedIn::SshConfig);
        assert_eq!(names(last), ["second", "first"]);
    }

    #[test]
    fn hop_equality_includes_the_route() {
        let route = |first: &str| Hop::to(&endpoint("b", Some(endpoint(first, None))));

        assert_eq!(route("a"), route("a"));
        assert_ne!(route("a"), route("c"));
    }
}
