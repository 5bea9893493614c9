//! Executes every script for Windows hosts with real PowerShell, and compares simulated hosts with the result.
//!
//! Each case sends the product's own commands through `rig`, and reads the output with the product's own parsers. It runs
//! on a simulated host and on a stand-in host (`sim/powershell`); the answers of both must be the same. Tests that need
//! PowerShell are ignored by default: `./dev powershell` runs them.
//!
//! | module | holds |
//! |---|---|
//! | `commands`, `files`, `system`, `engine`, `docker` | the cases |
//! | `worker` | the host of a case, and how a case runs on each kind of host |
//! | `answers` | what scripts have answered, in a form that can be compared |
//! | `simulated` | the simulated host, with the vendor's servers and a swarm |
//! | `stand_in` | the connection to PowerShell on this machine |
//! | `bridge` | the engine and the network of the stand-in host, which are those of a simulated host |
//! | `real` | the connection to a real Windows host |
//! | `syntax` | what Windows PowerShell 5.1 does not accept |
//! | `benchmark` | the memory that large input costs |

#![cfg(feature = "fleet")]
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::expect_used,
    clippy::print_stderr,
    reason = "tests"
)]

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
    commands::errors_and_warnings_arrive_as_text: BARE,
    commands::statuses_survive_power_shell_as_the_default_shell: BARE.with_power_shell(),
    commands::text_behaves_as_it_does_at_a_prompt: BARE.not_simulated(),
    commands::input_reaches_programs_and_text_unchanged: BARE.not_simulated(),
    commands::commands_end_although_their_input_is_open: BARE,
    commands::a_running_command_can_be_ended: BARE.not_simulated(),
    commands::ending_a_missing_process_is_no_error: BARE,
    files::files_are_written_read_and_removed: BARE,
    files::files_are_uploaded_and_downloaded: BARE,
    files::damaged_content_is_refused: BARE,
    files::input_larger_than_the_window_arrives_or_is_ignored: BARE,
    system::an_administrator_is_recognised: BARE,
    system::a_filtered_session_changes_nothing: BARE.filtered(),
    system::facts_of_a_bare_host_are_read: BARE.with_fixtures(),
    system::facts_follow_the_state_of_the_engine: ENGINE.with_fixtures(),
    system::variables_of_the_machine_are_set_and_removed: BARE,
    system::sources_and_channels_are_probed: BARE.with_fixtures(),
    system::the_proxy_of_the_environment_is_used: BARE.with_fixtures().not_simulated(),
    engine::the_engine_is_installed_upgraded_and_removed: BARE.with_fixtures(),
    engine::an_old_installer_asks_for_a_reboot_in_words: BARE.with_old_installer(),
    engine::failures_of_the_installer_are_reported: BARE.with_fixtures(),
    engine::packages_are_collected_and_installed_offline: BARE.with_fixtures(),
    engine::a_host_without_an_engine_answers: BARE.with_fixtures(),
    engine::settings_are_checked: ENGINE,
    engine::an_engine_that_does_not_start_is_reported: ENGINE.with_fixtures(),
    engine::only_data_of_the_engine_is_removed: BARE.with_fixtures(),
    docker::images_are_pulled_and_tagged: ENGINE,
    docker::a_registry_login_lasts_for_one_run: ENGINE.with_fixtures(),
    docker::a_worker_joins_and_leaves_the_swarm: ENGINE.with_fixtures(),
    docker::only_containers_and_volumes_of_mke_are_removed: ENGINE,
    docker::prune_removes_all_containers: ENGINE.with_fixtures(),
    docker::the_state_has_the_logs_of_mke: ENGINE,
}

/// Scripts that report every outcome with status 0.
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

/// Scripts that fail only if a file is locked or an engine is damaged, which neither kind of host can imitate.
const FAILURE_NOT_IMITATED: &[&str] = &[
    "prune_engine",
    "remove_engine_data",
    "remove_own_path",
    "remove_paths",
];

/// The cases require that real PowerShell gives the same answers, so this also shows what it executes.
#[test]
fn every_script_succeeds_and_fails_in_some_case() {
    let cases = CASES.iter().filter(|case| case.setup.is_simulated);
    let answers: Vec<_> = cases.flat_map(Case::simulate).collect();

    let mut missing = Vec::new();
    // `start` runs all others.
    for script in configurer::windows::scripts().filter(|script| script.name != "start") {
        let name = script.name;
        let of_script = || answers.iter().filter(|answer| answer.script == name);
        if name != "report_status" && !of_script().any(|answer| answer.status == 0) {
            missing.push(format!("{name} never succeeds"));
        }
        let can_fail = !NEVER_FAIL.contains(&name) && !FAILURE_NOT_IMITATED.contains(&name);
        if can_fail && !of_script().any(|answer| answer.status != 0) {
            missing.push(format!("{name} never fails"));
        }
    }
    assert_eq!(missing, [""; 0]);
}
