//! `apt-get`, `apt-cache`, `apt-mark`.

mod cache;
mod change;
pub(crate) mod local;
pub(crate) mod lock;
mod order;
mod path_overrides;
mod update;

use futures_util::future::BoxFuture;

use super::{Invocation, Program};
use path_overrides::PathOverrides;

pub(crate) const PROGRAMS: &[Program] = &[
    Program {
        name: "apt-get",
        run: apt_get,
    },
    Program {
        name: "apt",
        run: apt,
    },
    Program {
        name: "apt-cache",
        run: cache::apt_cache,
    },
    Program {
        name: "apt-mark",
        run: cache::apt_mark,
    },
];

/// The parsed command line.
#[derive(Debug, Clone, Default)]
pub(super) struct Args {
    pub(super) yes: bool,
    pub(super) quiet: u8,
    pub(super) simulates: bool,
    pub(super) reinstalls: bool,
    pub(super) allows_downgrades: bool,
    pub(super) purges: bool,
    pub(super) removes_unneeded: bool,
    pub(super) skips_recommended: bool,
    pub(super) changes_held: bool,
    pub(super) names: Vec<String>,
    pub(super) only_downloads: bool,
    /// `--only-upgrade`.
    pub(super) skips_new: bool,
    /// `--no-remove`.
    pub(super) refuses_removals: bool,
    /// Path overrides from `-o Dir::…`.
    pub(super) places: PathOverrides,
    /// The lock timeout, in seconds.
    pub(super) lock_timeout: u64,
    /// `Debug::NoLocking`. Without the lock, apt does not look for an interrupted dpkg either.
    pub(super) skips_lock: bool,
    /// An additional configuration file.
    pub(super) config: Option<String>,
}

fn apt_get(invocation: &mut Invocation) -> BoxFuture<'_, u8> {
    Box::pin(run(invocation))
}

fn apt(invocation: &mut Invocation) -> BoxFuture<'_, u8> {
    Box::pin(async move {
        invocation.complain(
            "\nWARNING: apt does not have a stable CLI interface. Use with caution in \
             scripts.\n\n",
        );
        if invocation
            .arguments
            .first()
            .is_some_and(|verb| verb == "list")
        {
            return cache::list(invocation);
        }
        run(invocation).await
    })
}

async fn run(invocation: &mut Invocation) -> u8 {
    let args = match parse(&invocation.arguments) {
        Ok(args) => args,
        Err(option) => return invocation.not_simulated(&format!("option {option}")),
    };
    let mut names = args.names.clone();
    if names.is_empty() {
        return invocation.not_simulated("no verb");
    }
    let verb = names.remove(0);
    let args = Args { names, ..args };
    match verb.as_str() {
        "update" => update::update(invocation, &args).await,
        "install" | "reinstall" => change::install(invocation, &args).await,
        "remove" => change::remove(invocation, &args, false).await,
        "purge" => change::remove(invocation, &args, true).await,
        "autoremove" | "autopurge" => change::autoremove(invocation, &args).await,
        "upgrade" | "dist-upgrade" | "full-upgrade" => change::upgrade(invocation, &args).await,
        "indextargets" => update::list_indexes(invocation, &args),
        "clean" | "autoclean" | "check" => 0,
        other => invocation.not_simulated(&format!("verb {other}")),
    }
}

fn parse(arguments: &[String]) -> Result<Args, String> {
    let mut args = Args::default();
    let mut words = arguments.iter();
    while let Some(word) = words.next() {
        match word.as_str() {
            "-y" | "--yes" | "--assume-yes" => args.yes = true,
            "-q" | "--quiet" => args.quiet += 1,
            "-qq" => args.quiet += 2,
            "-qy" | "-yq" => {
                args.yes = true;
                args.quiet += 1;
            }
            "-yqq" | "-qqy" => {
                args.yes = true;
                args.quiet += 2;
            }
            "-s" | "--simulate" | "--dry-run" | "--just-print" => args.simulates = true,
            "-d" | "--download-only" => args.only_downloads = true,
            "--only-upgrade" => args.skips_new = true,
            "--no-remove" => args.refuses_removals = true,
            "--reinstall" => args.reinstalls = true,
            "--allow-downgrades" => args.allows_downgrades = true,
            "--purge" => args.purges = true,
            "--allow-change-held-packages" => args.changes_held = true,
            "--auto-remove" | "--autoremove" => args.removes_unneeded = true,
            "--no-install-recommends" => args.skips_recommended = true,
            "-f"
            | "--fix-broken"
            | "--no-install-suggests"
            | "--force-yes"
            | "--with-new-pkgs"
            | "-m"
            | "--fix-missing" => {}
            "-c" | "--config-file" => args.config = Some(words.next().ok_or("-c")?.clone()),
            "-o" | "--option" => option(&mut args, words.next().ok_or("-o")?)?,
            word => match word
                .strip_prefix("-o")
                .or_else(|| word.strip_prefix("--option="))
            {
                Some(rest) => option(&mut args, rest)?,
                None if word.starts_with('-') => return Err(word.to_owned()),
                None => args.names.push(word.to_owned()),
            },
        }
    }
    Ok(args)
}

/// Applies `-o name=value`. Some options are accepted and ignored; unknown ones are an error.
fn option(args: &mut Args, text: &str) -> Result<(), String> {
    let (name, value) = text.split_once('=').unwrap_or((text, ""));
    if args.places.set(&name.to_ascii_lowercase(), value) {
        return Ok(());
    }
    match name.to_ascii_lowercase().as_str() {
        "dpkg::lock::timeout" => {
            args.lock_timeout = match value.parse::<i64>() {
                Ok(seconds) if seconds < 0 => u64::MAX,
                Ok(seconds) => seconds.unsigned_abs(),
                Err(_) => return Err(format!("-o {text}")),
            };
            Ok(())
        }
        "debug::nolocking" if value == "1" => {
            args.skips_lock = true;
            Ok(())
        }
        "apt::get::automaticremove" | "apt::get::show-versions" if value == "false" => Ok(()),
        // Simulated hosts have no old kernels.
        "apt::get::automaticremove::kernels"
        | "dpkg::options::"
        | "acquire::retries"
        | "dpkg::use-pty"
        | "apt::get::assume-yes"
        | "acquire::http::timeout"
        | "acquire::https::timeout" => Ok(()),
        _ => Err(format!("-o {text}")),
    }
}

/// Returns the host's Debian architecture, such as `amd64`.
pub(super) fn architecture(invocation: &Invocation) -> &'static str {
    let machine = invocation.host(|host| host.hardware.machine.clone());
    fleet::packages::debian_architecture(&machine)
}

/// Formats a duration as apt does: `3s`, `1min 5s`.
pub(super) fn duration(time: std::time::Duration) -> String {
    match time.as_secs() {
        seconds @ 0..=59 => format!("{seconds}s"),
        seconds => format!("{}min {}s", seconds / 60, seconds % 60),
    }
}
