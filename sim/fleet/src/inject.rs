//! Fault injection for commands, hosts and the network.

use std::collections::BTreeMap;
use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::oneshot;

use crate::access::{ACCESS_FAULTS, AccessFault, set};
use crate::fault::{CommandFault, Fault, InjectedFault, Trigger};
use crate::files::Credentials;
use crate::handle::Fleet;
use crate::host::{Init, Power};
use crate::ids::HostId;
use crate::network::Condition;
use crate::traffic::{CommandRecord, Kind};
use crate::undo::End;

impl Fleet {
    /// Sets or clears an access problem on a host.
    pub fn set_access_fault(&self, host: HostId, trouble: AccessFault, is_there: bool) {
        self.host(host, |host| set(host, trouble, is_there));
        // These problems only affect new connections, so force clients to reconnect.
        if is_there && trouble.sshd_state().is_some() {
            self.cut_connections(host);
        }
    }

    /// Clears all access problems on all hosts.
    pub fn clear_access_faults(&self) {
        let count = self.world(|world| world.hosts.len());
        for host in (0..count).map(HostId) {
            for trouble in ACCESS_FAULTS {
                self.set_access_fault(host, *trouble, false);
            }
        }
    }
}

impl Fleet {
    /// Schedules a fault for the nth command sent to a host, counted from 1.
    pub fn schedule_command_fault(&self, host: HostId, number: u64, injected: CommandFault) {
        self.world(|world| world.faults.of_commands.insert((host, number), injected));
    }

    /// Schedules a fault on a host.
    pub fn schedule_fault(&self, host: HostId, when: Trigger, fault: Fault) {
        match when {
            Trigger::At(at) => {
                let fleet = self.clone();
                tokio::spawn(async move {
                    tokio::time::sleep(at.saturating_sub(fleet.elapsed())).await;
                    fleet.inject(host, fault).await;
                });
            }
            Trigger::Command(of, number) => self.world(|world| {
                let scheduled = world.faults.scheduled.entry((of, number)).or_default();
                scheduled.push((host, fault));
            }),
        }
    }

    /// Returns a receiver that completes when the host is sent its nth command, counted from 1.
    pub fn when_sent(&self, host: HostId, number: u64) -> oneshot::Receiver<()> {
        let (sender, receiver) = oneshot::channel();
        self.world(|world| {
            let waiting = world.faults.waiting.entry((host, number)).or_default();
            waiting.push(sender);
        });
        receiver
    }

    /// Sets the fault variables of the fake MKE (`UCP_SIM_…`) for subsequent bootstrapper runs.
    pub fn set_bootstrapper_faults(&self, variables: BTreeMap<String, String>) {
        self.world(|world| world.engines.faults = variables);
    }

    /// Cancels the faults and notifications that are waiting for a command.
    pub fn forget_faults(&self) {
        self.world(|world| {
            world.faults.of_commands.clear();
            world.faults.scheduled.clear();
            world.faults.waiting.clear();
        });
    }

    /// Returns all commands sent so far, in order.
    pub fn sent(&self) -> Vec<CommandRecord> {
        self.world(|world| world.faults.sent.clone())
    }

    /// Counts a new command and injects the faults that it triggers. Returns its number and its own fault, if any.
    pub(crate) fn before_command(&self, host: HostId) -> (u64, Option<CommandFault>) {
        let (number, injected, scheduled) = self.world(|world| {
            let count = world.faults.counts.entry(host).or_default();
            *count += 1;
            let number = *count;
            let injected = world.faults.of_commands.get(&(host, number)).cloned();
            let scheduled = world
                .faults
                .scheduled
                .remove(&(host, number))
                .unwrap_or_default();
            for waiting in world
                .faults
                .waiting
                .remove(&(host, number))
                .unwrap_or_default()
            {
                // The receiver may have been dropped.
                let _ = waiting.send(());
            }
            (number, injected, scheduled)
        });
        for (target, fault) in scheduled {
            let fleet = self.clone();
            tokio::spawn(async move { fleet.inject(target, fault).await });
        }
        (number, injected)
    }

