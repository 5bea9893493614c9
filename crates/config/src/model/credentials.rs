//! MKE administrator credentials, which can be set as keys or as installer flags.

use secrecy::{ExposeSecret as _, SecretString};

use crate::decoding::decode::Value;
use crate::diagnostics::code::Code;
use crate::diagnostics::secret::without_line_end;
use crate::parsing::flags::Flags;

/// Moves a credential from `flags` into `field`, so that no password ends up on a command line. If
/// the credential is set more than once, the values must match.
pub(crate) fn take(
    field: &mut Option<SecretString>,
    list: Option<&Value<'_>>,
    flags: &mut Flags,
    (flag, name): (&str, &str),
) {
    let Some(list) = list.filter(|_| flags.has(flag)) else {
        return;
    };
    // Report problems on the list item, which is redacted if it contains a secret.
    let items = list.list();
    let item = items.iter().find(|item| {
        let text = item.json();
        text.as_str().is_some_and(|text| text.contains(flag))
    });
    let place = item.unwrap_or(list);
    for written in flags.written(flag) {
        if evaluates(written) {
            let message = format!("the value of `{flag}` is a shell command");
            let problem = place.wrong(Code::AdminIsCommand, message);
            place.add(problem.hint(format!("set `spec.mke.{name}` to the value itself")));
        }
    }
    let values: Vec<String> = flags
        .values(flag)
        .iter()
        .map(|value| without_line_end(value).to_owned())
        .collect();
    if values.iter().all(String::is_empty) {
        let problem = place.wrong(Code::AdminWithoutValue, format!("`{flag}` has no value"));
        place.add(problem.hint(format!("set `spec.mke.{name}`")));
    }
    for value in values.into_iter().filter(|value| !value.is_empty()) {
        match field {
            None => *field = Some(SecretString::from(value)),
            Some(given) if given.expose_secret() == value => {}
            Some(_) => {
                let message = format!("`{name}` and `{flag}` of `{}` differ", list.path());
                let hint = format!("keep `spec.mke.{name}` and remove the flag");
                place.add(place.wrong(Code::AdminDiffers, message).hint(hint));
            }
        }
    }
    flags.remove(flag);
}

/// Returns whether a flag contains a command substitution outside single quotes.
fn evaluates(written: &str) -> bool {
    let outside: String = written.split('\'').step_by(2).collect();
    outside.contains("$(") || outside.contains('`')
}
