//! Detects the privilege escalation method of a host, and explains failures.

use crate::connection::Process;
use crate::error::CommandError;
use crate::sudo::SudoPassword;

/// The method for running a command as root.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Privilege {
    /// The login user is root.
    Root,
    /// `sudo -n`.
    Sudo,
    /// sudo, with the password of the host.
    SudoWithPassword,
    /// `doas -n`.
    Doas,
    /// The session has Windows administrator rights.
    Administrator,
}

/// How one command becomes root.
#[derive(Clone, Default)]
pub(crate) struct Elevation {
    /// `None` if the command runs as the login user.
    pub(crate) privilege: Option<Privilege>,
    /// Set only for [`Privilege::SudoWithPassword`].
    pub(crate) password: Option<SudoPassword>,
}

impl Elevation {
    /// Starts a process with `start`, and returns it once it can receive a program.
    pub(crate) async fn start(
        &self,
        shown: &str,
        start: impl Future<Output = Result<Process, CommandError>>,
    ) -> Result<Process, CommandError> {
        match &self.password {
            // Boxed, so that commands without a password do not carry the state of the dialogue.
            Some(password) => Box::pin(password.authenticate(shown, start)).await,
            None => start.await,
        }
    }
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
    /// Why the password for sudo does not help, if there is one.
    pub password: Option<PasswordFault>,
}

/// The reason why a password for sudo is not used.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PasswordFault {
    /// This host has rejected it.
    Rejected,
    /// The host with this name has rejected it.
    RejectedBy(String),
    /// It is correct, but the rules of sudo do not allow the command.
    NotAllowed,
    /// sudo has got it on this host, and has failed without saying that it is wrong.
    Failed,
    /// sudo has got it on the host with this name, and it may have been wrong.
    FailedOn(String),
}

/// The detection script. Tests each method with a real command, because `sudo -l` also succeeds if
/// the user may only run some commands.
///
/// If `$has_password` is set, sudo is only looked for: some releases count `sudo -n` as a failed
/// login.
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
const ALL_AS_ROOT: &str = "launchpad needs root access for all commands: add `USER ALL=(ALL) \
                           NOPASSWD: ALL` to a file of /etc/sudoers.d, or log in as root";

/// Like [`ALL_AS_ROOT`], if sudo asks for a password.
const NEEDS_PASSWORD: &str = "launchpad needs root access for all commands: set `sudoPassword` of \
                              the host, or pass `--ask-sudo-password`. For sudo without a \
                              password, add `USER ALL=(ALL) NOPASSWD: ALL` to a file of \
                              /etc/sudoers.d";

const CHECK_PASSWORD: &str = "test the password with `sudo -k true` on the host before you run launchpad again: PAM \
                              may have counted two failures, and the next run could lock the account";

const ALLOW_ALL: &str = "launchpad needs root access for all commands: add `USER ALL=(ALL) ALL` to \
                         a file of /etc/sudoers.d, or log in as root";

/// The hint for missing administrator rights. By default, WinRM sessions of local accounts get a
/// filtered token.
const ADMINISTRATOR: &str = "log in as a member of the group Administrators; for a local account by WinRM, also set \
                             `LocalAccountTokenFilterPolicy` to 1 in HKLM\\SOFTWARE\\Microsoft\\Windows\\\
                             CurrentVersion\\Policies\\System";

/// The messages for a user who may not run a command.
const NOT_ALLOWED: &[&str] = &[
    "not in the sudoers",
    "not allowed to",
    "may not run sudo",
    // sudo-rs 0.2.13 prints this for every user that it rejects.
    "afraid I can't do that",
    "Operation not permitted",
];

/// The messages of sudo and sudo-rs for a wrong password.
const WRONG_PASSWORD: &[&str] = &[
    "incorrect password",
    "incorrect authentication",
    "try again",
    "Authentication fail",
];

/// The hint for a sudo that fails after it has got the password.
const TEST_SUDO: &str = "run `sudo -k sh -c 'sh -c id'` on the host as this user, and fix the error that it \
                         reports. If sudoers has `noexec`, add `Defaults:USER !noexec`";

