//! `launchpad tunnel`: forwards the ports of MKE and Kubernetes to loopback. It takes no lock.
//!
//! | module | contents |
//! |---|---|
//! | `bundle` | reuses or replaces the client bundle |
//! | `forward` | the local ports and their connections |
//! | `environment` | the variables and the kubeconfig for clients |
//! | `child` | the user's command |

mod bundle;
mod child;
mod environment;
mod forward;

use std::ffi::OsString;
use std::sync::Arc;

use clap::{Args, value_parser};
use config::{LocalShell, Reads, Role};
use product::tunnel::{Managers, Ports};

use self::bundle::{Source, Tested};
use self::environment::Environment;
pub(crate) use self::environment::upload_script;
use self::forward::Listeners;
use crate::error::{self, CliError};
use crate::hosts::reach::Hosts;
use crate::hosts::selection;
use crate::hosts::writer::Writer;
use crate::input::configuration;
use crate::options::{ClusterOptions, Common};
use crate::signals::next_signal;
use crate::world::World;

#[derive(Debug, Clone, Args)]
pub(crate) struct TunnelArguments {
    /// Configuration file (same as `--config`)
    #[arg(value_name = "CONFIG", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Local port for the web interface and docker [default: a free port]
    #[arg(long, value_name = "PORT", value_parser = value_parser!(u16).range(1..))]
    mke_port: Option<u16>,
    /// Local port for Kubernetes [default: a free port]
    #[arg(long, value_name = "PORT", value_parser = value_parser!(u16).range(1..))]
    kube_port: Option<u16>,
    /// Command to run on this machine. Omit to print the variables and keep the tunnel open
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<OsString>,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    common: Common,
}

pub(crate) async fn run(world: &mut World, arguments: &TunnelArguments) -> Result<u8, CliError> {
    // The user's command may contain secrets, so the run that downloads a bundle must not repeat it.
    world.command_line = None;
    let (common, cluster) = (&arguments.common, &arguments.cluster);
    let mut config = configuration::load(world, cluster, Reads::Login).await?;
    configuration::require_api(&config, "tunnel")?;
    config.hosts.retain(|host| host.role == Role::Manager);
    let source = Source::new(world, (common, cluster), &config)?;
    let ports = Ports::of(config.expect_mke());
    let listeners = Listeners::bind(ports, arguments.mke_port, arguments.kube_port).await?;

    let (writer, chosen) = (Writer::new(world), selection::all(&config));
    let hosts = Hosts::prepare(world, common, cluster, &config, &chosen, &writer);
    let hosts = hosts.await?.silent();
    let endpoints = chosen.iter().map(|one| &one.connection);
    let handle = |number| hosts.handle(number, &chosen[number]);
    let managers = Arc::new(Managers::new(endpoints, handle, ports.mke));
    let work = async {
        let tested = match source.obtain(world, &managers).await? {
            Ok(tested) => tested,
            Err(status) => return Ok(status),
        };
        if arguments.command.is_empty() || mentions_docker(&arguments.command) {
            source.warn_of_docker(world, &tested.verdict);
        }
        let _forwarding = listeners.forward(&managers, &writer);
        serve(world, arguments, &tested, listeners.local).await
    };
    let result = Box::pin(work).await;
    managers.close().await;
    writer.flush().await;
    result
}

/// Also finds docker in a path, and in the script of `sh -c`.
fn mentions_docker(command: &[OsString]) -> bool {
    let texts = command.iter().filter_map(|word| word.to_str());
    let mut words = texts.flat_map(|text| text.split([' ', '\n', ';', '|', '&', '(', '/', '\\']));
    words.any(|word| matches!(word.trim_end_matches(".exe"), "docker" | "docker-compose"))
}

/// Runs the command, or else prints the environment and waits for a signal.
async fn serve(
    world: &mut World,
    arguments: &TunnelArguments,
    tested: &Tested,
    local: Ports,
) -> Result<u8, CliError> {
    let kubeconfig = environment::write_kubeconfig(tested, local.kubernetes, arguments.kube_port)?;
    let environment = Environment::new(&world.environment, local.mke, tested, kubeconfig.path());
    let address = format!("MKE web interface: https://127.0.0.1:{}", local.mke);
    if let [program, words @ ..] = arguments.command.as_slice() {
        world.inform(&address);
        return Ok(child::run(world, program, words, &environment).await);
    }
    world.print(&format!(
        "{}# {address}\n",
        environment.script(LocalShell::OWN)
    ))?;
    world.inform(
        "The tunnel is open. Paste these lines into another shell. Press Ctrl-C to close it.",
    );
    Ok(next_signal(&mut world.signals)
        .await
        .map_or(error::DONE, error::signalled))
}
