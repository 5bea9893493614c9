//! Derives findings from the results of a host check. Performs no I/O.

use phase::Failure;
use rig::access::{self, Access, Place};
use rig::sessions::Sessions;

/// Ordered from most to least severe.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Severity {
    /// A run would fail.
    Problem,
    /// A run would succeed, but might be slower or less reliable.
    Warning,
    /// Informational only.
    Note,
}

/// A problem reported by a check.
#[derive(Debug, Clone)]
pub(super) struct Finding {
    pub(super) severity: Severity,
    /// Machine-readable identifier.
    pub(super) class: &'static str,
    /// The message, its causes and a hint.
    pub(super) failure: Failure,
}

impl Finding {
    pub(super) fn problem(class: &'static str, failure: Failure) -> Self {
        Self {
            severity: Severity::Problem,
            class,
            failure,
        }
    }

    pub(super) fn warning(class: &'static str, failure: Failure) -> Self {
        Self {
            severity: Severity::Warning,
            ..Self::problem(class, failure)
        }
    }

    pub(super) fn note(class: &'static str, failure: Failure) -> Self {
        Self {
            severity: Severity::Note,
            ..Self::problem(class, failure)
        }
    }
}

/// Returns findings about privileges, directories and the login shell.
pub(super) fn access(access: &Access) -> Vec<Finding> {
    let mut found = Vec::new();
    if let Err(refused) = &access.privilege {
        let message = match refused.is_windows {
            true => format!("`{}` {}", access.user, refused.said()),
            false => format!("`{}` is not root, and {}", access.user, refused.said()),
        };
        let hint = refused.hint().replace("USER", &access.user);
        found.push(Finding::problem(
            "no-root",
            Failure::new(message).hint(hint),
        ));
    }
    let (homes, places): (Vec<&Place>, Vec<&Place>) = access
        .places
        .iter()
        .partition(|place| place.path == access.home);
    // Report a problem only once if several directories share a file system.
    let troubles = access::troubles(places.iter().copied());
    let is_reported = |home: &&Place| {
        let own = home.trouble();
        own.is_some_and(|own| troubles.iter().any(|told| told.is_same(&own)))
    };
    let homes = homes.into_iter().filter(|home| !is_reported(home));
    let homes: Vec<Finding> = homes.filter_map(home).collect();
    found.extend(troubles.into_iter().map(|trouble| {
        let failure = Failure::new(trouble.message).hint(trouble.hint);
        Finding::problem(trouble.class, failure)
    }));
    let mut noexec: Vec<&str> = Vec::new();
    for place in places {
        if !noexec.contains(&place.file_system())
            && let Some(finding) = is_noexec(place)
        {
            noexec.push(place.file_system());
            found.push(finding);
        }
    }
    found.extend(homes);
    if let Some(line) = access.greeting.lines().next() {
        let failure = Failure::new(format!(
            "the login shell prints `{line}` before every command"
        ))
        .hint("no action is needed, but `scp` may fail: check the shell's start-up files");
        found.push(Finding::note("greeting", failure));
    }
    found
}

/// Checks the home directory. Problems are only warnings, because the directory is needed by the
/// user's own commands but not by a run.
fn home(place: &Place) -> Option<Finding> {
    let path = &place.path;
    let (class, what, hint) = if !place.exists {
        (
            "no-home",
            "does not exist",
            "create it: `mkhomedir_helper USER`",
        )
    } else if let Some(trouble) = place.trouble() {
        match trouble.class {
            "read-only" => ("read-only-home", "is mounted read-only", trouble.hint),
            _ => ("full-home", "is on a full file system", trouble.hint),
        }
    } else if !place.is_writable {
        (
            "read-only-home",
            "is not writable for its user",
            "change its owner: `chown`",
        )
    } else {
        return None;
    };
    let failure = Failure::new(format!("the home directory `{path}` {what}")).hint(hint);
    Some(Finding::warning(class, failure))
}

fn is_noexec(place: &Place) -> Option<Finding> {
    let (path, mount) = (&place.path, place.file_system());
    if !place.is_noexec() || !(path == "/tmp" || path.starts_with("/var/lib")) {
        return None;
    }
    let message = format!("programs cannot be started from `{mount}`: it is mounted noexec");
    let failure = Failure::new(message).hint(format!(
        "if a hook or an installer needs it: `mount -o remount,exec {mount}`"
    ));
    Some(Finding::warning("noexec", failure))
}

