//! Checks the `files` of a host, and the hooks around them, before any change.

use std::collections::BTreeSet;

use config::HostFile;
use phase::{Finding, HostId};

use crate::check_id::CheckId;
use crate::facts::{Facts, PathState};
use crate::host::files::{wanted, write};
use crate::host::login_key;
use crate::run::{Hosts, Job, Run};

pub(super) const RESTART_HINT: &str =
    "hooks run on all hosts at once, in every run: remove the restart, and use `roll` for it";

pub(crate) fn findings(run: &Run, id: HostId, facts: &Facts) -> Vec<Finding> {
    if run.keeps_files() {
        return Vec::new();
    }
    let mut found = unwritable(run, id, facts);
    if run.may_change(id) {
        for file in wanted(run, id, facts) {
            found.extend(missing_owners(run, id, file, facts));
            found.extend(early_hook(run, id, file, facts));
        }
        found.extend(restarting_hook(run, id, facts));
        found.extend(missing_kept_files(run, id, facts));
        found.extend(login_key::finding(run, id, facts));
    }
    found
}

/// Returns the accounts that the planned writes need, as `user:NAME` or `group:NAME`.
pub(crate) fn accounts(run: &Run, id: HostId, facts: &Facts) -> Vec<String> {
    let written = wanted(run, id, facts).filter(|file| write(file, facts).is_some());
    let all = written
        .flat_map(owners)
        .map(|(kind, name)| format!("{kind}:{name}"));
    BTreeSet::from_iter(all).into_iter().collect()
}

/// Returns the owners that are given by name. An id needs no account.
fn owners(file: &HostFile) -> impl Iterator<Item = (&str, &str)> {
    let given = [("user", &file.user), ("group", &file.group)].into_iter();
    let given = given.filter_map(|(kind, name)| Some((kind, name.as_deref()?)));
    given.filter(|(_, name)| *name != "root" && name.parse::<u32>().is_err())
}

/// Names the entries that no host gets, because their paths are for another operating system.
pub(crate) fn skipped_notice(hosts: &Hosts) -> Option<String> {
    if !matches!(hosts.run.inputs.job, Job::Apply(_)) {
        return None;
    }
    let mut listed = BTreeSet::new();
    let mut used = BTreeSet::new();
    for (id, facts) in hosts.facts() {
        listed.extend(hosts.run.host_config(id).files.iter().map(|file| &file.dst));
        used.extend(wanted(&hosts.run, id, facts).map(|file| &file.dst));
    }
    let skipped = Vec::from_iter(listed.difference(&used).map(|dst| format!("`{dst}`")));
    let paths = skipped.join(", ");
    (!skipped.is_empty())
        .then(|| format!("Skipped: `files` for another operating system: {paths}."))
}

/// Reports the entries that cannot be written.
fn unwritable(run: &Run, id: HostId, facts: &Facts) -> Vec<Finding> {
    let finding = |file: &HostFile| {
        let (problem, hint) = match facts.files.paths.get(&file.dst) {
            Some(PathState::Absent(_) | PathState::File(_)) => return None,
            Some(PathState::Unusable(problem)) => (
                *problem,
                "set `dst` in `files` to the path of a regular file, or correct the path on the host",
            ),
            None => ("was not reported by the host", "run the command again"),
        };
        let message = format!("cannot write a file: `{}` {problem}", file.dst);
        Some(CheckId::HostFile.error(id, message, hint))
    };
    wanted(run, id, facts).filter_map(finding).collect()
}

/// Reports the entries without content whose files do not exist, as on a reinstalled host.
fn missing_kept_files(run: &Run, id: HostId, facts: &Facts) -> impl Iterator<Item = Finding> {
    let kept = run.host_config(id).kept_files.iter();
    let missing =
        kept.filter(|path| matches!(facts.files.paths.get(*path), Some(PathState::Absent(_))));
    missing.map(move |path| {
        let message = format!("`{path}` does not exist, and its entry in `files` has no content");
        CheckId::HostFile.error(
            id,
            message,
            "set `src` or `data` in that entry, or remove it",
        )
    })
}

const ACCOUNT_TOOLS: [&str; 4] = ["useradd", "adduser", "groupadd", "addgroup"];

