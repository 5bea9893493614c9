//! The interface between the engines and the rest of the fleet.

use std::net::IpAddr;
use std::time::Duration;

use fake_mke::kubernetes::{Budget, Kubernetes, Workload};
use fake_mke::quirk::Quirk;
use fake_mke::state::POD;
use tokio::io::DuplexStream;

use super::clock::enter;
use super::mke::{https, serve};
use super::power::{self, StopMode};
use super::{api, msr, registry, socket};
use crate::daemon::mke::kubernetes::{run, with};
use crate::engine::image::{Behaviour, Image, familiar};
use crate::engine::registry::{Health, Registry, Transport, host_and_port, small_images};
use crate::engine::root::System;
use crate::files::{Credentials, Kind};
use crate::handle::Fleet;
use crate::host::Power;
use crate::ids::HostId;
use crate::network::Condition;
use crate::packages::Packages;
use crate::web::{FetchError, HttpResponse, Request, Url};

/// The paths of the engine's socket.
const SOCKETS: [&str; 2] = ["/var/run/docker.sock", "/run/docker.sock"];

/// Starts the engine of a host, with the flags of its unit.
///
/// # Errors
///
/// Returns dockerd's error message if it fails to start.
pub fn start(fleet: &Fleet, host: HostId, flags: &[String]) -> Result<(), String> {
    let wall = fleet.time_of(host);
    enter(fleet, |world, now| {
        let here = &world.hosts[host.0];
        if let Some(windows) = &here.windows {
            let version = windows.engine.clone();
            let version = version.ok_or("no engine is installed")?;
            return power::start(world, host, &version, flags, now);
        }
        let version = version_of(&here.packages);
        power::start(world, host, &version, flags, now)?;
        let root = Credentials::root();
        let group = crate::accounts::group(&world.hosts[host.0].files, "docker");
        let files = &mut world.hosts[host.0].files;
        // An existing socket is reused.
        let _ = files.make_node("/run/docker.sock", Kind::Socket, 0o660, &root, wall);
        let gid = group.map(|group| group.gid);
        let follow = crate::files::Follow::Yes;
        let _ = files.set_owner("/run/docker.sock", Some(0), gid, follow, &root);
        Ok(())
    })
}

/// The version of the engine that is installed, without epoch and revision.
pub fn version_of(packages: &Packages) -> String {
    let found = crate::engine::build::engine_package(packages);
    let version = found.map_or("25.0.9", |package| package.version.as_str());
    let version = version.split_once(':').map_or(version, |(_, rest)| rest);
    version
        .split(['-', '~', '+'])
        .next()
        .unwrap_or(version)
        .to_owned()
}

/// Returns how long the engine of a host takes to stop, including its containers.
pub fn time_to_stop(fleet: &Fleet, host: HostId) -> Duration {
    enter(fleet, |world, _| power::time_to_stop(world, host))
}

/// Stops the engine of a host.
pub fn stop(fleet: &Fleet, host: HostId) {
    halt(fleet, host, StopMode::Asked);
}

/// Kills the engine of a host.
pub fn kill(fleet: &Fleet, host: HostId) {
    halt(fleet, host, StopMode::Killed);
}

/// Stops the engine and the containers of a host that shuts down.
pub fn shut_down(fleet: &Fleet, host: HostId) {
    halt(fleet, host, StopMode::Shutdown);
}

/// Terminates the engine and the containers of a host that loses power.
pub(crate) fn lose_power(fleet: &Fleet, host: HostId) {
    halt(fleet, host, StopMode::PowerCut);
}

fn halt(fleet: &Fleet, host: HostId, how: StopMode) {
    enter(fleet, |world, now| power::stop(world, host, how, now));
}

/// Makes an engine hang, or answer again.
pub(crate) fn hang(fleet: &Fleet, host: HostId, hangs: bool) {
    enter(fleet, |world, _| power::hang(world, host, hangs));
}

/// Re-evaluates all swarms after a change in network connectivity.
pub(crate) fn network_changed(fleet: &Fleet) {
    enter(fleet, power::network_changed);
}

/// Sets the health of a registry to match the condition of its site.
pub(crate) fn site_changed(fleet: &Fleet, name: &str, condition: Condition) {
    each_registry(fleet, name, |registry| {
        registry.health = match condition {
            Condition::Up => Health::Healthy,
            Condition::Down => Health::Refuses,
            Condition::Silent => Health::Silent,
            Condition::Status(_) => Health::Broken,
        };
    });
}

