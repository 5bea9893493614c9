//! The login environment and the proxy drop-in on Linux.

use std::collections::BTreeMap;
use std::time::Duration;

use secrecy::SecretString;

use super::Linux;
use crate::action::Action;
use crate::environment::{self, TruncatedLine, line};
use crate::owned::Owned;
use crate::platform::EnvironmentOps;
use crate::proxy;

const PATH: &str = "/etc/environment";

const RELOAD: &str = include_str!("../scripts/reload_units.sh");

impl EnvironmentOps for Linux {
    fn plan_environment(
        &self,
        text: Option<&str>,
        wanted: &BTreeMap<String, String>,
        owned: &mut BTreeMap<String, String>,
    ) -> Option<environment::Edit> {
        environment::plan(text, wanted, owned)
    }

    fn write_environment(&self, edit: &environment::Edit) -> Action {
        Action::Write {
            path: PATH.to_owned(),
            mode: "0644",
            content: SecretString::from(edit.text.as_str()),
        }
    }

    /// `pam_env` reads at most 1023 bytes per line in Linux-PAM 1.3 and earlier, and 8191 after.
    fn truncated_lines(&self, environment: &BTreeMap<String, String>) -> Vec<TruncatedLine> {
        let release = self.selection.release.parse().unwrap_or(u32::MAX);
        let is_old = release <= self.selection.row.last_with_short_lines;
        let read = if is_old { 1023 } else { 8191 };
        let lines = environment.iter().map(|(name, value)| TruncatedLine {
            name: name.clone(),
            length: line(name, value).len(),
            read,
        });
        lines.filter(|line| line.length > read).collect()
    }

    fn restarts_engine_for(&self, _: &environment::Edit) -> bool {
        // The engine reads its proxies from the drop-in, so only drop-in changes need a restart.
        false
    }

    fn plan_proxies(
        &self,
        text: Option<&str>,
        environment: &BTreeMap<String, String>,
        owned: &mut Owned,
    ) -> Option<proxy::Edit> {
        proxy::plan(text, environment, owned)
    }

    fn write_proxies(&self, text: Option<SecretString>) -> Vec<Action> {
        let path = proxy::PATH.to_owned();
        let file = match text {
            Some(content) => Action::Write {
                path,
                mode: "0600",
                content,
            },
            None => Action::Remove { paths: vec![path] },
        };
        let title = "let systemd read its units again";
        let limit = Duration::from_secs(60);
        vec![file, Action::script(title, RELOAD, &[], limit)]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn detects_lines_that_older_releases_truncate() {
        let wanted = BTreeMap::from([("A".into(), "1,".repeat(600)), ("B".into(), "x".into())]);
        let cut = |id: &str, version: &str| {
            let lines = Linux::of(id, version).truncated_lines(&wanted);
            lines.into_iter().map(|line| (line.name, line.read)).next()
        };

        for (id, version) in [("ubuntu", "20.04"), ("rocky", "8.10"), ("sles", "15.5")] {
            assert_eq!(cut(id, version), Some(("A".to_owned(), 1023)), "{id}");
        }
        for (id, version) in [("ubuntu", "22.04"), ("rhel", "9.4"), ("sles", "16.0")] {
            assert_eq!(cut(id, version), None, "{id}");
        }
    }
}
