//! `launchpad check settings`: compares the configured settings with those of MKE, and can merge them into a file.

use std::path::{Path, PathBuf};

use clap::Args;
use config::Stack;
use config::{Agreement, Code, ComparedSetting, Config, MkeSettings, Reads, Role, Suggest};
use phase::{Failure, HostId};
use product::commands::check_settings::check_settings;
use product::mke::settings::{PATH, ReadSettings};
use report::Table;
use report::phrases::count;
use report::printable::printable;
use secrecy::ExposeSecret as _;
use serde_json::json;

use crate::commands::client_config::credentials;
use crate::commands::tunnel::upload_script;
use crate::error::{self, CliError};
use crate::input::configuration;
use crate::options::{ClusterOptions, Common, OutputFormat};
use crate::output;
use crate::output::destination::{self, Destination};
use crate::run::finished::exit_status;
use crate::run::session::{self, Request};
use crate::world::World;

#[derive(Debug, Clone, Args)]
pub(crate) struct CheckSettingsArguments {
    /// Configuration file (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Save all settings of MKE, with the configured values merged in. The file contains secrets
    #[arg(long, value_name = "FILE")]
    pub(crate) out: Option<PathBuf>,
    /// Output format
    #[arg(long, value_enum, default_value = "table", value_name = "FORMAT")]
    pub(crate) output: OutputFormat,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}

pub(crate) async fn run(
    world: &mut World,
    arguments: &CheckSettingsArguments,
) -> Result<u8, CliError> {
    let mut config = configuration::load(world, &arguments.cluster, Reads::Settings).await?;
    let status = format!(
        "run `{}` to check the swarm",
        config.command_line(Suggest::Status)
    );
    configuration::require(&config, Stack::Mke, "check settings", &status)?;
    credentials(&config)?;
    let configured = config.expect_mke().settings().map_err(|error| {
        CliError::Usage(format!(
            "cannot compare `{}`: {error} [{}]",
            config.expect_mke().settings_key(),
            Code::NotToml
        ))
    })?;
    let out = arguments
        .out
        .as_deref()
        .map(|path| Destination::open(world, path))
        .transpose()?;
    if out.as_ref().is_some_and(Destination::is_stdout) {
        let error =
            CliError::Usage("the settings contain secrets, so they are not printed".to_owned());
        return Err(error.hint("name a file, as in `--out mke-config.toml`"));
    }
    if configured.has_registries() {
        world.say("warning: `registries` is neither compared nor merged, because MSR registers itself there");
    }

    config.hosts.retain(|host| host.role == Role::Manager);
    let mut request = Request::observing("check", &arguments.common, &arguments.cluster);
    request.inputs.optional = (0..config.hosts.len()).map(HostId).collect();
    let reader = ReadSettings::default();
    let finished = session::run(world, &request, config, |connecting| {
        check_settings(connecting, reader.clone())
    })
    .await?;
    let (config, status) = (&finished.run.config, exit_status(&finished.report));
    if status != error::DONE {
        return Ok(status);
    }
    let reply = reader
        .take()
        .await
        .unwrap_or_else(|| Err(Failure::new("MKE does not answer on any manager")));
    let actual = match reply.map_err(|failure| unreadable(config, failure))? {
        Ok(actual) => Some(actual),
        Err(reason) if out.is_some() => return Err(unreadable(config, Failure::new(reason))),
        Err(reason) => {
            world.say(&format!(
                "warning: the settings are unknown: {}",
                printable(&config.masked(&reason))
            ));
            None
        }
    };

    let compared = config.compare_settings(&configured, actual.as_ref());
    let differs = compared.iter().any(|one| one.result == Agreement::Differs);

    let text = match arguments.output {
        OutputFormat::Table => text(world, &compared),
        OutputFormat::Json => output::pretty(&json!({ "settings": compared })),
    };
    world.print(&text)?;
    for one in compared.iter().filter(|one| one.is_install_only) {
        if one.result == Agreement::Differs || (one.result == Agreement::Unknown && out.is_some()) {
            world.say_with_hint(
                &format!(
                    "warning: `{}` is not merged, because only an install chooses this network",
                    one.key
                ),
                &format!(
                    "keep the network of the install in `{}`",
                    config.expect_mke().settings_key()
                ),
            );
        }
    }
    let needs_upload =
        |one: &ComparedSetting| one.result == Agreement::Differs && !one.is_install_only;
    if let Some((out, actual)) = out.zip(actual)
        && let Some(file) = &arguments.out
    {
        save(world, out, &actual, &configured).await?;
        world.inform(&next_steps(config, file));
    } else if compared.iter().any(needs_upload) {
        world.inform(&format!(
            "next: {} --out mke-config.toml",
            config.command_line(Suggest::CheckSettings)
        ));
    }
    Ok(if differs { error::PENDING } else { error::DONE })
}

fn unreadable(config: &Config, failure: Failure) -> CliError {
    let message = format!(
        "cannot read the MKE settings: {}",
        printable(&config.masked(&failure.to_string()))
    );
    CliError::Hinted {
        error: Box::new(CliError::Prepare(message)),
        hint: failure
            .hint
            .unwrap_or_else(|| format!("see `{}`", config.command_line(Suggest::Status))),
    }
}

async fn save(
    world: &mut World,
    out: Destination,
    actual: &MkeSettings,
    configured: &MkeSettings,
) -> Result<(), CliError> {
    let staged = out.stage(actual.merged(configured).expose_secret().as_bytes())?;
    destination::commit_all(world, vec![staged]).await?;
    for key in actual.masked_keys(configured) {
        world.say(&format!(
            "warning: `{}` is empty or masked; if it is in use, fill it in before an upload",
            printable(&key)
        ));
    }
    Ok(())
}

/// The tunnel also works behind a bastion, and its client bundle keeps secrets out of the arguments.
fn next_steps(config: &Config, file: &Path) -> String {
    let script = upload_script(file, PATH);
    let upload = config.command_line(Suggest::Tunnel {
        command: &["sh", "-c", script.as_str()],
    });
    format!(
        "Saved the settings, with their secrets. MKE is unchanged.\n\
         Review the file and make a backup. Then upload it, with sh and curl 7.76 or newer:\n  {upload}"
    )
}

fn text(world: &World, compared: &[ComparedSetting]) -> String {
    if compared.is_empty() {
        return "The configuration has no settings in `spec.mke.configData` or `configFile`.\n"
            .to_owned();
    }
    let mut table = Table::new(["KEY", "RESULT", "CONFIGURED", "IN MKE"]);
    for one in compared {
        let result = match one.result {
            Agreement::Same => continue,
            Agreement::Unknown => "unknown",
            Agreement::Differs => "differs",
        };
        let result = format!(
            "{result}{}",
            if one.irreversible {
                ", irreversible"
            } else {
                ""
            }
        );
        table.row([
            Some(one.key.clone()),
            Some(result),
            Some(one.configured.clone()),
            one.actual.clone(),
        ]);
    }
    let [same, different, unknown] = [Agreement::Same, Agreement::Differs, Agreement::Unknown]
        .map(|result| compared.iter().filter(|one| one.result == result).count());
    let table = (same < compared.len()).then(|| world.table(&table) + "\n");
    format!(
        "{}{}: {same} equal, {different} different, {unknown} unknown.\n",
        table.unwrap_or_default(),
        count(compared.len(), "setting")
    )
}
