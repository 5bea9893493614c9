//! `patch` takes two hosts from the oldest to the newest versions in Debian's sources.

use std::time::Duration;

use anyhow::{Context, Result};
use futures_util::future::try_join_all;
use jiff::Timestamp;

use super::PATCH;
use super::hosts::{self, Snapshot, on_all};
use crate::case::TestContext;
use crate::case::interrupted::wait_for;
use crate::case::state::site::Site;
use crate::case::swarm::serving::{web, while_serving};
use crate::lab::database::Database;
use crate::lab::launchpad::DEADLINE;
use crate::lab::updates::{offer_only, put};
use crate::lab::{BOOT, Config, Host};
use crate::progress::seconds;
use crate::recipe::real_updates::{Group, LIBRARIES, RealUpdates, SYSTEM, TIME_ZONES};
use crate::recipe::updates::SUITE;

/// The groups in the order of their cost, and what each does to a host.
const ROUNDS: [(Group, Turn); 3] = [
    (TIME_ZONES, Turn::InstallOnly),
    (LIBRARIES, Turn::InstallFirst),
    (SYSTEM, Turn::DrainFirst),
];

/// The host with the database.
const WORKER: &str = "w1";

const DOWNGRADE: &str = "DEBIAN_FRONTEND=noninteractive \
    dpkg --install --skip-same-version --force-confold /srv/oldest/*.deb";

/// Prints the packages that are neither configured nor removed.
const UNFINISHED: &str =
    r"dpkg-query -W -f '${db:Status-Abbrev}${Package}\n' | grep -Ev '^(ii|rc) ' || :";

/// Marks the start of a shutdown, and the end of the next boot.
const TIME_REBOOTS: &str = "
cat >/etc/systemd/system/time-reboots.service <<END
[Unit]
After=docker.service ssh.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=touch /srv/up
ExecStop=touch /srv/down
[Install]
WantedBy=multi-user.target
END
systemctl enable --quiet time-reboots.service
";

/// Prints when the worker was first drained, in nanoseconds. A manager keeps its events until its
/// own reboot, which precedes the worker's turn.
const DRAINED_AT: &str = r#"docker events --since "$1" --until "$(date +%s.%N)" \
    --filter type=node --filter node=w1 \
    --format '{{.TimeNano}} {{index .Actor.Attributes "availability.new"}}' |
    sed -n 's/ drain$//p' | head -n 1"#;

const START_CROWD: &str = "systemd-run --quiet --unit crowd --property TasksMax=infinity \
    sh -c 'for _ in $(seq 500); do sleep 9999 & done; touch /run/crowd; wait'";

/// The number of runs of which the fastest is reported. Other load can only add time.
const SAMPLES: usize = 5;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Turn {
    /// Neither a drain nor a reboot.
    InstallOnly,
    /// The install, the drain, and the reboot.
    InstallFirst,
    /// The drain, the install, and the reboot.
    DrainFirst,
}

struct Cluster {
    config: Config,
    site: Site,
    real: RealUpdates,
    /// How often the database should have stopped so far.
    stops: usize,
}

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let real = RealUpdates::ensure(&test.lab.paths, &test.lab.images.keys).await?;
    let config = test.lab.swarm_config();
    test.expect(&config, &["apply"], 0).await?;
    downgrade(test, &real).await?;
    // Moving the last replica of a replicated service would add a minute to each round.
    let web = web("true").replace("{{.Task.Slot}}", "1");
    let create = format!("docker service create --quiet --mode global {web}");
    test.lab.host("m1")?.sh(&create).await?;
    let site = Site::deploy(test, Database::Postgres, WORKER).await?;
    let mut cluster = Cluster {
        config,
        site,
        real,
        stops: 0,
    };

    for (group, turn) in ROUNDS {
        let round = cluster.round(test, group, turn).await;
        round.with_context(|| format!("the round `{}`", group.name))?;
    }
    time_dry_runs(test, &cluster.config).await
}

/// Installs the oldest versions, and reboots the hosts into them.
async fn downgrade(test: &mut TestContext, real: &RealUpdates) -> Result<()> {
    let hosts = test.lab.hosts.clone();
    try_join_all(hosts.iter().map(async |host| {
        put(host, &real.oldest(), "/srv/oldest").await?;
        let install = host.exec(["sh", "-c", DOWNGRADE]);
        install.within(DEADLINE).run().await
    }))
    .await?;
    // A judge that sees nothing now would pass every round.
    let stale = hosts::stale_libraries(test).await?;
    test.check(stale.iter().all(|found| !found.is_empty()), || {
        "the judge sees no replaced library after the downgrade".to_owned()
    });

    on_all(test, TIME_REBOOTS).await?;
    try_join_all(hosts.iter().map(reboot)).await?;
    let ready = "sleep 0.5; [ $(docker node ls | grep -c ' Ready ') = 2 ]";
    wait_for(test.lab.host("m1")?, ready).await?;
    hosts::count_boots(test).await?;
    test.say("the hosts run the oldest versions");
    Ok(())
}

