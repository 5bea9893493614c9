//! The durations of MKE and MSR operations.
//!
//! The figures come from installations of MKE 3.8 on hosts with 4 processors and 16 GB, as users
//! report them and as the vendor documents them: 4 to 7 minutes for `install` on
//! one manager, about 2 minutes until a manager that joins is healthy, 8 to 12 minutes for
//! `upgrade`, 1 to 2 minutes for `uninstall-ucp`. These totals are spread over the actions of the fake MKE.

use std::time::Duration;

use fake_mke::command::Operation;
use fake_mke::engine::Action;
use fake_mke::msr::task::Task;
use fake_mke::state::{ETCD, KUBELET, POD, STATE};
use rand::{Rng, RngExt as _};

use super::view;
use crate::daemon::pull;
use crate::engine::image::Reference;
use crate::engine::registry::Login;
use crate::ids::HostId;
use crate::world::World;

/// How long a process takes to start.
pub(crate) const START: Duration = Duration::from_millis(400);

/// How long an agent takes to notice a change: half of its polling interval.
pub(crate) const AGENT_NOTICES: Duration = Duration::from_secs(1);

/// How long a controller takes to start listening once it has its certificate.
pub(crate) const LISTENING: Duration = Duration::from_secs(6);

/// Returns the duration of an engine query. An operation's first query includes checks of ports, disks and clocks.
pub(crate) fn look(rng: &mut impl Rng, operation: Operation, is_first: bool) -> Duration {
    let seconds = match operation {
        Operation::Install if is_first => 18..30,
        Operation::Upgrade | Operation::UpgradeChecks if is_first => 25..40,
        Operation::Uninstall if is_first => 4..8,
        Operation::Msr(Task::Install | Task::Join | Task::Upgrade | Task::Reconfigure)
            if is_first =>
        {
            3..6
        }
        _ => return Duration::ZERO,
    };
    Duration::from_millis(rng.random_range(seconds.start * 1000..seconds.end * 1000))
}

pub(crate) fn action(
    world: &mut World,
    host: HostId,
    operation: Operation,
    action: &Action,
) -> Duration {
    if let Action::PullImage { image, login } = action {
        let login = login.as_ref().map(|login| Login {
            username: login.username.clone(),
            password: login.password.clone(),
        });
        return match Reference::parse(image) {
            Ok(reference) => pull::plan(world, host, &reference, login.as_ref()).took(),
            Err(_) => Duration::ZERO,
        };
    }
    let is_worker = || !view::swarm(world, host).is_manager;
    let seconds = match (operation, action) {
        (_, Action::RunContainer(spec)) if spec.name == ETCD => return START,
        (_, Action::RemoveContainer(name)) if name == ETCD => return START,
        (Operation::Install, Action::MakeAuthority) => 20..35,
        // The key-value store and the database come up.
        (Operation::Install, Action::CreateConfig { name, .. }) if name == STATE => 55..85,
        (Operation::Install, Action::CreateService(_)) => 50..75,
        // The components of the managers are replaced, one after the other.
        (Operation::Upgrade, Action::UpdateService(_)) => 280..380,
        (Operation::Backup, Action::ReadContainerFile { .. }) => 15..30,
        // A replica takes 90 to 120 seconds (published logs of DTR 2.7).
        (Operation::Msr(Task::Node), Action::RunContainer(spec)) if spec.network.is_some() => 8..12,
        (Operation::Uninstall, Action::CreateService(_)) => 8..15,
        (Operation::Uninstall, Action::RemoveService(_)) => 3..6,
        (Operation::Agent, Action::RunContainer(spec)) if spec.name == KUBELET => match is_worker()
        {
            true => 25..35,
            false => 1..2,
        },
        // The old kubelet keeps running for a while beside the new proxy.
        (Operation::Agent, Action::RemoveContainer(name)) if name == KUBELET && is_worker() => {
            20..30
        }
        (Operation::Agent, Action::RunContainer(spec)) if spec.uses_host_network => 45..70,
        (Operation::Agent, Action::RunContainer(spec)) if spec.name.starts_with(POD) => 1..3,
        (Operation::Agent, Action::RunContainer(_)) => 8..14,
        (Operation::Agent, Action::RemoveContainer(_)) => 2..5,
        (Operation::UninstallAgent, Action::RemoveContainer(name)) if name.starts_with(POD) => 1..2,
        (Operation::UninstallAgent, Action::RemoveContainer(_)) => 3..8,
        _ => return Duration::from_millis(world.rng.random_range(20..80)),
    };
    Duration::from_millis(
        world
            .rng
            .random_range(seconds.start * 1000..seconds.end * 1000),
    )
}
