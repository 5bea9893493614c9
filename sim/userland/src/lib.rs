//! The software of simulated hosts: a POSIX shell, and the programs that launchpad, its users and
//! other tools call.
//!
//! Commands are parsed and executed, never matched by their text. Unsupported operations fail with
//! a distinct error and are recorded ([`Fleet::not_simulated`]). The software of Windows hosts is
//! in the `winland` crate.

mod program;
pub mod script;
mod shell;
pub mod sizes;

use std::sync::Arc;
use std::time::Duration;

use fleet::handle::{Launch, Userland};
use fleet::host::Init;
use fleet::process::{Control, Pid, ProcessExit};
use fleet::{Fleet, HostId};
use futures_util::future::BoxFuture;

use program::Invocation;
use program::coreutils::{self, Coreutils};

/// Simulated time to create a process and load a program.
const START: Duration = Duration::from_millis(1);

/// Returns the names of all programs.
pub fn programs() -> impl Iterator<Item = &'static str> {
    program::names()
}

/// The shell and the programs of this crate.
#[derive(Debug)]
pub struct Posix;

impl Userland for Posix {
    fn run(
        &self,
        launch: Launch,
        image: String,
        pid: Pid,
        control: Arc<Control>,
    ) -> BoxFuture<'static, (ProcessExit, Duration)> {
        Box::pin(async move { run(launch, &image, pid, control).await })
    }

    fn boot<'a>(&'a self, fleet: &'a Fleet, host: HostId) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            match fleet.host(host, |host| host.init) {
                Init::Systemd => program::systemctl::boot(fleet, host).await,
                Init::OpenRc => program::openrc::boot(fleet, host).await,
                Init::Windows => {}
            }
        })
    }

    fn kill_engine<'a>(&'a self, fleet: &'a Fleet, host: HostId) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            match fleet.host(host, |host| host.init) {
                Init::Systemd => program::systemctl::kill_engine(fleet, host).await,
                Init::OpenRc => program::openrc::kill_engine(fleet, host),
                Init::Windows => {}
            }
        })
    }
}

async fn run(
    launch: Launch,
    image: &str,
    pid: Pid,
    control: Arc<Control>,
) -> (ProcessExit, Duration) {
    let (coreutils, program) = Coreutils::of(image);
    let mut arguments = launch.arguments.into_iter();
    let mut invocation = Invocation {
        coreutils,
        name: arguments.next().unwrap_or_default(),
        arguments: arguments.collect(),
        fleet: launch.fleet.clone(),
        host: launch.host,
        pid,
        parent: launch.parent,
        session: launch.session,
        control,
        environment: launch.environment,
        directory: launch.directory,
        credentials: launch.credentials,
        umask: launch.umask,
        stdin: launch.stdin,
        stdout: launch.stdout,
        stderr: launch.stderr,
        owed: START,
        printed: Vec::new(),
        is_on_terminal: false,
        has_failed_to_write: false,
        ignores_failed_writes: false,
    };
    launch.fleet.host(launch.host, |host| {
        let (name, arguments) = (&invocation.name, &invocation.arguments);
        host.processes.set_command(pid, name, arguments);
    });
    if coreutils == Coreutils::Uutils {
        program.clone_into(&mut invocation.name);
    }
    let answered = coreutils::answer_first(&mut invocation)
        .or_else(|| program::damage::answer(&mut invocation, program));
    let status = match program::find(program) {
        Some(program) => match answered {
            Some(status) => status,
            None => (program.run)(&mut invocation).await,
        },
        None if invocation.is_taken_for_done() => 0,
        None => invocation.not_simulated("the program"),
    };
    invocation.flush().await;
    let status = match invocation.has_failed_to_write {
        true if status == 0 && !invocation.ignores_failed_writes => 1,
        _ => status,
    };
    (ProcessExit::Code(status), invocation.owed)
}
