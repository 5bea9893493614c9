//! Environment variables on Windows. Names are case-insensitive, and an empty value means unset.

use std::collections::BTreeMap;

use secrecy::SecretString;
use serde_json::json;

use super::{SHORT_TIMEOUT, Windows, change_command, scripts};
use crate::action::Action;
use crate::environment::{self, Edit, TruncatedLine, value_in};
use crate::owned::Owned;
use crate::platform::EnvironmentOps;
use crate::proxy;

impl EnvironmentOps for Windows {
    fn plan_environment(
        &self,
        text: Option<&str>,
        wanted: &BTreeMap<String, String>,
        owned: &mut BTreeMap<String, String>,
    ) -> Option<Edit> {
        plan(text, wanted, owned)
    }

    fn write_environment(&self, edit: &Edit) -> Action {
        let value = |name: &String| (name.clone(), value_in(&edit.text, name).into());
        let set: serde_json::Map<_, _> = edit.set.iter().map(value).collect();
        let mut names = edit.set.iter().chain(&edit.unset);
        let change = json!({
            "set": set,
            "unset": edit.unset,
            "proxies": names.any(|name| proxy::is_proxy(name)),
        });
        let title = "set the environment of the machine";
        let change = SecretString::from(change.to_string());
        Action::Run(
            change_command(&scripts::SET_ENVIRONMENT, title, SHORT_TIMEOUT).secret_stdin(change),
        )
    }

    fn truncated_lines(&self, _: &BTreeMap<String, String>) -> Vec<TruncatedLine> {
        Vec::new()
    }

    fn restarts_engine_for(&self, edit: &Edit) -> bool {
        let mut names = edit.set.iter().chain(&edit.unset);
        names.any(|name| proxy::is_proxy(name))
    }

    fn plan_proxies(
        &self,
        _: Option<&str>,
        _: &BTreeMap<String, String>,
        _: &mut Owned,
    ) -> Option<proxy::Edit> {
        // The engine uses the machine's environment variables.
        None
    }

    fn write_proxies(&self, _: Option<SecretString>) -> Vec<Action> {
        Vec::new()
    }
}

/// Like [`environment::plan`], with the Windows rules for names and empty values.
fn plan(
    text: Option<&str>,
    wanted: &BTreeMap<String, String>,
    owned: &mut BTreeMap<String, String>,
) -> Option<Edit> {
    let text = text.unwrap_or_default();
    let known: Vec<&str> = text.lines().filter_map(name_of).collect();
    // Keep the host's capitalization. If configured names differ only in case, the last one wins.
    let mut by_name = BTreeMap::new();
    for (name, value) in wanted {
        let same = known.iter().find(|known| known.eq_ignore_ascii_case(name));
        let spelled = same.copied().unwrap_or(name);
        by_name.insert(
            name.to_ascii_uppercase(),
            (spelled.to_owned(), value.clone()),
        );
    }
    let (empty, wanted): (BTreeMap<_, _>, BTreeMap<_, _>) = by_name
        .into_values()
        .partition(|(_, value): &(String, String)| value.is_empty());
    let is_empty = |name: &str| empty.contains_key(name);
    let kept = text
        .lines()
        .filter(|line| !name_of(line).is_some_and(is_empty));
    let kept: String = kept.flat_map(|line| [line, "\n"]).collect();
    let removed: Vec<String> = known
        .iter()
        .filter(|name| is_empty(name))
        .map(|name| (*name).to_owned())
        .collect();

    let mut edit = match environment::plan(Some(&kept), &wanted, owned) {
        Some(edit) => edit,
        None if removed.is_empty() => return None,
        None => Edit {
            text: kept,
            ..Edit::default()
        },
    };
    edit.unset.extend(removed);
    // Discovery lists the variables sorted by name.
    let mut lines: Vec<&str> = edit.text.lines().collect();
    lines.sort_by_key(|line| name_of(line));
    edit.text = lines.into_iter().flat_map(|line| [line, "\n"]).collect();
    Some(edit)
}

fn name_of(line: &str) -> Option<&str> {
    line.split_once('=').map(|(name, _)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        let pairs = pairs.iter();
        pairs
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect()
    }

    #[test]
    fn names_are_case_insensitive() {
        let wanted = map(&[("HTTP_PROXY", "http://a"), ("http_proxy", "http://b")]);
        let mut owned = BTreeMap::new();

        let edit = plan(Some("Http_Proxy=http://old\n"), &wanted, &mut owned).unwrap();

        assert_eq!(edit.text, "Http_Proxy=http://b\n");
        assert_eq!(edit.set, ["Http_Proxy"]);
        assert_eq!(plan(Some(&edit.text), &wanted, &mut owned), None);
        let removed = plan(Some(&edit.text), &BTreeMap::new(), &mut owned).unwrap();
        assert_eq!((removed.text.as_str(), removed.unset), ("", edit.set));
    }

    #[test]
    fn variables_are_sorted_by_name() {
        let wanted = map(&[("NOTE", "x")]);

        let edit = plan(Some("ComSpec=c\nwindir=w\n"), &wanted, &mut BTreeMap::new());

        assert_eq!(edit.unwrap().text, "ComSpec=c\nNOTE=x\nwindir=w\n");
    }

    #[test]
    fn an_empty_value_unsets_the_variable() {
        let wanted = map(&[("A", ""), ("HTTPS_PROXY", "")]);
        let mut owned = BTreeMap::new();

        let edit = plan(Some("B=1\nhttps_proxy=x\n"), &wanted, &mut owned).unwrap();

        assert_eq!(edit.text, "B=1\n");
        assert_eq!(
            (edit.set.len(), edit.unset),
            (0, vec!["https_proxy".to_owned()])
        );
        assert_eq!(plan(Some(&edit.text), &wanted, &mut owned), None);
    }
}
