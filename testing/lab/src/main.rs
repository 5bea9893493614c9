//! The lab of real hosts, and the test cases that run on it.
//!
//! | module | holds |
//! |---|---|
//! | `machine` | the machine that runs the lab: apt mirror, container engine |
//! | `recipe` | the lab's build artefacts, cached by a hash of their recipe |
//! | `lab` | a running lab: services, hosts, inventories, Launchpad runs, detection of leaked secrets |
//! | `case` | test cases, with assertions on the hosts and the faults that must make them fail |
//! | `recordings` | runs the commands of `testing/conformance`, and compares or records the answers |
//! | `client` | client tests: third-party tools against a running fleet |
//! | `bench` | `./dev lab bench`: times the commands beside other tools |
//! | `demo` | `./dev demo --real`: installs a swarm, and reboots it under load |
//! | `drive` | the subcommands of this binary |

#![expect(
    clippy::print_stdout,
    reason = "a driver for developers: its output is its report"
)]

mod bench;
mod cache;
mod case;
mod client;
mod command;
mod demo;
mod drive;
mod https;
mod lab;
mod machine;
mod paths;
mod progress;
mod recipe;
mod recordings;
mod registry;

use std::process::ExitCode;

use clap::Parser;

#[tokio::main]
async fn main() -> ExitCode {
    let progress = progress::Progress::new();
    match drive::run(drive::Arguments::parse(), progress).await {
        Ok(code) => code,
        Err(error) => {
            progress.say(format!("failed: {error:#}"));
            ExitCode::FAILURE
        }
    }
}
