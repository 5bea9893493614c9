//! Runs programs in containers.
//!
//! An *inner host* simulates the files and processes of a container. It is created on first use: by the
//! main process, `docker exec` or `docker cp`. The main process is an ordinary async task. It is spawned
//! once the lock on the world is released, and reports its exit to the engine.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use fake_mke::engine::EngineError;

use super::{container, runtime, show, volume};
use crate::accounts;
use crate::engine::container::{Container, Mount, MountKind, Spec};
use crate::engine::image::{Behaviour, Image};
use crate::engine::process::{Attached, PendingProcess, Program};
use crate::engine::{names, root};
use crate::environment::Environment;
use crate::files::{Credentials, Files, Follow, Kind, Mount as FileMount};
use crate::handle::{Fleet, Launch};
use crate::host::Host;
use crate::ids::HostId;
use crate::launch::{DEFAULT_PATH, search};
use crate::nested::BindMount;
use crate::network::Interface;
use crate::process::{Pid, Signal};
use crate::world::World;

/// The options for running a command in a container.
#[derive(Debug, Clone, Default)]
pub struct ExecOptions {
    /// The program and its arguments.
    pub words: Vec<String>,
    /// Additional environment variables, as `NAME=value`.
    pub environment: Vec<String>,
    /// The user. If empty, the container's user applies.
    pub user: String,
    /// The working directory. If empty, the container's directory applies.
    pub directory: String,
}

impl Program {
    /// Returns the parameters for spawning the program.
    pub fn launch(self, fleet: &Fleet, parent: Pid, streams: Attached) -> Launch {
        Launch {
            fleet: fleet.clone(),
            host: self.inside,
            parent,
            session: 0,
            path: self.path,
            arguments: self.words,
            environment: self.environment,
            directory: self.directory,
            credentials: self.credentials,
            umask: 0o022,
            stdin: streams.stdin,
            stdout: streams.stdout,
            stderr: streams.stderr,
            ignored: std::collections::BTreeSet::new(),
        }
    }
}

/// Returns the command line if a container runs a program, or `None` if it runs the built-in behaviour
/// of its image.
fn program_words(world: &World, host: HostId, container: &Container) -> Option<Vec<String>> {
    let local = world.engine(host).images.find(&container.image_id)?;
    let words = container::argv(world, host, container);
    let own = local
        .image
        .entrypoint
        .first()
        .or(local.image.command.first());
    match local.image.behaviour {
        Behaviour::Shell => Some(words),
        Behaviour::Mke | Behaviour::Msr | Behaviour::Greets => {
            (words.first() != own).then_some(words)
        }
        // The entrypoint script executes its arguments.
        Behaviour::LongRunning if words.first() == own => {
            let rest = words.get(1..).unwrap_or_default();
            let is_other = rest != local.image.command && local.image.system.is_some();
            // Arguments that start with `-` are options of the service.
            let is_program = rest.first().is_some_and(|word| !word.starts_with('-'));
            (is_other && is_program).then(|| rest.to_vec())
        }
        Behaviour::LongRunning => Some(words),
    }
}

/// Returns whether a container runs a program instead of the built-in behaviour of its image.
pub fn is_program(world: &World, host: HostId, id: &str) -> bool {
    let container = world.engine(host).containers.get(id);
    container.is_some_and(|one| program_words(world, host, one).is_some())
}

/// Resolves the main program of a container, if it has one.
///
/// # Errors
///
/// Fails with runc's error if the program is missing or not executable.
pub(crate) fn plan(
    world: &mut World,
    host: HostId,
    id: &str,
    now: Duration,
) -> Result<Option<Program>, EngineError> {
    let container = container::find(world, host, id)?;
    let Some(words) = program_words(world, host, container) else {
        return Ok(None);
    };
    let asked = ExecOptions {
        words,
        ..ExecOptions::default()
    };
    let found = program(world, host, id, asked, now)?;
    found.map(Some).map_err(|problem| {
        let cause = format!("runc create failed: unable to start container process: {problem}");
        runtime::failure(world, host, &cause)
    })
}

