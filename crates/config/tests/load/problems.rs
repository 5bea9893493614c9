//! Tests for invalid documents and their diagnostics.

use config::Code;

use crate::fake::{Machine, document, summaries};

/// Returns the error messages for a document, without line numbers.
fn messages(text: &str) -> Vec<String> {
    let problems = Machine::default().problems(text);
    problems.items.into_iter().map(|one| one.message).collect()
}

#[test]
fn reports_all_problems_at_once() {
    let text = document(
        "rol: x\nswarmAddress: 10.0.0.1:2377\nsudodocker: maybe\nprivateInterface: lo",
        "version: 1\nprune: 'yes'",
        "adminPasword: hunter2\ninstallFlags:\n- --controller-port=x\n- --x='\nlicenseFilePath: ~/l",
        "x: 1",
    );

    assert_eq!(
        summaries(&Machine::default().problems(&text)),
        [
            "9: unknown key `rol` | spec.hosts[0].rol | did you mean `role`?",
            "10: `10.0.0.1:2377` must not contain a port | spec.hosts[0].swarmAddress | \
             remove the port: it is always 2377",
            "11: expected `true` or `false`, found `maybe` | spec.hosts[0].sudodocker | -",
            "12: an interface name must have at least three characters | \
             spec.hosts[0].privateInterface | -",
            "15: unknown key `version` | spec.mcr.version | \
             the version is part of `channel` now, as in `stable-25.0.9`",
            "16: expected `true` or `false`, found `yes` | spec.mcr.prune | \
             remove the quotes around a number or boolean",
            "19: unknown key `adminPasword` | spec.mke.adminPasword | \
             did you mean `adminPassword`?",
            "21: the value of `--controller-port` is not a port | spec.mke.installFlags[0] | \
             use a number between 1 and 65535",
            "22: `--x='` is not a flag: a quote is not closed | spec.mke.installFlags[1] | -",
            "23: cannot read `/home/me/l`: there is no such file | spec.mke.licenseFilePath | \
             correct the path, or its permissions",
            "24: unknown key `x` | spec.x | -",
        ]
    );
}

#[test]
fn shows_the_source_line_and_a_suggestion() {
    let text = document("", "", "", "").replace("manager", "manger");

    assert_eq!(
        Machine::default().problems(&text).to_string(),
        "\
error[LP-C0038]: `manger` is not a role
 --> launchpad.yaml:7:11
  |
7 |   - role: manger
  |           ^^^^^^
  = path: spec.hosts[0].role
  = hint: did you mean `manager`?

to read more: launchpad explain LP-C0038"
    );
}

#[test]
fn shows_the_first_twenty_problems_and_counts_the_rest() {
    let many: Vec<String> = (0..5000).map(|index| format!("key{index}: 1")).collect();

    let problems = Machine::default().problems(document("", "", "", &many.join("\n")));

    assert_eq!((problems.items.len(), problems.more), (1000, 4000));
    let text = problems.to_string();
    assert!(text.len() < 5000, "{}", text.len());
    assert!(text.contains("\n\nand 4980 more problems\n\n"), "{text}");
}

#[test]
fn rejects_empty_and_non_mapping_documents() {
    for (text, message) in [
        ("", "the configuration is empty"),
        ("# only a comment\n", "the configuration is empty"),
        ("---\n", "the configuration is empty"),
        ("~\n", "the configuration is empty"),
        ("- a\n", "expected a mapping, found a list"),
        ("text\n", "expected a mapping, found a single value"),
        ("---\n---\na: 1\n", "the configuration is empty"),
        ("---\n# a: 1\n...\na: 1\n", "the configuration is empty"),
    ] {
        assert_eq!(messages(text), [message], "{text}");
    }
}

#[test]
fn rejects_unknown_api_versions() {
    let with = |version: &str| {
        document("", "", "", "").replace("launchpad.mirantis.com/mke/v1.6", version)
    };

    assert_eq!(messages(&with("v2")), ["unknown `apiVersion` `v2`"]);
    assert_eq!(messages(&with("${V}")), ["unknown `apiVersion` `${V}`"]);
    assert_eq!(
        messages(&with("[a]")),
        ["`apiVersion` must be a string, not a list"]
    );
    let without = document("", "", "", "").replace("apiVersion", "apiversion");
    assert_eq!(
        messages(&without),
        ["`apiVersion` is missing", "unknown key `apiversion`"]
    );
}

