//! Windows services: starting, stopping, and automatic start at boot.

use fleet::daemon::seam;
use fleet::windows::{ENGINE_SERVICE, Feature};
use fleet::{Fleet, HostId};

/// Starts a service.
///
/// # Errors
///
/// Fails if the service does not exist or cannot start.
pub fn start(fleet: &Fleet, host: HostId, name: &str) -> Result<(), String> {
    let found = fleet.host(host, |host| {
        let windows = host.windows.as_ref()?;
        let service = windows.services.get(name)?;
        Some((service.is_running, windows.containers))
    });
    let Some((is_running, containers)) = found else {
        return Err(format!(
            "Cannot find any service with service name '{name}'."
        ));
    };
    if is_running {
        return Ok(());
    }
    if name == ENGINE_SERVICE {
        if containers != Feature::On {
            return Err(format!(
                "Failed to start service 'Docker Engine ({ENGINE_SERVICE})'."
            ));
        }
        seam::start(fleet, host, &[])?;
    }
    set_running(fleet, host, name, true);
    Ok(())
}

/// Stops a service.
pub async fn stop(fleet: &Fleet, host: HostId, name: &str) {
    if name == ENGINE_SERVICE {
        tokio::time::sleep(seam::time_to_stop(fleet, host)).await;
        seam::stop(fleet, host);
    }
    set_running(fleet, host, name, false);
}

/// Records whether a service is running.
pub fn set_running(fleet: &Fleet, host: HostId, name: &str, is_running: bool) {
    fleet.host(host, |host| {
        let services = host.windows.as_mut().map(|windows| &mut windows.services);
        if let Some(service) = services.and_then(|services| services.get_mut(name)) {
            service.is_running = is_running;
        }
    });
}

/// Completes a pending installation of the `Containers` feature, and starts the automatic services.
pub async fn boot(fleet: &Fleet, host: HostId) {
    let names = fleet.host(host, |host| {
        let windows = host.windows.get_or_insert_default();
        if windows.containers == Feature::Pending {
            windows.containers = Feature::On;
        }
        let mut names = Vec::new();
        for (name, service) in &mut windows.services {
            service.is_running = false;
            if service.is_automatic {
                names.push(name.clone());
            }
        }
        names
    });
    for name in names {
        // A service that fails to start stays stopped, which later queries show.
        let _ = start(fleet, host, &name);
    }
}
