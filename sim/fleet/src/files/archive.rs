//! Archives in the format of GNU tar, kept by their members. Those of POSIX are read, too.

use bytes::{Bytes, BytesMut};

use super::Content;

/// The unit of the format.
const BLOCK: usize = 512;
/// Archives are filled up to a multiple of this.
const RECORD: u64 = 20 * BLOCK as u64;

/// An archive.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Archive {
    members: Vec<Member>,
    /// Where each member ends.
    ends: Vec<u64>,
}

/// A member of an archive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    /// Its path; that of a directory ends with a slash.
    pub name: String,
    /// The lower twelve bits of its mode.
    pub mode: u32,
    /// Its owner, and what he is called.
    pub user: (u32, String),
    /// Its group, and what it is called.
    pub group: (u32, String),
    /// When it was written, in seconds since 1970.
    pub modified: u64,
    /// What it is.
    pub kind: MemberKind,
    /// What is in it.
    pub content: Content,
}

/// What a member of an archive is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MemberKind {
    /// A regular file.
    File,
    /// A directory.
    Directory,
    /// A symbolic link to a path.
    Link(String),
    /// Another name of the member with this path.
    HardLink(String),
}

/// Why bytes are no archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BadArchive {
    /// They are something else.
    Header,
    /// They end too early, within what stands before a member.
    HeaderEnd,
    /// They end too early, within a member.
    End,
}

impl Member {
    /// Makes a file of root.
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

    /// Makes a directory of root.
    pub fn directory(name: impl Into<String>, modified: u64) -> Self {
        Self {
            mode: 0o755,
            kind: MemberKind::Directory,
            ..Self::file(name, Vec::new(), modified)
        }
    }

    /// Returns what stands before its content.
    fn header(&self) -> Vec<u8> {
        let mut out = Vec::new();
        if self.name.len() > 100 {
            // A long name comes first, as GNU tar does.
            let length = self.name.len() as u64 + 1;
            let nobody = (0, String::new());
            let first = Header {
                name: "././@LongLink",
                mode: 0,
                user: &nobody,
                group: &nobody,
                modified: 0,
                kind: b'L',
                target: "",
                length,
            };
            out.extend(first.bytes());
            out.extend_from_slice(self.name.as_bytes());
            out.push(0);
            out.resize(out.len().next_multiple_of(BLOCK), 0);
        }
        let (kind, target) = match &self.kind {
            MemberKind::File => (b'0', ""),
            MemberKind::Directory => (b'5', ""),
            MemberKind::Link(target) => (b'2', target.as_str()),
            MemberKind::HardLink(target) => (b'1', target.as_str()),
        };
        let own = Header {
            name: &self.name,
            mode: self.mode,
            user: &self.user,
            group: &self.group,
            modified: self.modified,
            kind,
            target,
            length: self.content.size(),
        };
        out.extend(own.bytes());
        out
    }

    fn room(&self) -> u64 {
        self.header().len() as u64 + self.content.size().next_multiple_of(BLOCK as u64)
    }
}

/// One block before a content.
struct Header<'a> {
    name: &'a str,
    mode: u32,
    user: &'a (u32, String),
    group: &'a (u32, String),
    modified: u64,
    kind: u8,
    target: &'a str,
    length: u64,
}

impl Header<'_> {
    fn bytes(&self) -> Vec<u8> {
        let mut header = vec![0u8; BLOCK];
        let mut put = |at: usize, bytes: &[u8], most: usize| {
            let length = bytes.len().min(most);
            header[at..at + length].copy_from_slice(&bytes[..length]);
        };
        put(0, self.name.as_bytes(), 100);
        put(100, &octal(u64::from(self.mode), 8), 8);
        put(108, &octal(u64::from(self.user.0), 8), 8);
        put(116, &octal(u64::from(self.group.0), 8), 8);
        put(124, &octal(self.length, 12), 12);
        put(136, &octal(self.modified, 12), 12);
        put(148, b"        ", 8);
        put(156, &[self.kind], 1);
        put(157, self.target.as_bytes(), 100);
        put(257, b"ustar  \0", 8);
        put(265, self.user.1.as_bytes(), 31);
        put(297, self.group.1.as_bytes(), 31);
        let sum: u64 = header.iter().map(|byte| u64::from(*byte)).sum();
        let mut digits = format!("{sum:06o}").into_bytes();
        digits.extend([0, b' ']);
        header[148..156].copy_from_slice(&digits);
        header
    }
}

