//! Enforces repository rules that the compiler cannot check: crate and module dependencies, use of
//! the clock, and file names. Violations are reported with their file and line.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// Each crate's directory, and the workspace crates that it may depend on. Tests may use any crate.
const MAY_USE: &[(&str, &[&str])] = &[
    ("crates/endpoint", &[]),
    ("crates/textfile", &[]),
    ("crates/config", &["endpoint", "textfile"]),
    ("crates/rig", &["endpoint", "localfile", "textfile"]),
    ("crates/configurer", &["config", "rig"]),
    ("crates/phase", &[]),
    ("crates/product", &["config", "rig", "configurer", "phase"]),
    ("crates/report", &["localfile", "phase"]),
    ("crates/localfile", &["textfile"]),
    (
        "crates/backups",
        &["config", "localfile", "phase", "product", "textfile"],
    ),
    ("sim/fake-mke", &[]),
    ("sim/fleet", &["fake-mke", "winrm-host"]),
    ("sim/userland", &["fleet", "fake-mke"]),
    ("sim/winland", &["rig", "configurer", "fleet"]),
    ("sim/hosts", &["rig", "fleet", "userland", "winland"]),
    (
        "crates/cli",
        &[
            "backups",
            "localfile",
            "config",
            "rig",
            "configurer",
            "phase",
            "product",
            "report",
            "textfile",
            "fake-mke",
            "fleet",
            "hosts",
            "rehearsal",
        ],
    ),
    (
        "sim/rehearsal",
        &[
            "config",
            "configurer",
            "rig",
            "phase",
            "product",
            "report",
            "fleet",
            "hosts",
            "localfile",
        ],
    ),
    ("testing/conformance", &[]),
    ("sim/winrm-host", &[]),
    ("testing/lab", &["conformance"]),
    ("testing/lab/ucp", &["fake-mke"]),
];

/// File names that are too vague.
const VAGUE: &[&str] = &["util", "utils", "common", "helper", "helpers", "misc"];

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Returns the files that git tracks, or `None` outside a checkout.
pub(crate) fn tracked_files() -> Option<Vec<PathBuf>> {
    root().join(".git").exists().then(|| {
        // The checkout may belong to another user.
        let output = std::process::Command::new("git")
            .args(["-c", "safe.directory=*", "ls-files", "-z"])
            .current_dir(root())
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        let names = String::from_utf8(output.stdout).unwrap();
        names.split_terminator('\0').map(PathBuf::from).collect()
    })
}

/// Lists the source files of all crates. This is the fallback for source archives without git data.
fn files_of_crates() -> Vec<PathBuf> {
    let directories =
        |folder| ["src", "tests", "commands"].map(|name| Path::new(folder).join(name));
    let mut open: Vec<_> = MAY_USE
        .iter()
        .flat_map(|(folder, _)| directories(folder))
        .collect();
    let mut found = Vec::new();
    while let Some(path) = open.pop() {
        match std::fs::read_dir(root().join(&path)) {
            Ok(entries) => open.extend(entries.map(|entry| path.join(entry.unwrap().file_name()))),
            Err(_) => found.push(path),
        }
    }
    found
}

/// Returns the source files that have one of the given extensions.
fn files(extensions: &[&str]) -> BTreeMap<PathBuf, String> {
    let has_extension = |path: &PathBuf| {
        let extension = path.extension().unwrap_or_default();
        extensions.iter().any(|one| extension == *one)
    };
    // A tracked file may have been deleted.
    let read = |path| Some((std::fs::read_to_string(root().join(&path)).ok()?, path));
    let paths = tracked_files().unwrap_or_else(files_of_crates);
    let found = paths.into_iter().filter(has_extension).filter_map(read);
    let found: BTreeMap<_, _> = found.map(|(text, path)| (path, text)).collect();
    assert!(
        !found.is_empty(),
        "no file was found below {}",
        root().display()
    );
    found
}

/// Returns the lines of a source file before its test module, numbered from 1.
fn code(text: &str) -> impl Iterator<Item = (usize, &str)> {
    text.lines()
        .enumerate()
        .map(|(index, line)| (index + 1, line))
        .take_while(|(_, line)| *line != "#[cfg(test)]")
}

