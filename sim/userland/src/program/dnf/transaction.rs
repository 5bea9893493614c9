//! Runs a dnf transaction: summary, confirmation, download and installation.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::announce::{announce, say_sizes};
use super::args::Args;
use super::download::download;
use super::repository::Settings;
use super::table;
use crate::program::Invocation;
use crate::program::rpm::fetch;
use crate::program::rpm::work::{self, InstallOptions, PackageOutcome, PackageStep};
use fleet::files::Credentials;
use fleet::packages::rpm::plan::{Plan, PlannedInstall, Reason};
use fleet::packages::rpm::version::compare;
use fleet::packages::rpm::{nevra, nvra};
use fleet::packages::{Metadata, Package};

/// What a transaction does to an incoming package.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Change {
    Install,
    Upgrade,
    Reinstall,
    Downgrade,
}

/// Compares an incoming package with the installed one.
pub(super) fn change_of(arrival: &PlannedInstall) -> Change {
    let Some(old) = &arrival.old else {
        return Change::Install;
    };
    match compare(&arrival.offer.package.version, &old.version) {
        std::cmp::Ordering::Greater => Change::Upgrade,
        std::cmp::Ordering::Equal => Change::Reinstall,
        std::cmp::Ordering::Less => Change::Downgrade,
    }
}

/// Returns the repository that an installed package came from, as dnf shows it.
pub(super) fn origin(invocation: &Invocation, name: &str) -> String {
    let origin = invocation.host(|host| host.packages.get(name).map(|one| one.origin.clone()));
    match origin.as_deref() {
        None | Some("") => "@System".to_owned(),
        Some(id) => format!("@{id}"),
    }
}

/// Runs the transaction and returns the exit status.
pub(super) async fn run(
    invocation: &mut Invocation,
    args: &Args,
    settings: &Settings,
    metadata: &BTreeMap<String, Metadata>,
    plan: Plan,
) -> u8 {
    if plan.is_empty() {
        if !args.is_quiet {
            if !plan.skipped.is_empty() {
                announce(invocation, &plan, args.may_erase);
                invocation.print("\n");
            }
            invocation.print("Nothing to do.\nComplete!\n");
        }
        return 0;
    }
    let asks = !args.yes && !settings.main.bool_or("assumeyes", false);
    if !args.is_quiet || asks {
        announce(invocation, &plan, args.may_erase);
        say_sizes(invocation, settings, &plan);
    }
    if args.no || (asks && !is_agreed(invocation).await) {
        invocation.complain("Operation aborted.\n");
        return 1;
    }
    if let Err(status) = download(invocation, args, settings, metadata, &plan).await {
        return status;
    }
    if args.root.is_some() && !args.only_downloads {
        return invocation.not_simulated("an installation into another root");
    }
    if args.only_downloads {
        if !args.is_quiet {
            invocation.print(
                "Complete!\nThe downloaded packages were saved in cache until the next successful \
                 transaction.\nYou can remove cached packages by executing 'dnf clean packages'.\n",
            );
        }
        return 0;
    }
    if !args.is_quiet {
        invocation.print("Running transaction check\nTransaction check succeeded.\n");
        invocation.print("Running transaction test\n");
    }
    let grows = plan
        .arrivals
        .iter()
        .map(|one| one.offer.package.installed_size);
    if let Some(lacking) = fetch::lacking(invocation, grows.sum()) {
        let needed = lacking.div_ceil(1 << 20);
        let first = plan.arrivals.first().map(|one| nvra(&one.offer.package));
        let first = first.unwrap_or_default();
        invocation.complain(&format!(
            "Error: Transaction test error:\n  installing package {first} needs {needed}MB more \
             space on the / filesystem\n\n"
        ));
        return 1;
    }
    if !args.is_quiet {
        invocation.print("Transaction test succeeded.\nRunning transaction\n");
    }
    let failed = change(invocation, args, &plan).await;
    let (root, now) = (Credentials::root(), invocation.now());
    for arrival in plan.arrivals.iter().filter(|_| failed.is_empty()) {
        let path = kept_at(settings, arrival);
        // Delete the cached package. It does not matter if it is already gone.
        let _ = invocation.host(|host| host.files.remove_file(&path, &root, now));
    }
    finish(invocation, args, &plan, &failed)
}

/// Returns the path at which a downloaded package is cached until it is installed.
pub(super) fn kept_at(settings: &Settings, arrival: &PlannedInstall) -> String {
    let name = nvra(&arrival.offer.package);
    let cache = settings.cache_of(&arrival.offer.repository);
    format!("{cache}/packages/{name}.rpm")
}

/// Prompts for confirmation and reads the answer from stdin.
async fn is_agreed(invocation: &mut Invocation) -> bool {
    invocation.print("Is this ok [y/N]: ");
    let input = invocation.read_input().await;
    let input = String::from_utf8_lossy(&input);
    let line = input.lines().next().unwrap_or_default();
    matches!(line.trim().to_ascii_lowercase().as_str(), "y" | "yes")
}