#[test]
fn suggests_an_api_version_only_if_the_digits_match() {
    let hint = |version: &str| {
        let text = document("", "", "", "").replace("launchpad.mirantis.com/mke/v1.6", version);
        let found = Machine::default().findings(&text).items;
        found
            .first()
            .and_then(|one| one.hint.clone())
            .unwrap_or_default()
    };

    for meant in [
        "launchpad.mirantis.com/mke/V1.6",
        "lauchpad.mirantis.com/mke/v1.6",
        "launchpad.mirantis.com/mke/v16",
    ] {
        assert!(hint(meant).starts_with("did you mean `launchpad.mirantis.com/mke/v1.6`"));
    }
    for other in ["mke/v1.7", "v1beta4", "v2.1"] {
        let hint = hint(&format!("launchpad.mirantis.com/{other}"));
        assert!(
            hint.starts_with("use `") && hint.contains("newer release"),
            "{hint}"
        );
    }
}

#[test]
fn a_misspelt_swarm_kind_is_the_only_problem() {
    for kind in ["Swarm", "SWARM", "swarn"] {
        let text = format!(
            "apiVersion: launchpad.mirantis.com/mke/v1.6
kind: {kind}
spec:
  hosts: [{{role: manager, ssh: {{address: 10.0.0.1, user: ops}}}}]
  mcr: {{packages: [docker-ce]}}"
        );

        assert_eq!(messages(&text), [format!("unknown kind `{kind}`")]);
    }
}

#[test]
fn rejects_unknown_kinds() {
    let with = |kind: &str| document("", "", "", "").replace("kind: mke", kind);

    assert_eq!(messages(&with("kind: mke+mrs")), ["unknown kind `mke+mrs`"]);
    assert_eq!(
        messages(&with("kind: ${KIND}"))[0],
        "unknown kind `${KIND}`"
    );
    assert_eq!(
        messages(&with("kind:")),
        ["`kind` must be a string, not nothing"]
    );
    assert_eq!(messages(&with("kinds: 1")).len(), 2);
}

#[test]
fn rejects_empty_and_missing_blocks() {
    let head = "apiVersion: launchpad.mirantis.com/mke/v1.6\nkind: mke\n";

    for (text, found) in [
        ("spec:\n", vec!["`spec` is empty"]),
        ("", vec!["`spec` is missing"]),
        (
            "metadata:\nspec:\n",
            vec!["`metadata` is empty", "`spec` is empty"],
        ),
        (
            "spec: {hosts: [], mcr: {}, mke: }\n",
            vec![
                "no host has the role `manager`",
                "`spec.mcr.channel` is missing",
                "`spec.mke` is empty",
            ],
        ),
        (
            "spec: {}\n",
            vec![
                "`spec.hosts` is missing",
                "`spec.mcr` is missing",
                "`spec.mke` is missing",
            ],
        ),
    ] {
        assert_eq!(messages(&format!("{head}{text}")), found, "{text}");
    }
}

#[test]
fn rejects_wrong_types() {
    for (host, message) in [
        ("hooks: []", "expected a mapping, found a list"),
        (
            "hooks: {apply: {before: x}}",
            "expected a list, found a single value",
        ),
        (
            "hooks: {apply: {before: [{a: b}]}}",
            "expected a text, found a mapping",
        ),
        ("mcrConfig: x", "expected a mapping, found `x`"),
        ("environment: {A: [b]}", "expected a text, found a list"),
        ("environment: {A B: c}", "invalid variable name"),
        (
            "environment: {A: \"b\\nc\"}",
            "the value of a variable must be one line",
        ),
        (
            "environment: {HTTPS_PROXY: \"http://u:p#w@proxy:3128\"}",
            "a `#` ends the value in /etc/environment, even inside quotes",
        ),
        (
            "mcrConfig: {live-restore: true}",
            "an engine with `live-restore` cannot be part of a swarm",
        ),
        ("imageDir: ~root/x", "`~user` cannot be expanded"),
        ("privateInterface: [a]", "expected a text, found a list"),
        ("sudodocker: 1", "expected `true` or `false`, found `1`"),
        ("hooks: {apply: {befor: []}}", "unknown key `befor`"),
    ] {
        assert_eq!(messages(&document(host, "", "", "")), [message], "{host}");
    }
    let retry = document("", "", "nodesHealthRetry: -1", "");
    let expected = "expected a whole number between 0 and 4294967295, found `-1`";
    assert_eq!(messages(&retry), [expected]);
}

