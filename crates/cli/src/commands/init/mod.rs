//! `launchpad init`: generates a configuration from flags, an inventory, prompts or a running cluster.
//!
//! The configuration is loaded before it is written, so an invalid answer produces the same
//! diagnostics as an invalid file. Nothing is written until all values are known.

pub(crate) mod arguments;
mod from_cluster;
mod interview;

use std::path::{Path, PathBuf};

use config::{
    Code, Compatibility, Inventory, ListedHost, LoadBalancer, Loaded, PASSWORD_VARIABLE, Source,
    Starter, Suggest, Variable, Written,
};

use crate::commands::init::arguments::{ClusterKind, InitArguments};
use crate::error::{CliError, DONE};
use crate::input::reading;
use crate::output::destination::{self, Destination};
use crate::world::World;

/// Default output file if stdout is a terminal. Also names the document in diagnostics otherwise.
const DEFAULT_NAME: &str = "launchpad.yaml";

const MAX_INVENTORY_SIZE: usize = 16 << 20;

pub(crate) async fn run(world: &mut World, arguments: &InitArguments) -> Result<u8, CliError> {
    let target = match arguments.output.as_deref() {
        Some(path) if path == Path::new("-") => None,
        // In other commands, `--output json` selects a format.
        Some(path) if path == Path::new("json") => {
            let hint = "name the file, as in `--out prod.yaml`; for a file named `json`, use `--out ./json`";
            return Err(
                usage("`init` writes YAML, and `--output` takes a path, not a format").hint(hint),
            );
        }
        None if world.stdout.is_terminal => Some(Path::new(DEFAULT_NAME)),
        given => given,
    };
    let target = target.map(|path| world.current_dir.join(path));
    // Fail before prompting if the file cannot be written.
    if let Some(path) = &target {
        check_target(path, arguments.force)?;
    }
    interview::check_flags(arguments)?;
    let written = match &arguments.from_cluster {
        Some(manager) => from_cluster::adopt(world, arguments, manager).await?,
        None => new_cluster(world, arguments).await?,
    };
    let text = &written.text;
    // Use a relative path, so that `--config` can be omitted for the default file name.
    let name = target.as_deref().map_or(Path::new(DEFAULT_NAME), |path| {
        path.strip_prefix(&world.current_dir).unwrap_or(path)
    });
    let loaded = load(world, name.display().to_string(), &written)?;
    match &target {
        Some(path) => {
            // The file may have appeared during the prompts.
            check_target(path, arguments.force)?;
            let staged = Destination::open(world, path)?.stage(text.as_bytes())?;
            destination::commit_all(world, vec![staged]).await?;
        }
        None => world.print(text)?,
    }
    let exports = exports(world, &loaded, &written.variables);
    world.inform(&final_message(world, target.as_deref(), &loaded, exports));
    Ok(DONE)
}

/// Returns the configuration for a cluster that does not exist yet.
async fn new_cluster(world: &mut World, arguments: &InitArguments) -> Result<Written, CliError> {
    let mut starter = from_flags(world, arguments).await?;
    if starter.hosts.is_empty() {
        starter = interview::prompt_for_missing(world, arguments, starter).await?;
    }
    if let Some(key) = &starter.key {
        world.files.claim(&world.current_dir.join(key));
    }
    Ok(Written {
        text: starter.to_yaml().map_err(usage)?,
        variables: Vec::new(),
    })
}

fn usage(error: impl ToString) -> CliError {
    CliError::Usage(error.to_string())
}

/// Fails if the file exists and must not be replaced, or if its directory is missing.
fn check_target(path: &Path, may_replace: bool) -> Result<(), CliError> {
    if !may_replace && !localfile::private::is_special(path) && path.symlink_metadata().is_ok() {
        return Err(already_exists(path));
    }
    match path.parent() {
        Some(directory) if !directory.is_dir() => Err(usage(format!(
            "cannot write `{}`: no such directory",
            path.display()
        ))),
        Some(_) | None => Ok(()),
    }
}

fn already_exists(path: &Path) -> CliError {
    CliError::Usage(format!(
        "`{}` exists; pass `--force` to replace it",
        path.display()
    ))
}

/// Returns the configuration values supplied by flags.
async fn from_flags(world: &mut World, arguments: &InitArguments) -> Result<Starter, CliError> {
    let hosts = match &arguments.inventory {
        Some(path) => {
            let inventory = inventory(world, path).await?;
            hosts_of_inventory(world, inventory)
        }
        None => config::parse_hosts(&arguments.hosts.join(",")).map_err(usage)?,
    };
    if hosts.is_empty() && (arguments.inventory.is_some() || !arguments.hosts.is_empty()) {
        return Err(usage("no hosts given"));
    }
    let msr_hosts = match arguments.kind {
        Some(ClusterKind::MkeAndMsr) => arguments.msr_hosts.unwrap_or(1),
        Some(ClusterKind::Mke | ClusterKind::Swarm) | None => arguments.msr_hosts.unwrap_or(0),
    };
    let is_plain_swarm = arguments.kind == Some(ClusterKind::Swarm);
    if is_plain_swarm && arguments.mke_version.is_some() {
        return Err(usage("`--mke-version` does not apply to `--kind swarm`"));
    }
    if arguments
        .kind
        .is_some_and(|kind| kind != ClusterKind::MkeAndMsr)
        && msr_hosts > 0
    {
        return Err(usage("MSR hosts require `--kind mke+msr`"));
    }
    Ok(Starter {
        name: arguments.name.clone(),
        hosts,
        user: arguments.user.clone(),
        key: arguments.key.clone(),
        managers: arguments.managers,
        is_plain_swarm,
        msr_hosts,
        mke_version: arguments.mke_version.clone(),
        channel: arguments.channel.clone(),
        administrator: has_password(world).then(|| DEFAULT_ADMINISTRATOR.to_owned()),
        load_balancer: LoadBalancer::Unknown,
    })
}

