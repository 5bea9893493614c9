//! A roll is killed after its first host, and is finished from an empty home directory.

use std::time::Duration;

use anyhow::{Context, Result};
use rustix::process::Signal;

use crate::case::TestContext;
use crate::case::interrupted::wait_for;
use crate::lab::Config;

const END: Duration = Duration::from_secs(120);

/// The password is there to show that a masked command can be resumed.
const WORK: &[&str] = &[
    "--reboot",
    "--sudo",
    "--",
    "sh",
    "-c",
    "echo command >>/srv/history # --password=Walnut2024",
];

/// Notes each boot in the same file as the command.
const NOTE_BOOTS: &str = r#"
    printf '%s\n' '[Service]' 'ExecStart=/bin/sh -c "echo boot >>/srv/history"' '[Install]' \
        WantedBy=multi-user.target >/etc/systemd/system/note-boot.service
    systemctl enable note-boot
    : >/srv/history"#;

/// Succeeds when one of the three nodes has lost its label. While they are labelled, one of
/// them says so.
const FIRST_IS_DONE: &str = "sleep 0.2; \
    labels=$(docker node inspect --format '{{json .Spec.Labels}}' m1 m2 m3) && \
    ! echo $labels | grep labelling && \
    test $(echo \"$labels\" | grep -c launchpad.roll) = 2";

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let config = test.lab.swarm_config();
    test.expect(&config, &["apply"], 0).await?;
    for host in &test.lab.hosts {
        host.sh(NOTE_BOOTS).await?;
    }

    // The leader goes last, so it is up until then.
    let leader = test.lab.host("m1")?.clone();
    let mut roll = test.start(&config, &[&["roll", "--yes"], WORK].concat())?;
    roll.until(wait_for(&leader, FIRST_IS_DONE)).await?;
    roll.signal(Signal::KILL)?;
    roll.finish(END).await?;
    std::fs::remove_dir_all(test.lab.home().join(".mirantis-launchpad"))?;

    let mut untouched = Vec::new();
    for host in &test.lab.hosts {
        if host.sh("cat /srv/history").await?.text().is_empty() {
            untouched.push(host.ip.to_string());
        }
    }
    test.check_equal("the number of untouched hosts", untouched.len(), 2);
    let named = unfinished(test, &config).await?;
    test.check_equal("the hosts that `status` names", named, untouched);

    let resume = [&["roll", "--yes", "--resume"], WORK].concat();
    test.expect(&config, &resume, 0).await?;
    test.moment("resumed").await?;
    for host in test.lab.hosts.clone() {
        let history = host.sh("xargs </srv/history").await?;
        let what = format!("the history of {}", host.ip);
        test.check_equal(&what, history.text(), "command boot");
    }
    let named = unfinished(test, &config).await?;
    test.check_equal("the number of unfinished hosts", named.len(), 0);
    let refused = test.expect(&config, &resume, 1).await?;
    test.check_contains(&refused, "nothing to resume");
    kill_during_command(test, &config).await?;
    test.expect(&config, &["plan"], 0).await.map(drop)
}

/// The command outlives the killed run, and the resumed one must not start a second copy beside it.
async fn kill_during_command(test: &mut TestContext, config: &Config) -> Result<()> {
    let host = test.lab.host("m2")?.clone();
    let only = format!("--only={}", host.ip);
    let script = "echo start >>/srv/copies; until [ -e /srv/go ]; do sleep 0.1; done; \
                  echo end >>/srv/copies";
    let work = [&only, "--yes", "--sudo", "--", "sh", "-c", script];
    let mut killed = test.start(config, &[&["roll"], &work[..]].concat())?;
    killed.until(wait_for(&host, "test -s /srv/copies")).await?;
    killed.signal(Signal::KILL)?;
    killed.finish(END).await?;

    let mut resumed = test.start(config, &[&["roll", "--resume"], &work[..]].concat())?;
    resumed.until_output("processes still run", END).await?;
    host.sh("touch /srv/go").await?;
    resumed.finish(END).await?.expect(0)?;

    let copies = host.sh("xargs </srv/copies").await?;
    test.check_equal("the copies", copies.text(), "start end start end");
    Ok(())
}

/// Returns the hosts on which `status` reports an unfinished roll.
async fn unfinished(test: &TestContext, config: &Config) -> Result<Vec<String>> {
    let status = test.start(config, &["status", "--output", "json"])?;
    let status = status.finish(END).await?.json()?;
    let problems = status["problems"].as_array().context("no problems")?;
    let found = problems.iter().find(|it| it["id"] == "unfinished-roll");
    let hosts = found.map(|problem| serde_json::from_value(problem["hosts"].clone()));
    Ok(hosts.transpose()?.unwrap_or_default())
}
