//! Predicts from the files of a host whether its engine would return as the same node.

use std::time::Duration;

use fleet::daemon::seam;
use fleet::daemon::show::info::info;
use fleet::engine::settings::{Flags, Settings};
use fleet::files::Credentials;
use fleet::systemd::{Load, Unit, split_words};
use fleet::world::World;
use fleet::{HostId, windows};

/// Returns the reason if the engine of a swarm member would not survive a restart.
pub(super) fn check(world: &World, id: HostId) -> Result<(), String> {
    let host = &world.hosts[id.0];
    let unit = Unit::read(&host.files, "docker.service");
    if matches!(unit.load, Load::Masked | Load::BadSetting) {
        return Err(format!("its unit is {}", unit.load.word()));
    }
    let command = unit
        .value("Service", "ExecStart")
        .filter(|_| host.init == fleet::host::Init::Systemd);
    let words = split_words(command.unwrap_or_default()).into_iter().skip(1);
    let words: Vec<String> = words.filter(|word| !word.starts_with('$')).collect();
    let version = match &host.windows {
        Some(_) => world.engine(id).version.clone(),
        None => seam::version_of(&host.packages),
    };
    let flags = Flags::parse(&words, &version)?;
    let file = match host.windows {
        Some(_) => windows::place_of(&host.files, windows::DAEMON_JSON),
        None => flags.file().to_owned(),
    };
    let mut next = Settings::read(host.files.read(&file, &Credentials::root()), &flags)?;
    if let Some(error) = next.start_error {
        return Err(error);
    }
    if !next.has_local_socket {
        return Err("it would not serve its local socket".to_owned());
    }
    if host.windows.is_some() {
        let is_default = next.data_root == Settings::default().data_root;
        let root = if is_default {
            windows::DATA_ROOT
        } else {
            &next.data_root
        };
        next.data_root = windows::place_of(&host.files, root);
        "windowsfilter".clone_into(&mut next.storage_driver);
    } else {
        next.default_store(&version, &host.files);
    }
    if next.live_restore {
        return Err("`live-restore` is incompatible with swarm mode".to_owned());
    }
    let running = info(world, id, Duration::ZERO);
    let has_data = host.files.exists(&format!("{}/swarm", next.data_root));
    match has_data && next.storage_driver == running.at(&["Driver"]).as_text() {
        true => Ok(()),
        false => Err("it would start with different storage settings".to_owned()),
    }
}
