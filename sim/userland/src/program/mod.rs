//! The registry of simulated programs.
//!
//! A host can only run a program if it has an executable file whose content is a
//! [`Content::Program`](fleet::files::Content) with that name. For example, `command -v docker` finds nothing
//! until the package is installed.

mod account;
mod activate;
mod apt;
mod archive;
mod attribute;
mod awk;
mod busybox;
pub(crate) mod clock;
pub(crate) mod coreutils;
mod ctr;
mod curl;
pub(crate) mod damage;
mod dd;
mod digest;
mod dnf;
mod docker;
mod dockerd;
mod dpkg;
mod expr;
mod file;
mod find;
mod firewall;
pub(crate) mod gpg;
mod grep;
mod host_access;
mod identity;
mod install;
mod invocation;
mod journalctl;
mod jq;
mod lines;
mod link;
mod list;
mod machine;
pub(crate) mod mode;
pub(crate) mod net;
pub(crate) mod openrc;
mod openssh;
pub(crate) mod options;
mod output;
mod passwd;
mod path;
pub(crate) mod power;
mod privilege;
mod processes;
pub(crate) mod rpm;
mod run;
mod scp;
mod sed;
pub(crate) mod selinux;
mod seq;
mod sftp;
mod socat;
mod sockets;
mod status;
mod subscription;
mod sudo;
mod system;
pub(crate) mod systemctl;
mod terminal;
mod text;
pub(crate) mod time;
mod wc;
mod zypper;

use futures_util::future::BoxFuture;

pub(crate) use invocation::{Invocation, SLEEP_THRESHOLD};

pub(crate) struct Program {
    /// The file name of the executable.
    pub(crate) name: &'static str,
    /// Runs the program and returns its exit status.
    pub(crate) run: for<'a> fn(&'a mut Invocation) -> BoxFuture<'a, u8>,
}

const TABLES: &[&[Program]] = &[
    crate::shell::PROGRAMS,
    output::PROGRAMS,
    apt::PROGRAMS,
    ctr::PROGRAMS,
    curl::PROGRAMS,
    socat::PROGRAMS,
    dd::PROGRAMS,
    dnf::PROGRAMS,
    docker::PROGRAMS,
    dockerd::PROGRAMS,
    dpkg::PROGRAMS,
    gpg::PROGRAMS,
    journalctl::PROGRAMS,
    jq::PROGRAMS,
    net::PROGRAMS,
    firewall::PROGRAMS,
    selinux::PROGRAMS,
    seq::PROGRAMS,
    sockets::PROGRAMS,
    subscription::PROGRAMS,
    sudo::PROGRAMS,
    openrc::PROGRAMS,
    openssh::PROGRAMS,
    power::PROGRAMS,
    privilege::PROGRAMS,
    rpm::PROGRAMS,
    systemctl::PROGRAMS,
    account::PROGRAMS,
    activate::PROGRAMS,
    archive::PROGRAMS,
    attribute::PROGRAMS,
    awk::PROGRAMS,
    busybox::PROGRAMS,
    digest::PROGRAMS,
    expr::PROGRAMS,
    file::PROGRAMS,
    find::PROGRAMS,
    grep::PROGRAMS,
    identity::PROGRAMS,
    install::PROGRAMS,
    lines::PROGRAMS,
    link::PROGRAMS,
    list::PROGRAMS,
    machine::PROGRAMS,
    passwd::PROGRAMS,
    path::PROGRAMS,
    processes::PROGRAMS,
    run::PROGRAMS,
    scp::PROGRAMS,
    sed::PROGRAMS,
    sftp::PROGRAMS,
    status::PROGRAMS,
    system::PROGRAMS,
    terminal::PROGRAMS,
    text::PROGRAMS,
    time::PROGRAMS,
    wc::PROGRAMS,
    zypper::PROGRAMS,
];

/// Looks up a program by name.
pub(crate) fn find(name: &str) -> Option<&'static Program> {
    TABLES
        .iter()
        .flat_map(|table| table.iter())
        .find(|program| program.name == name)
}

/// Returns whether a service manager can run `image` as a simulated process. `sshd` is excluded, because the
/// fleet itself accepts SSH connections.
pub(crate) fn is_known(image: &str) -> bool {
    image != "sshd" && find(coreutils::Coreutils::of(image).1).is_some()
}

pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    TABLES
        .iter()
        .flat_map(|table| table.iter())
        .map(|program| program.name)
}
