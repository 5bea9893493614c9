//! An SSH session channel: the streams, terminal and exit status of one command or shell.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use russh::server::{Handle, Msg};
use russh::{ChannelWriteHalf, Pty, Sig};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;

use super::backlog::{Backlog, InputChunk};
use super::server::Server;
use crate::connection::Meter;
use crate::connection::session::{Session, Streams};
use crate::disconnect::DisconnectToken;
use crate::environment::Environment;
use crate::ids::session_of;
use crate::process::ProcessExit;
use crate::stream::{Reader, Writer, pipe, watched_pipe};
use crate::terminal::{Modes, Size, Terminal};

/// How much output is sent at a time.
const PIECE: usize = 32 << 10;

struct PtyRequest {
    kind: String,
    size: Size,
    modes: Modes,
}

pub(super) struct SessionChannel {
    pub(crate) writer: Option<ChannelWriteHalf<Msg>>,
    handle: Handle,
    /// The variables that the client has sent.
    pub(super) environment: Environment,
    input: Option<mpsc::UnboundedSender<InputChunk>>,
    backlog: Backlog,
    /// The task that forwards input while the channel is open.
    taking: Option<JoinHandle<()>>,
    /// The task that sends the output and the exit status.
    giving: Option<JoinHandle<()>>,
    /// The command's sequence number on its host.
    pub(crate) number: Option<u64>,
    pty_request: Option<PtyRequest>,
    terminal: Option<Arc<Terminal>>,
    /// Whether the server has begun to close the channel.
    is_over: Arc<AtomicBool>,
}

impl Drop for SessionChannel {
    fn drop(&mut self) {
        if let Some(taking) = &self.taking {
            taking.abort();
        }
        // Let a pending close message go out, or the client would wait forever.
        if let Some(giving) = &self.giving
            && !self.is_over()
        {
            giving.abort();
        }
        if let Some(terminal) = &self.terminal {
            terminal.hang_up();
        }
    }
}

impl SessionChannel {
    /// Creates a channel with no command running.
    pub(super) fn new(writer: ChannelWriteHalf<Msg>, handle: Handle, backlog: Backlog) -> Self {
        Self {
            writer: Some(writer),
            handle,
            environment: Environment::default(),
            input: None,
            backlog,
            taking: None,
            giving: None,
            number: None,
            pty_request: None,
            terminal: None,
            is_over: Arc::default(),
        }
    }

    /// Queues input from the client. Returns `false` if the backlog is full.
    pub(super) fn input(&mut self, data: &[u8]) -> bool {
        let Some(input) = &self.input else {
            return true;
        };
        let Some(piece) = self.backlog.keep(data) else {
            return false;
        };
        if input.send(piece).is_err() {
            // The command has closed stdin, so discard further input.
            self.input = None;
        }
        true
    }

    /// Returns whether the server has begun to close the channel. russh does not report the client's acknowledgement.
    pub(super) fn is_over(&self) -> bool {
        self.is_over.load(Ordering::Relaxed)
    }

    /// Handles EOF from the client.
    pub(super) fn end_input(&mut self) {
        self.input = None;
    }

    /// Records a PTY request, which takes effect when the command starts.
    pub(super) fn request_terminal(&mut self, kind: &str, size: Size, modes: &[(Pty, u32)]) {
        let mut wanted = Modes::default();
        for (name, value) in modes {
            set_mode(&mut wanted, *name, *value);
        }
        self.pty_request = Some(PtyRequest {
            kind: kind.to_owned(),
            size,
            modes: wanted,
        });
    }

    /// Changes the size of its terminal.
    pub(super) fn resize(&mut self, size: Size) {
        if let Some(terminal) = &self.terminal {
            terminal.resize(size);
        }
        if let Some(request) = &mut self.pty_request {
            request.size = size;
        }
    }

    /// Allocates a terminal if the client requested one.
    pub(crate) fn make_terminal(
        &mut self,
        server: &Server,
        number: u64,
        environment: &mut Environment,
    ) {
        let Some(request) = self.pty_request.take() else {
            return;
        };
        let count = server.terminals.fetch_add(1, Ordering::Relaxed);
        let name = format!("/dev/pts/{count}");
        environment.insert("TERM", request.kind);
        environment.insert("SSH_TTY", name.as_str());
        let (fleet, host) = (server.shared.fleet.clone(), server.host);
        let session = session_of(host, number);
        let deliver = move |signal| {
            fleet.host(host, |host| {
                host.processes.signal_session(session, signal, "root");
            });
        };
        let terminal = Terminal::new(
            Box::new(deliver),
            name,
            request.size,
            server.shared.simulation.terminal_input(),
        );
        terminal.set_modes(request.modes);
        self.terminal = Some(terminal);
    }
}

