//! Gives a service another home, and starts it there. It copies nothing, and deletes nothing.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Mutex;

use async_trait::async_trait;
use phase::{
    Check, Context, Disruption, Failure, Finding, HostId, Phase, Plan, Polled, Polling, Scope, Step,
};
use serde::Serialize;
use tokio::time::Instant;

use super::homes::{self, Entry, Home, Homes};
use super::inventory::{Inventory, is_single};
use super::pins::hand_over::{self, Handed, Tasks};
use super::pins::record::{self, Pinned, Progress, Scene};
use super::pins::watch::Watch;
use super::pins::{blockers, release};
use super::storage::{Class, Piece};
use super::{survey, tie, whereabouts};
use crate::check_id::CheckId;
use crate::facts::{Availability, Node};
use crate::run::{Cluster, ClusterDomain, Hosts, Job, Run};
use crate::swarm::node_changes::takes_tasks;
use crate::swarm::nodes::activation;
use crate::workloads::edit::{self, Refusal};
use crate::workloads::model::Workload;
use crate::workloads::pin::Hold;
use crate::workloads::read::observer::lock;
use crate::workloads::read::services::{self, Detail, Services};
use crate::workloads::wait::poller::services_since;
use crate::workloads::wait::state::State;

pub(crate) struct MoveService;

/// The services that get the new home: the named one, and those that must stay with it.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Rehome {
    host: String,
    #[serde(skip)]
    node: String,
    services: Vec<Moved>,
}

#[derive(Debug, Clone, Serialize)]
struct Moved {
    service: String,
    restart: Restart,
    /// What the plan says about it.
    #[serde(skip)]
    remark: String,
    #[serde(skip)]
    entry: Entry,
}

/// How a service gets to its new home.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Restart {
    /// It is there already, or has no task.
    Unneeded,
    /// Its constraint follows the label.
    ByLabel,
    ByEdit,
}

/// What [`examine`] has found. `Ok(None)` if there is nothing to do.
#[derive(Default)]
struct Examined(Mutex<Option<Result<Option<Rehome>, Failure>>>);

/// The node that becomes the home.
struct Target<'a> {
    id: &'a str,
    node: &'a Node,
    host: &'a str,
}

impl fmt::Display for Rehome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let describe = |moved: &Moved| {
            let Moved {
                service, remark, ..
            } = moved;
            format!(
                "make {} the home of the service `{service}`{remark}",
                self.host
            )
        };
        let parts: Vec<String> = self.services.iter().map(describe).collect();
        f.write_str(&parts.join("; "))
    }
}

/// Reads what the plan of `move` depends on.
pub(crate) async fn examine(cx: &Context<ClusterDomain>, hosts: &Hosts) {
    if let Job::Move { service, to } = &cx.run.inputs.job
        && let Some(leader) = hosts.cluster.leader
        && !hosts.cluster.nodes.is_empty()
    {
        let examined = Box::pin(prepare(cx, hosts, leader, service, *to)).await;
        *lock(&cx.run.cache::<Examined>().0) = Some(examined);
    }
}

async fn prepare(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    leader: HostId,
    name: &str,
    to: HostId,
) -> Result<Option<Rehome>, Failure> {
    let target = Target::of(hosts, to)?;
    let homes = Homes::of(hosts)?;
    let found = read(cx, leader).await?;
    let mut all = found.workloads.values();
    let Some(service) = all.find(|it| it.name.eq_ignore_ascii_case(name)) else {
        let is_home = homes.get(hosts, name) == Home::Node(target.id.to_owned());
        return Ok((!is_home).then(|| target.rehome(vec![target.future_service(name)])));
    };
    if service.name != name {
        let failure = Failure::new(format!("the service is spelled `{}`", service.name));
        return Err(failure.hint("use that name, because a constraint depends on the spelling"));
    }
    // One that was scaled up still has its home.
    let has_home = homes.get(hosts, name) != Home::None;
    if !(has_home || whereabouts::can_have_home(service)) || service.is_vendor {
        let message = format!("the service `{name}` cannot have a home");
        return Err(Failure::new(message).hint("only your services with one replica have one"));
    }

    let mut inventory = Inventory::new(hosts);
    let group = with_companions(hosts, &homes, &found, &mut inventory, service).await;
    let place = (target.id.to_owned(), "1".to_owned());
    let there: Vec<_> = group.iter().map(|it| (*it, vec![place.clone()])).collect();
    inventory.examine(&there).await;
    if let Some(failure) = inventory.failure.take() {
        return Err(failure);
    }
    let labels: Vec<String> = group.iter().map(|it| homes::label(&it.name)).collect();
    let ids: Vec<&String> = group.iter().map(|it| &it.id).collect();
    let stored = edit::read(&cx.run.manager(leader)?, ids).await?;
    let mut services = Vec::new();
    let mut is_done = true;
    for service in group {
        let restart = target.restart(&inventory, service, &labels)?;
        let mut own = stored
            .iter()
            .filter(|it| it.parsed.short_id() == service.id);
        if restart == Restart::ByEdit && own.any(|it| it.refusal() == Some(Refusal::NoPlacement)) {
            let message = format!("the service `{}` has no `Placement`", service.name);
            let line = homes::constraint_line(&service.name);
            return Err(Failure::new(message).hint(format!("add `{line}` to it first")));
        }
        let home = homes.get(hosts, &service.name);
        is_done &= restart == Restart::Unneeded && home == Home::Node(target.id.to_owned());
        services.push(Moved {
            service: service.name.clone(),
            restart,
            remark: target.remark(&inventory, service, restart),
            entry: whereabouts::entry(&inventory, service, &place),
        });
    }
    Ok((!is_done).then(|| target.rehome(services)))
}

