//! Parses the JSON facts of a Windows host. The engine's responses are the same as on Linux.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use configurer::{Owned, environment};
use phase::Known;
use rig::access::Place;
use rig::privilege::{NoPrivilege, Privilege};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use crate::facts::parse::engine::engine;
use crate::facts::parse::part::{ParseContext, Part, os, text_hash};
use crate::facts::parse::{ParseError, beginning};
use crate::facts::{
    Facts, FileHashes, Files, Init, InterfaceAddress, Machine, Network, System, Texts,
};

/// Defines the struct for the output of `discover.ps1`. Fields are deserialised individually,
/// because serde's type errors do not name the field.
macro_rules! seen {
    ($($name:ident: $type:ty,)*) => {
        struct RawFacts {
            $($name: $type,)*
        }

        impl RawFacts {
            fn read(object: &Map<String, Value>) -> Result<Self, ParseError> {
                Ok(Self { $($name: field(object, stringify!($name))?,)* })
            }
        }
    };
}

seen! {
    login: String,
    is_administrator: bool,
    hostname: String,
    fqdn: Option<String>,
    finds_itself: bool,
    caption: String,
    version: String,
    architecture: String,
    now: f64,
    booted: i64,
    processors: u64,
    memory: u64,
    places: Vec<RawPlace>,
    addresses: Vec<RawAddress>,
    listening: Vec<u16>,
    has_engine: bool,
    started: Option<f64>,
    settings: Option<String>,
    settings_changed: Option<f64>,
    proxies_changed: Option<f64>,
    repository: Option<String>,
    environment: BTreeMap<String, String>,
    owned: Option<String>,
    licenses: BTreeMap<String, String>,
    has_data: bool,
    leftovers: Vec<String>,
    answers: Vec<String>,
}

#[derive(Deserialize)]
struct RawPlace {
    path: String,
    drive: String,
    free: u64,
}

#[derive(Deserialize)]
struct RawAddress {
    interface: String,
    address: IpAddr,
    #[serde(default)]
    has_gateway: bool,
}

pub(super) fn parse(text: &str, question: &ParseContext<'_>) -> Result<Facts, ParseError> {
    let object: Map<String, Value> =
        serde_json::from_str(text).map_err(|error| ParseError::NotJson {
            reason: error.to_string(),
            // The values in a malformed object may be secret.
            printed: beginning(text.split_inclusive("\":").next().unwrap_or_default()),
        })?;
    let seen = RawFacts::read(&object)?;
    // Recordings of earlier releases lack this field.
    let paths: Vec<String> = match object.contains_key("paths") {
        true => field(&object, "paths")?,
        false => Vec::new(),
    };
    let os_release = format!(
        "ID={}\nVERSION_ID=\"{}\"\nPRETTY_NAME=\"{}\"\n",
        configurer::windows::ID,
        seen.version,
        seen.caption.trim()
    );
    let privilege = match seen.is_administrator {
        true => "administrator",
        false => "none",
    };
    let places: Vec<Place> = seen.places.iter().map(place).collect();
    let mut facts = Facts {
        system: System {
            privilege: privilege.to_owned(),
            no_privilege: Privilege::parse(privilege).is_none().then(|| NoPrivilege {
                is_windows: true,
                ..NoPrivilege::default()
            }),
            login: seen.login.clone(),
            os: os(&os_release),
            architecture: match seen.architecture.as_str() {
                "AMD64" => "x86_64".to_owned(),
                other => other.to_lowercase(),
            },
            kernel: seen.version.clone(),
            hostname: seen.hostname.clone(),
            fqdn: seen.fqdn.clone().filter(|name| !name.is_empty()),
            boot_id: seen.booted.to_string(),
            machine: Machine {
                processors: seen.processors,
                memory_bytes: seen.memory,
                free_disk_bytes: seen.places.first().map_or(0, |data| data.free),
            },
            places,
            clock_skew_seconds: seen.now - question.now,
            clock_margin_seconds: question.clock_margin,
            init: Init::Windows,
            ..System::default()
        },
        network: Network {
            localhost_resolves: seen.finds_itself,
            listening: seen.listening.clone(),
            ..Network::default()
        },
        files: Files {
            secret_hashes: seen.licenses.clone(),
            leftovers: seen.leftovers.clone(),
            paths: crate::facts::paths::parse(&paths),
            ..Files::default()
        },
        has_engine_data: Known::Is(seen.has_data),
        ..Facts::default()
    };
    match seen.owned.as_deref().map(Owned::parse) {
        Some(Ok(owned)) => facts.files.owned = owned,
        Some(Err(error)) => facts.files.unreadable_record = Some(error.to_string()),
        None => {}
    }
    facts.files.texts = Texts {
        daemon_json: seen.settings.clone(),
        environment: Some(variables(&seen.environment, question, &facts.files.owned)),
        proxy_drop_in: None,
        repository: seen.repository.clone(),
        os_release,
    };
    let hash = |text: &Option<String>| text.as_deref().map(text_hash);
    facts.files.hashes = FileHashes {
        daemon_json: hash(&facts.files.texts.daemon_json),
        environment: hash(&facts.files.texts.environment),
        proxy_drop_in: None,
        repository: hash(&facts.files.texts.repository),
    };
    network(&mut facts, &seen.addresses, question);
    engine(&mut facts, &|name| part(&seen, name));
    facts.engine.needs_restart |= changed_after_start(seen.proxies_changed, &seen);
    Ok(facts)
}

