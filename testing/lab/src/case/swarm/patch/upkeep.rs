//! The recipes of docs/upkeep.md, as they are printed, on a swarm of one node with real packages.

use std::time::Instant;

use anyhow::{Context, Result};
use serde_json::json;

use super::PATCH;
use super::hosts::{self, Snapshot};
use crate::case::TestContext;
use crate::case::manual::{Section, shell};
use crate::case::swarm::serving::web;
use crate::lab::launchpad::DEADLINE;
use crate::lab::updates::offer_only;
use crate::lab::{Config, Host};
use crate::paths::write;
use crate::progress::seconds;
use crate::recipe::debian::Release;
use crate::recipe::host::USER;
use crate::recipe::packages::one_deb;
use crate::recipe::real_updates::{LIBRARIES, RealUpdates, SYSTEM, Transaction};
use crate::recipe::updates::SUITE;

const MANUAL: &str = include_str!("../../../../../../docs/upkeep.md");

/// The package whose update the page undoes.
const PACKAGE: &str = "zlib1g";

/// Moves the login key to the usual file, from the one that the lab writes at each boot.
const MOVE_KEY: &str = "
set -e
install -d -o lab -m 700 ~lab/.ssh
install -o lab -m 600 /run/lab/authorized_keys ~lab/.ssh/authorized_keys
rm /run/lab/authorized_keys";

const CREATE_KEYS: &str = "
mkdir -p ~/.ssh
cp id_ed25519.pub ~/.ssh/old.pub
ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/new";

/// Installs unattended-upgrades, and lets it reboot the host and use the lab's repositories.
const INSTALL_UPDATER: &str = r#"
set -e
apt-get update -qq
DEBIAN_FRONTEND=noninteractive apt-get install -y -qq unattended-upgrades
systemctl unmask --quiet apt-daily-upgrade.timer
cat >>/etc/apt/apt.conf.d/50unattended-upgrades <<END
Unattended-Upgrade::Automatic-Reboot "true";
Unattended-Upgrade::Origins-Pattern { "origin=Lab"; };
END"#;

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let real = RealUpdates::ensure(&test.lab.paths, &test.lab.images.keys).await?;
    let config = test.lab.swarm_config();
    test.expect(&config, &["apply"], 0).await?;
    let host = test.lab.host("m1")?.clone();
    let create = format!("docker service create --quiet {}", web("true"));
    host.sh(&create).await?;
    hosts::count_boots(test).await?;

    let undone = undo(test, &config, &real).await;
    undone.context("undoing an update")?;
    let config = rotate_key(test, config, &host).await;
    let config = config.context("rotating the key")?;
    let restrained = restrain_updater(test, &config, &host, &real).await;
    restrained.context("unattended-upgrades")?;
    let moved = next_release(test, &config, &host).await;
    moved.context("the next release")
}

async fn undo(test: &mut TestContext, config: &Config, real: &RealUpdates) -> Result<()> {
    let section = Section::find(MANUAL, "Undo an update")?;
    let mut updates = real.updates(LIBRARIES)?.into_iter();
    let update = updates.find(|update| update.name == PACKAGE);
    let update = update.with_context(|| format!("Debian has no update of {PACKAGE}"))?;
    offer_only(&test.lab, &real.repository(LIBRARIES), SUITE.name).await?;
    test.expect(config, PATCH, 0).await?;
    hosts::check_versions(test, PACKAGE, &[&update.new]).await?;

    let report = shell(test, "launchpad report --out -")?.run().await?.stdout;
    let names_versions = report.contains(PACKAGE) && report.contains(&update.new);
    test.check(names_versions, || {
        format!("the report lacks the versions of {PACKAGE}")
    });
    let old = std::fs::read(one_deb(&real.oldest(), PACKAGE)?)?;
    write(&test.lab.dir().join("old/zlib1g.deb"), old)?;
    follow(test, section, "apt-mark hold").await?;
    test.moment("undone").await?;

    hosts::check_libraries(test).await?;
    let before = Snapshot::take(test).await?;
    let text = test.expect(config, PATCH, 0).await?;
    test.check_contains(&text, PACKAGE);
    hosts::check_versions(test, PACKAGE, &[&update.old]).await?;
    before.check_undisturbed(test).await?;

    follow(test, section, "apt-mark unhold").await?;
    let plan = test.expect(config, &["patch", "--dry-run"], 3).await?;
    test.check_contains(&plan, PACKAGE);
    Ok(())
}

/// Returns the configuration with the new key.
async fn rotate_key(test: &mut TestContext, old: Config, host: &Host) -> Result<Config> {
    let section = Section::find(MANUAL, "Rotate the SSH key")?;
    host.sh(MOVE_KEY).await?;
    shell(test, CREATE_KEYS)?.run().await?;
    let key = json!(test.lab.home().join(".ssh/new"));
    let new = old.clone().with_host(host, "ssh/keyPath", key);
    let entry = section.block("yaml", "files")?.replace("ops", USER);

    save_with(test, &old, &entry)?;
    follow(test, section, "old.pub").await?;
    // A reader who forgets `keyPath` must not be locked out.
    let early = shell(test, section.block("sh", "cp ")?)?.finish().await?;
    test.check_equal("the status of a run that drops its key", early.code(), 1);
    test.check_contains(&early.stderr, "login-key");
    save_with(test, &new, &entry)?;
    follow(test, section, "cp ").await?;

    let accepts_old = host.ssh(&["true"]).succeeds().await;
    test.check(!accepts_old, || "the old key still logs in".to_owned());
    shell(test, "launchpad status")?.run().await?;
    Ok(new)
}

