//! The prompts of `init`. Each has a default answer, and is skipped if a flag supplies the value.

use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use config::{
    DEFAULT_MKE, Inventory, LoadBalancer, Source, Starter, compatible_channel, propose_managers,
};

use super::{MAX_INVENTORY_SIZE, hosts_of_inventory};
use crate::commands::init::arguments::InitArguments;
use crate::error::CliError;
use crate::signals::interruptible;
use crate::world::World;

/// Maximum number of attempts per prompt.
const MAX_ATTEMPTS: usize = 5;
/// Default key names of `ssh`, which are suggested first.
const DEFAULT_KEYS: [&str; 3] = ["id_ed25519", "id_ecdsa", "id_rsa"];

/// Prompts for missing values. Without a terminal, returns `known` unchanged.
pub(super) async fn prompt_for_missing(
    world: &mut World,
    arguments: &InitArguments,
    known: Starter,
) -> Result<Starter, CliError> {
    let mut interview = Interview {
        world,
        has_begun: false,
    };
    match interview.ask_all(arguments, known.clone()).await {
        Err(Aborted::NoTerminal) => Ok(known),
        Err(Aborted::Failed(error)) => Err(error),
        Ok(starter) => Ok(starter),
    }
}

/// The reason the interview ended early.
enum Aborted {
    /// There is no terminal to prompt on.
    NoTerminal,
    /// An error occurred, or the user cancelled.
    Failed(CliError),
}

impl From<CliError> for Aborted {
    fn from(error: CliError) -> Self {
        Self::Failed(error)
    }
}

struct Interview<'w> {
    world: &'w mut World,
    has_begun: bool,
}

