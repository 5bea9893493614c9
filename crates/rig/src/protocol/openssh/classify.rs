//! Converts `ssh` diagnostics to typed errors. Performs no I/O.
//!
//! `ssh` writes its diagnostics to a log file, where only one of many lines explains the failure.
//! The `ssh` process for a jump host writes to stderr, which may also contain a server banner. Jump
//! host errors are therefore only read from stderr if the log shows that the transport failed.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use super::arguments::Settings;
use crate::connect_error::{server_message, server_request};
use crate::connection::{ConnectError, ConnectionDetails};
use crate::shell;

const CLOSED: &str = "Connection closed by";
/// The line with which the log of the login begins.
pub(super) const LOGIN_STARTED: &str = "debug1: SSH2_MSG_SERVICE_ACCEPT received";
/// The reason of the error for an agent that has refused a signature.
pub(super) const AGENT_REFUSES: &str = "the host accepts it, and the agent refuses to sign with it";

/// The output of a failed `ssh` process.
#[derive(Debug, Clone, Default)]
pub(super) struct SshOutput {
    /// The log, at level DEBUG1.
    pub(super) log: String,
    /// The stderr output of `ssh` and its child processes.
    pub(super) stderr: String,
}

/// Returns the non-empty lines that are not debug output.
fn message_lines(text: &str) -> Vec<&str> {
    let lines = text.lines().map(str::trim);
    lines
        .filter(|line| !line.is_empty() && !line.starts_with("debug"))
        .collect()
}

/// Returns the text after `mark` in the last line that contains it.
fn after<'a>(text: &'a str, mark: &str) -> Option<&'a str> {
    let found = text.lines().rev().find_map(|line| line.split_once(mark));
    found.map(|(_, rest)| rest.trim())
}

/// Substrings that identify the login-related lines in a master's log.
const LOGIN_LINES: [&str; 5] = [
    "Authenticated to ",
    "Server accepts key: ",
    "debug1: Server host key: ",
    "debug1: Found key in ",
    "remote software version ",
];

/// Returns the login-related lines of a master's log.
pub(super) fn login_lines(log: &str) -> String {
    let lines = log
        .lines()
        .filter(|line| LOGIN_LINES.iter().any(|mark| line.contains(mark)));
    lines.collect::<Vec<_>>().join("\n")
}

/// Extracts the connection details from a master's log.
pub(super) fn details(log: &str, settings: &Settings) -> ConnectionDetails {
    // Use the last match, which is for the target host. Jump hosts log separately.
    let method = after(log, "Authenticated to ").and_then(|rest| {
        let (_, method) = rest.split_once(" using \"")?;
        method.split_once('"').map(|(method, _)| method.to_owned())
    });
    let key = after(log, "Server accepts key: ").map(str::to_owned);
    // The line has the origin, the type and the fingerprint of the key.
    let login_key = key.as_deref().and_then(|key| {
        let (start, rest) = key.split_once(" SHA256:")?;
        let is_plain = method.as_deref() == Some("publickey") && !start.ends_with("-CERT");
        is_plain.then(|| format!("SHA256:{}", rest.split(' ').next().unwrap_or(rest)))
    });
    ConnectionDetails {
        login_key,
        server: after(log, "remote software version ").map(str::to_owned),
        target: Some(settings.target()),
        peer: None,
        user: Some(settings.user.clone()),
        through: settings.first_jump.iter().cloned().collect(),
        credential: match method.as_deref() {
            Some("publickey") => key.or(method),
            _ => method,
        },
        host_key: after(log, "debug1: Server host key: ").map(str::to_owned),
        known_by: after(log, "debug1: Found key in ").map(str::to_owned),
    }
}

/// Returns the banner of a server that has not answered the first authentication request yet. After
/// that, the log does not show whether `ssh` waits for the server or for the user's key.
pub(super) fn pending_message(output: &SshOutput) -> Option<String> {
    let (_, login) = output.log.split_once(LOGIN_STARTED)?;
    if login.contains("Authentications that can continue") || login.contains("Authenticated to ") {
        return None;
    }
    server_request(&message_lines(&output.stderr).join(" "))
}

