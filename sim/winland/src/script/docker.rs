//! Scripts for images, registries, containers and swarm membership.

use std::time::Duration;

use fleet::files::Credentials;
use futures_util::future::BoxFuture;
use serde_json::Value;

use super::Script;
use crate::call::{Call, Outcome};

pub(super) const SCRIPTS: &[Script] = &[
    Script {
        name: "log_in",
        run: log_in,
    },
    Script {
        name: "pull_images",
        run: pull,
    },
    Script {
        name: "tag_images",
        run: tag,
    },
    Script {
        name: "join_swarm",
        run: join,
    },
    Script {
        name: "leave_swarm",
        run: leave,
    },
    Script {
        name: "read_membership",
        run: membership,
    },
    Script {
        name: "remove_containers",
        run: remove_containers,
    },
];

fn log_in(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        let directory = call.argument(0).to_owned();
        let place = call.place(&directory);
        call.change_files(|files, now| files.make_dirs(&place, 0o700, &Credentials::root(), now))?;
        call.environment
            .insert("DOCKER_CONFIG".to_owned(), directory);
        let password = call.text().await;
        let (user, server) = (call.argument(1), call.argument(2));
        let mut words = vec!["login", "--username", user, "--password-stdin"];
        words.extend(Some(server).filter(|server| !server.is_empty()));
        let (status, said) = call.docker(&words, &password).await;
        if status != 0 {
            call.complain(said.join("\n")).await;
        }
        Ok(u32::from(status != 0))
    })
}

fn pull(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        let login = call.argument(0).to_owned();
        if !login.is_empty() {
            call.environment.insert("DOCKER_CONFIG".to_owned(), login);
        }
        for image in call.arguments.iter().skip(1) {
            if call.docker(&["image", "inspect", image], "").await.0 == 0 {
                continue;
            }
            let mut tries = 0;
            loop {
                tries += 1;
                let (status, said) = call.docker(&["pull", image], "").await;
                if status == 0 {
                    break;
                }
                let said = said.join("\n");
                let refusals = [
                    "pull access",
                    "manifest unknown",
                    "no matching manifest",
                    "unauthorized",
                    "no basic auth",
                    ": not found",
                    "not enough space",
                ];
                if tries >= 5 || refusals.iter().any(|refusal| said.contains(refusal)) {
                    call.complain(format!("{image}: {said}")).await;
                    return Ok(1);
                }
                tokio::time::sleep(Duration::from_secs(tries * tries)).await;
            }
        }
        Ok(0)
    })
}

fn tag(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        for [source, target] in call.arguments.as_chunks::<2>().0 {
            let (status, said) = call.docker(&["tag", source, target], "").await;
            if status != 0 {
                call.complain(said.join("\n")).await;
                return Ok(1);
            }
        }
        Ok(0)
    })
}

fn join(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        let request = call.text().await;
        let (status, said) = call
            .ask_with_long_timeout("POST", "/swarm/join", &request)
            .await?;
        if status != 200 {
            call.complain(format!("the engine refused: {said} {status}"))
                .await;
            return Ok(1);
        }
        // The engine binds the interface to a new virtual switch, which drops open connections.
        call.fleet.cut_connections(call.host);
        Ok(0)
    })
}

fn leave(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        let (status, said) = call
            .ask_with_long_timeout("POST", "/swarm/leave?force=1", "")
            .await?;
        if status != 200 && !said.contains("not part of a swarm") {
            call.complain(said).await;
            return Ok(1);
        }
        Ok(0)
    })
}

fn membership(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        let (status, text) = call.ask("GET", "/info", "").await?;
        if status != 200 {
            return Err(format!("the engine says {status}: {text}"));
        }
        let info: Value = serde_json::from_str(&text).unwrap_or_default();
        let swarm = &info["Swarm"];
        let word = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let words = [
            word(&swarm["LocalNodeState"]),
            word(&swarm["NodeID"]),
            word(&swarm["Cluster"]["ID"]),
            swarm["ControlAvailable"]
                .as_bool()
                .unwrap_or_default()
                .to_string(),
            word(&swarm["Error"]),
        ];
        call.say(words.join(" ").trim_end()).await;
        Ok(0)
    })
}

fn remove_containers(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        let names: Vec<String> = call
            .arguments
            .iter()
            .skip(1)
            .map(|name| format!("name=^/{name}"))
            .collect();
        let mut list = vec!["ps", "-aq"];
        list.extend(names.iter().flat_map(|name| ["--filter", name]));
        for _ in 0..30 {
            let (status, found) = call.docker(&list, "").await;
            if status != 0 {
                return Err(found.join("\n"));
            }
            if found.is_empty() {
                break;
            }
            let found = found.iter().map(String::as_str);
            let words: Vec<&str> = ["rm", "-f"].into_iter().chain(found).collect();
            call.docker(&words, "").await;
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        let prefix = call.argument(0);
        let filter = format!("name={prefix}");
        let (status, volumes) = call
            .docker(&["volume", "ls", "-q", "--filter", &filter], "")
            .await;
        if status != 0 {
            return Err(volumes.join("\n"));
        }
        let volumes = volumes.iter().filter(|name| name.starts_with(prefix));
        let mut words = vec!["volume", "rm", "--force"];
        words.extend(volumes.map(String::as_str));
        if words.len() > 3 {
            call.docker(&words, "").await;
        }
        Ok(0)
    })
}
