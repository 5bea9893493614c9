//! Runs `upgrade checks`, the dry run of the MKE installer, as the vendor's playbooks do.

use config::Flags;
use phase::{Context, Failure, HostId};
use rig::Host;

use crate::check_id::CheckId;
use crate::facts::Facts;
use crate::installer::log::{Level, parse_line};
use crate::installer::operation::{FORCE_BACKUP, Operation};
use crate::installer::{ask_with, help, stderr_contains};
use crate::mke::worker_upgrade::{MANUAL, WorkerUpgrade};
use crate::ports::FORCE_PORTS;
use crate::run::{ClusterDomain, Run};
use crate::tool::messages::{
    CONTAINER_NAME_IN_USE, MANUAL_UPGRADE_REFUSALS, MINIMUM_REFUSALS, PORT_REFUSALS, contains_any,
};
use crate::tool::{CHECKS_OPERATION, LABEL_OPERATION};

const COMMAND: [&str; 2] = ["upgrade", "checks"];

/// The switches that override a check, each with the phrases by which we recognise its refusal. The
/// real messages are not public, so the hint for an unknown refusal names all of them.
const OVERRIDES: [(&str, &[&str]); 3] = [
    (MANUAL, MANUAL_UPGRADE_REFUSALS),
    (FORCE_PORTS, PORT_REFUSALS),
    (Flags::FORCE_MINIMUMS, MINIMUM_REFUSALS),
];

/// The sentence for a refusal that we do not recognise.
pub(super) const ALL_OVERRIDES: &str =
    "`--force-port-check` and `--force-minimums` in `spec.mke.upgradeFlags` override single checks";

/// Runs the checks for `upgrade`, if its installer has them.
pub(super) async fn run(
    cx: &Context<ClusterDomain>,
    id: HostId,
    upgrade: &Operation,
    facts: &Facts,
) -> Result<(), Failure> {
    if cx.run.skips(CheckId::MkeUpgradeChecks) {
        cx.progress(id, "`upgrade checks` is skipped");
        return Ok(());
    }
    let (host, tool, image) = (cx.run.host(id)?, upgrade.tool, &upgrade.image);
    let text = match find(host, upgrade).await {
        Ok(Checks::Present { help }) => help,
        Ok(Checks::Absent) => {
            cx.progress(id, "this release has no `upgrade checks`");
            return Ok(());
        }
        Ok(Checks::NoImage) => {
            let message = format!("`upgrade checks` did not run: the host lacks `{image}`");
            cx.warn(Some(id), message, None);
            return Ok(());
        }
        Err(failure) => return refuse(cx, id, failure, "cannot be started"),
    };
    let given = &cx.run.config.expect_mke().upgrade_flags;
    // These flags of the upgrade affect its checks. launchpad may have added the last two itself.
    let flags = [
        Flags::FORCE_MINIMUMS,
        FORCE_PORTS,
        FORCE_BACKUP,
        "--pull=never",
    ]
    .into_iter()
    .filter(|flag| {
        let flag = (*flag).to_owned();
        let is_on = given
            .switch(&flag)
            .unwrap_or_else(|| upgrade.flags.contains(&flag));
        is_on && help::unlisted(&[flag], &text).is_empty()
    });
    let arguments = Vec::from_iter(COMMAND.into_iter().chain(flags));
    let mut options = tool.options(facts.system.selinux_enforcing);
    options.push(format!("--name={}", tool.container));
    options.push(format!("--label={LABEL_OPERATION}={CHECKS_OPERATION}"));
    let Err(failure) = ask_with(host, tool, image, options, &arguments).await else {
        return Ok(());
    };
    // An earlier attempt has started the checks or the upgrade, which repeats them.
    if stderr_contains(&failure, CONTAINER_NAME_IN_USE) {
        return Ok(());
    }
    refuse(cx, id, failure, "failed")
}

enum Checks {
    Present { help: String },
    Absent,
    NoImage,
}

