//! Terminals: line editing, and keys that send signals.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, TryRecvError, channel};
use std::task::{Context, Poll, Waker};

use fleet::process::Signal;
use fleet::terminal::{Modes, Size, Terminal};

/// Returns a terminal and a receiver for the signals that it generates.
fn terminal() -> (Arc<Terminal>, Receiver<Signal>) {
    let (sender, signals) = channel();
    let deliver = Box::new(move |signal| sender.send(signal).unwrap());
    let terminal = Terminal::new(deliver, "/dev/pts/0".to_owned(), Size::default(), None);
    (terminal, signals)
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Returns all available input, one string per read.
fn read(terminal: &Terminal) -> Vec<String> {
    let context = Context::from_waker(Waker::noop());
    let piece = || match terminal.poll_read(&context, usize::MAX) {
        Poll::Ready(piece) => Some(text(&piece.unwrap())),
        Poll::Pending => None,
    };
    std::iter::from_fn(piece).collect()
}

/// Types `bytes`. Returns the echo, and the input that a program would read.
fn typed(change: impl FnOnce(&mut Modes), bytes: &[u8]) -> (String, Vec<String>) {
    let (terminal, _signals) = terminal();
    let mut modes = terminal.modes();
    change(&mut modes);
    terminal.set_modes(modes);
    terminal.type_in(bytes);
    (text(&terminal.rest()), read(&terminal))
}

fn pieces(all: &[&str]) -> Vec<String> {
    all.iter().map(|piece| (*piece).to_owned()).collect()
}

#[test]
fn line_editing_is_applied_before_input_is_read() {
    let (shown, read) = typed(|_| {}, b"ax\x7fb c d\x17e\r");

    assert_eq!(read, pieces(&["ab c e\n"]));
    assert_eq!(shown, "ax\x08 \x08b c d\x08 \x08e\r\n");
}

#[test]
fn ctrl_d_flushes_pending_input() {
    let (_, read) = typed(|_| {}, b"ab\x04\x04");

    assert_eq!(read, pieces(&["ab", ""]));
}

#[test]
fn ctrl_u_erases_the_line_and_backspace_a_multibyte_character() {
    let (_, read) = typed(|_| {}, "abc\u{15}ü\u{7f}d\n".as_bytes());

    assert_eq!(read, pieces(&["d\n"]));
}

#[test]
fn ctrl_c_sends_sigint_and_discards_the_line() {
    let (terminal, signals) = terminal();
    terminal.type_in(b"abc");
    assert_eq!(signals.try_recv(), Err(TryRecvError::Empty));

    terminal.type_in(b"\x03");

    assert_eq!(signals.try_iter().collect::<Vec<_>>(), [Signal::INT]);
    assert_eq!(text(&terminal.rest()), "abc^C");
    terminal.type_in(b"\n");
    assert_eq!(read(&terminal), pieces(&["\n"]));
}

#[test]
fn raw_mode_passes_input_through_unchanged() {
    let raw = |modes: &mut Modes| {
        modes.icanon = false;
        modes.isig = false;
        modes.icrnl = false;
        modes.echo = false;
    };

    assert_eq!(
        typed(raw, b"a\x03\r"),
        (String::new(), pieces(&["a\x03\r"]))
    );
}
