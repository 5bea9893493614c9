//! `dnf` version 4, and its alias `yum`.

mod announce;
mod args;
mod download;
mod jobs;
mod list;
mod plugin;
mod problem;
mod repository;
mod select;
mod table;
mod transaction;

use std::collections::BTreeMap;
use std::sync::Arc;

use fleet::packages::Metadata;
use fleet::packages::rpm::plan::{Job, Policy, Pool, plan};
use futures_util::future::BoxFuture;

use super::apt::lock;
use super::{Invocation, Program};
use args::{Args, CachePolicy, RepoOption, UsageError};
use problem::RequestKind;
use repository::Settings;

pub(crate) const PROGRAMS: &[Program] = &[
    Program {
        name: "dnf",
        run: dnf,
    },
    Program {
        name: "dnf-3",
        run: dnf,
    },
    Program {
        name: "yum",
        run: dnf,
    },
];

/// Commands that change packages, and so need root and the lock.
const CHANGES: &[&str] = &[
    "install",
    "remove",
    "upgrade",
    "downgrade",
    "reinstall",
    "autoremove",
];

fn dnf(invocation: &mut Invocation) -> BoxFuture<'_, u8> {
    Box::pin(async move {
        invocation.spend(fleet::time::of("dnf")).await;
        let mut args = match args::parse(&invocation.arguments) {
            Ok(args) => args,
            Err(UsageError::Unknown(option)) => return bad_option(invocation, &option),
            Err(UsageError::NotSimulated(option)) => {
                return invocation.not_simulated(&format!("option {option}"));
            }
        };
        if args.has("--version") {
            return version(invocation);
        }
        args.command = proper(&args.command).to_owned();
        run(invocation, &args).await
    })
}

/// Resolves a command alias to its canonical name.
fn proper(command: &str) -> &str {
    match command {
        "in" => "install",
        "erase" | "rm" => "remove",
        "update" | "upgrade-minimal" | "up" | "update-to" => "upgrade",
        "ls" => "list",
        "se" => "search",
        "whatprovides" | "wp" => "provides",
        "rq" => "repoquery",
        "mc" => "makecache",
        "check-upgrade" => "check-update",
        "dg" => "downgrade",
        other => other,
    }
}

fn bad_option(invocation: &mut Invocation, option: &str) -> u8 {
    let mut words = invocation.arguments.iter();
    let command = words.find(|word| !word.starts_with('-')).cloned();
    let command = command.map_or_else(String::new, |command| format!(" {command}"));
    usage(invocation, &command);
    invocation.complain(&format!(
        "dnf{command}: error: unrecognized arguments: {option}\n"
    ));
    2
}

fn usage(invocation: &mut Invocation, command: &str) {
    let text = include_str!("../../../data/dnf-usage.txt");
    let pad = " ".repeat("usage: dnf  ".len() + command.len() - 1);
    let lines: Vec<&str> = text.lines().collect();
    let mut said = format!("usage: dnf{command} ");
    said.push_str(&lines.join(&format!("\n{pad}")));
    invocation.complain(&said);
}

fn version(invocation: &mut Invocation) -> u8 {
    let own = invocation.host(|host| {
        host.packages
            .get("dnf")
            .map(|one| one.package.version.clone())
    });
    let own = own.unwrap_or_else(|| "4.14.0-9".to_owned());
    let own = own.split('-').next().unwrap_or_default().to_owned();
    invocation.print(&format!("{own}\n"));
    0
}

