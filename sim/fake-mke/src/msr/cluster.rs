//! The bootstrapper's access to the cluster through the MKE API.

use std::time::Duration;

use super::members::{Member, Members};
use super::{NETWORK, PHASE_2};
use crate::context::{OperationContext, POLL, Stop};
use crate::engine::{Action, Connect, Login, Node, Reply, Restart, ServiceSpec, View, ViewSection};
use crate::image::Release;
use crate::log::Level;

/// The timeout for phase 2.
const NODE: Duration = Duration::from_secs(900);

/// The exit status of phase 2 if a port is in use.
pub(super) const PORT_TAKEN: i64 = 3;

/// A connection to the cluster, with its nodes and replicas.
pub(super) struct Cluster<'s> {
    context: &'s OperationContext,
    /// The environment variables that replicas need to connect to the cluster.
    access: Vec<(String, String)>,
    pub(super) nodes: Vec<Node>,
    pub(super) members: Members,
}

/// The vendor's image repositories: up to 2.9, and from 2.10 on.
const PUBLISHED: [&str; 2] = ["mirantis", "registry.mirantis.com/msr"];

/// Returns the release with the repository that is compiled into its bootstrapper. A mirrored bootstrapper
/// still uses the vendor's image names.
pub(super) fn release(context: &OperationContext) -> Release {
    let release = &context.release;
    if PUBLISHED.contains(&release.repository.as_str()) {
        return release.clone();
    }
    let [old, new] = PUBLISHED;
    let repository = match is_older_than_2_10(&release.tag) {
        true => old,
        false => new,
    };
    Release {
        repository: repository.to_owned(),
        tag: release.tag.clone(),
    }
}

fn is_older_than_2_10(version: &str) -> bool {
    let mut numbers = version.split('.').map_while(|part| part.parse().ok());
    (numbers.next(), numbers.next()) < (Some(2_u32), Some(10_u32))
}

/// Returns the value of a required flag. The fake never prompts for a missing value.
pub(super) fn needs<'s>(context: &'s OperationContext, flag: &str) -> Result<&'s str, Stop> {
    let value = context.flags.value(flag).filter(|value| !value.is_empty());
    value.ok_or_else(|| Stop::Fatal(format!("--{flag} is required")))
}

impl<'s> Cluster<'s> {
    /// Logs in to MKE, and reads the nodes and replicas.
    pub(super) async fn connect(context: &'s OperationContext) -> Result<Self, Stop> {
        let trouble = |what: &str| {
            Stop::Fatal(format!(
                "Couldn't connect to UCP using the provided parameters: {what}"
            ))
        };
        let connect = Connect {
            url: needs(context, "ucp-url")?.to_owned(),
            login: Login {
                username: needs(context, "ucp-username")?.to_owned(),
                password: needs(context, "ucp-password")?.to_owned(),
            },
            authority: context.flags.value("ucp-ca").map(str::to_owned),
            is_insecure: context.flags.has("ucp-insecure-tls"),
            // Seen with 2.9.28 on engine 29.2: "client version 1.24 is too old".
            api: is_older_than_2_10(&context.release.tag).then_some("1.24"),
        };
        context.say(Level::Info, "Validating UCP cert");
        context.say(Level::Info, "Connecting to UCP");
        let connected = context.mailbox.act(Action::Connect(connect)).await;
        let access = match connected.map_err(|refusal| trouble(&refusal.message))? {
            Reply::Access(access) => access,
            Reply::Done | Reply::File(_) | Reply::Identity(_) => Vec::new(),
        };
        context.say(Level::Info, "health checking ucp");
        context.say(Level::Info, "Searching containers in UCP for DTR replicas");
        let view = context
            .look(&[ViewSection::Nodes, ViewSection::Configs])
            .await?;
        Ok(Self {
            context,
            access,
            members: Members::of(&view),
            nodes: view.nodes,
        })
    }

    /// Returns a node by the name of its host.
    pub(super) fn node(&self, name: &str) -> Option<&Node> {
        self.nodes.iter().find(|node| node.host_name == name)
    }

    /// Returns whether the node of a replica is ready.
    pub(super) fn is_alive(&self, member: &Member) -> bool {
        let node = self.node(&member.node);
        node.is_some_and(|node| node.state == "ready")
    }

    /// Returns the replica that `--existing-replica-id` names. Fails if it is unknown or its node is not ready.
    pub(super) fn existing(&self) -> Result<(&str, &Member), Stop> {
        let id = needs(self.context, "existing-replica-id")?;
        let found = self.members.0.get_key_value(id);
        let (id, member) =
            found.ok_or_else(|| Stop::Fatal(format!("Replica {id} was not found in UCP")))?;
        match self.is_alive(member) {
            true => Ok((id, member)),
            false => Err(Stop::Fatal(format!("Replica {id} does not answer"))),
        }
    }

    /// Stores the member list.
    pub(super) async fn store(&self) -> Result<(), Stop> {
        let view: View = self.context.look(&[ViewSection::Configs]).await?;
        for action in self.members.store(&view) {
            self.context.act("reach the database", action).await?;
        }
        Ok(())
    }

    /// Creates the replicas' overlay network.
    pub(super) async fn make_network(&self) -> Result<(), Stop> {
        let create = Action::CreateNetwork(NETWORK.to_owned());
        match self.context.mailbox.act(create).await {
            // 409 means that the network already exists.
            Err(refusal) if refusal.status != Some(409) => {
                Err(Stop::cannot("create the network dtr-ol", &refusal))
            }
            _ => Ok(()),
        }
    }

    /// Runs phase 2 on a node and waits for it to finish.
    pub(super) async fn work_on(&self, node: &Node, arguments: &[&str]) -> Result<(), Stop> {
        let context = self.context;
        let image = release(context).named("dtr");
        let remove = || Action::RemoveService(PHASE_2.to_owned());
        let own = ("UCP_IMAGE".to_owned(), image.clone());
        let service = ServiceSpec {
            name: PHASE_2.to_owned(),
            environment: std::iter::once(own).chain(self.access.clone()).collect(),
            image,
            arguments: std::iter::once(&"phase2")
                .chain(arguments)
                .map(|word| (*word).to_owned())
                .collect(),
            restart: Restart::OnFailure,
            constraints: vec![format!("node.id=={}", node.id)],
        };
        // A killed bootstrapper may have left the service behind.
        context.act("remove phase 2", remove()).await?;
        let create = Action::CreateService(service);
        context.act("start phase 2", create).await?;
        let start = context.mailbox.now();
        let ended = loop {
            let parts = [ViewSection::Tasks(PHASE_2), ViewSection::Nodes];
            let View { tasks, nodes, .. } =
                context.mailbox.look(POLL, &parts).await.unwrap_or_default();
            if tasks.iter().any(|task| task.state == "complete") {
                break Ok(());
            }
            let is_bad = |state: &str| state == "failed" || state == "rejected";
            if let Some(task) = tasks.iter().find(|task| is_bad(&task.state)) {
                break Err(task.exit_code);
            }
            let is_down = |one: &Node| one.id == node.id && one.state == "down";
            if nodes.iter().any(is_down) || context.mailbox.now().saturating_sub(start) > NODE {
                break Err(0);
            }
        };
        context.act("remove phase 2", remove()).await?;
        ended.map_err(|status| {
            let name = &node.host_name;
            Stop::Fatal(match status {
                PORT_TAKEN => format!("the ports are already in use on node {name}"),
                0 => format!("phase 2 did not end on node {name}"),
                status => format!("phase 2 failed on node {name} with status {status}"),
            })
        })
    }
}
