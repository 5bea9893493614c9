//! A web service with up to three replicas, of which one must answer at all times.

use anyhow::{Result, ensure};

use crate::case::TestContext;
use crate::lab::{Config, traffic};

/// Each replica has its own port, so that they can share a node.
const PORTS: [u16; 3] = [8091, 8092, 8093];

/// Returns the last arguments of `docker service create`. A replica exits at once unless the command `works` succeeds.
pub(crate) fn web(works: &str) -> String {
    let serve =
        r#"trap "exit 0" TERM; hostname >/tmp/index.html; httpd -f -p $PORT -h /tmp & wait"#;
    format!(
        "--name web --network host --env 'PORT=809{{{{.Task.Slot}}}}' mirantis/busybox:1 \
         sh -c '{works} || exit 1; {serve}'"
    )
}

/// Runs a command that must exit with `status`, while a client keeps asking the service. Returns its output.
pub(super) async fn while_serving(
    test: &TestContext,
    config: &Config,
    words: &[&str],
    status: i32,
) -> Result<String> {
    let path = test.save(config)?;
    let words = [&[words[0], "-c", &path], &words[1..]].concat();
    let launchpad = test.launchpad()?;
    let addresses = traffic::addresses(&test.lab.hosts, &PORTS);
    let (run, traffic) = traffic::during(&addresses, launchpad.run(&words)).await;
    // A run that has lost the service may wait for it until the deadline. The outage is the cause.
    let text = match &run {
        Ok(run) => run.text(),
        Err(error) => format!("{error:#}"),
    };
    let (requests, unanswered) = (traffic.requests(), traffic.unanswered);
    ensure!(
        unanswered == 0,
        "no replica has answered {unanswered} of {requests} requests:\n{text}"
    );
    test.say(format!("a replica has answered all {requests} requests"));
    run?.expect(status)?;
    Ok(text)
}
