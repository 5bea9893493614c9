//! Scripts that install, start, query and remove the engine.

use fleet::engine::settings::{Flags, Settings};
use fleet::files::Credentials;
use fleet::windows::{DAEMON_JSON, ENGINE_SERVICE, Feature, newest_package};
use futures_util::future::BoxFuture;

use super::Script;
use super::file::{remove_own_path, sum};
use super::host::say_boot;
use crate::call::{Call, Outcome};
use crate::installer::{self, Mode};
use crate::{service, web};

pub(super) const SCRIPTS: &[Script] = &[
    Script {
        name: "run_installer",
        run: run_installer,
    },
    Script {
        name: "start_engine",
        run: start,
    },
    Script {
        name: "check_settings",
        run: check_settings,
    },
    Script {
        name: "read_engine_versions",
        run: read_versions,
    },
    Script {
        name: "prune_engine",
        run: prune,
    },
    Script {
        name: "remove_engine_data",
        run: remove_data,
    },
    Script {
        name: "read_channel",
        run: read_channel,
    },
    Script {
        name: "probe_sources",
        run: probe_sources,
    },
];

/// Where launchpad keeps the installer.
const KEPT: &str = r"C:\Program Files\launchpad\install.ps1";

/// Runs the stored installer, a newly fetched one, or the one that was uploaded with offline packages.
fn run_installer(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        let packages = call.argument(5).to_owned();
        let outcome = match packages.as_str() {
            "" => install_or_remove(call).await,
            packages => install_received(call, packages).await,
        };
        if !packages.is_empty() {
            remove_own_path(call, &packages)?;
        }
        outcome
    })
}

async fn install_or_remove(call: &Call) -> Outcome {
    let is_install = call.argument(0) == "install";
    if is_install || call.read(KEPT).is_none() {
        let status = save_installer(call, KEPT, [call.argument(1), call.argument(2)]).await?;
        if status != 0 {
            return Ok(status);
        }
    }
    let mode = match is_install {
        true => Mode::Install,
        false => Mode::Uninstall,
    };
    end_installer(call, mode).await
}

async fn install_received(call: &Call, packages: &str) -> Outcome {
    let received = format!(r"{packages}\install.ps1");
    let content = call.read(&received);
    let content = content.ok_or_else(|| format!("Could not find file '{received}'."))?;
    let status = check_installer(call, &content.whole(), call.argument(2)).await;
    if status != 0 {
        return Ok(status);
    }
    call.write(KEPT, content)?;
    end_installer(call, Mode::Offline(packages)).await
}

/// Runs the stored installer, then prints the host's boot time.
async fn end_installer(call: &Call, mode: Mode<'_>) -> Outcome {
    let source = [call.argument(3), call.argument(4)];
    let (outcome, said) = installer::run(call, KEPT, mode, source).await;
    for line in said {
        call.say(line).await;
    }
    match outcome {
        Ok(status) => {
            if status == 0 && matches!(mode, Mode::Uninstall) {
                remove_own_path(call, KEPT)?;
            }
            say_boot(call).await;
            Ok(status)
        }
        Err(said) => {
            call.complain(said).await;
            Ok(1)
        }
    }
}

/// Downloads the installer, or reads it from stdin if the URL is empty. Saves it unless its checksum is wrong.
pub(super) async fn save_installer(call: &Call, path: &str, [url, sum]: [&str; 2]) -> Outcome {
    let content = match url {
        "" => call.rest().await,
        url => web::page(call, url).await?,
    };
    let status = check_installer(call, &content, sum).await;
    if status == 0 {
        call.write(path, content)?;
    }
    Ok(status)
}

/// Returns exit status 46 if the installer's SHA-256 differs from a non-empty `wanted`.
async fn check_installer(call: &Call, content: &[u8], wanted: &str) -> u32 {
    let found = sum(content);
    if wanted.is_empty() || found == wanted {
        return 0;
    }
    let text = format!("the installer has the SHA-256 {found}, and not {wanted}");
    call.complain(text).await;
    46
}

