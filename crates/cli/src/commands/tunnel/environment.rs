//! Points kubectl, helm and docker at the tunnel. A client that cannot use it must fail, and not
//! fall back to another cluster or a local engine, so all variables are always set.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::path::Path;

use config::LocalShell;
use localfile::private::temp_file_beside;
use secrecy::ExposeSecret as _;
use tempfile::NamedTempFile;

use super::bundle::Tested;
use crate::error::CliError;

/// Variables that would select another server or other credentials, or disable verification.
pub(super) const OVERRIDES: [&str; 7] = [
    "DOCKER_CONTEXT",
    "HELM_KUBEAPISERVER",
    "HELM_KUBECAFILE",
    "HELM_KUBECONTEXT",
    "HELM_KUBEINSECURE_SKIP_TLS_VERIFY",
    "HELM_KUBETLS_SERVER_NAME",
    "HELM_KUBETOKEN",
];

/// kubectl reports the missing context. With an empty file, it would try `localhost:8080`.
const NO_KUBERNETES: &str =
    "apiVersion: v1\nkind: Config\ncurrent-context: this-cluster-has-no-kubernetes\n";

/// The variables to set.
pub(super) struct Environment {
    pub(super) variables: [(&'static str, String); 6],
}

impl Environment {
    pub(super) fn new(
        inherited: &BTreeMap<String, String>,
        mke_port: u16,
        bundle: &Path,
        kubeconfig: &Path,
    ) -> Self {
        let variables = [
            ("KUBECONFIG", kubeconfig.display().to_string()),
            ("DOCKER_HOST", format!("tcp://127.0.0.1:{mke_port}")),
            ("DOCKER_TLS_VERIFY", "1".to_owned()),
            ("DOCKER_CERT_PATH", bundle.display().to_string()),
            ("NO_PROXY", no_proxy(inherited, ["NO_PROXY", "no_proxy"])),
            ("no_proxy", no_proxy(inherited, ["no_proxy", "NO_PROXY"])),
        ];
        Self { variables }
    }

    /// Returns the commands that set up another shell.
    pub(super) fn script(&self, shell: LocalShell) -> String {
        let unset = match shell {
            LocalShell::Posix => format!("unset {}\n", OVERRIDES.join(" ")),
            LocalShell::PowerShell => format!("$env:{} = $null\n", OVERRIDES.join(" = $env:")),
        };
        let set = self
            .variables
            .iter()
            .map(|(name, value)| match (shell, shell.quote(value)) {
                (LocalShell::Posix, word) => format!("export {name}={word}\n"),
                (LocalShell::PowerShell, word) => format!("Set-Item env:{name} {word}\n"),
            });
        unset + &String::from_iter(set)
    }
}

/// Writes a private kubeconfig beside the bundle. It is removed on drop, or by the next tunnel if
/// this process is killed.
pub(super) fn write_kubeconfig(
    tested: &Tested,
    port: Option<u16>,
) -> Result<NamedTempFile, CliError> {
    let text = port.and_then(|port| tested.bundle.kubeconfig(&tested.verdict, port));
    let text = text
        .as_ref()
        .map_or(NO_KUBERNETES, |text| text.expose_secret());
    let written = temp_file_beside(&tested.directory)
        .and_then(|mut file| file.write_all(text.as_bytes()).map(|()| file));
    written.map_err(|source| CliError::Local {
        what: format!(
            "cannot write a kubeconfig beside `{}`",
            tested.directory.display()
        ),
        source,
    })
}

/// Adds loopback to the first of the variables that has a value.
fn no_proxy(inherited: &BTreeMap<String, String>, names: [&str; 2]) -> String {
    let mut values = names.iter().filter_map(|name| inherited.get(*name));
    match values.find(|list| !list.is_empty()) {
        None => "127.0.0.1".to_owned(),
        // For curl, `*` is a wildcard only if it stands alone.
        Some(list) if list == "*" || list.split(',').any(|one| one == "127.0.0.1") => list.clone(),
        Some(list) => format!("{list},127.0.0.1"),
    }
}
