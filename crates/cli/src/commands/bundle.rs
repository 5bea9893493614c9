//! `launchpad bundle`: writes the packages and images for an offline site to a single file.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use config::Stack;
use config::{Config, Endpoint, Host, Reads, Role, SshEndpoint, Suggest};
use phase::{Ending, Mode};
use product::archive::offline_bundle::{ArchiveKind, BundleWriter, OfflineBundle};
use product::commands::bundle::collect;
use product::commands::supported::Purpose;
use product::run::{Job, RunInputs};
use tokio::sync::Mutex;

use crate::error::CliError;
use crate::hosts::selection::split_target;
use crate::input::configuration;
use crate::options::{ClusterOptions, Common};
use crate::output::destination::Destination;
use crate::run::finished::exit_status;
use crate::run::session::{self, Request};
use crate::signals::interruptible;
use crate::world::World;

/// What a plain swarm does in place of a bundle.
const OFFLINE_HINT: &str = "give the hosts a package mirror, or install their engines beforehand";

#[derive(Debug, Clone, Args)]
pub(crate) struct BundleArguments {
    /// Configuration file (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Online host to download packages on (`[USER@]HOST[:PORT]`); repeat for each OS. Images are
    /// pulled on the first Linux host with an engine and on the first host of each Windows release
    #[arg(long = "from", value_name = "HOST", required = true)]
    pub(crate) from: Vec<String>,
    /// Output file [default: NAME-bundle.tar]
    #[arg(long, value_name = "FILE")]
    pub(crate) out: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}

pub(crate) async fn run(world: &mut World, arguments: &BundleArguments) -> Result<u8, CliError> {
    let mut config = configuration::load(world, &arguments.cluster, Reads::Supplies).await?;
    configuration::require(&config, Stack::Mke, "bundle", OFFLINE_HINT)?;
    let collectors = arguments.from.iter().enumerate();
    let collectors = collectors.map(|(index, target)| collector(&config, index, target));
    let collectors = collectors.collect::<Result<Vec<Host>, CliError>>()?;
    if config.hosts.iter().all(|host| host.role != Role::Msr) {
        config.msr = None;
    }
    config.hosts = collectors;
    let place = arguments.out.clone();
    let place = place.unwrap_or_else(|| PathBuf::from(format!("{}-bundle.tar", config.name)));
    let output = Destination::open(world, &place)?;
    let earlier = contents_of(world, &place).await?;
    // Most differences show before the download.
    keep_earlier(
        &place,
        earlier.iter().find(|it| !is_configured(&config, it)),
    )?;
    let draft = Arc::new(Mutex::new(BundleWriter::new(output.file()?)));
    let request = Request {
        mode: Mode::Run,
        // The plan has no changes to count.
        sums_up_plan: false,
        purpose: Some(Purpose::Install),
        inputs: RunInputs {
            job: Job::Bundle,
            ..RunInputs::default()
        },
        ..Request::observing("bundle", &arguments.common, &arguments.cluster)
    };
    let phases = |connecting| collect(connecting, &draft);
    let finished = session::run(world, &request, config, phases).await?;
    if finished.report.ending == Ending::Done {
        let contents = draft.lock().await.finish().await;
        let contents = contents.map_err(|error| output.error(error))?;
        let is_lost = |old: &&ArchiveKind| contents.iter().all(|new| new.supply != **old);
        keep_earlier(&place, earlier.iter().find(is_lost))?;
        for content in &contents {
            let megabytes = content.size.div_ceil(1_000_000);
            world.inform(&format!("{} ({megabytes} MB)", content.supply));
        }
        output.commit_and_print(world).await?;
    }
    Ok(exit_status(&finished.report))
}

/// Returns the contents of the bundle at `path`. A file that is no usable bundle has none.
async fn contents_of(world: &mut World, path: &Path) -> Result<Vec<ArchiveKind>, CliError> {
    let path = world.current_dir.join(path);
    interruptible(world, move || {
        let bundle = path
            .is_file()
            .then(|| OfflineBundle::open(&path).ok())
            .flatten();
        bundle
            .iter()
            .flat_map(OfflineBundle::supplies)
            .cloned()
            .collect()
    })
    .await
}

/// Returns whether a bundle for `config` can have this archive.
fn is_configured(config: &Config, archive: &ArchiveKind) -> bool {
    match archive {
        ArchiveKind::Packages { channel, .. } => {
            config.mcr.channel().is_some_and(|own| own.name == *channel)
        }
        ArchiveKind::Images { version, .. } => {
            let mke = config.mke.iter().map(|mke| &mke.version);
            let mut all = mke.chain(config.msr.iter().map(|msr| &msr.version));
            all.any(|one| one.as_str() == version)
        }
    }
}

