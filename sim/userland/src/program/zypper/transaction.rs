//! `zypper install`, `remove`, `update` and `dist-upgrade`.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::announce::{announce, order};
use super::query::{locked, pool};
use super::repository;
use super::table::wide;
use super::{Args, local, status};
use crate::program::Invocation;
use crate::program::rpm::fetch::{self, SignatureStatus};
use crate::program::rpm::work::{self, InstallOptions, PackageOutcome, PackageStep};
use fleet::packages::rpm::plan::{
    self, Job, Offer, Plan, PlannedInstall, Policy, Pool, Problem, Reason,
};
use fleet::packages::rpm::version::compare;
use fleet::packages::rpm::{meets, nevra, nvra, relation};
use fleet::packages::{Metadata, Package};

pub(super) async fn run(invocation: &mut Invocation, args: &Args) -> u8 {
    let is_removal = args.command == "remove";
    let (repos, metadata, has_failed) = match is_removal {
        true => (Vec::new(), BTreeMap::new(), false),
        false => repository::ready(invocation, args).await,
    };
    if !args.is_quiet {
        let loading = if is_removal {
            ""
        } else {
            "Loading repository data...\n"
        };
        invocation.print(&format!("{loading}Reading installed packages...\n"));
    }
    if args.command == "install" && invocation.is_user_command() {
        assume_unknown(invocation, args, &pool(invocation, &repos, &metadata));
    }
    let mut pool = pool(invocation, &repos, &metadata);
    if args.places.root.is_some() {
        if !args.has("only") {
            return invocation.not_simulated("changes in another root");
        }
        pool.here.clear();
    }
    let (jobs, mut found) = match args.command.as_str() {
        "install" => installs(invocation, args, &pool),
        "remove" => removals(invocation, args, &pool),
        _ => updates(invocation, args, &pool),
    };
    if found == status::NOT_FOUND && !is_removal {
        return found;
    }
    let status = carry_out(invocation, args, &repos, &metadata, &pool, &jobs).await;
    if status != 0 {
        found = status;
    }
    if found == 0 && has_failed {
        invocation
            .complain("Some of the repositories have not been refreshed because of an error.\n");
        return status::REPOS_SKIPPED;
    }
    found
}

/// Marks unknown packages as installed, if the rehearsal allows assumptions.
fn assume_unknown(invocation: &mut Invocation, args: &Args, pool: &Pool) {
    for name in &args.names {
        let is_plain = !name.contains(['*', '/', '=', '<', '>']);
        let is_known = pool.here.contains_key(name) || !pool.offers_of(name).is_empty();
        if is_plain && !is_known {
            crate::program::rpm::assume(invocation, name);
        }
    }
}

fn say(invocation: &mut Invocation, args: &Args, text: &str) {
    if !args.is_quiet {
        invocation.print(&format!("{text}\n"));
    }
}

/// Parses a spec such as `name>=1.0` into the name and the relation `name >= 1.0`.
fn wanted(word: &str) -> (String, String) {
    let at = word.find(['=', '<', '>']);
    let Some(at) = at else {
        return (word.to_owned(), word.to_owned());
    };
    let (name, rest) = word.split_at(at);
    let end = rest
        .find(|letter| !"=<>".contains(letter))
        .unwrap_or(rest.len());
    let (sign, version) = rest.split_at(end);
    (name.to_owned(), format!("{name} {sign} {version}"))
}

fn missing(invocation: &mut Invocation, args: &Args, word: &str) {
    let text = format!("'{word}' not found in package names. Trying capabilities.");
    say(invocation, args, &text);
    invocation.complain(&format!("No provider of '{word}' found.\n"));
}

