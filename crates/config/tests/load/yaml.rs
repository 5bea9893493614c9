//! Tests for the YAML variants that users, editors and templates produce.

use config::{Code, Severity};
use serde_json::json;

use crate::fake::{Machine, document, summaries};

fn good() -> String {
    document("", "", "", "")
}

/// Formats the first error as code, line, column and message.
fn error(text: impl AsRef<[u8]>) -> String {
    let problems = Machine::default().problems(text);
    let one = &problems.items[0];
    let at = one.position.map_or((0, 0), |at| (at.line, at.column));
    format!("{} {}:{} {}", one.code, at.0, at.1, one.message)
}

#[test]
fn loads_all_supported_encodings_and_line_endings() {
    let text = good().replace("name: test", "name: tést");
    let wide = |mark: u16, bytes: fn(u16) -> [u8; 2]| {
        let units = std::iter::once(mark).chain(text.encode_utf16());
        units.flat_map(bytes).collect::<Vec<u8>>()
    };
    for bytes in [
        text.clone().into_bytes(),
        format!("\u{FEFF}{text}").into_bytes(),
        wide(0xFEFF, u16::to_le_bytes),
        wide(0xFEFF, u16::to_be_bytes),
        text.replace('\n', "\r\n").into_bytes(),
        text.replace('\n', "\r").into_bytes(),
    ] {
        let loaded = Machine::default().load(&bytes).unwrap();
        assert_eq!(loaded.config.name, "tést");
        assert_eq!(loaded.warnings, []);
    }
}

#[test]
fn loads_json_documents() {
    let text = json!({
        "apiVersion": "launchpad.mirantis.com/mke/v1.6",
        "kind": "mke",
        "metadata": {"name": "json"},
        "spec": {
            "hosts": [{"role": "manager", "ssh": {"address": "10.0.0.1", "port": 22},
                "mcrConfig": {"debug": true, "mtu": 1400, "hosts": []}}],
            "mcr": {"channel": "stable-25.0", "license": null},
            "mke": {"version": "3.8.10", "nodesHealthRetry": 3}
        }
    });

    for text in [
        format!("{text:#}").replace("  ", "\t"),
        text.to_string(),
        format!("{text:#}"),
        format!("\t{text}\n\n"),
    ] {
        let config = Machine::default().config(&text);
        assert_eq!(config.expect_mke().nodes_health_retry, 3);
        assert_eq!(config.hosts[0].mcr_config["mtu"], 1400);
    }
}

#[test]
fn parses_literal_and_folded_block_scalars() {
    let text = document(
        "hooks:\n  apply:\n    before:\n    - |\n      a\n        b\n    - >\n      c\n      d\n    - |-\n      e\n    - |2+\n        f\n",
        "",
        "",
        "",
    );

    let before = &Machine::default().config(&text).hosts[0].hooks.apply.before;

    assert_eq!(*before, ["a\n  b\n", "c d\n", "e", "  f\n"]);
}

#[test]
fn preserves_backslashes_in_windows_paths() {
    let text = document(
        "environment:\n  A: C:\\Windows\\System32\n  B: 'C:\\'\n  C: \"C:\\\\temp\"\n  D: C:\\\n  E: \\\\server\\share",
        "installURLWindows: C:\\mirror\\install.ps1",
        "",
        "",
    );

    let config = Machine::default().config(&text);

    let values: Vec<&String> = config.hosts[0].environment.values().collect();
    assert_eq!(
        values,
        [
            "C:\\Windows\\System32",
            "C:\\",
            "C:\\temp",
            "C:\\",
            "\\\\server\\share"
        ]
    );
    assert_eq!(
        config.expect_channel().install_url_windows,
        "C:\\mirror\\install.ps1"
    );
}

#[test]
fn loads_only_the_first_document_and_warns() {
    let text = good();
    let line = text.lines().count() + 1;
    for more in [
        "---\nkind: other\n",
        "---\n\t{ broken: [\n",
        "--- |\n  x\n",
        "...\n---\n*a\n",
        "---\n",
    ] {
        let found = Machine::default().findings(format!("{text}{more}"));
        let line = line + usize::from(more.starts_with("..."));
        assert_eq!(
            summaries(&found),
            [format!(
                "{line}: another YAML document starts here, which is ignored | - | keep one \
                 document in a file"
            )],
            "{more}"
        );
        assert_eq!(found.items[0].severity, Severity::Warning);
    }
    for fine in [format!("---\n{text}"), format!("{text}...\n# end\n")] {
        assert_eq!(Machine::default().findings(&fine).items, [], "{fine}");
    }
}

