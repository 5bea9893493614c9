//! `launchpad explain`: describes a diagnostic code, with an invalid and a valid example.

use clap::Args;
use config::{Code, Suggest};
use report::Table;
use report::line::{fill, wrap};

use crate::error::{CliError, DONE};
use crate::options::Common;
use crate::world::World;

#[derive(Debug, Clone, Args)]
pub(crate) struct ExplainArguments {
    /// Error code, such as `LP-C0012` [default: list all codes]
    #[arg(value_name = "CODE")]
    pub(crate) code: Option<String>,
    #[command(flatten)]
    pub(crate) common: Common,
}

pub(crate) fn run(world: &mut World, arguments: &ExplainArguments) -> Result<u8, CliError> {
    let text = match &arguments.code {
        Some(text) => page(Code::parse(text).map_err(|error| {
            let near = error.near.map(|code| format!("did you mean `{code}`? "));
            let near = near.unwrap_or_default();
            CliError::Usage(format!(
                "{error}: {near}`{}` lists all codes",
                Suggest::Explain { code: None }
            ))
        })?),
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
    table.to_text()
}
