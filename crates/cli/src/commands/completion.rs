//! `launchpad completion`: prints a shell completion script.

use std::path::Path;

use clap::{Args, Command};
use clap_complete::Shell;

use crate::error::{CliError, DONE};
use crate::world::World;

#[derive(Debug, Clone, Args)]
pub(crate) struct CompletionArguments {
    /// Shell name or path: `bash`, `zsh` or `fish` [env: SHELL]
    #[arg(long, short = 's', value_name = "SHELL")]
    pub(crate) shell: Option<String>,
}

pub(crate) fn run(
    world: &mut World,
    arguments: &CompletionArguments,
    mut program: Command,
) -> Result<u8, CliError> {
    let wanted = arguments
        .shell
        .clone()
        .or_else(|| world.var("SHELL").map(str::to_owned))
        .unwrap_or_else(|| "bash".to_owned());
    let name = Path::new(&wanted)
        .file_name()
        .and_then(|name| name.to_str())
        .unwrap_or_default();
    let shell = match name {
        "bash" => Shell::Bash,
        "zsh" => Shell::Zsh,
        "fish" => Shell::Fish,
        other => {
            return Err(CliError::Usage(format!(
                "no completion script for `{other}`: use bash, zsh or fish"
            )));
        }
    };
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut program, "launchpad", &mut script);
    world.print(&String::from_utf8_lossy(&script))?;
    Ok(DONE)
}
