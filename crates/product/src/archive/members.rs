//! Iterates over the members of a tar archive from an untrusted source.
//!
//! The `tar` crate reads long names into memory whatever their size, and quotes the bytes of a
//! damaged header in its errors. Hosts unpack these archives, so no member may leave its folder.

use std::cell::Cell;
use std::io::{self, ErrorKind, Read, Seek, SeekFrom};

/// Maximum size of the headers of one member, including its long names.
const MAX_HEADER_BYTES: u64 = 64 << 10;

const MAX_MEMBERS: usize = 100_000;

/// The name of a member, without a leading `./`, and the position of its content.
pub(crate) struct Member {
    pub(crate) name: String,
    pub(crate) start: u64,
    pub(crate) size: u64,
}

/// An archive that breaks a limit or a rule, as opposed to one that cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Refused(String);

pub(crate) fn is_refusal(error: &io::Error) -> bool {
    error
        .get_ref()
        .is_some_and(<dyn std::error::Error + Send + Sync>::is::<Refused>)
}

fn refusal(message: String) -> io::Error {
    io::Error::other(Refused(message))
}

/// Calls `take` with each member and its content.
pub(crate) fn read(source: impl Read, take: impl Take) -> io::Result<()> {
    let limit = Cell::new(MAX_HEADER_BYTES);
    each(
        tar::Archive::new(Limited::new(source, &limit)).entries()?,
        &limit,
        take,
    )
}

/// Like [`read`], but skips the content that `take` does not read.
pub(crate) fn read_seeking(source: impl Read + Seek, take: impl Take) -> io::Result<()> {
    let limit = Cell::new(MAX_HEADER_BYTES);
    each(
        tar::Archive::new(Limited::new(source, &limit)).entries_with_seek()?,
        &limit,
        take,
    )
}

pub(crate) trait Take: FnMut(Member, &mut dyn Read) -> io::Result<()> {}
impl<F: FnMut(Member, &mut dyn Read) -> io::Result<()>> Take for F {}

fn each<R: Read>(
    entries: tar::Entries<'_, R>,
    limit: &Cell<u64>,
    mut take: impl Take,
) -> io::Result<()> {
    for (count, entry) in entries.enumerate() {
        let mut entry = entry.map_err(without_bytes)?;
        if count == MAX_MEMBERS {
            return Err(refusal(format!("it has more than {MAX_MEMBERS} members")));
        }
        let (start, size) = (entry.raw_file_position(), entry.size());
        limit.set(start.saturating_add(size).saturating_add(MAX_HEADER_BYTES));
        let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        let target = entry
            .link_name_bytes()
            .map(|target| String::from_utf8_lossy(&target).into_owned());
        // The target of a symbolic link is relative to the link, that of a hard link to the archive.
        let depth = match entry.header().entry_type().is_symlink() {
            true => descend(0, &name).unwrap_or(0).saturating_sub(1),
            false => 0,
        };
        let has_parent = name.split(['/', '\\']).any(|part| part == "..");
        if has_parent
            || name.starts_with('/')
            || target.is_some_and(|to| descend(depth, &to).is_none())
        {
            return Err(refusal(format!(
                "its member `{:.100}` points outside the archive's directory",
                name.escape_debug().to_string()
            )));
        }
        let name = name.trim_start_matches("./").to_owned();
        take(Member { name, start, size }, &mut entry)?;
    }
    Ok(())
}

/// Returns the depth after following a path, or `None` if it leaves the root.
fn descend(depth: usize, path: &str) -> Option<usize> {
    let mut parts = path.split('/').filter(|part| !matches!(*part, "" | "."));
    let depth = parts.try_fold(depth, |depth, part| match part {
        ".." => depth.checked_sub(1),
        _ => Some(depth + 1),
    });
    depth.filter(|_| !path.starts_with('/'))
}

/// Replaces the errors of the `tar` crate.
fn without_bytes(error: io::Error) -> io::Error {
    match error.kind() == ErrorKind::Other && !is_refusal(&error) {
        true => io::Error::other("it is damaged, truncated, or not a tar archive"),
        false => error,
    }
}

/// A reader that fails at the offset where the next member's content must have begun.
struct Limited<'a, R> {
    source: R,
    position: u64,
    limit: &'a Cell<u64>,
}

impl<'a, R> Limited<'a, R> {
    fn new(source: R, limit: &'a Cell<u64>) -> Self {
        Self {
            source,
            position: 0,
            limit,
        }
    }
}

impl<R: Read> Read for Limited<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.position > self.limit.get() {
            let limit = MAX_HEADER_BYTES >> 10;
            return Err(refusal(format!(
                "the name of a member is longer than {limit} KiB"
            )));
        }
        let length = self.source.read(buffer)?;
        self.position += length as u64;
        Ok(length)
    }
}

impl<R: Seek> Seek for Limited<'_, R> {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.position = self.source.seek(to)?;
        Ok(self.position)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::{Config, RngSeed};
    use tar::EntryType;

    use super::*;

    fn header(kind: EntryType, name: &str, target: &str, size: u64) -> Vec<u8> {
        let mut header = tar::Header::new_gnu();
        // The setters refuse unsafe names.
        header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
        header.as_old_mut().linkname[..target.len()].copy_from_slice(target.as_bytes());
        header.set_entry_type(kind);
        header.set_size(size);
        header.set_cksum();
        header.as_bytes().to_vec()
    }

    fn check(source: impl Read) -> Result<(), String> {
        read(source, |_, _: &mut dyn Read| Ok(())).map_err(|error| error.to_string())
    }

    #[test]
    fn refuses_members_that_leave_the_folder() {
        for (kind, name, target, is_safe) in [
            (EntryType::Regular, "./a/b..c", "", true),
            (EntryType::Regular, "a/../../x", "", false),
            (EntryType::Regular, "/etc/x", "", false),
            (EntryType::Symlink, "a/layer.tar", "../b/layer.tar", true),
            (EntryType::Symlink, "a/layer.tar", "../../b", false),
            (EntryType::Symlink, "a", "/etc", false),
            (EntryType::Link, "a/b", "../c", false),
        ] {
            let checked = check(&header(kind, name, target, 0)[..]);

            assert_eq!(checked.is_ok(), is_safe, "{name} {target}: {checked:?}");
        }
    }

    #[test]
    fn refuses_an_endless_name() {
        let header = header(EntryType::GNULongName, "././@LongLink", "", 3 << 30);

        let error = check(header.as_slice().chain(io::repeat(b'x'))).unwrap_err();

        assert_eq!(error, "the name of a member is longer than 64 KiB");
    }

    proptest! {
        #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() })]

        #[test]
        fn errors_quote_no_bytes_of_a_damaged_header(at in 0..512_usize, byte: u8) {
            let mut bytes = header(EntryType::Regular, "\u{1b}[2J", "", 0);
            bytes[at] = byte;

            let error = check(&bytes[..]).err().unwrap_or_default();

            prop_assert!(!error.contains(char::is_control));
        }
    }
}
