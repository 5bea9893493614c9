//! Generates the lists of checks, of configuration codes and of assumptions.

use config::{Code, Severity};
use phase::phases::Blocks;
use product::assumptions::{ASSUMPTIONS, Assumption};
use product::check_id::CheckId;

use super::{assert_up_to_date, read, regenerate, table};

#[test]
fn list_of_ids_matches_the_code() {
    const PAGE: &str = "docs/ids.md";
    let row = |check: &CheckId| {
        let blocks = match check.blocks() {
            Blocks::Run => "",
            Blocks::Changes => " (*changes*)",
            Blocks::HostChanges => " (*host*)",
        };
        [format!("`{check}`"), format!("{}{blocks}", check.problem())]
    };
    let checks = |is_skippable| {
        let all = CheckId::ALL.iter();
        let rows = all.filter(|one| one.is_skippable() == is_skippable);
        table(["id", "problem"], rows.map(row))
    };
    let codes = |severity| {
        let codes = Code::ALL.iter().filter(|code| code.severity() == severity);
        let rows = codes.map(|code| [format!("`{code}`"), code.title().to_owned()]);
        table(["code", "problem"], rows)
    };

    let page = regenerate(&read(PAGE), |name| match name {
        "skippable" => checks(true),
        "required" => checks(false),
        "errors" => codes(Severity::Error),
        "warnings" => codes(Severity::Warning),
        _ => panic!("{PAGE} has an unknown section `{name}`"),
    });

    assert_up_to_date(PAGE, &page);
    for check in CheckId::ALL {
        assert_eq!(CheckId::parse(check.as_str()), Some(*check));
    }
}

#[test]
fn list_of_assumptions_matches_the_code() {
    const PAGE: &str = "contributing/assumptions.md";
    let row = |one: &Assumption| {
        [
            format!("`{}`", one.id),
            // The links in a statement are relative to the manual.
            one.statement.replace("](", "](../docs/"),
            one.source.unwrap_or("**unverified**").to_owned(),
            one.check.map(|id| format!("`{id}`")).unwrap_or_default(),
        ]
    };

    let page = regenerate(&read(PAGE), |name| {
        let all = ASSUMPTIONS.iter();
        let rows = all.filter(|one| one.is_readable() == (name == "readable"));
        table(["id", "assumption", "source", "check"], rows.map(row))
    });

    assert_up_to_date(PAGE, &page);
}
