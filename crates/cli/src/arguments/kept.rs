//! Selects the flags of this invocation that suggested commands keep.

use clap::{ArgMatches, Command};
use config::KeptFlags;

/// The ids of the flags that reach hosts, backups and releases. A configuration knows its own path.
const KEPT: [&str; 6] = [
    "allow_match_exec",
    "ask_sudo_password",
    "backup_dir",
    "passphrase_file",
    "bundle",
    "compatibility",
];

/// Returns, for every command of `program`, the kept flags in `given` that it accepts.
pub(crate) fn kept_flags(program: &Command, mut given: &ArgMatches) -> KeptFlags {
    while let Some((_, inner)) = given.subcommand() {
        given = inner;
    }
    let mut all = KeptFlags::new();
    for command in program.get_subcommands() {
        let name = command.get_name();
        let words = KEPT.iter().filter_map(|id| words(command, given, id));
        all.insert(name.to_owned(), words.flatten().collect());
        let nested = kept_flags(command, given).into_iter();
        all.extend(nested.map(|(inner, words)| (format!("{name} {inner}"), words)));
    }
    all
}

fn words(command: &Command, given: &ArgMatches, id: &str) -> Option<Vec<String>> {
    let value = given.try_get_raw(id).ok()??.next()?.to_string_lossy();
    let flag = command.get_arguments().find(|flag| flag.get_id() == id)?;
    let name = flag.get_long()?;
    Some(match flag.is_require_equals_set() {
        true if value == "false" => Vec::new(),
        true => vec![format!("--{name}={value}")],
        false => config::option(name, &value),
    })
}