/// Returns the error for a master that failed to start.
pub(super) fn failure(output: &SshOutput, settings: &Settings) -> ConnectError {
    let has_logged_in = output.log.contains("Authenticated to ");
    let target = settings.target();
    // A shell script as ProxyCommand reports its errors in the form that `ssh` uses for ssh_config.
    let has_proxy_command = settings.has_proxy && settings.first_jump.is_none();
    let of_stderr = || option_error(&output.stderr).filter(|_| !has_proxy_command);
    if let Some(error) = option_error(&output.log).or_else(of_stderr) {
        return error;
    }
    if has_logged_in {
        return ConnectError::Protocol {
            target,
            reason: format!("it ended after the login: {}", last_message(output)),
        };
    }
    let error = own_failure(output, settings);
    let is_transport_failure = matches!(
        error,
        ConnectError::ResetBeforeAuth { .. } | ConnectError::Protocol { .. }
    );
    if !(settings.has_proxy && is_transport_failure) || message_lines(&output.stderr).is_empty() {
        return error;
    }
    jump_failure(output, settings)
}

/// Returns the error reported by the jump host's `ssh` or by the proxy command.
fn jump_failure(output: &SshOutput, settings: &Settings) -> ConnectError {
    let text = &output.stderr;
    let jump = settings.first_jump.clone();
    let name = jump.unwrap_or_else(|| "the proxy command".to_owned());
    let (user, host) = match name.rsplit_once('@') {
        Some((user, host)) => (user.to_owned(), host.to_owned()),
        None => (String::new(), name),
    };
    if let Some(reason) = after(text, "open failed: connect failed: ") {
        return ConnectError::UnreachableFromBastion {
            bastion: host,
            target: settings.target(),
            reason: reason.to_owned(),
        };
    }
    if text.contains("open failed: administratively prohibited") {
        return ConnectError::ForwardingRefused {
            bastion: host,
            target: settings.target(),
            reason: "it is not allowed".to_owned(),
        };
    }
    let (host_name, port) = match host.rsplit_once(':') {
        Some((host, port)) if !host.contains(':') || host.starts_with('[') => {
            (host.to_owned(), port.parse().unwrap_or(22))
        }
        _ => (host, 22),
    };
    let user = settings_user(text).unwrap_or(user);
    let of_jump = Settings::of(host_name.trim_matches(['[', ']']), port, &user);
    let jump_output = SshOutput {
        log: text.clone(),
        stderr: String::new(),
    };
    let source = match (own_failure(&jump_output, &of_jump), jump_message(text)) {
        (ConnectError::ResetBeforeAuth { target, .. }, Some(reason))
            if settings.first_jump.is_some() =>
        {
            ConnectError::LoginDenied { target, reason }
        }
        (error, _) => error,
    };
    ConnectError::Bastion {
        source: Arc::new(source),
        bastion: host_name,
    }
}

/// Returns what a jump host has sent before it closed the connection. Its `ssh` has no separate log.
fn jump_message(stderr: &str) -> Option<String> {
    if stderr.contains("exchange_identification") {
        return None;
    }
    let (before, _) = stderr.split_once(CLOSED)?;
    let mut lines = message_lines(before);
    lines.retain(|line| !line.starts_with("Warning: Permanently "));
    server_message(&lines.join(" "))
}

/// Extracts the user from `user@host: Permission denied (…).`.
fn settings_user(text: &str) -> Option<String> {
    let line = text
        .lines()
        .find(|line| line.contains(": Permission denied"))?;
    let (user, _) = line.trim().split_once('@')?;
    Some(user.to_owned())
}

