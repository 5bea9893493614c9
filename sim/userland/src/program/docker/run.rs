//! `docker run`, `docker create` and `docker attach`.

use std::collections::BTreeMap;

use super::flags::{Flag, Flags};
use super::health::health_check;
use super::{Docker, Failure, Outcome, said, unknown, usage};
use fleet::daemon::disk::cannot;
use fleet::daemon::mke::actors;
use fleet::daemon::{clock, container, lifecycle, process};
use fleet::engine::container::{Mount, MountKind, Restart, Spec, Status};
use fleet::engine::image::Reference;
use fleet::engine::{build, names};
use fleet::{Fleet, HostId};

const RUN: &[Flag] = &[
    Flag::switch("detach").short('d'),
    Flag::switch("interactive").short('i'),
    Flag::value("attach").short('a'),
    Flag::switch("tty").short('t'),
    Flag::switch("rm"),
    Flag::switch("sig-proxy"),
    Flag::value("name"),
    Flag::value("label").short('l'),
    Flag::value("env").short('e'),
    Flag::value("env-file"),
    Flag::value("volume").short('v'),
    Flag::value("mount"),
    Flag::value("network"),
    Flag::value("net"),
    Flag::value("restart"),
    Flag::value("entrypoint"),
    Flag::switch("privileged"),
    Flag::value("security-opt"),
    Flag::value("pid"),
    Flag::value("hostname").short('h'),
    Flag::value("workdir").short('w'),
    Flag::value("user").short('u'),
    Flag::value("pull"),
    Flag::value("publish").short('p'),
    Flag::value("log-driver"),
    Flag::value("log-opt"),
    Flag::value("cap-add"),
    Flag::value("memory").short('m'),
    Flag::switch("quiet").short('q'),
    Flag::switch("init"),
    Flag::value("health-cmd"),
    Flag::value("health-interval"),
    Flag::value("health-retries"),
    Flag::value("health-start-period"),
    Flag::switch("no-healthcheck"),
];

/// Rewords an error from before the container starts, and changes its exit status to 125.
fn before(failure: Failure) -> Failure {
    match failure {
        Failure::Said(text, 1) => {
            let text = text.replacen(
                "Error response from daemon",
                "docker: Error response from daemon",
                1,
            );
            // The CLI appends a period if there is none.
            let text = text.trim_end_matches('.');
            Failure::Said(format!("{text}.\nSee 'docker run --help'."), 125)
        }
        other => other,
    }
}

/// Postpones `--rm` while the client reads a container. The engine removes it, so this also happens
/// if the client is killed.
struct AutoRemove<'a> {
    fleet: Fleet,
    host: HostId,
    id: &'a str,
}

impl Drop for AutoRemove<'_> {
    fn drop(&mut self) {
        clock::enter(&self.fleet, |world, now| {
            let status = container::change(world, self.host, self.id, |one| {
                one.spec.removes_itself = true;
                one.state.status
            });
            if status == Some(Status::Exited) {
                let how = lifecycle::Removal {
                    is_forced: true,
                    with_volumes: true,
                };
                // This fails only if another removal is in progress.
                let _ = lifecycle::remove(world, self.host, self.id, how, now);
            }
        });
    }
}

