//! `docker service`.

use std::time::Duration;

use super::flags::{Flag, Flags};
use super::health::health_check;
use super::listing::{Listing, capital, has_label};
use super::run::mount;
use super::{Docker, Failure, Outcome, only, said, some, unknown, usage};
use fleet::daemon::pull;
use fleet::daemon::swarm::raft::managed;
use fleet::daemon::swarm::service;
use fleet::engine::image::{Reference, without_digest};
use fleet::engine::names;
use fleet::engine::swarm::Swarm;
use fleet::engine::swarm::service::{
    FailureAction, RESTARTS, Restart, Service, Spec, Task, TaskState, UpdateConfig,
};
use fleet::engine::value::{Value, map};

const COLUMNS: &[(&str, &str)] = &[
    ("ID", "ID"),
    ("Name", "NAME"),
    ("Mode", "MODE"),
    ("Replicas", "REPLICAS"),
    ("Image", "IMAGE"),
    ("Ports", "PORTS"),
];

/// The columns of a task listing.
pub(super) const TASKS: &[(&str, &str)] = &[
    ("ID", "ID"),
    ("Name", "NAME"),
    ("Image", "IMAGE"),
    ("Node", "NODE"),
    ("DesiredState", "DESIRED STATE"),
    ("CurrentState", "CURRENT STATE"),
    ("Error", "ERROR"),
    ("Ports", "PORTS"),
];

const CREATE: &[Flag] = &[
    Flag::value("name"),
    Flag::value("mode"),
    Flag::value("replicas"),
    Flag::value("label").short('l'),
    Flag::value("container-label"),
    Flag::value("env").short('e'),
    Flag::value("mount"),
    Flag::value("network"),
    Flag::value("constraint"),
    Flag::value("restart-condition"),
    Flag::value("restart-delay"),
    Flag::value("restart-max-attempts"),
    Flag::value("replicas-max-per-node"),
    Flag::value("publish").short('p'),
    Flag::value("health-cmd"),
    Flag::value("health-interval"),
    Flag::value("health-retries"),
    Flag::value("health-start-period"),
    Flag::switch("no-healthcheck"),
    Flag::value("update-parallelism"),
    Flag::value("update-delay"),
    Flag::value("update-order"),
    Flag::value("update-failure-action"),
    Flag::value("update-monitor"),
    Flag::value("entrypoint"),
    Flag::value("stop-grace-period"),
    Flag::switch("detach").short('d'),
    Flag::switch("quiet").short('q'),
    Flag::switch("with-registry-auth"),
];

const UPDATE: &[Flag] = &[
    Flag::value("image"),
    Flag::value("replicas"),
    Flag::value("label-add"),
    Flag::value("label-rm"),
    Flag::value("env-add"),
    Flag::value("constraint-add"),
    Flag::value("constraint-rm"),
    Flag::value("args"),
    Flag::value("restart-condition"),
    Flag::value("restart-max-attempts"),
    Flag::value("update-parallelism"),
    Flag::value("update-delay"),
    Flag::value("update-order"),
    Flag::value("update-failure-action"),
    Flag::value("update-monitor"),
    Flag::value("stop-grace-period"),
    Flag::switch("force"),
    Flag::switch("detach").short('d'),
    Flag::switch("quiet").short('q'),
    Flag::switch("with-registry-auth"),
];

