//! Line editing for interactive commands. WinRM has no terminals, so launchpad echoes and edits the
//! input locally, and sends complete lines.

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex, empty};
use tokio::sync::mpsc;

use crate::command::power_shell::plain_errors;
use crate::connection::Process;

/// Size of the read and pipe buffers.
const BUFFER_SIZE: usize = 16 << 10;

/// The effect of a key press.
#[derive(Debug, Clone, PartialEq, Eq)]
enum KeyAction {
    /// Echo these bytes.
    Echo(Vec<u8>),
    /// Send this line to the command.
    Line(Vec<u8>),
    /// Interrupt the command.
    Interrupt,
    /// Close the command's input.
    End,
}

/// The line that is being typed.
#[derive(Debug, Default)]
struct Editor {
    line: Vec<u8>,
    /// Number of bytes received so far in an escape sequence, such as an arrow key.
    escape: usize,
}

impl Editor {
    /// Processes one byte from a terminal in raw mode.
    fn take(&mut self, byte: u8) -> Vec<KeyAction> {
        if self.escape > 0 {
            let is_over = self.escape > 1 && (0x40..0x7f).contains(&byte);
            self.escape = if is_over { 0 } else { self.escape + 1 };
            return Vec::new();
        }
        match byte {
            b'\r' | b'\n' => {
                let mut line = std::mem::take(&mut self.line);
                line.extend_from_slice(b"\r\n");
                vec![KeyAction::Echo(b"\r\n".to_vec()), KeyAction::Line(line)]
            }
            // Ctrl-C.
            0x03 => {
                self.line.clear();
                vec![KeyAction::Echo(b"^C\r\n".to_vec()), KeyAction::Interrupt]
            }
            // Ctrl-D, or its Windows equivalent Ctrl-Z.
            0x04 | 0x1a if self.line.is_empty() => vec![KeyAction::End],
            0x08 | 0x7f => match self.erase() {
                true => vec![KeyAction::Echo(b"\x08 \x08".to_vec())],
                false => Vec::new(),
            },
            0x1b => {
                self.escape = 1;
                Vec::new()
            }
            0..0x20 => Vec::new(),
            _ => {
                self.line.push(byte);
                vec![KeyAction::Echo(vec![byte])]
            }
        }
    }

    /// Removes the last character. Returns `false` if the line is empty.
    fn erase(&mut self) -> bool {
        let is_start = |byte: &u8| byte & 0xc0 != 0x80;
        let start = self.line.iter().rposition(is_start);
        self.line.truncate(start.unwrap_or(0));
        start.is_some()
    }
}

/// Adds line editing to a process. Each Ctrl-C sends a message on `interrupt`.
pub(super) fn spawn(process: Process, interrupt: mpsc::Sender<()>) -> Process {
    let (stdin, typed) = duplex(BUFFER_SIZE);
    let (shown, stdout) = duplex(BUFFER_SIZE);
    let Process {
        stdin: input,
        stdout: output,
        stderr: errors,
        exit,
    } = process;
    let errors = plain_errors(errors);
    tokio::spawn(async move {
        // The terminal may have been closed.
        let _ = relay(typed, shown, (input, output, errors), interrupt).await;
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

async fn relay(
    mut typed: DuplexStream,
    mut shown: DuplexStream,
    (input, mut output, mut errors): Streams,
    interrupt: mpsc::Sender<()>,
) -> std::io::Result<()> {
    let mut input = Some(input);
    let mut editor = Editor::default();
    let (mut keys, mut out, mut err) = ([0; 256], vec![0; BUFFER_SIZE], vec![0; BUFFER_SIZE]);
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
                            (KeyAction::Echo(text), _) => shown.write_all(&text).await?,
                            (KeyAction::Line(line), Some(input)) => input.write_all(&line).await?,
                            // If the channel is full, an interrupt is already pending.
                            (KeyAction::Interrupt, _) => drop(interrupt.try_send(())),
                            (KeyAction::End, _) => input = None,
                            (KeyAction::Line(_), None) => {}
                        }
                    }
                }
            }
            length = output.read(&mut out), if has_output => {
                let length = length?;
                has_output = length > 0;
                shown.write_all(&to_crlf(&out[..length])).await?;
            }
            length = errors.read(&mut err), if has_errors => {
                let length = length?;
                has_errors = length > 0;
                shown.write_all(&to_crlf(&err[..length])).await?;
            }
        }
    }
    Ok(())
}

/// Converts `\n` to `\r\n`, which a terminal in raw mode needs.
fn to_crlf(text: &[u8]) -> Vec<u8> {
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

    fn type_in(keys: &str) -> (String, Vec<KeyAction>) {
        let mut editor = Editor::default();
        let (mut shown, mut others) = (Vec::new(), Vec::new());
        for typed in keys.bytes().flat_map(|byte| editor.take(byte)) {
            match typed {
                KeyAction::Echo(text) => shown.extend(text),
                other => others.push(other),
            }
        }
        (String::from_utf8(shown).unwrap(), others)
    }

    #[test]
    fn edits_lines_before_sending_them() {
        let (shown, others) = type_in("d\u{e9}x\x7f\x7fir\x1b[A\x1b[1;5C\r");

        assert_eq!(shown, "d\u{e9}x\x08 \x08\x08 \x08ir\r\n");
        assert_eq!(others, [KeyAction::Line(b"dir\r\n".to_vec())]);
    }

    #[test]
    fn ctrl_c_interrupts_and_ctrl_d_closes_the_input() {
        let (_, others) = type_in("half\x03\x7f\x04");

        assert_eq!(others, [KeyAction::Interrupt, KeyAction::End]);
    }

    #[test]
    fn converts_lf_to_crlf() {
        assert_eq!(to_crlf(b"a\nb\r\nc"), b"a\r\nb\r\nc");
    }
}
