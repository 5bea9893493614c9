//! Parsing and editing of `.repo` files.

use std::collections::BTreeMap;

use fleet::packages::rpm::repofile::{read, replace, set};

#[test]
fn parses_sections_with_continuation_lines() {
    let text = "# head\n[a]\nname = A name\nbaseurl=http://one\n  http://two\n\n[b]\nenabled=0\n";
    let all = read("/x.repo", text).unwrap();

    assert_eq!(all.len(), 2);
    assert_eq!(all[0].value("name"), Some("A name"));
    assert_eq!(all[0].value("baseurl"), Some("http://one http://two"));
    assert!(all[0].bool_or("enabled", true));
    assert!(!all[1].bool_or("enabled", true));
    assert_eq!(
        read("/x.repo", "nonsense\n"),
        Err((1, "nonsense".to_owned()))
    );
}

#[test]
fn only_known_variables_are_expanded() {
    let variables = [("releasever", "9"), ("basearch", "x86_64")];
    let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned()));
    let variables = BTreeMap::from(variables);

    let text = replace("http://x/$releasever/${basearch}/$other/", &variables);

    assert_eq!(text, "http://x/9/x86_64/$other/");
}

#[test]
fn a_value_is_set_in_its_section_only() {
    let text = "[a]\nenabled=1\n\n[b]\nname=B\n";

    assert_eq!(
        set(text, "b", "enabled", "0"),
        "[a]\nenabled=1\n\n[b]\nname=B\nenabled=0\n"
    );
    assert_eq!(
        set(text, "a", "enabled", "0"),
        "[a]\nenabled=0\n\n[b]\nname=B\n"
    );
}
