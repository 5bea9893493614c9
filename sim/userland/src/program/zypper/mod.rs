//! `zypper`: argument parsing, locking and command dispatch.

mod announce;
mod local;
mod query;
mod repository;
mod table;
mod transaction;

use std::sync::Arc;

use futures_util::future::BoxFuture;

use super::apt::lock;
use super::{Invocation, Program};

pub(crate) const PROGRAMS: &[Program] = &[Program {
    name: "zypper",
    run: zypper,
}];

/// The exit statuses of zypper (`zypper(8)`).
mod status {
    pub(super) const SYNTAX: u8 = 2;
    pub(super) const INVALID_ARGUMENTS: u8 = 3;
    pub(super) const ZYPP: u8 = 4;
    pub(super) const PRIVILEGES: u8 = 5;
    pub(super) const NO_REPOS: u8 = 6;
    pub(super) const LOCKED: u8 = 7;
    pub(super) const COMMIT: u8 = 8;
    pub(super) const NOT_FOUND: u8 = 104;
    pub(super) const REPOS_SKIPPED: u8 = 106;
    pub(super) const SCRIPT_FAILED: u8 = 107;
}

/// The parsed command line.
#[derive(Debug, Clone, Default)]
struct Args {
    command: String,
    names: Vec<String>,
    is_quiet: bool,
    asks_nothing: bool,
    skips_keys: bool,
    takes_keys: bool,
    keeps_metadata: bool,
    places: Places,
    flags: Vec<(String, String)>,
}

/// Global options that override the system's paths and release.
#[derive(Debug, Clone, Default)]
struct Places {
    /// `--reposd-dir`: the directory of `.repo` files.
    repositories: Option<String>,
    /// `--cache-dir`: the root of all caches.
    caches: Option<String>,
    /// `--installroot`: the root to install into. The host's repositories are still used.
    root: Option<String>,
    /// `--releasever`: the value of `$releasever`.
    release: Option<String>,
}

impl Places {
    /// Returns the field that an option sets.
    fn of(&mut self, option: &str) -> Option<&mut Option<String>> {
        Some(match option {
            "-D" | "--reposd-dir" => &mut self.repositories,
            "-C" | "--cache-dir" => &mut self.caches,
            "--installroot" => &mut self.root,
            "--releasever" => &mut self.release,
            _ => return None,
        })
    }
}

impl Args {
    fn has(&self, flag: &str) -> bool {
        self.flags.iter().any(|(name, _)| name == flag)
    }

    fn has_letter(&self, letters: &[char]) -> bool {
        let is_it = |name: &str| {
            let mut own = name.chars();
            own.next().is_some_and(|letter| letters.contains(&letter)) && own.next().is_none()
        };
        self.flags.iter().any(|(name, _)| is_it(name))
    }

    fn value(&self, flag: &str) -> Option<&str> {
        let mut found = self.flags.iter().rev().filter(|(name, _)| name == flag);
        found.next().map(|(_, value)| value.as_str())
    }
}

/// A command's options: spelling, internal name, and whether the option takes a value.
type Known = &'static [(&'static str, &'static str, bool)];

const REPOS: Known = &[
    ("-u", "u", false),
    ("--uri", "u", false),
    ("--url", "u", false),
    ("-d", "d", false),
    ("--details", "d", false),
    ("-p", "p", false),
    ("--priority", "p", false),
    ("-P", "P", false),
    ("-E", "E", false),
    ("--show-enabled-only", "E", false),
    ("-n", "n", false),
    ("-r", "r", false),
];

const ADDREPO: Known = &[
    ("-f", "f", false),
    ("--refresh", "f", false),
    ("-d", "d", false),
    ("--disable", "d", false),
    ("-n", "name", true),
    ("--name", "name", true),
    ("-p", "priority", true),
    ("--priority", "priority", true),
    ("-G", "G", false),
    ("--no-gpgcheck", "G", false),
    ("-g", "g", false),
    ("--gpgcheck", "g", false),
    ("-c", "c", false),
    ("--check", "c", false),
    ("-C", "c", false),
    ("--no-check", "c", false),
    ("-t", "type", true),
    ("--type", "type", true),
];