/// Refuses to replace a bundle if one of its archives would be `lost`. A rollback may need it.
fn keep_earlier(path: &Path, lost: Option<&ArchiveKind>) -> Result<(), CliError> {
    let Some(lost) = lost else { return Ok(()) };
    let message = format!(
        "`{}` has other contents, which would be lost: {lost}",
        path.display()
    );
    Err(CliError::Prepare(message)
        .hint("rename or delete that bundle, or choose another file with `--out`"))
}

/// Resolves a `--from` target to the host that downloads packages and images. The host does not
/// have to be in the configuration.
fn collector(config: &Config, index: usize, target: &str) -> Result<Host, CliError> {
    let mut known = config.host_addresses().into_iter().zip(&config.hosts);
    let is_meant = |(address, host): &(String, &Host)| {
        let name = host.name.as_deref();
        name.is_some_and(|name| name.eq_ignore_ascii_case(target))
            || address == target
            || host.address() == target
    };
    if let Some((_, host)) = known.find(is_meant) {
        return Ok(Host {
            index,
            role: Role::Worker,
            ..host.clone()
        });
    }
    let connection = match target {
        "localhost" => Endpoint::Local,
        _ => {
            let (user, rest) = match target.rsplit_once('@') {
                Some((user, rest)) => (Some(user.to_owned()), rest),
                None => (None, target),
            };
            let (address, port) = split_target(rest)?;
            if address.is_empty() {
                return Err(CliError::Usage(format!("no host in `{target}`")));
            }
            Endpoint::Ssh(SshEndpoint {
                address: address.to_owned(),
                port,
                user,
                key_path: key_of(config, address),
                host_key: None,
                bastion: None,
            })
        }
    };
    Ok(Host {
        index,
        role: Role::Worker,
        name: None,
        connection,
        private_interface: None,
        mcr_config: Default::default(),
        environment: Default::default(),
        labels: Default::default(),
        hooks: Default::default(),
        files: Vec::new(),
        kept_files: Vec::new(),
        image_dir: None,
        sudodocker: false,
        sudooverride: false,
        sudo_password: None,
        mcrupgradeskip: false,
        swarm_address: None,
    })
}

/// Returns the `keyPath` of the configured host at `address`, which `USER@ADDRESS` uses, too.
fn key_of(config: &Config, address: &str) -> Option<PathBuf> {
    config.hosts.iter().find_map(|host| match &host.connection {
        Endpoint::Ssh(ssh) if ssh.address == address => ssh.key_path.clone(),
        _ => None,
    })
}

/// Opens and verifies the bundle passed with `--bundle`, if any.
pub(crate) async fn open(
    world: &mut World,
    config: &Config,
    path: Option<&Path>,
) -> Result<Option<Arc<OfflineBundle>>, CliError> {
    let Some(path) = path else {
        return Ok(None);
    };
    configuration::require(config, Stack::Mke, "--bundle", OFFLINE_HINT)?;
    let path = world.current_dir.join(path);
    world.files.claim(&path);
    world.inform(&format!("verifying the bundle `{}`", path.display()));
    let opened = interruptible(world, move || OfflineBundle::open(&path)).await?;
    let opened = opened.map_err(|error| {
        let create = config.command_line(Suggest::Bundle);
        CliError::Prepare(phase::failure::chain(&error)).hint(format!(
            "copy it again, or create a new one with `{create}`"
        ))
    });
    opened.map(|bundle| Some(Arc::new(bundle)))
}

#[cfg(test)]
mod tests {
    use config::{EmptyWorld, Source, load};

    use super::*;

    #[test]
    fn target_with_a_user_keeps_the_key_of_the_configured_host() {
        let text = "apiVersion: launchpad.mirantis.com/mke/v1.6
kind: mke
metadata: {name: toy}
spec:
  hosts: [{role: manager, ssh: {address: 10.0.0.1}}]
  mcr: {channel: stable-25.0}
  mke: {version: 3.8.8}
";
        let source = Source {
            name: "toy.yaml".to_owned(),
            text: text.as_bytes().to_vec(),
        };
        let mut config = load(source, &EmptyWorld).unwrap().config;
        if let Endpoint::Ssh(ssh) = &mut config.hosts[0].connection {
            ssh.key_path = Some("/keys/a".into());
        }
        let has_key = |target: &str| {
            let host = collector(&config, 0, target).ok().unwrap();
            matches!(host.connection, Endpoint::Ssh(ssh) if ssh.key_path.is_some())
        };

        assert!(has_key("ops@10.0.0.1"));
        assert!(!has_key("ops@10.0.0.2"));
    }
}
