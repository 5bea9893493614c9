//! Loads the configuration for a command, and reports its problems.

use config::{Code, Compatibility, Config, Diagnostic, Loaded, Reads, Suggest};
use product::commands::supported;
use product::commands::supported::Purpose;
use product::mke::server_certificates;

use crate::arguments::{ClusterOptions, ReleaseOptions};
use crate::error::CliError;
use crate::reading;
use crate::world::World;

/// Loads the parts of the configuration that a command needs, and prints the number of warnings.
pub(crate) async fn load(
    world: &mut World,
    options: &ClusterOptions,
    reads: Reads,
) -> Result<Config, CliError> {
    let loaded = load_quietly(world, options, reads).await?;
    print_warning_count(world, &loaded);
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

/// Prints the number of problems on one line. `validate` shows the details.
pub(crate) fn print_warning_count(world: &mut World, loaded: &Loaded) {
    let count = |number, noun: &str| match number {
        0 => None,
        1 => Some(format!("1 {noun}")),
        _ => Some(format!("{number} {noun}s")),
    };
    let parts = [
        count(
            loaded.unread_errors,
            "error that this command does not need",
        ),
        count(loaded.warnings.len(), "warning"),
    ];
    let parts: Vec<String> = parts.into_iter().flatten().collect();
    if !parts.is_empty() {
        world.say(&format!(
            "warning: the configuration has {}; run `{}`",
            parts.join(" and "),
            loaded.config.command_line(Suggest::Validate)
        ));
    }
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
    config::load_for(source, world, reads).map_err(CliError::Config)
}

/// Rejects settings that no phase implements yet, before connecting to any host.
pub(crate) fn refuse_unsupported(config: &Config, purpose: Purpose) -> Result<(), CliError> {
    let found = supported::unsupported_settings(config, purpose);
    let mut diagnostics: Vec<Diagnostic> = found
        .into_iter()
        .map(|one| config.problem_at(Code::NotYet, &one.path, one.message))
        .collect();
    if purpose == Purpose::Install {
        diagnostics.extend(wrong_keys(config));
    }
    match diagnostics.is_empty() {
        true => Ok(()),
        false => Err(CliError::Config(diagnostics.into())),
    }
}

/// Returns an error for each private key that does not match its server certificate.
pub(crate) fn wrong_keys(config: &Config) -> Vec<Diagnostic> {
    let found = server_certificates::wrong_keys(config).into_iter();
    found
        .map(|one| config.problem_at(Code::WrongKey, &one.path, one.message))
        .collect()
}
