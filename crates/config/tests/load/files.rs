//! Tests `files` of hosts, and variables of this machine in values for hosts.

use std::sync::Arc;

use config::{Code, MAX_FILE_SIZE, Reads, Secrets, Source, load_for};
use secrecy::ExposeSecret as _;

use crate::fake::{Machine, document, summaries};

fn with_files(files: &str) -> String {
    document(&format!("files: [{files}]"), "", "", "")
}

#[test]
fn lists_merge_by_dst() {
    let defaults = "hostDefaults:
  all: {files: [{dst: /a, data: all}, {dst: /b, data: all}, {dst: /c, data: all}, {dst: C:/D, data: all}]}
  manager: {files: [{dst: /b, data: role}, {dst: /a, data: role}]}";
    let own = r"files: [{dst: /a, data: own}, {dst: c:\d, data: own}]";
    let files = |own| {
        let config = Machine::default().config(&document(own, "", "", defaults));
        let files = config.hosts[0].files.iter();
        let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
        Vec::from_iter(files.map(|file| format!("{} {}", file.dst, text(file.content.expose()))))
    };

    assert_eq!(files(own), ["/a own", r"c:\d own", "/b role", "/c all"]);
    assert_eq!(files("files: null"), [""; 0]);
}

#[test]
fn a_mode_is_always_octal() {
    for perm in ["0644", "644", "'644'", "\"0644\"", "0o644"] {
        let text = with_files(&format!("{{dst: /a, data: a, perm: {perm}}}"));

        let config = Machine::default().config(&text);

        assert_eq!(config.hosts[0].files[0].perm, Some(0o644), "{perm}");
    }
}

#[test]
fn invalid_entries_are_errors() {
    let machine = Machine::default()
        .var("EMPTY", "")
        .file("/work/large", vec![0; MAX_FILE_SIZE + 1]);
    for (files, code) in [
        ("{dst: /a, src: missing}", Code::FileUnreadable),
        ("{dst: /a, src: '*.crt'}", Code::FileUnreadable),
        ("{dst: /a, src: large}", Code::FileTooLarge),
        ("{dst: /a, src: 'https://example.com/a'}", Code::FileEntry),
        ("{dst: /a, src: large, data: a}", Code::FileEntry),
        ("{dst: /a, data: '${EMPTY}'}", Code::VariableNotSet),
        ("{dst: C:/a, data: a, perm: 644}", Code::FileEntry),
        ("{dst: /a, data: a, perm: 17777}", Code::WrongType),
        ("{dst: /a, data: a, user: 'a:b'}", Code::UserName),
        ("{dst: a, data: a}", Code::Destination),
        ("{dst: /a/, data: a}", Code::Destination),
        ("{dst: \"/a\\n/b\", data: a}", Code::Destination),
        ("{dst: /etc/x/../environment, data: a}", Code::Destination),
        ("{dst: 'C:/a:stream', data: a}", Code::Destination),
        (
            "{dst: C:/A, data: a}, {dst: c:/a, data: a}",
            Code::RepeatedDestination,
        ),
        (
            "{dst: /a, data: a}, {dst: /a/b, data: a}",
            Code::RepeatedDestination,
        ),
        (
            "{dst: /a/b, data: a}, {dst: /a, data: a}",
            Code::RepeatedDestination,
        ),
        ("{dst: /etc/docker, data: a}", Code::ManagedPath),
        ("{dst: /data/docker.lic, data: a}", Code::ManagedPath),
        (
            "{dst: c:/program files/launchpad/a, data: a}",
            Code::ManagedPath,
        ),
    ] {
        let problems = machine.problems(with_files(files));

        let codes = Vec::from_iter(problems.items.iter().map(|one| one.code));
        assert_eq!(codes, [code], "{files}");
    }
}

fn thousand_hosts() -> Source {
    let host = |n| format!("  - {{role: worker, ssh: {{address: w{n}}}}}\n");
    let hosts: String = (0..1000).map(host).collect();
    let text = document(
        "",
        "",
        "",
        "hostDefaults: {all: {files: [{dst: /a, src: a}]}}",
    );
    Source {
        name: "launchpad.yaml".to_owned(),
        text: text.replace("  mcr:\n", &(hosts + "  mcr:\n")).into_bytes(),
    }
}

#[test]
fn a_thousand_hosts_share_one_copy_of_a_source() {
    let machine = Machine::default().file("/work/a", vec![0; MAX_FILE_SIZE]);

    let loaded = load_for(thousand_hosts(), &machine, Reads::Everything).unwrap();

    let content = &loaded.config.hosts[0].files[0].content;
    assert_eq!(Arc::strong_count(content), 1001);
}

#[test]
fn a_missing_source_stops_only_commands_that_write_files() {
    let load = |reads| load_for(thousand_hosts(), &Machine::default(), reads);

    assert_eq!(load(Reads::Everything).unwrap_err().items.len(), 1);
    for reads in [Reads::WithoutFiles, Reads::Removal, Reads::Cluster] {
        assert_eq!(load(reads).unwrap().unread_errors, 1);
    }
}

