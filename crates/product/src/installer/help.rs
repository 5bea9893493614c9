//! Compares the flags of an operation with the help of the installer.
//!
//! The vendor's references differ between releases, and the MSR installer exits with 0 after an
//! unknown flag. An unlisted flag is only a warning, because installers also have hidden flags.

use phase::{Context, Failure, HostId};
use rig::Host;

use crate::installer::ask_with;
use crate::installer::operation::Operation;
use crate::run::ClusterDomain;
use crate::tool::Tool;

/// Returns the help of a command of an installer, or `None` if the host lacks the image.
pub(crate) async fn read(
    host: &Host,
    tool: &Tool,
    image: &str,
    command: &[&str],
) -> Result<Option<String>, Failure> {
    // Without the engine's socket, an installer that ignores `--help` cannot change anything.
    ask_with(
        host,
        tool,
        image,
        Vec::new(),
        &[command, &["--help"]].concat(),
    )
    .await
}

/// Warns about each flag that the installer's help does not list.
pub(super) async fn check_flags(
    cx: &Context<ClusterDomain>,
    (id, host): (HostId, &Host),
    operation: &Operation,
) {
    let Operation { tool, name, .. } = operation;
    let help = match read(host, tool, &operation.image, &[name]).await {
        Ok(help) => help.unwrap_or_default(),
        Err(failure) => return cx.progress(id, format!("the flags are not checked: {failure}")),
    };
    for flag in unlisted(&operation.flags, &help) {
        let message = format!("the help of {tool} does not list `{flag}` for `{name}`");
        let hint = format!(
            "check the spelling; `docker run --rm {} {name} --help` lists the flags of this release",
            rig::shell::show([operation.image.as_str()])
        );
        cx.warn(Some(id), message, Some(&hint));
    }
}

/// Returns the names of the flags that `help` lacks. A text without any flags is not a help text.
pub(crate) fn unlisted<'f>(flags: &'f [String], help: &'f str) -> Vec<&'f str> {
    let listed: Vec<&str> = words(help).filter(|word| word.starts_with("--")).collect();
    let names = flags.iter().filter_map(|flag| words(flag).next());
    let is_unlisted = |name: &&str| name.starts_with("--") && !listed.contains(name);
    let mut names: Vec<&str> = names.filter(is_unlisted).collect();
    names.retain(|_| !listed.is_empty());
    names.dedup();
    names
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_ascii_alphanumeric() && c != '-')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compares_whole_names_and_ignores_values() {
        let help =
            "OPTIONS:\n --debug, -D  Enable\n --san value  Add [$UCP_HOSTNAMES]\n --pull-policy";
        let flags = ["--debug", "--san=--x", "--pull never", "$(cat flags)"].map(String::from);

        assert_eq!(unlisted(&flags, help), ["--pull"]);
        assert!(unlisted(&flags, "No help topic").is_empty());
    }
}
