//! Everything that there is: all hosts and what is between them.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use rand::rngs::SmallRng;
use tokio::sync::{oneshot, watch};

use crate::cut::Cut;
use crate::engine::build::Build;
use crate::engine::swarm::Swarm;
use crate::engine::{Engine, Engines};
use crate::fault::{Faults, Struck};
use crate::host::Host;
use crate::ids::HostId;
use crate::inside::{Inside, Insides};
use crate::network::Network;
use crate::packages::Repository;
use crate::profile::Profile;
use crate::reach::Reach;
use crate::traffic::Traffic;

/// Everything that there is.
#[derive(Debug)]
pub struct World {
    /// The hosts, in the order in which they were made.
    pub hosts: Vec<Host>,
    /// The host that was created with each address. It may have lost the address since.
    pub(crate) first_owners: BTreeMap<IpAddr, HostId>,
    /// Hosts in containers.
    pub insides: Insides,
    /// What is between them.
    pub network: Network,
    /// Package repositories outside of the fleet.
    pub repositories: Vec<Repository>,
    /// Whether what is not simulated is assumed where a user's hook asks for it: a package that
    /// nobody knows is one of the distribution, a program succeeds without effect.
    pub assumes: bool,
    /// What goes wrong.
    pub(crate) faults: Faults,
    /// All blows so far.
    pub struck: Vec<Struck>,
    /// The blows that wait for their end, oldest first. Sending ends one early.
    pub(crate) lasting: Vec<(HostId, oneshot::Sender<()>)>,
    /// Connections, with what cuts them.
    pub(crate) connections: Vec<(HostId, Cut)>,
    /// Is told when the way to a host changes, where hosts listen.
    pub(crate) ways: Option<watch::Sender<u64>>,
    /// What hosts have sent and received.
    pub traffic: BTreeMap<HostId, Traffic>,
    /// Whether commands that only look are checked.
    pub(crate) audits: bool,
    /// Those that did not.
    pub(crate) breaches: Vec<Breach>,
    /// How many commands that may change something have ended on a host.
    pub(crate) changing: BTreeMap<HostId, u64>,
    /// What all engines share: swarms, registries.
    pub engines: Engines,
    /// Where chance comes from.
    pub rng: SmallRng,
    /// What was asked for and is not simulated.
    pub(crate) not_simulated: Vec<NotSimulated>,
    /// The command line of each program that was started, where they are kept.
    pub(crate) command_lines: Option<Vec<Vec<String>>>,
    /// Profiles that were read.
    pub(crate) profiles: BTreeMap<String, Profile>,
}

/// Something that a host was asked for and that is not simulated.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct NotSimulated {
    /// The name of the host.
    pub host: String,
    /// The program, or the construct of the shell.
    pub program: String,
    /// What of it is not known.
    pub what: String,
}

/// A command that was declared to only look, and did not.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Breach {
    /// The host.
    pub host: String,
    /// Which command of that host, from 1.
    pub number: u64,
    /// What it changed.
    pub changes: Vec<String>,
}

/// A host while somebody does something with it.
enum Visit {
    /// It is one of the fleet; with how it was reached before, if somebody watches that.
    Fleet(Option<Reach>),
    /// It is in a container.
    Container(Inside),
}

impl World {
    /// Does something with a host, or with one in a container.
    ///
    /// It is called from hundreds of places, and each has a copy: what does not depend on `work` is elsewhere.
    pub fn with_host<T>(&mut self, id: HostId, work: impl FnOnce(&mut Host) -> T) -> T {
        let mut visit = self.begin(id);
        let result = work(match &mut visit {
            Visit::Fleet(_) => &mut self.hosts[id.0],
            Visit::Container(inside) => &mut inside.host,
        });
        self.end(id, visit);
        result
    }

    fn begin(&mut self, id: HostId) -> Visit {
        if Insides::has(id) {
            return Visit::Container(self.insides.take(&self.hosts, id));
        }
        let is_watched = self.ways.is_some();
        Visit::Fleet(is_watched.then(|| Reach::of(&self.hosts[id.0])))
    }

    fn end(&mut self, id: HostId, visit: Visit) {
        match visit {
            Visit::Container(inside) => self.insides.put_back(&mut self.hosts, id, inside),
            Visit::Fleet(before) => {
                let now = before.is_some().then(|| Reach::of(&self.hosts[id.0]));
                if let Some(ways) = self.ways.as_ref().filter(|_| now != before) {
                    ways.send_modify(|count| *count += 1);
                }
            }
        }
    }

    /// Returns the host of the fleet that a host is, or is in.
    pub(crate) fn outside_of(&self, id: HostId) -> HostId {
        self.insides.outside_of(id)
    }

    /// Returns how the engine of a version was built.
    pub fn build(&self, version: &str) -> Build {
        let known = self.engines.builds.get(version).cloned();
        known.unwrap_or_else(|| Build::of(version))
    }

    /// Returns the oldest version of the API that the engine of a host speaks.
    pub(crate) fn least_api(&self, host: HostId) -> String {
        let engine = self.engine(host);
        let set = engine.settings.least_api.clone();
        set.unwrap_or_else(|| self.build(&engine.version).least_api)
    }

    /// Returns the engine of a host.
    pub fn engine(&self, host: HostId) -> &Engine {
        &self.hosts[host.0].engine
    }

    /// Returns the engine of a host.
    pub fn engine_mut(&mut self, host: HostId) -> &mut Engine {
        &mut self.hosts[host.0].engine
    }

    /// Returns a time since 1970 by the clock of a host, from one since the start of the fleet.
    pub fn wall(&self, host: HostId, time: Duration) -> Duration {
        shifted(self.engines.epoch + time, self.hosts[host.0].clock_skew)
    }

    /// Takes note that something has changed that the agents of a host look at.
    pub fn touch(&mut self, host: HostId) {
        self.engines.touched.insert(host, true);
    }

    /// Takes note of something that is not simulated.
    pub(crate) fn note_not_simulated(&mut self, host: HostId, program: &str, what: &str) {
        let one = NotSimulated {
            host: self.hosts[host.0].name.clone(),
            program: program.to_owned(),
            what: what.to_owned(),
        };
        if !self.not_simulated.contains(&one) {
            self.not_simulated.push(one);
        }
    }

    /// Returns a swarm.
    pub fn swarm(&self, swarm: usize) -> &Swarm {
        &self.engines.swarms[swarm]
    }

    /// Returns a swarm.
    pub fn swarm_mut(&mut self, swarm: usize) -> &mut Swarm {
        &mut self.engines.swarms[swarm]
    }

    /// Takes note that something has changed that the agents of all members look at.
    pub(crate) fn touch_swarm(&mut self, swarm: usize) {
        for node in self.engines.swarms[swarm].nodes.values() {
            self.engines.touched.entry(node.host).or_insert(false);
        }
    }
}

/// Moves a time by seconds, not below nothing.
fn shifted(time: Duration, seconds: f64) -> Duration {
    if seconds < 0.0 {
        time.saturating_sub(Duration::from_secs_f64(-seconds))
    } else {
        time + Duration::from_secs_f64(seconds)
    }
}