impl SessionChannel {
    pub(crate) fn run(
        &mut self,
        session: Session,
        server: &Arc<Server>,
        writer: ChannelWriteHalf<Msg>,
    ) {
        let simulation = &server.shared.simulation;
        let meter = Arc::new(Meter::new(&session.fleet, session.host, session.number));
        let (input, pieces) = mpsc::unbounded_channel();
        self.input = Some(input);
        let (streams, outputs) = match &self.terminal {
            Some(terminal) => {
                let typed = type_in(pieces, Arc::clone(terminal), Arc::clone(&meter));
                self.taking = Some(tokio::spawn(typed));
                let streams = Streams {
                    stdin: Reader::terminal(Arc::clone(terminal)),
                    stdout: Writer::terminal(Arc::clone(terminal)),
                    stderr: Writer::terminal(Arc::clone(terminal)),
                };
                (streams, Outputs::Terminal(Arc::clone(terminal)))
            }
            None => {
                let (stdin, stdin_reader) = watched_pipe(simulation.input());
                let (stdout_writer, stdout) = pipe();
                let (stderr_writer, stderr) = pipe();
                let fed = feed(pieces, stdin, Arc::clone(&meter));
                self.taking = Some(tokio::spawn(fed));
                let streams = Streams {
                    stdin: stdin_reader,
                    stdout: stdout_writer,
                    stderr: stderr_writer,
                };
                (streams, Outputs::Pipes(stdout, stderr))
            }
        };
        let cut = session.cut.clone();
        let waiting = simulation.wait_for_host();
        let (ended, end) = oneshot::channel();
        simulation.spawn(async move {
            let status = session.run(streams).await;
            drop(waiting);
            // The receiver may have been dropped.
            let _ = ended.send(status);
        });
        let answer = Answer {
            writer,
            handle: self.handle.clone(),
            meter,
            cut,
            is_over: Arc::clone(&self.is_over),
        };
        self.giving = Some(tokio::spawn(answer.give(outputs, end)));
    }
}

/// Forwards client input to the command's stdin.
async fn feed(mut pieces: mpsc::UnboundedReceiver<InputChunk>, stdin: Writer, meter: Arc<Meter>) {
    while let Some(piece) = pieces.recv().await {
        meter.sent(&piece.bytes);
        if stdin.write(&piece.bytes).await.is_err() {
            return;
        }
    }
}

/// Forwards client input to the terminal.
async fn type_in(
    mut pieces: mpsc::UnboundedReceiver<InputChunk>,
    terminal: Arc<Terminal>,
    meter: Arc<Meter>,
) {
    while let Some(piece) = pieces.recv().await {
        meter.sent(&piece.bytes);
        terminal.type_in(&piece.bytes);
    }
}

/// Where the output of a command comes from.
enum Outputs {
    Pipes(Reader, Reader),
    Terminal(Arc<Terminal>),
}

/// The sending side of a channel.
struct Answer {
    writer: ChannelWriteHalf<Msg>,
    handle: Handle,
    meter: Arc<Meter>,
    cut: DisconnectToken,
    is_over: Arc<AtomicBool>,
}

impl Answer {
    /// Sends the command's output and exit status, then closes the channel.
    async fn give(self, outputs: Outputs, end: oneshot::Receiver<Option<ProcessExit>>) {
        let is_told = match outputs {
            Outputs::Pipes(stdout, stderr) => {
                let out = self.send(stdout, None);
                let err = self.send(stderr, Some(1));
                let (is_told, (), ()) = tokio::join!(self.tell_end(end), out, err);
                is_told
            }
            Outputs::Terminal(terminal) => self.show(&terminal, end).await,
        };
        if !is_told && self.cut.is_cut() {
            return;
        }
        let id = self.writer.id();
        // Sending fails only if the connection is closed.
        let _ = self.handle.eof(id).await;
        // Free the session slot first: the client may open another channel as soon as this one closes.
        self.is_over.store(true, Ordering::Relaxed);
        let _ = self.handle.close(id).await;
    }

