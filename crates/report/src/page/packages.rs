//! The old and the new version of each package that `patch` has changed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use phase::plan::{PACKAGES, Prediction};
use serde::Serialize;
use serde_json::Value;

use super::History;
use super::markup::Markup;

/// The install of one host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Install {
    host: String,
    /// Unless it is `done`, the host may have either version of the packages that are not `completed`.
    result: &'static str,
    completed: BTreeSet<String>,
    packages: Arc<[Prediction]>,
}

/// One package on one host. The fields are keys of the JSON output of `runs`.
#[derive(Debug, Serialize)]
pub struct Package<'i> {
    host: &'i str,
    name: &'i str,
    from: &'i Value,
    to: &'i Value,
    result: &'static str,
}

impl Install {
    pub(crate) fn all(history: &History) -> Vec<Self> {
        let installs = history.work.iter().filter(|it| !it.packages.is_empty());
        let installs = installs.map(|work| Self {
            host: work.step.host.clone(),
            result: match work.ok {
                Some(true) => "done",
                Some(false) => "failed",
                None => "not finished",
            },
            completed: match history.completed_packages.get(&work.step.host) {
                Some(names) if work.ok != Some(true) => names.clone(),
                _ => BTreeSet::new(),
            },
            packages: Arc::clone(&work.packages),
        });
        installs.collect()
    }

    pub fn packages(&self) -> impl Iterator<Item = Package<'_>> {
        self.packages.iter().map(|change| {
            let name = change.fact.strip_prefix(PACKAGES).unwrap_or(&change.fact);
            Package {
                host: &self.host,
                name,
                from: &change.from,
                to: &change.to,
                result: if self.completed.contains(name) {
                    "done"
                } else {
                    self.result
                },
            }
        })
    }
}

/// Writes a table for each group of hosts with the same updates.
pub(super) fn write(page: &mut Markup, history: &History) {
    let installs = Install::all(history);
    if installs.is_empty() {
        return;
    }
    // The history shares equal lists.
    let mut places = BTreeMap::new();
    let mut groups: Vec<(&Install, BTreeSet<&str>)> = Vec::new();
    for install in &installs {
        let key = (
            install.packages.as_ptr(),
            install.result,
            &install.completed,
        );
        let place = *places.entry(key).or_insert(groups.len());
        if place == groups.len() {
            groups.push((install, BTreeSet::new()));
        }
        groups[place].1.insert(&install.host);
    }
    page.tags("<section>\n<h2>Packages</h2>\n");
    for (install, hosts) in groups {
        let mut hosts: Vec<&str> = hosts.into_iter().collect();
        hosts.sort_by(|one, other| phase::natural_order(one, other));
        page.element("p", &hosts.join(", "));
        page.table(&["Package", "Before", "After", "Result"]);
        for package in install.packages() {
            let [from, to] = [package.from, package.to].map(|it| it.as_str().unwrap_or("none"));
            page.row(&[package.name, from, to, package.result]);
        }
        page.tags("</tbody></table>\n");
    }
    page.tags("</section>\n");
}