fn is_test(path: &Path) -> bool {
    path.components().any(|part| {
        matches!(part.as_os_str().to_str(), Some("tests" | "benches"))
            || part.as_os_str() == "tests.rs"
    })
}

#[test]
fn crates_use_only_allowed_dependencies() {
    for (name, may_use) in MAY_USE {
        let manifest = std::fs::read_to_string(root().join(name).join("Cargo.toml")).unwrap();
        let dependencies = manifest.split("[dev-dependencies]").next().unwrap();
        for (folder, _) in MAY_USE {
            let other = folder.rsplit('/').next().unwrap_or_default();
            let is_named = |line: &str| {
                line.strip_prefix(other)
                    .is_some_and(|rest| rest.starts_with(".workspace") || rest.starts_with(" = "))
            };
            let uses = dependencies.lines().any(is_named);
            assert!(
                !uses || may_use.contains(&other),
                "{name} may not use {other}"
            );
        }
    }
}

#[test]
fn modules_use_only_lower_layers() {
    for name in ["sim/fleet", "crates/product", "crates/config", "crates/cli"] {
        assert_layered(&format!("{name}/src/lib.rs"), "crate::");
    }
    assert_layered("crates/product/src/workloads/mod.rs", "crate::workloads::");
    assert_layered("crates/product/src/data/mod.rs", "crate::data::");
    assert_layered("crates/product/src/workloads/decide/mod.rs", "crate::");
    assert_layered("crates/product/src/workloads/wait/mod.rs", "crate::");
}

/// Checks the paths that start with `prefix` against the module table on a front page, which lists
/// the lowest layer first.
fn assert_layered(front_page: &str, prefix: &str) {
    let sources = Path::new(front_page).parent().unwrap();
    let page = std::fs::read_to_string(root().join(front_page)).unwrap();
    let rows = page.lines().filter_map(|line| line.strip_prefix("//! | "));
    let names = rows.filter_map(|row| row.split(" | ").next());
    let order: Vec<&str> = names
        .flat_map(|names| names.split('`').skip(1).step_by(2))
        .collect();
    let place = |name: &str| order.iter().position(|one| *one == name);
    let is_name = |one: char| one.is_alphanumeric() || one == '_';

    for (path, text) in files(&["rs"]) {
        let Ok(inner) = path.strip_prefix(sources) else {
            continue;
        };
        let own = inner.iter().next().unwrap().to_str().unwrap();
        let own = own.trim_end_matches(".rs");
        // Unit tests may use any layer, whether they are inline or in a file of their own.
        if path == Path::new(front_page) || is_test(&path) {
            continue;
        }
        let own_place = place(own).unwrap_or_else(|| panic!("{front_page} does not list `{own}`"));
        for (number, line) in code(&text).filter(|(_, line)| !line.trim().starts_with("//")) {
            for used in line.split(prefix).skip(1) {
                let (names, count) = match used.strip_prefix('{') {
                    Some(group) => (group, usize::MAX),
                    None => (used, 1),
                };
                for name in names.split(", ").take(count) {
                    let used = name.split(|one| !is_name(one)).next().unwrap();
                    assert!(
                        place(used).is_none_or(|used| used <= own_place),
                        "{}:{number}: `{own}` uses `{used}`, which is listed below it",
                        path.display()
                    );
                }
            }
        }
    }
}

#[test]
fn production_code_has_no_fixed_sleeps() {
    // These files implement polling, retries, the lock heartbeat and deadlines.
    let may_wait = [
        "crates/phase/src/wait.rs",
        "crates/phase/src/lock.rs",
        "crates/phase/src/manager.rs",
        "crates/rig/src/protocol/ssh/dial.rs",
        "crates/rig/src/retry.rs",
    ];
    for (path, text) in files(&["rs"]) {
        let shown = path.display().to_string();
        // Simulated hosts sleep in virtual time, which costs nothing.
        let is_simulated = ["sim", "crates/cli/src/simulate"]
            .iter()
            .any(|folder| path.starts_with(folder));
        let may = is_simulated || may_wait.contains(&shown.as_str());
        if is_test(&path) || path.starts_with("testing/lab") || may {
            continue;
        }
        for (number, line) in code(&text) {
            assert!(
                !line.contains("thread::sleep") && !line.contains("time::sleep("),
                "{shown}:{number}: wait for a condition instead: {line}"
            );
        }
    }
}