fn own_failure(output: &SshOutput, settings: &Settings) -> ConnectError {
    let text = message_lines(&output.log).join("\n");
    host_key(&text, output, settings)
        .or_else(|| key_file(&text))
        .or_else(|| unsigned_key(&text, &output.log))
        .or_else(|| login(&text, output, settings))
        .or_else(|| denied_login(&text, output, settings))
        .or_else(|| network(&text, settings))
        .unwrap_or_else(|| ConnectError::Protocol {
            target: settings.target(),
            reason: last_message(output),
        })
}

fn host_key(text: &str, output: &SshOutput, settings: &Settings) -> Option<ConnectError> {
    let target = settings.known_as();
    let shown = match after(&output.log, "debug1: Server host key: ") {
        Some(key) => format!("the host offers {key}"),
        None => "the host offers a different key".to_owned(),
    };
    // For example, `ED25519 key in /home/u/.ssh/known_hosts:3`.
    let known = after(text, "Offending ");
    let place = known.map(|known| format!("; the known key is the {known}"));
    let reason = shown + &place.unwrap_or_default();
    if text.contains("REVOKED HOST KEY") || text.contains("is marked as revoked") {
        return Some(ConnectError::HostKeyRevoked { target, reason });
    }
    if text.contains("REMOTE HOST IDENTIFICATION HAS CHANGED") {
        let file = known.and_then(|known| after(known, " in ")?.rsplit_once(':'));
        return Some(ConnectError::HostKeyChanged {
            target,
            reason,
            file: file.map(|(path, _line)| PathBuf::from(path)),
        });
    }
    let is_unknown = text.contains("Host key verification failed")
        || text.contains("you have requested strict checking");
    is_unknown.then_some(ConnectError::HostKeyUnknown { target, reason })
}

/// Detects a login failure caused by an unusable key file.
fn key_file(text: &str) -> Option<ConnectError> {
    if !text.contains("Permission denied (") {
        return None;
    }
    if text.contains("UNPROTECTED PRIVATE KEY FILE") {
        let path = after(text, "Permissions ").and_then(quoted)?;
        return Some(ConnectError::KeyFile {
            hint: format!(
                "restrict its permissions: `chmod 600 {}`",
                shell::show([path])
            ),
            path: PathBuf::from(path),
            reason: "other users can read it, so `ssh` ignores it".to_owned(),
        });
    }
    let rest = after(text, "Load key ")?;
    let path = quoted(rest)?;
    let (_, reason) = rest.rsplit_once(": ")?;
    // The key needs a passphrase, but prompts are disabled during a run.
    let hint = if reason.contains("passphrase") {
        format!("add it to your agent: `ssh-add {}`", shell::show([path]))
    } else {
        "set another file in `keyPath` of this host".to_owned()
    };
    Some(ConnectError::KeyFile {
        path: PathBuf::from(path),
        reason: reason.to_owned(),
        hint,
    })
}

/// Detects a key that the server accepted but that the client could not sign with.
fn unsigned_key(text: &str, log: &str) -> Option<ConnectError> {
    if !text.contains("Permission denied (") {
        return None;
    }
    let (key, _) = after(log, "Server accepts key: ")?.split_once(" SHA256:")?;
    let (path, _kind) = key.rsplit_once(' ')?;
    let (reason, hint) = if text.contains("agent refused operation") {
        (
            AGENT_REFUSES,
            "unlock it in your agent, or confirm there".to_owned(),
        )
    } else {
        let reason = "the host accepts it, but there is no terminal to ask for its passphrase";
        (
            reason,
            format!("add it to your agent: `ssh-add {}`", shell::show([path])),
        )
    };
    Some(ConnectError::KeyFile {
        path: PathBuf::from(path),
        reason: reason.to_owned(),
        hint,
    })
}

/// Returns the first quoted word.
fn quoted(text: &str) -> Option<&str> {
    let start = text.find(['\'', '"'])?;
    let (mark, rest) = (text.get(start..=start)?, text.get(start + 1..)?);
    rest.split_once(mark).map(|(word, _)| word)
}

