//! Executes every Windows script with real PowerShell, and compares the results with those of
//! simulated hosts.
//!
//! Each case sends the product's commands through `rig` and reads the output with the product's
//! parsers. It runs on a simulated host and on a stand-in host (`testing/powershell`), and both must
//! give the same results. Tests that need PowerShell are ignored by default; run them with
//! `./dev powershell`.
//!
//! | module | contents |
//! |---|---|
//! | `commands`, `files`, `system`, `engine`, `docker` | the cases |
//! | `worker` | the host under test, and the runner for each kind of host |
//! | `answers` | script results, normalised for comparison |
//! | `simulated` | the simulated host, with the vendor's servers and a swarm |
//! | `stand_in` | the connection to PowerShell on this machine |
//! | `bridge` | connects the stand-in host to a simulated engine and network |
//! | `real` | the connection to a real Windows host |
//! | `syntax` | compatibility with Windows PowerShell 5.1 |
//! | `benchmark` | memory usage with large input |

mod answers;
mod benchmark;
mod bridge;
mod commands;
mod docker;
mod engine;
mod files;
mod real;
mod simulated;
mod stand_in;
mod syntax;
mod system;
mod worker;

use worker::{BARE, Case, ENGINE};

macro_rules! cases {
    ($($module:ident :: $name:ident: $setup:expr,)*) => {
        const CASES: &[Case] = &[$(Case {
            name: stringify!($name),
            setup: $setup,
            run: |worker| Box::pin($module::$name(worker)),
        }),*];

        $(
            #[test]
            #[ignore = "needs PowerShell: run `./dev powershell`"]
            fn $name() {
                let mut cases = CASES.iter();
                cases.find(|case| case.name == stringify!($name)).unwrap().execute();
            }
        )*
    };
}

cases! {
    commands::programs_and_cmdlets_report_their_status: BARE,
    commands::errors_and_warnings_are_decoded_as_text: BARE,
    commands::exit_codes_are_preserved_if_the_default_shell_is_powershell: BARE.with_power_shell(),
    commands::user_code_behaves_as_it_does_at_a_prompt: BARE.not_simulated(),
    commands::input_reaches_programs_and_user_code_unchanged: BARE.not_simulated(),
    commands::commands_exit_even_if_their_input_is_open: BARE,
    commands::a_running_command_can_be_terminated: BARE.not_simulated(),
    commands::terminating_a_missing_process_succeeds: BARE,
    files::files_are_written_read_and_removed: BARE,
    files::files_are_uploaded_and_downloaded: BARE,
    files::configured_files_are_found_written_and_removed: BARE,
    files::only_partial_copies_are_removed: BARE,
    files::corrupt_content_is_rejected: BARE,
    files::input_larger_than_the_window_does_not_block: BARE,
    system::an_administrator_is_recognised: BARE,
    system::a_non_elevated_session_cannot_change_the_host: BARE.filtered(),
    system::facts_are_gathered_on_a_host_without_an_engine: BARE.with_fixtures(),
    system::facts_reflect_the_engine_state: ENGINE.with_fixtures(),
    system::system_environment_variables_are_set_and_removed: BARE,
    system::sources_and_channels_are_probed: BARE.with_fixtures(),
    system::probes_use_the_configured_proxy: BARE.with_fixtures().not_simulated(),
    engine::the_engine_is_installed_upgraded_and_removed: BARE.with_fixtures(),
    engine::a_reboot_request_is_detected_in_the_output_of_an_old_installer: BARE.with_old_installer(),
    engine::installer_failures_are_reported: BARE.with_fixtures(),
    engine::packages_are_collected_and_installed_offline: BARE.with_fixtures(),
    engine::scripts_handle_a_missing_engine: BARE.with_fixtures(),
    engine::settings_are_checked: ENGINE,
    engine::an_engine_that_does_not_start_is_reported: ENGINE.with_fixtures(),
    engine::only_engine_data_is_removed: BARE.with_fixtures(),
    engine::removals_fail_if_a_file_is_locked: ENGINE.with_fixtures().not_simulated(),
    docker::images_are_pulled_and_tagged: ENGINE,
    docker::a_registry_login_lasts_for_one_run: ENGINE.with_fixtures(),
    docker::a_worker_joins_and_leaves_the_swarm: ENGINE.with_fixtures(),
    docker::only_mke_containers_and_volumes_are_removed: ENGINE,
    docker::prune_removes_all_containers: ENGINE.with_fixtures(),
    docker::diagnostics_include_mke_container_logs: ENGINE,
}

/// Scripts that always exit with status 0.
const NEVER_FAIL: &[&str] = &[
    "detect_privilege",
    "discover",
    "end_process",
    "look_at_access",
    "probe_sources",
    "read_boot",
    "read_channel",
    "show_state",
];

/// Scripts that fail only if a file is locked. Simulated hosts have no locks, so
/// `removals_fail_if_a_file_is_locked` covers these scripts under real PowerShell.
const FAILURE_NOT_SIMULATED: &[&str] = &[
    "prune_engine",
    "remove_empty_directories",
    "remove_engine_data",
    "remove_own_path",
    "remove_partial_copies",
    "remove_paths",
];

/// Measures coverage on simulated hosts. Real PowerShell must give the same results in each case.
#[test]
fn cases_cover_success_and_failure_of_every_script() {
    let cases = CASES.iter().filter(|case| case.setup.is_simulated);
    let answers: Vec<_> = cases.flat_map(Case::simulate).collect();

    let mut missing = Vec::new();
    // `start` is the wrapper that runs all other scripts.
    for script in configurer::windows::scripts().filter(|script| script.name != "start") {
        let name = script.name;
        let of_script = || answers.iter().filter(|answer| answer.script == name);
        if name != "report_status" && !of_script().any(|answer| answer.status == 0) {
            missing.push(format!("{name} never succeeds"));
        }
        let can_fail = !NEVER_FAIL.contains(&name) && !FAILURE_NOT_SIMULATED.contains(&name);
        if can_fail && !of_script().any(|answer| answer.status != 0) {
            missing.push(format!("{name} never fails"));
        }
    }
    assert_eq!(missing, [""; 0]);
}
