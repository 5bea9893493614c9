//! `launchpad explain`: describes an id that launchpad shows in brackets.

use clap::Args;
use config::{Code, Suggest};
use phase::Disruption;
use phase::phases::Blocks;
use product::check_id::CheckId;
use report::Table;
use report::line::{fill, wrap};

use crate::error::{CliError, DONE};
use crate::options::Common;
use crate::world::World;

/// The tags of steps in a plan.
const DISRUPTIONS: [(Disruption, &str); 4] = [
    (
        Disruption::Live,
        "changes files, packages or records, and leaves workloads running",
    ),
    (
        Disruption::Restart,
        "restarts the engine of a host, or its containers",
    ),
    (Disruption::Reboot, "reboots a host"),
    (
        Disruption::Destroy,
        "removes software or data; the plan lists what is lost",
    ),
];

#[derive(Debug, Clone, Args)]
pub(crate) struct ExplainArguments {
    /// An id that is shown in brackets, such as `LP-C0012` or `no-leader` [default: list all ids]
    #[arg(value_name = "CODE")]
    pub(crate) code: Option<String>,
    #[command(flatten)]
    pub(crate) common: Common,
}

pub(crate) fn run(world: &mut World, arguments: &ExplainArguments) -> Result<u8, CliError> {
    let text = match &arguments.code {
        Some(id) => explain(id.trim().trim_matches(['[', ']']))?,
        None => list(),
    };
    let text = match (world.stdout.is_terminal, &arguments.code) {
        (false, _) => text,
        (true, Some(_)) => reflow(&text, world.columns(&world.stdout)),
        (true, None) => wrap(&text, world.columns(&world.stdout)),
    };
    world.print(&text)?;
    Ok(DONE)
}

fn explain(id: &str) -> Result<String, CliError> {
    if let Some(check) = CheckId::parse(id) {
        return Ok(check_page(check));
    }
    if let Some((_, effect)) = DISRUPTIONS.iter().find(|(tag, _)| tag.to_string() == id) {
        return Ok(format!("step[{id}]: the step {effect}\n"));
    }
    Code::parse(id).map(page).map_err(|error| {
        let checks = Vec::from_iter(CheckId::ALL.iter().map(|check| check.as_str()));
        let near = error.near.map(|code| code.to_string());
        let near = near.as_deref().or_else(|| config::nearest(id, &checks));
        let near = near.map(|id| format!("did you mean `{id}`? "));
        let (near, list) = (near.unwrap_or_default(), Suggest::Explain { code: None });
        CliError::Usage(format!("{error}: {near}`{list}` lists all codes"))
    })
}

fn check_page(check: CheckId) -> String {
    let blocks = match check.blocks() {
        Blocks::Run => "the run",
        Blocks::Changes => "a run that changes something",
        Blocks::HostChanges => "a run that changes the host",
    };
    let skip = match check.is_skippable() {
        true => format!(
            "If the check is wrong for your cluster, `--skip-check {check}` turns the error into a warning."
        ),
        false => format!(
            "The error cannot be skipped; `--skip-check {check}` only exempts the warning from that flag."
        ),
    };
    format!(
        "check[{check}]: {}\n\nThe message with this id names the cause, and its hint has the next step.\n\n\
         As an error, it stops {blocks}. As a warning, it stops a run only with `--fail-on-warning`.\n{skip}\n",
        problem(check)
    )
}

/// Returns the problem of a check without the link that the manual shows.
fn problem(check: CheckId) -> String {
    match check.problem().split_once("](") {
        Some((text, _)) => text.replace('[', ""),
        None => check.problem().to_owned(),
    }
}

fn page(code: Code) -> String {
    let (severity, title) = (code.severity(), code.title());
    format!("{severity}[{code}]: {title}\n\n{}", code.page().to_text())
}

/// Wraps the paragraphs and list items of a page again. Examples, which are indented, stay as they are.
fn reflow(page: &str, columns: usize) -> String {
    let block = |block: &str| match block.starts_with(' ') {
        true => block.to_owned(),
        false => {
            let items = block.replace("\n- ", "\0- ").replace("\n  ", " ");
            let items = items.replace('\n', " ");
            let indent = |item: &str| if item.starts_with("- ") { "  " } else { "" };
            let items = items.split('\0').map(|it| fill(it, columns, indent(it)));
            items.collect::<Vec<_>>().join("\n")
        }
    };
    let blocks: Vec<String> = page.trim_end().split("\n\n").map(block).collect();
    blocks.join("\n\n") + "\n"
}

fn list() -> String {
    let mut table = Table::new(["CODE", "SEVERITY", "PROBLEM"]);
    for code in Code::ALL {
        table.row([
            Some(code.to_string()),
            Some(code.severity().to_string()),
            Some(code.title().to_owned()),
        ]);
    }
    let mut checks = Table::new(["CHECK", "PROBLEM"]);
    for check in CheckId::ALL {
        checks.row([Some(check.to_string()), Some(problem(*check))]);
    }
    format!("{}\n{}", table.to_text(), checks.to_text())
}
