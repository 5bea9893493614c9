//! Stand-ins for secrets whose content is parsed, in commands that reach no real host.
//!
//! A job that checks every change has no secrets. Any word can replace a password, but not a
//! private key or a document. The decoders leave such a setting out, with a warning.

use crate::decoding::decode::Value;
use crate::diagnostics::code::Code;
use crate::diagnostics::secret::REDACTED;

/// Returns whether `content`, which `value` has or names, only stands in for a document.
pub(crate) fn stands_in(value: &Value<'_>, content: &str) -> bool {
    let content = content.trim();
    let is_word = content
        .chars()
        .all(|c| c.is_alphanumeric() || "-_.".contains(c));
    content == "placeholder" || content == REDACTED || is_word && value.has_variables()
}

/// Warns that a setting is left out. Returns `false` instead if the command needs the real secret.
pub(crate) fn accept(value: &Value<'_>) -> bool {
    if value.needs_secrets() {
        return false;
    }
    let message = "the content is missing or a placeholder, so this setting is not checked";
    let problem = value.warning(Code::Placeholder, message);
    value.add(problem.hint("supply the real content for `plan` and `apply`"));
    true
}
