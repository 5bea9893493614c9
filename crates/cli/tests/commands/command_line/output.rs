//! Tests `--quiet`, `--color`, the JSON result of a run, and the width of the output.

use serde_json::Value;

use crate::harness::{move_in, run_judged, world};
use crate::*;

fn json(ran: &Ran) -> Value {
    serde_json::from_str(&ran.stdout).unwrap_or_else(|_| panic!("{}", ran.transcript()))
}

#[tokio::test(start_paused = true)]
async fn runs_print_their_result_and_plan_as_json() {
    let fleet = bare();
    let planned = run(&fleet, CONFIG, "apply --dry-run --output json").await;

    let applied = run(&fleet, CONFIG, "apply --output json").await;
    let saved = run(&fleet, CONFIG, "backup --output json").await;
    let rolled = run(&fleet, CONFIG, "roll --yes --output json -- true").await;
    let reset = run(&fleet, CONFIG, "reset --force --output json").await;

    let steps = |plan: &Value| plan["steps"].as_array().unwrap().len();
    assert_eq!(steps(&json(&applied)["plan"]), steps(&json(&planned)));
    assert_eq!(json(&saved)["backups"].as_array().unwrap().len(), 1);
    for (ran, command) in [
        (applied, "apply"),
        (saved, "backup"),
        (rolled, "roll"),
        (reset, "reset"),
    ] {
        let result = json(&ran);
        assert_eq!(result["command"], command);
        assert_eq!(result["result"], "done", "{result}");
        assert_eq!(result["status"], 0);
        assert!(result["steps_done"].as_u64() > Some(0), "{result}");
        assert!(!ran.stdout.contains(PASSWORD));
    }
}

#[tokio::test(start_paused = true)]
async fn a_failed_run_prints_its_failures_as_json() {
    let fleet = bare();
    fleet.power_off(HostId(1));

    let ran = run(&fleet, CONFIG, "apply --output json").await;

    let result = json(&ran);
    assert_eq!(ran.status, 1);
    assert_eq!(result["result"], "failed");
    assert_eq!(result["failures"][0]["host"], "10.77.1.11");
    assert_eq!(result["plan"], Value::Null);
}

#[tokio::test(start_paused = true)]
async fn quiet_hides_progress_but_not_errors() {
    let fleet = bare();
    let config = CONFIG.replace("stable-20.10", "stable-25.0");
    fleet.add_engine_repository("https://repos.mirantis.com", "stable-25.0");

    let installed = run(&fleet, &config, "-q apply").await;
    let valid = run(&fleet, &config, "validate --quiet").await;
    fleet.power_off(HostId(1));
    let failed = run(&fleet, &config, "apply -q").await;

    assert_eq!((installed.status, installed.stderr.as_str()), (0, ""));
    assert!(installed.log().contains("Install MKE: done"));
    assert_eq!((valid.status, valid.stderr.as_str()), (0, ""));
    assert!(
        failed.stderr.contains("ERROR 10.77.1.11"),
        "{}",
        failed.stderr
    );
    assert!(!failed.stderr.contains("INFO"), "{}", failed.stderr);
}

#[tokio::test(start_paused = true)]
async fn color_overrides_the_detection_of_a_terminal() {
    for (line, is_coloured) in [
        ("plan", false),
        ("plan --color never", false),
        ("plan --color=always", true),
        ("--color always plan", true),
    ] {
        let ran = run(&bare(), CONFIG, line).await;
        let refused = run(&bare(), "kind: none", line).await;

        assert_eq!(ran.stdout.contains('\u{1b}'), is_coloured, "{line}");
        assert_eq!(refused.stderr.contains('\u{1b}'), is_coloured, "{line}");
    }
}

#[tokio::test(start_paused = true)]
async fn plan_warns_while_another_run_holds_the_lock() {
    let fleet = installed().await;
    let record = r#"{"run_id":"1","owner":"anna@ci","command":"apply","started_at":"noon"}"#;
    let lock = format!("mkdir -p /run/launchpad/lock; echo '{record}' >/run/launchpad/lock/record");
    on_all(&fleet, &lock).await;

    let during = run(&fleet, CONFIG, "plan").await;
    tokio::time::sleep(phase::lock::STALE_AFTER * 2).await;
    let after = run(&fleet, CONFIG, "plan").await;

    let warning = "WARN  `anna@ci` has been running `launchpad apply` on this cluster since noon";
    assert!(during.stderr.contains(warning), "{}", during.stderr);
    assert!(!after.stderr.contains("anna"), "{}", after.stderr);
}

