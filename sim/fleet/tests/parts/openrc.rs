//! The order in which OpenRC starts services.

use std::collections::BTreeMap;

use fleet::openrc::{Depends, in_order};

#[test]
fn services_are_ordered_after_their_dependencies() {
    let names = ["own", "ssh", "cron", "bootlogs", "upper"];
    let depends = BTreeMap::from([
        ("own".to_owned(), Depends::read("after cron\n")),
        (
            "upper".to_owned(),
            Depends::read("need own\nkeyword -stop\n"),
        ),
    ]);

    let sorted = in_order(names.map(str::to_owned).to_vec(), &depends);

    assert_eq!(sorted, ["ssh", "cron", "own", "upper", "bootlogs"]);
}