impl Docker<'_> {
    pub(super) async fn service(&mut self, words: &[&str]) -> Outcome {
        match words {
            ["ls" | "list", rest @ ..] => self.list_services(rest).await,
            ["inspect", rest @ ..] => self.inspect(rest, Some("service")).await,
            ["ps", rest @ ..] => self.tasks_of_services(rest).await,
            ["create", rest @ ..] => self.create_service(rest).await,
            ["update", rest @ ..] => self.update_service(rest).await,
            ["rollback", rest @ ..] => self.roll_back(rest).await,
            ["scale", rest @ ..] => self.scale(rest).await,
            ["rm" | "remove", rest @ ..] => {
                let flags = Flags::parse(&[], rest)?;
                some(&flags, "service rm")?;
                self.each(&flags.rest, |world, host, now, name| {
                    let swarm = managed(world, host)?;
                    service::remove(world, swarm, name, now).map(|()| name.to_owned())
                })
                .await
            }
            [word, ..] => Err(unknown(format!("the command service {word}"))),
            [] => Err(unknown("the help of service")),
        }
    }

    async fn list_services(&mut self, words: &[&str]) -> Outcome {
        let known = [
            Flag::switch("quiet").short('q'),
            Flag::value("filter").short('f'),
            Flag::value("format"),
        ];
        let flags = Flags::parse(&known, words)?;
        let filters = flags.filters(&["name", "id", "label", "mode"])?;
        let rows = self
            .engine(|world, host, now| {
                let swarm = world.swarm(managed(world, host)?);
                let mut found: Vec<&Service> = swarm
                    .services
                    .values()
                    .filter(|one| filters.iter().all(|(name, value)| fits(one, name, value)))
                    .collect();
                found.sort_by(|one, other| one.spec.name.cmp(&other.spec.name));
                let mut tasks = swarm.tasks_by_service();
                let rows = found.into_iter().map(|one| {
                    let tasks = tasks.remove(one.id.as_str()).unwrap_or_default();
                    map! {
                        "ID": names::short(&one.id),
                        "Name": &one.spec.name,
                        "Mode": mode(one),
                        "Replicas": replicas(swarm, one, &tasks, now),
                        "Image": without_digest(&one.spec.image),
                        "Ports": "",
                    }
                });
                Ok(rows.collect::<Vec<_>>())
            })
            .await?;
        let listing = Listing {
            columns: COLUMNS,
            rows,
            key: "ID",
        };
        self.list(listing, &flags)
    }

    async fn tasks_of_services(&mut self, words: &[&str]) -> Outcome {
        let known = [
            Flag::switch("quiet").short('q'),
            Flag::switch("no-trunc"),
            Flag::switch("no-resolve"),
            Flag::value("filter").short('f'),
            Flag::value("format"),
        ];
        let flags = Flags::parse(&known, words)?;
        some(&flags, "service ps")?;
        let filters = flags.filters(&["desired-state"])?;
        let rows = self
            .engine(|world, host, now| {
                let swarm = world.swarm(managed(world, host)?);
                let mut rows = Vec::new();
                let mut all = swarm.tasks_by_service();
                for name in &flags.rest {
                    let id = swarm.find_service(name)?.id.as_str();
                    let mut tasks = all.remove(id).unwrap_or_default();
                    tasks.retain(|task| {
                        let state = desired(swarm, task, now);
                        filters.is_empty() || filters.iter().any(|(_, value)| value == state)
                    });
                    tasks.sort_by_key(|task| (task.slot, std::cmp::Reverse(task.created)));
                    rows.extend(
                        tasks
                            .into_iter()
                            .map(|task| task_row(swarm, task, now, &flags)),
                    );
                }
                Ok(rows)
            })
            .await;
        let rows = match rows {
            Err(Failure::Said(text, status)) => {
                // The client resolves the names itself, and has its own message.
                let text = match text.strip_prefix("Error: No such service: ") {
                    Some(name) => format!("no such service: {name}"),
                    None => text,
                };
                return Err(Failure::Said(text, status));
            }
            other => other?,
        };
        let listing = Listing {
            columns: TASKS,
            rows,
            key: "ID",
        };
        self.list(listing, &flags)
    }

    async fn create_service(&mut self, words: &[&str]) -> Outcome {
        let words: Vec<String> = words.iter().map(|&word| word.to_owned()).collect();
        let flags = Flags::parse_until_word(CREATE, &words)?;
        let mut spec = self.spec(&flags)?;
        spec.image = self.with_digest(spec.image).await?;
        let id = self
            .engine(|world, host, now| {
                let swarm = managed(world, host)?;
                if flags.has("with-registry-auth") {
                    spec.token = service::new_token(world, swarm);
                }
                service::create(world, swarm, spec, now)
            })
            .await?;
        self.invocation.print(&format!("{id}\n"));
        self.converge(&id, &flags).await
    }

    fn spec(&self, flags: &Flags) -> Result<Spec, Failure> {
        let Some((image, arguments)) = flags.rest.split_first() else {
            return Err(usage("service create", "requires at least 1 argument"));
        };
        let replicas = match (
            flags.value("mode").unwrap_or("replicated"),
            flags.value("replicas"),
        ) {
            ("global", None) => None,
            ("global", Some(_)) => {
                return Err(said(
                    "replicas can only be used with replicated or replicated-job mode",
                ));
            }
            ("replicated" | "replicated-job", count) => Some(number(count.unwrap_or("1"))?),
            (mode, _) => return Err(unknown(format!("the mode {mode}"))),
        };
        let name = flags.value("name").map(str::to_owned).unwrap_or_else(|| {
            self.invocation
                .world(|world| names::container_name(&mut world.rng))
        });
        let (restart, max_attempts) = restart_policy(flags, &Spec::default())?;
        let mounts = flags.all("mount");
        let network_ids = self.invocation.host(|host| {
            let names = flags.all("network").into_iter();
            let known = names.filter_map(|name| host.engine.networks.get(&name));
            known.map(|network| network.id.clone()).collect()
        });
        Ok(Spec {
            name,
            labels: flags.pairs("label").into_iter().collect(),
            image: image.clone(),
            command: flags.all("entrypoint"),
            arguments: arguments.to_vec(),
            environment: flags.all("env"),
            container_labels: flags.pairs("container-label").into_iter().collect(),
            mounts: mounts
                .iter()
                .map(|text| mount(text))
                .collect::<Result<_, _>>()?,
            networks: flags.all("network"),
            network_ids,
            replicas,
            constraints: flags.all("constraint"),
            lacks_placement: false,
            stop_grace_period: flags.value("stop-grace-period").map(span).transpose()?,
            is_job: flags.value("mode") == Some("replicated-job"),
            max_per_node: flags.value("replicas-max-per-node").map_or(Ok(0), number)?,
            host_ports: flags
                .all("publish")
                .iter()
                .map(|text| host_port(text))
                .collect::<Result<_, _>>()?,
            restart,
            max_attempts,
            restart_delay: match flags.value("restart-delay") {
                Some(text) => span(text)?,
                None => Duration::from_secs(5),
            },
            health: health_check(flags)?,
            update: rolling(flags, UpdateConfig::default())?,
            force: 0,
            token: 0,
        })
    }

    async fn update_service(&mut self, words: &[&str]) -> Outcome {
        let flags = Flags::parse(UPDATE, words)?;
        let name = only(&flags, "service update")?.to_owned();
        let replicas = flags.value("replicas").map(number).transpose()?;
        let old = self
            .engine(|world, host, _| {
                let swarm = world.swarm(managed(world, host)?);
                Ok(swarm.find_service(&name)?.spec.clone())
            })
            .await?;
        let update = rolling(&flags, old.update)?;
        let policy = restart_policy(&flags, &old)?;
        let grace = flags.value("stop-grace-period").map(span).transpose()?;
        let image = match flags.value("image") {
            Some(image) => Some(self.with_digest(image.to_owned()).await?),
            None => None,
        };
        let id = self
            .engine(|world, host, now| {
                let swarm = managed(world, host)?;
                let token = service::new_token(world, swarm);
                let change = |spec: &mut Spec| {
                    if flags.has("with-registry-auth") {
                        spec.token = token;
                    }
                    change(spec, &flags, replicas, update);
                    (spec.restart, spec.max_attempts) = policy;
                    spec.stop_grace_period = grace.or(spec.stop_grace_period);
                    if let Some(image) = image {
                        spec.image = image;
                    }
                };
                service::update(world, swarm, &name, change, now)
            })
            .await?;
        self.invocation.print(&format!("{name}\n"));
        self.converge(&id, &flags).await
    }

    async fn roll_back(&mut self, words: &[&str]) -> Outcome {
        let known = [
            Flag::switch("detach").short('d'),
            Flag::switch("quiet").short('q'),
        ];
        let flags = Flags::parse(&known, words)?;
        let name = only(&flags, "service rollback")?;
        let id = self
            .engine(|world, host, now| {
                let swarm = managed(world, host)?;
                service::roll_back(world, swarm, name, now)
            })
            .await?;
        self.invocation.print(&format!("{name}\n"));
        self.converge(&id, &flags).await
    }

    /// Pins an image to its digest in the registry, so that all nodes run the same image. If the lookup fails,
    /// prints a warning and returns the reference unchanged.
    async fn with_digest(&mut self, image: String) -> Result<String, Failure> {
        let Ok(reference) = Reference::parse(&image) else {
            return Ok(image);
        };
        if reference.digest.is_some() {
            return Ok(image);
        }
        let login = self.login_for(&reference.domain);
        let found = self
            .engine(|world, host, _| Ok(pull::digest(world, host, &reference, login.as_ref())))
            .await?;
        match found {
            Ok((digest, took)) => {
                self.invocation.sleep(took).await;
                Ok(format!("{reference}@{digest}"))
            }
            Err(trouble) => {
                self.invocation.sleep(trouble.took).await;
                self.invocation.complain(&format!(
                    "image {reference} could not be accessed on a registry to record\nits digest. \
                     Each node will access {reference} independently,\npossibly leading to \
                     different nodes running different\nversions of the image.\n\n"
                ));
                Ok(image)
            }
        }
    }

    async fn scale(&mut self, words: &[&str]) -> Outcome {
        let flags = Flags::parse(&[Flag::switch("detach").short('d')], words)?;
        some(&flags, "service scale")?;
        for word in flags.rest.clone() {
            let Some((name, count)) = word.split_once('=') else {
                return Err(said(format!(
                    "invalid scale specifier '{word}'. See 'docker service scale --help'."
                )));
            };
            let count = number(count)?;
            let id = self
                .engine(|world, host, now| {
                    let swarm = managed(world, host)?;
                    service::update(world, swarm, name, |spec| spec.replicas = Some(count), now)
                })
                .await?;
            self.invocation
                .print(&format!("{name} scaled to {count}\n"));
            self.converge(&id, &flags).await?;
        }
        Ok(0)
    }

    /// Unless `--detach` is set, waits until the desired number of tasks runs and any update has completed.
    async fn converge(&mut self, id: &str, flags: &Flags) -> Outcome {
        if flags.has("detach") {
            return Ok(0);
        }
        loop {
            let (running, wanted, update) = self
                .engine(|world, host, now| {
                    let swarm = world.swarm(managed(world, host)?);
                    let service = swarm.find_service(id)?;
                    let (running, wanted) = swarm.replicas(service, now);
                    Ok((running, wanted, service.update.clone()))
                })
                .await?;
            if let Some(update) = update.as_ref().filter(|one| one.is_paused) {
                let kind = if update.is_rollback {
                    "rollback"
                } else {
                    "update"
                };
                return Err(said(format!("service {kind} paused: {}", update.message())));
            }
            if running >= wanted && update.is_none_or(|one| one.completed.is_some()) {
                break;
            }
            self.wait().await;
        }
        if !flags.has("quiet") {
            let text = format!("overall progress: done\nverify: Service {id} converged\n");
            self.invocation.print(&text);
        }
        Ok(0)
    }
}

