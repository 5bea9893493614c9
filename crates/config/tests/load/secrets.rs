//! Checks that diagnostics and debug output never contain a secret, even for invalid documents.

use config::{Code, Secrets, Section};

use serde_json::json;

use crate::fake::{Machine, document};

/// Loads a document and returns whether any printable output contains the secret.
fn leaks(machine: &Machine, text: &str) -> bool {
    let printed = match machine.load(text) {
        Ok(loaded) => format!(
            "{:?} {:?} {}",
            loaded.config,
            loaded.warnings,
            loaded.config.to_yaml(Secrets::Masked)
        ),
        Err(problems) => format!("{problems} {problems:?} {}", json!(problems.items)),
    };
    printed.contains("hunter")
}

#[test]
fn diagnostics_do_not_leak_secrets() {
    let machine = Machine::default()
        .var("PW", "hunter2")
        .file("/work/f", "hunter2");
    for (host, mcr, mke) in [
        ("", "", "adminPassword: [hunter2]"),
        ("", "", "adminPassword: {hunter1: hunter2}"),
        ("", "", "adminPassword:\n  hunter1:\n  - hunter2"),
        ("", "", "adminPasword: hunter2"),
        ("", "", "adminPassword: hunter2\nadminPassword: hunter3"),
        ("", "", "adminPassword: hunter2: x"),
        ("", "", "adminPassword: x\n? [hunter1]\n: hunter2"),
        ("", "", "<<: hunter2"),
        (
            "",
            "",
            "cloud: {x: y, configData: x, <<: {configData: hunter2}, provider: z}",
        ),
        ("", "", "adminPassword: \"hunter2"),
        ("", "", "adminPassword: |\n  hunter2\n x: y: z"),
        ("", "", "adminPassword: *hunter2x"),
        ("", "", "cloud: {configData: hunter2, provider: [x], y: 1}"),
        ("", "", "keyData: |\n  -----BEGIN\n  hunter2\nx: 1"),
        ("", "", "nodesHealthRetry: {adminPassword: hunter2}"),
        ("", "", "nodesHealthRetry: x # adminPassword: hunter2"),
        (
            "",
            "",
            "installFlags: [--admin-password=hunter2, x=1, --san=']",
        ),
        ("", "", "installFlags: ['--admin-password hunter2', {a: b}]"),
        ("", "", "installFlags: [--admin-password, hunter2, {a: b}]"),
        (
            "",
            "",
            "installFlags: ['--debug --admin-password hunter2', [x]]",
        ),
        ("", "", "installFlags: [\"--admin-password='hunter2\"]"),
        ("", "", "installFlags: --admin-password=hunter2"),
        ("", "", "version: ${PW}"),
        ("", "", "nodesHealthRetry: $PW"),
        ("", "", "licenseFilePath: /${PW}"),
        (
            "",
            "",
            "installFlags: [--pod-cidr=$PW, --controller-port=$PW]",
        ),
        ("", "license: {x: hunter2}", ""),
        ("", "license: hunter2\nprune: 3", ""),
        ("", "repoURL: 'https://a:hunter2@b c'", ""),
        ("", "channel: x\nlicense: hunter2", ""),
        ("environment: {API_KEY: hunter2, x y: 1}", "", ""),
        ("environment: {PASSWORD: [hunter3], x y: 1}", "", ""),
        ("environment: {A: \"${B:-hunter2}\", x y: 1}", "", ""),
        ("environment: {A: \"http://u:hunter2@b\", x y: 1}", "", ""),
        (
            "hooks: {apply: {before: [\"x --password hunter2\", [1]]}}",
            "",
            "",
        ),
        ("sudodocker: $PW", "", ""),
        ("winRM: {address: a_b, password: hunter2, port: x}", "", ""),
        ("winRM: {password: hunter2}", "", ""),
        ("mcrConfig: {token: hunter2, token: 2}", "", ""),
    ] {
        let text = document(host, mcr, mke, "");
        assert!(machine.load(&text).is_err(), "{text}");
        let problems = machine.problems(&text);
        assert!(!leaks(&machine, &text), "{text}\n{problems}");
    }
}