fn installs(invocation: &mut Invocation, args: &Args, pool: &Pool) -> (Vec<Job>, u8) {
    let (mut jobs, mut status) = (Vec::new(), 0);
    for word in &args.names {
        let (name, need) = wanted(word);
        let need = relation(&need);
        let mut offers: Vec<&Offer> = pool.offers_of(&name);
        offers.retain(|offer| meets(&offer.package, &need));
        let is_exact = offers.is_empty();
        if is_exact {
            // The argument may be `name-version`, or a capability.
            offers = pool
                .offers
                .iter()
                .filter(|one| is_spelt(&one.package, word))
                .collect();
        }
        // File paths do not match as capabilities: zypper has not loaded the file lists at this point.
        if offers.is_empty() && !pool.here.contains_key(&name) && !word.starts_with('/') {
            offers = pool.providers(&need);
        }
        let own = offers
            .first()
            .map_or(name.clone(), |one| one.package.name.clone());
        let here = pool
            .here
            .get(&own)
            .filter(|_| need.version.is_none() || !offers.is_empty());
        match (offers.first(), here) {
            (None, None) => {
                missing(invocation, args, word);
                status = status::NOT_FOUND;
            }
            (None, Some(_)) => say(
                invocation,
                args,
                &format!(
                    "'{word}' is already installed.\nPackage '{word}' is not available in your \
                     repositories. Cannot reinstall, upgrade, or downgrade."
                ),
            ),
            (Some(offer), None) => jobs.push(Job::Install(vec![(*offer).clone()])),
            (Some(offer), Some(here)) => {
                let is_named = own == *word;
                let job = over(invocation, args, pool, offer, &here.package, is_named);
                jobs.extend(job);
            }
        }
    }
    (jobs, status)
}

/// Returns whether `word` is the package's `name-version`, `name-version-release` or full name with architecture.
fn is_spelt(package: &Package, word: &str) -> bool {
    let plain = nvra(package);
    let without = plain
        .rsplit_once('.')
        .map_or(plain.as_str(), |(rest, _)| rest);
    let version = without.rsplit_once('-').map_or(without, |(rest, _)| rest);
    word == plain || word == without || word == version || word == nevra(package)
}

/// Returns the job, if any, for a request to install `offer` over the installed version `here`.
fn over(
    invocation: &mut Invocation,
    args: &Args,
    pool: &Pool,
    offer: &Offer,
    here: &Package,
    is_named: bool,
) -> Option<Job> {
    let order = compare(&offer.package.version, &here.version);
    let (new, old) = (nevra(&offer.package), nevra(here));
    let install = Some(Job::Install(vec![offer.clone()]));
    match order {
        std::cmp::Ordering::Equal if args.has_letter(&['f']) => {
            let text = format!(
                "Forcing installation of '{new}' from repository '{}'.",
                offer.repository
            );
            say(invocation, args, &text);
            install
        }
        std::cmp::Ordering::Greater => {
            if let Some(best) = pool.update_of(&here.name)
                && best.package.version != offer.package.version
            {
                let best = nevra(&best.package);
                let text = format!(
                    "There is an update candidate '{best}' for '{old}', but it does not match the \
                     specified version, architecture, or repository."
                );
                say(invocation, args, &text);
            }
            install
        }
        std::cmp::Ordering::Less if args.has("old") => install,
        std::cmp::Ordering::Less if !is_named => {
            let text = format!(
                "The selected package '{new}' from repository '{}' has lower version than the \
                 installed one. Use 'zypper install --oldpackage {new}' to force installation of the \
                 package.",
                offer.repository
            );
            say(invocation, args, &text);
            None
        }
        _ => {
            let text = format!(
                "'{}' is already installed.\nNo update candidate for '{old}'. The highest available \
                 version is already installed.",
                here.name
            );
            say(invocation, args, &text);
            None
        }
    }
}

fn removals(invocation: &mut Invocation, args: &Args, pool: &Pool) -> (Vec<Job>, u8) {
    let (mut jobs, mut status) = (Vec::new(), 0);
    for word in &args.names {
        if pool.here.contains_key(word) {
            jobs.push(Job::Remove(word.clone()));
        } else {
            missing(invocation, args, word);
            status = status::NOT_FOUND;
        }
    }
    (jobs, status)
}

fn updates(invocation: &mut Invocation, args: &Args, pool: &Pool) -> (Vec<Job>, u8) {
    let mut jobs = Vec::new();
    let locked = locked(invocation);
    if args.names.is_empty() {
        for name in pool.here.keys().filter(|name| !locked.contains(name)) {
            let successor = pool.successors_of(name).into_iter().next();
            let update = successor.or_else(|| pool.update_of(name));
            jobs.extend(update.map(|offer| Job::Install(vec![offer.clone()])));
        }
        return (jobs, 0);
    }
    let mut status = 0;
    for word in &args.names {
        match (pool.here.get(word), pool.update_of(word)) {
            (None, _) if pool.offers_of(word).is_empty() => {
                missing(invocation, args, word);
                status = status::NOT_FOUND;
            }
            (None, _) => {
                let text = format!("Package '{word}' is not installed.");
                say(invocation, args, &text);
            }
            (Some(_), Some(offer)) => jobs.push(Job::Install(vec![offer.clone()])),
            (Some(here), None) => {
                let text = format!(
                    "No update candidate for '{}'. The highest available version is already \
                     installed.",
                    nevra(&here.package)
                );
                say(invocation, args, &text);
            }
        }
    }
    (jobs, status)
}