/// Sets the bandwidth of a registry, in bytes per second.
pub(crate) fn site_slows(fleet: &Fleet, name: &str, bandwidth: u64) {
    each_registry(fleet, name, |registry| registry.bandwidth = bandwidth);
}

/// Sets the number of pulls that a registry allows before its rate limit applies.
pub(crate) fn site_limits(fleet: &Fleet, name: &str, pulls: Option<u32>) {
    each_registry(fleet, name, |registry| registry.pulls_left = pulls);
}

/// Gives a registry a certificate from a private CA.
pub(crate) fn site_has_own_authority(fleet: &Fleet, name: &str) {
    each_registry(fleet, name, |registry| {
        registry.transport = Transport::PrivateAuthority;
    });
}

/// Applies `change` to the registries on all ports of a site.
fn each_registry(fleet: &Fleet, site: &str, change: impl Fn(&mut Registry)) {
    let (site, _) = host_and_port(site);
    fleet.world(|world| {
        let registries = world.engines.registries.all.iter_mut();
        let of_site = registries.filter(|(domain, _)| host_and_port(domain).0 == site);
        of_site.for_each(|(_, registry)| change(registry));
    });
}

/// A listening TCP socket.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listener {
    /// The address as `ss` writes it.
    pub address: String,
    /// The port.
    pub port: u16,
    /// The size of the listen backlog.
    pub queue: u32,
}

/// Returns the listening sockets of the engine and its containers.
pub fn listening(fleet: &Fleet, host: HostId) -> Vec<Listener> {
    enter(fleet, |world, now| {
        let mut all = Vec::new();
        if !world.engine(host).is_running {
            return all;
        }
        let one = |port: u16, queue: u32| Listener {
            address: "*".to_owned(),
            port,
            queue,
        };
        let membership = world.engine(host).membership.as_ref();
        if let Some(membership) = membership.filter(|one| one.locked_with.is_none()) {
            let node = world.swarm(membership.swarm).nodes.get(&membership.node);
            if node.is_some_and(|node| node.is_manager) {
                all.push(one(2377, 4096));
            }
            if !membership.has_lost_network {
                all.push(one(7946, 4096));
            }
        }
        // The engine's userland proxy listens on published ports.
        let containers = world.engine(host).containers.values();
        let alive = containers.filter(|one| one.state.status.is_alive());
        let published = alive.flat_map(|one| &one.spec.ports);
        let published = published.filter(|(_, inner)| !inner.ends_with("/udp"));
        all.extend(published.filter_map(|(outer, _)| {
            Some(Listener {
                address: "0.0.0.0".to_owned(),
                port: outer.parse().ok()?,
                queue: 4096,
            })
        }));
        // Calico's BIRD and Felix use the host network.
        let mut pods = world.engine(host).containers.values();
        if pods.any(|one| one.name.starts_with(POD) && one.state.status.is_alive()) {
            all.extend([one(179, 8), one(9099, 4096)]);
        }
        let ports = serve::ports(world, host, now).into_iter();
        all.extend(ports.map(|port| one(port, 128)));
        all
    })
}

/// Connects from a host to an MKE controller, an MSR replica or a registry. Returns `None` if none is listening.
pub fn dial(fleet: &Fleet, from: HostId, address: &str, port: u16) -> Option<DuplexStream> {
    let controller = https::dial(fleet, from, address, port);
    controller
        .or_else(|| msr::dial(fleet, from, address, port))
        .or_else(|| registry::dial(fleet, from, address, port))
}

/// Sends a request to the MSR replica on `host`.
fn replica(
    fleet: &Fleet,
    host: HostId,
    url: &Url,
    asked: &fake_mke::http::Request,
) -> Result<HttpResponse, FetchError> {
    let answer = enter(fleet, |world, now| {
        msr::answer(world, host, url.port, asked, now)
    });
    let answer = answer.ok_or(FetchError::Refused)?;
    Ok(HttpResponse {
        status: answer.status,
        body: fake_mke::wire::content(answer.body).1,
        bandwidth: 50 << 20,
        is_trusted: false,
    })
}

