//! The operations of the bootstrapper.

use super::PARTS;
use super::cluster::{Cluster, needs, release};
use super::members::{Member, Settings};
use super::node;
use super::storage::Storage;
use super::task::Task;
use crate::context::{OperationContext, Stop, identity_of};
use crate::engine::{Action, Identity};
use crate::fault::Point;
use crate::log::Level;
use crate::mailbox::{End, Next};
use crate::password::derive;
use crate::quirk::Quirk;
use crate::wire;

/// Runs an operation or a role.
pub(crate) async fn run(context: &OperationContext, task: Task) -> Result<End, Stop> {
    match task {
        Task::Images => images(context),
        Task::Install | Task::Join | Task::Restore => add(context, task).await?,
        Task::Upgrade => upgrade(context).await?,
        Task::Remove => remove(context).await?,
        Task::Destroy => destroy(context).await?,
        Task::Repair => repair(context).await?,
        Task::Reconfigure => reconfigure(context).await?,
        Task::Backup => super::backup::run(context).await?,
        Task::Node => node::run(context).await?,
        Task::Serve => return Ok(Next::Answer),
        Task::Part => return Ok(Next::Idle),
    }
    context.pass(Point::Finished).await?;
    let is_odd = matches!(task, Task::Install | Task::Join) && context.has(Quirk::MsrExitsNonZero);
    Ok(Next::Exit(is_odd.into()))
}

fn images(context: &OperationContext) {
    let release = release(context);
    let parts = PARTS.iter().map(|(_, image)| *image);
    for name in std::iter::once("dtr").chain(parts) {
        context.data(release.named(name));
    }
}

/// `install`, `join` and `restore`.
async fn add(context: &OperationContext, task: Task) -> Result<(), Stop> {
    let is_first = task != Task::Join;
    if is_first {
        let line = "Beginning Mirantis Secure Registry installation";
        context.say(Level::Info, line);
    }
    // Once it is connected, the bootstrapper acts on a manager instead of its own container.
    let mut settings = match task == Task::Restore {
        true => super::backup::read(context).await?,
        false => Settings::default(),
    };
    let mut cluster = Cluster::connect(context).await?;
    if !is_first {
        let (_, existing) = cluster.existing()?;
        check_same_version(existing, context)?;
        settings = existing.settings.clone();
        let lost = cluster.members.0.iter();
        let lost = lost
            .filter(|(_, member)| !cluster.is_alive(member))
            .map(|(id, _)| id);
        if let Some(id) = lost.into_iter().next()
            && !context.flags.has("unsafe-join")
        {
            return Err(Stop::Fatal(format!(
                "the cluster is not healthy: replica {id} does not answer. Remove it first"
            )));
        }
    } else if task == Task::Restore {
        change(context, &mut settings)?;
        // The real MSR keeps this list in its database, which was lost with the old replicas.
        cluster.members.0.clear();
    } else if let Some((id, _)) = cluster
        .members
        .0
        .iter()
        .find(|(_, one)| cluster.is_alive(one))
    {
        let text = format!("there is a replica already: {id}. Use join");
        return Err(Stop::Fatal(text));
    } else {
        cluster.members.0.clear();
        settings.server = own_certificate(context).await?;
        change(context, &mut settings)?;
    }
    let member = Member {
        node: needs(context, "ucp-node")?.to_owned(),
        version: context.release.tag.clone(),
        https_port: context
            .flags
            .value("replica-https-port")
            .unwrap_or("443")
            .into(),
        http_port: context
            .flags
            .value("replica-http-port")
            .unwrap_or("80")
            .into(),
        settings,
    };
    let missing = || Stop::Fatal(format!("The node \"{}\" was not found in UCP", member.node));
    let node = cluster.node(&member.node).ok_or_else(missing)?.clone();
    let id = match context.flags.value("replica-id") {
        Some(given) if !is_replica_id(given) => {
            return Err(Stop::Fatal(format!(
                "Invalid replica ID \"{given}\": it must be 12 hexadecimal characters"
            )));
        }
        Some(given) => given.to_owned(),
        None => hex::encode(&derive(context.seed(), "replica")[..6]),
    };
    if cluster.members.0.contains_key(&id) {
        return Err(Stop::Fatal(format!("Replica ID {id} is already in use")));
    }
    context.pass(Point::Checked).await?;
    let ports = format!("[{} {}]", member.http_port, member.https_port);
    context.say(Level::Info, format!("verifying {ports} ports on node"));
    let line = "Waiting for running dtr-phase2 container to finish";
    context.say(Level::Info, line);
    let check = ports_of(&member);
    let check: Vec<&str> = std::iter::once("--check").chain(check).collect();
    cluster.work_on(&node, &check).await?;
    cluster.make_network().await?;
    set_up(&cluster, &node, &id, &member).await?;
    context.pass(Point::Deployed).await?;
    cluster.members.0.insert(id.clone(), member);
    cluster.store().await?;
    context.say(Level::Info, "starting phase 2");
    context.say(Level::Info, "Setting up replica volumes...");
    for (name, _) in PARTS {
        context.say(Level::Info, format!("Creating {name}-{id}..."));
    }
    let end = match is_first {
        true => "Installation is complete",
        false => "Join is complete",
    };
    context.say(Level::Info, end);
    context.say(Level::Info, format!("Replica ID is set to: {id}"));
    Ok(())
}

