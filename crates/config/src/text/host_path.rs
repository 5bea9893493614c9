//! Absolute paths on hosts, which may run another operating system than this machine.

/// Returns whether a path begins with a drive, as in `C:\` or `C:/`.
pub fn is_windows_path(path: &str) -> bool {
    matches!(path.as_bytes(), [drive, b':', b'\\' | b'/', ..] if drive.is_ascii_alphabetic())
}

/// Returns a path with the separator of its operating system.
pub(crate) fn native(path: &str) -> String {
    match is_windows_path(path) {
        true => path.replace('/', "\\"),
        false => path.to_owned(),
    }
}

/// Returns a text that is equal for all spellings of a path. Windows ignores case.
pub fn path_key(path: &str) -> String {
    match is_windows_path(path) {
        true => native(path).to_lowercase(),
        false => path.to_owned(),
    }
}

fn separator(path: &str) -> char {
    if is_windows_path(path) { '\\' } else { '/' }
}

/// Returns the directories above a native path, from the top, without the root.
pub fn directories(path: &str) -> impl Iterator<Item = &str> {
    let ends = path.match_indices(separator(path)).skip(1);
    ends.map(|(end, _)| &path[..end])
}

/// Returns whether `path` is inside `directory`, at any depth.
pub fn is_below(path: &str, directory: &str) -> bool {
    let directory = path_key(directory);
    directories(&path_key(path)).any(|one| one == directory)
}

/// Returns why a text is not the canonical absolute path of a file, if it is not.
pub(crate) fn problem(text: &str) -> Option<&'static str> {
    let (path, is_windows) = (native(text), is_windows_path(text));
    let mut names = path.split(separator(text)).skip(1);
    // Windows drops a final dot or space, so such a name is an alias of another one.
    let is_invalid_on_windows = |name: &str| {
        name.contains(['<', '>', ':', '"', '|', '?', '*']) || name.ends_with(['.', ' '])
    };
    if !is_windows && !path.starts_with('/') {
        Some("is not an absolute path")
    } else if path.contains(char::is_control) {
        Some("contains a control character")
    } else if path.ends_with(separator(text)) {
        Some("is a directory")
    } else if names.clone().any(|name| matches!(name, "" | "." | "..")) {
        Some("contains `.`, `..` or a repeated separator")
    } else if is_windows && names.any(is_invalid_on_windows) {
        Some("is not a valid path on Windows")
    } else {
        None
    }
}