async fn carry_out(
    invocation: &mut Invocation,
    args: &Args,
    repos: &[repository::Repo],
    metadata: &BTreeMap<String, Metadata>,
    pool: &Pool,
    jobs: &[Job],
) -> u8 {
    let is_whole =
        args.command == "dist-upgrade" || (args.command == "update" && args.names.is_empty());
    match args.command.as_str() {
        "dist-upgrade" => say(invocation, args, "Computing distribution upgrade..."),
        _ if is_whole => {}
        _ => say(invocation, args, "Resolving package dependencies..."),
    }
    let locked = locked(invocation);
    for job in jobs {
        if let Job::Remove(name) = job
            && locked.contains(name)
            && let Some(here) = pool.here.get(name)
        {
            return refuse_lock(invocation, &here.package);
        }
    }
    let policy = Policy {
        // A full update skips packages whose dependencies cannot be resolved.
        is_best: !is_whole,
        may_erase: args.command == "remove",
        cleans: args.has("clean"),
        takes_recommended: !args.has("no-recommends"),
        // Packages keep their vendor, except with `--allow-vendor-change` or `dist-upgrade`.
        changes_vendor: args.has("vendor") || args.command == "dist-upgrade",
    };
    let plan = match plan::plan(pool, jobs, policy) {
        Ok(plan) => plan,
        Err(problems) => return refuse(invocation, jobs, &problems),
    };
    if plan.is_empty() {
        say(invocation, args, "Nothing to do.");
        return 0;
    }
    announce(invocation, &plan);
    if !args.asks_nothing && !args.has_letter(&['y']) && !is_agreed(invocation).await {
        return 0;
    }
    if args.has("dry") {
        say_unchecked(invocation, args, plan.arrivals.len());
        return 0;
    }
    let grows = plan
        .arrivals
        .iter()
        .map(|one| one.offer.package.installed_size);
    if fetch::lacking(invocation, grows.sum()).is_some() {
        invocation.complain(
            "There is not enough disk space for the installation.\nNot enough space on the root file \
             system\n",
        );
        return status::COMMIT;
    }
    if let Err(status) = download(invocation, args, repos, metadata, &plan).await {
        return status;
    }
    if args.has("only") {
        return 0;
    }
    change(invocation, args, &plan).await
}

/// Warns that a dry run cannot check for file conflicts in packages that were not downloaded.
fn say_unchecked(invocation: &mut Invocation, args: &Args, count: usize) {
    if args.is_quiet || count == 0 {
        return;
    }
    let (word, verb) = if count == 1 {
        ("package", "it is")
    } else {
        ("packages", "they are")
    };
    invocation.print(&format!(
        "\nChecking for file conflicts: [.done]\nWarning: {count} {word} had to be excluded from file \
         conflicts check because {verb} not yet download.\n\n    Note: Checking for file conflicts \
         requires not installed packages to be downloaded in advance in\n    order to access their file \
         lists. See option '--download-in-advance / --dry-run --download-only'\n    in the zypper manual \
         page for details.\n\n"
    ));
}

fn refuse_lock(invocation: &mut Invocation, package: &Package) -> u8 {
    let name = nevra(package);
    let (own, version) = (&package.name, &package.version);
    invocation.print(&format!(
        "\nProblem: conflicting requests\n Solution 1: remove lock to allow removal of {name}\n \
         Solution 2: do not ask to delete all solvables providing {own}.{} = {version}\n\nChoose from \
         above solutions by number or cancel [1/2/c/d/?] (c): c\n",
        package.architecture
    ));
    status::ZYPP
}

