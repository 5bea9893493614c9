//! Files: `sftp`, `scp` in both protocols, `rsync`, `ssh-copy-id`.

use std::process::Command;

use crate::setup::{Plan, Setup, run};

fn bytes(length: usize) -> Vec<u8> {
    (0..length).map(|at| (at * 31 % 251) as u8).collect()
}

#[test]
fn sftp_batch_commands_succeed() {
    let setup = Setup::open();
    let content = bytes(3_000_000);
    std::fs::write(setup.path("big"), &content).unwrap();
    let local = setup.path("").display().to_string();
    let batch = format!(
        "mkdir work\nput {local}big work/big\nchmod 640 work/big\nrename work/big work/large\n\
         ln -s large work/link\nls -l work\nget work/link {local}back\nls -1 /etc/ssh\n\
         rm work/link\nrm work/large\nrmdir work\ndf\npwd\n"
    );
    std::fs::write(setup.path("batch"), batch).unwrap();
    let mut command = setup.client("sftp");
    command.arg("-b").arg(setup.path("batch")).arg("m1");

    let answer = run(command, b"");

    assert_eq!(answer.status, Some(0), "{answer:?}");
    let is_listed = |line: &str| {
        line.starts_with("-rw-r-----") && line.contains(" 3000000 ") && line.ends_with("large")
    };
    assert!(answer.out.lines().any(is_listed), "{answer:?}");
    assert!(
        answer.out.contains("/etc/ssh/ssh_host_ed25519_key.pub"),
        "{answer:?}"
    );
    assert!(
        answer
            .out
            .contains("Remote working directory: /home/ubuntu"),
        "{answer:?}"
    );
    assert!(std::fs::read(setup.path("back")).unwrap() == content);
}

#[test]
fn upload_and_sshd_restart_work_on_all_linux_families() {
    for (os, unit) in [
        ("rocky-9", "sshd"),
        ("sles-15.5", "sshd"),
        ("ubuntu-24.04", "ssh"),
    ] {
        let setup = Setup::with(Plan {
            os,
            ..Plan::default()
        });
        std::fs::write(setup.path("here"), "content").unwrap();
        for protocol in ["-s", "-O"] {
            let mut scp = setup.client("scp");
            scp.arg(protocol).arg(setup.path("here")).arg("m1:there");
            let answer = run(scp, b"");
            assert_eq!(answer.status, Some(0), "{os} {protocol}: {answer:?}");
        }
        assert_eq!(setup.as_root(&format!("systemctl stop {unit}")), 0, "{os}");
        setup.until("the listener is closed", || {
            std::net::TcpStream::connect(setup.address()).is_err()
        });
        assert_eq!(setup.as_root(&format!("systemctl start {unit}")), 0, "{os}");
        setup.until("the listener is open", || {
            std::net::TcpStream::connect(setup.address()).is_ok()
        });

        let answer = setup.ssh(&["m1", "cat there"]);

        assert_eq!(answer.out, "content", "{os}: {answer:?}");
    }
}

#[test]
fn sftp_reports_file_system_errors() {
    let setup = Setup::open();
    let refused = |command: &str| {
        std::fs::write(setup.path("batch"), command).unwrap();
        let mut sftp = setup.client("sftp");
        sftp.arg("-b").arg(setup.path("batch")).arg("m1");
        let answer = run(sftp, b"");
        assert_eq!(answer.status, Some(1), "{answer:?}");
        answer.err
    };

    assert!(refused("ls /root\n").contains("Permission denied"));
    assert!(refused("rm /etc/passwd\n").contains("Permission denied"));
    assert!(refused("get nothing\n").contains("not found"));
    assert!(refused("mkdir /tmp\n").contains("Failure"));
}

