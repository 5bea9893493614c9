//! Checks the relative links and anchors of all Markdown files.

use std::path::{Path, PathBuf};

use regex::Regex;

use super::{read, root};

#[test]
fn relative_links_and_anchors_resolve() {
    let link = Regex::new(r"`[^`]*`|\]\(([^)\s]+)\)").unwrap();
    let (mut checked, mut broken) = (0, Vec::new());

    for page in pages() {
        for (number, line) in prose(&read(&page)) {
            let targets = link.captures_iter(line).filter_map(|found| found.get(1));
            for target in targets.map(|target| target.as_str()) {
                checked += 1;
                if !target.contains("://") && !resolves(&page, target) {
                    broken.push(format!("{}:{number}: {target}", page.display()));
                }
            }
        }
    }

    assert!(checked > 0);
    assert!(broken.is_empty(), "broken links:\n{}", broken.join("\n"));
}

#[test]
fn missing_files_and_anchors_do_not_resolve() {
    let page = Path::new("docs/README.md");

    assert!(resolves(page, "../README.md#launchpad"));
    assert!(!resolves(page, "../README.md#no-such-heading"));
    assert!(!resolves(page, "no-such-page.md"));
}

#[tokio::test(start_paused = true)]
async fn explain_names_an_existing_section_for_each_check() {
    let (fleet, mut targets) = (crate::empty_fleet(), std::collections::BTreeSet::new());

    for check in product::check_id::CheckId::ALL {
        let text = crate::run(&fleet, "", &format!("explain {check}"))
            .await
            .stdout;
        targets.insert(
            text.split(' ')
                .find(|word| word.starts_with("docs/"))
                .unwrap()
                .to_owned(),
        );
    }

    targets.retain(|target| !resolves(Path::new("README.md"), target));
    assert!(targets.is_empty(), "{targets:?}");
}

/// Returns the Markdown files that git tracks. Outside a checkout, returns the README.
fn pages() -> Vec<PathBuf> {
    let mut names = crate::tidy::tracked_files().unwrap_or_else(|| vec!["README.md".into()]);
    // A tracked file may have been deleted.
    names.retain(|name| name.extension() == Some("md".as_ref()) && root().join(name).exists());
    names
}

/// Returns the lines outside code blocks, numbered from 1.
fn prose(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut is_code = false;
    (1..).zip(text.lines()).filter(move |(_, line)| {
        is_code ^= line.trim_start().starts_with("```");
        !is_code
    })
}

fn resolves(page: &Path, target: &str) -> bool {
    let (file, anchor) = target.split_once('#').unwrap_or((target, ""));
    let file = match file {
        "" => page.to_owned(),
        _ => page.parent().unwrap().join(file),
    };
    root().join(&file).exists() && (anchor.is_empty() || has_anchor(&read(file), anchor))
}

fn has_anchor(text: &str, anchor: &str) -> bool {
    let headings = prose(text).filter(|(_, line)| line.starts_with('#'));
    let mut slugs = headings.map(|(_, line)| slug(line.trim_start_matches('#')));
    slugs.any(|slug| slug == anchor) || text.contains(&format!("<a id=\"{anchor}\">"))
}

/// Returns the anchor that GitHub gives a heading.
fn slug(heading: &str) -> String {
    let mut slug = heading.trim().to_lowercase().replace(' ', "-");
    slug.retain(|one| one.is_alphanumeric() || matches!(one, '-' | '_'));
    slug
}
