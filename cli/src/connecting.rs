//! Makes ready what hosts are reached with, before the first of them is connected to.

use std::sync::Arc;
use std::time::Duration;

use config::{Config, Endpoint};
use phase::{Emitter, Mode};
use product::run::RegistryLogin;
use product::run::connect::Connecting;
use rig::connection::Unprepared;
use rig::redact::Redactor;
use rig::retry::Backoff;
use rig::{Confirm, Connector};
use secrecy::SecretString;

use crate::arguments::{ClusterOptions, on};
use crate::confirm::Confirmer;
use crate::error::CliError;
use crate::signals::next_signal;
use crate::world::{ConnectOptions, World};

/// What this program itself has open, beside one connection for each host.
const OWN_FILES: u64 = 64;

/// What is ready before the first connection.
pub(crate) struct Ready {
    connector: Arc<dyn Connector>,
    redactor: Redactor,
    confirm: Option<Arc<dyn Confirm>>,
}

/// Reads the keys for some hosts, and asks for passphrases: nothing is asked later.
///
/// Returns the hosts that cannot be connected to as well. Connecting to them fails with the same
/// words: the trouble of one host does not keep the others from their work.
pub(crate) async fn prepare(
    world: &mut World,
    options: &ClusterOptions,
    config: &Config,
    logins: &[RegistryLogin],
    hosts: &[Endpoint],
) -> Result<(Ready, Vec<Unprepared>), CliError> {
    warn_of_few_files(world, hosts.len());
    let connections = Arc::clone(&world.connections);
    let connect_options = ConnectOptions {
        ask: Arc::clone(&world.ask),
        allow_match_exec: on(options.allow_match_exec),
    };
    let opened = tokio::select! {
        opened = connections.open(hosts, connect_options) => opened,
        Some(signal) = next_signal(&mut world.signals) => return Err(CliError::Interrupted(signal)),
    };
    for warning in &opened.warnings {
        world.say(&format!("warning: {warning}"));
    }
    let ready = Ready {
        connector: opened.connector,
        redactor: redactor(options, config, logins),
        confirm: on(options.confirm)
            .then(|| Arc::new(Confirmer::new(Arc::clone(&world.ask))) as Arc<dyn Confirm>),
    };
    Ok((ready, opened.unprepared))
}

impl Ready {
    /// Takes one more secret out of texts.
    pub(crate) fn hide(&self, secret: &SecretString) {
        self.redactor.add(secret);
    }

    /// Returns what the handles of hosts are made of; what happens on hosts goes to `emitter`.
    pub(crate) fn connecting(self, emitter: Emitter, mode: Mode) -> Connecting {
        Connecting {
            redactor: self.redactor,
            backoff: backoff(mode),
            dry_run: mode != Mode::Run,
            confirm: self.confirm,
            ..Connecting::new(self.connector, emitter)
        }
    }
}

/// Somebody who only wants to see the cluster is not kept waiting for hosts that are down.
fn backoff(mode: Mode) -> Backoff {
    match mode {
        Mode::Observe => Backoff {
            deadline: Duration::from_secs(10),
            ..Backoff::default()
        },
        Mode::Plan | Mode::Run => Backoff::default(),
    }
}

fn warn_of_few_files(world: &mut World, hosts: usize) {
    let wanted = OWN_FILES + hosts as u64;
    if world.open_files < wanted {
        let text = format!(
            "warning: this process may open only {} files, and {hosts} hosts need {wanted}: raise \
             the limit with `ulimit -n {wanted}`, or limit the hosts at a time with \
             `--parallel-hosts`",
            world.open_files
        );
        world.say(&text);
    }
}

/// Returns what takes every secret that is known from the start out of texts.
pub(crate) fn redactor(
    options: &ClusterOptions,
    config: &Config,
    logins: &[RegistryLogin],
) -> Redactor {
    if on(options.disable_redact) {
        return Redactor::off();
    }
    let redactor = Redactor::new();
    let of_registries = logins.iter().map(|login| &login.password);
    let secrets = config.secrets();
    secrets
        .iter()
        .chain(of_registries)
        .for_each(|secret| redactor.add(secret));
    redactor
}
