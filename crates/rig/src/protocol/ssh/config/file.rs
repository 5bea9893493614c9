//! Parses ssh_config files into lines, blocks and includes.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::glob::glob;
use super::key::{self, Form, Key};
use super::tokens;
use super::words::{criteria_words, split_keyword, words};
use super::world::World;
use crate::connection::ConnectError;
use crate::sys;

const MAX_FILE_SIZE: usize = 16 << 20;

/// Maximum `Include` nesting depth.
const DEPTH: usize = 16;
/// The system-wide configuration directory.
const SYSTEM: &str = "/etc/ssh";

/// A parsed file.
#[derive(Debug, Default)]
pub(in super::super) struct Document {
    pub(super) items: Vec<Item>,
}

/// A line with a supported keyword.
#[derive(Debug)]
pub(super) enum Item {
    /// The start of a `Host` or `Match` block.
    Block(Condition),
    /// An `Include` directive.
    Include(Vec<Included>),
    Set(Setting),
}

/// One argument of an `Include`.
#[derive(Debug)]
pub(super) enum Included {
    /// Parsed files, if the path does not depend on the host.
    Files(Vec<Document>),
    /// A path with tokens, which is resolved per host.
    Path(IncludePath),
}

/// An `Include` path that contains tokens.
#[derive(Debug)]
pub(super) struct IncludePath {
    /// The unexpanded path.
    pub(super) text: String,
    pub(super) place: Place,
    base: PathBuf,
    depth: usize,
}

/// The condition under which a block applies.
#[derive(Debug)]
pub(super) enum Condition {
    Host(Vec<String>),
    Match(Vec<Criterion>),
}

/// One criterion of a `Match`.
#[derive(Debug)]
pub(super) struct Criterion {
    /// The name, in lowercase.
    pub(super) name: String,
    pub(super) is_negated: bool,
    /// Patterns, or a command.
    pub(super) value: String,
    pub(super) place: Place,
}

/// A keyword with its values.
#[derive(Debug)]
pub(super) struct Setting {
    pub(super) key: Key,
    pub(super) words: Vec<String>,
    pub(super) place: Place,
}

impl Setting {
    /// Returns whether the value is `none`.
    pub(super) fn is_none(&self) -> bool {
        let mut words = self.words.iter();
        words
            .next()
            .is_some_and(|word| word.eq_ignore_ascii_case("none"))
    }
}

/// A source location.
#[derive(Debug, Clone)]
pub(super) struct Place {
    pub(super) path: Arc<Path>,
    pub(super) line: usize,
}

impl Place {
    pub(super) fn error(&self, reason: String) -> ConnectError {
        ConnectError::SshConfig {
            path: self.path.to_path_buf(),
            line: self.line,
            reason,
        }
    }
}

/// Reads and parses ssh_config files.
pub(in super::super) struct Reader<'a> {
    pub(in super::super) home: &'a Path,
    pub(in super::super) world: &'a dyn World,
}

/// The include context of a file.
struct Position<'a> {
    /// The base directory for relative paths.
    base: &'a Path,
    depth: usize,
}

