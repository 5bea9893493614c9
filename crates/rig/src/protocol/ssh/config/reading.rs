//! Evaluates the documents for one host: finds the matching blocks and collects their settings.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use super::file::{Condition, Criterion, Document, IncludePath, Included, Item, Reader, Setting};
use super::key::Key;
use super::proxy::is_user_safe;
use super::tokens::{self, Tokens};
use super::{ConfigWarning, HostQuery, pattern};
use crate::connection::ConnectError;

impl Condition {
    /// Returns whether the condition requests a final pass. `final` takes effect even if an earlier
    /// criterion does not match, because that criterion may match in the final pass.
    fn names_final(&self) -> bool {
        match self {
            Self::Host(_) => false,
            Self::Match(criteria) => criteria.iter().any(|criterion| criterion.name == "final"),
        }
    }
}

/// An arena that keeps per-host includes alive while their settings are borrowed.
#[derive(Default)]
pub(super) struct DocumentArena {
    documents: OnceCell<Vec<Document>>,
    next: OnceCell<Box<Self>>,
}

impl DocumentArena {
    fn keep(&self, documents: Vec<Document>) -> &[Document] {
        let mut free = self;
        while free.documents.get().is_some() {
            free = free.next.get_or_init(Box::default);
        }
        free.documents.get_or_init(|| documents)
    }
}

/// The evaluation state and the settings collected so far.
pub(super) struct Reading<'a> {
    pub(super) query: &'a HostQuery<'a>,
    /// The name to match `Host` patterns against: the alias or, in the final pass, the host name.
    pub(super) host: String,
    pub(super) is_final: bool,
    /// Whether a `Match final` has requested another pass.
    pub(super) wants_final: bool,
    pub(super) warnings: Vec<ConfigWarning>,
    /// The `User` value after token expansion.
    user: Option<String>,
    arena: &'a DocumentArena,
    first: BTreeMap<Key, &'a Setting>,
    identity_files: Vec<&'a Setting>,
    certificate_files: Vec<&'a Setting>,
}

impl<'a> Reading<'a> {
    pub(super) fn new(query: &'a HostQuery<'a>, arena: &'a DocumentArena) -> Self {
        Self {
            query,
            host: query.alias.to_owned(),
            is_final: false,
            wants_final: false,
            warnings: Vec::new(),
            user: None,
            arena,
            first: BTreeMap::new(),
            identity_files: Vec::new(),
            certificate_files: Vec::new(),
        }
    }

    /// Collects the matching settings in file order.
    pub(super) fn pass(&mut self, documents: &'a [Arc<Document>]) -> Result<(), ConnectError> {
        for document in documents {
            self.walk(&document.items, true)?;
        }
        Ok(())
    }

    fn walk(&mut self, items: &'a [Item], outer: bool) -> Result<(), ConnectError> {
        let mut is_active = outer;
        for item in items {
            match item {
                Item::Block(condition) => {
                    self.wants_final |= condition.names_final();
                    is_active = outer && self.applies(condition)?;
                }
                Item::Include(included) => {
                    for one in included {
                        let documents = match one {
                            Included::Files(documents) => documents,
                            Included::Path(path) if is_active => self.include(path)?,
                            Included::Path(_) => continue,
                        };
                        for document in documents {
                            self.walk(&document.items, is_active)?;
                        }
                    }
                }
                Item::Set(setting) if is_active => self.set(setting),
                Item::Set(_) => {}
            }
        }
        Ok(())
    }

