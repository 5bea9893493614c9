//! Tests environment variable substitution for every expression syntax and field type.

use config::{Code, Diagnostics, Endpoint, ReplicaIds, Role};
use secrecy::ExposeSecret as _;
use serde_json::json;

use crate::fake::{Machine, document, summaries};

fn machine() -> Machine {
    Machine::default()
        .var("N", "value")
        .var("EMPTY", "")
        .var("B", "b")
        .var("A", "a")
        .var("N_b", "other")
}

/// Returns the expansion of a quoted string.
fn expand(written: &str) -> String {
    let line = format!("adminUsername: '{written}x'");
    let config = machine().config(&document("", "", &line, ""));
    let name = config
        .expect_mke()
        .admin_username
        .clone()
        .unwrap_or_default();
    name.strip_suffix('x').unwrap_or(&name).to_owned()
}

#[test]
fn expands_every_expression_syntax() {
    for (written, value) in [
        // Plain references.
        ("$N-", "value-"),
        ("${N}", "value"),
        // Default values.
        ("${U-word}", "word"),
        ("${EMPTY-word}", ""),
        ("${U:-word}", "word"),
        ("${EMPTY:-word}", "word"),
        ("${N:-word}", "value"),
        ("${U=word}", "word"),
        ("${U:=word}", "word"),
        ("${EMPTY:=word}", "word"),
        // Alternative values.
        ("${N+word}", "word"),
        ("${EMPTY+word}", "word"),
        ("${EMPTY:+word}", "word"),
        ("${U+word}", ""),
        ("${U:+word}", ""),
        // Special characters in default values.
        ("${U:-a b: c/d {x}}", "a b: c/d {x}"),
        ("${U:-$B}", "b"),
        ("${U:-$B-x}", "x"),
        ("${U:-${B}}", "}"),
        ("${U:-$$A}", "$A"),
        // Escaped `$`.
        ("$$N", "$N"),
        ("$$$N-", "$value-"),
        ("$$$$N", "$$N"),
        // Not an expression.
        ("$1", "$1"),
        ("${1}", "${1}"),
        ("$(cmd)", "$(cmd)"),
        ("$-x", "$-x"),
        ("${}", "${}"),
        ("${-a}", "${-a}"),
        ("$ ", "$ "),
        ("${N?err}", "value"),
        // Unsupported operators expand to the whole value, with a warning.
        ("${N:0:2}", "value"),
        ("${N%x}", "value"),
        // End of a variable name.
        ("$N_b ", "other "),
        ("$N.b", "value.b"),
    ] {
        assert_eq!(expand(written), value, "{written}");
    }
}

#[test]
fn warns_at_the_position_of_an_unsupported_operator() {
    let machine = Machine::default().var("PASSWORD", "correct-horse");
    let text = document(
        "",
        "",
        "adminPassword: \"${PASSWORD:0:8}\"\nadminUsername: a-${PASSWORD^^}",
        "",
    );

    let loaded = machine.load(text).unwrap();

    let password = loaded.config.expect_mke().admin_password.clone().unwrap();
    assert_eq!(password.expose_secret(), "correct-horse");
    let warnings = Diagnostics::from(loaded.warnings);
    let places: Vec<_> = warnings
        .items
        .iter()
        .filter_map(|problem| Some((problem.code, problem.position?)))
        .map(|(code, place)| (code, place.line, place.column))
        .collect();
    assert_eq!(
        places,
        [
            (Code::UnknownOperator, 13, 21),
            (Code::UnknownOperator, 14, 22)
        ]
    );
    assert!(!warnings.to_string().contains("horse"));
}

#[test]
fn an_incomplete_expression_at_the_end_is_literal() {
    for (written, value) in [("x$", "x$"), ("x$_", "x$_"), ("x${_", "x${_")] {
        let line = format!("adminUsername: '{written}'");
        let config = machine().config(&document("", "", &line, ""));
        assert_eq!(config.expect_mke().admin_username.as_deref(), Some(value));
    }
}

#[test]
fn unset_variables_and_unclosed_braces_are_errors() {
    let found = |written: &str| {
        let line = format!("adminUsername: '{written}'");
        let problems = machine().problems(document("", "", &line, ""));
        problems.items[0].code
    };

    for written in ["$U", "${U}", "${U:0:2}", "${U?err}", "${U:-$V}"] {
        assert_eq!(found(written), Code::VariableNotSet, "{written}");
    }
    for written in ["${N", "${N:-x", "${N:-{x}"] {
        assert_eq!(found(written), Code::UnclosedBrace, "{written}");
    }
}