#[test]
fn clock_and_environment_are_injected() {
    for (path, text) in files(&["rs"]) {
        if is_test(&path) || path.starts_with("testing/lab") || path.starts_with("crates/cli") {
            continue;
        }
        for (number, line) in code(&text) {
            let reads = [
                "SystemTime::now",
                "Timestamp::now",
                "std::time::Instant",
                "env::var",
            ]
            .iter()
            .any(|word| line.contains(word));
            let shown = path.display();
            assert!(
                !reads,
                "{shown}:{number}: clock and environment are handed in: {line}"
            );
        }
    }
}

#[test]
fn files_have_specific_names_and_a_module_comment() {
    for (path, text) in files(&["rs"]) {
        let shown = path.display();
        let stem = path.file_stem().unwrap().to_str().unwrap();
        assert!(!VAGUE.contains(&stem), "{shown}: name it for what it does");
        assert!(text.starts_with("//!"), "{shown} does not say what it is");
    }
}

/// Only image phases may special-case Windows, because MKE has separate Windows images.
#[test]
fn only_image_phases_check_for_windows() {
    for (path, text) in files(&["rs"]) {
        let shown = path.display().to_string();
        if !text.contains("impl Phase<ClusterDomain>")
            || !path.starts_with("crates/product/src")
            || shown.ends_with("_images.rs")
        {
            continue;
        }
        for (number, line) in code(&text) {
            assert!(
                !line.contains("is_windows"),
                "{shown}:{number}: add a field to `configurer::Capabilities`: {line}"
            );
        }
    }
}

#[test]
fn distribution_names_appear_only_in_the_family_table() {
    let names =
        ["ubuntu", "debian", "rhel", "centos", "rocky", "sles"].map(|id| format!("\"{id}\""));
    for (path, text) in files(&["rs", "sh"]) {
        let is_concerned =
            path.starts_with("crates/configurer/src") || path.starts_with("crates/product/src");
        if !is_concerned || path.ends_with("crates/configurer/src/family.rs") {
            continue;
        }
        for (number, line) in code(&text) {
            let names_one =
                names.iter().any(|name| line.contains(name)) || line.contains("ID_LIKE=");
            assert!(
                !names_one,
                "{}:{number}: make it data of a row in crates/configurer/src/family.rs: {line}",
                path.display()
            );
        }
    }
}

/// Returns the names of the vendor's objects in a line, without flags such as `--ucp-url`.
fn vendor_names(line: &str) -> impl Iterator<Item = &str> {
    let prefixes = ["ucp-", "dtr-", "k8s_", "com.docker.ucp", "com.docker.dtr"];
    line.split(|one: char| !one.is_ascii_alphanumeric() && !"-_.".contains(one))
        .map(|word| word.trim_end_matches('.'))
        .filter(move |word| prefixes.iter().any(|prefix| word.starts_with(prefix)))
}

/// Scripts and `configurer` cannot use the constants, so they must agree with them instead.
#[test]
fn the_names_of_the_vendor_are_defined_in_one_file() {
    const NAMES: &str = "crates/product/src/tool/names.rs";
    let all = files(&["rs", "sh", "ps1"]);
    let defined =
        Vec::from_iter(code(&all[Path::new(NAMES)]).flat_map(|(_, line)| vendor_names(line)));
    let mut violations = Vec::new();
    for (path, text) in &all {
        let is_product = path.starts_with("crates/product/src");
        // The assumptions are prose for the manual.
        let is_exempt =
            is_test(path) || path.ends_with(NAMES) || path.ends_with("assumptions/table.rs");
        if is_exempt || !is_product && !path.starts_with("crates/configurer/src") {
            continue;
        }
        let can_import = is_product && path.extension().is_some_and(|one| one == "rs");
        for (number, line) in code(text).filter(|(_, line)| !line.trim().starts_with("//")) {
            let wrong = vendor_names(line).filter(|name| can_import || !defined.contains(name));
            violations.extend(wrong.map(|name| format!("{}:{number}: {name}", path.display())));
        }
    }
    assert!(
        violations.is_empty(),
        "take these from {NAMES}: {violations:#?}"
    );
}

