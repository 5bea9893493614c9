//! `engine-control`: lets a test host outside the fleet use the engine of a simulated host as its own.
//!
//! Windows has no such program. `testing/powershell/worker` runs it with `launchpad fleet exec`.
//!
//! | arguments | effect |
//! |---|---|
//! | `start VERSION` | installs `docker.exe`, and starts an engine of this version; reads `daemon.json` from stdin |
//! | `stop` | stops the engine |
//! | `request METHOD TARGET` | sends stdin to the engine's API; prints the HTTP status on one line, then the body |

use fleet::daemon::seam;
use fleet::files::{Content, Credentials};
use fleet::windows::{DAEMON_JSON, ENGINE_PROGRAMS};

use crate::call::Call;

/// Runs the program, and returns its exit status.
pub(crate) async fn run(call: &Call, words: &[String]) -> u32 {
    let input = call.stdin.read_to_end().await.unwrap_or_default();
    let input = String::from_utf8_lossy(&input).into_owned();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let outcome = match words.as_slice() {
        ["start", version] => start(call, version, input),
        ["stop"] => {
            seam::stop(&call.fleet, call.host);
            Ok(())
        }
        ["request", method, target] => request(call, method, target, &input).await,
        _ => return call.not_simulated("engine-control", &words.join(" ")).await,
    };
    match outcome {
        Ok(()) => 0,
        Err(message) => {
            call.complain(message).await;
            1
        }
    }
}

fn start(call: &Call, version: &str, settings: String) -> Result<(), String> {
    // `fleet exec` runs only files that have an executable mode.
    let (directory, root) = (call.place(ENGINE_PROGRAMS), Credentials::root());
    call.change_files(|files, now| {
        files.make_dirs(&directory, 0o755, &root, now)?;
        let docker = Content::Program("docker".into());
        files.write(
            &format!("{directory}/docker.exe"),
            docker,
            0o755,
            &root,
            now,
        )
    })?;
    call.write(DAEMON_JSON, settings)?;
    call.windows(|windows| windows.engine = Some(version.to_owned()));
    seam::start(&call.fleet, call.host, &[])
}

async fn request(call: &Call, method: &str, target: &str, body: &str) -> Result<(), String> {
    let (status, text) = call.ask_with_long_timeout(method, target, body).await?;
    call.say(format!("{status}\n{text}")).await;
    Ok(())
}