impl Interview<'_> {
    async fn ask_all(
        &mut self,
        arguments: &InitArguments,
        mut known: Starter,
    ) -> Result<Starter, Aborted> {
        if known.name.is_none() {
            let name = self
                .ask("Name of the cluster", "my-cluster", parse_name)
                .await?;
            known.name = Some(name);
        }
        let needs_mke = known.mke_version.is_some() || arguments.msr_hosts.is_some();
        if arguments.kind.is_none() && !needs_mke {
            known.is_plain_swarm = self
                .ask("Kind of cluster (swarm or mke)", "mke", is_swarm)
                .await?;
        }
        if known.mke_version.is_none() && !known.is_plain_swarm {
            let version = self
                .ask("Version of MKE", DEFAULT_MKE, parse_version)
                .await?;
            known.mke_version = Some(version);
        }
        let version = known.mke_version.as_deref().unwrap_or(DEFAULT_MKE);
        if known.channel.is_none() && compatible_channel(version).is_none() {
            let question = format!("Channel of the engine for MKE {version}");
            let channel = self
                .ask(&question, "set it later", parse_optional_channel)
                .await?;
            known.channel = channel;
        }
        known.hosts = self.ask_for_hosts().await?;
        if known.hosts.is_empty() {
            return Ok(known);
        }
        if known.user.is_none() && known.hosts.iter().any(is_without(|host| &host.user)) {
            let user = self
                .ask("Login user of the hosts", "root", parse_user)
                .await?;
            known.user = Some(user);
        }
        if known.key.is_none() && known.hosts.iter().any(is_without(|host| &host.key)) {
            known.key = self.ask_for_key().await?;
        }
        self.ask_for_roles(arguments, known).await
    }

    async fn ask_for_hosts(&mut self) -> Result<Vec<config::ListedHost>, Aborted> {
        let question = "Hosts (10.0.0.11-10.0.0.15, node[01-05].example.com, or a file)";
        let place = PathResolver::of(self.world);
        let read = move |text: &str| {
            let path = place.path(text);
            if text == LATER {
                Ok(Inventory::default())
            } else if path.is_file() {
                let unreadable = |error: String| format!("cannot read `{text}`: {error}");
                let text = textfile::read(&path, MAX_INVENTORY_SIZE);
                let text = text.map_err(|error| unreadable(error.to_string()))?;
                config::parse_inventory(&text).map_err(|error| unreadable(error.to_string()))
            } else {
                let hosts = config::parse_hosts(text).map_err(|error| error.to_string())?;
                Ok(Inventory {
                    hosts,
                    ..Inventory::default()
                })
            }
        };
        let inventory = self.ask(question, LATER, read).await?;
        Ok(hosts_of_inventory(self.world, inventory))
    }

    /// Prompts for a private key, suggesting the keys in `~/.ssh`.
    async fn ask_for_key(&mut self) -> Result<Option<String>, Aborted> {
        let found = keys(self.world.home.as_deref());
        let usual = found.first().map_or(NO_KEY, String::as_str);
        if found.len() > 1 {
            self.world.say(&format!("Keys: {}", found.join(", ")));
        }
        let place = PathResolver::of(self.world);
        let read = move |text: &str| {
            if text == NO_KEY || text == "-" {
                return Ok(None);
            }
            if place.path(text).is_file() {
                return Ok(Some(text.to_owned()));
            }
            Err(format!(
                "no file `{text}`; type `-` to use the default SSH keys"
            ))
        };
        self.ask("Private key", usual, read).await
    }

    async fn ask_for_roles(
        &mut self,
        arguments: &InitArguments,
        mut known: Starter,
    ) -> Result<Starter, Aborted> {
        let total = known.hosts.len();
        let has_roles = known.hosts.iter().any(|host| host.role.is_some());
        let is_open = arguments.kind.is_none() && arguments.msr_hosts.is_none();
        let is_asked = is_open && !has_roles && !known.is_plain_swarm;
        if is_asked && total > 1 {
            let starter = known.clone();
            let count = move |text: &str| {
                let msr_hosts = number(text)?;
                let starter = Starter {
                    msr_hosts,
                    ..starter.clone()
                };
                starter.to_yaml().map_err(|error| error.to_string())?;
                Ok(msr_hosts)
            };
            let question = "Hosts for Mirantis Secure Registry";
            known.msr_hosts = self.ask(question, "0", count).await?;
        }
        if known.managers.is_none() && !has_roles {
            let rest = total.saturating_sub(known.msr_hosts);
            let usual = propose_managers(rest).to_string();
            let starter = known.clone();
            let count = move |text: &str| {
                let managers = number(text)?;
                let starter = Starter {
                    managers: Some(managers),
                    ..starter.clone()
                };
                starter.to_yaml().map_err(|error| error.to_string())?;
                Ok(managers)
            };
            let question = format!("Managers among {rest} hosts");
            known.managers = Some(self.ask(&question, &usual, count).await?);
        }
        if known.is_plain_swarm {
            return Ok(known);
        }
        if known.managers.is_some_and(|managers| managers > 1) {
            let question = "Load balancer in front of the managers";
            known.load_balancer = self.ask(question, ABSENT, balancer).await?;
        }
        if known.administrator.is_none() {
            let usual = super::DEFAULT_ADMINISTRATOR;
            let name = self.ask("Administrator of MKE", usual, administrator);
            known.administrator = Some(name.await?);
        }
        Ok(known)
    }

    /// Prompts until the answer is valid. An empty answer selects the default.
    async fn ask<T>(
        &mut self,
        question: &str,
        usual: &str,
        read: impl Fn(&str) -> Result<T, String>,
    ) -> Result<T, Aborted> {
        let text = format!("{question} [{usual}]: ");
        for _ in 0..MAX_ATTEMPTS {
            let ask = Arc::clone(&self.world.ask);
            let line = text.clone();
            let answer = interruptible(self.world, move || ask.line(&line))
                .await?
                .map_err(|source| CliError::Local {
                    what: "cannot show the prompt".to_owned(),
                    source,
                })?;
            let Some(answer) = answer else {
                return Err(if self.has_begun {
                    let text = "unexpected end of input: nothing was written";
                    Aborted::Failed(CliError::Prepare(text.to_owned()))
                } else {
                    Aborted::NoTerminal
                });
            };
            self.has_begun = true;
            let answer = answer.trim();
            match read(if answer.is_empty() { usual } else { answer }) {
                Ok(value) => return Ok(value),
                Err(why) => self.world.say(&why),
            }
        }
        let message = format!("no valid answer to `{question}`: nothing was written");
        Err(Aborted::Failed(CliError::Usage(message)))
    }
}

/// Resolves the paths that the user enters.
struct PathResolver {
    home: Option<PathBuf>,
    current_dir: PathBuf,
}

impl PathResolver {
    fn of(world: &World) -> Self {
        Self {
            home: world.home.clone(),
            current_dir: world.current_dir.clone(),
        }
    }

    fn path(&self, text: &str) -> PathBuf {
        match (text.strip_prefix("~/"), &self.home) {
            (Some(rest), Some(home)) => home.join(rest),
            _ => self.current_dir.join(text),
        }
    }
}

/// The answer that means the cluster has no load balancer.
const ABSENT: &str = "none";
/// The answer that leaves a TODO in place of the host list.
const LATER: &str = "later";
/// The answer that leaves key selection to the agent and ssh_config.
const NO_KEY: &str = "the SSH default";

fn is_swarm(kind: &str) -> Result<bool, String> {
    match kind {
        "swarm" => Ok(true),
        "mke" => Ok(false),
        _ => Err(
            "type `swarm` for a plain Docker swarm, or `mke` for Mirantis Kubernetes Engine"
                .to_owned(),
        ),
    }
}

fn number(text: &str) -> Result<usize, String> {
    text.parse()
        .map_err(|_error| format!("invalid number of hosts `{text}`"))
}

