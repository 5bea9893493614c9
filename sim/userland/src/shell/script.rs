//! Parsed scripts, and a cache that shares them between shells.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use super::parse::{Dialect, Parser, SyntaxError};
use super::tree::Command;

/// The size limit of the cache, in bytes of source.
const MOST_BYTES: usize = 4 << 20;

/// A script, parsed up to its first syntax error.
#[derive(Debug)]
pub(super) struct Script {
    /// The commands before any syntax error.
    pub(super) commands: Vec<Command>,
    /// The error that stopped the parser, if any.
    pub(super) error: Option<SyntaxError>,
    /// The number of source bytes that the commands span.
    pub(super) length: usize,
    /// The line number after the last command.
    pub(super) line: u32,
    /// If the input ends inside a here-document: the number of commands before the unfinished one, their
    /// length in bytes, and the next line number.
    pub(super) whole: Option<(usize, usize, u32)>,
}

type Key = (Dialect, u32, Arc<str>);

/// The cache of parsed scripts.
#[derive(Debug, Default)]
struct Scripts {
    kept: BTreeMap<Key, Arc<Script>>,
    bytes: usize,
}

thread_local! {
    /// Thousands of hosts on one thread receive the same scripts.
    static SCRIPTS: RefCell<Scripts> = RefCell::default();
}

/// Parses a script, or returns the cached result.
pub(super) fn parsed(text: &str, first_line: u32, dialect: Dialect) -> Arc<Script> {
    let key = (dialect, first_line, Arc::from(text));
    let kept = SCRIPTS.with_borrow(|scripts| scripts.kept.get(&key).cloned());
    kept.unwrap_or_else(|| {
        let script = Arc::new(parse(text, first_line, dialect));
        SCRIPTS.with_borrow_mut(|scripts| scripts.keep(key, Arc::clone(&script)));
        script
    })
}

impl Scripts {
    /// Inserts a script, first clearing the cache if it is over its limit.
    fn keep(&mut self, key: Key, script: Arc<Script>) {
        if self.bytes > MOST_BYTES {
            self.kept.clear();
            self.bytes = 0;
        }
        self.bytes += key.2.len() + 256;
        self.kept.insert(key, script);
    }
}

/// Parses a script up to its end or its first syntax error.
pub(super) fn parse(text: &str, first_line: u32, dialect: Dialect) -> Script {
    let mut parser = Parser::new(text, first_line, dialect);
    let mut script = Script {
        commands: Vec::new(),
        error: None,
        length: 0,
        line: first_line,
        whole: None,
    };
    loop {
        match parser.next_command() {
            Ok(Some(command)) => {
                if parser.here_ended_early() && script.whole.is_none() {
                    script.whole = Some((script.commands.len(), script.length, script.line));
                }
                script.commands.push(command);
                script.length = parser.position();
                script.line = parser.line();
            }
            Ok(None) => {
                script.length = parser.position();
                script.line = parser.line();
                return script;
            }
            Err(error) => {
                script.error = Some(error);
                return script;
            }
        }
    }
}
