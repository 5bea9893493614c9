//! The dialect of Windows PowerShell. Whatever the login shell of a host is, it gets one constant line; the script and
//! its secrets travel on standard input, as they do for POSIX shells.

use std::fmt::Write as _;
use std::sync::LazyLock;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use secrecy::ExposeSecret;
use serde_json::Map;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use zeroize::Zeroizing;

use super::clixml::Decoder;
use super::window::{self, Receipts};
use super::{Body, BuildError, Command, Input};
use crate::connection::Process;
use crate::shell;
use crate::windows::{self, Script};

/// How many bytes stand on a line of input. A host takes less than 512,000 bytes at once by WinRM.
pub(crate) const PIECE: usize = 48 << 10;

/// What sits at the far end of `exec`: good for `cmd.exe` and for PowerShell. Version 5.1 writes errors as XML despite
/// the formats (PowerShell/PowerShell#5912); [`adapt`] decodes them.
pub(crate) static LINE: LazyLock<String> = LazyLock::new(|| {
    format!(
        "powershell.exe -NoLogo -NoProfile -NonInteractive -ExecutionPolicy Bypass -InputFormat Text \
         -OutputFormat Text -EncodedCommand {}",
        windows::encoded(&windows::START.text())
    )
});

/// Appended to a command line if the default shell is PowerShell, which otherwise turns every failure into status 1.
/// `cmd.exe` would pass it on as arguments.
pub(crate) const KEEP_STATUS: &str = "; exit $LASTEXITCODE";

impl Command {
    /// Returns what is sent to [`LINE`]. The input of the command may follow it, a piece a line.
    pub(crate) fn power_shell_program(
        &self,
        mark: &str,
        has_input: bool,
    ) -> Result<Zeroizing<String>, BuildError> {
        let (script, arguments) = self.power_shell_call(has_input)?;
        let mut environment = Map::new();
        // PowerShell removes a variable that is set to nothing.
        let unset = self.unset.iter().map(|name| (name.as_str(), ""));
        let set = self.environment.iter();
        let set = set.map(|one| (one.name.as_str(), one.value.expose_secret()));
        for (name, value) in unset.chain(set) {
            if !shell::is_name(name) {
                return Err(BuildError::VariableName(name.to_owned()));
            }
            // Windows ignores the case of names, and its JSON parser refuses two that differ only in it.
            let known = environment.keys();
            let same = known
                .into_iter()
                .find(|known| known.eq_ignore_ascii_case(name));
            let name = same.map_or(name, String::as_str).to_owned();
            environment.insert(name, value.into());
        }
        let with = serde_json::json!({ "arguments": arguments, "environment": environment });
        let with = Zeroizing::new(with.to_string());
        let mut text = Zeroizing::new(format!("{mark}\n"));
        for line in [script.text().as_bytes(), with.as_bytes()] {
            push_line(&mut text, line);
        }
        let input = match &self.input {
            Input::None => &[],
            Input::Text(bytes) => &**bytes,
            Input::Secret(secret) => secret.expose_secret().as_bytes(),
        };
        for piece in input.chunks(PIECE) {
            push_line(&mut text, piece);
        }
        Ok(text)
    }

    /// Returns the script that a command is, and its arguments.
    fn power_shell_call(
        &self,
        has_input: bool,
    ) -> Result<(&'static Script, Vec<String>), BuildError> {
        let words = || self.arguments.iter().map(String::as_str);
        Ok(match &self.body {
            Body::Program(program) => {
                let line = windows::command_line(words());
                (
                    &windows::RUN_PROGRAM,
                    vec![program.clone(), line, String::new()],
                )
            }
            Body::Words(program) => {
                let line = windows::command_line(words());
                let text = windows::command(program, words());
                (&windows::RUN_PROGRAM, vec![program.clone(), line, text])
            }
            Body::Raw(text) => {
                let has_input = has_input || !matches!(self.input, Input::None);
                let follows = if has_input { "yes" } else { "" };
                (&windows::RUN_TEXT, vec![text.clone(), follows.to_owned()])
            }
            Body::Script { windows, .. } => {
                let script = windows.ok_or(BuildError::NotForWindows)?;
                (script, self.arguments.clone())
            }
        })
    }
}

