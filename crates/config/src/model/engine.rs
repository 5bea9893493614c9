//! The engine's `daemon.json` settings (`mcrConfig`), with their types and the engine versions that
//! support them.
//!
//! Names, types and versions come from moby's `daemon/config`, versions 20.10 to 29. The engine
//! fails to start if a setting is unknown or has the wrong type.

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde_json::Value as Json;

use crate::decoding::decode::Value;
use crate::diagnostics::code::Code;
use crate::diagnostics::diagnostic::unknown;
use crate::text::shown::{nearest, one_of, quoted};

/// The type of a setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Switch,
    /// An integer with the given minimum value.
    Whole(i32),
    Text,
    /// One of the given strings.
    Word(&'static [&'static str]),
    Texts,
    /// A list of `name=value`.
    Labels,
    /// A mapping with string values.
    Pairs,
    Address,
    Addresses,
    /// A mapping whose values are not validated.
    Mapping,
    /// A list of mappings.
    Mappings,
    /// The type depends on the engine version.
    Any,
}

/// A setting's name and type, and the first and last major versions that support it.
struct Key(&'static str, Kind, u64, u64);

const NEWEST: u64 = u64::MAX;

/// The last major version for which the table is complete. Later versions may add settings.
const LAST_COMPLETE: u64 = 28;

const CGROUPNS_MODES: &[&str] = &["host", "private"];
const FIREWALLS: &[&str] = &["iptables", "nftables"];
const IPC_MODES: &[&str] = &["private", "shareable"];
const LOG_FORMATS: &[&str] = &["text", "json"];
const LOG_LEVELS: &[&str] = &[
    "debug", "info", "warn", "error", "fatal", "panic", "trace", "warning",
];

#[rustfmt::skip]
const KEYS: &[Key] = &[
    Key("allow-direct-routing", Kind::Switch, 28, NEWEST),
    Key("allow-nondistributable-artifacts", Kind::Any, 0, NEWEST),
    Key("api-cors-header", Kind::Text, 0, 28),
    Key("authorization-plugins", Kind::Texts, 0, NEWEST),
    Key("bip", Kind::Text, 0, NEWEST),
    Key("bip6", Kind::Text, 28, NEWEST),
    Key("bridge", Kind::Text, 0, NEWEST),
    Key("bridge-accept-fwmark", Kind::Text, 29, NEWEST),
    Key("builder", Kind::Mapping, 0, NEWEST),
    Key("cdi-spec-dirs", Kind::Texts, 25, NEWEST),
    Key("cgroup-parent", Kind::Text, 0, NEWEST),
    Key("cluster-advertise", Kind::Text, 0, 22),
    Key("cluster-store", Kind::Text, 0, 22),
    Key("cluster-store-opts", Kind::Pairs, 0, 22),
    Key("containerd", Kind::Text, 0, NEWEST),
    Key("containerd-namespace", Kind::Text, 0, NEWEST),
    Key("containerd-plugins-namespace", Kind::Any, 0, NEWEST),
    // Only MCR has this setting: see "Runtime Enforcement" in its manual.
    Key("content-trust", Kind::Mapping, 0, NEWEST),
    Key("cpu-rt-period", Kind::Whole(0), 0, NEWEST),
    Key("cpu-rt-runtime", Kind::Whole(-1), 0, NEWEST),
    Key("cri-containerd", Kind::Switch, 0, NEWEST),
    Key("data-root", Kind::Text, 0, NEWEST),
    Key("debug", Kind::Switch, 0, NEWEST),
    Key("default-address-pools", Kind::Mappings, 0, NEWEST),
    Key("default-cgroupns-mode", Kind::Word(CGROUPNS_MODES), 0, NEWEST),
    Key("default-gateway", Kind::Address, 0, NEWEST),
    Key("default-gateway-v6", Kind::Address, 0, NEWEST),
    Key("default-ipc-mode", Kind::Word(IPC_MODES), 0, NEWEST),
    Key("default-network-opts", Kind::Mapping, 24, NEWEST),
    Key("default-runtime", Kind::Text, 0, NEWEST),
    Key("default-shm-size", Kind::Text, 0, NEWEST),
    Key("default-ulimits", Kind::Mapping, 0, NEWEST),
    Key("deprecated-key-path", Kind::Any, 0, NEWEST),
    Key("dns", Kind::Addresses, 0, NEWEST),
    Key("dns-opts", Kind::Texts, 0, NEWEST),
    Key("dns-search", Kind::Texts, 0, NEWEST),
    Key("exec-opts", Kind::Texts, 0, NEWEST),
    Key("exec-root", Kind::Text, 0, NEWEST),
    Key("experimental", Kind::Switch, 0, NEWEST),
    Key("features", Kind::Mapping, 0, NEWEST),
    Key("firewall-backend", Kind::Word(FIREWALLS), 29, NEWEST),
    Key("fixed-cidr", Kind::Text, 0, NEWEST),
    Key("fixed-cidr-v6", Kind::Text, 0, NEWEST),
    Key("graph", Kind::Text, 0, 22),
    Key("group", Kind::Text, 0, NEWEST),
    Key("host-gateway-ip", Kind::Address, 0, NEWEST),
    Key("host-gateway-ips", Kind::Addresses, 28, NEWEST),
    Key("hosts", Kind::Texts, 0, NEWEST),
    Key("icc", Kind::Switch, 0, NEWEST),
    Key("init", Kind::Switch, 0, NEWEST),
    Key("init-path", Kind::Text, 0, NEWEST),
    Key("insecure-registries", Kind::Texts, 0, NEWEST),
    Key("ip", Kind::Address, 0, NEWEST),
    Key("ip-forward", Kind::Switch, 0, NEWEST),
    Key("ip-forward-no-drop", Kind::Switch, 28, NEWEST),
    Key("ip-masq", Kind::Switch, 0, NEWEST),
    Key("ip6tables", Kind::Switch, 0, NEWEST),
    Key("iptables", Kind::Switch, 0, NEWEST),
    Key("ipv6", Kind::Switch, 0, NEWEST),
    Key("labels", Kind::Labels, 0, NEWEST),
    Key("live-restore", Kind::Switch, 0, NEWEST),
    Key("log-driver", Kind::Text, 0, NEWEST),
    Key("log-format", Kind::Word(LOG_FORMATS), 25, NEWEST),
    Key("log-level", Kind::Word(LOG_LEVELS), 0, NEWEST),
    Key("log-opts", Kind::Pairs, 0, NEWEST),
    Key("max-concurrent-downloads", Kind::Whole(0), 0, NEWEST),
    Key("max-concurrent-uploads", Kind::Whole(0), 0, NEWEST),
    Key("max-download-attempts", Kind::Whole(0), 0, NEWEST),
    Key("metrics-addr", Kind::Text, 0, NEWEST),
    Key("min-api-version", Kind::Text, 29, NEWEST),
    Key("mtu", Kind::Whole(0), 0, NEWEST),
    Key("network-control-plane-mtu", Kind::Whole(0), 0, NEWEST),
    Key("network-diagnostic-port", Kind::Whole(0), 0, NEWEST),
    Key("no-new-privileges", Kind::Switch, 0, NEWEST),
    Key("node-generic-resources", Kind::Texts, 0, NEWEST),
    Key("nri-opts", Kind::Mapping, 29, NEWEST),
    Key("oom-score-adjust", Kind::Whole(-1000), 0, 24),
    Key("pidfile", Kind::Text, 0, NEWEST),
    Key("proxies", Kind::Pairs, 23, NEWEST),
    Key("raw-logs", Kind::Switch, 0, NEWEST),
    Key("registry-mirrors", Kind::Texts, 0, NEWEST),
    Key("rootless", Kind::Switch, 0, NEWEST),
    Key("runtimes", Kind::Mapping, 0, NEWEST),
    Key("seccomp-profile", Kind::Text, 0, NEWEST),
    Key("selinux-enabled", Kind::Switch, 0, NEWEST),
    Key("shutdown-timeout", Kind::Whole(-1), 0, NEWEST),
    Key("storage-driver", Kind::Text, 0, NEWEST),
    Key("storage-opts", Kind::Texts, 0, NEWEST),
    Key("swarm-default-advertise-addr", Kind::Text, 0, NEWEST),
    Key("tls", Kind::Switch, 0, NEWEST),
    Key("tlscacert", Kind::Text, 0, NEWEST),
    Key("tlscert", Kind::Text, 0, NEWEST),
    Key("tlskey", Kind::Text, 0, NEWEST),
    Key("tlsverify", Kind::Switch, 0, NEWEST),
    Key("userland-proxy", Kind::Switch, 0, NEWEST),
    Key("userland-proxy-path", Kind::Text, 0, NEWEST),
    Key("userns-remap", Kind::Text, 0, NEWEST),
];

/// Command-line flag names that the engine accepts in `daemon.json` but ignores, each paired with
/// the setting to use instead.
const FLAGS: &[(&str, &str)] = &[
    ("add-runtime", "runtimes"),
    ("authorization-plugin", "authorization-plugins"),
    ("cdi-spec-dir", "cdi-spec-dirs"),
    ("cluster-store-opt", "cluster-store-opts"),
    ("default-address-pool", "default-address-pools"),
    ("default-network-opt", "default-network-opts"),
    ("default-ulimit", "default-ulimits"),
    ("dns-opt", "dns-opts"),
    ("exec-opt", "exec-opts"),
    ("host", "hosts"),
    ("http-proxy", "proxies"),
    ("https-proxy", "proxies"),
    ("insecure-registry", "insecure-registries"),
    ("label", "labels"),
    ("log-opt", "log-opts"),
    ("no-proxy", "proxies"),
    ("node-generic-resource", "node-generic-resources"),
    ("registry-mirror", "registry-mirrors"),
    ("storage-opt", "storage-opts"),
];

/// Returns the key of `daemon.json` for the long name of a flag of the engine.
pub fn setting_of_flag(flag: &str) -> &str {
    let renamed = FLAGS.iter().find(|(name, _)| *name == flag);
    renamed.map_or(flag, |(_, key)| key)
}

/// Returns whether engines had a setting before the version `major`, which lacks it.
pub fn is_removed_setting(key: &str, major: u64) -> bool {
    KEYS.iter().any(|known| known.0 == key && known.3 < major)
}

/// Returns whether a setting was added after the version `major`. Unknown settings count as such.
pub fn is_later_setting(key: &str, major: u64) -> bool {
    let key = setting_of_flag(key);
    !KEYS.iter().any(|known| known.0 == key && known.2 <= major)
}

/// Decodes the settings into the types that the engine expects. For example, `max-file: 3` in
/// `log-opts` becomes a string.
pub(crate) fn settings(value: &Value<'_>) -> BTreeMap<String, Json> {
    let entries = value.entries().into_iter().map(|(key, value)| {
        let known = KEYS.iter().find(|known| known.0 == key);
        let json = known.and_then(|known| typed(&value, known.1));
        let json = json.unwrap_or_else(|| value.json());
        if let Some(hint) = swarm_conflict_hint(&key, &json) {
            let message = format!("an engine with `{key}` cannot be part of a swarm");
            value.add(value.wrong_key(Code::EngineSetting, message).hint(hint));
        }
        // dockerd rejects an option that is set both as a flag and in the file.
        if matches!(key.as_str(), "hosts" | "containerd") {
            let message = format!(
                "the engine does not start if `{key}` is set both in daemon.json and as a flag in its systemd unit"
            );
            let hint = "remove the setting, or remove the flag from `ExecStart` with a drop-in for docker.service";
            value.add(value.warning_key(Code::EngineFlag, message).hint(hint));
        }
        (key, json)
    });
    entries.collect()
}

/// Returns the settings that only an engine can validate: unknown settings, and values that depend
/// on the host or on each other.
pub fn settings_to_validate(settings: &BTreeMap<String, Json>) -> BTreeMap<String, Json> {
    let driver = settings.get("log-driver").and_then(Json::as_str);
    let writes_files = matches!(driver, None | Some("" | "json-file" | "local"));
    let texts = |value: &Json, fits: fn(&str) -> bool| {
        let mut values = value.as_array().into_iter().flatten();
        values.all(|one| one.as_str().is_some_and(fits))
    };
    let doubtful = settings.iter().filter_map(|(key, value)| {
        let is_sure = match key.as_str() {
            "debug" | "experimental" | "init" | "no-new-privileges" | "raw-logs"
            | "selinux-enabled" => value.is_boolean(),
            "max-concurrent-downloads"
            | "max-concurrent-uploads"
            | "max-download-attempts"
            | "shutdown-timeout" => value.is_u64(),
            "log-level" => ["debug", "info", "warn", "error", "fatal"]
                .iter()
                .any(|level| value == level),
            "log-driver" => writes_files,
            "log-opts" => writes_files && value.as_object().is_some_and(are_file_options),
            "data-root" => value.as_str().is_some_and(|path| path.starts_with('/')),
            "dns" => texts(value, |text| text.parse::<IpAddr>().is_ok()),
            "exec-opts" => texts(value, |text| {
                matches!(
                    text,
                    "native.cgroupdriver=systemd" | "native.cgroupdriver=cgroupfs"
                )
            }),
            "insecure-registries" => texts(value, is_registry),
            "registry-mirrors" => texts(value, |text| {
                let address = text.strip_prefix("https://");
                let address = address.or_else(|| text.strip_prefix("http://"));
                address.is_some_and(|address| is_registry(address.trim_end_matches('/')))
            }),
            "storage-driver" => value == "overlay2",
            // Labels may differ between hosts, so return only the labels that every engine would
            // reject.
            "labels" => {
                let refused = refused_labels(value);
                return (!refused.is_empty()).then(|| (key.clone(), Json::from(refused)));
            }
            _ => false,
        };
        (!is_sure).then(|| (key.clone(), value.clone()))
    });
    doubtful.collect()
}

/// Returns whether all options are valid for the file-based log drivers.
fn are_file_options(options: &serde_json::Map<String, Json>) -> bool {
    let is_number = |text: &str| text.parse::<u32>().is_ok_and(|number| number > 0);
    options.iter().all(|(name, value)| {
        let value = value.as_str().unwrap_or_default();
        match name.as_str() {
            "max-file" => is_number(value),
            "max-size" => is_number(value.trim_end_matches(['k', 'm', 'g'])),
            _ => false,
        }
    })
}

/// Returns whether `text` is a host name or an IPv4 address, with an optional port.
fn is_registry(text: &str) -> bool {
    let (host, port) = text.split_once(':').unwrap_or((text, "443"));
    port.parse::<u16>().is_ok() && host.split('.').all(crate::model::address::is_label)
}

/// Returns the labels that use a reserved namespace or have a duplicate name.
fn refused_labels(labels: &Json) -> Vec<Json> {
    let labels: Vec<&str> = labels
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(Json::as_str)
        .collect();
    let name = |label: &str| label.split('=').next().unwrap_or_default().to_lowercase();
    let is_refused = |label: &&&str| {
        let own = name(label);
        let is_reserved = ["com.docker.", "io.docker.", "org.dockerproject."]
            .iter()
            .any(|space| own.starts_with(space));
        is_reserved || labels.iter().filter(|other| name(other) == own).count() > 1
    };
    let refused = labels.iter().filter(is_refused);
    refused.map(|label| Json::from(*label)).collect()
}

/// Returns a hint if the setting is incompatible with swarm mode.
pub fn swarm_conflict_hint(key: &str, value: &Json) -> Option<&'static str> {
    match key {
        "live-restore" if *value == true => Some("remove it"),
        "firewall-backend" if *value == "nftables" => Some("remove it, or use `iptables`"),
        "cluster-store" | "cluster-advertise" => Some("remove it"),
        _ => None,
    }
}

