//! Tests what interrupted writes of `files` leave behind.

use fleet::fault::Trigger;

use super::*;

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn the_record_survives_a_lost_connection_at_any_command() {
    for number in 1.. {
        let mut site = Site::installed(&["m1"], &[]).await;
        let id = site.id("m1");
        site.hosts.insert(
            "m1",
            "files: [{dst: /opt/site/a, data: a}, {dst: /opt/site/b, data: b}]",
        );
        site.fleet.forget_counts();
        site.fleet
            .schedule_fault(id, Trigger::Command(id, number), Fault::Cut);

        run(&site.fleet, &site.config(), "apply").await;
        if (sent(&site.fleet).0 as u64) < number {
            return assert!(number > 5);
        }
        site.hosts.insert("m1", "");
        site.expect("apply --break-lock", 0).await;

        site.on("m1", "test ! -e /opt/site").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_killed_update_leaves_neither_a_copy_nor_an_unowned_file() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.hosts
        .insert("m1", "files: [{dst: /opt/site/a, data: old}]");
    site.expect("apply", 0).await;
    // The name of the copy has the process id of the script.
    let killer = "printf '#!/bin/sh\\ncase $2 in /opt/site/*) kill -9 $(dirname ${2##*-}) ;; esac\\n' \
                  >/usr/local/bin/chown && chmod 755 /usr/local/bin/chown";
    site.on("m1", killer).await;
    site.hosts
        .insert("m1", "files: [{dst: /opt/site/a, data: new}]");
    site.expect("apply", 1).await;
    site.on(
        "m1",
        "rm /usr/local/bin/chown && grep new /opt/site/.a.launchpad-*/a",
    )
    .await;

    site.hosts.insert("m1", "");
    site.expect("apply", 0).await;

    site.on("m1", "test ! -e /opt/site").await;
}
