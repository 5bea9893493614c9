//! `launchpad client-config`: downloads an MKE client bundle and can merge it into a kubeconfig.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use clap::Args;
use config::{Code, Config, Reads, Role};
use jiff::Timestamp;
use localfile::private::Staging;
use product::client_bundle::kubeconfig::{Access, CurrentContext};
use product::client_bundle::origin::Origin;
use product::client_bundle::{ClientBundle, Download, KUBE_YML};
use product::commands::client_config::client_config;
use product::mke::api::login::Credentials;
use report::directory::bundle_directory;
use secrecy::{ExposeSecret as _, SecretString};
use serde_json::{Value, json};

use crate::error::{self, CliError};
use crate::input::configuration;
use crate::options::{ClusterOptions, Common, OutputFormat};
use crate::output;
use crate::output::kubeconfig::{Kubeconfigs, Merge};
use crate::run::finished::{Finished, exit_status};
use crate::run::session::{self, Request};
use crate::state::{State, drill_name};
use crate::world::World;

#[derive(Debug, Clone, Args)]
pub(crate) struct ClientConfigArguments {
    /// Configuration file (same as `--config`)
    #[arg(value_name = "CONFIG", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Merge credentials into a kubeconfig
    /// [default: first file in `$KUBECONFIG`, or ~/.kube/config]
    #[arg(long, value_name = "PATH", num_args = 0..=1, require_equals = true)]
    pub(crate) merge: Option<Option<PathBuf>>,
    /// Output format
    #[arg(long, value_enum, default_value = "table", value_name = "FORMAT")]
    pub(crate) output: OutputFormat,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
    /// Accepted for older scripts; the user name is read from the configuration
    #[arg(long, hide = true, value_name = "NAME", value_parser = ignored)]
    pub(crate) username: Option<Ignored>,
    /// Accepted for older scripts; the password is read from the configuration
    #[arg(long, alias = "Password", hide = true, value_name = "PASSWORD", value_parser = ignored)]
    pub(crate) password: Option<Ignored>,
}

/// Placeholder for an argument whose value is discarded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Ignored;

#[expect(
    clippy::unnecessary_wraps,
    reason = "what a parser of values looks like"
)]
fn ignored(_: &str) -> Result<Ignored, std::convert::Infallible> {
    Ok(Ignored)
}

pub(crate) async fn run(
    world: &mut World,
    arguments: &ClientConfigArguments,
) -> Result<u8, CliError> {
    warn_of_ignored(world, arguments);
    if arguments.password.is_some() {
        // Older scripts pass the password as an argument, so do not record the command line.
        world.command_line = None;
    }
    let config = configuration::load(world, &arguments.cluster, Reads::Login).await?;
    configuration::require_api(&config, "client-config")?;
    let user = credentials(&config)?;
    let home = world.home.clone().ok_or_else(no_home)?;
    // Report local problems before requesting a bundle.
    let kubeconfigs = arguments.merge.as_ref();
    let kubeconfigs = kubeconfigs.map(|given| Kubeconfigs::locate(world, &home, given.as_deref()));
    kubeconfigs.iter().try_for_each(Kubeconfigs::check)?;
    let state = state(world, &config)?;
    let target = bundle_directory(&state.claim()?, &user);
    let is_drill = config.is_simulated();
    let download = Arc::default();
    let flags = (&arguments.common, &arguments.cluster);
    let staging = stage(world, &target)?;
    let finished = fetch(world, flags, config, &download).await?;
    let status = exit_status(&finished.report);
    let Some(bundle) = download.bundle().filter(|_| status == error::DONE) else {
        return Ok(status);
    };
    let access = bundle.access.as_ref().map(|access| match &kubeconfigs {
        Some(files) if is_drill => drill_access(access, &user, &state, files),
        Some(_) | None => access.clone(),
    });
    let name = &finished.run.config.name;
    let was_foreign = stored_origin(&target, name).differs_from(&Origin::of(bundle, name));
    store(staging, bundle)?;
    if was_foreign {
        world.say_with_hint(
            &format!("warning: replaced the client bundle of another or an earlier cluster named `{name}`"),
            "if that cluster still exists, give it its own `metadata.name`, and download its bundle again",
        );
    }
    let merged = match &kubeconfigs {
        None => None,
        Some(files) => Some(
            merge_into(world, files, access.as_ref())
                .await
                .inspect_err(|_| {
                    world.say(&format!("the bundle itself is in `{}`", target.display()));
                })?,
        ),
    };
    let default = Kubeconfigs::locate(world, &home, None);
    let result = Outcome {
        bundle,
        access: access.as_ref(),
        directory: &target,
        user: &user,
        merged: merged.as_ref(),
        valid_until: bundle
            .valid_until()
            .and_then(|at| Timestamp::from_second(at).ok()),
        now: (world.now)(),
        is_default_kubeconfig: kubeconfigs.is_some_and(|files| files.has_first_of(&default)),
    };
    let text = match arguments.output {
        OutputFormat::Table if world.is_quiet => format!("{}\n", target.display()),
        OutputFormat::Table => result.text(),
        OutputFormat::Json => output::pretty(&result.json()),
    };
    world.print(&text)?;
    if matches!(arguments.output, OutputFormat::Table)
        && let Some(hint) = finished.tunnel_hint().await
    {
        world.inform(&format!("\n{hint}"));
    }
    Ok(error::DONE)
}

