//! Test cases for user-supplied commands: `exec` and hooks.

use rig::{Command, Effect};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, BufReader};

use crate::powershell::worker::{Worker, script};

fn text(text: &str) -> Command {
    Command::raw(text, Effect::Change)
}

fn words(words: &[&str]) -> Command {
    Command::words(words.iter().copied(), Effect::Change)
}

pub(crate) async fn programs_and_cmdlets_report_their_status(worker: &Worker) {
    assert_eq!(worker.ok(words(&["hostname"])).await.lines().count(), 1);
    let printed = worker.ok(words(&["Write-Output", "$x \u{e4}"])).await;
    assert_eq!(printed, "$x \u{e4}\n");
    let missing = Command::read("no-such-program");
    worker.fails(missing, 9009, "there is no program").await;
    worker.fails(words(&["no-such"]), 1, "not recognized").await;
}

pub(crate) async fn errors_and_warnings_are_decoded_as_text(worker: &Worker) {
    let missing = r"Get-Content C:\none";
    worker.fails(text(missing), 1, "Cannot find path").await;
    let then_success = text(&format!("{missing}; Write-Output after"));
    worker.fails(then_success, 0, "Cannot find path").await;
    for warning in [
        text("Write-Warning careful"),
        words(&["Write-Warning", "careful"]),
    ] {
        worker.fails(warning, 0, "WARNING: careful").await;
    }
}

pub(crate) async fn exit_codes_are_preserved_if_the_default_shell_is_powershell(worker: &Worker) {
    assert_eq!(worker.read(r"C:\none").await, None);
    worker.fails(text("exit 3010"), 3010, "").await;
    assert_eq!(worker.ok(text("Write-Output fine")).await, "fine\n");
}

pub(crate) async fn user_code_behaves_as_it_does_at_a_prompt(worker: &Worker) {
    assert_eq!(
        worker.ok(text("if (1) { return 'early' }")).await,
        "early\n"
    );
    assert_eq!(worker.ok(text("no-such; 'after'")).await, "after\n");
    let throws = text("Write-Warning first; throw 'second'; exit 0");
    worker.fails(throws, 1, "WARNING: first").await;
    worker.fails(text("if ("), 1, "Missing closing").await;
    worker
        .fails(text("findstr.exe x C:\\none"), 1, "none")
        .await;
}

pub(crate) async fn input_reaches_programs_and_user_code_unchanged(worker: &Worker) {
    let echo = Command::read("findstr.exe").arg("^").stdin("one\r\n");
    assert_eq!(worker.ok(echo).await, "one\n");
    for (input, lines) in [
        ("", ""),
        ("\u{e4}", "[\u{e4}]\n"),
        ("a\r\n\nb\n", "[a]\n[]\n[b]\n"),
    ] {
        let bracket = text("$input | ForEach-Object { \"[$_]\" }").stdin(input);
        assert_eq!(worker.ok(bracket).await, lines);
    }
}

pub(crate) async fn commands_exit_even_if_their_input_is_open(worker: &Worker) {
    for (command, status) in [
        (words(&["hostname"]), 0),
        (words(&["Get-Content", r"C:\none"]), 1),
        (Command::read("no-such-program"), 9009),
    ] {
        let mut attached = worker.host.attach(command, true).await.unwrap();
        let (mut output, mut errors) = (String::new(), String::new());

        let read = tokio::try_join!(
            attached.stdout.read_to_string(&mut output),
            attached.stderr.read_to_string(&mut errors),
        );

        read.unwrap();
        assert_eq!(attached.ending.wait().await.unwrap().code(), Some(status));
        assert_eq!(errors.is_empty(), status == 0, "{errors}");
    }
}

pub(crate) async fn a_running_command_can_be_terminated(worker: &Worker) {
    let forever = text("[Console]::WriteLine($PID); [Threading.Thread]::Sleep(-1)");
    let mut attached = worker.host.attach(forever, false).await.unwrap();
    let mut lines = BufReader::new(attached.stdout).lines();
    let id = lines.next_line().await.unwrap().unwrap();

    worker.ok(script("end_process").arg(id)).await;

    assert_eq!(lines.next_line().await.unwrap(), None);
    assert!(!attached.ending.wait().await.unwrap().success());
}

pub(crate) async fn terminating_a_missing_process_succeeds(worker: &Worker) {
    // This PID cannot exist: Windows PIDs are multiples of 4, and Linux PIDs are smaller.
    assert_eq!(worker.ok(script("end_process").arg("99999999")).await, "");
}