/// A copied script would go stale when the original changes, so the recording would test old code.
#[test]
fn recordings_contain_no_copies_of_scripts() {
    let beginning = |text: &str, count| -> String {
        let lines = text.lines().filter(|line| !line.is_empty()).take(count);
        lines.map(|line| format!("{line}\n")).collect()
    };
    let (commands, scripts): (Vec<_>, Vec<_>) = files(&["sh"])
        .into_iter()
        .partition(|(path, _)| path.starts_with("testing/conformance/commands"));
    assert!(!commands.is_empty());
    for (command, text) in &commands {
        let text = beginning(text, usize::MAX);
        for (script, source) in &scripts {
            assert!(
                !text.contains(&beginning(source, 5)),
                "{}: put a line `# script: {}` in the place of the text",
                command.display(),
                script.display()
            );
        }
    }
}

/// Returns the matching lines in the code of launchpad itself, as `path:number: line`.
fn product_lines(pattern: &str, except: &[&str]) -> Vec<String> {
    let pattern = regex::Regex::new(pattern).unwrap();
    let mut found = Vec::new();
    for (path, text) in files(&["rs"]) {
        if is_test(&path) || !(path.starts_with("crates") || path.starts_with("sim/rehearsal")) {
            continue;
        }
        let lines = code(&text)
            .filter(|(_, line)| !line.trim().starts_with("//") && pattern.is_match(line));
        found.extend(lines.map(|(number, line)| format!("{}:{number}: {line}", path.display())));
    }
    found.retain(|line| !except.iter().any(|part| line.contains(part)));
    found
}

/// Returns the folders of `product` that concern only MKE.
fn mke_modules() -> Vec<String> {
    let page = std::fs::read_to_string(root().join("crates/product/src/lib.rs")).unwrap();
    let modules = page.lines().filter(|row| row.contains(" | MKE | "));
    let modules = modules.map(|row| format!("product/src/{}/", row.split('`').nth(1).unwrap()));
    modules.collect()
}

/// `Config::expect_mke` panics for `kind: swarm`.
#[test]
fn only_the_modules_for_mke_assume_that_it_is_configured() {
    let modules = mke_modules();
    // These files concern only MKE, but belong to a subject that all clusters share.
    let files = [
        "cli/src/commands/check/settings.rs",
        "cli/src/commands/client_config.rs",
        "cli/src/commands/tunnel/",
        "config/src/model/config.rs",
        "config/src/model/mke_settings.rs",
        "product/src/backup/back_up_mke.rs",
        "product/src/commands/route.rs",
        "product/src/maintenance/upgrade_mke_on_workers.rs",
        "product/src/ports/listeners.rs",
        "product/src/recovery/mke_store.rs",
        "product/src/restore/restore_mke.rs",
        "product/src/restore/validate_msr_restore.rs",
        "product/src/status/login.rs",
        "product/src/status/products.rs",
        "product/src/swarm/msr_ucp_url.rs",
    ];
    let except = Vec::from_iter(modules.iter().map(String::as_str).chain(files));

    assert_eq!(product_lines(r"expect_mke\(", &except), [""; 0]);
}

/// The calls that panic without a channel.
const NEEDS_CHANNEL: &str = r"\.expect_channel\(|\.engine_source\(|run\.installer\(";

/// Returns a pattern for each use of an exported function that makes such a call.
fn uses_that_need_a_channel() -> Vec<String> {
    let call = regex::Regex::new(NEEDS_CHANNEL).unwrap();
    let function = regex::Regex::new(r"(?ms)^pub\S* (?:async )?fn (\w+).*?^\}").unwrap();
    let mut uses = Vec::new();
    for (path, text) in files(&["rs"]) {
        let module = path.file_stem().unwrap().display();
        let exported = function.captures_iter(&text);
        let callers = exported.filter(|found| !is_test(&path) && call.is_match(&found[0]));
        uses.extend(callers.map(|found| format!(r"\b{module}::(\{{.*\b)?{}\b", &found[1])));
    }
    uses
}