#[tokio::test]
async fn an_unset_secret_is_shown_by_name_and_gets_no_default() {
    let config = CONFIG.replace("${PASSWORD}", "${UNSET}");

    let error = run(&empty_fleet(), &config, "validate").await.stderr;

    assert!(error.contains("adminPassword: ${UNSET}"), "{error}");
    assert!(error.contains("`export UNSET=…`"), "{error}");
    assert!(!error.contains(":-default"), "{error}");
}

#[tokio::test]
async fn the_help_of_every_command_fits_80_columns() {
    let list = run(&empty_fleet(), CONFIG, "--help").await.stdout;
    let rows = list.lines().filter_map(|line| line.strip_prefix("  "));
    let names = rows.filter_map(|row| row.split(' ').next());
    let names: Vec<&str> = names
        .filter(|name| name.starts_with(char::is_lowercase))
        .collect();
    assert!(names.contains(&"apply"), "{list}");

    for name in names {
        let help = run(&empty_fleet(), CONFIG, &format!("help {name}"))
            .await
            .stdout;

        assert!(help.contains("--quiet") || name == "help", "{help}");
        assert_eq!(help.lines().find(|it| it.chars().count() > 80), None);
    }
}

#[tokio::test]
async fn the_short_help_of_apply_and_plan_leaves_rare_flags_to_the_long_help() {
    for name in ["apply", "plan"] {
        let short = run(&empty_fleet(), CONFIG, &format!("{name} -h"))
            .await
            .stdout;
        let long = run(&empty_fleet(), CONFIG, &format!("{name} --help"))
            .await
            .stdout;

        assert!(short.lines().count() <= 48, "{short}");
        assert!(
            short.contains("--only") && short.contains("see more with '--help'"),
            "{short}"
        );
        assert!(
            !short.contains("--rename") && long.contains("--rename"),
            "{long}"
        );
    }
}

/// Returns what a command prints on a terminal of 80 columns, without colours.
async fn on_terminal(fleet: &Fleet, config: &str, line: &str) -> String {
    let home = tempfile::tempdir().unwrap();
    std::fs::write(home.path().join("launchpad.yaml"), config).unwrap();
    let screen = Capture::default();
    let mut world = world(fleet, 1, &screen, &screen);
    move_in(&mut world, home.path(), home.path());
    (world.stdout.is_terminal, world.stderr.is_terminal) = (true, true);
    // Without live lines, as in a rehearsal.
    world.environment = [("PASSWORD", PASSWORD), ("TERM", "dumb")]
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .into();
    let words = Vec::from_iter(["--color=never"].into_iter().chain(line.split(' ')));
    run_judged(fleet, world, &words).await.unwrap();
    screen.text()
}

#[tokio::test(start_paused = true)]
async fn tables_and_messages_fit_a_terminal() {
    let fleet = installed().await;
    let name = "- role: worker\n    name: a-worker-in-the-second-data-centre";
    let config = CONFIG.replace("- role: worker", name);
    let config = config.replace(
        "- role: manager",
        "- role: manager\n    name: the-only-manager-of-this-cluster",
    );

    for (line, part) in [
        ("plan --path 3.9.7", "the-only-manager-of-this-cluster"),
        ("describe hosts", "10.77.1.11"),
        ("check ssh", "a-worker-in-the-second-data-centre"),
        ("explain", "LP-C0039"),
        ("explain LP-C0025", "\n\nRight:\n\n    "),
        ("restore backup", "\n  "),
    ] {
        let text = on_terminal(&fleet, &config, &format!("-q {line}")).await;

        assert!(text.contains(part), "{line}: {text}");
        assert!(text.lines().all(|it| it.chars().count() <= 80), "{text}");
    }
}

/// Returns the lines that are too wide, except commands and paths.
fn too_wide(text: &str) -> Vec<&str> {
    let is_copied = |line: &str| {
        let labels = ["  command: ", "  log: ", "  repeat with: "];
        labels.iter().any(|label| line.contains(label))
    };
    let wide = text.lines().filter(|line| line.chars().count() > 80);
    wide.filter(|line| !is_copied(line)).collect()
}

#[tokio::test(start_paused = true)]
async fn stamped_lines_and_quoted_output_fit_a_terminal() {
    let words = "word ".repeat(30);
    let hook =
        format!("role: worker\n    hooks: {{apply: {{after: ['echo {words}end >&2; false']}}}}");
    let config = CONFIG.replace("role: worker", &hook);

    let text = on_terminal(&bare(), &config, "apply").await;

    assert!(text.contains("| word word"), "{text}");
    assert!(text.contains("word end\n"), "{text}");
    assert_eq!(too_wide(&text), [""; 0], "{text}");
}

