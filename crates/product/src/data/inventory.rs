//! Asks hosts which volumes, bind sources and images they have, and classifies the storage of services
//! with their answers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use phase::{Failure, HostId};
use rig::{Command, Effect};
use serde::Deserialize;
use serde_json::Value;
use tokio::time::{Instant, timeout_at};

use super::storage::{self, Class, Piece, Replica, Stock, Storage, Volume};
use crate::run::failure::explain;
use crate::run::{Hosts, Run};
use crate::workloads::model::{Kind, Workload};
use crate::workloads::read::mounts::{self, MountTable, Paths};
use crate::workloads::read::observer::lock;
use crate::workloads::read::{PARALLEL_READS, containers};
use crate::workloads::service_spec::Nodes;

const FIND_WRITTEN: &str = include_str!("find_written.sh");

/// Label of a volume that is a blocker, with the id of the node that has the data. This is stored data.
pub(super) const LABEL_BLOCKER: &str = "com.mirantis.launchpad.blocker";

/// Stands for the engine's directory on a host that was not read.
const DEFAULT_ENGINE_DIRECTORY: &str = "/var/lib/docker";

/// The answers of the hosts so far, by the ids of their nodes.
pub(crate) struct Inventory<'a> {
    pub(super) run: &'a Run,
    pub(super) nodes: &'a Nodes,
    sites: Arc<BTreeMap<String, Site>>,
    stocks: BTreeMap<String, Stock>,
    /// The images of each node, and whether the engine has pulled them.
    images: BTreeMap<String, BTreeMap<String, bool>>,
    /// The anonymous volumes with files, by the name of their service.
    written: BTreeMap<String, Vec<Written>>,
    /// The nodes that were asked for them.
    searched: BTreeSet<String>,
    /// The first failure of a host whose engine runs.
    pub(crate) failure: Option<Failure>,
    pub(crate) deadline: Option<Instant>,
}

/// The host of a node whose engine runs.
#[derive(Clone)]
pub(super) struct Site {
    pub(super) host: HostId,
    /// Whether it can run the scripts that look at files.
    pub(super) runs_scripts: bool,
    engine_directory: String,
    has_containerd_store: bool,
}

/// The sites that a run has seen. A turn has only the facts of its own host.
#[derive(Default)]
struct Sites(Mutex<Arc<BTreeMap<String, Site>>>);

/// An anonymous volume in which a task has written files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Written {
    pub(super) node: String,
    pub(super) container: String,
    /// Its directory on the host, and in the container.
    pub(super) source: String,
    pub(super) target: String,
}

/// What to ask each node.
#[derive(Default)]
pub(super) struct Questions(BTreeMap<String, Question>);

#[derive(Default)]
struct Question {
    volumes: BTreeSet<String>,
    paths: Paths,
    images: bool,
    anonymous: bool,
}

#[derive(Default)]
struct Answer {
    stock: Stock,
    images: Option<BTreeMap<String, bool>>,
    written: Vec<Written>,
}

/// The node and the slot of a replica.
pub(super) type Place = (String, String);

impl Questions {
    pub(super) fn add(&mut self, node: &str, storage: &Storage) {
        if storage.is_unresolved() {
            return;
        }
        let question = self.0.entry(node.to_owned()).or_default();
        match storage {
            Storage::Volume(name) => question.volumes.extend([name.clone()]),
            Storage::Path(path) => question.paths.extend([path.clone()]),
            Storage::Anonymous(_) => question.anonymous = true,
            Storage::Image(_) => question.images = true,
        }
    }
}

/// Remembers the hosts that can be asked, for steps that get only the facts of their own.
pub(crate) fn note_hosts(hosts: &Hosts) {
    let known = hosts.run.cache::<Sites>();
    let mut sites = lock(&known.0);
    for (host, facts) in hosts.facts().filter(|(_, facts)| facts.engine_runs()) {
        if let Some(node) = facts.node_id()
            && !sites.contains_key(node)
        {
            let site = Site {
                host,
                runs_scripts: facts.capabilities().finds_storage,
                engine_directory: facts.engine_data(),
                has_containerd_store: facts.engine.has_containerd_store,
            };
            let sites = Arc::make_mut(&mut sites);
            // The host may have left the swarm, and joined again.
            sites.retain(|_, other| other.host != host);
            sites.insert(node.to_owned(), site);
        }
    }
}

impl<'a> Inventory<'a> {
    pub(crate) fn new(hosts: &'a Hosts) -> Self {
        note_hosts(hosts);
        Self {
            run: &hosts.run,
            nodes: &hosts.cluster.nodes,
            sites: Arc::clone(&lock(&hosts.run.cache::<Sites>().0)),
            stocks: BTreeMap::new(),
            images: BTreeMap::new(),
            written: BTreeMap::new(),
            searched: BTreeSet::new(),
            failure: None,
            deadline: None,
        }
    }

