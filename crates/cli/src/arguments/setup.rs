//! Arguments of `register`, `completion` and `man`.

use std::path::PathBuf;

use clap::Args;

use super::Common;

#[derive(Debug, Clone, Args)]
pub(crate) struct RegisterArguments {
    /// Your name
    #[arg(long, short = 'n')]
    pub(crate) name: Option<String>,
    /// Your company
    #[arg(long, short = 'c')]
    pub(crate) company: Option<String>,
    /// Your email address
    #[arg(long, short = 'e')]
    pub(crate) email: Option<String>,
    /// Values that older scripts pass after `-a`
    #[arg(hide = true)]
    pub(crate) accepted: Vec<String>,
    #[command(flatten)]
    pub(crate) common: Common,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct CompletionArguments {
    /// Shell name or path: `bash`, `zsh` or `fish` [env: SHELL]
    #[arg(long, short = 's', value_name = "SHELL")]
    pub(crate) shell: Option<String>,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct ManArguments {
    /// Output directory
    #[arg(value_name = "DIRECTORY")]
    pub(crate) directory: PathBuf,
}
