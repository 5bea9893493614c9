//! Container lifecycle commands: `docker rm`, `stop`, `wait` and others.

use std::time::Duration;

use super::flags::{Flag, Flags};
use super::{Docker, Failure, Outcome, only, said, some, unknown, usage};
use fleet::daemon::lifecycle::{self, Removal};
use fleet::daemon::{container, process, shutdown};
use fleet::engine::build;
use fleet::engine::container::Restart;
use fleet::process::Signal;

/// Commands of the real CLI that are not simulated.
const UNKNOWN: &[&str] = &[
    "build",
    "builder",
    "buildx",
    "checkpoint",
    "commit",
    "compose",
    "context",
    "cp",
    "diff",
    "events",
    "export",
    "history",
    "manifest",
    "plugin",
    "port",
    "push",
    "search",
    "stack",
    "stats",
    "top",
    "trust",
];

/// A container that has received SIGTERM. Times are since the start of the fleet.
enum Stopping {
    /// The engine ends it at this time.
    Slowly(Duration),
    /// Its program exits by itself, or is killed at the deadline.
    Program { id: String, deadline: Duration },
    /// The built-in behaviour of its image exits at this time.
    BuiltIn { id: String, at: Duration },
}

impl Docker<'_> {
    /// Dispatches a container command, given with or without the `container` prefix.
    pub(super) async fn container(&mut self, word: &str, rest: &[&str]) -> Outcome {
        match word {
            "ps" | "ls" | "list" => self.list_containers(rest).await,
            "run" => self.run(rest).await,
            "create" => self.create(rest).await,
            "attach" => self.attach_input(rest).await,
            "start" => self.start(rest).await,
            "stop" | "restart" => self.stop(word, rest).await,
            "kill" => self.kill(rest).await,
            "rm" | "remove" => self.remove(rest).await,
            "pause" => self.pause(rest, true).await,
            "unpause" => self.pause(rest, false).await,
            "rename" => self.rename(rest).await,
            "wait" => self.wait_for(rest).await,
            "logs" => self.logs(rest).await,
            "update" => self.update_containers(rest).await,
            "inspect" => self.inspect(rest, Some("container")).await,
            "prune" => self.prune_containers(rest).await,
            "exec" => self.exec(rest).await,
            word if UNKNOWN.contains(&word) => Err(unknown(format!("the command {word}"))),
            word => Err(said(format!(
                "docker: '{word}' is not a docker command.\nSee 'docker --help'"
            ))),
        }
    }

    async fn start(&mut self, words: &[&str]) -> Outcome {
        let known = [
            Flag::switch("attach").short('a'),
            Flag::switch("interactive").short('i'),
        ];
        let flags = Flags::parse(&known, words)?;
        some(&flags, "start")?;
        if flags.has("attach") {
            let name = only(&flags, "start")?.to_owned();
            return self.start_attached(&name, flags.has("interactive")).await;
        }
        let status = self
            .each(&flags.rest, |world, host, now, name| {
                lifecycle::start(world, host, name, now).map(|()| name.to_owned())
            })
            .await?;
        if status != 0 {
            let text = format!(
                "Error: failed to start containers: {}",
                flags.rest.join(", ")
            );
            self.invocation.complain(&text);
        }
        Ok(status)
    }

    async fn stop(&mut self, word: &str, words: &[&str]) -> Outcome {
        let known = [
            Flag::value("time").short('t'),
            Flag::value("timeout"),
            Flag::value("signal").short('s'),
        ];
        let flags = Flags::parse(&known, words)?;
        some(&flags, word)?;
        let grace = flags.value("time").or(flags.value("timeout"));
        let grace = grace
            .and_then(|text| text.parse().ok())
            .map(Duration::from_secs);
        let grace = grace.unwrap_or(lifecycle::GRACE);
        // `stop` handles its containers at the same time, and `restart` one after the other.
        let at_once = if word == "stop" { flags.rest.len() } else { 1 };
        let mut status = 0;
        for names in flags.rest.chunks(at_once) {
            let mut all = Vec::new();
            for name in names {
                all.push(self.terminate(name, grace).await);
            }
            for (name, stopping) in names.iter().zip(all) {
                let mut stopped = match stopping {
                    Ok(stopping) => self.await_end(stopping).await,
                    Err(failure) => Err(failure),
                };
                if stopped.is_ok() && word == "restart" {
                    stopped = self
                        .engine(|world, host, now| lifecycle::start(world, host, name, now))
                        .await;
                }
                match stopped {
                    Ok(()) => self.invocation.print(&format!("{name}\n")),
                    Err(failure) => status = self.tell(failure)?,
                }
            }
        }
        Ok(status)
    }

    /// Sends SIGTERM to a container.
    async fn terminate(&mut self, name: &str, grace: Duration) -> Result<Stopping, Failure> {
        self.engine(|world, host, now| {
            let id = container::find(world, host, name)?.id.clone();
            if let Some(at) = shutdown::begin(world, host, &id, grace, now) {
                return Ok(Stopping::Slowly(at));
            }
            if !process::is_program(world, host, &id) {
                let at = now + lifecycle::time_to_end(world, host, &id, grace);
                return Ok(Stopping::BuiltIn { id, at });
            }
            container::change(world, host, &id, |one| one.state.was_stopped = true);
            process::signal(world, host, &id, Signal::TERM.0);
            let deadline = now + grace;
            Ok(Stopping::Program { id, deadline })
        })
        .await
    }

    /// Waits until a container has exited, and kills it after the grace period.
    async fn await_end(&mut self, stopping: Stopping) -> Result<(), Failure> {
        let now = self.invocation.fleet.elapsed();
        let (id, code) = match stopping {
            Stopping::Slowly(at) => {
                self.invocation.sleep(at.saturating_sub(now)).await;
                // The request fails if the engine has stopped in the meantime.
                return self.engine(|_, _, _| Ok(())).await;
            }
            Stopping::BuiltIn { id, at } => {
                self.invocation.sleep(at.saturating_sub(now)).await;
                (id, 0)
            }
            Stopping::Program { id, deadline } => {
                let left = deadline.saturating_sub(now);
                let ended = tokio::time::timeout(left, self.until_ended(&id)).await;
                (id, if ended.is_ok() { 0 } else { 137 })
            }
        };
        self.engine(|world, host, now| {
            // `--rm` or the swarm may have removed it since its exit.
            if world.engine(host).containers.contains_key(&id) {
                lifecycle::end(world, host, &id, code, now)?;
            }
            Ok(())
        })
        .await
    }

    /// Prints an error message and returns its exit status. Other kinds of failure are propagated.
    pub(super) fn tell(&mut self, failure: Failure) -> Outcome {
        match failure {
            Failure::Said(text, status) => {
                self.invocation.complain(&text);
                Ok(status)
            }
            other => Err(other),
        }
    }

    /// Rewords a "No such …" error for clients before version 25, as their `rm` and `logs` print it.
    pub(super) fn of_client(&self, failure: Failure) -> Failure {
        match failure {
            Failure::Said(text, status) if build::major(&self.client_version()) < 25 => {
                let old = text.replacen("Error response from daemon: No such", "Error: No such", 1);
                Failure::Said(old, status)
            }
            other => other,
        }
    }

    async fn kill(&mut self, words: &[&str]) -> Outcome {
        let flags = Flags::parse(&[Flag::value("signal").short('s')], words)?;
        some(&flags, "kill")?;
        let signal = signal(flags.value("signal").unwrap_or("KILL"))?;
        self.each(&flags.rest, |world, host, now, name| {
            lifecycle::kill(world, host, name, signal, now).map(|()| name.to_owned())
        })
        .await
    }

    async fn remove(&mut self, words: &[&str]) -> Outcome {
        let known = [
            Flag::switch("force").short('f'),
            Flag::switch("volumes").short('v'),
        ];
        let flags = Flags::parse(&known, words)?;
        some(&flags, "rm")?;
        let how = Removal {
            is_forced: flags.has("force"),
            with_volumes: flags.has("volumes"),
        };
        let is_new = build::major(&self.client_version()) >= 20;
        let mut status = 0;
        for name in &flags.rest {
            let removed = self
                .engine(|world, host, now| lifecycle::remove(world, host, name, how, now))
                .await;
            match removed {
                Ok(()) => self.invocation.print(&format!("{name}\n")),
                Err(failure) => {
                    let failure = self.of_client(failure);
                    let code = self.tell(failure)?;
                    // Since 20.10, `rm --force` succeeds for a missing container.
                    let is_there = self
                        .engine(|world, host, _| Ok(world.engine(host).find(name).is_some()))
                        .await?;
                    if !(is_new && how.is_forced && !is_there) {
                        status = code;
                    }
                }
            }
        }
        Ok(status)
    }

    async fn pause(&mut self, words: &[&str], holds: bool) -> Outcome {
        let flags = Flags::parse(&[], words)?;
        some(&flags, if holds { "pause" } else { "unpause" })?;
        self.each(&flags.rest, |world, host, now, name| {
            lifecycle::pause(world, host, name, holds, now).map(|()| name.to_owned())
        })
        .await
    }

    async fn rename(&mut self, words: &[&str]) -> Outcome {
        let flags = Flags::parse(&[], words)?;
        let [old, new] = flags.rest.as_slice() else {
            return Err(usage("rename", "requires exactly 2 arguments"));
        };
        self.engine(|world, host, _| lifecycle::rename(world, host, old, new))
            .await?;
        Ok(0)
    }

    /// `docker update`. Only `--restart` is simulated.
    async fn update_containers(&mut self, words: &[&str]) -> Outcome {
        let flags = Flags::parse(&[Flag::value("restart")], words)?;
        some(&flags, "update")?;
        let policy = flags
            .value("restart")
            .map(|text| (text, Restart::parse(text)));
        let policy = match policy {
            None => {
                return Err(said(
                    "You must provide one or more flags when using this command.",
                ));
            }
            Some((text, None)) => return Err(said(format!("invalid restart policy {text}"))),
            Some((_, Some(policy))) => policy,
        };
        self.each(&flags.rest, |world, host, _, name| {
            let id = container::find(world, host, name)?.id.clone();
            container::change(world, host, &id, |one| one.spec.restart = policy);
            Ok(name.to_owned())
        })
        .await
    }

    async fn wait_for(&mut self, words: &[&str]) -> Outcome {
        let flags = Flags::parse(&[], words)?;
        some(&flags, "wait")?;
        for name in &flags.rest {
            loop {
                let (is_alive, code) = self
                    .engine(|world, host, _| {
                        let state = &container::find(world, host, name)?.state;
                        Ok((state.status.is_alive(), state.exit_code))
                    })
                    .await?;
                if !is_alive {
                    self.invocation.print(&format!("{code}\n"));
                    break;
                }
                self.wait().await;
            }
        }
        Ok(0)
    }

    async fn prune_containers(&mut self, words: &[&str]) -> Outcome {
        let flags = Flags::parse(&[Flag::switch("force").short('f')], words)?;
        if !flags.has("force") {
            return Err(unknown("a question to the user"));
        }
        let removed = self
            .engine(|world, host, now| {
                let containers = world.engine(host).containers.values();
                let ended = containers.filter(|one| !one.state.status.is_alive());
                let ids: Vec<String> = ended.map(|one| one.id.clone()).collect();
                for id in &ids {
                    lifecycle::remove(world, host, id, Removal::default(), now)?;
                }
                Ok(ids)
            })
            .await?;
        if !removed.is_empty() {
            self.invocation
                .print(&format!("Deleted Containers:\n{}\n\n", removed.join("\n")));
        }
        self.invocation.print("Total reclaimed space: 0B\n");
        Ok(0)
    }
}

fn signal(name: &str) -> Result<u8, Failure> {
    let known = [
        ("HUP", 1),
        ("INT", 2),
        ("QUIT", 3),
        ("KILL", 9),
        ("USR1", 10),
        ("USR2", 12),
        ("TERM", 15),
    ];
    let short = name.trim_start_matches("SIG");
    let found = known.iter().find(|(word, _)| *word == short);
    let number = found
        .map(|(_, number)| *number)
        .or_else(|| name.parse().ok());
    number.ok_or_else(|| {
        said(format!(
            "Error response from daemon: Invalid signal: {name}"
        ))
    })
}