    pub(super) fn site(&self, node: &str) -> Option<&Site> {
        self.sites.get(node)
    }

    pub(super) fn hostname<'n>(&'n self, node: &'n str) -> &'n str {
        self.nodes.get(node).map_or(node, |node| &node.hostname)
    }

    /// Asks for all that it takes to classify the storage of these replicas.
    pub(super) async fn examine(&mut self, services: &[(&Workload, Vec<Place>)]) {
        let mut questions = Questions::default();
        for (service, places) in services {
            for place in places {
                let witness = self.witness(service, &place.0);
                let pieces = self.pieces_at(service, place).into_iter();
                for piece in pieces.filter(|piece| piece.class != Class::System) {
                    questions.add(witness, &piece.storage);
                    if let Some(directory) = piece.directory {
                        questions.add(witness, &Storage::Path(directory));
                    }
                }
            }
            self.add_anonymous(&mut questions, service);
        }
        self.ask(questions).await;
    }

    /// Asks whether a service has written to an anonymous volume. Its image can declare one.
    pub(super) fn add_anonymous(&self, questions: &mut Questions, service: &Workload) {
        // Each run of a periodic job gets a new volume anyway.
        if !is_single(service) || service.is_periodic {
            return;
        }
        let any = Storage::Anonymous(String::new());
        for node in service.ready.keys() {
            questions.add(node, &any);
        }
    }

    /// Asks all hosts for their anonymous volumes.
    pub(super) async fn search_everywhere(&mut self) {
        let mut questions = Questions::default();
        for node in self.sites.keys() {
            questions.add(node, &Storage::Anonymous(String::new()));
        }
        self.ask(questions).await;
    }

    /// Returns the node that is asked about a replica. If its own host is gone, another one still shows
    /// whether the storage is shared.
    fn witness<'n>(&'n self, service: &Workload, node: &'n str) -> &'n str {
        if self.sites.contains_key(node) {
            return node;
        }
        let is_permitted = |id: &&String| {
            let both = service.spec.as_ref().zip(self.nodes.get(*id));
            both.is_some_and(|(spec, node)| spec.permits(id, node))
        };
        let permitted = self.sites.keys().find(is_permitted);
        let any = permitted.or(self.sites.keys().next());
        any.map_or(node, String::as_str)
    }

    /// Classifies the mounts of a replica.
    pub(super) fn pieces_at(&self, service: &Workload, (node, slot): &Place) -> Vec<Piece> {
        let Some(spec) = service.spec.as_deref().filter(|it| !it.mounts().is_empty()) else {
            return Vec::new();
        };
        let replica = Replica {
            service: &service.name,
            service_id: &spec.id,
            node,
            hostname: self.nodes.get(node).map_or("", |node| &node.hostname),
            slot,
        };
        let witness = self.witness(service, node);
        let unasked = self.empty_stock(witness);
        let stock = self.stocks.get(witness).unwrap_or(&unasked);
        let disposable = &self.run.config.data.disposable;
        let classify = |mount| storage::classify(mount, &replica, stock, disposable);
        spec.mounts().iter().filter_map(classify).collect()
    }

    /// Classifies the storage of all replicas, including the anonymous volumes that are in use.
    pub(super) fn pieces(&self, service: &Workload, places: &[Place]) -> Vec<Piece> {
        let mounted = places.iter().flat_map(|it| self.pieces_at(service, it));
        let anonymous = self.unprotectable(service).into_iter();
        mounted.chain(anonymous.map(|(piece, _)| piece)).collect()
    }

    /// Returns the anonymous volumes whose content a new task of the service would lose.
    pub(super) fn unprotectable(&self, service: &Workload) -> Vec<(Piece, Written)> {
        let Some(written) = self.written.get(&service.name) else {
            return Vec::new();
        };
        // An operator can mount such a volume by its name.
        let is_named = |target: &str| {
            let mut mounts = service.spec.iter().flat_map(|spec| spec.mounts());
            mounts.any(|it| !it.source.is_empty() && it.target.trim_end_matches('/') == target)
        };
        let disposable = &self.run.config.data.disposable;
        let classify = |it: &Written| {
            let piece =
                storage::classify_anonymous(&service.name, &it.node, &it.target, disposable);
            (piece, it.clone())
        };
        let applies = is_single(service) && !service.is_periodic;
        let own = written.iter().filter(|it| applies && !is_named(&it.target));
        own.map(classify)
            .filter(|(piece, _)| piece.class == Class::Unprotectable)
            .collect()
    }