/// An account that a `before` hook adds is not missing.
fn missing_owners(
    run: &Run,
    id: HostId,
    file: &HostFile,
    facts: &Facts,
) -> impl Iterator<Item = Finding> {
    let missing = &facts.probed.missing_accounts;
    let owners = owners(file).filter(|(kind, name)| missing.contains(&format!("{kind}:{name}")));
    let hooks = &run.host_config(id).hooks.apply.before;
    let owners = owners.filter(|(_, name)| {
        !hooks
            .iter()
            .any(|hook| names(hook, name) && ACCOUNT_TOOLS.iter().any(|tool| hook.contains(tool)))
    });
    owners.map(move |(kind, name)| {
        CheckId::FileOwner.warning(
            id,
            format!("the {kind} `{name}` of `{}` does not exist yet", file.dst),
            format!("files are written before packages are installed: create the {kind} in `hooks.apply.before`, or use a numeric id"),
        )
    })
}

fn early_hook(run: &Run, id: HostId, file: &HostFile, facts: &Facts) -> Option<Finding> {
    let mut hooks = run.host_config(id).hooks.apply.before.iter();
    let number = hooks.position(|hook| names(hook, &file.dst))? + 1;
    matches!(facts.files.paths.get(&file.dst)?, PathState::Absent(_)).then(|| {
        CheckId::HookNeedsFile.warning(
            id,
            format!(
                "hook {number} of `hooks.apply.before` names `{}`, which is only written after it",
                file.dst
            ),
            "move the hook to `hooks.apply.afterFiles`",
        )
    })
}

fn restarting_hook(run: &Run, id: HostId, facts: &Facts) -> Option<Finding> {
    let restarts = |hook: &String| {
        let mut named = wanted(run, id, facts).filter(|file| names(hook, &file.dst));
        stops_engine(hook)
            || named.any(|file| str::from_utf8(file.content.expose()).is_ok_and(stops_engine))
    };
    let mut hooks = run.host_config(id).hooks.apply.after_files.iter();
    let number = hooks
        .position(restarts)
        .filter(|_| facts.may_have_swarm())?
        + 1;
    let message = format!(
        "hook {number} of `hooks.apply.afterFiles` restarts docker or containerd, without regard for the quorum and workloads"
    );
    Some(CheckId::HookRestartsEngine.warning(id, message, RESTART_HINT))
}

/// Returns whether a command has `path`, and not only a longer path that contains it.
fn names(command: &str, path: &str) -> bool {
    let [command, path] = [command, path].map(|text| match config::is_windows_path(path) {
        true => text.to_lowercase().replace('\\', "/"),
        false => text.to_owned(),
    });
    let continues = |c: char| c.is_alphanumeric() || "/._-".contains(c);
    let mut found = command.match_indices(&path);
    found.any(|(at, _)| {
        !command[..at].ends_with(continues) && !command[at + path.len()..].starts_with(continues)
    })
}

/// Returns whether a script asks the service manager to stop or restart the engine.
fn stops_engine(script: &str) -> bool {
    let script = script.to_lowercase().replace("\\\n", " ");
    let lines = script
        .lines()
        .filter(|line| !line.trim_start().starts_with('#'));
    lines
        .flat_map(|line| line.split([';', '&', '|']))
        .any(|command| {
            let words = command.split(|c: char| c.is_whitespace() || "\"'()/".contains(c));
            let words = Vec::from_iter(words.map(|word| {
                word.trim_end_matches(".service")
                    .trim_end_matches(".socket")
            }));
            let managers = [
                "systemctl",
                "service",
                "rc-service",
                "init.d",
                "restart-service",
                "stop-service",
            ];
            let at = words.iter().position(|word| managers.contains(word));
            let rest = &words[at.unwrap_or(words.len())..];
            let stops = |word: &&str| {
                word.split('-')
                    .any(|part| matches!(part, "restart" | "stop" | "kill"))
            };
            rest.iter().any(stops)
                && rest
                    .iter()
                    .any(|word| matches!(*word, "docker" | "containerd"))
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recognises_restarts_of_the_engine() {
        for hook in [
            "sudo /bin/systemctl try-restart docker.service",
            "sudo sh -c 'sync; service containerd stop'",
            "/etc/init.d/docker restart",
            "Restart-Service Docker",
        ] {
            assert!(stops_engine(hook), "{hook}");
        }
        for hook in [
            "docker restart proxy",
            "docker service update --restart-delay 1s web",
            "systemctl restart chrony && systemctl reload docker",
            "# systemctl restart docker",
        ] {
            assert!(!stops_engine(hook), "{hook}");
        }
    }

    #[test]
    fn a_longer_path_is_another_file() {
        assert!(names("sh '/opt/a b' --now", "/opt/a b"));
        assert!(names("& c:/Site/a.ps1", r"C:\site\a.ps1"));
        assert!(!names("cat /opt/a.old /srv/opt/a", "/opt/a"));
    }
}
