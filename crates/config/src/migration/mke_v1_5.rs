//! Migrates from Launchpad 1.5.8 to 1.5.15, in which a script installed the engine version given in
//! `spec.mcr.version`.

use super::draft::{Draft, semantic, syntactic};
use crate::text::expression::only_expression;
use crate::text::node::Kind;

const VERSION: &str = "spec.mcr.version";
const CHANNEL: &str = "spec.mcr.channel";

/// Migrates to `mke/v1.6`.
pub(super) fn step(draft: &mut Draft) {
    for host in draft.hosts() {
        connection(draft, &host);
    }
    draft.drop_null("spec.mcr");
    let is_block = draft.value("spec.mcr").is_none() || draft.is_mapping("spec.mcr");
    if is_block {
        script(draft);
        for path in [VERSION, CHANNEL] {
            draft.drop_null(path);
        }
        channel(draft);
    }
    draft.version(super::CURRENT);
}

/// If a host has several connection blocks, keeps only the block that the old release used.
fn connection(draft: &mut Draft, host: &str) {
    let at = |key: &str| format!("{host}.{key}");
    let is_off = draft.boolean(&at("localhost.enabled")) == Some(false);
    let mut given: Vec<&str> = ["winRM", "localhost", "ssh", "openSSH"]
        .into_iter()
        .filter(|key| draft.given(&at(key)).is_some())
        .collect();
    if is_off && given.len() > 1 {
        given.retain(|key| *key != "localhost");
        draft.drop(
            &at("localhost"),
            syntactic("it says that the host is not the local machine"),
        );
    }
    let Some((first, others)) = given.split_first() else {
        return;
    };
    for other in others {
        let why = format!("the host also has a `{first}` block, which is used instead");
        draft.drop(&at(other), semantic(why, format!("remove `{other}`")));
    }
}

/// Removes the URLs of the engine install scripts.
fn script(draft: &mut Draft) {
    for key in ["installURL", "installURLLinux"] {
        let path = format!("spec.mcr.{key}");
        draft.drop_null(&path);
        let why = "install scripts are no longer run: the engine packages come from \
                   `spec.mcr.repoURL` (https://repos.mirantis.com by default)";
        let hint = "in an air-gapped network set `spec.mcr.repoURL` to your mirror";
        draft.drop(&path, semantic(why, hint));
    }
}

/// Merges `version` into `channel`.
fn channel(draft: &mut Draft) {
    let is_scalar = |path: &str| {
        draft
            .value(path)
            .is_none_or(|value| matches!(value.kind, Kind::Scalar(_)))
    };
    if !is_scalar(VERSION) || !is_scalar(CHANNEL) {
        return;
    }
    let (version, channel) = (text(draft, VERSION), text(draft, CHANNEL));
    match (version, channel) {
        (None, None) => {
            let engine = draft.form.engine;
            let why = format!(
                "no MCR version is set: the default for this format was {engine}; the channel is \
                 now `stable`, and installed engines are not changed"
            );
            draft.keeps_engine = true;
            let span = draft.value_span("spec.mcr");
            draft.drop(VERSION, syntactic("it is empty"));
            let reason = semantic(why, "set `spec.mcr.channel`, as in `stable-25.0`");
            draft.set(CHANNEL, "stable", span, reason);
        }
        (None, Some(channel)) => {
            draft.drop(VERSION, syntactic("it is empty"));
            if !channel.contains('-') && !draft.is_unexpanded(CHANNEL) {
                draft.keeps_engine = true;
                let engine = draft.form.engine;
                let why = format!(
                    "no MCR version is set: the default for this format was {engine}; installed \
                     engines are not changed"
                );
                let hint = format!("set `spec.mcr.channel`, as in `{channel}-25.0`");
                draft.note(CHANNEL, semantic(why, hint));
            }
        }
        (Some(version), channel) => {
            let channel = channel.as_deref();
            let Some(merged) = merged(draft, &version, channel.unwrap_or("stable")) else {
                let why = "the version is now part of the channel, and cannot be converted because \
                           it depends on variables";
                let hint = "write the channel with its version, as in `stable-25.0.9`, and remove \
                            `version`";
                return draft.leave(VERSION, semantic(why, hint));
            };
            let shown = merged.clone();
            let why = format!("the version of MCR is part of the channel now: `{shown}`");
            let reason = semantic(why, "the repository must have packages of this version");
            let span = draft.value_span(VERSION);
            if channel.is_some() {
                draft.drop(VERSION, syntactic("it is part of the channel now"));
                let span = draft.value_span(CHANNEL);
                draft.set(CHANNEL, merged, span, reason);
            } else {
                draft.drop(CHANNEL, syntactic("it is empty"));
                draft.rename(
                    VERSION,
                    "channel",
                    syntactic("it is part of the channel now"),
                );
                draft.set(CHANNEL, merged, span, reason);
            }
        }
    }
}

fn text(draft: &Draft, path: &str) -> Option<String> {
    draft.non_empty_text(path).map(ToOwned::to_owned)
}

/// Combines the channel and version into one name. Returns `None` if variables prevent that.
fn merged(draft: &Draft, version: &str, channel: &str) -> Option<String> {
    if draft.is_unexpanded(VERSION) && only_expression(version) == Some(Some("")) {
        return None;
    }
    if draft.is_unexpanded(CHANNEL) {
        let default = only_expression(channel)?;
        let is_name = default.is_none_or(|text| !text.contains(['-', '/', '$']));
        return is_name.then(|| format!("{channel}-{}", full(version)));
    }
    let (name, suffix) = match channel.split_once('/') {
        Some((name, suffix)) => (name, format!("/{suffix}")),
        None => (channel, String::new()),
    };
    let name = name.split('-').next().unwrap_or(name);
    Some(format!("{name}-{}{suffix}", full(version)))
}

/// Appends `.0` to a bare major version, because channel names need at least `major.minor`.
fn full(version: &str) -> String {
    let is_major = !version.is_empty() && version.bytes().all(|byte| byte.is_ascii_digit());
    if is_major {
        format!("{version}.0")
    } else {
        version.to_owned()
    }
}
