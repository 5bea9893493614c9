//! Tests how launchpad applies the user's `~/.ssh/config`.

use crate::sshd::server::Server;

#[test]
#[ignore = "slow"]
fn match_exec_runs_only_if_allowed() {
    let server = Server::start("");
    // The correct port is used only if the `Match exec` command runs, which also creates a file.
    let text = server.read("launchpad.yaml");
    let (manager, rest) = text.split_once("  - role: worker").unwrap();
    let (_, products) = rest.split_once("  mcr:").unwrap();
    let manager = manager.replace(&format!(", port: {}", server.port), "");
    server.write("launchpad.yaml", &format!("{manager}  mcr:{products}"));
    let ran = server.home.path().join("ran");
    server.write(
        ".ssh/config",
        &format!(
            "Match exec \"touch {}\"\n  Port {}\nHost *\n  Port 1\n",
            ran.display(),
            server.port
        ),
    );

    let held = server.launchpad(&["exec", "-t", "127.0.0.1", "echo", "hello"]);

    assert_ne!(held.status, Some(0), "{}", held.stdout);
    assert!(!ran.exists(), "nobody has allowed it");
    assert!(
        held.stderr.contains("--allow-match-exec"),
        "{}",
        held.stderr
    );

    let allowed = server.launchpad(&[
        "exec",
        "--allow-match-exec",
        "-t",
        "127.0.0.1",
        "echo",
        "hello",
    ]);

    assert_eq!(
        (allowed.status, allowed.stdout.as_str()),
        (Some(0), "hello\n"),
        "{}",
        allowed.stderr
    );
    assert!(ran.exists());
}

#[test]
fn outputs_never_replace_the_known_hosts_of_ssh_config() {
    let server = Server::start("");
    let path = server.home.path().join("trusted");
    let path = path.to_str().unwrap();
    server.write("trusted", "# mine\n");
    server.write(".ssh/config", &format!("UserKnownHostsFile {path}\n"));

    for words in [
        &["download", "-t", "127.0.0.1", "/no/such", path][..],
        &["support-bundle", "--output", path],
    ] {
        let ran = server.launchpad(words);

        assert!(ran.stderr.contains("also uses it"), "{}", ran.stderr);
        assert_eq!(server.read("trusted"), "# mine\n");
    }
}
