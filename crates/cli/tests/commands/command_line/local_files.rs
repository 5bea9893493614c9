//! Tests that all commands read and write local files in the same way.

use std::os::unix::fs::FileTypeExt as _;

use crate::harness::binary;
use crate::site::assert_has;
use crate::*;

/// Returns a home directory whose working directory has the given files.
fn home_with(files: &[(&str, &[u8])]) -> tempfile::TempDir {
    let home = tempfile::tempdir().unwrap();
    std::fs::create_dir(home.path().join("work")).unwrap();
    for (name, content) in files {
        std::fs::write(home.path().join("work").join(name), content).unwrap();
    }
    home
}

fn read(ran: &Ran, name: &str) -> String {
    std::fs::read_to_string(ran.home.path().join("work").join(name)).unwrap()
}

/// Returns the text as Windows programs save it.
fn windows_encodings(text: &str) -> [Vec<u8>; 2] {
    let text = format!("\u{FEFF}{}", text.replace('\n', "\r\n"));
    let wide = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    [text.into(), wide]
}

const READERS: [&str; 7] = [
    "init --user ops --inventory file",
    "rehearse --scenario file",
    "rehearse --from file",
    "apply --plan file",
    "backup --passphrase-file file",
    "client-config --merge=file",
    "plan --compatibility file",
];

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn files_saved_on_windows_are_read() {
    let hosts = installed().await;
    let saved = run(&hosts, CONFIG, "plan --out plan --facts facts").await;
    let upgrade = CONFIG.replace("stable-20.10", "stable-25.0");
    let texts = [
        "10.0.0.1\n10.0.0.2\n",
        "seed: 3\n",
        &read(&saved, "facts"),
        &read(&saved, "plan"),
        "open-sesame\n",
        "kind: Config\n",
        "channels: [20.10]\n",
    ];
    hosts.keep_command_lines();
    for (line, text) in READERS.into_iter().zip(texts) {
        for bytes in windows_encodings(text) {
            let config = if line.contains("--from") {
                &upgrade
            } else {
                CONFIG
            };

            let ran = run_in(home_with(&[("file", &bytes)]), &hosts, config, line).await;

            assert_eq!(ran.status, 0, "{line}: {}", ran.stderr);
        }
    }
    let words = hosts.command_lines().concat();
    assert!(!words.iter().any(|word| word.contains('\u{FEFF}')));
}

#[tokio::test(start_paused = true)]
async fn oversized_and_binary_files_are_refused_with_the_cause() {
    for line in READERS {
        let home = home_with(&[]);
        let file = std::fs::File::create(home.path().join("work/file")).unwrap();
        file.set_len(1 << 40).unwrap();
        assert_has(
            &run_in(home, &bare(), CONFIG, line).await.stderr,
            "larger than",
        );

        let home = home_with(&[("file", b"\x1b[2J\xff")]);
        let ran = run_in(home, &bare(), CONFIG, line).await;
        assert_has(&ran.stderr, "not valid UTF-8");
        assert!(!ran.stderr.contains('\x1b'));
    }
}