    pub(crate) fn cuts_after(&self, host: HostId, number: u64, bytes: u64) -> bool {
        self.world(
            |world| match world.faults.of_commands.get(&(host, number)) {
                Some(CommandFault::CutAfter(limit)) => bytes >= *limit,
                _ => false,
            },
        )
    }

    pub(crate) fn command_started(&self, host: HostId, number: u64) {
        let started = self.elapsed();
        self.world(|world| {
            let kind = world.faults.kind(host, number);
            let position = world.faults.sent.len();
            world.faults.positions.insert((host, number), position);
            world.faults.sent.push(CommandRecord {
                host,
                number,
                started,
                ended: None,
                kind,
                status: None,
            });
        });
    }

    /// Records the declared kind of a command.
    pub(crate) fn command_is(&self, host: HostId, number: u64, kind: Kind) {
        self.world(|world| {
            world.faults.kinds.insert((host, number), kind);
            if let Some(one) = world.faults.sent(host, number) {
                one.kind = kind;
            }
        });
    }

    /// Resets the command log and the traffic counters.
    pub fn forget_counts(&self) {
        self.world(|world| {
            world.traffic.clear();
            world.faults.counts.clear();
            world.faults.sent.clear();
            world.faults.positions.clear();
            world.faults.kinds.clear();
        });
    }

    /// Runs `work` without counting its commands. Faults that are planned for commands wait until it is done.
    pub async fn uncounted<T>(&self, work: impl Future<Output = T>) -> T {
        let counted = self.world(|world| {
            let lines = world.command_lines.take();
            (take(&mut world.faults), take(&mut world.traffic), lines)
        });
        let result = work.await;
        self.world(|world| (world.faults, world.traffic, world.command_lines) = counted);
        result
    }

    /// Returns whether an unsimulated program is assumed to succeed without effect, and records it if so.
    /// This only applies to user hooks, and only if enabled with `set_assumes`.
    pub fn assumes_success(&self, host: HostId, session: u64, program: &str) -> bool {
        let assumes = self.world(|world| world.assumes);
        if !assumes || self.kind_of(session) != Kind::User {
            return false;
        }
        self.note_not_simulated(host, program, "taken to succeed without effect");
        true
    }

    /// Sets whether unsimulated programs in user hooks are assumed to succeed without effect.
    pub fn set_assumes(&self, assumes: bool) {
        self.world(|world| world.assumes = assumes);
    }

    pub(crate) fn command_ended(&self, host: HostId, number: u64, status: Option<u32>) {
        let ended = self.elapsed();
        self.world(|world| {
            if let Some(one) = world.faults.sent(host, number) {
                one.ended = Some(ended);
                one.status = status;
            }
        });
    }
}

impl Fleet {
    /// Injects a fault now and waits until it ends.
    pub async fn inject(&self, host: HostId, fault: Fault) {
        // The audit must not blame a command for changes made by the fault.
        self.note_change(host);
        let index = self.world(|world| {
            world.injected.push(InjectedFault { host, ended: None });
            world.injected.len() - 1
        });
        self.carry_out(host, fault).await;
        let ended = Some(self.elapsed());
        self.world(|world| world.injected[index].ended = ended);
        self.note_change(host);
    }