const MODIFYREPO: Known = &[
    ("-e", "e", false),
    ("--enable", "e", false),
    ("-d", "d", false),
    ("--disable", "d", false),
    ("-f", "f", false),
    ("--refresh", "f", false),
    ("-r", "f", false),
    ("-F", "F", false),
    ("-R", "F", false),
    ("--no-refresh", "F", false),
    ("-G", "G", false),
    ("--no-gpgcheck", "G", false),
    ("-g", "g", false),
    ("--gpgcheck", "g", false),
    ("-p", "priority", true),
    ("--priority", "priority", true),
    ("-n", "name", true),
    ("--name", "name", true),
];

const REFRESH: Known = &[("-f", "f", false), ("--force", "f", false)];

const SEARCH: Known = &[
    ("-i", "i", false),
    ("--installed-only", "i", false),
    ("-u", "u", false),
    ("--not-installed-only", "u", false),
    ("-s", "s", false),
    ("--details", "s", false),
    ("-x", "x", false),
    ("--match-exact", "x", false),
    ("--match-words", "x", false),
    ("--provides", "provides", false),
    ("-P", "provides", false),
    ("-t", "type", true),
    ("--type", "type", true),
    ("-C", "C", false),
    ("-n", "n", false),
    ("--name", "n", false),
];

/// Allows replacing packages with those of another vendor. `install` supports it since zypper
/// 1.14.8 (`zypper.changes`, bsc#428822): not on SLES 12.
const VENDOR_CHANGE: &str = "--allow-vendor-change";

const INSTALL: Known = &[
    ("-y", "y", false),
    ("--no-confirm", "y", false),
    ("-f", "f", false),
    ("--force", "f", false),
    ("--oldpackage", "old", false),
    ("--dry-run", "dry", false),
    ("-D", "dry", false),
    ("-l", "l", false),
    ("--auto-agree-with-licenses", "l", false),
    ("--no-recommends", "no-recommends", false),
    ("--recommends", "n", false),
    ("--force-resolution", "resolve", false),
    ("-R", "R", false),
    ("--no-force-resolution", "R", false),
    ("--allow-downgrade", "old", false),
    (VENDOR_CHANGE, "vendor", false),
    ("--replacefiles", "v", false),
    ("-u", "clean", false),
    ("--clean-deps", "clean", false),
    ("-U", "U", false),
    ("--no-clean-deps", "U", false),
    ("-t", "type", true),
    ("--type", "type", true),
    ("--download-in-advance", "v", false),
    ("--download-only", "only", false),
    ("-d", "only", false),
    ("-r", "from", true),
    ("--repo", "from", true),
    ("--from", "from", true),
    ("--details", "v", false),
];

/// For each command: its aliases, canonical name, options, and whether it requires root.
const COMMANDS: &[(&[&str], &str, Known, bool)] = &[
    (&["repos", "lr"], "repos", REPOS, false),
    (&["addrepo", "ar"], "addrepo", ADDREPO, true),
    (&["removerepo", "rr"], "removerepo", &[], true),
    (&["modifyrepo", "mr"], "modifyrepo", MODIFYREPO, true),
    (&["refresh", "ref"], "refresh", REFRESH, true),
    (
        &["clean", "cc"],
        "clean",
        &[("-a", "a", false), ("--all", "a", false)],
        true,
    ),
    (&["search", "se"], "search", SEARCH, false),
    (&["info", "if"], "info", SEARCH, false),
    (&["list-updates", "lu"], "list-updates", &[], false),
    (&["install", "in"], "install", INSTALL, true),
    (&["remove", "rm"], "remove", INSTALL, true),
    (&["update", "up"], "update", INSTALL, true),
    (&["dist-upgrade", "dup"], "dist-upgrade", INSTALL, true),
    (&["addlock", "al"], "addlock", &[("-t", "type", true)], true),
    (&["removelock", "rl"], "removelock", &[], true),
    (&["locks", "ll"], "locks", &[], false),
];