/// Known error messages and their fixes. The first match is used.
const REMEDIES: &[(&[&str], &str)] = &[
    (
        &["must have a tty", "a tty is required", "no tty present"],
        "exempt the user from `requiretty`: `Defaults:USER !requiretty` in a file of \
         /etc/sudoers.d",
    ),
    (NOT_ALLOWED, ALL_AS_ROOT),
    (
        &[
            "password is required",
            "Authentication required",
            // sudo-rs 0.2.13, with and without `-n`.
            "interactive authentication is required",
            "terminal is required to authenticate",
        ],
        NEEDS_PASSWORD,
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
            password: None,
        }
    }

    /// Takes the error message from the standard error of sudo. A password counts as rejected only if
    /// sudo `asks_again`, or says so.
    pub(crate) fn of_sudo(stderr: &str, got_password: bool, asks_again: bool) -> Self {
        let lines = stderr
            .lines()
            .map(str::trim)
            .filter(|line| !line.is_empty());
        let last = lines.clone().next_back().unwrap_or("nothing");
        let is_rule = |line: &&str| NOT_ALLOWED.iter().any(|mark| line.contains(mark));
        let (said, fault) = match lines.clone().find(is_rule) {
            Some(line) => (line, PasswordFault::NotAllowed),
            None if asks_again || WRONG_PASSWORD.iter().any(|mark| stderr.contains(mark)) => {
                (last, PasswordFault::Rejected)
            }
            None => (last, PasswordFault::Failed),
        };
        Self {
            password: got_password.then_some(fault),
            ..Self::parse(&format!("sudo> {said}"))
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
        let said = self.sudo.as_deref().unwrap_or_default();
        match &self.password {
            Some(PasswordFault::NotAllowed) => return format!("sudo says `{said}`"),
            Some(PasswordFault::Rejected) => {
                return format!("sudo rejects the password: `{said}`");
            }
            Some(PasswordFault::RejectedBy(host)) => {
                return format!(
                    "the sudo password was not tried, because `{host}` has rejected it"
                );
            }
            Some(PasswordFault::Failed) => return format!("sudo fails with `{said}`"),
            Some(PasswordFault::FailedOn(host)) => {
                return format!("the sudo password was not tried, because sudo fails on `{host}`");
            }
            None => {}
        }
        match (&self.sudo, &self.doas) {
            _ if self.is_windows => "has no administrator rights in this session".to_owned(),
            (None, None) => "neither sudo nor doas is installed".to_owned(),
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
        match self.password {
            Some(PasswordFault::NotAllowed) => return ALLOW_ALL.to_owned(),
            Some(PasswordFault::Failed | PasswordFault::FailedOn(_)) => {
                return TEST_SUDO.to_owned();
            }
            Some(PasswordFault::Rejected | PasswordFault::RejectedBy(_)) => {
                return CHECK_PASSWORD.to_owned();
            }
            None => {}
        }
        let Some(said) = self.sudo.as_ref().or(self.doas.as_ref()) else {
            return "install sudo and allow this user to run all commands, or log in as root"
                .to_owned();
        };
        let is_doas = self.sudo.is_none();
        let fits = |marks: &&[&str]| marks.iter().any(|mark| said.contains(mark));
        match REMEDIES.iter().find(|(marks, _)| fits(marks)) {
            Some(_) if is_doas => {
                "launchpad needs root access for all commands: add `permit nopass USER` to \
                 /etc/doas.conf, or log in as root"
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

    /// Returns the command prefix that runs `/bin/sh` as root, if one is needed. With a password,
    /// this works only in a terminal, where sudo asks the user.
    pub(crate) fn wrapper(self) -> Option<&'static str> {
        match self {
            Self::Root | Self::Administrator => None,
            Self::Sudo => Some("sudo -n --"),
            Self::SudoWithPassword => Some("sudo --"),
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
        assert!(message.ends_with("neither sudo nor doas is installed"));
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
