//! Powering hosts off and on.

use crate::files::{Credentials, Follow, Kind};
use crate::handle::Fleet;
use crate::host::{Init, Power};
use crate::ids::HostId;
use crate::name_map::NameMap;

impl Fleet {
    /// Cuts the power of a host, killing all processes without a clean shutdown.
    pub fn power_off(&self, host: HostId) {
        let now = self.time_of(host);
        crate::daemon::seam::lose_power(self, host);
        self.host(host, |host| {
            host.power = Power::Off;
            host.processes.kill_all();
            host.systemd.lose_power();
            host.packages.holder = None;
            host.packages.list_holder = None;
            let root = Credentials::root();
            for directory in ["/run", "/tmp", "/dev/shm"] {
                for name in host.files.list(directory, &root).unwrap_or_default() {
                    // Errors are ignored: the entry may be or contain a mount point.
                    let _ = host
                        .files
                        .remove_tree(&format!("{directory}/{name}"), &root, now);
                }
            }
            let fresh = host.fresh.clone();
            fresh.visit("/run", &mut |path, node| {
                let kind = match &node.kind {
                    Kind::Directory(_) => Kind::Directory(NameMap::default()),
                    other => other.clone(),
                };
                // Parent directories are visited first. Existing entries are kept.
                if host
                    .files
                    .make_node(path, kind, node.mode, &root, now)
                    .is_ok()
                {
                    let (uid, gid) = (Some(node.uid), Some(node.gid));
                    let _ = host.files.set_owner(path, uid, gid, Follow::No, &root);
                }
            });
        });
    }

    /// Boots a host that is off.
    pub async fn power_on(&self, host: HostId) {
        let time = self.host(host, |host| {
            host.power = Power::Booting;
            host.boot_time
        });
        tokio::time::sleep(time).await;
        let id = self.world(|world| crate::build::uuid(&mut world.rng));
        let elapsed = self.elapsed().as_secs_f64();
        let now = self.time_of(host);
        self.host(host, |host| {
            host.boot_id = id;
            crate::selinux::boot(host, now);
            host.booted = elapsed;
            host.power = Power::On;
            host.systemd.is_booting = host.init == Init::Systemd;
        });
        self.userland().boot(self, host).await;
        self.host(host, |host| host.systemd.is_booting = false);
    }

    /// Power-cycles a host.
    pub async fn reboot(&self, host: HostId) {
        self.power_off(host);
        self.power_on(host).await;
    }
}