/// Returns the error messages for a host whose connection block is replaced with `lines`.
fn connection(lines: &str) -> Vec<String> {
    let text = document("", "", "", "");
    messages(&match lines.starts_with("winRM") {
        // Managers must run Linux.
        true => text.replacen(
            "  mcr:",
            &format!("  - role: worker\n    {lines}\n  mcr:"),
            1,
        ),
        false => text.replace("ssh: {address: 10.0.0.1}", lines),
    })
}

#[test]
fn rejects_two_connection_blocks() {
    assert_eq!(
        connection("ssh: {address: a}\n    winRM: {address: b}"),
        ["the host has two connection blocks, `ssh` and `winRM`"]
    );
    assert_eq!(
        connection("ssh: {address: a}\n    localhost: {}"),
        ["the host has two connection blocks, `ssh` and `localhost`"]
    );
}

#[test]
fn rejects_a_host_without_a_connection_block() {
    let none = "the host has no connection block";
    let off = "`localhost` is not enabled, so the host has no connection block";

    assert_eq!(connection("sudodocker: true"), [none]);
    assert_eq!(connection("ssh:"), [none]);
    assert_eq!(connection("localhost: {enabled: false}"), [off]);
    assert_eq!(connection("localhost: {enabled: no}"), [off]);
    assert_eq!(
        connection("localhost: true"),
        ["expected a mapping, found `true`"]
    );
    assert_eq!(
        connection("address: 10.0.0.1"),
        [none, "unknown key `address`"]
    );
}

#[test]
fn ignores_a_disabled_localhost_block() {
    let text = document("localhost: {enabled: false}", "", "", "");

    assert_eq!(
        Machine::default().config(&text).hosts[0].address(),
        "10.0.0.1"
    );
}

#[test]
fn rejects_invalid_addresses_and_ports() {
    for (lines, message) in [
        ("ssh: {}", "`spec.hosts[0].ssh.address` is missing"),
        ("ssh: {address: ''}", "the address is empty"),
        (
            "ssh: {address: a_b}",
            "`a_b` is neither a host name nor an IP address",
        ),
        (
            "ssh: {address: 10.0.0.300}",
            "`10.0.0.300` is neither a host name nor an IP address",
        ),
        (
            "ssh: {address: '10.0.0.1:22'}",
            "`10.0.0.1:22` must not contain a port",
        ),
        (
            "ssh: {address: '[::1]'}",
            "`[::1]` must be written without brackets",
        ),
        (
            "ssh: {address: a, user: -x}",
            "`-x` is not a valid user name",
        ),
        (
            "ssh: {address: a, port: 0}",
            "expected a whole number between 1 and 65535, found `0`",
        ),
        (
            "ssh: {address: a, port: 65536}",
            "expected a whole number between 1 and 65535, found `65536`",
        ),
        (
            "ssh: {address: a, port: 22.5}",
            "expected a whole number between 1 and 65535, found `22.5`",
        ),
        (
            "ssh: {address: a, bastion: {}}",
            "`spec.hosts[0].ssh.bastion.address` is missing",
        ),
        (
            "openSSH: {address: -oProxyCommand=x}",
            "`-oProxyCommand=x` is not a valid host name",
        ),
        (
            "winRM: {address: a, user: ab}",
            "the user name must have at least three characters",
        ),
        (
            "winRM: {address: a, caCertPath: ~/ca}",
            "cannot read `/home/me/ca`: there is no such file",
        ),
        (
            "winRM: {address: a, tlsServerName: a_b}",
            "`a_b` is neither a host name nor an IP address",
        ),
    ] {
        assert_eq!(connection(lines), [message], "{lines}");
    }
}

