//! Tests that suggested commands work, and use the same configuration file as the original command.

use crate::*;

/// Runs a command with `--config path`, in a directory that also contains a `launchpad.yaml`.
async fn beside(fleet: &Fleet, path: &str, config: &str, words: &[&str]) -> Ran {
    let home = tempfile::tempdir().unwrap();
    let file = home.path().join("work").join(path);
    std::fs::create_dir_all(file.parent().unwrap()).unwrap();
    std::fs::write(&file, config).unwrap();
    let given = Given {
        home: Some(home),
        ..Given::default()
    };
    let words = [words, &["--config", path][..]].concat();
    let usual = if path == "launchpad.yaml" {
        config
    } else {
        CONFIG
    };
    run_words(fleet, usual, &words, given).await
}

const PATHS: [(&str, &str); 5] = [
    ("launchpad.yaml", ""),
    ("prod.yaml", " --config prod.yaml"),
    ("./sim/launchpad.yaml", " --config ./sim/launchpad.yaml"),
    ("<a>.yaml", " --config '<a>.yaml'"),
    ("two words.yaml", " --config 'two words.yaml'"),
];

#[tokio::test(start_paused = true)]
async fn apply_hint_includes_the_config_path() {
    let fleet = bare();

    for (path, flag) in PATHS {
        let ran = beside(&fleet, path, CONFIG, &["client-config"]).await;

        let hint = format!("hint: install it with `launchpad apply{flag}`\n");
        assert!(ran.stderr.contains(&hint), "{path}: {}", ran.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn migrate_hint_includes_the_config_path() {
    let older = CONFIG.replace("mke/v1.6", "mke/v1.5");

    for (path, flag) in PATHS {
        let ran = beside(&empty_fleet(), path, &older, &["validate"]).await;

        let hint = format!(
            "hint: `launchpad migrate --diff{flag}` shows the differences; `launchpad migrate \
             --write{flag}` changes the file\n"
        );
        assert!(ran.stderr.contains(&hint), "{path}: {}", ran.stderr);
    }
    let given = Given {
        stdin: older.into_bytes(),
        ..Given::default()
    };
    let piped = run_words(&empty_fleet(), CONFIG, &["validate", "-c", "-"], given).await;
    let hint = "`launchpad migrate --config -` prints it in the newest format";
    assert!(piped.stderr.contains(hint), "{}", piped.stderr);
}

#[tokio::test(start_paused = true)]
async fn validate_hint_includes_the_config_path() {
    let wrong = CONFIG.replace("stable-20.10", "../x");

    for (path, flag) in PATHS {
        let ran = beside(&bare(), path, &wrong, &["describe", "hosts"]).await;

        let told = format!("see `launchpad validate{flag}`\n");
        assert!(ran.stderr.contains(&told), "{path}: {}", ran.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn reset_hint_includes_the_config_path() {
    let hosts = installed().await;
    let stop = "docker rm -f ucp-controller ucp-proxy";
    assert_eq!(hosts.run_script(HostId(0), stop).await, 0);

    let ran = beside(&hosts, "prod.yaml", CONFIG, &["plan"]).await;

    let hint = "`launchpad reset --config prod.yaml`: it destroys the cluster";
    assert!(ran.stderr.contains(hint), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn missing_configuration_suggests_init_or_the_config_flag() {
    for command in ["plan", "describe hosts", "client-config"] {
        let line = format!("{command} --config nowhere.yaml");

        let ran = run(&empty_fleet(), CONFIG, &line).await;

        assert_eq!(ran.status, 2, "{command}");
        let hint = "\n  hint: create one with `launchpad init`, or pass `--config PATH`\n";
        assert!(ran.stderr.contains(hint), "{command}: {}", ran.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn an_install_without_credentials_leads_to_a_kubeconfig() {
    let site = site::Site::bare(&["m1", "w1"], &[]);
    let credentials = format!("adminUsername: admin, adminPassword: {}, ", site::PASSWORD);
    let config = site.config().replace(&credentials, "");
    let applied = run(&site.fleet, &config, "apply").await;
    let (_, advice) = applied.stderr.split_once("next: ").unwrap();
    let (keys, command) = advice.split_once("then: launchpad ").unwrap();
    let mut files = applied.files().into_iter();
    let (_, password) = files
        .find(|(path, _)| path.ends_with("admin-password"))
        .unwrap();
    let login = format!(
        "mke: {{adminUsername: admin, adminPassword: '{}', ",
        password.trim()
    );

    let ran = run(
        &site.fleet,
        &config.replace("mke: {", &login),
        command.trim(),
    )
    .await;

    site::assert_has(
        keys,
        "`spec.mke.adminUsername` (by default, MKE creates `admin`) and `spec.mke.adminPassword`",
    );
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert!(ran.home.path().join(".kube/config").exists());
}

#[tokio::test(start_paused = true)]
async fn an_unchanged_plan_is_approved_once_after_a_killed_run() {
    let mut site = site::Site::installed(&["m1", "w1"], &[]).await;
    site.hosts.insert("w1", "mcrConfig: {debug: true}");
    site.on("m1", "mkdir -p /run/launchpad/lock").await;
    tokio::time::sleep(phase::lock::STALE_AFTER * 2).await;
    let given = Given {
        answer: Some("y"),
        ..Given::default()
    };

    let ran = site.expect_with(given, "apply", 0).await;

    site::assert_has(&ran.log(), "New plan");
    assert_eq!(ran.asked.matches("[y/N]").count(), 1, "{}", ran.asked);
}

#[tokio::test(start_paused = true)]
async fn the_question_after_a_backup_says_that_the_upgrade_uses_it() {
    let mut site = site::Site::installed(&["m1"], &[]).await;
    let mut ran = site.expect("backup", 0).await;
    site.mke = "3.8.12";

    for (line, text) in [
        ("apply", "Using the recent backup"),
        ("apply --no-backup", "without a backup"),
    ] {
        let given = Given {
            answer: Some("n"),
            home: Some(ran.home),
            ..Given::default()
        };
        ran = site.expect_with(given, line, 1).await;

        site::assert_has(&ran.asked, text);
    }
}
