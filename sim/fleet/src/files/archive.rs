//! GNU tar archives, stored as a list of members. POSIX archives can be read, too.

use bytes::{Bytes, BytesMut};
use tar::{EntryType, Header, PaxExtensions};

use super::Content;

const BLOCK: usize = 512;
/// Archives are padded to a multiple of this size.
const RECORD: u64 = 20 * BLOCK as u64;

/// A tar archive.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Archive {
    members: Vec<Member>,
    /// The end offset of each member.
    ends: Vec<u64>,
}

/// A member of an archive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    /// The path, with a trailing slash for a directory.
    pub name: String,
    /// The lower twelve bits of its mode.
    pub mode: u32,
    /// The UID and name of the owner.
    pub user: (u32, String),
    /// The GID and name of the group.
    pub group: (u32, String),
    /// The modification time, in seconds since the Unix epoch.
    pub modified: u64,
    /// The file type.
    pub kind: MemberKind,
    /// The file content.
    pub content: Content,
}

/// The file type of an archive member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MemberKind {
    /// A regular file.
    File,
    /// A directory.
    Directory,
    /// A symbolic link to a path.
    Link(String),
    /// A hard link to the member with this path.
    HardLink(String),
}

/// An error from parsing an archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BadArchive {
    /// A header is not a valid tar header.
    Header,
    /// The data is truncated inside a header.
    HeaderEnd,
    /// The data is truncated inside the content of a member.
    End,
}

impl Member {
    /// Creates a file owned by root.
    pub fn file(name: impl Into<String>, content: impl Into<Content>, modified: u64) -> Self {
        Self {
            name: name.into(),
            mode: 0o644,
            user: (0, String::new()),
            group: (0, String::new()),
            modified,
            kind: MemberKind::File,
            content: content.into(),
        }
    }

    /// Creates a directory owned by root.
    pub fn directory(name: impl Into<String>, modified: u64) -> Self {
        Self {
            mode: 0o755,
            kind: MemberKind::Directory,
            ..Self::file(name, Vec::new(), modified)
        }
    }

    /// Returns the blocks that precede the content.
    fn header(&self) -> Vec<u8> {
        let mut out = Vec::new();
        if self.name.len() > 100 {
            // GNU tar stores a long name as the content of an extra member.
            let name = Self {
                mode: 0,
                ..Self::file("././@LongLink", format!("{}\0", self.name), 0)
            };
            out.extend(name.block(EntryType::GNULongName, "").as_bytes());
            out.extend_from_slice(&name.content.whole());
            out.resize(out.len().next_multiple_of(BLOCK), 0);
        }
        let own = match &self.kind {
            MemberKind::File => self.block(EntryType::Regular, ""),
            MemberKind::Directory => self.block(EntryType::Directory, ""),
            MemberKind::Link(target) => self.block(EntryType::Symlink, target),
            MemberKind::HardLink(target) => self.block(EntryType::Link, target),
        };
        out.extend(own.as_bytes());
        out
    }

    fn block(&self, kind: EntryType, target: &str) -> Header {
        let mut header = Header::new_gnu();
        header.set_entry_type(kind);
        header.set_mode(self.mode);
        header.set_uid(self.user.0.into());
        header.set_gid(self.group.0.into());
        header.set_size(self.content.size());
        header.set_mtime(self.modified);
        // The setters for text normalise paths and reject long values; GNU tar copies and truncates.
        if let Some(fields) = header.as_gnu_mut() {
            copy_truncated(&mut fields.name, &self.name);
            copy_truncated(&mut fields.linkname, target);
            copy_truncated(&mut fields.uname[..31], &self.user.1);
            copy_truncated(&mut fields.gname[..31], &self.group.1);
        }
        header.set_cksum();
        // GNU tar writes six digits, NUL and a space; the crate writes seven digits and NUL.
        let checksum = &mut header.as_old_mut().cksum;
        checksum.rotate_left(1);
        checksum[7] = b' ';
        header
    }

    fn room(&self) -> u64 {
        self.header().len() as u64 + self.content.size().next_multiple_of(BLOCK as u64)
    }
}

impl Archive {
    /// Creates an archive from its members.
    pub fn new(members: Vec<Member>) -> Self {
        let mut end = 0;
        let room = |member: &Member| {
            end += member.room();
            end
        };
        let ends = members.iter().map(room).collect();
        Self { members, ends }
    }

    /// Reads an archive.
    ///
    /// # Errors
    ///
    /// Fails if the content is not an archive, or is truncated.
    pub fn read(content: &Content) -> Result<Self, BadArchive> {
        match Self::read_start(content) {
            (archive, None) => Ok(archive),
            (_, Some(problem)) => Err(problem),
        }
    }

    /// Returns the members up to the first error, and that error, if any.
    pub fn read_start(content: &Content) -> (Self, Option<BadArchive>) {
        if let Content::Archive(archive) = content {
            return (Self::clone(archive), None);
        }
        let mut members = Vec::new();
        let problem = parse(&content.whole(), &mut members).err();
        (Self::new(members), problem)
    }