/// Converts a value to the type that the engine expects, and reports type mismatches. Returns
/// `None` if the value is invalid or needs no conversion.
fn typed(value: &Value<'_>, kind: Kind) -> Option<Json> {
    if value.is_null() {
        return Some(Json::Null);
    }
    match kind {
        Kind::Switch => value.boolean().map(Json::from),
        Kind::Whole(least) => value
            .number(i64::from(least), i64::from(i32::MAX))
            .map(Json::from),
        Kind::Text => value.text().map(Json::from),
        Kind::Word(words) => word(value, words),
        Kind::Texts => Some(value.list().iter().filter_map(text).collect()),
        Kind::Labels => Some(value.list().iter().filter_map(label).collect()),
        Kind::Pairs => {
            let pairs = value.entries().into_iter();
            Some(
                pairs
                    .filter_map(|(key, value)| Some((key, text(&value)?)))
                    .collect(),
            )
        }
        Kind::Address => address(value),
        Kind::Addresses => Some(value.list().iter().filter_map(address).collect()),
        Kind::Mapping => {
            value.entries();
            None
        }
        Kind::Mappings => {
            value.list().iter().for_each(|one| drop(one.entries()));
            None
        }
        Kind::Any => None,
    }
}

/// Decodes an element of a string list or mapping. Numbers are kept as written (`1.40`). Booleans
/// are normalized to `true` or `false`, because the engine does not accept YAML's other spellings.
fn text(value: &Value<'_>) -> Option<Json> {
    match value.json() {
        Json::Null => Some(Json::Null),
        Json::Bool(truth) => Some(Json::from(truth.to_string())),
        _ => value.text().map(Json::from),
    }
}

