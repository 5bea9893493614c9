//! The lab of real hosts and the test cases that run on it.
//!
//! | module | holds |
//! |---|---|
//! | `machine` | the machine the lab runs on: tools, apt mirror, container engine |
//! | `recipe` | what a lab is made of, kept by a hash of its recipe |
//! | `lab` | a running lab: services, hosts, inventories, runs of Launchpad, the watch for secrets |
//! | `case` | test cases: what is proved, asserted from the hosts' side, and the faults that turn it red |
//! | `recordings` | runs the commands of `sim/conformance`, and compares or records the answers |
//! | `client` | client tests: other people's tools against a fleet that is up |
//! | `drive` | the commands of this binary |

#![expect(
    clippy::print_stdout,
    reason = "a driver for developers: its output is its report"
)]

mod cache;
mod case;
mod client;
mod command;
mod drive;
mod https;
mod lab;
mod machine;
mod paths;
mod recipe;
mod recordings;
mod registry;
mod talk;

use std::process::ExitCode;

use clap::Parser;

#[tokio::main]
async fn main() -> ExitCode {
    let talk = talk::Talk::new();
    match drive::run(drive::Arguments::parse(), talk).await {
        Ok(code) => code,
        Err(error) => {
            talk.say(format!("failed: {error:#}"));
            ExitCode::FAILURE
        }
    }
}
