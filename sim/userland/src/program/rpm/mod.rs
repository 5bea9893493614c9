//! `rpm`: queries and changes the package database.

mod change;
pub(crate) mod fetch;
pub(crate) mod keys;
mod macros;
mod query;
mod tags;
pub(crate) mod work;

use futures_util::future::BoxFuture;

use super::{Invocation, Program};
use change::InstallMode;
use query::{QueryKind, Selector};

pub(crate) const PROGRAMS: &[Program] = &[
    Program {
        name: "rpm",
        run: rpm,
    },
    Program {
        name: "rpmkeys",
        run: rpm,
    },
];

/// The error for a user without write access to the database.
const LOCK_DENIED: &str =
    "error: can't create transaction lock on /var/lib/rpm/.rpm.lock (Permission denied)";

/// The mode of operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Verb {
    Query,
    Verify,
    Install(InstallMode),
    Erase,
    Import,
    CheckSignature,
    Evaluate,
    Version,
    Initialise,
}

/// The parsed command line.
#[derive(Debug, Clone)]
struct Args {
    verb: Option<Verb>,
    which: Selector,
    asks: Vec<QueryKind>,
    format: Option<String>,
    is_quiet: bool,
    is_test: bool,
    is_forced: bool,
    skips_deps: bool,
    expressions: Vec<String>,
    operands: Vec<String>,
}

/// An error in the command line.
enum UsageError {
    Unknown(String),
    NotSimulated(String),
}

fn rpm(invocation: &mut Invocation) -> BoxFuture<'_, u8> {
    Box::pin(async move {
        invocation.spend(fleet::time::of("dpkg-query")).await;
        let args = match parse(&invocation.arguments) {
            Ok(args) => args,
            Err(UsageError::Unknown(option)) => {
                invocation.complain(&format!("rpm: {option}: unknown option\n"));
                return 1;
            }
            Err(UsageError::NotSimulated(option)) => {
                return invocation.not_simulated(&format!("option {option}"));
            }
        };
        match args.verb {
            Some(Verb::Query) => query::query(invocation, &args),
            Some(Verb::Verify) => query::verify(invocation, &args),
            Some(Verb::Install(how)) => change::install(invocation, &args, how).await,
            Some(Verb::Erase) => change::erase(invocation, &args).await,
            Some(Verb::Import) => keys::import(invocation, &args.operands).await,
            Some(Verb::CheckSignature) => check(invocation, &args.operands),
            Some(Verb::Evaluate) => {
                let mut status = 0;
                for expression in &args.expressions {
                    status |= macros::evaluate(invocation, expression);
                }
                status
            }
            Some(Verb::Version) => {
                let own = invocation.host(|host| host.packages.get("rpm").cloned());
                let own = own.map(|one| one.package.version.clone());
                let version = own.unwrap_or_else(|| "4.18.0".to_owned());
                let version = version.split('-').next().unwrap_or_default().to_owned();
                invocation.print(&format!("RPM version {version}\n"));
                0
            }
            Some(Verb::Initialise) => 0,
            None => {
                invocation.complain("RPM version 4.18.0\nusage: rpm [OPTION...] PACKAGE...\n");
                1
            }
        }
    })
}

/// Marks an unknown package as installed, if the rehearsal allows assumptions.
pub(crate) fn assume(invocation: &mut Invocation, name: &str) {
    if !invocation.world(|world| world.assumes) {
        return;
    }
    invocation.assume(&format!(
        "the package {name}, which is taken to be installed"
    ));
    let machine = invocation.host(|host| host.hardware.machine.clone());
    let package = fleet::packages::Package::base(name, "1.0-1", &machine);
    let since = invocation.now();
    invocation.host(|host| {
        host.packages.set(fleet::packages::Installed::new(
            std::sync::Arc::new(package),
            since,
        ));
    });
}

/// `rpm -K`. Always fails, because files on simulated hosts are not real RPM packages.
fn check(invocation: &mut Invocation, operands: &[String]) -> u8 {
    for operand in operands {
        let path = invocation.path(operand);
        let said = match invocation.host(|host| host.files.exists(&path)) {
            true => format!("{operand}: not an rpm package (or package manifest): \n"),
            false => format!("error: {operand}: open failed: No such file or directory\n"),
        };
        invocation.complain(&said);
    }
    1
}

fn parse(arguments: &[String]) -> Result<Args, UsageError> {
    let mut args = Args {
        verb: None,
        which: Selector::Name,
        asks: Vec::new(),
        format: None,
        is_quiet: false,
        is_test: false,
        is_forced: false,
        skips_deps: false,
        expressions: Vec::new(),
        operands: Vec::new(),
    };
    let mut words = arguments.iter().cloned();
    while let Some(word) = words.next() {
        if let Some(long) = word.strip_prefix("--").filter(|long| !long.is_empty()) {
            let (name, value) = match long.split_once('=') {
                Some((name, value)) => (name.to_owned(), Some(value.to_owned())),
                None => (long.to_owned(), None),
            };
            long_option(&mut args, &name, value, &mut words)?;
        } else if let Some(letters) = word.strip_prefix('-').filter(|rest| !rest.is_empty()) {
            short_options(&mut args, &word, letters, &mut words)?;
        } else {
            args.operands.push(word);
        }
    }
    let is_query = matches!(args.verb, Some(Verb::Query));
    if is_query && args.asks.is_empty() && args.format.is_none() {
        args.asks.push(QueryKind::Name);
    }
    Ok(args)
}

