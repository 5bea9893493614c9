//! Runs the `sh` blocks of the manual as they are printed.

use anyhow::{Context, Result};

use super::TestContext;
use crate::command::Cmd;
use crate::lab::launchpad::DEADLINE;

/// A section of a page, without its heading.
#[derive(Clone, Copy)]
pub(super) struct Section(&'static str);

impl Section {
    pub(super) fn find(page: &'static str, heading: &str) -> Result<Self> {
        let (_, rest) = page
            .split_once(&format!("\n## {heading}\n"))
            .with_context(|| format!("the manual has no section `{heading}`"))?;
        let text = rest.split_once("\n## ").map_or(rest, |(text, _)| text);
        Ok(Self(text))
    }

    /// Returns the first code block of `language` that contains `word`.
    pub(super) fn block(self, language: &str, word: &str) -> Result<&'static str> {
        let fenced = self.0.split("```").skip(1).step_by(2);
        fenced
            .filter_map(|block| block.strip_prefix(language)?.strip_prefix('\n'))
            .find(|block| block.contains(word))
            .with_context(|| format!("the manual has no block with `{word}`"))
    }
}

/// Returns a shell that runs `script` in the directory of the saved configuration.
pub(super) fn shell(test: &TestContext, script: &str) -> Result<Cmd> {
    let programs = test.launchpad()?.binary().parent();
    Ok(Cmd::new("sh")
        .args(["-ec", r#"cd "$1"; HOME=$2 PATH=$3:$PATH sh -ec "$4""#, "sh"])
        .args([test.lab.dir(), &test.lab.home()])
        .arg(programs.context("the binary has no directory")?)
        .arg(script)
        .within(DEADLINE))
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGE: &str = "# Page\n\n## One\n\n```yaml\nkey: a\n```\n\n```sh\necho a\n```\n\n\
                        ## Two\n\n```sh\necho b\n```\n";

    #[test]
    fn block_is_selected_by_language_and_word() {
        let section = Section::find(PAGE, "One").unwrap();

        assert_eq!(section.block("sh", "a").unwrap(), "echo a\n");
    }

    #[test]
    fn block_of_a_later_section_is_not_found() {
        let section = Section::find(PAGE, "One").unwrap();

        assert!(section.block("sh", "echo b").is_err());
    }
}