/// Returns a service, and those that share its data or require its home.
async fn with_companions<'f>(
    hosts: &Hosts,
    homes: &Homes,
    found: &'f Services,
    inventory: &mut Inventory<'_>,
    service: &'f Workload,
) -> Vec<&'f Workload> {
    let all = found.workloads.values();
    let all = all.filter(|it| whereabouts::can_have_home(it) && !it.is_vendor);
    let places = |it: &Workload| match homes.get(hosts, &it.name) {
        Home::Node(node) | Home::Lost(Entry { node, .. }) => vec![(node, "1".to_owned())],
        home @ (Home::None | Home::InDoubt(_)) => whereabouts::places(it, Some(&home)),
    };
    let all: Vec<_> = all.map(|it| (it, places(it))).collect();
    inventory.examine(&all).await;
    let data = |service: &Workload| {
        let pieces = inventory.pieces(service, &places(service)).into_iter();
        let data = pieces.filter(|it| matches!(it.class, Class::Data | Class::Input));
        data.collect::<Vec<Piece>>()
    };
    let is_shared = |one: &Piece, other: &Piece| {
        (&one.node, &one.storage) == (&other.node, &other.storage)
            && [one.class, other.class].contains(&Class::Data)
    };
    let mut group = vec![service];
    let mut next = 0;
    while let Some(member) = group.get(next).copied() {
        let (own, label) = (data(member), homes::label(&member.name));
        for (other, _) in &all {
            let follows = other.spec.iter().any(|spec| spec.requires_label(&label));
            let shares = data(other)
                .iter()
                .any(|it| own.iter().any(|own| is_shared(own, it)));
            if (follows || shares) && group.iter().all(|it| it.id != other.id) {
                group.push(other);
            }
        }
        next += 1;
    }
    group
}

impl<'a> Target<'a> {
    fn of(hosts: &'a Hosts, to: HostId) -> Result<Self, Failure> {
        let host = hosts.run.name(to);
        let own = hosts.facts_of(to).and_then(|facts| facts.node_id());
        let Some((id, node)) = own.and_then(|id| hosts.cluster.nodes.get_key_value(id)) else {
            let failure = Failure::new(format!("{host} is not a running node of the swarm"));
            return Err(failure.hint("repair it, or choose another host"));
        };
        Ok(Self { id, node, host })
    }

    fn rehome(&self, services: Vec<Moved>) -> Rehome {
        Rehome {
            host: self.host.to_owned(),
            node: self.id.to_owned(),
            services,
        }
    }

    fn future_service(&self, name: &str) -> Moved {
        Moved {
            service: name.to_owned(),
            restart: Restart::Unneeded,
            remark: format!(", which does not exist yet, and {}", needs_constraint(name)),
            entry: Entry {
                node: self.id.to_owned(),
                host: self.node.hostname.clone(),
                ..Entry::default()
            },
        }
    }

