//! Judges the changes that `files` makes to the engine's service.

use configurer::service::{Edit, Start, dependency_of};
use configurer::storage::Settings;
use phase::{Finding, Hazard, HostId};
use serde_json::Value;

use crate::check_id::CheckId;
use crate::engine::configure_mcr::planned_text;
use crate::engine::next_start::{failed_start, lost_data, parse};
use crate::engine::service;
use crate::facts::{EngineState, Facts};
use crate::host::files;
use crate::run::{Hosts, Run};

/// Returns why the engine would not survive its next start after the planned files. It counts
/// daemon.json as the run leaves it, so that a setting can move between a flag and `mcrConfig`.
pub(crate) fn hazard(hosts: &Hosts, id: HostId) -> Option<Hazard> {
    let (facts, run) = (&hosts[id].facts, &hosts.run);
    let (mut found, mut planned) = (service::found(facts), service::planned(facts));
    let (old, new) = (
        facts.files.texts.daemon_json.as_deref(),
        planned_text(run, id, facts),
    );
    // A problem that the host already has must not block the correction of another one.
    let if_new = |before: Option<Hazard>, after: Option<Hazard>| {
        let reason = after?.reason;
        before
            .is_none_or(|before| before.reason != reason)
            .then_some(reason)
    };
    let edits = &facts.probed.service_edits;
    if let Some(hazard) = edits
        .iter()
        .find_map(|edit| typo(facts, edit))
        .or_else(|| lost_socket(facts, new.as_deref()))
    {
        return Some(hazard);
    }
    if let Some(edit) = edits
        .iter()
        .find(|edit| removes_input(edit, &planned, new.as_deref()))
    {
        let reason = format!(
            "after removing {}, the engine would lack a file that its settings name",
            edit.path
        );
        return Some(Hazard::new(
            reason,
            "keep the entry in `files`, or remove that setting, too",
        ));
    }
    let is_undo = failed_start(run, facts, &found, old).is_some()
        && edits.iter().all(|edit| edit.content.is_none());
    // Nor may it hide a new one.
    for (before, after) in [
        (&mut found.missing, &mut planned.missing),
        (&mut found.defect, &mut planned.defect),
    ] {
        if before == after {
            (*before, *after) = (None, None);
        }
    }
    let failed = if_new(
        failed_start(run, facts, &found, old),
        failed_start(run, facts, &planned, new.as_deref()),
    );
    let failed = failed.filter(|_| !is_undo).map(|reason| {
        (
            reason,
            "correct `files` or `mcrConfig` of this host, then run again",
        )
    });
    // A script may pass flags that were not found.
    let is_known = planned.doubt.is_none() || Settings::of_service(&planned) != Settings::default();
    let lost = if_new(
        lost_data(hosts, facts, &found, old),
        lost_data(hosts, facts, &planned, new.as_deref()),
    );
    let hint = "keep the current value, in `files` or in `mcrConfig`. To change it, first stop the engine and move \
                its data, on one host at a time, or replace the host";
    let (reason, hint) = failed.or(lost.filter(|_| is_known).map(|reason| (reason, hint)))?;
    Some(Hazard::new(
        format!("after {}, {reason}", describe(edits)),
        hint,
    ))
}

fn typo(facts: &Facts, edit: &Edit) -> Option<Hazard> {
    let (line, typo) = facts.probed.layout.as_ref()?.service.typo_in(edit)?;
    Some(Hazard::new(
        format!(
            "line {line} of {} has {typo}, so systemd would misread it",
            edit.path
        ),
        "correct that line in `files`, then run again",
    ))
}

/// Returns a hazard if the planned service and `settings` take away the engine's local socket.
pub(crate) fn lost_socket(facts: &Facts, settings: Option<&str>) -> Option<Hazard> {
    let planned = service::planned(facts);
    let old = facts.files.texts.daemon_json.as_deref();
    if !lacks_socket(&planned, settings) || lacks_socket(&service::found(facts), old) {
        return None;
    }
    let (place, hint) = match &planned.command_line {
        Some((path, line)) if planned.passes("hosts") => (
            format!("line {line} of {path}"),
            "add `-H fd://` to that `ExecStart`",
        ),
        _ => (
            "`hosts` in daemon.json".to_owned(),
            "add `unix://` to `hosts`, or `npipe://` on Windows",
        ),
    };
    let reason =
        format!("{place} leaves the engine without its local socket, which launchpad needs");
    Some(Hazard::new(reason, hint))
}

