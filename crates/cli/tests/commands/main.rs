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
mod addresses;
mod adoption;
mod apply;
mod audit;
mod backup;
mod backup_files;
mod backup_proof;
mod backup_settings;
mod basics;
mod beliefs;
mod bundle;
mod catalogue;
mod check;
mod check_cluster;
mod cleanups;
mod client_config;
mod cluster_name;
mod damaged;
mod describe;
mod diagnosis;
mod disks;
mod docs;
mod drains;
mod drills;
mod engine_29;
mod engine_storage;
mod engine_turns;
mod engine_upgrades;
mod etcd;
mod exec;
mod failed_queries;
mod failures;
mod files;
mod flags;
mod harness;
mod hints;
mod host_files;
mod images;
mod inactive_workers;
mod init;
mod install_settings;
mod installer_images;
mod kubernetes;
mod labels;
mod loops;
mod losses;
mod maintenance_hooks;
mod migrate;
mod mke4;
mod mke_certificates;
mod mke_settings;
mod msr;
mod msr_data;
mod msr_removal;
mod msr_storage;
mod names;
mod next_steps;
mod notify;
mod only;
mod outages;
mod output;
mod overridable;
mod packages;
mod pinned;
mod pipelines;
mod planted_secrets;
mod ports;
mod preconditions;
mod pruned;
mod readiness;
mod recordings;
mod recover;
mod recover_evidence;
mod registries;
mod released_state;
mod reset;
mod restarts;
mod restore;
mod restore_msr;
mod restore_removal;
mod reviewed;
mod roles;
mod roll;
mod runs;
mod saved_facts;
mod secret_files;
mod settings;
mod skip_check;
mod status;
mod sudo_password;
mod support_bundle;
mod tidy;
mod tunnel;
mod undo;
mod unread;
mod unusual;
mod upgrade;
mod upgrade_mke;
mod upgrade_preflight;
mod upgrade_recovery;
mod validate;
mod values;
mod vendor;
mod whole_stack;
mod windows;
mod winrm;
mod workloads;
