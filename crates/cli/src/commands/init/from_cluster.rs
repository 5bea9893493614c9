//! `launchpad init --from-cluster`: reads one manager, and then the hosts of all nodes that it lists.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use config::{Adopted, Endpoint, SshEndpoint, Written};
use futures_util::StreamExt as _;
use phase::{Failure, HostId, Mode};
use product::adoption::{self, Manager, Reading, Routes};
use product::run::connect::{Connecting, HostAccess};
use report::printable::printable;
use rig::Host;

use super::{DEFAULT_ADMINISTRATOR, has_password, usage};
use crate::commands::init::arguments::InitArguments;
use crate::error::CliError;
use crate::hosts::reach;
use crate::hosts::writer::Writer;
use crate::output::destination;
use crate::run::connecting::{OWN_FILES, ask_sudo_password, backoff};
use crate::signals::next_signal;
use crate::world::{ConnectOptions, World};

/// Maximum number of hosts that are read at the same time, as in a run.
const CONCURRENCY: usize = 256;

/// Returns the configuration of the cluster of the manager `given`, and prints its warnings.
pub(super) async fn adopt(
    world: &mut World,
    arguments: &InitArguments,
    given: &str,
) -> Result<Written, CliError> {
    let ssh = first_endpoint(arguments, given)?;
    let mut reader = Reader::new(world, arguments);
    let read = reader.cluster(world, ssh).await;
    reader.writer.flush().await;
    let (manager, readings) = read?;
    let mut adopted = adoption::describe(&manager, &readings);
    adopted.name = adopted.name.or_else(|| arguments.name.clone());
    adopted.administrator = has_password(world).then(|| DEFAULT_ADMINISTRATOR.to_owned());
    warn_of_unread_hosts(world, &adopted, &readings);
    warn_of_notes(world, &adopted);
    Ok(adopted.into_yaml())
}

fn first_endpoint(arguments: &InitArguments, given: &str) -> Result<SshEndpoint, CliError> {
    let given = given.strip_prefix("ssh://").unwrap_or(given);
    // An error quotes the value, which must not show a password.
    if given
        .rsplit_once('@')
        .is_some_and(|(user, _)| user.contains(':'))
    {
        return Err(usage("--from-cluster: the user must not have a password"));
    }
    let hosts = config::parse_hosts(given);
    let hosts = hosts.map_err(|error| usage(format!("--from-cluster: {error}")))?;
    let Ok([host]) = <[_; 1]>::try_from(hosts) else {
        return Err(usage(
            "--from-cluster: pass the address of exactly one manager",
        ));
    };
    Ok(SshEndpoint {
        address: host.address,
        port: host.port,
        user: host.user.or_else(|| arguments.user.clone()),
        key_path: arguments.key.as_ref().map(PathBuf::from),
        host_key: None,
        bastion: None,
    })
}

/// Reads hosts over connections that reject all changes.
struct Reader<'a> {
    arguments: &'a InitArguments,
    writer: Writer,
    /// The marker in the output of the discovery script.
    mark: String,
    /// The warnings about ssh_config that have been printed.
    warned: BTreeSet<String>,
}

impl<'a> Reader<'a> {
    fn new(world: &World, arguments: &'a InitArguments) -> Self {
        Self {
            arguments,
            writer: Writer::new(world),
            mark: format!("launchpad-{}", (world.run_id)()),
            warned: BTreeSet::new(),
        }
    }

    async fn cluster(
        &mut self,
        world: &mut World,
        ssh: SshEndpoint,
    ) -> Result<(Manager, BTreeMap<String, Reading>), CliError> {
        let address = ssh.address.clone();
        let manager = self.manager(world, ssh).await?;
        if let (Some(recorded), Some(given)) = (manager.cluster_name(), &self.arguments.name)
            && recorded != given
        {
            let message = format!(
                "the cluster is named `{}`, not `{given}`",
                printable(recorded)
            );
            return Err(usage(message).hint("check the address, or omit `--name`"));
        }
        let login = |address| world.connections.configured_login(address);
        let routes = Routes::new(&manager, login(&address));
        let others = manager.other_addresses().into_iter();
        let others = others.map(|address| routes.to(address, &login(address)));
        let others = others.collect();
        let readings = self.others(world, others).await?;
        Ok((manager, readings))
    }

    async fn manager(&mut self, world: &mut World, ssh: SshEndpoint) -> Result<Manager, CliError> {
        let endpoint = Endpoint::Ssh(with_full_paths(world, &ssh));
        let connecting = self.prepare(world, std::slice::from_ref(&endpoint)).await?;
        let read = async {
            let host = open(&connecting, 0, &endpoint).await?;
            let manager = adoption::read_manager(&host, ssh, &self.mark).await;
            host.close().await;
            manager
        };
        let manager = until_signal(world, read).await?;
        manager.map_err(|failure| refusal(&endpoint, &failure))
    }