/// Resolves a program in a container. The inner error is runc's message if the program cannot be run.
pub fn program(
    world: &mut World,
    host: HostId,
    id: &str,
    asked: ExecOptions,
    now: Duration,
) -> Result<Result<Program, String>, EngineError> {
    let inside = inside(world, host, id, now)?;
    let spec = container::find(world, host, id)?.spec.clone();
    let environment = environment(world, host, id, &asked.environment)?;
    let user = Some(&asked.user).filter(|user| !user.is_empty());
    let user = user.unwrap_or(&spec.user).clone();
    let directory = [&asked.directory, &spec.directory];
    let directory = directory.into_iter().find(|text| !text.is_empty());
    let directory = directory.map_or_else(|| "/".to_owned(), |text| crate::files::normalise(text));
    let wall = world.wall(host, now);
    world.with_host(inside, |machine| {
        let (credentials, home) = account(&machine.files, &user)?;
        let mut environment = environment;
        environment.insert_new("HOME", &home);
        // Create the working directory if it is missing. If that fails, the program gets the error later.
        let root = Credentials::root();
        let _ = machine.files.make_dirs(&directory, 0o755, &root, wall);
        let name = asked.words.first().cloned().unwrap_or_default();
        let path = environment.get("PATH");
        let found = search(&machine.files, &name, path, &directory, &credentials);
        Ok(match found {
            Ok(path) => Ok(Program {
                inside,
                path,
                words: asked.words,
                environment,
                directory,
                credentials,
            }),
            Err(status) => Err(unfound(&name, status)),
        })
    })
}

/// Returns runc's message for a program that cannot be run.
fn unfound(name: &str, status: u8) -> String {
    match (name.contains('/'), status) {
        (_, 126) => format!("exec: \"{name}\": permission denied"),
        (true, _) => format!("exec: \"{name}\": stat {name}: no such file or directory"),
        (false, _) => format!("exec: \"{name}\": executable file not found in $PATH"),
    }
}

/// Resolves `USER[:GROUP]`, given as names or ids, to credentials and a home directory.
fn account(files: &Files, user: &str) -> Result<(Credentials, String), EngineError> {
    let (user, group) = user.split_once(':').unwrap_or((user, ""));
    let user = if user.is_empty() { "0" } else { user };
    let known = accounts::accounts(files).into_iter();
    let mut known = known.filter(|one| one.name == user || one.uid.to_string() == user);
    let found = known.next();
    let (uid, gid, name, home) = match (found, user.parse::<u32>()) {
        (Some(one), _) => (one.uid, one.gid, one.name, one.home),
        (None, Ok(uid)) => (uid, 0, user.to_owned(), "/".to_owned()),
        (None, Err(_)) => {
            let text = format!("unable to find user {user}: no matching entries in passwd file");
            return Err(EngineError::new(400, text));
        }
    };
    let gid = match group {
        "" => gid,
        group => {
            let named = accounts::group(files, group).map(|one| one.gid);
            let text = format!("unable to find group {group}: no matching entries in group file");
            named
                .or_else(|| group.parse().ok())
                .ok_or_else(|| EngineError::new(400, text))?
        }
    };
    let name = if uid == 0 { "root".to_owned() } else { name };
    let groups = accounts::credentials(files, &name).map(|one| one.groups);
    let credentials = Credentials {
        groups: groups.unwrap_or_else(|| vec![gid]),
        user: name,
        uid,
        gid,
    };
    Ok((credentials, home))
}

/// Returns the environment of a container, in the engine's order
/// (`CreateDaemonEnvironment` of moby).
fn environment(
    world: &World,
    host: HostId,
    id: &str,
    more: &[String],
) -> Result<Environment, EngineError> {
    let container = container::find(world, host, id)?;
    let local = world.engine(host).images.find(&container.image_id);
    let of_image = local
        .map(|local| local.image.environment.clone())
        .unwrap_or_default();
    let mut all = Environment::default();
    all.insert_new("PATH", DEFAULT_PATH);
    all.insert_new("HOSTNAME", &host_name(world, host, container));
    for pair in of_image
        .iter()
        .chain(&container.spec.environment)
        .chain(more)
    {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        all.insert(name, value);
    }
    Ok(all)
}

fn host_name(world: &World, host: HostId, container: &Container) -> String {
    match (&container.spec.host_name, container.spec.network.as_str()) {
        (Some(name), _) => name.clone(),
        (None, "host") => world.hosts[host.0].host_name().to_owned(),
        (None, _) => names::short(&container.id),
    }
}

/// Returns the inner host of a container, creating it on first use.
pub fn inside(
    world: &mut World,
    host: HostId,
    id: &str,
    now: Duration,
) -> Result<HostId, EngineError> {
    let container = container::find(world, host, id)?;
    if let Some(inside) = container.inside {
        return Ok(inside);
    }
    let (spec, image_id) = (container.spec.clone(), container.image_id.clone());
    let name = host_name(world, host, container);
    let local = world.engine(host).images.find(&image_id);
    let missing = || EngineError::new(404, format!("No such image: {image_id}"));
    let image = Arc::clone(&local.ok_or_else(missing)?.image);
    let wall = world.wall(host, now);
    let address = show::container::own_address(world, host, id);
    let mut machine = machine(world, host, &image, &name);
    connect(&mut machine, &world.hosts[host.0], &spec, address);
    write_names(&mut machine, resolver(world, host), wall);
    let shared = mount_all(world, host, &mut machine, &spec, wall);
    let inside = world.nested_hosts.add(host, machine, shared);
    container::change(world, host, id, |one| one.inside = Some(inside));
    Ok(inside)
}

