//! Definition of the command line. The arguments of each command are beside its function.
//!
//! | module | contents |
//! |---|---|
//! | `kept` | the flags that suggested commands keep |
//! | `syntax` | the syntax of older versions, and variations that all commands accept |
//! | `recipients` | where to report the result, even of an invalid command line |
//! | `secrets` | secrets in a command line that is printed or pasted |
//! | `help` | the grouped command list, and suggestions for unknown commands |

mod help;
mod kept;
mod recipients;
mod secrets;
mod syntax;

use clap::{ColorChoice, Parser, Subcommand};

pub(crate) use self::help::{command, suggest_command, suggest_flag};
pub(crate) use self::kept::kept_flags;
pub(crate) use self::recipients::Recipients;
pub(crate) use self::secrets::{refuse_redacted, repeated};
pub(crate) use self::syntax::normalise;
use crate::commands::apply::ApplyArguments;
use crate::commands::backup::BackupArguments;
use crate::commands::bundle::BundleArguments;
use crate::commands::check::CheckCommand;
use crate::commands::client_config::ClientConfigArguments;
use crate::commands::completion::CompletionArguments;
use crate::commands::describe::DescribeArguments;
use crate::commands::download::DownloadArguments;
use crate::commands::exec::ExecArguments;
use crate::commands::explain::ExplainArguments;
use crate::commands::init::arguments::InitArguments;
use crate::commands::man::ManArguments;
use crate::commands::migrate::MigrateArguments;
use crate::commands::move_service::MoveArguments;
use crate::commands::patch::PatchArguments;
use crate::commands::plan::PlanArguments;
use crate::commands::recover::RecoverArguments;
use crate::commands::register::RegisterArguments;
use crate::commands::report::ReportArguments;
use crate::commands::reset::ResetArguments;
use crate::commands::restore::RestoreArguments;
use crate::commands::roll::RollArguments;
use crate::commands::runs::RunsArguments;
use crate::commands::status::StatusArguments;
use crate::commands::support_bundle::SupportBundleArguments;
use crate::commands::tunnel::TunnelArguments;
use crate::commands::upload::UploadArguments;
use crate::commands::validate::ValidateArguments;
#[cfg(feature = "fleet")]
use crate::simulate::fleet_arguments::FleetCommand;
#[cfg(feature = "fleet")]
use crate::simulate::rehearse_arguments::RehearseArguments;