/// Prints the dependency problems with their possible solutions, and cancels.
fn refuse(invocation: &mut Invocation, jobs: &[Job], problems: &[Problem]) -> u8 {
    let asked = jobs.iter().find_map(|job| match job {
        Job::Install(offers) => offers.first().map(|offer| nevra(&offer.package)),
        Job::Remove(_) => None,
    });
    for problem in problems {
        let (said, solutions) = match problem {
            Problem::Missing { chain } => {
                let (package, need) = chain.last().cloned().unwrap_or_default();
                let first = chain
                    .first()
                    .map_or(package.clone(), |(first, _)| first.clone());
                (
                    format!("nothing provides {need} needed by {package}"),
                    vec![
                        format!("do not install {first}"),
                        format!("break {package} by ignoring some of its dependencies"),
                    ],
                )
            }
            Problem::Conflict {
                package,
                with,
                other,
                ..
            } => (
                format!("{package} conflicts with {with} provided by {other}"),
                vec![
                    format!("deinstallation of {other}"),
                    format!("do not install {package}"),
                ],
            ),
            Problem::InTheWay { package, need, .. } => (
                format!(
                    "the installed {package} requires '{need}', but this requirement cannot be \
                         provided"
                ),
                vec![
                    format!("deinstallation of {package}"),
                    format!("do not install {}", asked.clone().unwrap_or_default()),
                    format!("break {package} by ignoring some of its dependencies"),
                ],
            ),
        };
        let mut text = format!("\nProblem: {said}\n");
        for (index, solution) in solutions.iter().enumerate() {
            text.push_str(&format!(" Solution {}: {solution}\n", index + 1));
        }
        let numbers: Vec<String> = (1..=solutions.len())
            .map(|number| number.to_string())
            .collect();
        text.push_str(&format!(
            "\nChoose from above solutions by number or cancel [{}/c/d/?] (c): c\n",
            numbers.join("/")
        ));
        invocation.print(&text);
    }
    status::ZYPP
}

async fn is_agreed(invocation: &mut Invocation) -> bool {
    let input = invocation.read_input().await;
    let input = String::from_utf8_lossy(&input);
    let line = input
        .lines()
        .next()
        .unwrap_or_default()
        .trim()
        .to_ascii_lowercase();
    matches!(line.as_str(), "y" | "yes")
}

/// Downloads the plan's packages and verifies their signatures.
async fn download(
    invocation: &mut Invocation,
    args: &Args,
    repos: &[repository::Repo],
    metadata: &BTreeMap<String, Metadata>,
    plan: &Plan,
) -> Result<(), u8> {
    let count = plan.arrivals.len();
    for (index, arrival) in plan.arrivals.iter().enumerate() {
        let package = &arrival.offer.package;
        let Some(from) = metadata.get(&arrival.offer.repository) else {
            continue;
        };
        let (name, file) = (nevra(package), format!("{}.rpm", nvra(package)));
        let (size, unpacked) = (wide(package.size), wide(package.installed_size));
        let place = index + 1;
        let cache = local::cache_of(args, &arrival.offer.repository, package);
        if local::origin(invocation, &cache, package).is_some() {
            let text = format!("In cache {file} ({place}/{count}), {size} ({unpacked} unpacked)");
            say(invocation, args, &text);
            continue;
        }
        if !args.is_quiet {
            invocation.print(&format!(
                "Retrieving package {name} ({place}/{count}), {size} ({unpacked} unpacked)\n\
                 Retrieving: {file} [."
            ));
        }
        let (from, fetched) = match local::directory(&from.url) {
            Some(directory) => (local::origin(invocation, directory, package), Ok(())),
            None => {
                let fetched = fetch::package(invocation, &from.url, package).await;
                (Some(from.clone()), fetched)
            }
        };
        let repo = repos
            .iter()
            .find(|repo| repo.alias == arrival.offer.repository);
        let is_checked = repo.is_some_and(|repo| repo.checks_keys) && !args.skips_keys;
        let is_good = |from: &Metadata| fetch::judge(invocation, from) == SignatureStatus::Good;
        let is_bad = is_checked && !from.as_ref().is_some_and(is_good);
        if fetched.is_ok() && !is_bad {
            if let Some(from) = from.filter(|_| args.has("only")) {
                local::keep(
                    invocation,
                    args,
                    &arrival.offer.repository,
                    &from.url,
                    package,
                );
            }
            say(invocation, args, "done]");
            continue;
        }
        say(invocation, args, "error]");
        let alias = &arrival.offer.repository;
        let reason = match is_bad {
            true => "Signature verification failed [4-Signatures public key is not available]",
            false => "Medium source couldn't be reached",
        };
        invocation.complain(&format!(
            "Failed to provide Package {name} ({alias}). {reason}\n"
        ));
        invocation.print("Abort, retry, ignore? [a/r/i] (a): a\n");
        say_aborted(invocation);
        return Err(status::COMMIT);
    }
    if count > 0 && !args.is_quiet {
        invocation.print("\nChecking for file conflicts: [.done]\n");
    } else if count > 0 {
        invocation.print("\n");
    }
    Ok(())
}

