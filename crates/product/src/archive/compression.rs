//! Detects and decompresses gzip, xz and zstd.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read, Seek as _};

use flate2::bufread::MultiGzDecoder;
use lzma_rust2::XzReader;
use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Compression {
    None,
    Gzip,
    Xz,
    Zstd,
}

impl Compression {
    /// Detects the compression by the first bytes of a file, and rewinds the file.
    pub(crate) fn detect(file: &mut File) -> io::Result<Self> {
        let mut start = Vec::new();
        Read::take(&*file, 6).read_to_end(&mut start)?;
        file.rewind()?;
        Ok(match start[..] {
            [0x1f, 0x8b, ..] => Self::Gzip,
            [0xfd, b'7', b'z', b'X', b'Z', 0] => Self::Xz,
            // pzstd begins with a skippable frame.
            [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => Self::Zstd,
            _ => Self::None,
        })
    }

    /// Returns whether every engine loads this format. For xz, an engine needs the `xz` program
    /// on its host, and MCR 20.10 does not know zstd.
    pub(crate) fn is_loadable(self) -> bool {
        matches!(self, Self::None | Self::Gzip)
    }

    pub(crate) fn decompress(self, file: File) -> Box<dyn Read + Send> {
        let source = BufReader::with_capacity(128 << 10, file);
        match self {
            Self::None => Box::new(source),
            Self::Gzip => Box::new(MultiGzDecoder::new(source)),
            Self::Xz => Box::new(XzReader::new(source, true)),
            Self::Zstd => Box::new(ZstdReader {
                source,
                frame: FrameDecoder::new(),
            }),
        }
    }
}

/// A zstd frame needs more memory than `zstd` itself allows by default.
#[derive(Debug, thiserror::Error)]
#[error("it is compressed with a zstd window of {} MiB, and the limit is {} MiB", requested >> 20, max >> 20)]
struct WindowTooLarge {
    requested: u64,
    max: u64,
}

/// Returns whether reading has failed because of the window size of a zstd file.
pub(crate) fn is_window_too_large(error: &io::Error) -> bool {
    error
        .get_ref()
        .is_some_and(|cause| cause.is::<WindowTooLarge>())
}

/// Reads all frames of a zstd file. The reader of `ruzstd` stops after the first.
struct ZstdReader {
    source: BufReader<File>,
    frame: FrameDecoder,
}

impl ZstdReader {
    /// Verifies the finished frame, and begins the next. Returns false at the end of the file.
    fn next_frame(&mut self) -> io::Result<bool> {
        let expected = self.frame.get_checksum_from_data();
        if expected.is_some() && expected != self.frame.get_calculated_checksum() {
            return Err(io::Error::other("the zstd checksum does not match"));
        }
        if self.source.fill_buf()?.is_empty() {
            return Ok(false);
        }
        match self.frame.reset(&mut self.source) {
            Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame {
                length,
                ..
            })) => self.source.seek_relative(length.into())?,
            // `members` replaces errors of the kind `Other`.
            Err(FrameDecoderError::WindowSizeTooBig { requested, max }) => {
                let error = WindowTooLarge { requested, max };
                return Err(io::Error::new(io::ErrorKind::Unsupported, error));
            }
            result => result.map_err(io::Error::other)?,
        }
        Ok(true)
    }
}

impl Read for ZstdReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.frame.can_collect() == 0 {
            if !self.frame.is_finished() {
                let one = BlockDecodingStrategy::UptoBlocks(1);
                let decoded = self.frame.decode_blocks(&mut self.source, one);
                decoded.map_err(io::Error::other)?;
            } else if !self.next_frame()? {
                return Ok(0);
            }
        }
        self.frame.read(buffer)
    }
}