impl Docker<'_> {
    /// `docker run`.
    pub(super) async fn run(&mut self, words: &[&str]) -> Outcome {
        let (flags, mut spec) = self.read_run("run", words).await?;
        if flags.has("tty") {
            self.needs_terminal(&flags)?;
            return Err(unknown("a terminal (-t)"));
        }
        let is_open = spec.has_input;
        match flags.all("attach").as_slice() {
            [] => {}
            [stream] if stream == "stdin" && is_open => {
                spec.input = self.invocation.read_input().await.to_vec();
            }
            _ => return Err(unknown("attaching other streams than stdin")),
        }
        let id = self.make(&flags, spec).await.map_err(before)?;
        if flags.has("detach") || flags.has("attach") {
            let started = self
                .engine(|world, host, now| lifecycle::start(world, host, &id, now))
                .await;
            self.or_unstarted(&id, started).await?;
            // Recorded with client 29.5.2: it waits for the container, and prints no id (docker/cli#5662).
            if flags.has("attach") && build::major(&self.client_version()) >= 28 {
                return self.until_ended(&id).await;
            }
            self.invocation.print(&format!("{id}\n"));
            return Ok(0);
        }
        self.attach_from_start(&id, is_open).await
    }

    /// For `-t`: fails if `-i` is also set and stdin is not a terminal.
    pub(super) fn needs_terminal(&self, flags: &Flags) -> Result<(), Failure> {
        let has_terminal = self.invocation.stdin.as_terminal().is_some();
        match flags.has("interactive") && !has_terminal {
            true => Err(said("the input device is not a TTY")),
            false => Ok(()),
        }
    }

    /// Maps a failed start to the error of `docker run`, and removes the container if `--rm` is set.
    async fn or_unstarted<T>(
        &mut self,
        id: &str,
        started: Result<T, Failure>,
    ) -> Result<T, Failure> {
        let failure = match started {
            Ok(started) => return Ok(started),
            Err(failure) => failure,
        };
        self.engine(|world, host, now| {
            let container = world.engine(host).containers.get(id);
            match container.is_some_and(|one| one.spec.removes_itself) {
                true => lifecycle::remove(world, host, id, lifecycle::Removal::default(), now),
                false => Ok(()),
            }
        })
        .await?;
        Err(match failure {
            Failure::Said(text, _) => {
                let status = match lifecycle::refusal_status(&text) {
                    128 => 125,
                    status => status,
                };
                Failure::Said(format!("docker: {}.", text.trim_end_matches('.')), status)
            }
            other => other,
        })
    }

    /// Starts a container attached. `--rm` is postponed until the output has been read.
    async fn attach_from_start(&mut self, id: &str, is_open: bool) -> Outcome {
        let removes = self
            .engine(|world, host, _| {
                let container = world.engine_mut(host).containers.get_mut(id);
                Ok(container.is_some_and(|one| std::mem::take(&mut one.spec.removes_itself)))
            })
            .await?;
        let removal = removes.then(|| AutoRemove {
            fleet: self.invocation.fleet.clone(),
            host: self.host(),
            id,
        });
        let outcome = self.start_attached(id, is_open).await;
        drop(removal);
        self.or_unstarted(id, outcome).await
    }

    /// `docker create`.
    pub(super) async fn create(&mut self, words: &[&str]) -> Outcome {
        let (flags, mut spec) = self.read_run("create", words).await?;
        spec.awaits_input = spec.has_input;
        let id = self.make(&flags, spec).await?;
        self.invocation.print(&format!("{id}\n"));
        Ok(0)
    }

    /// `docker attach`, for an installer that waits for its input.
    pub(super) async fn attach_input(&mut self, words: &[&str]) -> Outcome {
        let flags = Flags::parse(&[Flag::switch("sig-proxy")], words)?;
        let [name] = flags.rest.as_slice() else {
            return Err(usage("attach", "requires exactly 1 argument"));
        };
        let (id, is_alive, is_program) = self
            .engine(|world, host, _| {
                let one = container::find(world, host, name)?;
                let is_program = process::is_program(world, host, &one.id);
                Ok((one.id.clone(), one.state.status.is_alive(), is_program))
            })
            .await?;
        if is_program {
            return Err(unknown("attaching to other containers than installers"));
        }
        if !is_alive {
            return Err(said(
                "You cannot attach to a stopped container, start it first",
            ));
        }
        let input = self.invocation.read_input().await.to_vec();
        self.engine(|world, host, now| {
            actors::give_input(world, host, &id, input, now);
            Ok(())
        })
        .await?;
        self.until_ended(&id).await
    }

    async fn read_run(&mut self, command: &str, words: &[&str]) -> Result<(Flags, Spec), Failure> {
        let words: Vec<String> = words.iter().map(|&word| word.to_owned()).collect();
        let flags = Flags::parse_until_word(RUN, &words)?;
        let Some((image, arguments)) = flags.rest.split_first() else {
            return Err(usage(command, "requires at least 1 argument"));
        };
        let restart = flags.value("restart").unwrap_or("no");
        let restart = Restart::parse(restart).ok_or_else(|| {
            Failure::Said(
                format!(
                    "docker: Error response from daemon: invalid restart policy: unknown policy \
                     '{restart}'; use one of 'no', 'always', 'on-failure', or 'unless-stopped'.\n\
                     See 'docker run --help'."
                ),
                125,
            )
        })?;
        if flags.has("rm") && restart != Restart::No {
            let text = "docker: Conflicting options: --restart and --rm.\nSee 'docker run --help'.";
            return Err(Failure::Said(text.to_owned(), 125));
        }
        let entrypoint = flags.value("entrypoint").map(|word| vec![word.to_owned()]);
        let spec = Spec {
            image: image.clone(),
            entrypoint,
            command: arguments.to_vec(),
            environment: self.environment(&flags).await?,
            labels: flags.pairs("label").into_iter().collect::<BTreeMap<_, _>>(),
            mounts: self.mounts(&flags)?,
            network: flags
                .value("network")
                .or(flags.value("net"))
                .unwrap_or("default")
                .to_owned(),
            restart,
            host_name: flags.value("hostname").map(str::to_owned),
            user: flags.value("user").unwrap_or_default().to_owned(),
            directory: flags.value("workdir").unwrap_or_default().to_owned(),
            is_privileged: flags.has("privileged"),
            security: flags.all("security-opt"),
            pid_mode: flags.value("pid").unwrap_or_default().to_owned(),
            has_terminal: flags.has("tty"),
            has_input: flags.has("interactive"),
            input: Vec::new(),
            awaits_input: false,
            removes_itself: flags.has("rm"),
            ports: published(&flags)?,
            health: health_check(&flags)?,
        };
        Ok((flags, spec))
    }

    async fn environment(&mut self, flags: &Flags) -> Result<Vec<String>, Failure> {
        let mut environment = Vec::new();
        for file in flags.all("env-file") {
            let text = self.env_file(&file).await?;
            for line in text.lines().map(str::trim_start) {
                if !line.is_empty() && !line.starts_with('#') {
                    environment.extend(self.variable_line(line));
                }
            }
        }
        for pair in flags.all("env") {
            environment.extend(self.variable_line(&pair));
        }
        Ok(environment)
    }

    /// Returns `NAME=value`. A bare name takes its value from the client's environment, or yields `None` if unset.
    fn variable_line(&self, text: &str) -> Option<String> {
        if text.contains('=') {
            return Some(text.to_owned());
        }
        let value = self.invocation.variable(text)?;
        Some(format!("{text}={value}"))
    }

    async fn env_file(&mut self, file: &str) -> Result<String, Failure> {
        if ["/dev/stdin", "/dev/fd/0", "/proc/self/fd/0"].contains(&file) {
            let bytes = self.invocation.read_input().await;
            return Ok(String::from_utf8_lossy(&bytes).into_owned());
        }
        let path = self.invocation.path(file);
        let who = self.invocation.credentials.clone();
        let read = self.invocation.host(|host| host.files.read(&path, &who));
        match read {
            Ok(content) => Ok(content.text().into_owned()),
            Err(errno) => {
                let problem = cannot(&format!("docker: open {file}"), errno);
                let text = format!("{problem}.\nSee 'docker run --help'.");
                Err(Failure::Said(text, 125))
            }
        }
    }

    fn mounts(&mut self, flags: &Flags) -> Result<Vec<Mount>, Failure> {
        let mut mounts = Vec::new();
        for text in flags.all("volume") {
            let parts: Vec<&str> = text.split(':').collect();
            let anonymous = self
                .invocation
                .world(|world| names::hex(&mut world.rng, 32));
            let (source, target, mode) = match parts.as_slice() {
                [target] => (anonymous.as_str(), *target, ""),
                [source, target] => (*source, *target, ""),
                [source, target, mode] => (*source, *target, *mode),
                _ => {
                    let text = format!(
                        "docker: Error response from daemon: invalid volume specification: \
                         '{text}'.\nSee 'docker run --help'."
                    );
                    return Err(Failure::Said(text, 125));
                }
            };
            mounts.push(Mount {
                kind: if source.starts_with('/') {
                    MountKind::Bind
                } else {
                    MountKind::Volume
                },
                source: source.to_owned(),
                target: target.to_owned(),
                is_read_only: mode.split(',').any(|word| word == "ro"),
            });
        }
        for text in flags.all("mount") {
            mounts.push(mount(&text)?);
        }
        Ok(mounts)
    }

    /// Creates a container, first pulling its image as `--pull` requires.
    async fn make(&mut self, flags: &Flags, spec: Spec) -> Result<String, Failure> {
        let pull = flags.value("pull").unwrap_or("missing");
        if !["missing", "always", "never"].contains(&pull) {
            return Err(unknown(format!("--pull {pull}")));
        }
        let name = flags.value("name").map(str::to_owned);
        let reference = Reference::parse(&spec.image).map_err(|text| {
            Failure::Said(format!("docker: {text}.\nSee 'docker run --help'."), 125)
        })?;
        let image = spec.image.clone();
        let is_there = self
            .engine(|world, host, _| Ok(world.engine(host).images.find(&image).is_some()))
            .await?;
        if pull == "always" || !is_there && pull == "missing" {
            if pull == "missing" {
                self.invocation
                    .complain(&format!("Unable to find image '{reference}' locally"));
            }
            let (text, _) = self.fetch(&reference).await?;
            self.invocation.complain(&text);
        }
        self.engine(|world, host, now| lifecycle::create(world, host, name.as_deref(), spec, now))
            .await
    }
}

