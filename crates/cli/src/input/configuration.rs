//! Loads the configuration for a command, and reports its problems.

use config::{Code, Compatibility, Config, Diagnostic, Loaded, Reads, Suggest};
use config::{Endpoint, LocalShell, Stack};
use phase::Warning;
use product::check_id::CheckId;
use product::commands::supported::{self, Purpose};
use product::server_certificate;
use report::phrases::count;

use crate::error::{CliError, located};
use crate::input::reading;
use crate::options::{ClusterOptions, ReleaseOptions};
use crate::world::World;

/// Loads the parts of the configuration that a command needs, and reports its warnings.
pub(crate) async fn load(
    world: &mut World,
    options: &ClusterOptions,
    reads: Reads,
) -> Result<Config, CliError> {
    let loaded = load_quietly(world, options, reads).await?;
    report_warnings(world, &loaded);
    Ok(loaded.config)
}

/// Reads the `--compatibility` file, which is used to validate the configuration.
pub(crate) async fn read_compatibility(
    world: &mut World,
    options: &ReleaseOptions,
) -> Result<(), CliError> {
    let Some(path) = &options.compatibility else {
        return Ok(());
    };
    let name = path.display().to_string();
    let text = reading::text(world, "the releases", path, config::MAX_DOCUMENT_SIZE);
    let text = text.await?.into_bytes();
    let loaded = Compatibility::load(config::Source { name, text });
    world.compatibility = Some(loaded.map_err(CliError::Config)?);
    Ok(())
}

/// Prints a single warning, or else the number of problems, and keeps all warnings for the plan.
pub(crate) fn report_warnings(world: &mut World, loaded: &Loaded) {
    let warnings = Vec::from_iter(loaded.warnings.iter().map(|one| Warning {
        host: None,
        message: located(one),
        hint: one.hint.clone(),
        id: Some(one.code.to_string()),
    }));
    let validate = loaded.config.command_line(Suggest::Validate);
    if loaded.unread_errors > 0 {
        let errors = count(loaded.unread_errors, "configuration error");
        let message = format!("ignoring {errors} in settings that this command can run without");
        world.warn(
            CheckId::IgnoredErrors,
            message,
            Some(&format!("see `{validate}`")),
        );
    }
    match warnings.as_slice() {
        [] => {}
        [only] => world.print_warning(only),
        many => world.say(&format!(
            "warning: the configuration has {} warnings; run `{validate}`",
            many.len()
        )),
    }
    world.invocation.warnings.extend(warnings);
}

/// Loads the configuration without printing warnings, for commands that run a nested command.
pub(crate) async fn load_quietly(
    world: &mut World,
    options: &ClusterOptions,
    reads: Reads,
) -> Result<Loaded, CliError> {
    let (source, origin) = reading::read(world, options.config.as_deref()).await?;
    if origin == "-" {
        // Piped input cannot be read again, so the command line is not repeatable.
        world.command_line = None;
    }
    if is_saved_plan(&source.text) {
        let flag = |name| LocalShell::OWN.line(vec![name, &origin]);
        let error = CliError::Usage(format!("`{origin}` is a saved plan, not a configuration"));
        return Err(error.hint(format!(
            "pass `{}` to `apply`, or `{}` to `plan`",
            flag("--plan"),
            flag("--show")
        )));
    }
    let loaded = config::load_for(source, world, reads).map_err(CliError::Config)?;
    let variables = world.environment.keys();
    let secrets = variables.filter(|name| loaded.config.is_own_secret(name));
    world.invocation.secret_variables = secrets.cloned().collect();
    world.invocation.cluster = Some(loaded.config.name.clone());
    Ok(loaded)
}

/// Rejects settings that no phase implements yet, before connecting to any host.
pub(crate) fn refuse_unsupported(config: &Config, purpose: Purpose) -> Result<(), CliError> {
    let mut diagnostics = supported::unsupported_settings(config, purpose);
    if purpose == Purpose::Install {
        diagnostics.extend(wrong_keys(config));
    }
    match diagnostics.is_empty() {
        true => Ok(()),
        false => Err(CliError::Config(diagnostics.into())),
    }
}

/// Refuses a command or flag that needs software which the cluster does not have.
pub(crate) fn require(
    config: &Config,
    needs: Stack,
    what: &str,
    instead: &str,
) -> Result<(), CliError> {
    if config.stack().has(needs) {
        return Ok(());
    }
    let message = if needs == Stack::Mcr {
        format!("`{what}` requires `spec.mcr.channel`")
    } else {
        format!("`{what}` does not apply to `kind: swarm`")
    };
    Err(CliError::Usage(message).hint(instead))
}

/// Like [`require`], for a command that gives clients access to MKE.
pub(crate) fn require_api(config: &Config, what: &str) -> Result<(), CliError> {
    let manager = config.managers().next().map(|host| &host.connection);
    let login = match manager {
        Some(Endpoint::Ssh(ssh)) => Some((&ssh.user, &ssh.address, ssh.port)),
        Some(Endpoint::OpenSsh(ssh)) => Some((&ssh.user, &ssh.address, ssh.port)),
        Some(Endpoint::WinRm(_) | Endpoint::Local) | None => None,
    };
    let instead = login.map_or_else(
        || "run `docker` on a manager".to_owned(),
        |(user, address, port)| {
            let user = user
                .as_ref()
                .map(|user| format!("{user}@"))
                .unwrap_or_default();
            let address = if address.contains(':') {
                format!("[{address}]")
            } else {
                address.clone()
            };
            let port = port.map(|port| format!(":{port}")).unwrap_or_default();
            let host = format!("host=ssh://{user}{address}{port}");
            let create = LocalShell::OWN.line(vec![
                "docker",
                "context",
                "create",
                &config.name,
                "--docker",
                &host,
            ]);
            format!("use a Docker context over SSH: `{create}`")
        },
    );
    require(config, Stack::Mke, what, &instead)
}

/// Returns an error for each private key that does not match its server certificate.
pub(crate) fn wrong_keys(config: &Config) -> Vec<Diagnostic> {
    let found = server_certificate::wrong_keys(config).into_iter();
    found
        .map(|one| Diagnostic {
            hint: Some("use the private key for which the certificate was issued".to_owned()),
            ..config.problem_at(Code::WrongKey, &one.path, one.message)
        })
        .collect()
}

/// Returns whether a file begins as a saved plan does.
fn is_saved_plan(text: &[u8]) -> bool {
    let start = text
        .iter()
        .take(64)
        .filter(|byte| !byte.is_ascii_whitespace());
    Vec::from_iter(start.copied()).starts_with(br#"{"format":"#)
}
