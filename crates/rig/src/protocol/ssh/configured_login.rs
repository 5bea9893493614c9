//! Reports the login that ssh_config has for an address, without connecting.

use std::path::PathBuf;

use super::SshConnector;
use super::config::Proxy;
use crate::connection::{ConnectError, SshEndpoint};

/// The settings of ssh_config for one address. Defaults are left unset.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ConfiguredLogin {
    /// The value of `HostName`, or the address itself.
    pub host_name: String,
    pub user: Option<String>,
    pub port: Option<u16>,
    /// The identity files.
    pub keys: Vec<PathBuf>,
    /// Whether `ProxyJump` or `ProxyCommand` applies.
    pub has_proxy: bool,
}

impl SshConnector {
    /// Returns the settings of ssh_config for an address or an alias.
    ///
    /// # Errors
    ///
    /// Fails if ssh_config cannot be read.
    pub fn configured_login(&self, address: &str) -> Result<ConfiguredLogin, ConnectError> {
        let endpoint = SshEndpoint {
            address: address.to_owned(),
            port: None,
            user: None,
            key_path: None,
            host_key: None,
            bastion: None,
        };
        let config = self.inner.host_config(&endpoint, "root")?;
        // A user is configured if the default makes no difference.
        let has_user =
            config.user != "root" || self.inner.host_config(&endpoint, "")?.user == "root";
        Ok(ConfiguredLogin {
            host_name: config.host_name,
            user: has_user.then_some(config.user),
            port: Some(config.port).filter(|port| *port != 22),
            keys: config.identity_files.unwrap_or_default(),
            has_proxy: !matches!(config.proxy, Proxy::None),
        })
    }
}
