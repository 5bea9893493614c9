//! Spaces out the connections to a server that refuses them.
//!
//! `ufw limit` rejects the sixth connection within 30 s, and counts a rejected one twice. To a
//! client, that looks like a host whose sshd has not started yet, so quick retries would keep it
//! locked out for good.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use crate::connection::ConnectError;

/// The period over which `ufw limit` counts connections.
const WINDOW: Duration = Duration::from_secs(30);
/// Each refusal lengthens the pause by this much. The first four pauses then exceed [`WINDOW`], so
/// the retries stay below the limit, with room for one other connection.
const STEP: Duration = Duration::from_millis(3300);
/// Three such pauses exceed [`WINDOW`], which lifts a limit that other connections have reached.
const LONGEST: Duration = Duration::from_millis(10_500);

/// The recent refusals of each server.
#[derive(Default)]
pub(super) struct Pacing(Mutex<HashMap<String, Refusals>>);

#[derive(Clone, Copy)]
struct Refusals {
    count: u32,
    last: Instant,
}

impl Pacing {
    /// Runs a connection attempt as soon as the earlier refusals of `server` allow it.
    pub(super) async fn attempt<T>(
        &self,
        server: &str,
        attempt: impl Future<Output = Result<T, ConnectError>>,
    ) -> Result<T, ConnectError> {
        let refusals = self.servers().get(server).copied();
        if let Some(Refusals { count, last }) = refusals {
            tokio::time::sleep_until(last + STEP.saturating_mul(count).min(LONGEST)).await;
        }
        let started = Instant::now();
        let result = attempt.await;
        match &result {
            Err(error) if is_refusal(error, started.elapsed()) => self.count_refusal(server),
            // A busy sshd drops connections at random, and a bastion has its own entry.
            Err(ConnectError::ResetBeforeAuth { .. } | ConnectError::Bastion { .. }) => {}
            // A silent host may be rebooting, after which its firewall counts from zero.
            _ => drop(self.servers().remove(server)),
        }
        result
    }

    fn count_refusal(&self, server: &str) {
        let mut servers = self.servers();
        let recent = servers.get(server).filter(|it| it.last.elapsed() <= WINDOW);
        let refusals = Refusals {
            count: recent.map_or(0, |it| it.count).saturating_add(1),
            last: Instant::now(),
        };
        servers.insert(server.to_owned(), refusals);
    }

    fn servers(&self) -> MutexGuard<'_, HashMap<String, Refusals>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns whether the attempt has reached the server's firewall, and will be repeated.
fn is_refusal(error: &ConnectError, took: Duration) -> bool {
    match error {
        // A booting host denies logins until its services have started.
        ConnectError::Refused { .. } | ConnectError::LoginDenied { .. } => true,
        // The built-in client does not get the cause, but a host that is down takes seconds.
        ConnectError::UnreachableFromBastion { reason, .. } => {
            reason.contains("refused") || took < Duration::from_secs(1)
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::retry::Backoff;

    /// A host behind the iptables rules of `ufw limit`. Times are in seconds since `start`.
    struct Limited {
        start: Instant,
        network_at: f64,
        sshd_at: f64,
        hits: Mutex<Vec<f64>>,
    }

    impl Limited {
        fn new(network_at: u32, sshd_at: u32, earlier_connections: usize) -> Self {
            Self {
                start: Instant::now(),
                network_at: network_at.into(),
                sshd_at: sshd_at.into(),
                hits: Mutex::new(vec![0.0; earlier_connections]),
            }
        }

        fn accept(&self) -> Result<(), ConnectError> {
            let (now, target) = (self.start.elapsed().as_secs_f64(), "host".to_owned());
            if now < self.network_at {
                let source = std::io::ErrorKind::HostUnreachable.into();
                return Err(ConnectError::Unreachable { target, source });
            }
            let mut hits = self.hits.lock().unwrap();
            // `--set` records the packet, and `--update` records it again if it matches.
            hits.push(now);
            let is_limited = hits.iter().filter(|hit| now - **hit <= 30.0).count() >= 6;
            hits.extend(is_limited.then_some(now));
            if is_limited || now < self.sshd_at {
                return Err(ConnectError::Refused { target });
            }
            Ok(())
        }

        /// Returns how long after the start of sshd the client has connected.
        async fn delay(&self, seed: u64) -> f64 {
            let pacing = Pacing::default();
            let backoff = Backoff {
                deadline: Duration::from_secs(600),
                seed: Some(seed),
                ..Backoff::default()
            };
            let attempt = || pacing.attempt("host", async { self.accept() });
            let connected = backoff.retry(attempt, |_| true, |_, _, _| {}).await;
            connected.unwrap();
            self.start.elapsed().as_secs_f64() - self.sshd_at
        }
    }

    #[tokio::test(start_paused = true)]
    async fn retries_never_reach_the_limit_however_late_sshd_starts() {
        for sshd_at in 0..120 {
            let delay = Limited::new(0, sshd_at, 1).delay(sshd_at.into()).await;

            assert!(delay < 11.0, "sshd at {sshd_at} s: {delay} s late");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_limit_that_other_connections_have_reached_is_lifted_within_a_minute() {
        for earlier in 1..20 {
            let delay = Limited::new(0, 0, earlier).delay(1).await;

            assert!(delay < 45.0, "{earlier} connections: {delay} s late");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn an_ordinary_reboot_is_noticed_within_a_few_seconds() {
        for down in 5..90 {
            let delay = Limited::new(down, down + 4, 0).delay(down.into()).await;

            assert!(delay < 7.0, "down for {down} s: {delay} s late");
        }
    }
}