/// An error in the command line.
enum UsageError {
    Command(String),
    Option(String),
    NotSimulated(String),
}

fn zypper(invocation: &mut Invocation) -> BoxFuture<'_, u8> {
    Box::pin(async move {
        invocation.spend(fleet::time::of("zypper")).await;
        if invocation
            .arguments
            .iter()
            .any(|word| word == "--version" || word == "-V")
        {
            let own = version(invocation);
            invocation.print(&format!("zypper {own}\n"));
            return 0;
        }
        match parse(&invocation.arguments) {
            Ok((args, _)) if args.has("vendor") && !knows_vendor_change(invocation) => {
                invocation.complain(&format!("The flag {VENDOR_CHANGE} is not known.\n"));
                status::SYNTAX
            }
            Ok((args, needs_root)) => run(invocation, &args, needs_root).await,
            Err(UsageError::NotSimulated(what)) => invocation.not_simulated(&what),
            Err(UsageError::Option(option)) => {
                invocation.complain(&format!("The flag {option} is not known.\n"));
                status::SYNTAX
            }
            Err(UsageError::Command(name)) => {
                invocation.complain(&format!("Unknown command '{name}'\n"));
                invocation.print(&format!(
                    "Type 'zypper help' to get a list of global options and commands.\n\nIn case \
                     '{name}' is not a typo it's probably not a built-in command, but provided as a \
                     subcommand or plug-in (see 'zypper help subcommand').\nIn this case a specific \
                     package providing the subcommand needs to be installed first. Those packages are \
                     often named 'zypper-{name}' or 'zypper-{name}-plugin'.\n"
                ));
                status::SYNTAX
            }
        }
    })
}

fn version(invocation: &Invocation) -> String {
    let own = invocation.host(|host| host.packages.get("zypper").cloned());
    let own = own.map_or_else(|| "1.14.42-1".to_owned(), |one| one.package.version.clone());
    own.split('-').next().unwrap_or_default().to_owned()
}

fn knows_vendor_change(invocation: &Invocation) -> bool {
    let own = version(invocation);
    fleet::packages::rpm::version::compare(&own, "1.14.8").is_ge()
}

fn parse(arguments: &[String]) -> Result<(Args, bool), UsageError> {
    let mut args = Args::default();
    let mut words = arguments.iter().cloned();
    let command = loop {
        let Some(word) = words.next() else {
            return Err(UsageError::NotSimulated("no command".to_owned()));
        };
        if let Some(place) = args.places.of(&word) {
            *place = words.next();
            continue;
        }
        match word.as_str() {
            "-n" | "--non-interactive" => args.asks_nothing = true,
            "-q" | "--quiet" => args.is_quiet = true,
            "-nq" | "-qn" => {
                args.asks_nothing = true;
                args.is_quiet = true;
            }
            "--no-gpg-checks" => args.skips_keys = true,
            "--gpg-auto-import-keys" => args.takes_keys = true,
            "--no-refresh" => args.keeps_metadata = true,
            "-v"
            | "--verbose"
            | "--no-color"
            | "-A"
            | "--no-abbrev"
            | "-i"
            | "--ignore-unknown"
            | "--non-interactive-include-reboot-patches" => {}
            "-x" | "--xmlout" | "-R" | "--root" | "--plus-repo" | "-c" => {
                return Err(UsageError::NotSimulated(format!("option {word}")));
            }
            word if word.starts_with('-') => return Err(UsageError::Option(word.to_owned())),
            _ => break word,
        }
    };
    let found = COMMANDS
        .iter()
        .find(|(names, ..)| names.contains(&command.as_str()));
    let Some((_, name, known, needs_root)) = found else {
        return Err(UsageError::Command(command));
    };
    (*name).clone_into(&mut args.command);
    while let Some(word) = words.next() {
        if word == "--" {
            args.names.extend(words);
            break;
        }
        if !word.starts_with('-') || word == "-" {
            args.names.push(word);
            continue;
        }
        let is_long = word.starts_with("--");
        let parts: Vec<String> = match is_long {
            true => vec![word],
            false => word[1..]
                .chars()
                .map(|letter| format!("-{letter}"))
                .collect(),
        };
        for part in parts {
            let (option, value) = match part.split_once('=') {
                Some((option, value)) if is_long => (option.to_owned(), Some(value.to_owned())),
                _ => (part.clone(), None),
            };
            let found = known.iter().find(|(one, ..)| *one == option);
            let Some((_, own, takes)) = found else {
                return Err(UsageError::Option(option));
            };
            let value = match takes {
                true => value.or_else(|| words.next()).unwrap_or_default(),
                false => String::new(),
            };
            args.flags.push(((*own).to_owned(), value));
        }
    }
    Ok((args, *needs_root))
}

