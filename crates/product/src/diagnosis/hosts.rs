//! Reports hosts that do not answer, engines that do not run, disabled forwarding, and full disks.

use std::collections::BTreeSet;

use config::Suggest;
use phase::{Finding, HostId};
use rig::access::Place;

use super::hint::{TOO_LATE, exec_hint, lost_hint, run_hint, slow_hint};
use crate::check_id::CheckId;
use crate::engine::next_start;
use crate::facts::{EngineState, Facts, Node};
use crate::host::checks::{file_systems, min_disk, privilege};
use crate::run::standing::Unread;
use crate::run::{Hosts, Run};
use crate::swarm::unlisted_nodes::node_of;

const NEARLY_FULL_PERCENT: u8 = 85;

/// The least free space in the engine's directories. Windows hosts report no percentage.
const MIN_FREE_BYTES: u64 = 2_000_000_000;

/// Reports the hosts that were not read for a cause on our side. Their messages are equal if they
/// share the cause.
pub(super) fn unknown(hosts: &Hosts) -> Vec<Finding> {
    let (run, mut found) = (&hosts.run, Vec::new());
    for id in run
        .ids()
        .filter(|id| hosts.cluster.standing(*id).is_unknown())
    {
        found.extend(
            hosts
                .facts_of(id)
                .into_iter()
                .flat_map(|facts| privilege(id, facts)),
        );
        found.extend(run.unread(id).map(|(_, failure)| {
            let hint = failure.hint.clone().unwrap_or_else(|| check_ssh(run, id));
            CheckId::HostNotRead.error(id, reason(run, id, &failure.message, &failure.causes), hint)
        }));
    }
    found
}

/// Reports the hosts that do not answer.
pub(super) fn silent(hosts: &Hosts) -> Vec<Finding> {
    let run = &hosts.run;
    let finding = |id| {
        let (_, failure) = run.unread(id).filter(|(cause, _)| *cause == Unread::Host)?;
        let last = &failure.causes[failure.causes.len().saturating_sub(1)..];
        let mut message = reason(run, id, &failure.message, last);
        let node = node_of(hosts, id).and_then(|node| hosts.cluster.nodes.get(node));
        let first = if node.is_some_and(Node::is_down) {
            message.push_str(", and its node is down");
            format!("start the host, or {}", check_ssh(run, id))
        } else if failure.unreachable {
            check_ssh(run, id)
        } else {
            slow_hint(&check_ssh(run, id))
        };
        let hint = lost_hint(hosts, &first, node_of(hosts, id));
        Some(CheckId::HostLost.error(id, message, hint))
    };
    run.ids().filter_map(finding).collect()
}

/// Returns the findings that hold whichever cluster the hosts belong to.
pub(crate) fn apart_from_cluster(hosts: &Hosts) -> Vec<Finding> {
    let (run, mut found) = (&hosts.run, unknown(hosts));
    found.extend(silent(hosts).into_iter().map(|finding| Finding {
        hint: finding.host.map(|id| check_ssh(run, id)),
        ..finding
    }));
    let read = hosts.facts().filter(|(_, facts)| facts.has_root());
    found.extend(read.flat_map(|(id, facts)| disks(run, id, facts)));
    found
}

fn check_ssh(run: &Run, id: HostId) -> String {
    run_hint(run, Suggest::CheckSsh { host: run.name(id) })
}

pub(super) fn findings(hosts: &Hosts) -> Vec<Finding> {
    let (run, mut found) = (&hosts.run, Vec::new());
    for (id, facts) in hosts.facts() {
        if facts.has_root() {
            found.extend(engine(run, id, facts));
            found.extend(forwarding(id, facts));
            found.extend(disks(run, id, facts));
            found.extend(restart(hosts, id, facts));
            found.extend(unread_settings(run, id, facts));
        } else if facts.engine_runs() {
            found.extend(privilege(id, facts));
        }
    }
    found
}