#[test]
fn client_certificate_requires_key_and_https_and_overrides_password() {
    let both = "certPath: ~/x, keyPath: ~/x";
    let https = |keys: &str| format!("useHTTPS: true, {keys}");
    for (keys, expected) in [
        (https(both), None),
        (
            https("certPath: ~/x"),
            Some("`certPath` is set without `keyPath`"),
        ),
        (
            https("keyPath: ~/x"),
            Some("`keyPath` is set without `certPath`"),
        ),
        (
            https("certPath: ~/x, keyPath: ~/none"),
            Some("cannot read `/home/me/none`: there is no such file"),
        ),
        (
            both.to_owned(),
            Some("the client certificate is ignored without HTTPS"),
        ),
        (
            https(&format!("{both}, password: \"${{WORD}}\"")),
            Some("`password` and `useNTLM` are ignored: the login uses the client certificate"),
        ),
    ] {
        let host = format!("  - role: worker\n    winRM: {{address: b, {keys}}}\n  mcr:");
        let text = document("", "", "", "").replace("  mcr:", &host);
        let machine = Machine::default().file("/home/me/x", "x").var("WORD", "w");

        let found = machine.findings(&text).items;

        let of_host = |path: &str| path.starts_with("spec.hosts[1]");
        let found = found
            .iter()
            .filter(|one| one.path.as_deref().is_some_and(of_host));
        let found: Vec<&str> = found.map(|one| one.message.as_str()).collect();
        assert_eq!(found, expected.as_slice(), "{keys}");
    }
}

#[test]
fn rejects_duplicate_hosts() {
    let more = |hosts: &str| document("", "", "", "").replace("  mcr:", &format!("{hosts}  mcr:"));

    for (host, is_twice) in [
        ("ssh: {address: 10.0.0.1}", true),
        ("ssh: {address: 10.0.0.1, port: 22, user: x}", true),
        ("openSSH: {address: 10.0.0.1}", true),
        ("ssh: {address: 10.0.0.1, port: 23}", false),
        ("ssh: {address: 10.0.0.1, bastion: {address: b}}", false),
        ("ssh: {address: 10.0.0.2}", false),
        ("winRM: {address: 10.0.0.1}", false),
    ] {
        let text = more(&format!("  - role: worker\n    {host}\n"));
        let found = Machine::default().load(&text);
        assert_eq!(found.is_err(), is_twice, "{host}");
        if let Err(problems) = found {
            assert_eq!(
                summaries(&problems),
                [
                    "9: host 2 of the list, `10.0.0.1`, is the same as host 1: same address, port \
                     and bastion | spec.hosts[1] | remove one of them; the other one is in line 7"
                ]
            );
        }
    }
    let twice = "  - {role: worker, ssh: {address: A.b, bastion: {address: c}}}\n\
                 \x20 - {role: worker, ssh: {address: a.B, bastion: {address: C, port: 22}}}\n";
    assert_eq!(messages(&more(twice)).len(), 1);
}

#[test]
fn rejects_empty_hosts() {
    let text = document("", "", "", "").replace("  mcr:", "  -\n  - ~\n  mcr:");

    assert_eq!(messages(&text), ["the host is empty"; 2]);
}

#[test]
fn rejects_a_cluster_without_a_manager() {
    let text = document("", "", "", "").replace("manager", "worker");

    assert_eq!(messages(&text), ["no host has the role `manager`"]);
}

#[test]
fn rejects_msr_hosts_without_an_msr_block() {
    let host = "  - {role: msr, ssh: {address: b}}\n  mcr:";
    let text = document("", "", "", "").replace("  mcr:", host);

    assert_eq!(
        messages(&text),
        ["the host has the role `msr`, but `spec.msr` is missing"]
    );
    let msr = |block: &str| messages(&format!("{text}  msr: {block}\n"));
    assert_eq!(msr("{}"), ["`spec.msr.version` is missing"]);
    assert_eq!(msr("{version: latest}"), ["`latest` is not a version"]);
}

