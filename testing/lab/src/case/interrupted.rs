//! Runs that are interrupted, killed, disconnected or concurrent. The next `apply` resumes their work.

use std::time::Duration;

use anyhow::{Context, Result, bail};
use rustix::process::Signal;
use serde_json::json;

use super::{TestContext, converged};
use crate::lab::Host;
use crate::lab::launchpad::{Run, Running};
use crate::lab::services::MKE_VERSIONS;

/// Timeout for launchpad to reach an interruption point.
const REACH: Duration = Duration::from_secs(180);

/// Timeout for launchpad to exit after a signal. It first waits for a running package installation.
const END: Duration = Duration::from_secs(120);

/// The exit status after Ctrl-C.
pub(super) const INTERRUPTED: i32 = 130;

/// The container name of the MKE bootstrapper.
const BOOTSTRAPPER: &str = "ucp";

/// The points at which a fresh `apply` is interrupted, in order.
const POINTS: &[Point] = &[
    Point {
        name: "while it connects",
        host: "w1",
        seen: "pgrep -f '^sshd: lab'",
    },
    Point {
        name: "while an engine is installed",
        host: "w1",
        // apt also starts dpkg for queries, while launchpad is still probing the repositories.
        seen: "pgrep -f '^/usr/bin/dpkg .*--unpack'",
    },
    Point {
        name: "while the swarm is made",
        host: "m1",
        seen: "docker info --format '{{.Swarm.LocalNodeState}}' | grep -qx active",
    },
    Point {
        name: "while MKE is installed",
        host: "m1",
        // Pause the installer, so that later runs find it still in progress.
        seen: "[ \"$(docker inspect -f '{{.State.Running}}' ucp)\" = true ] && docker pause ucp",
    },
];

/// An interruption point. It is reached when the command `seen` succeeds on `host`.
struct Point {
    name: &'static str,
    host: &'static str,
    seen: &'static str,
}

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let path = test.save(&test.lab.config())?;
    for point in POINTS {
        interrupt(test, &path, point)
            .await
            .with_context(|| point.name.to_owned())?;
    }
    take_up(test, &path).await?;
    converged::check(test, MKE_VERSIONS[0]).await?;
    converged::check_clean(test, "after all interruptions").await?;
    two_at_once(test).await
}

/// Sends SIGINT at `point`, and checks for leftovers.
async fn interrupt(test: &mut TestContext, path: &str, point: &Point) -> Result<()> {
    let host = test.lab.host(point.host)?.clone();
    let mut running = test.launchpad()?.start(&["apply", "-c", path])?;
    running.until(wait_for(&host, point.seen)).await?;
    running.signal(Signal::INT)?;
    let run = running.finish(END).await?;
    test.check_equal(
        &format!("the exit status {}", point.name),
        run.code,
        INTERRUPTED,
    );
    test.moment("after-interrupt").await?;
    converged::check_clean(test, &format!("after Ctrl-C {}", point.name)).await
}

/// Waits until a command on a host succeeds.
pub(super) async fn wait_for(host: &Host, seen: &str) -> Result<()> {
    let script = format!("until {{ {seen}; }} >/dev/null 2>&1; do sleep 0.02; done");
    host.exec(["sh", "-c", &script]).within(REACH).run().await?;
    Ok(())
}

/// Kills one run and disconnects another while the installer is paused. A third run must then succeed.
async fn take_up(test: &mut TestContext, path: &str) -> Result<()> {
    let leader = test.lab.host("m1")?.clone();
    let held = installer(&leader).await?;
    let since = leader.exec(["date", "+%s.%N"]).run().await?;
    test.moment("held").await?;

    let mut running = follow(test, &leader, path).await?;
    running.signal(Signal::KILL)?;
    running.finish(END).await?;
    // Wait for sshd to close the killed run's session, so that any later session belongs to the next run.
    let quiet = wait_for(&leader, "! pgrep -f '^sshd: lab@'").await;
    quiet.context("the session of a killed run goes on")?;
    running = follow(test, &leader, path).await?;
    leader.kill_ssh_sessions().await?;
    leader
        .exec(["docker", "unpause", BOOTSTRAPPER])
        .finish()
        .await?;
    let cut = running.finish(REACH).await?;
    test.check(cut.code == 0 || cut.code == 1, || {
        format!("a cut run ended with {}", cut.code)
    });
    test.launchpad()?
        .run(&["apply", "-c", path])
        .await?
        .expect(0)?;

    let events = leader
        .exec(["docker", "events", "--since", since.text(), "--until", "0s"])
        .args(["--filter", "type=container", "--format"])
        .arg("{{.Action}} {{.ID}} {{.Actor.Attributes.name}} {{.Actor.Attributes.exitCode}}")
        .run()
        .await?;
    if let Err(problem) = one_installer(&events.stdout, &held) {
        test.problem(problem);
    }
    Ok(())
}