/// Creates an inner host with the files of an image.
fn machine(world: &mut World, host: HostId, image: &Image, name: &str) -> Host {
    let entrypoint = image.entrypoint.first().or(image.command.first());
    let key = match image.system {
        Some(system) => format!("{system:?}"),
        None => image.id.clone(),
    };
    let tree = world.engines.trees.entry(key).or_insert_with(|| {
        let entrypoint = entrypoint.map_or("/program", String::as_str);
        root::tree(image.system, entrypoint, image.created)
    });
    let files = tree.clone();
    let outer = &world.hosts[host.0];
    let mut machine = Host {
        files,
        hardware: outer.hardware.clone(),
        booted: outer.booted,
        boot_id: outer.boot_id.clone(),
        clock_skew: outer.clock_skew,
        is_container: true,
        ..Host::blank(name)
    };
    name.clone_into(&mut machine.hardware.host_name);
    let size = outer
        .files
        .mount_of("/var/lib/docker")
        .map_or(0, |mount| mount.size);
    machine.files.change_mount("/", |mount| {
        "overlay".clone_into(&mut mount.device);
        "overlay".clone_into(&mut mount.kind);
        mount.size = size;
    });
    machine.processes.start_with_one();
    machine
}

/// Sets up the network interfaces of an inner host.
fn connect(machine: &mut Host, outer: &Host, spec: &Spec, address: Option<IpAddr>) {
    if spec.network == "host" {
        machine.interfaces.clone_from(&outer.interfaces);
        machine.routes.clone_from(&outer.routes);
        return;
    }
    let interface = |name: &str, address: IpAddr, prefix: u8, mtu: u32| Interface {
        name: name.to_owned(),
        index: if name == "lo" { 1 } else { 2 },
        mac: match address {
            IpAddr::V4(four) if name != "lo" => {
                let octets = four.octets().map(|octet| format!("{octet:02x}"));
                format!("02:42:{}", octets.join(":"))
            }
            _ => "00:00:00:00:00:00".to_owned(),
        },
        addresses: vec![(address, prefix)],
        mtu,
        is_up: true,
        peer: None,
        is_virtual: false,
    };
    machine.interfaces = vec![interface("lo", IpAddr::from([127, 0, 0, 1]), 8, 65_536)];
    if let Some(address) = address.filter(|_| spec.network != "none") {
        machine
            .interfaces
            .push(interface("eth0", address, 16, 1500));
    }
}

/// Returns the `/etc/resolv.conf` of the containers that start on a host.
fn resolver(world: &World, host: HostId) -> String {
    match world.engine(host).name_servers() {
        [] => world.hosts[host.0]
            .files
            .text("/etc/resolv.conf")
            .unwrap_or_default(),
        servers => servers
            .iter()
            .map(|one| format!("nameserver {one}\n"))
            .collect(),
    }
}

/// Gives a container that starts again the current name servers.
pub(super) fn renew_names(world: &mut World, host: HostId, id: &str, now: Duration) {
    let container = world.engine(host).containers.get(id);
    // The files may be those of the host.
    let covers_names = |mount: &Mount| mount.target.starts_with("/etc");
    let container = container.filter(|one| !one.spec.mounts.iter().any(covers_names));
    if let Some(inside) = container.and_then(|one| one.inside) {
        let resolver = resolver(world, host);
        let wall = world.wall(host, now);
        world.with_host(inside, |machine| write_names(machine, resolver, wall));
    }
}

/// Writes `/etc/hostname`, `/etc/hosts` and `/etc/resolv.conf`, as the engine does for each container.
fn write_names(machine: &mut Host, resolver: String, wall: Duration) {
    let root = Credentials::root();
    let name = machine.host_name().to_owned();
    let own = machine
        .address()
        .map(|address| format!("{address}\t{name}\n"));
    let hosts = format!(
        "127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\nfe00::0\tip6-localnet\n\
         ff00::0\tip6-mcastprefix\nff02::1\tip6-allnodes\nff02::2\tip6-allrouters\n{}",
        own.unwrap_or_default()
    );
    for (path, text) in [
        ("/etc/hostname", format!("{name}\n")),
        ("/etc/hosts", hosts),
        ("/etc/resolv.conf", resolver),
    ] {
        // Every root file system has `/etc`.
        let _ = machine.files.write(path, text, 0o644, &root, wall);
    }
}

