//! Typed access to the document tree. Type mismatches are recorded as problems.
//!
//! Each field determines the type of its scalar. Keys that no decoder reads are reported as
//! unknown.

use std::cell::RefCell;
use std::collections::{HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use secrecy::SecretString;

use crate::decoding::content::Content;
use crate::decoding::substitute::is_emptied;
use crate::decoding::world::{MAX_FILE_SIZE, MAX_SETTING_SIZE, World, expand};
use crate::diagnostics::code::Code;
use crate::diagnostics::diagnostic::unknown;
use crate::diagnostics::problem::{Problem, Problems};
use crate::diagnostics::secret;
use crate::parsing::flags::{FlagError, Flags};
use crate::schema::Block;
use crate::schema::Stack;
use crate::schema::suggest;
use crate::text::expression::{uses_default, without_variables};
use crate::text::node::{self, Entry, Kind, Node, Scalar, Style};
use crate::text::scalar;
use crate::text::shown::{nearest, one_of, quoted, quoted_path};
use crate::text::source::Span;

/// State shared by all decoders of a document.
pub(crate) struct Context<'a> {
    pub(crate) world: &'a dyn World,
    pub(crate) problems: &'a Problems,
    /// The spans that contain secrets.
    secrets: HashSet<Span>,
    /// Whether unknown keys are ignored, as in older releases.
    ignores_unknown: bool,
    /// The software that the document asks for.
    stack: Stack,
    /// The paths of the unknown keys found so far.
    unknown: RefCell<Vec<String>>,
    /// The directory of the document, for hints only.
    directory: &'a Path,
    /// Whether the command needs the content of the sources of `files`.
    reads_sources: bool,
    /// The sources of `files` that were read so far. `None` if that has failed.
    contents: RefCell<HashMap<PathBuf, Option<Arc<Content>>>>,
}

impl<'a> Context<'a> {
    pub(crate) fn new(world: &'a dyn World, problems: &'a Problems, secrets: &[Span]) -> Self {
        let secrets = secrets.iter().copied().collect();
        Self {
            world,
            problems,
            secrets,
            ignores_unknown: false,
            stack: Stack::Mke,
            unknown: RefCell::default(),
            directory: Path::new(""),
            reads_sources: true,
            contents: RefCell::default(),
        }
    }

    /// Sets the file that the document was read from.
    pub(crate) fn in_file(mut self, name: &'a str) -> Self {
        self.directory = Path::new(name).parent().unwrap_or(self.directory);
        self
    }

    /// Returns the paths of the unknown keys found so far.
    pub(crate) fn unknown(&self) -> Vec<String> {
        self.unknown.borrow().clone()
    }

    /// Sets whether the entries of `files` with `src` are loaded, or left out.
    pub(crate) fn reading_sources(mut self, reads: bool) -> Self {
        self.reads_sources = reads;
        self
    }

    /// Rejects the keys that need more than `stack`.
    pub(crate) fn for_stack(mut self, stack: Stack) -> Self {
        self.stack = stack;
        self
    }

    /// Sets whether unknown keys cause a warning instead of an error.
    pub(crate) fn ignoring_unknown(mut self, ignores: bool) -> Self {
        self.ignores_unknown = ignores;
        self
    }
}

/// A value in the document, with its path.
#[derive(Clone)]
pub(crate) struct Value<'c> {
    cx: &'c Context<'c>,
    node: &'c Node,
    key: Span,
    path: String,
    is_shared: bool,
}

/// A mapping that is decoded key by key and checked against its schema block. Reading a key that is
/// not in the schema, or skipping a key that is, fails a debug assertion.
pub(crate) struct Fields<'c> {
    block: &'static Block,
    cx: &'c Context<'c>,
    entries: &'c [Entry],
    key: Span,
    path: String,
    is_shared: bool,
    asked: Vec<&'static str>,
}

impl<'c> Value<'c> {
    pub(crate) fn root(cx: &'c Context<'c>, node: &'c Node) -> Self {
        let start = node.span.start;
        let key = Span { start, end: start };
        Self {
            cx,
            node,
            key,
            path: String::new(),
            is_shared: false,
        }
    }

