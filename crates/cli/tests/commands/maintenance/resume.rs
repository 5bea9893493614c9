//! Tests what the cluster remembers of an unfinished `roll`. Each run has an empty home directory.

use std::time::Duration;

use insta::assert_snapshot;

use super::roll::{boot_ids, rebooted, suggested};
use crate::Given;
use crate::site::kind::Kind;
use crate::site::{Site, assert_has, settle};

const HOSTS: &[&str] = &["m1", "m2", "m3", "w1", "w2"];
const ROLL: &str = "roll --yes --reboot --sudo -- sh /root/patch";
const RESUME: &str = "roll --yes --resume --reboot --sudo -- sh /root/patch";

/// Installs a swarm whose hosts count the runs of `/root/patch`. The script fails on `broken`.
async fn site(names: &[&'static str], broken: &[&str]) -> Site {
    let site = Site::installed_as(Kind::Debian12, names, &[], &[]).await;
    site.make_leader("m1");
    for name in names {
        let patch = "echo x >>/root/patched; test ! -e /root/broken";
        let script = format!(": >/root/patched; echo '{patch}' >/root/patch");
        site.on(name, &script).await;
    }
    for name in broken {
        site.on(name, "touch /root/broken").await;
    }
    site
}

/// Returns how often each host has run the command, in the order of their names.
fn runs(site: &Site) -> Vec<usize> {
    let count = |name: &&str| {
        let text = site.fleet.host(site.id(name), |host| {
            host.files.text("/root/patched").unwrap_or_default()
        });
        text.lines().count()
    };
    site.hosts.keys().map(count).collect()
}

async fn assert_drained(site: &Site, name: &str) {
    let script = format!("docker node ls | grep -q '{name} .*Drain'");
    site.on("m1", &script).await;
}

async fn assert_no_trace(site: &Site) {
    let labels = "launchpad.(roll|failed|drained)";
    let script = format!("! docker node inspect $(docker node ls -q) | grep -E '{labels}'");
    site.on("m1", &script).await;
}

/// Kills a run when `moment` has come, and waits until its lock has expired.
pub(crate) async fn kill(site: &Site, line: &str, moment: impl Fn() -> bool) {
    let has_come = async {
        while !moment() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    tokio::select! {
        ran = site.expect(line, 0) => panic!("the run has ended:\n{}", ran.stderr),
        () = has_come => {}
    }
    tokio::time::sleep(Duration::from_secs(120)).await;
}

#[tokio::test(start_paused = true)]
async fn status_names_the_unfinished_hosts_and_resume_changes_only_them() {
    let site = site(HOSTS, &["w1"]).await;
    site.expect(ROLL, 1).await;
    let status = site.expect("status", 1).await;
    site.on("w1", "rm /root/broken").await;
    let before = boot_ids(&site);

    let resumed = site.expect(RESUME, 0).await;

    assert_snapshot!(format!("{}\n{}", status.transcript(), resumed.transcript()));
    assert_eq!(rebooted(&site, &before), ["w1", "w2"]);
    assert_eq!(runs(&site), [1, 1, 1, 2, 1]);
    assert_no_trace(&site).await;
    site.expect_refusal(RESUME, "nothing to resume").await;
}

#[tokio::test(start_paused = true)]
async fn status_names_a_failing_service_before_it_offers_to_resume() {
    let site = site(HOSTS, &["w1"]).await;
    site.expect(ROLL, 1).await;
    let create = "docker service create --detach --name api --constraint node.hostname==w1 nginx";
    site.on("m1", create).await;

    tokio::time::sleep(Duration::from_mins(3)).await;

    let status = site.expect("status", 1).await.stdout;

    let (before, _) = status.split_once("[failed-command]").unwrap();
    assert_has(before, "api (0/1)");
}

#[tokio::test(start_paused = true)]
async fn a_repetition_warns_and_starts_with_the_failed_host_which_stays_drained() {
    let site = site(HOSTS, &["w1"]).await;
    site.expect(ROLL, 1).await;
    let before = boot_ids(&site);

    let repeated = site.expect(ROLL, 1).await;

    assert_has(&repeated.stderr, "This run starts over");
    assert_has(&repeated.stderr, "add `--resume`");
    assert!(!repeated.stderr.contains("return nodes to service"));
    assert_drained(&site, "w1").await;
    assert_eq!(runs(&site), [1, 1, 1, 2, 0]);
    assert_eq!(rebooted(&site, &before), [""; 0]);
    site.on("w1", "rm /root/broken").await;
    site.expect(ROLL, 0).await;
    assert_eq!(runs(&site), [2, 2, 2, 3, 1]);
    assert_no_trace(&site).await;
}

#[tokio::test(start_paused = true)]
async fn a_reboot_during_which_the_run_was_killed_is_not_repeated() {
    let site = site(HOSTS, &[]).await;
    let start = boot_ids(&site);
    kill(&site, ROLL, || !rebooted(&site, &start).is_empty()).await;
    let before = boot_ids(&site);

    let resumed = site.expect(RESUME, 0).await;

    assert_has(&resumed.stderr, "check the node, and return it to service");
    assert_eq!(rebooted(&site, &before), ["m1", "m3", "w1", "w2"]);
    assert_eq!(runs(&site), [1; 5]);
    assert_no_trace(&site).await;
}

#[tokio::test(start_paused = true)]
async fn a_roll_that_has_labelled_only_some_nodes_is_not_resumed() {
    let site = site(HOSTS, &["w1"]).await;
    let has_label = "docker node inspect $(docker node ls -q) | grep -q launchpad.roll";
    // Only the first batch of labels is written.
    let wrapper = r#"case "$*" in *--config*) ! test -e /tmp/once || exit 7; : >/tmp/once; esac
        exec /usr/bin/curl "$@""#;
    for name in ["m1", "m2", "m3"] {
        let script = format!("echo '{wrapper}' >/usr/local/bin/curl; chmod +x /usr/local/bin/curl");
        site.on(name, &script).await;
    }
    site.on("m2", ": >/tmp/once").await;
    site.on("m3", ": >/tmp/once").await;

    let failed = site.expect(ROLL, 1).await;

    site.on("m1", has_label).await;
    assert_has(&failed.stderr, "cannot record the progress of the roll");
    assert_has(&suggested(&failed)[0], "--only w1,w2 --yes --reboot");
    site.expect_refusal(RESUME, "has not recorded all its hosts")
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_repair_keeps_the_unfinished_roll_unless_it_selects_all_its_hosts() {
    let site = site(HOSTS, &["w1"]).await;
    site.expect(ROLL, 1).await;

    let repair = "roll --yes --only w1 --sudo -- rm -f /root/broken";
    let repaired = site.expect(repair, 0).await;
    site.expect("roll --dry-run --resume --reboot -- sh /root/patch", 3)
        .await;
    let replacing = site.expect("roll --yes --only worker -- true", 0).await;

    assert!(!repaired.stderr.contains("WARN"), "{}", repaired.stderr);
    assert_has(&replacing.stderr, "this run replaces the `roll` that");
    assert_has(&replacing.stderr, "is unfinished on w1, w2");
    assert_no_trace(&site).await;
}

#[tokio::test(start_paused = true)]
async fn resume_refuses_what_would_not_complete_the_roll() {
    let site = site(HOSTS, &["w1"]).await;
    site.expect(ROLL, 1).await;

    for (line, reason) in [
        (RESUME.replace(" --reboot", ""), "add `--reboot`"),
        (RESUME.replace("patch", "other"), "had another"),
        (RESUME.replace("--yes", "--yes --only m1"), "on w1, w2"),
    ] {
        site.expect_refusal(&line, reason).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_unfinished_roll_does_not_expire() {
    let site = site(HOSTS, &["w1"]).await;
    site.expect(ROLL, 1).await;
    let age = r#"for node in w1 w2; do
        label=$(docker node inspect --format '{{range $k, $v := .Spec.Labels}}{{$k}}={{$v}}{{println}}{{end}}' $node | grep launchpad.roll)
        docker node update --label-add "$(echo "$label" | sed 's/"started_at":"20../"started_at":"2020/')" $node
    done"#;
    site.on("m1", age).await;
    site.on("w1", "rm /root/broken").await;

    site.expect(RESUME, 0).await;

    assert_eq!(runs(&site), [1, 1, 1, 2, 1]);
}

#[tokio::test(start_paused = true)]
async fn a_roll_is_resumed_with_a_corrected_secret_which_no_label_holds() {
    let site = site(&["m1", "w1"], &["w1"]).await;
    site.expect(&format!("{ROLL} --password=Walnut2024"), 1)
        .await;
    site.on("m1", "! docker node inspect m1 w1 | grep Walnut")
        .await;
    site.on("w1", "rm /root/broken").await;

    site.expect(&format!("{RESUME} --password=Hazelnut2025"), 0)
        .await;

    assert_eq!(runs(&site), [1, 2]);
}

#[tokio::test(start_paused = true)]
async fn a_corrected_secret_is_another_change_for_the_workload_rules() {
    let site = site(&["m1", "w1"], &["w1"]).await;
    let note = r#"docker node inspect w1 | grep -o 'change[\\":]*[0-9a-f]\{4\}' >>/tmp/changes"#;

    for secret in ["Walnut2024", "Walnut2024", "Hazelnut2025"] {
        let line = format!("roll --yes --only w1 --sudo -- sh /root/patch --password={secret}");
        site.expect(&line, 1).await;
        site.on("m1", note).await;
    }

    site.on("m1", "test $(uniq /tmp/changes | wc -l) = 2").await;
}

#[tokio::test(start_paused = true)]
async fn a_failed_command_of_an_earlier_release_keeps_its_node_drained() {
    let site = site(&["m1", "w1", "w2"], &["w1"]).await;
    let record = r#"{"kubernetes_name":null,"workloads":{},"is_partial":false,"change":"5d1e","has_unfinished_command":true}"#;
    let script = format!(
        "docker node update --availability drain --label-add com.mirantis.launchpad.drained=true \
         --label-add 'com.mirantis.launchpad.downtime={record}' w1"
    );
    site.on("m1", &script).await;

    site.expect(ROLL, 1).await;

    assert_eq!(runs(&site), [0, 1, 0]);
    assert_drained(&site, "w1").await;
}

#[tokio::test(start_paused = true)]
async fn a_roll_that_repairs_a_drained_node_returns_it_to_service() {
    let site = site(&["m1", "w1", "w2"], &[]).await;
    let stop = "roll --yes --only w1 --sudo -- systemctl stop docker.socket docker";
    site.expect(stop, 1).await;

    site.expect("roll --yes --only w1 --sudo -- systemctl start docker", 0)
        .await;

    assert_no_trace(&site).await;
}

#[tokio::test(start_paused = true)]
async fn resuming_with_reboots_says_that_the_finished_hosts_get_none() {
    let site = site(&["m1", "w1"], &["w1"]).await;
    site.expect(&ROLL.replace(" --reboot", ""), 1).await;

    let plan = site.expect(&RESUME.replace("--yes", "--dry-run"), 3).await;

    assert_has(&plan.stderr, "its finished hosts are not rebooted");
}

#[tokio::test(start_paused = true)]
async fn the_only_manager_may_be_stopped_by_the_command() {
    let site = site(&["m1"], &[]).await;
    let stop = "echo systemctl stop docker.socket docker >>/root/patch";
    site.on("m1", stop).await;

    let ran = site.expect(ROLL, 0).await;

    assert!(!ran.stderr.contains("WARN"), "{}", ran.stderr);
    assert_no_trace(&site).await;
}

#[tokio::test(start_paused = true)]
async fn a_live_roll_is_named_first_and_is_not_taken_for_a_leftover() {
    let site = site(&["m1", "w1", "w2"], &[]).await;
    let wait = "echo 'until test -e /tmp/done; do sleep 1; done' >>/root/patch";
    site.on("w1", wait).await;
    let colleague = async {
        site.on("w1", "until test -s /root/patched; do sleep 1; done")
            .await;
        settle().await;
        let mut printed = Vec::new();
        for (line, status) in [("plan", 3), ("apply", 1), (ROLL, 1), ("status --all", 0)] {
            let given = Given {
                run_id: Some("c011ea90"),
                ..Given::default()
            };
            let ran = site.expect_with(given, line, status).await;
            printed.push(format!("{}{}", ran.stderr, ran.stdout));
        }
        site.on("w1", "touch /tmp/done").await;
        printed
    };

    let (_, printed) = tokio::join!(site.expect(ROLL, 0), colleague);

    for text in printed {
        let is_warning = |line: &&str| line.contains("WARN") || line.starts_with("warning:");
        let first = text.lines().find(is_warning).unwrap_or_default();
        assert_has(first, "has been running `launchpad roll`");
        for leftover in ["halfway", "starts over", "[failed-command]", "`--resume`"] {
            assert!(!text.contains(leftover), "{text}");
        }
    }
}
