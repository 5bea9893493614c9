//! Tests that errors show their real cause and the next step.

use fleet::host::Sshd;

use crate::Given;
use crate::site::{Site, assert_has, settle};

/// Returns what is left of an output on a terminal of 80x24, above the prompt.
fn last_screen(output: &str) -> String {
    let wrapped = report::line::wrap(output, 80);
    let rows = Vec::from_iter(wrapped.lines());
    rows[rows.len().saturating_sub(23)..].join("\n")
}

#[tokio::test(start_paused = true)]
async fn a_failed_engine_start_fits_the_last_screen() {
    let mut site = Site::installed(&["m1", "w1"], &[]).await;
    site.hosts
        .insert("w1", "mcrConfig: {log-opts: {max-files: '3'}}");

    let ran = site.expect("apply", 1).await;

    let screen = last_screen(&ran.stderr);
    for part in [
        "w1: the engine does not start",
        "[engine-start]",
        "unknown log opt",
        "hint: change `log-opts`",
    ] {
        assert_has(&screen, part);
    }
    assert!(!ran.stderr.contains("level=info"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn a_refused_login_has_an_id_and_names_the_missing_user() {
    let mut site = Site::bare(&["m1"], &[]);
    site.edits.push((", user: lab", ""));
    site.fleet
        .host(site.id("m1"), |host| host.sshd = Sshd::Rejects);

    let ran = site.refused("apply").await;

    assert_has(&ran.stderr, "cannot connect [host-not-read]");
    assert_has(&ran.stderr, "hint: set `user` of this host");
}

#[tokio::test(start_paused = true)]
async fn one_dead_host_is_one_error() {
    let site = Site::installed(&["m1", "w1"], &[]).await;
    site.fleet.power_off(site.id("w1"));
    settle().await;

    let ran = site.expect("status", 1).await;

    assert_eq!(ran.stdout.matches("error:").count(), 1, "{}", ran.stdout);
    assert_has(&ran.stdout, "its node is down");
    assert!(!ran.stdout.contains("--timeout"), "{}", ran.stdout);
}

#[tokio::test(start_paused = true)]
async fn a_rehearsal_says_that_its_bundle_is_missing() {
    let site = Site::bare(&["m1"], &[]);

    let ran = site.expect("rehearse --bundle missing.tar", 1).await;

    assert_has(&ran.stderr, "No such file");
}

#[tokio::test(start_paused = true)]
async fn a_scenario_knows_docker_hub_and_rejects_unknown_sites() {
    for (name, status, text) in [
        ("docker.io", 1, "toomanyrequests"),
        ("docker.oi", 2, "there is no site `docker.oi`"),
    ] {
        let home = tempfile::tempdir().unwrap();
        let scenario = format!("events: [{{do: site-limits, site: {name}}}]");
        std::fs::write(home.path().join("scenario.yaml"), scenario).unwrap();
        let given = Given {
            home: Some(home),
            ..Given::default()
        };

        let ran = Site::bare(&["m1"], &[])
            .expect_with(given, "rehearse --scenario ../scenario.yaml", status)
            .await;

        assert_has(&(ran.stdout + &ran.stderr), text);
    }
}

#[test]
fn text_that_was_pasted_with_its_markup_is_named_as_the_cause() {
    for (text, cause) in [
        ("```yaml\nall:\n```", "code fence"),
        ("// hosts\n{}", "`//`"),
    ] {
        assert_has(
            &config::parse_inventory(text).unwrap_err().to_string(),
            cause,
        );
    }
    let error = config::MkeSettings::parse("a =\u{a0}1").err().unwrap();
    assert_has(&error.to_string(), "no-break space");
}
