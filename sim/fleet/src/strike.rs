//! Letting things go wrong: commands that fail, and what happens to hosts and to the network.

use std::collections::BTreeMap;
use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::oneshot;

use crate::access::{TROUBLES, Trouble, set};
use crate::fault::{Blow, Struck, Verdict, When};
use crate::files::Credentials;
use crate::handle::Fleet;
use crate::host::{Init, Power};
use crate::ids::HostId;
use crate::network::Condition;
use crate::traffic::{Kind, Sent};
use crate::undo::End;

impl Fleet {
    /// Lets a host have a trouble, or be rid of it.
    pub fn trouble(&self, host: HostId, trouble: Trouble, is_there: bool) {
        self.host(host, |host| set(host, trouble, is_there));
        // What keeps new connections out is seen where the old ones are gone.
        if is_there && trouble.is_of_sshd().is_some() {
            self.cut_connections(host);
        }
    }

    /// Rids all hosts of all troubles.
    pub fn end_troubles(&self) {
        let count = self.world(|world| world.hosts.len());
        for host in (0..count).map(HostId) {
            for trouble in TROUBLES {
                self.trouble(host, *trouble, false);
            }
        }
    }
}

impl Fleet {
    /// Lets a command go wrong: the one of this number that a host is sent, from 1.
    pub fn plan_verdict(&self, host: HostId, number: u64, verdict: Verdict) {
        self.world(|world| world.faults.verdicts.insert((host, number), verdict));
    }

    /// Lets something happen to a host.
    pub fn plan_blow(&self, host: HostId, when: When, blow: Blow) {
        match when {
            When::At(at) => {
                let fleet = self.clone();
                tokio::spawn(async move {
                    tokio::time::sleep(at.saturating_sub(fleet.elapsed())).await;
                    fleet.strike(host, blow).await;
                });
            }
            When::Command(of, number) => self.world(|world| {
                let blows = world.faults.blows.entry((of, number)).or_default();
                blows.push((host, blow));
            }),
        }
    }

    /// Returns what is told when a host is sent its command of this number, from 1.
    pub fn when_sent(&self, host: HostId, number: u64) -> oneshot::Receiver<()> {
        let (sender, receiver) = oneshot::channel();
        self.world(|world| {
            let waiting = world.faults.waiting.entry((host, number)).or_default();
            waiting.push(sender);
        });
        receiver
    }

    /// Lets the next bootstrappers go wrong: flags of the fake MKE (`UCP_SIM_…`).
    pub fn set_bootstrapper_faults(&self, variables: BTreeMap<String, String>) {
        self.world(|world| world.engines.faults = variables);
    }

    /// Forgets everything that was to go wrong and has not yet.
    pub fn forget_faults(&self) {
        self.world(|world| {
            world.faults.verdicts.clear();
            world.faults.blows.clear();
            world.faults.waiting.clear();
        });
    }

    /// Returns all commands that were sent, in their order.
    pub fn sent(&self) -> Vec<Sent> {
        self.world(|world| world.faults.sent.clone())
    }

    /// Counts a command that is about to be sent; returns its number and what becomes of it.
    pub(crate) fn before_command(&self, host: HostId) -> (u64, Option<Verdict>) {
        let (number, verdict, blows) = self.world(|world| {
            let count = world.faults.counts.entry(host).or_default();
            *count += 1;
            let number = *count;
            let verdict = world.faults.verdicts.get(&(host, number)).cloned();
            let blows = world
                .faults
                .blows
                .remove(&(host, number))
                .unwrap_or_default();
            for waiting in world
                .faults
                .waiting
                .remove(&(host, number))
                .unwrap_or_default()
            {
                // Nobody has to wait any more.
                let _ = waiting.send(());
            }
            (number, verdict, blows)
        });
        for (target, blow) in blows {
            let fleet = self.clone();
            tokio::spawn(async move { fleet.strike(target, blow).await });
        }
        (number, verdict)
    }

    pub(crate) fn cuts_after(&self, host: HostId, number: u64, bytes: u64) -> bool {
        self.world(|world| match world.faults.verdicts.get(&(host, number)) {
            Some(Verdict::CutAfter(limit)) => bytes >= *limit,
            _ => false,
        })
    }

    pub(crate) fn command_started(&self, host: HostId, number: u64) {
        let started = self.elapsed();
        self.world(|world| {
            let kind = world.faults.kind(host, number);
            let position = world.faults.sent.len();
            world.faults.positions.insert((host, number), position);
            world.faults.sent.push(Sent {
                host,
                number,
                started,
                ended: None,
                kind,
                status: None,
            });
        });
    }

    /// Takes note of what a command was declared to be.
    pub(crate) fn command_is(&self, host: HostId, number: u64, kind: Kind) {
        self.world(|world| {
            world.faults.kinds.insert((host, number), kind);
            if let Some(one) = world.faults.sent(host, number) {
                one.kind = kind;
            }
        });
    }

    /// Forgets what was sent and counted so far.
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

    /// Returns whether a program that is not simulated is taken to succeed without effect: where a
    /// hook of the user calls it, and a rehearsal may assume so. Takes note of it then.
    pub fn takes_for_done(&self, host: HostId, session: u64, program: &str) -> bool {
        let assumes = self.world(|world| world.assumes);
        if !assumes || self.kind_of(session) != Kind::User {
            return false;
        }
        self.note_not_simulated(host, program, "taken to succeed without effect");
        true
    }