/// Returns the local state, in which bundles are stored.
pub(super) fn state(world: &World, config: &Config) -> Result<State, CliError> {
    State::of(world, config).ok_or_else(no_home)
}

fn no_home() -> CliError {
    CliError::Usage("no home directory to store the bundle in: set `HOME`".to_owned())
}

/// Prepares the replacement of the directory `target`.
pub(super) fn stage(world: &mut World, target: &Path) -> Result<Staging, CliError> {
    let id = (world.run_id)();
    Ok(Staging::create(
        target,
        &id,
        SystemTime::UNIX_EPOCH + (world.now)().as_duration().unsigned_abs(),
    )?)
}

/// Downloads a bundle into `download`.
pub(super) async fn fetch(
    world: &mut World,
    (common, cluster): (&Common, &ClusterOptions),
    mut config: Config,
    download: &Arc<Download>,
) -> Result<Finished, CliError> {
    config.hosts.retain(|host| host.role == Role::Manager);
    let request = Request::observing("client-config", common, cluster);
    let phases = |connecting| client_config(connecting, Arc::clone(download));
    session::run(world, &request, config, phases).await
}

pub(super) fn store(staging: Staging, bundle: &ClientBundle) -> Result<(), CliError> {
    for file in &bundle.files {
        staging.add(&file.path, file.content.expose_secret())?;
    }
    Ok(staging.swap()?)
}

/// Returns a file of a stored bundle, or `None` if it is missing or unreadable.
pub(super) fn stored_file(directory: &Path, name: &str) -> Option<SecretString> {
    let content = localfile::private::read(&directory.join(name)).ok()??;
    Some(String::from_utf8(content).ok()?.into())
}

pub(super) fn stored_origin(directory: &Path, cluster: &str) -> Origin {
    Origin::read(|name| stored_file(directory, name), cluster)
}

fn warn_of_ignored(world: &mut World, arguments: &ClientConfigArguments) {
    if arguments.username.is_some() {
        world.say(
            "warning: `--username` is ignored: the user is `spec.mke.adminUsername` in the \
             configuration",
        );
    }
    if arguments.password.is_some() {
        world.say(
            "warning: `--password` is ignored: the password is `spec.mke.adminPassword` in the \
             configuration, which can be a variable (`${MKE_PASSWORD}`). All users of this machine \
             can read a password on the command line",
        );
    }
}

/// Checks that credentials are configured, before connecting to any host. Returns the user name.
pub(super) fn credentials(config: &Config) -> Result<String, CliError> {
    match Credentials::of(config.expect_mke()) {
        Ok(credentials) => Ok(credentials.username.to_owned()),
        Err(error) => {
            let message = format!("{error}: this command requires a login to MKE");
            let mut diagnostic = config.problem_at(Code::NoCredentials, "spec.mke", message);
            diagnostic.hint = missing_login(config);
            Err(CliError::Config(vec![diagnostic].into()))
        }
    }
}

/// Says which keys to set, if the configuration lacks the login to MKE.
pub(super) fn missing_login(config: &Config) -> Option<String> {
    const USER: &str = "`spec.mke.adminUsername` (by default, MKE creates `admin`)";
    const PASSWORD: &str = "`spec.mke.adminPassword`";
    match (
        &config.expect_mke().admin_username,
        &config.expect_mke().admin_password,
    ) {
        (None, None) => Some(format!("set {USER} and {PASSWORD}")),
        (None, Some(_)) => Some(format!("set {USER}")),
        (Some(_), None) => Some(format!("set {PASSWORD}")),
        (Some(_), Some(_)) => None,
    }
}

/// Returns the entries that a drill merges. They leave the name to a real cluster that has it.
fn drill_access(access: &Access, user: &str, state: &State, files: &Kubeconfigs) -> Access {
    let usual = access.simulated(&access.name, user);
    if !state.is_separate() && files.accept(&usual) {
        return usual;
    }
    access.simulated(&drill_name(&access.name), user)
}

