//! The loading pipeline: parse, migrate, substitute, decode, validate.
//!
//! All problems in a document are collected. Loading stops early only if an error makes the later
//! stages meaningless.

use std::sync::{Arc, OnceLock};

use crate::decoding::decode::{Context, Value};
use crate::decoding::defaults;
use crate::decoding::embedded::Embedded;
use crate::decoding::substitute::substitute;
use crate::decoding::world::World;
use crate::diagnostics::code::Code;
use crate::diagnostics::diagnostic::{Diagnostic, Diagnostics, tell};
use crate::diagnostics::problem::Problems;
use crate::diagnostics::secret;
use crate::migration::api::{self, Version};
use crate::migration::read::{failed, read};
use crate::migration::{Migrated, Paths, Purpose, migrate, migrate_text, warnings};
use crate::model::config::{Config, Document};
use crate::model::mcr::{self, Mcr};
use crate::model::mke;
use crate::model::partial;
use crate::parsing::encoding;
use crate::schema::{self, Stack};
use crate::text::node::{Kind, Node};
use crate::text::source::{SIMULATED, Source, Span};
use crate::validation::reads::Reads;
use crate::validation::validate;

/// A successfully loaded configuration and its warnings.
#[derive(Debug, Clone)]
pub struct Loaded {
    pub config: Config,
    pub warnings: Vec<Diagnostic>,
    /// The number of errors in sections that the command does not use. The invalid values are left
    /// out of the configuration.
    pub unread_errors: usize,
}

/// Loads and validates a complete configuration.
///
/// # Errors
///
/// Returns all problems in the document if at least one is an error.
pub fn load(source: Source, world: &dyn World) -> Result<Loaded, Diagnostics> {
    load_for(source, world, Reads::Everything)
}