    pub(crate) fn path(&self) -> &str {
        &self.path
    }

    /// Marks the value as shared defaults, in which per-block keys are not allowed.
    pub(crate) fn shared(&self) -> Self {
        Self {
            is_shared: true,
            ..self.clone()
        }
    }

    /// Marks the value as a regular block, even if it is nested in shared defaults.
    pub(crate) fn whole(&self) -> Self {
        Self {
            is_shared: false,
            ..self.clone()
        }
    }

    pub(crate) fn is_null(&self) -> bool {
        self.node.is_null()
    }

    /// Builds an error for this value without recording it.
    pub(crate) fn wrong(&self, code: Code, message: impl Into<String>) -> Problem {
        Problem::error(code, self.span(), message).path(&self.path)
    }

    /// Returns the span to underline: the value if it is a non-empty scalar, otherwise the key.
    fn span(&self) -> Span {
        let is_scalar = self.node.scalar().is_some() && self.node.span.start < self.node.span.end;
        if is_scalar { self.node.span } else { self.key }
    }

    /// Records a problem.
    pub(crate) fn add(&self, problem: Problem) {
        self.cx.problems.add(problem);
    }

    /// Records an error for this value.
    pub(crate) fn error(&self, code: Code, message: impl Into<String>) {
        self.add(self.wrong(code, message));
    }

    /// Builds an error for the key without recording it.
    pub(crate) fn wrong_key(&self, code: Code, message: impl Into<String>) -> Problem {
        Problem::error(code, self.key, message).path(&self.path)
    }

    /// Builds a warning for the key without recording it.
    pub(crate) fn warning_key(&self, code: Code, message: impl Into<String>) -> Problem {
        Problem::warning(code, self.key, message).path(&self.path)
    }

    /// Builds a warning for this value without recording it.
    pub(crate) fn warning(&self, code: Code, message: impl Into<String>) -> Problem {
        Problem::warning(code, self.span(), message).path(&self.path)
    }

    /// Formats the value for a message: as written in the file, with secrets redacted.
    pub(crate) fn shown(&self) -> String {
        let is_secret = self.cx.secrets.contains(&self.node.span);
        match self.node.scalar() {
            Some(_) if is_secret => secret::REDACTED.to_owned(),
            Some(Scalar { text, written, .. }) => quoted(written.as_ref().unwrap_or(text)),
            None => self.node.describe().to_owned(),
        }
    }

    fn expected<T>(&self, code: Code, what: &str) -> Option<T> {
        let found = match self.node.scalar() {
            Some(_) if !self.node.is_null() => self.shown(),
            Some(_) | None => self.node.describe().to_owned(),
        };
        let mut problem = self.wrong(code, format!("expected {what}, found {found}"));
        if let Some(Scalar {
            style: Style::Quoted,
            ..
        }) = self.node.scalar()
            && what != "a mapping"
        {
            problem = problem.hint("remove the quotes around a number or boolean");
        }
        self.add(problem);
        None
    }

    /// Decodes a scalar as a string, without type resolution.
    pub(crate) fn text(&self) -> Option<String> {
        match &self.node.kind {
            Kind::Scalar(_) if self.node.is_null() => self.expected(Code::WrongType, "a text"),
            Kind::Scalar(scalar) => Some(scalar.text.clone()),
            Kind::List(_) | Kind::Map(_) => self.expected(Code::WrongType, "a text"),
        }
    }

    /// Decodes a string that must not appear in any output.
    pub(crate) fn secret(&self) -> Option<SecretString> {
        self.text().map(SecretString::from)
    }

    /// Decodes a password or a user name, without a final line end.
    pub(crate) fn credential(&self) -> Option<SecretString> {
        self.text()
            .map(|text| secret::without_line_end(&text).into())
    }

