//! Runs a command as a user would, in a temporary home directory, and collects what it leaves.

use std::collections::BTreeMap;
use std::io::{Cursor, Write as _};
use std::path::PathBuf;
use std::sync::Arc;

use cli::world::{Ask, Capture};
use fleet::Fleet;
use secrecy::SecretString;
use tokio::sync::mpsc::UnboundedReceiver;

use super::site::PASSWORD;
use super::wording::Forbidden;
use super::{move_in, run_judged, world};
use crate::command_line;

/// The exit status, output and home directory of a finished command.
pub(crate) struct Ran {
    /// The command line.
    pub(crate) line: String,
    pub(crate) status: u8,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
    /// The prompts shown on the terminal.
    pub(crate) asked: String,
    pub(crate) home: tempfile::TempDir,
}

impl Ran {
    /// Returns the run log, which contains the details that the terminal output omits.
    pub(crate) fn log(&self) -> String {
        let files = self.files().into_iter();
        let logs = files.filter(|(path, _)| path.ends_with("launchpad.log"));
        logs.map(|(_, text)| text).collect()
    }

    pub(crate) fn files(&self) -> BTreeMap<PathBuf, String> {
        let mut found = BTreeMap::new();
        let mut open = vec![self.home.path().to_owned()];
        while let Some(directory) = open.pop() {
            for entry in std::fs::read_dir(directory).unwrap() {
                let path = entry.unwrap().path();
                if path.is_dir() {
                    open.push(path);
                } else {
                    let bytes = std::fs::read(&path).unwrap();
                    found.insert(path, String::from_utf8_lossy(&bytes).into_owned());
                }
            }
        }
        found
    }
}

pub(crate) async fn run(fleet: &Fleet, config: &str, line: &str) -> Ran {
    let home = tempfile::tempdir().unwrap();
    run_in(home, fleet, config, line).await
}

pub(crate) async fn run_in(
    home: tempfile::TempDir,
    fleet: &Fleet,
    config: &str,
    line: &str,
) -> Ran {
    let given = Given {
        stdin: config.as_bytes().to_vec(),
        home: Some(home),
        ..Given::default()
    };
    let words: Vec<&str> = line.split(' ').collect();
    run_words(fleet, config, &words, given).await
}

/// The inputs of a command.
#[derive(Default)]
pub(crate) struct Given {
    pub(crate) stdin: Vec<u8>,
    pub(crate) signals: Option<UnboundedReceiver<i32>>,
    pub(crate) home: Option<tempfile::TempDir>,
    /// The reply to every prompt. `None` means that there is no terminal.
    pub(crate) answer: Option<&'static str>,
    /// A terminal with other replies than `answer`.
    pub(crate) ask: Option<Arc<dyn Ask>>,
    /// Environment variables in addition to the admin password.
    pub(crate) environment: BTreeMap<String, String>,
    /// The boot id of the machine that runs launchpad.
    pub(crate) boot_id: Option<String>,
    /// Another id than the seeded one, for a run beside another.
    pub(crate) run_id: Option<&'static str>,
}

/// The passphrase of the backups in other directories than the default one.
pub(crate) const PASSPHRASE: &str = "site-passphrase";

/// A special reply that simulates end of input (Ctrl-D).
pub(crate) const END: &str = "\u{4}";

/// Gives the same reply to every prompt, and records the prompts.
struct FixedReply(&'static str, Capture);

impl Ask for FixedReply {
    fn secret(&self, _: &str) -> std::io::Result<Option<SecretString>> {
        Ok(Some(self.0.into()))
    }

    fn line(&self, question: &str) -> std::io::Result<Option<String>> {
        self.1.clone().write_all(question.as_bytes())?;
        Ok((self.0 != END).then(|| self.0.to_owned()))
    }
}

/// Runs a command with a real home directory and with rehearsal mode off. Fails the test if the
/// command violates an invariant.
pub(crate) async fn run_words(fleet: &Fleet, config: &str, words: &[&str], given: Given) -> Ran {
    let home = given.home.unwrap_or_else(|| tempfile::tempdir().unwrap());
    let (stdout, stderr) = (Capture::default(), Capture::default());
    let directory = home.path().join("work");
    std::fs::create_dir_all(&directory).unwrap();
    std::fs::write(directory.join("launchpad.yaml"), config).unwrap();
    let mut world = world(fleet, 1, &stdout, &stderr);
    move_in(&mut world, home.path(), directory);
    world.environment = given.environment;
    // Each run has a new home directory, so backups that outlive one cannot use a generated key.
    let is_outside = |word: &&str| {
        word.starts_with("--backup-dir")
            || word.contains(".tar.gpg") && !word.starts_with(home.path().to_str().unwrap())
    };
    if world.environment.is_empty() && given.answer.is_none() && words.iter().any(is_outside) {
        let passphrase = ("MKE_BACKUP_PASSPHRASE".to_owned(), PASSPHRASE.to_owned());
        world.environment.extend([passphrase]);
    }
    let password = [("PASSWORD".to_owned(), PASSWORD.to_owned())];
    world.environment.extend(password);
    if let Some(signals) = given.signals {
        world.signals = signals;
    }
    world.stdin = Box::new(Cursor::new(given.stdin));
    world.boot_id = given.boot_id;
    if let Some(id) = given.run_id {
        world.run_id = Box::new(|| id.to_owned());
    }
    let asked = Capture::default();
    if let Some(answer) = given.answer {
        world.ask = Arc::new(FixedReply(answer, asked.clone()));
    }
    if let Some(ask) = given.ask {
        world.ask = ask;
    }
    let line = format!("launchpad {}", words.join(" "));
    // Help texts and completion scripts name commands, but suggest none.
    let is_help = words.contains(&"help") || words.contains(&"completion");
    let forbidden = Forbidden::of(fleet, config, words);
    let status = run_judged(fleet, world, words).await;
    let status = status.unwrap_or_else(|broken| panic!("{broken}{}", stderr.text()));
    let ran = Ran {
        line,
        status,
        stdout: stdout.text(),
        stderr: stderr.text(),
        asked: asked.text(),
        home,
    };
    if let Err(found) = forbidden.check_all(&ran) {
        panic!("{}\n{found}", ran.line);
    }
    if !is_help {
        command_line::hints::assert_valid(&ran);
    }
    ran
}
