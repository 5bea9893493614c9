//! A cluster host: its role, connection and settings.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

use endpoint::Endpoint;
use secrecy::{ExposeSecret as _, SecretString};

use crate::decoding::decode::Value;
use crate::diagnostics::code::Code;
use crate::diagnostics::secret;
use crate::model::address::{self, AddressError};
use crate::model::connection;
use crate::model::engine;
use crate::model::files::{self, HostFile};
use crate::model::labels;
use crate::schema;
use crate::text::node;

/// The role of a host in the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Role {
    /// A swarm manager.
    Manager,
    Worker,
    /// A Mirantis Secure Registry replica.
    Msr,
}

const ROLES: &[(&str, Role)] = &[
    ("manager", Role::Manager),
    ("worker", Role::Worker),
    ("msr", Role::Msr),
];

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Manager => "manager",
            Self::Worker => "worker",
            Self::Msr => "msr",
        })
    }
}

/// The error returned when parsing an invalid role.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("unknown role `{0}`: use `manager`, `worker` or `msr`")]
pub struct UnknownRole(String);

impl FromStr for Role {
    type Err = UnknownRole;

    fn from_str(text: &str) -> Result<Self, UnknownRole> {
        let known = ROLES.iter().find(|(name, _)| *name == text);
        known
            .map(|(_, role)| *role)
            .ok_or_else(|| UnknownRole(text.to_owned()))
    }
}

/// Commands to run before and after an operation.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct HookPair {
    pub before: Vec<String>,
    /// The commands between the files and the packages. Only `apply` has them.
    pub after_files: Vec<String>,
    pub after: Vec<String>,
}

/// User-defined commands to run on a host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Hooks {
    pub apply: HookPair,
    /// The commands around each downtime of the host.
    pub maintenance: HookPair,
    pub reset: HookPair,
}

/// An entry of `spec.hosts`.
#[derive(Clone)]
pub struct Host {
    /// The zero-based index in `spec.hosts`.
    pub index: usize,
    pub role: Role,
    /// An optional name, in addition to the address.
    pub name: Option<String>,
    pub connection: Endpoint,
    /// The network interface that other nodes use to reach this host.
    pub private_interface: Option<String>,
    /// The desired settings in the engine's `daemon.json`.
    pub mcr_config: BTreeMap<String, serde_json::Value>,
    /// The desired environment variables.
    pub environment: BTreeMap<String, String>,
    /// The desired labels of the swarm node.
    pub labels: BTreeMap<String, String>,
    pub hooks: Hooks,
    /// The files to write, including those of `hostDefaults`.
    pub files: Vec<HostFile>,
    /// The paths of the entries without content. These files stay as they are.
    pub kept_files: Vec<String>,
    /// The local directory of image archives, with `~` expanded.
    pub image_dir: Option<PathBuf>,
    /// Whether to run docker commands with sudo.
    pub sudodocker: bool,
    /// Whether to use sudo without checking that it is needed.
    pub sudooverride: bool,
    /// The password of the login user, if sudo asks for it.
    pub sudo_password: Option<SecretString>,
    /// Whether to skip engine upgrades.
    pub mcrupgradeskip: bool,
    /// The address of the host in the swarm.
    pub swarm_address: Option<String>,
}

impl Host {
    /// Returns the connection address.
    pub fn address(&self) -> &str {
        self.connection.address()
    }

    /// Returns the address without a port or bastion. See
    /// [`Config::host_addresses`](crate::Config::host_addresses) for addresses that are unique.
    pub(crate) fn plain_address(&self) -> &str {
        match &self.connection {
            Endpoint::Local => "localhost",
            other => other.address(),
        }
    }

    pub(crate) fn address_with_port(&self) -> String {
        match self.connection.port() {
            Some(port) => format!("{}:{port}", address::in_url(self.address())),
            None => self.plain_address().to_owned(),
        }
    }

