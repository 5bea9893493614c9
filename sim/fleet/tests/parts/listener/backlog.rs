//! Limits for input that no command has read yet.

use std::time::Duration;

use fleet::listener::backlog::{Backlog, InputChunk};

#[test]
fn backlog_throttles_input_and_rejects_it_over_the_limit() {
    let backlog = Backlog::default();
    let data = vec![0; 1 << 20];

    let mut kept: Vec<InputChunk> = (0..4).filter_map(|_| backlog.keep(&data)).collect();
    assert_eq!(backlog.pause(), Some(Duration::from_millis(2)));
    kept.pop();
    assert_eq!(backlog.pause(), None);
    kept.extend((0..300).map_while(|_| backlog.keep(&data)));
    assert_eq!(kept.len(), 256);
    drop(kept);
    assert_eq!(backlog.pause(), None);
}