#[test]
fn rejects_cluster_names_that_are_unsafe_as_directory_names() {
    for name in [
        "''",
        "..",
        "a/b",
        "../x",
        "'a\\b'",
        "'a:b'",
        "' a'",
        "a.",
        "\"a\\u0001\"",
    ] {
        let text = document("", "", "", "").replace("name: test", &format!("name: {name}"));
        let found = messages(&text);
        assert!(
            found[0].contains("is not a valid cluster name"),
            "{name} {found:?}"
        );
    }
    let text = document("", "", "", "").replace("metadata:\n  name: test\n", "");
    assert_eq!(Machine::default().config(&text).name, "launchpad-mke");
}

/// Formats the diagnostics for `mcrConfig` settings with their severity, column and hint.
fn settings(channel: &str, lines: &str) -> Vec<String> {
    let text = document(&format!("mcrConfig: {{{lines}}}"), "", "", "");
    // This MKE release accepts all engine versions that the tests use.
    let mke = "version: 3.8.12\n    installFlags: [--force-minimums]";
    let text = text.replace("version: 3.8.10", mke);
    let found = Machine::default().findings(text.replace("stable-25.0", channel));
    let items = found.items.into_iter().map(|one| {
        let at = one.position.map_or(0, |at| at.column);
        let (level, hint) = (one.severity, one.hint.unwrap_or_default());
        format!("{level:?} {at}: {} | {hint}", one.message)
    });
    items.collect()
}

/// dockerd rejects a value of the wrong type with an error like
/// `cannot unmarshal string into Go struct field Config.debug of type bool`.
#[test]
fn rejects_engine_settings_of_the_wrong_type() {
    let quotes = "remove the quotes around a number or boolean";
    for (lines, reported) in [
        (
            "debug: \"true\"",
            format!("Error 24: expected `true` or `false`, found `true` | {quotes}"),
        ),
        (
            "mtu: 1.5",
            "Error 22: expected a whole number between 0 and 2147483647, found `1.5` | ".to_owned(),
        ),
        (
            "registry-mirrors: \"https://mirror\"",
            "Error 35: expected a list, found a single value | start each item with `- `"
                .to_owned(),
        ),
        (
            "default-address-pools: {base: 172.30.0.0/16, size: 24}",
            "Error 17: expected a list, found a mapping | start each item with `- `".to_owned(),
        ),
        (
            "dns: [ns.lab]",
            "Error 23: `ns.lab` is not an IP address | ".to_owned(),
        ),
        (
            "log-level: loud",
            "Error 28: the engine does not accept the value `loud` | use `debug`, `info`, `warn`, \
             `error`, `fatal`, `panic`, `trace` or `warning`"
                .to_owned(),
        ),
        (
            "labels: [a]",
            "Error 26: `a` is not a label | write it as `name=value`".to_owned(),
        ),
        (
            "log-opts: {labels: [a]}",
            "Error 28: expected a text, found a list | ".to_owned(),
        ),
    ] {
        assert_eq!(settings("stable-25.0", lines), [reported], "{lines}");
    }
}

#[test]
fn reports_unknown_engine_settings() {
    for (channel, lines, reported) in [
        (
            "stable-25.0",
            "log-opt: {}, debugg: hunter2",
            &[
                "Error 30: unknown setting of the engine `debugg` | did you mean `debug`?",
                "Warning 17: the engine ignores `log-opt` in daemon.json: that is the name of a \
                 command-line flag | use `log-opts`",
            ][..],
        ),
        (
            "stable-25.0",
            "min-api-version: 1.24",
            &[
                "Error 17: the engine of `stable-25.0` does not know `min-api-version` | remove \
                 it: it was added in version 29",
            ],
        ),
        (
            "stable-23.0",
            "graph: /data",
            &["Error 17: the engine of `stable-23.0` does not know `graph` | use `data-root`"],
        ),
        (
            "stable-29.2",
            "brand-new: 1",
            &[
                "Warning 17: unknown setting of the engine `brand-new`: the engine will not start \
                 if the setting is invalid | check that this engine version supports it",
            ],
        ),
        ("stable-20.10", "graph: /data", &[]),
        ("stable-25.0", "tls-files: {tlscert: /a, tlskey: /b}", &[]),
    ] {
        assert_eq!(settings(channel, lines), reported, "{channel} {lines}");
    }
}

