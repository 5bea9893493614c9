//! The Windows PowerShell dialect. The login shell always receives the same command line. As with
//! POSIX shells, the script and its secrets are sent on standard input.

use std::fmt::Write as _;
use std::sync::LazyLock;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use secrecy::ExposeSecret;
use serde_json::Map;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use zeroize::Zeroizing;

use super::clixml::Decoder;
use super::window::{self, AckReader};
use super::{Body, BuildError, Command, Input};
use crate::connection::Process;
use crate::shell;
use crate::windows::{self, Script};

/// Maximum number of bytes encoded in one input line. A WinRM message must be smaller than 512,000
/// bytes.
pub(crate) const CHUNK_SIZE: usize = 48 << 10;

/// The command line for the login shell, valid in `cmd.exe` and PowerShell. PowerShell 5.1 writes
/// errors as XML despite the format options (PowerShell/PowerShell#5912); [`adapt`] decodes them.
pub(crate) static LINE: LazyLock<String> = LazyLock::new(|| {
    format!(
        "powershell.exe -NoLogo -NoProfile -NonInteractive -ExecutionPolicy Bypass -InputFormat Text \
         -OutputFormat Text -EncodedCommand {}",
        windows::encoded(&windows::START.text())
    )
});

/// Suffix that preserves the exit status if the default shell is PowerShell, which otherwise
/// reports every failure as status 1. Not valid for `cmd.exe`, which treats it as arguments.
pub(crate) const KEEP_STATUS: &str = "; exit $LASTEXITCODE";

impl Command {
    /// Returns the standard input for [`LINE`]. The command's own input may follow, one chunk per
    /// line.
    pub(crate) fn power_shell_program(
        &self,
        mark: &str,
        has_input: bool,
    ) -> Result<Zeroizing<String>, BuildError> {
        let (script, arguments) = self.power_shell_call(has_input)?;
        let mut environment = Map::new();
        // PowerShell removes a variable that is set to the empty string.
        let unset = self.unset.iter().map(|name| (name.as_str(), ""));
        let set = self.environment.iter();
        let set = set.map(|one| (one.name.as_str(), one.value.expose_secret()));
        for (name, value) in unset.chain(set) {
            if !shell::is_name(name) {
                return Err(BuildError::VariableName(name.to_owned()));
            }
            // Variable names are case-insensitive on Windows, and PowerShell's JSON parser rejects
            // keys that differ only in case.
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
        for piece in input.chunks(CHUNK_SIZE) {
            push_line(&mut text, piece);
        }
        Ok(text)
    }

    /// Returns the script that implements the command, and its arguments.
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

/// Adds flow control to the input of a process that runs [`LINE`], and decodes its standard error.
pub(crate) fn adapt(process: Process, mark: &str) -> Process {
    let (stdin, acks) = window::open(process.stdin, mark);
    Process {
        stdin: Box::new(stdin),
        stderr: decoded(process.stderr, Some(acks)),
        ..process
    }
}

/// Decodes the standard error of a process started with [`in_terminal`].
pub(crate) fn plain_errors(
    stderr: Box<dyn AsyncRead + Send + Unpin>,
) -> Box<dyn AsyncRead + Send + Unpin> {
    decoded(stderr, None)
}

/// Decodes standard error in a separate task, so that acknowledgements are processed even if the
/// caller never reads it.
fn decoded(
    mut stderr: Box<dyn AsyncRead + Send + Unpin>,
    mut acks: Option<AckReader>,
) -> Box<dyn AsyncRead + Send + Unpin> {
    let (mut to, text) = tokio::io::duplex(64 << 10);
    tokio::spawn(async move {
        let (mut decoder, mut buffer) = (Decoder::default(), vec![0; 4 << 10]);
        // Read errors are ignored, because waiting for the exit status reports a lost connection.
        while let Ok(length @ 1..) = stderr.read(&mut buffer).await {
            let piece = match &mut acks {
                Some(acks) => decoder.take(&acks.take(&buffer[..length])),
                None => decoder.take(&buffer[..length]),
            };
            // Ignore write errors: the caller may have dropped the stream.
            let _ = to.write_all(&piece).await;
        }
        let held = acks.map(|mut acks| acks.finish());
        let rest = [decoder.take(&held.unwrap_or_default()), decoder.finish()];
        let _ = to.write_all(&rest.concat()).await;
    });
    Box::new(text)
}

/// Appends bytes as a base64 line, so that the code page cannot affect them.
pub(crate) fn push_line(text: &mut String, bytes: &[u8]) {
    // Writing to a string cannot fail.
    let _ = writeln!(text, "{}", Zeroizing::new(STANDARD.encode(bytes)).as_str());
}

/// Returns the command line for an interactive user command, or `None` for the login shell.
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

    /// Returns the decoded lines that are sent for a command.
    fn lines(command: &Command) -> Vec<String> {
        let program = command.power_shell_program("MARK", false).unwrap();
        let mut lines = program.lines();
        assert_eq!(lines.next(), Some("MARK"));
        lines
            .map(|line| String::from_utf8(STANDARD.decode(line).unwrap()).unwrap())
            .collect()
    }

    #[test]
    fn joins_program_arguments_into_one_command_line() {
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
    }

    #[test]
    fn rejects_a_script_without_a_windows_version() {
        let command = Command::script("ls", Effect::Read);

        let refused = command.power_shell_program("M", false).unwrap_err();
        assert_eq!(refused, BuildError::NotForWindows);
        let text = lines(&command.on_windows(&windows::READ_FILE).arg("C:\\x"));
        assert_eq!(text[1], r#"{"arguments":["C:\\x"],"environment":{}}"#);
    }

    #[test]
    fn splits_large_input_into_chunks() {
        let command = Command::raw("$input", Effect::Read).stdin("x".repeat(CHUNK_SIZE + 1));

        assert_eq!(lines(&command).len(), 4);
    }
}
