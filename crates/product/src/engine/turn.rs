//! Writes the settings of a running engine in its host's own turn, just before the engine restarts.
//!
//! `dockerd --validate` accepts settings with which the engine does not start. Written to all hosts
//! at once, they would outlive a failed run, and stop each engine at its next boot.

use config::Suggest;
use phase::plan::KNOWN_AFTER_APPLY;
use phase::{Context, Failure, HostId};

use crate::check_id::CheckId;
use crate::discovery::gather;
use crate::engine::configure_mcr::{self, Reader};
use crate::engine::{next_start, service};
use crate::facts::{Facts, FormerSettings, SettingsTurn};
use crate::run::failure::explain;
use crate::run::{ClusterDomain, Hosts};

const OTHER_TOOL_HINT: &str =
    "find the tool or hook that edits the file, make it agree with `mcrConfig`, then run again";

/// Predicts the settings after a step that restarts the engine. Call it before predicting the engine.
pub(crate) fn predict(reader: Reader, id: HostId, hosts: &mut Hosts) {
    hosts[id].facts.engine.proxies.clear();
    let notes = &mut hosts[id].notes;
    notes.has_pending_proxies = false;
    if notes.settings_turn != SettingsTurn::Awaited {
        return;
    }
    notes.settings_turn = SettingsTurn::Begun;
    if let Ok(Some(edit)) = configure_mcr::edit_for(reader, &hosts.run, id, &hosts[id].facts) {
        let facts = &mut hosts[id].facts;
        edit.apply_to(facts);
        // Other tools may add keys until then, so `confirm` checks the result.
        facts.files.hashes.daemon_json = Some(KNOWN_AFTER_APPLY.to_owned());
    }
}

/// Merges the awaited edit, if there is one, into the file as it is now.
pub(crate) async fn write(
    cx: &Context<ClusterDomain>,
    reader: Reader,
    id: HostId,
    hosts: &mut Hosts,
) -> Result<(), Failure> {
    if hosts[id].notes.settings_turn != SettingsTurn::Begun {
        return Ok(());
    }
    let mut facts = read(cx, id, hosts).await?;
    let edit = configure_mcr::edit_for(reader, &cx.run, id, &facts)
        .map_err(|error| Failure::of(&error).hint(OTHER_TOOL_HINT))?;
    // The safety check has seen the earlier file.
    if facts.files.texts.daemon_json != hosts[id].facts.files.texts.daemon_json {
        let text = edit.as_ref().map(configure_mcr::WriteDaemonJson::text);
        let text = text.or(facts.files.texts.daemon_json.as_deref());
        if let Some(hazard) = next_start::hazard(hosts, &facts, text) {
            let message = format!("daemon.json has changed during the run: {}", hazard.reason);
            return Err(CheckId::EngineRestart.failure(Failure::new(message).hint(hazard.hint)));
        }
        if let Some(edit) = &edit {
            configure_mcr::check(cx, id, &facts, edit).await?;
        }
    }
    // If another tool has written the same values, the engine still has to read them.
    facts.engine.needs_restart |= facts.engine.has_edited_settings;
    hosts[id].facts = facts;
    let Some(edit) = edit else {
        return Ok(());
    };
    configure_mcr::note_former_settings(id, hosts);
    configure_mcr::write(cx, id, &mut hosts[id].facts, &edit).await
}

/// Ends the turn. Fails unless the engine has started with the configured values.
pub(crate) async fn confirm(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &mut Hosts,
) -> Result<(), Failure> {
    if hosts[id].notes.settings_turn == SettingsTurn::Begun {
        let facts = read(cx, id, hosts).await?;
        let path = facts.paths().daemon_json;
        let edit = configure_mcr::edit_for(Reader::Installed, &cx.run, id, &facts);
        if !matches!(edit, Ok(None)) {
            let message = format!("{path} has lost its new settings during the restart");
            return Err(
                CheckId::EngineSettings.failure(Failure::new(message).hint(OTHER_TOOL_HINT))
            );
        }
        if facts.engine.needs_restart {
            let failure = Failure::new(format!("the engine has not read the new {path}"));
            return Err(CheckId::EngineSettings.failure(failure.hint("run again to restart it")));
        }
    }
    let notes = &mut hosts[id].notes;
    notes.settings_turn = SettingsTurn::NotNeeded;
    notes.former_settings = None;
    Ok(())
}

