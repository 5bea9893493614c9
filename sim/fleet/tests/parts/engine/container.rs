//! Restart policies of containers.

use fleet::engine::container::Restart;

#[test]
fn parses_restart_policies() {
    for (text, wanted) in [
        ("no", Some(Restart::No)),
        ("unless-stopped", Some(Restart::UnlessStopped)),
        ("on-failure:3", Some(Restart::OnFailure(3))),
        ("sometimes", None),
        ("always:3", None),
    ] {
        assert_eq!(Restart::parse(text), wanted, "{text}");
    }
}
