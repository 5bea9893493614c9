//! Tests that a failed command or hook shows the end of both output streams.

use crate::Ran;
use crate::plain_swarm::installed;
use crate::site::{Site, assert_has};

/// Fails like apt: the cause is on standard output, and only a summary is on standard error.
async fn with_failing_script() -> Site {
    let site = installed(&["m1", "w1"], &[]).await;
    let script = "#!/bin/sh\necho first-line\nseq 18\necho \"token $TOKEN\"\n\
                  echo 'cannot configure demo'\necho 'dpkg has failed' >&2\nexit 100";
    let write = format!("cat >/usr/bin/patch-host <<'END'\n{script}\nEND");
    site.on("w1", &write).await;
    site.on("w1", "chmod 755 /usr/bin/patch-host").await;
    site
}

/// Returns the lines of the errors, without their times.
fn errors(ran: &Ran) -> String {
    let lines = ran.stderr.split_inclusive('\n');
    lines
        .filter_map(|line| Some(line.split_once(" ERROR ")?.1))
        .collect()
}

const END: &str = "    | cannot configure demo\n  stderr:\n    | dpkg has failed\n";

#[tokio::test(start_paused = true)]
async fn a_failed_command_of_roll_shows_both_streams() {
    let site = with_failing_script().await;

    let ran = site.expect("roll --yes --only w1 -- patch-host", 1).await;

    assert_has(&errors(&ran), "  stdout:\n    | 1\n");
    assert_has(&errors(&ran), END);
    let shared = site.expect_after(ran, "report --out -", 0).await;
    assert!(!shared.stdout.contains("dpkg has failed"));
    let page = site
        .expect_after(shared, "report --disable-redact --out -", 0)
        .await
        .stdout;
    assert_has(&page, "cannot configure demo\ndpkg has failed\n");
}

#[tokio::test(start_paused = true)]
async fn a_failed_hook_shows_both_streams_without_secrets() {
    let mut site = with_failing_script().await;
    let keys = "environment: {TOKEN: walnut-4711-secret}, hooks: {apply: {before: [patch-host]}}";
    site.hosts.insert("w1", keys);

    let ran = site.expect("apply", 1).await;

    assert_has(&errors(&ran), "    | token [REDACTED]\n");
    assert_has(&errors(&ran), END);
    assert!(!ran.stderr.contains("walnut"), "{}", ran.stderr);
}