    /// Waits for the command and sends its exit status. Returns `false` if there is none.
    async fn tell_end(&self, end: oneshot::Receiver<Option<ProcessExit>>) -> bool {
        let Ok(Some(status)) = end.await else {
            return false;
        };
        self.tell(status).await;
        true
    }

    /// Sends terminal output until the command exits.
    async fn show(
        &self,
        terminal: &Terminal,
        mut end: oneshot::Receiver<Option<ProcessExit>>,
    ) -> bool {
        let status = loop {
            tokio::select! {
                biased;
                () = self.cut.wait() => {
                    terminal.hang_up();
                    return false;
                }
                piece = terminal.shown() => if !self.send_piece(piece, None).await {
                    terminal.hang_up();
                    return false;
                },
                status = &mut end => break status.ok().flatten(),
            }
        };
        // Sending fails only if the connection is closed.
        let _ = self.send_piece(terminal.rest(), None).await;
        terminal.hang_up();
        match status {
            Some(status) => self.tell(status).await,
            None => return false,
        }
        true
    }

    /// Sends a chunk of output. Returns `false` if the connection is lost.
    async fn send_piece(&self, piece: Bytes, kind: Option<u32>) -> bool {
        if self.meter.received(piece.len()) {
            self.cut.cut();
            return false;
        }
        let sent = match kind {
            None => self.writer.data_bytes(piece).await,
            Some(kind) => self.writer.extended_data_bytes(kind, piece).await,
        };
        sent.is_ok()
    }

    /// Forwards an output stream until EOF.
    async fn send(&self, output: Reader, kind: Option<u32>) {
        loop {
            let piece = tokio::select! {
                biased;
                () = self.cut.wait() => return,
                piece = output.read(PIECE) => piece.unwrap_or_default(),
            };
            if piece.is_empty() || !self.send_piece(piece, kind).await {
                return;
            }
        }
    }

    async fn tell(&self, ended: ProcessExit) {
        let id = self.writer.id();
        // Sending fails only if the connection is closed.
        let _ = match ended {
            ProcessExit::Code(code) => self.handle.exit_status_request(id, code.into()).await,
            ProcessExit::Long(code) => self.handle.exit_status_request(id, code).await,
            ProcessExit::Signal(signal) => {
                let signal = protocol_signal(signal.name());
                let (text, tag) = (String::new(), String::new());
                let handle = &self.handle;
                handle
                    .exit_signal_request(id, signal, false, text, tag)
                    .await
            }
        };
    }
}

/// Applies an SSH terminal mode. Modes that are not simulated are ignored.
fn set_mode(modes: &mut Modes, name: Pty, value: u32) {
    let is_on = value != 0;
    let key = |at: usize, modes: &mut Modes| {
        // 255 disables the control character.
        modes.keys[at] = u8::try_from(value)
            .ok()
            .filter(|key| *key != 255)
            .unwrap_or(0);
    };
    match name {
        Pty::ICANON => modes.icanon = is_on,
        Pty::ECHO => modes.echo = is_on,
        Pty::ECHOE => modes.echoe = is_on,
        Pty::ECHONL => modes.echonl = is_on,
        Pty::ISIG => modes.isig = is_on,
        Pty::ICRNL => modes.icrnl = is_on,
        Pty::OPOST => modes.opost = is_on,
        Pty::ONLCR => modes.onlcr = is_on,
        Pty::VINTR => key(0, modes),
        Pty::VQUIT => key(1, modes),
        Pty::VERASE => key(2, modes),
        Pty::VKILL => key(3, modes),
        Pty::VEOF => key(4, modes),
        Pty::VSUSP => key(5, modes),
        Pty::VWERASE => key(6, modes),
        Pty::VLNEXT => key(7, modes),
        _ => {}
    }
}

/// Converts a signal name to its SSH representation.
fn protocol_signal(name: &str) -> Sig {
    match name {
        "ABRT" => Sig::ABRT,
        "ALRM" => Sig::ALRM,
        "FPE" => Sig::FPE,
        "HUP" => Sig::HUP,
        "ILL" => Sig::ILL,
        "INT" => Sig::INT,
        "KILL" => Sig::KILL,
        "PIPE" => Sig::PIPE,
        "QUIT" => Sig::QUIT,
        "SEGV" => Sig::SEGV,
        "TERM" => Sig::TERM,
        "USR1" => Sig::USR1,
        "USR2" => Sig::Custom("USR2".to_owned()),
        // Use OpenSSH's naming for signals that the protocol does not define.
        other => Sig::Custom(format!("SIG{other}@openssh.com")),
    }
}
