//! Tests `roll`. The harness checks the majorities and the limit on unavailable workers of each run.

use fleet::fault::{Fault, Trigger};
use fleet::host::ApiResponse;
use tokio::sync::mpsc::unbounded_channel;

use crate::site::{Site, assert_has, settle};
use crate::*;

const ALL: [&str; 7] = ["m1", "m2", "m3", "w1", "w2", "w3", "w4"];

/// Counts its runs in `/root/patched`, and fails once `/root/broken` exists.
const PATCH: &str = "echo x >>/root/patched; echo patched; ! test -e /root/broken";

/// Installs a cluster whose hosts have the script `/root/patch`.
async fn site(names: &[&'static str]) -> Site {
    let site = Site::installed(names, &[]).await;
    for name in names {
        let script = format!(": >/root/patched; echo '{PATCH}' >/root/patch");
        site.on(name, &script).await;
    }
    site
}

pub(crate) fn boot_ids(site: &Site) -> BTreeMap<&'static str, String> {
    let boot_id = |name| site.fleet.host(site.id(name), |host| host.boot_id.clone());
    site.hosts
        .keys()
        .map(|name| (*name, boot_id(name)))
        .collect()
}

/// Returns the hosts whose boot id differs from `before`.
pub(crate) fn rebooted(site: &Site, before: &BTreeMap<&str, String>) -> Vec<&'static str> {
    let now = boot_ids(site).into_iter();
    let changed = now.filter(|(name, id)| before[name] != *id);
    changed.map(|(name, _)| name).collect()
}

async fn assert_patched(site: &Site, names: &[&str], times: usize) {
    for name in names {
        let script = format!("test $(wc -l </root/patched) = {times}");
        site.on(name, &script).await;
    }
}

/// Returns the arguments of the commands that a run has suggested.
pub(crate) fn suggested(ran: &Ran) -> Vec<String> {
    let lines = ran.stderr.lines();
    lines
        .filter_map(|line| line.strip_prefix("  launchpad "))
        .map(|line| line.replace('\'', ""))
        .collect()
}

#[tokio::test(start_paused = true)]
async fn patches_and_reboots_every_host_once() {
    let site = site(&ALL).await;
    site.make_leader("m1");
    let before = boot_ids(&site);

    let plan = site
        .expect("roll --dry-run --reboot --sudo -- sh /root/patch", 3)
        .await;
    assert_eq!(sent(&site.fleet).1, 0);
    let ran = site
        .expect("roll --yes --reboot --sudo -- sh /root/patch", 0)
        .await;

    assert_snapshot!(format!("{}\n{}", plan.transcript(), ran.transcript()));
    assert_eq!(rebooted(&site, &before), ALL);
    assert_patched(&site, &ALL, 1).await;
    site.expect("plan", 0).await;
}

#[tokio::test(start_paused = true)]
async fn needs_work_and_consent() {
    let site = site(&["m1"]).await;

    let nothing = site.expect("roll --yes", 2).await;
    let unconfirmed = site.expect("roll --reboot", 2).await;
    let own_reboot = site
        .expect("roll --yes --sudo -- systemctl reboot", 2)
        .await;
    let given = Given {
        answer: Some("n"),
        ..Given::default()
    };
    let declined = site.expect_with(given, "roll --reboot", 1).await;

    assert_has(&nothing.stderr, "--reboot");
    assert_has(&unconfirmed.stderr, "`--yes`");
    assert_has(&own_reboot.stderr, "pass `--reboot`");
    assert_has(&declined.asked, "reboot the host");
    assert_eq!(sent(&site.fleet).1, 0);
}