/// Installs and removes the plan's packages. Returns the names of those that failed.
async fn change(invocation: &mut Invocation, args: &Args, plan: &Plan) -> Vec<String> {
    let mut olds: Vec<(Arc<Package>, &'static str, u8)> = Vec::new();
    for arrival in &plan.arrivals {
        if let Some(old) = &arrival.old {
            olds.push((Arc::clone(old), "Cleanup", 1));
        }
        let gone = arrival.obsoleted.iter();
        olds.extend(gone.map(|old| (Arc::clone(old), "Obsoleting", 0)));
    }
    let mut olds = fleet::packages::rpm::plan::out_order(olds, |(package, ..)| package);
    let removals = plan.removals.iter();
    olds.extend(removals.map(|(package, _)| (Arc::clone(package), "Erasing", 0)));
    let total = plan.arrivals.len() + olds.len();
    let mut failed = Vec::new();
    progress(invocation, args, "Preparing", "", (1, 1));
    for (index, arrival) in plan.arrivals.iter().enumerate() {
        let package = &arrival.offer.package;
        let action = match change_of(arrival) {
            Change::Install => "Installing",
            Change::Upgrade => "Upgrading",
            Change::Reinstall => "Reinstalling",
            Change::Downgrade => "Downgrading",
        };
        let source = InstallOptions {
            repository: arrival.offer.repository.clone(),
            is_automatic: arrival.reason != Reason::Asked,
            is_quiet: false,
        };
        let done = work::install(invocation, package, &source).await;
        show(invocation, args, package, action, &done, (index + 1, total));
        if done.is_refused {
            failed.push(package.name.clone());
        }
    }
    for (index, (package, action, left)) in olds.iter().enumerate() {
        if failed.contains(&package.name) {
            continue;
        }
        let done = work::erase(invocation, package, *left).await;
        let place = (plan.arrivals.len() + index + 1, total);
        show(invocation, args, package, action, &done, place);
        if done.is_refused {
            failed.push(package.name.clone());
        }
    }
    verify(invocation, args, plan, total);
    failed
}

fn show(
    invocation: &mut Invocation,
    args: &Args,
    package: &Package,
    action: &str,
    done: &PackageOutcome,
    place: (usize, usize),
) {
    let name = nevra(package);
    if !args.is_quiet {
        for one in &done.steps {
            let (action, said) = match one {
                PackageStep::Script(said) => ("Running scriptlet", said),
                PackageStep::Files(said) => (action, said),
            };
            progress(invocation, args, action, &name, place);
            if !said.is_empty() {
                invocation.print(&format!("{said}\n"));
            }
        }
    }
    if let Some(script) = done.failed_script {
        let name = &package.name;
        invocation.complain(&format!(
            "Error in {script} scriptlet in rpm package {name}\n"
        ));
    }
}

/// Prints a progress line.
fn progress(
    invocation: &mut Invocation,
    args: &Args,
    action: &str,
    name: &str,
    (at, total): (usize, usize),
) {
    if args.is_quiet {
        return;
    }
    let digits = total.to_string().len();
    let width = 54 - 2 * digits;
    invocation.print(&format!(
        "  {action:<17}: {name:<width$.width$}   {at:>digits$}/{total} \n"
    ));
}

/// Prints a `Verifying` line for every installed or removed package.
fn verify(invocation: &mut Invocation, args: &Args, plan: &Plan, total: usize) {
    let mut all: Vec<(Arc<Package>, bool)> = Vec::new();
    for arrival in &plan.arrivals {
        all.push((Arc::clone(&arrival.offer.package), true));
        let old = arrival.old.iter().chain(&arrival.obsoleted);
        all.extend(old.map(|old| (Arc::clone(old), false)));
    }
    let removals = plan.removals.iter();
    all.extend(removals.map(|(package, _)| (Arc::clone(package), false)));
    let name_of = |package: &Package| {
        // An obsoleted package is listed after its replacement.
        let arrival = plan.arrivals.iter().find(|one| {
            let mut gone = one.obsoleted.iter();
            gone.any(|old| old.name == package.name)
        });
        arrival.map_or_else(
            || package.name.clone(),
            |one| one.offer.package.name.clone(),
        )
    };
    all.sort_by_key(|(package, is_new)| (name_of(package), !is_new));
    for (index, (package, _)) in all.iter().enumerate() {
        progress(
            invocation,
            args,
            "Verifying",
            &nevra(package),
            (index + 1, total),
        );
    }
}

/// Prints the final summary and returns the exit status.
fn finish(invocation: &mut Invocation, args: &Args, plan: &Plan, failed: &[String]) -> u8 {
    let came = |wanted: Change| {
        let own = plan.arrivals.iter().filter(|one| change_of(one) == wanted);
        let own = own.map(|one| &*one.offer.package);
        own.filter(|package| !failed.contains(&package.name))
            .map(nevra)
            .collect::<Vec<String>>()
    };
    let packages = plan.arrivals.iter().map(|one| &one.offer.package);
    let went = plan.removals.iter().map(|(package, _)| package);
    let fails = |package: &&Arc<Package>| failed.contains(&package.name);
    let skipped = plan.skipped.iter().map(|offer| nevra(&offer.package));
    let groups = [
        ("Upgraded", came(Change::Upgrade)),
        ("Downgraded", came(Change::Downgrade)),
        ("Installed", came(Change::Install)),
        ("Reinstalled", came(Change::Reinstall)),
        ("Skipped", skipped.collect()),
        (
            "Removed",
            went.clone()
                .filter(|package| !fails(package))
                .map(|package| nevra(package))
                .collect(),
        ),
        (
            "Failed",
            packages
                .chain(went)
                .filter(fails)
                .map(|package| nevra(package))
                .collect(),
        ),
    ];
    let mut text = "\n".to_owned();
    for (title, mut names) in groups {
        if names.is_empty() {
            continue;
        }
        names.sort();
        text.push_str(&format!("{title}:\n{}", table::columns(&names)));
    }
    text.push('\n');
    invocation.print(&text);
    if !failed.is_empty() {
        invocation.complain("Error: Transaction failed\n");
        return 1;
    }
    if !args.is_quiet {
        invocation.print("Complete!\n");
    }
    0
}
