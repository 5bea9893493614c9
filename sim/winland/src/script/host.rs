//! Scripts for host facts, diagnostics, environment variables and reboots.

use std::collections::BTreeMap;
use std::time::Duration;

use fleet::files::{Credentials, Follow};
use fleet::windows::{DAEMON_JSON, DATA_ROOT, ENGINE_SERVICE};
use futures_util::future::BoxFuture;
use serde_json::{Value, json};

use super::Script;
use super::file::{state, sum};
use crate::call::{Call, Outcome};
use crate::json::parse;

pub(super) const SCRIPTS: &[Script] = &[
    Script {
        name: "discover",
        run: discover,
    },
    Script {
        name: "read_boot",
        run: read_boot,
    },
    Script {
        name: "request_reboot",
        run: request_reboot,
    },
    Script {
        name: "set_environment",
        run: set_environment,
    },
    Script {
        name: "show_state",
        run: show_state,
    },
];

/// Where launchpad keeps files.
const OWN: &str = r"C:\Program Files\launchpad";

/// The delay between a reboot request and the reboot.
const NOTICE: Duration = Duration::from_secs(5);

/// Returns the host's boot time, in Unix seconds.
fn booted(call: &Call) -> i64 {
    let booted = call.on_host(|host| host.booted + host.clock_skew);
    #[expect(clippy::cast_possible_truncation, reason = "seconds of this century")]
    let booted = (call.fleet.epoch().as_secs_f64() + booted) as i64;
    booted
}

pub(super) async fn say_boot(call: &Call) {
    call.say(format!("booted {}", booted(call))).await;
}

fn read_boot(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        say_boot(call).await;
        Ok(0)
    })
}

fn request_reboot(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        if !call.windows(|windows| windows.is_administrator) {
            return Err("Access is denied.".to_owned());
        }
        let (fleet, host) = (call.fleet.clone(), call.host);
        tokio::spawn(async move {
            tokio::time::sleep(NOTICE).await;
            fleet.cut_connections(host);
            fleet.reboot(host).await;
        });
        Ok(0)
    })
}

/// Mimics `[Environment]::SetEnvironmentVariable` of .NET Framework: an existing variable in the registry keeps
/// the case of its name, and an empty value deletes the variable.
fn set_variable(environment: &mut BTreeMap<String, String>, name: &str, value: &str) {
    let mut known = environment.keys();
    let known = known.find(|known| known.eq_ignore_ascii_case(name));
    let name = known.map_or(name, String::as_str).to_owned();
    if value.is_empty() {
        environment.remove(&name);
    } else {
        environment.insert(name, value.to_owned());
    }
}

fn set_environment(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        if !call.windows(|windows| windows.is_administrator) {
            return Err("Requested registry access is not allowed.".to_owned());
        }
        let change = parse(&call.text().await)?;
        let set = change["set"].as_object().into_iter().flatten();
        let set = set.filter_map(|(name, value)| Some((name.as_str(), value.as_str()?)));
        let unset = change["unset"].as_array().into_iter().flatten();
        let unset = unset.filter_map(|name| Some((name.as_str()?, "")));
        call.windows(|windows| {
            for (name, value) in set.chain(unset) {
                set_variable(&mut windows.environment, name, value);
            }
        });
        if change["proxies"] == true {
            call.write(&format!(r"{OWN}\proxies-changed"), String::new())?;
        }
        Ok(0)
    })
}

fn text_of(call: &Call, path: &str) -> Option<String> {
    let content = call.read(path)?;
    Some(String::from_utf8_lossy(&content.whole()).into_owned())
}

fn changed(call: &Call, path: &str) -> Option<f64> {
    let place = call.place(path);
    let root = Credentials::root();
    let stat = call.on_host(|host| host.files.stat(&place, Follow::Yes, &root));
    stat.ok().map(|stat| stat.modified.as_secs_f64())
}

/// Queries the engine's info and MKE containers. Returns a body and a status line for each response.
async fn answers(call: &Call) -> Vec<String> {
    let mut lines = Vec::new();
    let filters = "%7B%22name%22:%5B%22%5E/ucp%22,%22%5E/k8s_%22%5D%7D";
    for path in [
        "/info".to_owned(),
        format!("/containers/json?all=1&filters={filters}"),
    ] {
        match call.ask("GET", &path, "").await {
            Ok((status, text)) => lines.extend([text, format!("{status} http://localhost{path}")]),
            Err(said) => {
                lines.push(said);
                break;
            }
        }
    }
    lines
}