#[test]
fn reports_encoding_errors_with_their_position() {
    for (bytes, found) in [
        (
            &b"kind: mke\nname: \xE9t\xE9\n"[..],
            "LP-C0002 2:7 the configuration is not valid UTF-8",
        ),
        (
            b"kind: \xC3\xA9\xF0\x9F",
            "LP-C0002 1:8 the configuration is not valid UTF-8",
        ),
        (
            b"\xFF\xFEk\0\n\0\x00\xD8",
            "LP-C0002 2:1 the configuration is not valid UTF-16LE",
        ),
        (
            b"kind: mke\n\0\0\0\0",
            "LP-C0003 2:1 the configuration has a NUL byte",
        ),
        (
            b"k\0i\0n\0d\0",
            "LP-C0003 1:2 the configuration has a NUL byte",
        ),
    ] {
        assert_eq!(error(bytes), found);
    }
}

#[test]
fn reports_documents_without_content_as_empty() {
    for text in [
        "",
        "\n\n",
        "# a\n# b\n",
        "---\n",
        "---\n...\n",
        "~",
        "\u{FEFF}",
        "  \n\t\n",
    ] {
        assert_eq!(
            error(text),
            "LP-C0004 1:1 the configuration is empty",
            "{text:?}"
        );
    }
}

#[test]
fn rejects_tab_indentation() {
    for (text, at) in [
        ("spec:\n\tmke: x\n", "2:1"),
        ("spec:\n  mke:\n\t  version: 1\n", "3:1"),
        ("spec:\n  mke:\n  \tversion: 1\n  \tx: y\n", "3:3"),
        ("a:\n- b: 1\n\tc: 2\n", "3:1"),
        ("a: b\n\tc: d\n", "2:1"),
    ] {
        assert_eq!(
            error(text),
            format!("LP-C0011 {at} tabs are not allowed for indentation"),
            "{text:?}"
        );
    }
    // JSON allows tab indentation, so this input fails with a syntax error instead.
    let found = error("{\n\t\"a\": 1,\n\t\"b\": [\n\t}\n");
    assert!(found.starts_with("LP-C0010"), "{found}");
    // Tabs are ordinary whitespace between tokens, on blank lines and before comments.
    let fine = good()
        .replace("kind: mke", "kind:\tmke\t# x")
        .replace("metadata:\n", "metadata:\n\t\n\t# a comment\n");
    assert_eq!(Machine::default().config(&fine).name, "test");
}

#[test]
fn rejects_null_list_items() {
    let null = |host: &str, mcr: &str, mke: &str| {
        let problems = Machine::default().problems(document(host, mcr, mke, ""));
        assert_eq!(problems.items.len(), 1, "{problems}");
        problems.items[0].message.clone()
    };

    let found = "expected a text, found nothing";
    assert_eq!(null("hooks: {apply: {before: [~]}}", "", ""), found);
    assert_eq!(null("", "swarmInstallFlags:\n-", ""), found);
    assert_eq!(null("", "swarmUpdateCommands:\n- ~\n- x", ""), found);
    assert_eq!(null("", "", "installFlags: [--san=a, null]"), found);
}

#[test]
fn reports_unrendered_placeholders_at_their_line() {
    for (text, code) in [
        (
            document("", "", "adminUsername: {{ user }}", ""),
            Code::Unrendered,
        ),
        (
            document("", "", "adminUsername: {% user %}", ""),
            Code::Unrendered,
        ),
        (
            document("", "", "adminUsername: !vault 3062", ""),
            Code::Tag,
        ),
        (document("", "", "adminUsername: @user@", ""), Code::Syntax),
    ] {
        let problems = Machine::default().problems(&text);
        let one = problems.items.iter().find(|one| one.code == code);
        let line = one.and_then(|one| one.position).map(|at| at.line);
        assert_eq!(line, Some(13), "{problems}");
    }
}

#[test]
fn windows_path_in_double_quotes_gets_a_hint() {
    for path in [r#""C:\Users\me\key""#, r#""C:\keys""#] {
        let text = document("", "", &format!("licenseFilePath: {path}"), "");

        let problems = Machine::default().problems(&text).to_string();

        assert!(problems.contains("in single quotes"), "{problems}");
    }
}