/// Describes a failure without the address of its host.
fn reason(run: &Run, id: HostId, message: &str, causes: &[String]) -> String {
    let connection = &run.host_config(id).connection;
    // The address of the bastion may differ only in its port.
    let own = format!(
        "{}:{}",
        connection.address(),
        connection.port().unwrap_or_default()
    );
    let is_own = |word: &str| {
        let target = word.trim_matches(['`', ',', ':']).rsplit('@').next();
        target == Some(&own)
            || target == Some(connection.address()) && connection.bastions().next().is_none()
    };
    let words = causes.iter().map(|cause| {
        let mut words = cause.split_whitespace().peekable();
        words.next_if(|word| is_own(word) && word.ends_with(':'));
        let name = |word: &str| {
            if !is_own(word) {
                return word.to_owned();
            }
            // A refused login often has the wrong user.
            let login = word.trim_start_matches('`').rsplit_once('@');
            let user = login.map(|(user, _)| format!(" (user `{user}`)"));
            let colon = if word.ends_with(':') { ":" } else { "" };
            format!("the host{}{colon}", user.unwrap_or_default())
        };
        Vec::from_iter(words.map(name)).join(" ")
    });
    words.fold(message.to_owned(), |text, cause| format!("{text}: {cause}"))
}

fn engine(run: &Run, id: HostId, facts: &Facts) -> Option<Finding> {
    let inspect = || exec_hint(run, id, &facts.engine_command("status"));
    let (message, hint) = match &facts.engine.state {
        EngineState::Running => return None,
        EngineState::Absent => (
            "no engine is installed".to_owned(),
            run_hint(run, Suggest::Plan),
        ),
        // The engine of a manager also hangs while the swarm loses its quorum; `plan` waits longer.
        EngineState::Silent(_) if facts.is_hanging() => (
            format!("the engine accepts queries, but gives {TOO_LATE}"),
            slow_hint(&run_hint(run, Suggest::Plan)),
        ),
        EngineState::Silent(reason) => (
            format!("the engine does not answer: {reason}"),
            match facts.is_windows() {
                true => run_hint(run, Suggest::Plan),
                false => inspect(),
            },
        ),
    };
    Some(CheckId::EngineDown.error(id, message, hint))
}

/// The engine enables forwarding when it starts, but hardening profiles disable it again.
fn forwarding(id: HostId, facts: &Facts) -> Option<Finding> {
    (facts.network.has_forwarding_off && facts.engine_runs()).then(|| {
        CheckId::IpForwarding.warning(
            id,
            "IP forwarding is off, so containers may be unable to reach other hosts",
            "run `sudo sysctl -w net.ipv4.ip_forward=1` on the host, and correct the setting in `/etc/sysctl.conf` \
             or `/etc/sysctl.d`",
        )
    })
}

/// Warns about a running node that would not survive a restart.
fn restart(hosts: &Hosts, id: HostId, facts: &Facts) -> impl Iterator<Item = Finding> {
    let settings = facts.files.texts.daemon_json.as_deref();
    let hazard = next_start::hazard(hosts, facts, settings).filter(|_| facts.engine_runs());
    let hazards = hazard.into_iter().chain(next_start::boot_hazard(facts));
    // Another engine may have another service, and read its settings from elsewhere.
    let is_managed = facts.engine.foreign.is_none();
    hazards
        .filter(move |_| is_managed)
        .map(move |hazard| CheckId::EngineRestart.warning(id, hazard.reason, hazard.hint))
}

fn unread_settings(run: &Run, id: HostId, facts: &Facts) -> Option<Finding> {
    facts.engine.needs_restart.then(|| {
        let message = "the engine has not yet started with the settings that launchpad has written";
        CheckId::EngineSettings.warning(id, message, run_hint(run, Suggest::Plan))
    })
}

fn disks(run: &Run, id: HostId, facts: &Facts) -> Vec<Finding> {
    let places = &facts.system.places;
    let hint = || match facts.is_windows() {
        true => exec_hint(run, id, "docker system df"),
        false => exec_hint(run, id, "df -h"),
    };
    let all = || places.iter().chain(&facts.system.system_places);
    let mut found = file_systems(id, all());
    if places.first().is_none_or(|data| data.free_kib.is_none()) {
        found.push(CheckId::DiskSpace.error(id, "the free disk space cannot be read", hint()));
    }
    let needed_kib = min_disk(run, id).max(MIN_FREE_BYTES) / 1024;
    let is_low = |place: &&Place| {
        let is_engines = facts.engine_places().any(|one| one.path == place.path);
        let lacks_space = is_engines && place.free_kib.is_some_and(|free| free < needed_kib);
        let is_filled = place.used_percent >= Some(NEARLY_FULL_PERCENT);
        (lacks_space || is_filled) && place.trouble().is_none()
    };
    let low = all().filter(is_low);
    let mounts: BTreeSet<&str> = low.map(Place::file_system).collect();
    for mount in mounts {
        found.push(CheckId::DiskSpace.warning(id, format!("`{mount}` is nearly full"), hint()));
    }
    found
}
