//! Reads registry credentials from the environment. MKE and MSR may use different registries.

use config::Config;
use product::run::RegistryLogin;
use secrecy::SecretString;

use crate::error::CliError;

/// Looks up an environment variable.
type Variable<'w> = dyn Fn(&str) -> Option<&'w str> + 'w;

/// Returns the registry credentials that a run may need.
///
/// # Errors
///
/// Fails if a user name is set without a password.
pub(crate) fn logins(
    variable: &Variable<'_>,
    config: &Config,
) -> Result<Vec<RegistryLogin>, CliError> {
    let Some(mke) = &config.mke else {
        return Ok(Vec::new());
    };
    // `docker login` uses Docker Hub if the server name is empty.
    let of_mke = mke.registry().unwrap_or_default();
    let of_msr = config.msr.as_ref();
    let is_from_vendor = of_msr.is_some_and(|msr| !msr.has_custom_repo());
    let of_msr = of_msr.map(|msr| msr.registry().unwrap_or_default());
    let wanted: &[(&str, &[&str])] = match of_msr {
        None => &[(of_mke, &["MKE_REGISTRY_", "REGISTRY_"])],
        Some(of_msr) if of_msr.eq_ignore_ascii_case(of_mke) => {
            &[(of_mke, &["MKE_REGISTRY_", "MSR_REGISTRY_", "REGISTRY_"])]
        }
        // The shared credentials are for MKE's registry. Do not send them to the vendor's.
        Some(of_msr) if !of_msr.is_empty() && is_from_vendor => &[
            (of_mke, &["MKE_REGISTRY_", "REGISTRY_"]),
            (of_msr, &["MSR_REGISTRY_"]),
        ],
        Some(of_msr) => &[
            (of_mke, &["MKE_REGISTRY_", "REGISTRY_"]),
            (of_msr, &["MSR_REGISTRY_", "REGISTRY_"]),
        ],
    };
    let logins = wanted.iter().filter_map(|(server, prefixes)| {
        let mut prefixes = prefixes.iter();
        prefixes.find_map(|prefix| login(variable, server, prefix).transpose())
    });
    logins.collect()
}

/// Returns all registry passwords in the environment, even those that no run needs.
pub(crate) fn passwords(variable: &Variable<'_>) -> Vec<String> {
    let names = ["", "MKE_", "MSR_"].map(|prefix| format!("{prefix}REGISTRY_PASSWORD"));
    let values = names.iter().filter_map(|name| variable(name));
    values
        .map(config::without_line_end)
        .map(str::to_owned)
        .collect()
}

/// Reads the credentials from the variables with the given prefix, if they are set.
fn login(
    variable: &Variable<'_>,
    server: &str,
    prefix: &str,
) -> Result<Option<RegistryLogin>, CliError> {
    let value = |name: &str| {
        let value = variable(&format!("{prefix}{name}"));
        value
            .map(config::without_line_end)
            .filter(|text| !text.is_empty())
    };
    match (value("USERNAME"), value("PASSWORD")) {
        (None, _) => Ok(None),
        (Some(_), None) => Err(CliError::Usage(format!(
            "{prefix}USERNAME is set, but {prefix}PASSWORD is not: set both, or neither"
        ))),
        (Some(username), Some(password)) => Ok(Some(RegistryLogin {
            server: server.to_owned(),
            username: username.to_owned(),
            password: SecretString::from(password.to_owned()),
        })),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use config::EmptyWorld;

    const CONFIG: &str = "apiVersion: launchpad.mirantis.com/mke/v1.6
kind: mke+msr
spec:
  hosts:
  - role: manager
    ssh: {address: 10.0.0.1}
  - role: msr
    ssh: {address: 10.0.0.2}
  mcr: {channel: stable-25.0}
  mke: {version: 3.8.8, imageRepo: one.lab/mke}
  msr: {version: 2.9.28, imageRepo: two.lab/msr}
";

    /// Returns the logins as `user@registry`.
    fn found(config: &str, variables: &[(&str, &str)]) -> Result<Vec<String>, String> {
        let source = config::Source {
            name: "launchpad.yaml".to_owned(),
            text: config.as_bytes().to_vec(),
        };
        let loaded = config::load(source, &EmptyWorld).unwrap();
        let variable = |name: &str| {
            let mut variables = variables.iter();
            let found = variables.find(|(one, _)| *one == name);
            found.map(|(_, value)| *value)
        };
        let logins = logins(&variable, &loaded.config).map_err(|error| error.to_string())?;
        let logins = logins.iter();
        Ok(logins
            .map(|login| format!("{}@{}", login.username, login.server))
            .collect())
    }

    #[test]
    fn registry_credentials_fall_back_to_the_common_variables() {
        let of_msr = [
            ("MSR_REGISTRY_USERNAME", "m"),
            ("MSR_REGISTRY_PASSWORD", "x"),
        ];
        let common = [("REGISTRY_USERNAME", "c"), ("REGISTRY_PASSWORD", "x")];
        let both = [of_msr, common].concat();
        let shared = CONFIG.replace("two.lab", "ONE.lab");
        let hub = CONFIG.replace("one.lab/mke", "docker.io/mirantis");

        for (config, variables, wanted) in [
            (CONFIG, &both[..], &["c@one.lab", "m@two.lab"][..]),
            (CONFIG, &common, &["c@one.lab", "c@two.lab"]),
            (CONFIG, &of_msr, &["m@two.lab"]),
            (&shared, &both, &["m@one.lab"]),
            (&hub, &common, &["c@", "c@two.lab"]),
            (CONFIG, &[], &[]),
        ] {
            assert_eq!(found(config, variables).unwrap(), wanted, "{variables:?}");
        }
    }

    #[test]
    fn a_user_without_a_password_is_an_error() {
        let error = found(CONFIG, &[("MSR_REGISTRY_USERNAME", "m")]).unwrap_err();

        assert!(error.contains("MSR_REGISTRY_PASSWORD is not"), "{error}");
    }
}
