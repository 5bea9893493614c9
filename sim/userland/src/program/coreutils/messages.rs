//! The error messages that differ between GNU coreutils (9.1, from Debian 12) and uutils (0.8.0).
//!
//! There is one function per message. Messages that are the same in both are in the programs' own modules.

use super::Coreutils;
use fleet::files::Errno;

/// Formats an errno as uutils usually does, by Rust's `io::ErrorKind`.
fn plain(errno: Errno) -> String {
    match errno {
        Errno::Exists => "Already exists".to_owned(),
        other => other.to_string(),
    }
}

/// Formats an errno like Rust's `io::Error`.
pub(super) fn numbered(errno: Errno) -> String {
    format!("{errno} (os error {})", errno.number())
}

/// Returns the reason that uutils gives for an invalid mode.
fn mode_problem(text: &str) -> String {
    if text.starts_with(|one: char| one.is_ascii_digit()) {
        return "invalid digit found in string".to_owned();
    }
    let found = text.trim_start_matches(['u', 'g', 'o', 'a']).chars().next();
    let found = found.unwrap_or_default();
    format!("invalid operator (expected +, -, or =, but found {found})")
}

/// OS errors.
impl Coreutils {
    /// Formats an errno. uutils appends `(os error N)`.
    pub(crate) fn errno(self, errno: Errno) -> String {
        self.pick(errno.to_string(), numbered(errno))
    }

    /// `tee` cannot write to a file or stream. uutils omits the program name.
    pub(crate) fn tee(self, operand: &str, errno: Errno) -> String {
        let gnu = format!("tee: {operand}: {errno}");
        self.pick(gnu, format!("{operand}: {}", numbered(errno)))
    }

    /// `env -C` cannot change the directory.
    pub(crate) fn change_directory(self, path: &str, errno: Errno) -> String {
        format!("cannot change directory to '{path}': {}", self.errno(errno))
    }

    /// `env`, `nice`, `nohup` or `timeout` cannot start a command. `None` if uutils prints nothing.
    pub(crate) fn run(self, program: &str, command: &str, errno: Errno) -> Option<String> {
        let gnu = match program {
            "env" | "nice" => format!("'{command}': {errno}"),
            _ => format!("failed to run command '{command}': {errno}"),
        };
        match (self, program) {
            (Self::Gnu, _) | (Self::Uutils, "env") => Some(gnu),
            (Self::Uutils, "nice") => Some(format!("{command}: {}", numbered(errno))),
            (Self::Uutils, "timeout") => {
                Some(format!("failed to execute process: {}", numbered(errno)))
            }
            (Self::Uutils, _) => None,
        }
    }

    /// A write to stdout failed. `operand` is the last operand. `None` if the uutils program ignores the error.
    pub(crate) fn write(self, program: &str, operand: Option<&str>, why: &str) -> Option<String> {
        let gnu = format!("{program}: write error: {why}");
        let operand = operand.unwrap_or("-");
        let with_number = match why == Errno::NoSpace.to_string() {
            true => numbered(Errno::NoSpace),
            false => why.to_owned(),
        };
        let uutils = match program {
            "ls" | "printf" => None,
            "cat" => Some(format!("cat: {operand}: {why}")),
            "wc" => Some(format!("wc: failed to print result for {operand}: {why}")),
            "head" => Some(format!(
                "head: error writing 'standard output': {with_number}"
            )),
            "date" => Some(format!("date: write error: {with_number}")),
            "sort" => Some(format!("sort: write failed: 'standard output': {why}")),
            "echo" | "id" => Some(format!("{program}: {why}")),
            _ => Some(gnu.clone()),
        };
        self.pick(Some(gnu), uutils)
    }
}

/// Errors when creating files and links.
impl Coreutils {
    /// `mkdir` cannot create a directory. `has_parents` stands for `-p`.
    pub(crate) fn make_directory(self, shown: &str, errno: Errno, has_parents: bool) -> String {
        let gnu = format!("cannot create directory '{shown}': {errno}");
        let uutils = match errno {
            Errno::Exists if !has_parents => format!("{shown}: {errno}"),
            other => plain(other),
        };
        self.pick(gnu, uutils)
    }

