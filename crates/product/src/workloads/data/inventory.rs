//! Asks as few hosts as possible which volumes and bind sources they have.

use std::collections::BTreeMap;

use futures_util::{StreamExt as _, stream};
use phase::Context;

use super::tie::{Candidate, Inventory, Storage};
use crate::run::ClusterDomain;
use crate::workloads::ids::NodeId;
use crate::workloads::read::mounts::{MountTable, Paths};
use crate::workloads::read::{PARALLEL_READS, containers};
use crate::workloads::wait::state::State;

#[derive(Default)]
struct Question {
    paths: Paths,
    volumes: bool,
}

/// Returns what it takes to judge `candidates`. What a host does not answer stays unknown.
pub(super) async fn take(cx: &Context<ClusterDomain>, candidates: &[Candidate<'_>]) -> Inventory {
    let mut inventory = Inventory::default();
    let mut open: Vec<_> = candidates.iter().filter(|it| it.may_need_pin()).collect();

    let mut questions = BTreeMap::<&str, Question>::new();
    for candidate in &open {
        for storage in candidate.own_data(&inventory) {
            if let Storage::Path(path) = storage {
                let question = questions.entry(candidate.homes[0]).or_default();
                question.paths.insert(path);
            }
        }
    }
    ask(cx, questions, &mut inventory).await;
    open.retain(|candidate| candidate.own_data(&inventory).is_empty());

    // One other node has most of the rest, so all are asked only about what that one lacks.
    for most in [1, usize::MAX] {
        let mut questions = BTreeMap::<&str, Question>::new();
        for candidate in &open {
            for storage in candidate.unconfirmed(&inventory) {
                for node in candidate.others.iter().take(most) {
                    let question = questions.entry(node).or_default();
                    match &storage {
                        Storage::Volume(_) => {
                            question.volumes = !inventory.volumes.contains_key(*node);
                        }
                        Storage::Path(path) if inventory.path(node, path).is_none() => {
                            question.paths.insert(path.clone());
                        }
                        Storage::Path(_) => {}
                    }
                }
            }
        }
        ask(cx, questions, &mut inventory).await;
    }
    inventory
}

async fn ask(
    cx: &Context<ClusterDomain>,
    questions: BTreeMap<&str, Question>,
    inventory: &mut Inventory,
) {
    let reads = questions.iter();
    let reads: Vec<_> = reads.map(|(node, it)| answer(cx, node, it)).collect();
    let answers: Vec<_> = stream::iter(reads).buffered(PARALLEL_READS).collect().await;
    for answer in answers {
        inventory.volumes.extend(answer.volumes);
        for (node, paths) in answer.paths {
            inventory.paths.entry(node).or_default().extend(paths);
        }
    }
}

async fn answer(cx: &Context<ClusterDomain>, node: &str, question: &Question) -> Inventory {
    let mut answer = Inventory::default();
    let Some(host) = cx.run.cache::<State>().host_of(&NodeId::new(node)) else {
        return answer;
    };
    if question.volumes
        && let Ok(names) = containers::volumes(&cx.run, host).await
    {
        answer.volumes.insert(node.to_owned(), names);
    }
    // Only the paths of Linux hosts start with a slash, and only those hosts have `/proc/mounts`.
    let mut paths = question.paths.clone();
    paths.retain(|path| path.starts_with('/'));
    if !paths.is_empty()
        && let Ok(table) = MountTable::read(&cx.run, host, &paths).await
    {
        let kinds = paths.into_iter().zip(table.kinds());
        let known = kinds.filter_map(|(path, kind)| Some((path, kind?)));
        answer.paths.insert(node.to_owned(), known.collect());
    }
    answer
}
