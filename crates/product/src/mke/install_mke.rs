//! Installs MKE with the vendor's installer, on the leader.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use config::{Agreement, Suggest};
use phase::plan::Edit;
use phase::{
    Cleanup, Context, Disruption, Effect, Failure, HostId, LossKind, Phase, Plan, Polled, Scope,
    Step, StepKind,
};
use secrecy::{ExposeSecret, SecretString};
use serde::Serialize;
use serde_json::{Value, json};

use crate::catalogue::Catalogue;
use crate::discovery::poll_facts;
use crate::facts::{Attempt, Facts, MkeInputs, Object};
use crate::host::actions::execute;
use crate::installer;
use crate::installer::inventory::{self, Product};
use crate::installer::operation::{Found, Operation, Secret, take_secrets};
use crate::mke::api::ca::cluster_ca;
use crate::mke::{inactive_managers, installer_config};
use crate::run::cluster::Mke;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::swarm::lineage_label;
use crate::tool::names::{MKE_CONFIG_PREFIX, MKE_INSTALLER_CONFIG, MKE_PREFIX, MKE_PROXY};
use crate::tool::{LABEL_OPERATION, LABEL_VERSION, MKE};

const INSTALL_TIMEOUT: Duration = Duration::from_secs(60 * 60);
/// Timeout for `ucp-proxy` to appear after the installer has exited.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(300);

pub struct InstallMke;

/// Installs MKE, or attaches to an installation in progress.
#[derive(Debug, Serialize)]
pub struct Install {
    pub version: String,
    /// The installer image.
    pub image: String,
    /// The flags, without secrets.
    pub flags: Vec<String>,
    pub is_under_way: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub earlier_attempt: Option<Earlier>,
}

/// What to do about an install that failed while no run was following it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Earlier {
    /// It had not deployed the agent, so MKE has never run: remove its remains and install again.
    Remove,
    /// It had deployed the agent. MKE may have been in use since, so it is never removed.
    Keep,
}

/// Decides what to do about a failed install on the leader, if there is one.
fn earlier_attempt(hosts: &Hosts, facts: &Facts) -> Option<Earlier> {
    let found = facts.installers.get(MKE.container)?;
    let has_failed = !found.running && found.exit_code != 0;
    if !has_failed || found.label(LABEL_OPERATION) != "install" {
        return None;
    }
    match hosts.cluster.mke {
        Mke::Unknown | Mke::NotWanted => None,
        Mke::Absent | Mke::Partial if facts.mke.services.is_empty() => Some(Earlier::Remove),
        Mke::Absent | Mke::Partial | Mke::Installed(_) => {
            let wanted = hosts.run.config.expect_mke().version.as_str();
            (found.label(LABEL_VERSION) == wanted).then_some(Earlier::Keep)
        }
    }
}

impl fmt::Display for Install {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let version = &self.version;
        match (self.earlier_attempt, self.is_under_way) {
            (Some(Earlier::Remove), _) => write!(f, "clean up, and install MKE {version}"),
            (Some(Earlier::Keep), _) => write!(f, "wait until MKE {version} runs"),
            (None, true) => write!(f, "join the install of MKE {version} that is under way"),
            (None, false) => write!(f, "install MKE {version}"),
        }
    }
}

pub fn operation(run: &Run) -> Operation {
    let mke = run.config.expect_mke();
    let mut given = run.install_flags();
    let mut secrets = take_secrets(&mut given);
    let mut flags = given.shell_words();
    if run.inputs.debug && !mke.install_flags.has("--debug") {
        flags.push("--debug".to_owned());
    }
    if mke.config_data.is_some() && !mke.install_flags.has("--existing-config") {
        flags.push("--existing-config".to_owned());
    }
    if mke.certificates.is_some() && !mke.install_flags.has("--external-server-cert") {
        flags.push("--external-server-cert".to_owned());
    }
    if mke.has_custom_repo() && !mke.install_flags.has("--pull") {
        flags.push("--pull never".to_owned());
    }
    if let Some(username) = &mke.admin_username {
        let username = SecretString::from(username.clone());
        secrets.push(Secret::Variable("UCP_ADMIN_USER", username));
    }
    if let Some(password) = &mke.admin_password {
        secrets.push(Secret::Variable("UCP_ADMIN_PASSWORD", password.clone()));
    }
    if let Some(license) = mke
        .license
        .as_ref()
        .filter(|_| !mke.install_flags.has("--license"))
    {
        secrets.push(Secret::Variable("UCP_LICENSE", in_one_line(license)));
    }
    Operation {
        tool: &MKE,
        name: "install",
        image: run.mke_installer(),
        version: mke.version.to_string(),
        flags,
        secrets,
        deadline: INSTALL_TIMEOUT,
    }
}