impl Archive {
    /// Makes an archive of members.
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
    /// Fails where the content is none, or only a part of one.
    pub fn read(content: &Content) -> Result<Self, BadArchive> {
        match Self::read_start(content) {
            (archive, None) => Ok(archive),
            (_, Some(problem)) => Err(problem),
        }
    }

    /// Reads as much of an archive as there is; also returns what is wrong with the rest.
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

    /// Returns the member with a path.
    pub fn member(&self, name: &str) -> Option<&Member> {
        self.members.iter().find(|member| member.name == name)
    }

    /// Returns how many bytes it has.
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
            // Where the part between `start` and `end` begins and ends, from a place in the archive.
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
        if &header[257..262] != b"ustar" {
            return Err(BadArchive::Header);
        }
        let size = usize::try_from(number_of(&header[124..136]));
        let size = size.map_err(|_too_large| BadArchive::Header)?;
        let end = at.checked_add(size).filter(|end| *end <= bytes.len());
        let content = bytes.slice(at..end.ok_or(BadArchive::End)?);
        at += size.next_multiple_of(BLOCK);
        match header[156] {
            b'L' => long_name = Some(text_of(&content)),
            b'K' => long_target = Some(text_of(&content)),
            b'x' => {
                long_name = record(&content, "path").or(long_name);
                long_target = record(&content, "linkpath").or(long_target);
            }
            b'g' => {}
            _ => {
                let name = long_name.take().unwrap_or_else(|| name_of(header));
                let target = long_target.take();
                let target = target.unwrap_or_else(|| text_of(&header[157..257]));
                members.push(member(header, name, target, content));
            }
        }
        if at > bytes.len() {
            return Err(BadArchive::End);
        }
    }
    Ok(())
}

/// Returns a record of POSIX: `17 path=a/b/c.txt`, the number being the length of its line.
fn record(content: &[u8], key: &str) -> Option<String> {
    let mut rest = content;
    while !rest.is_empty() {
        let blank = rest.iter().position(|byte| *byte == b' ')?;
        let length: usize = std::str::from_utf8(&rest[..blank]).ok()?.parse().ok()?;
        let line = rest.get(blank + 1..length.checked_sub(1)?)?;
        let line = String::from_utf8_lossy(line);
        if let Some((_, value)) = line.split_once('=').filter(|(name, _)| *name == key) {
            return Some(value.to_owned());
        }
        rest = &rest[length..];
    }
    None
}

/// Returns the name of a member. In the format of POSIX, the begin of a long one has a place of its own.
fn name_of(header: &[u8]) -> String {
    let name = text_of(&header[..100]);
    let is_of_gnu = header[262] == b' ';
    match text_of(&header[345..500]) {
        start if !is_of_gnu && !start.is_empty() => format!("{start}/{name}"),
        _ => name,
    }
}

fn member(header: &[u8], name: String, target: String, content: Bytes) -> Member {
    let number = |from: usize, to: usize| number_of(&header[from..to]) as u32;
    Member {
        name,
        mode: number(100, 108) & 0o7777,
        user: (number(108, 116), text_of(&header[265..297])),
        group: (number(116, 124), text_of(&header[297..329])),
        modified: number_of(&header[136..148]),
        kind: match header[156] {
            b'5' => MemberKind::Directory,
            b'2' => MemberKind::Link(target),
            b'1' => MemberKind::HardLink(target),
            _ => MemberKind::File,
        },
        content: Content::Bytes(content),
    }
}

fn octal(value: u64, width: usize) -> Vec<u8> {
    let digits = width - 1;
    let mut text = format!("{value:0digits$o}").into_bytes();
    text.push(0);
    text
}

fn text_of(bytes: &[u8]) -> String {
    let end = bytes.iter().position(|byte| *byte == 0);
    String::from_utf8_lossy(&bytes[..end.unwrap_or(bytes.len())]).into_owned()
}

fn number_of(bytes: &[u8]) -> u64 {
    u64::from_str_radix(text_of(bytes).trim(), 8).unwrap_or(0)
}
