//! Tests of individual library modules. The directory layout mirrors `src`.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "tests"
)]

mod backup;
mod bundle;
mod command;
mod controller;
mod engine;
mod fault;
mod flags;
mod image;
mod kubernetes;
mod log;
mod machine;
mod msr {
    mod status;
}
mod operation {
    mod agent;
    mod backup;
    mod certificates;
    mod identity;
    mod install;
    mod listing;
    mod serving;
    mod uninstall;
    mod upgrade;
}
mod fake_engine;
mod password;
mod state;
mod wire;
