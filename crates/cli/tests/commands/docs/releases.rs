//! Generates the tables of docs/install.md from the data that launchpad checks against.

use config::yaml::{Kind, Node};
use configurer::{family, windows};

use super::{assert_up_to_date, read, regenerate, table};

const PAGE: &str = "docs/install.md";

#[test]
fn supported_releases_match_the_data() {
    let data = read("crates/config/src/releases/compatibility.yaml");
    let data = config::yaml::parse(&data).unwrap().unwrap();

    let page = regenerate(&read(PAGE), |name| match name {
        "mke" => releases(
            items(&data, name),
            [
                ("MKE", "release"),
                ("newest known patch", "newest"),
                ("oldest engine", "engine"),
                ("upgrade from at least", "from"),
                ("upgrade gap", "gap"),
                ("end of life", "endOfLife"),
            ],
        ),
        "engines" => releases(
            items(&data, name),
            [("engines from", "engine"), ("oldest tested MKE", "mke")],
        ),
        "msr" => releases(
            items(&data, name),
            [
                ("MSR", "release"),
                ("oldest engine", "engine"),
                ("engine must be older than", "until"),
                ("oldest MKE", "mke"),
                ("end of life", "endOfLife"),
            ],
        ),
        "channels" => {
            let channel = |item: &Node| format!("`stable-{}`", item.as_text().unwrap());
            let channels: Vec<_> = items(&data, name).iter().map(channel).collect();
            channels.join(", ")
        }
        "systems" => systems(),
        _ => panic!("{PAGE} has an unknown section `{name}`"),
    });

    assert_up_to_date(PAGE, &page);
}

fn items<'a>(data: &'a Node, key: &str) -> &'a [Node] {
    let Kind::List(items) = &data.at(key).unwrap().kind else {
        panic!("`{key}` is not a list");
    };
    items
}

/// Returns a table with a row for each item. Each column is a title and a key of the items.
fn releases<const N: usize>(items: &[Node], columns: [(&str, &str); N]) -> String {
    let cell = |value: &Node| match (value.text_at("from"), value.text_at("to")) {
        (Some(from), Some(to)) => format!("{from} → {to}"),
        _ => value.as_text().unwrap().to_owned(),
    };
    let row = |item: &Node| columns.map(|(_, key)| item.at(key).map(cell).unwrap_or_default());
    table(columns.map(|(title, _)| title), items.iter().map(row))
}

fn systems() -> String {
    let linux = family::ROWS.iter().map(|row| {
        let notes = row.new_releases.iter();
        let notes: Vec<_> = notes
            .map(|new| match row.releases.contains(&new.release) {
                true => format!("On {}, {}", new.release, new.hint),
                false => format!("{} is untested; {}", new.release, new.hint),
            })
            .collect();
        [row.name.into(), row.releases.join(", "), notes.join(". ")]
    });
    let years: Vec<_> = windows::RELEASES.iter().map(|(_, year)| *year).collect();
    let note = "[Workers only](#windows-workers)";
    let windows = ["Windows Server".into(), years.join(", "), note.into()];
    table(["system", "releases", "notes"], linux.chain([windows]))
}
