//! Pure per-host checks shared by several commands.

use bytesize::ByteSize;
use config::{KubernetesNetwork, Role, Stack, Suggest};
use configurer::environment::TruncatedLine;
use configurer::family::Unsupported;
use configurer::proxy;
use phase::{Finding, HostId};
use rig::access::{self, Place, Trouble};

use crate::check_id::CheckId;
use crate::facts::{Facts, Init};
use crate::ports::taken;
use crate::run::Run;

/// Runs the checks that precede the port test.
pub fn troubles(run: &Run, id: HostId, facts: &Facts) -> Vec<Finding> {
    let mut found = privilege(id, facts);
    found.extend(ports_in_use(run, id, facts));
    found.extend(pod_interfaces(run, id, facts));
    found
}

/// Reports a login user that cannot become root.
pub(crate) fn privilege(id: HostId, facts: &Facts) -> Vec<Finding> {
    if facts.has_root() {
        return Vec::new();
    }
    let refusal = facts.system.no_privilege.clone().unwrap_or_default();
    let message = match refusal.is_windows {
        true => format!("`{}` {}", facts.system.login, refusal.said()),
        false => format!(
            "`{}` is not root, and {}",
            facts.system.login,
            refusal.said()
        ),
    };
    let hint = refusal.hint().replace("USER", &facts.system.login);
    vec![CheckId::NoRoot.error(id, message, hint)]
}

/// Reports ports of the cluster that are in use by other programs, unless the swarm or MKE may hold them.
pub(crate) fn ports_in_use(run: &Run, id: HostId, facts: &Facts) -> Vec<Finding> {
    let is_taken_by_us =
        facts.swarm.is_member() || !facts.mke.containers.is_empty() || !facts.installers.is_empty();
    let mut wanted = taken(&run.config, run.role(id));
    if run.is_manager(id) && run.changes_role(id, facts) {
        let own = taken(&run.config, Role::Worker);
        wanted.retain(|port| !own.contains(port));
    // An unresponsive engine may hold the swarm ports without reporting its membership.
    } else if is_taken_by_us || facts.is_unresponsive() {
        return Vec::new();
    }
    let in_use: Vec<String> = wanted
        .into_iter()
        .filter(|port| facts.network.listening.contains(port))
        .map(|port| port.to_string())
        .collect();
    if in_use.is_empty() {
        return Vec::new();
    }
    vec![CheckId::PortInUse.error(
        id,
        format!(
            "ports that the cluster needs are already in use: {}",
            in_use.join(", ")
        ),
        format!(
            "run `{}` on the host, and stop the programs that use these ports",
            facts.capabilities().listeners_command
        ),
    )]
}

/// Warns if NetworkManager may change the routes of Calico's interfaces.
pub(crate) fn pod_interfaces(run: &Run, id: HostId, facts: &Facts) -> Option<Finding> {
    let flags = &run.config.mke.as_ref()?.install_flags;
    let has_calico = !flags.is_on("--swarm-only") && !flags.is_on("--unmanaged-cni");
    if !facts.network.manages_pod_interfaces || !has_calico {
        return None;
    }
    Some(CheckId::PodInterfaces.warning(
        id,
        "NetworkManager manages the network interfaces of pods, which can disconnect pods",
        "run as root: printf '[keyfile]\\nunmanaged-devices=interface-name:cali*;interface-name:tunl*;\
         interface-name:vxlan.calico\\n' >/etc/NetworkManager/conf.d/calico.conf && systemctl reload \
         NetworkManager",
    ))
}

/// Minimum memory in bytes for a manager and a worker. The UCP 3.2 system requirements specify 8 GB
/// and 4 GB; these values allow for memory reserved by the system.
const MIN_MEMORY: (u64, u64) = (7_500_000_000, 3_700_000_000);

/// Minimum free disk space of a manager and of a worker, in bytes: 10 GB and 500 MB in `/var`.
const MIN_DISK: (u64, u64) = (10_000_000_000, 500_000_000);

pub(crate) fn system(run: &Run, id: HostId, facts: &Facts) -> Option<Finding> {
    let name = &facts.system.os.name;
    if facts.is_windows() && !run.has(Stack::Mke) {
        let message = format!("`kind: swarm` does not support {name}");
        return Some(CheckId::UnsupportedSystem.error(id, message, "use a Linux host"));
    }
    match facts.platform() {
        Ok(platform) if run.has(Stack::Mcr) && !platform.support().has_mcr => {
            let hint = Unsupported::System { name: name.clone() }.hint();
            let message = format!("{name} is not supported by MCR");
            Some(CheckId::UnsupportedSystem.error(id, message, hint))
        }
        Ok(platform) => platform.support().warning.map(|warning| {
            let hint = "please report whether it works, so that it can be listed as supported";
            CheckId::UnsupportedSystem.warning(id, warning, hint)
        }),
        Err(failure) => Some(CheckId::UnsupportedSystem.error(
            id,
            failure.message,
            failure.hint.unwrap_or_default(),
        )),
    }
}

