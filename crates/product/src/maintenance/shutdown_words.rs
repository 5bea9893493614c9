//! Finds the words of a command line that shut a host down.
//!
//! No list is complete, so `roll` also asks the host after the command (`roll_aftermath`).

/// Programs that take a host down after they have reported success.
const SHUTDOWNS: &[&str] = &[
    "reboot",
    "shutdown",
    "shutdown.exe",
    "poweroff",
    "halt",
    "kexec",
    "soft-reboot",
    "init",
    "telinit",
    "restart-computer",
    "stop-computer",
];

/// Units, files and options with the same effect.
const OTHER_NAMES: &[&str] = &[
    "autoreboot",
    "ctrl-alt-del",
    "openrc-shutdown",
    "runlevel0",
    "runlevel6",
    "sysrq-trigger",
    "systemd-poweroff",
    "systemd-reboot",
];

/// Words that may precede the name of a program in a command.
const PREFIXES: &[&str] = &[
    "sudo",
    "doas",
    "systemctl",
    "env",
    "nohup",
    "exec",
    "then",
    "else",
    "sh",
    "bash",
    "powershell",
];

const SEPARATORS: [char; 7] = [';', '&', '|', '\n', '(', ')', '{'];

const QUOTES: [char; 3] = ['"', '\'', '`'];

/// Returns the program with which a command line certainly shuts its host down.
pub fn called(line: &str) -> Option<String> {
    find(line, |words| {
        let (index, name) = words
            .iter()
            .enumerate()
            .filter(|(_, word)| !word.starts_with('-') && !word.contains('='))
            .filter_map(|(index, word)| Some((index, word.rsplit('/').next()?)))
            .find(|(_, name)| !PREFIXES.contains(name))?;
        (SHUTDOWNS.contains(&name) && !is_harmless(name, &words[index + 1..])).then_some(name)
    })
}

/// Returns a word with which a command line may shut its host down, behind any wrapper or quote.
pub(crate) fn mentioned(line: &str) -> Option<String> {
    let line = line.replace(QUOTES, " ").replace([',', '>', '}'], " ");
    find(&line, |words| {
        words.iter().enumerate().find_map(|(index, word)| {
            let file = word
                .trim_start_matches('-')
                .rsplit(['/', '\\', '='])
                .next()?;
            let is_known = |name: &&str| SHUTDOWNS.contains(name) || OTHER_NAMES.contains(name);
            let name = file.split('.').find(is_known)?;
            (!is_harmless(name, &words[index + 1..])).then_some(name)
        })
    })
}

/// Calls `check` with the words of each command in a line, in lower case.
fn find(line: &str, check: impl for<'w> Fn(&[&'w str]) -> Option<&'w str>) -> Option<String> {
    let line = line.to_lowercase();
    let mut commands = line.split(SEPARATORS);
    let found = commands.find_map(|command| check(&Vec::from_iter(command.split_whitespace())));
    found.map(str::to_owned)
}

/// Returns whether the arguments make a program leave the host running, as in `shutdown -c`.
fn is_harmless(program: &str, arguments: &[&str]) -> bool {
    let arguments = Vec::from_iter(arguments.iter().map(|word| word.trim_matches(QUOTES)));
    let has = |wanted: &[&str]| arguments.iter().any(|word| wanted.contains(word));
    if has(&["--help", "--dry-run", "--when=cancel", "--when=show"]) {
        return true;
    }
    match program {
        // On Windows, `-c` is the comment of a shutdown. With sysvinit, `-a` is an access check.
        "shutdown" | "shutdown.exe" => {
            has(&["-k", "--show"])
                || arguments == ["-a"]
                || has(&["-c", "/a"]) && !has(&["-r", "/r", "-s", "/s", "-g", "/g"])
        }
        // These reload the configuration, or are commands of other programs (`terraform init`).
        "init" | "telinit" => !arguments
            .iter()
            .any(|word| ["0", "1", "6", "s"].contains(word) || word.starts_with('$')),
        "kexec" => has(&["-l", "--load", "-u", "--unload"]) && !has(&["-e", "--exec"]),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_direct_calls() {
        for line in [
            "/sbin/reboot",
            "sudo -n systemctl reboot",
            "sh -c dnf -y upgrade && shutdown -r +1",
            "sh -c shutdown -c; shutdown -r +1",
            "powershell -Command Restart-Computer -Force",
            "shutdown -r -c patched",
            "systemctl kexec",
            "init 6",
            "env LANG=C reboot",
        ] {
            assert!(called(line).is_some(), "{line}");
        }
    }

    #[test]
    fn wrapped_and_quoted_shutdowns_are_only_mentioned() {
        for line in [
            "sudo -u root shutdown -r +1",
            "systemd-run --on-active=5 systemctl reboot",
            r#"nohup sh -c "sleep 60; reboot" &"#,
            "systemctl start reboot.target",
            "setsid reboot",
            "timeout 60 init 6",
            "echo reboot | at now",
            "dnf -y offline-upgrade reboot",
            "rpm-ostree upgrade --reboot",
            "echo b>/proc/sysrq-trigger",
            r"cmd /c C:\Windows\System32\shutdown.exe /r",
        ] {
            assert_eq!(called(line), None, "{line}");
            assert!(mentioned(line).is_some(), "{line}");
        }
    }

    #[test]
    fn ignores_commands_that_leave_the_host_running() {
        for line in [
            "shutdown -c",
            "sudo -u root sh -c 'shutdown -c'",
            "shutdown -c 2>/dev/null || true",
            "shutdown --show",
            "shutdown.exe /a",
            "systemctl reboot --when=cancel",
            "telinit q",
            "kexec -l /boot/vmlinuz",
            "terraform init",
            "test -f /run/reboot-required",
        ] {
            assert_eq!((called(line), mentioned(line)), (None, None), "{line}");
        }
    }
}