    /// Parses a string using `read`. `what` names the expected format in the error message.
    pub(crate) fn parsed<T>(&self, what: &str, read: impl FnOnce(&str) -> Option<T>) -> Option<T> {
        let text = self.text()?;
        let value = read(&text);
        if value.is_none() {
            let found = self.shown();
            self.error(Code::WrongType, format!("expected {what}, found {found}"));
        }
        value
    }

    pub(crate) fn boolean(&self) -> Option<bool> {
        let value = self.unquoted().and_then(scalar::boolean);
        value.or_else(|| self.expected(Code::WrongType, "`true` or `false`"))
    }

    /// Decodes an integer in the range `least..=most`.
    pub(crate) fn number<T>(&self, least: T, most: T) -> Option<T>
    where
        T: Copy + Into<i128> + TryFrom<i128>,
    {
        let (low, high) = (least.into(), most.into());
        let number = self
            .unquoted()
            .and_then(scalar::integer)
            .filter(|number| (low..=high).contains(number))
            .and_then(|number| T::try_from(number).ok());
        let what = || format!("a whole number between {low} and {high}");
        number.or_else(|| self.expected(Code::Number, &what()))
    }

    pub(crate) fn port(&self) -> Option<u16> {
        self.number(1, u16::MAX)
    }

    /// Returns the text of a scalar that may be interpreted as a non-string type: an unquoted
    /// scalar, or the result of variable substitution.
    fn unquoted(&self) -> Option<&'c str> {
        let scalar = self.node.scalar()?;
        let is_text = scalar.style == Style::Quoted && scalar.written.is_none();
        (!is_text).then_some(scalar.text.as_str())
    }

    /// Decodes a keyword by looking it up in `words`.
    pub(crate) fn one_of<T: Copy>(&self, what: &str, words: &[(&str, T)]) -> Option<T> {
        let text = self.text()?;
        if let Some((_, value)) = words.iter().find(|(word, _)| *word == text) {
            return Some(*value);
        }
        let names: Vec<&str> = words.iter().map(|(word, _)| *word).collect();
        let hint = match nearest(&text, &names) {
            Some(name) => format!("did you mean `{name}`?"),
            None => format!("use {}", one_of(&names)),
        };
        let message = format!("{} is not {what}", self.shown());
        self.add(self.wrong(Code::NotAChoice, message).hint(hint));
        None
    }

    /// Decodes a path on the local machine, expanding `~`.
    pub(crate) fn local_path(&self) -> Option<PathBuf> {
        let text = self.text()?;
        match expand(&text, self.cx.world) {
            Ok(path) => Some(path),
            Err(why) => {
                self.error(Code::HomeDirectory, why);
                None
            }
        }
    }

    /// Formats the value as an absolute path for a message. Environment variables are not expanded.
    fn full_path(&self) -> String {
        let scalar = self.node.scalar();
        let is_secret = self.cx.secrets.contains(&self.node.span);
        let Some(Scalar { text, written, .. }) = scalar.filter(|_| !is_secret) else {
            return self.shown();
        };
        let text = written.as_ref().unwrap_or(text);
        let path = expand(text, self.cx.world).unwrap_or_else(|_| PathBuf::from(text));
        let full: PathBuf = self
            .cx
            .world
            .current_dir()
            .join(path)
            .components()
            .collect();
        quoted_path(&full.display().to_string())
    }

    /// Warns if a private key file is accessible to its group or to other users.
    pub(crate) fn check_private(&self, path: &Path) {
        let full = self.cx.world.current_dir().join(path);
        let Some(mode) = self.cx.world.mode(&full) else {
            return;
        };
        let who = match (mode & 0o007 != 0, mode & 0o070 != 0) {
            (true, _) => "everybody",
            (false, true) => "its group",
            (false, false) => return,
        };
        let shown = self.full_path();
        let message = format!("the private key {shown} is accessible to {who} on this machine");
        let name = shown.trim_matches('`');
        let is_plain = |c: char| c.is_alphanumeric() || "/._-".contains(c);
        let hint = match name.chars().all(is_plain) {
            true => format!("chmod 600 {name}"),
            false => format!("chmod 600 '{}'", name.replace('\'', r"'\''")),
        };
        self.add(self.warning(Code::KeyFileMode, message).hint(hint));
    }

    /// Returns the literal text in the file, excluding the values of environment variables.
    fn literal(&self) -> String {
        let scalar = self.node.scalar();
        scalar.map_or_else(String::new, |scalar| match &scalar.written {
            None => scalar.text.clone(),
            Some(written) => without_variables(written),
        })
    }

    /// Warns if a secret is stored in the file as plain text.
    pub(crate) fn check_plain_secret(&self, variable: &str) {
        if self.literal().is_empty() {
            return;
        }
        let scalar = self.node.scalar();
        let how = match scalar.and_then(|scalar| scalar.written.as_ref()) {
            None => "plain text",
            Some(written) if uses_default(written) => "the default of a variable",
            Some(_) => return,
        };
        let message = format!("the file contains a password as {how}");
        let hint = format!("write `${{{variable}}}`, and set the variable");
        self.add(self.warning(Code::PlainPassword, message).hint(hint));
    }

    /// Rejects a value that expands to nothing because a variable is empty. CI pipelines set
    /// missing secrets to an empty string.
    fn check_emptied(&self) {
        let written = self.node.scalar().and_then(|it| it.written.as_ref());
        if written.is_some_and(|text| is_emptied(text, self.cx.world)) {
            let problem = self.wrong(Code::VariableNotSet, "the environment variable is empty");
            self.add(problem.hint("set a value, or remove the key"));
        }
    }

    /// Reads the file that the value refers to, and returns its path and content.
    pub(crate) fn file(&self) -> Option<(PathBuf, Vec<u8>)> {
        let path = self.local_path()?;
        let content = self.read(&path, MAX_SETTING_SIZE)?;
        Some((path, content))
    }

    /// Like [`Self::file`], for a file that many hosts may share. Each path is read, and reported,
    /// only once. Returns `None` if the command does not need the content.
    pub(crate) fn content(&self) -> Option<(PathBuf, Arc<Content>)> {
        let path = self.local_path()?;
        let mut contents = self.cx.contents.borrow_mut();
        let read = || {
            let world = self.cx.world;
            let full = world.current_dir().join(&path);
            let is_executable = world.mode(&full).is_some_and(|mode| mode & 0o100 != 0);
            if !self.cx.reads_sources && world.exists(&full) {
                return None;
            }
            Some(Content::new(
                self.read(&path, MAX_FILE_SIZE)?,
                is_executable,
            ))
        };
        let known = contents.entry(path.clone());
        let content = known.or_insert_with(|| read().map(Arc::new)).clone()?;
        Some((path, content))
    }

    fn read(&self, path: &Path, limit: usize) -> Option<Vec<u8>> {
        let full = self.cx.world.current_dir().join(path);
        match self.cx.world.read(&full) {
            Ok(content) if content.len() > limit => {
                let limit = limit >> 20;
                let message = format!("{} is larger than {limit} MiB", self.full_path());
                let problem = self.wrong(Code::FileTooLarge, message);
                self.add(problem.hint("choose another file"));
                None
            }
            Ok(content) => Some(content),
            Err(error) => {
                let why = match error.kind() {
                    std::io::ErrorKind::NotFound => "there is no such file".to_owned(),
                    _ => error.to_string(),
                };
                let message = format!("cannot read {}: {why}", self.full_path());
                let hint = self.unreadable_hint(path, &full);
                self.add(self.wrong(Code::FileUnreadable, message).hint(hint));
                None
            }
        }
    }

    /// Returns the hint for a `path` that resolves to `full` and cannot be read.
    fn unreadable_hint(&self, path: &Path, full: &Path) -> &'static str {
        let world = self.cx.world;
        let beside = world.current_dir().join(self.cx.directory).join(path);
        if path.to_string_lossy().contains(['*', '?']) {
            "patterns are not expanded: name one file"
        } else if !path.is_relative() {
            "correct the path, or its permissions"
        } else if !world.exists(full) && world.exists(&beside) {
            "the file is next to the configuration, but relative paths start from the working \
             directory: change to the directory of the configuration, or use an absolute path"
        } else {
            "relative paths start from the directory that launchpad runs in"
        }
    }

    /// Like [`Self::file`], but decodes the content as text.
    pub(crate) fn text_file(&self) -> Option<(PathBuf, SecretString)> {
        let (path, content) = self.file()?;
        match textfile::decode(&content) {
            Ok(text) if !text.contains('\0') => Some((path, SecretString::from(text))),
            _ => {
                let message = format!("{} is not a text file", self.full_path());
                let problem = self.wrong(Code::FileNotText, message);
                self.add(problem.hint("use a UTF-8 text file, such as PEM or TOML"));
                None
            }
        }
    }

    pub(crate) fn list(&self) -> Vec<Self> {
        let Kind::List(items) = &self.node.kind else {
            let hint = "start each item with `- `";
            let message = format!("expected a list, found {}", self.node.describe());
            self.add(self.wrong(Code::WrongType, message).hint(hint));
            return Vec::new();
        };
        let item = |(index, node): (usize, &'c Node)| Self {
            cx: self.cx,
            node,
            key: node.span,
            path: node::item_path(&self.path, index),
            is_shared: false,
        };
        items.iter().enumerate().map(item).collect()
    }

    /// Decodes a list of strings.
    pub(crate) fn texts(&self) -> Vec<String> {
        self.list().iter().filter_map(Self::text).collect()
    }

    pub(crate) fn flags(&self) -> Flags {
        let mut flags = Flags::default();
        for item in self.list() {
            let Some(text) = item.text() else { continue };
            if let Err(error) = flags.push(&text) {
                let message = format!("{} is not a flag: {error}", item.shown());
                let problem = item.wrong(Code::Flag, message);
                item.add(match error {
                    FlagError::BarePem => problem.hint(
                        "put the value in quotes, or set `caCertPath`, `certPath` and `keyPath`",
                    ),
                    FlagError::NoDash | FlagError::OpenQuote => problem,
                });
            }
            let literal = item.literal();
            if secret::is_plain_flag(&literal) {
                let name = literal.trim_start_matches(['-', '"', '\'']);
                let end = name.find(|c: char| !c.is_ascii_alphanumeric() && c != '-');
                let name = name.get(..end.unwrap_or(name.len())).unwrap_or(name);
                item.check_plain_secret(&name.replace('-', "_").to_uppercase());
            }
        }
        flags
    }

    /// Decodes a mapping whose keys are defined by `block`.
    pub(crate) fn fields(&self, block: &'static Block) -> Option<Fields<'c>> {
        Some(Fields {
            block,
            cx: self.cx,
            entries: self.mapping()?,
            key: self.key,
            path: self.path.clone(),
            is_shared: self.is_shared,
            asked: Vec::new(),
        })
    }

    /// Returns the entries of a mapping with arbitrary keys.
    pub(crate) fn entries(&self) -> Vec<(String, Self)> {
        let entries = self.mapping().unwrap_or_default().iter();
        let entry = |entry: &'c Entry| (entry.key.clone(), self.below(entry));
        entries.map(entry).collect()
    }

    fn mapping(&self) -> Option<&'c [Entry]> {
        match &self.node.kind {
            Kind::Map(entries) => Some(entries),
            Kind::Scalar(_) | Kind::List(_) => self.expected(Code::WrongType, "a mapping"),
        }
    }

    fn below(&self, entry: &'c Entry) -> Self {
        Self {
            cx: self.cx,
            node: &entry.value,
            key: entry.key_span,
            path: node::key_path(&self.path, &entry.key),
            is_shared: false,
        }
    }

    pub(crate) fn json(&self) -> serde_json::Value {
        json(self.node)
    }

    pub(crate) fn is_quoted(&self) -> bool {
        self.node
            .scalar()
            .is_some_and(|one| one.style == Style::Quoted)
    }

    pub(crate) fn has_variables(&self) -> bool {
        self.node.scalar().is_some_and(|one| one.written.is_some())
    }

    pub(crate) fn needs_secrets(&self) -> bool {
        self.cx.world.needs_secrets()
    }

    /// Returns whether the value is the path of a file that does not exist. Reports nothing.
    pub(crate) fn is_missing_file(&self) -> bool {
        let world = self.cx.world;
        let scalar = self.node.scalar().filter(|one| !one.text.is_empty());
        let path = scalar.and_then(|one| expand(&one.text, world).ok());
        path.is_some_and(|path| !world.exists(&world.current_dir().join(path)))
    }

    pub(crate) fn is_scalar(&self) -> bool {
        self.node.scalar().is_some()
    }
}

