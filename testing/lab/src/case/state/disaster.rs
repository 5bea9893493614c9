//! The site loses its hosts, and returns from a backup and a dump. The commands are those of the manual.

use std::time::Instant;

use anyhow::{Context, Result};
use serde_json::json;

use super::site::{DATA, Site, hosts_where};
use crate::case::TestContext;
use crate::case::interrupted::wait_for;
use crate::case::manual::{Section, shell};
use crate::case::swarm::recovery::{add, back_up, lose};
use crate::lab::Config;
use crate::lab::database::Database;

const MANUAL: &str = include_str!("../../../../../docs/backups.md");

/// How often `recover` is repeated. Without its restart, each run loses the network more often than not.
const RECOVERIES: usize = 10;

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let config = test.lab.swarm_config();
    test.expect(&config, &["apply"], 0).await?;
    let mut site = Site::deploy(test, Database::Postgres, "m3").await?;

    let started = Instant::now();
    let backup = site.writer.during(back_up(test, &config)).await?;
    test.say(format!("the backup took {:.1?}", started.elapsed()));
    site.check(test, 0).await.context("after the backup")?;
    follow_manual(test, &config, "pg_dump").await?;

    let lost = lose(test, &["m2", "m3"]).await?;
    wait_for(&site.manager, "! docker node ls").await?;
    let started = Instant::now();
    let recover = ["recover", "--lost", &lost, "--yes"];
    let printed = test.expect(&config, &recover, 0).await?;
    test.say(format!("the recovery took {:.1?}", started.elapsed()));
    test.check_contains(
        &printed,
        "`site_db` stays down, because its data is on a lost host",
    );
    test.moment("after-recover").await?;
    let volumes = hosts_where(test, &format!("test -d {DATA}")).await?;
    test.check_equal(
        "after the recovery, the hosts with the volume",
        &*volumes,
        "",
    );

    lose(test, &["m1"]).await?;
    test.lab.forget_host_keys()?;
    add(test, &["m1", "m2", "m3"]).await?;
    let restore = ["restore", &backup, "--yes"];
    let refusal = test.expect(&config, &restore, 1).await?;
    for missing in [DATA, "/srv/reports"] {
        test.check_contains(&refusal, missing);
    }
    let changed = hosts_where(test, "command -v docker").await?;
    test.check_equal(
        "the hosts that the refused restore has changed",
        &*changed,
        "",
    );
    // This service moves to the forced manager, and the database to a host that joins later.
    test.lab.host("m1")?.sh("mkdir /srv/reports").await?;
    follow_manual(test, &config, "/volumes/").await?;
    test.expect(&config, &restore, 0).await?;
    follow_manual(test, &config, "psql").await?;

    site.check_restored(test).await
}

/// Runs the block of the manual that contains `word`, in a directory with the configuration.
async fn follow_manual(test: &TestContext, config: &Config, word: &str) -> Result<()> {
    let block = Section::find(MANUAL, "Back up your data")?.block("sh", word)?;
    let home = test.lab.host("m3")?.ip.to_string();
    let script = block.replace("shop_", "site_").replace("10.0.0.13", &home);
    test.save(config)?;
    shell(test, &script)?.run().await.map(drop)
}

/// Loses one of two managers again and again, in a swarm with a custom address pool, which is forced twice.
pub(crate) async fn recoveries(test: &mut TestContext) -> Result<()> {
    let flags = json!(["--default-addr-pool=10.200.0.0/16"]);
    let config = test.lab.swarm_config();
    let config = config.with("/spec/mcr/swarmInstallFlags", flags);
    let (survivor, lost) = (test.lab.host("m1")?.clone(), test.lab.host("m2")?.clone());
    test.expect(&config, &["apply"], 0).await?;
    let create = "docker network create --driver overlay inner
        docker service create --quiet --name web --network inner --endpoint-mode dnsrr \
            --constraint node.hostname==m1 --stop-signal SIGKILL mirantis/busybox:1 sleep 99999";
    survivor.sh(create).await?;

    for round in 1..=RECOVERIES {
        test.expect(&config, &["apply"], 0).await?;
        lost.sh("docker swarm leave --force").await?;
        wait_for(&survivor, "! docker node ls").await?;
        let recover = ["recover", "--lost", &lost.ip.to_string(), "--yes"];
        test.expect(&config, &recover, 0).await?;
        test.moment("after-recover").await?;

        // No wait: the command has promised that the service is back.
        let look = "ss -Hltn sport = 7946 | grep -c . ; docker exec $(docker ps -qf name=web) \
                    ip -4 address | grep -c 'inet 10[.]200[.]'; true";
        let found = survivor.sh(look).await?;
        let what = format!("after recovery {round}, the gossip ports and the overlay addresses");
        test.check_equal(&what, found.text(), "1\n1");
        test.say(format!("recovery {round} of {RECOVERIES} has ended"));
    }
    Ok(())
}