fn lacks_socket(start: &Start, settings: Option<&str>) -> bool {
    let settings = parse(settings).unwrap_or_default();
    let in_file = settings
        .get("hosts")
        .and_then(Value::as_array)
        .into_iter()
        .flatten();
    let flags = start.flags().into_iter().filter(|flag| flag.name == "host");
    let listeners = Vec::from_iter(
        flags
            .filter_map(|flag| flag.value)
            .chain(in_file.filter_map(Value::as_str)),
    );
    let is_local = |listener: &&str| match listener.split_once("://") {
        Some(("fd" | "npipe", _)) => true,
        Some(("unix", path)) => matches!(
            path.trim_start_matches('/'),
            "" | "run/docker.sock" | "var/run/docker.sock"
        ),
        _ => listener.is_empty(),
    };
    // Without any listener, the engine opens the socket itself.
    start.doubt.is_none() && !listeners.is_empty() && !listeners.iter().any(is_local)
}

/// Returns whether an edit removes a file that a flag or daemon.json names, such as a TLS key.
pub(super) fn removes_input(edit: &Edit, start: &Start, settings: Option<&str>) -> bool {
    let is_flag = start
        .flags()
        .iter()
        .any(|flag| flag.value == Some(&edit.path));
    edit.content.is_none()
        && (is_flag
            || parse(settings).is_ok_and(|all| all.values().any(|value| *value == edit.path)))
}

/// Warns of a setting that moves between a flag and daemon.json, because two steps write them.
fn moved_setting(run: &Run, id: HostId, facts: &Facts) -> Option<Finding> {
    let (found, planned) = (service::found(facts), service::planned(facts));
    let old = parse(facts.files.texts.daemon_json.as_deref()).ok()?;
    let new = parse(planned_text(run, id, facts).as_deref()).ok()?;
    let moves = |key: &&String| {
        old.contains_key(*key) != new.contains_key(*key)
            && found.passes(key) == new.contains_key(*key)
            && planned.passes(key) == old.contains_key(*key)
    };
    let key = old
        .keys()
        .chain(new.keys())
        .find(moves)
        .filter(|_| facts.may_have_swarm())?;
    let message = format!(
        "`{key}` moves between a flag and daemon.json in two steps, between which the engine \
         would not start with its data"
    );
    let hint = "change one host at a time with `--only`; if the run fails, complete it before you \
                restart or reboot that host";
    Some(CheckId::EngineService.warning(id, message, hint))
}

fn ignored_line(id: HostId, facts: &Facts, edit: &Edit) -> Option<Finding> {
    let (line, reason) = facts
        .probed
        .layout
        .as_ref()?
        .service
        .ignored_line_in(edit)?;
    Some(CheckId::EngineService.warning(
        id,
        format!(
            "systemd would ignore line {line} of {}: {reason}",
            edit.path
        ),
        "correct the file in `files`, or turn that line into a comment",
    ))
}

/// Warns of the changes whose effect on the next start is unknown, or that would have none.
pub(crate) fn findings(run: &Run, id: HostId, facts: &Facts) -> Vec<Finding> {
    let edits = files::edits(run, id, facts);
    let others = edits.iter().filter_map(|edit| {
        Some((
            std::slice::from_ref(edit),
            format!("it changes {}", dependency_of(&edit.path)?),
        ))
    });
    let own = &facts.probed.service_edits[..];
    let is_pending = own.iter().any(|edit| edits.contains(edit));
    let own = is_pending.then(|| Some((own, doubt(facts)?))).flatten();
    let warning = |(edits, reason)| {
        CheckId::EngineService.warning(
            id,
            format!(
                "cannot tell whether the engine starts with its data after {}: {reason}",
                describe(edits)
            ),
            "try the change on one host first, with `--only`, and restart its engine; it takes effect \
             only at the next restart or reboot",
        )
    };
    own.into_iter()
        .chain(others)
        .map(warning)
        .chain(
            edits
                .iter()
                .filter_map(|edit| ignored_line(id, facts, edit)),
        )
        .chain(is_pending.then(|| moved_setting(run, id, facts)).flatten())
        .collect()
}

