//! Tests for text pasted from web pages, chats, templates and the output of other programs.

use config::Severity;

use crate::fake::{Machine, document};

fn good() -> String {
    document(
        "",
        "",
        "adminUsername: admin\nadminPassword: 'correct horse'",
        "",
    )
}

/// Formats each error as line, code, message and hint.
fn errors(text: &str) -> Vec<String> {
    let problems = Machine::default().problems(text);
    let each = problems.items.iter().map(|one| {
        let line = one.position.map_or(0, |at| at.line);
        let hint = one.hint.as_deref().unwrap_or("-");
        format!("{line} {}: {} | {hint}", one.code, one.message)
    });
    each.collect()
}

#[test]
fn reports_lookalike_characters_in_yaml_syntax() {
    let good = good();
    let space = "found a non-breaking space where YAML needs a space";
    let dash = "found a typographic dash where YAML needs `-`";
    for (text, line, reported) in [
        (good.replace("  ", "\u{a0}\u{a0}"), 4, space),
        (good.replacen("\n  ", "\n \u{a0}", 3), 7, space),
        (good.replace("kind: mke", "kind:\u{a0}mke"), 2, space),
        (good.replace("version: ", "version:\u{a0}"), 12, space),
        (good.replace("- role", "-\u{a0}role"), 7, space),
        (good.replace("- role", "– role"), 7, dash),
        (good.replace("- role", "— role"), 7, dash),
        (good.replace("mcr:", "– mcr:"), 9, dash),
        (
            good.replace("- role", "• role"),
            7,
            "found a bullet where YAML needs `-`",
        ),
        (
            good.replace("kind: mke", "kind：mke"),
            2,
            "found a wide colon where YAML needs `:`",
        ),
        (
            good.replace("kind: mke", "\u{200b}kind: mke"),
            2,
            "found an invisible character where YAML needs a space",
        ),
        (
            good.replace("'correct horse'", "\"correct horse”"),
            14,
            "found a typographic quote where YAML needs `\"`",
        ),
    ] {
        let found = errors(&text);

        let start = format!("{line} LP-C0021: {reported} | ");
        assert!(found[0].starts_with(&start), "{found:?}\n{text}");
        assert!(found.iter().all(|one| one.contains(reported)), "{found:?}");
    }
}

#[test]
fn unrelated_syntax_errors_are_not_reported_as_lookalikes() {
    let text = good().replace("name: test", "name: Köln – “x”\n   bad: [");

    assert!(errors(&text)[0].contains("LP-C0010"), "{:?}", errors(&text));
}

#[test]
fn hint_identifies_the_lookalike_character_in_a_value() {
    for (from, to, reported) in [
        (
            "3.8.10",
            "“3.8.10”",
            "`“` is a typographic quote: type `\"`",
        ),
        (
            "stable-25.0",
            "stable–25.0",
            "`–` is a typographic dash: type `-`",
        ),
        (
            "3.8.10",
            "3.8.10\u{a0}",
            "it contains a non-breaking space: replace it with a plain space, or remove it",
        ),
    ] {
        let found = errors(&good().replace(from, to));

        assert!(found[0].ends_with(reported), "{found:?}");
    }
    let flag = errors(&document("", "", "installFlags: [–san=a]", ""));
    assert!(flag[0].ends_with("type `-`"), "{flag:?}");
}

#[test]
fn warns_about_typographic_quotes_without_showing_the_password() {
    for password in ["“correct horse”", "‘correct horse’", "correct horse\u{a0}"] {
        let text = good().replace("'correct horse'", password);

        let found = Machine::default().findings(&text);

        let one = found
            .items
            .iter()
            .find(|one| one.code == config::Code::TypographicDelimiter);
        assert_eq!(one.unwrap().severity, Severity::Warning);
        assert!(!found.to_string().contains("horse"), "{found}");
    }
    let meant = good().replace("'correct horse'", "'“correct horse”'");
    let found = Machine::default().findings(&meant).to_string();
    assert!(!found.contains("typographic"), "{found}");
}

