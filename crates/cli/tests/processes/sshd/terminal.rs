//! Tests interactive commands by starting the binary on a pseudo-terminal.

use std::fs::File;
use std::io::{Read as _, Write as _};
use std::os::fd::OwnedFd;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Arc, Condvar, Mutex};
use std::time::{Duration, Instant};

use rustix::pty::OpenptFlags;
use rustix::termios::{LocalModes, Winsize};

use crate::binary;
use crate::sshd::TIMEOUT;
use crate::sshd::server::Server;

/// The terminal output so far.
type Shown = Arc<(Mutex<String>, Condvar)>;

/// A pseudo-terminal on which launchpad runs.
pub(crate) struct Terminal {
    keys: File,
    /// The child's side of the pseudo-terminal, kept open to inspect its modes.
    screen: OwnedFd,
    shown: Shown,
    process: Child,
}

fn size(columns: u16, rows: u16) -> Winsize {
    Winsize {
        ws_row: rows,
        ws_col: columns,
        ws_xpixel: 0,
        ws_ypixel: 0,
    }
}

impl Terminal {
    pub(crate) fn start(home: &Path, arguments: &[&str]) -> Self {
        Self::start_program(home, binary::BINARY, arguments)
    }

    pub(crate) fn start_program(home: &Path, program: &str, arguments: &[&str]) -> Self {
        let flags = OpenptFlags::RDWR | OpenptFlags::NOCTTY | OpenptFlags::CLOEXEC;
        let keys = rustix::pty::openpt(flags).unwrap();
        rustix::pty::grantpt(&keys).unwrap();
        rustix::pty::unlockpt(&keys).unwrap();
        let screen = rustix::pty::ioctl_tiocgptpeer(&keys, flags).unwrap();
        rustix::termios::tcsetwinsize(&keys, size(81, 23)).unwrap();
        let stream = || Stdio::from(screen.try_clone().unwrap());
        // `setsid --ctty` makes this the controlling terminal, as a login does. `env` resets SIGINT
        // to its default, because tests run in the background ignore it and children inherit that.
        let process = Command::new("setsid")
            .args(["--ctty", "--wait", "env", "--default-signal=INT"])
            .arg(program)
            .args(arguments)
            .current_dir(home)
            .env("HOME", home)
            .env("TERM", "vt220")
            .env("SHELL", "/bin/sh")
            .env_remove("SSH_AUTH_SOCK")
            .stdin(stream())
            .stdout(stream())
            .stderr(stream())
            .spawn()
            .unwrap();
        let keys = File::from(keys);
        let shown = Shown::default();
        let (mut from, to) = (keys.try_clone().unwrap(), Arc::clone(&shown));
        std::thread::spawn(move || {
            let mut piece = [0; 4096];
            while let Ok(length @ 1..) = from.read(&mut piece) {
                let text = String::from_utf8_lossy(&piece[..length]);
                to.0.lock().unwrap().push_str(&text);
                to.1.notify_all();
            }
        });
        Self {
            keys,
            screen,
            shown,
            process,
        }
    }

    pub(crate) fn press(&mut self, keys: &str) {
        self.keys.write_all(keys.as_bytes()).unwrap();
    }

    /// Waits until the terminal output contains `text`.
    pub(crate) fn wait_for(&self, text: &str) {
        let (shown, news) = &*self.shown;
        let seen = shown.lock().unwrap();
        let (seen, wait) = news
            .wait_timeout_while(seen, TIMEOUT, |seen| !seen.contains(text))
            .unwrap();
        assert!(!wait.timed_out(), "no `{text}` in:\n{seen}");
    }

    pub(crate) fn text(&self) -> String {
        self.shown.0.lock().unwrap().clone()
    }

    fn resize(&self, columns: u16, rows: u16) {
        rustix::termios::tcsetwinsize(&self.keys, size(columns, rows)).unwrap();
    }

    pub(crate) fn echoes(&self) -> bool {
        let modes = rustix::termios::tcgetattr(&self.screen).unwrap();
        modes.local_modes.contains(LocalModes::ECHO)
    }

    pub(crate) fn ended(&mut self) -> ExitStatus {
        let started = Instant::now();
        loop {
            if let Some(status) = self.process.try_wait().unwrap() {
                return status;
            }
            if started.elapsed() > TIMEOUT {
                panic!("it does not end:\n{}", self.shown.0.lock().unwrap());
            }
            std::thread::sleep(Duration::from_millis(10));
        }
    }
}