/// Returns a warning if the host allows fewer than `wanted` sessions.
pub(super) fn sessions(sessions: &Sessions, wanted: usize) -> Option<Finding> {
    let said = sessions.refused.as_ref()?;
    let message = format!(
        "the host allows {} of {wanted} sessions on one connection; it reports `{said}`",
        sessions.open
    );
    let failure = Failure::new(message).hint(
        "raise `MaxSessions` in sshd_config (default: 10); with fewer sessions, commands wait for \
         each other",
    );
    Some(Finding::warning("max-sessions", failure))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use rig::privilege::{NoPrivilege, Privilege};

    use super::*;

    fn place(path: &str, options: &str, free_kib: u64) -> Place {
        Place {
            path: path.to_owned(),
            exists: true,
            is_writable: true,
            mount: path.to_owned(),
            device: "tmpfs".to_owned(),
            free_kib: Some(free_kib),
            free_inodes: None,
            used_percent: None,
            options: options.split(',').map(str::to_owned).collect(),
        }
    }

    fn good() -> Access {
        Access {
            user: "ops".to_owned(),
            uid: Some(1000),
            shell: None,
            home: "/home/ops".to_owned(),
            privilege: Ok(Privilege::Sudo),
            places: vec![place("/home/ops", "rw", 9999), place("/tmp", "rw", 9999)],
            greeting: String::new(),
        }
    }

    type Change = fn(&mut Access);

    fn classes(found: &Access) -> Vec<(Severity, &'static str)> {
        let found = access(found).into_iter();
        found.map(|it| (it.severity, it.class)).collect()
    }

    #[test]
    fn a_healthy_host_has_no_findings() {
        assert_eq!(classes(&good()), []);
    }

    #[test]
    fn each_finding_has_a_class_and_a_hint() {
        let cases: [(Change, Severity, &str); 8] = [
            (
                |it| it.privilege = Err(NoPrivilege::default()),
                Severity::Problem,
                "no-root",
            ),
            (
                |it| it.places[0].exists = false,
                Severity::Warning,
                "no-home",
            ),
            (
                |it| it.places[0].is_writable = false,
                Severity::Warning,
                "read-only-home",
            ),
            (
                |it| it.places[0].free_kib = Some(0),
                Severity::Warning,
                "full-home",
            ),
            (
                |it| it.places[1].options = vec!["ro".to_owned()],
                Severity::Problem,
                "read-only",
            ),
            (
                |it| it.places[1].free_inodes = Some(0),
                Severity::Problem,
                "full",
            ),
            (
                |it| it.places[1].options = vec!["noexec".to_owned()],
                Severity::Warning,
                "noexec",
            ),
            (
                |it| it.greeting = "hello".to_owned(),
                Severity::Note,
                "greeting",
            ),
        ];
        for (change, severity, class) in cases {
            let mut access_of = good();
            change(&mut access_of);

            assert_eq!(classes(&access_of), [(severity, class)]);
            assert!(
                access(&access_of)
                    .iter()
                    .all(|it| it.failure.hint.is_some())
            );
        }
    }

    #[test]
    fn a_full_file_system_is_reported_once() {
        let mut access_of = good();
        access_of.places.push(place("/var/lib", "rw", 9999));
        access_of.places.push(place("/srv", "rw", 0));
        for place in &mut access_of.places[..3] {
            place.free_kib = Some(0);
            "/".clone_into(&mut place.mount);
        }

        let found = access(&access_of);

        let told: Vec<&str> = found.iter().map(|it| it.failure.message.as_str()).collect();
        let full = [
            "`/` is full: 0 KiB are free",
            "`/srv` is full: 0 KiB are free",
        ];
        assert_eq!(told, full);
    }

    #[test]
    fn warns_about_a_low_session_limit() {
        let mut found = Sessions {
            open: 8,
            refused: None,
            round_trip: Duration::ZERO,
        };
        assert!(sessions(&found, 8).is_none());
        found.open = 2;
        found.refused = Some("open failed".to_owned());

        let finding = sessions(&found, 8).unwrap();

        assert_eq!(finding.severity, Severity::Warning);
        assert!(finding.failure.message.contains("2 of 8"));
    }
}