#[test]
fn data_is_a_secret() {
    let machine = Machine::default();
    let config = machine.config(&with_files(
        "{dst: /a, data: \"open sesame\\n\", perm: 644}",
    ));

    let excerpt = machine.problems(with_files("{dst: a, data: open sesame}"));

    assert!(!excerpt.to_string().contains("sesame"), "{excerpt}");
    assert!(!format!("{:?}", config.hosts[0].files).contains("sesame"));
    assert!(!config.to_yaml(Secrets::Masked).contains("sesame"));
    let secrets = config.secrets();
    assert!(
        secrets
            .iter()
            .any(|one| one.expose_secret() == "open sesame")
    );
    let again = machine.config(&config.to_yaml(Secrets::Shown));
    let file = &again.hosts[0].files[0];
    assert_eq!(
        (file.content.expose(), file.perm),
        (&b"open sesame\n"[..], Some(0o644))
    );
}

#[test]
fn variables_of_this_machine_in_values_for_hosts_are_warnings() {
    let machine = Machine::default()
        .var("HOME", "/home/me")
        .var("PATH", "/bin");
    let host = "hooks: {apply: {before: ['ls ${HOME}', 'ls $$HOME']}}
environment: {PATH: '$PATH:/opt/bin'}
imageDir: $HOME/images";

    let found = summaries(&machine.findings(document(host, "", "", "")));

    let [hook, variable] = &found[..] else {
        unreachable!("{found:?}");
    };
    assert!(hook.contains("write `$$HOME`"), "{hook}");
    assert!(variable.contains("`$PATH` in `environment`"), "{variable}");
}

#[test]
fn each_line_of_data_is_a_secret() {
    let machine = Machine::default();
    let config = machine.config(&with_files(r#"{dst: /a, data: "[db]\n  pin = sesame\n"}"#));

    let secrets = config.secrets();

    let has = |text| secrets.iter().any(|one| one.expose_secret() == text);
    assert!(has("pin = sesame") && !has("[db]"));
}

#[test]
fn a_syntax_error_hides_a_line_of_data_with_the_wrong_indentation() {
    for indent in ["", "\t"] {
        let text = format!("files:\n  - data: |\n      open\n{indent}sesame\nspec: {{}}\n");

        let excerpt = Machine::default().problems(text).to_string();

        assert!(!excerpt.contains("sesame"), "{excerpt}");
    }
}

#[test]
fn data_under_a_wrong_key_is_hidden() {
    for entry in [
        "content: open sesame",
        "Content: open$sesame",
        "dta: open$sesame",
        "text: open sesame, user: '{{ name }}'",
        "content: open sesame: ]",
    ] {
        let file = format!("{{dst: /a, {entry}}}");
        let misplaced = format!("hostDefaults: {{workers: {{files: [{file}]}}}}");
        for text in [with_files(&file), document("", "", "", &misplaced)] {
            let excerpt = Machine::default().problems(text).to_string();

            assert!(!excerpt.contains("sesame"), "{excerpt}");
        }
    }
}

#[test]
fn a_decimal_mode_stops_only_commands_that_write_files() {
    let machine = Machine::default();
    let with_mode = |perm: &str| with_files(&format!("{{dst: /a, data: a, perm: {perm}}}"));
    for (perm, hint) in [
        ("256", "0400"),
        ("416", "0640"),
        ("420", "0644"),
        ("0044", "intended"),
    ] {
        let load = |reads| {
            let (name, text) = ("launchpad.yaml".to_owned(), with_mode(perm).into_bytes());
            load_for(Source { name, text }, &machine, reads)
        };

        let refused = load(Reads::Everything).unwrap_err();
        let quoted = machine.config(&with_mode(&format!("'{perm}'")));

        assert_eq!(refused.items[0].code, Code::UnlikelyMode);
        assert!(refused.to_string().contains(hint), "{refused}");
        assert!(load(Reads::Backups).is_ok() && load(Reads::Shown).is_ok());
        assert!(machine.load(quoted.to_yaml(Secrets::Shown)).is_ok());
    }
}

#[test]
fn commands_that_write_no_files_read_no_sources() {
    let machine = Machine::default().file("/work/a", vec![0; MAX_FILE_SIZE + 1]);

    let loaded = load_for(thousand_hosts(), &machine, Reads::Backups).unwrap();

    assert_eq!(loaded.unread_errors, 0);
}

#[test]
fn long_data_for_many_hosts_is_refused_with_its_size() {
    let mut source = thousand_hosts();
    let data = format!("data: {}", "a".repeat(20_000));
    source.text = String::from_utf8_lossy(&source.text)
        .replace("src: a", &data)
        .into();

    let refused = load_for(source, &Machine::default(), Reads::Everything).unwrap_err();

    assert!(refused.to_string().contains("16 MiB of text"), "{refused}");
}
