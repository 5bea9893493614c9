//! Checks the syntax of the PowerShell scripts and the quoting of user input. These tests use only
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

/// Returns the line number and text of the first syntax error.
fn syntax_error(node: Node<'_>, text: &str) -> Option<String> {
    if node.is_error() || node.is_missing() {
        let at = node.start_position();
        let found = text[node.byte_range()].lines().next().unwrap_or_default();
        return Some(format!("line {}: {found}", at.row + 1));
    }
    let mut cursor = node.walk();
    let children: Vec<Node<'_>> = node.children(&mut cursor).collect();
    children
        .into_iter()
        .find_map(|child| syntax_error(child, text))
}

/// Returns the structure of the syntax tree, without the source text.
fn shape(text: &str) -> String {
    parsed(text).root_node().to_sexp()
}

#[test]
fn every_script_parses() {
    for script in configurer::windows::scripts() {
        let text = script.text();

        let found = syntax_error(parsed(&text).root_node(), &text);

        assert_eq!(found, None, "{}", script.name);
    }
}

#[test]
fn truncated_scripts_do_not_parse() {
    for text in ["if ($x) {", "foreach ($a in $b { }", "'it"] {
        assert!(
            syntax_error(parsed(text).root_node(), text).is_some(),
            "{text}"
        );
    }
}

#[test]
fn quoting_prevents_command_injection() {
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
