//! Pipes between processes.

use fleet::pipe::{self, WriteError};
use fleet::stream::pipe;

#[tokio::test]
async fn a_reader_sees_the_end_when_the_last_writer_is_gone() {
    let (writer, reader) = pipe();
    let other = writer.clone();
    writer.write(b"ab").await.unwrap();
    drop(writer);
    other.write(b"c").await.unwrap();
    drop(other);

    assert_eq!(reader.read_to_end().await.unwrap(), b"abc");
}

#[tokio::test]
async fn a_writer_waits_for_room_and_is_refused_without_a_reader() {
    let (writer, reader) = pipe();
    let many = vec![b'x'; pipe::CAPACITY * 3];
    let write = tokio::spawn(async move { writer.write(&many).await });

    assert_eq!(reader.read(10).await.unwrap().len(), 10);
    drop(reader);

    assert_eq!(write.await.unwrap(), Err(WriteError::Broken));
}

#[tokio::test]
async fn a_line_is_taken_and_no_more() {
    let (writer, reader) = pipe();
    writer.write(b"a\nb").await.unwrap();
    drop(writer);

    assert_eq!(reader.read_line().await.unwrap(), b"a\n");
    assert_eq!(reader.read_line().await.unwrap(), b"b");
    assert_eq!(reader.read_line().await.unwrap(), b"");
}