#[tokio::test(start_paused = true)]
async fn refusals_name_the_cause() {
    let other = br#"{"snapshot": 1, "cluster": "other", "mke": null, "hosts": []}"#;
    let bundle = |name: &str, content: &[u8]| {
        let mut header = tar::Header::new_gnu();
        header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
        header.set_size(content.len() as u64);
        header.set_cksum();
        let mut archive = tar::Builder::new(Vec::new());
        archive.append(&header, content).unwrap();
        archive.into_inner().unwrap()
    };
    let newer = bundle("launchpad-bundle.json", br#"{"format": 2}"#);
    let escaping = bundle("packages/a.tar", &bundle("../../tmp/escaped", b""));
    for (line, content, cause) in [
        (
            "plan --bundle file",
            &newer[..],
            "written by a newer launchpad",
        ),
        (
            "plan --bundle file",
            &escaping,
            "points outside the archive's directory",
        ),
        ("plan --bundle file", b"\x1f\x8b\x08", "it is compressed"),
        (
            "plan --bundle file",
            &b"\x1b[2J".repeat(200),
            "not a tar archive",
        ),
        (
            "apply --plan file",
            br#"{"format": 2}"#,
            "written by a newer launchpad",
        ),
        (
            "rehearse --from file",
            br#"{"snapshot": 2}"#,
            "written by a newer launchpad",
        ),
        (
            "rehearse --from file",
            br#"{"snapshot": 1, "clu"#,
            "cannot use the facts",
        ),
        ("rehearse --from file", other, "none of its hosts"),
        (
            "rehearse --scenario file",
            b"random-events: 4000000000",
            "limit is 1000",
        ),
        (
            "rehearse --scenario file",
            b"hosts: [{host: m1, processors: 4000000000}]",
            "limit is",
        ),
        (
            "backup --passphrase-file file",
            b"open-sesame \n",
            "begins or ends with a space",
        ),
    ] {
        let ran = run_in(home_with(&[("file", content)]), &bare(), CONFIG, line).await;

        assert_has(&ran.stderr, cause);
    }
}

const WRITERS: [&str; 4] = [
    "plan --out",
    "plan --facts",
    "support-bundle --output",
    "bundle --from 10.77.1.1 --out",
];

#[tokio::test(start_paused = true)]
async fn outputs_never_replace_inputs() {
    let hosts = bare();
    let config = format!("{CONFIG}    licenseFilePath: license\n");
    for writer in WRITERS {
        for output in ["launchpad.yaml", "link", "license"] {
            let home = home_with(&[("license", b"{}")]);
            std::os::unix::fs::symlink("launchpad.yaml", home.path().join("work/link")).unwrap();

            let ran = run_in(home, &hosts, &config, &format!("{writer} {output}")).await;

            assert_eq!(ran.status, 2, "{writer} {output}: {}", ran.stderr);
            assert_eq!(read(&ran, "launchpad.yaml"), config);
            assert_eq!(read(&ran, "license"), "{}");
        }
    }
    assert_eq!(
        run(&hosts, CONFIG, "plan --out a --facts ./a").await.status,
        2
    );
}

#[tokio::test(start_paused = true)]
async fn implicit_inputs_are_not_replaced() {
    for (line, input) in [
        ("plan --out", "../.ssh/known_hosts"),
        (
            "download --target 10.77.1.1 /etc/hostname",
            "launchpad.yaml",
        ),
        (
            "init --hosts a --user ops --key key --force --output",
            "key",
        ),
    ] {
        let home = home_with(&[("key", b"old")]);
        std::fs::create_dir(home.path().join(".ssh")).unwrap();
        std::fs::write(home.path().join(".ssh/known_hosts"), "old").unwrap();

        let ran = run_in(home, &bare(), CONFIG, &format!("{line} {input}")).await;

        assert_has(&ran.stderr, "also uses it for something else");
        assert!(["old", CONFIG].contains(&read(&ran, input).as_str()));
    }
}

#[tokio::test(start_paused = true)]
async fn special_files_are_never_replaced() {
    for (line, error) in [
        ("client-config --merge=socket", "not a regular file"),
        (
            "download --target 10.77.1.1 /etc/hostname socket",
            "cannot write",
        ),
    ] {
        let home = home_with(&[]);
        let socket = home.path().join("work/socket");
        std::os::unix::net::UnixListener::bind(&socket).unwrap();

        let ran = run_in(home, &installed().await, CONFIG, line).await;

        assert_has(&ran.stderr, error);
        assert!(socket.metadata().unwrap().file_type().is_socket());
    }
}

#[tokio::test(start_paused = true)]
async fn a_dash_is_standard_output() {
    for (line, key) in [("plan --out -", "format"), ("plan --facts -", "snapshot")] {
        let ran = run(&bare(), CONFIG, line).await;

        let printed: serde_json::Value = serde_json::from_str(&ran.stdout).unwrap();
        assert_eq!(printed[key], 1);
        assert!(!ran.home.path().join("work/-").exists());
    }
    let both = run(
        &bare(),
        CONFIG,
        "download --first --output json /etc/hostname -",
    )
    .await;
    let result: serde_json::Value = serde_json::from_str(&both.stdout).unwrap();
    assert_eq!(
        (both.status, result["failures"][0]["id"].as_str()),
        (2, Some("usage"))
    );
}

#[tokio::test(start_paused = true)]
async fn pipes_are_written_to_and_not_replaced() {
    for writer in &WRITERS[..3] {
        let home = home_with(&[]);
        let pipe = home.path().join("work/pipe");
        rustix::fs::mkfifoat(rustix::fs::CWD, &pipe, rustix::fs::Mode::RWXU).unwrap();
        let reader = std::thread::spawn({
            let pipe = pipe.clone();
            move || std::fs::read(pipe).unwrap()
        });

        let _ran = run_in(home, &bare(), CONFIG, &format!("{writer} pipe")).await;

        assert!(std::fs::metadata(&pipe).unwrap().file_type().is_fifo());
        assert!(reader.join().unwrap().len() > 100);
    }
}

#[tokio::test(start_paused = true)]
async fn a_failed_plan_leaves_the_old_files() {
    let home = home_with(&[("plan", b"old"), ("facts", b"old")]);
    let hosts = bare();
    hosts.host(HostId(0), |host| host.sshd = Sshd::Down);

    let ran = run_in(home, &hosts, CONFIG, "plan --out plan --facts facts").await;

    assert_eq!(ran.status, 1, "{}", ran.stderr);
    assert_eq!([read(&ran, "plan"), read(&ran, "facts")], ["old"; 2]);
    let files = std::fs::read_dir(ran.home.path().join("work")).unwrap();
    assert_eq!(files.count(), 3);
}

#[tokio::test]
async fn a_signal_ends_commands_that_wait_for_a_pipe() {
    for line in [
        "report ./pipe",
        "init --inventory pipe",
        "apply --plan pipe",
    ] {
        let home = home_with(&[]);
        let pipe = home.path().join("work/pipe");
        rustix::fs::mkfifoat(rustix::fs::CWD, &pipe, rustix::fs::Mode::RWXU).unwrap();
        // The command reads for as long as the pipe is open for writing.
        let _open = std::fs::File::options().read(true).write(true).open(pipe);
        let (send, signals) = tokio::sync::mpsc::unbounded_channel();
        send.send(2).unwrap();
        let given = Given {
            home: Some(home),
            signals: Some(signals),
            ..Given::default()
        };

        let words: Vec<&str> = line.split(' ').collect();
        let ran = run_words(&bare(), CONFIG, &words, given).await;

        assert_eq!(ran.status, 130, "{line}: {}", ran.stderr);
    }
}

#[tokio::test]
async fn a_signal_ends_the_wait_for_a_pipe_that_the_configuration_names() {
    for command in ["plan", "validate"] {
        let home = home_with(&[]);
        let pipe = home.path().join("work/pipe");
        rustix::fs::mkfifoat(rustix::fs::CWD, &pipe, rustix::fs::Mode::RWXU).unwrap();
        let _open = std::fs::File::options().read(true).write(true).open(pipe);
        let (send, signals) = tokio::sync::mpsc::unbounded_channel();
        send.send(2).unwrap();
        let given = Given {
            home: Some(home),
            signals: Some(signals),
            ..Given::default()
        };
        let config = format!("{CONFIG}    licenseFilePath: pipe\n");

        let ran = run_words(&bare(), &config, &[command], given).await;

        assert_eq!(
            (ran.status, ran.stderr.as_str()),
            (130, "error: interrupted\n")
        );
    }
}

#[tokio::test(start_paused = true)]
async fn plans_of_more_than_64_mib_are_read() {
    let hosts = installed().await;
    let saved = run(&hosts, CONFIG, "plan --out plan").await;
    let padded = read(&saved, "plan") + &" ".repeat(65 << 20);

    let home = home_with(&[("file", padded.as_bytes())]);
    let ran = run_in(home, &hosts, CONFIG, "apply --plan file").await;

    assert_eq!(ran.status, 0, "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn blank_lines_are_not_part_of_a_passphrase() {
    let hosts = installed().await;
    hosts.keep_command_lines();
    for (text, passphrase) in [
        ("first-one\n \t\n", Some("first-one")),
        ("\r\nsecond-one \r\n \r\n", Some("second-one ")),
        ("two\nlines\n", None),
    ] {
        let home = home_with(&[("file", text.as_bytes())]);

        let ran = run_in(home, &hosts, CONFIG, "backup --passphrase-file file").await;

        assert_eq!(ran.status == 0, passphrase.is_some(), "{}", ran.stderr);
        let words = hosts.command_lines().concat();
        assert!(passphrase.is_none_or(|wanted| words.iter().any(|word| word == wanted)));
    }
}

#[tokio::test(start_paused = true)]
async fn the_facts_are_kept_if_the_plan_cannot_be_written() {
    let home = home_with(&[("facts", b"old")]);
    std::os::unix::net::UnixListener::bind(home.path().join("work/socket")).unwrap();

    let ran = run_in(home, &bare(), CONFIG, "plan --facts facts --out socket").await;

    assert_has(&ran.stderr, "cannot write");
    assert!(read(&ran, "facts") == "old");
}

#[tokio::test(start_paused = true)]
async fn a_download_from_several_hosts_does_not_replace_an_input() {
    let home = home_with(&[]);
    let directory = home.path().join("work/to/10.77.1.11");
    std::fs::create_dir_all(&directory).unwrap();
    std::fs::write(directory.join("hostname"), CONFIG).unwrap();
    let line = "download --config to/10.77.1.11/hostname --all /etc/hostname to";

    let ran = run_in(home, &bare(), CONFIG, line).await;

    assert_has(&ran.stderr, "also uses it for something else");
    assert_eq!(read(&ran, "to/10.77.1.11/hostname"), CONFIG);
}

#[tokio::test(start_paused = true)]
async fn only_a_single_download_goes_to_standard_output() {
    for (flags, status, stdout) in [("--first", 0, "m1\n"), ("--all", 2, "")] {
        let ran = run(
            &bare(),
            CONFIG,
            &format!("download {flags} /etc/hostname -"),
        )
        .await;

        assert_eq!((ran.status, ran.stdout.as_str()), (status, stdout));
        assert!(!ran.home.path().join("work/-").exists());
    }
}

#[test]
fn standard_streams_are_recognised_by_any_name() {
    for is_stdout in [true, false] {
        let home = home_with(&[("log", b"earlier\n")]);
        let log = home.path().join("work/log");
        let appending = std::fs::File::options().append(true).open(&log).unwrap();
        let mut command = binary::launchpad(home.path());
        command.args("init --hosts 10.0.0.1 --user ops --force --output".split(' '));
        command.arg(&log);
        match is_stdout {
            true => command.stdout(appending),
            false => command.stderr(appending),
        };

        let output = command
            .stdin(std::process::Stdio::piped())
            .output()
            .unwrap();

        let text = std::fs::read_to_string(log).unwrap();
        assert!(
            output.status.success() && text.starts_with("earlier\n"),
            "{text}"
        );
        assert_has(&text, "address: 10.0.0.1");
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn report_stops_reading_a_pipe_at_the_limit() {
    let home = home_with(&[]);
    let pipe = home.path().join("work/pipe");
    rustix::fs::mkfifoat(rustix::fs::CWD, &pipe, rustix::fs::Mode::RWXU).unwrap();
    let writer = std::thread::spawn(move || {
        let (mut pipe, block) = (std::fs::File::create(pipe).unwrap(), vec![0; 1 << 20]);
        (0..1000).try_for_each(|_| pipe.write_all(&block))
    });

    let ran = run_in(home, &bare(), CONFIG, "report ./pipe").await;

    assert_has(&ran.stderr, "larger than the limit of 900 MiB");
    assert!(writer.join().unwrap().is_err());
}

#[tokio::test(start_paused = true)]
async fn a_signal_just_after_the_end_of_the_input_is_an_interruption() {
    for command in ["plan", "validate"] {
        let (send, signals) = tokio::sync::mpsc::unbounded_channel();
        let given = Given {
            signals: Some(signals),
            ..Given::default()
        };
        tokio::spawn(async move {
            tokio::time::sleep(Duration::from_millis(5)).await;
            send.send(2)
        });

        let ran = run_words(&bare(), "", &[command, "--config", "-"], given).await;

        assert_eq!(ran.status, 130, "{}", ran.stderr);
    }
}