async fn run(invocation: &mut Invocation, args: &Args) -> u8 {
    let command = args.command.as_str();
    let is_known = CHANGES.contains(&command) || OTHERS.contains(&command);
    if !is_known {
        let name = invocation
            .name
            .rsplit('/')
            .next()
            .unwrap_or_default()
            .to_owned();
        let path = format!("/usr/bin/{name}");
        if command.is_empty() {
            return invocation.not_simulated("no command");
        }
        invocation.complain(&format!(
            "No such command: {command}. Please use {path} --help\nIt could be a DNF plugin command, \
             try: \"dnf install 'dnf-command({command})'\"\n"
        ));
        return 1;
    }
    let needs_names = ["install", "downgrade", "reinstall", "provides", "search"];
    if needs_names.contains(&command) && args.names.is_empty() {
        usage(invocation, &format!(" {command}"));
        invocation.complain(&format!(
            "dnf {command}: error: the following arguments are required: {}\n",
            if command == "search" {
                "KEYWORD"
            } else {
                "PACKAGE"
            }
        ));
        return 2;
    }
    crate::program::subscription::preamble(invocation, args.is_quiet);
    let settings = repository::read(invocation, args);
    if let Some(status) = judge_repositories(invocation, &settings) {
        return status;
    }
    if CHANGES.contains(&command) {
        return change(invocation, args, &settings).await;
    }
    match command {
        "makecache" => makecache(invocation, args, &settings).await,
        "clean" => clean(invocation, args),
        "repolist" => list::repositories(invocation, args, &settings),
        "config-manager" => plugin::config_manager(invocation, args, &settings).await,
        "versionlock" => plugin::versionlock(invocation, args, &settings).await,
        "module" => plugin::module(invocation, args),
        "check" => 0,
        "history" => list::history(invocation, args),
        _ => list::run(invocation, args, &settings).await,
    }
}

/// Commands that change no packages.
const OTHERS: &[&str] = &[
    "makecache",
    "clean",
    "repolist",
    "config-manager",
    "versionlock",
    "module",
    "check",
    "list",
    "info",
    "repoquery",
    "search",
    "provides",
    "check-update",
    "history",
];

/// Reports unknown repositories on the command line. Enabling one is an error; disabling one is a warning.
fn judge_repositories(invocation: &mut Invocation, settings: &Settings) -> Option<u8> {
    for (choice, id) in &settings.unknown {
        if *choice == RepoOption::Disable {
            invocation.complain(&format!("No repository match: {id}\n"));
        } else {
            invocation.complain(&format!("Error: Unknown repo: '{id}'\n"));
            return Some(1);
        }
    }
    None
}

async fn makecache(invocation: &mut Invocation, args: &Args, settings: &Settings) -> u8 {
    if settings.enabled().next().is_none() {
        return no_repositories(invocation, settings);
    }
    match repository::load(invocation, args, settings, CachePolicy::New).await {
        Ok(_) => {
            if !args.is_quiet {
                invocation.print("Metadata cache created.\n");
            }
            0
        }
        Err(status) => status,
    }
}

fn no_repositories(invocation: &mut Invocation, settings: &Settings) -> u8 {
    let places = match settings.main.value("reposdir") {
        Some(place) => format!("\"{place}\""),
        None => "\"/etc/yum.repos.d\", \"/etc/yum/repos.d\", \"/etc/distro.repos.d\"".to_owned(),
    };
    invocation.complain(&format!(
        "Error: There are no enabled repositories in {places}.\n"
    ));
    1
}

/// `dnf clean`: discards the cached repository metadata.
fn clean(invocation: &mut Invocation, args: &Args) -> u8 {
    let kinds = ["all", "metadata", "dbcache", "expire-cache", "packages"];
    if args
        .names
        .iter()
        .any(|name| !kinds.contains(&name.as_str()))
        || args.names.is_empty()
    {
        return invocation.not_simulated("clean without a kind that is known");
    }
    let count = invocation.host(|host| {
        let count = host.packages.metadata.len();
        if args.names.iter().any(|name| name != "packages") {
            host.packages.metadata = Arc::default();
        }
        count
    });
    if !args.is_quiet {
        invocation.print(&format!("{} files removed\n", count * 7));
    }
    0
}

