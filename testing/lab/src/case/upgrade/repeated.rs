//! Repeats a run whose setting breaks a service, beside services that are idle or broken by themselves.

use anyhow::{Context, Result};
use serde_json::json;

use super::clients::PERL;
use super::maintenance::on_workers;
use crate::case::TestContext;

/// Creates a service that needs many file descriptors, and one in a crash loop. The arguments run perl.
const SERVICES: &str = r#"
docker service create --detach --name looping --constraint node.role==worker --restart-delay 1s \
  "$@" 'sleep 4; exit 3'
docker service create --quiet --name db --replicas 3 --replicas-max-per-node 1 --constraint node.role==worker \
  --restart-delay 3s "$@" \
  'open F, "/proc/self/limits"; exit 78 if grep /open files +1000 /, <F>; $SIG{TERM} = sub { exit }; sleep'
timeout 100 sh -c 'until [ $(docker service ps looping | grep -c Failed) -ge 3 ]; do sleep 1; done'
"#;

/// Creates a migration and a scheduled service, which complete once a file exists on the manager.
const ONE_TIME: &str = r#"
for flags in 'migration --restart-condition on-failure' 'cleanup --restart-delay 24h'; do
  docker service create --quiet --name $flags --constraint node.role==manager --mount type=bind,src=/srv,dst=/srv \
    "$@" 'sleep 1 until -e "/srv/done"'
done
"#;

/// Prints the lowest of several counts, because a task that crashes runs for a moment.
const REPLICAS: &str = "for _ in 1 2 3 4; do \
    docker service ls --filter name=db --format '{{.Replicas}}'; sleep 1; done | sort | head -c 3";

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let manager = test.lab.managers()[0].clone();
    manager
        .sh(&format!(
            "set -e -- {PERL} mirantis/ucp-agent:3.8.8 -e{ONE_TIME}{SERVICES}"
        ))
        .await?;
    let path = test.save(&test.lab.config())?;
    let roll = [
        "roll",
        "-c",
        &path,
        "--yes",
        "--only",
        "manager",
        "--sudo",
        "--",
        "touch",
        "/srv/done",
    ];
    let rolled = test.launchpad()?.run(&roll).await?;
    rolled
        .expect(0)
        .context("the roll during which tasks complete")?;

    let limits = json!({ "default-ulimits": { "nofile": { "Name": "nofile", "Soft": 1000, "Hard": 1000 } } });
    let path = test.save(&on_workers(test, test.lab.config(), &limits))?;
    for attempt in 1..=3 {
        let apply = ["apply", "-c", &path, "--drain-timeout", "30s"];
        let text = test.launchpad()?.run(&apply).await?.expect(1)?.text();
        let blames_db = text.contains("exit (78)") && !text.contains("`looping` has");
        test.check(blames_db, || {
            format!("run {attempt} does not name only `db` and its error:\n{text}")
        });
        test.moment("run-failed").await?;
        let replicas = manager.sh(REPLICAS).await?;
        test.check_equal(
            &format!("replicas after run {attempt}"),
            replicas.text(),
            "2/3",
        );
    }

    let path = test.save(&test.lab.config())?;
    let cured = test.launchpad()?.run(&["apply", "-c", &path]).await?;
    cured.expect(0).context("reverting the setting")?;
    test.check_equal(
        "replicas after the cure",
        manager.sh(REPLICAS).await?.text(),
        "3/3",
    );
    let nodes = manager
        .sh("docker node inspect $(docker node ls -q)")
        .await?;
    test.check(!nodes.text().contains("launchpad.downtime"), || {
        "a record is still open".to_owned()
    });
    Ok(())
}
