//! Detects the privilege escalation method of a host, and explains failures.

/// The method for running a command as root.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Privilege {
    /// The login user is root.
    Root,
    /// `sudo -n`.
    Sudo,
    /// `doas -n`.
    Doas,
    /// The session has Windows administrator rights.
    Administrator,
}

/// No privilege escalation method works. Contains the error message of each method.
#[derive(Debug, Clone, Default, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.message())]
pub struct NoPrivilege {
    /// Whether the host runs Windows, where a session cannot be elevated after login.
    pub is_windows: bool,
    /// The error message of `sudo -n`, or `None` if sudo is not installed.
    pub sudo: Option<String>,
    /// The error message of `doas -n`, or `None` if doas is not installed.
    pub doas: Option<String>,
}

/// The detection script. Tests each method with a real command, because `sudo -l` also succeeds if
/// the user may only run some commands.
///
/// The first output line names the method that works. If none works, the following lines contain
/// each program's messages, prefixed with its name. The discovery script uses the same format.
pub const DETECT: &str = concat!(
    include_str!("privilege.sh"),
    include_str!("scripts/print_privilege.sh")
);

/// The part of [`DETECT`] that tests the methods. Prints nothing; sets `$as` to the working method
/// and `$refused` to the error messages.
pub const TRY: &str = include_str!("privilege.sh");

/// The hint for missing root privileges. It asks for all commands, because sudo also prompts for a
/// password if `NOPASSWD` covers only some of them.
const ALL_AS_ROOT: &str = "root rights for all commands are needed, without a password: add `USER ALL=(ALL) \
                           NOPASSWD: ALL` to a file of /etc/sudoers.d, or log in as root";

/// The hint for missing administrator rights. By default, WinRM sessions of local accounts get a
/// filtered token.
const ADMINISTRATOR: &str = "log in as a member of the group Administrators; for a local account by WinRM, also set \
                             `LocalAccountTokenFilterPolicy` to 1 in HKLM\\SOFTWARE\\Microsoft\\Windows\\\
                             CurrentVersion\\Policies\\System";

/// Known error messages and their fixes. The first match is used.
const REMEDIES: &[(&[&str], &str)] = &[
    (
        &["must have a tty", "a tty is required", "no tty present"],
        "take the user out of `requiretty`: `Defaults:USER !requiretty` in a file of /etc/sudoers.d",
    ),
    (
        &[
            "not in the sudoers",
            "not allowed to",
            "may not run sudo",
            // sudo-rs 0.2.13 prints this for every user that it rejects.
            "afraid I can't do that",
            "Operation not permitted",
        ],
        ALL_AS_ROOT,
    ),
    (
        &[
            "password is required",
            "Authentication required",
            // sudo-rs 0.2.13, with and without `-n`.
            "interactive authentication is required",
            "terminal is required to authenticate",
        ],
        ALL_AS_ROOT,
    ),
    (
        &["setuid", "no new privileges"],
        "repair the mode of sudo (`chmod 4755 /usr/bin/sudo`) or the mount options of its file \
         system",
    ),
    (
        &["syntax error", "parse error", "no valid sudoers"],
        "repair the file that sudo names: `visudo -c`",
    ),
];

/// Returns a suggested fix if `stderr` ends with a refusal by sudo or doas.
pub(crate) fn remedy_of_refusal(stderr: &str) -> Option<String> {
    let last = stderr.lines().last()?;
    let program = last.split_once(':')?.0.trim_end_matches("-rs");
    let mut marks = REMEDIES.iter().flat_map(|(marks, _)| *marks);
    let is_refusal = ["sudo", "doas"].contains(&program) && marks.any(|mark| last.contains(mark));
    is_refusal.then(|| NoPrivilege::parse(&format!("{program}> {last}")).hint())
}

impl NoPrivilege {
    /// Parses the error messages in the output of [`DETECT`].
    pub fn parse(text: &str) -> Self {
        let said_by = |name: &str| {
            let lines = text.lines().filter_map(|line| line.strip_prefix(name));
            let lines: Vec<&str> = lines.map(str::trim).filter(|it| !it.is_empty()).collect();
            // Use the last line. Earlier lines are warnings, for example about an unresolvable host
            // name.
            let last = lines.last()?;
            Some(crate::observer::printable(last))
        };
        Self {
            is_windows: said_by("windows> ").is_some(),
            sudo: said_by("sudo> "),
            doas: said_by("doas> "),
        }
    }

    fn message(&self) -> String {
        match self.is_windows {
            true => format!("the login user {}", self.said()),
            false => format!("the login user is not root, and {}", self.said()),
        }
    }

    /// Describes the methods that were tried, and their errors.
    pub fn said(&self) -> String {
        match (&self.sudo, &self.doas) {
            _ if self.is_windows => "has no administrator rights in this session".to_owned(),
            (None, None) => "there is neither sudo nor doas".to_owned(),
            (Some(sudo), None) => format!("`sudo -n` says `{sudo}`"),
            (None, Some(doas)) => format!("`doas -n` says `{doas}`"),
            (Some(sudo), Some(doas)) => {
                format!("`sudo -n` says `{sudo}`, `doas -n` says `{doas}`")
            }
        }
    }

