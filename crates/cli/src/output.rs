//! What a command writes: plans and JSON on standard output, and local files.
//!
//! | module | contents |
//! |---|---|
//! | `destination` | writes the files of output flags |
//! | `kubeconfig` | the files and the lock of `client-config --merge` |

pub(crate) mod destination;
pub(crate) mod kubeconfig;

use phase::PlanReport;
use report::fold::Titles;
use report::plan::Detail;

use crate::error::CliError;
use crate::options::{OutputFormat, PlanPrinting};
use crate::world::World;

/// Prints a plan on stdout.
pub(crate) fn print_steps(
    world: &mut World,
    plan: &PlanReport,
    titles: &Titles,
    print: &PlanPrinting,
) -> Result<(), CliError> {
    let detail = match print.verbose {
        true => Detail::Full,
        false => Detail::Short,
    };
    let text = match print.output {
        OutputFormat::Table => report::plan::text(plan, titles, world.style(&world.stdout), detail),
        OutputFormat::Json => pretty(&report::plan::to_json(plan, titles)),
    };
    world.print(&text)
}

/// Pretty-prints JSON with a trailing newline.
pub(crate) fn pretty(value: &serde_json::Value) -> String {
    // Serializing a `Value` cannot fail.
    let mut text = serde_json::to_string_pretty(value).unwrap_or_default();
    text.push('\n');
    text
}
