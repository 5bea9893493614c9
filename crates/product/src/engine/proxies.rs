//! Checks that engines use the proxies of their drop-in. A later drop-in, an environment file and
//! daemon.json all take precedence over it.
//!
//! Such an engine still works, so it neither stays drained nor stops other changes. It fails `apply`
//! at the end.

use config::Suggest;
use configurer::proxy;
use phase::{ConcurrencyClass, Context, Failure, HostId};

use crate::check_id::CheckId;
use crate::discovery::gather;
use crate::facts::Facts;
use crate::run::{ClusterDomain, Hosts, Job, Run};

/// Fails if an engine runs without a proxy variable of `environment`.
pub(crate) async fn conclude(cx: &Context<ClusterDomain>, hosts: &Hosts) -> Result<(), Failure> {
    let run = &*cx.run;
    if !matches!(run.inputs.job, Job::Apply(_)) {
        return Ok(());
    }
    let is_doubtful = |(id, facts): &(HostId, &Facts)| {
        is_configured(run, *id, facts)
            && (facts.engine.proxies.is_empty() || missing(run, *id, facts).is_some())
    };
    let doubtful = hosts.facts().filter(is_doubtful).map(|(id, _)| id);
    let look = |id| async move {
        let facts = gather(run, id).await;
        let facts = facts.map_err(|failure| failure.on_host(run.name(id)))?;
        Ok::<_, Failure>(missing(run, id, &facts).map(|name| (id, name)))
    };
    let answers = cx.on_each_host(doubtful.collect::<Vec<_>>(), ConcurrencyClass::Gather, look);
    let mut found = Vec::new();
    for answer in answers.await.into_iter().flatten() {
        found.extend(answer?);
    }
    if found.is_empty() {
        return Ok(());
    }
    cx.enforce(None, failure(run, &found))
}

/// Returns whether the engine of a host has started with the drop-in for `environment`.
fn is_configured(run: &Run, id: HostId, facts: &Facts) -> bool {
    let written = &facts.files.texts.proxy_drop_in;
    written.is_some()
        && *written == proxy::drop_in(&run.environment(id))
        && !run.host_config(id).mcr_config.contains_key("proxies")
        && run.may_change(id)
        && facts.engine_runs()
        && !facts.engine.needs_restart
}

/// Returns a variable for which the engine reports another value than `environment` has.
fn missing(run: &Run, id: HostId, facts: &Facts) -> Option<&'static str> {
    let wanted = run.environment(id);
    let (name, _) = facts.engine.proxies.iter().find(|(name, used)| {
        // The engine prefers the name in upper case.
        let spellings = [(**name).to_owned(), name.to_ascii_lowercase()];
        let mut values = spellings.iter().filter_map(|name| wanted.get(name));
        let value = values.find(|value| !value.is_empty());
        value.is_some_and(|value| proxy::without_login(value) != used.as_str())
    })?;
    Some(name)
}

fn failure(run: &Run, found: &[(HostId, &str)]) -> Failure {
    let only: Vec<_> = found.iter().map(|(id, _)| run.name(*id)).collect();
    let place = |(id, name): &(HostId, &str)| format!("`{name}` on {}", run.name(*id));
    let places: Vec<_> = found.iter().map(place).collect();
    let places: Vec<_> = places.iter().map(String::as_str).collect();
    let message = format!(
        "the engine runs without a proxy variable of `environment`: {}",
        phase::fold::some(&places)
    );
    let reboot = run.config.command_line(Suggest::Roll {
        only: &only,
        options: &["--reboot".to_owned()],
    });
    let hint = format!(
        "another drop-in or an environment file (see `systemctl cat docker`), or daemon.json, may \
         override it: remove it there, and run `{reboot}`"
    );
    CheckId::EngineProxy.failure(Failure::new(message).hint(hint))
}