    /// Returns whether a node has some storage, or `None` if that is unknown.
    pub(super) fn has(&self, node: &str, storage: &Storage) -> Option<bool> {
        match storage {
            Storage::Image(name) => Some(self.images.get(node)?.contains_key(name)),
            _ => self.stocks.get(node)?.has(storage),
        }
    }

    pub(super) fn volume(&self, node: &str, name: &str) -> Option<&Volume> {
        self.stocks.get(node)?.volumes.get(name)?.as_ref()
    }

    /// Returns whether a node has an image, and may not have got it from a registry.
    pub(super) fn has_unpulled(&self, node: &str, image: &str) -> bool {
        self.images.get(node).and_then(|all| all.get(image)) == Some(&false)
    }

    fn empty_stock(&self, node: &str) -> Stock {
        let site = self.sites.get(node);
        let directory = site.map_or(DEFAULT_ENGINE_DIRECTORY, |site| &site.engine_directory);
        Stock {
            engine_directory: directory.to_owned(),
            ..Stock::default()
        }
    }

    /// Asks what has not been answered yet. What a host does not answer stays unknown.
    pub(super) async fn ask(&mut self, questions: Questions) {
        let mut open = Vec::new();
        for (node, mut question) in questions.0 {
            let Some(site) = self.sites.get(&node).cloned() else {
                continue;
            };
            if let Some(stock) = self.stocks.get(&node) {
                let volumes = &mut question.volumes;
                volumes.retain(|name| !stock.volumes.contains_key(name));
                question.paths.retain(|it| !stock.paths.contains_key(it));
            }
            question.paths.retain(|_| site.runs_scripts);
            question.images &= !self.images.contains_key(&node);
            question.anonymous &= site.runs_scripts && self.searched.insert(node.clone());
            open.push((node, site, question));
        }
        let reads = open
            .iter()
            .map(|(node, site, it)| self.answer(node, site, it));
        let reads: Vec<_> = reads.collect();
        let answers: Vec<_> = stream::iter(reads).buffered(PARALLEL_READS).collect().await;
        for ((node, site, _), answer) in open.into_iter().zip(answers) {
            match answer {
                Ok(answer) => self.add(node, answer),
                Err(failure) => {
                    let failure = failure.on_host(self.run.name(site.host));
                    self.failure.get_or_insert(failure);
                }
            }
        }
    }

    fn add(&mut self, node: String, answer: Answer) {
        for written in answer.written {
            // The container of a task is named `SERVICE.SLOT.TASK`.
            let service = written.container.rsplitn(3, '.').nth(2).unwrap_or_default();
            let own = self.written.entry(service.to_owned()).or_default();
            own.push(written);
        }
        self.images
            .extend(answer.images.map(|images| (node.clone(), images)));
        let empty = self.empty_stock(&node);
        let stock = self.stocks.entry(node).or_insert(empty);
        stock.volumes.extend(answer.stock.volumes);
        stock.paths.extend(answer.stock.paths);
    }

    async fn answer(&self, node: &str, site: &Site, asked: &Question) -> Result<Answer, Failure> {
        let mut answer = Answer::default();
        let volumes = async {
            answer.stock.volumes = read_volumes(self.run, site.host, &asked.volumes).await?;
            Ok(())
        };
        let paths = async {
            if !asked.paths.is_empty() {
                let table = MountTable::read(self.run, site.host, &asked.paths).await?;
                let all = asked.paths.iter().zip(table.kinds()).zip(&table.paths);
                let known = all
                    .filter_map(|((path, kind), real)| Some((path.clone(), (kind?, real.clone()))));
                answer.stock.paths = known.collect();
            }
            Ok(())
        };
        let containers = async {
            if asked.images {
                answer.images = Some(read_images(self.run, site).await?);
            }
            if asked.anonymous {
                answer.written = read_written(self.run, site.host, node).await?;
            }
            Ok::<_, Failure>(())
        };
        let all = async { tokio::try_join!(volumes, paths, containers) };
        match self.deadline {
            Some(deadline) => timeout_at(deadline, all).await.map_err(|late| {
                Failure::new("cannot read the storage of services in time").caused_by(&late)
            })??,
            None => all.await?,
        };
        Ok(answer)
    }
}

pub(crate) fn is_single(service: &Workload) -> bool {
    service.kind == Kind::Replicated && service.desired == 1
}

