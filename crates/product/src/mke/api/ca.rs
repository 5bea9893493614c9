//! Obtains the CA for verifying the certificates of MKE's controllers.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use phase::{Context, Failure, HostId};
use rig::{Command, Host};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use secrecy::ExposeSecret;
use tokio::sync::{Mutex, OnceCell};

use crate::check_id::CheckId;
use crate::discovery::gather;
use crate::facts::Facts;
use crate::images::installer_image::InstallerImage;
use crate::images::installer_names;
use crate::installer;
use crate::mke::api::Api;
use crate::run::failure::Classify as _;
use crate::run::{ClusterDomain, Hosts, Run};
use crate::tool::names::{MKE_NODE_CERTIFICATES, MKE_SERVER_CERTIFICATES};

#[derive(Default)]
struct ClusterCa(OnceCell<String>);

#[derive(Default)]
struct InstalledCertificates(Mutex<BTreeMap<HostId, Arc<OnceCell<CertificateDer<'static>>>>>);

/// Returns the trusted CA certificates: the cluster CA, and the user's CA if one is configured.
pub(crate) async fn cluster_ca(
    cx: &Context<ClusterDomain>,
    leader: HostId,
    hosts: &Hosts,
) -> Result<String, Failure> {
    let cached = cx.run.cache::<ClusterCa>();
    let ca = cached
        .0
        .get_or_try_init(|| Box::pin(dump_ca(cx, leader, hosts)))
        .await?;
    let own = cx.run.config.expect_mke().certificates.as_ref();
    Ok(match own {
        Some(own) => format!("{ca}\n{}", own.ca.expose_secret()),
        None => ca.clone(),
    })
}

/// Returns an API client that accepts a certificate for any name or address in the cluster.
pub(crate) async fn client(
    cx: &Context<ClusterDomain>,
    leader: HostId,
    hosts: &Hosts,
) -> Result<Api, Failure> {
    // The leader may have changed during the run, and be outside the scope of the phase.
    if has_unread_certificate(&cx.run, leader).await {
        return Box::pin(client_for(cx, leader, hosts)).await;
    }
    let ca = cluster_ca(cx, leader, hosts).await?;
    let manager = (leader, hosts.facts_of(leader));
    client_with(&cx.run, manager, &ca, &names(hosts)).await
}

/// Returns whether the run has read an installed certificate, but not that of this manager.
async fn has_unread_certificate(run: &Run, manager: HostId) -> bool {
    let cached = run.cache::<InstalledCertificates>();
    let all = cached.0.lock().await;
    all.values().any(|one| one.initialized())
        && all.get(&manager).is_none_or(|one| !one.initialized())
}

/// Like [`client`], for phases that may lack the facts of the leader.
pub(crate) async fn client_for(
    cx: &Context<ClusterDomain>,
    leader: HostId,
    hosts: &Hosts,
) -> Result<Api, Failure> {
    let ca = cluster_ca(cx, leader, hosts).await?;
    let facts = facts_of(cx, leader, hosts).await?;
    client_with(&cx.run, (leader, Some(&*facts)), &ca, &names(hosts)).await
}

/// Returns an API client that accepts a certificate of `ca` for one of `names`, or the one that is
/// installed on the manager. Administrators upload certificates for names that we do not know.
pub(crate) async fn client_with(
    run: &Run,
    (manager, facts): (HostId, Option<&Facts>),
    ca: &str,
    names: &[String],
) -> Result<Api, Failure> {
    // Each manager may have a certificate of its own.
    let all = run.cache::<InstalledCertificates>();
    let cached = Arc::clone(all.0.lock().await.entry(manager).or_default());
    let read = || async { read_installed(run, manager, facts).await.ok_or(()) };
    let installed = cached.get_or_try_init(read).await.ok().cloned();
    Api::try_new(
        ca,
        names,
        installed,
        run.config.expect_mke().controller_port(),
    )
    .map_err(|error| Failure::new("cannot talk to MKE").caused_by(&error))
}

/// Reads the server certificate from the manager's disk. Without it, the names are verified.
async fn read_installed(
    run: &Run,
    manager: HostId,
    facts: Option<&Facts>,
) -> Option<CertificateDer<'static>> {
    let facts = facts.filter(|facts| facts.certificates.contains_key("cert.pem"))?;
    let host = run.host(manager).ok()?;
    let text = read_file(host, facts, MKE_SERVER_CERTIFICATES, "cert.pem")
        .await
        .ok()?;
    CertificateDer::from_pem_slice(text.as_bytes()).ok()
}