fn field<T: DeserializeOwned>(
    object: &Map<String, Value>,
    name: &'static str,
) -> Result<T, ParseError> {
    let invalid = |reason| ParseError::Field { name, reason };
    let value = object.get(name);
    let value = value.ok_or_else(|| invalid("it is missing".to_owned()))?;
    T::deserialize(value).map_err(|error| invalid(error.to_string()))
}

fn place(seen: &RawPlace) -> Place {
    Place {
        path: seen.path.clone(),
        exists: true,
        is_writable: true,
        mount: seen.drive.clone(),
        device: seen.drive.clone(),
        free_kib: Some(seen.free / 1024),
        free_inodes: None,
        used_percent: None,
        options: vec!["rw".to_owned()],
    }
}

/// Formats the machine-wide environment variables that are configured or owned by launchpad. Other
/// variables are omitted, because they may contain secrets. Names are case-insensitive.
fn variables(
    found: &BTreeMap<String, String>,
    question: &ParseContext<'_>,
    owned: &Owned,
) -> String {
    let mut known = BTreeSet::new();
    let names = question.variables.iter().chain(owned.environment.keys());
    known.extend(names.map(|name| name.to_ascii_uppercase()));
    let found = found
        .iter()
        .map(|(name, value)| (name.as_str(), value.as_str()));
    environment::to_text(found.filter(|(name, _)| known.contains(&name.to_ascii_uppercase())))
}

/// Selects the internal address: the private interface's first address, avoiding the connection
/// address if possible. The interface defaults to the first that is on a private network.
///
/// In a swarm, the engine moves the addresses of an interface to `vEthernet (<interface>)`.
fn network(facts: &mut Facts, seen: &[RawAddress], question: &ParseContext<'_>) {
    let plain = |name: &str| {
        let inner = name.strip_prefix("vEthernet (");
        let inner = inner.and_then(|rest| rest.strip_suffix(')'));
        inner.unwrap_or(name).to_owned()
    };
    facts.network.addresses = seen
        .iter()
        .map(|one| InterfaceAddress {
            interface: plain(&one.interface),
            address: one.address,
            network: None,
        })
        .collect();
    let is_of_engine = |name: &str| name.starts_with("HNS") || name == "nat";
    let usable = seen
        .iter()
        .filter(|one| !is_of_engine(&plain(&one.interface)));
    let is_private = |one: &&RawAddress| match one.address {
        IpAddr::V4(address) => address.is_private(),
        IpAddr::V6(_) => false,
    };
    let private = usable.clone().find(is_private);
    let found = private.or_else(|| usable.clone().find(|one| one.has_gateway));
    let interface = question
        .private_interface
        .map(plain)
        .or_else(|| found.map(|one| plain(&one.interface)));
    let connection: Option<IpAddr> = question.address.parse().ok();
    let mut candidates: Vec<IpAddr> = facts
        .network
        .addresses
        .iter()
        .filter(|one| Some(&one.interface) == interface.as_ref() && one.address.is_ipv4())
        .map(|one| one.address)
        .collect();
    candidates.sort_by_key(|address| Some(*address) == connection);
    let internal = candidates.first().map(ToString::to_string);
    facts.network.internal_address = internal.unwrap_or_else(|| question.address.to_owned());
    facts.network.private_interface = interface;
}

/// Converts Windows facts to the equivalent Linux output part, so the engine parser can be shared.
fn part(seen: &RawFacts, name: &str) -> Part {
    let good = |lines: Vec<String>| Part { status: 0, lines };
    let absent = Part {
        status: 3,
        lines: Vec::new(),
    };
    match name {
        "engine" if seen.started.is_some() => good(seen.answers.clone()),
        // The exit status of curl for a refused connection.
        "engine" => Part {
            status: 7,
            lines: Vec::new(),
        },
        "engine-unit" if seen.has_engine => {
            let started = seen.started.map(|at| format!("StartedAt={at:.9}"));
            good(
                std::iter::once("LoadState=loaded".to_owned())
                    .chain(started)
                    .collect(),
            )
        }
        "dockerd" if seen.has_engine => good(Vec::new()),
        // Windows runs no MSR, so its health is not unknown.
        "replica-ping" => good(Vec::new()),
        "clock" => good(vec![format!("{:.9}", seen.now), "0".to_owned()]),
        "daemon-json" => match seen.settings_changed {
            Some(changed) => good(vec![format!("{changed:.9}")]),
            None => absent,
        },
        _ => absent,
    }
}

