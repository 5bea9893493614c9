//! Finds out which hosts have the state of a manager, how recent it is, and whether it is encrypted.

use std::time::Duration;

use async_trait::async_trait;
use phase::{Context, Failure, HostId, Observe};
use rig::{Command, Effect};

use crate::facts::Facts;
use crate::run::retry::run_with_retry;
use crate::run::{ClusterDomain, Run};

const READ: &str = include_str!("read_raft_state.sh");

pub(crate) struct InspectRaft;

#[async_trait]
impl Observe<ClusterDomain> for InspectRaft {
    fn id(&self) -> &'static str {
        "inspect-raft"
    }

    fn title(&self) -> &'static str {
        "Inspect the state of the managers"
    }

    fn is_needed(&self, run: &Run, id: HostId, facts: &Facts) -> bool {
        run.is_manager(id) && facts.has_root() && facts.nodes.is_empty()
    }

    async fn observe(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        facts: &mut Facts,
    ) -> Result<(), Failure> {
        const FAILED: &str = "cannot read the state of the manager";
        let command = Command::script(READ, Effect::Read)
            .arg(facts.engine_data())
            .title("read the position of the raft log")
            .timeout(Duration::from_secs(60))
            .elevated();
        let output = run_with_retry(cx, id, FAILED, command).await?;
        let text = output.stdout_text();
        facts.probed.has_raft_state = match text.lines().next() {
            Some("present") => true,
            Some("absent") => false,
            _ => return Err(Failure::new(format!("{FAILED}: unexpected output"))),
        };
        facts.probed.has_encrypted_key = text.lines().nth(1) == Some("encrypted yes");
        facts.probed.raft_position = position(&text);
        Ok(())
    }
}

/// Parses the term and the index from `[logterm: 2, index: 43] sent MsgVote request to …`.
fn position(line: &str) -> Option<(u64, u64)> {
    let (_, rest) = line.split_once("[logterm: ")?;
    let (term, index) = rest.split_once(']')?.0.split_once(", index: ")?;
    Some((term.parse().ok()?, index.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_the_log_line_of_a_real_engine() {
        let line = "time=\"2026-12-26T15:28:23.662755283Z\" level=info msg=\"15ef87c5f601b6eb [logterm: 2, \
                    index: 43] sent MsgVote request to 1a5adc2fe5bdf74d at term 8\" module=raft";

        assert_eq!(position(line), Some((2, 43)));
        assert_eq!(position("present\n"), None);
    }
}
