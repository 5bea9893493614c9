//! Tests the commands that report a host's status.

use crate::testing::{self, CommandOutput};

async fn on_ubuntu(script: &str) -> CommandOutput {
    let (fleet, host) = testing::host_of("ubuntu-22.04", |_| {});
    testing::bash(&fleet, host, script).await
}

#[tokio::test(start_paused = true)]
async fn uptime_reports_load_and_boot_time() {
    let ran = on_ubuntu("uptime; uptime -s").await;

    assert!(
        ran.stdout.contains(" up ") && !ran.stdout.contains(" days"),
        "{ran:?}"
    );
    assert!(
        ran.stdout
            .contains(",  0 users,  load average: 0.08, 0.03, 0.01\n2026-"),
        "{ran:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn cpu_and_memory_output_matches_proc() {
    let ran = on_ubuntu(
        "[ $(lscpu | sed -n 's/^CPU(s): *//p') = $(nproc) ] && echo same; \
         vmstat -s | grep -c \"$(sed -n 's/MemTotal: *//p' /proc/meminfo | tr -d ' kB') K total memory\"",
    )
    .await;

    assert_eq!(ran.stdout, "same\n1\n", "{ran:?}");
}

#[tokio::test(start_paused = true)]
async fn logins_are_not_recorded() {
    let ran = on_ubuntu("lastlog -u root; lastlog -u nobody-at-all; last; lastb").await;

    assert!(
        ran.stdout
            .ends_with("root                                       **Never logged in**\n")
    );
    assert_eq!(
        ran.stderr,
        "lastlog: Unknown user or range: nobody-at-all\n\
         last: cannot open /var/log/wtmp: No such file or directory\n\
         lastb: cannot open /var/log/btmp: No such file or directory\n"
    );
}

#[tokio::test(start_paused = true)]
async fn locale_prints_unset_categories_in_quotes() {
    let ran =
        on_ubuntu("unset LC_ALL; LANG=C.UTF-8 locale | grep -E 'LANG=|TIME'; locale -a").await;

    assert_eq!(
        ran.stdout, "LANG=C.UTF-8\nLC_TIME=\"C.UTF-8\"\nC\nC.utf8\nPOSIX\n",
        "{ran:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn lists_mounts_processes_and_kernel_parameters() {
    let ran = on_ubuntu(
        "awk '$5 == \"/\" {print $1, $2, $7, $8, $9}' /proc/self/mountinfo; \
         ps -eo pid,user,stat,%cpu,%mem,comm,args --no-headers | head -n 1; \
         /usr/sbin/sysctl -a | grep ^net.ipv4.ip_forward; readlink -f /etc/localtime; \
         getconf NPROCESSORS_ONLN; ip -j addr show dev eth0 | grep -o '\"local\":\"10.0.0.1\"'",
    )
    .await;

    assert!(ran.stdout.starts_with("25 1 shared:1 - "), "{ran:?}");
    assert!(ran.stdout.contains("0.0     0.0 systemd "), "{ran:?}");
    assert!(ran.stdout.contains("net.ipv4.ip_forward = "), "{ran:?}");
    assert!(
        ran.stdout
            .ends_with("/usr/share/zoneinfo/Etc/UTC\n\"local\":\"10.0.0.1\"\n"),
        "{ran:?}"
    );
    assert!(
        ran.stderr
            .contains("getconf: Unrecognized variable `NPROCESSORS_ONLN'"),
        "{ran:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn uptime_counts_in_days_hours_and_minutes() {
    let (fleet, host) = testing::host_of("ubuntu-22.04", |_| {});
    for (seconds, figures, words) in [
        (47 * 60, " up 47 min, ", "up 47 minutes\n"),
        (
            86_400 + 7_380,
            " up 1 day,  2:03, ",
            "up 1 day, 2 hours, 3 minutes\n",
        ),
    ] {
        fleet.host(host, |host| host.booted = -f64::from(seconds));

        let ran = testing::bash(&fleet, host, "uptime; uptime -p").await;

        assert!(ran.stdout.contains(figures), "{ran:?}");
        assert!(ran.stdout.ends_with(words), "{ran:?}");
    }
}
