//! The verbs of `systemctl` that start and stop units. The service manager runs each as a job.

use std::time::Duration;

use super::control::{JobError, Manager};
use super::{Invocation, unit};
use fleet::launch;
use fleet::process::{ProcessExit, ProcessSpec};
use fleet::systemd::{Active, Load, Unit};

/// Starts a unit and its dependencies.
pub(crate) async fn start(invocation: &mut Invocation, name: &str) -> Result<(), JobError> {
    let known = unit(invocation, name);
    refuse(&known, name, "start")?;
    let manager = Manager::of(invocation);
    run_job(invocation, async move { manager.start(&known, 0).await }).await
}

/// Stops a unit and the units that require it.
pub(crate) async fn stop(invocation: &mut Invocation, name: &str) -> Result<(), JobError> {
    let known = unit(invocation, name);
    let manager = Manager::of(invocation);
    let is_active = manager.state(&known.name).active != Active::Inactive;
    if known.load == Load::NotFound && !is_active {
        return Err(JobError {
            text: format!("Failed to stop {name}: Unit {name} not loaded.\n"),
            status: 5,
        });
    }
    let (stopper, stopped) = (manager.clone(), known.clone());
    run_job(invocation, async move {
        stopper.stop(&stopped).await;
        Ok(())
    })
    .await?;
    let socket = known.name.replace(".service", ".socket");
    let is_triggered = socket != known.name && manager.state(&socket).is_active();
    if is_active && is_triggered {
        invocation.complain(&format!(
            "Warning: Stopping {}, but it can still be activated by:\n  {socket}\n",
            known.name
        ));
    }
    Ok(())
}

pub(crate) async fn restart(invocation: &mut Invocation, name: &str) -> Result<(), JobError> {
    let known = unit(invocation, name);
    refuse(&known, name, "restart")?;
    let manager = Manager::of(invocation);
    run_job(invocation, async move {
        manager.stop(&known).await;
        manager.start(&known, 0).await
    })
    .await
}

/// Runs a job in a process of the service manager. It continues if `systemctl` is killed, but ends with its host.
async fn run_job(
    invocation: &Invocation,
    job: impl Future<Output = Result<(), JobError>> + Send + 'static,
) -> Result<(), JobError> {
    let spec = ProcessSpec::daemon(vec!["(systemd)".to_owned()]);
    let (sender, result) = tokio::sync::oneshot::channel();
    launch::start(
        &invocation.fleet,
        invocation.host,
        spec,
        |_, _| async move {
            // The client may be gone.
            let _ = sender.send(job.await);
            (ProcessExit::Code(0), Duration::ZERO)
        },
    );
    result.await.unwrap_or_else(|_| {
        Err(JobError {
            text: "Job canceled.\n".to_owned(),
            status: 1,
        })
    })
}

/// `systemctl reload` and `reload-or-restart`.
pub(super) async fn reload(
    invocation: &mut Invocation,
    name: &str,
    verb: &str,
) -> Result<(), JobError> {
    let known = unit(invocation, name);
    refuse(&known, name, verb)?;
    let manager = Manager::of(invocation);
    if !manager.state(&known.name).is_active() {
        if verb == "reload-or-restart" {
            return start(invocation, name).await;
        }
        return Err(JobError {
            text: format!("{} is not active, cannot reload.\n", known.name),
            status: 1,
        });
    }
    if known.value("Service", "ExecReload").is_none() {
        if verb == "reload-or-restart" {
            return restart(invocation, name).await;
        }
        return Err(JobError {
            text: format!(
                "Failed to reload {name}: Job type reload is not applicable for unit {name}.\n"
            ),
            status: 3,
        });
    }
    Ok(())
}

/// `systemctl kill`: stops a service, and restarts it if `Restart=` is set and is not `no`.
pub(super) async fn kill(invocation: &mut Invocation, name: &str) -> Result<(), JobError> {
    let known = unit(invocation, name);
    refuse(&known, name, "kill")?;
    let manager = Manager::of(invocation);
    run_job(invocation, async move {
        manager.stop(&known).await;
        match known.value("Service", "Restart") {
            None | Some("no") => Ok(()),
            Some(_) => manager.start(&known, 0).await,
        }
    })
    .await
}

fn refuse(unit: &Unit, name: &str, verb: &str) -> Result<(), JobError> {
    match unit.load {
        Load::NotFound => Err(JobError {
            text: format!("Failed to {verb} {name}: Unit {name} not found.\n"),
            status: 5,
        }),
        Load::Masked => Err(JobError {
            text: format!("Failed to {verb} {name}: Unit {name} is masked.\n"),
            status: 1,
        }),
        Load::BadSetting => Err(JobError {
            text: format!(
                "Failed to {verb} {name}: Unit {name} has a bad unit file setting.\nSee system \
                 logs and 'systemctl status {name}' for details.\n"
            ),
            status: 1,
        }),
        Load::Loaded => Ok(()),
    }
}
