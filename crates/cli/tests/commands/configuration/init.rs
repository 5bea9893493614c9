//! Tests `init` (configuration generator) and `schema` (JSON schema for editors).

use std::collections::VecDeque;
use std::io;
use std::sync::{Arc, Mutex};

use cli::world::Ask;
use secrecy::SecretString;
use tokio::sync::mpsc::unbounded_channel;

use crate::harness::{move_in, run_unjudged, world};
use crate::*;

/// Replies to prompts from a fixed list, and records the prompts.
struct ScriptedReplies {
    answers: Mutex<VecDeque<&'static str>>,
    asked: Arc<Mutex<Vec<String>>>,
}

impl Ask for ScriptedReplies {
    fn secret(&self, _: &str) -> io::Result<Option<SecretString>> {
        Ok(None)
    }

    fn line(&self, question: &str) -> io::Result<Option<String>> {
        self.asked.lock().unwrap().push(question.to_owned());
        let answer = self.answers.lock().unwrap().pop_front();
        Ok(answer.map(str::to_owned))
    }
}

/// The result of an `init` command, including its prompts.
struct InitOutput {
    status: u8,
    stdout: String,
    stderr: String,
    asked: Vec<String>,
    home: tempfile::TempDir,
}

/// Runs `init` in its own directory. If `answers` is empty, the run is non-interactive.
async fn init(home: tempfile::TempDir, line: &str, answers: &[&'static str]) -> InitOutput {
    init_on(home, line, answers, false).await
}

/// Like [`init`], but lets the caller choose whether stdout is a terminal.
async fn init_on(
    home: tempfile::TempDir,
    line: &str,
    answers: &[&'static str],
    is_terminal: bool,
) -> InitOutput {
    let (stdout, stderr) = (Capture::default(), Capture::default());
    let work = home.path().join("work");
    std::fs::create_dir_all(&work).unwrap();
    let mut world = world(&empty_fleet(), 1, &stdout, &stderr);
    move_in(&mut world, home.path(), work);
    world.stdout.is_terminal = is_terminal;
    let asked = Arc::new(Mutex::new(Vec::new()));
    if !answers.is_empty() {
        world.ask = Arc::new(ScriptedReplies {
            answers: Mutex::new(answers.iter().copied().collect()),
            asked: Arc::clone(&asked),
        });
    }
    let status = run_unjudged(world, &Vec::from_iter(line.split(' '))).await;
    let asked = asked.lock().unwrap().clone();
    InitOutput {
        status,
        stdout: stdout.text(),
        stderr: stderr.text(),
        asked,
        home,
    }
}

fn home() -> tempfile::TempDir {
    tempfile::tempdir().unwrap()
}

/// Returns the warnings for a valid configuration, and the effective configuration.
async fn described(text: &str) -> (String, String) {
    let ran = run(&empty_fleet(), text, "describe config").await;
    assert_eq!(ran.status, 0, "{}\n{text}", ran.stderr);
    (ran.stderr, ran.stdout)
}

#[tokio::test]
async fn non_interactive_init_prints_a_template_with_todos() {
    let result = init(home(), "init", &[]).await;

    assert_eq!(result.status, 0, "{}", result.stderr);
    assert!(
        result
            .stderr
            .contains("Next: complete the 2 lines marked TODO, then run"),
        "{}",
        result.stderr
    );
    let warnings = run(&empty_fleet(), &result.stdout, "validate").await.stderr;
    assert_eq!(
        warnings.matches("warning[LP-C0086]: to do: ").count(),
        2,
        "{warnings}"
    );
}

#[tokio::test]
async fn complete_flags_skip_all_prompts() {
    let line = "init -k mke --name prod --hosts 10.0.0.1-10.0.0.3 --hosts node[1-2].example.com \
                --user ops --key ~/.ssh/prod --managers 3 --mke-version 3.9.2 -a -u \
                --disable-telemetry";
    let result = init(home(), line, &["nobody asks"]).await;

    assert_eq!(
        (result.status, result.asked.len()),
        (0, 0),
        "{}",
        result.stderr
    );
    let (_, shown) = described(&result.stdout).await;
    assert_eq!(shown.matches("role: manager").count(), 3, "{shown}");
    assert_eq!(shown.matches("user: ops").count(), 5, "{shown}");
    assert!(shown.contains("channel: stable-29.8.0"), "{shown}");
    assert!(shown.contains("name: prod"), "{shown}");
}

#[tokio::test]
async fn names_the_hosts_and_writes_the_login_once() {
    let line = "init --hosts 10.0.0.1-10.0.0.5,root@10.0.0.6,w1,10.0.0.8 --user ops --kind mke+msr";

    let text = init(home(), line, &[]).await.stdout;

    let names = text
        .lines()
        .filter_map(|it| it.strip_prefix("      name: "));
    let expected = ["m1", "m2", "m3", "w2", "w3", "msr1"];
    assert_eq!(names.collect::<Vec<_>>(), expected, "{text}");
    assert_eq!(text.matches("user: ops").count(), 1, "{text}");
    let (_, shown) = described(&text).await;
    assert_eq!(shown.matches("user: ops").count(), 7, "{shown}");
    assert_eq!(shown.matches("user: root").count(), 1, "{shown}");
}

#[tokio::test(start_paused = true)]
async fn the_proposed_releases_can_be_installed_together() {
    let line = "init --hosts 10.0.0.1-10.0.0.2 --user ops --kind mke+msr";
    let text = init(home(), line, &[]).await.stdout;
    let text = text.replace("# admin", "admin");
    let text = text.replace("MKE_ADMIN_PASSWORD", "PASSWORD");

    let ran = run(&empty_fleet(), &text, "rehearse").await;

    assert_eq!(ran.status, 0, "{}{}", ran.stdout, ran.stderr);
    let result = r"cluster `my-cluster` now runs MKE [\d.]+, MSR [\d.]+,\s+engine\s+\d";
    assert!(
        regex::Regex::new(result).unwrap().is_match(&ran.stdout),
        "{}",
        ran.stdout
    );
    assert!(!ran.stdout.contains("unknown to"), "{}", ran.stdout);
}

#[tokio::test]
async fn reads_hosts_and_roles_from_an_inventory() {
    let home = home();
    std::fs::create_dir(home.path().join("work")).unwrap();
    let text = "[managers]\nm1 ansible_host=10.0.0.1\n[workers]\nw[1:2].example.com\n";
    std::fs::write(home.path().join("work/hosts.ini"), text).unwrap();

    let result = init(home, "init --inventory hosts.ini --user ops", &[]).await;

    assert_eq!(result.status, 0, "{}", result.stderr);
    assert_eq!(
        result.stdout.matches("- role: manager").count(),
        1,
        "{}",
        result.stdout
    );
    assert!(
        result.stdout.contains("address: w2.example.com"),
        "{}",
        result.stdout
    );
}

#[tokio::test]
async fn skips_hosts_in_unrelated_inventory_groups() {
    let home = home();
    std::fs::create_dir(home.path().join("work")).unwrap();
    let text = "all:\n  children:\n    managers: {hosts: {m1: {ansible_host: 10.0.0.1}}}\n    \
                db: {hosts: {db1: {ansible_host: 10.0.0.99}}}\n";
    std::fs::write(home.path().join("work/hosts.yaml"), text).unwrap();

    let result = init(home, "init --inventory hosts.yaml --user ops", &[]).await;

    assert_eq!(result.status, 0, "{}", result.stderr);
    assert!(
        result.stderr.contains("skipped db1 (group \"db\")\n"),
        "{}",
        result.stderr
    );
    assert_eq!(result.stdout.matches("address:").count(), 1);
}

#[tokio::test]
async fn prompts_for_values_not_given_as_flags() {
    let home = home();
    std::fs::create_dir(home.path().join(".ssh")).unwrap();
    for (name, text) in [
        ("id_rsa", "-----BEGIN OPENSSH PRIVATE KEY-----\n"),
        ("id_ed25519", "-----BEGIN OPENSSH PRIVATE KEY-----\n"),
        ("id_ed25519.pub", "ssh-ed25519 AAAA\n"),
    ] {
        std::fs::write(home.path().join(".ssh").join(name), text).unwrap();
    }
    let answers = [
        "",
        "",
        "three",
        "3.8.9",
        "10.0.0.300",
        "10.0.0.1-10.0.0.4",
        "ops",
        "",
        "1",
        "2",
        "",
        "mke.example.com",
        "root",
    ];

    let result = init(home, "init --name east", &answers[1..]).await;

    assert_eq!(result.status, 0, "{}", result.stderr);
    assert_eq!(
        result.asked,
        [
            "Kind of cluster (swarm or mke) [mke]: ",
            "Version of MKE [3.9.7]: ",
            "Version of MKE [3.9.7]: ",
            "Hosts (10.0.0.11-10.0.0.15, node[01-05].example.com, or a file) [later]: ",
            "Hosts (10.0.0.11-10.0.0.15, node[01-05].example.com, or a file) [later]: ",
            "Login user of the hosts [root]: ",
            "Private key [~/.ssh/id_ed25519]: ",
            "Hosts for Mirantis Secure Registry [0]: ",
            "Managers among 3 hosts [3]: ",
            "Managers among 3 hosts [3]: ",
            "Load balancer in front of the managers [none]: ",
            "Administrator of MKE [admin]: ",
        ]
    );
    assert!(
        result.stderr.contains("`three` is not a version\n"),
        "{}",
        result.stderr
    );
    assert!(
        result
            .stderr
            .contains("Keys: ~/.ssh/id_ed25519, ~/.ssh/id_rsa"),
        "{}",
        result.stderr
    );
    assert!(
        result
            .stderr
            .contains("use an odd number of managers: 2 tolerate no more failures than 1"),
        "{}",
        result.stderr
    );
    let (_, shown) = described(&result.stdout).await;
    assert_eq!(shown.matches("role: manager").count(), 3, "{shown}");
    assert_eq!(shown.matches("role: msr").count(), 1, "{shown}");
    assert!(shown.contains("version: 3.8.9"), "{shown}");
    assert!(shown.contains("--san=mke.example.com"), "{shown}");
    assert!(shown.contains("adminUsername: root"), "{shown}");
    let next = "Next: run `export MKE_ADMIN_PASSWORD=…` with the password of your choice, then run \
                `launchpad plan`\n";
    assert!(result.stderr.ends_with(next), "{}", result.stderr);
}

#[tokio::test]
async fn on_a_terminal_the_configuration_is_written_to_a_file() {
    let result = init_on(home(), "init --hosts 10.0.0.1 --user ops", &[], true).await;

    assert_eq!(result.status, 0, "{}", result.stderr);
    let file = result.home.path().join("work/launchpad.yaml");
    assert!(std::fs::read_to_string(&file).unwrap().contains("10.0.0.1"));
    assert_eq!(result.stdout, "");
    assert!(
        result
            .stderr
            .contains("Wrote launchpad.yaml (1 host). Next: "),
        "{}",
        result.stderr
    );

    let again = init_on(result.home, "init", &["nobody asks"], true).await;
    assert_eq!(
        (again.status, again.asked.len()),
        (2, 0),
        "{}",
        again.stderr
    );
    let printed = init_on(again.home, "init --hosts 10.0.0.1 --output -", &[], true).await;
    assert!(printed.stdout.contains("10.0.0.1"), "{}", printed.stderr);
}

#[tokio::test]
async fn end_of_input_writes_no_file() {
    let result = init(home(), "init --output launchpad.yaml", &["east"]).await;

    assert_eq!(result.status, 1, "{}", result.stderr);
    assert!(
        result
            .stderr
            .contains("error: unexpected end of input: nothing was written"),
        "{}",
        result.stderr
    );
    assert_eq!(
        std::fs::read_dir(result.home.path().join("work"))
            .unwrap()
            .count(),
        0
    );
}

#[tokio::test]
async fn signal_during_a_prompt_writes_no_file() {
    let home = home();
    std::fs::create_dir(home.path().join("work")).unwrap();
    let (sender, signals) = unbounded_channel();
    sender.send(2).unwrap();
    let (answer, waits) = std::sync::mpsc::channel();
    let mut world = world(&empty_fleet(), 1, &Capture::default(), &Capture::default());
    move_in(&mut world, home.path(), home.path().join("work"));
    world.signals = signals;
    world.ask = Arc::new(BlockingPrompt(Mutex::new(waits)));

    let status = run_unjudged(world, &["init", "--output", "x.yaml"]).await;
    drop(answer);

    assert_eq!(status, 130);
    assert_eq!(
        std::fs::read_dir(home.path().join("work")).unwrap().count(),
        0
    );
}

/// Blocks at the prompt until the test ends.
struct BlockingPrompt(Mutex<std::sync::mpsc::Receiver<()>>);

impl Ask for BlockingPrompt {
    fn secret(&self, _: &str) -> io::Result<Option<SecretString>> {
        Ok(None)
    }

    fn line(&self, _: &str) -> io::Result<Option<String>> {
        let _ = self.0.lock().unwrap().recv();
        Ok(None)
    }
}

#[tokio::test]
async fn existing_file_is_replaced_only_with_force() {
    let line = "init --hosts 10.0.0.1 --user ops --output launchpad.yaml";
    let first = init(home(), line, &[]).await;
    assert_eq!(first.status, 0, "{}", first.stderr);
    let file = first.home.path().join("work/launchpad.yaml");
    let written = std::fs::read_to_string(&file).unwrap();
    assert!(written.contains("10.0.0.1"), "{written}");
    assert_eq!(first.stdout, "");
    assert_eq!(file.metadata().unwrap().permissions().mode() & 0o077, 0);

    let other = "init --hosts 10.0.0.9 --user ops --output launchpad.yaml";
    let second = init(first.home, other, &[]).await;
    assert_eq!(second.status, 2);
    assert!(
        second
            .stderr
            .contains("exists; pass `--force` to replace it"),
        "{}",
        second.stderr
    );
    assert_eq!(std::fs::read_to_string(&file).unwrap(), written);

    let third = init(second.home, &format!("{other} --force"), &[]).await;
    assert_eq!(third.status, 0, "{}", third.stderr);
    assert!(std::fs::read_to_string(&file).unwrap().contains("10.0.0.9"));
}

#[tokio::test]
async fn invalid_arguments_are_rejected_without_output() {
    for (line, told) in [
        (
            "init --hosts 10.0.0.1-10.0.0.4 --managers 2",
            "use an odd number",
        ),
        (
            "init --hosts 10.0.0.1 --managers 3",
            "3 managers requested, but the number of hosts is 1",
        ),
        (
            "init --hosts 10.0.0.1 --kind mke+msr",
            "hosts for MSR besides a manager",
        ),
        ("init --hosts 10.0.0.300", "`10.0.0.300` is not a host"),
        (
            "init --hosts 10.0.0.1 --name a/b",
            "is not a valid cluster name",
        ),
        (
            "init --hosts 10.0.0.1 --mke-version new",
            "error: --mke-version: `new` is not a version\n",
        ),
        (
            "init --hosts 10.0.0.1 --mke-version 3.8",
            "error: --mke-version: `3.8` is not a full version",
        ),
        (
            "init --hosts 10.0.0.1 --channel ../x",
            "error: --channel: `../x` is not a channel",
        ),
        (
            "init --hosts 10.0.0.1 --output nowhere/x.yaml",
            "work/nowhere/x.yaml`: no such directory",
        ),
        ("init --inventory nothing.ini", "cannot read the inventory"),
        ("init --kind k0s", "invalid value 'k0s'"),
    ] {
        let result = init(home(), line, &[]).await;
        assert_ne!(result.status, 0, "{line}");
        assert!(result.stderr.contains(told), "{line}: {}", result.stderr);
        assert_eq!(result.stdout, "", "{line}");
        let left = std::fs::read_dir(result.home.path().join("work")).unwrap();
        assert_eq!(left.count(), 0, "{line}");
    }
}

#[tokio::test]
async fn hint_includes_the_path_of_the_generated_file() {
    for (file, command) in [
        ("launchpad.yaml", "launchpad plan"),
        ("./launchpad.yaml", "launchpad plan"),
        ("prod.yaml", "launchpad plan --config prod.yaml"),
    ] {
        let line = format!("init --hosts 10.0.0.1 --user ops --output {file}");

        let result = init(home(), &line, &[]).await;

        let told = format!("then run `{command}`\n");
        assert!(result.stderr.contains(&told), "{file}: {}", result.stderr);
    }
}

#[tokio::test]
async fn schema_prints_valid_json() {
    let ran = run(&empty_fleet(), CONFIG, "schema").await;

    let schema: serde_json::Value = serde_json::from_str(&ran.stdout).unwrap();

    assert_eq!((ran.status, ran.stderr.as_str()), (0, ""));
    assert!(schema["$defs"]["mke"]["properties"]["version"].is_object());
}

#[tokio::test]
async fn says_how_workers_get_pods() {
    let text = init(home(), "init", &[]).await.stdout;

    assert!(text.contains("none of your pods"), "{text}");
    assert!(
        text.contains("`--default-node-orchestrator=kubernetes`"),
        "{text}"
    );
}

#[tokio::test]
async fn a_swarm_gets_log_rotation_and_protection() {
    let answers = ["east", "swarm", "10.0.0.1-10.0.0.3", "ops", "", ""];

    let result = init(home(), "init", &answers).await;

    assert_eq!(result.asked.len(), answers.len(), "{:?}", result.asked);
    let (_, shown) = described(&result.stdout).await;
    for part in ["kind: swarm", "max-size: 10m", "protect: true"] {
        assert!(shown.contains(part), "{part}: {shown}");
    }
}

#[tokio::test(start_paused = true)]
async fn hosts_behind_one_address_can_be_rehearsed() {
    let line =
        "init --kind swarm --user ops --hosts 203.0.113.7:2201,203.0.113.7:2202,203.0.113.7:2203";
    let text = init(home(), line, &[]).await.stdout;

    let ran = run(&empty_fleet(), &text, "rehearse").await;

    assert_eq!(ran.status, 0, "{}{}", ran.stdout, ran.stderr);
}