/// Install and maintain Docker swarms and MKE clusters
#[derive(Debug, Parser)]
#[command(
    name = "launchpad",
    version = crate::VERSION,
    arg_required_else_help = true,
    subcommand_required = true,
    max_term_width = 80,
    after_help = "Run `launchpad COMMAND --help` for the options of a command.\n\n\
                  This is an independent implementation of Mirantis Launchpad.\n\
                  It is not affiliated with or supported by Mirantis.\n\
                  Documentation: README.md and docs/ in the source"
)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    pub(crate) command: Command,
    /// Print only results, warnings and errors
    #[arg(long, short = 'q', global = true, help_heading = "Common options")]
    pub(crate) quiet: bool,
    /// When to use colors: `auto`, `always` or `never`
    #[arg(
        long,
        global = true,
        value_enum,
        default_value = "auto",
        value_name = "WHEN",
        hide_possible_values = true,
        help_heading = "Common options"
    )]
    pub(crate) color: ColorChoice,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create a configuration from flags, an inventory or prompts
    #[command(after_help = "Example: launchpad init --hosts 10.0.0.11-10.0.0.15 --user ops")]
    Init(InitArguments),
    /// Install or change a cluster to match the configuration
    #[command(after_help = "Example: launchpad apply prod.yaml")]
    Apply(ApplyArguments),
    /// Show what `apply` would change, without changing anything
    #[command(after_help = "Example: launchpad plan prod.yaml --out prod.plan\n\n\
                            Exits with 3 if there is something to change.")]
    Plan(PlanArguments),
    /// Install system updates, and reboot the hosts that need it
    #[command(after_help = "Example: launchpad patch prod.yaml --yes")]
    Patch(PatchArguments),
    /// Run a command on hosts or reboot them, a few at a time
    #[command(
        override_usage = "launchpad roll [OPTIONS] [PATH] [--reboot] [-- COMMAND...]",
        after_help = "Example: launchpad roll prod.yaml --only worker --sudo -- systemctl restart docker"
    )]
    Roll(RollArguments),
    /// Give a service with data another home
    #[command(after_help = "Example: launchpad move shop_db --to w2 --no-copy")]
    Move(MoveArguments),
    /// Save an encrypted backup to this machine
    #[command(after_help = "Example: launchpad backup prod.yaml --backup-dir /mnt/backups")]
    Backup(BackupArguments),
    /// Restore a backup of a swarm or of MKE
    #[command(after_help = "Example: launchpad restore -c prod.yaml BACKUP.tar.gpg --dry-run")]
    Restore(RestoreArguments),
    /// Recover a cluster that has lost its manager quorum
    #[command(after_help = "Example: launchpad recover prod.yaml --lost m2,m3 --dry-run")]
    Recover(RecoverArguments),
    /// Bundle packages and images for offline installation
    #[command(after_help = "Example: launchpad bundle prod.yaml --from ubuntu@jammy.example.com")]
    Bundle(BundleArguments),
    /// Dissolve the cluster, and remove any MKE, MSR and MCR
    #[command(after_help = "Example: launchpad reset prod.yaml --dry-run")]
    Reset(ResetArguments),
    /// Show whether the cluster is healthy, and what to do if not
    #[command(after_help = "Example: launchpad status prod.yaml\n\n\
                            Exits with 1 if the cluster is not healthy.")]
    Status(StatusArguments),
    /// Show the state of hosts, MKE or MSR, or the configuration
    #[command(after_help = "Example: launchpad describe hosts")]
    Describe(DescribeArguments),
    /// List earlier runs, or remove old ones
    #[command(after_help = "Example: launchpad runs --prune --older-than 90d")]
    Runs(RunsArguments),
    /// Generate an HTML report of a run
    #[command(after_help = "Example: launchpad report")]
    Report(ReportArguments),
    /// Collect logs and host state into an archive
    #[command(after_help = "Example: launchpad support-bundle prod.yaml")]
    SupportBundle(SupportBundleArguments),
    /// Check configurations without connecting to any host
    #[command(after_help = "Example: launchpad validate prod.yaml staging.yaml")]
    Validate(ValidateArguments),
    /// Explain an error code, or the id of a check
    #[command(after_help = "Example: launchpad explain LP-C0012")]
    Explain(ExplainArguments),
    /// Convert an old configuration to the current format
    #[command(after_help = "Example: launchpad migrate old.yaml --diff")]
    Migrate(MigrateArguments),
    /// Run a command on hosts, or open a shell on one
    #[command(after_help = "Examples: launchpad exec --target 10.0.0.11\n          \
                            launchpad exec --role worker --all --parallel uptime")]
    Exec(ExecArguments),
    /// Test hosts, their network or a cluster; changes nothing
    #[command(subcommand, arg_required_else_help = true)]
    Check(CheckCommand),
    /// Copy a file to hosts
    #[command(after_help = "Example: launchpad upload --all ca.crt /etc/ssl/certs/ --sudo")]
    Upload(UploadArguments),
    /// Copy a file from hosts
    #[command(after_help = "Example: launchpad download --all /var/log/syslog logs/ --sudo")]
    Download(DownloadArguments),
    /// Simulate a command without touching real hosts
    #[cfg(feature = "fleet")]
    #[command(after_help = "Example: launchpad rehearse prod.yaml --from old.yaml")]
    Rehearse(RehearseArguments),
    /// Start simulated hosts for the tutorial, or to practise
    #[cfg(feature = "fleet")]
    #[command(subcommand, arg_required_else_help = true)]
    Fleet(FleetCommand),
    /// Accepted for older scripts; does nothing
    #[command(hide = true)]
    Register(RegisterArguments),
    /// Print the JSON Schema of `launchpad.yaml`, for editors
    Schema,
    /// Print a shell completion script
    #[command(
        after_help = "Example: launchpad completion -s bash > /etc/bash_completion.d/launchpad"
    )]
    Completion(CompletionArguments),
    /// Generate man pages for all commands
    #[command(hide = true)]
    Man(ManArguments),
    /// Show the launchpad version and commit
    Version,
    /// Download a client bundle for `kubectl` and `docker`
    #[command(after_help = "Example: launchpad client-config --merge")]
    ClientConfig(ClientConfigArguments),
    /// Reach MKE and Kubernetes through the SSH connections
    #[command(after_help = "Example: launchpad tunnel prod.yaml -- kubectl get nodes")]
    Tunnel(TunnelArguments),
    /// Legacy alias for `client-config`
    #[command(hide = true)]
    DownloadBundle(ClientConfigArguments),
    /// Accepted for older scripts; explains how to upgrade launchpad
    #[command(hide = true)]
    DownloadLaunchpad,
}

impl Arguments {
    /// Moves a positional configuration path into the `--config` option.
    pub(crate) fn with_positional_config(mut self) -> Self {
        let (path, cluster) = match &mut self.command {
            Command::Apply(it) => (&mut it.path, &mut it.cluster),
            Command::Plan(it) => (&mut it.path, &mut it.cluster),
            Command::Patch(it) => (&mut it.options.path, &mut it.options.cluster),
            Command::Roll(it) => (&mut it.options.path, &mut it.options.cluster),
            Command::Backup(it) => (&mut it.path, &mut it.cluster),
            Command::Recover(it) => (&mut it.path, &mut it.options.cluster),
            Command::Bundle(it) => (&mut it.path, &mut it.cluster),
            Command::Reset(it) => (&mut it.path, &mut it.cluster),
            Command::Status(it) => (&mut it.path, &mut it.cluster),
            Command::Describe(it) => (&mut it.path, &mut it.cluster),
            Command::SupportBundle(it) => (&mut it.path, &mut it.cluster),
            Command::Tunnel(it) => (&mut it.path, &mut it.cluster),
            Command::ClientConfig(it) | Command::DownloadBundle(it) => {
                (&mut it.path, &mut it.cluster)
            }
            Command::Check(CheckCommand::Ssh(it)) => (&mut it.path, &mut it.cluster),
            Command::Check(CheckCommand::Cluster(it)) => (&mut it.path, &mut it.cluster),
            Command::Check(CheckCommand::Settings(it)) => (&mut it.path, &mut it.cluster),
            Command::Check(CheckCommand::Ports(it)) => (&mut it.path, &mut it.cluster),
            #[cfg(feature = "fleet")]
            Command::Rehearse(it) => (&mut it.path, &mut it.cluster),
            #[cfg(feature = "fleet")]
            Command::Fleet(FleetCommand::Up(it)) => (&mut it.path, &mut it.cluster),
            Command::Migrate(it) => {
                it.config = it.path.take().or(it.config.take());
                return self;
            }
            _ => return self,
        };
        if let Some(path) = path.take() {
            cluster.config = Some(path);
        }
        self
    }
}
