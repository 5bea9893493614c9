//! Generates the lists of checks and of assumptions.

use phase::phases::Blocks;
use product::check_id::CheckId;
use product::vendor::{ASSUMPTIONS, Assumption};

use super::{assert_up_to_date, read, regenerate, table};

#[test]
fn list_of_checks_matches_the_code() {
    const PAGE: &str = "docs/reference/checks.md";
    let row = |check: &CheckId| {
        let blocks = match check.blocks() {
            Blocks::Run => "",
            Blocks::Changes => "changes",
            Blocks::HostChanges => "changes of that host",
        };
        [
            format!("`{check}`"),
            check.problem().to_owned(),
            blocks.to_owned(),
        ]
    };

    let page = regenerate(&read(PAGE), |name| {
        let all = CheckId::ALL.iter();
        let rows = all.filter(|one| one.is_skippable() == (name == "skippable"));
        table(["id", "problem", "blocks only"], rows.map(row))
    });

    assert_up_to_date(PAGE, &page);
    for check in CheckId::ALL {
        assert_eq!(CheckId::parse(check.as_str()), Some(*check));
    }
}

#[test]
fn list_of_assumptions_matches_the_code() {
    const PAGE: &str = "docs/reference/assumptions.md";
    let row = |one: &Assumption| {
        [
            format!("`{}`", one.id),
            one.statement.to_owned(),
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