fn doubt(facts: &Facts) -> Option<String> {
    let (found, planned) = (service::found(facts), service::planned(facts));
    // With an engine, a missing file is a hazard.
    let missing = planned
        .missing
        .as_ref()
        .filter(|_| facts.engine.state == EngineState::Absent);
    if let Some(doubt) = planned.doubt.as_ref().or(missing) {
        return Some(doubt.to_string());
    }
    if let Some((key, _)) = planned
        .other_settings
        .symmetric_difference(&found.other_settings)
        .next()
    {
        return Some(format!("launchpad does not evaluate `{key}`"));
    }
    let mut edits = facts.probed.service_edits.iter();
    if let Some(edit) = edits.find(|edit| planned.runs(&edit.path)) {
        return Some(format!("the service runs {}", edit.path));
    }
    // `dockerd --validate` accepts flags with which the engine does not start.
    let mut changed = extra_flags(&planned, &found).chain(extra_flags(&found, &planned));
    let flag = changed.find(|name| match *name {
        // The storage check judges these.
        "data-root" | "graph" | "storage-driver" | "userns-remap" => false,
        // These select other containers and images.
        "containerd" | "containerd-namespace" => true,
        // A new engine is tested by its first start, before it has any data.
        _ => facts.engine.state != EngineState::Absent,
    })?;
    Some(format!("only a start can test the change of `--{flag}`"))
}

/// Returns the flags of `start` that neither `other` nor the vendor's unit has with the same value.
fn extra_flags<'s>(start: &'s Start, other: &Start) -> impl Iterator<Item = &'s str> {
    let packaged = Start::with_systemd(&Default::default());
    let known = Vec::from_iter(other.flags().into_iter().chain(packaged.flags()));
    let mut flags = start.flags();
    flags.retain(|flag| !known.contains(flag));
    flags.into_iter().map(|flag| flag.name)
}

