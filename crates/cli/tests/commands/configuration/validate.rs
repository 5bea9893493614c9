//! Tests `validate` and `explain`, which need no hosts, and the files in docs/examples.

use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use insta::assert_snapshot;
use serde_json::{Value, json};

use crate::{CONFIG, Given, PASSWORD, Ran, empty_fleet, run, run_words, sent};

/// Runs a command with the given files in the working directory.
async fn run_beside(files: &[(&str, &str)], line: &str) -> Ran {
    let home = tempfile::tempdir().unwrap();
    let directory = home.path().join("work");
    std::fs::create_dir_all(&directory).unwrap();
    for (name, text) in files {
        std::fs::write(directory.join(name), text).unwrap();
    }
    run_at(home, line, Vec::new()).await
}

async fn run_at(home: tempfile::TempDir, line: &str, stdin: Vec<u8>) -> Ran {
    let given = Given {
        stdin,
        home: Some(home),
        ..Given::default()
    };
    let words: Vec<&str> = line.split(' ').collect();
    run_words(&empty_fleet(), CONFIG, &words, given).await
}

#[tokio::test(start_paused = true)]
async fn valid_configuration_passes_without_connecting() {
    let hosts = empty_fleet();

    let ran = run(&hosts, CONFIG, "validate").await;

    assert_eq!((ran.status, ran.stdout.as_str()), (0, ""), "{}", ran.stderr);
    assert_eq!(ran.stderr, "`launchpad.yaml` is valid\n");
    assert_eq!(sent(&hosts), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn warnings_are_shown_and_do_not_fail() {
    let config = CONFIG
        .replace("role: worker", "role: manager")
        .replace("stable-20.10", "stable");

    let ran = run(&empty_fleet(), &config, "validate").await;

    assert_snapshot!(ran.transcript());
}

#[tokio::test(start_paused = true)]
async fn reports_errors_for_every_file() {
    let wrong = CONFIG.replace("role: worker", "role: wroker");
    let files = [
        ("a.yaml", wrong.as_str()),
        ("b.yaml", "kind: mke\n"),
        ("c.yaml", CONFIG),
    ];

    let ran = run_beside(&files, "validate -c a.yaml b.yaml missing.yaml -c c.yaml").await;

    assert_snapshot!(ran.transcript());
}

#[tokio::test(start_paused = true)]
async fn json_output_lists_all_problems() {
    let keys: String = (0..30).map(|index| format!("key{index}: 1\n")).collect();
    let wrong = CONFIG.replace("role: worker", "role: wroker") + &keys;
    let files = [("a.yaml", wrong.as_str())];

    let ran = run_beside(&files, "validate --output json -c a.yaml -c launchpad.yaml").await;

    assert_eq!((ran.status, ran.stderr.as_str()), (2, ""));
    let found: Value = serde_json::from_str(&ran.stdout).unwrap();
    assert_eq!(
        found[0]["problems"][0],
        json!({
            "file": "a.yaml",
            "line": 8,
            "column": 11,
            "path": "spec.hosts[1].role",
            "severity": "error",
            "code": "LP-C0038",
            "message": "`wroker` is not a role",
            "hint": "did you mean `worker`?",
        })
    );
    assert_eq!(found[0]["problems"].as_array().unwrap().len(), 31);
    assert_eq!(
        (&found[0]["file"], &found[0]["valid"], &found[0]["errors"]),
        (&json!("a.yaml"), &json!(false), &json!(31))
    );
    assert_eq!(
        found[1],
        json!({"file": "launchpad.yaml", "valid": true, "errors": 0, "warnings": 0, "more": 0,
            "problems": []})
    );
    assert!(!ran.stdout.contains(PASSWORD), "{}", ran.stdout);
}

#[tokio::test(start_paused = true)]
async fn text_output_shows_twenty_problems_and_counts_the_rest() {
    let keys: String = (0..30).map(|index| format!("key{index}: 1\n")).collect();

    let ran = run(&empty_fleet(), &format!("{CONFIG}{keys}"), "validate").await;

    assert_eq!(ran.status, 2);
    assert_eq!(
        ran.stderr.matches("error[LP-C0032]").count(),
        20,
        "{}",
        ran.stderr
    );
    assert!(
        ran.stderr.contains("and 10 more problems"),
        "{}",
        ran.stderr
    );
    assert!(
        ran.stderr.contains("is not valid: 30 errors"),
        "{}",
        ran.stderr
    );
}

#[tokio::test(start_paused = true)]
async fn stdin_is_accepted_as_a_file_only_once() {
    let home = || tempfile::tempdir().unwrap();
    let text = CONFIG.replace("kind: mke", "kind: mkf").into_bytes();

    let ran = run_at(home(), "validate -c - launchpad.yaml", text).await;
    let twice = run_at(home(), "validate -c - -", Vec::new()).await;

    assert_snapshot!(ran.transcript());
    assert_snapshot!(twice.transcript());
}

#[tokio::test(start_paused = true)]
async fn unsupported_version_is_an_error_for_validate_and_for_plan() {
    let config = CONFIG.replace("3.8.8", "4.1.0");

    let valid = run(&empty_fleet(), &config, "validate").await;
    let planned = run(&empty_fleet(), &config, "plan").await;

    assert_snapshot!(valid.transcript());
    assert_snapshot!(planned.transcript());
}

#[tokio::test(start_paused = true)]
async fn client_config_requires_admin_credentials() {
    let config = CONFIG.replace("    adminPassword: ${PASSWORD}\n", "");

    let ran = run(&empty_fleet(), &config, "client-config").await;

    assert_snapshot!(ran.transcript());
}

#[tokio::test(start_paused = true)]
async fn configuration_that_cannot_be_simulated_has_an_error_code() {
    // One host would advertise the address of another.
    let config = CONFIG.replace(
        "- role: worker\n",
        "- role: worker\n    swarmAddress: 10.77.1.1\n",
    );

    let ran = run(&empty_fleet(), &config, "rehearse").await;

    assert_snapshot!(ran.transcript());
}

#[tokio::test(start_paused = true)]
async fn warns_about_a_world_readable_private_key() {
    let with_mode = async |mode: u32| {
        let home = tempfile::tempdir().unwrap();
        let key = home.path().join("id");
        std::fs::write(&key, "a key").unwrap();
        std::fs::set_permissions(&key, std::fs::Permissions::from_mode(mode)).unwrap();
        let config = CONFIG.replacen("user: lab", "user: lab, keyPath: ~/id", 1);
        let given = Given {
            home: Some(home),
            ..Given::default()
        };
        run_words(&empty_fleet(), &config, &["validate"], given).await
    };

    let open = with_mode(0o644).await;
    let private = with_mode(0o600).await;

    assert_snapshot!(open.transcript());
    assert_eq!(private.status, 0);
    assert_eq!(private.stderr, "`launchpad.yaml` is valid\n");
}

#[tokio::test(start_paused = true)]
async fn warns_about_a_missing_private_key() {
    let config = CONFIG.replacen("user: lab", "user: lab, keyPath: keys/gone", 1);

    let ran = run(&empty_fleet(), &config, "validate").await;

    assert_snapshot!(ran.transcript());
}

#[tokio::test(start_paused = true)]
async fn oversized_files_are_rejected_without_reading_them_fully() {
    let home = tempfile::tempdir().unwrap();
    let directory = home.path().join("work");
    std::fs::create_dir_all(&directory).unwrap();
    let large = |name: &str| {
        let file = std::fs::File::create(directory.join(name)).unwrap();
        // A sparse file that would not fit into memory.
        file.set_len(1_000_000_000_000).unwrap();
    };
    large("large.yaml");
    large("large.lic");
    let config = CONFIG.replace(
        "version: 3.8.8",
        "version: 3.8.8\n    licenseFilePath: large.lic",
    );
    std::fs::write(directory.join("names.yaml"), config).unwrap();

    let ran = run_at(home, "validate large.yaml names.yaml", Vec::new()).await;

    assert_snapshot!(ran.transcript());
}

#[tokio::test(start_paused = true)]
async fn configuration_from_a_pipe_is_read_only_once() {
    let home = tempfile::tempdir().unwrap();
    let directory = home.path().join("work");
    std::fs::create_dir_all(&directory).unwrap();
    let pipe = directory.join("pipe.yaml");
    make_pipe(&pipe);
    let writer = std::thread::spawn(move || {
        let mut file = std::fs::File::options().write(true).open(pipe).unwrap();
        file.write_all(CONFIG.as_bytes()).unwrap();
    });

    let ran = run_at(home, "validate -c pipe.yaml", Vec::new()).await;

    writer.join().unwrap();
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_eq!(ran.stderr, "`pipe.yaml` is valid\n");
}

fn make_pipe(path: &Path) {
    let status = std::process::Command::new("mkfifo").arg(path).status();
    assert!(status.unwrap().success());
}

#[tokio::test(start_paused = true)]
async fn directory_is_rejected_as_a_configuration() {
    let home = tempfile::tempdir().unwrap();
    std::fs::create_dir_all(home.path().join("work/d.yaml")).unwrap();

    let ran = run_at(home, "validate -c d.yaml", Vec::new()).await;

    assert_snapshot!(ran.transcript());
}

#[tokio::test(start_paused = true)]
async fn explain_describes_an_error_code() {
    for line in ["explain LP-C0038", "explain c38", "explain LP-C38"] {
        let ran = run(&empty_fleet(), "", line).await;

        assert_eq!((ran.status, ran.stderr.as_str()), (0, ""), "{line}");
        assert_snapshot!("explain", ran.stdout);
    }
}

#[tokio::test(start_paused = true)]
async fn unknown_code_suggests_a_similar_code() {
    for (code, near) in [
        ("LP-X0038", "did you mean `LP-C0038`? "),
        ("LP-C0300", "did you mean `LP-C0030`? "),
        ("foo", ""),
    ] {
        let ran = run(&empty_fleet(), "", &format!("explain {code}")).await;

        assert_eq!((ran.status, ran.stdout.as_str()), (2, ""));
        let expected =
            format!("error: unknown code `{code}`: {near}`launchpad explain` lists all codes\n");
        assert_eq!(ran.stderr, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn explain_lists_all_error_codes() {
    let ran = run(&empty_fleet(), "", "explain").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    // The checks and the assumptions each follow after an empty line and a heading.
    let checks = product::check_id::CheckId::ALL.len() + 2;
    let assumptions = product::assumptions::ASSUMPTIONS.len() + 2;
    assert_eq!(
        ran.stdout.lines().count(),
        config::Code::ALL.len() + 1 + checks + assumptions
    );
    assert!(
        ran.stdout
            .contains("LP-C0084  warning   the file contains a password\n"),
        "{}",
        ran.stdout
    );
}

#[tokio::test(start_paused = true)]
async fn show_secrets_applies_only_to_describe_config() {
    let shown = run(&empty_fleet(), CONFIG, "describe config --show-secrets").await;
    let refused = run(&empty_fleet(), CONFIG, "describe hosts --show-secrets").await;

    assert_eq!((shown.status, refused.status), (0, 2));
    assert!(shown.stdout.contains(PASSWORD), "{}", shown.stdout);
    assert!(
        refused.stderr.contains("describe config"),
        "{}",
        refused.stderr
    );
}

#[tokio::test(start_paused = true)]
async fn invalid_server_certificate_is_rejected_before_connecting() {
    let certificates = "caCertData: a, certData: b, keyData: c";
    let mke = CONFIG.replace(
        "version: 3.8.8\n",
        &format!(
            "version: 3.8.8\n    {}\n",
            certificates.replace(", ", "\n    ")
        ),
    );
    let msr = CONFIG
        .replace("role: worker", "role: msr")
        .replace("kind: mke", "kind: mke+msr")
        + &format!("  msr: {{version: 2.9.28, {certificates}}}\n");

    for (config, place) in [(mke, "spec.mke.certData"), (msr, "spec.msr.certData")] {
        for (line, status) in [
            ("validate", 2),
            ("apply", 2),
            ("reset --dry-run --force", 1),
        ] {
            let hosts = empty_fleet();
            let ran = run(&hosts, &config, line).await;

            assert_eq!(ran.status, status, "{line}: {}", ran.stderr);
            let is_told = ran.stderr.contains("LP-C0094") && ran.stderr.contains(place);
            assert_eq!(is_told, status == 2, "{line}: {}", ran.stderr);
            assert_eq!(sent(&hosts), (0, 0));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn messages_name_what_is_wrong() {
    let pem = "--force-minimums]\n    upgradeFlags:\n    - --ca=-----BEGIN CERTIFICATE-----\n\
               MIIBszCCAVmgAwIBAgIUQ2VydGlmaWNhdGVCb2R5T25l\nMIIBszCCAVmgAwIBAgIUQ2VydGlmaWNhdGVCb2R5VHdv\n\
               -----END CERTIFICATE-----";
    let mut transcripts = Vec::new();
    for (from, to) in [
        ("10.77.1.11", "10.77.1.1"),
        ("kind: mke", "kind: mkee"),
        ("/mke/v1.6", "/v1.4"),
        ("--force-minimums]", pem),
        ("${PASSWORD}", "\"start-${UNSET}\""),
    ] {
        let ran = run(&crate::bare(), &CONFIG.replace(from, to), "validate").await;
        transcripts.push(ran.transcript());
    }

    insta::assert_snapshot!(transcripts.join("\n"));
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn init_and_validate_have_the_same_limit() {
    let init = async |last| {
        let line = format!("init --user ops --key /k --hosts n[0001-{last}].example.com:2222");
        run(&crate::bare(), CONFIG, &line).await
    };

    let (most, more) = (init(5000).await, init(5001).await);

    assert_eq!(most.status, 0, "{}", most.stderr);
    assert!(more.stderr.contains("5000"), "{}", more.stderr);
    let ran = run(&crate::bare(), &most.stdout, "validate").await;
    assert!(!ran.transcript().contains("LP-C0015"), "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn every_example_passes_a_rehearsal() {
    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/examples");
    let files: Vec<_> = std::fs::read_dir(examples).unwrap().collect();
    assert!(files.len() >= 7, "{files:?}");

    for file in files {
        let path = file.unwrap().path();
        let config = std::fs::read_to_string(&path).unwrap();
        let given = Given {
            environment: ["MKE_ADMIN_PASSWORD", "WINRM_PASSWORD"]
                .map(|name| (name.to_owned(), PASSWORD.to_owned()))
                .into(),
            ..Given::default()
        };

        let ran = run_words(&empty_fleet(), &config, &["rehearse"], given).await;

        let output = format!("{}: {}{}", path.display(), ran.stdout, ran.stderr);
        assert_eq!(ran.status, 0, "{output}");
        assert!(ran.stdout.contains("No problems found"), "{output}");
    }
}

#[tokio::test(start_paused = true)]
async fn only_commands_for_real_hosts_need_the_private_key() {
    let certificate = rcgen::generate_simple_self_signed(["10.77.1.1".to_owned()]).unwrap();
    let pem = certificate.cert.pem();
    let site = crate::site::Site::bare(&["m1", "r1"], &[]);

    for block in ["mke: {", "msr: {"] {
        for key in [
            "keyData: $PASSWORD",
            "keyData: $EMPTY",
            "keyPath: missing.pem",
        ] {
            let keys = format!("{block}caCertData: {pem:?}, certData: {pem:?}, {key}, ");
            let config = site.config().replace(block, &keys);
            for (command, status) in [("validate", 0), ("plan", 2), ("apply", 2)] {
                let given = Given {
                    environment: [("EMPTY".to_owned(), String::new())].into(),
                    ..Given::default()
                };

                let ran = run_words(&site.fleet, &config, &[command], given).await;

                assert_eq!(ran.status, status, "{command}, {key}: {}", ran.stderr);
                assert_eq!(
                    ran.stderr.contains("LP-C0106"),
                    status == 0,
                    "{}",
                    ran.stderr
                );
            }
        }
    }
}
