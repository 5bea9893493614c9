//! The fleet handle, and the interface to the programs that run on its hosts.
//!
//! The world is behind one lock that is never held across an `await`. The shell, the programs and the
//! service manager are in a crate that depends on this one: [`Userland`] starts them from a [`Launch`].

mod checkpoint;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::future::BoxFuture;
use rand::SeedableRng as _;
use rand::rngs::SmallRng;
use tokio::time::Instant;

pub use self::checkpoint::Checkpoint;
use crate::disconnect::DisconnectToken;
use crate::engine::Engines;
use crate::environment::Environment;
use crate::fault::Faults;
use crate::files::Credentials;
use crate::host::Host;
use crate::ids::{HostId, command_of};
use crate::nested::NestedHosts;
use crate::network::Network;
use crate::process::{Control, Pid, ProcessExit, Signal};
use crate::profile::Profile;
use crate::stream::{Reader, Writer};
use crate::traffic::{Kind, Traffic};
use crate::world::{NotSimulated, World};

/// A handle to the fleet; cheap to clone.
#[derive(Debug, Clone)]
pub struct Fleet {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    world: Mutex<World>,
    seed: u64,
    started: Instant,
    /// The time that had elapsed at `started`. It is zero unless the fleet comes from a checkpoint.
    age: Duration,
    /// The Unix time at which the fleet started.
    epoch: Duration,
    userland: &'static dyn Userland,
}

impl Fleet {
    /// Creates an empty fleet that starts at the Unix time `epoch`. `userland` provides the hosts' programs.
    pub fn new(seed: u64, epoch: Duration, userland: &'static dyn Userland) -> Self {
        Self {
            inner: Arc::new(Inner {
                world: Mutex::new(World {
                    hosts: Vec::new(),
                    nested_hosts: NestedHosts::default(),
                    network: Network::default(),
                    repositories: Vec::new(),
                    assumes: false,
                    faults: Faults::default(),
                    injected: Vec::new(),
                    lasting: Vec::new(),
                    connections: Vec::new(),
                    ways: None,
                    traffic: BTreeMap::new(),
                    audits: false,
                    violations: Vec::new(),
                    changing: BTreeMap::new(),
                    engines: Engines::default(),
                    rng: SmallRng::seed_from_u64(seed),
                    not_simulated: Vec::new(),
                    command_lines: None,
                    profiles: BTreeMap::new(),
                    first_owners: BTreeMap::new(),
                }),
                seed,
                started: Instant::now(),
                age: Duration::ZERO,
                epoch,
                userland,
            }),
        }
    }