async fn merge_into(
    world: &mut World,
    files: &Kubeconfigs,
    access: Option<&Access>,
) -> Result<Merge, CliError> {
    let Some(access) = access else {
        return Err(CliError::Usage(
            "this cluster has no Kubernetes, so there is nothing to merge: remove `--merge`"
                .to_owned(),
        ));
    };
    let merged = files.merge(world, access).await?;
    if merged
        .path
        .metadata()
        .is_ok_and(|found| localfile::mode(&found).is_some_and(|mode| mode & 0o077 != 0))
    {
        let chmod = rig::shell::show(["chmod", "600", &merged.path.to_string_lossy()]);
        world.say(&format!("warning: other users can read the key in the kubeconfig; to prevent that, run `{chmod}`"));
    }
    Ok(merged)
}

/// The result of the command, for output.
struct Outcome<'a> {
    bundle: &'a ClientBundle,
    /// The entries of the bundle, or those that were merged.
    access: Option<&'a Access>,
    directory: &'a Path,
    user: &'a str,
    merged: Option<&'a Merge>,
    /// Expiry time of the bundle, if known.
    valid_until: Option<Timestamp>,
    now: Timestamp,
    /// Whether the bundle was merged into the default kubeconfig of `kubectl`.
    is_default_kubeconfig: bool,
}

impl Outcome<'_> {
    /// Formats the result as text. Scripts depend on the first two lines: the bundle path, and the
    /// message that the Go Launchpad prints.
    fn text(&self) -> String {
        let shell = config::LocalShell::OWN;
        let quote = |path: &Path| shell.quote(&path.to_string_lossy()).into_owned();
        let directory = quote(self.directory);
        let path = self.directory.display();
        let mut text = format!("{path}\nSuccessfully wrote client bundle to {path}\n");
        if let Some(until) = self.valid_until {
            let days = until.duration_since(self.now).as_hours() / 24;
            let date = until.strftime("%Y-%m-%d");
            text.push_str(&format!(
                "Expires on {date} (in {days} days). To renew it, run this command again.\n"
            ));
        }
        text.push('\n');
        if let Some(access) = self.access {
            text.push_str(&format!("kubectl  ({}):\n", access.server));
            match self.merged {
                Some(merged) => {
                    text.push_str(&format!("  {}\n", describe_merge(merged, access)));
                    let context = shell.quote(&access.name);
                    let file = match self.is_default_kubeconfig {
                        true => String::new(),
                        false => format!("--kubeconfig {} ", quote(&merged.path)),
                    };
                    text.push_str(&format!(
                        "  kubectl {file}--context {context} get nodes\n\n"
                    ));
                }
                None => {
                    let kube_yml = quote(&self.directory.join(KUBE_YML));
                    text.push_str(&format!("  kubectl --kubeconfig {kube_yml} get nodes\n\n"));
                }
            }
        }
        text.push_str("docker:\n");
        text.push_str(&match shell {
            config::LocalShell::Posix => {
                format!("  cd {directory} && eval \"$(cat env.sh)\" && docker info\n")
            }
            config::LocalShell::PowerShell => {
                format!("  cd {directory}; Import-Module .\\env.ps1; docker info\n")
            }
        });
        text
    }

    /// Formats the result as JSON. Scripts depend on these keys, so do not remove any.
    fn json(&self) -> Value {
        let access = self.access;
        let files: Vec<String> = self.bundle.files.iter().map(|file| file.name()).collect();
        json!({
            "directory": self.directory.display().to_string(),
            "files": files,
            "manager": self.bundle.manager,
            "username": self.user,
            "valid_until": self.valid_until.map(|until| until.to_string()),
            "kubeconfig": access.map(|_| self.directory.join(KUBE_YML).display().to_string()),
            "context": access.map(|access| &access.name),
            "server": access.map(|access| &access.server),
            "merged": self.merged.map(|merged| json!({
                "path": merged.path.display().to_string(),
                "current_context": match &merged.current {
                    CurrentContext::Set | CurrentContext::Already => access.map(|it| &it.name),
                    CurrentContext::Kept(other) => Some(other),
                },
                "copy": merged.copy.as_ref().map(|copy| copy.display().to_string()),
            })),
        })
    }
}

/// Describes a merge in one line.
fn describe_merge(merged: &Merge, access: &Access) -> String {
    let path = merged.path.display();
    let current = match &merged.current {
        CurrentContext::Set => "which is now the current context".to_owned(),
        CurrentContext::Already => "which is the current context".to_owned(),
        CurrentContext::Kept(other) => {
            format!("the current context is still `{}`", other.escape_debug())
        }
    };
    let copy = match &merged.copy {
        Some(copy) => format!("; the original is in `{}`", copy.display()),
        None => String::new(),
    };
    format!(
        "# merged into {path} as context `{}`, {current}{copy}",
        access.name
    )
}