fn discover(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        let mark = call.argument(0).to_owned();
        let data = Some(call.argument(3)).filter(|path| path.get(1..2) == Some(":"));
        let data = data.unwrap_or(DATA_ROOT).to_owned();
        let starts = call.fleet.starts();
        let started = starts.get(call.host.0).and_then(|start| start.engine);
        let epoch = call.fleet.epoch().as_secs_f64();
        let skew = call.on_host(|host| host.clock_skew);
        let answers = match started {
            Some(_) => answers(call).await,
            None => Vec::new(),
        };
        let owned = text_of(call, &format!(r"{OWN}\owned.json"));
        let recorded: Value =
            serde_json::from_str(owned.as_deref().unwrap_or_default()).unwrap_or_default();
        let recorded = recorded["files"].as_object().into_iter().flatten();
        let recorded = recorded.map(|(path, _)| path.clone());
        let mut licenses = BTreeMap::new();
        let own = std::iter::once(format!(r"{data}\docker.lic"));
        for path in own.chain(recorded.filter(|path| path.ends_with("docker.lic"))) {
            let found = call.read(&path).map(|content| sum(&content.whole()));
            licenses.extend(found.map(|sum| (path, sum)));
        }
        let has = |path: &str| {
            let place = call.place(path);
            call.on_host(|host| host.files.exists(&place))
        };
        let own = call.place(OWN);
        let names = call.on_host(|host| host.files.list(&own, &Credentials::root()));
        let leftovers = names.unwrap_or_default().into_iter();
        let leftovers = leftovers
            .filter(|name| name.starts_with("docker-config-") || name.starts_with("packages-"));
        let listening = fleet::daemon::seam::listening(&call.fleet, call.host).into_iter();
        let listening: Vec<u16> = listening
            .map(|one| one.port)
            .chain([22, 135, 445])
            .collect();
        let place = call.place(&data);
        let user = call.user().to_owned();
        let now = call.fleet.time_of(call.host).as_secs_f64();
        let facts = call.on_host(|host| {
            let interfaces = host
                .interfaces
                .iter()
                .filter(|one| one.is_up && one.name != "lo");
            let addresses = interfaces.flat_map(|one| {
                let has_gateway = host
                    .routes
                    .iter()
                    .any(|route| route.interface == one.name && route.gateway.is_some());
                let of_one = one.addresses.iter();
                of_one.map(move |(address, _)| {
                    json!({ "interface": one.name, "address": address, "has_gateway": has_gateway })
                })
            });
            let addresses: Vec<Value> = addresses.collect();
            let windows = host.windows.clone().unwrap_or_default();
            let free = host.disk_free(&place);
            json!({
                "login": format!("{}\\{user}", host.name),
                "is_administrator": windows.is_administrator,
                "hostname": host.name, "fqdn": host.name, "finds_itself": true,
                "caption": windows.caption, "version": windows.version, "architecture": "AMD64",
                "now": now,
                "processors": host.hardware.processors, "memory": host.hardware.memory_kib * 1024,
                "places": ([data.as_str(), "C:\\"].map(|path| json!({ "path": path, "drive": "C:\\", "free": free }))),
                "addresses": addresses,
                "has_engine": windows.services.contains_key(ENGINE_SERVICE),
                "environment": windows.environment,
            })
        });
        let mut facts = facts;
        facts["booted"] = booted(call).into();
        facts["listening"] = listening.into();
        facts["started"] = started.map(|at| epoch + at.as_secs_f64() + skew).into();
        facts["settings"] = text_of(call, DAEMON_JSON).into();
        facts["settings_changed"] = changed(call, DAEMON_JSON).into();
        facts["proxies_changed"] = changed(call, &format!(r"{OWN}\proxies-changed")).into();
        facts["repository"] = text_of(call, &format!(r"{OWN}\repository.txt")).into();
        facts["owned"] = owned.into();
        facts["licenses"] = json!(licenses);
        let paths = call.argument(7).split('\n');
        let paths = paths.filter(|path| path.get(1..2) == Some(":"));
        facts["paths"] = paths
            .map(|path| format!("{}\t{path}", state(call, path)))
            .collect();
        facts["has_data"] =
            (has(&format!(r"{data}\windowsfilter")) || has(&format!(r"{data}\image"))).into();
        facts["leftovers"] = leftovers.map(|name| format!(r"{OWN}\{name}")).collect();
        facts["answers"] = answers.into();
        call.say(format!("{mark} windows 0\n{facts}\n{mark} end 0"))
            .await;
        Ok(0)
    })
}

fn show_state(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        let mark = call.argument(0).to_owned();
        let lines = call.argument(1).to_owned();
        let caption = call.windows(|windows| windows.caption.clone());
        call.say(format!("\n{mark} system.txt\nOS Name: {caption}"))
            .await;
        for (name, words) in [
            ("engine.txt", &["version"][..]),
            ("containers.txt", &["ps", "-a", "--no-trunc"]),
        ] {
            let (_, printed) = call.docker(words, "").await;
            call.say(format!("\n{mark} {name}\n{}", printed.join("\n")))
                .await;
        }
        call.say(format!("\n{mark} docker.log")).await;
        let (_, names) = call
            .docker(&["ps", "-a", "--format", "{{.Names}}"], "")
            .await;
        let is_ours = |name: &&String| {
            let name = name.strip_prefix("k8s_").unwrap_or(name);
            name == "ucp" || name.starts_with("ucp-")
        };
        for name in names.iter().filter(is_ours) {
            let words = ["logs", "--timestamps", "--tail", &lines, name];
            let (_, printed) = call.docker(&words, "").await;
            let text = printed.join("\n");
            call.say(format!("\n{mark} containers/{name}.log\n{text}"))
                .await;
        }
        Ok(0)
    })
}
