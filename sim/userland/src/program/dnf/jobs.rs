//! Translates the command line into jobs for the dependency solver.

use super::args::Args;
use super::problem::RequestKind;
use super::select;
use crate::program::Invocation;
use fleet::packages::rpm::nevra;
use fleet::packages::rpm::plan::{Job, Offer, Pool};
use fleet::packages::rpm::version::compare;

/// Returns the solver jobs and the kind of request.
pub(super) fn jobs(
    invocation: &mut Invocation,
    args: &Args,
    pool: &Pool,
) -> Result<(Vec<Job>, RequestKind), u8> {
    match args.command.as_str() {
        "install" => installs(invocation, args, pool).map(|jobs| (jobs, RequestKind::Install)),
        "remove" => removals(invocation, args, pool).map(|jobs| (jobs, RequestKind::Install)),
        "autoremove" => Ok((unneeded(pool), RequestKind::Install)),
        "reinstall" => reinstalls(invocation, args, pool).map(|jobs| (jobs, RequestKind::Install)),
        "downgrade" => downgrades(invocation, args, pool).map(|jobs| (jobs, RequestKind::Upgrade)),
        _ if args.names.is_empty() => Ok((everything(pool), RequestKind::UpgradeAll)),
        _ => upgrades(invocation, args, pool).map(|jobs| (jobs, RequestKind::Upgrade)),
    }
}

pub(super) fn say(invocation: &mut Invocation, args: &Args, text: &str) {
    if !args.is_quiet {
        invocation.print(&format!("{text}\n"));
    }
}

fn installs(invocation: &mut Invocation, args: &Args, pool: &Pool) -> Result<Vec<Job>, u8> {
    let (mut jobs, mut missing) = (Vec::new(), Vec::new());
    for name in &args.names {
        let offers = select::offers_for(pool, name);
        let here = select::here_for(pool, name);
        if offers.is_empty() && here.is_empty() {
            say(invocation, args, &format!("No match for argument: {name}"));
            missing.push(name.clone());
            continue;
        }
        for one in &here {
            let text = format!("Package {} is already installed.", nevra(&one.package));
            say(invocation, args, &text);
            set_asked_for(invocation, &one.package.name);
        }
        // Pick the best version of each matching name. Downgrade only if a version was specified.
        let mut names: Vec<&str> = offers.iter().map(|one| one.package.name.as_str()).collect();
        names.dedup();
        for own in names {
            let of_it = offers.iter().filter(|one| one.package.name == own);
            let of_it: Vec<Offer> = of_it.map(|one| (*one).clone()).collect();
            let is_plain = select::is_meant(&fleet::packages::Package::base(own, "", ""), name);
            let is_there = pool.here.get(own);
            let fits = |offer: &Offer| match is_there {
                None => true,
                Some(here) => {
                    let order = compare(&offer.package.version, &here.package.version);
                    order.is_gt() || (!is_plain && order.is_ne())
                }
            };
            let is_met = is_there.is_some_and(|here| {
                !is_plain
                    && of_it
                        .iter()
                        .any(|one| one.package.version == here.package.version)
            });
            let fitting: Vec<Offer> = of_it.into_iter().filter(|one| fits(one)).collect();
            if !fitting.is_empty() && !is_met {
                jobs.push(Job::Install(fitting));
            }
        }
    }
    if missing.is_empty() || args.skips_broken {
        return Ok(jobs);
    }
    let names = missing.join(" ");
    invocation.complain(&format!("Error: Unable to find a match: {names}\n"));
    Err(1)
}

fn set_asked_for(invocation: &Invocation, name: &str) {
    invocation.host(|host| {
        if let Some(one) = host.packages.get_mut(name) {
            one.is_automatic = false;
        }
    });
}

fn removals(invocation: &mut Invocation, args: &Args, pool: &Pool) -> Result<Vec<Job>, u8> {
    let mut jobs = Vec::new();
    for name in &args.names {
        let here = select::here_for(pool, name);
        if here.is_empty() {
            say(invocation, args, &format!("No match for argument: {name}"));
        }
        jobs.extend(
            here.into_iter()
                .map(|one| Job::Remove(one.package.name.clone())),
        );
    }
    let kept = ["dnf", "yum", "rpm"].iter();
    let mut kept = kept.filter(|name| jobs.contains(&Job::Remove((**name).to_owned())));
    if let Some(name) = kept.next() {
        invocation.complain(&format!(
            "Error: \n Problem: The operation would result in removing the following protected \
             packages: {name}\n"
        ));
        return Err(1);
    }
    if jobs.is_empty() {
        if !args.is_quiet {
            invocation.complain("No packages marked for removal.\n");
        }
        say(invocation, args, "Dependencies resolved.");
        say(invocation, args, "Nothing to do.\nComplete!");
        return Err(0);
    }
    Ok(jobs)
}

