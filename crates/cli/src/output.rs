//! Formats plans and JSON for standard output.

use phase::PlanReport;
use report::fold::Titles;
use report::plan::Detail;

use crate::arguments::{OutputFormat, PlanPrinting};
use crate::error::CliError;
use crate::session::Finished;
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

/// Prints the plan of a run, and warns if it omits hosts.
pub(crate) fn print_plan(
    world: &mut World,
    finished: &Finished,
    print: &PlanPrinting,
) -> Result<(), CliError> {
    print_steps(world, &finished.report.plan, finished.titles(), print)?;
    let missing = finished.report.excluded.len();
    if missing > 0 {
        let hosts = match missing {
            1 => "1 host is".to_owned(),
            more => format!("{more} hosts are"),
        };
        let consequence = match missing > finished.allowed_unreachable {
            true => format!(
                ". A real run would stop before any change, unless you pass `--allow-unreachable {missing}`"
            ),
            false => String::new(),
        };
        world.say(&format!(
            "warning: this plan is partial: {hosts} missing{consequence}"
        ));
    }
    Ok(())
}

/// Pretty-prints JSON with a trailing newline.
pub(crate) fn pretty(value: &serde_json::Value) -> String {
    // Serializing a `Value` cannot fail.
    let mut text = serde_json::to_string_pretty(value).unwrap_or_default();
    text.push('\n');
    text
}
