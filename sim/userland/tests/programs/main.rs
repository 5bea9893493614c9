//! Tests the commands that users and launchpad run on simulated hosts.

#![allow(clippy::unwrap_used, reason = "tests")]

mod apt;
mod cluster;
mod coreutils;
mod dnf;
mod docker;
mod openrc;
mod openssh;
mod rpm;
mod script;
mod shell;
mod sizes;
mod status;
mod systemd;
mod testing;
mod tools;
mod zypper;