/// Removes line breaks, which environment files do not support. This is safe: a license is JSON.
fn in_one_line(license: &SecretString) -> SecretString {
    let lines = license.expose_secret().lines().map(str::trim);
    SecretString::from(lines.collect::<String>())
}

#[async_trait]
impl Phase<ClusterDomain> for InstallMke {
    type Change = Install;

    fn id(&self) -> &'static str {
        "install-mke"
    }

    fn title(&self) -> &'static str {
        "Install MKE"
    }

    fn scope(&self, _: &Run, cluster: &Cluster) -> Scope {
        Scope::Together(cluster.leader.into_iter().collect())
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Install> {
        let Some((leader, facts)) = hosts.facts().next() else {
            return Plan::skip("there is no manager");
        };
        let operation = operation(&hosts.run);
        let found = operation.compare(facts.installers.get(MKE.container));
        let earlier_attempt = earlier_attempt(hosts, facts);
        let is_under_way = found == Found::Same && earlier_attempt.is_none();
        if !is_under_way && earlier_attempt.is_none() {
            match &hosts.cluster.mke {
                Mke::Absent => {}
                Mke::Installed(version) => {
                    return Plan::skip(format!("MKE {version} is already installed"));
                }
                // Validation rejects both states before any change.
                Mke::Unknown | Mke::NotWanted => {
                    return Plan::skip("cannot determine whether MKE is installed");
                }
                Mke::Partial => return Plan::skip("MKE is partially installed"),
            }
        }
        let change = Install {
            version: operation.version,
            image: operation.image,
            flags: operation.flags,
            is_under_way,
            earlier_attempt,
        };
        let why = match (earlier_attempt, is_under_way) {
            (Some(_), _) => "the installer of an earlier run did not finish",
            (None, true) => "the installer from an earlier run is still present",
            (None, false) => "MKE is not installed",
        };
        let has_backup = !is_under_way && Catalogue::of(hosts).of_lost_mke().is_some();
        let step = Step::new(leader, change, why, Disruption::Live)
            .doing([Effect::InstallsMke])
            .doing(has_backup.then_some(Effect::InstallsEmpty))
            .of_kind(StepKind::Add)
            .for_cluster();
        let cleanup = Cleanup::Remove("remove what the installer has created");
        match earlier_attempt {
            Some(Earlier::Keep) => step,
            Some(Earlier::Remove) => step.on_failure(cleanup).losing_all(
                LossKind::Data,
                format!("the containers, configs and secrets of the unfinished MKE (`{MKE_PREFIX}*`, `{MKE_CONFIG_PREFIX}.*`)"),
                crate::mke::remains::NAMES,
            ),
            None => step.on_failure(cleanup),
        }
        .into()
    }

    fn values(&self, _: &Step<&Install>, hosts: &Hosts) -> Value {
        let config = hosts.run.config.expect_mke().config_data.as_ref();
        json!([
            operation(&hosts.run).values(),
            config.map(ExposeSecret::expose_secret)
        ])
    }

    fn edits(&self, step: &Step<&Install>, hosts: &Hosts) -> Vec<Edit> {
        let flags = step.change.flags.join(" ");
        let (name, to) = ("flags".to_owned(), hosts.run.config.masked(&flags));
        Vec::from_iter((!flags.is_empty()).then_some(Edit::Add { name, to }))
    }

    fn predict(&self, step: &Step<&Install>, hosts: &mut Hosts) {
        let has_other_license = hosts.run.config.expect_mke().install_flags.has("--license");
        let leader = &mut hosts[step.host];
        leader.notes.mke_disturbed = true;
        // The installer of an earlier run may have got other values.
        if !step.change.is_under_way && step.change.earlier_attempt != Some(Earlier::Keep) {
            let license = if has_other_license {
                Agreement::Unknown
            } else {
                Agreement::Same
            };
            leader.notes.mke_inputs = Some(MkeInputs {
                license,
                settings: Agreement::Same,
            });
        }
        leader.facts.mke.proxy_version = Some(step.change.version.clone());
        leader.facts.mke.services = vec![phase::plan::KNOWN_AFTER_APPLY.to_owned()];
        leader.facts.installers.remove(MKE.container);
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Reported)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Install>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let manager = cx.run.manager(step.host)?;
        let operation = operation(&cx.run);
        if step.change.earlier_attempt == Some(Earlier::Keep) {
            return keep(cx, step, &operation, hosts).await;
        }
        if hosts[step.host].notes.mke_install == Attempt::NotStarted {
            lineage_label::record_install(cx, hosts, |it| it.after_mke_install()).await?;
            if step.change.earlier_attempt == Some(Earlier::Remove) {
                inventory::remove(cx, step.host, Product::Mke, is_left_by_installer).await?;
                hosts[step.host].facts.installers.remove(MKE.container);
            }
            let mut before = inventory::list(cx, step.host, Product::Mke).await?;
            if step.change.is_under_way {
                // Let cleanup remove objects that the installer created before this run, as they
                // block the next install.
                before.retain(|old| !is_left_by_installer(old));
            }
            hosts[step.host].notes.mke_install = Attempt::Started(before);
        }
        let config = cx.run.config.expect_mke().config_data.clone();
        if let Some(data) = config.clone().filter(|_| !step.change.is_under_way) {
            installer_config::create(&manager, data).await?;
        }
        let facts = &mut hosts[step.host].facts;
        // Record the flags before installing. After an interruption, no later run would do so.
        facts.files.owned.mke_install_flags = Some(cx.run.install_flags_digest());
        execute(cx, step.host, &[facts.files.owned.record()]).await?;
        let facts = &mut hosts[step.host].facts;
        let result = installer::run(cx, step.host, &operation, facts).await;
        let is_over = !facts.installers.contains_key(MKE.container);
        if config.is_some() && is_over {
            remove_config(cx, step.host).await?;
        }
        result.map_err(|failure| match inactive_managers::hint(hosts) {
            Some(hint) => failure.or_hint(hint),
            None => failure,
        })?;
        hosts[step.host].notes.mke_install = Attempt::Succeeded;
        // Prefetch the CA: the health check needs it later, when the hosts are busy joining. Errors
        // are ignored here, because the health check reports them.
        let (settled, _ca) = tokio::join!(
            settle(cx, step.host, &step.change.version),
            cluster_ca(cx, step.host, hosts)
        );
        hosts[step.host].facts.update(settled?);
        Ok(())
    }

    async fn clean_up(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Install>,
        hosts: &mut Hosts,
    ) -> Result<bool, Failure> {
        let leader = &hosts[step.host];
        // An installer that is still running or has succeeded may still produce a working MKE.
        let Attempt::Started(before) = &leader.notes.mke_install else {
            return Ok(false);
        };
        if leader.facts.installers.contains_key(MKE.container) || hosts.cluster.mke != Mke::Absent {
            return Ok(false);
        }
        // The installer may have started even though the response was lost.
        let now = inventory::list(cx, step.host, Product::Mke).await?;
        if now.iter().any(|object| object.name == MKE.container) {
            return Ok(false);
        }
        // Volumes and configs of a partial install would block the next one.
        let is_new = |object: &Object| !before.contains(object);
        inventory::remove(cx, step.host, Product::Mke, is_new).await
    }
}

