//! Tests systemd's utilities.

use std::sync::Arc;
use std::time::Duration;

use fleet::systemd::Entry;

use crate::testing::{bash, fleet, host_of};

#[tokio::test(start_paused = true)]
async fn socket_activation_passes_datagrams_to_the_program() {
    let (fleet, host) = fleet();
    let script = "timeout 5 systemd-socket-activate -d --inetd -l 4789 sh -c 'exec cat >&2' &
        sleep 1
        echo one >/dev/udp/127.0.0.1/4789
        echo two >/dev/udp/127.0.0.1/4789
        wait";

    let ran = bash(&fleet, host, script).await;

    // Recorded with systemd 252.
    let expected = "Listening on [::]:4789 as 3.\nCommunication attempt on fd 3.\n\
                    Execing sh (sh -c exec cat >&2)\none\ntwo\n";
    assert_eq!((ran.stderr.as_str(), ran.status), (expected, 0));
}

#[tokio::test(start_paused = true)]
async fn a_job_continues_after_its_client_is_killed() {
    let (fleet, host) = host_of("ubuntu-22.04", |_| {});
    let script = r"printf '%s\n' '[Service]' Type=oneshot RemainAfterExit=yes 'ExecStart=/usr/bin/sleep 5' \
            >/etc/systemd/system/slow.service
        systemctl daemon-reload
        for verb in start restart reload-or-restart; do
            [ $verb != reload-or-restart ] || systemctl stop slow
            timeout 1 systemctl $verb slow; echo $?
            sleep 10
            systemctl is-active slow
        done";

    let ran = bash(&fleet, host, script).await;

    assert_eq!(ran.stdout, "124\nactive\n".repeat(3), "{ran:?}");
}

#[tokio::test(start_paused = true)]
async fn a_port_can_be_dialled_while_a_process_listens() {
    let (fleet, host) = fleet();
    let script = "timeout 5 systemd-socket-activate -l 2377 -l 443 sleep 60 2>/dev/null &
        sleep 1
        systemd-socket-activate -l 443 true
        for port in 2377 443 443 22; do : >/dev/tcp/127.0.0.1/$port && echo $port; done
        wait
        : >/dev/tcp/127.0.0.1/443 || echo gone";

    let ran = bash(&fleet, host, script).await;

    // Recorded with systemd 252 and bash 5.2.
    let refused = "bash: connect: Connection refused\nbash: /dev/tcp/127.0.0.1/";
    assert_eq!(ran.stdout, "2377\n443\n443\ngone\n");
    assert_eq!(
        ran.stderr,
        format!(
            "Failed to listen on [::]:443: Address already in use\nFailed to open '443': Address \
             already in use\n{refused}22: Connection refused\n{refused}443: Connection refused\n"
        )
    );
}

#[tokio::test(start_paused = true)]
async fn shutdown_waits_for_the_given_minutes() {
    let (fleet, host) = host_of("ubuntu-22.04", |_| {});
    for (time, delay) in [("0", 1), ("+0", 1), ("", 61), ("+2", 121)] {
        let before = fleet.host(host, |host| host.boot_id.clone());
        let ran = bash(&fleet, host, &format!("/usr/sbin/shutdown --reboot {time}")).await;

        assert_eq!(ran.status, 0, "{time}");
        assert!(ran.stderr.starts_with("Reboot scheduled for "), "{ran:?}");
        tokio::time::sleep(Duration::from_secs(delay - 1)).await;
        assert_eq!(fleet.host(host, |host| host.boot_id.clone()), before);
        tokio::time::sleep(Duration::from_secs(120)).await;
        assert_ne!(fleet.host(host, |host| host.boot_id.clone()), before);
    }
}

#[tokio::test(start_paused = true)]
async fn all_reboot_commands_restart_the_host() {
    for script in [
        "/usr/sbin/reboot",
        "PATH=/sbin:/bin reboot",
        "systemctl reboot",
    ] {
        for profile in ["ubuntu-22.04", "rocky-9", "sles-15.5"] {
            let (fleet, host) = host_of(profile, |_| {});
            let before = fleet.host(host, |host| host.boot_id.clone());

            let ran = bash(&fleet, host, script).await;
            tokio::time::sleep(Duration::from_secs(120)).await;

            assert_eq!(ran.status, 0, "{script}: {ran:?}");
            let after = fleet.host(host, |host| host.boot_id.clone());
            assert_ne!(after, before, "{script} {profile}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn journal_timestamps_use_the_requested_format() {
    let rows = [
        ("ubuntu-22.04", "short", "Nov 25 21:15:41"),
        ("ubuntu-22.04", "short-precise", "Nov 25 21:15:41.001234"),
        ("ubuntu-22.04", "short-iso", "2026-11-25T21:15:41+0000"),
        ("rocky-10", "short-iso", "2026-11-25T21:15:41+00:00"),
        (
            "ubuntu-22.04",
            "short-iso-precise",
            "2026-11-25T21:15:41.001234+0000",
        ),
        ("ubuntu-22.04", "short-full", "Wed 2026-11-25 21:15:41 UTC"),
        ("ubuntu-22.04", "short-unix", "1795641341.001234"),
    ];
    for (profile, style, wanted) in rows {
        let (fleet, host) = host_of(profile, |_| {});
        let entry = Entry {
            at: 1_795_641_341_001_234,
            unit: "x.service".to_owned(),
            identifier: "x".to_owned(),
            pid: 0,
            message: "done".to_owned(),
            is_error: false,
        };
        fleet.host(host, |host| {
            Arc::make_mut(&mut host.systemd.journal).add(entry)
        });

        let ran = bash(&fleet, host, &format!("journalctl -u x -o {style}")).await;

        assert!(
            ran.stdout.starts_with(&format!("{wanted} ")),
            "{profile}: {ran:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn journalctl_accepts_short_iso() {
    let (fleet, host) = host_of("ubuntu-22.04", |_| {});
    let script = "systemctl restart ssh; journalctl -u ssh -o short-iso -n 1 | cut -c 1-5,11,20-";

    let ran = bash(&fleet, host, script).await;

    assert!(ran.stdout.starts_with("2026-T+0000 u1 "), "{ran:?}");
}