/// Restores the previous file after an upgrade has failed, and returns that failure.
pub(crate) async fn undo(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &Hosts,
    failure: Failure,
) -> Failure {
    let notes = &hosts[id].notes;
    // After a lost connection, the step is repeated.
    if !failure.unreachable
        && notes.settings_turn == SettingsTurn::Begun
        && let Some(former) = &notes.former_settings
        && let Err(error) = restore(cx, id, hosts, former).await
    {
        let message = format!("cannot go back to the previous engine settings: {error}");
        cx.warn(Some(id), message, None);
    }
    failure
}

async fn restore(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &Hosts,
    former: &FormerSettings,
) -> Result<(), Failure> {
    let facts = read(cx, id, hosts).await?;
    if facts.engine_runs() && !facts.engine.needs_restart {
        // The engine runs with the new file. The old one would hide that from the next plan.
        return Ok(());
    }
    let platform = facts.platform()?;
    let host = cx.run.host(id)?;
    if let Some(text) = &former.text {
        let check = platform
            .check_settings(text.clone())
            .args(service::current(&facts).arguments());
        host.run(check)
            .await
            .map_err(|error| explain("the installed engine does not accept them", &error))?;
    }
    // The record has gained the repository and the packages since.
    let mut owned = facts.files.owned.clone();
    owned.restore_settings(facts.paths().daemon_json, &former.owned);
    let former = FormerSettings {
        text: former.text.clone(),
        owned,
    };
    configure_mcr::restore_settings(cx, id, &*platform, &former).await?;
    if !facts.engine_runs() {
        host.run(platform.restart_engine()).await.map_err(|error| {
            explain(
                "the file is restored, but the engine does not start",
                &error,
            )
        })?;
    }
    cx.warn(
        Some(id),
        "the engine is running with its previous settings",
        None,
    );
    Ok(())
}

async fn read(cx: &Context<ClusterDomain>, id: HostId, hosts: &Hosts) -> Result<Facts, Failure> {
    let mut facts = hosts[id].facts.clone();
    facts.update(gather(&cx.run, id).await?);
    facts.refreshed_at = Some(cx.run.clock.now());
    // An unreadable file would be taken for an empty one, and be overwritten.
    let paths = facts.paths();
    if facts.files.unreadable.contains(&paths.daemon_json)
        || facts.files.unreadable_record.is_some()
    {
        let failure = Failure::new(format!(
            "cannot read {} or {}",
            paths.daemon_json, paths.record
        ));
        return Err(failure.hint("check that root can read both files on the host, then run again"));
    }
    Ok(facts)
}

/// Names the hosts that have not had their turn, but have settings that are written at once: proxies,
/// or a daemon.json that must change together with a drop-in.
pub(crate) fn report_pending(cx: &Context<ClusterDomain>, hosts: &Hosts) {
    let pending = hosts.iter().filter(|(_, host)| {
        (host.notes.has_pending_proxies || !host.facts.probed.service_edits.is_empty())
            && host.facts.engine.needs_restart
    });
    let names = Vec::from_iter(pending.map(|(id, _)| hosts.run.name(id)));
    if names.is_empty() || hosts.run.inputs.is_dry_run {
        return;
    }
    let message = format!(
        "the new proxy or service settings of {} take effect when the engine next starts",
        phase::fold::some(&names)
    );
    let hint = format!(
        "complete the change, or revert it, before a reboot; `{}` shows what is left",
        hosts.run.config.command_line(Suggest::Plan)
    );
    cx.warn_of(CheckId::EngineSettings.as_str(), None, message, Some(&hint));
}
