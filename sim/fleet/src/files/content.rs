//! File content, either stored or generated on demand.

use std::sync::Arc;

use bytes::Bytes;

use super::Archive;

/// The content of a regular file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Content {
    /// Bytes stored in memory.
    Bytes(Bytes),
    /// A large file whose exact bytes do not matter. They are generated from a seed on each read.
    Large {
        /// The size in bytes.
        size: u64,
        /// The seed of the generator.
        seed: u64,
    },
    /// A tar archive, stored as its members and serialised on each read.
    Archive(Arc<Archive>),
    /// An executable, identified by the name of the simulated program.
    Program(Arc<str>),
    /// A file generated from the host's current state on each read.
    Live(Live),
}

/// A file in `/proc` or `/sys` that reports the host's current state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Live {
    /// `/proc/uptime`.
    Uptime,
    /// `/proc/sys/kernel/random/boot_id`.
    BootId,
    /// `/proc/sys/kernel/hostname`.
    HostName,
    /// `/proc/sys/kernel/osrelease`.
    Kernel,
    /// `/proc/mounts`.
    Mounts,
    /// `/proc/self/mountinfo`.
    MountInfo,
    /// `/proc/meminfo`.
    MemInfo,
    /// `/proc/cpuinfo`.
    CpuInfo,
    /// `/proc/loadavg`.
    LoadAverage,
}

impl Content {
    /// Returns the size in bytes. Programs report 64 KiB, and live files 0.
    pub fn size(&self) -> u64 {
        match self {
            Self::Bytes(bytes) => bytes.len() as u64,
            Self::Large { size, .. } => *size,
            Self::Archive(archive) => archive.size(),
            Self::Program(_) => 64 << 10,
            Self::Live(_) => 0,
        }
    }

    /// Returns the content as text, or an empty string if it is not stored as bytes.
    pub fn text(&self) -> std::borrow::Cow<'_, str> {
        match self {
            Self::Bytes(bytes) => String::from_utf8_lossy(bytes),
            Self::Large { .. } | Self::Archive(_) | Self::Program(_) | Self::Live(_) => "".into(),
        }
    }

    /// Returns the entire content. See [`Content::slice`].
    pub fn whole(&self) -> Bytes {
        self.slice(0, usize::MAX)
    }

    /// Returns up to `length` bytes from `offset`, generating them if necessary. Returns no bytes for a live file.
    pub fn slice(&self, offset: u64, length: usize) -> Bytes {
        let end = self.size().min(offset.saturating_add(length as u64));
        if offset >= end {
            return Bytes::new();
        }
        match self {
            Self::Bytes(bytes) => bytes.slice(offset as usize..end as usize),
            Self::Archive(archive) => archive.slice(offset, end),
            Self::Large { seed, .. } => noise(*seed, offset, end),
            Self::Program(name) => {
                let header = format!("\u{7f}ELF{name}");
                let at = |at: u64| header.as_bytes().get(at as usize).copied();
                (offset..end).map(|one| at(one).unwrap_or(0)).collect()
            }
            Self::Live(_) => Bytes::new(),
        }
    }
}

/// Returns the bytes of a large file from `start` to `end`.
fn noise(seed: u64, start: u64, end: u64) -> Bytes {
    let words = start / 8..end.div_ceil(8);
    let skipped = (start % 8) as usize;
    let length = (end - start) as usize;
    let mut bytes = Vec::with_capacity(skipped + length + 8);
    for at in words {
        let mut word = at.wrapping_add(seed).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        word ^= word >> 29;
        word = word.wrapping_mul(0xbf58_476d_1ce4_e5b9);
        bytes.extend_from_slice(&word.to_le_bytes());
    }
    Bytes::from(bytes).slice(skipped..skipped + length)
}

impl From<&str> for Content {
    fn from(text: &str) -> Self {
        Self::Bytes(Bytes::copy_from_slice(text.as_bytes()))
    }
}

impl From<String> for Content {
    fn from(text: String) -> Self {
        Self::Bytes(text.into())
    }
}

impl From<Vec<u8>> for Content {
    fn from(bytes: Vec<u8>) -> Self {
        Self::Bytes(bytes.into())
    }
}

impl From<Bytes> for Content {
    fn from(bytes: Bytes) -> Self {
        Self::Bytes(bytes)
    }
}