fn long_option(
    args: &mut Args,
    name: &str,
    value: Option<String>,
    words: &mut impl Iterator<Item = String>,
) -> Result<(), UsageError> {
    let mut needed = || value.clone().or_else(|| words.next()).unwrap_or_default();
    match name {
        "query" => args.verb = Some(Verb::Query),
        "verify" => args.verb = Some(Verb::Verify),
        "install" => args.verb = Some(Verb::Install(InstallMode::Install)),
        "upgrade" => args.verb = Some(Verb::Install(InstallMode::Upgrade)),
        "freshen" => args.verb = Some(Verb::Install(InstallMode::Freshen)),
        "erase" => args.verb = Some(Verb::Erase),
        "import" => args.verb = Some(Verb::Import),
        "checksig" => args.verb = Some(Verb::CheckSignature),
        "version" => args.verb = Some(Verb::Version),
        "initdb" | "rebuilddb" => args.verb = Some(Verb::Initialise),
        "eval" => {
            args.verb = Some(Verb::Evaluate);
            let expression = needed();
            args.expressions.push(expression);
        }
        "all" => args.which = Selector::All,
        "file" => args.which = Selector::File,
        "whatprovides" => args.which = Selector::Provides,
        "whatrequires" => args.which = Selector::Requires,
        "info" => args.asks.push(QueryKind::Information),
        "list" => args.asks.push(QueryKind::Files),
        "configfiles" => args.asks.push(QueryKind::Configuration),
        "docfiles" => args.asks.push(QueryKind::Documentation),
        "scripts" => args.asks.push(QueryKind::Scripts),
        "requires" => args.asks.push(QueryKind::Requires),
        "provides" => args.asks.push(QueryKind::Provides),
        "conflicts" => args.asks.push(QueryKind::Conflicts),
        "obsoletes" => args.asks.push(QueryKind::Obsoletes),
        "changelog" | "triggers" => args.asks.push(QueryKind::Nothing),
        "qf" | "queryformat" => args.format = Some(needed()),
        "quiet" => args.is_quiet = true,
        "test" => args.is_test = true,
        "nodeps" => args.skips_deps = true,
        "force" | "replacepkgs" | "oldpackage" => args.is_forced = true,
        "nosignature" | "nodigest" | "hash" | "verbose" | "percent" | "allmatches"
        | "ignorearch" | "ignoreos" | "replacefiles" => {}
        "root" | "dbpath" | "define" | "undefine" | "excludepath" | "prefix" | "relocate"
        | "noscripts" | "justdb" | "rcfile" | "noplugins" | "last" | "dump" | "queryfiles"
        | "package" | "recommends" | "suggests" | "supplements" | "enhances" | "state"
        | "nofiles" | "nomd5" | "excludedocs" | "setperms" | "setugids" | "querytags"
        | "showrc" | "verifydb" | "notriggers" => {
            return Err(UsageError::NotSimulated(format!("--{name}")));
        }
        other => return Err(UsageError::Unknown(format!("--{other}"))),
    }
    Ok(())
}

fn short_options(
    args: &mut Args,
    word: &str,
    letters: &str,
    words: &mut impl Iterator<Item = String>,
) -> Result<(), UsageError> {
    let has_query = letters.contains(['q', 'V']) || args.verb.is_some();
    for letter in letters.chars() {
        match letter {
            'q' => args.verb = Some(Verb::Query),
            'V' => args.verb = Some(Verb::Verify),
            'a' => args.which = Selector::All,
            'f' => args.which = Selector::File,
            'i' if has_query => args.asks.push(QueryKind::Information),
            'i' => args.verb = Some(Verb::Install(InstallMode::Install)),
            'U' => args.verb = Some(Verb::Install(InstallMode::Upgrade)),
            'F' => args.verb = Some(Verb::Install(InstallMode::Freshen)),
            'e' => args.verb = Some(Verb::Erase),
            'K' => args.verb = Some(Verb::CheckSignature),
            'E' => {
                args.verb = Some(Verb::Evaluate);
                args.expressions.push(words.next().unwrap_or_default());
            }
            'l' => args.asks.push(QueryKind::Files),
            'c' => args.asks.push(QueryKind::Configuration),
            'd' => args.asks.push(QueryKind::Documentation),
            'R' => args.asks.push(QueryKind::Requires),
            'P' => args.asks.push(QueryKind::Provides),
            'v' | 'h' => {}
            'p' | 'D' | 's' | 'L' | 'A' | 'g' => {
                return Err(UsageError::NotSimulated(format!("-{letter}")));
            }
            _ => return Err(UsageError::Unknown(word.to_owned())),
        }
    }
    Ok(())
}
