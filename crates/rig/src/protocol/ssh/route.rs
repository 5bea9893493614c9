//! Connects to a host directly, through a bastion, or through a ProxyCommand.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;

use super::bastion::{BastionError, Connect};
use super::config::Proxy;
use super::connection::{DialFault, SshConnection};
use super::hop::Hop;
use super::proxy_command::{self, Running};
use super::quick_ack::QuickAck;
use super::{Inner, Resolved, dial};
use crate::connection::{
    ByteStream, ConnectError, Connection as _, Intermediary, LoginNotices, SshEndpoint,
};
use crate::protocol::console::{self, Console, NeedsTerminal, PROMPT_TIMEOUT};
use crate::protocol::handshakes::HandshakePermit;
use crate::protocol::target;

/// A stream to the server.
struct Transport {
    stream: Box<dyn ByteStream>,
    /// The server's address, for direct connections only.
    address: Option<IpAddr>,
    proxy: Option<Running>,
    permit: HandshakePermit,
}

/// Maximum number of jump hosts on a route.
const MAX_HOPS: usize = 8;

/// The route to a host, with the resolved settings of each hop.
pub(super) struct Route {
    pub(super) hop: Hop,
    pub(super) resolved: Resolved,
    /// The route to the previous hop.
    pub(super) before: Option<Arc<Route>>,
    pub(super) notices: LoginNotices,
}

impl Inner {
    /// Resolves the route to a host.
    ///
    /// # Errors
    ///
    /// Fails if ssh_config cannot be read or contains a ProxyJump cycle, which would deadlock.
    pub(super) fn route_to(&self, endpoint: &SshEndpoint) -> Result<Arc<Route>, ConnectError> {
        self.route_with_notices(endpoint, &LoginNotices::default())
    }

    /// Like [`Inner::route_to`], with a receiver for the messages of all servers on the route.
    pub(super) fn route_with_notices(
        &self,
        endpoint: &SshEndpoint,
        notices: &LoginNotices,
    ) -> Result<Arc<Route>, ConnectError> {
        self.route(Hop::to(endpoint), endpoint, MAX_HOPS, notices)
    }

    fn route(
        &self,
        hop: Hop,
        to: &SshEndpoint,
        left: usize,
        notices: &LoginNotices,
    ) -> Result<Arc<Route>, ConnectError> {
        let resolved = self.resolve(&hop)?;
        let before = match (hop.before(&resolved.config.proxy), left) {
            (None, _) => None,
            (Some(_), 0) => {
                return Err(ConnectError::TooManyJumps {
                    target: to.address.clone(),
                    most: MAX_HOPS,
                });
            }
            (Some(before), left) => Some(self.route(before, to, left - 1, notices)?),
        };
        Ok(Arc::new(Route {
            hop,
            resolved,
            before,
            notices: notices.clone(),
        }))
    }

