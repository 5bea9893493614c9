//! Runs `upgrade checks`, the dry run of the MKE installer, as the vendor's playbooks do.

use phase::{Context, Failure, HostId};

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
    // An installer without this command might ignore the word, and start the upgrade.
    let text = help::read(host, tool, image, &COMMAND).await.ok().flatten();
    let Some(text) = text.filter(|text| text.contains(&COMMAND.join(" "))) else {
        cx.progress(id, "this release has no `upgrade checks`");
        return Ok(());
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
    if failure.unreachable {
        return Err(failure);
    }
    // An earlier attempt has started the checks or the upgrade, which repeats them.
    if stderr_contains(&failure, "is already in use by container") {
        return Ok(());
    }
    let failure = Failure {
        message: "the upgrade checks of the MKE installer failed, and MKE is unchanged".to_owned(),
        ..failure.hint("correct what the installer reports, then run the same command again")
    };
    cx.enforce(id, CheckId::MkeUpgradeChecks.failure(failure))
}
