//! The simulated file system: permissions, links and mounts.

mod archive;

use std::time::Duration;

use fleet::files::{Credentials, Errno, Files, Follow};

fn lab() -> Credentials {
    Credentials {
        user: "lab".into(),
        uid: 1000,
        gid: 1000,
        groups: vec![1000, 27],
    }
}

fn tree() -> Files {
    let mut files = Files::new();
    let root = Credentials::root();
    for path in ["/etc", "/home", "/home/lab", "/var/lib", "/tmp"] {
        files.make_dirs(path, 0o755, &root, Duration::ZERO).unwrap();
    }
    files.set_mode("/tmp", 0o1777, &root).unwrap();
    files
        .set_owner("/home/lab", Some(1000), Some(1000), Follow::Yes, &root)
        .unwrap();
    files
}

#[test]
fn a_clone_does_not_see_later_writes() {
    let mut files = tree();
    let before = files.clone();

    files
        .write("/etc/a", "x", 0o644, &Credentials::root(), Duration::ZERO)
        .unwrap();

    assert_eq!(before.read("/etc/a", &lab()), Err(Errno::NotFound));
    assert_ne!(before, files);
    files
        .remove_file("/etc/a", &Credentials::root(), Duration::ZERO)
        .unwrap();
    assert_eq!(
        files.mount_of("/").unwrap().used,
        before.mount_of("/").unwrap().used
    );
}

#[test]
fn permissions_are_enforced() {
    let mut files = tree();
    files
        .write(
            "/etc/shadow",
            "x",
            0o600,
            &Credentials::root(),
            Duration::ZERO,
        )
        .unwrap();

    assert_eq!(files.read("/etc/shadow", &lab()), Err(Errno::Access));
    let refused = files.write("/etc/a", "x", 0o644, &lab(), Duration::ZERO);
    assert_eq!(refused, Err(Errno::Access));
    files
        .write(
            "/tmp/root",
            "x",
            0o666,
            &Credentials::root(),
            Duration::ZERO,
        )
        .unwrap();
    let refused = files.remove_file("/tmp/root", &lab(), Duration::ZERO);
    assert_eq!(refused, Err(Errno::NotPermitted));
}

#[test]
fn symlinks_are_followed_and_loops_are_detected() {
    let mut files = tree();
    let root = Credentials::root();
    files
        .link_symbolic("../lib", "/var/link", &root, Duration::ZERO)
        .unwrap();
    files
        .link_symbolic("/loop", "/loop", &root, Duration::ZERO)
        .unwrap();
    files
        .link_symbolic("lib", "/var/short", &root, Duration::ZERO)
        .unwrap();

    assert_eq!(
        files.resolve("/var/link", Follow::Yes, &root),
        Ok("/lib".into())
    );
    assert_eq!(
        files.resolve("/var/short/x", Follow::Yes, &root),
        Ok("/var/lib/x".into())
    );
    assert_eq!(
        files.stat("/loop", Follow::Yes, &root).unwrap_err(),
        Errno::Loop
    );
    assert!(files.stat("/loop", Follow::No, &root).is_ok());
}

#[test]
fn hard_links_share_an_inode() {
    let mut files = tree();
    let (root, now) = (Credentials::root(), Duration::ZERO);
    files.write("/etc/a", "x", 0o644, &root, now).unwrap();
    files
        .link_hard("/etc/a", "/home/lab/b", &root, now)
        .unwrap();
    let used = files.mount_of("/").unwrap().used;
    let seen = |files: &Files, path: &str| {
        let stat = files.stat(path, Follow::No, &root).unwrap();
        (stat.inode, stat.links, stat.mode)
    };
    let inode = seen(&files, "/etc/a").0;

    files.write("/home/lab/b", "yy", 0o644, &root, now).unwrap();
    files.set_mode("/etc/a", 0o600, &root).unwrap();
    files.rename("/home/lab", "/home/new", &root, now).unwrap();
    files
        .append("/home/new/b", b"z", 0o644, &root, now)
        .unwrap();

    assert_eq!(files.read("/etc/a", &root).unwrap().text(), "yyz");
    assert_eq!(seen(&files, "/home/new/b"), (inode, 2, 0o600));
    assert_eq!(
        files.link_hard("/etc", "/home/etc", &root, now),
        Err(Errno::NotPermitted)
    );
    files.remove_tree("/home/new", &root, now).unwrap();
    assert_eq!(seen(&files, "/etc/a"), (inode, 1, 0o600));
    assert_eq!(files.mount_of("/").unwrap().used, used - 4096);
}

#[test]
fn write_to_a_full_disk_fails() {
    let mut files = tree();
    files.change_mount("/", |mount| mount.size = mount.used + 4096);
    let root = Credentials::root();

    files
        .write("/etc/a", "x", 0o644, &root, Duration::ZERO)
        .unwrap();

    let refused = files.write("/etc/b", "x", 0o644, &root, Duration::ZERO);
    assert_eq!(refused, Err(Errno::NoSpace));
}

#[test]
fn renames_replace_and_move_trees() {
    let mut files = tree();
    let root = Credentials::root();
    files
        .write("/home/lab/a", "x", 0o644, &root, Duration::ZERO)
        .unwrap();
    files
        .write("/etc/b", "y", 0o644, &root, Duration::ZERO)
        .unwrap();

    files
        .rename("/home/lab/a", "/etc/b", &root, Duration::ZERO)
        .unwrap();
    files
        .rename("/home/lab", "/home/new", &root, Duration::ZERO)
        .unwrap();

    assert_eq!(files.read("/etc/b", &root).unwrap().text(), "x");
    assert_eq!(files.list("/home", &root).unwrap(), ["new"]);
    let refused = files.rename("/home", "/home/new/in", &root, Duration::ZERO);
    assert_eq!(refused, Err(Errno::Invalid));
}