#[test]
fn both_protocols_of_scp_copy_trees_with_modes_and_times() {
    let setup = Setup::open();
    for protocol in ["-s", "-O"] {
        let tree = setup.path("tree");
        std::fs::create_dir_all(tree.join("below")).unwrap();
        std::fs::write(tree.join("one"), bytes(100_000)).unwrap();
        std::fs::write(tree.join("below/two"), b"two").unwrap();
        let mut touch = Command::new("touch");
        touch.args(["-d", "@1700000000"]).arg(tree.join("one"));
        assert!(touch.status().unwrap().success());
        let mut chmod = Command::new("chmod");
        assert!(
            chmod
                .arg("750")
                .arg(tree.join("one"))
                .status()
                .unwrap()
                .success()
        );

        let mut up = setup.client("scp");
        up.args([protocol, "-rp"]).arg(&tree).arg("m1:copied");
        let up = run(up, b"");
        let seen = setup.ssh(&["m1", "stat -c '%a %Y %s' copied/one; cat copied/below/two"]);
        let mut down = setup.client("scp");
        down.args([protocol, "-rp", "m1:copied"])
            .arg(setup.path("down"));
        let down = run(down, b"");

        assert_eq!(
            (up.status, down.status),
            (Some(0), Some(0)),
            "{protocol} {up:?} {down:?}"
        );
        assert_eq!(
            seen.out, "750 1700000000 100000\ntwo",
            "{protocol} {seen:?}"
        );
        assert!(std::fs::read(setup.path("down/one")).unwrap() == bytes(100_000));
        std::fs::remove_dir_all(setup.path("down")).unwrap();
        assert_eq!(setup.as_root("rm -r /home/ubuntu/copied"), 0);
    }
}

#[test]
fn scp_reports_permission_denied() {
    let setup = Setup::open();
    std::fs::write(setup.path("file"), "x").unwrap();
    for protocol in ["-s", "-O"] {
        let mut command = setup.client("scp");
        command
            .arg(protocol)
            .arg(setup.path("file"))
            .arg("m1:/etc/file");

        let answer = run(command, b"");

        assert_eq!(answer.status, Some(1), "{answer:?}");
        assert!(
            answer.err.contains("ermission denied"),
            "{protocol} {answer:?}"
        );
    }
}

#[test]
fn logs_in_with_a_copied_key() {
    let setup = Setup::open();
    let mut keygen = Command::new("ssh-keygen");
    keygen
        .args(["-q", "-t", "ecdsa", "-N", "", "-f"])
        .arg(setup.path("new"));
    assert!(keygen.status().unwrap().success());
    std::fs::create_dir(setup.path(".ssh")).unwrap();
    let mut command = Command::new("ssh-copy-id");
    command
        .env_clear()
        .env("PATH", "/usr/bin:/bin")
        .env("HOME", setup.path(""));
    command.args(["-F", "/dev/null"]);
    command.arg("-f").arg("-i").arg(setup.path("new.pub"));
    for option in ["IdentityFile", "UserKnownHostsFile"] {
        let file = if option == "IdentityFile" {
            "id"
        } else {
            "known_hosts"
        };
        command
            .arg("-o")
            .arg(format!("{option}={}", setup.path(file).display()));
    }
    let address = setup.address();
    command.args(["-o", "HostKeyAlias=m1", "-o", "IdentityAgent=none"]);
    command.arg("-p").arg(address.port().to_string());
    command.arg(format!("ubuntu@{}", address.ip()));

    let copied = run(command, b"");
    let login = setup.ssh(&[
        "-o",
        &format!("IdentityFile={}", setup.path("new").display()),
        "m1",
        "true",
    ]);

    assert_eq!(copied.status, Some(0), "{copied:?}");
    assert_eq!(login.status, Some(0), "{login:?}");
    assert_eq!(
        setup
            .text("/home/ubuntu/.ssh/authorized_keys")
            .unwrap()
            .lines()
            .count(),
        2
    );
}

#[test]
fn rsync_fails_with_command_not_found() {
    let setup = Setup::open();

    // The command that `rsync` runs on the remote host.
    let answer = setup.ssh(&["m1", "rsync --server -e.LsfxCIvu . /tmp"]);

    assert_eq!(answer.status, Some(127), "{answer:?}");
    assert!(answer.err.contains("command not found"), "{answer:?}");
}

#[test]
fn tar_preserves_modes_only_with_p() {
    let setup = Setup::open();

    let script = "umask 022; cd /tmp; echo > f; chmod 664 f; tar -cf t f; tar -xf t; stat -c %a f; \
                  tar -xpf t; stat -c %a f";
    let answer = setup.ssh(&["m1", script]);

    assert_eq!(answer.out, "644\n664\n", "{answer:?}");
}
