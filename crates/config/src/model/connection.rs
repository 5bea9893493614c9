//! Decodes the connection block of a host: `ssh`, `openSSH`, `winRM` or `localhost`.

use std::path::PathBuf;

use endpoint::{Endpoint, OpenSshEndpoint, SshEndpoint, WinRmEndpoint, WinRmTls};

use crate::decoding::decode::{Fields, Value};
use crate::diagnostics::code::Code;
use crate::model::address;
use crate::schema;

/// Returns the identity of a host: its address and port, followed by those of its bastions.
pub(crate) fn identity(endpoint: &Endpoint) -> Vec<(String, u16)> {
    let Some(port) = endpoint.port() else {
        return vec![("localhost".to_owned(), 0)];
    };
    let bastions = endpoint
        .bastions()
        .map(|ssh| (ssh.address.as_str(), ssh.port.unwrap_or(22)));
    std::iter::once((endpoint.address(), port))
        .chain(bastions)
        .map(|(address, port)| (address::canonical(address), port))
        .collect()
}

/// Hint for a host without a connection block.
const HINT: &str = "add one of `ssh`, `openSSH`, `winRM` and `localhost`";

/// Decodes the connection of a host, which must have exactly one connection block.
pub(crate) fn connection(host: &mut Fields<'_>) -> Option<Endpoint> {
    let given = [
        host.take("ssh"),
        host.take("openSSH"),
        host.take("winRM"),
        host.take("localhost"),
    ];
    let [ssh, open_ssh, win_rm, local] = given;
    let others = [&ssh, &open_ssh, &win_rm];
    if !host.is_shared() && !has_connection(host, others, local.as_ref()) {
        return None;
    }
    // Decode all blocks, so that errors in each of them are reported.
    let ssh = ssh.and_then(|value| decode_ssh(&value)).map(Endpoint::Ssh);
    let open_ssh = open_ssh.and_then(|value| decode_open_ssh(&value));
    let win_rm = win_rm.and_then(|value| decode_win_rm(&value));
    let local = local.and_then(|value| decode_localhost(&value));
    ssh.or(open_ssh.map(Endpoint::OpenSsh))
        .or(win_rm.map(Endpoint::WinRm))
        .or(local)
}

/// Returns whether a host has a connection block. Reports an error if it has none or several.
fn has_connection<'v>(
    host: &Fields<'_>,
    others: [&Option<Value<'v>>; 3],
    local: Option<&Value<'v>>,
) -> bool {
    let off = local.filter(|local| is_disabled(local));
    let blocks: Vec<&Value<'_>> = others
        .into_iter()
        .flatten()
        .chain(local.filter(|_| off.is_none()))
        .collect();
    if let [first, second, ..] = blocks.as_slice() {
        let name = |block: &Value<'_>| {
            let path = block.path();
            path.rsplit('.').next().unwrap_or(path).to_owned()
        };
        let (first, other) = (name(first), name(second));
        let message = format!("the host has two connection blocks, `{first}` and `{other}`");
        let problem = second.wrong_key(Code::TwoConnections, message);
        second.add(problem.hint(format!("remove `{first}` or `{other}`")));
    }
    if blocks.is_empty() {
        match off {
            Some(local) => {
                let message = "`localhost` is not enabled, so the host has no connection block";
                local.add(local.wrong(Code::NoConnection, message).hint(HINT));
            }
            None => {
                let message = "the host has no connection block";
                host.error(Code::NoConnection, message, HINT);
            }
        }
    }
    !blocks.is_empty()
}

/// Returns whether a `localhost` block has `enabled: false`.
fn is_disabled(block: &Value<'_>) -> bool {
    if block.is_scalar() {
        return false;
    }
    let entries = block.entries();
    let enabled = entries.iter().find(|(key, _)| key == "enabled");
    enabled.is_some_and(|(_, value)| value.is_scalar() && value.json() == false)
}

fn decode_localhost(block: &Value<'_>) -> Option<Endpoint> {
    if block.is_scalar() {
        let message = format!("expected a mapping, found {}", block.shown());
        let problem = block.wrong(Code::WrongType, message);
        block.add(problem.hint("write `localhost: {enabled: true}`"));
        return None;
    }
    let mut fields = block.fields(&schema::LOCALHOST)?;
    if let Some(enabled) = fields.take("enabled") {
        enabled.boolean()?;
    }
    fields.finish();
    Some(Endpoint::Local)
}

/// Decodes and validates the `address` field.
fn host_address(fields: &mut Fields<'_>) -> Option<String> {
    let value = fields.require("address", "set the name or address of the host")?;
    let text = value.text()?;
    if let Err(error) = address::check(&text) {
        let hint = match error {
            address::AddressError::Port => "set `port` as a separate key",
            address::AddressError::Brackets => "remove the brackets",
            address::AddressError::Empty | address::AddressError::Other => {
                "use a host name (letters, digits, `-` and `.`) or an IP address"
            }
        };
        let message = match error {
            address::AddressError::Empty => "the address is empty".to_owned(),
            _ => format!("{} {error}", value.shown()),
        };
        value.add(value.wrong(Code::Address, message).hint(hint));
        return None;
    }
    Some(text)
}

/// Decodes the user name. Rejects names that the SSH client could mistake for an option.
fn user(fields: &mut Fields<'_>) -> Option<String> {
    let value = fields.take("user")?;
    let text = value.text().filter(|text| !text.is_empty())?;
    if text.starts_with('-') || text.contains(|c: char| c.is_whitespace() || c.is_control()) {
        let message = format!("{} is not a valid user name", value.shown());
        value.error(Code::UserName, message);
        return None;
    }
    Some(text)
}