    /// Expands an `Include` path with the settings collected so far, and reads the matching files.
    fn include(&self, path: &IncludePath) -> Result<&'a [Document], ConnectError> {
        let host_name = self.host_name()?;
        let expanded = self
            .tokens(&host_name)
            .expand_all(&path.text, tokens::EVERYWHERE)
            .map_err(|reason| path.place.error(reason))?;
        let reader = Reader {
            home: self.query.home,
            world: self.query.world,
        };
        Ok(self.arena.keep(reader.included(path, &expanded)?))
    }

    fn set(&mut self, setting: &'a Setting) {
        let list = match setting.key {
            Key::IdentityFile => &mut self.identity_files,
            Key::CertificateFile => &mut self.certificate_files,
            key => {
                if !self.is_ruled_out(setting) {
                    self.first.entry(key).or_insert(setting);
                }
                return;
            }
        };
        if list.iter().all(|known| known.words != setting.words) {
            list.push(setting);
        }
    }

    /// Returns whether a setting must be ignored, even if its key has no value yet.
    fn is_ruled_out(&self, setting: &Setting) -> bool {
        match setting.key {
            Key::ProxyJump => self.first.contains_key(&Key::ProxyCommand),
            // `ProxyJump none`, unlike a real jump host, does not disable ProxyCommand.
            Key::ProxyCommand => !self.jumps().is_empty(),
            // ssh treats `none` as unset, so a later value applies.
            Key::ConnectTimeout | Key::ServerAliveInterval => setting.is_none(),
            _ => false,
        }
    }

    fn applies(&mut self, condition: &'a Condition) -> Result<bool, ConnectError> {
        let criteria = match condition {
            Condition::Host(patterns) => {
                let patterns = patterns.iter().map(String::as_str);
                return Ok(pattern::list_matches(patterns, &self.host));
            }
            Condition::Match(criteria) => criteria,
        };
        for criterion in criteria {
            if !self.meets(criterion)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn meets(&mut self, criterion: &'a Criterion) -> Result<bool, ConnectError> {
        let lists = |text: &str| pattern::list_matches(criterion.value.split(','), text);
        let in_lower_case = |text: &str| {
            let patterns = criterion.value.to_lowercase();
            pattern::list_matches(patterns.split(','), &text.to_lowercase())
        };
        let is_met = match criterion.name.as_str() {
            "all" => true,
            "canonical" | "final" => self.is_final,
            "host" => in_lower_case(&self.host_name()?),
            "originalhost" => in_lower_case(self.query.alias),
            "user" => lists(self.user()),
            "localuser" => lists(self.query.local_user),
            "tagged" => lists(self.word(Key::Tag).unwrap_or_default()),
            "exec" => {
                let command = self.command(criterion)?;
                match self.query.world.succeeds(&command) {
                    Some(success) => success,
                    None => {
                        return Ok(self.skip(
                            criterion,
                            "runs a command, which requires `--allow-match-exec`",
                        ));
                    }
                }
            }
            _ => return Ok(self.skip(criterion, "is not supported")),
        };
        Ok(is_met != criterion.is_negated)
    }

    /// Records a warning and treats the criterion as not matching, even if it is negated.
    fn skip(&mut self, criterion: &Criterion, why: &str) -> bool {
        let warning = ConfigWarning {
            path: criterion.place.path.to_path_buf(),
            line: criterion.place.line,
            text: format!("`Match {}` {why}: the block is skipped", criterion.name),
        };
        if !self.warnings.contains(&warning) {
            self.warnings.push(warning);
        }
        false
    }

    fn command(&self, criterion: &Criterion) -> Result<String, ConnectError> {
        let host_name = self.host_name()?;
        self.tokens(&host_name)
            .expand(&criterion.value, tokens::EVERYWHERE)
            .map_err(|reason| criterion.place.error(reason))
    }

    /// Returns the name to connect to, based on the settings collected so far.
    pub(super) fn host_name(&self) -> Result<String, ConnectError> {
        if self.is_final {
            return Ok(self.host.clone());
        }
        let Some(setting) = self.setting(Key::HostName) else {
            return Ok(self.query.alias.to_owned());
        };
        let word = setting.words.first().map_or("", String::as_str);
        self.tokens(self.query.alias)
            .expand(word, tokens::HOST_NAME)
            .map_err(|reason| setting.place.error(reason))
    }

    /// Expands the `User` value. During evaluation, `Match user` sees the unexpanded value.
    pub(super) fn expand_user(&mut self, host_name: &str) -> Result<(), ConnectError> {
        let Some(setting) = self
            .setting(Key::User)
            .filter(|_| self.query.user.is_none())
        else {
            return Ok(());
        };
        let written = setting.words.first().map_or("", String::as_str);
        let expanded = self.tokens(host_name).expand_all(written, tokens::USER);
        let user = expanded.map_err(|reason| setting.place.error(reason))?;
        if user != written && (user.is_empty() || !is_user_safe(&user)) {
            let reason = format!("`{written}` expands to `{user}`, which is not a user name");
            return Err(setting.place.error(reason));
        }
        self.user = Some(user);
        Ok(())
    }

    pub(super) fn user(&self) -> &str {
        self.query
            .user
            .or(self.user.as_deref())
            .or_else(|| self.word(Key::User))
            .unwrap_or(self.query.default_user)
    }

    pub(super) fn port(&self) -> u16 {
        let of_file = || self.word(Key::Port)?.parse().ok();
        self.query.port.or_else(of_file).unwrap_or(22)
    }

    /// Returns the token values for the given host name.
    pub(super) fn tokens<'b>(&'b self, host_name: &'b str) -> Tokens<'b> {
        let query = self.query;
        Tokens {
            world: query.world,
            home: query.home,
            local_user: query.local_user,
            local_uid: query.local_uid,
            local_host: query.local_host,
            alias: query.alias,
            host_key_alias: self.word(Key::HostKeyAlias),
            host_name,
            port: self.port(),
            user: self.user(),
            jumps: self.jumps(),
        }
    }

    /// Returns the unparsed ProxyJump value.
    fn jumps(&self) -> &str {
        let setting = self.setting(Key::ProxyJump);
        let setting = setting.filter(|setting| !setting.is_none());
        setting
            .and_then(|setting| setting.words.first())
            .map_or("", String::as_str)
    }

    /// Returns the effective ProxyCommand or ProxyJump setting, if any.
    pub(super) fn proxy(&self) -> Option<&'a Setting> {
        let command = self.setting(Key::ProxyCommand);
        let setting = command.or_else(|| self.setting(Key::ProxyJump));
        setting.filter(|setting| !setting.is_none())
    }

    pub(super) fn setting(&self, key: Key) -> Option<&'a Setting> {
        self.first.get(&key).copied()
    }

    pub(super) fn word(&self, key: Key) -> Option<&'a str> {
        self.setting(key)?.words.first().map(String::as_str)
    }

    /// Returns the value of a boolean keyword, or `usual` if it is unset.
    pub(super) fn flag(&self, key: Key, usual: bool) -> bool {
        // The parser has already validated the value.
        self.word(key).map_or(usual, |word| {
            !(word.eq_ignore_ascii_case("no") || word.eq_ignore_ascii_case("false"))
        })
    }

    pub(super) fn number(&self, key: Key) -> Option<u32> {
        self.word(key)?.parse().ok()
    }

    pub(super) fn identity_files(&self) -> &[&'a Setting] {
        &self.identity_files
    }

    pub(super) fn certificate_files(&self) -> &[&'a Setting] {
        &self.certificate_files
    }
}
