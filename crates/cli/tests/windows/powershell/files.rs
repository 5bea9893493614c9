//! Test cases for writing, reading, removing, uploading and downloading files.

use product::facts::{FileState, PathState};
use rig::files::{FileSpec, Written};
use rig::transfer::{LocalFile, TransferError, UploadTarget, Uploaded};
use secrecy::SecretString;

use crate::powershell::worker::{SCRATCH, Worker, script};

async fn upload(worker: &Worker, content: &[u8], path: &str) -> Result<Uploaded, TransferError> {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, content).unwrap();
    let target = UploadTarget {
        path,
        name: "name.bin",
        mode: "0644",
        elevated: false,
    };
    let file = LocalFile::look(file.path()).await.unwrap();
    worker.host.files().upload(&file, &target).await
}

fn all_bytes(length: usize) -> Vec<u8> {
    (0..=255).cycle().take(length).collect()
}

pub(crate) async fn files_are_written_read_and_removed(worker: &Worker) {
    let (files, path) = (worker.host.files(), format!("{SCRATCH}\\it's [\u{e4}].txt"));
    for (text, expected) in [
        ("", Written::Changed),
        ("\u{e4}\r\n\n", Written::Changed),
        ("\u{e4}\r\n\n", Written::Unchanged),
    ] {
        let (spec, text) = (FileSpec::root(&path, "0600"), SecretString::from(text));
        assert_eq!(files.write(&spec, &text).await.unwrap(), expected);
    }
    assert_eq!(worker.read(&path).await.unwrap(), "\u{e4}\r\n\n".as_bytes());

    files.remove(&[r"C:\none", &path, SCRATCH]).await.unwrap();

    assert_eq!(worker.read(&path).await, None);
}

pub(crate) async fn files_are_uploaded_and_downloaded(worker: &Worker) {
    let (files, path) = (worker.host.files(), format!(r"{SCRATCH}\name.bin"));
    let content = all_bytes(100_000);
    for (content, to, written) in [
        (&[][..], format!(r"{SCRATCH}\"), Written::Changed),
        (&content, SCRATCH.to_owned(), Written::Changed),
        (&content, path.clone(), Written::Unchanged),
    ] {
        let uploaded = upload(worker, content, &to).await.unwrap();
        assert_eq!((uploaded.written, &uploaded.path), (written, &path));
    }

    let mut copy = Vec::new();
    files.download(&path, &mut copy, false).await.unwrap();
    assert!(copy == content);
    for name in [r"..\x.txt", "log 12:30.txt", "nul.txt"] {
        let receive = script("receive_file").args([SCRATCH, name, "0644", "0"]);
        let receive = receive.stdin("keep\n");
        worker.fails(receive, 1, "is not a valid file name").await;
    }
    for (path, told) in [
        (r"C:\none", r"there is no C:\none"),
        (SCRATCH, "is not a file"),
    ] {
        worker.fails(script("send_file").arg(path), 44, told).await;
    }
}

pub(crate) async fn configured_files_are_found_written_and_removed(worker: &Worker) {
    let (directory, files) = (format!(r"{SCRATCH}\a [b]"), worker.host.files());
    let path = format!("{directory}\\it's \u{e4}");
    let paths = [path.clone(), directory.clone(), format!(r"{path}\below")];
    let states = async |count: usize| {
        let mut found = worker.facts_with(&paths[..count]).await.files.paths;
        Vec::from_iter(
            paths[..count]
                .iter()
                .map(|path| found.remove(path).unwrap()),
        )
    };
    let spec = FileSpec {
        path: &path,
        mode: "",
        owner: "",
    };
    let remove = async || {
        let action = worker
            .platform
            .remove_empty_directories(&[&directory, r"C:\none"]);
        configurer::carry_out(&worker.host, &action).await.unwrap();
    };
    worker.write(&format!(r"{SCRATCH}\other"), "").await;
    assert_eq!(states(1).await, [PathState::Absent(1)]);

    for content in [Vec::new(), all_bytes(100_000)] {
        let sha256 = rig::hash::sha256(&content);
        files.write_bytes(&spec, &content, &sha256).await.unwrap();
        remove().await;

        let attributes = None;
        let expected = [
            PathState::File(FileState { sha256, attributes }),
            PathState::Unusable("is a directory"),
            PathState::Unusable("is below something that is not a directory"),
        ];
        assert_eq!(states(3).await, expected);
    }

    files.remove(&[&path]).await.unwrap();
    remove().await;
    assert_eq!(states(1).await, [PathState::Absent(1)]);
}

pub(crate) async fn only_partial_copies_are_removed(worker: &Worker) {
    let (files, path) = (worker.host.files(), format!(r"{SCRATCH}\key [1].pem"));
    let suffixes = [
        ("", true),
        (".launchpad-old", true),
        ("x.launchpad-42", true),
        (".launchpad-42", false),
    ];
    for (suffix, _) in suffixes {
        worker.write(&format!("{path}{suffix}"), "a").await;
    }

    files
        .remove_partial_copies(&[&path, r"C:\none\key"])
        .await
        .unwrap();

    for (suffix, stays) in suffixes {
        let content = worker.read(&format!("{path}{suffix}")).await;
        assert_eq!(content.is_some(), stays, "{suffix}");
    }
}

pub(crate) async fn corrupt_content_is_rejected(worker: &Worker) {
    let path = format!(r"{SCRATCH}\damaged");
    let write = script("write_file").args([&path, "0644", "", &rig::hash::sha256("whole")]);
    worker
        .fails(write.stdin("who"), 1, "arrived incomplete")
        .await;
    let receive = script("receive_file").args([&path, "", "0644", "5"]);
    worker
        .fails(receive.stdin("send\n"), 1, "arrived incomplete")
        .await;

    assert_eq!(worker.read(&path).await, None);
}

pub(crate) async fn input_larger_than_the_window_does_not_block(worker: &Worker) {
    let (path, text) = (
        format!(r"{SCRATCH}\large"),
        "0123456789abcdef".repeat(1 << 19),
    );

    let uploaded = upload(worker, text.as_bytes(), &path).await.unwrap();
    // The script exits without reading its input.
    let (spec, text) = (FileSpec::root(&path, "0644"), SecretString::from(text));
    let written = worker.host.files().write(&spec, &text).await.unwrap();

    assert_eq!(
        (uploaded.written, written),
        (Written::Changed, Written::Unchanged)
    );
}
