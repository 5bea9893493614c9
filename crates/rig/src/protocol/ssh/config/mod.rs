//! Resolves the ssh_config settings for a host.
//!
//! [`resolve`] is a pure function that maps documents and a query to settings. All access to the
//! local system goes through [`World`]. The rules follow ssh_config(5).
//!
//! | module | contents |
//! |---|---|
//! | `file`, `words`, `glob` | parsing |
//! | `key` | keywords and value syntax |
//! | `reading` | block matching and first-value precedence |
//! | `tokens` | `%h`, `${HOME}`, `~` |
//! | `proxy` | ProxyJump and ProxyCommand |
//! | `world` | environment, users, DNS and commands of the local machine |

#[cfg(test)]
mod against_ssh;
mod file;
mod glob;
mod key;
mod proxy;
mod reading;
#[cfg(test)]
mod tests;
mod tokens;
mod words;
mod world;

use std::fmt;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

pub(super) use self::file::{Document, Reader};
pub(super) use self::proxy::{JumpSpec, Proxy};
pub(super) use self::world::{LocalMachine, World};

use self::file::Setting;
use self::key::Key;
use self::reading::{DocumentArena, Reading};
use super::pattern;
use super::strictness::Strictness;
use crate::connection::ConnectError;

/// The target host and the local context for resolving its settings.
#[derive(Clone)]
pub(super) struct HostQuery<'a> {
    /// The host name as given by the user.
    pub(super) alias: &'a str,
    /// The explicit user, which overrides ssh_config.
    pub(super) user: Option<&'a str>,
    pub(super) port: Option<u16>,
    /// The login user if none is configured.
    pub(super) default_user: &'a str,
    /// The home directory of the local user.
    pub(super) home: &'a Path,
    pub(super) local_user: &'a str,
    pub(super) local_uid: u32,
    /// The local hostname.
    pub(super) local_host: &'a str,
    pub(super) world: &'a dyn World,
}

/// A warning about a skipped part of ssh_config.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ConfigWarning {
    pub path: PathBuf,
    /// The line number, starting at 1.
    pub line: usize,
    /// The warning message, including the reason.
    pub text: String,
}

impl fmt::Display for ConfigWarning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "`{}`, line {}: {}",
            self.path.display(),
            self.line,
            self.text
        )
    }
}

/// The IP versions to use.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum AddressFamily {
    #[default]
    Any,
    V4,
    V6,
}

/// The agent to use.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) enum AgentChoice {
    /// The agent from the environment.
    #[default]
    FromEnvironment,
    /// No agent.
    Disabled,
    /// The agent at this socket.
    Socket(PathBuf),
}

/// Keep-alive settings for detecting a lost connection.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct ServerAlive {
    /// The keep-alive interval, or `None` if unset. Zero disables keep-alives.
    pub(super) interval: Option<Duration>,
    /// Maximum number of unanswered keep-alives.
    pub(super) count_max: Option<u32>,
}

/// Unparsed algorithm lists, such as `+a,b`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct AlgorithmLists {
    pub(super) ciphers: Option<String>,
    pub(super) macs: Option<String>,
    pub(super) key_exchanges: Option<String>,
    pub(super) host_keys: Option<String>,
    pub(super) public_keys: Option<String>,
}

/// The allowed authentication methods.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Methods {
    /// The order of preference, or `None` for the default order.
    pub(super) preferred: Option<Vec<String>>,
    pub(super) public_key: bool,
    pub(super) password: bool,
    pub(super) keyboard_interactive: bool,
    /// Maximum number of password prompts.
    pub(super) prompts: u32,
}

/// The ssh_config settings for a host, with names and paths expanded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct HostConfig {
    pub(super) host_name: String,
    pub(super) user: String,
    pub(super) port: u16,
    /// The identity files, or `None` if unset. Empty for `IdentityFile none`.
    pub(super) identity_files: Option<Vec<PathBuf>>,
    pub(super) certificate_files: Vec<PathBuf>,
    pub(super) identities_only: bool,
    pub(super) identity_agent: AgentChoice,
    pub(super) user_known_hosts: Option<Vec<PathBuf>>,
    pub(super) global_known_hosts: Option<Vec<PathBuf>>,
    /// Files that list revoked host keys.
    pub(super) revoked_host_keys: Vec<PathBuf>,
    pub(super) strictness: Option<Strictness>,
    pub(super) hash_known_hosts: bool,
    pub(super) host_key_alias: Option<String>,
    pub(super) check_host_ip: bool,
    pub(super) proxy: Proxy,
    /// Whether the ProxyCommand returns a socket instead of carrying the connection.
    pub(super) proxy_uses_fdpass: bool,
    pub(super) connect_timeout: Option<Duration>,
    /// Number of TCP connection attempts.
    pub(super) connection_attempts: u32,
    pub(super) server_alive: ServerAlive,
    pub(super) address_family: AddressFamily,
    pub(super) bind_address: Option<String>,
    pub(super) bind_interface: Option<String>,
    pub(super) algorithms: AlgorithmLists,
    pub(super) methods: Methods,
    pub(super) warnings: Vec<ConfigWarning>,
}