/// Sends a request to the MKE controller or the MSR replica on `host`, skipping TLS.
///
/// # Errors
///
/// Fails if neither is listening, or if a request to a controller does not use HTTPS.
pub(crate) async fn fetch(
    fleet: &Fleet,
    host: HostId,
    url: &Url,
    request: &Request<'_>,
) -> Result<HttpResponse, FetchError> {
    let (path, query) = match url.path.split_once('?') {
        Some((path, query)) => (path, Some(query.to_owned())),
        None => (url.path.as_str(), None),
    };
    let asked = fake_mke::http::Request {
        method: request.method.to_owned(),
        path: path.to_owned(),
        query,
        host: Some(format!("{}:{}", url.host, url.port)),
        authorization: request.authorization.map(str::to_owned),
        content_type: request.content_type.map(str::to_owned),
        has_certificate: false,
        body: request.body.to_vec(),
    };
    let answer = https::https(fleet, host, "127.0.0.1", url.port, asked.clone()).await;
    match answer {
        Ok(_) if url.scheme != "https" => Err(FetchError::Garbled),
        Ok(answer) => Ok(HttpResponse {
            status: answer.status,
            body: fake_mke::wire::content(answer.body).1,
            bandwidth: 50 << 20,
            is_trusted: false,
        }),
        Err(_) => replica(fleet, host, url, &asked),
    }
}

/// Sends a request to the engine's socket. Returns `None` if access is denied or no engine is listening.
pub async fn ask(
    fleet: &Fleet,
    host: HostId,
    who: &Credentials,
    socket: &str,
    url: &Url,
    request: &Request<'_>,
) -> Option<HttpResponse> {
    let may = fleet.host(host, |host| {
        let node = host.files.node(socket, crate::files::Follow::Yes, who);
        node.is_ok_and(|node| node.allows(who, 2))
    });
    if !may || !SOCKETS.contains(&socket) {
        return None;
    }
    let asked = api::Request {
        method: request.method.to_owned(),
        target: url.path.clone(),
        body: request.body.to_vec(),
    };
    let image = url.path.strip_prefix("/distribution/");
    let answer = match image.and_then(|rest| rest.strip_suffix("/json")) {
        Some(image) => socket::look_up(fleet, host, image, request.registry_auth).await?,
        None => socket::send(fleet, host, &asked).await?,
    };
    Some(HttpResponse {
        status: answer.status,
        body: answer.body,
        bandwidth: 500 << 20,
        is_trusted: true,
    })
}

/// Quorum statistics for the swarms of a fleet.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Quorum {
    /// How many swarms there were.
    pub swarms: usize,
    /// How often a quorum was lost.
    pub lost: usize,
    /// The maximum number of managers of one swarm that were down at once.
    pub most_managers_down: usize,
}

/// Identifies the latest start of a host and of its engine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Starts {
    /// Whether the host runs.
    pub is_up: bool,
    /// The boot id.
    pub boot_id: String,
    /// The engine's start time, since the start of the fleet, or `None` if it is not running.
    pub engine: Option<Duration>,
}

impl Fleet {
    /// Returns, for each host, whether its MKE controller reports that it is healthy.
    pub fn api_answers(&self, port: u16) -> Vec<bool> {
        enter(self, |world, now| {
            let hosts = (0..world.hosts.len()).map(HostId);
            hosts
                .map(|host| serve::is_well(world, host, port, now))
                .collect()
        })
    }

    /// Returns the quorum statistics since the start of the fleet.
    pub fn quorum(&self) -> Quorum {
        self.quorum_since(Duration::ZERO)
    }

    /// Returns the latest start of each host and its engine.
    pub fn starts(&self) -> Vec<Starts> {
        enter(self, |world, _| {
            let hosts = world.hosts.iter().map(|host| Starts {
                is_up: host.power == Power::On,
                boot_id: host.boot_id.clone(),
                engine: host.engine.is_running.then_some(host.engine.started),
            });
            hosts.collect()
        })
    }

    /// Returns, for each host, whether its engine runs.
    pub fn running_engines(&self) -> Vec<bool> {
        let is_running = |host: &crate::host::Host| host.engine.is_running;
        enter(self, |world, _| {
            world.hosts.iter().map(is_running).collect()
        })
    }