fn change(spec: &mut Spec, flags: &Flags, replicas: Option<u64>, update: UpdateConfig) {
    if replicas.is_some() {
        spec.replicas = replicas;
    }
    if let Some(arguments) = flags.value("args") {
        spec.arguments = arguments.split_whitespace().map(str::to_owned).collect();
    }
    spec.labels.extend(flags.pairs("label-add"));
    for label in flags.all("label-rm") {
        spec.labels.remove(&label);
    }
    for pair in flags.all("env-add") {
        let name = pair.split('=').next().unwrap_or_default().to_owned() + "=";
        spec.environment.retain(|old| !old.starts_with(&name));
        spec.environment.push(pair);
    }
    spec.constraints.extend(flags.all("constraint-add"));
    let gone = flags.all("constraint-rm");
    spec.constraints.retain(|one| !gone.contains(one));
    if flags.has("force") {
        spec.force += 1;
    }
    spec.update = update;
}

/// Returns the restart condition and the maximum number of attempts.
fn restart_policy(flags: &Flags, old: &Spec) -> Result<(Restart, u64), Failure> {
    let condition = |text: &str| {
        let found = RESTARTS.iter().find(|(known, _)| *known == text);
        let invalid = || {
            said(format!(
                "invalid argument \"{text}\" for \"--restart-condition\" flag"
            ))
        };
        found.map(|found| found.1).ok_or_else(invalid)
    };
    let restart = flags
        .value("restart-condition")
        .map_or(Ok(old.restart), condition)?;
    let attempts = flags.value("restart-max-attempts");
    Ok((restart, attempts.map_or(Ok(old.max_attempts), number)?))
}