    /// Decides how a service gets here. `labels` are those of the homes that move.
    fn restart(
        &self,
        inventory: &Inventory<'_>,
        service: &Workload,
        labels: &[String],
    ) -> Result<Restart, Failure> {
        let Some(spec) = &service.spec else {
            return Err(Failure::new("the manager has not described the service"));
        };
        let (name, host) = (&service.name, self.host);
        let mut node = self.node.clone();
        let homes = labels.iter().map(|it| (it.clone(), "true".to_owned()));
        node.labels.extend(homes);
        if !spec.permits(self.id, &node) {
            let rule = spec.violated(self.id, &node);
            let rule = rule.map_or("its platform".to_owned(), |it| format!("`{it}`"));
            let message = format!("the service `{name}` cannot run on {host}, because of {rule}");
            let hint = format!(
                "choose another host. If that constraint only keeps the service with its data, run \
                 this command for its present host, and replace the constraint with `{}`",
                homes::constraint_line(name)
            );
            return Err(Failure::new(message).hint(hint));
        }
        let has_task = service.slots.values().any(|slot| slot.attempt.is_some());
        let is_here = survey::nodes_of(service) == BTreeSet::from([self.id]);
        if is_here || spec.pin().is_none() && !(has_task && is_single(service)) {
            return Ok(Restart::Unneeded);
        }
        if self.node.is_down() {
            return Err(Failure::new(format!("{host} is down")).hint("bring it back first"));
        } else if !takes_tasks(self.node) || self.node.availability != Availability::Active {
            let activate = activation(&self.node.hostname);
            let failure = Failure::new(format!("{host} takes no tasks"));
            return Err(failure.hint(format!("make sure that it is ready, and run `{activate}`")));
        } else if let Some((_, written)) = inventory.unprotectable(service).first() {
            let message = format!("a restart would lose the anonymous volume of `{name}`");
            let hint = tie::keep_anonymous(name, inventory.hostname(&written.node), written);
            return Err(Failure::new(message).hint(hint));
        } else if spec.pin().is_some() || !labels.iter().any(|it| spec.requires_label(it)) {
            return Ok(Restart::ByEdit);
        }
        let mut present = service
            .ready
            .keys()
            .filter_map(|id| inventory.nodes.get(id));
        match present.find(|node| node.availability == Availability::Pause) {
            Some(paused) => {
                let message = format!("the swarm stops no task on the paused {}", paused.hostname);
                let hint = format!("run `{}` on a manager", activation(&paused.hostname));
                Err(Failure::new(message).hint(hint))
            }
            None => Ok(Restart::ByLabel),
        }
    }

    fn remark(&self, inventory: &Inventory<'_>, service: &Workload, restart: Restart) -> String {
        if restart == Restart::Unneeded {
            let label = homes::label(&service.name);
            let follows = service.spec.iter().any(|spec| spec.requires_label(&label));
            if follows || service.total() > 0 {
                return String::new();
            }
            return format!(", which {}", needs_constraint(&service.name));
        }
        let place = (self.id.to_owned(), "1".to_owned());
        let mut data = inventory.pieces_at(service, &place);
        data.retain(|piece| piece.class == Class::Data);
        let is_missing = |it: &&Piece| inventory.has(self.id, &it.storage) == Some(false);
        let missing = tie::describe(data.iter().filter(is_missing));
        let content = match (data.is_empty(), missing.is_empty()) {
            (true, _) => String::new(),
            (false, true) => format!(
                ", with what {} has in {}",
                self.host,
                tie::describe(data.iter())
            ),
            (false, false) => format!(" WITHOUT ITS DATA, because {} has no {missing}", self.host),
        };
        let is_running = service.total() > 0;
        let verb = if is_running { "restart" } else { "start" };
        format!(", and {verb} it there{content}")
    }
}

fn needs_constraint(service: &str) -> String {
    let line = homes::constraint_line(service);
    format!("starts there only with `{line}`")
}

impl Check<ClusterDomain> for MoveService {
    fn id(&self) -> &'static str {
        "validate-move"
    }

    fn title(&self) -> &'static str {
        "Validate the move"
    }

    fn check(&self, hosts: &Hosts) -> Vec<Finding> {
        match lock(&hosts.run.cache::<Examined>().0).clone() {
            Some(Ok(_)) => Vec::new(),
            Some(Err(failure)) => {
                let hint = failure.hint.clone().unwrap_or_default();
                vec![CheckId::CannotMove.error(None, failure.to_string(), hint)]
            }
            None => {
                let status = hosts.run.config.command_line(config::Suggest::Status);
                let message = "no manager lists the nodes of a swarm";
                vec![CheckId::NoSwarm.error(None, message, format!("see `{status}`"))]
            }
        }
    }
}

#[async_trait]
impl Phase<ClusterDomain> for MoveService {
    type Change = Rehome;

