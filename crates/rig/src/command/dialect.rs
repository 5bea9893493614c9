//! Encodes commands for a host's shell.

use zeroize::Zeroizing;

use super::{BuildError, Command, posix, power_shell};
use crate::connection::Process;
use crate::privilege::Privilege;
use crate::shell;
use crate::windows;

/// The shell language used for a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dialect {
    /// POSIX shells.
    Posix,
    /// Windows PowerShell.
    PowerShell,
}

/// A command in encoded form.
pub(crate) struct Encoded {
    /// The command line for the login shell.
    pub(crate) line: String,
    /// The program to send on standard input.
    pub(crate) program: Zeroizing<String>,
}

impl Dialect {
    /// Infers the dialect from a server identification such as `SSH-2.0-OpenSSH_for_Windows_9.5`.
    /// Returns `None` for unknown servers.
    pub(crate) fn of_server(name: &str) -> Option<Self> {
        if name.contains("Windows") || name.contains("Microsoft") {
            return Some(Self::PowerShell);
        }
        // Portable OpenSSH and dropbear do not run on Windows.
        let is_posix = name.contains("OpenSSH_") || name.contains("dropbear");
        is_posix.then_some(Self::Posix)
    }

    /// Returns the command line that starts the interpreter for scripts.
    pub(crate) fn line(self) -> &'static str {
        match self {
            Self::Posix => posix::LINE,
            Self::PowerShell => &power_shell::LINE,
        }
    }

    /// Encodes a command. `has_input` means that the caller will send input after the program.
    pub(crate) fn write(
        self,
        command: &Command,
        mark: &str,
        privilege: Option<Privilege>,
        has_input: bool,
    ) -> Result<Encoded, BuildError> {
        let program = match (self, has_input) {
            (Self::Posix, _) if privilege == Some(Privilege::SudoWithPassword) => {
                let (line, program) = command.program_after_password(mark, has_input)?;
                return Ok(Encoded { line, program });
            }
            (Self::Posix, true) => {
                let (line, program) = command.program_before_input(mark, privilege)?;
                return Ok(Encoded { line, program });
            }
            (Self::Posix, false) => command.program(mark, privilege)?,
            (Self::PowerShell, _) => command.power_shell_program(mark, has_input)?,
        };
        let line = self.line().to_owned();
        Ok(Encoded { line, program })
    }

    /// Wraps the streams of a process in the flow control and decoding that the dialect needs.
    pub(crate) fn adapt(self, process: Process, mark: &str) -> Process {
        match self {
            Self::Posix => process,
            Self::PowerShell => power_shell::adapt(process, mark),
        }
    }

    /// Returns a program that terminates a process and its children.
    pub(crate) fn end_group(self, process_id: u32, privilege: Option<Privilege>) -> Encoded {
        let program = match self {
            Self::Posix if privilege == Some(Privilege::SudoWithPassword) => {
                return Encoded {
                    line: posix::line_with_password(None),
                    program: Zeroizing::new(posix::end_group(process_id, None)),
                };
            }
            Self::Posix => Zeroizing::new(posix::end_group(process_id, privilege)),
            Self::PowerShell => {
                let command = Command::change("taskkill").on_windows(&windows::END_PROCESS);
                let command = command.arg(process_id.to_string());
                // Encoding cannot fail, because the only argument is a number.
                let program = command.power_shell_program("end", false);
                program.unwrap_or_default()
            }
        };
        let line = self.line().to_owned();
        Encoded { line, program }
    }

    /// Returns the command line for an interactive session. If `words` is empty, the session runs
    /// the login shell and the result may be `None`.
    pub(crate) fn in_terminal(
        self,
        words: &[String],
        privilege: Option<Privilege>,
    ) -> Option<String> {
        let rest = words.iter().skip(1).map(String::as_str);
        match self {
            Self::Posix => {
                let text = shell::show(words.iter().map(String::as_str));
                posix::in_terminal((!words.is_empty()).then_some(&text), privilege)
            }
            Self::PowerShell => {
                let text = words.first().map(|first| windows::command(first, rest));
                power_shell::in_terminal(text.as_deref())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn infers_the_dialect_from_the_server_identification() {
        for (name, dialect) in [
            ("SSH-2.0-OpenSSH_for_Windows_9.5", Some(Dialect::PowerShell)),
            ("SSH-2.0-OpenSSH_9.2p1 Debian-2", Some(Dialect::Posix)),
            ("SSH-2.0-dropbear_2022.83", Some(Dialect::Posix)),
            ("SSH-2.0-9.99 FlowSsh: Bitvise SSH Server", None),
        ] {
            assert_eq!(Dialect::of_server(name), dialect, "{name}");
        }
    }
}
