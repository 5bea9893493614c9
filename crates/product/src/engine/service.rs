//! The engine's service before, during and after the changes of `files`.

use configurer::service::{Edit, Start};

use crate::facts::{Facts, Init, PathState};

/// Returns the service as the probe has found it.
pub(super) fn found(facts: &Facts) -> Start {
    with(facts, |_| false)
}

/// Returns the service with the edits that the facts show as done, also if they are predicted.
pub(crate) fn current(facts: &Facts) -> Start {
    with(facts, |edit| match edit.content {
        Some(_) => facts.files.matches.get(&edit.path) == Some(&true),
        None => matches!(
            facts.files.paths.get(&edit.path),
            Some(PathState::Absent(_))
        ),
    })
}

/// Returns the service with all planned edits.
pub(super) fn planned(facts: &Facts) -> Start {
    with(facts, |_| true)
}

fn with(facts: &Facts, applies: impl Fn(&&Edit) -> bool) -> Start {
    let Some(layout) = &facts.probed.layout else {
        return Start::default();
    };
    let files = layout
        .service
        .with(facts.probed.service_edits.iter().filter(applies));
    match facts.system.init {
        Init::Systemd => Start::with_systemd(&files),
        _ => Start::with_init_script(&files),
    }
}

/// Extends the hint for an engine that does not start with the files that may be the cause.
pub(crate) fn with_suspects(hint: String, start: &Start) -> String {
    match &start.custom_files()[..] {
        [] => hint,
        files => format!(
            "{hint}. Also check {}, in `files` or on the host",
            files.join(", ")
        ),
    }
}