    pub(crate) fn address_with_bastions(&self) -> String {
        let mut name = self.address_with_port();
        for (address, port) in connection::identity(&self.connection).into_iter().skip(1) {
            name.push_str(&format!(" via {}:{port}", address::in_url(&address)));
        }
        name
    }

    /// Returns the host's path in the document (`spec.hosts[2]`).
    pub fn path(&self) -> String {
        node::item_path("spec.hosts", self.index)
    }
}

impl fmt::Debug for HookPair {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Commands may contain passwords.
        f.debug_struct("HookPair")
            .field("before", &self.before.len())
            .field("after_files", &self.after_files.len())
            .field("after", &self.after.len())
            .finish()
    }
}

impl fmt::Debug for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The environment and the engine settings may contain passwords.
        f.debug_struct("Host")
            .field("index", &self.index)
            .field("role", &self.role)
            .field("connection", &self.connection)
            .finish_non_exhaustive()
    }
}

/// Decodes an entry of `spec.hosts`.
pub(crate) fn decode(value: &Value<'_>, index: usize) -> Option<Host> {
    if value.is_null() {
        let problem = value.wrong(Code::EmptyHost, "the host is empty");
        value.add(problem.hint("remove the `-`, or give the host a role and a connection"));
        return None;
    }
    let mut fields = value.fields(&schema::HOST)?;
    let role = fields.require("role", "set it to `manager`, `worker` or `msr`");
    let role = role.and_then(|value| value.one_of("a role", ROLES));
    let name = fields.take("name").and_then(|value| name(&value));
    let connection = connection::connection(&mut fields);
    let private_interface = fields.take("privateInterface").and_then(|value| {
        let text = value.text().filter(|text| !text.is_empty())?;
        if text.chars().count() <= 2 {
            let message = "an interface name must have at least three characters";
            value.error(Code::InterfaceName, message);
        }
        Some(text)
    });
    let swarm_address = fields
        .take("swarmAddress")
        .and_then(|value| swarm_address(&value));
    let mcr_config = fields
        .take("mcrConfig")
        .map(|value| engine::settings(&value));
    let environment = fields.take("environment").map(|value| environment(&value));
    let labels = fields.take("labels").map(|value| labels::decode(&value));
    let hooks = fields.take("hooks").and_then(|value| hooks(&value));
    let files = fields.take("files").map(|value| files::decode(&value));
    let (files, kept_files) = files.unwrap_or_default();
    let image_dir = fields.take("imageDir").and_then(|value| value.local_path());
    let sudodocker = fields.switch("sudodocker");
    let sudooverride = fields.switch("sudooverride");
    let sudo_password = fields
        .take("sudoPassword")
        .and_then(|value| sudo_password(&value));
    let mcrupgradeskip = fields.switch("mcrupgradeskip");
    fields.finish();
    Some(Host {
        index,
        role: role?,
        name,
        connection: connection?,
        private_interface,
        mcr_config: mcr_config.unwrap_or_default(),
        environment: environment.unwrap_or_default(),
        labels: labels.unwrap_or_default(),
        hooks: hooks.unwrap_or_default(),
        files,
        kept_files,
        image_dir: image_dir.filter(|path| !path.as_os_str().is_empty()),
        sudodocker,
        sudooverride,
        sudo_password,
        mcrupgradeskip,
        swarm_address,
    })
}

fn sudo_password(value: &Value<'_>) -> Option<SecretString> {
    value.check_plain_secret("SUDO_PASSWORD");
    let password = value.credential()?;
    let text = password.expose_secret();
    if text.contains(['\n', '\r', '\0']) {
        // sudo would take the rest for another attempt, or leave it as input of the command.
        let problem = value.wrong(Code::WrongType, "a sudo password must be one line");
        value.add(problem.hint("remove the line break from the value or its variable"));
        return None;
    }
    (!text.is_empty()).then_some(password)
}

