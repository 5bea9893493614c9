//! Archives in the formats of GNU tar and POSIX.

use fleet::files::{Archive, BadArchive, Content, Member};

#[test]
fn reads_posix_long_names() {
    const BLOCK: usize = 512;
    let record = format!("{} path={}\n", 129, "p".repeat(119));
    assert_eq!(record.len(), 129);
    let archive = Archive::new(vec![
        Member::file("x", record, 0),
        Member::file("short", "", 0),
        Member::file("end", "", 0),
    ]);
    let mut bytes = Content::Archive(archive.into()).whole().to_vec();
    bytes.truncate(4 * BLOCK);
    bytes[156] = b'x';
    // The first member has two blocks, the second one has one.
    let last = &mut bytes[3 * BLOCK..];
    last[257..265].copy_from_slice(b"ustar\x0000");
    last[345..350].copy_from_slice(b"start");

    let read = Archive::read(&bytes.into()).unwrap();

    let names: Vec<&str> = read.members().iter().map(|one| one.name.as_str()).collect();
    assert_eq!(names, ["p".repeat(119).as_str(), "start/end"]);
}

#[test]
fn archive_round_trips_regardless_of_chunking() {
    let archive = Archive::new(vec![
        Member::directory("d/", 7),
        Member::file(format!("d/{}", "n".repeat(120)), "text", 8),
        Member::file(
            "large",
            Content::Large {
                size: 3000,
                seed: 2,
            },
            9,
        ),
    ]);
    let content = Content::Archive(archive.clone().into());
    let size = archive.size() as usize;

    let whole = content.slice(0, size);
    let pieces: Vec<u8> = (0..size as u64)
        .step_by(700)
        .flat_map(|at| content.slice(at, 700).to_vec())
        .collect();

    assert_eq!((whole.len(), size % 10_240), (size, 0));
    assert_eq!(pieces, whole);
    let read = Archive::read(&Content::Bytes(whole.clone())).unwrap();
    let names: Vec<&str> = read.members().iter().map(|one| one.name.as_str()).collect();
    assert_eq!((names[0], names[1].len(), names[2]), ("d/", 122, "large"));
    assert_eq!(
        read.members()[2].content.slice(0, 3000),
        archive.members()[2].content.slice(0, 3000)
    );
    let half = Archive::read(&Content::Bytes(whole.slice(0..700)));
    assert_eq!(half, Err(BadArchive::HeaderEnd));
    let (start, problem) = Archive::read_start(&Content::Bytes(whole.slice(0..4096)));
    assert_eq!((start.members().len(), problem), (2, Some(BadArchive::End)));
    assert_eq!(
        Archive::read(&"x".repeat(600).as_str().into()),
        Err(BadArchive::Header)
    );
}