fn start(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        if call.argument(0) == "restart" {
            service::stop(&call.fleet, call.host, ENGINE_SERVICE).await;
        }
        let Err(said) = service::start(&call.fleet, call.host, ENGINE_SERVICE) else {
            return Ok(0);
        };
        if call.windows(|windows| windows.containers) == Feature::Pending {
            say_boot(call).await;
            return Ok(3010);
        }
        Err(said)
    })
}

fn check_settings(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        let Some(version) = call.windows(|windows| windows.engine.clone()) else {
            return Ok(0);
        };
        let text = call.text().await;
        let flags = Flags::parse(&[], &version)?;
        if version.starts_with("20.") || version.starts_with("19.") {
            return Ok(0);
        }
        match Settings::read(Ok(text.into()), &flags) {
            Ok(_) => Ok(0),
            Err(said) => {
                let said = said.replace("/etc/docker/daemon.json", DAEMON_JSON);
                call.complain(said).await;
                Ok(1)
            }
        }
    })
}

fn read_versions(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        let installed = call.windows(|windows| windows.engine.clone());
        let installed = installed.ok_or("The term 'dockerd.exe' is not recognized")?;
        call.say(installed).await;
        if let Ok((200, text)) = call.ask("GET", "/version", "").await {
            let version: serde_json::Value = serde_json::from_str(&text).unwrap_or_default();
            call.say(version["Version"].as_str().unwrap_or_default())
                .await;
        }
        Ok(0)
    })
}

fn prune(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        let (status, found) = call.docker(&["ps", "-aq"], "").await;
        if status != 0 {
            return Ok(0);
        }
        if !found.is_empty() {
            let words = ["rm", "-f"].into_iter();
            let words: Vec<&str> = words.chain(found.iter().map(String::as_str)).collect();
            call.docker(&words, "").await;
        }
        let words = ["system", "prune", "--volumes", "--all", "-f"];
        let (status, said) = call.docker(&words, "").await;
        if status != 0 {
            call.complain(said.join("\n")).await;
        }
        Ok(u32::from(status != 0))
    })
}

/// The entries that the engine creates in its data root.
const MADE: &[&str] = &[
    "builder",
    "buildkit",
    "containerd",
    "containers",
    "docker.lic",
    "docker.pid",
    "engine-id",
    "image",
    "lcow",
    "network",
    "panic.log",
    "plugins",
    "policy",
    "runtimes",
    "swarm",
    "tmp",
    "trust",
    "volumes",
    "windowsfilter",
];

fn remove_data(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        let data = call.argument(0).to_owned();
        let list = |path: &str| {
            let place = call.place(path);
            let names = call.on_host(|host| host.files.list(&place, &Credentials::root()));
            names.unwrap_or_default()
        };
        call.remove(DAEMON_JSON)?;
        let settings = DAEMON_JSON.trim_end_matches(r"\daemon.json");
        if list(settings).is_empty() {
            call.remove(settings)?;
        }
        for name in list(&data) {
            let path = format!(r"{data}\{name}");
            match MADE.contains(&name.as_str()) {
                true => call.remove(&path)?,
                false => call.say(path).await,
            }
        }
        if list(&data).is_empty() {
            call.remove(&data)?;
        }
        Ok(0)
    })
}

fn read_channel(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        for list in &call.arguments {
            let status = web::status(call, list).await;
            call.say(format!("{list} {status}")).await;
            if matches!(status.as_str(), "0 403" | "0 404" | "0 410") {
                continue;
            }
            if let Ok(page) = web::get(call, list).await
                && let Some(version) =
                    newest_package(&String::from_utf8_lossy(&page.body), "docker")
            {
                call.say(format!("engine {version}")).await;
            }
            break;
        }
        Ok(0)
    })
}

fn probe_sources(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        for url in &call.arguments {
            let status = web::status(call, url).await;
            call.say(format!("{url} {status}")).await;
        }
        Ok(0)
    })
}