    pub(crate) fn userland(&self) -> &'static dyn Userland {
        self.inner.userland
    }

    /// Starts recording the command line of every new program, as any user on the host could see it.
    pub fn keep_command_lines(&self) {
        self.world(|world| world.command_lines = Some(Vec::new()));
    }

    /// Returns the recorded command lines.
    pub fn command_lines(&self) -> Vec<Vec<String>> {
        self.world(|world| world.command_lines.clone().unwrap_or_default())
    }

    /// Calls `work` with the world locked.
    pub fn world<T>(&self, work: impl FnOnce(&mut World) -> T) -> T {
        work(&mut self.lock())
    }

    /// Locks the world until the guard is dropped.
    pub(crate) fn lock(&self) -> MutexGuard<'_, World> {
        let world = self.inner.world.lock();
        world.unwrap_or_else(PoisonError::into_inner)
    }

    /// Calls `work` on a host or a container's nested host, with the world locked.
    pub fn host<T>(&self, host: HostId, work: impl FnOnce(&mut Host) -> T) -> T {
        self.world(|world| world.with_host(host, work))
    }

    /// Returns the random seed.
    pub fn seed(&self) -> u64 {
        self.inner.seed
    }

    /// Returns the Unix time at which the fleet started.
    pub fn epoch(&self) -> Duration {
        self.inner.epoch
    }

    /// Returns a profile, loading and caching it on first use. Returns `None` if the name is unknown.
    pub(crate) fn profile(&self, name: &str, machine: &str, written: Duration) -> Option<Profile> {
        self.world(|world| {
            let key = format!("{name} {machine}");
            if !world.profiles.contains_key(&key) {
                let profile = Profile::read(name, machine, written)?;
                world.profiles.insert(key.clone(), profile);
            }
            world.profiles.get(&key).cloned()
        })
    }

    /// Returns the time since the start of the fleet.
    pub fn elapsed(&self) -> Duration {
        self.inner.age + self.inner.started.elapsed()
    }

    /// Returns the Unix time on a host's clock, including its skew.
    pub fn time_of(&self, host: HostId) -> Duration {
        let skew = self.host(host, |host| host.clock_skew);
        let now = self.inner.epoch + self.elapsed();
        if skew < 0.0 {
            now.saturating_sub(Duration::from_secs_f64(-skew))
        } else {
            now + Duration::from_secs_f64(skew)
        }
    }

    /// Records the use of a feature that is not simulated.
    pub fn note_not_simulated(&self, host: HostId, program: &str, what: &str) {
        self.world(|world| {
            let outside = world.outside_of(host);
            let one = NotSimulated {
                host: world.hosts[outside.0].name.clone(),
                program: program.to_owned(),
                what: what.to_owned(),
            };
            if !world.not_simulated.contains(&one) {
                world.not_simulated.push(one);
            }
        });
    }

    /// Returns the recorded uses of features that are not simulated.
    pub fn not_simulated(&self) -> Vec<NotSimulated> {
        self.world(|world| world.not_simulated.clone())
    }

    /// Drops all connections to a host.
    pub fn cut_connections(&self, host: HostId) {
        let cuts = self.world(|world| {
            let found = world.connections.iter().filter(|(of, _)| *of == host);
            found
                .map(|(_, cut)| cut.clone())
                .collect::<Vec<DisconnectToken>>()
        });
        for cut in cuts {
            cut.cut();
        }
    }

    /// Drops all connections to all hosts.
    pub fn cut_all_connections(&self) {
        let cuts = self.world(|world| {
            let all = world.connections.iter();
            all.map(|(_, cut)| cut.clone())
                .collect::<Vec<DisconnectToken>>()
        });
        for cut in cuts {
            cut.cut();
        }
    }

    /// Updates the traffic counters of a host.
    pub fn count(&self, host: HostId, change: impl FnOnce(&mut Traffic)) {
        self.world(|world| change(world.traffic.entry(host).or_default()));
    }

    /// Records that a host may have changed, so that the audit does not blame a concurrent read-only command.
    pub(crate) fn note_change(&self, host: HostId) {
        self.world(|world| *world.changing.entry(host).or_default() += 1);
    }

    /// Returns the declared kind of a session's command.
    pub fn kind_of(&self, session: u64) -> Kind {
        let (host, number) = command_of(session);
        self.world(|world| world.faults.kind(host, number))
    }
}

/// The shell, programs and service manager that run on a host.
pub trait Userland: fmt::Debug + Send + Sync {
    /// Runs the program `image` in an existing process. Returns its exit status and the virtual time
    /// that it has consumed but not yet slept.
    fn run(
        &self,
        launch: Launch,
        image: String,
        pid: Pid,
        control: Arc<Control>,
    ) -> BoxFuture<'static, (ProcessExit, Duration)>;

    /// Starts the services of a host that has just booted.
    fn boot<'a>(&'a self, fleet: &'a Fleet, host: HostId) -> BoxFuture<'a, ()>;

    /// Kills the engine of a host. The service manager may restart it.
    fn kill_engine<'a>(&'a self, fleet: &'a Fleet, host: HostId) -> BoxFuture<'a, ()>;
}

/// The parameters for starting a program.
#[derive(Debug, Clone)]
pub struct Launch {
    /// The fleet.
    pub fleet: Fleet,
    /// The host.
    pub host: HostId,
    /// The PID of the parent.
    pub parent: Pid,
    /// The session that it belongs to.
    pub session: u64,
    /// The path of the executable.
    pub path: String,
    /// The arguments, including `argv[0]`.
    pub arguments: Vec<String>,
    /// Its environment.
    pub environment: Environment,
    /// Its working directory.
    pub directory: String,
    /// The user and groups to run as.
    pub credentials: Credentials,
    /// The file mode creation mask.
    pub umask: u32,
    /// Standard input.
    pub stdin: Reader,
    /// Standard output.
    pub stdout: Writer,
    /// Standard error.
    pub stderr: Writer,
    /// The signals that are initially ignored.
    pub ignored: BTreeSet<Signal>,
}