/// Loads a configuration for a command that uses only some sections.
///
/// # Errors
///
/// Returns all problems in the document if a section that the command uses has an error.
pub fn load_for(source: Source, world: &dyn World, reads: Reads) -> Result<Loaded, Diagnostics> {
    let text = encoding::decode(source).map_err(|problem| vec![*problem])?;
    let problems = Problems::default();
    if text.text.starts_with(SIMULATED) {
        problems.ignore_codes(&[Code::HostKey, Code::PlainPassword]);
    }
    let (mut root, version) = read(&text, &problems)?;
    let (mut paths, mut keeps_engine) = (None, false);
    let kind = match version {
        Version::Unknown => return Err(failed(problems, &text, &root)),
        Version::Current => {
            let kind = api::kind(&root, &problems);
            substitute(&mut root, &text, world, &problems);
            kind
        }
        Version::Older(form) => {
            let old = Paths::of(&root);
            if form.has_variables {
                substitute(&mut root, &text, world, &problems);
            }
            let place = root.field("apiVersion").map(|entry| entry.value.span);
            let place = place.unwrap_or_else(|| start_of(&root));
            let before = secret::spans(&root);
            before.into_iter().for_each(|span| problems.hide(span));
            let done = migrate(&mut root, form, Purpose::Load);
            keeps_engine = done.keeps_engine;
            for problem in warnings(&done.changes, form, &old, place, &text) {
                problems.add(problem);
            }
            paths = Some(old);
            api::kind(&root, &problems)
        }
    };
    let ignores_unknown = matches!(version, Version::Older(form) if form.ignores_unknown);
    if !ignores_unknown && let Err(problem) = defaults::spread(&mut root) {
        problems.add(*problem);
    }
    let secrets = schema::secrets::spans(&root);
    let stack = Stack::of(&root);
    let partial = {
        let cx = Context::new(world, &problems, &secrets).in_file(&text.name);
        let cx = cx.ignoring_unknown(ignores_unknown).for_stack(stack);
        let cx = cx.reading_sources(reads.has_sources());
        let mut partial = partial::decode(&Value::root(&cx, &root));
        let mcr = partial.as_mut().and_then(|partial| partial.mcr.as_mut());
        if let Some(channel) = mcr.and_then(Mcr::channel_mut) {
            channel.keeps_engine = keeps_engine;
        }
        partial.inspect(|partial| validate::check(partial, &root, &problems, world))
    };
    let mut unread = Vec::new();
    // Never silently omit a host that could not be decoded.
    if partial
        .as_ref()
        .is_some_and(|partial| partial.has_all_hosts)
    {
        unread = problems.take_errors(|problem| reads.has(problem, &root, &secrets));
        if problems.has_errors() {
            unread.drain(..).for_each(|problem| problems.add(problem));
        }
    }
    if matches!(version, Version::Older(form) if !form.has_variables) {
        let (migrate, _) = text.migration();
        let hint =
            format!("variables require mke/v1.1 or newer: run `{migrate}`, then use one here");
        problems.replace_hint(Code::PlainPassword, &hint);
    }
    if let Some(paths) = &paths {
        let new = Paths::of(&root);
        problems.rewrite_paths(|span| Some((new.at(span)?, paths.at(span)?)));
    }
    let partial = partial.filter(|_| !problems.has_errors());
    let complete = partial.and_then(|partial| {
        let mke = if stack.has(Stack::Mke) {
            Some(partial.mke.or_else(|| unset(world, stack, mke::decode))?)
        } else {
            None
        };
        Some((
            partial.mcr.or_else(|| unset(world, stack, mcr::decode))?,
            mke,
            kind?,
            partial.name,
            partial.hosts,
            partial.msr,
            (
                partial.cluster,
                partial.update,
                partial.data,
                partial.backup,
            ),
        ))
    });
    let Some((mcr, mke, kind, name, hosts, msr, (cluster, update, data, backup))) = complete else {
        return Err(tell(problems.finish(), &text, &secrets));
    };
    let findings = problems.finish();
    let hidden = [findings.hidden.as_slice(), &secrets].concat();
    let warnings = tell(findings, &text, &secrets).items;
    let embedded = Embedded::find(&root, world);
    let document = Arc::new(Document {
        text,
        kept_flags: world.kept_flags(),
        root,
        hidden,
        embedded,
        known_secrets: OnceLock::new(),
    });
    let config = Config {
        name,
        kind,
        hosts,
        mcr,
        mke,
        msr,
        cluster,
        update,
        data,
        backup,
        document,
        added_secrets: Vec::new(),
    };
    Ok(Loaded {
        config,
        warnings,
        unread_errors: unread.len(),
    })
}

/// Migrates a document to the current API version, without expanding variables.
///
/// # Errors
///
/// Fails if the document cannot be parsed.
pub fn migrated(source: Source, world: &dyn World) -> Result<Migrated, Diagnostics> {
    // A variable in the channel may decide this, and only loading expands it.
    let keeps_engine = load(source.clone(), world).is_ok_and(|old| {
        let channel = old.config.mcr.channel();
        channel.is_some_and(|channel| channel.keeps_engine)
    });
    migrate_text(source, keeps_engine, |root| unknown(root, world))
}

/// Returns the paths of all keys that no decoder reads.
fn unknown(root: &Node, world: &dyn World) -> Vec<String> {
    let problems = Problems::default();
    let cx = Context::new(world, &problems, &[]).ignoring_unknown(true);
    let _ = partial::decode(&Value::root(&cx, root));
    cx.unknown()
}

/// Decodes an omitted block as if it were an empty mapping.
fn unset<T>(world: &dyn World, stack: Stack, decode: fn(&Value<'_>) -> Option<T>) -> Option<T> {
    let root = Node {
        span: Span::default(),
        origin: None,
        kind: Kind::Map(Vec::new()),
    };
    let unheard = Problems::default();
    let cx = Context::new(world, &unheard, &[]).for_stack(stack);
    decode(&Value::root(&cx, &root))
}

fn start_of(root: &Node) -> Span {
    let start = root.span.start;
    Span { start, end: start }
}
