//! Compares `ssh` with both clients of launchpad, in setups that companies use.

use std::process::{Child, Command, Stdio};

use crate::sshd::server::Server;
use crate::sshd::terminal::Terminal;

/// Relays its standard streams to a port, or passes the socket on as `ProxyUseFdpass` expects.
const RELAY: &str = "
import os, select, socket, sys
server = socket.create_connection(('127.0.0.1', int(sys.argv[1])))
if sys.argv[2:]:
    socket.send_fds(socket.socket(fileno=1), [b'0'], [server.fileno()])
    sys.exit()
other = {0: server.fileno(), server.fileno(): 1}
while data := os.read(source := select.select(other, [], [])[0][0], 4096):
    os.write(other[source], data)
";

/// Prompts as a password prompt does, and fails if another prompt is open.
const ASK: &str = "mkdir asking || exit; stty -echo </dev/tty; echo x >>asked; \
    printf 'code %s: ' $(wc -l <asked) >/dev/tty; read code </dev/tty; stty echo </dev/tty; \
    rmdir asking; [ \"$code\" = 123456 ] || exit";

/// Prints `reached`, which the command line itself does not contain.
const COMMAND: [&str; 3] = ["printf", "reach%s", "ed"];

#[derive(Clone, Copy)]
enum Outcome {
    Connects,
    /// The error contains these texts.
    Fails(&'static [&'static str]),
}

struct Row {
    name: &'static str,
    sshd: &'static str,
    /// A script that runs in the home directory first.
    set_up: &'static str,
    ssh_config: &'static str,
    /// What the ProxyCommand does before it connects.
    proxy: Option<&'static str>,
    user: fn(&mut Terminal, &Server),
    /// The outcome with `ssh` and with `openSSH:`.
    ssh: Outcome,
    built_in: Outcome,
}

const PLAIN: Row = Row {
    name: "a key file",
    sshd: "",
    set_up: "",
    ssh_config: "IdentityFile key",
    proxy: None,
    user: |_, _| {},
    ssh: Outcome::Connects,
    built_in: Outcome::Connects,
};

const ASKS: Row = Row {
    name: "the ProxyCommand asks for a code",
    proxy: Some(ASK),
    user: |terminal, _| {
        terminal.wait_for("code 1: ");
        terminal.press("123456\r");
    },
    ..PLAIN
};

const ROWS: &[Row] = &[
    PLAIN,
    ASKS,
    Row {
        name: "the ProxyCommand of a jump host asks for a code",
        ssh_config: "IdentityFile key\nHost far\nProxyJump gate\nHost *",
        ..ASKS
    },
    Row {
        name: "the ProxyCommand adds the key to the agent",
        ssh_config: "IdentityFile none",
        proxy: Some("SSH_AUTH_SOCK=agent ssh-add -q key"),
        ..PLAIN
    },
    Row {
        name: "the ProxyCommand writes the key file",
        ssh_config: "IdentityFile issued",
        proxy: Some("cp -p key issued"),
        ..PLAIN
    },
    Row {
        name: "the ProxyCommand passes a socket",
        ssh_config: "IdentityFile key\nProxyUseFdpass yes\nProxyCommand python3 relay.py %p pass",
        built_in: Outcome::Fails(&["ProxyUseFdpass", "`openSSH:`"]),
        ..PLAIN
    },
    Row {
        name: "the ProxyCommand prints a login address and waits",
        set_up: "mkfifo browser",
        ssh_config: "IdentityFile key\nConnectTimeout 120",
        proxy: Some("echo 'open https://login.example/7' >&2; echo waiting >&2; read _ <browser"),
        user: |terminal, server| {
            terminal.wait_for("https://login.example/7");
            server.write("browser", "\n");
        },
        ..PLAIN
    },
    Row {
        name: "IdentityFile names a certificate and its key",
        set_up: "ssh-keygen -q -s host -I ops -n $(id -un) key.pub; mv key-cert.pub signed.pub; \
                 echo cert-authority $(cat host.pub) >authorized",
        ssh_config: "IdentityFile signed.pub\nIdentityFile key",
        ..PLAIN
    },
    Row {
        name: "the agent restricts the key to the host",
        set_up: "echo far $(cat host.pub) >known; ssh-add -q -H known -h far key",
        ssh_config: "IdentityFile none",
        built_in: Outcome::Fails(&["ssh-add -h", "`openSSH:`"]),
        ..PLAIN
    },
    Row {
        name: "both sides accept only one hash for RSA",
        sshd: "PubkeyAcceptedAlgorithms rsa-sha2-256",
        set_up: "ssh-keygen -q -N '' -t rsa -b 2048 -f rsa; cp rsa.pub authorized",
        ssh_config: "IdentityFile rsa\nPubkeyAcceptedAlgorithms rsa-sha2-256",
        ..PLAIN
    },
    Row {
        name: "the certificate has expired",
        set_up: "ssh-keygen -q -s host -I ops -n $(id -un) -V 20200101:20200102 key.pub; \
                 echo cert-authority $(cat host.pub) >authorized",
        ssh: Outcome::Fails(&["publickey"]),
        built_in: Outcome::Fails(&["which has expired", "get a new certificate"]),
        ..PLAIN
    },
];

/// A server, and a home directory with an agent and the setup of a row.
struct Site {
    server: Server,
    agent: Child,
}