fn login(text: &str, output: &SshOutput, settings: &Settings) -> Option<ConnectError> {
    let mut accepted = if text.contains("Too many authentication failures") {
        "no attempts left: too many keys were offered (`IdentitiesOnly yes` offers fewer)"
            .to_owned()
    } else if let Some(methods) = after(text, "Permission denied (") {
        methods.trim_end_matches(['.', ')']).replace(',', ", ")
    } else if text.contains("No supported authentication methods available") {
        after(&output.log, "Authentications that can continue: ")
            .unwrap_or("other methods")
            .to_owned()
    } else {
        return None;
    };
    let mut tried: Vec<&str> = Vec::new();
    for line in output.log.lines() {
        let key = line.split_once("Offering public key: ").map(|(_, key)| key);
        if let Some(key) = key.filter(|key| !tried.contains(key)) {
            tried.push(key.trim());
        }
    }
    let (user, target) = (settings.user.clone(), settings.target());
    let tried = match tried.as_slice() {
        [] => "no key".to_owned(),
        [first @ .., last] if first.len() >= 8 => {
            format!("{}, … and {last}", first[..8].join(", "))
        }
        all => all.join(", "),
    };
    // This line only appears if an agent socket is configured.
    if let Some(reason) = after(&output.log, "get_authentication_socket: ") {
        let agent = format!("the agent cannot be reached ({reason})");
        return Some(ConnectError::Agent {
            agent,
            user,
            target,
            tried,
        });
    }
    // A proxy writes to the same stream.
    if !settings.has_proxy
        && let Some(message) = server_message(&output.stderr)
    {
        accepted = format!("{accepted}; {message}");
    }
    Some(ConnectError::Auth {
        remedy: None,
        user,
        target,
        tried,
        accepted,
    })
}

/// Detects a connection that the server has closed after a key was offered.
fn denied_login(text: &str, output: &SshOutput, settings: &Settings) -> Option<ConnectError> {
    let closed = text.lines().find(|line| line.contains(CLOSED))?;
    output
        .log
        .contains("Next authentication method: publickey")
        .then(|| ConnectError::LoginDenied {
            target: settings.target(),
            reason: server_message(&output.stderr).unwrap_or_else(|| closed.to_owned()),
        })
}

fn network(text: &str, settings: &Settings) -> Option<ConnectError> {
    let target = settings.target();
    let connecting = text
        .lines()
        .find(|line| line.contains("connect to host ") || line.contains("connect to address "));
    if let Some(rest) = after(text, "Could not resolve hostname ") {
        let (name, reason) = rest.split_once(": ").unwrap_or((rest, "no such name"));
        return Some(ConnectError::Dns {
            name: name.to_owned(),
            source: io::Error::other(reason.to_owned()),
        });
    }
    if let Some(line) = connecting {
        let reason = line.rsplit(": ").next().unwrap_or(line);
        return Some(if reason.contains("refused") {
            ConnectError::Refused { target }
        } else if reason.contains("timed out") {
            timed_out(target, "the TCP connection", settings.connect_limit())
        } else {
            ConnectError::Unreachable {
                target,
                source: io::Error::other(reason.to_owned()),
            }
        });
    }
    if text.contains("timed out during banner exchange") {
        let limit = settings.connect_limit();
        return Some(ConnectError::NoBanner { target, limit });
    }
    if let Some(error) = no_common_algorithm(text, &target) {
        return Some(error);
    }
    let is_cut = |line: &&str| {
        [
            CLOSED,
            "Connection reset by",
            "exchange_identification",
            "banner exchange",
        ]
        .iter()
        .any(|mark| line.contains(mark))
    };
    let reason = text.lines().find(is_cut)?.to_owned();
    Some(ConnectError::ResetBeforeAuth { target, reason })
}