#[test]
fn detects_code_fences_and_terraform_output() {
    let good = good();
    for (text, line, reported) in [
        (format!("```yaml\n{good}```\n"), 1, "a code fence"),
        (format!("{good}```\n"), 15, "a code fence"),
        (format!("~~~yaml\n{good}~~~\n"), 1, "a code fence"),
        (
            format!("Here it is:\n\n```yaml\n{good}```\n"),
            3,
            "a code fence",
        ),
        (format!("<<EOT\n{good}\nEOT\n"), 1, "terraform output"),
        (format!("<<-EOT\n{good}\nEOT\n"), 1, "terraform output"),
        (
            format!("launchpad_yaml = <<EOT\n{good}\nEOT\n"),
            1,
            "terraform output",
        ),
        (format!("{good:?}\n"), 1, "terraform output"),
        ("<sensitive>\n".to_owned(), 1, "terraform output"),
        (
            r#"{"a": {"sensitive": false, "type": "string", "value": "b"}}"#.to_owned(),
            1,
            "without a name",
        ),
        (
            "{\n  \"apiVersion\" = \"launchpad.mirantis.com/mke/v1.6\"\n}\n".to_owned(),
            2,
            "terraform output",
        ),
        (
            "╷\n│ Warning: No outputs found\n╵\n".to_owned(),
            2,
            "a Terraform message",
        ),
    ] {
        let found = errors(&text);

        assert_eq!(found.len(), 1, "{found:?}");
        let start = format!("{line} LP-C0022: ");
        assert!(
            found[0].starts_with(&start) && found[0].contains(reported),
            "{found:?}\n{text}"
        );
    }
}

#[test]
fn detects_unrendered_templates() {
    let good = good();
    let address = |by: &str| good.replace("10.0.0.1", by);
    let hosts = |line: &str| good.replace("  hosts:\n", &format!("  hosts:\n{line}\n"));
    for (text, line, reported) in [
        (
            hosts("%{ for a in b ~}"),
            7,
            "an unrendered Terraform template",
        ),
        (hosts("{% for a in b %}"), 7, "an unrendered Jinja template"),
        (address("{{ address }}"), 8, "an unrendered template"),
        (address("\"{{ address }}\""), 8, "an unrendered template"),
        (address("{% address %}"), 8, "an unrendered Jinja template"),
        (
            address("{{ .Values.address }}"),
            8,
            "an unrendered template",
        ),
        (address("${{ secrets.X }}"), 8, "an unrendered template"),
        (
            good.replace("'correct horse'", "'{{ pw }}'"),
            14,
            "an unrendered template",
        ),
        (
            good.replace("3.8.10", "{{ version }}"),
            12,
            "an unrendered template",
        ),
        (
            good.replace("apiVersion", "{{ head }}\napiVersion"),
            1,
            "an unrendered template",
        ),
    ] {
        let found = errors(&text);

        assert_eq!(found.len(), 1, "{found:?}");
        let start = format!("{line} LP-C0022: this is {reported}");
        assert!(found[0].starts_with(&start), "{found:?}\n{text}");
    }
}

#[test]
fn accepts_templates_meant_for_other_programs() {
    let text = document(
        "hooks: {apply: {after: [\"docker ps --format '{{ .Names }}'\"]}}\n\
         mcrConfig: {log-opts: {tag: \"{{.Name}}\"}}",
        "",
        "",
        "",
    );

    assert_eq!(Machine::default().findings(&text).items, []);
}

#[test]
fn unset_required_variable_shows_its_custom_message() {
    let text = good().replace("'correct horse'", "${PW:?ask Anna for it}");

    assert_eq!(
        errors(&text),
        [
            "14 LP-C0025: the environment variable `PW` is not set: ask Anna for it | set it: `export PW=…`"
        ]
    );
    let set = Machine::default().var("PW", "x").findings(&text);
    assert_eq!(set.items, []);
}

#[test]
fn a_variable_in_a_flow_mapping_needs_quotes() {
    let text = good().replace("    version: 3.8.10\n", "").replace(
        "  mke:\n",
        "  mke: {version: 3.8.10, adminPassword: ${PW:?ask Anna}}\n",
    );

    assert!(
        errors(&text)[0].ends_with("| quote values that contain `${…}`"),
        "{:?}",
        errors(&text)
    );
}