    /// Returns its members.
    pub fn members(&self) -> &[Member] {
        &self.members
    }

    /// Looks up a member by path.
    pub fn member(&self, name: &str) -> Option<&Member> {
        self.members.iter().find(|member| member.name == name)
    }

    /// Returns the serialised size in bytes, including padding.
    pub fn size(&self) -> u64 {
        let members = self.ends.last().copied();
        (members.unwrap_or_default() + 2 * BLOCK as u64).next_multiple_of(RECORD)
    }

    /// Returns the bytes from `start` to `end`.
    pub(super) fn slice(&self, start: u64, end: u64) -> Bytes {
        let length = end.saturating_sub(start) as usize;
        let mut out = BytesMut::with_capacity(length);
        let first = self.ends.partition_point(|member| *member <= start);
        let mut at = first.checked_sub(1).map_or(0, |before| self.ends[before]);
        for member in &self.members[first..] {
            if at >= end {
                break;
            }
            let header = member.header();
            let content = at + header.len() as u64;
            at = content + member.content.size().next_multiple_of(BLOCK as u64);
            // The range `start..end`, relative to the archive offset `place`.
            let inside = |place: u64| (start.max(place) - place, end.max(place) - place);
            let (from, to) = inside(content - header.len() as u64);
            let limit = |place: u64| place.min(header.len() as u64) as usize;
            out.extend_from_slice(&header[limit(from)..limit(to)]);
            let (from, to) = inside(content);
            out.extend_from_slice(&member.content.slice(from, (to - from) as usize));
            out.resize((end.min(at) - start) as usize, 0);
        }
        out.resize(length, 0);
        out.freeze()
    }
}

fn parse(bytes: &Bytes, members: &mut Vec<Member>) -> Result<(), BadArchive> {
    let mut at = 0;
    let (mut long_name, mut long_target) = (None, None);
    while at < bytes.len() {
        let header = bytes.get(at..at + BLOCK).ok_or(BadArchive::HeaderEnd)?;
        at += BLOCK;
        if header.iter().all(|byte| *byte == 0) {
            return Ok(());
        }
        let header = Header::from_byte_slice(header);
        if header.as_gnu().is_none() && header.as_ustar().is_none() {
            return Err(BadArchive::Header);
        }
        let size = usize::try_from(header.entry_size().unwrap_or(0));
        let size = size.map_err(|_too_large| BadArchive::Header)?;
        let end = at.checked_add(size).filter(|end| *end <= bytes.len());
        let content = bytes.slice(at..end.ok_or(BadArchive::End)?);
        at += size.next_multiple_of(BLOCK);
        match header.entry_type() {
            EntryType::GNULongName => long_name = Some(text_of(&content)),
            EntryType::GNULongLink => long_target = Some(text_of(&content)),
            EntryType::XHeader => {
                long_name = pax_value(&content, "path").or(long_name);
                long_target = pax_value(&content, "linkpath").or(long_target);
            }
            EntryType::XGlobalHeader => {}
            _ => members.push(member(
                header,
                long_name.take(),
                long_target.take(),
                content,
            )),
        }
        if at > bytes.len() {
            return Err(BadArchive::End);
        }
    }
    Ok(())
}

fn pax_value(content: &[u8], key: &str) -> Option<String> {
    let mut records = PaxExtensions::new(content).map_while(Result::ok);
    let record = records.find(|record| record.key() == Ok(key))?;
    Some(text_of(record.value_bytes()))
}

/// Builds a member. `name` and `target` come from an extended header, and override those of `header`.
fn member(header: &Header, name: Option<String>, target: Option<String>, content: Bytes) -> Member {
    let target = target.unwrap_or_else(|| text_of(&header.as_old().linkname));
    let owner = |id: Option<u64>, name: Option<&[u8]>| {
        (id.unwrap_or(0) as u32, text_of(name.unwrap_or_default()))
    };
    Member {
        name: name.unwrap_or_else(|| text_of(&header.path_bytes())),
        mode: header.mode().unwrap_or(0) & 0o7777,
        user: owner(header.uid().ok(), header.username_bytes()),
        group: owner(header.gid().ok(), header.groupname_bytes()),
        modified: header.mtime().unwrap_or(0),
        kind: match header.entry_type() {
            EntryType::Directory => MemberKind::Directory,
            EntryType::Symlink => MemberKind::Link(target),
            EntryType::Link => MemberKind::HardLink(target),
            _ => MemberKind::File,
        },
        content: Content::Bytes(content),
    }
}

fn copy_truncated(field: &mut [u8], text: &str) {
    let length = text.len().min(field.len());
    field[..length].copy_from_slice(&text.as_bytes()[..length]);
}

fn text_of(bytes: &[u8]) -> String {
    let end = bytes.iter().position(|byte| *byte == 0);
    String::from_utf8_lossy(&bytes[..end.unwrap_or(bytes.len())]).into_owned()
}
