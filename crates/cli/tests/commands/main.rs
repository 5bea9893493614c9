//! Runs whole commands in process through `cli::run`, with an injected `World` and simulated hosts.

#![cfg(feature = "fleet")]
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::expect_used,
    reason = "tests"
)]

use std::collections::BTreeMap;
use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cli::world::Capture;
use fleet::build::HostSpec;
use fleet::host::Sshd;
use fleet::{Fleet, HostId};
use insta::assert_snapshot;

use crate::harness::ran::*;
use crate::harness::shared::{shared, shared_with};
use crate::harness::site::hosts::*;
use crate::harness::site::pair::*;
use crate::harness::site::{self, EPOCH, PASSWORD};

mod access;
mod apply;
mod assumptions;
mod backup;
mod command_line;
mod configuration;
mod docs;
mod engine;
mod harness;
mod history;
mod host;
mod images;
mod kubernetes;
mod loops;
mod maintenance;
mod mke;
mod msr;
mod plain_swarm;
mod plan;
mod recordings;
mod recovery;
mod reset;
mod safety;
mod secrets;
mod simulation;
mod status;
mod swarm;
mod tidy;
mod workloads;