    /// `mkdir` was given an invalid mode.
    pub(crate) fn mode(self, text: &str) -> String {
        self.pick(format!("invalid mode '{text}'"), mode_problem(text))
    }

    /// `ln` cannot create a symbolic link.
    pub(crate) fn symbolic_link(self, target: &str, errno: Errno) -> String {
        let gnu = format!("failed to create symbolic link '{target}': {errno}");
        self.pick(gnu, plain(errno))
    }

    /// `ln` cannot create a hard link.
    pub(crate) fn hard_link(self, source: &str, target: &str, errno: Errno) -> String {
        let gnu = match errno {
            Errno::NotFound | Errno::Exists => {
                format!("failed to create hard link '{target}': {errno}")
            }
            _ => format!("failed to create hard link '{target}' => '{source}': {errno}"),
        };
        let why = plain(errno);
        let uutils = format!("failed to create hard link '{source}' => '{target}': {why}");
        self.pick(gnu, uutils)
    }

    /// `ln` cannot find the source of a hard link.
    pub(crate) fn linked(self, source: &str, target: &str, errno: Errno) -> String {
        let gnu = format!("failed to access '{source}': {errno}");
        self.pick(gnu, self.hard_link(source, target, errno))
    }

    /// There are several sources, but the target is not a directory.
    pub(crate) fn target(self, target: &str, errno: Errno) -> String {
        let gnu = format!("target '{target}': {errno}");
        self.pick(gnu, format!("target '{target}' is not a directory"))
    }

    /// `touch` was given an invalid date.
    pub(crate) fn date(self, text: &str) -> String {
        let gnu = format!("invalid date format '{text}'");
        self.pick(gnu, format!("Unable to parse date: {text}"))
    }

    /// `touch` cannot update a file. `is_seen` is whether `stat` fails with an error other than `EACCES`.
    pub(crate) fn touch(self, operand: &str, errno: Errno, is_seen: bool) -> String {
        let gnu = format!("cannot touch '{operand}': {errno}");
        let uutils = match (errno, is_seen) {
            (Errno::Access, false) => format!("setting times of '{operand}': {errno}"),
            _ => gnu.clone(),
        };
        self.pick(gnu, uutils)
    }

    /// `mktemp` cannot create a file or directory (`kind`). `shown` is the template, and `path` the attempted path.
    pub(crate) fn temporary(self, kind: &str, shown: &str, path: &str, errno: Errno) -> String {
        let gnu = format!("failed to create {kind} via template '{shown}': {errno}");
        let uutils = match errno {
            Errno::Access => format!("{} at path \"{path}\"", numbered(errno)),
            _ => gnu.clone(),
        };
        self.pick(gnu, uutils)
    }
}

/// Errors when reading or changing file metadata.
impl Coreutils {
    /// A file that `stat` does not find.
    pub(crate) fn stat(self, operand: &str, errno: Errno) -> String {
        let gnu = format!("cannot statx '{operand}': {errno}");
        self.pick(gnu, format!("cannot stat '{operand}': {}", numbered(errno)))
    }

    /// A file that `ls` does not find.
    pub(crate) fn list(self, operand: &str, errno: Errno) -> String {
        let what = match (self, errno) {
            (Self::Uutils, Errno::Access) => "cannot open file",
            _ => "cannot access",
        };
        format!("{what} '{operand}': {errno}")
    }

    /// A file that `chmod` does not find.
    pub(crate) fn mode_of(self, operand: &str, errno: Errno) -> String {
        let errno = self.pick(
            errno,
            if errno == Errno::Access {
                Errno::NotFound
            } else {
                errno
            },
        );
        format!("cannot access '{operand}': {errno}")
    }

    /// A file that `chmod` may not change.
    pub(crate) fn change_mode(self, operand: &str, errno: Errno) -> String {
        let gnu = format!("changing permissions of '{operand}': {errno}");
        self.pick(gnu, numbered(errno))
    }

