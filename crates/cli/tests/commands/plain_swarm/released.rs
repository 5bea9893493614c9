//! Opens the samples that `data/released-swarm/record.sh` has saved with each release.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::bare;
use crate::site::{Site, assert_has, settle};
use crate::{Given, Ran, run_words};

const RELEASES: [&str; 3] = ["0.7.0", "0.8.0", "0.9.0"];

/// The releases that also store the progress of rolls, patches and restores.
const SINCE_0_8: &[&str] = RELEASES.split_at(1).1;

/// The releases that also store pins, stopped containers, local storage and the time of a patch.
const SINCE_0_9: &[&str] = RELEASES.split_at(2).1;

const CONFIG: &str = include_str!("../data/released-swarm/launchpad.yaml");

fn sample(release: &str, name: &str) -> PathBuf {
    let samples = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/commands/data/released-swarm");
    samples.join(release).join(name)
}

fn text(release: &str, name: &str) -> String {
    std::fs::read_to_string(sample(release, name)).unwrap()
}

fn backup_in(directory: &Path) -> PathBuf {
    std::fs::read_dir(directory)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .find(|path| path.extension().is_some_and(|it| it == "gpg"))
        .unwrap()
}

fn hosts() -> Site {
    bare("debian-13", &["m1", "w1", "w2"], &[])
}

async fn expect(site: &Site, words: &[&str], status: u8) -> Ran {
    let given = Given {
        environment: [("MKE_BACKUP_PASSPHRASE".into(), "released".into())].into(),
        ..Given::default()
    };
    let ran = run_words(&site.fleet, CONFIG, words, given).await;
    assert_eq!(ran.status, status, "{}", ran.stderr);
    settle().await;
    ran
}

async fn installed() -> Site {
    let site = hosts();
    expect(&site, &["apply"], 0).await;
    site
}

/// Gives a node the labels of a sample, and an availability.
async fn set_labels(site: &Site, sample: &Path, node: &str, availability: &str) {
    let text = std::fs::read_to_string(sample).unwrap();
    add_labels(site, &text, node, availability).await;
}

async fn add_labels(site: &Site, json: &str, node: &str, availability: &str) {
    let labels: BTreeMap<String, String> = serde_json::from_str(json).unwrap();
    let mut update = format!("docker node update --availability {availability}");
    for (name, value) in labels {
        update += &format!(" --label-add '{name}={value}'");
    }
    site.on("m1", &format!("{update} {node}")).await;
}

async fn with_labels(sample: &Path, node: &str, availability: &str) -> Site {
    let site = installed().await;
    set_labels(&site, sample, node, availability).await;
    site
}

/// Copies a sample to a directory of a host.
async fn copy(site: &Site, release: &str, name: &str, host: &str, directory: &str) {
    let text = text(release, name);
    let script = format!("mkdir -p {directory} && printf %s '{text}' >{directory}/{name}");
    site.on(host, &script).await;
}

