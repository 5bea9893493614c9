//! Proves that a file is a backup: decrypts it, and reads it as a tar archive with content.
//!
//! The members of the vendor's archives are not documented, so none is required.

use std::io::{self, BufRead as _, BufReader, Read};

use flate2::bufread::MultiGzDecoder;
use product::archive::stored_backup::{Details, SWARM_INDEX};
use product::backup::check::BackupCheck;
use secrecy::SecretString;

use crate::held::Held;
use crate::openpgp;
use crate::raft::{Damage, RaftLog};
use crate::swarm_files::SwarmFiles;

const MAX_SWARM_FILE_SIZE: u64 = 1 << 20;
const GZIP: &[u8] = b"\x1f\x8b";

pub(crate) type Stream = Box<dyn Read + Send>;

#[derive(Debug, thiserror::Error)]
pub(crate) enum Flaw {
    #[error("the passphrase does not decrypt it")]
    WrongPassphrase,
    /// The message uses something that our reader lacks.
    #[error("cannot decrypt it: {0}")]
    Undecryptable(io::Error),
    /// Decryption has begun, and failed later.
    #[error("{0}")]
    Damaged(io::Error),
    #[error("{0}")]
    NoArchive(io::Error),
    #[error("its raft log is damaged: {0}")]
    RaftLog(Damage),
}

pub(crate) fn is_encrypted(file: &Held) -> io::Result<bool> {
    let mut check = BackupCheck::default();
    io::copy(&mut file.clone().take(64), &mut check)?;
    Ok(check.is_encrypted())
}

/// Returns the details that the files of a swarm in the archive show. Its log must reach the index
/// in the `known` details. `passphrase` is `None` for a file that is not encrypted.
pub(crate) fn prove(
    file: &Held,
    passphrase: Option<&SecretString>,
    known: &Details,
) -> Result<Details, Flaw> {
    let (files, log) = read_file(file, passphrase)?;
    let wanted = known.get(SWARM_INDEX).and_then(|index| index.parse().ok());
    let committed = log.check(wanted).map_err(Flaw::RaftLog)?;
    let mut details = files.details();
    details.extend(committed.map(|index| (SWARM_INDEX.to_owned(), index.to_string())));
    Ok(details)
}

fn read_file(
    file: &Held,
    passphrase: Option<&SecretString>,
) -> Result<(SwarmFiles, RaftLog), Flaw> {
    let Some(passphrase) = passphrase else {
        let read = unzip(file.clone()).and_then(|plain| read_archive(plain, EndMarker::Required));
        return read.map_err(Flaw::NoArchive);
    };
    if openpgp::is_wrong_passphrase(file.clone(), passphrase) {
        return Err(Flaw::WrongPassphrase);
    }
    let plain = openpgp::decrypt(file.clone(), passphrase).map_err(Flaw::Undecryptable)?;
    let mut plain = Watched::new(plain);
    let read = unzip(&mut plain).and_then(|plain| read_archive(plain, EndMarker::Optional));
    // The integrity of a message is known only at its end.
    if plain.error.is_none() {
        let _ = io::copy(&mut plain, &mut io::sink());
    }
    match plain.error {
        Some(error) => Err(Flaw::Damaged(io::Error::other(error))),
        None => read.map_err(Flaw::NoArchive),
    }
}

/// Decompresses a stream if it is in the format of gzip.
pub(crate) fn unzip<'r>(stream: impl Read + Send + 'r) -> io::Result<Box<dyn Read + Send + 'r>> {
    let mut stream = BufReader::with_capacity(64 << 10, stream);
    Ok(match stream.fill_buf()?.starts_with(GZIP) {
        true => Box::new(MultiGzDecoder::new(stream)),
        false => Box::new(stream),
    })
}

/// Only the end marker shows that an unencrypted archive is complete.
#[derive(Clone, Copy, PartialEq, Eq)]
enum EndMarker {
    Required,
    Optional,
}

