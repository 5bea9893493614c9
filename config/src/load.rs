//! The loading pipeline: parse, migrate, substitute, decode, validate.
//!
//! All problems in a document are collected. Loading stops early only if an error makes the later
//! stages meaningless.

use std::sync::{Arc, OnceLock};

use crate::api::{self, Version};
use crate::code::Code;
use crate::config::{Config, Document};
use crate::decode::{Context, Value};
use crate::defaults;
use crate::diagnostic::{Diagnostic, Diagnostics, tell};
use crate::encoding;
use crate::lookalike;
use crate::mcr;
use crate::migration::{Paths, Purpose, migrate, warnings};
use crate::mke;
use crate::node::{Kind, Node, Style};
use crate::parse::{Duplicates, Parsed, parse};
use crate::partial;
use crate::problem::{Problem, Problems};
use crate::reads::Reads;
use crate::secret;
use crate::secret_values::Embedded;
use crate::source::{SIMULATED, Source, Span, Text};
use crate::substitute::substitute;
use crate::unrendered;
use crate::validate;
use crate::world::World;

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
        Version::Unknown => return Err(failed(problems, &text, &root, Vec::new())),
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
    let secrets = secret::spans(&root);
    let partial = {
        let cx = Context::new(world, &problems, &secrets).ignoring_unknown(ignores_unknown);
        let mut partial = partial::decode(&Value::root(&cx, &root));
        if let Some(mcr) = partial.as_mut().and_then(|partial| partial.mcr.as_mut()) {
            mcr.keeps_engine = keeps_engine;
        }
        partial.inspect(|partial| validate::check(partial, &root, &problems, world.compatibility()))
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
        let hint = format!("variables came with mke/v1.1: `{migrate}`, then put one here");
        problems.replace_hint(Code::PlainPassword, &hint);
    }
    if let Some(paths) = &paths {
        let new = Paths::of(&root);
        problems.rewrite_paths(|span| Some((new.at(span)?, paths.at(span)?)));
    }
    let partial = partial.filter(|_| !problems.has_errors());
    let complete = partial.and_then(|partial| {
        Some((
            partial.mcr.or_else(|| unset(world, mcr::decode))?,
            partial.mke.or_else(|| unset(world, mke::decode))?,
            kind?,
            partial.name,
            partial.hosts,
            partial.msr,
            (partial.cluster, partial.update),
        ))
    });
    let Some((mcr, mke, kind, name, hosts, msr, (cluster, update))) = complete else {
        return Err(failed(problems, &text, &root, secrets));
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
        document,
    };
    Ok(Loaded {
        config,
        warnings,
        unread_errors: unread.len(),
    })
}

