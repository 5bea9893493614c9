//! `daemon.json` and the flags of dockerd.

use fleet::engine::settings::{Flags, Settings};

fn flags(words: &[&str], version: &str) -> Flags {
    let words: Vec<String> = words.iter().map(|word| (*word).to_owned()).collect();
    Flags::parse(&words, version).unwrap()
}

/// Returns the error with which an engine rejects a `daemon.json`.
fn refusal(text: &str, version: &str) -> String {
    let error = Settings::parse(text, &flags(&[], version)).unwrap_err();
    let before = "unable to configure the Docker daemon with file /etc/docker/daemon.json: ";
    error.strip_prefix(before).unwrap_or(&error).to_owned()
}

#[test]
fn settings_are_read() {
    let flags = flags(&["-H", "fd://", "--insecure-registry=other.lab"], "25.0.14");
    let settings = Settings::parse(
        r#"{"data-root": "/data/docker", "labels": ["a=b"], "live-restore": true,
            "proxies": {"http-proxy": "http://proxy.lab"}, "max-concurrent-downloads": 5}"#,
        &flags,
    )
    .unwrap();

    assert_eq!(settings.data_root, "/data/docker");
    assert_eq!(settings.labels, ["a=b"]);
    assert!(settings.live_restore);
    assert_eq!(settings.downloads, 5);
    assert_eq!(settings.insecure_registries, ["other.lab"]);
}

#[test]
fn empty_file_yields_default_settings() {
    let settings = Settings::parse("\n", &flags(&[], "25.0.14"));

    assert_eq!(settings.unwrap(), Settings::default());
}

#[test]
fn invalid_settings_prevent_engine_startup() {
    for (text, wanted) in [
        ("{", "unexpected end of JSON input"),
        (
            "{\"debug\": true,}",
            "invalid character '}' looking for beginning of object key string",
        ),
        (
            "{\"debug\": yes}",
            "invalid character 'y' looking for beginning of value",
        ),
        (
            "{\"nope\": 1, \"debug\": true, \"also\": 2}",
            "the following directives don't match any configuration option: also, nope",
        ),
        (
            "{\"debug\": \"yes\"}",
            "json: cannot unmarshal string into Go struct field Config.debug of type bool",
        ),
        (
            "{\"mtu\": 1.5}",
            "json: cannot unmarshal number 1.5 into Go struct field Config.mtu of type int",
        ),
        (
            "{\"log-opts\": {\"max-file\": 3}}",
            "json: cannot unmarshal number into Go struct field Config.log-opts of type string",
        ),
        ("{\"dns\": [\"ns.lab\"]}", "invalid IP address: ns.lab"),
        (
            "{\"max-concurrent-downloads\": -1}",
            "merged configuration validation from file and command line flags failed: invalid max \
             concurrent downloads: -1",
        ),
        (
            "{\"labels\": [\"a=1\", \"a=2\"]}",
            "conflict labels for a=2 and a=1",
        ),
    ] {
        assert_eq!(refusal(text, "25.0.14"), wanted);
    }
}

#[test]
fn supported_keys_depend_on_the_engine_version() {
    let unknown = "the following directives don't match any configuration option: ";
    for (text, version, wanted) in [
        (
            r#"{"graph": "/data"}"#,
            "23.0.17",
            "merged configuration validation from file and command line flags failed: the \
             \"graph\" config file option is deprecated; use \"data-root\" instead",
        ),
        (
            r#"{"graph": "/data"}"#,
            "25.0.14",
            &format!("{unknown}graph"),
        ),
        (
            r#"{"min-api-version": "1.24"}"#,
            "25.0.14",
            &format!("{unknown}min-api-version"),
        ),
        (
            r#"{"live-restore": "yes"}"#,
            "29.0.4",
            "json: cannot unmarshal string into Go struct field Config.CommonConfig.live-restore \
             of type bool",
        ),
    ] {
        assert_eq!(refusal(text, version), wanted);
    }
    let flags = flags(&[], "29.0.4");
    let settings = Settings::parse(r#"{"min-api-version": "1.24"}"#, &flags).unwrap();
    assert_eq!(settings.least_api.as_deref(), Some("1.24"));
}

#[test]
fn setting_in_both_a_flag_and_the_file_is_an_error() {
    let flags = flags(
        &[
            "-H",
            "fd://",
            "--containerd=/run/containerd/containerd.sock",
        ],
        "25.0.14",
    );
    let text = r#"{"hosts": ["tcp://0.0.0.0:2375", "fd://"], "debug": true}"#;

    let error = Settings::parse(text, &flags).unwrap_err();

    assert!(
        error.ends_with(
            "the following directives are specified both as a flag and in the configuration \
             file: hosts: (from flag: [fd://], from file: [tcp://0.0.0.0:2375 fd://])"
        ),
        "{error}"
    );
    assert!(Settings::parse(r#"{"debug": true}"#, &flags).unwrap().debug);
}

#[test]
fn unknown_and_incomplete_flags_are_rejected() {
    for (words, wanted) in [
        (vec!["--nope"], "unknown flag: --nope"),
        (vec!["-Z"], "unknown shorthand flag: 'Z' in -Z"),
        (vec!["--label"], "flag needs an argument: --label"),
        (vec!["-H"], "flag needs an argument: 'H' in -H"),
    ] {
        let words: Vec<String> = words.into_iter().map(str::to_owned).collect();

        let error = Flags::parse(&words, "25.0.14").unwrap_err();

        assert_eq!(error, format!("{wanted}\nSee 'dockerd --help'."));
    }
}