#[tokio::test(start_paused = true)]
async fn the_only_manager_holds_the_lock_again_after_a_long_reboot() {
    let site = site(&["m1", "w1"]).await;
    let slow = Duration::from_mins(10);
    site.fleet.host(site.id("m1"), |host| host.boot_time = slow);
    let before = boot_ids(&site);
    let is_locked = async {
        while rebooted(&site, &before).len() < 2 {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        site.on("m1", "grep -q roll /run/launchpad/lock/record")
            .await;
    };

    let (ran, ()) = tokio::join!(site.expect("roll --yes --reboot", 0), is_locked);

    assert_has(&ran.stderr, "the cluster's API is unavailable");
    site.on("m1", "! test -e /run/launchpad/lock").await;
}

#[tokio::test(start_paused = true)]
async fn stops_if_another_run_takes_the_lock_during_the_reboot() {
    let site = site(&["m1", "w1"]).await;
    let before = boot_ids(&site);
    let intrude = async {
        while rebooted(&site, &before).is_empty() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        let hold = "mkdir -p /run/launchpad/lock; cd /run/launchpad/lock; echo other >record
                    for _ in $(seq 30); do sleep 10; touch record; done";
        site.on("m1", hold).await;
    };

    let (ran, ()) = tokio::join!(site.expect("roll --yes --reboot", 1), intrude);

    assert_has(&ran.stderr, "is already running");
    assert_eq!(rebooted(&site, &before), ["m1"]);
}

#[tokio::test(start_paused = true)]
async fn first_failure_stops_the_run_and_the_suggested_commands_finish_it() {
    let site = site(&ALL).await;
    site.on("w2", "touch /root/broken").await;
    let before = boot_ids(&site);

    let line = "roll --yes --allow-unreachable 2 --reboot --sudo -- sh /root/patch";
    let failed = site.expect(line, 1).await;

    assert_snapshot!(failed.transcript());
    assert_eq!(rebooted(&site, &before), ALL[..4]);
    assert_patched(&site, &["w3", "w4"], 0).await;
    site.on("w2", "rm /root/broken; : >/root/patched").await;
    for line in suggested(&failed) {
        site.expect(&line, 0).await;
    }
    assert_eq!(rebooted(&site, &before), ALL);
    assert_patched(&site, &ALL, 1).await;
    site.expect("plan", 0).await;
}

#[tokio::test(start_paused = true)]
async fn failed_worker_stays_drained_while_only_excludes_it() {
    let site = site(&["m1", "w1", "w2", "w3"]).await;
    site.on("w2", "touch /root/broken").await;
    let line = "roll --yes --concurrency 1 --only worker --sudo -- sh /root/patch";
    let next = suggested(&site.expect(line, 1).await);

    let continued = site.expect(&next[0].replace("worker", "w3"), 0).await;
    site.expect("apply --only w3", 0).await;

    assert_has(&continued.stderr, "`w2` stays drained");
    assert_patched(&site, &["w3"], 1).await;
    site.on("m1", "docker node ls | grep -q 'w2 *Ready *Drain'")
        .await;
    site.on("w2", "rm /root/broken").await;
    site.expect(&next[0], 0).await;
    site.expect("plan", 0).await;
}

#[tokio::test(start_paused = true)]
async fn scheduled_shutdown_stops_the_run_and_the_suggested_commands_reboot() {
    let site = site(&["m1", "m2", "m3"]).await;
    site.make_leader("m3");
    let before = boot_ids(&site);

    let line = "roll --yes --sudo -- timeout 9 shutdown -r +30";
    let ran = site.expect(line, 1).await;

    assert_has(&ran.stderr, "the command mentions `shutdown`");
    assert_has(&ran.stderr, "m1: the command has scheduled a shutdown");
    let next = "roll --yes --resume --reboot --sudo -- timeout 9 shutdown -r +30";
    assert_eq!(suggested(&ran), [next]);
    site.expect_refusal(&next.replace(" --reboot", ""), "add `--reboot`")
        .await;
    site.expect(next, 0).await;
    assert_eq!(rebooted(&site, &before), ["m1", "m2", "m3"]);
}

#[tokio::test(start_paused = true)]
async fn earlier_shutdown_only_warns_and_can_be_cancelled() {
    let site = site(&["m1"]).await;
    site.on("m1", "/usr/sbin/shutdown -r +30").await;
    let before = boot_ids(&site);

    let patched = site.expect("roll --yes --sudo -- sh /root/patch", 0).await;
    let cancelled = site.expect("roll --yes --sudo -- shutdown -c", 0).await;

    assert_has(&patched.stderr, "was already scheduled");
    assert!(!cancelled.stderr.contains("WARN"), "{}", cancelled.stderr);
    tokio::time::sleep(Duration::from_mins(35)).await;
    assert_eq!(boot_ids(&site), before);
}

#[tokio::test(start_paused = true)]
async fn timer_that_reboots_stops_the_run_unless_the_check_is_skipped() {
    let site = site(&["m1"]).await;
    let timer = r#"mkdir -p /run/systemd/transient; cd /run/systemd/transient; : >run-$1.timer
                   echo ExecStart=\"/usr/bin/systemctl\" \"$2\" >run-$1.service"#;
    site.on("m1", &format!("echo '{timer}' >/root/timer")).await;
    let roll = |flags, timer| format!("roll --yes {flags} -- sh /root/timer {timer}");

    site.expect(&roll("--sudo", "a daemon-reload"), 0).await;
    let stopped = site.expect(&roll("--sudo", "b reboot"), 1).await;
    let flags = "--sudo --skip-check scheduled-shutdown,failed-command";
    site.expect(&roll(flags, "c reboot"), 0).await;

    assert_has(&stopped.stderr, "`systemctl stop run-b.timer`");
}

#[tokio::test(start_paused = true)]
async fn stops_at_the_first_engine_that_leaves_its_channel() {
    let site = site(&["m1", "w1", "w2"]).await;
    let upgrade = "sed -i s/stable-25.0/stable-26.1/ /etc/apt/sources.list.d/mirantis.sources
                   apt-get update && apt-get -y install docker-ee docker-ee-cli";
    for name in ["w1", "w2"] {
        site.on(name, &format!("echo '{upgrade}' >>/root/patch"))
            .await;
    }
    let before = boot_ids(&site);

    let line = "roll --yes --only worker --reboot --sudo -- sh /root/patch";
    let ran = site.expect(line, 1).await;

    assert_has(&ran.stderr, "outside the channel `stable-25.0`");
    assert_patched(&site, &["w2"], 0).await;
    assert_eq!(boot_ids(&site), before);
    assert_eq!(suggested(&ran), ["status"]);
    let skipping = line.replace("--yes", "--yes --skip-check engine-channel");
    site.expect(&skipping, 0).await;
}

#[tokio::test(start_paused = true)]
async fn ctrl_c_finishes_the_current_host_and_names_the_others() {
    let site = site(&ALL).await;
    let (sender, signals) = unbounded_channel();
    let given = Given {
        signals: Some(signals),
        ..Given::default()
    };
    let interrupt = async {
        while site
            .fleet
            .run_script(site.id("w1"), "test -s /root/patched")
            .await
            != 0
        {
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
        sender.send(2).unwrap();
    };

    let line = "roll --yes --reboot --sudo -- sh /root/patch";
    let (ran, ()) = tokio::join!(site.expect_with(given, line, 130), interrupt);

    let rest = "roll --yes --resume --reboot --sudo -- sh /root/patch";
    assert_has(&ran.stderr, "The roll is unfinished on w2, w3, w4.");
    assert_eq!(suggested(&ran), [rest], "{}", ran.stderr);
    assert!(!ran.stderr.contains("repeat with"), "{}", ran.stderr);
    site.expect("plan", 0).await;
}

#[tokio::test(start_paused = true)]
async fn command_is_not_repeated_after_a_lost_connection() {
    let site = site(&["m1", "w1"]).await;
    site.on("w1", "echo sleep 60 >>/root/patch").await;
    let cut = async {
        while site
            .fleet
            .run_script(site.id("w1"), "test -s /root/patched")
            .await
            != 0
        {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        let now = Trigger::At(site.fleet.elapsed());
        site.fleet.schedule_fault(site.id("w1"), now, Fault::Cut);
    };

    let line = "roll --yes --only worker --sudo -- sh /root/patch";
    let (ran, ()) = tokio::join!(site.expect(line, 1), cut);

    assert_has(&ran.stderr, "the result of the command is unknown");
    assert_patched(&site, &["w1"], 1).await;
    assert_patched(&site, &["m1"], 0).await;
}

#[tokio::test(start_paused = true)]
async fn manager_is_not_rebooted_if_another_fails_during_its_command() {
    let site = site(&["m1", "m2", "m3"]).await;
    site.on("m1", "echo sleep 300 >>/root/patch").await;
    let before = boot_ids(&site);
    let soon = Trigger::At(site.fleet.elapsed() + Duration::from_secs(100));
    site.fleet
        .schedule_fault(site.id("m2"), soon, Fault::PowerOff(None));

    let ran = site
        .expect("roll --yes --only m1 --reboot --sudo -- sh /root/patch", 1)
        .await;

    assert_has(
        &ran.stderr,
        "refusing to reboot the host: only 1 of 3 managers",
    );
    assert_eq!(rebooted(&site, &before), [""; 0]);
    site.fleet.power_on(site.id("m2")).await;
    settle().await;
    site.expect(&suggested(&ran)[0], 0).await;
    assert_eq!(rebooted(&site, &before), ["m1", "m2"]);
    assert_patched(&site, &["m1"], 1).await;
}

#[tokio::test(start_paused = true)]
async fn a_host_that_stays_down_stops_the_run() {
    let site = site(&["m1", "w1", "w2"]).await;
    let never = Duration::from_hours(24);
    site.fleet
        .host(site.id("w1"), |host| host.boot_time = never);
    let before = boot_ids(&site);

    let ran = site.expect("roll --yes --reboot --only w*", 1).await;

    assert_has(&ran.stderr, "the host to be back after its reboot");
    assert_eq!(rebooted(&site, &before), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn hosts_that_are_down_count_although_they_are_not_selected() {
    let site = site(&["m1", "m2", "m3", "w1", "w2"]).await;
    site.fleet.power_off(site.id("m3"));
    site.fleet.power_off(site.id("w2"));
    settle().await;

    site.expect_refusal("roll --yes --reboot --only m1", "only 1 of 3 managers")
        .await;
    site.expect_refusal("roll --yes --reboot --only w1", "1 host is down (w2)")
        .await;
    site.expect("roll --yes --reboot --only w1 --concurrency 2", 0)
        .await;
}

#[tokio::test(start_paused = true)]
async fn managers_with_autolock_are_not_rebooted() {
    let site = site(&["m1", "m2", "m3", "w1"]).await;
    site.on("m1", "docker swarm update --autolock=true").await;
    let before = boot_ids(&site);

    site.expect_refusal("roll --yes --reboot", "autolock enabled")
        .await;
    site.expect("roll --yes --reboot --only !manager", 0).await;

    assert_eq!(rebooted(&site, &before), ["w1"]);
}

#[tokio::test(start_paused = true)]
async fn a_command_that_locks_a_manager_stops_the_run() {
    let site = site(&["m1", "m2", "m3"]).await;
    site.make_leader("m3");
    site.on("m1", "docker swarm update --autolock=true").await;

    let ran = site
        .expect("roll --yes --sudo -- systemctl restart docker", 1)
        .await;

    assert_has(&ran.stderr, "the swarm has autolock enabled");
    assert_has(
        &ran.stderr,
        "m1: the swarm of the node is in the state `locked`",
    );
    assert_has(&ran.stderr, "The roll is unfinished on m1, m2, m3.");
    site.on("m2", "docker node ls").await;
}

#[tokio::test(start_paused = true)]
async fn no_manager_is_rolled_while_mke_is_unhealthy_on_another() {
    let site = site(&["m1", "m2", "m3"]).await;
    let answer = ApiResponse {
        status: 500,
        text: String::new(),
    };
    let fault = Fault::ApiAnswers("/_ping".to_owned(), answer, None);
    let now = Trigger::At(site.fleet.elapsed());
    site.fleet.schedule_fault(site.id("m3"), now, fault);
    settle().await;

    site.expect_refusal("roll --yes --reboot", "MKE is not healthy: m3")
        .await;
    site.expect("roll --dry-run --reboot --only m3", 3).await;
}

#[tokio::test(start_paused = true)]
async fn never_reboots_the_machine_that_runs_launchpad() {
    let site = site(&["m1", "w1"]).await;
    let on_worker = || Given {
        boot_id: Some(boot_ids(&site)["w1"].clone()),
        ..Given::default()
    };

    let ran = site
        .expect_with(on_worker(), "roll --yes --reboot", 1)
        .await;

    assert_has(&ran.stderr, "w1: launchpad is running on this host");
    assert_eq!(sent(&site.fleet).1, 0);
    site.expect_with(on_worker(), "roll --yes --sudo -- sh /root/patch", 0)
        .await;
}

#[tokio::test(start_paused = true)]
async fn msr_hosts_go_one_at_a_time_whatever_the_window() {
    let mut site = site(&["m1", "r1", "r2", "r3"]).await;
    let before = boot_ids(&site);

    site.expect("roll --yes --reboot --only msr --concurrency 3", 0)
        .await;

    assert_eq!(rebooted(&site, &before), ["r1", "r2", "r3"]);
    site.fleet.power_off(site.id("r3"));
    settle().await;
    site.expect_refusal("roll --yes --reboot --only r1", "only 1 of 3 MSR replicas")
        .await;
    site.name = "other";
    site.expect_refusal("roll --yes --reboot --only m1", "`other`")
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_paused_worker_stays_paused_and_a_stopped_engine_comes_back() {
    let site = site(&["m1", "w1", "w2"]).await;
    site.on("m1", "docker node update --availability pause w1")
        .await;
    site.on("w2", "systemctl stop docker.socket docker.service")
        .await;
    settle().await;

    site.expect("roll --yes --reboot --only workers", 0).await;

    site.on("m1", "docker node ls | grep -q 'w1 *Ready *Pause'")
        .await;
    site.on("m1", "docker node ls | grep -q 'w2 *Ready *Active'")
        .await;
}

#[tokio::test(start_paused = true)]
async fn rolls_a_windows_worker() {
    let fleet = host::windows::mixed("windows-2022");
    let config = host::windows::with_windows();
    assert_eq!(run(&fleet, &config, "apply").await.status, 0);
    settle().await;
    let boot_id = || fleet.host(HostId(1), |host| host.boot_id.clone());
    let before = boot_id();

    let ran = run(&fleet, &config, "roll --yes --reboot -- hostname").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_has(&ran.stderr, "on Linux and on Windows hosts");
    assert_ne!(boot_id(), before);
    assert_eq!(fleet.not_simulated(), []);
}

#[tokio::test(start_paused = true)]
async fn next_commands_are_recorded_without_secrets() {
    let fleet = installed().await;
    let line = format!("roll --yes --output json --notify true -- false {PASSWORD}");

    let ran = run(&fleet, CONFIG, &line).await;

    let rest = "launchpad roll --yes --resume -- false '[REDACTED]'";
    let result: serde_json::Value = serde_json::from_str(&ran.stdout).unwrap();
    assert_eq!(result["next"][0]["command"], rest, "{result}");
    assert_has(&ran.log(), rest);
    assert_has(&ran.stderr, "repeat your original command with `--resume`.");
    assert!(!ran.stderr.contains(PASSWORD), "{}", ran.stderr);
    fleet.forget_counts();
    let pasted = run(&fleet, CONFIG, &rest["launchpad ".len()..]).await;
    assert_eq!((pasted.status, sent(&fleet).0), (2, 0), "{}", pasted.stderr);
    let reported = run_in(ran.home, &fleet, CONFIG, "report").await;
    let files = reported.files();
    assert_has(
        &files[Path::new(reported.stdout.trim())],
        "--yes --resume -- false",
    );
    assert!(files.values().all(|text| !text.contains(PASSWORD)));
}