    /// Returns the quorum statistics from `since` until now.
    pub fn quorum_since(&self, since: Duration) -> Quorum {
        enter(self, |world, _| {
            let swarms = &world.engines.swarms;
            Quorum {
                swarms: swarms.len(),
                lost: swarms
                    .iter()
                    .map(|swarm| swarm.times_quorum_lost(since))
                    .sum(),
                most_managers_down: swarms
                    .iter()
                    .map(|swarm| swarm.most_managers_down(since))
                    .max()
                    .unwrap_or(0),
            }
        })
    }

    /// Replaces the build information for an engine version.
    pub fn set_build(&self, version: &str, build: crate::engine::build::Build) {
        self.world(|world| world.engines.builds.insert(version.to_owned(), build));
    }

    /// Adds a registry that requires a login for every request.
    pub fn add_private_registry(&self, domain: &str, user: &str, password: &str) {
        self.add_registry(domain);
        self.world(|world| {
            let registry = world.engines.registries.registry(domain);
            registry.users.insert(user.to_owned(), password.to_owned());
        });
    }

    /// Marks a registry as self-hosted, with the given MKE versions. Each image has its name in the label `label`.
    pub fn make_registry_self_hosted(&self, domain: &str, versions: &[&str], label: &str) {
        let versions = versions.iter().map(|&version| version.to_owned());
        let own = crate::engine::registry::SelfHosted {
            versions: versions.collect(),
            label: label.to_owned(),
        };
        self.world(|world| world.engines.registries.registry(domain).own = Some(own));
    }

    /// Adds an image that contains only BusyBox, under each of `names`. It has the first name in the label
    /// `label`, and no creation time.
    pub fn add_bare_image(&self, names: &[&str], label: &str) {
        let first = names.first().copied().unwrap_or_default();
        for name in names {
            let image = Image::new(first, "", 2, Behaviour::Shell).with(System::Bare);
            let image = Image {
                labels: [(label.to_owned(), familiar(first).to_owned())].into(),
                created: Duration::ZERO,
                ..image
            };
            let image = image.sealed();
            self.world(|world| world.engines.registries.add(name, image));
        }
    }

    /// Adds a registry for `domain` that has all MKE images.
    pub fn add_registry(&self, domain: &str) {
        let name = if domain == "docker.io" {
            "registry-1.docker.io"
        } else {
            domain
        };
        let (host, _) = host_and_port(name);
        let pages = std::collections::BTreeMap::from([("/v2/".to_owned(), "{}".to_owned())]);
        // A registry at the IP address of a fleet host runs on that host, and needs no site.
        let is_name = host.parse::<IpAddr>().is_err();
        if is_name || self.world(|world| world.host_at(host)).is_none() {
            self.add_site(host, pages);
        }
        self.world(|world| {
            world.engines.registries.registry(domain).has_all_of_mke = true;
            for (name, image) in small_images() {
                world.engines.registries.add(&name, image);
            }
        });
    }
}

impl Fleet {
    /// Changes the behaviour of MKE and MSR. Running agents and controllers keep theirs, except for
    /// the access to Kubernetes.
    pub fn set_quirk(&self, quirk: Quirk, is_on: bool) {
        enter(self, |world, _| match is_on {
            true => world.engines.quirks.insert(quirk),
            false => world.engines.quirks.remove(&quirk),
        });
    }

    /// Makes MKE report the node of a host as down, with a message. `None` ends that. The swarm is not
    /// affected.
    pub fn set_down_in_mke(&self, host: HostId, message: Option<&str>) {
        enter(self, |world, _| match message {
            Some(message) => world.engines.down_in_mke.insert(host, message.to_owned()),
            None => world.engines.down_in_mke.remove(&host),
        });
    }

    /// Runs pods in every Kubernetes cluster, including those that are installed later.
    pub fn run_pods(&self, workload: &Workload, budget: Option<&Budget>) {
        enter(self, |world, _| {
            let clusters = &mut world.engines.clusters;
            clusters.placed.push((workload.clone(), budget.cloned()));
            for cluster in clusters.all.values_mut() {
                run(&mut cluster.kubernetes, workload, budget);
            }
        });
    }

    /// Runs `work` on the Kubernetes of the cluster that a host manages. Returns `None` if there is none,
    /// or if the swarm has no leader.
    pub fn kubernetes<T>(
        &self,
        manager: HostId,
        work: impl FnOnce(&mut Kubernetes) -> T,
    ) -> Option<T> {
        enter(self, |world, now| with(world, manager, now, work).ok())
    }
}
