//! Reads `apiVersion` and `kind`, which identify the format of the document.

use crate::diagnostics::code::Code;
use crate::diagnostics::problem::{Problem, Problems};
use crate::migration::{FORMS, Form, bare_form, form};
use crate::schema::{KINDS, Stack};
use crate::text::CURRENT;
use crate::text::node::{self, Node};
use crate::text::shown::{nearest, one_of, quoted};
use crate::text::source::Span;

/// The format version that a document declares.
pub(crate) enum Version {
    /// The current format. Also assumed if no version is declared, so that the rest of the document
    /// can still be checked.
    Current,
    /// The format of an older release.
    Older(&'static Form),
    Unknown,
}

/// Detects the format version of a document.
pub(crate) fn version(root: &Node, problems: &Problems) -> Version {
    if let Some(form) = bare_form(root) {
        return Version::Older(form);
    }
    let hint = format!("add `apiVersion: {CURRENT}`");
    let Some((version, span)) = text(root, "apiVersion", &hint, problems) else {
        return Version::Current;
    };
    if version == CURRENT {
        return Version::Current;
    }
    if let Some(form) = form(&version) {
        if refuse_swarm(root, problems) {
            return Version::Unknown;
        }
        return Version::Older(form);
    }
    let message = format!("unknown `apiVersion` {}", quoted(&version));
    let hint = hint_for(&version);
    problems.add(
        Problem::error(Code::ApiVersion, span, message)
            .path("apiVersion")
            .hint(hint),
    );
    Version::Unknown
}

/// Returns the hint for an unknown version. Suggests only a version with the same digits.
fn hint_for(version: &str) -> String {
    let names: Vec<&str> = FORMS
        .iter()
        .map(|form| form.name)
        .chain([CURRENT])
        .collect();
    let digits = |text: &str| {
        text.chars()
            .filter(char::is_ascii_digit)
            .collect::<String>()
    };
    // Releases before mke/v1.1 had no `mke/` in their versions.
    let with_product = version
        .rsplit_once('/')
        .map(|(group, number)| format!("{group}/mke/{number}"));
    let known = names
        .iter()
        .copied()
        .find(|name| with_product.as_deref() == Some(name));
    match known.or_else(|| nearest(version, &names).filter(|near| digits(near) == digits(version)))
    {
        Some(CURRENT) => format!("did you mean `{CURRENT}`?"),
        Some(near) => format!("did you mean `{near}`? The newest is `{CURRENT}`"),
        None => format!(
            "use `{CURRENT}`; if the file is for a newer release of launchpad, use that release"
        ),
    }
}

/// Returns the cluster kind. Environment variables are never substituted in this field.
pub(crate) fn kind(root: &Node, problems: &Problems) -> Option<String> {
    let hint = "add `kind: mke`, `kind: mke+msr` with Mirantis Secure Registry, or `kind: swarm` for a plain swarm";
    let (kind, span) = text(root, "kind", hint, problems)?;
    if !KINDS.contains(&kind.as_str()) {
        let hint = match nearest(&kind, KINDS) {
            Some(near) => format!("did you mean `{near}`? Use {}", one_of(KINDS)),
            None => format!("use {}", one_of(KINDS)),
        };
        let message = format!("unknown kind {}", quoted(&kind));
        let problem = Problem::error(Code::Kind, span, message);
        problems.add(problem.path("kind").hint(hint));
        return None;
    }
    Some(kind)
}

/// Reports `kind: swarm` in a document of an older format, whose migration would add MKE.
fn refuse_swarm(root: &Node, problems: &Problems) -> bool {
    let is_swarm = !Stack::of(root).has(Stack::Mke);
    if is_swarm {
        let span = node::find(root, "apiVersion").unwrap_or_default();
        let message = "`kind: swarm` requires the current `apiVersion`";
        let problem = Problem::error(Code::Kind, span, message).path("apiVersion");
        problems.add(problem.hint(format!("set `apiVersion: {CURRENT}`")));
    }
    is_swarm
}

/// Returns the string value of a top-level key and its span.
fn text(root: &Node, key: &str, hint: &str, problems: &Problems) -> Option<(String, Span)> {
    let Some(entry) = root.field(key) else {
        let start = root.span.start;
        let place = Span { start, end: start };
        let message = format!("`{key}` is missing");
        problems.add(Problem::error(Code::MissingKey, place, message).hint(hint));
        return None;
    };
    let scalar = entry.value.scalar().filter(|_| !entry.value.is_null());
    let Some(scalar) = scalar else {
        let message = format!("`{key}` must be a string, not {}", entry.value.describe());
        let code = if entry.value.is_null() {
            Code::EmptyKey
        } else {
            Code::WrongType
        };
        let problem = Problem::error(code, entry.key_span, message);
        problems.add(problem.path(key).hint(hint));
        return None;
    };
    Some((scalar.text.clone(), entry.value.span))
}
