//! An operator who knows only what the errors of `apply` print.

use std::sync::LazyLock;
use std::time::Duration;

use regex::Regex;
use tokio::time::Instant;

use crate::site::{Site, settle};
use crate::{Ran, run_in, sent};

/// The simulated time that the last run may take for each hop. An upgrade of MKE fits, but not with a timeout.
const HOP_LIMIT: Duration = Duration::from_mins(15);

/// The seconds that a skipped wait may take.
const WAIT_LIMIT: u64 = 60;

/// The way in which a row breaks the contract.
#[derive(Debug, PartialEq)]
pub(super) enum Breach {
    /// After this number of overrides, the run fails, and prints none of the remaining ones.
    DeadEnd {
        overrides: usize,
    },
    /// The run has ended without one of the overrides, so the row does not test it.
    UnusedOverride,
    TooSlow(Duration),
    NotConverged,
}

/// An override that an error prints.
#[derive(Debug, PartialEq)]
pub(super) enum Offer {
    Argument(String),
    UpgradeFlag(String),
    SigningKey(String),
    NoPassword,
}

impl Offer {
    /// Returns its name in the table.
    fn name(&self) -> &str {
        match self {
            Self::Argument(text) | Self::UpgradeFlag(text) => text,
            Self::SigningKey(_) => "spec.mcr.repoKeys",
            Self::NoPassword => "spec.mke.adminPassword",
        }
    }

    fn paste(&self, site: &mut Site, arguments: &mut String) {
        let (old, new) = match self {
            Self::Argument(text) => return arguments.extend([" ", text.as_str()]),
            Self::UpgradeFlag(flag) => ("mke: {", format!("mke: {{upgradeFlags: [{flag}], ")),
            Self::SigningKey(key) => ("mcr: {", format!("mcr: {{repoKeys: [{key}], ")),
            Self::NoPassword => {
                let config = site.config();
                let entry = config
                    .split_inclusive(',')
                    .find(|part| part.contains("adminPassword"));
                (&*entry.unwrap().to_owned().leak(), String::new())
            }
        };
        site.edits.push((old, &*new.leak()));
    }
}

/// Repeats `apply` until it succeeds. After each failure, takes the printed overrides that are `chosen`.
pub(super) async fn operate(mut site: Site, chosen: &[&str]) -> Result<(), Breach> {
    let mut unused = chosen.to_vec();
    let mut arguments = String::new();
    let mut home = tempfile::tempdir().unwrap();
    let (ran, elapsed) = loop {
        let started = Instant::now();
        let ran = run(&site, home, &format!("apply{arguments}")).await;
        if ran.status == 0 {
            break (ran, started.elapsed());
        }
        let before = unused.len();
        for offer in offers(&ran) {
            if let Some(index) = unused.iter().position(|name| *name == offer.name()) {
                unused.remove(index);
                offer.paste(&mut site, &mut arguments);
            }
        }
        if unused.len() == before {
            return Err(Breach::DeadEnd {
                overrides: chosen.len() - before,
            });
        }
        home = ran.home;
    };
    if !unused.is_empty() {
        return Err(Breach::UnusedOverride);
    }
    let hops = if chosen.contains(&"--multi-hop") {
        2
    } else {
        1
    };
    if elapsed > HOP_LIMIT * hops || !chosen.is_empty() && has_long_wait(&ran) {
        return Err(Breach::TooSlow(elapsed));
    }

    settle().await;
    site.fleet.forget_counts();
    let plan = run(&site, ran.home, &format!("plan{arguments}")).await;
    let repeat = run(&site, plan.home, &format!("apply{arguments}")).await;
    let (_, changes) = sent(&site.fleet);
    if plan.status != 0 || repeat.status != 0 || changes > 0 {
        return Err(Breach::NotConverged);
    }
    Ok(())
}

/// Returns the overrides in the errors of a run.
pub(super) fn offers(ran: &Ran) -> Vec<Offer> {
    static OFFER: LazyLock<Regex> = LazyLock::new(|| {
        let phrases = [
            "(?:pass|with) `(?<argument>--[^`]+)`",
            "add `(?<flag>--[^`]+)` to `spec.mke.upgradeFlags`",
            "unexpected key: (?<key>[0-9A-F]+).* add it to spec.mcr.repoKeys",
            "remove `spec.mke.adminPassword`",
        ];
        Regex::new(&phrases.join("|")).unwrap()
    });
    let errors = ran.stderr.lines().filter(|line| line.contains("ERROR"));
    let found = errors.flat_map(|line| OFFER.captures_iter(line));
    Vec::from_iter(found.map(|found| {
        let text = |name: &str| found.name(name).map(|text| text.as_str().to_owned());
        text("argument")
            .map(Offer::Argument)
            .or(text("flag").map(Offer::UpgradeFlag))
            .or(text("key").map(Offer::SigningKey))
            .unwrap_or(Offer::NoPassword)
    }))
}

fn has_long_wait(ran: &Ran) -> bool {
    let waits = ["waited ", "after "]
        .into_iter()
        .flat_map(|word| ran.stderr.split(word).skip(1));
    let mut seconds = waits.filter_map(|text| text.split_once(" s ")?.0.parse::<u64>().ok());
    seconds.any(|seconds| seconds > WAIT_LIMIT)
}

/// Runs a command, and prints its output, which a failed test shows.
#[expect(clippy::print_stdout, reason = "the test harness captures it")]
async fn run(site: &Site, home: tempfile::TempDir, line: &str) -> Ran {
    let ran = run_in(home, &site.fleet, &site.config(), line).await;
    println!("$ {}\n{}{}", ran.line, ran.stdout, ran.stderr);
    ran
}
