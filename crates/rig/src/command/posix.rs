//! The POSIX shell dialect: quoting, output markers, privilege escalation and termination. All
//! shell code that wraps a [`Command`] is generated here.
//!
//! The login shell only receives `exec /bin/sh -s`. Everything else, including secrets, is sent on
//! standard input as a single program, which `/bin/sh` reads in full before executing it.

use base64::Engine as _;
use secrecy::ExposeSecret;
use zeroize::Zeroizing;

use super::{Body, BuildError, Command, Input, Variable};
use crate::privilege::Privilege;
use crate::shell;

/// The command line for the login shell. Valid in any Unix shell.
pub(crate) const LINE: &str = "exec /bin/sh -s";

/// The prompt with which sudo asks for the password.
pub(crate) const SUDO_PROMPT: &str = "launchpad-sudo-password:";
/// The line that the root shell prints to standard error when sudo has started it.
pub(crate) const SUDO_READY: &str = "launchpad-sudo-ready";

/// Returns the command line that starts a root shell through a sudo that may ask for a password.
/// The shell reads its program from standard input: `length` bytes, or all of it. `$1` is the id of
/// the process group.
///
/// With `-k`, sudo neither uses nor stores credentials. The empty quotes keep [`SUDO_READY`] out of
/// error messages that repeat the command.
pub(crate) fn line_with_password(length: Option<usize>) -> String {
    let run = match length {
        Some(length) => format!("eval \"$(dd bs=1 count={length} 2>/dev/null)\""),
        None => "exec /bin/sh -s \"$1\"".to_owned(),
    };
    let ready = SUDO_READY.replacen('-', "\"\"-", 1);
    format!(
        "exec /bin/sh -c 'sudo -k -S -p {SUDO_PROMPT} -- /bin/sh -c \"$0\" sh $$; exit $?' \
         'echo {ready} >&2; {run}'"
    )
}

impl Command {
    /// Returns a [`line_with_password`], and the program to send after the password. The root shell
    /// prints the marker, so that messages of sudo and PAM do not become part of the output.
    pub(crate) fn program_after_password(
        &self,
        mark: &str,
        has_input: bool,
    ) -> Result<(String, Zeroizing<String>), BuildError> {
        let inner = self.inner_program(if has_input { End::Open } else { End::Closed })?;
        let text = Zeroizing::new(format!("{}{}", announce(mark, "$1")?, inner.as_str()));
        Ok((line_with_password(has_input.then_some(text.len())), text))
    }

    /// Returns the program that is sent to `/bin/sh -s`.
    ///
    /// The program first prints a marker on both output streams, followed by its process id on
    /// standard output. Anything before the marker comes from the login shell and is skipped.
    pub(crate) fn program(
        &self,
        mark: &str,
        privilege: Option<Privilege>,
    ) -> Result<Zeroizing<String>, BuildError> {
        let inner = self.inner_program(End::Closed)?;
        let announce = announce(mark, "$$")?;
        let wrapper = privilege.and_then(Privilege::wrapper);
        let text = match wrapper {
            None => format!("{announce}{}", inner.as_str()),
            // `printf` is a builtin in every `sh`, so the program does not appear in the arguments
            // of any process.
            Some(wrapper) => {
                let quoted = Zeroizing::new(shell::quote(&inner).map_err(BuildError::Nul)?);
                format!(
                    "{announce}printf '%s' {} | {wrapper} /bin/sh -s\nexit $?\n",
                    *quoted
                )
            }
        };
        Ok(Zeroizing::new(text))
    }

    /// Returns a command line for the login shell, and the program to send on standard input. Any
    /// data after the program becomes the input of the command.
    pub(crate) fn program_before_input(
        &self,
        mark: &str,
        privilege: Option<Privilege>,
    ) -> Result<(String, Zeroizing<String>), BuildError> {
        let inner = self.inner_program(End::Open)?;
        let announce = announce(mark, "$$")?;
        let text = match privilege.and_then(Privilege::wrapper) {
            None => Zeroizing::new(format!("{announce}{}", inner.as_str())),
            Some(wrapper) => {
                let become_root = format!("{announce}exec {wrapper} {}\n", read_exactly(&inner));
                let line = format!("exec {}", read_exactly(&become_root));
                let both = Zeroizing::new(format!("{become_root}{}", inner.as_str()));
                return Ok((line, both));
            }
        };
        Ok((format!("exec {}", read_exactly(&text)), text))
    }