/// Resolves a host's settings from the documents.
pub(super) fn resolve(
    documents: &[Arc<Document>],
    query: &HostQuery<'_>,
) -> Result<HostConfig, ConnectError> {
    let arena = DocumentArena::default();
    let mut reading = Reading::new(query, &arena);
    reading.pass(documents)?;
    let mut host_name = reading.host_name()?;
    if !is_address(&host_name) {
        host_name = host_name.to_lowercase();
    }
    let canonicalizes = reading.flag(Key::CanonicalizeHostname, false);
    if canonicalizes {
        host_name = canonical(&reading, host_name)?;
    }
    if canonicalizes || reading.wants_final {
        reading.host.clone_from(&host_name);
        reading.is_final = true;
        reading.pass(documents)?;
    }
    reading.expand_user(&host_name)?;
    build_config(reading, host_name)
}

/// Returns whether `host` is an IP address. An IPv6 address may include a zone.
fn is_address(host: &str) -> bool {
    let plain = host.split_once('%').map_or(host, |(plain, _zone)| plain);
    plain.parse::<IpAddr>().is_ok()
}

/// Qualifies a short name with the first domain in CanonicalDomains for which DNS lookup succeeds.
fn canonical(reading: &Reading<'_>, host: String) -> Result<String, ConnectError> {
    let is_direct = reading.proxy().is_none();
    let always = reading
        .word(Key::CanonicalizeHostname)
        .is_some_and(|word| word.eq_ignore_ascii_case("always"));
    let most_dots = reading.number(Key::CanonicalizeMaxDots).unwrap_or(1) as usize;
    let dots = host.matches('.').count();
    if is_address(&host) || !(is_direct || always) || dots > most_dots {
        return Ok(host);
    }
    let Some(setting) = reading.setting(Key::CanonicalDomains) else {
        return Ok(host);
    };
    let found = setting
        .words
        .iter()
        .map(|domain| format!("{host}.{}", domain.to_lowercase()))
        // The trailing dot stops the resolver from appending its search domains.
        .find(|name| reading.query.world.has_address(&format!("{name}.")));
    match found {
        Some(name) => Ok(name),
        None if reading.flag(Key::CanonicalizeFallbackLocal, true) => Ok(host),
        None => Err(setting.place.error(format!(
            "`{host}` is in none of CanonicalDomains, and CanonicalizeFallbackLocal forbids others"
        ))),
    }
}

/// Builds the final settings from the collected values.
fn build_config(mut reading: Reading<'_>, host_name: String) -> Result<HostConfig, ConnectError> {
    let warnings = std::mem::take(&mut reading.warnings);
    let text = |key| reading.word(key).map(str::to_owned);
    let count = |key| reading.number(key);
    let expand = |setting: &Setting| paths(&reading, &host_name, setting);
    let listed = |key| reading.setting(key).map(expand).transpose();
    let identity_files = match reading.identity_files() {
        [] => None,
        named => Some(flat(named, expand)?),
    };
    Ok(HostConfig {
        user: reading.user().to_owned(),
        port: reading.port(),
        identity_files,
        certificate_files: flat(reading.certificate_files(), expand)?,
        identities_only: reading.flag(Key::IdentitiesOnly, false),
        identity_agent: agent(&reading, &host_name)?,
        user_known_hosts: listed(Key::UserKnownHostsFile)?,
        global_known_hosts: listed(Key::GlobalKnownHostsFile)?,
        revoked_host_keys: listed(Key::RevokedHostKeys)?.unwrap_or_default(),
        strictness: reading.word(Key::StrictHostKeyChecking).map(strictness),
        hash_known_hosts: reading.flag(Key::HashKnownHosts, false),
        host_key_alias: text(Key::HostKeyAlias).map(|alias| alias.to_lowercase()),
        check_host_ip: reading.flag(Key::CheckHostIp, false),
        proxy: proxy(&reading, &host_name)?,
        proxy_uses_fdpass: reading.flag(Key::ProxyUseFdpass, false),
        connect_timeout: time(&reading, Key::ConnectTimeout).filter(|time| !time.is_zero()),
        connection_attempts: count(Key::ConnectionAttempts).unwrap_or(1).max(1),
        server_alive: ServerAlive {
            interval: time(&reading, Key::ServerAliveInterval),
            count_max: count(Key::ServerAliveCountMax),
        },
        address_family: family(&reading),
        bind_address: text(Key::BindAddress),
        bind_interface: text(Key::BindInterface),
        algorithms: AlgorithmLists {
            ciphers: text(Key::Ciphers),
            macs: text(Key::Macs),
            key_exchanges: text(Key::KexAlgorithms),
            host_keys: text(Key::HostKeyAlgorithms),
            public_keys: text(Key::PubkeyAcceptedAlgorithms),
        },
        methods: methods(&reading),
        warnings,
        host_name,
    })
}

