//! Limits for input that no command has read yet.

use std::time::Duration;

use fleet::listener::backlog::{Backlog, InputChunk};

#[test]
fn who_sends_much_is_slowed_down_and_who_sends_too_much_is_thrown_out() {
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