/// Finds out whether an installer has the checks. One that lacks them might ignore the word
/// `checks`, and start the upgrade.
async fn find(host: &Host, upgrade: &Operation) -> Result<Checks, Failure> {
    let read = |command| help::read(host, upgrade.tool, &upgrade.image, command);
    let failure = match read(&COMMAND).await {
        Ok(Some(help)) if help.contains(&COMMAND.join(" ")) => return Ok(Checks::Present { help }),
        Ok(Some(_)) => return Ok(Checks::Absent),
        Ok(None) => return Ok(Checks::NoImage),
        Err(failure) if failure.unreachable => return Err(failure),
        Err(failure) => failure,
    };
    // An unknown command fails, but so does a container that cannot start.
    let lists_checks = |line: &str| line.split_whitespace().next() == Some(COMMAND[1]);
    match read(&COMMAND[..1]).await? {
        Some(help) if !help.lines().any(lists_checks) => Ok(Checks::Absent),
        Some(_) | None => Err(failure),
    }
}

fn refuse(
    cx: &Context<ClusterDomain>,
    id: HostId,
    failure: Failure,
    outcome: &str,
) -> Result<(), Failure> {
    if failure.unreachable {
        return Err(failure);
    }
    let failure = CheckId::MkeUpgradeChecks.failure(Failure {
        message: format!("the upgrade checks of the MKE installer {outcome}, and MKE is unchanged"),
        ..failure
    });
    if let Some(hint) = override_hint(&cx.run, &failure) {
        // `upgrade` repeats the checks, so skipping them cannot help.
        return Err(failure.hint(hint));
    }
    let hint = format!(
        "correct what the installer reports, then run the same command again. If an earlier upgrade is \
         unfinished, restore the backup from before it (`{}` lists them). {ALL_OVERRIDES}. The upgrade repeats \
         all checks, so continuing helps only if their dry run is at fault",
        cx.run.config.command_line(config::Suggest::ListBackups)
    );
    cx.enforce(id, failure.hint(hint))
}

/// Returns a hint if a flag that is not set yet overrides this refusal of the installer.
pub(super) fn override_hint(run: &Run, failure: &Failure) -> Option<String> {
    // The other lines of the log also name the checks that have passed.
    let log = failure.command.iter().flat_map(|one| &one.stderr_tail);
    let errors = log.filter(|line| matches!(parse_line(line).level, Level::Error | Level::Fatal));
    let mut flags = errors
        .chain(&failure.causes)
        .flat_map(|line| switches_for(line));
    let advice = flags.find_map(|flag| {
        if flag == MANUAL {
            (WorkerUpgrade::of(run) == WorkerUpgrade::Rolling).then(|| {
                format!("If it cannot hold back workers, and all may restart at once without a drain, add `{flag}=false`")
            })
        } else {
            let is_on = run.config.expect_mke().upgrade_flags.is_on(flag);
            (!is_on).then(|| format!("If the cluster works without this requirement, add `{flag}`"))
        }
    })?;
    Some(format!(
        "correct what the installer reports, then run the same command again. {advice} to `spec.mke.upgradeFlags`"
    ))
}

/// Returns the switches whose name, or one of whose phrases, is in a line of the installer.
fn switches_for(line: &str) -> Vec<&'static str> {
    let line = line.to_lowercase();
    let found = OVERRIDES.iter().filter(|(flag, phrases)| {
        line.contains(flag.trim_start_matches('-')) || contains_any(&line, phrases)
    });
    found.map(|(flag, _)| *flag).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn single_words_suggest_no_override() {
        for (line, flag) in [
            ("worker w1 is unhealthy, manual intervention required", None),
            ("cannot connect to etcd on port 12379", None),
            ("no space left on disk", None),
            (
                "flag provided but not defined: -manual-worker-upgrade",
                Some(MANUAL),
            ),
            (
                "The following required ports are blocked: 9100",
                Some(FORCE_PORTS),
            ),
            (
                "Your system does not have enough memory",
                Some(Flags::FORCE_MINIMUMS),
            ),
        ] {
            assert_eq!(switches_for(line), Vec::from_iter(flag), "{line}");
        }
    }
}