    /// A file that `chown` or `chgrp` does not find.
    pub(crate) fn owner_of(self, operand: &str, errno: Errno) -> String {
        let what = self.pick("cannot access", "cannot dereference");
        format!("{what} '{operand}': {errno}")
    }

    /// A file that `chown` or `chgrp` may not change; `what` is `ownership` or `group`.
    pub(crate) fn change_owner(self, what: &str, operand: &str, errno: Errno) -> String {
        format!("changing {what} of '{operand}': {}", self.errno(errno))
    }
}

/// Errors of `install`.
impl Coreutils {
    /// The mode is invalid.
    pub(crate) fn install_mode(self, text: &str) -> String {
        let uutils = format!("Invalid mode string: {}", mode_problem(text));
        self.pick(format!("invalid mode '{text}'"), uutils)
    }

    /// The user or group (`kind`) does not exist.
    pub(crate) fn install_owner(self, kind: &str, name: &str) -> String {
        let colon = self.pick("", ":");
        format!("invalid {kind}{colon} '{name}'")
    }

    /// The target's owner cannot be changed.
    pub(crate) fn install_chown(self, target: &str, errno: Errno) -> String {
        let gnu = format!("cannot change ownership of '{target}': {errno}");
        let why = self.change_owner("ownership", target, errno);
        self.pick(gnu, format!("failed to chown '{target}': {why}"))
    }

    /// The source does not exist.
    pub(crate) fn install_source(self, source: &str, errno: Errno) -> String {
        let gnu = format!("cannot stat '{source}': {errno}");
        self.pick(gnu, plain(errno))
    }

    /// The target cannot be created.
    pub(crate) fn install_file(self, target: &str, errno: Errno) -> String {
        let gnu = format!("cannot create regular file '{target}': {errno}");
        let uutils = match errno {
            Errno::NotFound => format!("invalid target '{target}': {errno}"),
            _ => gnu.clone(),
        };
        self.pick(gnu, uutils)
    }

    /// A file would overwrite a directory.
    pub(crate) fn install_over(self, source: &str, target: &str) -> String {
        let gnu = format!("cannot overwrite directory '{target}' with non-directory");
        self.pick(gnu.clone(), format!("{gnu} '{source}'"))
    }
}

/// Errors of the text utilities and `dd`.
impl Coreutils {
    /// A file that `uniq` cannot open.
    pub(crate) fn uniq(self, operand: &str, errno: Errno) -> String {
        let head = self.pick("", "Could not open ");
        format!("{head}{operand}: {errno}")
    }

    /// A file that `paste` cannot open.
    pub(crate) fn paste(self, operand: &str, errno: Errno) -> String {
        self.pick(format!("{operand}: {errno}"), errno.to_string())
    }

    /// `sort` was given a directory.
    pub(crate) fn sort_directory(self, operand: &str) -> String {
        let errno = Errno::IsDirectory;
        self.pick(format!("read failed: {operand}: {errno}"), numbered(errno))
    }

    /// `cut` was given an invalid range list.
    pub(crate) fn cut_range(self, list: &str) -> String {
        let gnu = "invalid field range".to_owned();
        let why = match list.split([',', '-', ' ']).any(|part| part == "0") {
            true => "fields and positions are numbered from 1",
            false => "failed to parse range",
        };
        self.pick(gnu, format!("range '{list}' was invalid: {why}"))
    }

    /// `base64` cannot decode its input.
    pub(crate) fn base64(self) -> &'static str {
        self.pick("invalid input", "error: invalid input")
    }

    /// `dd` cannot write its output.
    pub(crate) fn dd_write(self, operand: &str, errno: Errno) -> String {
        self.pick(
            format!("error writing '{operand}': {errno}"),
            format!("IO error: {errno}"),
        )
    }

    /// `dd` was given an invalid number.
    pub(crate) fn dd_number(self, text: &str) -> String {
        let (open, close) = self.pick(("'", "'"), ("\u{2018}", "\u{2019}"));
        format!("invalid number: {open}{text}{close}")
    }
}
