//! Interactive commands. WinRM has no terminals, so launchpad echoes and edits the input itself, and sends complete lines.

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex, empty};
use tokio::sync::mpsc;

use crate::command::power_shell::plain_errors;
use crate::connection::Process;

/// How much is read at a time, and waits at most.
const PIECE: usize = 16 << 10;

/// What follows from a key.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Typed {
    /// This is shown.
    Shown(Vec<u8>),
    /// This line goes to the command.
    Line(Vec<u8>),
    /// The command is interrupted.
    Interrupt,
    /// The input is over.
    End,
}

/// The line that is being typed.
#[derive(Debug, Default)]
struct Editor {
    line: Vec<u8>,
    /// The number of bytes received of an escape sequence (arrow keys).
    escape: usize,
}

impl Editor {
    /// Takes a byte from a terminal in raw mode.
    fn take(&mut self, byte: u8) -> Vec<Typed> {
        if self.escape > 0 {
            let is_over = self.escape > 1 && (0x40..0x7f).contains(&byte);
            self.escape = if is_over { 0 } else { self.escape + 1 };
            return Vec::new();
        }
        match byte {
            b'\r' | b'\n' => {
                let mut line = std::mem::take(&mut self.line);
                line.extend_from_slice(b"\r\n");
                vec![Typed::Shown(b"\r\n".to_vec()), Typed::Line(line)]
            }
            // Ctrl-C.
            0x03 => {
                self.line.clear();
                vec![Typed::Shown(b"^C\r\n".to_vec()), Typed::Interrupt]
            }
            // Ctrl-D, and Ctrl-Z, which means the same on Windows.
            0x04 | 0x1a if self.line.is_empty() => vec![Typed::End],
            0x08 | 0x7f => match self.erase() {
                true => vec![Typed::Shown(b"\x08 \x08".to_vec())],
                false => Vec::new(),
            },
            0x1b => {
                self.escape = 1;
                Vec::new()
            }
            0..0x20 => Vec::new(),
            _ => {
                self.line.push(byte);
                vec![Typed::Shown(vec![byte])]
            }
        }
    }

    /// Removes the last character; returns whether there was one.
    fn erase(&mut self) -> bool {
        let is_start = |byte: &u8| byte & 0xc0 != 0x80;
        let start = self.line.iter().rposition(is_start);
        self.line.truncate(start.unwrap_or(0));
        start.is_some()
    }
}

/// Gives a command a terminal; `interrupt` takes Ctrl-C to it.
pub(super) fn attend(process: Process, interrupt: mpsc::Sender<()>) -> Process {
    let (stdin, typed) = duplex(PIECE);
    let (shown, stdout) = duplex(PIECE);
    let Process {
        stdin: input,
        stdout: output,
        stderr: errors,
        exit,
    } = process;
    let errors = plain_errors(errors);
    tokio::spawn(async move {
        // The terminal may have been closed.
        let _ = converse(typed, shown, (input, output, errors), interrupt).await;
    });
    Process {
        stdin: Box::new(stdin),
        stdout: Box::new(stdout),
        stderr: Box::new(empty()),
        exit,
    }
}

type Streams = (
    Box<dyn tokio::io::AsyncWrite + Send + Unpin>,
    Box<dyn tokio::io::AsyncRead + Send + Unpin>,
    Box<dyn tokio::io::AsyncRead + Send + Unpin>,
);

async fn converse(
    mut typed: DuplexStream,
    mut shown: DuplexStream,
    (input, mut output, mut errors): Streams,
    interrupt: mpsc::Sender<()>,
) -> std::io::Result<()> {
    let mut input = Some(input);
    let mut editor = Editor::default();
    let (mut keys, mut out, mut err) = ([0; 256], vec![0; PIECE], vec![0; PIECE]);
    let (mut has_output, mut has_errors) = (true, true);
    while has_output || has_errors {
        tokio::select! {
            length = typed.read(&mut keys), if input.is_some() => {
                let length = length?;
                if length == 0 {
                    input = None;
                }
                for byte in &keys[..length] {
                    for one in editor.take(*byte) {
                        match (one, &mut input) {
                            (Typed::Shown(text), _) => shown.write_all(&text).await?,
                            (Typed::Line(line), Some(input)) => input.write_all(&line).await?,
                            // If one is already pending, it is enough.
                            (Typed::Interrupt, _) => drop(interrupt.try_send(())),
                            (Typed::End, _) => input = None,
                            (Typed::Line(_), None) => {}
                        }
                    }
                }
            }
            length = output.read(&mut out), if has_output => {
                let length = length?;
                has_output = length > 0;
                shown.write_all(&with_returns(&out[..length])).await?;
            }
            length = errors.read(&mut err), if has_errors => {
                let length = length?;
                has_errors = length > 0;
                shown.write_all(&with_returns(&err[..length])).await?;
            }
        }
    }
    Ok(())
}

/// Converts `\n` to `\r\n`, which a terminal in raw mode needs.
fn with_returns(text: &[u8]) -> Vec<u8> {
    let mut shown = Vec::with_capacity(text.len());
    for byte in text {
        if *byte == b'\n' && shown.last() != Some(&b'\r') {
            shown.push(b'\r');
        }
        shown.push(*byte);
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    fn type_in(keys: &str) -> (String, Vec<Typed>) {
        let mut editor = Editor::default();
        let (mut shown, mut others) = (Vec::new(), Vec::new());
        for typed in keys.bytes().flat_map(|byte| editor.take(byte)) {
            match typed {
                Typed::Shown(text) => shown.extend(text),
                other => others.push(other),
            }
        }
        (String::from_utf8(shown).unwrap(), others)
    }

    #[test]
    fn lines_are_corrected_before_they_are_sent() {
        let (shown, others) = type_in("d\u{e9}x\x7f\x7fir\x1b[A\x1b[1;5C\r");

        assert_eq!(shown, "d\u{e9}x\x08 \x08\x08 \x08ir\r\n");
        assert_eq!(others, [Typed::Line(b"dir\r\n".to_vec())]);
    }

    #[test]
    fn control_keys_interrupt_and_end() {
        let (_, others) = type_in("half\x03\x7f\x04");

        assert_eq!(others, [Typed::Interrupt, Typed::End]);
    }

    #[test]
    fn lines_of_other_systems_begin_at_the_left() {
        assert_eq!(with_returns(b"a\nb\r\nc"), b"a\r\nb\r\nc");
    }
}