/// `Config::expect_channel` panics for a plain swarm without a channel, and so do its callers.
#[test]
fn only_the_code_for_mcr_assumes_that_a_channel_is_configured() {
    let modules = mke_modules();
    // Each of these runs only with a channel, or looks for one before the call.
    let places = [
        "product/src/commands/route.rs",
        "product/src/commands/windows_checks.rs",
        "product/src/diagnosis/mod.rs",
        "product/src/engine/checks.rs",
        "product/src/engine/download_packages.rs",
        "product/src/engine/install_mcr.rs",
        "product/src/engine/install_mcr_license.rs",
        "product/src/engine/offers.rs",
        "product/src/engine/probe_sources.rs",
        "product/src/engine/repeat_probes.rs",
        "product/src/engine/restart.rs",
        "product/src/engine/uninstall_mcr.rs",
        "product/src/maintenance/prove_settings.rs",
        "product/src/maintenance/roll.rs",
        "product/src/maintenance/roll_aftermath.rs",
        "product/src/maintenance/upgrade_mcr.rs",
        "product/src/run/settings.rs",
    ];
    let except: Vec<&str> = modules.iter().map(String::as_str).chain(places).collect();
    let uses = uses_that_need_a_channel();

    let found = product_lines(&format!("{NEEDS_CHANNEL}|{}", uses.join("|")), &except);

    assert!(uses.iter().any(|it| it.contains("installer")), "{uses:?}");
    assert_eq!(found, [""; 0]);
}

#[test]
fn hints_have_no_hand_written_commands() {
    let program = cli::definition();
    let names = Vec::from_iter(program.get_subcommands().map(clap::Command::get_name)).join("|");
    let except = [
        // Help, documentation, and comments in generated files.
        "crates/cli/src/arguments",
        "after_help = ",
        "code/page.rs",
        "starter/write.rs",
        "listeners/files.rs",
        // These name a command, and do not suggest it.
        "`launchpad {}` on this cluster",
        "as a plan of `launchpad",
        // These need no flags, and `report` cannot use `config`.
        "launchpad report {id}",
        "`launchpad runs`",
    ];

    let found = product_lines(
        &format!(r#"([`"]|: |run )launchpad ({names})\b|`launchpad [{{\\]"#),
        &except,
    );

    assert!(found.is_empty(), "use `config::Suggest`: {found:#?}");
}

#[test]
fn only_sys_modules_depend_on_the_local_system() {
    let pattern = r"std::os::|\b(rustix|nix|unix|windows_permissions|winapi_util)::|net::\{?Unix|cfg.*(unix|windows|target_os)|process_group";
    let except = [
        "/src/sys",
        "crates/cli/src/real/unix/",
        "crates/cli/src/real/windows/",
        // These declare the modules that only some systems have.
        "crates/cli/src/real/mod.rs",
        "crates/cli/src/simulate/mod.rs",
        "crates/rig/src/protocol.rs",
    ];

    let found = product_lines(pattern, &except);

    assert!(found.is_empty(), "move it to `sys`: {found:#?}");
}

#[test]
fn messages_have_no_embedded_hints() {
    let renderers = [
        "crates/cli/src/error.rs",
        "crates/cli/src/world.rs",
        "crates/cli/src/arguments/help.rs",
    ];

    let found = product_lines(r"\\n  hint: |^ +hint: [a-z]+ [a-z]+ .*`", &renderers);

    assert!(
        found.is_empty(),
        "use `CliError::hint` or `say_with_hint`: {found:#?}"
    );
}

/// Commands in the documentation are pasted, too. Only the words before the first placeholder or argument are checked.
#[test]
fn suggested_commands_and_flags_exist() {
    let suggestion = r#"`launchpad ([a-z][^`"]*)"#;
    let suggestion = regex::Regex::new(suggestion).unwrap();
    let mut program = cli::definition();
    program.build();
    let (mut checked, mut wrong) = (0, Vec::new());

    let all = files(&["rs", "md"]);
    for (path, text) in all.iter().filter(|(path, _)| !is_test(path)) {
        for (number, line) in code(text) {
            for found in suggestion.captures_iter(line) {
                checked += 1;
                if let Some(word) = unknown_word(&program, &found[1]) {
                    wrong.push(format!("{}:{number}: {word}", path.display()));
                }
            }
        }
    }

    assert!(checked > 100, "{checked}");
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// Returns the first word of a command line that is neither a subcommand nor a flag of it.
fn unknown_word<'l>(mut command: &clap::Command, line: &'l str) -> Option<&'l str> {
    let is_plain = |word: &&str| word.chars().all(|c| c.is_ascii_lowercase() || c == '-');
    let mut words = line.split_whitespace().take_while(is_plain);
    words.find_map(|word| {
        if let Some(inner) = command.find_subcommand(word) {
            command = inner;
            return None;
        }
        let Some(flag) = word.strip_prefix("--").filter(|flag| !flag.is_empty()) else {
            return Some(command.is_subcommand_required_set().then_some(word));
        };
        let is_known = command.get_arguments().any(|one| {
            one.get_long() == Some(flag)
                || one.get_all_aliases().is_some_and(|all| all.contains(&flag))
        });
        (!is_known).then_some(Some(word))
    })?
}

