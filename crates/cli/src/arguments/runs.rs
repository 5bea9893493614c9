//! Arguments of `runs` and `report`.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

use super::{Common, OutputFormat};

/// Default retention period for runs.
const DEFAULT_RETENTION: &str = "30d";

#[derive(Debug, Clone, Args)]
pub(crate) struct RunsArguments {
    /// Include read-only runs: plans, reports and rehearsals
    #[arg(long)]
    pub(crate) all: bool,
    /// Show only runs of this cluster
    #[arg(long, value_name = "NAME")]
    pub(crate) cluster: Option<String>,
    /// Show only runs of the cluster in this configuration file; `-` reads standard input
    #[arg(long, short = 'c', value_name = "PATH", conflicts_with = "cluster")]
    pub(crate) config: Option<String>,
    /// Delete old run directories after confirmation
    #[arg(long, conflicts_with = "json")]
    pub(crate) prune: bool,
    /// Prune runs older than this (`30d`, `12h`) [default: 30d, or any age with --keep]
    #[arg(long, value_name = "TIME", value_parser = age, requires = "prune")]
    pub(crate) older_than: Option<Duration>,
    /// When pruning, keep the newest N runs and the newest N read-only runs of each cluster
    #[arg(long, value_name = "N", requires = "prune")]
    pub(crate) keep: Option<usize>,
    /// Prune without confirmation
    #[arg(long, short = 'y', requires = "prune")]
    pub(crate) yes: bool,
    /// Output format
    #[arg(
        long,
        value_enum,
        default_value = "table",
        value_name = "FORMAT",
        conflicts_with = "prune"
    )]
    pub(crate) output: OutputFormat,
    #[command(flatten)]
    pub(crate) common: Common,
}

impl RunsArguments {
    /// Returns the minimum age of the runs to prune.
    pub(crate) fn min_age(&self) -> Duration {
        match (self.older_than, self.keep) {
            (Some(age), _) => age,
            (None, Some(_)) => Duration::ZERO,
            (None, None) => age(DEFAULT_RETENTION).unwrap_or(Duration::MAX),
        }
    }
}

#[derive(Debug, Clone, Args)]
pub(crate) struct ReportArguments {
    /// Run id or id prefix, run directory, or `events.jsonl` file
    /// [default: the latest run that is not read-only]
    #[arg(value_name = "RUN")]
    pub(crate) run: Option<String>,
    /// Consider only runs of this cluster
    #[arg(long, value_name = "NAME")]
    pub(crate) cluster: Option<String>,
    /// Output file, or `-` for standard output [default: `report.html` in the run directory]
    #[arg(long, visible_alias = "out", value_name = "FILE")]
    pub(crate) output: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) common: Common,
}

/// Parses a duration, also accepting days (`30d`).
fn age(text: &str) -> Result<Duration, String> {
    const DAY: u64 = 24 * 60 * 60;
    let days = text
        .strip_suffix('d')
        .and_then(|days| days.parse::<u64>().ok());
    let seconds = days.and_then(|days| days.checked_mul(DAY));
    let time = seconds
        .map(Duration::from_secs)
        .or_else(|| config::duration(text));
    time.ok_or_else(|| format!("invalid time `{text}`; use for example `30d` or `12h`"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn age_accepts_days() {
        assert_eq!(age("30d"), Ok(Duration::from_secs(30 * 86_400)));
        assert_eq!(age("12h"), Ok(Duration::from_secs(12 * 3600)));
        for wrong in ["", "d", "-1d", "1.5d", "99999999999999999999d", "soon"] {
            assert!(age(wrong).is_err(), "{wrong}");
        }
    }
}