fn name(value: &Value<'_>) -> Option<String> {
    let text = value.text().filter(|text| !text.is_empty())?;
    if let Some(why) = invalid_name_reason(&text) {
        let message = format!("{} is not a valid host name: {why}", value.shown());
        let hint = "use letters, digits, `-`, `_` and `.`, as in `db1`";
        value.add(value.wrong(Code::HostName, message).hint(hint));
        return None;
    }
    Some(text)
}

/// Returns the reason why `name` is not a valid host name, if any. Names must be safe in file names
/// and in comma-separated arguments, and must not be confused with addresses.
pub(crate) fn invalid_name_reason(name: &str) -> Option<&'static str> {
    let is_inner = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    let is_end = |c: Option<char>| c.is_some_and(|c| c.is_ascii_alphanumeric());
    let is_number = |c: char| c.is_ascii_digit() || c == '.';
    match name {
        "localhost" => Some("it is reserved for the machine that runs launchpad"),
        _ if !name.chars().all(is_inner) => Some("it contains invalid characters"),
        _ if name.contains('.') && name.chars().all(is_number) => Some("it looks like an address"),
        _ if !is_end(name.chars().next()) || !is_end(name.chars().next_back()) => {
            Some("it does not begin and end with a letter or digit")
        }
        _ if name.len() > 63 => Some("it is longer than 63 characters"),
        _ => None,
    }
}

fn swarm_address(value: &Value<'_>) -> Option<String> {
    let text = value.text().filter(|text| !text.is_empty())?;
    if let Err(error) = address::check(&text) {
        let hint = match error {
            AddressError::Port => "remove the port: it is always 2377",
            AddressError::Brackets => "remove the brackets",
            AddressError::Empty | AddressError::Other => "use the host's address in the swarm",
        };
        let message = format!("{} {error}", value.shown());
        value.add(value.wrong(Code::Address, message).hint(hint));
        return None;
    }
    Some(text)
}

fn environment(value: &Value<'_>) -> BTreeMap<String, String> {
    let mut found = BTreeMap::new();
    for (name, value) in value.entries() {
        let is_name =
            !name.is_empty() && !name.contains(['=', '\0']) && !name.contains(char::is_whitespace);
        if !is_name {
            let message = "invalid variable name";
            value.add(value.wrong_key(Code::EnvironmentVariable, message));
            continue;
        }
        let text = if value.is_null() {
            Some(String::new())
        } else {
            value.text()
        };
        let Some(text) = text else { continue };
        if secret::is_secret_name(&name) {
            value.check_plain_secret(&name);
        }
        if text.contains(['\n', '\r', '\0']) {
            let message = "the value of a variable must be one line";
            value.error(Code::EnvironmentVariable, message);
            continue;
        }
        if text.contains('#') {
            let message = "a `#` ends the value in /etc/environment, even inside quotes";
            let hint = "write `%23` in its place if the value is a URL";
            value.add(value.wrong(Code::EnvironmentVariable, message).hint(hint));
            continue;
        }
        found.insert(name, text);
    }
    found
}

fn hooks(value: &Value<'_>) -> Option<Hooks> {
    let mut fields = value.fields(&schema::HOOKS)?;
    let mut pair = |key, block| {
        fields
            .take(key)
            .and_then(|value| hook_pair(&value, block))
            .unwrap_or_default()
    };
    let hooks = Hooks {
        apply: pair("apply", &schema::APPLY_HOOKS),
        maintenance: pair("maintenance", &schema::HOOK_PAIR),
        reset: pair("reset", &schema::HOOK_PAIR),
    };
    fields.finish();
    Some(hooks)
}

fn hook_pair(value: &Value<'_>, block: &'static schema::Block) -> Option<HookPair> {
    let mut fields = value.fields(block)?;
    let mut commands = |key| {
        fields
            .take(key)
            .map(|value| value.texts())
            .unwrap_or_default()
    };
    let pair = HookPair {
        before: commands("before"),
        after_files: block
            .key("afterFiles")
            .map(|key| commands(key.name))
            .unwrap_or_default(),
        after: commands("after"),
    };
    fields.finish();
    Some(pair)
}