fn read_archive(stream: impl Read, end: EndMarker) -> io::Result<(SwarmFiles, RaftLog)> {
    let mut archive = tar::Archive::new(Watched::new(stream));
    let (mut has_content, mut files) = (false, SwarmFiles::default());
    let mut log = RaftLog::default();
    // The errors of `tar` quote the content, which may be secret.
    let invalid = |_| io::Error::other("it is not a complete tar archive");
    // Without `raw`, long names of any size are read into memory.
    for entry in archive.entries()?.raw(true) {
        let entry = entry.map_err(invalid)?;
        has_content |= entry.header().entry_type().is_file() && entry.size() > 0;
        let path = entry.path_bytes().into_owned();
        if let Some(content) = files.content_of(&path) {
            content.clear();
            entry.take(MAX_SWARM_FILE_SIZE).read_to_end(content)?;
        } else {
            log.read(&String::from_utf8_lossy(&path), entry)?;
        }
    }
    let mut rest = archive.into_inner();
    if !has_content {
        return Err(io::Error::other("the decrypted archive is empty"));
    }
    if end == EndMarker::Required && rest.is_at_end {
        return Err(io::Error::other("the decrypted archive is incomplete"));
    }
    // The checksum of gzip follows the archive.
    io::copy(&mut rest, &mut io::sink())?;
    Ok((files, log))
}

/// A reader that remembers how its stream has ended.
struct Watched<R> {
    stream: R,
    is_at_end: bool,
    error: Option<String>,
}

impl<R> Watched<R> {
    fn new(stream: R) -> Self {
        Self {
            stream,
            is_at_end: false,
            error: None,
        }
    }
}

impl<R: Read> Read for Watched<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.stream.read(buffer);
        match &read {
            Ok(count) => self.is_at_end |= *count == 0 && !buffer.is_empty(),
            Err(error) => self.error = Some(error.to_string()),
        }
        read
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;

    fn archive(content: &[u8]) -> Vec<u8> {
        let mut archive = tar::Builder::new(Vec::new());
        let mut header = tar::Header::new_ustar();
        header.set_size(content.len() as u64);
        archive.append_data(&mut header, "any", content).unwrap();
        archive.into_inner().unwrap()
    }

    fn flaw(content: &[u8], encrypted_with: Option<&str>, given: Option<&str>) -> String {
        let mut file = tempfile::NamedTempFile::new().unwrap();
        match encrypted_with {
            Some(text) => openpgp::encrypt(
                content,
                file.reopen().unwrap(),
                &text.into(),
                openpgp::PassphraseKind::Given,
            )
            .unwrap(),
            None => file.write_all(content).unwrap(),
        }
        let proved = prove(
            &Held::open(file.path()).unwrap(),
            given.map(Into::into).as_ref(),
            &Details::new(),
        );
        proved.err().map(|it| it.to_string()).unwrap_or_default()
    }

    #[test]
    #[ignore = "slow"]
    fn accepts_only_complete_archives_with_content() {
        let good = archive(&[7; 600]);
        let mut zipped = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        zipped.write_all(&good).unwrap();
        let zipped = zipped.finish().unwrap();

        for (content, expected) in [
            (&good[..], ""),
            (&zipped, ""),
            (&archive(b""), "the decrypted archive is empty"),
            (&[0; 2048], "the decrypted archive is empty"),
            (&good[..700], "it is not a complete tar archive"),
            (&[b's'; 2048], "it is not a complete tar archive"),
        ] {
            assert_eq!(flaw(content, None, None), expected);
            assert_eq!(flaw(content, Some("right"), Some("right")), expected);
        }
        let cut = flaw(&good[..1536], None, None);
        assert_eq!(cut, "the decrypted archive is incomplete");
    }

    #[test]
    fn recognises_a_wrong_passphrase() {
        let wrong = flaw(&archive(b"x"), Some("right"), Some("wrong"));

        assert_eq!(wrong, "the passphrase does not decrypt it");
    }
}