/// Parses `mode=host,published=8080,target=80`.
fn host_port(text: &str) -> Result<(u64, u64), Failure> {
    let field = |name| text.split(',').find_map(|part| part.strip_prefix(name));
    match (field("mode="), field("published="), field("target=")) {
        (Some("host"), Some(published), Some(target)) => Ok((number(published)?, number(target)?)),
        _ => Err(unknown(format!("the port {text}"))),
    }
}

fn rolling(flags: &Flags, old: UpdateConfig) -> Result<UpdateConfig, Failure> {
    Ok(UpdateConfig {
        parallelism: match flags.value("update-parallelism") {
            Some(text) => usize::try_from(number(text)?).unwrap_or(usize::MAX),
            None => old.parallelism,
        },
        delay: match flags.value("update-delay") {
            Some(text) => span(text)?,
            None => old.delay,
        },
        starts_first: match flags.value("update-order") {
            Some(text) => text == "start-first",
            None => old.starts_first,
        },
        monitor: flags
            .value("update-monitor")
            .map_or(Ok(old.monitor), span)?,
        on_failure: match flags.value("update-failure-action") {
            Some(text) => FailureAction::parse(text).ok_or_else(|| {
                said(format!(
                    "Error response from daemon: unrecognized update failure action {text}"
                ))
            })?,
            None => old.on_failure,
        },
    })
}

