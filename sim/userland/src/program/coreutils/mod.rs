//! The differences between GNU coreutils and uutils, which Ubuntu 26.04 ships.
//!
//! Each program is implemented once, in a sibling module. It takes its messages from [`Coreutils`], and branches
//! on it for the few differences in behaviour. The content of the executable file selects the implementation:
//! for example `stat` or `uutils/stat`.
//!
//! Ubuntu 26.04 uses uutils 0.8.0 for everything except `cp`, `mv` and `rm`, which remain GNU's: see Canonical's
//! "An update on rust-coreutils" of 2026-04-22 (discourse.ubuntu.com/t/80773). The behaviour of uutils was
//! recorded with the published coreutils 0.8.0 (`testing/conformance`, state `uutils`).

mod messages;
pub(crate) mod usage;

use super::Invocation;

/// The prefix of the program name in an executable file that belongs to uutils.
const OF_UUTILS: &str = "uutils/";

/// The `--version` output of uutils, after the program name.
const VERSION: &str = "(uutils coreutils) 0.8.0";

/// The coreutils implementation that a program belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum Coreutils {
    /// GNU coreutils. Also used for programs that are not part of coreutils.
    #[default]
    Gnu,
    /// uutils, the Rust reimplementation.
    Uutils,
}

impl Coreutils {
    /// Splits the content of an executable file into the implementation and the program name.
    pub(crate) fn of(image: &str) -> (Self, &str) {
        match image.strip_prefix(OF_UUTILS) {
            Some(name) => (Self::Uutils, name),
            None => (Self::Gnu, image),
        }
    }

    /// Returns the value for this implementation.
    pub(crate) fn pick<T>(self, gnu: T, uutils: T) -> T {
        match self {
            Self::Gnu => gnu,
            Self::Uutils => uutils,
        }
    }
}

/// Handles the cases common to uutils programs: `--version` (except for `test`), and unexpected arguments to
/// programs without operands. Returns the exit status if the command is finished.
pub(crate) fn answer_first(invocation: &mut Invocation) -> Option<u8> {
    if invocation.coreutils == Coreutils::Gnu || invocation.name == "test" {
        return None;
    }
    let first = invocation.arguments.first()?.clone();
    let usage = usage::find(&invocation.name);
    let is_version = match first.as_str() {
        "--version" => true,
        "-V" => usage
            .as_ref()
            .is_some_and(|usage| usage.names("-V") == Some("version")),
        _ => false,
    };
    if is_version {
        let name = invocation.name.clone();
        invocation.print(&format!("{name} {VERSION}\n"));
        return Some(0);
    }
    usage.filter(usage::Usage::is_bare)?;
    match invocation.name.as_str() {
        // These programs parse their own options.
        "uname" | "id" => None,
        _ => usage::unknown(invocation, &first),
    }
}
