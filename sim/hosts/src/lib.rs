//! Connects launchpad to simulated hosts: implements the traits of [`rig`] for hosts with the
//! software of every supported system.
//!
//! This crate and `winland` are the only parts of the simulation that depend on launchpad's code.
//! The hosts themselves, in `fleet` and `userland`, share no code with launchpad.

mod connection;
mod connector;
mod wire;

use std::sync::Arc;
use std::time::Duration;

use fleet::handle::{Launch, Userland};
use fleet::host::Init;
use fleet::process::{Control, Pid, ProcessExit};
use fleet::{Fleet, HostId};
use futures_util::future::BoxFuture;
use userland::Posix;

pub use connector::{FleetConnector, connector};

/// Creates an empty fleet. `epoch` is its start time, since the Unix epoch.
pub fn fleet(seed: u64, epoch: Duration) -> Fleet {
    Fleet::new(seed, epoch, &Programs)
}

/// Dispatches to the Linux or the Windows userland.
#[derive(Debug)]
struct Programs;

impl Userland for Programs {
    fn run(
        &self,
        launch: Launch,
        image: String,
        pid: Pid,
        control: Arc<Control>,
    ) -> BoxFuture<'static, (ProcessExit, Duration)> {
        if winland::is_program(&image) {
            return Box::pin(async move { winland::run(launch, &image, pid).await });
        }
        Posix.run(launch, image, pid, control)
    }

    fn boot<'a>(&'a self, fleet: &'a Fleet, host: HostId) -> BoxFuture<'a, ()> {
        if has_windows(fleet, host) {
            return Box::pin(winland::service::boot(fleet, host));
        }
        Posix.boot(fleet, host)
    }

    fn kill_engine<'a>(&'a self, fleet: &'a Fleet, host: HostId) -> BoxFuture<'a, ()> {
        if has_windows(fleet, host) {
            return Box::pin(async move {
                fleet::daemon::seam::kill(fleet, host);
                let engine = fleet::windows::ENGINE_SERVICE;
                winland::service::set_running(fleet, host, engine, false);
            });
        }
        Posix.kill_engine(fleet, host)
    }
}

fn has_windows(fleet: &Fleet, host: HostId) -> bool {
    fleet.host(host, |host| host.init == Init::Windows)
}