#[test]
fn expanded_values_are_not_parsed_as_yaml() {
    for value in [
        "a #b", "#abc", "&x", "!x", "null", "a: b", "*x", "%x", "@x", "- x", "a\nb: c", "{a}",
        "[a]", "\"a\"", "'a'", " a ", "0123", "true", "~", "$N", "${N}",
    ] {
        let machine = Machine::default().var("V", value);
        for line in [
            "adminUsername: $V",
            "adminUsername: \"${V}\"",
            "{adminUsername: '$V'}",
        ] {
            let line = line.trim_matches(['{', '}']).to_owned();
            let config = machine.config(&document("", "", &line, ""));
            assert_eq!(
                config.expect_mke().admin_username.as_deref(),
                Some(value),
                "{line}"
            );
        }
    }
}

#[test]
fn expanded_values_are_converted_to_the_field_type() {
    let machine = Machine::default()
        .var("PORT", "2222")
        .var("YES", "yes")
        .var("FALSE", "False")
        .var("ROLE", "manager")
        .var("IDS", "sequential")
        .var("VERSION", "3.10")
        .var("THREE", "0x3");
    let text = document(
        "sudodocker: ${YES}\nsudooverride: \"$FALSE\"\n\
         mcrConfig: {mtu: $PORT, debug: \"$YES\", runtimes: {name: \"a-$PORT\", list: [$THREE]}}",
        "prune: $YES",
        "nodesHealthRetry: \"${THREE}\"\ninstallFlags: [\"--controller-port=$PORT\"]",
        "msr: {version: 2.9.28, replicaIDs: $IDS}",
    )
    .replace("role: manager", "role: ${ROLE}")
    .replace("{address: 10.0.0.1}", "{address: 10.0.0.1, port: $PORT}")
    .replace("3.8.10", "${VERSION}");

    let config = machine.config(&text);

    let host = &config.hosts[0];
    assert_eq!(host.role, Role::Manager);
    assert!(host.sudodocker && !host.sudooverride && config.mcr.prunes());
    assert!(matches!(&host.connection, Endpoint::Ssh(ssh) if ssh.port == Some(2222)));
    assert_eq!(
        serde_json::to_value(&host.mcr_config).unwrap(),
        json!({"mtu": 2222, "debug": true, "runtimes": {"name": "a-2222", "list": [3]}})
    );
    assert_eq!(config.expect_mke().nodes_health_retry, 3);
    assert_eq!(config.expect_mke().controller_port(), 2222);
    assert_eq!(config.expect_mke().version.as_str(), "3.10");
    assert_eq!(config.msr.unwrap().replica_ids, ReplicaIds::Sequential);
}

#[test]
fn type_errors_do_not_show_the_expanded_value() {
    let machine = Machine::default().var("PORT", "s3cret");
    let text = document("", "", "nodesHealthRetry: ${PORT}", "");

    let problems = machine.problems(&text);

    assert_eq!(
        summaries(&problems),
        [
            "13: expected a whole number between 0 and 4294967295, found `${PORT}` | \
          spec.mke.nodesHealthRetry | -"
        ]
    );
    assert!(!problems.to_string().contains("s3cret"));
}

#[test]
fn comments_and_keys_are_not_expanded() {
    let text = document(
        "# $UNSET ${UNSET} ${\nenvironment:\n  $N: 1 # ${UNSET\n  \"${N}\": 2",
        "",
        "",
        "",
    );

    let config = machine().config(&text);

    let names: Vec<&String> = config.hosts[0].environment.keys().collect();
    assert_eq!(names, ["$N", "${N}"]);
}

#[test]
fn anchored_strings_are_expanded_at_every_alias() {
    let text = document(
        "environment: {A: &v $N, B: *v}",
        "",
        "adminUsername: *v",
        "",
    );

    let config = machine().config(&text);

    assert_eq!(config.hosts[0].environment["B"], "value");
    assert_eq!(config.expect_mke().admin_username.as_deref(), Some("value"));
}

#[test]
fn errors_show_absolute_paths_with_variables_unexpanded() {
    let machine = Machine::default().var("DIR", "s3cret");
    let path = |path: &str| {
        let problems = machine.problems(document("", "", &format!("configFile: {path}"), ""));
        problems.items[0].message.clone()
    };

    for (written, full) in [
        ("./a/../b.toml", "/work/a/../b.toml"),
        ("b.toml", "/work/b.toml"),
        ("/x/b.toml", "/x/b.toml"),
        ("~/b.toml", "/home/me/b.toml"),
        ("$DIR/b.toml", "/work/$DIR/b.toml"),
        ("'~/${DIR}'", "/home/me/${DIR}"),
    ] {
        assert_eq!(
            path(written),
            format!("cannot read `{full}`: there is no such file")
        );
    }
}