    async fn carry_out(&self, host: HostId, fault: Fault) {
        match fault {
            Fault::RestartSshd | Fault::Cut => self.cut_connections(host),
            Fault::Reboot => {
                self.cut_connections(host);
                self.reboot(host).await;
            }
            Fault::PowerOff(time) => {
                // A power loss does not close connections.
                self.power_off(host);
                // `undo` starts the host itself.
                if time.is_some() && self.after(host, time).await == End::InTime {
                    self.cut_connections(host);
                    self.power_on(host).await;
                }
            }
            Fault::Freeze(time) => {
                self.set_power(host, Power::Frozen);
                self.after(host, time).await;
                self.set_power(host, Power::On);
            }
            Fault::FillDisk(time) => {
                let fill = |mount: &mut crate::files::Mount| {
                    std::mem::replace(&mut mount.size, mount.used)
                };
                let mut size = 0;
                self.host(host, |host| {
                    host.files.change_mount("/", |mount| size = fill(mount))
                });
                self.after(host, time).await;
                self.host(host, |host| {
                    host.files.change_mount("/", |mount| mount.size = size)
                });
            }
            Fault::Access(trouble, time) => {
                self.set_access_fault(host, trouble, true);
                self.after(host, time).await;
                self.set_access_fault(host, trouble, false);
            }
            Fault::LockPackages(time) => {
                let until = Some(self.elapsed() + time);
                let holder = crate::packages::Holder {
                    pid: 1207,
                    name: "unattended-upgr".to_owned(),
                    until,
                };
                self.host(host, |host| {
                    host.packages.holder = Some(holder.clone());
                    host.packages.list_holder = Some(holder);
                });
                self.on_undo(host, move |fleet| {
                    fleet.host(host, |host| {
                        host.packages.holder = None;
                        host.packages.list_holder = None;
                    });
                });
            }
            Fault::KillEngine => self.kill_engine(host).await,
            Fault::BreakEngine(time) => {
                let said = "failed to start daemon: broken by the scenario".to_owned();
                self.set_broken(host, Some(said));
                self.kill_engine(host).await;
                let end = self.after(host, time).await;
                self.set_broken(host, None);
                if end == End::Undone {
                    self.start_engine(host).await;
                }
            }
            Fault::HangEngine(time) => {
                crate::daemon::seam::hang(self, host, true);
                self.after(host, time).await;
                crate::daemon::seam::hang(self, host, false);
            }
            Fault::SkewClock(seconds) => {
                self.host(host, |host| host.clock_skew += seconds);
                self.on_undo(host, move |fleet| {
                    fleet.host(host, |host| host.clock_skew -= seconds)
                });
            }
            Fault::Unplug(time) => {
                self.host(host, |host| host.has_cable = false);
                crate::daemon::seam::network_changed(self);
                self.after(host, time).await;
                self.host(host, |host| host.has_cable = true);
                crate::daemon::seam::network_changed(self);
            }
            Fault::Partition(one, other, time) => {
                self.world(|world| world.network.set_cut(one, other, true));
                crate::daemon::seam::network_changed(self);
                self.after(host, time).await;
                self.world(|world| world.network.set_cut(one, other, false));
                crate::daemon::seam::network_changed(self);
            }
            Fault::Bootstrapper(variables) => {
                self.set_bootstrapper_faults(variables);
                self.on_undo(host, |fleet| fleet.set_bootstrapper_faults(BTreeMap::new()));
            }
            Fault::Undo => self.undo(host).await,
            Fault::SecondOperator(time) => self.take_lock(host, time).await,
            Fault::ApiAnswers(path, answer, time) => {
                self.host(host, |host| host.api_answers.insert(path.clone(), answer));
                self.after(host, time).await;
                self.host(host, |host| host.api_answers.remove(&path));
            }
            Fault::SiteDown(..)
            | Fault::SiteSilent(..)
            | Fault::SiteSlow(..)
            | Fault::SiteLimits(..)
            | Fault::SiteOwnAuthority(..)
            | Fault::SiteBadSignature(..) => self.inject_site_fault(host, fault).await,
        }
    }