    fn inner_program(&self, end: End) -> Result<Zeroizing<String>, BuildError> {
        let mut text = Zeroizing::new(String::new());
        for name in self.unset.iter().filter(|name| shell::is_name(name)) {
            text.push_str(&format!("unset {name}\n"));
        }
        for Variable { name, value, .. } in &self.environment {
            if !shell::is_name(name) {
                return Err(BuildError::VariableName(name.clone()));
            }
            let value =
                Zeroizing::new(shell::quote(value.expose_secret()).map_err(BuildError::Nul)?);
            text.push_str(&format!("{name}={}; export {name}\n", *value));
        }
        let arguments =
            shell::join(self.arguments.iter().map(String::as_str)).map_err(BuildError::Nul)?;
        let mut eval = |script: &str| {
            text.push_str(&format!("set -- {arguments}\n"));
            let script = shell::quote(script).map_err(BuildError::Nul)?;
            Ok(format!("eval {script}"))
        };
        let call = match &self.body {
            Body::Program(program) => {
                let program = shell::quote(program).map_err(BuildError::Nul)?;
                format!("{program} {arguments}")
            }
            Body::Words(program) => {
                let words = std::iter::once(program).chain(&self.arguments);
                let words = shell::show(words.map(String::as_str));
                format!("eval {}", shell::quote(&words).map_err(BuildError::Nul)?)
            }
            Body::Script { posix: None, .. } => return Err(BuildError::NotForPosix),
            Body::Script {
                posix: Some(script),
                ..
            } => eval(script)?,
            Body::Raw(script) => eval(script)?,
        };
        let input = match &self.input {
            Input::None => None,
            Input::Text(bytes) => {
                let text = std::str::from_utf8(bytes)
                    .ok()
                    .ok_or(BuildError::InputNotText)?;
                Some(Zeroizing::new(shell::quote(text).map_err(BuildError::Nul)?))
            }
            Input::Secret(secret) => Some(Zeroizing::new(
                shell::quote(secret.expose_secret()).map_err(BuildError::Nul)?,
            )),
        };
        match input {
            None if end == End::Open => text.push_str(&format!("{call}\n")),
            None => text.push_str(&format!("{call} </dev/null\n")),
            Some(input) => text.push_str(&format!("printf '%s' {} | {call}\n", *input)),
        }
        text.push_str("exit $?\n");
        Ok(text)
    }
}

/// Whether data follows the program on standard input.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum End {
    /// No data follows.
    Closed,
    /// The input of the command follows.
    Open,
}

/// Returns code that prints `<mark> <process id>` to standard output and `<mark>` to standard
/// error.
fn announce(mark: &str, process_id: &str) -> Result<String, BuildError> {
    let mark = shell::quote(mark).map_err(BuildError::Nul)?;
    Ok(format!(
        "printf '%s %s\\n' {mark} {process_id}; printf '%s\\n' {mark} >&2\n"
    ))
}

/// Returns a command line that reads the program from standard input by length and runs it. `sh -s`
/// could read ahead and consume the command's input. The line is valid in any login shell.
fn read_exactly(program: &str) -> String {
    format!(
        "/bin/sh -c 'eval \"$(dd bs=1 count={} 2>/dev/null)\"'",
        program.len()
    )
}

/// Returns the command line for an interactive user command or root shell, or `None` for the plain
/// login shell. The command contains no secrets, and is passed as an argument because the terminal
/// would echo it if it were sent as input.
pub(crate) fn in_terminal(
    command: Option<&String>,
    privilege: Option<Privilege>,
) -> Option<String> {
    let text = match (command, privilege) {
        (None, None) => return None,
        // Keyboard signals are meant for the command. Without the trap, they would kill the
        // wrapping shell, and the exit status would be lost.
        (Some(command), _) => format!("trap : INT QUIT\n{command}"),
        (None, Some(_)) => "cd; exec \"${SHELL:-/bin/sh}\" -l".to_owned(),
    };
    let encoded = base64::engine::general_purpose::STANDARD.encode(text);
    let wrapper = privilege.and_then(Privilege::wrapper).unwrap_or("exec");
    Some(format!(
        "{wrapper} /bin/sh -c 'eval \"$(echo {encoded} | base64 -d)\"'"
    ))
}