async fn run(invocation: &mut Invocation, args: &Args, needs_root: bool) -> u8 {
    if needs_root && invocation.credentials.uid != 0 {
        invocation.complain("Root privileges are required to run this command.\n");
        return status::PRIVILEGES;
    }
    let needed = [
        "install",
        "remove",
        "removerepo",
        "modifyrepo",
        "info",
        "addlock",
        "removelock",
    ];
    if needed.contains(&args.command.as_str()) && args.names.is_empty() {
        invocation.complain("Required argument missing.\n");
        return status::SYNTAX;
    }
    // Read-only commands do not take the lock.
    let _held = match needs_root {
        true => match take(invocation).await {
            Ok(held) => Some(held),
            Err(status) => return status,
        },
        false => None,
    };
    // With `--cache-dir`, use the metadata in that directory, and restore the system's cache afterwards.
    let own = invocation.host(|host| Arc::clone(&host.packages.metadata));
    if let Some(caches) = &args.places.caches {
        local::load_metadata(invocation, caches);
    }
    let status = carry_out(invocation, args).await;
    if let Some(caches) = &args.places.caches {
        local::save_metadata(invocation, caches);
        invocation.host(|host| host.packages.metadata = own);
    }
    status
}

async fn carry_out(invocation: &mut Invocation, args: &Args) -> u8 {
    match args.command.as_str() {
        "repos" => repository::list(invocation, args),
        "addrepo" => repository::add(invocation, args),
        "removerepo" => repository::remove(invocation, args),
        "modifyrepo" => repository::modify(invocation, args),
        "refresh" => repository::refresh(invocation, args).await,
        "clean" => repository::clean(invocation),
        "addlock" | "removelock" | "locks" => query::locks(invocation, args),
        "search" | "info" | "list-updates" => query::run(invocation, args).await,
        _ => transaction::run(invocation, args).await,
    }
}

/// Acquires the lock, waiting up to `ZYPP_LOCK_TIMEOUT` seconds.
async fn take(invocation: &mut Invocation) -> Result<lock::LockGuard, u8> {
    let limit = invocation
        .variable("ZYPP_LOCK_TIMEOUT")
        .map(str::parse::<i64>);
    let limit = match limit {
        Some(Ok(seconds)) if seconds < 0 => u64::MAX,
        Some(Ok(seconds)) => seconds.unsigned_abs(),
        _ => 0,
    };
    match lock::take(invocation, lock::LockKind::Packages, limit).await {
        Ok(held) => Ok(held),
        Err(holder) => {
            invocation.complain(&format!(
                "System management is locked by the application with pid {} (/usr/bin/{}).\nClose \
                 this application before trying again.\n",
                holder.pid, holder.name
            ));
            Err(status::LOCKED)
        }
    }
}
