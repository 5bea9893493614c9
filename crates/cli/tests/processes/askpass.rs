//! Tests the binary as the `SSH_ASKPASS` helper of `ssh`.

use std::io::{Read as _, Write as _};
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::process::Output;

use crate::binary;

fn ask(socket: &Path, question: &str) -> Output {
    binary::launchpad(socket.parent().unwrap())
        .arg(question)
        .env("LAUNCHPAD_ASKPASS", socket)
        .output()
        .unwrap()
}

#[test]
fn relays_the_prompt_to_the_run_and_the_reply_to_ssh() {
    let directory = tempfile::tempdir().unwrap();
    let socket = directory.path().join("ask");
    let listener = UnixListener::bind(&socket).unwrap();
    let run = std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        let mut question = String::new();
        stream.read_to_string(&mut question).unwrap();
        stream.write_all(b"=open sesame").unwrap();
        question
    });

    let output = ask(&socket, "ops@web's password: ");

    assert_eq!(run.join().unwrap(), "ops@web's password: ");
    assert!(output.status.success());
    assert_eq!(output.stdout, b"open sesame\n");
    assert_eq!(output.stderr, b"");
}

#[test]
fn fails_without_output_if_no_run_is_listening() {
    let directory = tempfile::tempdir().unwrap();

    let output = ask(&directory.path().join("nobody"), "Password: ");

    assert_eq!(output.status.code(), Some(1));
    assert_eq!(output.stdout, b"");
}
