//! Pipes between processes.

use fleet::pipe::{self, WriteError};
use fleet::stream::pipe;

#[tokio::test]
async fn reader_gets_eof_after_the_last_writer_is_dropped() {
    let (writer, reader) = pipe();
    let other = writer.clone();
    writer.write(b"ab").await.unwrap();
    drop(writer);
    other.write(b"c").await.unwrap();
    drop(other);

    assert_eq!(reader.read_to_end().await.unwrap(), b"abc");
}

#[tokio::test]
async fn write_blocks_on_a_full_pipe_and_fails_without_a_reader() {
    let (writer, reader) = pipe();
    let many = vec![b'x'; pipe::CAPACITY * 3];
    let write = tokio::spawn(async move { writer.write(&many).await });

    assert_eq!(reader.read(10).await.unwrap().len(), 10);
    drop(reader);

    assert_eq!(write.await.unwrap(), Err(WriteError::Broken));
}

#[tokio::test]
async fn read_line_consumes_exactly_one_line() {
    let (writer, reader) = pipe();
    writer.write(b"a\nb").await.unwrap();
    drop(writer);

    assert_eq!(reader.read_line().await.unwrap(), b"a\n");
    assert_eq!(reader.read_line().await.unwrap(), b"b");
    assert_eq!(reader.read_line().await.unwrap(), b"");
}