pub(super) fn number(text: &str) -> Result<u64, Failure> {
    let parsed = text.parse();
    parsed
        .ok()
        .ok_or_else(|| Failure::Said(format!("invalid argument \"{text}\": invalid syntax"), 125))
}

/// Parses a duration such as `10s`, `1m30s` or `500ms`.
pub(super) fn span(text: &str) -> Result<Duration, Failure> {
    let bad = || Failure::Said(format!("invalid duration {text:?}"), 125);
    let mut total = Duration::ZERO;
    let mut rest = text;
    while !rest.is_empty() {
        let digits = rest
            .find(|one: char| !one.is_ascii_digit() && one != '.')
            .ok_or_else(bad)?;
        let value: f64 = rest[..digits].parse().ok().ok_or_else(bad)?;
        let after = &rest[digits..];
        let unit = after
            .find(|one: char| one.is_ascii_digit())
            .unwrap_or(after.len());
        let seconds = match &after[..unit] {
            "ms" => 0.001,
            "s" => 1.0,
            "m" => 60.0,
            "h" => 3600.0,
            _ => return Err(bad()),
        };
        total += Duration::from_secs_f64(value * seconds);
        rest = &after[unit..];
    }
    Ok(total)
}

fn mode(service: &Service) -> &'static str {
    match service.spec.replicas {
        Some(_) if service.spec.is_job => "replicated job",
        Some(_) => "replicated",
        None => "global",
    }
}

fn fits(service: &Service, filter: &str, value: &str) -> bool {
    match filter {
        "name" => service.spec.name.starts_with(value),
        "id" => service.id.starts_with(value),
        "mode" => mode(service) == value,
        _ => has_label(&service.spec.labels, value),
    }
}

/// Returns the column `REPLICAS`. A global service counts only the tasks that it still has.
fn replicas(swarm: &Swarm, service: &Service, tasks: &[&Task], now: Duration) -> String {
    let count =
        |applies: &dyn Fn(&Task) -> bool| tasks.iter().filter(|task| applies(task)).count() as u64;
    let (spec, running) = (&service.spec, count(&|task| swarm.is_running(task, now)));
    let scheduled = || count(&|task| task.should_run && !task.state.is_over());
    let wanted = spec.replicas.unwrap_or_else(scheduled);
    match spec.max_per_node {
        _ if spec.is_job => {
            let done = count(&|task| task.state == TaskState::Complete);
            format!(
                "{running}/{} ({done}/{wanted} completed)",
                wanted.saturating_sub(done)
            )
        }
        0 => format!("{running}/{wanted}"),
        most => format!("{running}/{wanted} (max {most} per node)"),
    }
}

fn desired(swarm: &Swarm, task: &Task, now: Duration) -> &'static str {
    let service = swarm.services.get(&task.service);
    if task.should_run && service.is_some_and(|one| one.spec.is_job) {
        "complete"
    } else if !task.should_run || task.state.is_over() {
        "shutdown"
    } else if now < task.starts_at {
        "ready"
    } else {
        "running"
    }
}

/// Returns the fields of a task's row.
pub(super) fn task_row(swarm: &Swarm, task: &Task, now: Duration, flags: &Flags) -> Value {
    let is_whole = flags.has("no-trunc");
    let resolves = !flags.has("no-resolve");
    let service = swarm.services.get(&task.service).filter(|_| resolves);
    let service = service.map_or(task.service.as_str(), |service| service.spec.name.as_str());
    let node = task.node.as_ref().and_then(|id| swarm.nodes.get(id));
    let age = names::span(now.saturating_sub(task.since));
    // A task is prepared during its restart delay.
    let is_prepared = task.state == TaskState::Assigned && now < task.starts_at;
    let name = if is_prepared {
        "ready"
    } else {
        task.state.name()
    };
    let state = format!("{} {} ago", capital(name), age.to_lowercase());
    let error = match task.error.as_str() {
        "" => String::new(),
        error if is_whole || error.len() <= 27 => format!("\"{error}\""),
        error => format!("\"{}…\"", error.chars().take(26).collect::<String>()),
    };
    map! {
        "ID": if is_whole { task.id.clone() } else { names::short(&task.id) },
        "Name": task.short_name(service),
        "Image": if is_whole { &task.image } else { without_digest(&task.image) },
        "Node": node.map_or("", |node| if resolves { &node.host_name } else { &node.id }),
        "DesiredState": capital(desired(swarm, task, now)),
        "CurrentState": state,
        "Error": error,
        "Ports": "",
    }
}