impl Reader<'_> {
    /// Reads a file and its includes. A missing file is treated as empty.
    ///
    /// Like `ssh`, this checks the permissions of the user's file and of included files, but not of
    /// the system-wide file or a file given on the command line.
    pub(in super::super) fn read(&self, path: &Path) -> Result<Document, ConnectError> {
        let own = self.home.join(".ssh");
        let base = if path.starts_with(SYSTEM) {
            Path::new(SYSTEM)
        } else {
            &own
        };
        let position = Position { base, depth: 0 };
        if path == own.join("config") {
            self.check_writers(path)?;
        }
        Ok(self.read_at(path, &position)?.unwrap_or_default())
    }

    fn read_at(
        &self,
        path: &Path,
        position: &Position<'_>,
    ) -> Result<Option<Document>, ConnectError> {
        let text = match textfile::read_lossy(path, MAX_FILE_SIZE) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(source) => {
                return Err(ConnectError::File {
                    path: path.to_owned(),
                    source,
                });
            }
        };
        let shared: Arc<Path> = path.into();
        let place = |line| Place {
            path: Arc::clone(&shared),
            line,
        };
        let mut document = Document::default();
        for (index, line) in text.lines().enumerate() {
            if let Some(item) = self.item(line, place(index + 1), position)? {
                document.items.push(item);
            }
        }
        Ok(Some(document))
    }

    /// Rejects a file that other users can write to, because ssh_config can run commands.
    fn check_writers(&self, path: &Path) -> Result<(), ConnectError> {
        let place = Place {
            path: path.into(),
            line: 1,
        };
        self.write_fault(path)
            .map_or(Ok(()), |fault| Err(place.error(fault)))
    }

    fn write_fault(&self, path: &Path) -> Option<String> {
        let metadata = std::fs::metadata(path).ok().filter(|it| it.is_file())?;
        let us = std::fs::metadata(self.home)
            .ok()
            .map(|home| sys::owner(&home));
        if sys::owner(&metadata) != 0 && us != Some(sys::owner(&metadata)) {
            return Some("this file belongs to another user".to_owned());
        }
        // With per-user groups and umask 002, as on Debian, all of a user's files are
        // group-writable.
        let (mode, group) = (sys::mode(&metadata), sys::group(&metadata));
        let is_own_group = || us.is_some_and(|us| self.world.is_group_of_one(group, us));
        let is_safe = mode & 0o002 == 0 && (mode & 0o020 == 0 || is_own_group());
        (!is_safe).then(|| {
            let path = crate::shell::show([path.display().to_string().as_str()]);
            format!("other users can write to this file; run `chmod go-w {path}`")
        })
    }

    fn item(
        &self,
        line: &str,
        place: Place,
        position: &Position<'_>,
    ) -> Result<Option<Item>, ConnectError> {
        let Some((keyword, rest)) = split_keyword(line) else {
            return Ok(None);
        };
        let keyword = keyword.to_ascii_lowercase();
        let fault = |reason| place.error(reason);
        if let Some((key, form)) = key::find(&keyword) {
            let words = values(form, rest).map_err(fault)?;
            if let Some(reason) = form.fault(&keyword, &words) {
                return Err(fault(reason));
            }
            return Ok(Some(Item::Set(Setting { key, words, place })));
        }
        if !matches!(keyword.as_str(), "host" | "match" | "include") {
            return Ok(None);
        }
        if rest.is_empty() {
            return Err(fault(format!("`{keyword}` needs a value")));
        }
        let words = words(rest).map_err(fault)?;
        if keyword == "match" {
            let criteria = criteria(criteria_words(rest).map_err(fault)?, &place)?;
            return Ok(Some(Item::Block(Condition::Match(criteria))));
        }
        if words.iter().any(String::is_empty) {
            return Err(fault("one of the values is empty".to_owned()));
        }
        Ok(Some(match keyword.as_str() {
            "host" => Item::Block(Condition::Host(words)),
            _ => self.include(&words, &place, position)?,
        }))
    }

    fn include(
        &self,
        words: &[String],
        place: &Place,
        position: &Position<'_>,
    ) -> Result<Item, ConnectError> {
        if position.depth >= DEPTH {
            return Err(place.error(format!("Include is nested more than {DEPTH} levels deep")));
        }
        let inner = Position {
            base: position.base,
            depth: position.depth + 1,
        };
        let included = words.iter().map(|word| {
            if word.contains('%') {
                return Ok(Included::Path(IncludePath {
                    text: word.clone(),
                    place: place.clone(),
                    base: inner.base.to_owned(),
                    depth: inner.depth,
                }));
            }
            let word = tokens::variables(word, self.world).map_err(|why| place.error(why))?;
            self.files(&word, place, &inner).map(Included::Files)
        });
        included.collect::<Result<_, _>>().map(Item::Include)
    }

    /// Reads the files that match an `Include` path after token expansion.
    pub(super) fn included(
        &self,
        path: &IncludePath,
        expanded: &str,
    ) -> Result<Vec<Document>, ConnectError> {
        let position = Position {
            base: &path.base,
            depth: path.depth,
        };
        self.files(expanded, &path.place, &position)
    }

    fn files(
        &self,
        word: &str,
        place: &Place,
        position: &Position<'_>,
    ) -> Result<Vec<Document>, ConnectError> {
        if word.starts_with('~') && position.base == Path::new(SYSTEM) {
            let reason = "`~` is not allowed in system-wide files".to_owned();
            return Err(place.error(reason));
        }
        let path =
            tokens::tilde(word, self.home, self.world).map_err(|reason| place.error(reason))?;
        let mut documents = Vec::new();
        for path in glob(&position.base.join(path)).map_err(|reason| place.error(reason))? {
            self.check_writers(&path)?;
            documents.extend(self.read_at(&path, position)?);
        }
        Ok(documents)
    }
}

/// Splits a line's value into words.
fn values(form: Form, rest: &str) -> Result<Vec<String>, String> {
    let words = words(rest)?;
    Ok(match form {
        // Keep the quotes; the shell removes them.
        Form::Command if words.is_empty() => Vec::new(),
        Form::Command => vec![rest.to_owned()],
        Form::Jumps => {
            let text = rest.split('#').next().unwrap_or_default().trim_end();
            vec![text.trim_matches('"').to_owned()]
        }
        _ => words,
    })
}

fn criteria(words: Vec<String>, place: &Place) -> Result<Vec<Criterion>, ConnectError> {
    let mut criteria: Vec<Criterion> = Vec::new();
    let mut words = words.into_iter();
    while let Some(word) = words.next() {
        let name = word.to_ascii_lowercase();
        let (is_negated, name) = match name.strip_prefix('!') {
            Some(name) => (true, name),
            None => (false, name.as_str()),
        };
        let value = match name {
            "all" => {
                if criteria.len() > 1 || words.len() > 0 {
                    let reason =
                        "`all` must appear alone, or last after `canonical` or `final`".to_owned();
                    return Err(place.error(reason));
                }
                String::new()
            }
            "final" | "canonical" => String::new(),
            name => words
                .next()
                .filter(|value| !value.is_empty())
                .ok_or_else(|| place.error(format!("`Match {name}` needs a value")))?,
        };
        criteria.push(Criterion {
            name: name.to_owned(),
            is_negated,
            value,
            place: place.clone(),
        });
    }
    if criteria.is_empty() {
        return Err(place.error("`match` needs a criterion".to_owned()));
    }
    Ok(criteria)
}
