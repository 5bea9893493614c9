//! Paths of Windows hosts.

use std::time::Duration;

use fleet::files::{Credentials, Files};
use fleet::windows::{path_of, place_of};

#[test]
fn paths_are_case_insensitive_and_case_preserving() {
    let mut files = Files::new();
    let root = Credentials::root();
    let made = files.make_dirs("/C:/ProgramData/docker", 0o755, &root, Duration::ZERO);
    assert!(made.is_ok());

    let place = place_of(&files, r"c:\programdata/.\DOCKER\x\..\config\Daemon.json");

    assert_eq!(place, "/C:/ProgramData/docker/config/Daemon.json");
    assert_eq!(path_of(&place), r"C:\ProgramData\docker\config\Daemon.json");
    assert_eq!(path_of("/C:"), "C:\\");
}