fn published(flags: &Flags) -> Result<Vec<(String, String)>, Failure> {
    let ports = flags.all("publish").into_iter();
    ports
        .map(|text| match text.rsplit_once(':') {
            Some((outer, inner)) => Ok((
                outer.rsplit(':').next().unwrap_or(outer).to_owned(),
                inner.to_owned(),
            )),
            None => Err(unknown("a port that the engine chooses")),
        })
        .collect()
}

/// Reads the value of `--mount`.
pub(super) fn mount(text: &str) -> Result<Mount, Failure> {
    let mut mount = Mount {
        kind: MountKind::Volume,
        source: String::new(),
        target: String::new(),
        is_read_only: false,
    };
    for part in text.split(',') {
        let (name, value) = part.split_once('=').unwrap_or((part, "true"));
        match name {
            "type" => {
                mount.kind = match value {
                    "bind" => MountKind::Bind,
                    "volume" => MountKind::Volume,
                    "tmpfs" => MountKind::Tmpfs,
                    other => return Err(unknown(format!("a mount of type {other}"))),
                }
            }
            "source" | "src" => value.clone_into(&mut mount.source),
            "target" | "dst" | "destination" => value.clone_into(&mut mount.target),
            "readonly" | "ro" => mount.is_read_only = value != "false",
            other => return Err(unknown(format!("{other} of a mount"))),
        }
    }
    if mount.target.is_empty() {
        let text = format!("invalid argument \"{text}\" for \"--mount\" flag: target is required");
        return Err(match said(text) {
            Failure::Said(text, _) => Failure::Said(text, 125),
            other => other,
        });
    }
    Ok(mount)
}
