//! Tests connections through a bastion.

use crate::sshd::server::Server;

#[test]
fn sends_one_keepalive_through_a_bastion_to_avoid_a_delayed_ack() {
    let server = Server::start("LogLevel DEBUG1");
    let text = server.read("launchpad.yaml");
    let (manager, rest) = text.split_once("  - role: worker").unwrap();
    let (_, products) = rest.split_once("  mcr:").unwrap();
    let manager = manager
        .replace("address: 127.0.0.1", "address: beyond")
        .replace(&format!(", port: {}", server.port), "");
    server.write("launchpad.yaml", &format!("{manager}  mcr:{products}"));
    let key = server.home.path().join("key");
    server.write(
        ".ssh/config",
        &format!(
            "Host beyond\n  ProxyJump door\nHost *\n  HostName 127.0.0.1\n  Port {}\n  \
             IdentityFile {}\n  StrictHostKeyChecking accept-new\n",
            server.port,
            key.display()
        ),
    );

    let ran = server.launchpad(&["exec", "-t", "beyond", "echo", "hello"]);

    assert_eq!(
        (ran.status, ran.stdout.as_str()),
        (Some(0), "hello\n"),
        "{}",
        ran.stderr
    );
    let logins = server.read("sshd.log");
    assert_eq!(logins.matches("rtype keepalive@openssh.com").count(), 1);
}

#[test]
#[ignore = "slow"]
fn status_does_not_blame_the_hosts_for_a_silent_jump_host_or_proxy() {
    let server = Server::start("");
    // It accepts connections, and never answers.
    let door = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let jump = format!("ProxyJump localhost:{}", door.local_addr().unwrap().port());
    let config = server.home.path().join(".ssh/config");
    let open_ssh = format!("openSSH: {{configPath: {}, ", config.display());
    for (proxy, suspect) in [
        (&*jump, "through the bastion `localhost"),
        ("ProxyCommand sleep 60", "through a ProxyCommand"),
    ] {
        // The limit of `status` ends the attempt of the built-in client, and `ConnectTimeout` that of `ssh`.
        for (protocol, limit) in [("ssh: {", "1s"), (&open_ssh, "20s")] {
            server.write(
                ".ssh/config",
                &format!(
                    "Host 127.0.0.1\n  {proxy}\n  ConnectTimeout 1\nHost *\n  IdentityFile ~/key\n"
                ),
            );
            let host = format!(
                "{{role: manager, {protocol}address: 127.0.0.1, port: {}}}}}",
                server.port
            );
            let text = server.read("launchpad.yaml");
            let (head, products) = (
                text.split_once("  hosts:").unwrap().0,
                text.split_once("  mcr:").unwrap().1,
            );
            server.write(
                "launchpad.yaml",
                &format!("{head}  hosts: [{host}]\n  mcr:{products}"),
            );

            let ran = server.launchpad(&["status", "--json", "--timeout", limit]);

            assert!(ran.stdout.contains(suspect), "{}{}", ran.stdout, ran.stderr);
            assert!(!ran.stdout.contains("lost"), "{}", ran.stdout);
        }
    }
}

#[test]
fn status_keeps_a_sentence_whole_when_it_omits_the_address() {
    let server = Server::start("");
    let text = server.read("launchpad.yaml");
    server.write("launchpad.yaml", &text.replace(", keyPath: key", ""));

    let ran = server.launchpad(&["status", "--json", "--timeout", "2m"]);

    let sentence = regex::Regex::new(r"no key to offer to the host \(user `[^`]+`\): none of");
    assert!(sentence.unwrap().is_match(&ran.stdout), "{}", ran.stdout);
}