/// This is only a warning, because the setting works if a systemd drop-in removes the flag.
#[test]
fn warns_about_engine_settings_that_conflict_with_the_systemd_unit() {
    let text = document("", "", "", "").replace(
        "{address: 10.0.0.1}",
        "{address: a}\n    mcrConfig: {hosts: [\"tcp://0.0.0.0:2375\"]}",
    );

    let warnings = Machine::default().load(&text).unwrap().warnings;

    let shown = warnings[0].to_string();
    assert!(shown.starts_with("warning[LP-C0073]"), "{shown}");
}

#[test]
fn warns_about_pod_networks_that_overlap_swarm_pools() {
    let messages = |text: &str| {
        let found = Machine::default().findings(text).items;
        let messages = found.into_iter().map(|one| one.message);
        messages.collect::<Vec<String>>()
    };
    let with = |mcr: &str, mke: &str| {
        document(
            "",
            &format!("swarmInstallFlags: [{mcr}]"),
            &format!("installFlags: [{mke}]"),
            "",
        )
    };

    assert_eq!(
        messages(&with("", "--pod-cidr=10.0.0.0/8")),
        [
            "`--pod-cidr=10.0.0.0/8` overlaps with the default address pool `10.0.0.0/8` of the swarm"
        ]
    );
    assert_eq!(
        messages(&with(
            "--default-addr-pool 172.30.0.0/16, --default-addr-pool=172.31.0.0/16",
            "--pod-cidr=172.31.1.0/24"
        )),
        ["`--pod-cidr=172.31.1.0/24` overlaps with `--default-addr-pool=172.31.0.0/16`"]
    );
    assert_eq!(
        messages(&with("--default-addr-pool=x", "--pod-cidr=y")),
        [
            "the value of `--default-addr-pool` is not a network",
            "the value of `--pod-cidr` is not a network"
        ]
    );
    assert_eq!(
        messages(&with(
            "\"--default-addr-pool=172.30.0.0/16,172.31.0.0/16\"",
            "--pod-cidr=172.31.1.0/24"
        )),
        ["`--pod-cidr=172.31.1.0/24` overlaps with `--default-addr-pool=172.31.0.0/16`"]
    );
    for pool in ["--default-addr-pool=172.30.0.0/16", ""] {
        assert!(messages(&with(pool, "--pod-cidr=10.1.0.0/16")).is_empty());
    }
}

#[test]
fn hint_finds_a_missing_file_next_to_the_configuration() {
    let machine = Machine::default().file("/work/site/mke.lic", "x");
    let source = config::Source {
        name: "site/launchpad.yaml".to_owned(),
        text: document("", "", "licenseFilePath: mke.lic", "").into_bytes(),
    };

    let found = summaries(&config::load(source, &machine).err().unwrap()).concat();

    assert!(found.contains("cannot read `/work/mke.lic`"), "{found}");
    assert!(found.contains("next to the configuration"), "{found}");
}