    async fn inject_site_fault(&self, host: HostId, fault: Fault) {
        let condition = |name: &str, condition: Condition| {
            self.world(|world| {
                if let Some(site) = world.network.sites.get_mut(name) {
                    site.condition = condition;
                }
            });
            crate::daemon::seam::site_changed(self, name, condition);
        };
        match fault {
            Fault::SiteDown(name, time) => {
                condition(&name, Condition::Down);
                self.after(host, time).await;
                condition(&name, Condition::Up);
            }
            Fault::SiteSilent(name, time) => {
                condition(&name, Condition::Silent);
                self.after(host, time).await;
                condition(&name, Condition::Up);
            }
            Fault::SiteSlow(name, bandwidth) => {
                self.world(|world| {
                    if let Some(site) = world.network.sites.get_mut(&name) {
                        site.bandwidth = bandwidth;
                    }
                });
                crate::daemon::seam::site_slows(self, &name, bandwidth);
            }
            Fault::SiteLimits(name, pulls, time) => {
                crate::daemon::seam::site_limits(self, &name, Some(pulls));
                self.after(host, time).await;
                crate::daemon::seam::site_limits(self, &name, None);
            }
            Fault::SiteOwnAuthority(name) => {
                self.world(|world| {
                    if let Some(site) = world.network.sites.get_mut(&name) {
                        site.is_trusted = false;
                    }
                });
                crate::daemon::seam::site_has_own_authority(self, &name);
            }
            Fault::SiteBadSignature(name) => self.world(|world| {
                for repository in &mut world.repositories {
                    if repository.url.contains(&name) {
                        repository.signature = crate::packages::Signature::OtherKey;
                    }
                }
            }),
            _ => {}
        }
    }

    fn set_power(&self, host: HostId, power: Power) {
        self.host(host, |host| host.power = power);
        crate::daemon::seam::network_changed(self);
    }

    async fn kill_engine(&self, host: HostId) {
        self.userland().kill_engine(self, host).await;
    }

    /// Starts an engine that its service manager has given up on. A host that is off does so when
    /// it boots.
    async fn start_engine(&self, host: HostId) {
        let script = match self.host(host, |host| (host.power, host.init)) {
            (Power::On, Init::Systemd) => "systemctl reset-failed docker; systemctl start docker",
            (Power::On, Init::OpenRc) => "rc-service docker restart",
            _ => return,
        };
        self.run_script(host, script).await;
    }

    fn set_broken(&self, host: HostId, said: Option<String>) {
        self.host(host, |host| {
            let broken = Arc::make_mut(&mut host.systemd.broken);
            match said {
                Some(said) => drop(broken.insert("docker.service".to_owned(), said)),
                None => drop(broken.remove("docker.service")),
            }
        });
    }

    /// Simulates another operator's run, which holds the cluster lock on a host and sends heartbeats.
    async fn take_lock(&self, host: HostId, time: Duration) {
        let root = Credentials::root();
        let end = self.elapsed() + time;
        let record = "{\"run_id\":\"0ddba11e\",\"owner\":\"somebody@elsewhere\",\"host\":\"elsewhere\",\
                      \"started_at\":\"2026-01-01T00:00:00.000Z\",\"command\":\"apply\"}\n";
        let lock = "/run/launchpad/lock";
        loop {
            let now = self.time_of(host);
            let is_held = self.host(host, |host| {
                let files = &mut host.files;
                let held = files.text(&format!("{lock}/record"));
                if held.is_some_and(|text| text != record) {
                    return false;
                }
                files.make_dirs(lock, 0o700, &root, now).is_ok()
                    && files
                        .write(&format!("{lock}/record"), record, 0o600, &root, now)
                        .is_ok()
            });
            if !is_held || self.elapsed() >= end {
                break;
            }
            let pause = Duration::from_secs(10).min(end - self.elapsed());
            if self.after(host, Some(pause)).await == End::Undone {
                break;
            }
        }
        let now = self.time_of(host);
        self.host(host, |host| {
            if host
                .files
                .text(&format!("{lock}/record"))
                .is_some_and(|text| text == record)
            {
                // Cannot fail: the lock record was just read.
                let _ = host.files.remove_tree(lock, &root, now);
            }
        });
    }
}