/// Returns a program that sends SIGTERM to a process group, followed by SIGKILL if necessary.
pub(crate) fn end_group(process_id: u32, privilege: Option<Privilege>) -> String {
    let text = format!(
        "kill -TERM -{process_id} 2>/dev/null || kill -TERM {process_id} 2>/dev/null; n=0; \
         while [ $n -lt 20 ] && kill -0 -{process_id} 2>/dev/null; do n=$((n+1)); sleep 0.25; \
         done; kill -KILL -{process_id} 2>/dev/null; exit 0\n"
    );
    match privilege.and_then(Privilege::wrapper) {
        Some(wrapper) => format!("{wrapper} /bin/sh -c '{text}'\n"),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use secrecy::SecretString;

    use super::*;
    use crate::command::Effect;

    fn run(command: &Command, shell: &str) -> (String, String, i32) {
        use std::io::Write as _;
        let program = command.program("MARK", None).unwrap();
        let mut child = std::process::Command::new(shell)
            .arg("-s")
            .stdin(std::process::Stdio::piped())
            .stdout(std::process::Stdio::piped())
            .stderr(std::process::Stdio::piped())
            .spawn()
            .unwrap();
        child
            .stdin
            .take()
            .unwrap()
            .write_all(program.as_bytes())
            .unwrap();
        let output = child.wait_with_output().unwrap();
        let stdout = String::from_utf8(output.stdout).unwrap();
        let (mark, rest) = stdout.split_once('\n').unwrap();
        assert!(mark.starts_with("MARK "), "{mark}");
        let stderr = String::from_utf8(output.stderr).unwrap();
        let stderr = stderr.strip_prefix("MARK\n").unwrap().to_owned();
        (rest.to_owned(), stderr, output.status.code().unwrap())
    }

    #[test]
    fn scripts_receive_arguments_input_and_environment_in_every_shell() {
        let command = Command::script(
            "printf '%s|' \"$1\" \"$2\" \"$VALUE\"; cat; echo oops >&2; exit 7",
            Effect::Read,
        )
        .args(["it's", "a b"])
        .env("VALUE", "$(x) 'y'")
        .stdin("line 1\nline 2\n");

        for shell in ["/bin/sh", "/bin/bash", "/bin/dash"] {
            let (stdout, stderr, status) = run(&command, shell);

            assert_eq!(stdout, "it's|a b|$(x) 'y'|line 1\nline 2\n", "{shell}");
            assert_eq!(stderr, "oops\n");
            assert_eq!(status, 7);
        }
    }

    #[test]
    fn reading_stdin_does_not_consume_the_program() {
        let command = Command::script("cat; echo still here", Effect::Read);

        assert_eq!(run(&command, "/bin/sh").0, "still here\n");
    }

    #[test]
    fn here_documents_work_inside_scripts() {
        let command = Command::script("x=$(cat <<'E'\na'b\nE\n)\necho \"$x\"", Effect::Read);

        assert_eq!(run(&command, "/bin/sh").0, "a'b\n");
    }

    #[test]
    fn elevation_keeps_the_program_out_of_argument_lists() {
        let command = Command::script("echo hi", Effect::Read)
            .secret_stdin(SecretString::from("hunter2"))
            .elevated();

        let program = command.program("M", Some(Privilege::Sudo)).unwrap();

        let last = program.lines().rev().nth(1).unwrap();
        assert!(last.ends_with("| sudo -n -- /bin/sh -s"), "{last}");
        assert!(program.contains("printf '%s' '"));
    }

    #[test]
    fn rejects_invalid_variable_names() {
        let command = Command::read("true").env("A B", "x");

        assert_eq!(
            command.program("M", None).unwrap_err(),
            BuildError::VariableName("A B".into())
        );
    }
}