    /// Lets hooks of users ask for what is not simulated: it is taken to succeed without effect.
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
    /// Lets something happen now, and waits until it is over.
    pub async fn strike(&self, host: HostId, blow: Blow) {
        // What a blow changes on a host is no command's doing.
        self.note_change(host);
        let index = self.world(|world| {
            world.struck.push(Struck { host, ended: None });
            world.struck.len() - 1
        });
        self.carry_out(host, blow).await;
        let ended = Some(self.elapsed());
        self.world(|world| world.struck[index].ended = ended);
        self.note_change(host);
    }

    async fn carry_out(&self, host: HostId, blow: Blow) {
        match blow {
            Blow::RestartSshd | Blow::Cut => self.cut_connections(host),
            Blow::Reboot => {
                self.cut_connections(host);
                self.reboot(host).await;
            }
            Blow::PowerOff(time) => {
                // Connections stay until somebody notices.
                self.power_off(host);
                // `undo` starts the host itself.
                if time.is_some() && self.after(host, time).await == End::InTime {
                    self.cut_connections(host);
                    self.power_on(host).await;
                }
            }
            Blow::Freeze(time) => {
                self.set_power(host, Power::Frozen);
                self.after(host, time).await;
                self.set_power(host, Power::On);
            }
            Blow::FillDisk(time) => {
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
            Blow::Access(trouble, time) => {
                self.trouble(host, trouble, true);
                self.after(host, time).await;
                self.trouble(host, trouble, false);
            }
            Blow::LockPackages(time) => {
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
            Blow::KillEngine => self.kill_engine(host).await,
            Blow::BreakEngine(time) => {
                let said = "failed to start daemon: broken by the scenario".to_owned();
                self.set_broken(host, Some(said));
                self.kill_engine(host).await;
                let end = self.after(host, time).await;
                self.set_broken(host, None);
                if end == End::Undone {
                    self.start_engine(host).await;
                }
            }
            Blow::HangEngine(time) => {
                crate::daemon::seam::hang(self, host, true);
                self.after(host, time).await;
                crate::daemon::seam::hang(self, host, false);
            }
            Blow::SkewClock(seconds) => {
                self.host(host, |host| host.clock_skew += seconds);
                self.on_undo(host, move |fleet| {
                    fleet.host(host, |host| host.clock_skew -= seconds)
                });
            }
            Blow::Unplug(time) => {
                self.host(host, |host| host.has_cable = false);
                crate::daemon::seam::network_changed(self);
                self.after(host, time).await;
                self.host(host, |host| host.has_cable = true);
                crate::daemon::seam::network_changed(self);
            }
            Blow::Part(one, other, time) => {
                self.world(|world| world.network.set_cut(one, other, true));
                crate::daemon::seam::network_changed(self);
                self.after(host, time).await;
                self.world(|world| world.network.set_cut(one, other, false));
                crate::daemon::seam::network_changed(self);
            }
            Blow::Bootstrapper(variables) => {
                self.set_bootstrapper_faults(variables);
                self.on_undo(host, |fleet| fleet.set_bootstrapper_faults(BTreeMap::new()));
            }
            Blow::Undo => self.undo(host).await,
            Blow::SecondOperator(time) => self.take_lock(host, time).await,
            Blow::ApiAnswers(path, answer, time) => {
                self.host(host, |host| host.api_answers.insert(path.clone(), answer));
                self.after(host, time).await;
                self.host(host, |host| host.api_answers.remove(&path));
            }
            Blow::SiteDown(..)
            | Blow::SiteSilent(..)
            | Blow::SiteSlow(..)
            | Blow::SiteLimits(..)
            | Blow::SiteOwnAuthority(..)
            | Blow::SiteBadSignature(..) => self.strike_site(host, blow).await,
        }
    }

    async fn strike_site(&self, host: HostId, blow: Blow) {
        let condition = |name: &str, condition: Condition| {
            self.world(|world| {
                if let Some(site) = world.network.sites.get_mut(name) {
                    site.condition = condition;
                }
            });
            crate::daemon::seam::site_changed(self, name, condition);
        };
        match blow {
            Blow::SiteDown(name, time) => {
                condition(&name, Condition::Down);
                self.after(host, time).await;
                condition(&name, Condition::Up);
            }
            Blow::SiteSilent(name, time) => {
                condition(&name, Condition::Silent);
                self.after(host, time).await;
                condition(&name, Condition::Up);
            }
            Blow::SiteSlow(name, bandwidth) => {
                self.world(|world| {
                    if let Some(site) = world.network.sites.get_mut(&name) {
                        site.bandwidth = bandwidth;
                    }
                });
                crate::daemon::seam::site_slows(self, &name, bandwidth);
            }
            Blow::SiteLimits(name, pulls, time) => {
                crate::daemon::seam::site_limits(self, &name, Some(pulls));
                self.after(host, time).await;
                crate::daemon::seam::site_limits(self, &name, None);
            }
            Blow::SiteOwnAuthority(name) => {
                self.world(|world| {
                    if let Some(site) = world.network.sites.get_mut(&name) {
                        site.is_trusted = false;
                    }
                });
                crate::daemon::seam::site_has_own_authority(self, &name);
            }
            Blow::SiteBadSignature(name) => self.world(|world| {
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

    /// Another operator holds the lock of the cluster on a host, and sends heartbeats.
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
                // It was there a moment ago.
                let _ = host.files.remove_tree(lock, &root, now);
            }
        });
    }
}