/// Decodes one of `words`, ignoring case. An empty string selects the engine's default.
fn word(value: &Value<'_>, words: &[&str]) -> Option<Json> {
    let text = value.text()?;
    if !text.is_empty() && !words.contains(&text.to_lowercase().as_str()) {
        let message = format!("the engine does not accept the value {}", value.shown());
        let problem = value.wrong(Code::NotAChoice, message);
        value.add(problem.hint(format!("use {}", one_of(words))));
        return None;
    }
    Some(Json::from(text))
}

fn label(value: &Value<'_>) -> Option<Json> {
    let text = value.text()?;
    if !text.contains('=') {
        let problem = value.wrong(Code::WrongType, format!("{} is not a label", value.shown()));
        value.add(problem.hint("write it as `name=value`"));
        return None;
    }
    Some(Json::from(text))
}

fn address(value: &Value<'_>) -> Option<Json> {
    let text = value.text()?;
    if !text.is_empty() && text.trim().parse::<IpAddr>().is_err() {
        let message = format!("{} is not an IP address", value.shown());
        value.error(Code::Address, message);
        return None;
    }
    Some(Json::from(text))
}

/// Checks a setting's name against the channel's engine version. Returns the code, message and hint
/// of the problem, if any; the caller adds the span.
pub(crate) fn misnamed(
    key: &str,
    value: &Json,
    channel: &str,
    major: Option<u64>,
) -> Option<(Code, String, String)> {
    if let Some((_, meant)) = FLAGS.iter().find(|(flag, _)| *flag == key) {
        let message = format!(
            "the engine ignores `{key}` in daemon.json: that is the name of a command-line flag"
        );
        return Some((Code::WithoutEffect, message, format!("use `{meant}`")));
    }
    let is_known = |name: &str| {
        let fits = |known: &Key| major.is_none_or(|major| (known.2..=known.3).contains(&major));
        KEYS.iter().any(|known| known.0 == name && fits(known))
            || FLAGS.iter().any(|(flag, _)| *flag == name)
    };
    // For an object with an unknown name, the engine validates the nested keys instead.
    let is_taken = match value {
        Json::Object(inner) if !KEYS.iter().any(|known| known.0 == key) => {
            inner.keys().all(|key| is_known(key))
        }
        _ => is_known(key),
    };
    if is_taken {
        return None;
    }
    if let Some(known) = KEYS.iter().find(|known| known.0 == key) {
        let message = format!("the engine of {} does not know `{key}`", quoted(channel));
        let hint = match major {
            Some(major) if major < known.2 => {
                format!("remove it: it was added in version {}", known.2)
            }
            _ if key == "graph" => "use `data-root`".to_owned(),
            _ => format!("remove it: it was last supported in version {}", known.3),
        };
        return Some((Code::UnknownKey, message, hint));
    }
    let names: Vec<&str> = KEYS.iter().map(|known| known.0).collect();
    let near = nearest(key, &names).map(|name| format!("did you mean `{name}`?"));
    if major.is_some_and(|major| major <= LAST_COMPLETE) {
        let message = unknown("setting of the engine", key);
        let hint = near.unwrap_or_else(|| "remove it: the engine would not start".to_owned());
        return Some((Code::UnknownKey, message, hint));
    }
    let message = format!(
        "{}: the engine will not start if the setting is invalid",
        unknown("setting of the engine", key)
    );
    let hint = near.unwrap_or_else(|| "check that this engine version supports it".to_owned());
    Some((Code::EngineKey, message, hint))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::releases::channel::major;

    #[test]
    fn setting_names_are_checked_against_the_engine_version() {
        let code = |key: &str, channel: &str| {
            let found = misnamed(key, &json!("x"), channel, major(channel));
            found.map(|(code, ..)| code)
        };

        assert_eq!(code("graph", "stable-20.10"), None);
        assert_eq!(code("graph", "stable-23.0"), Some(Code::UnknownKey));
        assert_eq!(code("graph", "stable"), None);
        assert_eq!(
            code("min-api-version", "stable-25.0"),
            Some(Code::UnknownKey)
        );
        assert_eq!(code("min-api-version", "stable-29.2"), None);
        assert_eq!(code("new-key", "stable-25.0"), Some(Code::UnknownKey));
        assert_eq!(code("new-key", "stable-29.9"), Some(Code::EngineKey));
        assert_eq!(code("label", "stable-25.0"), Some(Code::WithoutEffect));
    }

    #[test]
    fn common_settings_need_no_validation_by_the_engine() {
        let doubtful = |settings: Json| {
            let settings = serde_json::from_value(settings).unwrap();
            let found = settings_to_validate(&settings).into_keys();
            found.collect::<Vec<String>>().join(" ")
        };

        let usual = json!({
            "debug": true, "log-driver": "json-file", "log-opts": {"max-size": "10m", "max-file": "3"},
            "labels": ["rack=7"], "insecure-registries": ["registry.lab:5000", "10.0.0.9"],
            "registry-mirrors": ["https://mirror.lab/"], "data-root": "/data/docker",
            "exec-opts": ["native.cgroupdriver=systemd"], "dns": ["10.0.0.2"]
        });
        assert_eq!(doubtful(usual), "");
        for (settings, key) in [
            (
                json!({"labels": ["com.docker.shelf=3", "rack=7"]}),
                "labels",
            ),
            (json!({"labels": ["rack=7", "rack=8"]}), "labels"),
            (json!({"log-opts": {"max-sise": "10m"}}), "log-opts"),
            (
                json!({"log-driver": "journald", "log-opts": {"max-size": "10m"}}),
                "log-driver log-opts",
            ),
            (
                json!({"insecure-registries": ["https://registry.lab"]}),
                "insecure-registries",
            ),
            (
                json!({"registry-mirrors": ["mirror.lab"]}),
                "registry-mirrors",
            ),
            (json!({"storage-driver": "zfs"}), "storage-driver"),
            (json!({"brand-new": 1}), "brand-new"),
        ] {
            assert_eq!(doubtful(settings), key);
        }
        let own = |rack: &str| {
            let labels = json!({"labels": ["com.docker.shelf=3", rack]});
            settings_to_validate(&serde_json::from_value(labels).unwrap())
        };
        assert_eq!(own("rack=7"), own("rack=8"));
    }

    #[test]
    fn tables_are_sorted_and_have_no_duplicates() {
        assert!(KEYS.is_sorted_by(|a, b| a.0 < b.0));
        assert!(FLAGS.is_sorted_by(|a, b| a.0 < b.0));
    }
}