/// Runs an interactive session: checks the terminal size, resizes it, presses Ctrl-C and exits.
fn check_interactive_session(server: &Server, target: &str) {
    let script = "trap 'echo caught' INT; stty size; echo \"$TERM\"; \
                  until [ \"$(stty size)\" = '50 132' ]; do sleep 0.05; done; echo resized; \
                  while [ -z \"$line\" ]; do read line; done; echo \"read $line\"; exit 7";
    let words = ["exec", "-i", "-t", target, "sh", "-c", script];
    let mut terminal = Terminal::start(server.home.path(), &words);

    terminal.wait_for("23 81");
    terminal.wait_for("vt220");
    terminal.resize(132, 50);
    terminal.wait_for("resized");
    terminal.press("\u{3}");
    terminal.wait_for("caught");
    terminal.press("some words\r");
    terminal.wait_for("read some words");

    assert_eq!(terminal.ended().code(), Some(7), "{target}");
    assert!(terminal.echoes(), "{target}: the terminal is what it was");
}

#[test]
#[ignore = "needs root"]
fn interactive_exec_works_over_ssh() {
    let server = Server::start("");

    check_interactive_session(&server, "127.0.0.1");
}

#[test]
#[ignore = "needs root"]
fn interactive_exec_works_over_openssh() {
    let server = Server::start("");

    check_interactive_session(&server, "localhost.");
}

#[test]
fn interactive_exec_works_on_localhost() {
    let server = Server::start("");

    check_interactive_session(&server, "localhost");
}

#[test]
#[ignore = "needs root"]
fn exec_without_a_command_opens_a_shell() {
    let server = Server::start("");
    let mut terminal = Terminal::start(server.home.path(), &["exec", "-t", "127.0.0.1"]);

    terminal.press("echo $((40 + 2))_here; exit 3\r");

    terminal.wait_for("42_here");
    assert_eq!(terminal.ended().code(), Some(3));
    assert!(terminal.echoes());
}

#[test]
#[ignore = "needs root"]
fn terminal_is_restored_after_a_signal() {
    let server = Server::start("");
    let words = [
        "exec",
        "-i",
        "-t",
        "127.0.0.1",
        "sh",
        "-c",
        "echo begun; sleep 1000",
    ];
    let mut terminal = Terminal::start(server.home.path(), &words);
    terminal.wait_for("begun");
    assert!(!terminal.echoes(), "the host has it");

    // This is launchpad's PID: `setsid` forks only if it is a process group leader.
    let process = terminal.process.id().to_string();
    let told = Command::new("kill").args(["-TERM", &process]).status();
    assert!(told.unwrap().success());

    assert_eq!(terminal.ended().code(), Some(143));
    assert!(terminal.echoes());
}

#[test]
fn prompts_on_the_terminal_if_output_is_piped() {
    let server = Server::start("");
    let script = "set -o pipefail; \"$0\" exec --confirm --first true 2>&1 | tee log";
    let words = ["-c", script, binary::BINARY];
    let mut terminal = Terminal::start_program(server.home.path(), "bash", &words);

    terminal.wait_for("Allow? [Y/n]");
    terminal.press("n\r");

    assert_eq!(terminal.ended().code(), Some(1), "{}", server.read("log"));
}

#[test]
fn asks_for_the_sudo_password_only_on_a_terminal() {
    let server = Server::start("");
    let words = ["exec", "--ask-sudo-password", "--first", "echo", "done"];
    let mut terminal = Terminal::start(server.home.path(), &words);

    terminal.wait_for("sudo password: ");
    terminal.press("\u{1a}hunter2\r");
    let mut detached = Command::new("setsid");
    detached.args(["--wait", binary::BINARY]).args(words);
    let detached = detached.current_dir(server.home.path()).output().unwrap();

    assert!(terminal.ended().success(), "{}", terminal.text());
    assert!(!terminal.text().contains("hunter2"), "{}", terminal.text());
    let error = String::from_utf8(detached.stderr).unwrap();
    assert!(
        error.contains("`sudoPassword: ${SUDO_PASSWORD}`"),
        "{error}"
    );
}