    /// Returns a suggested fix.
    pub fn hint(&self) -> String {
        if self.is_windows {
            return ADMINISTRATOR.to_owned();
        }
        let Some(said) = self.sudo.as_ref().or(self.doas.as_ref()) else {
            return "install sudo and allow it to this user without a password, or log in as root"
                .to_owned();
        };
        let is_doas = self.sudo.is_none();
        let fits = |marks: &&[&str]| marks.iter().any(|mark| said.contains(mark));
        match REMEDIES.iter().find(|(marks, _)| fits(marks)) {
            Some(_) if is_doas => {
                "root rights for all commands are needed: add `permit nopass USER` to /etc/doas.conf, or log \
                 in as root"
                    .to_owned()
            }
            Some((_, remedy)) => (*remedy).to_owned(),
            None => {
                "run `sudo -n sh -c id` there as this user and fix the error that it reports, or \
                 log in as root"
                    .to_owned()
            }
        }
    }
}

impl Privilege {
    /// Parses the first output line of [`DETECT`], or the `privilege` fact.
    pub fn parse(text: &str) -> Option<Self> {
        match text.lines().next().unwrap_or_default().trim() {
            "root" => Some(Self::Root),
            "sudo" => Some(Self::Sudo),
            "doas" => Some(Self::Doas),
            "administrator" => Some(Self::Administrator),
            _ => None,
        }
    }

    /// Parses the output of [`DETECT`]. Fails if no method works.
    pub fn detected(text: &str) -> Result<Self, NoPrivilege> {
        Self::parse(text).ok_or_else(|| NoPrivilege::parse(text))
    }

    /// Returns the command prefix that runs `/bin/sh` as root, if one is needed.
    pub(crate) fn wrapper(self) -> Option<&'static str> {
        match self {
            Self::Root | Self::Administrator => None,
            Self::Sudo => Some("sudo -n --"),
            Self::Doas => Some("doas -n --"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(text: &str) -> (String, String) {
        let error = Privilege::detected(text).unwrap_err();
        (error.to_string(), error.hint())
    }

    #[test]
    fn parses_the_method_from_the_first_line() {
        for (text, expected) in [
            ("root\n", Privilege::Root),
            ("sudo\n", Privilege::Sudo),
            ("doas", Privilege::Doas),
        ] {
            assert_eq!(Privilege::detected(text), Ok(expected));
        }
    }

    #[test]
    fn reports_sudo_errors_with_a_matching_hint() {
        for (said, remedy) in [
            ("sudo: a password is required", "NOPASSWD"),
            (
                "sudo: sorry, you must have a tty to run sudo",
                "!requiretty",
            ),
            (
                "Sorry, user ops is not allowed to execute '/bin/sh -s' as root on w1.",
                "NOPASSWD",
            ),
            ("ops is not in the sudoers file.", "NOPASSWD"),
            (
                "sudo: /usr/bin/sudo must be owned by uid 0 and have the setuid bit set",
                "chmod 4755",
            ),
            ("sudo: /etc/sudoers.d/x:1:1: syntax error", "visudo -c"),
            (
                "sudo: interactive authentication is required",
                "without a password",
            ),
            (
                "sudo: A terminal is required to authenticate",
                "without a password",
            ),
            (
                "sudo: I'm sorry ops. I'm afraid I can't do that",
                "NOPASSWD",
            ),
            ("sudo: something new", "sudo -n sh -c id"),
        ] {
            let (message, hint) = refused(&format!(
                "none\nsudo> sudo: unable to resolve host w1\nsudo> {said}\n"
            ));

            assert_eq!(
                message,
                format!("the login user is not root, and `sudo -n` says `{said}`")
            );
            assert!(hint.contains(remedy), "{said}: {hint}");
        }
    }

    #[test]
    fn does_not_suggest_fixing_sudo_if_it_is_not_installed() {
        let (message, hint) = refused("none\n");
        assert!(message.ends_with("there is neither sudo nor doas"));
        assert!(hint.starts_with("install sudo"), "{hint}");

        let (message, hint) = refused("none\ndoas> doas: Authentication required\n");
        assert!(message.ends_with("`doas -n` says `doas: Authentication required`"));
        assert!(hint.contains("/etc/doas.conf"), "{hint}");
    }

    #[test]
    fn reports_missing_administrator_rights_without_mentioning_sudo() {
        let (message, hint) = refused("none\nwindows> filtered\n");

        assert_eq!(
            message,
            "the login user has no administrator rights in this session"
        );
        assert!(hint.contains("Administrators"), "{hint}");
        assert_eq!(
            Privilege::detected("administrator\r\n"),
            Ok(Privilege::Administrator)
        );
    }

    #[test]
    fn the_detection_script_is_valid_sh() {
        let ran = std::process::Command::new("/bin/sh")
            .args(["-n", "-c", DETECT])
            .output()
            .unwrap();

        assert!(ran.status.success(), "{ran:?}");
        assert_eq!(ran.stderr, b"");
    }
}
