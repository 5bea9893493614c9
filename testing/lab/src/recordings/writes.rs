//! Selects the recorded answers to replace, and replaces them atomically.

use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use anyhow::{Context, Result};

/// Which recorded answers are replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RefreshMode {
    /// None: answers are compared.
    Nothing,
    /// Only answers that differ, to avoid noisy diffs.
    Differing,
    /// The answers of all selected recordings.
    All,
}

impl RefreshMode {
    /// Reads the flags `--refresh` and `--all`.
    pub(crate) fn from_flags(refresh: bool, all: bool) -> Self {
        match (refresh, all) {
            (false, _) => Self::Nothing,
            (true, false) => Self::Differing,
            (true, true) => Self::All,
        }
    }

    /// Returns whether to record an answer.
    pub(super) fn wants(self, is_different: bool) -> bool {
        match self {
            Self::Nothing => false,
            Self::Differing => is_different,
            Self::All => true,
        }
    }
}

/// Replaces a recorded answer atomically.
pub(super) fn replace(path: &Path, text: &str) -> Result<()> {
    let cannot = || format!("cannot write the recording `{}`", path.display());
    let directory = path.parent().with_context(cannot)?;
    std::fs::create_dir_all(directory).with_context(cannot)?;
    let mut file = tempfile::Builder::new()
        .prefix(".recording-")
        .permissions(std::fs::Permissions::from_mode(0o644))
        .tempfile_in(directory)
        .with_context(cannot)?;
    file.write_all(text.as_bytes()).with_context(cannot)?;
    file.persist(path).with_context(cannot)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refresh_writes_only_differing_recordings_by_default() {
        let wants = |refresh, all| {
            let writes = RefreshMode::from_flags(refresh, all);
            (writes.wants(false), writes.wants(true))
        };

        assert_eq!(wants(false, false), (false, false));
        assert_eq!(wants(true, false), (false, true));
        assert_eq!(wants(true, true), (true, true));
    }

    #[test]
    fn replacing_a_recording_leaves_no_temporary_files() {
        let data = tempfile::tempdir().unwrap();
        let path = data.path().join("recorded/bare/01-some.txt");

        replace(&path, "old\n").unwrap();
        replace(&path, "new\n").unwrap();

        assert_eq!(std::fs::read_to_string(&path).unwrap(), "new\n");
        let beside = std::fs::read_dir(path.parent().unwrap()).unwrap();
        assert_eq!(beside.count(), 1);
    }
}