/// Returns the words after `keyword` in the stages of `./dev check full`.
fn words_of_stages(keyword: &str) -> Vec<String> {
    let stages = std::fs::read_to_string(root().join(".ci/stages")).unwrap();
    let lines = stages.lines().map(str::trim);
    let values = lines.filter_map(|line| line.strip_prefix(keyword));
    Vec::from_iter(values.flat_map(str::split_whitespace).map(str::to_owned))
}

#[test]
fn stages_cover_only_paths_that_exist() {
    let mut paths = words_of_stages("covers ");
    assert!(!paths.is_empty());

    paths.retain(|path| !root().join(path).exists());

    assert_eq!(paths, [""; 0]);
}

#[test]
fn code_that_acts_on_hosts_selects_the_seeds_and_the_lab() {
    let text = std::fs::read_to_string(root().join(".ci/stages")).unwrap();
    let (mut stage, mut covered) = ("", Vec::new());
    for line in text.lines() {
        if let Some(prefixes) = line.strip_prefix("    covers ") {
            covered.extend(prefixes.split(' ').map(|prefix| (stage, prefix)));
        } else if !line.starts_with(' ') {
            stage = line;
        }
    }

    for name in ["backups", "configurer", "phase", "product", "rig"] {
        let sources = format!("crates/{name}/src/");
        for kind in ["seeds", "lab-"] {
            let selects = |(stage, prefix): &(&str, &str)| {
                stage.starts_with(kind) && sources.starts_with(prefix)
            };
            assert!(covered.iter().any(selects), "{sources} selects no `{kind}`");
        }
    }
}

#[test]
fn each_hard_case_of_the_lab_is_in_one_stage() {
    let cases = std::fs::read_to_string(root().join("testing/lab/src/case.rs")).unwrap();
    let name = regex::Regex::new(r#"name: "(hard/[^"]+)""#).unwrap();
    let mut cases = Vec::from_iter(name.captures_iter(&cases).map(|found| found[1].to_owned()));
    let mut staged = words_of_stages("runs ");

    staged.retain(|word| word.starts_with("hard/"));

    staged.sort();
    cases.sort();
    assert!(!cases.is_empty());
    assert_eq!(staged, cases);
}

/// The profile turns them off by default, so one in another crate would never run.
#[test]
fn crates_with_debug_assertions_enable_them() {
    let manifest = std::fs::read_to_string(root().join("Cargo.toml")).unwrap();
    for (path, text) in files(&["rs"]) {
        let name = path.iter().nth(1).unwrap().display();
        let has_assertion = ["debug_assert!", "debug_assert_", "cfg(debug_assertions"]
            .iter()
            .any(|word| text.contains(word));
        let is_enabled = manifest.contains(&format!("\n{name} = {{ debug-assertions = true }}"));
        assert!(
            !has_assertion || is_enabled || path.ends_with("tidy.rs"),
            "{}",
            path.display()
        );
    }
}