pub(super) fn check_same_version(
    existing: &Member,
    context: &OperationContext,
) -> Result<(), Stop> {
    let (old, own) = (&existing.version, &context.release.tag);
    match old == own {
        true => Ok(()),
        false => Err(Stop::Fatal(format!(
            "the replicas have version {old}, and this is {own}"
        ))),
    }
}

/// Generates the registry's default certificate, signed by a new CA.
async fn own_certificate(context: &OperationContext) -> Result<Identity, Stop> {
    let authority = context
        .act("make an authority", Action::MakeAuthority)
        .await?;
    let issue = Action::Issue {
        authority: identity_of(authority)?,
        common_name: "dtr".to_owned(),
        names: vec!["localhost".to_owned()],
    };
    identity_of(context.act("make a certificate", issue).await?)
}

/// Applies the flags to the settings. The server certificate is kept unless the flags supply a new one.
fn change(context: &OperationContext, settings: &mut Settings) -> Result<(), Stop> {
    let given = |flag: &str| {
        let value = context.flags.value(flag).filter(|value| !value.is_empty());
        value.map(str::to_owned)
    };
    match (given("dtr-cert"), given("dtr-key")) {
        (None, None) => {}
        (Some(certificate), Some(key)) => {
            let server = Identity { certificate, key };
            wire::tls_of(&server).map_err(Stop::Fatal)?;
            settings.server = server;
        }
        (Some(_), None) | (None, Some(_)) => {
            let text = "--dtr-cert and --dtr-key belong together";
            return Err(Stop::Fatal(text.to_owned()));
        }
    }
    if let Some(storage) = Storage::given(context) {
        settings.storage = storage;
    }
    settings.mke_authority = match context.flags.has("ucp-insecure-tls") {
        true => None,
        false => given("ucp-ca"),
    };
    Ok(())
}

