//! Tests `kind: swarm`.

mod advice;
mod backups;
mod engines;
mod life;
mod refusals;
mod released;

use crate::site::{CHANNELS, PASSWORD, Site, settle};

/// Turns the configuration of a site into that of a plain swarm with the default engine.
pub(crate) fn without_mke(mut site: Site) -> Site {
    let mke = format!(
        "mke: {{version: 3.8.8, adminUsername: admin, adminPassword: {PASSWORD}, installFlags: [--san=10.77.1.1]}}"
    );
    site.edits = vec![
        ("kind: mke", "kind: swarm"),
        (mke.leak(), ""),
        ("channel: stable-25.0", ""),
    ];
    site
}

/// Returns bare hosts with one operating system.
pub(crate) fn bare(profile: &str, names: &[&'static str], spare: &[&'static str]) -> Site {
    let site = Site::describe(1, names, spare);
    without_mke(site.provision(&CHANNELS, |_, spec| profile.clone_into(&mut spec.profile)))
}

/// Returns a swarm on Debian 13.
pub(crate) async fn installed(names: &[&'static str], spare: &[&'static str]) -> Site {
    let site = bare("debian-13", names, spare);
    site.expect("apply", 0).await;
    settle().await;
    site
}

/// Installs packages, as an administrator would.
async fn install_by_hand(site: &Site, name: &str, packages: &str) {
    let script = format!("apt-get update -q && apt-get install -y -q {packages}");
    site.on(name, &script).await;
}
