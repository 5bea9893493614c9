//! `./dev qualify` passes on bare hosts, leaves them without an engine, and refuses hosts with engine data.

use std::time::Duration;

use anyhow::{Context, Result};
use futures_util::future::try_join_all;
use serde_json::json;

use super::TestContext;
use crate::command::{Cmd, Finished, last_lines};
use crate::lab::Host;
use crate::lab::config::ADMIN_PASSWORD;
use crate::lab::services::MKE_VERSIONS;
use crate::paths::Paths;
use crate::recipe::packages::NEW_CHANNEL;

const DEADLINE: Duration = Duration::from_secs(25 * 60);

/// The number of steps in a qualification that includes an upgrade.
const STEPS: usize = 10;

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let hosts = test.lab.hosts.clone();
    let worker = test.lab.host("w1")?.clone();
    worker.sh("mkdir -p /var/lib/docker/volumes").await?;
    let refused = qualify(test).await?;
    test.check_equal("the exit status with data on w1", refused.code(), 2);
    worker.sh("rm -r /var/lib/docker").await?;
    let boots = try_join_all(hosts.iter().map(Host::boot_id)).await?;

    let ran = qualify(test).await?;

    test.say(&ran.stdout);
    test.check(ran.code() == 0, || {
        format!("qualify has failed:\n{}", last_lines(&ran.stderr, 40))
    });
    test.moment("after-qualify").await?;
    let directory = test.lab.dir().join("qualify/report");
    let read = |name| std::fs::read_to_string(directory.join(name)).context("there is no report");
    let (report, answers) = (read("report.md")?, read("answers.json")?);
    if ran.code() != 0 {
        test.say(&report);
    }
    let passed = report.matches("| passed |").count();
    test.check_equal("the steps that have passed", passed, STEPS);
    test.check(report.contains(MKE_VERSIONS[1]), || {
        "the report lacks the new version of MKE".to_owned()
    });
    test.check(!(report + &answers).contains(ADMIN_PASSWORD), || {
        "the report has the administrator's password".to_owned()
    });
    for (host, boot) in hosts.iter().zip(boots) {
        let is_new = host.boot_id().await? != boot;
        test.check(is_new, || format!("{} has not rebooted", host.name));
        let script = "command -v dockerd; ls -d /var/lib/docker /var/lib/launchpad 2>/dev/null; :";
        let left = host.sh(script).await?;
        test.check_equal(&format!("left on {}", host.name), left.text(), "");
    }
    Ok(())
}

async fn qualify(test: &TestContext) -> Result<Finished> {
    // `check cluster` expects the container of the kubelet, which the other cases do without.
    let settings = json!({ "labels": ["UCP_SIM_KUBELET=1"] });
    let hosts = test.lab.hosts.iter();
    let config = hosts.fold(test.lab.config(), |config, host| {
        config.with_host(host, "mcrConfig", settings.clone())
    });
    let config = test.save(&config)?;
    Cmd::new(Paths::find()?.root.join("dev"))
        .args([
            "qualify",
            &config,
            "--upgrade-mke",
            MKE_VERSIONS[1],
            "--upgrade-channel",
            NEW_CHANNEL,
            "--out",
        ])
        .arg(test.lab.dir().join("qualify"))
        .env("LAUNCHPAD", test.launchpad()?.binary())
        .env("HOME", test.lab.home())
        .input("yes\n")
        .within(DEADLINE)
        .finish()
        .await
}