fn is_replica_id(text: &str) -> bool {
    text.len() == 12 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Creates or recreates the containers of a replica on its node.
async fn set_up(
    cluster: &Cluster<'_>,
    node: &crate::engine::Node,
    id: &str,
    member: &Member,
) -> Result<(), Stop> {
    let mut arguments = vec!["--replica-id", id];
    arguments.extend(ports_of(member));
    arguments.extend(member.settings.storage.arguments());
    cluster.work_on(node, &arguments).await
}

fn ports_of(member: &Member) -> [&str; 4] {
    [
        "--replica-https-port",
        &member.https_port,
        "--replica-http-port",
        &member.http_port,
    ]
}

/// Changes settings, and restarts the replicas one after the other.
async fn reconfigure(context: &OperationContext) -> Result<(), Stop> {
    let mut cluster = Cluster::connect(context).await?;
    let (existing, member) = cluster.existing()?;
    check_same_version(member, context)?;
    let (existing, mut settings) = (existing.to_owned(), member.settings.clone());
    check_all_alive(&cluster)?;
    change(context, &mut settings)?;
    context.pass(Point::Checked).await?;
    for (id, mut member) in cluster.members.0.clone() {
        context.say(Level::Info, format!("Restarting replica {id}"));
        member.settings = settings.clone();
        // The port flags apply only to the replica that `--existing-replica-id` names.
        if id == existing {
            let port = |flag: &str| context.flags.value(flag).map(str::to_owned);
            member.https_port = port("replica-https-port").unwrap_or(member.https_port);
            member.http_port = port("replica-http-port").unwrap_or(member.http_port);
        }
        let Some(node) = cluster.node(&member.node).cloned() else {
            continue;
        };
        set_up(&cluster, &node, &id, &member).await?;
        cluster.members.0.insert(id, member);
        cluster.store().await?;
        context.pass(Point::Deployed).await?;
    }
    context.say(Level::Info, "Reconfiguration is complete");
    Ok(())
}

fn check_all_alive(cluster: &Cluster<'_>) -> Result<(), Stop> {
    let mut all = cluster.members.0.iter();
    match all.find(|(_, member)| !cluster.is_alive(member)) {
        None => Ok(()),
        Some((id, _)) => Err(Stop::Fatal(format!(
            "the cluster is not healthy: replica {id} does not answer"
        ))),
    }
}

async fn upgrade(context: &OperationContext) -> Result<(), Stop> {
    let mut cluster = Cluster::connect(context).await?;
    cluster.existing()?;
    let new = &context.release.tag;
    for member in cluster.members.0.values() {
        check_hop(&member.version, new)?;
    }
    check_all_alive(&cluster)?;
    context.pass(Point::Checked).await?;
    let old = cluster.members.0.clone().into_iter();
    for (id, member) in old.filter(|(_, member)| member.version != *new) {
        context.say(Level::Info, format!("Upgrading replica {id}"));
        let Some(node) = cluster.node(&member.node).cloned() else {
            continue;
        };
        let member = Member {
            version: new.clone(),
            ..member
        };
        set_up(&cluster, &node, &id, &member).await?;
        cluster.members.0.insert(id, member);
        cluster.store().await?;
        context.pass(Point::Deployed).await?;
    }
    context.say(Level::Info, "Upgrade is complete");
    Ok(())
}

/// Rejects downgrades, and upgrades beyond the next minor release.
fn check_hop(old: &str, new: &str) -> Result<(), Stop> {
    let numbers = |version: &str| -> Vec<u32> {
        let parts = version.split(['.', '-']);
        parts.map_while(|part| part.parse().ok()).collect()
    };
    let (from, to) = (numbers(old), numbers(new));
    let (Some(from_minor), Some(to_minor)) = (from.get(1), to.get(1)) else {
        return Ok(());
    };
    let fits = from.first() == to.first() && to >= from && *to_minor <= from_minor + 1;
    match fits {
        true => Ok(()),
        false => Err(Stop::Fatal(format!(
            "version {old} cannot be upgraded to {new}"
        ))),
    }
}

/// The vendor's reference requires all replicas that stay to be healthy, so lost ones must leave together.
async fn remove(context: &OperationContext) -> Result<(), Stop> {
    let mut cluster = Cluster::connect(context).await?;
    let existing = cluster.existing()?.0.to_owned();
    let wanted = context.flags.value("replica-ids");
    let wanted = wanted.or_else(|| context.flags.value("replica-id"));
    let wanted = wanted.ok_or_else(|| Stop::Fatal("--replica-ids is required".to_owned()))?;
    let wanted: Vec<String> = wanted.split(',').map(str::to_owned).collect();
    for id in &wanted {
        if !cluster.members.0.contains_key(id) {
            return Err(Stop::Fatal(format!("Replica {id} was not found in UCP")));
        }
    }
    let others = cluster.members.0.iter();
    let others = others.filter(|(id, _)| !wanted.contains(id));
    for (id, member) in others {
        if !cluster.is_alive(member) {
            let text = format!("replica {id} is to stay, and does not answer");
            return Err(Stop::Fatal(text));
        }
    }
    if wanted.contains(&existing) {
        let text = "the existing replica cannot be among those that are removed";
        return Err(Stop::Fatal(text.to_owned()));
    }
    context.pass(Point::Checked).await?;
    for id in wanted {
        if let Some(member) = cluster.members.0.remove(&id) {
            cluster.store().await?;
            // A node that is lost is not cleaned up.
            if let Err(Stop::Fatal(why)) = clear(&cluster, &id, &member).await {
                context.say(Level::Warning, why);
            }
        }
        context.say(Level::Info, format!("Removed replica {id}"));
    }
    Ok(())
}

/// Removes the containers and volumes of a replica, if its node is ready.
async fn clear(cluster: &Cluster<'_>, id: &str, member: &Member) -> Result<(), Stop> {
    match cluster.node(&member.node) {
        Some(node) if node.state == "ready" => {
            let arguments = ["--clear", "--replica-id", id];
            cluster.work_on(node, &arguments).await
        }
        _ => Ok(()),
    }
}

/// Deletes a replica. The other replicas still count it as a member.
async fn destroy(context: &OperationContext) -> Result<(), Stop> {
    let mut cluster = Cluster::connect(context).await?;
    let id = needs(context, "replica-id")?;
    let missing = || Stop::Fatal(format!("Replica {id} was not found in UCP"));
    let member = cluster.members.0.get(id).ok_or_else(missing)?.clone();
    context.pass(Point::Checked).await?;
    clear(&cluster, id, &member).await?;
    if cluster.members.0.len() == 1 {
        cluster.members.0.clear();
        cluster.store().await?;
    }
    context.say(Level::Info, format!("Removed replica {id}"));
    Ok(())
}

async fn repair(context: &OperationContext) -> Result<(), Stop> {
    let mut cluster = Cluster::connect(context).await?;
    let (id, member) = cluster.existing()?;
    let (id, member) = (id.to_owned(), member.clone());
    if !context.flags.has("yes") {
        let text = "nobody is there to confirm: --yes is required";
        return Err(Stop::Fatal(text.to_owned()));
    }
    context.pass(Point::Checked).await?;
    let line = format!("Making replica {id} the only one of the cluster");
    context.say(Level::Warning, line);
    let others = std::mem::take(&mut cluster.members.0);
    cluster.members.0.insert(id.clone(), member);
    cluster.store().await?;
    if context.flags.has("prune") {
        for (other, member) in others.iter().filter(|(other, _)| **other != id) {
            clear(&cluster, other, member).await?;
        }
    }
    context.say(Level::Info, "Repair is complete");
    Ok(())
}