/// Starts an `apply`, and waits until it follows the existing installer.
async fn follow(test: &TestContext, leader: &Host, path: &str) -> Result<Running> {
    let mut running = test.launchpad()?.start(&["apply", "-c", path])?;
    let seen =
        "pgrep -f '^sshd: lab@' && pgrep -f 'docker (container )?(logs|wait|attach)( .*)? ucp'";
    running
        .until(wait_for(leader, seen))
        .await
        .context("no run follows the held installer")?;
    Ok(running)
}

async fn installer(leader: &Host) -> Result<String> {
    let id = leader
        .exec(["docker", "inspect", "--format", "{{.Id}}", BOOTSTRAPPER])
        .run()
        .await?;
    Ok(id.text().to_owned())
}

/// Checks that the paused installer `held` exited with 0, and that no second installer was created before that.
fn one_installer(events: &str, held: &str) -> Result<(), String> {
    for line in events.lines() {
        let mut words = line.split_whitespace();
        let (action, id, name) = (words.next(), words.next(), words.next());
        match (action, id) {
            (Some("die"), Some(id)) if id == held => {
                return match words.next() {
                    Some("0") => Ok(()),
                    code => Err(format!("the held installer ended with {code:?}")),
                };
            }
            (Some("create"), Some(id)) if name == Some(BOOTSTRAPPER) => {
                return Err(format!(
                    "a second installer, {id}, was made beside the first"
                ));
            }
            _ => {}
        }
    }
    Err("the held installer has not ended".to_owned())
}

/// Starts two identical runs at once. The change is applied once, and a run that fails names the lock holder.
async fn two_at_once(test: &mut TestContext) -> Result<()> {
    let worker = test.lab.host("w1")?.clone();
    let environment = json!({ "NO_PROXY": "10.77.0.0/16" });
    let path = test.save(
        &test
            .lab
            .config()
            .with_host(&worker, "environment", environment),
    )?;
    let before = worker.engine_starts().await?;
    let start = || test.launchpad()?.start(&["apply", "-c", &path]);
    let (one, two) = (start()?, start()?);
    let (one, two) = tokio::try_join!(one.finish(REACH), two.finish(REACH))?;
    let starts = worker.engine_starts().await? - before;
    test.check_equal("engine starts on w1 after two applies at once", starts, 1);
    if let Err(problem) = one_waits(&one, &two, &machine_name()?) {
        test.problem(problem);
    }
    converged::check_clean(test, "after two applies at once").await
}

/// Checks that at least one run succeeded, and that the other succeeded or named the lock holder.
fn one_waits(one: &Run, two: &Run, machine: &str) -> Result<(), String> {
    let failed: Vec<&Run> = [one, two].into_iter().filter(|run| run.code != 0).collect();
    match failed.as_slice() {
        [] => Ok(()),
        [refused] if refused.code == 1 && refused.text().contains(machine) => Ok(()),
        [refused] => Err(format!(
            "the second of two applies ended with {} and does not name the holder:\n{}",
            refused.code,
            refused.text()
        )),
        _ => Err("two applies at once failed both".to_owned()),
    }
}

fn machine_name() -> Result<String> {
    let name = std::fs::read_to_string("/proc/sys/kernel/hostname")
        .context("cannot read the name of this machine")?;
    if name.trim().is_empty() {
        bail!("this machine has no name");
    }
    Ok(name.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn held_installer_must_exit_successfully() {
        assert_eq!(
            one_installer("create x other \ndie held ucp 0\n", "held"),
            Ok(())
        );
        assert!(one_installer("die held ucp 1\n", "held").is_err());
        assert!(one_installer("die other ucp 0\n", "held").is_err());
    }

    #[test]
    fn concurrent_second_installer_is_detected() {
        let events = "create second ucp \ndie held ucp 0\n";

        let problem = one_installer(events, "held").unwrap_err();

        assert!(problem.contains("second"), "{problem}");
    }

    #[test]
    fn second_installer_is_allowed_after_the_first_exits() {
        assert_eq!(
            one_installer("die held ucp 0\ncreate second ucp \n", "held"),
            Ok(())
        );
    }

    #[test]
    fn second_concurrent_run_reports_the_lock_holder() {
        let run = |code: i32, text: &str| Run {
            args: String::new(),
            code,
            took: Duration::ZERO,
            lines: vec![crate::lab::launchpad::Line {
                at: Duration::ZERO,
                stream: crate::lab::launchpad::Stream::Stderr,
                text: text.to_owned(),
            }],
        };

        assert_eq!(one_waits(&run(0, ""), &run(0, ""), "box"), Ok(()));
        assert_eq!(
            one_waits(&run(0, ""), &run(1, "held by root@box"), "box"),
            Ok(())
        );
        assert!(one_waits(&run(0, ""), &run(1, "locked"), "box").is_err());
        assert!(one_waits(&run(1, "box"), &run(1, "box"), "box").is_err());
    }
}
