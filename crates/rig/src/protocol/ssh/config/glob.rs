//! Glob expansion for `Include`.

use std::path::{Path, PathBuf};

use glob::{MatchOptions, glob_with};

/// Returns the sorted paths that match a pattern with `*`, `?` and `[…]`. A missing or unreadable
/// directory has no matches.
pub(super) fn glob(pattern: &Path) -> Result<Vec<PathBuf>, String> {
    let options = MatchOptions {
        require_literal_leading_dot: true,
        ..MatchOptions::new()
    };
    let found = glob_with(&pattern.to_string_lossy(), options);
    let found = found.map_err(|error| format!("invalid pattern: {}", error.msg))?;
    Ok(found.flatten().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expands_directory_patterns_and_skips_dotfiles() {
        let directory = tempfile::tempdir().unwrap();
        for name in ["b/1", "a/2", "a/.3"] {
            let path = directory.path().join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, "").unwrap();
        }

        let found = glob(&directory.path().join("[ab]/*")).unwrap();

        let expected = ["a/2", "b/1"].map(|name| directory.path().join(name));
        assert_eq!(found, expected);
    }
}
