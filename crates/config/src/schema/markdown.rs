//! Generates the key tables in `docs/configuration.md`.
//!
//! The table for block `mcr` goes between the markers `<!-- keys: mcr -->` and
//! `<!-- end of keys -->`. Text outside the markers is not generated.

use super::{Absent, Block, Key, Kind, Support, all_keys};
use crate::schema::{APPLY_HOOKS, DOCUMENT, HOOK_PAIR};
use crate::text::shown::one_of;

const BEGIN: &str = "<!-- keys: ";
const END: &str = "<!-- end of keys -->\n";
/// Blocks without their own section. Their keys are listed in the parent's table.
const INLINE: &[&str] = &["metadata", "hooks", "hookPair", "applyHooks", "cloud"];

/// Returns `reference` with its tables regenerated.
///
/// # Errors
///
/// Fails if a marker is unterminated or names an unknown block.
pub(super) fn regenerate(reference: &str) -> Result<String, String> {
    let mut out = String::new();
    let mut rest = reference;
    while let Some((before, after)) = rest.split_once(BEGIN) {
        let (name, after) = after
            .split_once(" -->\n")
            .ok_or_else(|| "a mark is not closed".to_owned())?;
        let (_, after) = after
            .split_once(END)
            .ok_or_else(|| format!("the table of `{name}` has no end"))?;
        let block = named(name).ok_or_else(|| format!("there is no block `{name}`"))?;
        out.push_str(&format!("{before}{BEGIN}{name} -->\n{}{END}", table(block)));
        rest = after;
    }
    out.push_str(rest);
    Ok(out)
}

/// Returns the names of the blocks that have their own table.
pub(super) fn sections() -> Vec<&'static str> {
    let mut names = vec![DOCUMENT.name];
    for placed in all_keys() {
        let below = placed.key.block().map(|block| block.name);
        names.extend(below.filter(|name| !INLINE.contains(name) && *name != "spec"));
    }
    names.sort_unstable();
    names.dedup();
    names
}

fn named(name: &str) -> Option<&'static Block> {
    if name == DOCUMENT.name {
        return Some(&DOCUMENT);
    }
    let mut below = all_keys().iter().filter_map(|placed| placed.key.block());
    below.find(|block| block.name == name)
}

fn table(block: &Block) -> String {
    let mut out =
        "| key | type | default | meaning | example |\n|---|---|---|---|---|\n".to_owned();
    rows(block, "", &mut out);
    out
}

fn rows(block: &Block, prefix: &str, out: &mut String) {
    for key in block.keys {
        let name = format!("{prefix}{}", key.name);
        match key.block().filter(|below| INLINE.contains(&below.name)) {
            Some(below) if ![HOOK_PAIR.name, APPLY_HOOKS.name].contains(&below.name) => {
                rows(below, &format!("{name}."), out)
            }
            _ => out.push_str(&row(key, &name)),
        }
    }
}

fn row(key: &Key, name: &str) -> String {
    let example = if key.example.is_empty() {
        String::new()
    } else {
        format!("`{}`", key.example)
    };
    let default = match key.absent {
        Absent::Required => "required".to_owned(),
        Absent::RequiredForMke => "required for MKE".to_owned(),
        Absent::Nothing => "none".to_owned(),
        Absent::Value(value) => format!("`{value}`"),
        Absent::Described(phrase) => phrase.to_owned(),
    };
    let about = match key.support {
        Support::Used => key.about.to_owned(),
        Support::Deprecated => format!("{}. Deprecated", key.about),
        Support::NoEffect => format!("**without effect**: {}", key.about),
    };
    format!(
        "| `{name}` | {} | {default} | {about} | {example} |\n",
        kind(&key.kind)
    )
}

fn kind(kind: &Kind) -> String {
    match kind {
        Kind::Text
        | Kind::Secret
        | Kind::ClusterName
        | Kind::HostName
        | Kind::Alias
        | Kind::User
        | Kind::LongText
        | Kind::Channel => "text".to_owned(),
        Kind::Constant(word) => format!("`{word}`"),
        Kind::Fixed(words) | Kind::Word(words) => one_of(words),
        Kind::Address => "name or address".to_owned(),
        Kind::Url => "URL".to_owned(),
        Kind::Version => "version".to_owned(),
        Kind::Path | Kind::HostPath => "path".to_owned(),
        Kind::Mode => "mode".to_owned(),
        Kind::File => "file".to_owned(),
        Kind::Switch => "true or false".to_owned(),
        Kind::Number(least, u32::MAX) => format!("number, {least} or more"),
        Kind::Number(least, most) => format!("number, {least} to {most}"),
        Kind::Share => "number or percentage".to_owned(),
        Kind::Duration => "time".to_owned(),
        Kind::Texts => "list of texts".to_owned(),
        Kind::Packages => "list of packages".to_owned(),
        Kind::Fingerprints => "list of fingerprints".to_owned(),
        Kind::NodeIds => "list of node ids".to_owned(),
        Kind::Sha256 => "SHA-256".to_owned(),
        Kind::Flags => "[flags](#flags)".to_owned(),
        Kind::Free | Kind::Variables | Kind::Labels | Kind::Options => "map".to_owned(),
        Kind::Shared(block) => format!("[map]({})", section(block.name)),
        Kind::One(block) if block.name == HOOK_PAIR.name => "lists `before` and `after`".to_owned(),
        Kind::One(block) if block.name == APPLY_HOOKS.name => {
            "lists `before`, `afterFiles` and `after`".to_owned()
        }
        Kind::One(block) if block.name == "spec" => "map".to_owned(),
        Kind::One(block) => format!("[map]({})", section(block.name)),
        Kind::Many(block) => format!("[list of maps]({})", section(block.name)),
    }
}

/// Returns the link to the section of a block.
fn section(block: &str) -> &'static str {
    match block {
        "host" => "#spechosts",
        "hostDefaults" => "#spechostdefaults",
        "file" => "#files",
        "ssh" => "#ssh",
        "openSSH" => "#openssh",
        "winRM" => "#winrm",
        "localhost" => "#localhost",
        "mcr" => "#specmcr",
        "mke" => "#specmke",
        "msr" => "#specmsr",
        "backup" => "#specbackup",
        "cluster" => "#speccluster",
        _ => "#top-level",
    }
}
