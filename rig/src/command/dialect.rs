//! What the login shell of a host understands: how a command is written down for it.

use zeroize::Zeroizing;

use super::{BuildError, Command, posix, power_shell};
use crate::connection::Process;
use crate::privilege::Privilege;
use crate::shell;
use crate::windows;

/// A language in which hosts are told what to do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dialect {
    /// POSIX shells.
    Posix,
    /// Windows PowerShell.
    PowerShell,
}

/// A command as it is sent.
pub(crate) struct Sent {
    /// What the login shell gets.
    pub(crate) line: String,
    /// What follows on standard input.
    pub(crate) program: Zeroizing<String>,
}

impl Dialect {
    /// Returns the dialect of a host whose server calls itself so (`SSH-2.0-OpenSSH_for_Windows_9.5`); `None` if its name
    /// does not tell.
    pub(crate) fn of_server(name: &str) -> Option<Self> {
        if name.contains("Windows") || name.contains("Microsoft") {
            return Some(Self::PowerShell);
        }
        // Portable OpenSSH and dropbear do not run on Windows.
        let is_posix = name.contains("OpenSSH_") || name.contains("dropbear");
        is_posix.then_some(Self::Posix)
    }

    /// Returns the command line that every script is sent to.
    pub(crate) fn line(self) -> &'static str {
        match self {
            Self::Posix => posix::LINE,
            Self::PowerShell => &power_shell::LINE,
        }
    }

    /// Writes a command down. With `has_input`, its input follows the program.
    pub(crate) fn write(
        self,
        command: &Command,
        mark: &str,
        privilege: Option<Privilege>,
        has_input: bool,
    ) -> Result<Sent, BuildError> {
        let program = match (self, has_input) {
            (Self::Posix, true) => {
                let (line, program) = command.program_before_input(mark, privilege)?;
                return Ok(Sent { line, program });
            }
            (Self::Posix, false) => command.program(mark, privilege)?,
            (Self::PowerShell, _) => command.power_shell_program(mark, has_input)?,
        };
        let line = self.line().to_owned();
        Ok(Sent { line, program })
    }

    /// Returns the streams of a process that gets a program with this mark, as callers use them.
    pub(crate) fn adapt(self, process: Process, mark: &str) -> Process {
        match self {
            Self::Posix => process,
            Self::PowerShell => power_shell::adapt(process, mark),
        }
    }

    /// Returns the program that ends a process and all that it has started.
    pub(crate) fn end_group(
        self,
        process_id: u32,
        privilege: Option<Privilege>,
    ) -> Zeroizing<String> {
        match self {
            Self::Posix => Zeroizing::new(posix::end_group(process_id, privilege)),
            Self::PowerShell => {
                let command = Command::change("taskkill").on_windows(&windows::END_PROCESS);
                let command = command.arg(process_id.to_string());
                // A number can always be written down.
                let program = command.power_shell_program("end", false);
                program.unwrap_or_default()
            }
        }
    }

    /// Returns the command line for a terminal; without words it is the login shell, and there may be none.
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
    fn servers_tell_the_dialect_by_their_names() {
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
