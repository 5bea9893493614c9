//! Refuses changes of `files` that would lock launchpad out of a host.

use config::path_key;
use phase::{Finding, HostId};
use rig::protocol::ssh::lists_key;

use crate::check_id::CheckId;
use crate::facts::{Facts, PathState};
use crate::host::files;
use crate::run::Run;

pub(super) fn finding(run: &Run, id: HostId, facts: &Facts) -> Option<Finding> {
    let (login, key) = (&facts.system.login, facts.system.login_key.as_ref()?);
    let edit = files::edits(run, id, facts).into_iter().find(|edit| {
        let exists = matches!(facts.files.paths.get(&edit.path), Some(PathState::File(_)));
        let content = edit.content.as_ref().map(|content| content.expose());
        let content = String::from_utf8_lossy(content.unwrap_or_default());
        exists && has_keys_of(&edit.path, login) && !lists_key(&content, key)
    })?;
    Some(CheckId::LoginKey.error(
        id,
        format!(
            "`{}` would no longer have the key with which launchpad logs in ({key})",
            edit.path
        ),
        "list that key in this entry of `files`. To replace it, add the new key first, and remove \
         the old one in a run that logs in with the new one",
    ))
}

/// Returns whether a path is a usual place for the authorized keys of a user.
fn has_keys_of(path: &str, user: &str) -> bool {
    let path = path_key(path).replace('\\', "/").to_lowercase();
    let user = user.rsplit('\\').next().unwrap_or(user).to_lowercase();
    [
        format!("/{user}/.ssh/authorized_keys"),
        format!("/authorized_keys/{user}"),
        "/ssh/administrators_authorized_keys".to_owned(),
    ]
    .iter()
    .any(|end| path.ends_with(end))
}