/// Adds flow control to the input of a process that runs [`LINE`], and turns its standard error into text.
pub(crate) fn adapt(process: Process, mark: &str) -> Process {
    let (stdin, receipts) = window::open(process.stdin, mark);
    Process {
        stdin: Box::new(stdin),
        stderr: decoded(process.stderr, Some(receipts)),
        ..process
    }
}

/// Turns the standard error of a process from [`in_terminal`] into text.
pub(crate) fn plain_errors(
    stderr: Box<dyn AsyncRead + Send + Unpin>,
) -> Box<dyn AsyncRead + Send + Unpin> {
    decoded(stderr, None)
}

/// Decodes standard error in a task, so that receipts arrive even while the caller only writes.
fn decoded(
    mut stderr: Box<dyn AsyncRead + Send + Unpin>,
    mut receipts: Option<Receipts>,
) -> Box<dyn AsyncRead + Send + Unpin> {
    let (mut to, text) = tokio::io::duplex(64 << 10);
    tokio::spawn(async move {
        let (mut decoder, mut buffer) = (Decoder::default(), vec![0; 4 << 10]);
        // The exit status reports a lost connection.
        while let Ok(length @ 1..) = stderr.read(&mut buffer).await {
            let piece = match &mut receipts {
                Some(receipts) => decoder.take(&receipts.take(&buffer[..length])),
                None => decoder.take(&buffer[..length]),
            };
            // The caller may have dropped a stream that it does not need.
            let _ = to.write_all(&piece).await;
        }
        let held = receipts.map(|mut receipts| receipts.finish());
        let rest = [decoder.take(&held.unwrap_or_default()), decoder.finish()];
        let _ = to.write_all(&rest.concat()).await;
    });
    Box::new(text)
}

/// Adds bytes as a line that no code page changes.
pub(crate) fn push_line(text: &mut String, bytes: &[u8]) {
    // Writing to a string cannot fail.
    let _ = writeln!(text, "{}", Zeroizing::new(STANDARD.encode(bytes)).as_str());
}

/// Returns the command line for a terminal: a command of the user; `None` is the login shell.
pub(crate) fn in_terminal(command: Option<&str>) -> Option<String> {
    let text = windows::encoded(command?);
    Some(format!(
        "powershell.exe -NoLogo -NoProfile -ExecutionPolicy Bypass -EncodedCommand {text}"
    ))
}

#[cfg(test)]
mod tests {
    use secrecy::SecretString;

    use super::*;
    use crate::command::Effect;

    /// Returns the lines that a command sends, decoded.
    fn lines(command: &Command) -> Vec<String> {
        let program = command.power_shell_program("MARK", false).unwrap();
        let mut lines = program.lines();
        assert_eq!(lines.next(), Some("MARK"));
        lines
            .map(|line| String::from_utf8(STANDARD.decode(line).unwrap()).unwrap())
            .collect()
    }

    #[test]
    fn programs_get_their_words_in_one_line() {
        let command = Command::read("docker.exe")
            .args(["info", "--format", "{{json .}}"])
            .env("NO_PROXY", "10.0.0.0/8")
            .secret_stdin(SecretString::from("hünter2"));

        let [script, with, input] = &lines(&command)[..] else {
            panic!("three lines");
        };

        assert_eq!(*script, windows::RUN_PROGRAM.text());
        assert_eq!(
            with,
            r#"{"arguments":["docker.exe","info --format \"{{json .}}\"",""],"environment":{"NO_PROXY":"10.0.0.0/8"}}"#
        );
        assert_eq!(input, "hünter2");
        assert!(!LINE.contains("hunter"));
    }

    #[test]
    fn a_script_for_posix_shells_is_not_sent() {
        let command = Command::script("ls", Effect::Read);

        let refused = command.power_shell_program("M", false).unwrap_err();
        assert_eq!(refused, BuildError::NotForWindows);
        let text = lines(&command.on_windows(&windows::READ_FILE).arg("C:\\x"));
        assert_eq!(text[1], r#"{"arguments":["C:\\x"],"environment":{}}"#);
    }

    #[test]
    fn large_input_comes_in_pieces() {
        let command = Command::raw("$input", Effect::Read).stdin("x".repeat(PIECE + 1));

        assert_eq!(lines(&command).len(), 4);
    }
}
