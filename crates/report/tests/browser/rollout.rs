//! The events of a run with known times.

use report::page::{History, RunStatus, html};
use serde_json::{Value, json};

/// The name of the last worker: long, and with markup that has to stay text.
pub(crate) const HOSTILE: &str =
    "worker-<b>with</b>-a-long-name.rack-12.eu-central-1.compute.example.com";

/// In the first 100 s, three managers restart, and none answers from 20 s to 50 s. Then each batch
/// of workers takes 60 s: 10 s to drain, 40 s to reboot, 10 s to return. The last reboot fails.
pub(crate) struct Rollout {
    events: Vec<(u32, Value)>,
    end: u32,
}

impl Rollout {
    pub(crate) fn new(workers: usize, batch: usize) -> Self {
        let managers = ["m1", "m2", "m3"].map(str::to_owned);
        let mut workers: Vec<String> = (1..workers).map(|one| format!("w{one}")).collect();
        workers.push(HOSTILE.to_owned());
        let started = json!({
            "event": "run-started", "run_id": "5c1d02ab", "version": "0.1.0", "command": "apply", "cluster": "prod",
            "started_at": "2026-01-12T10:15:00.000Z", "hosts": ([&managers[..], &workers].concat()), "phases": []
        });
        let mut run = Self {
            events: vec![(0, started)],
            end: 100,
        };
        for (at, hop, title) in [(0, 1, "MKE 3.7.25 → 3.8.8"), (100, 2, "reboots")] {
            let plan = phase::PlanReport::default();
            let event = json!({"event": "hop-started", "hop": hop, "hops": 2, "title": title, "plan": plan});
            run.events.push((at, event));
        }
        for host in &managers {
            run.step(("upgrade-mke", host), (10, 90), "restart", "upgrade");
            for (at, value) in [(0, "well"), (20, "MKE does not answer"), (50, "well")] {
                let event = json!({"event": "fact-gathered", "host": host, "fact": "manager", "value": value});
                run.events.push((at, event));
            }
        }
        for batch in workers.chunks(batch) {
            let at = run.end;
            for host in batch {
                let place = ("roll-workers", host.as_str());
                run.step(place, (at, at + 10), "restart", "drain");
                run.step(place, (at + 10, at + 50), "reboot", "reboot");
                if host != HOSTILE {
                    run.step(place, (at + 50, at + 60), "live", "return");
                }
            }
            run.end += 60;
        }
        let finished = json!({
            "event": "run-finished", "ending": "failed", "steps_done": 0, "set_aside": [], "duration_ms": run.end * 1000
        });
        run.events.push((run.end, finished));
        run.events.sort_by_key(|(at, _)| *at);
        run
    }

    pub(crate) fn page(&self) -> String {
        let mut history = History::default();
        for (index, (at, mut event)) in self.events.iter().cloned().enumerate() {
            event["index"] = index.into();
            event["at_ms"] = (at * 1000).into();
            history.apply(&serde_json::from_value(event).unwrap());
        }
        html(&history, RunStatus::default())
    }

    /// Converts a period in seconds to fractions of the run.
    pub(crate) fn part(&self, from: u32, to: u32) -> (f64, f64) {
        let end = f64::from(self.end);
        (f64::from(from) / end, f64::from(to) / end)
    }

    fn step(
        &mut self,
        (phase, host): (&str, &str),
        (from, to): (u32, u32),
        disruption: &str,
        change: &str,
    ) {
        let ok = (host, change) != (HOSTILE, "reboot");
        let started = json!({"event": "step-started", "step": {
            "phase": phase, "host": host, "what": change, "why": "", "disruption": disruption,
            "change": change, "predicts": []
        }});
        let finished = json!({
            "event": "step-finished", "phase": phase, "host": host, "ok": ok, "duration_ms": (to - from) * 1000
        });
        self.events.extend([(from, started), (to, finished)]);
    }
}