fn say_aborted(invocation: &mut Invocation) {
    invocation.complain(
        "Problem occurred during or after installation or removal of packages:\nInstallation has been \
         aborted as directed.\nPlease see the above error message for a hint.\n",
    );
}

/// Removes and installs the plan's packages, printing progress. Returns the exit status.
async fn change(invocation: &mut Invocation, args: &Args, plan: &Plan) -> u8 {
    let count = plan.arrivals.len() + plan.removals.len();
    let (mut at, mut found) = (0, 0);
    for (package, _) in &plan.removals {
        at += 1;
        start(
            invocation,
            args,
            &format!("({at}/{count}) Removing {} [.", nevra(package)),
        );
        let done = work::erase(invocation, package, 0).await;
        let said = said(&done);
        if done.is_refused {
            return abort(invocation, args, package, "Removal", &said);
        }
        finish(invocation, args, &said);
        if done.failed_script.is_some() {
            found = status::SCRIPT_FAILED;
        }
    }
    for arrival in &plan.arrivals {
        at += 1;
        let package = &arrival.offer.package;
        start(
            invocation,
            args,
            &format!("({at}/{count}) Installing: {} [.", nevra(package)),
        );
        let source = InstallOptions {
            repository: arrival.offer.repository.clone(),
            is_automatic: arrival.reason != Reason::Asked,
            is_quiet: false,
        };
        let mut done = work::install(invocation, package, &source).await;
        if done.is_refused {
            let said = said(&done);
            return abort(invocation, args, package, "Installation", &said);
        }
        for (old, left) in olds(arrival) {
            let erased = work::erase(invocation, &old, left).await;
            done.steps.extend(erased.steps);
            done.failed_script = done.failed_script.or(erased.failed_script);
        }
        finish(invocation, args, &said(&done));
        if done.failed_script.is_some() {
            found = status::SCRIPT_FAILED;
        }
    }
    let is_other = |one: &PlannedInstall| order(one).is_some_and(std::cmp::Ordering::is_ne);
    let replaces = plan
        .arrivals
        .iter()
        .any(|one| is_other(one) || !one.obsoleted.is_empty());
    if (replaces || !plan.removals.is_empty()) && !args.is_quiet {
        invocation.print(" \n");
    }
    found
}

/// Returns the packages that `arrival` replaces, each with the number of its versions that remain installed.
fn olds(arrival: &PlannedInstall) -> impl Iterator<Item = (Arc<Package>, u8)> + '_ {
    let old = arrival.old.iter().map(|old| (Arc::clone(old), 1));
    old.chain(arrival.obsoleted.iter().map(|old| (Arc::clone(old), 0)))
}

fn said(done: &PackageOutcome) -> String {
    let all = done.steps.iter().map(|one| match one {
        PackageStep::Script(said) | PackageStep::Files(said) => said.as_str(),
    });
    all.collect()
}

fn start(invocation: &mut Invocation, args: &Args, text: &str) {
    if !args.is_quiet {
        invocation.print(text);
    }
}

fn finish(invocation: &mut Invocation, args: &Args, said: &str) {
    if args.is_quiet {
        return;
    }
    invocation.print("done]\n");
    if !said.is_empty() {
        invocation.print(&format!("Additional rpm output:\n{said}\n\n"));
    }
}

fn abort(
    invocation: &mut Invocation,
    args: &Args,
    package: &Package,
    what: &str,
    said: &str,
) -> u8 {
    let name = nevra(package);
    say(invocation, args, "error]");
    let plain = nvra(package);
    let rest = if what == "Installation" {
        "install"
    } else {
        "erase"
    };
    invocation.complain(&format!(
        "{what} of {name} failed:\nError: Subprocess failed. Error: RPM failed: {said}error: {plain}: \
         {rest} failed\n\n"
    ));
    invocation.print("Abort, retry, ignore? [a/r/i] (a): a\n");
    say_aborted(invocation);
    status::COMMIT
}