    async fn others(
        &mut self,
        world: &mut World,
        others: Vec<SshEndpoint>,
    ) -> Result<BTreeMap<String, Reading>, CliError> {
        let endpoints = others
            .iter()
            .map(|ssh| Endpoint::Ssh(with_full_paths(world, ssh)));
        let endpoints = Vec::from_iter(endpoints);
        let connecting = self.prepare(world, &endpoints).await?;
        let (connecting, mark) = (&connecting, &self.mark);
        let each = others.into_iter().zip(endpoints).enumerate();
        let each = each.map(|(index, (ssh, endpoint))| async move {
            let facts = async {
                let host = open(connecting, index + 1, &endpoint).await?;
                let facts = adoption::read(&host, &ssh.address, mark).await;
                host.close().await;
                facts
            };
            let facts = facts.await;
            (ssh.address.clone(), Reading { ssh, facts })
        });
        let files = usize::try_from(world.open_files.saturating_sub(OWN_FILES));
        let limit = files.unwrap_or(CONCURRENCY).clamp(1, CONCURRENCY);
        let all = futures_util::stream::iter(Vec::from_iter(each)).buffer_unordered(limit);
        until_signal(world, all.collect()).await
    }

    /// Loads the keys for `endpoints`, and prompts for their passphrases.
    async fn prepare(
        &mut self,
        world: &mut World,
        endpoints: &[Endpoint],
    ) -> Result<Connecting, CliError> {
        if self.arguments.ask_sudo_password {
            ask_sudo_password(world).await?;
        }
        let connections = Arc::clone(&world.connections);
        let options = ConnectOptions {
            ask: Arc::clone(&world.ask),
            allow_match_exec: self.arguments.allow_match_exec,
        };
        let opened = until_signal(world, connections.open(endpoints, options)).await?;
        destination::protect(world, &opened.files)?;
        for warning in opened.warnings {
            if self.warned.insert(warning.clone()) {
                world.say(&format!("warning: {warning}"));
            }
        }
        let emitter = reach::progress(world, &self.arguments.common, &self.writer);
        Ok(world.sudo.add_to(Connecting {
            backoff: backoff(Mode::Observe),
            dry_run: true,
            ..Connecting::new(opened.connector, emitter)
        }))
    }
}

/// Returns the error for a first manager that cannot be read.
fn refusal(endpoint: &Endpoint, failure: &Failure) -> CliError {
    let error = CliError::Prepare(printable(&format!("{endpoint}: {failure}")).into_owned());
    match failure.hint.as_deref().map(printable) {
        // Hints about connections name keys of a configuration, which does not exist yet.
        Some(hint) if failure.unreachable => error.hint(format!(
            "{hint}. `init` takes the login from `--user`, `--key` and ssh_config"
        )),
        Some(hint) => error.hint(hint),
        None => error,
    }
}

async fn until_signal<T>(world: &mut World, work: impl Future<Output = T>) -> Result<T, CliError> {
    tokio::select! {
        done = work => Ok(done),
        Some(signal) = next_signal(&mut world.signals) => Err(CliError::Interrupted(signal)),
    }
}

async fn open(
    connecting: &Connecting,
    number: usize,
    endpoint: &Endpoint,
) -> Result<Host, Failure> {
    let access = HostAccess {
        connection: endpoint,
        sudo_override: false,
        sudo_password: None,
        sudo_docker: false,
        environment: None,
    };
    connecting
        .open_with(HostId(number), endpoint.address(), &access)
        .await
}

/// Resolves the paths of keys as the loader does. The file keeps them as they were given.
fn with_full_paths(world: &World, ssh: &SshEndpoint) -> SshEndpoint {
    let full = |path: &Path| match (path.strip_prefix("~"), &world.home) {
        (Ok(rest), Some(home)) => home.join(rest),
        _ => world.current_dir.join(path),
    };
    let bastion = ssh.bastion.as_deref();
    SshEndpoint {
        key_path: ssh.key_path.as_deref().map(full),
        bastion: bastion.map(|bastion| Box::new(with_full_paths(world, bastion))),
        ..ssh.clone()
    }
}

fn warn_of_unread_hosts(
    world: &mut World,
    adopted: &Adopted,
    readings: &BTreeMap<String, Reading>,
) {
    let mut hints = BTreeSet::new();
    for host in adopted.hosts.iter().filter(|host| host.to_do.is_some()) {
        let address = &host.ssh.address;
        let Some(Err(failure)) = readings.get(address).map(|reading| &reading.facts) else {
            continue;
        };
        let name = &host.hostname;
        let text = format!("warning: {name} ({address}) is listed without its settings: {failure}");
        match failure.hint.as_ref().filter(|hint| hints.insert(*hint)) {
            Some(hint) => world.say_with_hint(&printable(&text), &printable(hint)),
            None => world.say(&printable(&text)),
        }
    }
}

/// Prints each note once, with the hosts that have it.
fn warn_of_notes(world: &mut World, adopted: &Adopted) {
    let mut hosts: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for host in &adopted.hosts {
        for note in &host.notes {
            hosts.entry(note).or_default().push(&host.hostname);
        }
    }
    let hosts = hosts.iter();
    let of_hosts = hosts.map(|(note, names)| format!("{}: {note}", phase::fold::some(names)));
    for note in adopted.notes.iter().cloned().chain(of_hosts) {
        world.say(&format!("warning: {}", printable(&note)));
    }
}
