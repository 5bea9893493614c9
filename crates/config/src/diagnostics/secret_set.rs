//! Finds the known secrets in a text, without a scan per secret.

use std::cmp::Reverse;

use aho_corasick::{AhoCorasick, AhoCorasickKind};
use secrecy::{ExposeSecret as _, SecretString};

/// Minimum length of a secret that is masked inside a text, as in the redactor.
pub(crate) const MIN_LENGTH: usize = 4;

/// The number of bytes of each secret that are indexed. A secret may be a whole file.
const PREFIX: usize = 64;

pub(crate) struct SecretSet {
    secrets: Vec<SecretString>,
    /// `None` if the secrets exceed the limits of the automaton.
    prefixes: Option<AhoCorasick>,
}

impl SecretSet {
    pub(crate) fn new(mut secrets: Vec<SecretString>) -> Self {
        secrets.retain(|secret| secret.expose_secret().len() >= MIN_LENGTH);
        secrets.sort_by(|a, b| a.expose_secret().cmp(b.expose_secret()));
        secrets.dedup_by(|a, b| a.expose_secret() == b.expose_secret());
        let bytes = secrets
            .iter()
            .map(|secret| secret.expose_secret().as_bytes());
        let prefixes = AhoCorasick::builder()
            .kind(Some(AhoCorasickKind::NoncontiguousNFA))
            .build(bytes.map(|all| all.get(..PREFIX).unwrap_or(all)))
            .ok();
        Self { secrets, prefixes }
    }

    /// Returns the secrets that `text` contains, longest first.
    pub(crate) fn occurring(&self, text: &str) -> Vec<&str> {
        let secret = |index: usize| self.secrets[index].expose_secret();
        let mut found: Vec<&str> = match &self.prefixes {
            Some(prefixes) => prefixes
                .find_overlapping_iter(text)
                .map(|one| secret(one.pattern().as_usize()))
                .collect(),
            None => (0..self.secrets.len()).map(secret).collect(),
        };
        found.sort_unstable_by_key(|secret| (Reverse(secret.len()), *secret));
        found.dedup();
        found.retain(|secret| text.contains(secret));
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_nested_and_overlapping_secrets() {
        let secrets =
            ["abcd", "abcde", "abcdx", "cdefgh", "gh\u{e4}z", "zzzz"].map(SecretString::from);

        let set = SecretSet::new(secrets.into());

        assert_eq!(
            set.occurring("abcd abcdefgh\u{e4}zzz"),
            ["cdefgh", "abcde", "gh\u{e4}z", "abcd"]
        );
    }

    #[test]
    fn distinguishes_secrets_with_the_same_long_prefix() {
        let [one, other] = ["1", "2"].map(|end| "x".repeat(PREFIX) + end);

        let set = SecretSet::new(vec![one.into(), other.clone().into()]);

        assert_eq!(set.occurring(&other), [&other]);
    }
}
