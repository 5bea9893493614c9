//! Tests the dialogue with a scripted sudo. The lab case `secrets` uses the real one.

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use tokio::io::{AsyncBufReadExt as _, BufReader};

use super::*;
use crate::connection::{ConnectionError, ExitStatus};

/// The lines that all hosts have received, with the names of the hosts.
type Received = Arc<StdMutex<Vec<String>>>;

#[derive(Clone, Copy)]
enum Sudo {
    Wants(&'static str),
    NeverAsks,
    NeedsTerminal,
    DoesNotKnowUser,
    LosesConnection,
    /// Reads the password, prints a text, and exits.
    Fails(&'static str),
}

fn start(host: &str, sudo: Sudo, received: &Received) -> Process {
    let (stdin, input) = tokio::io::duplex(64);
    // The buffer is smaller than the prompt, which therefore arrives in pieces.
    let (stderr, mut errors) = tokio::io::duplex(7);
    let (host, received) = (host.to_owned(), Arc::clone(received));
    let run = tokio::spawn(async move {
        let mut lines = BufReader::new(input).lines();
        let mut say = async |text: &str| drop(errors.write_all(text.as_bytes()).await);
        let mut read = async || {
            let line = lines.next_line().await.unwrap()?;
            received.lock().unwrap().push(format!("{host}: {line}"));
            Some(line)
        };
        match sudo {
            Sudo::NeverAsks => {}
            Sudo::NeedsTerminal => {
                say("sudo: sorry, you must have a tty to run sudo\n").await;
                return Ok(ExitStatus::Code(1));
            }
            Sudo::DoesNotKnowUser => {
                say(SUDO_PROMPT).await;
                read().await;
                say("ops is not in the sudoers file.\nThis incident has been reported.\n").await;
                return Ok(ExitStatus::Code(1));
            }
            Sudo::Fails(text) => {
                say(SUDO_PROMPT).await;
                read().await;
                say(text).await;
                return Ok(ExitStatus::Code(1));
            }
            Sudo::LosesConnection => {
                say(SUDO_PROMPT).await;
                read().await;
                let reason = "reset".to_owned();
                return Err(ConnectionError::Lost { reason });
            }
            Sudo::Wants(password) => loop {
                say(SUDO_PROMPT).await;
                match read().await {
                    Some(line) if line == password => break,
                    Some(_) => say("Sorry, try again.\n").await,
                    None => return Ok(ExitStatus::Code(1)),
                }
            },
        }
        say(&format!("{SUDO_READY}\n")).await;
        while read().await.is_some() {}
        Ok(ExitStatus::Code(0))
    });
    Process {
        stdin: Box::new(stdin),
        stdout: Box::new(tokio::io::empty()),
        stderr: Box::new(stderr),
        exit: run.map(Result::unwrap).boxed(),
    }
}

#[derive(Default)]
struct Site {
    passwords: SudoPasswords,
    received: Received,
}

impl Site {
    /// Runs a program on each host at the same time, and returns the errors.
    async fn run(&self, hosts: &[(&str, Sudo)]) -> Vec<String> {
        let results = hosts.iter().map(|&(host, sudo)| async move {
            let password = self.passwords.for_host(host, &"secret".into());
            let started = async { Ok(start(host, sudo, &self.received)) };
            match password.authenticate("id", started).await {
                Ok(mut process) => {
                    process.stdin.write_all(b"program\n").await.unwrap();
                    exit_status(process).await.unwrap();
                    None
                }
                Err(CommandError::Privilege { source, .. }) => Some(source.said()),
                Err(error) => Some(error.to_string()),
            }
        });
        join_all(results).await.into_iter().flatten().collect()
    }

    fn take_received(&self) -> Vec<String> {
        let mut lines = std::mem::take(&mut *self.received.lock().unwrap());
        lines.sort();
        lines
    }
}

const RIGHT: Sudo = Sudo::Wants("secret");
const WRONG: Sudo = Sudo::Wants("other");

#[tokio::test(start_paused = true)]
async fn the_password_is_sent_only_if_sudo_asks() {
    let site = Site::default();

    let hosts = [
        ("a", Sudo::NeverAsks),
        ("b", Sudo::NeedsTerminal),
        ("c", RIGHT),
    ];
    let errors = site.run(&hosts).await;

    assert_eq!(
        errors,
        ["`sudo -n` says `sudo: sorry, you must have a tty to run sudo`"]
    );
    let expected = ["a: program", "c: program", "c: secret"];
    assert_eq!(site.take_received(), expected);
}

#[tokio::test(start_paused = true)]
async fn a_wrong_password_is_tried_once_on_one_host() {
    let site = Site::default();

    let errors = site.run(&[("a", WRONG), ("a", WRONG), ("b", WRONG)]).await;

    assert_eq!(site.take_received(), ["a: secret"]);
    assert_eq!(errors[0], "sudo rejects the password: `Sorry, try again.`");
    assert_eq!(errors[1], errors[0]);
    assert!(
        errors[2].contains("because `a` has rejected it"),
        "{errors:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_host_with_another_password_does_not_stop_the_others() {
    let site = Site::default();

    site.run(&[("a", RIGHT), ("b", WRONG)]).await;
    site.take_received();
    let errors = site.run(&[("b", WRONG), ("c", RIGHT)]).await;

    assert_eq!(errors.len(), 1, "{errors:?}");
    assert_eq!(site.take_received(), ["c: program", "c: secret"]);
}

#[tokio::test(start_paused = true)]
async fn a_password_that_changes_during_the_run_is_tested_on_one_more_host() {
    let site = Site::default();
    site.run(&[("a", RIGHT), ("b", RIGHT), ("c", RIGHT)]).await;
    site.take_received();

    site.run(&[("a", WRONG)]).await;
    site.run(&[("b", WRONG), ("c", WRONG)]).await;

    assert_eq!(site.take_received(), ["a: secret", "b: secret"]);
}

#[tokio::test(start_paused = true)]
async fn a_lost_connection_does_not_count_as_a_rejection() {
    let site = Site::default();

    let lost = site.run(&[("a", Sudo::LosesConnection)]).await;
    let later = site.run(&[("a", RIGHT)]).await;

    assert_eq!(lost, ["`id` did not run to completion"]);
    assert_eq!(later, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_user_without_a_rule_on_one_host_does_not_stop_the_others() {
    let site = Site::default();

    let errors = site
        .run(&[("a", Sudo::DoesNotKnowUser), ("b", RIGHT)])
        .await;

    assert_eq!(errors, ["sudo says `ops is not in the sudoers file.`"]);
}

#[tokio::test(start_paused = true)]
async fn a_password_is_called_rejected_only_if_sudo_says_so() {
    for (text, first, second) in [
        (
            "sudo: 1 incorrect password attempt\n",
            "sudo rejects the password: `sudo: 1 incorrect password attempt`",
            "the sudo password was not tried, because `a` has rejected it",
        ),
        (
            "sudo: unable to allocate pty\n",
            "sudo fails with `sudo: unable to allocate pty`",
            "the sudo password was not tried, because sudo fails on `a`",
        ),
    ] {
        let site = Site::default();

        let errors = site.run(&[("a", Sudo::Fails(text)), ("b", RIGHT)]).await;

        assert_eq!(errors, [first, second]);
    }
}