fn flat(
    settings: &[&Setting],
    expand: impl Fn(&Setting) -> Result<Vec<PathBuf>, ConnectError>,
) -> Result<Vec<PathBuf>, ConnectError> {
    let mut all = Vec::new();
    for setting in settings {
        for path in expand(setting)? {
            if !all.contains(&path) {
                all.push(path);
            }
        }
    }
    Ok(all)
}

/// Expands the paths of a setting. `none` yields no paths.
fn paths(
    reading: &Reading<'_>,
    host_name: &str,
    setting: &Setting,
) -> Result<Vec<PathBuf>, ConnectError> {
    let tokens = reading.tokens(host_name);
    setting
        .words
        .iter()
        .filter(|word| !word.eq_ignore_ascii_case("none"))
        .map(|word| match setting.key {
            // ssh_config(5) allows neither tokens nor variables for this keyword.
            Key::GlobalKnownHostsFile => Ok(PathBuf::from(word)),
            _ => tokens
                .path(word)
                .map_err(|reason| setting.place.error(reason)),
        })
        .collect()
}

fn agent(reading: &Reading<'_>, host_name: &str) -> Result<AgentChoice, ConnectError> {
    let Some(setting) = reading.setting(Key::IdentityAgent) else {
        return Ok(AgentChoice::FromEnvironment);
    };
    let word = setting.words.first().map_or("", String::as_str);
    if word.eq_ignore_ascii_case("none") {
        return Ok(AgentChoice::Disabled);
    }
    if word == "SSH_AUTH_SOCK" {
        return Ok(AgentChoice::FromEnvironment);
    }
    // `$NAME` refers to a variable that holds the entire path and may be unset. `${NAME}` is
    // expanded inside a path.
    match word.strip_prefix('$').filter(|name| !name.starts_with('{')) {
        Some(name) => Ok(match reading.query.world.variable(name) {
            Some(path) => AgentChoice::Socket(PathBuf::from(path)),
            None => AgentChoice::Disabled,
        }),
        None => {
            let path = paths(reading, host_name, setting)?;
            Ok(path
                .into_iter()
                .next()
                .map_or(AgentChoice::FromEnvironment, AgentChoice::Socket))
        }
    }
}

fn strictness(word: &str) -> Strictness {
    match word.to_ascii_lowercase().as_str() {
        "no" | "false" | "off" => Strictness::Off,
        "accept-new" => Strictness::AcceptNew,
        // Treat `ask` as `yes`: it requires confirmation, and prompting may not be possible.
        _ => Strictness::Known,
    }
}

fn proxy(reading: &Reading<'_>, host_name: &str) -> Result<Proxy, ConnectError> {
    let Some(setting) = reading.proxy() else {
        return Ok(Proxy::None);
    };
    let word = setting.words.first().map_or("", String::as_str);
    let tokens = reading.tokens(host_name);
    let expand = |text: &str| {
        tokens
            .expand(text, tokens::PROXY)
            .map_err(|reason| setting.place.error(reason))
    };
    if setting.key == Key::ProxyJump {
        let mut jumps = proxy::jumps(word).map_err(|reason| setting.place.error(reason))?;
        for jump in &mut jumps {
            jump.host = expand(&jump.host)?;
            jump.user = jump.user.as_deref().map(&expand).transpose()?;
        }
        return Ok(Proxy::Jump(jumps));
    }
    // These values come from outside ssh_config and are passed to a shell, so validate them.
    let alias = reading.query.alias;
    let bad = [host_name, alias]
        .into_iter()
        .find(|name| !proxy::is_host_safe(name))
        .or_else(|| Some(reading.user()).filter(|user| !proxy::is_user_safe(user)));
    if let Some(bad) = bad {
        return Err(setting.place.error(format!(
            "`{bad}` has characters that are not allowed in a ProxyCommand"
        )));
    }
    Ok(Proxy::Command(expand(word)?))
}

fn time(reading: &Reading<'_>, key: Key) -> Option<Duration> {
    words::seconds(reading.word(key)?).map(Duration::from_secs)
}

fn family(reading: &Reading<'_>) -> AddressFamily {
    match reading.word(Key::AddressFamily) {
        Some(word) if word.eq_ignore_ascii_case("inet") => AddressFamily::V4,
        Some(word) if word.eq_ignore_ascii_case("inet6") => AddressFamily::V6,
        _ => AddressFamily::Any,
    }
}

fn methods(reading: &Reading<'_>) -> Methods {
    Methods {
        preferred: reading
            .word(Key::PreferredAuthentications)
            .map(|word| word.split(',').map(str::to_owned).collect()),
        public_key: reading.flag(Key::PubkeyAuthentication, true),
        password: reading.flag(Key::PasswordAuthentication, true),
        keyboard_interactive: reading.flag(Key::KbdInteractiveAuthentication, true),
        prompts: reading.number(Key::NumberOfPasswordPrompts).unwrap_or(3),
    }
}
