//! Runs `upgrade checks`, the dry run of the MKE installer, as the vendor's playbooks do.

use phase::{Context, Failure, HostId};
use rig::Host;

use crate::check_id::CheckId;
use crate::facts::Facts;
use crate::installer::operation::{FORCE_BACKUP, Operation};
use crate::installer::{ask_with, help, stderr_contains};
use crate::run::MkeDomain;
use crate::tool::{CHECKS_OPERATION, LABEL_OPERATION};

const COMMAND: [&str; 2] = ["upgrade", "checks"];

/// The flags of an upgrade that affect its checks. They contain no shell syntax.
const FLAGS: [&str; 4] = [
    "--force-minimums",
    "--force-port-check",
    FORCE_BACKUP,
    "--pull=never",
];

/// Runs the checks for `upgrade`, if its installer has them.
pub(super) async fn run(
    cx: &Context<MkeDomain>,
    id: HostId,
    upgrade: &Operation,
    facts: &Facts,
) -> Result<(), Failure> {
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
    let is_passed = |flag: &&String| {
        FLAGS.contains(&flag.as_str())
            && help::unlisted(std::slice::from_ref(flag), &text).is_empty()
    };
    let flags = upgrade.flags.iter().filter(is_passed).map(String::as_str);
    let arguments = Vec::from_iter(COMMAND.into_iter().chain(flags));
    let mut options = tool.options(facts.system.selinux_enforcing);
    options.push(format!("--name={}", tool.container));
    options.push(format!("--label={LABEL_OPERATION}={CHECKS_OPERATION}"));
    let Err(failure) = ask_with(host, tool, image, options, &arguments).await else {
        return Ok(());
    };
    // An earlier attempt has started the checks or the upgrade, which repeats them.
    if stderr_contains(&failure, "is already in use by container") {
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
    cx: &Context<MkeDomain>,
    id: HostId,
    failure: Failure,
    outcome: &str,
) -> Result<(), Failure> {
    if failure.unreachable {
        return Err(failure);
    }
    let hint = format!(
        "correct what the installer reports, then run the same command again. If it reports that an \
         earlier upgrade is unfinished, restore the backup from before that upgrade (`{}` lists them)",
        cx.run.config.command_line(config::Suggest::ListBackups)
    );
    let failure = Failure {
        message: format!("the upgrade checks of the MKE installer {outcome}, and MKE is unchanged"),
        ..failure.hint(hint)
    };
    cx.enforce(id, CheckId::MkeUpgradeChecks.failure(failure))
}
