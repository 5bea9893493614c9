//! The faults of a host that keep runc from starting any container.

use fake_mke::engine::EngineError;

use crate::engine::build::major;
use crate::files::Files;
use crate::ids::HostId;
use crate::world::World;

/// The default of `fs.nr_open`, which no limit of open files can exceed.
const MAX_OPEN_FILES: i64 = 1_048_576;

/// Returns whether runc is installed, from MCR's packages or from those of the distribution.
pub(super) fn has_runc(files: &Files) -> bool {
    files.exists("/usr/bin/runc") || files.exists("/usr/sbin/runc")
}

/// Fails if the host cannot start the container `id`, whatever its program is.
pub(super) fn check(world: &World, host: HostId, id: &str) -> Result<(), EngineError> {
    let machine = &world.hosts[host.0];
    if machine.windows.is_some() {
        return Ok(());
    }
    let engine = world.engine(host);
    let cause = if engine.needs_runc && !has_runc(&machine.files) {
        format!(
            "unable to retrieve OCI runtime error (open \
             /run/containerd/io.containerd.runtime.v2.task/moby/{id}/log.json: no such file or \
             directory): exec: \"runc\": executable file not found in $PATH"
        )
    } else if engine.settings.open_files > Some(MAX_OPEN_FILES) {
        "runc create failed: unable to start container process: error during container init: \
         error setting rlimits for ready process: error setting rlimit type 7: operation not \
         permitted"
            .to_owned()
    } else {
        return Ok(());
    };
    Err(failure(world, host, &cause))
}

/// Returns the engine's error for a container that the runtime has failed to create.
pub(super) fn failure(world: &World, host: HostId, cause: &str) -> EngineError {
    let task = match major(&world.engine(host).version) {
        ..24 => "",
        _ => "failed to create task for container: ",
    };
    let text =
        format!("{task}failed to create shim task: OCI runtime create failed: {cause}: unknown");
    EngineError::new(400, text)
}
