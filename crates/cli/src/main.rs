//! The `launchpad` binary: runs the command line in the real process environment.

mod real;

use std::ffi::OsString;
use std::process::ExitCode;

fn main() -> ExitCode {
    if let Some(status) = real::run_as_askpass() {
        return status;
    }
    real::prepare_process();
    let runtime = match tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
    {
        Ok(runtime) => runtime,
        Err(error) => return real::startup_error("cannot start", &error),
    };
    let terminal = real::Terminal::default();
    let status = runtime.block_on(async {
        match real::world(&terminal) {
            Ok(world) => {
                // Run on a worker thread, so that wakeups need no thread switch. The difference is
                // noticeable with a thousand hosts.
                let arguments: Vec<OsString> = std::env::args_os().collect();
                let running = tokio::spawn(cli::run(world, arguments));
                match running.await {
                    Ok(status) => ExitCode::from(status),
                    Err(panicked) => std::panic::resume_unwind(panicked.into_panic()),
                }
            }
            Err(error) => real::startup_error("cannot handle signals", &error),
        }
    });
    terminal.restore();
    // Threads that read stdin or the terminal may be blocked in the kernel, so do not join them.
    runtime.shutdown_background();
    status
}
