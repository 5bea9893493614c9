//! `Invocation` helpers for file access, program lookup and user-supplied commands.

use super::Invocation;
use fleet::files::Errno;
use fleet::launch::find_executable;
use fleet::open::Opener;
use fleet::traffic::Kind;

impl Invocation {
    /// Reads a file to its end.
    ///
    /// # Errors
    ///
    /// Fails as the system calls would.
    pub(crate) fn read_file(&self, path: &str) -> Result<Vec<u8>, Errno> {
        let opener = Opener {
            fleet: &self.fleet,
            host: self.host,
            who: &self.credentials,
            umask: self.umask,
        };
        let content = opener.content(&self.path(path))?;
        Ok(content.slice(0, content.size() as usize).to_vec())
    }

    /// Writes a file, replacing its contents.
    ///
    /// # Errors
    ///
    /// Fails as the system calls would.
    pub(crate) fn write_file(&self, path: &str, bytes: Vec<u8>) -> Result<(), Errno> {
        let (path, now) = (self.path(path), self.now());
        let mode = 0o666 & !self.umask;
        self.host(|host| host.files.write(&path, bytes, mode, &self.credentials, now))
    }

    /// Looks up a program in `PATH`.
    pub(crate) fn find_program(&self, name: &str) -> Option<String> {
        self.find_program_in(self.variable("PATH"), name)
    }

    /// Looks up a program in the given search path.
    pub(crate) fn find_program_in(&self, search: Option<&str>, name: &str) -> Option<String> {
        let found = find_executable(
            &self.fleet,
            self.host,
            name,
            search,
            &self.directory,
            &self.credentials,
        );
        found.ok()
    }

    /// Returns whether the program runs as part of a user-supplied command, such as a hook.
    pub(crate) fn is_user_command(&self) -> bool {
        self.fleet.kind_of(self.session) == Kind::User
    }

    /// Returns whether this unsupported program is treated as a successful no-op.
    pub(crate) fn is_taken_for_done(&self) -> bool {
        self.fleet
            .assumes_success(self.host, self.session, &self.name)
    }

    /// Records an assumption about something that is not simulated, without failing.
    pub(crate) fn assume(&self, what: &str) {
        self.fleet.note_not_simulated(self.host, &self.name, what);
    }
}
