//! Validates the values of settings as dockerd does, after their types have been checked.

use std::collections::BTreeMap;

use serde_json::Value;

/// Validates the merged settings of the file and the flags.
///
/// # Errors
///
/// Returns dockerd's message for the first error.
pub(super) fn values(settings: &BTreeMap<String, Value>, major: u32) -> Result<(), String> {
    let text = |key: &str| {
        settings
            .get(key)
            .and_then(Value::as_str)
            .unwrap_or_default()
    };
    let texts = |key: &str| {
        let list = settings.get(key).and_then(Value::as_array);
        list.into_iter().flatten().filter_map(Value::as_str)
    };
    if major == 23 && !text("graph").is_empty() {
        return Err(
            "the \"graph\" config file option is deprecated; use \"data-root\" instead".into(),
        );
    }
    let level = text("log-level").to_lowercase();
    let levels = [
        "", "panic", "fatal", "error", "warn", "info", "debug", "trace",
    ];
    // 20.10 checks the level only later during startup.
    if major >= 23 && !levels.contains(&level.as_str()) && !(major == 23 && level == "warning") {
        return Err(format!("invalid logging level: {}", text("log-level")));
    }
    if !["", "text", "json"].contains(&text("log-format")) {
        return Err(format!("invalid log format: {}", text("log-format")));
    }
    texts("labels").try_for_each(label)?;
    for (key, said) in [
        ("mtu", "default MTU"),
        ("max-concurrent-downloads", "max concurrent downloads"),
        ("max-concurrent-uploads", "max concurrent uploads"),
        ("max-download-attempts", "max download attempts"),
    ] {
        let number = settings
            .get(key)
            .and_then(Value::as_i64)
            .unwrap_or_default();
        if number < 0 {
            return Err(format!("invalid {said}: {number}"));
        }
    }
    texts("hosts").try_for_each(listener)?;
    if major >= 28 {
        texts("registry-mirrors").try_for_each(mirror)?;
    }
    if major == 25
        && settings
            .get("oom-score-adjust")
            .is_some_and(|value| *value != 0)
    {
        return Err(
            "DEPRECATED: The \"oom-score-adjust\" config parameter and the dockerd \
                    \"--oom-score-adjust\" options have been removed."
                .to_owned(),
        );
    }
    let mode = text("default-ipc-mode");
    let hint = "use \"shareable\" or \"private\"";
    match mode {
        "" | "private" | "shareable" => {}
        "none" | "host" => {
            return Err(format!(
                "IPC mode \"{mode}\" is not supported as default value; {hint}"
            ));
        }
        _ => {
            return Err(format!(
                "default IPC mode setting ({mode}) is invalid; {hint}"
            ));
        }
    }
    if !["", "iptables", "nftables"].contains(&text("firewall-backend")) {
        return Err(
            "invalid firewall-backend: allowed values are \"iptables\" and \"nftables\"".into(),
        );
    }
    let mode = text("default-cgroupns-mode");
    match mode {
        "" | "private" | "host" => Ok(()),
        _ if major >= 28 => Err(format!(
            "invalid default cgroup namespace ({mode}): use \"host\" or \"private\""
        )),
        _ => Err(format!(
            "default cgroup namespace mode ({mode}) is invalid; use \"host\" or \"private\""
        )),
    }
}

/// Checks that no label has two values.
///
/// # Errors
///
/// Returns dockerd's message for the first conflict.
pub(super) fn labels(labels: &[String]) -> Result<(), String> {
    let mut known = BTreeMap::new();
    for (key, value) in labels.iter().filter_map(|label| label.split_once('=')) {
        if let Some(other) = known.insert(key, value).filter(|other| *other != value) {
            return Err(format!(
                "conflict labels for {key}={value} and {key}={other}"
            ));
        }
    }
    Ok(())
}

fn label(label: &str) -> Result<(), String> {
    if !label.contains('=') {
        return Err(format!("bad attribute format: {label}"));
    }
    let reserved = ["com.docker.", "io.docker.", "org.dockerproject."];
    let lowered = label.to_lowercase();
    if reserved.iter().any(|prefix| lowered.starts_with(prefix)) {
        return Err(format!(
            "label {label} is not allowed: the namespaces com.docker.*, io.docker.*, and \
             org.dockerproject.* are reserved for internal use"
        ));
    }
    Ok(())
}

/// Checks only the protocol of a listen address.
fn listener(address: &str) -> Result<(), String> {
    let address = address.trim();
    match address.split_once("://").map(|(protocol, _)| protocol) {
        None | Some("tcp" | "unix" | "npipe" | "fd") => Ok(()),
        Some(other) => Err(format!(
            "invalid bind address ({address}): unsupported proto '{other}'"
        )),
    }
}

/// Checks only the scheme of a mirror URL.
fn mirror(mirror: &str) -> Result<(), String> {
    let scheme = mirror.split_once("://").map_or("", |(scheme, _)| scheme);
    let hint = "must use either 'https://' or 'http://'";
    match scheme {
        "http" | "https" => Ok(()),
        "" => Err(format!(
            "invalid mirror: no scheme specified for \"{mirror}\": {hint}"
        )),
        _ => Err(format!(
            "invalid mirror: unsupported scheme \"{scheme}\" in \"{mirror}\": {hint}"
        )),
    }
}
