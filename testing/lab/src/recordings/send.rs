//! Runs one command on a host, as launchpad would.

use std::time::Duration;

use anyhow::{Context, Result, bail};
use conformance::{Answer, Placeholder, Recording};

use crate::lab::Lab;
use crate::lab::services::PRIVATE_PASSWORD_FILE;

/// The timeout of a command. The slowest takes about 15 s.
const DEADLINE: Duration = Duration::from_secs(300);

/// Prefixes of the errors of `ssh` itself, which distinguish its exit status 255 from the remote shell's.
const SSH_FAILURES: &[&str] = &[
    "ssh: ",
    "Connection ",
    "kex_exchange_identification: ",
    "Host key verification failed.",
    "client_loop: ",
];

/// Runs the command of `recording` over SSH.
pub(super) async fn send(lab: &Lab, recording: &Recording) -> Result<Answer> {
    let mut words = Vec::new();
    for word in recording.words() {
        words.push((word, value(lab, recording, word).await?));
    }
    let ended = lab
        .host(&recording.host)?
        .ssh(&["exec /bin/sh -s"])
        .input(recording.program(&words))
        .within(DEADLINE)
        .finish()
        .await?;
    let status = u32::try_from(ended.code()).context("the ssh client has no exit status")?;
    if let Some(failure) = ssh_failure(status, &ended.stderr) {
        bail!("the host was not reached: {failure}");
    }
    Ok(Answer {
        status,
        stdout: ended.stdout,
        stderr: ended.stderr,
    })
}

async fn value(lab: &Lab, recording: &Recording, word: Placeholder) -> Result<String> {
    let Some((host, command)) = word.question(recording) else {
        let file = lab.dir().join(PRIVATE_PASSWORD_FILE);
        return std::fs::read_to_string(file)
            .context("cannot read the password of the private registry");
    };
    let said = lab.host(host)?.exec(["sh", "-c", command]).finish().await?;
    // The value is empty on a host outside the swarm, which is then the case that the recording tests.
    Ok(said.text().to_owned())
}

/// Returns the error message if `ssh` itself failed.
fn ssh_failure(status: u32, stderr: &str) -> Option<&str> {
    let last = stderr.lines().last()?;
    let is_own = SSH_FAILURES.iter().any(|start| last.starts_with(start));
    (status == 255 && is_own).then_some(last)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unreachable_host_is_an_ssh_failure() {
        let refused = "ssh: connect to host 10.77.1.1 port 22: Connection refused\n";

        assert_eq!(ssh_failure(255, refused), Some(refused.trim_end()));
    }

    #[test]
    fn shell_killed_by_a_signal_is_not_an_ssh_failure() {
        assert_eq!(ssh_failure(255, ""), None);
        assert_eq!(ssh_failure(255, "some: killed\n"), None);
        assert_eq!(ssh_failure(7, "ssh: not the client\n"), None);
    }
}