/// Parses `no matching host key type found. Their offer: ssh-rsa`.
fn no_common_algorithm(text: &str, target: &str) -> Option<ConnectError> {
    let line = after(text, "no matching ")?;
    let (kind, offer) = line.split_once(" found. Their offer: ")?;
    Some(ConnectError::NoCommonAlgorithm {
        target: target.to_owned(),
        what: match kind {
            "key exchange method" => "key exchange",
            "host key type" => "host key",
            "cipher" => "cipher",
            "MAC" => "MAC",
            _ => "compression",
        },
        ours: Vec::new(),
        theirs: offer.split(',').map(str::to_owned).collect(),
    })
}

pub(super) fn timed_out(target: String, stage: &'static str, limit: Duration) -> ConnectError {
    ConnectError::TimedOut {
        target,
        stage,
        limit,
    }
}

/// Detects an error in the command-line options or in ssh_config.
pub(super) fn option_error(text: &str) -> Option<ConnectError> {
    for line in message_lines(text) {
        if let Some(rest) = line.split_once("Can't open user config file ") {
            let (path, reason) = rest.1.rsplit_once(": ").unwrap_or((rest.1, ""));
            return Some(ConnectError::File {
                path: PathBuf::from(path),
                source: io::Error::other(reason.to_owned()),
            });
        }
        if let Some((_, path)) = line.split_once("Bad owner or permissions on ") {
            return Some(ConnectError::File {
                path: PathBuf::from(path),
                source: io::Error::other("other users can write to it, or own it"),
            });
        }
        let Some((path, rest)) = line.split_once(" line ") else {
            continue;
        };
        let digits = rest
            .find(|c: char| !c.is_ascii_digit())
            .unwrap_or(rest.len());
        let Ok(number) = rest[..digits].parse::<usize>() else {
            continue;
        };
        let path = path.trim_end_matches(':');
        let reason = rest[digits..].trim_start_matches([':', ' ']).to_owned();
        let is_error = !path.contains(' ') || path.starts_with('/');
        if !is_error || reason.is_empty() || is_warning(&reason) {
            continue;
        }
        return Some(if path == "command-line" {
            ConnectError::OpenSshOptions { reason }
        } else {
            ConnectError::SshConfig {
                path: PathBuf::from(path),
                line: number,
                reason,
            }
        });
    }
    None
}

/// Returns whether a message about a config line is only a warning.
fn is_warning(reason: &str) -> bool {
    // Case matters: lowercase `unsupported option` reports a rejected value, which is an error.
    ["Deprecated option", "Unsupported option", "Ignored"]
        .iter()
        .any(|mark| reason.starts_with(mark))
}

/// Returns the last diagnostic message from `ssh`.
pub(super) fn last_message(output: &SshOutput) -> String {
    let own = message_lines(&output.log);
    let all = message_lines(&output.stderr);
    let is_relevant = |line: &&&str| {
        ![
            "Transferred: ",
            "Bytes per second: ",
            "Authenticated to ",
            "Warning: Permanently ",
        ]
        .iter()
        .any(|mark| line.starts_with(mark))
    };
    let last = own.iter().rev().find(is_relevant).or_else(|| all.last());
    last.map_or_else(
        || "`ssh` exited without an error message".to_owned(),
        |line| (*line).to_owned(),
    )
}

/// Returns the reason why a forwarding request was refused. `log` is the master's output since the
/// request.
pub(super) fn dial_reason(log: &str) -> Option<String> {
    let reasons: Vec<&str> = log
        .lines()
        .filter_map(|line| line.split_once(": open failed: "))
        .map(|(_, reason)| reason.trim())
        .collect();
    match reasons.as_slice() {
        // With several different reasons, there is no way to tell which belongs to this request.
        [first, rest @ ..] if rest.iter().all(|reason| reason == first) => {
            Some((*first).to_owned())
        }
        _ => None,
    }
}

#[cfg(test)]
#[path = "classify_tests.rs"]
mod tests;