fn local_path(fields: &mut Fields<'_>, key: &'static str) -> Option<PathBuf> {
    let value = fields.take(key)?;
    let is_empty = value.is_scalar() && value.text().is_some_and(|text| text.is_empty());
    if is_empty { None } else { value.local_path() }
}

/// Decodes the path of a private key, and checks that other users cannot read the file.
fn key_path(fields: &mut Fields<'_>) -> Option<PathBuf> {
    let path = local_path(fields, "keyPath")?;
    if let Some(value) = fields.take("keyPath") {
        value.check_private(&path);
    }
    Some(path)
}

fn decode_ssh(block: &Value<'_>) -> Option<SshEndpoint> {
    let mut fields = block.fields(&schema::SSH)?;
    let address = host_address(&mut fields);
    let port = fields.take("port").and_then(|value| value.port());
    let user = user(&mut fields);
    let key_path = key_path(&mut fields);
    let host_key = fields.take("hostKey").and_then(|value| {
        let message = "`hostKey` is deprecated: the host is accepted only with this one key";
        let warning = value.warning_key(Code::HostKey, message);
        value.add(warning.hint("put the key into the known hosts file, and remove `hostKey`"));
        value.text().filter(|text| !text.is_empty())
    });
    let bastion = bastion(&mut fields);
    fields.finish();
    Some(SshEndpoint {
        address: address?,
        port,
        user,
        key_path,
        host_key,
        bastion: bastion?,
    })
}

/// Decodes the optional bastion. Returns `None` if it is invalid, because the same address could
/// refer to a different host when connecting directly.
fn bastion(fields: &mut Fields<'_>) -> Option<Option<Box<SshEndpoint>>> {
    match fields.take("bastion") {
        Some(block) => decode_ssh(&block.whole()).map(|ssh| Some(Box::new(ssh))),
        None => Some(None),
    }
}

fn decode_open_ssh(block: &Value<'_>) -> Option<OpenSshEndpoint> {
    let mut fields = block.fields(&schema::OPEN_SSH)?;
    let address = fields.require("address", "set the name or address of the host");
    let address = address.and_then(|value| {
        let text = value.text()?;
        let is_alias = !text.is_empty()
            && !text.starts_with('-')
            && !text.contains(|c: char| c.is_whitespace() || c.is_control());
        if !is_alias {
            let message = format!("{} is not a valid host name", value.shown());
            value.error(Code::Address, message);
        }
        is_alias.then_some(text)
    });
    let port = fields.take("port").and_then(|value| value.port());
    let user = user(&mut fields);
    let key_path = key_path(&mut fields);
    let config_path = local_path(&mut fields, "configPath");
    let options = fields.take("options").map(|options| {
        let entries = options.entries().into_iter();
        entries
            .filter_map(|(name, value)| Some((name, option_values(&value)?)))
            .collect()
    });
    let disable_multiplexing = fields.switch("disableMultiplexing");
    fields.finish();
    Some(OpenSshEndpoint {
        address: address?,
        port,
        user,
        key_path,
        config_path,
        options: options.unwrap_or_default(),
        disable_multiplexing,
    })
}

/// Decodes the values of an SSH client option, given as a scalar or a list.
fn option_values(value: &Value<'_>) -> Option<Vec<String>> {
    if !value.json().is_array() {
        return Some(vec![option_text(value)?]);
    }
    value.list().iter().map(option_text).collect()
}

/// Decodes one value of an SSH client option. Booleans become `yes` or `no`.
fn option_text(value: &Value<'_>) -> Option<String> {
    match value.json() {
        serde_json::Value::Bool(true) => Some("yes".to_owned()),
        serde_json::Value::Bool(false) => Some("no".to_owned()),
        _ => value.text(),
    }
}

fn decode_win_rm(block: &Value<'_>) -> Option<WinRmEndpoint> {
    let mut fields = block.fields(&schema::WIN_RM)?;
    let address = host_address(&mut fields);
    let user = fields.take("user").and_then(|value| {
        let text = value.text().filter(|text| !text.is_empty())?;
        if text.chars().count() <= 2 {
            let message = "the user name must have at least three characters";
            value.error(Code::UserName, message);
        }
        Some(text)
    });
    let port = fields.take("port").and_then(|value| value.port());
    let password = fields.take("password").and_then(|value| {
        value.check_plain_secret("WINRM_PASSWORD");
        value.credential()
    });
    let use_https = fields.switch("useHTTPS");
    let insecure = fields.switch("insecure");
    let use_ntlm = fields.take("useNTLM").and_then(|value| value.boolean());
    let mut file = |key| {
        fields.take(key).and_then(|value| {
            let path = value.file()?.0;
            if key == "keyPath" {
                value.check_private(&path);
            }
            Some(path)
        })
    };
    let (ca_path, client_certificate, client_key) =
        (file("caCertPath"), file("certPath"), file("keyPath"));
    let server_name = fields.take("tlsServerName").and_then(|value| {
        let text = value.text().filter(|text| !text.is_empty())?;
        if let Err(error) = address::check(&text) {
            let message = format!("{} {error}", value.shown());
            value.error(Code::Address, message);
        }
        Some(text)
    });
    let bastion = bastion(&mut fields);
    fields.finish();
    Some(WinRmEndpoint {
        address: address?,
        user: user.unwrap_or_else(|| "Administrator".to_owned()),
        port: match port {
            // The Go Launchpad treats an explicit 5985 as the default port, so do the same.
            None | Some(5985) if use_https => 5986,
            None => 5985,
            Some(port) => port,
        },
        password: password.filter(|password| {
            use secrecy::ExposeSecret as _;
            !password.expose_secret().is_empty()
        }),
        use_https,
        use_ntlm,
        tls: WinRmTls {
            insecure,
            ca_path,
            server_name,
            client_certificate,
            client_key,
        },
        bastion: bastion?,
    })
}
