//! Asks each selected host for its updates, with a private package index.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

use async_trait::async_trait;
use configurer::download::Origin;
use configurer::updates::{self, EnginePolicy, Look, Refresh, UnexpectedAnswer, Updates};
use phase::{Closing, ConcurrencyClass, Context, Failure, HostId, HostState, Observe};
use rig::Command;
use tokio::sync::Semaphore;

use super::work::Work;
use crate::check_id::CheckId;
use crate::engine::versions::release;
use crate::facts::Facts;
use crate::maintenance::validate_roll::is_own_host;
use crate::run::failure::{explain, explain_or};
use crate::run::{ClusterDomain, Run};

pub(crate) struct LookForUpdates;

/// Removes the private index and the packages.
pub(crate) struct RemoveUpdates;

/// Limits the removals that run at once, each of which holds a long script and its buffers.
struct Removals(Semaphore);

impl Default for Removals {
    fn default() -> Self {
        Self(Semaphore::new(128))
    }
}

/// What a host has answered.
#[derive(Clone)]
pub(super) enum Answer {
    Work(Arc<Work>),
    /// The name of its package manager.
    Unsupported(String),
}

/// The steps refresh the facts, so the answers are kept beside them.
#[derive(Default)]
struct Answers(Mutex<BTreeMap<HostId, Answer>>);

fn with_answers<T>(run: &Run, access: impl FnOnce(&mut BTreeMap<HostId, Answer>) -> T) -> T {
    let answers = run.cache::<Answers>();
    access(&mut answers.0.lock().unwrap_or_else(PoisonError::into_inner))
}

/// Returns `None` if the host was not asked.
pub(super) fn answer(run: &Run, id: HostId) -> Option<Answer> {
    with_answers(run, |answers| answers.get(&id).cloned())
}

pub(super) fn work(run: &Run, id: HostId) -> Option<Arc<Work>> {
    match answer(run, id)? {
        Answer::Work(work) => Some(work),
        Answer::Unsupported(_) => None,
    }
}

/// Returns the commands for the updates of a host.
pub(super) fn updates(run: &Run, facts: &Facts) -> Result<Updates, Failure> {
    let download = facts
        .platform()?
        .download(&run.run_id, Origin::Repositories);
    let updates = download.map(Updates::new);
    updates.ok_or_else(|| Failure::new("the host has no supported package manager"))
}

/// Runs a command with the variables of the host, which may name a proxy, and parses its output.
pub(super) async fn ask<T>(
    run: &Run,
    id: HostId,
    command: Command,
    parse: impl FnOnce(&str) -> Result<T, UnexpectedAnswer>,
) -> Result<T, Failure> {
    const HINT: &str = "correct the error of the package manager on the host, then run again";
    let what = format!("cannot {command}");
    let command = updates::with_proxies(command, &run.environment(id));
    let output = run.host(id)?.run(command).await.map_err(|error| {
        let status = error.exited().and_then(|(_, status, _)| status.code());
        if status != Some(updates::REFRESH_FAILED) {
            return explain_or(&what, &error, HINT);
        }
        let message = "a package repository cannot be read, so updates could be missed";
        let hint = "repair or disable the repository on the host, then run again";
        CheckId::PackageRefresh.failure(explain(message, &error).hint(hint))
    })?;
    parse(&output.stdout_text()).map_err(|error| {
        let hint = "please report this, with the log of the run";
        Failure::new(what).caused_by(&error).hint(hint)
    })
}

/// Like [`ask`], for a command whose output does not matter.
pub(super) async fn tell(run: &Run, id: HostId, command: Command) -> Result<(), Failure> {
    ask(run, id, command, |_| Ok(())).await
}

pub(super) fn policy(run: &Run, id: HostId) -> EnginePolicy {
    if run.config.mcr.channel().is_some() {
        EnginePolicy::Channel
    } else if run.host_config(id).mcrupgradeskip {
        EnginePolicy::Keep
    } else if run.upgrades_engines() {
        EnginePolicy::Newest
    } else {
        EnginePolicy::SameMajor
    }
}

