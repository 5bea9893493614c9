//! `sshd_config` of a host.

use std::time::Duration;

use fleet::files::{Credentials, Files};
use fleet::listener::settings::{MatchUser, Settings};

const PATH: &str = "/etc/ssh/sshd_config";

fn settings(files: &[(&str, &str)]) -> Settings {
    let mut tree = Files::new();
    let root = Credentials::root();
    tree.make_dirs("/etc/ssh/sshd_config.d", 0o755, &root, Duration::ZERO)
        .unwrap();
    for (path, text) in files {
        tree.write(path, *text, 0o644, &root, Duration::ZERO)
            .unwrap();
    }
    Settings::read(&tree)
}

#[test]
fn first_value_wins_and_includes_are_expanded_in_place() {
    let settings = settings(&[
        (
            PATH,
            "Include /etc/ssh/sshd_config.d/*.conf\nMaxSessions 5\nBanner=/etc/issue\n",
        ),
        ("/etc/ssh/sshd_config.d/50-a.conf", "# no\nMaxSessions 2\n"),
        ("/etc/ssh/sshd_config.d/60-b.conf", "maxsessions 3\n"),
        ("/etc/ssh/sshd_config.d/notes", "MaxSessions 9\n"),
    ]);

    assert_eq!(settings.number("maxsessions", None, 10), 2);
    assert_eq!(settings.value("banner", None), Some("/etc/issue"));
}

#[test]
fn match_block_applies_only_to_matching_users() {
    let settings = settings(&[(
        PATH,
        "PasswordAuthentication no\nMatch User ops* Group adm,wheel\n\
         PasswordAuthentication yes\nForceCommand id\nMatch all\nX yes\n",
    )]);
    let groups = ["wheel".to_owned()];
    let who = |user| {
        Some(MatchUser {
            user,
            groups: &groups,
        })
    };

    assert_eq!(settings.value("forcecommand", who("opsy")), Some("id"));
    assert_eq!(settings.value("forcecommand", who("root")), None);
    assert!(settings.is_on("x", None, false));
}

#[test]
fn allow_users_and_deny_users_patterns_control_login() {
    let settings = settings(&[(PATH, "AllowUsers ubuntu dep*\nDenyUsers deputy\n")]);
    let lets_in = |user| settings.lets_in(MatchUser { user, groups: &[] });

    assert!(lets_in("ubuntu") && lets_in("deploy"));
    assert!(!lets_in("deputy") && !lets_in("root"));
}

#[test]
fn refusal_rate_grows_with_unauthenticated_connections() {
    let limits = |value| settings(&[(PATH, &format!("MaxStartups {value}\n"))]).max_startups();
    let grace_time = |value| settings(&[(PATH, &format!("LoginGraceTime {value}\n"))]).grace_time();
    let refusals = [0, 9, 10, 35, 60, 99].map(|count| limits("10:30:60").refusal(count));

    assert_eq!(refusals, [0, 0, 30, 65, 100, 100]);
    assert_eq!(limits("4").refusal(3), 0);
    assert_eq!(limits("4").refusal(4), 100);
    assert_eq!(grace_time("1h30m"), Some(Duration::from_secs(5400)));
    // The default.
    assert_eq!(grace_time("soon"), Some(Duration::from_secs(120)));
}
