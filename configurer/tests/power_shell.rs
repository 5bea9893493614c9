//! Every script that Windows hosts get is PowerShell, and words of users stay words in it. These tests need only
//! a grammar; `./dev powershell` executes the scripts.

#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

use rig::windows::{command, literal};
use tree_sitter::{Node, Parser, Tree};

fn parsed(text: &str) -> Tree {
    let mut parser = Parser::new();
    let language = tree_sitter_powershell::LANGUAGE.into();
    parser.set_language(&language).unwrap();
    parser.parse(text, None).unwrap()
}

/// Returns the first place that is no PowerShell, with its text.
fn mistake(node: Node<'_>, text: &str) -> Option<String> {
    if node.is_error() || node.is_missing() {
        let at = node.start_position();
        let found = text[node.byte_range()].lines().next().unwrap_or_default();
        return Some(format!("line {}: {found}", at.row + 1));
    }
    let mut cursor = node.walk();
    let children: Vec<Node<'_>> = node.children(&mut cursor).collect();
    children.into_iter().find_map(|child| mistake(child, text))
}

/// Returns the kinds of all nodes, without the texts.
fn shape(text: &str) -> String {
    parsed(text).root_node().to_sexp()
}

#[test]
fn every_script_parses() {
    for script in configurer::windows::scripts() {
        let text = script.text();

        let found = mistake(parsed(&text).root_node(), &text);

        assert_eq!(found, None, "{}", script.name);
    }
}

#[test]
fn scripts_that_were_cut_do_not_parse() {
    for text in ["if ($x) {", "foreach ($a in $b { }", "'it"] {
        assert!(mistake(parsed(text).root_node(), text).is_some(), "{text}");
    }
}

#[test]
fn words_of_users_do_not_change_what_a_command_is() {
    let plain = shape(&format!("Write-Output {}", literal("word")));
    for word in [
        "it's", "$x", "`n", "'; x; '", "a b", "$(x)", "\"", "ü", "-a", "", "a\nb",
    ] {
        assert_eq!(
            shape(&format!("Write-Output {}", literal(word))),
            plain,
            "{word}"
        );
    }
    let call = command("docker", ["run", "--name", "it's $x"]);
    assert_eq!(call, "& 'docker' 'run' '--name' 'it''s $x'");
}