#[async_trait]
impl Observe<ClusterDomain> for LookForUpdates {
    fn id(&self) -> &'static str {
        "look-for-updates"
    }

    fn title(&self) -> &'static str {
        "Look for updates"
    }

    fn class(&self) -> ConcurrencyClass {
        ConcurrencyClass::Pull
    }

    /// The checks report the other selected hosts.
    fn is_needed(&self, run: &Run, id: HostId, facts: &Facts) -> bool {
        run.may_change(id) && facts.has_root() && updates(run, facts).is_ok()
    }

    async fn observe(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        facts: &mut Facts,
    ) -> Result<(), Failure> {
        let updates = updates(&cx.run, facts)?;
        let looked = Box::pin(look(cx, id, &updates)).await;
        if looked.as_ref().is_err_and(|failure| !failure.unreachable) {
            // The run forgets this host. If the directory stays, the next run removes it.
            let _ = tell(&cx.run, id, updates.remove()).await;
        }
        let (looked, loaded) = looked?;
        let answer = match looked {
            Look::Unsupported(name) => Answer::Unsupported(name),
            Look::Found {
                transaction,
                held,
                state,
            } => {
                let mut work = Work {
                    transaction: Arc::new(transaction),
                    held,
                    before: state,
                    loaded: BTreeSet::new(),
                    is_own_host: is_own_host(&cx.run, id, facts),
                };
                let replaced = work.changed().filter(|name| loaded.contains(*name));
                work.loaded = replaced.map(str::to_owned).collect();
                // The checks for a new engine read this.
                let major = work
                    .new_engine()
                    .filter(|(old, new)| updates::major(old) != updates::major(new));
                let version = major.and_then(|(_, new)| release(new));
                facts.probed.newest_engine = version.map(|version| version.as_str().to_owned());
                with_answers(&cx.run, |answers| {
                    let mut all = answers.values();
                    all.any(|it| matches!(it, Answer::Work(other) if work.share_lists(other)))
                });
                Answer::Work(Arc::new(work))
            }
        };
        with_answers(&cx.run, |answers| answers.insert(id, answer));
        Ok(())
    }
}

/// Also returns the packages whose libraries are in use, if there is anything to install.
async fn look(
    cx: &Context<ClusterDomain>,
    id: HostId,
    updates: &Updates,
) -> Result<(Look, BTreeSet<String>), Failure> {
    let policy = policy(&cx.run, id);
    tell(&cx.run, id, updates.prepare(policy)).await?;
    let look = |refresh| {
        ask(&cx.run, id, updates.look(policy, refresh), |text| {
            updates.parse_look(text)
        })
    };
    let looked = match look(Refresh::Strict).await {
        Err(failure) if failure.id.as_deref() == Some(CheckId::PackageRefresh.as_str()) => {
            cx.enforce(id, failure)?;
            look(Refresh::Lenient).await?
        }
        result => result?,
    };
    let mut loaded = BTreeSet::new();
    if let Look::Found {
        transaction, state, ..
    } = &looked
        && !(transaction.updates.is_empty() && state.unfinished.is_empty())
    {
        let names = |text: &str| Ok(text.lines().map(str::to_owned).collect());
        loaded = ask(&cx.run, id, updates.loaded(), names).await?;
    }
    Ok((looked, loaded))
}

#[async_trait]
impl Closing<ClusterDomain> for RemoveUpdates {
    fn id(&self) -> &'static str {
        "remove-updates"
    }

    async fn close(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        host: &HostState<ClusterDomain>,
    ) -> Result<(), Failure> {
        if answer(&cx.run, id).is_none() {
            return Ok(());
        }
        let removals = cx.run.cache::<Removals>();
        let _permit = removals.0.acquire().await;
        tell(&cx.run, id, updates(&cx.run, &host.facts)?.remove()).await
    }
}
