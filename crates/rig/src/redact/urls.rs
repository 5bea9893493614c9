//! Finds the logins and tokens in URLs. Hosts print those of their own repositories, which no
//! configuration names.

use super::REDACTED;

/// Parts of the names of query parameters with secrets.
const SECRET_PARAMETERS: [&str; 7] = [
    "auth",
    "credential",
    "key",
    "pass",
    "secret",
    "sig",
    "token",
];

/// Minimum length of a token without a name.
const MIN_TOKEN_LENGTH: usize = 16;

/// Returns the start and the end of each secret in the URLs of `text`.
pub(super) fn find(text: &str) -> Vec<(usize, usize)> {
    let is_end = |c: char| c.is_whitespace() || "\"`<>".contains(c);
    let words = text.contains("://").then(|| text.split(is_end));
    let urls = words.into_iter().flatten();
    let secrets = urls
        .filter_map(|word| word.split_once("://"))
        .flat_map(secrets);
    secrets
        .filter(|secret| !secret.is_empty() && !secret.contains(REDACTED))
        .map(|secret| {
            let start = secret.as_ptr().addr() - text.as_ptr().addr();
            (start, start + secret.len())
        })
        .collect()
}

/// Returns the secrets of a URL, given the text before and after its `://`.
fn secrets<'t>((scheme, rest): (&str, &'t str)) -> Vec<&'t str> {
    let (authority, rest) = rest.split_once('/').unwrap_or((rest, ""));
    let login = authority.rsplit_once('@').map(|(login, _)| login);
    // With HTTP, a user without a password is usually a token.
    let is_http = scheme.ends_with("http") || scheme.ends_with("https");
    let login = login.filter(|login| is_http || login.contains(':'));
    let rest = rest.trim_end_matches(['\'', ',', '.', ':', ';', ')', ']']);
    let (path, query) = rest.split_once('?').unwrap_or((rest, ""));
    let parameters = query.split('&').filter_map(|parameter| {
        let Some((name, value)) = parameter.split_once('=') else {
            return (parameter.len() >= MIN_TOKEN_LENGTH).then_some(parameter);
        };
        let name = name.to_ascii_lowercase();
        let is_secret = SECRET_PARAMETERS.iter().any(|part| name.contains(part));
        (is_secret && !REDACTED.starts_with(value)).then_some(value)
    });
    let segments = path.split('/').filter(|segment| is_token(segment));
    login
        .into_iter()
        .chain(segments)
        .chain(parameters)
        .collect()
}

/// Returns whether a segment of a path looks random. The ids of nodes, containers and images do not count.
fn is_token(segment: &str) -> bool {
    let has = |class: fn(&u8) -> bool| segment.as_bytes().iter().any(class);
    let is_mixed = segment.len() >= MIN_TOKEN_LENGTH
        && !has(|byte| !byte.is_ascii_alphanumeric())
        && has(u8::is_ascii_uppercase)
        && has(u8::is_ascii_lowercase);
    let is_hexadecimal = (32..=48).contains(&segment.len())
        && !has(|byte| !byte.is_ascii_hexdigit() && *byte != b'-');
    is_mixed || is_hexadecimal
}

#[cfg(test)]
mod tests {
    use crate::redact::{REDACTED, Redactor};

    #[test]
    fn masks_logins_and_tokens() {
        for (text, masked) in [
            (
                "Err:1 http://mirror:Wal@nut@h/debian trixie",
                "Err:1 http://*@h/debian trixie",
            ),
            ("from 'https://t0ken@h:8443'", "from 'https://*@h:8443'"),
            (
                "a postgres://app:pw@db/x, b ftp://u:p@h",
                "a postgres://*@db/x, b ftp://*@h",
            ),
            (
                "https://h/Xk3vB9qLm2Zr7TwA/deb/InRelease",
                "https://h/*/deb/InRelease",
            ),
            (
                "https://h/0123456789abcdef0123456789abcdef/el9",
                "https://h/*/el9",
            ),
            (
                "(https://h/a.rpm?arch=x86&Access_Token=abc).",
                "(https://h/a.rpm?arch=x86&Access_Token=*).",
            ),
            (
                "https://h/repomd.xml?a-very_long-bare-token",
                "https://h/repomd.xml?*",
            ),
        ] {
            let once = Redactor::new().apply(text);

            assert_eq!(once, masked.replace('*', REDACTED));
            assert_eq!(Redactor::new().apply(&once), once);
            assert_eq!(Redactor::off().apply(text), text);
        }
    }

    #[test]
    fn keeps_ordinary_urls() {
        for text in [
            "ssh://ops@10.0.0.1 and ops@example.com",
            "https://h/keys/RPM-GPG-KEY-CentOS-7-x86_64",
            "http://localhost/nodes/pslp7c3pdjpcthodo53f6a8j9/update?version=12",
            "https://h/v2/app@sha256:0123456789abcdef0123456789abcdef",
            "http://ann:[REDACTED]@proxy:3128",
        ] {
            assert_eq!(Redactor::new().apply(text), text);
        }
    }
}
