//! A roll is killed after its first host, and is finished from an empty home directory.

use std::time::Duration;

use anyhow::{Context, Result};
use rustix::process::Signal;

use crate::case::TestContext;
use crate::case::interrupted::wait_for;
use crate::lab::Config;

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
    roll.finish(Duration::from_secs(60)).await?;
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
    test.expect(&config, &["plan"], 0).await.map(drop)
}

/// Returns the hosts on which `status` reports an unfinished roll.
async fn unfinished(test: &TestContext, config: &Config) -> Result<Vec<String>> {
    let status = test.start(config, &["status", "--output", "json"])?;
    let status = status.finish(Duration::from_secs(60)).await?.json()?;
    let problems = status["problems"].as_array().context("no problems")?;
    let found = problems.iter().find(|it| it["id"] == "unfinished-roll");
    let hosts = found.map(|problem| serde_json::from_value(problem["hosts"].clone()));
    Ok(hosts.transpose()?.unwrap_or_default())
}