#[tokio::test]
async fn quoted_configuration_fits_80_columns() {
    let labels = format!("labels: {{a: {}}}", "b".repeat(80));
    let host = format!(
        "- {{{labels}, role: wroker, ssh: {{address: 10.0.0.1}}, name: {}}}",
        "c".repeat(60)
    );
    let config = CONFIG.replace("  mcr:", &format!("  {host}\n  mcr:"));

    let text = on_terminal(&empty_fleet(), &config, "validate").await;

    assert!(text.contains("role: wroker"), "{text}");
    assert_eq!(too_wide(&text), [""; 0], "{text}");
}

#[tokio::test]
async fn indentation_after_a_secret_is_not_redacted() {
    let hooks = "    hooks:\n      apply:\n        before:\n        - |\n          \
                 login --password hunter2\n        role: x\n  mcr:";
    let config = CONFIG.replace("  mcr:", hooks);

    let error = run(&empty_fleet(), &config, "validate").await.stderr;

    assert!(error.contains("|         role: "), "{error}");
    assert!(!error.contains("hunter2"), "{error}");
}

#[tokio::test]
async fn file_of_init_fits_80_columns() {
    for line in ["init", "init --hosts 10.0.0.1-10.0.0.5 --mke-version 4.0.1"] {
        let ran = run(&empty_fleet(), CONFIG, line).await;

        assert!(ran.stdout.contains("TODO"), "{}", ran.stderr);
        assert_eq!(too_wide(&ran.stdout), [""; 0]);
    }
}

#[tokio::test]
async fn init_does_not_take_an_address_for_a_version() {
    for version in ["10.0.0.11", "10.0.0.11-10.0.0.15"] {
        let line = format!("init --mke-version {version}");

        let ran = run(&empty_fleet(), CONFIG, &line).await;

        assert_eq!(ran.status, 2, "{}", ran.stdout);
        assert!(
            ran.stderr.contains("is not a full version"),
            "{}",
            ran.stderr
        );
    }
}

#[tokio::test(start_paused = true)]
async fn list_of_backups_fits_80_columns() {
    let fleet = installed().await;
    let made = run(&fleet, CONFIG, "backup").await;

    let listed = run_in(made.home, &fleet, CONFIG, "backup list").await;

    let lines: Vec<&str> = listed.stdout.lines().collect();
    assert_eq!(
        format!("{}{}", lines[0], lines[1].trim()),
        made.stdout.trim()
    );
    assert!(
        lines[2].ends_with("Z  MKE: 3.8.8  parts: MKE,swarm"),
        "{lines:?}"
    );
    assert_eq!(too_wide(&lines[1..].join("\n")), [""; 0]);
}

#[tokio::test]
async fn runs_are_listed_with_their_whole_command() {
    let home = tempfile::tempdir().unwrap();
    let runs = home
        .path()
        .join(".mirantis-launchpad/cluster/my-cluster/runs");
    std::fs::create_dir_all(runs.join("20260101T000000Z-rehearse-apply-0000beef")).unwrap();

    let listed = run_in(home, &empty_fleet(), CONFIG, "runs --all").await;

    let table = listed.stdout;
    assert!(table.contains("rehearse-apply  my-cluster"), "{table}");
    // On a narrow terminal, the last two columns form a second table.
    let (first_columns, _) = table.split_once("  OPERATOR").unwrap();
    assert_eq!(too_wide(first_columns), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn quiet_leaves_only_results_and_warnings() {
    let fleet = installed().await;
    let old = CONFIG.replace("v1.6", "v1.5");

    let migrated = run(&fleet, &old, "migrate -q --write").await;
    let current = run(&fleet, CONFIG, "migrate -q").await;
    let bundle = run(&fleet, CONFIG, "client-config -q").await;

    assert_eq!(migrated.status, 0, "{}", migrated.stderr);
    let is_warning = |line: &&str| line.starts_with("warning: ") || line.starts_with("  hint: ");
    assert_eq!(migrated.stderr.lines().find(|it| !is_warning(it)), None);
    assert_eq!((&*current.stdout, &*current.stderr), (CONFIG, ""));
    assert!(
        Path::new(bundle.stdout.trim()).is_dir(),
        "{}",
        bundle.stdout
    );
}