#[tokio::test(start_paused = true)]
async fn the_saved_plan_installs_the_swarm() {
    for release in RELEASES {
        let (site, plan) = (hosts(), sample(release, "install.json"));

        expect(&site, &["apply", "--plan", plan.to_str().unwrap()], 0).await;

        site.assert_nodes("m1 w1 w2").await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_backup_is_verified() {
    for release in RELEASES {
        let directory = sample(release, "backup");
        let words = [
            "backup",
            "verify",
            "--backup-dir",
            directory.to_str().unwrap(),
        ];

        let ran = expect(&hosts(), &words, 0).await;

        assert_has(&ran.stdout, "parts: swarm");
    }
}

#[tokio::test(start_paused = true)]
async fn the_pause_of_an_interrupted_run_is_undone() {
    for release in RELEASES {
        let site = with_labels(&sample(release, "paused.json"), "w1", "pause").await;

        expect(&site, &["apply"], 0).await;

        site.on("m1", "! docker node inspect w1 | grep -i pause")
            .await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_without_its_file_system_stays_drained() {
    for release in RELEASES {
        let site = with_labels(&sample(release, "unmounted.json"), "w2", "drain").await;

        let ran = expect(&site, &["apply", "--drain-timeout", "10s"], 1).await;

        assert_has(&ran.stderr, "`/mnt/shared` is not mounted");
        site.on("m1", "docker node ls | grep w2 | grep Drain").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_failed_roll_is_resumed() {
    for release in SINCE_0_8 {
        let site = with_labels(&sample(release, "failed.json"), "w1", "drain").await;
        set_labels(&site, &sample(release, "waiting.json"), "w2", "active").await;
        let id = text(release, "swarm-id").trim().to_owned();
        site.fleet.world(|world| world.swarm_mut(0).id = id);

        let status = expect(&site, &["status"], 1).await;
        assert_has(&status.stdout, "`user@machine`");
        assert_has(&status.stdout, "error: w1: the command of the `roll`");

        // The command would fail on m1, which the roll has not selected.
        for host in ["w1", "w2"] {
            site.on(host, "touch /ready").await;
        }
        let resume = ["roll", "--yes", "--resume", "--", "test", "-e", "/ready"];
        expect(&site, &resume, 0).await;
        let traces = "grep -E 'launchpad.(roll|failed|drained)'";
        site.on("m1", &format!("! docker node inspect w1 w2 | {traces}"))
            .await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_without_its_network_stays_drained() {
    for release in SINCE_0_8 {
        let site = with_labels(&sample(release, "isolated.json"), "w1", "drain").await;
        site.on("w1", "iptables -I INPUT -p udp --dport 4789 -j DROP")
            .await;

        let ran = expect(&site, &["apply"], 1).await;

        assert_has(&ran.stderr, "does not reach other nodes");
        site.on("m1", "docker node ls | grep w1 | grep Drain").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_reboot_that_has_not_helped_is_not_repeated() {
    for release in SINCE_0_8 {
        let site = installed().await;
        site.on("w1", "mkdir -p /boot && touch /boot/vmlinuz-99.1.0-1-amd64")
            .await;
        expect(&site, &["patch", "--dry-run"], 3).await;

        copy(&site, release, "reboot-reasons", "w1", "/var/lib/launchpad").await;
        let this_boot = "sed -i \"s/^seen-in .*/seen-in $(cat /proc/sys/kernel/random/boot_id)/\" \
                         /var/lib/launchpad/reboot-reasons";
        site.on("w1", this_boot).await;

        let ran = expect(&site, &["patch", "--dry-run"], 3).await;
        assert_has(&ran.stdout, "Nothing to do");
    }
}

#[tokio::test(start_paused = true)]
async fn the_run_of_a_patch_is_reported() {
    for release in SINCE_0_8 {
        let events = sample(release, "patch.jsonl");
        let words = ["report", events.to_str().unwrap(), "--out", "-"];

        let ran = expect(&hosts(), &words, 0).await;

        assert_has(&ran.stdout, "<td>reboots the host</td><td>w1</td>");
    }
}

#[tokio::test(start_paused = true)]
async fn a_restored_swarm_knows_its_backup() {
    for release in SINCE_0_8 {
        let site = installed().await;
        let id = text(release, "swarm-id").trim().to_owned();
        site.fleet.world(|world| world.swarm_mut(0).id = id);
        copy(
            &site,
            release,
            "launchpad-backup",
            "m1",
            "/var/lib/docker/swarm",
        )
        .await;
        let own = backup_in(&sample(release, "backup"));
        let later = expect(&site, &["backup", "--yes"], 0).await;

        let other = expect(&site, &["restore", "--dry-run", later.stdout.trim()], 1).await;
        let same = expect(&site, &["restore", "--dry-run", own.to_str().unwrap()], 1).await;

        let name = own.file_name().unwrap().to_str().unwrap();
        assert_has(&other.stderr, &format!("restored from `{name}`"));
        assert_has(&same.stderr, "the hosts are already in a swarm");
    }
}

#[tokio::test(start_paused = true)]
async fn an_interrupted_turn_gives_back_its_pin_and_its_container() {
    for release in SINCE_0_9 {
        let (site, pin) = (installed().await, "com.mirantis.launchpad.pin");
        let node = site.node_id("w1");
        let create = format!(
            "docker node update --availability drain w1 && \
             docker service create --detach --name db --mount src=data,dst=/data \
             --label {pin}={node} --constraint node.id=={node} nginx"
        );
        site.on("m1", &create).await;
        site.on("w1", "docker run -d --name tool nginx && docker stop tool")
            .await;
        let (service, container) = site.fleet.world(|world| {
            let mut containers = world.engine(site.id("w1")).containers.values();
            let tool = containers.find(|it| it.name == "tool").unwrap();
            let db = world.swarm(0).find_service("db").unwrap();
            (db.id.clone(), tool.id.clone())
        });
        let labels = text(release, "pinned.json")
            // That label names the nodes of another swarm, and has a sample of its own.
            .replace("com.mirantis.launchpad.network", "unrelated")
            .replace(text(release, "service-id").trim(), &service[..12])
            .replace(text(release, "container-id").trim(), &container[..12]);
        add_labels(&site, &labels, "w1", "drain").await;
        settle().await;

        expect(&site, &["apply"], 0).await;

        site.on(
            "w1",
            "docker ps | grep ' tool$' && docker ps | grep ' db[.]1'",
        )
        .await;
        let specs = "docker node inspect w1; docker service inspect --format '{{json .Spec}}' db";
        let traces = "grep -E 'launchpad.(pin|stopped|runtime)|node.id=='";
        site.on("m1", &format!("! ({specs}) | {traces}")).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_restore_misses_the_storage_that_its_backup_lists() {
    for release in SINCE_0_9 {
        let backup = backup_in(&sample(release, "backup-with-storage"));

        let ran = expect(
            &hosts(),
            &["restore", "--dry-run", backup.to_str().unwrap()],
            1,
        )
        .await;

        assert_has(&ran.stderr, "`db`");
        assert_has(&ran.stderr, "[local-volume]");
    }
}

#[tokio::test(start_paused = true)]
async fn an_interrupted_restore_is_reported() {
    for release in SINCE_0_9 {
        let site = with_labels(&sample(release, "restoring.json"), "m1", "drain").await;

        let ran = expect(&site, &["status"], 1).await;

        assert_has(&ran.stdout, "the restore of the swarm has not finished");
        expect(&site, &["apply"], 1).await;
        site.on("m1", "docker node ls | grep m1 | grep Drain").await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_time_of_a_patch_is_shown() {
    for release in SINCE_0_9 {
        let site = installed().await;
        copy(&site, release, "patched", "w1", "/var/lib/launchpad").await;

        let ran = expect(&site, &["patch", "--dry-run", "--output", "json"], 0).await;

        let plan: serde_json::Value = ran.stdout.parse().unwrap();
        let mut hosts = plan["updates"].as_array().unwrap().iter();
        let worker = hosts.find(|it| it["host"] == "w1").unwrap();
        assert_eq!(
            worker["last_patch"].to_string(),
            text(release, "patched").trim()
        );
    }
}