/// Returns the places of the current tasks of a service. A task without a node is at `waits_for`.
pub(super) fn places(service: &Workload, waits_for: Option<&str>) -> Vec<Place> {
    let mut places = Vec::new();
    for (name, slot) in service.slots.iter().filter(|it| it.1.attempt.is_some()) {
        let number = name.rsplit('.').next().unwrap_or_default();
        let node = Some(slot.node.as_str()).filter(|node| !node.is_empty());
        let node = node.or(waits_for);
        places.extend(node.map(|node| (node.to_owned(), number.to_owned())));
    }
    if places.is_empty() {
        places.extend(waits_for.map(|node| (node.to_owned(), "1".to_owned())));
    }
    places
}

/// Returns the image of a service as `docker image ls` shows it, unless a registry has resolved it.
pub(super) fn unresolved_image(service: &Workload) -> Option<String> {
    let image = service.spec.as_ref()?.image();
    let image = image.strip_prefix("docker.io/").unwrap_or(image);
    let image = image.strip_prefix("library/").unwrap_or(image);
    let has_tag = image.rsplit('/').next()?.contains(':');
    let tag = if has_tag { "" } else { ":latest" };
    (!image.contains('@')).then(|| format!("{image}{tag}"))
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Inspected {
    name: String,
    driver: Value,
    #[serde(default)]
    options: Value,
    #[serde(default)]
    labels: Value,
    #[serde(default)]
    created_at: String,
    #[serde(default)]
    mountpoint: String,
}

async fn read_volumes(
    run: &Run,
    host: HostId,
    names: &BTreeSet<String>,
) -> Result<BTreeMap<String, Option<Volume>>, Failure> {
    const TITLE: &str = "read the drivers of volumes";
    let mut volumes: BTreeMap<_, _> = names.iter().map(|name| (name.clone(), None)).collect();
    if names.is_empty() {
        return Ok(volumes);
    }
    let listed = containers::volumes(run, host).await?;
    let present: Vec<&String> = listed.intersection(names).collect();
    if present.is_empty() {
        return Ok(volumes);
    }
    // The options of a mount can contain a password, which an error of the parser might quote.
    let inspect = Command::read("docker")
        .args(["volume", "inspect"])
        .args(present)
        .sensitive_output();
    let text = containers::docker(run, host, TITLE, inspect).await?;
    let Ok(inspected) = serde_json::from_str::<Vec<Inspected>>(&text) else {
        return Err(Failure::new(format!("cannot {TITLE}: unexpected output")));
    };
    for found in inspected {
        let volume = Volume {
            is_shared: storage::is_shared_driver(&found.driver, &found.options),
            is_blocker: found.labels.get(LABEL_BLOCKER).is_some(),
            directory: found.mountpoint,
            created_at: found.created_at.parse().ok(),
        };
        volumes.insert(found.name, Some(volume));
    }
    Ok(volumes)
}

async fn read_images(run: &Run, site: &Site) -> Result<BTreeMap<String, bool>, Failure> {
    let format = "{{.Repository}}:{{.Tag}} {{.Digest}}";
    let list = Command::read("docker").args(["image", "ls", "--digests", "--format", format]);
    let text = containers::docker(run, site.host, "list the images", list).await?;
    let images = text.lines().filter_map(|line| line.split_once(' '));
    // The image store of containerd also has a digest for an image that was built or loaded.
    let is_pulled = |digest: &str| digest.starts_with("sha256:") && !site.has_containerd_store;
    Ok(images
        .map(|(name, digest)| (name.to_owned(), is_pulled(digest)))
        .collect())
}

async fn read_written(run: &Run, host: HostId, node: &str) -> Result<Vec<Written>, Failure> {
    const FAILED: &str = "cannot look for files in anonymous volumes";
    let mut volumes = Vec::new();
    let mut arguments = Vec::new();
    for container in mounts::running(run, host).await? {
        for (source, target) in container.anonymous_volumes() {
            arguments.extend([container.hostname_file.clone(), source.to_owned()]);
            volumes.push(Written {
                node: node.to_owned(),
                container: container.name.trim_start_matches('/').to_owned(),
                source: source.to_owned(),
                target: target.to_owned(),
            });
        }
    }
    if volumes.is_empty() {
        return Ok(volumes);
    }
    let command = Command::script(FIND_WRITTEN, Effect::Read)
        .args(arguments)
        .title("look for files in anonymous volumes")
        .timeout(Duration::from_secs(120))
        .elevated();
    let output = run.host(host)?.run(command).await;
    let output = output.map_err(|error| explain(FAILED, &error))?;
    let text = output.stdout_text();
    if text.lines().count() != volumes.len() {
        return Err(Failure::new(format!("{FAILED}: unexpected output")));
    }
    let answers = volumes.into_iter().zip(text.lines());
    let written = answers.filter(|(_, answer)| *answer == "written");
    Ok(written.map(|(volume, _)| volume).collect())
}