async fn reboot(host: &Host) -> Result<()> {
    let before = host.boot_id().await?;
    // The shutdown can kill the command before it reports its status.
    host.exec(["systemctl", "reboot"]).finish().await?;
    host.wait_reboot(&before, BOOT).await?;
    wait_for(host, "docker info").await
}

impl Cluster {
    async fn round(&mut self, test: &mut TestContext, group: Group, turn: Turn) -> Result<()> {
        let updates = self.real.updates(group)?;
        test.say(format!("round `{}`: {} updates", group.name, updates.len()));
        offer_only(&test.lab, &self.real.repository(group), SUITE.name).await?;
        let preview = ["patch", "--dry-run", "--verbose"];
        let plan = test.expect(&self.config, &preview, 3).await?;
        let before = Snapshot::take(test).await?;
        let started = Timestamp::now();

        let patch = while_serving(test, &self.config, PATCH, 0);
        self.site.writer.during(patch).await?;
        self.site.writer.wait_ready().await?;
        let outage = self.site.writer.longest_outage(started);
        let took = Timestamp::now().duration_since(started).unsigned_abs();
        test.say(format!("the updates took {}", seconds(took)));
        test.moment("patched").await?;

        hosts::check_libraries(test).await?;
        for update in &updates {
            test.check_contains(&plan, &update.new);
            hosts::check_versions(test, &update.name, &[update.new.as_str(); 2]).await?;
        }
        let unfinished = on_all(test, UNFINISHED).await?;
        test.check_equal("the unfinished packages", &*unfinished.concat(), "");
        let observed = observe_turn(test, started).await?;
        test.check_equal("the turn of the worker", observed, turn);
        if turn == Turn::InstallOnly {
            before.check_undisturbed(test).await?;
        } else {
            self.stops += 1;
            before.check_reboots(test, &[1; 2]).await?;
        }
        if observed != Turn::InstallOnly {
            say_downtime(test, outage).await?;
        }
        self.site.check(test, self.stops).await?;

        let before = Snapshot::take(test).await?;
        let text = test.expect(&self.config, PATCH, 0).await?;
        test.check_contains(&text, "nothing to do");
        before.check_undisturbed(test).await
    }
}

/// Compares the worker's drain with the last change of its package database.
async fn observe_turn(test: &TestContext, since: Timestamp) -> Result<Turn> {
    let script = format!("set -- {}\n{DRAINED_AT}", since.as_second());
    let drained = test.lab.host("m1")?.sh(&script).await?;
    if drained.text().is_empty() {
        return Ok(Turn::InstallOnly);
    }
    let drained = Timestamp::from_nanosecond(drained.text().parse()?)?;
    let installed = modified(test.lab.host(WORKER)?, "/var/lib/dpkg/status").await?;
    Ok(if installed < drained {
        Turn::InstallFirst
    } else {
        Turn::DrainFirst
    })
}

async fn say_downtime(test: &TestContext, outage: Duration) -> Result<()> {
    let worker = test.lab.host(WORKER)?;
    let down = modified(worker, "/srv/down").await?;
    let up = modified(worker, "/srv/up").await?;
    test.say(format!(
        "the database acknowledged no row for {}; its host rebooted in {}",
        seconds(outage),
        seconds(up.duration_since(down).unsigned_abs())
    ));
    Ok(())
}

/// Returns when a file was last written. Containers have the clock of this machine.
async fn modified(host: &Host, path: &str) -> Result<Timestamp> {
    let date = host.exec(["date", "--reference", path, "+%s%N"]);
    let nanoseconds = date.run().await?.text().parse()?;
    Ok(Timestamp::from_nanosecond(nanoseconds)?)
}

/// Prints what the search for replaced libraries costs on a host with many processes.
async fn time_dry_runs(test: &TestContext, config: &Config) -> Result<()> {
    let worker = test.lab.host(WORKER)?;
    let quiet = fastest_dry_run(test, config).await?;
    worker.sh(START_CROWD).await?;
    wait_for(worker, "test -e /run/crowd").await?;
    let crowded = fastest_dry_run(test, config).await?;
    test.say(format!(
        "with nothing to install, a dry run takes {quiet:.2?}, and {crowded:.2?} with 500 more \
         processes (the fastest of {SAMPLES})"
    ));
    Ok(())
}

async fn fastest_dry_run(test: &TestContext, config: &Config) -> Result<Duration> {
    let mut fastest = Duration::MAX;
    for _ in 0..SAMPLES {
        let run = test.start(config, &["patch", "--dry-run"])?;
        fastest = fastest.min(run.finish(DEADLINE).await?.expect(0)?.took);
    }
    Ok(fastest)
}
