//! A failed query must not be treated as an empty result.

use fleet::{Fleet, HostId};
use insta::assert_snapshot;

use crate::reset::cleanups::assert_succeeds;
use crate::{CONFIG, installed, run, sent};

/// Makes a program on a host fail if its arguments match a shell pattern.
pub(crate) async fn fail_program(hosts: &Fleet, host: HostId, program: &str, pattern: &str) {
    let wrapper = format!(
        "cat >/usr/local/bin/{program} <<'END'
#!/bin/sh
case \"$*\" in {pattern}) echo 'injected failure' >&2; exit 1 ;; esac
exec /usr/bin/{program} \"$@\"
END
chmod 755 /usr/local/bin/{program}"
    );
    assert_succeeds(hosts, host, &wrapper).await;
}

#[tokio::test(start_paused = true)]
async fn failed_service_query_is_not_mistaken_for_a_partial_install() {
    let hosts = installed().await;
    fail_program(&hosts, HostId(0), "curl", "*/services*").await;

    let ran = run(&hosts, CONFIG, "apply").await;

    assert_snapshot!(ran.transcript());
    assert_eq!(sent(&hosts).1, 0);
}

#[tokio::test(start_paused = true)]
async fn an_unreadable_file_is_not_overwritten() {
    for path in ["/etc/docker/daemon.json", "/etc/environment"] {
        let hosts = installed().await;
        assert_succeeds(&hosts, HostId(1), &format!("touch {path}")).await;
        fail_program(&hosts, HostId(1), "cat", path).await;
        let keys = "user: lab}\n    mcrConfig: {debug: true}\n    environment: {A: b}\n";

        let ran = run(&hosts, &CONFIG.replace("user: lab}\n", keys), "apply").await;

        assert_eq!((ran.status, sent(&hosts).1), (1, 0), "{}", ran.stderr);
        let cause = format!("cannot read {path}");
        assert!(ran.stderr.contains(&cause), "{}", ran.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn reset_fails_if_it_cannot_list_the_volumes() {
    let hosts = installed().await;
    fail_program(&hosts, HostId(1), "docker", "'volume ls'*").await;

    let ran = run(&hosts, CONFIG, "reset --force").await;

    assert_eq!(ran.status, 1, "{}", ran.stderr);
    assert!(ran.stderr.contains("injected failure"), "{}", ran.stderr);
}