    /// Connects to the host at the end of a route, and logs in.
    pub(super) fn connect(
        self: Arc<Self>,
        route: Arc<Route>,
    ) -> BoxFuture<'static, Result<SshConnection, ConnectError>> {
        async move {
            let prepared = self.prepared().remove(&route.hop);
            match prepared {
                Some(Ok(connection)) if connection.is_open() => Ok(connection),
                Some(Err(error)) => Err(error),
                Some(Ok(_)) | None => {
                    let attempt = self.connect_with(&route, None);
                    self.pacing.attempt(&route.resolved.target(), attempt).await
                }
            }
        }
        .boxed()
    }

    /// Connects to the hosts that use a ProxyCommand, one at a time and with the user's terminal,
    /// until a command does not need the user. [`Inner::connect`] returns the results.
    pub(super) async fn prepare_proxies(self: &Arc<Self>, routes: &[Arc<Route>]) {
        for route in routes.iter().map(|route| route.first()) {
            if !route.has_proxy_command() || self.prepared().contains_key(&route.hop) {
                continue;
            }
            let console = Console::default();
            let login = self.connect_with(route, Some(&console));
            let Some(result) = console.try_login(login).await else {
                return;
            };
            self.prepared().insert(route.hop.clone(), result);
            if !console.has_needed_user() {
                return;
            }
        }
    }

    async fn connect_with(
        self: &Arc<Self>,
        route: &Route,
        console: Option<&Console>,
    ) -> Result<SshConnection, ConnectError> {
        let resolved = &route.resolved;
        // A ProxyCommand may create the keys, so they are read when it has connected.
        let keys = match route.first().has_proxy_command() {
            true => None,
            false => Some(self.offer(resolved).await?),
        };
        let Transport {
            stream,
            address,
            proxy,
            permit: _permit,
        } = self.transport(route, console).await?;
        let limit = console.map_or(self.handshake_limit(resolved), |_| PROMPT_TIMEOUT);
        let set_up = self.set_up(stream, route, keys, address, limit);
        let result = tokio::select! {
            result = set_up => result,
            NeedsTerminal = console::attend(console, proxy.as_ref().and_then(|it| it.process_id)) => {
                Err(ConnectError::ProxyAsks { target: resolved.target() })
            }
        };
        match (result, proxy) {
            (Ok(connection), _) => {
                let names = route.through().into_iter().map(|one| one.name().to_owned());
                Ok(connection.with_jump_hosts(names.collect()))
            }
            (Err(error), None) => Err(error),
            (Err(error), Some(proxy)) => Err(with_proxy_error(error, &proxy, resolved).await),
        }
    }

    /// Returns the timeout for the handshake. As in `ssh`, ConnectTimeout covers it, too.
    fn handshake_limit(&self, resolved: &Resolved) -> Duration {
        let configured = resolved.config.connect_timeout.unwrap_or_default();
        configured.max(self.options.timeouts.handshake)
    }

    async fn transport(
        self: &Arc<Self>,
        route: &Route,
        console: Option<&Console>,
    ) -> Result<Transport, ConnectError> {
        let config = &route.resolved.config;
        let limit = config
            .connect_timeout
            .unwrap_or(self.options.timeouts.connect);
        let target = route.resolved.target();
        let permit = || self.handshakes.with(&target);
        if let Some(before) = &route.before {
            let address = (&*config.host_name, config.port);
            let (stream, permit) = self.through(before, address, limit, permit).await?;
            return Ok(Transport {
                stream,
                address: None,
                proxy: None,
                permit,
            });
        }
        let permit = permit().await;
        if let Proxy::Command(command) = &config.proxy {
            if config.proxy_uses_fdpass {
                let setting = "ProxyUseFdpass yes";
                return Err(ConnectError::NeedsOpenSsh { target, setting });
            }
            let shell = self.options.environment.get("SHELL").map(String::as_str);
            let (stream, proxy) = proxy_command::start(command, shell, &target, console)?;
            return Ok(Transport {
                stream,
                address: None,
                proxy: Some(proxy),
                permit,
            });
        }
        let stream = dial::dial(config, limit).await?;
        Ok(Transport {
            address: stream.peer_addr().ok().map(|address| address.ip()),
            stream: Box::new(QuickAck(stream)),
            proxy: None,
            permit,
        })
    }

    /// Opens a stream to a host through a bastion, and returns it with the result of `permit`.
    pub(super) async fn through<P: Future>(
        self: &Arc<Self>,
        route: &Arc<Route>,
        (host, port): (&str, u16),
        limit: Duration,
        permit: impl Fn() -> P,
    ) -> Result<(Box<dyn ByteStream>, P::Output), ConnectError> {
        let (bastion, target) = (route.hop.endpoint.address.clone(), target(host, port));
        let opener = self.bastions.bastion(&route.hop);
        let connect = || self.connecting(route);
        let fault = match opener.dial((host, port), limit, connect, permit).await {
            Ok(opened) => return Ok(opened),
            Err(BastionError::Unreachable(source)) => return Err(route.failed(source)),
            Err(BastionError::Fault(fault)) => fault,
        };
        Err(match fault {
            DialFault::Forbidden(reason) => ConnectError::ForwardingRefused {
                bastion,
                target,
                reason,
            },
            DialFault::Failed(reason) => ConnectError::UnreachableFromBastion {
                bastion,
                target,
                reason,
            },
            DialFault::Full => ConnectError::UnreachableFromBastion {
                bastion,
                target,
                reason: "it cannot open another channel".to_owned(),
            },
            DialFault::Lost(reason) => route.failed(Arc::new(ConnectError::ResetBeforeAuth {
                target: bastion,
                reason,
            })),
        })
    }

    /// Returns a closure that connects to a bastion.
    fn connecting(self: &Arc<Self>, route: &Arc<Route>) -> Connect {
        let (inner, route) = (Arc::clone(self), Arc::clone(route));
        Box::new(move || inner.connect(route))
    }
}

impl Route {
    /// Returns the route to the host that this machine connects to.
    pub(super) fn first(&self) -> &Self {
        self.before.as_deref().map_or(self, Self::first)
    }

    pub(super) fn has_proxy_command(&self) -> bool {
        self.before.is_none() && matches!(self.resolved.config.proxy, Proxy::Command(_))
    }

    /// Returns the intermediate hops, in connection order.
    pub(super) fn through(&self) -> Vec<Intermediary> {
        let Some(before) = &self.before else {
            return match &self.resolved.config.proxy {
                Proxy::Command(_) => vec![Intermediary::ProxyCommand],
                Proxy::None | Proxy::Jump(_) => Vec::new(),
            };
        };
        let mut through = before.through();
        through.push(Intermediary::Bastion(before.hop.endpoint.address.clone()));
        through
    }

    /// Wraps an error from this route's last hop as a bastion error for the hosts behind that hop.
    pub(super) fn failed(&self, source: Arc<ConnectError>) -> ConnectError {
        ConnectError::Bastion {
            bastion: self.hop.endpoint.address.clone(),
            source,
        }
    }
}

/// Replaces a generic connection error with the ProxyCommand's last stderr lines, if any. Otherwise
/// the user would only see that the host did not respond.
async fn with_proxy_error(
    error: ConnectError,
    proxy: &Running,
    resolved: &Resolved,
) -> ConnectError {
    let is_generic = matches!(
        error,
        ConnectError::ResetBeforeAuth { .. }
            | ConnectError::NoBanner { .. }
            | ConnectError::Protocol { .. }
    );
    if !is_generic {
        return error;
    }
    match proxy.stderr.last_lines().await {
        Some(reason) => ConnectError::ProxyCommand {
            target: resolved.target(),
            reason,
            has_started: proxy.has_started().await,
        },
        None => error,
    }
}
