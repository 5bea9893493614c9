//! The context of an operation: engine access, flags and injected faults.

use std::time::Duration;

use crate::command::{ProcessContext, Seed};
use crate::engine::{Action, EngineError, Login, Reply, View, ViewSection};
use crate::fault::{Faults, Point, RELEASE};
use crate::flags::Flags;
use crate::image::Release;
use crate::log::{Level, Line};
use crate::mailbox::{Mailbox, out_of_turn};
use crate::quirk::Quirk;

/// The interval at which a held operation polls for its release.
const HELD: Duration = Duration::from_millis(200);

/// The length of a long line, in bytes.
const LONG_LINE: usize = 100 << 10;

/// The polling interval of a waiting operation.
pub(crate) const POLL: Duration = Duration::from_millis(300);

/// The reason why an operation aborts.
#[derive(Debug)]
pub(crate) enum Stop {
    /// Log a fatal line and exit with status 1.
    Fatal(String),
    /// Exit with this status, without a fatal line.
    Exit(u8),
}

impl Stop {
    /// Creates the fatal error `unable to WHAT: ERROR`.
    pub(crate) fn cannot(what: &str, refusal: &EngineError) -> Self {
        Self::Fatal(format!("unable to {what}: {refusal}"))
    }
}

pub(crate) struct OperationContext {
    pub(crate) mailbox: Mailbox,
    pub(crate) flags: Flags,
    pub(crate) release: Release,
    pub(crate) world: ProcessContext,
    pub(crate) faults: Faults,
}

impl OperationContext {
    /// Triggers the faults that are configured for this point.
    pub(crate) async fn pass(&self, point: Point) -> Result<(), Stop> {
        let faults = &self.faults;
        if let Some(slow) = faults.slow {
            self.rest(slow).await;
        }
        if faults.at != Some(point) {
            return Ok(());
        }
        if faults.has_long_line {
            self.say(Level::Info, "long ".repeat(LONG_LINE / 5));
        }
        if faults.is_held {
            self.say(Level::Info, "Held");
            while !self.is_released().await {}
        }
        if faults.dies {
            return Err(Stop::Exit(137));
        }
        if let Some(status) = faults.exit {
            self.say(Level::Error, "failed as asked, without a fatal line");
            return Err(Stop::Exit(status));
        }
        match &faults.fail {
            Some(text) => Err(Stop::Fatal(text.clone())),
            None => Ok(()),
        }
    }

    async fn is_released(&self) -> bool {
        let seen = self.mailbox.look(HELD, &[ViewSection::Volumes]).await;
        seen.is_ok_and(|view| view.volumes.iter().any(|name| name == RELEASE))
    }

    pub(crate) fn has(&self, quirk: Quirk) -> bool {
        quirk.is_in(&self.world.environment)
    }

    /// Prints a log line.
    pub(crate) fn say(&self, level: Level, message: impl Into<String>) {
        self.mailbox.print(Line::log(level, message));
    }

    /// Prints a line to stdout.
    pub(crate) fn data(&self, text: impl Into<String>) {
        self.mailbox.print(Line::Plain(text.into()));
    }

    /// Sleeps for `time`.
    pub(crate) async fn rest(&self, time: Duration) {
        // An empty read cannot fail.
        let _ = self.mailbox.look(time, &[]).await;
    }

    /// Reads the engine's state immediately.
    pub(crate) async fn look(&self, parts: &[ViewSection]) -> Result<View, Stop> {
        let seen = self.mailbox.look(Duration::ZERO, parts).await;
        seen.map_err(|refusal| Stop::cannot("ask the engine", &refusal))
    }

    /// Executes an action. `what` follows "unable to" in the error message.
    pub(crate) async fn act(&self, what: &str, action: Action) -> Result<Reply, Stop> {
        let done = self.mailbox.act(action).await;
        done.map_err(|refusal| Stop::cannot(what, &refusal))
    }

    /// Reads the engine's state. Fails unless the node is a manager of a healthy swarm.
    pub(crate) async fn look_as_manager(&self, parts: &[ViewSection]) -> Result<View, Stop> {
        let view = self.look(&[&[ViewSection::Swarm], parts].concat()).await?;
        if !view.swarm.is_manager {
            return Err(Stop::Fatal(
                "this node is not a swarm manager: run the command on a manager of the cluster"
                    .to_owned(),
            ));
        }
        match &view.swarm.error {
            Some(error) => Err(Stop::Fatal(format!("the swarm is not well: {error}"))),
            None => Ok(view),
        }
    }

    /// Checks that `--id` matches this cluster.
    pub(crate) fn check_id(&self, view: &View) -> Result<(), Stop> {
        let id = &view.swarm.cluster_id;
        match self.flags.value("id") {
            Some(given) if given == id => Ok(()),
            Some(given) => Err(Stop::Fatal(format!(
                "the id {given} is not that of this cluster, {id}"
            ))),
            None => Err(Stop::Fatal(format!(
                "nobody is there to confirm: give the id of this cluster, --id {id}"
            ))),
        }
    }

    pub(crate) fn login(&self) -> Option<Login> {
        Some(Login {
            username: self.flags.value("registry-username")?.to_owned(),
            password: self.flags.value("registry-password")?.to_owned(),
        })
    }

    pub(crate) fn seed(&self) -> Seed {
        self.world.seed
    }
}

/// Extracts the certificate and key from a reply.
pub(crate) fn identity_of(reply: Reply) -> Result<crate::engine::Identity, Stop> {
    match reply {
        Reply::Identity(identity) => Ok(identity),
        Reply::Done | Reply::File(_) | Reply::Access(_) => {
            Err(Stop::cannot("make a certificate", &out_of_turn()))
        }
    }
}