/// Reports one finding for each file system that is not writable.
pub(crate) fn file_systems<'p>(
    id: HostId,
    places: impl IntoIterator<Item = &'p Place>,
) -> Vec<Finding> {
    let troubles = access::troubles(places).into_iter();
    let finding = |trouble: Trouble| CheckId::FileSystem.error(id, trouble.message, trouble.hint);
    troubles.map(finding).collect()
}

/// Reports an unreadable package database, which prevents installing and removing packages.
pub(crate) fn package_database(id: HostId, facts: &Facts) -> Option<Finding> {
    let said = facts.packages.database_error.as_ref()?;
    let message = format!("the package manager cannot read its database: {said}");
    let hint = facts.platform().ok()?.package_database_hint();
    Some(CheckId::PackageDatabase.error(id, message, hint))
}

/// Rejects proxy settings on OpenRC hosts. launchpad configures proxies in a systemd drop-in, and
/// the equivalent file for other init systems is owned by the engine package.
pub(crate) fn proxies(run: &Run, id: HostId, facts: &Facts) -> Option<Finding> {
    let is_wanted = proxy::drop_in(&run.environment(id)).is_some();
    (is_wanted && facts.system.init == Init::OpenRc).then(|| {
        CheckId::Environment.error(
            id,
            "the host uses OpenRC, but launchpad can set engine proxies only with systemd",
            "take the `*_PROXY` variables out of `environment` of this host, and export them in \
             /etc/default/docker and /etc/environment yourself",
        )
    })
}

pub(crate) fn localhost_name(id: HostId, facts: &Facts) -> Option<Finding> {
    (!facts.network.localhost_resolves).then(|| {
        CheckId::LocalhostName.error(
            id,
            "the name `localhost` does not resolve",
            "add `127.0.0.1 localhost` to /etc/hosts",
        )
    })
}

pub(crate) fn internal_address(id: HostId, facts: &Facts) -> Option<Finding> {
    let own = facts
        .network
        .addresses
        .iter()
        .any(|one| one.address.to_string() == facts.network.internal_address);
    (!own).then(|| {
        CheckId::InternalAddress.error(
            id,
            format!(
                "the internal address `{}` is not an address of the host",
                facts.network.internal_address
            ),
            "set `privateInterface` of this host to the interface of its private network",
        )
    })
}

/// Kubernetes uses the lowercase host name as the node name, which must be a valid DNS name.
pub(crate) fn kubernetes_name(id: HostId, facts: &Facts) -> Option<Finding> {
    let name = facts.system.hostname.to_lowercase();
    let why = if name == "localhost" || name.starts_with("localhost.") {
        "all hosts have this name"
    } else if name.len() > 253 || !name.split('.').all(config::is_label) {
        "Kubernetes allows only letters, digits, `-` and `.`"
    } else {
        return None;
    };
    Some(CheckId::HostName.error(
        id,
        format!(
            "the host name `{}` is not valid for a node: {why}",
            facts.system.hostname
        ),
        format!(
            "give the host another name (`{}`)",
            facts.capabilities().rename_command
        ),
    ))
}

/// Warns if the host's address is in the pod or service network, which would capture its traffic.
pub(crate) fn kubernetes_network(run: &Run, id: HostId, facts: &Facts) -> Option<Finding> {
    let found = run
        .config
        .kubernetes_network_of(&facts.network.internal_address)?;
    let KubernetesNetwork {
        whose,
        name,
        key,
        network,
    } = found;
    let address = &facts.network.internal_address;
    Some(CheckId::PodNetwork.warning(
        id,
        format!("the address `{address}` is inside `{network}`, the network of {whose}"),
        format!(
            "set `{name}` in `{key}` to a network that contains no host: it cannot \
             be changed after the install"
        ),
    ))
}

