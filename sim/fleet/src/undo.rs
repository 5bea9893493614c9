//! Ends faults: when their time is over, or when they are undone.

use std::mem::take;
use std::time::Duration;

use tokio::sync::oneshot;

use crate::handle::Fleet;
use crate::host::Power;
use crate::ids::HostId;

/// How a fault has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum End {
    InTime,
    Undone,
}

impl Fleet {
    /// Ends the lasting faults of a host, and starts the host if it is off.
    pub(crate) async fn undo(&self, host: HostId) {
        let own = self.world(|world| {
            world.faults.of_commands.retain(|(of, _), _| *of != host);
            let lasting = take(&mut world.lasting).into_iter();
            let (own, others): (Vec<_>, _) = lasting.partition(|(of, _)| *of == host);
            world.lasting = others;
            own
        });
        let was_off = self.host(host, |host| host.power == Power::Off);
        // Each fault restores what it found, so the newest one has to end first.
        for (_, end) in own.into_iter().rev() {
            if end.send(()).is_ok() {
                tokio::task::yield_now().await;
            }
        }
        if was_off {
            self.cut_connections(host);
            self.power_on(host).await;
        }
    }

    /// Waits until `time` has passed, or the faults of the host are undone.
    pub(crate) async fn after(&self, host: HostId, time: Option<Duration>) -> End {
        let undone = self.undone(host);
        let is_undone = match time {
            Some(time) => tokio::time::timeout(time, undone).await.is_ok(),
            None => undone.await.is_ok(),
        };
        if is_undone { End::Undone } else { End::InTime }
    }

    /// Calls `revert` when the faults of the host are undone.
    pub(crate) fn on_undo(&self, host: HostId, revert: impl FnOnce(&Self) + Send + 'static) {
        let (fleet, undone) = (self.clone(), self.undone(host));
        tokio::spawn(async move {
            if undone.await.is_ok() {
                revert(&fleet);
            }
        });
    }

    fn undone(&self, host: HostId) -> oneshot::Receiver<()> {
        let (sender, receiver) = oneshot::channel();
        self.world(|world| {
            world.lasting.retain(|(_, end)| !end.is_closed());
            world.lasting.push((host, sender));
        });
        receiver
    }
}