    fn id(&self) -> &'static str {
        "move-service"
    }

    fn title(&self) -> &'static str {
        "Move the service"
    }

    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        Scope::Together(run.managers())
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Rehome> {
        let examined = lock(&hosts.run.cache::<Examined>().0).clone();
        let (Some(Ok(Some(change))), Some(leader)) = (examined, hosts.cluster.leader) else {
            return Plan::skip("the service is at that home already");
        };
        let step = Step::new(leader, change, "it was requested", Disruption::Live);
        step.for_cluster().into()
    }

    /// The step reads the services itself.
    fn predict(&self, _: &Step<&Rehome>, _: &mut Hosts) {}

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Rehome>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let Rehome { node, services, .. } = step.change;
        let scene = Scene {
            cx,
            hosts,
            host: step.host,
            manager: step.host,
            node,
        };
        let found = read(cx, step.host).await?;
        let existing = services.iter().filter_map(|moved| {
            let mut all = found.workloads.values();
            Some((all.find(|it| it.name == moved.service)?, moved.restart))
        });
        let mut restarted: Vec<_> = existing.collect();
        restarted.retain(|(_, restart)| *restart != Restart::Unneeded);
        // A kill after this leaves a service away from its home, which `status` reports.
        let mut homes = Homes::of(hosts)?;
        for moved in services {
            homes.set(&moved.service, moved.entry.clone());
        }
        homes.save(cx, step.host, hosts).await?;

        let mut record: Pinned = scene.load()?;
        for (service, restart) in &restarted {
            if *restart != Restart::ByEdit {
                continue;
            }
            record::forget(cx, hosts, step.host, &service.id).await?;
            record.0.remove(&service.id);
            record.add(&found, &service.id, &Hold::on(node));
            scene.save(&record).await?;
            replace_task(scene, service).await?;
        }
        let names: Vec<&Workload> = restarted.iter().map(|(service, _)| *service).collect();
        let waited = wait_until_ready(scene, &names).await;
        Box::pin(release::release(scene, Instant::now())).await?;
        waited
    }
}

async fn replace_task(scene: Scene<'_>, service: &Workload) -> Result<(), Failure> {
    let inventory = Inventory::new(scene.hosts);
    let manager = scene.cx.run.manager(scene.manager)?;
    let Some(stored) = edit::read(&manager, [&service.id]).await?.pop() else {
        return Ok(());
    };
    // The other blockers stay until the task has its node.
    blockers::sweep(&inventory, service, Some(scene.node)).await?;
    let handed = Handed {
        service: service.clone(),
        stored,
        hold: Hold::on(scene.node),
    };
    hand_over::run(scene, &[handed], Tasks::All).await?;
    let progress = Progress::of(&scene.cx.run, scene.node);
    progress.lock().await.own.insert(service.id.clone(), true);
    blockers::sweep(&inventory, service, None).await
}

async fn wait_until_ready(scene: Scene<'_>, services: &[&Workload]) -> Result<(), Failure> {
    let cx = scene.cx;
    let state = cx.run.cache::<State>();
    let record: Pinned = scene.load()?;
    let poll = || async {
        Watch::of(scene, &record).poll().await?;
        let found = services_since(cx, &state, scene.manager, Instant::now()).await?;
        let is_late = |now: &&Workload| {
            let is_there = now.ready.contains_key(scene.node) && found.serving.contains(&now.id);
            now.desired > 0 && !is_there && !now.is_ignored(&cx.run)
        };
        let now = services
            .iter()
            .filter_map(|it| found.workloads.get(&it.key()));
        Ok(match now.into_iter().find(is_late) {
            Some(late) => {
                let problem = late.problem.as_deref().unwrap_or("it is not ready");
                Polled::NotYet(format!("`{}`: {problem}", late.name))
            }
            None => Polled::Done(()),
        })
    };
    let what = "the services to run at their new home";
    let polling = Polling::until(cx.run.drain_timeout());
    let waited = cx.wait_until(scene.host, what, polling, || async {
        Ok(poll().await.unwrap_or_else(Polled::failed))
    });
    let hint = "see `docker service ps --no-trunc NAME` on a manager. The data at the old home is \
                unchanged, so `move` can return the service to it";
    waited.await.map_err(|failure| failure.or_hint(hint))
}

async fn read(cx: &Context<ClusterDomain>, leader: HostId) -> Result<Services, Failure> {
    let mut found = services::read(cx, leader, Detail::Specs).await?;
    cx.run.cache::<State>().observer.specify(&mut found);
    Ok(found)
}