async fn change(invocation: &mut Invocation, args: &Args, settings: &Settings) -> u8 {
    if invocation.credentials.uid != 0 {
        invocation.complain(
            "Error: This command has to be run with superuser privileges (under the root user on \
             most systems).\n",
        );
        return 1;
    }
    let _held = take(invocation).await;
    let is_removal = ["remove", "autoremove"].contains(&args.command.as_str());
    let metadata = if args.command == "remove" {
        BTreeMap::new()
    } else {
        if settings.enabled().next().is_none() && !is_removal {
            return no_repositories(invocation, settings);
        }
        match repository::load(invocation, args, settings, args.age()).await {
            Ok(metadata) => metadata,
            Err(status) => return status,
        }
    };
    assume_unknown(invocation, args, settings, &metadata);
    let pool = select::pool(invocation, args, settings, &metadata);
    let said = jobs::jobs(invocation, args, &pool);
    let (jobs, ask) = match said {
        Ok(found) => found,
        Err(status) => return status,
    };
    carry_out(invocation, args, settings, &metadata, &pool, &jobs, ask).await
}

/// Acquires the lock without a timeout, printing one message if it has to wait.
async fn take(invocation: &mut Invocation) -> lock::LockGuard {
    let mut has_said = false;
    loop {
        let holder = match lock::take(invocation, lock::LockKind::Packages, 0).await {
            Ok(held) => return held,
            Err(holder) => holder,
        };
        if !has_said {
            has_said = true;
            invocation.print(&format!(
                "Waiting for process with pid {} to finish.\n",
                holder.pid
            ));
        }
        invocation.sleep(std::time::Duration::from_secs(1)).await;
    }
}

/// Marks unknown packages as installed if a user's command requests them and the rehearsal allows assumptions.
/// Hooks may install any package of the distribution.
fn assume_unknown(
    invocation: &mut Invocation,
    args: &Args,
    settings: &Settings,
    metadata: &BTreeMap<String, Metadata>,
) {
    if args.command != "install" || !invocation.is_user_command() {
        return;
    }
    let pool = select::pool(invocation, args, settings, metadata);
    for name in &args.names {
        let is_known = !select::offers_for(&pool, name).is_empty()
            || !select::here_for(&pool, name).is_empty();
        if !is_known && !name.contains(['*', '/']) {
            super::rpm::assume(invocation, name);
        }
    }
}

/// Resolves the jobs into a transaction and runs it.
async fn carry_out(
    invocation: &mut Invocation,
    args: &Args,
    settings: &Settings,
    metadata: &BTreeMap<String, Metadata>,
    pool: &Pool,
    jobs: &[Job],
    ask: RequestKind,
) -> u8 {
    let is_removal = jobs.iter().any(|job| matches!(job, Job::Remove(_)));
    let cleans = settings.main.bool_or("clean_requirements_on_remove", true);
    let is_best = settings.main.bool_or("best", false);
    let policy = Policy {
        is_best: args.best.unwrap_or(is_best) && !args.skips_broken,
        may_erase: args.may_erase || is_removal,
        cleans: is_removal && cleans && !args.keeps_unused,
        takes_recommended: settings.main.bool_or("install_weak_deps", true),
        changes_vendor: true,
    };
    let planned = plan(pool, jobs, policy);
    let plan = match planned {
        Ok(plan) => plan,
        Err(problems) => {
            let texts = problems.iter().map(|problem| problem::text(problem, ask));
            let texts: Vec<String> = texts.collect();
            invocation.complain(&format!("Error: \n{}", texts.join("\n")));
            let advice = problem::advice(&problems, policy.is_best, policy.may_erase);
            jobs::say(invocation, args, advice.trim_end());
            return 1;
        }
    };
    if !plan.skipped.is_empty() {
        let best = Policy {
            is_best: true,
            ..policy
        };
        let problems = fleet::packages::rpm::plan::plan(pool, jobs, best).err();
        for problem in problems.unwrap_or_default() {
            invocation.complain(&format!("\n{}", problem::text(&problem, ask)));
        }
    }
    jobs::say(invocation, args, "Dependencies resolved.");
    transaction::run(invocation, args, settings, metadata, plan).await
}
