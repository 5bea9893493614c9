//! Tests `Host` against a real login shell.

use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::{Duration, Instant};

use rig::command::{Command, Effect};
use rig::files::Written;
use rig::transfer::{Fingerprint, LocalFile, TransferError, UploadTarget, Uploaded};
use rig::{CommandError, ExitStatus, Host};
use secrecy::SecretString;
use tempfile::NamedTempFile;
use tokio::sync::Mutex;

use crate::server::{DryRun, Server};

const TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) fn script(text: &str) -> Command {
    Command::script(text.to_owned(), Effect::Read).timeout(TIMEOUT)
}

pub(crate) async fn printed(host: &Host, command: Command) -> String {
    match host.run(command).await {
        Ok(output) => output.stdout_text().into_owned(),
        Err(error) => panic!("{error}: {error:?}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn passes_arguments_unchanged() {
    let server = Server::start();
    let words = ["a b", "it's", "$HOME", "`id`", "*", "", "x\ny", "€"];
    let command = Command::read("printf").arg("%s|").args(words);

    let text = printed(&server.host(), command).await;

    assert_eq!(text, words.map(|word| format!("{word}|")).concat());
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_command_reports_its_status_and_stderr() {
    let server = Server::start();
    let command = script("echo out; echo 'no such luck' >&2; exit 3");

    let error = server.host().run(command).await.unwrap_err();

    let (_, status, stderr) = error.exited().unwrap();
    assert_eq!(status, &ExitStatus::Code(3));
    assert_eq!(stderr, "no such luck\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn strips_login_shell_output_from_the_result() {
    let server = Server::with(
        "ForceCommand echo 'Welcome!'; printf 'no line end'; echo noise >&2; \
         eval \"$SSH_ORIGINAL_COMMAND\"",
    );
    let host = server.host();

    let output = host
        .run(script("echo answer; echo words >&2"))
        .await
        .unwrap();

    assert_eq!(output.stdout_text(), "answer\n");
    assert_eq!(output.stderr, "words\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn reports_a_login_shell_that_runs_no_commands() {
    let server = Server::with("ForceCommand echo 'This account is currently not available.'");

    let error = server.host().run(script("true")).await.unwrap_err();

    assert!(matches!(error, CommandError::NoShell { .. }), "{error}");
    assert!(error.to_string().contains("not available"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn handles_very_long_lines() {
    let server = Server::start();

    let text = printed(
        &server.host(),
        script("head -c 300000 /dev/zero | tr '\\0' x; echo"),
    )
    .await;

    assert_eq!(text.len(), 300_001);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn streams_a_million_lines_intact_and_in_order() {
    let server = Server::start();
    let mut seen = 0_u32;
    let mut check = |line: &str| {
        seen += 1;
        assert_eq!(line, format!("{seen} of 1000000 lines"));
    };

    let print = script("seq -f '%.0f of 1000000 lines' 1000000");
    let ended = server.host().stream(print, &mut check).await.unwrap();

    assert!(ended.status.success());
    assert_eq!(seen, 1_000_000);
}

/// Held by tests that measure this process's memory or use a lot of it.
static MEMORY: Mutex<()> = Mutex::const_new(());

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn streamed_output_does_not_grow_memory() {
    stream_in_bounded_memory(256 << 20).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "streams 1 GiB: ./dev check full large-output"]
async fn a_gigabyte_of_output_does_not_grow_memory() {
    stream_in_bounded_memory(1 << 30).await;
}

async fn stream_in_bounded_memory(size: u64) {
    let _memory = MEMORY.lock().await;
    let server = Server::start();
    let host = server.host();
    host.connect().await.unwrap();
    let before = resident_bytes();
    let mut peak = 0;
    let mut seen = 0_u64;

    let flood = script(&format!("head -c {size} /dev/zero | tr '\\0' x"))
        .timeout(TIMEOUT * 30)
        .sensitive_output();
    let mut count = |line: &str| {
        seen += line.len() as u64;
        peak = peak.max(resident_bytes());
    };
    let ended = host.stream(flood, &mut count).await.unwrap();

    assert!(ended.status.success());
    assert_eq!(seen, size);
    // SSH windows and buffers take a few MiB. The rest is headroom for allocator overhead.
    let grown = peak.saturating_sub(before);
    assert!(grown < 48 << 20, "{} MiB", grown >> 20);
}

fn resident_bytes() -> u64 {
    let text = std::fs::read_to_string("/proc/self/statm").unwrap();
    let pages: u64 = text.split(' ').nth(1).unwrap().parse().unwrap();
    pages * 4096
}

#[tokio::test(flavor = "multi_thread")]
async fn output_over_the_limit_is_an_error() {
    let _memory = MEMORY.lock().await;
    let server = Server::start();
    let flood = script("head -c 100000000 /dev/zero").sensitive_output();

    let error = server.host().run(flood).await.unwrap_err();

    assert!(
        matches!(error, CommandError::TooMuchOutput { .. }),
        "{error}"
    );
}

#[tokio::test]
async fn a_timeout_kills_the_command() {
    let server = Server::start();

    expect_kill(server.host(), server.port, Stop::Timeout, None).await;
}

#[tokio::test]
async fn cancelling_kills_the_command() {
    let server = Server::start();

    expect_kill(server.host(), server.port, Stop::Cancel, None).await;
}

#[tokio::test]
async fn a_command_is_killed_if_its_process_id_arrives_late() {
    for stop in [Stop::Timeout, Stop::Cancel, Stop::CancelAttach] {
        let (server, gate) = server_with_delayed_output();

        expect_kill(server.host(), server.port, stop, Some(gate)).await;
    }
}

/// Starts a server that runs commands immediately but withholds their output while the returned
/// file exists.
pub(crate) fn server_with_delayed_output() -> (Server, NamedTempFile) {
    let gate = NamedTempFile::new().unwrap();
    let server = Server::with(&format!(
        "ForceCommand eval \"$SSH_ORIGINAL_COMMAND\" | {{ while [ -e {} ]; do sleep 0.05; done; cat; }}",
        gate.path().display()
    ));
    (server, gate)
}

/// How a running command is stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stop {
    Timeout,
    Cancel,
    /// `Host::attach` is cancelled before it returns.
    CancelAttach,
}

/// Stops a running command, removes the `gate` file, and asserts that the process is killed. `id`
/// makes the command line unique. Requires a single-threaded runtime to advance the clock.
pub(crate) async fn expect_kill(host: Host, id: u16, stop: Stop, gate: Option<NamedTempFile>) {
    let line = format!("sleep 98{id}");
    // With a gate, the shell is not the process group leader, so only the shell receives the
    // signal.
    let prefix = if gate.is_some() { "exec " } else { "" };
    let command = script(&format!("{prefix}{line}"));
    let caller = host.clone();
    let running = tokio::spawn(async move {
        match stop {
            Stop::CancelAttach => caller.attach(command, false).await.map(drop),
            Stop::Timeout | Stop::Cancel => caller.run(command).await.map(drop),
        }
    });
    started(&line).await;

    if stop == Stop::Timeout {
        tokio::time::pause();
        tokio::time::advance(TIMEOUT).await;
        tokio::time::resume();
    } else {
        running.abort();
    }
    tokio::task::yield_now().await;
    drop(gate);
    let result = running.await;

    let is_killed = gone(&line).await;
    end(&line);
    assert!(is_killed, "{stop:?}: `{line}` still runs");
    let is_timeout = matches!(result, Ok(Err(CommandError::TimedOut { .. })));
    assert_eq!(is_timeout, stop == Stop::Timeout, "{result:?}");
}

/// Returns whether a process has this command line.
pub(crate) fn runs(line: &str) -> bool {
    let found = std::process::Command::new("pgrep")
        .args(["-f", "-x", line])
        .output();
    !found.unwrap().stdout.is_empty()
}

/// Kills the processes with this command line, which would otherwise outlive a lost connection.
pub(crate) fn end(line: &str) {
    std::process::Command::new("pkill")
        .args(["-f", "-x", line])
        .status()
        .unwrap();
}

/// Waits until a process has this command line.
pub(crate) async fn started(line: &str) {
    let started = Instant::now();
    while !runs(line) {
        assert!(started.elapsed() < TIMEOUT, "`{line}` does not start");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// Waits until no process has this command line.
async fn gone(line: &str) -> bool {
    let started = Instant::now();
    while started.elapsed() < TIMEOUT {
        if !runs(line) {
            return true;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    false
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_connection_fails_the_command_and_the_next_command_reconnects() {
    let server = Server::start();
    let host = server.host();
    let mark = format!("sleep 96{}", server.port);
    let running = {
        let host = host.clone();
        let command = Command::script(mark.clone(), Effect::Change);
        tokio::spawn(async move { host.run(command).await })
    };
    started(&mark).await;

    server.kill_sessions("-KILL");
    end(&mark);

    let error = running.await.unwrap().unwrap_err();
    assert!(error.is_connection_lost(), "{error}");
    let hint = error.hint().unwrap();
    assert!(hint.contains("run again"), "{hint}");
    assert_eq!(printed(&host, script("echo again")).await, "again\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn retries_a_read_only_command_after_a_lost_connection() {
    let server = Server::start();
    let host = server.host();
    let directory = tempfile::tempdir().unwrap();
    let seen = directory.path().join("seen");
    let mark = format!("sleep 95{}", server.port);
    // The first execution blocks for longer than any timeout.
    let text = format!(
        "if [ -e {path} ]; then echo again; else touch {path}; {mark}; fi",
        path = seen.display()
    );
    let running = {
        let host = host.clone();
        tokio::spawn(async move { printed(&host, script(&text)).await })
    };
    started(&mark).await;

    server.kill_sessions("-KILL");
    end(&mark);

    assert_eq!(running.await.unwrap(), "again\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn runs_all_commands_with_max_sessions_of_one() {
    let server = Server::with("MaxSessions 1");
    let host = server.host();

    let tasks: Vec<_> = (0..4)
        .map(|number| {
            let host = host.clone();
            tokio::spawn(async move { printed(&host, script(&format!("echo {number}"))).await })
        })
        .collect();

    for (number, task) in tasks.into_iter().enumerate() {
        assert_eq!(task.await.unwrap(), format!("{number}\n"));
    }
}

/// Regression test: a run lost its lock while thirty commands were queued for the same manager.
#[tokio::test(flavor = "multi_thread")]
async fn heartbeat_bypasses_the_session_queue() {
    let server = Server::start();
    let host = server.host();
    let directory = tempfile::tempdir().unwrap();
    let place = directory.path().display();
    let waits = format!("touch {place}/$$; until [ -e {place}/sign ]; do sleep 0.1; done");
    let waiting: Vec<_> = (0..rig::limits::SESSIONS + 4)
        .map(|_| {
            let (host, waits) = (host.clone(), script(&waits));
            tokio::spawn(async move { printed(&host, waits).await })
        })
        .collect();
    let running = || std::fs::read_dir(directory.path()).unwrap().count();
    while running() < rig::limits::SESSIONS {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }

    let gives = script(&format!("touch {place}/sign")).at_once();
    printed(&host, gives).await;

    for task in waiting {
        task.await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn secrets_never_appear_in_process_arguments() {
    let server = Server::start();
    let secret = "tr0ub4dor-and-3";
    let looks = "for p in /proc/[0-9]*; do tr '\\0' ' ' <$p/cmdline; echo; done 2>/dev/null; cat";
    let command = script(looks)
        .secret_stdin(SecretString::from(secret))
        .secret_env("TOKEN", SecretString::from("other-s3cret"));

    let text = printed(&server.host(), command).await;

    assert_eq!(text.matches(secret).count(), 1, "only as its own input");
    assert!(!text.contains("other-s3cret"));
}

#[tokio::test(flavor = "multi_thread")]
async fn uploads_round_trip_and_are_idempotent() {
    let server = Server::start();
    let host = server.host();
    let target = server.path("up/load.bin");
    let target = target.to_str().unwrap();
    let content: Vec<u8> = (0..3_000_000_u32)
        .map(|number| (number % 251) as u8)
        .collect();

    let first = upload(&host, &content, target, "0640").await;
    let second = upload(&host, &content, target, "0640").await;

    let uploaded = |written| Uploaded {
        written,
        path: target.to_owned(),
    };
    assert_eq!(first.unwrap(), uploaded(Written::Changed));
    assert_eq!(second.unwrap(), uploaded(Written::Unchanged));
    assert_eq!(std::fs::read(target).unwrap(), content);
    let mut back = Vec::new();
    let downloaded = host.files().download(target, &mut back, false).await;
    assert_eq!(back, content);
    let expected = Fingerprint::of(&mut content.as_slice()).await.unwrap();
    let downloaded = downloaded.unwrap();
    assert_eq!((downloaded.fingerprint, downloaded.mode), (expected, 0o640));
}

/// Starts a server on which the program `name` is replaced by a script. In the script, `$beside` is
/// its own directory, which contains the `used` file.
fn with_program(name: &str, text: &str) -> (Server, tempfile::TempDir) {
    let programs = tempfile::tempdir().unwrap();
    let path = programs.path().join(name);
    std::fs::write(&path, format!("#!/bin/sh\nbeside=${{0%/*}}\n{text}\n")).unwrap();
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
    let folder = programs.path().display();
    let server = Server::with(&format!(
        "ForceCommand PATH={folder}:$PATH; export PATH; eval \"$SSH_ORIGINAL_COMMAND\""
    ));
    (server, programs)
}

#[tokio::test(flavor = "multi_thread")]
async fn checksums_large_files_with_openssl_if_it_works() {
    let works = "echo >> \"$beside/used\"; sum=$(sha256sum | cut -c1-64); echo \"$sum *stdin\"";
    let fails = "echo >> \"$beside/used\"; echo 'unknown option -r' >&2; exit 1";
    // The upload and the download each run `openssl` once as a probe and once for the checksum.
    for (openssl, size, uses) in [(works, 17 << 20, 4), (fails, 17 << 20, 2), (works, 1000, 0)] {
        let (server, programs) = with_program("openssl", openssl);
        let host = server.host();
        let target = server.path("large.bin");
        let path = target.to_str().unwrap();

        // Use a sparse file, because another test measures memory usage.
        let zeros = tempfile::NamedTempFile::new().unwrap();
        zeros.as_file().set_len(size).unwrap();
        let uploaded = upload_file(&host, zeros.path(), path, "0600").await;
        let mut back = tokio::io::sink();
        let downloaded = host.files().download(path, &mut back, false).await;

        assert_eq!(uploaded.unwrap().written, Written::Changed);
        let mut sent = tokio::fs::File::from_std(zeros.into_file());
        let sent = Fingerprint::of(&mut sent).await.unwrap();
        assert_eq!(downloaded.unwrap().fingerprint, sent);
        assert_eq!(sent.size, size);
        let used = std::fs::read_to_string(programs.path().join("used")).unwrap_or_default();
        assert_eq!(used.lines().count(), uses, "{openssl}");
    }
}

/// Uploads as the login user.
pub(crate) async fn upload(
    host: &Host,
    content: &[u8],
    path: &str,
    mode: &str,
) -> Result<Uploaded, TransferError> {
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(content).unwrap();
    upload_file(host, file.path(), path, mode).await
}

async fn upload_file(
    host: &Host,
    file: &Path,
    path: &str,
    mode: &str,
) -> Result<Uploaded, TransferError> {
    let file = LocalFile::look(file).await.unwrap();
    let target = UploadTarget {
        path,
        name: "file name",
        mode,
        elevated: false,
    };
    host.files().upload(&file, &target).await
}

#[tokio::test(flavor = "multi_thread")]
async fn upload_to_a_directory_uses_the_file_name() {
    let server = Server::start();
    let host = server.host();
    let directory = server.path("some where");
    std::fs::create_dir(&directory).unwrap();
    let path = directory.to_str().unwrap();

    for (target, expected) in [
        (path.to_owned(), format!("{path}/file name")),
        (format!("{path}/new/"), format!("{path}/new/file name")),
    ] {
        let uploaded = upload(&host, b"x", &target, "0600").await;
        assert_eq!(uploaded.unwrap().path, expected);
        assert_eq!(std::fs::read(expected).unwrap(), b"x");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_upload_reports_the_remote_stderr() {
    let server = Server::start();
    let host = server.host();

    // No user can create a directory below a file.
    let error = upload(&host, &[1; 100_000], "/dev/null/nowhere/x", "0600")
        .await
        .unwrap_err();

    let TransferError::Command { source, .. } = &error else {
        panic!("{error}");
    };
    let (_, _, stderr) = source.exited().unwrap();
    assert!(stderr.contains("/dev/null/nowhere"), "{stderr}");
}

#[tokio::test(flavor = "multi_thread")]
async fn downloading_a_missing_file_or_a_directory_fails() {
    let server = Server::start();
    let host = server.host();

    for (path, word) in [("/no/such/file", "there is no"), ("/etc", "is not a file")] {
        let mut nothing = Vec::new();
        let refused = host.files().download(path, &mut nothing, false).await;
        let Err(TransferError::Command { source, .. }) = refused else {
            panic!("{path} was downloaded");
        };
        assert!(source.exited().unwrap().2.contains(word), "{source}");
        assert!(nothing.is_empty());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn corrupted_upload_leaves_the_target_unchanged() {
    // Small files are checksummed with `sha256sum`, large files with `openssl`.
    for size in [100_000, 17 << 20] {
        let (server, _programs) = with_program("cat", "exec tr z y");
        let directory = server.path("up");
        let target = directory.join("load.bin");

        let path = target.to_str().unwrap();
        let error = upload(&server.host(), &vec![b'\xaa'; size], path, "0600").await;

        assert_eq!(error.unwrap().written, Written::Changed);
        let error = upload(&server.host(), &vec![b'z'; size], path, "0600")
            .await
            .unwrap_err();
        assert!(matches!(error, TransferError::Checksum { .. }), "{error}");
        let left: Vec<_> = std::fs::read_dir(directory).unwrap().collect();
        assert_eq!(left.len(), 1);
        assert_eq!(std::fs::read(target).unwrap(), vec![b'\xaa'; size]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn upload_of_a_shrinking_file_is_cleaned_up() {
    // Make the cleanup `rm` receive the signal that terminates the upload command.
    let (server, _programs) = with_program("rm", "kill -TERM 0; exec /bin/rm \"$@\"");
    let directory = server.path("up");
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(&[1; 1000]).unwrap();
    let looked = LocalFile::look(file.path()).await.unwrap();
    file.as_file().set_len(999).unwrap();
    let path = directory.join("load.bin");
    let target = UploadTarget {
        path: path.to_str().unwrap(),
        name: "load.bin",
        mode: "0600",
        elevated: false,
    };

    let error = server.host().files().upload(&looked, &target).await;

    let error = error.unwrap_err();
    assert!(matches!(error, TransferError::Local { .. }), "{error}");
    let gone = async {
        while std::fs::read_dir(&directory).is_ok_and(|files| files.count() > 0) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), gone)
        .await
        .unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn dry_run_never_sends_modifying_commands() {
    let server = Server::start();
    let host = server.host_in(DryRun::Yes);
    let file = server.path("made");
    let make = Command::change("touch").arg(file.to_str().unwrap());

    let error = host.run(make).await.unwrap_err();

    assert!(
        matches!(error, CommandError::RefusedInDryRun { .. }),
        "{error}"
    );
    assert!(!file.exists());
    assert_eq!(printed(&host, script("echo looks")).await, "looks\n");
}