/// Reads the CA from the manager's disk, which needs no installer. Unlike the answer to `GET /ca`,
/// these files cannot come from another program that listens on the port.
pub(crate) async fn read_stored(host: &Host, facts: &Facts) -> Result<String, Failure> {
    match read_file(host, facts, MKE_SERVER_CERTIFICATES, "ca.pem").await {
        Ok(text) => Ok(text),
        Err(_) => read_file(host, facts, MKE_NODE_CERTIFICATES, "ca.pem").await,
    }
}

/// Returns the text of a file that has a certificate.
async fn read_file(
    host: &Host,
    facts: &Facts,
    volume: &str,
    name: &str,
) -> Result<String, Failure> {
    let data = facts.engine_data();
    let command = Command::new("cat", rig::Effect::Read)
        .arg(format!("{data}/volumes/{volume}/_data/{name}"))
        .title("read a certificate of MKE")
        .timeout(Duration::from_secs(10))
        .elevated();
    let output = host.run(command).await.map_err(|error| error.failure())?;
    let text = output.stdout_text().into_owned();
    if CertificateDer::from_pem_slice(text.as_bytes()).is_err() {
        return Err(Failure::new(format!(
            "`{name}` in the volume `{volume}` has no certificate"
        )));
    }
    Ok(text)
}

/// Returns all names and addresses in the cluster.
pub(crate) fn names(hosts: &Hosts) -> Vec<String> {
    let mut names = hosts.run.sans();
    for (_, facts) in hosts.facts() {
        names.push(facts.network.internal_address.clone());
        names.push(facts.system.hostname.clone());
    }
    for id in hosts.run.managers() {
        names.push(hosts.run.host_config(id).address().to_owned());
    }
    for node in hosts.cluster.nodes.values() {
        names.push(node.address.clone());
        names.push(node.hostname.clone());
    }
    names
}

/// Reads and caches the CA, unless that requires pulling an image. Returns whether the CA is known.
pub(crate) async fn load_without_pull(
    cx: &Context<ClusterDomain>,
    leader: HostId,
    hosts: &Hosts,
) -> Result<bool, Failure> {
    let cached = cx.run.cache::<ClusterCa>();
    if !cached.0.initialized()
        && let Some(ca) = Box::pin(find_ca(cx, leader, hosts)).await?
    {
        cached.0.get_or_init(|| async { ca }).await;
    }
    Ok(cached.0.initialized())
}

/// Like [`load_without_pull`], but asks only the installer.
pub(crate) async fn load_printed(
    cx: &Context<ClusterDomain>,
    leader: HostId,
    hosts: &Hosts,
) -> Result<bool, Failure> {
    let cached = cx.run.cache::<ClusterCa>();
    if !cached.0.initialized()
        && let Some(ca) = ask_managers(cx, leader, hosts).await?
    {
        cached.0.get_or_init(|| async { ca }).await;
    }
    Ok(cached.0.initialized())
}

/// Reads the CA from an installer, or else from a manager's disk. An installer's failure counts only
/// if no disk has the CA either.
async fn find_ca(
    cx: &Context<ClusterDomain>,
    leader: HostId,
    hosts: &Hosts,
) -> Result<Option<String>, Failure> {
    let printed = match ask_managers(cx, leader, hosts).await {
        Ok(Some(ca)) => return Ok(Some(ca)),
        Err(failure) if failure.unreachable => return Err(failure),
        printed => printed,
    };
    for id in managers(&cx.run, leader, hosts).concat() {
        let stored =
            async { read_stored(cx.run.host(id)?, &*facts_of(cx, id, hosts).await?).await };
        match stored.await {
            Ok(ca) => return Ok(Some(ca)),
            Err(failure) if failure.unreachable && id == leader => return Err(failure),
            Err(_) => {}
        }
    }
    printed
}

