//! The result of a run, and its exit status.

use std::sync::Arc;

use config::Suggest;
use phase::{Ending, RunReport, StopReason};
use product::run::{ClusterDomain, Run};
use product::tunnel::Ports;
use report::FinishReport;
use report::fold::Titles;
use rig::Connector;

use crate::error;

/// The result of a run.
pub(crate) struct Finished {
    pub(crate) report: RunReport<ClusterDomain>,
    /// The number of workers that a run with these flags may leave out.
    pub(crate) allowed_unreachable: usize,
    /// The state shared by all phases.
    pub(crate) run: Arc<Run>,
    /// What the sinks have recorded.
    pub(crate) summary: FinishReport,
    pub(crate) connector: Arc<dyn Connector>,
}

impl Finished {
    pub(crate) fn titles(&self) -> &Titles {
        &self.summary.fold.titles
    }

    /// Suggests `tunnel` if the first manager is behind a bastion, also one from ssh_config.
    pub(crate) async fn tunnel_hint(&self) -> Option<String> {
        let manager = self.run.host_config(*self.run.managers().first()?);
        if self
            .connector
            .intermediaries(&manager.connection)
            .await
            .is_empty()
        {
            return None;
        }
        let config = &self.run.config;
        let command = match Ports::of(config.mke.as_ref()?).kubernetes {
            Some(_) => &["kubectl", "get", "nodes"],
            None => &["docker", "node", "ls"],
        };
        let line = config.command_line(Suggest::Tunnel { command });
        Some(format!("or, through the bastion: {line}"))
    }
}

/// Returns the exit status of a run.
pub(crate) fn exit_status(report: &RunReport<ClusterDomain>) -> u8 {
    match report.ending {
        Ending::Done => error::DONE,
        Ending::Planned if !report.excluded.is_empty() => error::FAILED,
        Ending::Planned if report.plan.has_changes() => error::PENDING,
        Ending::Planned => error::DONE,
        Ending::Interrupted => match report.stopped {
            Some(StopReason::Signal(signal)) => error::signalled(signal),
            _ => error::FAILED,
        },
        Ending::Partial | Ending::Failed | Ending::Panicked => error::FAILED,
    }
}