/// Decodes an omitted block as if it were an empty mapping.
fn unset<T>(world: &dyn World, decode: fn(&Value<'_>) -> Option<T>) -> Option<T> {
    let root = Node {
        span: Span::default(),
        origin: None,
        kind: Kind::Map(Vec::new()),
    };
    let unheard = Problems::default();
    let cx = Context::new(world, &unheard, &[]);
    decode(&Value::root(&cx, &root))
}

/// Parses a document, applying the parsing rules of its API version.
pub(crate) fn read(text: &Text, problems: &Problems) -> Result<(Node, Version), Diagnostics> {
    let mut parsed = parsed(text, Duplicates::Refused)?;
    check_pasted_text(&parsed, text, problems)?;
    let is_map = matches!(parsed.root.kind, Kind::Map(_));
    let version = if is_map {
        api::version(&parsed.root, problems)
    } else {
        Version::Unknown
    };
    let has_duplicates = || {
        let mut problems = parsed.problems.iter();
        problems.any(|problem| problem.code == Code::DuplicateKey)
    };
    if matches!(version, Version::Older(_)) && has_duplicates() {
        // Free the first tree before building the second, because both may be large.
        drop(parsed);
        parsed = self::parsed(text, Duplicates::LastCounts)?;
    }
    let Parsed {
        root,
        problems: found,
        dropped,
    } = parsed;
    found.into_iter().for_each(|problem| problems.add(problem));
    dropped.into_iter().for_each(|span| problems.hide(span));
    check_mapping(&root, problems);
    Ok((root, version))
}

/// Parses `text`, converting a fatal problem to diagnostics.
pub(crate) fn parsed(text: &Text, duplicates: Duplicates) -> Result<Parsed, Diagnostics> {
    parse(text, duplicates).map_err(|problem| {
        let problems = Problems::default();
        problems.add(*problem);
        tell(problems.finish(), text, &[])
    })
}

/// Checks for copy-and-paste errors: unrendered templates and lookalikes of YAML syntax.
///
/// # Errors
///
/// Fails if any check finds an error, reporting only these problems to avoid follow-on errors.
fn check_pasted_text(parsed: &Parsed, text: &Text, problems: &Problems) -> Result<(), Diagnostics> {
    let found = Problems::default();
    let keys = parsed.problems.iter();
    let keys = keys.filter(|problem| problem.code == Code::KeyNotText);
    let keys = keys.filter_map(|problem| unrendered::of_key(text, problem.span?));
    keys.for_each(|problem| found.add(problem));
    find_pasted_text(&parsed.root, text, &found);
    if !found.has_errors() {
        let warnings = found.finish().problems;
        warnings
            .into_iter()
            .for_each(|problem| problems.add(problem));
        return Ok(());
    }
    // Variable names in a template are not secrets.
    let is_name = |c: char| c.is_alphanumeric() || matches!(c, '_' | '.');
    let dropped = parsed.dropped.iter();
    let dropped = dropped.filter(|span| !text.slice(**span).chars().all(is_name));
    dropped.for_each(|span| found.hide(*span));
    Err(failed(found, text, &parsed.root, Vec::new()))
}

fn find_pasted_text(node: &Node, text: &Text, found: &Problems) {
    match &node.kind {
        Kind::List(items) => items
            .iter()
            .for_each(|item| find_pasted_text(item, text, found)),
        Kind::Map(entries) => {
            for entry in entries {
                if lookalike::has_lookalike_prefix(&entry.key) {
                    let problem = lookalike::problem(text, entry.key_span.start);
                    problem.into_iter().for_each(|problem| found.add(problem));
                }
                find_pasted_text(&entry.value, text, found);
            }
        }
        Kind::Scalar(scalar) => {
            if let Some(problem) = unrendered::of_value(&scalar.text, node.span) {
                found.add(problem);
            }
            let around = lookalike::around(&scalar.text);
            if let Some(what) = around.filter(|_| scalar.style == Style::Plain) {
                let message = format!("the value begins or ends with {what}");
                let problem = Problem::warning(Code::TypographicDelimiter, node.span, message);
                found.add(problem.hint("type it again; quote the value if it is meant so"));
            }
        }
    }
}

fn start_of(root: &Node) -> Span {
    let start = root.span.start;
    Span { start, end: start }
}

/// Reports an error if the document root is not a mapping.
fn check_mapping(root: &Node, problems: &Problems) {
    if matches!(root.kind, Kind::Map(_)) {
        return;
    }
    let whole = root.scalar();
    if let Some(problem) = whole.and_then(|it| unrendered::of_whole(&it.text, root.span)) {
        problems.add(problem);
        return;
    }
    let start = root.span.start;
    let message = format!("expected a mapping, found {}", root.describe());
    let problem = Problem::error(Code::WrongType, Span { start, end: start }, message);
    problems.add(problem.hint(format!("start with `apiVersion: {}`", api::CURRENT)));
}

/// Converts all recorded problems to diagnostics.
pub(crate) fn failed(
    problems: Problems,
    text: &Text,
    root: &Node,
    mut secrets: Vec<Span>,
) -> Diagnostics {
    if secrets.is_empty() {
        secrets = secret::spans(root);
    }
    tell(problems.finish(), text, &secrets)
}
