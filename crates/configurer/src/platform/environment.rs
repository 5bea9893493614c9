//! Operations on environment variables, including proxy settings.

use std::collections::BTreeMap;

use secrecy::SecretString;

use crate::action::Action;
use crate::environment::{self, TruncatedLine};
use crate::owned::Owned;
use crate::proxy;

/// The login environment and the engine's proxies.
pub trait EnvironmentOps {
    /// Plans the edit that sets the variables in `wanted` and unsets all other owned variables.
    /// `text` holds the current variables of the host. Updates `owned`.
    fn plan_environment(
        &self,
        text: Option<&str>,
        wanted: &BTreeMap<String, String>,
        owned: &mut BTreeMap<String, String>,
    ) -> Option<environment::Edit>;

    /// Returns the proxy variables that launchpad set earlier but that are no longer in `wanted`.
    /// Commands must not inherit them from the login session. `text` holds the current variables.
    fn outdated_proxies(
        &self,
        text: Option<&str>,
        wanted: &BTreeMap<String, String>,
        owned: &Owned,
    ) -> Vec<String> {
        let edit = self.plan_environment(text, wanted, &mut owned.environment.clone());
        let unset = edit.into_iter().flat_map(|edit| edit.unset);
        unset.filter(|name| proxy::is_proxy(name)).collect()
    }

    /// Applies an edit to the login environment.
    fn write_environment(&self, edit: &environment::Edit) -> Action;

    /// Returns the variables that are too long and would be truncated at login.
    fn truncated_lines(&self, environment: &BTreeMap<String, String>) -> Vec<TruncatedLine>;

    /// Returns whether an edit of the environment requires an engine restart.
    fn restarts_engine_for(&self, edit: &environment::Edit) -> bool;

    /// Plans the edit of the engine's proxy file, if the platform has such a file. `text` is the
    /// current content. Updates `owned`.
    fn plan_proxies(
        &self,
        text: Option<&str>,
        environment: &BTreeMap<String, String>,
        owned: &mut Owned,
    ) -> Option<proxy::Edit>;

    /// Writes the engine's proxy file, or removes it if `text` is `None`.
    fn write_proxies(&self, text: Option<SecretString>) -> Vec<Action>;
}