/// Returns removal jobs for automatically installed packages that are no longer required.
fn unneeded(pool: &Pool) -> Vec<Job> {
    let mut gone: Vec<&str> = Vec::new();
    loop {
        let is_needed = |name: &str| {
            let package = &pool.here[name].package;
            let others = pool.here.values();
            others
                .filter(|other| other.package.name != name)
                .filter(|other| !gone.contains(&other.package.name.as_str()))
                .any(|other| {
                    let mut wants = fleet::packages::rpm::plan::wants(&other.package);
                    wants.any(|need| fleet::packages::rpm::meets(package, need))
                })
        };
        let next = pool.here.iter().find(|(name, one)| {
            one.is_automatic && !gone.contains(&name.as_str()) && !is_needed(name)
        });
        let Some((name, _)) = next else { break };
        gone.push(name);
    }
    gone.into_iter()
        .map(|name| Job::Remove(name.to_owned()))
        .collect()
}

fn reinstalls(invocation: &mut Invocation, args: &Args, pool: &Pool) -> Result<Vec<Job>, u8> {
    let mut jobs = Vec::new();
    for name in &args.names {
        let here = select::here_for(pool, name);
        if here.is_empty() {
            if !select::offers_for(pool, name).is_empty() {
                let text = format!("Package {name} available, but not installed.");
                say(invocation, args, &text);
            }
            say(invocation, args, &format!("No match for argument: {name}"));
        }
        for one in here {
            let offers = pool.offers_of(&one.package.name).into_iter();
            let mut same = offers.filter(|offer| offer.package.version == one.package.version);
            match same.next() {
                Some(offer) => jobs.push(Job::Install(vec![offer.clone()])),
                None => {
                    let name = nevra(&one.package);
                    let text = format!("Installed package {name} not available.");
                    say(invocation, args, &text);
                }
            }
        }
    }
    some(invocation, jobs, "reinstall")
}

fn some(invocation: &mut Invocation, jobs: Vec<Job>, verb: &str) -> Result<Vec<Job>, u8> {
    if jobs.is_empty() {
        invocation.complain(&format!("Error: No packages marked for {verb}.\n"));
        return Err(1);
    }
    Ok(jobs)
}

fn downgrades(invocation: &mut Invocation, args: &Args, pool: &Pool) -> Result<Vec<Job>, u8> {
    let mut jobs = Vec::new();
    for word in &args.names {
        let offers = select::offers_for(pool, word);
        let named = pool
            .here
            .get(word.as_str())
            .map(|one| one.package.name.clone());
        let name = offers.first().map(|one| one.package.name.clone()).or(named);
        let Some(here) = name.and_then(|name| pool.here.get(&name)) else {
            say(invocation, args, &format!("No match for argument: {word}"));
            continue;
        };
        let is_older = |one: &&&Offer| {
            one.package.name == here.package.name
                && compare(&one.package.version, &here.package.version).is_lt()
        };
        match offers.iter().find(is_older) {
            Some(offer) => jobs.push(Job::Install(vec![(*offer).clone()])),
            None if offers.is_empty() => {
                let text = format!("Packages for argument {word} available, but not installed.");
                say(invocation, args, &text);
            }
            None => invocation.complain(&format!(
                "Package {} of lowest version already installed, cannot downgrade it.\n",
                here.package.name
            )),
        }
    }
    some(invocation, jobs, "downgrade")
}

/// Returns the jobs that upgrade all installed packages.
fn everything(pool: &Pool) -> Vec<Job> {
    let mut jobs = Vec::new();
    for name in pool.here.keys() {
        let successor = pool.successors_of(name).into_iter().next();
        let update = successor.or_else(|| pool.update_of(name));
        jobs.extend(update.map(|offer| Job::Install(vec![offer.clone()])));
    }
    jobs
}

fn upgrades(invocation: &mut Invocation, args: &Args, pool: &Pool) -> Result<Vec<Job>, u8> {
    let (mut jobs, mut is_known) = (Vec::new(), false);
    for word in &args.names {
        let offers = select::offers_for(pool, word);
        let here = select::here_for(pool, word);
        if offers.is_empty() && here.is_empty() {
            say(invocation, args, &format!("No match for argument: {word}"));
            continue;
        }
        let is_there = |offer: &&&Offer| pool.here.contains_key(&offer.package.name);
        if here.is_empty() && !offers.iter().any(|offer| is_there(&offer)) {
            let text = format!("Packages for argument {word} available, but not installed.");
            say(invocation, args, &text);
            say(invocation, args, &format!("No match for argument: {word}"));
            continue;
        }
        is_known = true;
        let newer = offers.iter().filter(|offer| {
            pool.here
                .get(&offer.package.name)
                .is_some_and(|here| compare(&offer.package.version, &here.package.version).is_gt())
        });
        let newer: Vec<Offer> = newer.map(|offer| (*offer).clone()).collect();
        if !newer.is_empty() {
            jobs.push(Job::Install(newer));
        }
    }
    if !is_known {
        return some(invocation, Vec::new(), "upgrade");
    }
    Ok(jobs)
}
