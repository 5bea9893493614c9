//! The command lines that hints suggest. They are pasted, so they must reach the same cluster and
//! the same backups as the command that printed them.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;

use crate::sys::LocalShell;

/// For each command, such as `backup list`, the flags of this invocation that a hint passes on.
pub type KeptFlags = BTreeMap<String, Vec<String>>;

/// A command of launchpad. If it acts on a cluster, format it with
/// [`Config::command_line`](crate::Config::command_line); `Display` adds no flags.
#[derive(Debug, Clone, Copy)]
pub enum Suggest<'a> {
    Apply,
    ApplyOnly {
        host: &'a str,
    },
    Backup,
    /// With a placeholder for the host to download on.
    Bundle,
    CheckPorts,
    CheckSettings,
    CheckSsh {
        host: &'a str,
    },
    ClientConfig,
    DescribeMke,
    DescribeMsr,
    /// Runs `command` as root.
    Exec {
        host: &'a str,
        command: &'a [&'a str],
    },
    Explain {
        code: Option<&'a str>,
    },
    FleetDown {
        directory: &'a str,
    },
    FleetUp {
        directory: &'a str,
    },
    Init,
    ListBackups,
    ListRuns,
    MergeClientConfig,
    Migrate,
    MigrateDiff,
    MigrateWrite,
    /// Gives a service another home, without its data.
    Move {
        service: &'a str,
        host: &'a str,
    },
    Patch,
    Plan,
    Recover {
        lost: &'a [&'a str],
    },
    Rehearse {
        options: &'a [String],
    },
    Rename,
    Reset,
    Restore {
        backup: &'a str,
        options: &'a [&'a str],
    },
    Roll {
        only: &'a [&'a str],
        options: &'a [String],
    },
    SaveFacts {
        file: &'a str,
    },
    SavePlan {
        file: &'a str,
        options: &'a [String],
    },
    Status,
    /// Runs `command` on this machine.
    Tunnel {
        command: &'a [&'a str],
    },
    Validate,
}

impl Suggest<'_> {
    /// Formats the command for a POSIX shell. `config` is `None` for the default file.
    pub fn line(self, config: Option<&str>, kept: &KeptFlags) -> String {
        let (name, mut words) = self.start();
        words.extend(config.into_iter().flat_map(|path| option("config", path)));
        words.extend(kept.get(name).into_iter().flatten().cloned());
        words.extend(self.end());
        let words = words.iter().map(|word| quote(word));
        words.fold(format!("launchpad {name}"), |line, word| line + " " + &word)
    }

    /// Returns the name of the command, and its first arguments.
    fn start(self) -> (&'static str, Vec<String>) {
        match self {
            Self::Apply => ("apply", vec![]),
            Self::ApplyOnly { host } => ("apply", option("only", host)),
            Self::Backup => ("backup", vec![]),

            Self::Bundle => ("bundle", option("from", "HOST")),
            Self::CheckSettings => ("check settings", vec![]),
            Self::CheckPorts => ("check ports", vec![]),
            Self::CheckSsh { host } => ("check ssh", owned(&["-t", host])),
            Self::ClientConfig => ("client-config", vec![]),
            Self::DescribeMke => ("describe", owned(&["mke"])),
            Self::DescribeMsr => ("describe", owned(&["msr"])),
            Self::Exec { host, .. } if host.contains(',') => {
                ("exec", owned(&["-t", host, "--all", "--sudo"]))
            }
            Self::Exec { host, .. } => ("exec", owned(&["-t", host, "--sudo"])),
            Self::Explain { code } => ("explain", owned(code.as_slice())),
            Self::FleetDown { directory } => ("fleet down", option("directory", directory)),
            Self::FleetUp { directory } => ("fleet up", option("directory", directory)),
            Self::Init => ("init", vec![]),
            Self::ListBackups => ("backup list", vec![]),
            Self::ListRuns => ("runs", owned(&["--all"])),
            Self::MergeClientConfig => ("client-config", owned(&["--merge"])),
            Self::Migrate => ("migrate", vec![]),
            Self::MigrateDiff => ("migrate", owned(&["--diff"])),
            Self::MigrateWrite => ("migrate", owned(&["--write"])),
            Self::Move { service, host } => {
                let words = [owned(&[service]), option("to", host), owned(&["--no-copy"])];
                ("move", words.concat())
            }
            Self::Patch => ("patch", vec![]),
            Self::Plan => ("plan", vec![]),
            Self::Recover { lost } => ("recover", option("lost", &lost.join(","))),
            Self::Rehearse { .. } => ("rehearse", vec![]),
            Self::Rename => ("apply", owned(&["--rename"])),
            Self::Reset => ("reset", vec![]),
            Self::Restore { backup, options } => {
                let backup = (!backup.starts_with('-')).then_some(backup);
                let words = backup.into_iter().chain(options.iter().copied());
                ("restore", words.map(str::to_owned).collect())
            }
            Self::Roll { only: [], .. } => ("roll", vec![]),
            Self::Roll { only, .. } => ("roll", option("only", &only.join(","))),
            Self::SaveFacts { file } => ("plan", option("facts", file)),
            Self::SavePlan { file, .. } => ("plan", option("out", file)),
            Self::Status => ("status", vec![]),
            Self::Tunnel { .. } => ("tunnel", vec![]),
            Self::Validate => ("validate", vec![]),
        }
    }

    /// Returns the arguments that no flag may follow.
    fn end(self) -> Vec<String> {
        match self {
            Self::Exec { command, .. } => owned(command),
            Self::Tunnel { command } => [owned(&["--"]), owned(command)].concat(),
            Self::Restore { backup, .. } if backup.starts_with('-') => owned(&["--", backup]),
            Self::Rehearse { options }
            | Self::Roll { options, .. }
            | Self::SavePlan { options, .. } => options.to_vec(),
            _ => Vec::new(),
        }
    }
}

impl fmt::Display for Suggest<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.line(None, &KeptFlags::new()))
    }
}

/// Returns the words that set `--name` to `value`, even if the value looks like a flag.
pub fn option(name: &str, value: &str) -> Vec<String> {
    match value.starts_with('-') && value != "-" {
        true => vec![format!("--{name}={value}")],
        false => vec![format!("--{name}"), value.to_owned()],
    }
}

fn owned(words: &[&str]) -> Vec<String> {
    words.iter().copied().map(str::to_owned).collect()
}

/// Unlike `shlex`, leaves `m2,m3` and `name=ucp-` unquoted. zsh expands a leading `=`.
fn quote(word: &str) -> Cow<'_, str> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./:,=".contains(c);
    let is_plain = word.chars().all(is_plain) && word.starts_with(|c| c != '=');
    match LocalShell::OWN {
        LocalShell::Posix if is_plain => word.into(),
        shell => shell.quote(word),
    }
}