/// Converts a tree to JSON.
pub(crate) fn json(node: &Node) -> serde_json::Value {
    match &node.kind {
        Kind::Scalar(scalar) => scalar::json(scalar),
        Kind::List(items) => items.iter().map(json).collect(),
        Kind::Map(entries) => {
            let each = |entry: &Entry| (entry.key.clone(), json(&entry.value));
            serde_json::Value::Object(entries.iter().map(each).collect())
        }
    }
}

impl<'c> Fields<'c> {
    fn value(&self, entry: &'c Entry) -> Value<'c> {
        Value {
            cx: self.cx,
            node: &entry.value,
            key: entry.key_span,
            path: node::key_path(&self.path, &entry.key),
            is_shared: self.is_shared,
        }
    }

    /// Returns whether the mapping holds defaults for several blocks.
    pub(crate) fn is_shared(&self) -> bool {
        self.is_shared
    }

    /// Returns whether `key` is a per-block key that appears in shared defaults.
    fn is_own(&self, key: &str) -> bool {
        let known = self.block.key(key).filter(|_| self.is_shared);
        known.is_some_and(|key| key.is_own)
    }

    /// Returns the value of a key, even if it is null.
    pub(crate) fn given(&mut self, key: &'static str) -> Option<Value<'c>> {
        debug_assert!(
            self.block.key(key).is_some(),
            "`{key}` is not described in block `{}`",
            self.block.name
        );
        self.asked.push(key);
        let entry = self.entries.iter().find(|entry| entry.key == key)?;
        if self.is_newer(key) || self.is_own(key) {
            return None;
        }
        let value = self.value(entry);
        let needs = self.block.key(key).map_or(Stack::Swarm, |key| key.needs);
        if !self.cx.stack.has(needs) && !value.is_null() {
            let (reason, hint) = if needs == Stack::Mcr {
                (
                    "requires `spec.mcr.channel`",
                    "remove it: without a channel, launchpad never upgrades or removes an engine",
                )
            } else {
                (
                    "does not apply to `kind: swarm`",
                    "remove it, or change `kind`",
                )
            };
            // No decoder marks the secrets in this value.
            self.cx.problems.hide_all(&entry.value);
            let problem = value.wrong_key(Code::NotForKind, format!("`{key}` {reason}"));
            value.add(problem.hint(hint));
            return None;
        }
        Some(value)
    }

    /// Returns the software that the document asks for.
    pub(crate) fn stack(&self) -> Stack {
        self.cx.stack
    }

    /// Like [`Self::require`], but the key is optional with `kind: swarm`.
    pub(crate) fn require_for_mke(&mut self, key: &'static str, hint: &str) -> Option<Value<'c>> {
        if self.cx.stack.has(Stack::Mke) {
            self.require(key, hint)
        } else {
            self.take(key)
        }
    }

    /// Returns whether `key` was added after the document's format, and so counts as unknown.
    fn is_newer(&self, key: &str) -> bool {
        let known = self.block.key(key).filter(|_| self.cx.ignores_unknown);
        known.is_some_and(|key| key.is_newer)
    }

    /// Returns the value of a key if it is present and not null.
    pub(crate) fn take(&mut self, key: &'static str) -> Option<Value<'c>> {
        self.given(key).filter(|value| !value.is_null())
    }

    /// Like [`Self::take`], but rejects a value whose environment variable is empty.
    pub(crate) fn take_filled(&mut self, key: &'static str) -> Option<Value<'c>> {
        let value = self.given(key)?;
        value.check_emptied();
        Some(value).filter(|value| !value.is_null())
    }

    /// Returns the value of a required key, or reports that it is missing.
    pub(crate) fn require(&mut self, key: &'static str, hint: &str) -> Option<Value<'c>> {
        let given = self.given(key);
        if self.is_own(key) {
            return None;
        }
        if given.as_ref().is_none_or(Value::is_null) {
            self.missing(key, given.map(|value| value.key), hint);
            return None;
        }
        given
    }

    /// Reports a missing or empty key.
    fn missing(&self, key: &str, at: Option<Span>, hint: &str) {
        let path = node::key_path(&self.path, key);
        let (code, what) = match at {
            Some(_) => (Code::EmptyKey, "empty"),
            None => (Code::MissingKey, "missing"),
        };
        let message = format!("`{path}` is {what}");
        let problem = Problem::error(code, at.unwrap_or(self.key), message);
        self.cx.problems.add(problem.path(path).hint(hint));
    }

    /// Returns the string value of a key if it is present and not empty.
    pub(crate) fn text(&mut self, key: &'static str) -> Option<String> {
        self.take(key)?.text().filter(|text| !text.is_empty())
    }

    /// Returns the string value of a required key, which must not be empty.
    pub(crate) fn required_text(&mut self, key: &'static str, hint: &str) -> Option<String> {
        let value = self.require(key, hint)?;
        let text = value.text()?;
        if text.is_empty() {
            self.missing(key, Some(value.key), hint);
            return None;
        }
        Some(text)
    }

    /// Returns the value of a boolean key, which defaults to `false`.
    pub(crate) fn switch(&mut self, key: &'static str) -> bool {
        self.take(key).and_then(|value| value.boolean()) == Some(true)
    }

    /// Records an error for the mapping itself.
    pub(crate) fn error(&self, code: Code, message: impl Into<String>, hint: &str) {
        let problem = Problem::error(code, self.key, message).path(&self.path);
        self.cx.problems.add(problem.hint(hint));
    }

    /// Reports unknown keys.
    pub(crate) fn finish(self) {
        let missed = self.block.keys.iter().map(|key| key.name);
        let missed: Vec<&str> = missed.filter(|name| !self.asked.contains(name)).collect();
        debug_assert!(
            missed.is_empty(),
            "nobody reads {missed:?} of block `{}`",
            self.block.name
        );
        for entry in self.entries {
            let is_newer = self.is_newer(&entry.key);
            let is_own = self.is_own(&entry.key);
            if self.block.key(&entry.key).is_some() && !is_newer && !is_own {
                continue;
            }
            let former = suggest::former(self.block, &entry.key);
            if former.is_none() {
                // Redact the value: the key may be the misspelled name of a secret.
                self.cx.problems.hide_all(&entry.value);
            }
            let path = node::key_path(&self.path, &entry.key);
            self.cx.unknown.borrow_mut().push(path.clone());
            let code = match former {
                _ if self.cx.ignores_unknown => Code::IgnoredKey,
                Some(_) => Code::OlderKey,
                None => Code::UnknownKey,
            };
            self.cx.problems.add_with(code.severity(), || {
                let mut message = unknown("key", &entry.key);
                if self.cx.ignores_unknown {
                    message += ": it is ignored, as in earlier versions";
                }
                let hint = if is_newer {
                    Some(format!(
                        "it works with `apiVersion: {}`",
                        crate::text::CURRENT
                    ))
                } else if is_own {
                    Some("this is a per-host setting: set it in `spec.hosts`".to_owned())
                } else {
                    suggest::hint(self.block, &self.path, &entry.key)
                };
                Problem {
                    severity: code.severity(),
                    hint,
                    ..Problem::error(code, entry.key_span, message).path(path)
                }
            });
        }
    }
}