/// Returns a predicate that matches remote hosts without the given login setting.
fn is_without(
    part: fn(&config::ListedHost) -> &Option<String>,
) -> impl Fn(&config::ListedHost) -> bool {
    move |host| !host.is_local && part(host).is_none()
}

/// Validates flag values with the same rules as prompt answers, so that errors name the flag
/// rather than a line in a file that does not exist yet.
pub(super) fn check_flags(arguments: &InitArguments) -> Result<(), CliError> {
    type Read = fn(&str) -> Result<String, String>;
    let flags: [(&str, &Option<String>, Read); 4] = [
        ("--name", &arguments.name, parse_name),
        ("--mke-version", &arguments.mke_version, parse_version),
        ("--channel", &arguments.channel, parse_channel),
        ("--user", &arguments.user, parse_user),
    ];
    for (flag, given, read) in flags {
        if let Some(text) = given {
            read(text).map_err(|why| CliError::Usage(format!("{flag}: {why}")))?;
        }
    }
    Ok(())
}

/// Validates an answer by loading a complete configuration that contains it.
fn validate_answer(starter: &Starter, text: &str) -> Result<String, String> {
    let yaml = starter.to_yaml().map_err(|error| error.to_string())?;
    let source = Source {
        name: String::new(),
        text: yaml.into_bytes(),
    };
    match config::load(source, &config::EmptyWorld) {
        Ok(loaded) => match super::short_version(&loaded) {
            Some(short) => Err(short.to_owned()),
            None => Ok(text.to_owned()),
        },
        Err(problems) => Err(problems
            .items
            .first()
            .map_or_else(String::new, |one| one.message.clone())),
    }
}

fn balancer(text: &str) -> Result<LoadBalancer, String> {
    if text == ABSENT {
        return Ok(LoadBalancer::Absent);
    }
    let hosts = config::parse_hosts("10.0.0.1").map_err(|error| error.to_string())?;
    let load_balancer = LoadBalancer::At(text.to_owned());
    let starter = Starter {
        hosts,
        load_balancer: load_balancer.clone(),
        ..Starter::default()
    };
    validate_answer(&starter, text).map(|_| load_balancer)
}

fn administrator(text: &str) -> Result<String, String> {
    match text.contains(char::is_whitespace) {
        true => Err("the name must not contain spaces".to_owned()),
        false => Ok(text.to_owned()),
    }
}

fn parse_name(text: &str) -> Result<String, String> {
    let name = Some(text.to_owned());
    validate_answer(
        &Starter {
            name,
            ..Starter::default()
        },
        text,
    )
}

fn parse_version(text: &str) -> Result<String, String> {
    let mke_version = Some(text.to_owned());
    validate_answer(
        &Starter {
            mke_version,
            ..Starter::default()
        },
        text,
    )
}

fn parse_optional_channel(text: &str) -> Result<Option<String>, String> {
    if text.contains(' ') {
        return Ok(None);
    }
    parse_channel(text).map(Some)
}

fn parse_channel(text: &str) -> Result<String, String> {
    let channel = Some(text.to_owned());
    validate_answer(
        &Starter {
            channel,
            ..Starter::default()
        },
        text,
    )
}

fn parse_user(text: &str) -> Result<String, String> {
    let user = Some(text.to_owned());
    let hosts = config::parse_hosts("10.0.0.1").map_err(|error| error.to_string())?;
    validate_answer(
        &Starter {
            user,
            hosts,
            ..Starter::default()
        },
        text,
    )
}

/// Returns the private keys in `~/.ssh`, starting with the default keys of `ssh`.
fn keys(home: Option<&Path>) -> Vec<String> {
    let Some(folder) = home.map(|home| home.join(".ssh")) else {
        return Vec::new();
    };
    // Treat a missing or unreadable directory as empty.
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let mut names: Vec<String> = entries
        .filter(|entry| is_private_key(&entry.path()))
        .filter_map(|entry| entry.file_name().into_string().ok())
        .collect();
    names.sort_by_key(|name| {
        let place = DEFAULT_KEYS.iter().position(|usual| usual == name);
        (place.unwrap_or(DEFAULT_KEYS.len()), name.clone())
    });
    names
        .into_iter()
        .map(|name| format!("~/.ssh/{name}"))
        .collect()
}

/// Returns whether a file starts with a private key header.
fn is_private_key(path: &Path) -> bool {
    let mut head = Vec::new();
    let is_file = path.metadata().is_ok_and(|found| found.is_file());
    let read = File::open(path)
        .ok()
        .filter(|_| is_file)
        .and_then(|file| file.take(64).read_to_end(&mut head).ok());
    let text = String::from_utf8_lossy(&head);
    let first = text.lines().next().unwrap_or_default();
    read.is_some() && first.starts_with("-----BEGIN ") && first.contains("PRIVATE KEY")
}
