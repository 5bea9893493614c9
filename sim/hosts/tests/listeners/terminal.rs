//! Terminals: interactive shells, window sizes, and keys that send signals.

use std::io::{Read as _, Write as _};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};

use crate::setup::{Setup, finish, run};

/// An interactive `ssh` process, driven through stdin.
struct Typist {
    child: Child,
    shown: Arc<Mutex<String>>,
    reader: std::thread::JoinHandle<()>,
}

impl Typist {
    fn start(setup: &Setup, arguments: &[&str]) -> Self {
        let mut command = setup.client("ssh");
        command
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null());
        let mut child = command.spawn().unwrap();
        let mut output = child.stdout.take().unwrap();
        let shown = Arc::new(Mutex::new(String::new()));
        let seen = Arc::clone(&shown);
        let reader = std::thread::spawn(move || {
            let mut piece = [0; 1024];
            while let Ok(length @ 1..) = output.read(&mut piece) {
                seen.lock()
                    .unwrap()
                    .push_str(&String::from_utf8_lossy(&piece[..length]));
            }
        });
        Self {
            child,
            shown,
            reader,
        }
    }

    fn types(&mut self, text: &str) {
        self.child
            .stdin
            .as_mut()
            .unwrap()
            .write_all(text.as_bytes())
            .unwrap();
    }

    fn shown(&self) -> String {
        self.shown.lock().unwrap().clone()
    }

    fn sees(&self, setup: &Setup, text: &str) {
        setup.until(&format!("it shows {text:?}: {:?}", self.shown()), || {
            self.shown().contains(text)
        });
    }

    fn end(self) -> (Option<i32>, String) {
        let status = finish(self.child).status;
        self.reader.join().unwrap();
        (
            status,
            Arc::try_unwrap(self.shown).unwrap().into_inner().unwrap(),
        )
    }
}

#[test]
fn interactive_shell_prompts_echoes_and_returns_the_exit_status() {
    let setup = Setup::open();
    let mut typist = Typist::start(&setup, &["-tt", "m1"]);

    typist.sees(&setup, "ubuntu@m1:~$ ");
    typist.types("echo $((40 + 2)) $-; cd /tmp\n");
    typist.sees(&setup, "42 ");
    typist.sees(&setup, "ubuntu@m1:/tmp$ ");
    typist.types("for i in 1 2; do\n");
    typist.sees(&setup, "> ");
    typist.types("echo turn $i; done\n");
    typist.sees(&setup, "turn 2\r\n");
    typist.types("exit 3\n");
    let (status, shown) = typist.end();

    assert_eq!(status, Some(3), "{shown:?}");
    assert!(
        shown.contains("echo $((40 + 2)) $-; cd /tmp\r\n42 "),
        "{shown:?}"
    );
}

#[test]
fn ctrl_c_interrupts_the_command_but_not_the_shell() {
    let setup = Setup::open();
    let mut typist = Typist::start(&setup, &["-tt", "m1"]);
    typist.sees(&setup, "$ ");

    typist.types("echo go; sleep 1000; echo never-$((1 + 1))\n");
    typist.sees(&setup, "\r\ngo\r\n");
    typist.types("\u{3}");
    typist.sees(&setup, "^C");
    typist.types("echo status $?\n");
    typist.sees(&setup, "status 130\r\n");
    typist.types("\u{4}");
    let (status, shown) = typist.end();

    assert_eq!(status, Some(0), "{shown:?}");
    assert!(!shown.contains("never-2"), "{shown:?}");
    assert!(shown.contains("logout"), "{shown:?}");
}

#[test]
fn ctrl_c_terminates_a_command_with_a_pty() {
    let setup = Setup::open();
    let mut typist = Typist::start(&setup, &["-tt", "m1", "echo go; sleep 1000"]);
    typist.sees(&setup, "go\r\n");

    typist.types("\u{3}");
    let (status, shown) = typist.end();

    assert_eq!(status, Some(255), "{shown:?}");
}

#[test]
fn remote_pty_has_the_size_of_the_local_terminal() {
    let setup = Setup::open();
    let config = setup.path("config").display().to_string();
    let script = format!(
        "stty rows 33 cols 101; ssh -F {config} -tt m1 'stty size; tty; [ -t 1 ] && echo $TERM'"
    );
    // On EOF, `script` would send input to the terminal, so its stdin is a FIFO that never reaches EOF.
    let mut command = Command::new("sh");
    command.env("TERM", "vt220").env("SHELL", "/bin/sh");
    let line = "mkfifo \"$1\"; script -qec \"$2\" /dev/null <>\"$1\"";
    command.args(["-c", line, "sh"]);
    command.arg(setup.path("typed")).arg(&script);

    let answer = run(command, b"");

    assert!(
        answer.out.contains("33 101\r\n/dev/pts/0\r\nvt220\r\n"),
        "{answer:?}"
    );
    let plain = setup.ssh(&["m1", "tty; stty size; [ -t 0 ] || echo none"]);
    assert_eq!(plain.out, "not a tty\nnone\n", "{plain:?}");
}

#[test]
fn closing_the_terminal_sends_sighup() {
    let setup = Setup::open();
    let script = "trap 'echo heard > /tmp/heard; exit' HUP; echo ready; sleep 1000";
    let mut typist = Typist::start(&setup, &["-tt", "m1", script]);
    typist.sees(&setup, "ready");

    typist.child.kill().unwrap();
    typist.end();

    setup.until("it has heard", || setup.text("/tmp/heard").is_some());
}

#[test]
fn a_secret_is_not_echoed() {
    let setup = Setup::open();
    let script = "stty -echo; echo ask; read -r word; stty echo; echo \"len ${#word}\"";
    let mut typist = Typist::start(&setup, &["-tt", "m1", script]);
    typist.sees(&setup, "ask");

    typist.types("sesame\n");
    let (status, shown) = typist.end();

    assert_eq!(status, Some(0));
    assert!(
        shown.contains("len 6") && !shown.contains("sesame"),
        "{shown:?}"
    );
}

#[test]
fn stty_restores_saved_modes() {
    let setup = Setup::open();
    let script = "old=$(stty -g); stty raw intr undef; stty -a | grep -o -e '-icanon' -e 'intr = [^;]*'; \
                  stty \"$old\"; stty -a | grep -o -e ' icanon' -e 'intr = [^;]*'; \
                  stty intr x; stty intr xy 2>/dev/null || stty -a | grep -o 'intr = [^;]*'";
    let typist = Typist::start(&setup, &["-tt", "m1", script]);

    let (status, shown) = typist.end();

    let modes = "intr = <undef>\n-icanon\nintr = ^C\r\n icanon\r\nintr = x\r\n";
    assert_eq!((status, shown.as_str()), (Some(0), modes));
}
