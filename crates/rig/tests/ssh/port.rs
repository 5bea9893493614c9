//! Reserves test ports so that no other process can take them. The `launchpad` tests and benchmarks
//! also include this file.

use std::path::Path;
use std::process::Child;
use std::time::{Duration, Instant};

use tokio::net::TcpSocket;

/// A loopback port that is bound but not listening.
///
/// Connections to it are refused, and Linux does not assign it to another socket. A server that
/// binds it explicitly with `SO_REUSEADDR`, as sshd and `TcpListener` do, can listen on it, stop,
/// and listen again.
pub(crate) struct ReservedPort {
    pub(crate) number: u16,
    _socket: TcpSocket,
}

impl ReservedPort {
    pub(crate) fn new() -> Self {
        let socket = TcpSocket::new_v4().unwrap();
        socket.set_reuseaddr(true).unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        Self {
            number: socket.local_addr().unwrap().port(),
            _socket: socket,
        }
    }
}

/// Waits for sshd to write its `PidFile`, which indicates that it is listening. Then removes the
/// file so that a restart can be detected too.
///
/// Probing the port instead would make sshd fork, and the child could keep the listener open after
/// sshd is killed.
pub(crate) fn wait_for_sshd(sshd: &mut Child, pid_file: &Path) {
    let deadline = Instant::now() + Duration::from_secs(60);
    while std::fs::remove_file(pid_file).is_err() {
        assert_eq!(sshd.try_wait().unwrap(), None, "sshd exited");
        assert!(Instant::now() < deadline, "sshd did not start");
        std::thread::sleep(Duration::from_millis(10));
    }
}
