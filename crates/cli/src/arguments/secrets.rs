//! Keeps secrets out of a command line that is printed, and their placeholder out of one that runs.

use std::ffi::OsString;

use rig::redact::REDACTED;

use crate::error::CliError;
use crate::input::command_secrets::has_escapes;

/// Returns the command line that repeats this one, unless an argument cannot be printed. Outside
/// a terminal, it omits `--notify`, whose command often contains a token.
pub(crate) fn repeated(arguments: &[OsString], is_terminal: bool) -> Option<String> {
    let (mut given, mut words) = (arguments.iter(), Vec::new());
    while let Some(word) = given.next() {
        match word.to_str()? {
            "--notify" if !is_terminal => _ = given.next(),
            word if word.starts_with("--notify=") && !is_terminal => {}
            word if has_escapes(word) => return None,
            word => words.push(word),
        }
    }
    Some(config::LocalShell::OWN.line(words))
}

/// Refuses a command line that was copied from redacted output.
pub(crate) fn refuse_redacted(arguments: &[OsString]) -> Result<(), CliError> {
    if !arguments
        .iter()
        .any(|word| word.to_string_lossy().contains(REDACTED))
    {
        return Ok(());
    }
    let message = format!("the command line contains `{REDACTED}`, which stands for a secret");
    Err(CliError::Usage(message).hint("replace it with the value from your original command"))
}