/// Returns whether `changed` is later than the engine's start time. Future timestamps are ignored,
/// because they must have been set by a different clock.
fn changed_after_start(changed: Option<f64>, seen: &RawFacts) -> bool {
    let (Some(changed), Some(started)) = (changed, seen.started) else {
        return false;
    };
    changed > started && changed <= seen.now
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::facts::EngineState;

    fn seen() -> Value {
        json!({
            "login": "W1\\Administrator", "is_administrator": true, "hostname": "W1",
            "caption": "Microsoft Windows Server 2022 Datacenter", "version": "10.0.20348",
            "architecture": "AMD64", "now": 1_795_000_100.5, "booted": 1_795_000_000,
            "places": [{ "path": "C:\\ProgramData\\docker", "drive": "C:\\", "free": 50_000_000_000_u64 }],
            "addresses": [
                { "interface": "vEthernet (nat)", "address": "172.29.0.1" },
                { "interface": "vEthernet (Ethernet 2)", "address": "10.0.0.30", "has_gateway": true },
                { "interface": "Ethernet", "address": "203.0.113.30" },
            ],
            "environment": { "https_proxy": "http://proxy:3128", "Path": "C:\\Windows" },
            "fqdn": "W1", "finds_itself": true, "processors": 4, "memory": 17_179_332_608_u64, "listening": [135],
            "settings": null, "settings_changed": null, "proxies_changed": null, "repository": null, "owned": null,
            "licenses": {}, "has_data": false, "leftovers": [],
            "has_engine": true, "started": 1_795_000_050.25,
            "answers": [
                "{\"ServerVersion\":\"25.0.14\",\"DockerRootDir\":\"C:\\\\ProgramData\\\\docker\",\
                 \"Swarm\":{\"LocalNodeState\":\"active\",\"NodeID\":\"abc\"}}",
                "200 http://localhost/info", "[]", "200 http://localhost/containers/json?all=1",
            ],
        })
    }

    fn read(seen: &Value, private_interface: Option<&str>) -> Facts {
        parse_text(&seen.to_string(), private_interface).unwrap()
    }

    fn parse_text(text: &str, private_interface: Option<&str>) -> Result<Facts, ParseError> {
        let question = ParseContext {
            mark: "M",
            private_interface,
            address: "203.0.113.30",
            variables: &["HTTPS_PROXY".to_owned()],
            now: 1_795_000_100.0,
            clock_margin: 0.1,
        };
        parse(text, &question)
    }

    #[test]
    fn parse_errors_name_the_field_or_quote_the_output() {
        let (mut wrong, mut missing) = (seen(), seen());
        wrong["started"] = json!({});
        missing.as_object_mut().unwrap().remove("has_engine");
        for (text, told) in [
            (wrong.to_string(), "`started`: invalid type: map"),
            (missing.to_string(), "`has_engine`: it is missing"),
            ("#< CLIXML".to_owned(), "begin with `#< CLIXML`"),
            (r#"{"settings":"hunter2"#.to_owned(), r#"`{"settings":`"#),
        ] {
            let error = parse_text(&text, None).unwrap_err().to_string();

            assert!(
                error.contains(told) && !error.contains("hunter2"),
                "{error}"
            );
        }
    }

    #[test]
    fn parses_the_facts_of_a_windows_host() {
        let facts = read(&seen(), None);

        assert!(facts.is_windows() && facts.has_root());
        assert_eq!(
            facts.platform().unwrap().support().machine,
            "Windows Server 2022"
        );
        assert_eq!(facts.engine.state, EngineState::Running);
        assert_eq!(facts.engine_version(), Some("25.0.14"));
        assert_eq!(facts.node_id(), Some("abc"));
        assert_eq!(facts.engine_data(), r"C:\ProgramData\docker");
        assert_eq!(
            facts.files.texts.environment.as_deref(),
            Some("https_proxy=http://proxy:3128\n")
        );
    }

    #[test]
    fn finds_the_internal_address_on_a_vethernet_interface() {
        for (configured, interface, address) in [
            (None, "Ethernet 2", "10.0.0.30"),
            (Some("Ethernet 2"), "Ethernet 2", "10.0.0.30"),
            (Some("vEthernet (Ethernet 2)"), "Ethernet 2", "10.0.0.30"),
            (Some("Ethernet"), "Ethernet", "203.0.113.30"),
        ] {
            let facts = read(&seen(), configured);

            assert_eq!(facts.network.private_interface.as_deref(), Some(interface));
            assert_eq!(facts.network.internal_address, address);
        }
    }

    #[test]
    fn a_proxy_change_after_the_engine_started_requires_a_restart() {
        let mut seen = seen();
        seen["proxies_changed"] = json!(1_795_000_060.0);
        assert!(read(&seen, None).engine.needs_restart);

        seen["started"] = json!(1_795_000_061.0);
        assert!(!read(&seen, None).engine.needs_restart);
    }

    #[test]
    fn distinguishes_a_stopped_engine_from_a_missing_one() {
        let mut seen = seen();
        seen["started"] = Value::Null;
        assert!(read(&seen, None).is_unresponsive());

        seen["has_engine"] = json!(false);
        assert_eq!(read(&seen, None).engine.state, EngineState::Absent);
    }
}
