//! Maps known error messages of programs and shells to suggested fixes.

use crate::command::Dialect;

/// Known error messages and their fixes. The first match is used.
const KNOWN_ERRORS: &[(&[&str], &str)] = &[
    (
        // The ENOSPC messages of libc and Go, and apt's own free space check.
        &[
            "No space left on device",
            "no space left on device",
            "You don't have enough free space in",
        ],
        "free disk space on the host (`df -h` and `df -i` show what is full), then run again",
    ),
    (
        &["Disk quota exceeded", "disk quota exceeded"],
        "raise the quota of the login user, or free space (see `quota`), then run again",
    ),
    (
        &["Read-only file system", "read-only file system"],
        "find out why it is mounted read-only (`findmnt -O ro`, `dmesg`), and `mount -o \
         remount,rw` it",
    ),
    (
        // apt, dnf and zypper.
        &[
            "Temporary failure resolving",
            "Failed to fetch http",
            "Cannot download repomd.xml",
            "Download (curl) error",
        ],
        "check that the host reaches its package repositories (route, DNS, proxy in `environment`), \
         then run again",
    ),
    // Windows.
    (
        &["There is not enough space on the disk"],
        "free disk space on the host (`Get-PSDrive C` shows how much there is), then run again",
    ),
    (
        &[
            "is not digitally signed",
            "running scripts is disabled on this system",
        ],
        "a group policy (`Get-ExecutionPolicy -List`) blocks the script: sign it, or allow scripts for \
         administrators",
    ),
    (
        &[
            "The remote name could not be resolved",
            "Unable to connect to the remote server",
        ],
        "check the host's route, DNS and proxy (`environment`), then run again",
    ),
];

/// Returns a suggested fix if `stderr` contains a known error.
pub(crate) fn of_stderr(stderr: &str) -> Option<&'static str> {
    let is_known = |words: &&[&str]| words.iter().any(|words| stderr.contains(words));
    let found = KNOWN_ERRORS.iter().find(|(words, _)| is_known(words));
    found.map(|(_, step)| *step)
}

/// Returns the error message for a shell that did not start.
pub(crate) fn without_shell(dialect: Dialect) -> &'static str {
    match dialect {
        Dialect::Posix => "the login shell did not start /bin/sh",
        Dialect::PowerShell => "the host did not start `powershell.exe`",
    }
}

/// Suggests a fix, based on the login shell's output, for an interpreter that did not start.
pub(crate) fn of_shell(dialect: Dialect, printed: &str) -> &'static str {
    if dialect == Dialect::PowerShell {
        return "allow `powershell.exe` for this user, in full language mode: `Get-AppLockerPolicy \
                -Effective -Xml` on the host shows what its group policy blocks";
    }
    if printed.contains("account is currently not available") {
        return "give the user a login shell: `usermod -s /bin/sh USER`";
    }
    if printed.contains("/bin/sh") && printed.contains("not found") {
        return "repair `/bin/sh` on the host";
    }
    "run `ssh USER@HOST 'exec /bin/sh -c id'` and fix whatever prevents it from printing an id: \
     check the login shell (`getent passwd USER`), its start files (an `exit`), or `ForceCommand` \
     of sshd_config"
}

/// Describes the output of a shell, for use at the end of a sentence.
pub(crate) fn said(printed: &str) -> String {
    match printed.trim() {
        "" => "printed nothing".to_owned(),
        printed => format!("printed `{printed}`"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_and_read_only_file_systems_have_specific_hints() {
        let full = of_stderr("cp: error writing '/tmp/x': No space left on device\n");
        assert!(full.is_some_and(|hint| hint.contains("df -i")));
        let fixed = of_stderr("mkdir: cannot create directory 'x': Read-only file system");
        assert!(fixed.is_some_and(|hint| hint.contains("remount,rw")));
        assert_eq!(of_stderr("E: Unable to locate package nosuch"), None);
    }

    #[test]
    fn recognises_disk_full_messages() {
        // Printed by a shell, by apt 2.6 and by engine 20.10 on a host whose disk was full.
        for said in [
            "cat: write error: No space left on device",
            "E: Write error - write (28: No space left on device)\nE: IO Error saving source cache",
            "failed to register layer: write /bin/x: no space left on device",
        ] {
            assert!(
                of_stderr(said).is_some_and(|step| step.contains("df -h")),
                "{said}"
            );
        }
    }

    #[test]
    fn recognises_an_unreachable_repository() {
        let said =
            "E: Failed to fetch http://archive.lab/x.deb  Could not connect to archive.lab:80";

        assert!(of_stderr(said).is_some_and(|step| step.contains("repositories")));
    }

    #[test]
    fn known_windows_errors_have_hints() {
        for (said, part) in [
            (
                r"File C:\install.ps1 cannot be loaded. The file C:\install.ps1 is not digitally signed.",
                "Get-ExecutionPolicy",
            ),
            ("There is not enough space on the disk.", "Get-PSDrive"),
            (
                "The remote name could not be resolved: 'repos.mirantis.com'",
                "DNS",
            ),
        ] {
            assert!(
                of_stderr(said).is_some_and(|step| step.contains(part)),
                "{said}"
            );
        }
    }

    #[test]
    fn distinguishes_nologin_from_a_shell_that_exits_early() {
        assert!(
            of_shell(Dialect::Posix, "This account is currently not available.")
                .contains("usermod")
        );
        assert!(of_shell(Dialect::Posix, "").contains("ForceCommand"));
        assert_eq!(said(" \n"), "printed nothing");
        assert_eq!(said("menu\n"), "printed `menu`");
    }
}