/// Default name of the MKE administrator.
const DEFAULT_ADMINISTRATOR: &str = "admin";

fn has_password(world: &World) -> bool {
    let password = world.var(PASSWORD_VARIABLE);
    password.is_some_and(|password| !password.is_empty())
}

/// Wraps the local environment, pretending that the variables for secrets are set.
struct WithSecrets<'w>(&'w World, &'w [Variable]);

impl config::World for WithSecrets<'_> {
    fn var(&self, name: &str) -> Option<String> {
        match name {
            PASSWORD_VARIABLE => Some("to be set".to_owned()),
            // The variable may stand for a whole URL.
            _ if self.1.iter().any(|one| one.name == name) => Some("https://to-be.set".to_owned()),
            _ => config::World::var(self.0, name),
        }
    }

    fn home(&self) -> Option<PathBuf> {
        config::World::home(self.0)
    }

    fn current_dir(&self) -> PathBuf {
        config::World::current_dir(self.0)
    }

    fn read(&self, path: &Path) -> std::io::Result<Vec<u8>> {
        config::World::read(self.0, path)
    }

    fn kept_flags(&self) -> config::KeptFlags {
        config::World::kept_flags(self.0)
    }

    fn compatibility(&self) -> &Compatibility {
        config::World::compatibility(self.0)
    }
}

/// Prints the notes of an inventory and returns its hosts.
fn hosts_of_inventory(world: &mut World, inventory: Inventory) -> Vec<ListedHost> {
    for note in &inventory.notes {
        world.say(note);
    }
    inventory.hosts
}

/// Reads an inventory file.
async fn inventory(world: &mut World, path: &Path) -> Result<Inventory, CliError> {
    if world.current_dir.join(path).is_dir() {
        return Err(usage(format!(
            "the inventory `{}` is a directory: run `ansible-inventory -i DIRECTORY --list > hosts.json`, \
             and use that file",
            path.display()
        )));
    }
    let text = reading::text(world, "the inventory", path, MAX_INVENTORY_SIZE).await?;
    config::parse_inventory(&text)
        .map_err(|error| usage(format!("cannot read `{}`: {error}", path.display())))
}

/// Returns the warning about an incomplete version number, if any.
fn short_version(loaded: &Loaded) -> Option<&str> {
    let mut warnings = loaded.warnings.iter();
    let short = warnings.find(|one| one.code == Code::ShortVersion)?;
    Some(&short.message)
}

/// Loads a generated configuration.
fn load(world: &World, name: String, written: &Written) -> Result<Loaded, CliError> {
    let source = Source {
        name,
        text: written.text.as_bytes().to_vec(),
    };
    config::load(source, &WithSecrets(world, &written.variables)).map_err(CliError::Config)
}

/// Returns the step that sets the variables of the configuration, if any is missing.
fn exports(world: &World, loaded: &Loaded, variables: &[Variable]) -> Option<String> {
    let names = variables.iter().map(|one| one.name.as_str());
    let names = Vec::from_iter(names.filter(|name| world.var(name).is_none()));
    if !names.is_empty() {
        let names = phase::fold::some(&names);
        return Some(format!(
            "export {names} (the top of the file says where to find each value)"
        ));
    }
    let set = config::LocalShell::OWN.set(PASSWORD_VARIABLE);
    (loaded.config.mke.as_ref()?.admin_password.is_some() && !has_password(world))
        .then(|| format!("run `{set}` with the password of your choice"))
}

/// Returns the final message: the output path and the next steps.
fn final_message(
    world: &World,
    target: Option<&Path>,
    loaded: &Loaded,
    exports: Option<String>,
) -> String {
    let mut steps = Vec::new();
    let warnings = loaded.warnings.iter();
    match warnings.filter(|one| one.code == Code::Todo).count() {
        0 => {}
        1 => steps.push("complete the line marked TODO".to_owned()),
        many => steps.push(format!("complete the {many} lines marked TODO")),
    }
    steps.extend(exports);
    steps.push(format!(
        "run `{}`",
        loaded.config.command_line(Suggest::Plan)
    ));
    let written = target.map_or_else(String::new, |path| {
        let hosts = &loaded.config.hosts;
        let path = path.strip_prefix(&world.current_dir).unwrap_or(path);
        let hosts = match hosts.len() {
            1 => "1 host".to_owned(),
            many => format!("{many} hosts"),
        };
        format!("Wrote {} ({hosts}). ", path.display())
    });
    format!("{written}Next: {}", steps.join(", then "))
}