/// Reports an unreadable ownership record. Without the record, launchpad cannot distinguish its own
/// files from the administrator's.
pub(crate) fn record(id: HostId, facts: &Facts) -> Option<Finding> {
    let why = facts.files.unreadable_record.as_ref()?;
    let way_out = if *why == configurer::owned::Unreadable::Empty.to_string() {
        "a power cut can cause this: delete the empty file on the host, and run the command again"
    } else {
        "restore the file from a backup, or use a newer version of launchpad"
    };
    Some(CheckId::OwnershipRecord.error(
        id,
        format!(
            "cannot read {}, where launchpad records what it created on this host: {why}",
            facts.paths().record
        ),
        format!(
            "{way_out}; without the file, `reset` does not remove what launchpad created on this \
             host"
        ),
    ))
}

/// Without MKE, a manager needs no more space than a worker.
pub(crate) fn min_disk(run: &Run, id: HostId) -> u64 {
    if run.is_manager(id) && run.has(Stack::Mke) {
        MIN_DISK.0
    } else {
        MIN_DISK.1
    }
}

pub(crate) fn size_text(bytes: u64) -> String {
    ByteSize(bytes).display().si().to_string()
}

pub(crate) fn resources(run: &Run, id: HostId, facts: &Facts) -> Vec<Finding> {
    let (role, min_memory) = match run.role(id) {
        Role::Manager => ("manager", MIN_MEMORY.0),
        Role::Worker | Role::Msr => ("worker", MIN_MEMORY.1),
    };
    let min_disk = min_disk(run, id);
    let mut found = Vec::new();
    let memory = facts.system.machine.memory_bytes;
    if memory > 0 && memory < min_memory {
        found.push(CheckId::Memory.warning(
            id,
            format!(
                "a {role} needs {} of memory, but the host has {}",
                size_text(min_memory),
                size_text(memory)
            ),
            "give the host more memory; the MKE installer refuses hosts with far too little",
        ));
    }
    let disk = facts.system.machine.free_disk_bytes;
    // Unwritable file systems are reported separately.
    let is_reported = facts
        .system
        .places
        .first()
        .is_some_and(|data| data.trouble().is_some());
    if disk > 0 && disk < min_disk && !is_reported {
        let data_root = match run.host_config(id).mcr_config.contains_key("data-root") {
            true => run.data_root(id).to_owned(),
            false => facts.engine_data(),
        };
        found.push(CheckId::DiskSpace.error(
            id,
            format!(
                "a {role} needs {} of free disk under {}, but the host has {}",
                size_text(min_disk),
                data_root,
                size_text(disk)
            ),
            "free disk space there, or use a larger disk",
        ));
    }
    found
}

/// Warns about an active firewall. Not an error, since only a port test can detect closed ports.
pub(crate) fn firewall(run: &Run, id: HostId, facts: &Facts) -> Option<Finding> {
    let firewall = facts.network.firewall?;
    let check = run.config.command_line(Suggest::CheckPorts);
    Some(CheckId::Firewall.warning(
        id,
        format!("{firewall} runs on the host, and may block ports that the cluster needs"),
        format!("`{check}` shows which ones are closed, and the commands that open them"),
    ))
}

/// Reports unreadable files, and variables that cannot be stored in the environment file.
pub(crate) fn files(run: &Run, id: HostId, facts: &Facts) -> Vec<Finding> {
    let mut found = Vec::new();
    for path in &facts.files.unreadable {
        let hint = "check that root can read the file on the host, then run again";
        found.push(CheckId::UnreadableFile.error(id, format!("cannot read {path}"), hint));
    }
    let environment = run.environment(id);
    let pairs = environment
        .iter()
        .map(|(name, value)| (name.as_str(), value.as_str()));
    if let Err(error) = configurer::environment::check(pairs) {
        found.push(CheckId::Environment.error(
            id,
            error.to_string(),
            "change `environment` of this host",
        ));
    }
    let reserved = facts.capabilities().system_variables;
    let is_reserved = |name: &&String| reserved.iter().any(|one| one.eq_ignore_ascii_case(name));
    found.extend(environment.keys().filter(is_reserved).map(|name| {
        CheckId::Environment.error(
            id,
            format!(
                "the variable `{name}` is set by the operating system, and would be overwritten"
            ),
            "remove it from `environment` of this host; to extend it, use a hook",
        )
    }));
    let platform = facts.platform();
    let truncated_lines = platform.map_or_else(
        |_| Vec::new(),
        |platform| platform.truncated_lines(&environment),
    );
    for TruncatedLine { name, length, read } in truncated_lines {
        found.push(CheckId::Environment.warning(
            id,
            format!(
                "the line of `{name}` in /etc/environment has {length} bytes, but logins on this \
                 host read only {read} of them"
            ),
            "shorten the value, for example with a network in place of its addresses",
        ));
    }
    found
}