impl Site {
    fn new(row: &Row) -> Self {
        let server = Server::start(row.sshd);
        let (home, port) = (server.home.path().display(), server.port);
        let mut agent = Command::new("ssh-agent")
            .args(["-D", "-a", &format!("{home}/agent")])
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        // The agent prints its variables once it listens.
        let printed = agent.stdout.as_mut().unwrap();
        std::io::Read::read_exact(printed, &mut [0]).unwrap();
        let set_up = Command::new("sh")
            .args(["-ec", row.set_up])
            .current_dir(server.home.path())
            .env("SSH_AUTH_SOCK", "agent")
            .output()
            .unwrap();
        assert!(set_up.status.success(), "{}: {set_up:?}", row.name);
        server.write("relay.py", RELAY);
        let proxy = row.proxy.map_or("", |script| {
            server.write("proxy", &format!("{script}\nexec python3 relay.py $1\n"));
            "ProxyCommand sh proxy %p"
        });
        let settings = format!(
            "{}\n{proxy}\nHostName 127.0.0.1\nPort {port}\nHostKeyAlias far\nUser {}\nBatchMode yes\n\
             IdentityAgent {home}/agent\nUserKnownHostsFile {home}/known\n\
             StrictHostKeyChecking accept-new\nPreferredAuthentications publickey\n",
            row.ssh_config,
            crate::sshd::server::user()
        );
        server.write(".ssh/config", &settings);
        Self { server, agent }
    }

    fn ssh(&self) -> Terminal {
        let words = [&["-F", ".ssh/config", "far"][..], &COMMAND].concat();
        Terminal::start_program(self.server.home.path(), "ssh", &words)
    }

    /// Runs the command on hosts with this kind of connection.
    fn launchpad(&self, kind: &str, hosts: &[&str]) -> Terminal {
        let more = if kind == "openSSH" {
            ", configPath: .ssh/config"
        } else {
            ""
        };
        let host = |name| format!("  - {{role: manager, {kind}: {{address: {name}{more}}}}}\n");
        let config = format!(
            "apiVersion: launchpad.mirantis.com/mke/v1.6\nkind: mke\nspec:\n  hosts:\n{}  \
             mcr: {{channel: stable-25.0}}\n  mke: {{version: 3.8.8}}\n",
            String::from_iter(hosts.iter().map(host))
        );
        self.server.write("launchpad.yaml", &config);
        let words = [&["exec", "--all", "--"][..], &COMMAND].concat();
        Terminal::start(self.server.home.path(), &words)
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        let _ = self.agent.kill();
        let _ = self.agent.wait();
    }
}

fn check(row: &Row, client: &str) {
    let site = Site::new(row);
    let (mut terminal, outcome) = match client {
        "the program" => (site.ssh(), row.ssh),
        "openSSH" => (site.launchpad(client, &["far"]), row.ssh),
        _ => (site.launchpad(client, &["far"]), row.built_in),
    };
    (row.user)(&mut terminal, &site.server);

    let is_success = terminal.ended().success();

    let (expected, texts) = match outcome {
        Outcome::Connects => (true, &["reached"][..]),
        Outcome::Fails(texts) => (false, texts),
    };
    assert_eq!(is_success, expected, "{}", terminal.text());
    texts.iter().for_each(|text| terminal.wait_for(text));
}

#[test]
#[ignore = "slow"]
fn launchpad_logs_in_where_ssh_does() {
    let mut failed = Vec::new();
    for row in ROWS {
        for client in ["the program", "ssh", "openSSH"] {
            if std::panic::catch_unwind(|| check(row, client)).is_err() {
                failed.push(format!("{}: {client}", row.name));
            }
        }
    }

    assert!(failed.is_empty(), "{failed:#?}");
}

#[test]
fn proxy_commands_ask_one_at_a_time() {
    for kind in ["ssh", "openSSH"] {
        let site = Site::new(&ASKS);
        let mut terminal = site.launchpad(kind, &["far", "wide", "away"]);

        for number in 1..=3 {
            terminal.wait_for(&format!("code {number}: "));
            terminal.press("123456\r");
        }

        assert!(terminal.ended().success(), "{kind}: {}", terminal.text());
        assert_eq!(site.server.read("asked").lines().count(), 3, "{kind}");
    }
}

#[test]
fn a_wrong_code_fails_only_its_host() {
    for kind in ["ssh", "openSSH"] {
        let site = Site::new(&ASKS);
        let mut terminal = site.launchpad(kind, &["far", "wide"]);

        terminal.wait_for("code 1: ");
        terminal.press("654321\r");
        terminal.wait_for("code 2: ");
        terminal.press("123456\r");

        assert_eq!(terminal.ended().code(), Some(255), "{}", terminal.text());
        terminal.wait_for("answer the prompts for this host");
        assert_eq!(site.server.read("asked").lines().count(), 2, "{kind}");
    }
}

#[test]
fn ctrl_c_at_the_prompt_of_a_proxy_command_ends_launchpad() {
    for kind in ["ssh", "openSSH"] {
        let site = Site::new(&ASKS);
        let mut terminal = site.launchpad(kind, &["far", "wide"]);
        terminal.wait_for("code 1: ");

        terminal.press("\u{3}");

        assert_eq!(terminal.ended().code(), Some(130), "{}", terminal.text());
        assert!(terminal.echoes(), "{kind}");
        assert_eq!(site.server.read("asked").lines().count(), 1, "{kind}");
    }
}

#[test]
fn a_proxy_command_that_asks_too_late_is_an_error() {
    let site = Site::new(&Row {
        proxy: Some("mkdir first 2>/dev/null || read code </dev/tty"),
        ..PLAIN
    });

    let mut terminal = site.launchpad("ssh", &["far", "wide"]);

    assert_eq!(terminal.ended().code(), Some(255), "{}", terminal.text());
    terminal.wait_for("asks for input");
    terminal.wait_for("`openSSH:`");
}
