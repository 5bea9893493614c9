//! `launchpad migrate`: converts an older configuration to the current format.

use std::path::Path;

use clap::Args;
use config::{Migrated, Note};
use localfile::private;
use report::{Style, Tone};
use similar::{ChangeTag, TextDiff};

use crate::error::{CliError, DONE};
use crate::input::reading;
use crate::options::Common;
use crate::world::World;

#[derive(Debug, Clone, Args)]
pub(crate) struct MigrateArguments {
    /// Configuration file (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Configuration file; `-` reads standard input [default: launchpad.yaml]
    #[arg(long, short = 'c', value_name = "PATH")]
    pub(crate) config: Option<String>,
    /// Rewrite the file in place, keeping the original as `PATH.bak`
    #[arg(long, short = 'w')]
    pub(crate) write: bool,
    /// Print a diff instead of the converted configuration
    #[arg(long)]
    pub(crate) diff: bool,
    #[command(flatten)]
    pub(crate) common: Common,
}

pub(crate) async fn run(world: &mut World, arguments: &MigrateArguments) -> Result<u8, CliError> {
    let (source, origin) = reading::read(world, arguments.config.as_deref()).await?;
    if arguments.write && origin == "-" {
        let text = "`--write` cannot be used with standard input: remove it to print the new text";
        return Err(CliError::Usage(text.to_owned()));
    }
    let bytes = source.text.clone();
    let migrated = config::migrated(source, world).map_err(CliError::Config)?;
    if migrated.from == migrated.to {
        world.inform(&format!(
            "`{origin}` already has the newest format: nothing to do"
        ));
        if !arguments.write && !arguments.diff {
            world.print(&migrated.text)?;
        }
        return Ok(DONE);
    }
    if arguments.diff {
        let style = world.style(&world.stdout);
        world.print(&diff(&migrated, &origin, style))?;
    } else if !arguments.write {
        world.print(&migrated.text)?;
    }
    print_notes(world, &migrated, &origin);
    if arguments.write {
        write(world, &origin, &bytes, &migrated)?;
    }
    Ok(DONE)
}

/// Prints the changes and warnings of a migration.
fn print_notes(world: &mut World, migrated: &Migrated, origin: &str) {
    let from = match migrated.from.as_str() {
        "" => "no `apiVersion`",
        name => name,
    };
    let (meaning, form): (Vec<&Note>, Vec<&Note>) =
        migrated.notes.iter().partition(|note| note.changes_meaning);
    world.inform(&format!("{origin}: from {from} to {}", migrated.to));
    for note in form {
        let what = match (&note.old, &note.new) {
            (Some(old), Some(new)) if old != new => format!("`{old}` is now `{new}`"),
            (Some(old), None) => format!("`{old}` goes"),
            (Some(path), Some(_)) => format!("`{path}`"),
            (None, Some(new)) => format!("`{new}` is added"),
            (None, None) => continue,
        };
        world.inform(&format!("  line {}: {what}: {}", lines(note), note.why));
    }
    for note in meaning {
        let place = note.old.as_ref().or(note.new.as_ref());
        let place = place.map_or(String::new(), |path| format!("`{path}`: "));
        world.say(&format!(
            "warning: line {}: {place}{}",
            lines(note),
            note.why
        ));
        if let Some(hint) = &note.hint {
            world.say(&format!("  hint: {hint}"));
        }
    }
    if migrated.is_plain {
        world.say_with_hint(
            "warning: comments and formatting cannot be preserved in this file",
            "review the result with `--diff` first",
        );
    }
}

/// Maximum number of additional line numbers to list for a repeated change.
const MAX_LISTED_LINES: usize = 8;

fn lines(note: &Note) -> String {
    let mut text = note.line.to_string();
    for line in note.also.iter().take(MAX_LISTED_LINES) {
        text += &format!(", {line}");
    }
    match note.also.len().saturating_sub(MAX_LISTED_LINES) {
        0 => text,
        more => format!("{text} and {more} more"),
    }
}

/// Returns a unified diff.
fn diff(migrated: &Migrated, origin: &str, style: Style) -> String {
    let diff = TextDiff::from_lines(&migrated.old, &migrated.text);
    let mut out = String::new();
    let title = format!("--- {origin}\n+++ {origin} ({})\n", migrated.to);
    out += &style.paint(Tone::Title, &title);
    for hunk in diff.unified_diff().context_radius(3).iter_hunks() {
        out += &style.paint(Tone::Faint, &hunk.header().to_string());
        out.push('\n');
        for change in hunk.iter_changes() {
            let (sign, tone) = match change.tag() {
                ChangeTag::Delete => ('-', Tone::Bad),
                ChangeTag::Insert => ('+', Tone::Good),
                ChangeTag::Equal => (' ', Tone::Normal),
            };
            let line = change.value().trim_end_matches(['\n', '\r']);
            out += &style.paint(tone, &format!("{sign}{line}"));
            out.push('\n');
            if change.missing_newline() {
                out += "\\ No newline at end of file\n";
            }
        }
    }
    out
}

/// Replaces the file and keeps a backup copy next to it. On failure, nothing is changed.
fn write(
    world: &mut World,
    origin: &str,
    bytes: &[u8],
    migrated: &Migrated,
) -> Result<(), CliError> {
    let path = private::resolve_links(&world.current_dir.join(origin))?;
    let metadata = std::fs::metadata(&path).map_err(|source| CliError::Local {
        what: format!("cannot read `{origin}`"),
        source,
    })?;
    let mode = localfile::mode(&metadata).map_or(private::PRIVATE, |mode| mode & 0o777);
    let copy = private::keep_copy(&path, mode, bytes)?;
    let replaced = private::replace_file(&path, Some(bytes), migrated.text.as_bytes());
    if !matches!(replaced, Ok(true)) {
        private::remove(&copy);
    }
    if !replaced? {
        return Err(CliError::Local {
            what: format!(
                "`{origin}` was changed by another program in the meantime: nothing was written"
            ),
            source: std::io::Error::other("run the command again"),
        });
    }
    let name = copy.file_name().unwrap_or_default();
    let shown = Path::new(origin).with_file_name(name);
    world.inform(&format!(
        "written; the old text is in `{}`",
        shown.display()
    ));
    Ok(())
}