#[test]
fn rejects_unusable_file_references() {
    let machine = Machine::default()
        .file("/work/bin", b"\xFF")
        .file("/work/x", "x");
    let found = |mke: &str| summaries(&machine.problems(document("", "", mke, "")));

    for (mke, message) in [
        (
            "configFile: no",
            "13: cannot read `/work/no`: there is no such file | spec.mke.configFile | \
             relative paths start from the directory that launchpad runs in",
        ),
        (
            "licenseFilePath: bin",
            "13: `/work/bin` is not a text file | spec.mke.licenseFilePath | \
             use a UTF-8 text file, such as PEM or TOML",
        ),
        (
            "licenseFilePath: ~x/y",
            "13: `~user` cannot be expanded | spec.mke.licenseFilePath | -",
        ),
        (
            "cloud: {provider: azure, configFile: no}",
            "13: cannot read `/work/no`: there is no such file | spec.mke.cloud.configFile | \
             relative paths start from the directory that launchpad runs in",
        ),
        (
            "cloud: {provider: aws, configFile: x}",
            "13: a cloud configuration is for `azure` and `openstack` only | \
             spec.mke.cloud.configFile | remove it",
        ),
        (
            "cloud: {}",
            "13: `spec.mke.cloud.provider` is missing | spec.mke.cloud.provider | \
             set the name of the cloud, as in `azure`",
        ),
        (
            "certPath: x",
            "11: incomplete certificate settings: missing `caCertPath` and `keyPath` | spec.mke | \
             set `caCertPath`, `certPath` and `keyPath`, or none of them",
        ),
    ] {
        assert_eq!(found(mke), [message], "{mke}");
    }
}

#[test]
fn rejects_duplicate_keys_at_any_depth() {
    let text = document("role: worker\nmcrConfig: {mtu: 1, mtu: 2}", "", "", "");

    assert_eq!(
        summaries(&Machine::default().problems(&text)),
        [
            "9: duplicate key `role` | - | it is already set in line 7",
            "10: duplicate key `mtu` | - | it is already set in line 10",
        ]
    );
}

#[test]
fn rejects_invalid_channels_and_versions() {
    let channel = |text: &str| messages(&document("", "", "", "").replace("stable-25.0", text));
    let version = |text: &str| messages(&document("", "", "", "").replace("3.8.10", text));

    assert_eq!(channel("''"), ["`` is not a channel"]);
    assert_eq!(channel("a b"), ["`a b` is not a channel"]);
    assert_eq!(channel("../x"), ["`../x` is not a channel"]);
    assert_eq!(channel(""), ["`spec.mcr.channel` is empty"]);
    assert_eq!(version("latest"), ["`latest` is not a version"]);
    assert_eq!(version("~"), ["`spec.mke.version` is empty"]);
    assert_eq!(
        messages(&document("", "repoURL: x", "", "")),
        ["`x` is not a URL"]
    );
}

#[test]
fn warns_that_host_key_is_deprecated() {
    let text = document("", "", "", "").replace("{address: 10.0.0.1}", "{address: a, hostKey: k}");

    let warnings = Machine::default().load(&text).unwrap().warnings;

    assert_eq!(
        warnings[0].to_string(),
        "\
warning[LP-C0082]: `hostKey` is deprecated: the host is accepted only with this one key
 --> launchpad.yaml:8:23
  |
8 |     ssh: {address: a, hostKey: k}
  |                       ^^^^^^^
  = path: spec.hosts[0].ssh.hostKey
  = hint: put the key into the known hosts file, and remove `hostKey`"
    );
}

#[test]
fn rejects_unquoted_pem_data_in_a_flag() {
    let pem = |quote: &str| {
        format!(
            "installFlags:\n- |\n  --dtr-cert {quote}-----BEGIN PRIVATE KEY-----\n  hunter2\n  -----END PRIVATE \
             KEY-----{quote}"
        )
    };

    let problems = Machine::default().problems(document("", "", &pem(""), ""));

    assert_eq!(problems.items[0].code, Code::Flag);
    assert!(
        problems.items[0].message.contains("must be quoted"),
        "{problems}"
    );
    assert!(!problems.to_string().contains("hunter2"), "{problems}");
    let config = Machine::default().config(&document("", "", &pem("\""), ""));
    assert!(config.expect_mke().install_flags.has("--dtr-cert"));
}

#[test]
fn the_hint_names_the_newest_api_version_once() {
    let text = "apiVersion: launchpad.mirantis.com/v1.6\nkind: mke\n";

    let problems = Machine::default().problems(text);

    let hint = "did you mean `launchpad.mirantis.com/mke/v1.6`?";
    assert_eq!(problems.items[0].hint.as_deref(), Some(hint));
}
