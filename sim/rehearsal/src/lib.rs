//! Rehearsals: builds simulated hosts for a configuration, and judges and summarises the runs on them.
//!
//! The caller runs the command, on a [`runtime`] whose clock advances whenever all tasks are idle.

mod assumed;
mod build;
pub mod copied;
pub mod judge;
mod own_engine;
mod planned;
mod recorder;
mod summary;
mod watch;
mod without_mke;

pub use assumed::assumed;
pub use build::{Place, Problem, add_file_prerequisites, fleet_of};
pub use planned::Unrehearsed;
pub use recorder::EventRecorder;
pub use summary::{Summary, summarise};
pub use watch::{Outage, Watch};
pub use without_mke::{needs_mke, with_random_events};

/// The configuration of the built-in example.
pub const EXAMPLE: &str = include_str!("example.yaml");

/// Creates a single-threaded runtime with a paused clock.
pub fn runtime() -> std::io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
}

/// Removes the settings that simulated hosts do not support.
pub fn adapt(config: &mut config::Config) {
    // Simulated hosts would keep uploaded archives in memory, so pull from a registry instead.
    for host in &mut config.hosts {
        host.image_dir = None;
        // Only the real hosts have these files.
        host.kept_files.clear();
    }
    separate_hosts(config);
    // Only the vendor's Windows installer is simulated.
    if let Some(channel) = config.mcr.channel_mut() {
        channel.use_default_installer();
    }
}

/// Gives each host behind a forwarded port a name of its own. The one with the lowest port keeps the address.
pub fn separate_hosts(config: &mut config::Config) {
    let mut lowest = std::collections::BTreeMap::new();
    for host in &config.hosts {
        let port = host.connection.port();
        let first = lowest.entry(host.address().to_owned()).or_insert(port);
        *first = port.min(*first);
    }
    for host in &mut config.hosts {
        let Some(port) = host
            .connection
            .port()
            .filter(|it| Some(*it) != lowest[host.address()])
        else {
            continue;
        };
        let name = format!(
            "port{port}.{}.invalid",
            host.address().replace(['.', ':'], "-")
        );
        match &mut host.connection {
            config::Endpoint::Ssh(ssh) => ssh.address = name,
            config::Endpoint::OpenSsh(ssh) => ssh.address = name,
            config::Endpoint::WinRm(win_rm) => win_rm.address = name,
            config::Endpoint::Local => {}
        }
    }
}
