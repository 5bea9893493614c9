//! What `init --from-cluster` must write after a change. Most comments of its file are constant, so
//! a word in them does not show that a setting was read.

use serde_json::{Value, json};

use self::Adopted::{Disclaims, Keeps, Lacks, Sets};

#[derive(Debug, Clone, Copy)]
pub(super) enum Adopted {
    /// The values of the file contain this text.
    Sets(&'static str),
    /// They do not, because the cluster has no such setting.
    Lacks(&'static str),
    /// The values list this path once for each host that has it in `files`.
    Keeps(&'static str),
    /// `init` cannot read the setting. The header says so with the first text, and the values lack the
    /// second. Only the plan of the file shows that the cluster keeps the setting.
    Disclaims(&'static str, &'static str),
}

impl Adopted {
    /// Judges the `file` of a cluster whose configuration has these `hosts`.
    pub(super) fn holds(self, file: &str, hosts: &[Value]) -> bool {
        let (comments, values): (Vec<&str>, Vec<&str>) = file
            .lines()
            .map(str::trim)
            .partition(|line| line.starts_with('#'));
        let comments = String::from_iter(comments.iter().map(|line| &line[1..]));
        let sets = |text: &str| values.iter().any(|line| line.contains(text));
        match self {
            Sets(text) => sets(text),
            Lacks(text) => !sets(text),
            Keeps(path) => {
                let files = hosts.iter().filter_map(|host| host["files"].as_array());
                let owners = files.flatten().filter(|file| file["dst"] == path);
                let entry = format!("- dst: {path}");
                values.iter().filter(|line| **line == entry).count() == owners.count()
            }
            Disclaims(name, text) => {
                let header = comments.split_once("cannot be read");
                header.is_some_and(|(list, _)| list.contains(name)) && !sets(text)
            }
        }
    }
}

#[test]
fn each_expectation_rejects_a_planted_fault() {
    let file = "# Licenses cannot be read.\n- dst: /a\ndebug: true\n";
    let hosts = [json!({"files": [{"dst": "/a"}]})];

    for (adopted, right, wrong) in [
        (Sets("debug: true"), "debug", "# debug"),
        (Lacks("repoURL"), "debug", "repoURL"),
        (Keeps("/a"), "/a", "/b"),
        (Keeps("/b"), "/a", "/b"),
        (Disclaims("Licenses", "license"), "Licenses", "Hooks"),
        (Disclaims("Licenses", "license"), "debug", "license"),
    ] {
        assert!(adopted.holds(file, &hosts), "{adopted:?}");
        assert!(
            !adopted.holds(&file.replace(right, wrong), &hosts),
            "{adopted:?}"
        );
    }
}