fn describe(edits: &[Edit]) -> String {
    let each = edits.iter().map(|edit| match edit.content {
        Some(_) => format!("writing {}", edit.path),
        None => format!("removing {}", edit.path),
    });
    Vec::from_iter(each).join(" and ")
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use config::{Content, EmptyWorld, Source};
    use configurer::storage::{Layout, Query};
    use phase::Known;

    use super::*;
    use crate::facts::{Init, SwarmState};
    use crate::run::{Clock, RunInputs};

    const A: &str = "/etc/systemd/system/docker.service.d/a.conf";
    const B: &str = "/run/systemd/system/docker.service.d/b.conf";
    const DEFAULT: &str = "/var/lib/docker";
    const WITH_FILE: &str = "START $OPTIONS\nEnvironmentFile=/srv/env\nEnvironment=OPTIONS=";

    /// Paths with their contents. An empty one is a removal.
    type Files<'a> = &'a [(&'a str, &'a str)];

    /// Returns a node whose data is in `root`.
    fn node(root: &str, found: Files<'_>, planned: Files<'_>) -> Facts {
        let expand =
            |text: &str| text.replace("START", "[Service]\nExecStart=\nExecStart=/usr/bin/dockerd");
        let print = |(path, text): &(&str, &str)| {
            format!("file {path}\n| {}\n", expand(text).replace('\n', "\n| "))
        };
        let output = String::from_iter(found.iter().map(print))
            + &format!("directory {root}\nnode {root}\ndriver overlay2");
        let query = Query {
            roots: [root.to_owned()].into(),
            ..Query::default()
        };
        let mut facts = Facts::default();
        facts.system.init = Init::Systemd;
        facts.swarm.state = SwarmState::Active;
        facts.engine.state = EngineState::Running;
        facts.engine.version = Some(Known::Is("25.0.14".to_owned()));
        facts.engine.root_dir = Some(root.to_owned());
        facts.engine.storage_driver = Some("overlay2".to_owned());
        facts.probed.layout = Some(Layout::parse(&output, &query));
        facts
            .probed
            .service_edits
            .extend(planned.iter().map(|(path, text)| Edit {
                path: (*path).to_owned(),
                content:
                    (!text.is_empty()).then(|| Arc::new(Content::new(expand(text).into(), false))),
                is_executable: text.starts_with("#!"),
            }));
        facts
    }

    /// Asserts that the refusal or the warning has `expected`, or that there is none.
    #[track_caller]
    fn assert_verdict(facts: Facts, settings: &str, expected: &str) {
        let text = format!(
            "{{apiVersion: launchpad.mirantis.com/mke/v1.6, kind: mke, spec: {{mcr: {{channel: stable-25.0}}, \
             mke: {{version: 3.8.8}}, hosts: [{{role: manager, ssh: {{address: m1}}, mcrConfig: {{{settings}}}}}]}}}}"
        );
        let source = Source {
            name: String::new(),
            text: text.into(),
        };
        let config = config::load(source, &EmptyWorld).unwrap().config;
        let run = Run::new(
            config,
            String::new(),
            RunInputs::default(),
            Clock(Arc::new(|| 0.0)),
        );
        let moved = moved_setting(&run, HostId(0), &facts).map(|finding| finding.message);
        let warning = doubt(&facts)
            .or(moved)
            .map(|reason| format!("warning: {reason}"));
        let hosts = Hosts::new(Arc::new(run), [(HostId(0), facts)].into());
        let verdict = hazard(&hosts, HostId(0)).map(|one| one.reason).or(warning);
        let verdict = verdict.as_deref().unwrap_or("accepted");
        assert!(verdict.contains(expected), "{expected}: {verdict}");
    }

    #[test]
    fn judges_a_new_drop_in() {
        for (text, expected) in [
            ("START -H fd://\nLimitNOFILE=9999", "accepted"),
            ("START -H tcp://127.0.0.1:2375", "without its local socket"),
            ("START -H unix:///run/other.sock", "line 3 of"),
            (
                "START -H fd:// -H tcp://127.0.0.1:2375",
                "change of `--host`",
            ),
            ("START --bip 172.26.0.0/16", "change of `--bip`"),
            ("START \\ \n --mtu 1400", "line 3 of"),
            ("[Service]\nEnvironment=https_proxy=http://p", "accepted"),
            ("[Service]\nEnvironment=PATH=/opt:$PATH", "evaluate `PATH`"),
            ("[Service]\nCPUAffinity=64-127", "evaluate `CPUAffinity`"),
            ("START --data-root=/var/lib/docker/\n# -g /big", "accepted"),
            (
                "START \\\r\n# note\r\n --data-root \"/b g\"\r\n",
                "to `/b g`",
            ),
            ("START -g/big", "to `/big`"),
            (
                "START --data-root=${A}/b\nEnvironment=\"A=/a\" B=c",
                "to `/a/b`",
            ),
            ("START -s vfs", "`storage-driver` would change"),
            (
                "START --userns-remap default",
                "`userns-remap` would change",
            ),
            ("START --feature containerd-snapshotter", "to `true`"),
            ("START -l debug", "has `log-level`"),
            ("START --label a=b", "has `labels`"),
            ("START --live-restore", "incompatible with a swarm"),
            ("START --live-restore=false", "warning: only a start"),
            ("START 'a", "unclosed quote"),
            ("START --validate=false", "exits at once"),
            ("START -v", "exits at once"),
            (
                "[Service]\nEnvironment=DOCKER_DRIVER=vfs",
                "not evaluate `DOCKER_DRIVER`",
            ),
            (
                "[Service]\nExecStart=/usr/bin/dockerd",
                "a second `ExecStart`",
            ),
            ("[Service]\nExecStart=", "without `ExecStart`"),
            ("[Service]\nExecStartPre=/srv/a", "would not start again"),
            ("[Service]\nEnvironmentFile=/srv/a", "would not start again"),
            ("[Service]\nEnvironmentFile=-/srv/a", "accepted"),
            ("[Service]\nEnvironmentFile=/srv/*", "not a plain path"),
            (
                "[Service]\nBindPaths=/a:/var/lib",
                "not evaluate `BindPaths`",
            ),
            ("START --config-file /etc/docker/daemon.json", "accepted"),
            ("START --config-file=/srv/a", "another `--config-file`"),
            ("START --containerd /run/other", "only a start can test"),
        ] {
            assert_verdict(
                node(DEFAULT, &[], &[(A, text)]),
                "log-level: warn, labels: [c=d]",
                expected,
            );
        }
    }

    #[test]
    fn applies_the_edits_to_the_files_on_the_host() {
        let (big, lost) = ("START --data-root /big", "from `/big` to `/var/lib/docker`");
        let with_file = [
            (A, WITH_FILE),
            ("/srv/env", "OPTIONS=\"-D \\\n--data-root\n/big\""),
        ];
        let wrapper = [
            (B, "[Service]\nExecStart=\nExecStart=/srv/a"),
            ("/srv/a", "#!/bin/sh"),
        ];
        let cases: [(Files<'_>, Files<'_>, &str, &str); 10] = [
            (&[(A, big)], &[(A, "")], "", lost),
            (
                &[(A, big)],
                &[(A, "")],
                "data-root: /big",
                "warning: `data-root` moves",
            ),
            (&[(A, big)], &[(B, "START")], "", lost),
            (&[(B, big)], &[(A, "START")], "", "accepted"),
            (
                &[(B, big)],
                &[("/etc/systemd/system/docker.service.d/b.conf", "#")],
                "",
                lost,
            ),
            (
                &[("/usr/lib/systemd/system/docker.service", big)],
                &[("/lib/systemd/system/docker.service", "START")],
                "",
                lost,
            ),
            (&with_file, &[("/srv/env", "OPTIONS=-D")], "", lost),
            (&with_file, &[("/srv/env", "")], "", "the missing file"),
            (&[(A, big)], &wrapper, "", "through another program"),
            (
                &[(A, big), (B, "START -g /wrong")],
                &[(B, "")],
                "",
                "accepted",
            ),
        ];
        for (found, planned, settings, expected) in cases {
            for state in [EngineState::Running, EngineState::Silent(String::new())] {
                let mut facts = node("/big", found, planned);
                facts.engine.state = state;

                assert_verdict(facts, settings, expected);
            }
        }
    }

    #[test]
    fn another_defect_does_not_block_the_way_back() {
        let found = [
            (A, "START -g /wrong"),
            (B, "[Service]\nExecStartPre=/srv/a"),
        ];
        for text in ["", "START"] {
            assert_verdict(node(DEFAULT, &found, &[(A, text)]), "", "accepted");
        }
    }

    #[test]
    fn an_existing_defect_does_not_hide_a_new_one() {
        let facts = node(
            DEFAULT,
            &[(B, "[Service]\nEnvironmentFile=/srv/gone")],
            &[(A, "START --live-restore")],
        );

        assert_verdict(facts, "", "incompatible with a swarm");
    }

    #[test]
    fn a_file_that_a_flag_or_a_setting_names_is_not_removed() {
        for (unit, settings) in [
            ("START --tlskey /srv/key", ""),
            ("START", "tlskey: /srv/key"),
        ] {
            assert_verdict(
                node(DEFAULT, &[(A, unit)], &[("/srv/key", "")]),
                settings,
                "would lack a file",
            );
        }
    }

    #[test]
    fn a_removed_flag_is_a_warning() {
        let facts = node(DEFAULT, &[(A, "START --mtu 1400")], &[(A, "")]);

        assert_verdict(facts, "", "only a start can test the change of `--mtu`");
    }

    #[test]
    fn content_that_the_host_already_has_is_accepted() {
        let same = [(A, "START -H unix:///srv/a\nEnvironment=\"A=b")];

        assert_verdict(node(DEFAULT, &same, &same), "", "accepted");
    }

    #[test]
    fn a_missing_file_is_only_a_warning_on_a_new_host() {
        let mut facts = node(DEFAULT, &[], &[(A, "[Service]\nEnvironmentFile=/srv/a")]);
        facts.engine.state = EngineState::Absent;

        assert_verdict(
            facts,
            "",
            &format!("warning: {A} requires the missing file"),
        );
    }
}