/// Returns whether an object of an earlier install can be removed. Volumes and the config may be
/// the user's.
fn is_left_by_installer(object: &Object) -> bool {
    object.kind != "volume" && object.name != MKE_INSTALLER_CONFIG
}

/// Reads the log of the failed installer, which may have a generated password, and waits for MKE.
async fn keep(
    cx: &Context<ClusterDomain>,
    step: &Step<&Install>,
    operation: &Operation,
    hosts: &mut Hosts,
) -> Result<(), Failure> {
    let reset = cx.run.config.command_line(Suggest::Reset);
    let hint = format!(
        "check that all pods in `kube-system` start. If not, and the cluster is not in use yet, `{reset}` destroys \
         it, so that you can install again"
    );
    let facts = &mut hosts[step.host].facts;
    if let Some(failure) = installer::collect(cx, step.host, operation, facts).await? {
        let message = format!(
            "the installer of an earlier run deployed MKE, but did not finish ({failure}): MKE is kept"
        );
        cx.warn(Some(step.host), message, Some(&hint));
    }
    if cx.run.config.expect_mke().config_data.is_some() {
        remove_config(cx, step.host).await?;
    }
    facts.update(
        settle(cx, step.host, &step.change.version)
            .await
            .map_err(|failure| failure.hint(hint))?,
    );
    Ok(())
}

/// Removes the configuration that was created for the installer. A failure is only a warning.
async fn remove_config(cx: &Context<ClusterDomain>, id: HostId) -> Result<(), Failure> {
    if let Err(error) = installer_config::remove(&cx.run.manager(id)?).await {
        let name = MKE_INSTALLER_CONFIG;
        let warning = format!("the swarm config `{name}` is still there: {error}");
        cx.warn(Some(id), warning, None);
    }
    Ok(())
}

/// Waits until the leader runs the configured version of `ucp-proxy`, and returns its facts.
pub(crate) async fn settle(
    cx: &Context<ClusterDomain>,
    leader: HostId,
    wanted: &str,
) -> Result<Facts, Failure> {
    let what = format!("MKE {wanted} to run on the leader");
    poll_facts(cx, leader, &what, SETTLE_TIMEOUT, |facts| async move {
        Ok(match &facts.mke.proxy_version {
            Some(version) if version == wanted && !facts.mke.services.is_empty() => {
                Polled::Done(facts)
            }
            Some(version) => Polled::NotYet(format!("version {version}")),
            None => Polled::NotYet(format!("no container {MKE_PROXY}")),
        })
    })
    .await
}