/// Returns the managers that may answer, with the leader first: those that can start containers,
/// and those with a full or read-only disk.
fn managers(run: &Run, leader: HostId, hosts: &Hosts) -> [Vec<HostId>; 2] {
    let may_answer =
        |id: &HostId| run.host(*id).is_ok() && hosts.facts_of(*id).is_none_or(Facts::engine_runs);
    let others = run.managers().into_iter().filter(|id| *id != leader);
    let (unwritable, writable) = std::iter::once(leader)
        .chain(others.filter(may_answer))
        .partition(|id| hosts.facts_of(*id).is_some_and(Facts::is_unwritable));
    [writable, unwritable]
}

/// Reads the CA using the installer image of the configured or the running release, whichever a
/// manager has. Returns `None` if no manager has either image.
async fn ask_managers(
    cx: &Context<ClusterDomain>,
    leader: HostId,
    hosts: &Hosts,
) -> Result<Option<String>, Failure> {
    let wanted = cx.run.mke_installer();
    let running = hosts.cluster.mke_version();
    let running = running
        .into_iter()
        .flat_map(|version| installer_names(&cx.run, version));
    let running: Vec<String> = running.filter(|running| *running != wanted).collect();
    let images = Vec::from_iter(std::iter::once(&wanted).chain(&running));
    let mut failures = BTreeMap::new();
    for managers in managers(&cx.run, leader, hosts) {
        for image in &images {
            for id in &managers {
                if failures.contains_key(id) {
                    continue;
                }
                match ask(cx, *id, hosts, image).await {
                    Ok(Some(ca)) => return Ok(Some(ca)),
                    Ok(None) => {}
                    // The caller needs the leader, and its step is repeated after a reconnection.
                    Err(failure) if failure.unreachable && *id == leader => return Err(failure),
                    Err(failure) => {
                        let failure = Failure {
                            unreachable: false,
                            id: Some(CheckId::MkeLogin.as_str().to_owned()),
                            ..failure
                        };
                        failures.insert(*id, failure.on_host(cx.run.name(*id)));
                    }
                }
            }
        }
    }
    failures.into_values().next().map_or(Ok(None), Err)
}

/// Reads the CA. A manager gets an installer only if there is no other way.
async fn dump_ca(
    cx: &Context<ClusterDomain>,
    leader: HostId,
    hosts: &Hosts,
) -> Result<String, Failure> {
    if let Some(ca) = find_ca(cx, leader, hosts).await? {
        return Ok(ca);
    }
    let [writable, _] = managers(&cx.run, leader, hosts);
    let id = writable.first().copied().unwrap_or(leader);
    let image = InstallerImage::of_mke(&cx.run, cx.run.config.expect_mke().version.as_str());
    let printed = async {
        let facts = facts_of(cx, id, hosts).await?;
        image.provide(cx, hosts, id, &facts).await?;
        let ca = ask(cx, id, hosts, &image.name).await?;
        ca.ok_or_else(|| Failure::new("no manager has the image of the MKE installer"))
    };
    let printed = printed.await;
    printed.map_err(|failure| failure.on_host(cx.run.name(id)))
}

/// Reads the CA by running an installer image on a manager. Returns `None` if the image is missing.
async fn ask(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &Hosts,
    image: &str,
) -> Result<Option<String>, Failure> {
    let selinux = facts_of(cx, id, hosts).await?.system.selinux_enforcing;
    installer::print_ca(cx.run.host(id)?, image, selinux).await
}

/// Returns the facts of a manager. They are gathered if it is not in the scope of the phase.
async fn facts_of<'h>(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &'h Hosts,
) -> Result<Cow<'h, Facts>, Failure> {
    match hosts.facts_of(id) {
        Some(facts) => Ok(Cow::Borrowed(facts)),
        None => gather(&cx.run, id).await.map(Cow::Owned),
    }
}