/// Saves the configuration with `yaml` under `spec`, which is its last key.
fn save_with(test: &TestContext, config: &Config, yaml: &str) -> Result<()> {
    let path = test.save(config)?;
    let mut text = config.to_yaml();
    text.extend(yaml.lines().flat_map(|line| ["  ", line, "\n"]));
    write(path.as_ref(), text)
}

async fn restrain_updater(
    test: &mut TestContext,
    config: &Config,
    host: &Host,
    real: &RealUpdates,
) -> Result<()> {
    const ENGINE: [&str; 2] = ["docker.io", "containerd"];
    const WARNING: &str = "other-updater";
    let section = Section::find(MANUAL, "Run beside unattended-upgrades")?;
    let install = ["install", "unattended-upgrades"];
    offer_transaction(test, host, Release::Bookworm, &install).await?;
    let install = host.exec(["sh", "-c", INSTALL_UPDATER]);
    install.within(DEADLINE).run().await?;
    offer_only(&test.lab, &real.repository(SYSTEM), SUITE.name).await?;
    let names_engine = |text: &str| ENGINE.iter().any(|name| text.contains(name));
    let before = unattended_updates(host).await?;
    test.check(names_engine(&before), || {
        format!("unattended-upgrades has no engine update to skip: {before}")
    });
    for (words, status) in [(&["status"][..], 0), (&["patch", "--dry-run"], 3)] {
        let text = test.expect(config, words, status).await?;
        test.check_contains(&text, WARNING);
    }

    follow(test, section, "Automatic-Reboot").await?;

    let after = unattended_updates(host).await?;
    test.check(!names_engine(&after), || {
        format!("unattended-upgrades would update the engine: {after}")
    });
    let preview = ["patch", "--dry-run", "--verbose"];
    let plan = test.expect(config, &preview, 3).await?;
    test.check(names_engine(&plan) && !plan.contains(WARNING), || {
        format!("the plan lacks the engine, or still warns:\n{plan}")
    });
    Ok(())
}

/// Returns the line in which unattended-upgrades names its updates, or says that it has none.
async fn unattended_updates(host: &Host) -> Result<String> {
    let script = "apt-get update -qq && unattended-upgrade --dry-run --verbose 2>&1";
    let output = host.sh(script).await?.stdout;
    let starts = ["Packages that will be upgraded", "No packages found"];
    let is_verdict = |line: &&str| starts.iter().any(|start| line.starts_with(start));
    let verdict = output.lines().find(is_verdict).map(str::to_owned);
    verdict.with_context(|| format!("unattended-upgrades has not looked for updates:\n{output}"))
}

async fn next_release(test: &mut TestContext, config: &Config, host: &Host) -> Result<()> {
    let section = Section::find(MANUAL, "Move to the next Debian release")?;
    let upgrade = ["full-upgrade", "docker-cli"];
    offer_transaction(test, host, Release::Trixie, &upgrade).await?;
    // The recipe must change the sources itself, and must not rely on recommendations.
    let prepare = "sed -i s/trixie/bookworm/ /etc/apt/sources.list
        echo 'APT::Install-Recommends false;' >/etc/apt/apt.conf.d/minimal";
    host.sh(prepare).await?;
    let before = Snapshot::take(test).await?;

    follow(test, section, "full-upgrade").await?;

    let look = ". /etc/os-release; echo $VERSION_CODENAME
        docker service ls --format '{{.Name}} {{.Replicas}}'";
    let found = host.sh(look).await?;
    test.check_equal(
        "the release and the service",
        found.text(),
        "trixie\nweb 1/1",
    );
    before.check_reboots(test, &[1]).await?;
    hosts::check_libraries(test).await?;
    hosts::check_drained(test, "").await?;
    test.expect(config, &["patch", "--dry-run"], 0).await?;
    test.expect(config, &["plan"], 0).await.map(drop)
}

/// Offers what `apt-get WORDS` needs from a release, in a suite that has its codename.
async fn offer_transaction(
    test: &TestContext,
    host: &Host,
    release: Release,
    words: &[&str],
) -> Result<()> {
    let status = host.sh("cat /var/lib/dpkg/status").await?.stdout;
    let transaction = Transaction {
        release,
        status: &status,
        words,
    };
    let lab = &test.lab;
    let repository = transaction.ensure(&lab.paths, &lab.images.keys).await?;
    offer_only(lab, &repository, release.codename()).await
}

/// Runs the block that contains `word`, with the configuration that was saved last.
async fn follow(test: &TestContext, section: Section, word: &str) -> Result<()> {
    let started = Instant::now();
    shell(test, section.block("sh", word)?)?.run().await?;
    let took = seconds(started.elapsed());
    test.say(format!("the block with `{word}` took {took}"));
    Ok(())
}