/// Sets up the mounts of a container. Returns the paths that it shares with its host.
fn mount_all(
    world: &mut World,
    host: HostId,
    machine: &mut Host,
    spec: &Spec,
    wall: Duration,
) -> Vec<BindMount> {
    let mut shared = Vec::new();
    for mount in &spec.mounts {
        let source = match mount.kind {
            MountKind::Volume => volume::mount_point(world, host, &mount.source),
            MountKind::Bind => mount.source.clone(),
            MountKind::Tmpfs => String::new(),
        };
        let outside = &mut world.hosts[host.0].files;
        shared.extend(share(outside, &mut machine.files, mount, &source, wall));
    }
    shared
}

/// Sets up one mount. A missing source is created, and an empty volume is populated from the image.
fn share(
    outside: &mut Files,
    inside: &mut Files,
    mount: &Mount,
    source: &str,
    wall: Duration,
) -> Option<BindMount> {
    let root = Credentials::root();
    let target = crate::files::normalise(&mount.target);
    let target = inside
        .resolve(&target, Follow::Yes, &root)
        .unwrap_or(target);
    let option = if mount.is_read_only { "ro" } else { "rw" };
    let mut mounted = FileMount {
        point: target.clone(),
        device: "tmpfs".to_owned(),
        kind: "tmpfs".to_owned(),
        options: format!("{option},relatime"),
        size: 1 << 30,
        used: 0,
    };
    if mount.kind == MountKind::Tmpfs {
        let _ = inside.make_dirs(&target, 0o1777, &root, wall);
        inside.mount(mounted);
        return None;
    }
    if !outside.exists(source) {
        outside.make_dirs(source, 0o755, &root, wall).ok()?;
    }
    let source = outside.resolve(source, Follow::Yes, &root).ok()?;
    let found = outside.node(&source, Follow::No, &root).ok()?;
    match &found.kind {
        Kind::Directory(children) => {
            let is_empty = children.is_empty();
            let _ = inside.make_dirs(&target, 0o755, &root, wall);
            if is_empty && mount.kind == MountKind::Volume {
                outside.share_from(&source, inside, &target);
            }
        }
        _ => {
            let (directory, _) = crate::files::split(&target);
            let _ = inside.make_dirs(directory, 0o755, &root, wall);
            if !inside.exists(&target) {
                let _ = inside.write(&target, "", 0o644, &root, wall);
            }
        }
    }
    if let Some(under) = outside.mount_of(&source) {
        mounted = FileMount {
            point: target.clone(),
            options: mounted.options,
            ..under.clone()
        };
    }
    inside.mount(mounted);
    Some(BindMount::new(source, target))
}

/// Queues a program to be spawned as the main process of a container that has just started.
pub(crate) fn launch(world: &mut World, host: HostId, id: &str, program: Program) {
    let Some(container) = world.engine(host).containers.get(id) else {
        return;
    };
    let (run, has_input) = (container.state.run, container.spec.has_input);
    let attached = world.engines.attached.remove(&(host, id.to_owned()));
    world.with_host(program.inside, |machine| machine.processes.start_with_one());
    world.engines.pending_processes.push(PendingProcess {
        host,
        container: id.to_owned(),
        run,
        program,
        is_probe: false,
        is_open: has_input && attached.is_none(),
        attached,
    });
}

/// Sends a signal to the main process of a container; returns whether there is one.
pub fn signal(world: &mut World, host: HostId, id: &str, signal: u8) -> bool {
    let container = world.engine(host).containers.get(id);
    let Some(inside) = container.and_then(|one| one.inside) else {
        return false;
    };
    world.with_host(inside, |machine| {
        let first = machine.processes.all().get(&Pid(1));
        let control = first.map(|process| Arc::clone(&process.control));
        control
            .inspect(|control| control.signal(Signal(signal)))
            .is_some()
    })
}

/// Sends a signal to all processes of a container.
pub(crate) fn signal_all(world: &mut World, host: HostId, id: &str, signal: Signal) {
    let container = world.engine(host).containers.get(id);
    if let Some(inside) = container.and_then(|one| one.inside) {
        world.with_host(inside, |machine| {
            for process in machine.processes.all().values() {
                process.control.signal(signal);
            }
        });
    }
}

/// Returns whether the main process of a container has a handler for a signal.
pub(crate) fn catches(world: &World, host: HostId, id: &str, signal: Signal) -> bool {
    let container = world.engine(host).containers.get(id);
    let inside = container.and_then(|one| one.inside);
    inside.is_some_and(|inside| world.nested_hosts.catches(inside, signal))
}

/// Kills all processes of a container, including one that has yet to be spawned.
pub(crate) fn kill_all(world: &mut World, host: HostId, id: &str) {
    let container = world.engine(host).containers.get(id);
    if let Some(inside) = container.and_then(|one| one.inside) {
        world.with_host(inside, |machine| machine.processes.kill_all());
    }
    world
        .engines
        .pending_processes
        .retain(|birth| birth.host != host || birth.container != id);
}
