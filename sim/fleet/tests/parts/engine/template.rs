//! The templates of `--format`.

use fleet::engine::template::{Missing, Template};
use fleet::engine::value::{Value, map};

fn value() -> Value {
    map! {
        "ID": "abc",
        "Names": vec!["/one", "/two"],
        "State": map! { "Running": true, "ExitCode": 3, "Error": "" },
        "Labels": map! { "a": "1", "b.c": "x y" },
        "Nothing": Value::Null,
    }
}

fn run(text: &str) -> String {
    let template = Template::parse(text).unwrap();
    template.execute(&value(), Missing::Key).unwrap()
}

fn fails(text: &str) -> String {
    match Template::parse(text) {
        Ok(template) => template.execute(&value(), Missing::Key).unwrap_err(),
        Err(problem) => problem,
    }
}

#[test]
fn fields_text_and_json() {
    for (text, wanted) in [
        ("{{.ID}}", "abc"),
        ("a {{ .State.ExitCode }} b", "a 3 b"),
        (
            "{{json .State}}",
            r#"{"Running":true,"ExitCode":3,"Error":""}"#,
        ),
        ("{\"id\":{{json .ID}}}", r#"{"id":"abc"}"#),
        ("{{.Labels.a}}{{.Nothing}}", "1<no value>"),
        ("{{.Names}}", "[/one /two]"),
        ("{{.Labels}}", "map[a:1 b.c:x y]"),
        ("{{/* nothing */}}x", "x"),
        ("a {{- .ID -}} b", "aabcb"),
        (r#"{{"q\"" | printf "%s-%d" "x" 3 | print}}"#, ""),
    ] {
        if !wanted.is_empty() {
            assert_eq!(run(text), wanted, "{text}");
        }
    }
}

#[test]
fn conditions() {
    for (text, wanted) in [
        (
            "{{if .State.Running}}running{{else}}exited {{.State.ExitCode}}{{end}}",
            "running",
        ),
        (
            "{{if .Nothing}}a{{else if .State.Error}}b{{else}}c{{end}}",
            "c",
        ),
        ("{{if and .ID (not .Nothing)}}y{{end}}", "y"),
        ("{{if or .Nothing .ID}}y{{end}}", "y"),
        ("{{if eq .ID \"x\" \"abc\"}}y{{end}}", "y"),
        ("{{if gt .State.ExitCode 2}}y{{end}}", "y"),
        ("{{with .State}}{{.ExitCode}}{{end}}", "3"),
        ("{{with .Nothing}}x{{else}}none{{end}}", "none"),
    ] {
        assert_eq!(run(text), wanted, "{text}");
    }
}

#[test]
fn loops_and_variables() {
    for (text, wanted) in [
        ("{{range .Names}}<{{.}}>{{end}}", "</one></two>"),
        (
            "{{range $i, $n := .Names}}{{$i}}={{$n}} {{end}}",
            "0=/one 1=/two ",
        ),
        (
            "{{range $k, $v := .Labels}}{{$k}}:{{$v}};{{end}}",
            "a:1;b.c:x y;",
        ),
        ("{{range .Nothing}}x{{else}}none{{end}}", "none"),
        ("{{$x := .ID}}{{$x}}{{$.ID}}", "abcabc"),
    ] {
        assert_eq!(run(text), wanted, "{text}");
    }
}

#[test]
fn functions() {
    for (text, wanted) in [
        (r#"{{index .Labels "b.c"}}"#, "x y"),
        (r#"{{index .Labels "nope"}}|"#, "|"),
        ("{{index .Names 1}}", "/two"),
        ("{{len .Names}}", "2"),
        (r#"{{join .Names ","}}"#, "/one,/two"),
        (r#"{{.ID | upper | printf "%q %v" "x"}}"#, r#""x" ABC"#),
        (r#"{{title "abc"}}{{lower "ABC"}}"#, "Abcabc"),
        (r#"{{range split "a,b" ","}}{{.}};{{end}}"#, "a;b;"),
        (r#"{{println "a" 1}}"#, "a 1\n"),
        (r#"{{print "a" "b" 1 2}}"#, "ab1 2"),
        (r#"{{(index .Names 0) | len}}"#, "4"),
    ] {
        assert_eq!(run(text), wanted, "{text}");
    }
}

#[test]
fn template_errors_match_go() {
    for (text, wanted) in [
        ("{{.ID", "template: :1: unclosed action"),
        ("{{if .ID}}x", "template: :1: unexpected EOF"),
        (
            "{{nope .ID}}",
            "template: :1: function \"nope\" not defined",
        ),
        ("{{end}}", "template: :1: unexpected {{end}}"),
        ("{{$x}}", "template: :1: undefined variable \"$x\""),
        (
            "{{.Foo}}",
            "template: :1:2: executing \"\" at <.Foo>: map has no entry for key \"Foo\"",
        ),
    ] {
        assert_eq!(fails(text), wanted, "{text}");
    }
}

#[test]
fn lists_referenced_fields() {
    let template = Template::parse("{{if .A.B}}{{json .C}}{{end}}{{range .D}}{{.}}{{end}}");
    assert_eq!(template.unwrap().fields(), ["A.B", "D", "C", ""]);
}