#[test]
fn printed_configuration_does_not_leak_secrets() {
    let machine = Machine::default()
        .var("PW", "hunter2")
        .file("/work/f", "hunter2");
    let text = document(
        "environment: {TOKEN: hunter2, A: $PW, B: 'http://u:hunter2@b'}\n\
         hooks: {apply: {before: ['x --password=hunter2', 'y $PW']}}\n\
         mcrConfig: {log-opts: {splunk-token: hunter2, url: 'https://u:hunter2@x'}}",
        "license: hunter2\nswarmUpdateCommands: ['login -p $PW']\nrepoURL: https://u:hunter2@b",
        "adminUsername: a\nupgradeFlags: ['--admin-password=hunter2', --x-secret=hunter2]\n\
         installFlags: ['--y-token hunter2']\nconfigData: hunter2\nlicenseFilePath: f\n\
         caCertData: hunter2\ncertPath: f\nkeyPath: f\ncloud: {provider: azure, configFile: f}",
        "msr: {version: 2.9.28, installFlags: [--ucp-password=hunter2, --dtr-key hunter2]}",
    );
    let config = machine.config(&text);

    assert!(
        !leaks(&machine, &text),
        "{}",
        config.to_yaml(Secrets::Masked)
    );
    for path in [
        "spec.mcr",
        "spec.mcr.license",
        "spec.mke.upgradeFlags[0]",
        "spec.hosts[0].hooks",
    ] {
        let problem = config.problem_at(Code::NotYet, path, "m".to_owned());
        assert!(!problem.to_string().contains("hunter"), "{problem}");
    }
    assert!(config.to_yaml(Secrets::Shown).contains("license: hunter2"));
}

#[test]
fn the_decoded_password_of_a_url_is_masked() {
    let hooks = "hooks: {apply: {before: ['curl https://eve:hunter%402@a', 'echo hunter@2']}}";

    assert!(!leaks(&Machine::default(), &document(hooks, "", "", "")));
}

#[test]
fn a_dollar_sign_in_a_secret_does_not_reveal_the_rest() {
    for (mke, is_named) in [
        ("adminPassword: my$hunter2", false),
        ("adminPassword: '$hunter2!'", false),
        ("installFlags: [--admin-password=my$hunter2]", false),
        ("adminPassword: $hunter2", true),
        ("adminPassword: my${hunter2}", true),
        ("installFlags: [--admin-password=$hunter2]", true),
        ("adminUsername: my$hunter2", false),
        ("imageRepo: my$hunter2", true),
    ] {
        let text = document("", "", mke, "");

        assert_eq!(leaks(&Machine::default(), &text), is_named, "{mke}");
    }
}

#[test]
fn a_variable_is_shown_as_written_even_if_decoding_changes_its_text() {
    let text = document("mcrConfig: {mtu: $SIZE}", "", "", "");
    let config = Machine::default().var("SIZE", "0x500").config(&text);
    let host = &config.hosts[0];

    let shown = config
        .mask(host, Section::McrConfig)
        .configured("mtu", &host.mcr_config["mtu"]);

    assert_eq!((&host.mcr_config["mtu"], &*shown), (&json!(1280), "$SIZE"));
}

#[test]
fn literal_credentials_in_hooks_and_proxies_are_masked() {
    for hook in [
        "curl --user bob:hunter2 host",
        "curl -H 'Authorization: Basic hunter2' host",
        "echo hunter2 | docker login --password-stdin",
        "echo ops:hunter2 | chpasswd",
        "mount -o pass=hunter2 share",
        "DB_PASS=hunter2 migrate",
        "https_proxy=http://eve:a/hunter2@proxy fetch",
    ] {
        let text = document(
            &format!("hooks: {{apply: {{before: [{hook:?}]}}}}"),
            "",
            "",
            "",
        );
        let config = Machine::default().config(&text);

        let shown = config
            .mask(&config.hosts[0], Section::Hooks)
            .configured("", &json!(hook));

        assert!(!shown.contains("hunter"), "{shown}");
        assert!(!leaks(&Machine::default(), &text), "{hook}");
    }
}

#[test]
fn former_labels_of_a_running_engine_are_masked_in_its_output() {
    let text = document("mcrConfig: {labels: [site=$SITE, rack=7]}", "", "", "");
    let config = Machine::default().var("SITE", "new").config(&text);
    let info = " Labels:\n  api_token=old\n  site=old\n  rack=7\n";

    let shown = config.masked_output(&config.hosts[0], &json!({}), info);

    assert_eq!(shown, info.replace("old", "[REDACTED]"));
}
