//! `systemd-socket-activate`: listens on sockets, and executes a program on the first connection or datagram.

use futures_util::future::select_all;

use super::options::{self, Value};
use super::{Invocation, Program};
use fleet::port::{Port, Protocol};
use fleet::stream::{Reader, Writer};

pub(crate) const PROGRAMS: &[Program] = &[Program {
    name: "systemd-socket-activate",
    run: |invocation| Box::pin(activate(invocation)),
}];

/// The file descriptor of the first socket passed to the program.
const FIRST: usize = 3;

async fn activate(invocation: &mut Invocation) -> u8 {
    let long = [
        ("listen", 'l', Value::Needed),
        ("datagram", 'd', Value::None),
        ("inetd", 'i', Value::None),
    ];
    let options = match options::read(invocation, "+l:d", &long) {
        Ok(options) => options,
        Err(_) => return 1,
    };
    if options.operands.is_empty() {
        invocation.error("command to execute is missing.");
        return 1;
    }
    let protocol = match options.has('d') {
        true => Protocol::Udp,
        false => Protocol::Tcp,
    };
    let mut sockets = Vec::new();
    for address in options.values('l') {
        let Ok(number) = address.parse() else {
            return invocation.not_simulated("an address that is not a port");
        };
        let port = Port { number, protocol };
        let Some(socket) = invocation.fleet.listen(invocation.host, port) else {
            let why = "Address already in use";
            invocation.complain(&format!("Failed to listen on [::]:{number}: {why}"));
            invocation.complain(&format!("Failed to open '{address}': {why}"));
            return 1;
        };
        let descriptor = FIRST + sockets.len();
        invocation.complain(&format!("Listening on [::]:{number} as {descriptor}."));
        sockets.push(socket);
    }
    if sockets.is_empty() {
        invocation.complain("No sockets to listen on specified or passed in.");
        return 1;
    }
    if options.has('i') && sockets.len() > 1 {
        return invocation.not_simulated("--inetd with several sockets");
    }
    invocation.flush().await;
    let coming = sockets.iter().map(|socket| Box::pin(socket.readable()));
    let ((), first, _) = select_all(coming).await;
    let command = options.operands.clone();
    invocation.complain(&format!(
        "Communication attempt on fd {}.\nExecing {} ({})",
        FIRST + first,
        command[0],
        command.join(" ")
    ));
    match invocation.launch(command) {
        Ok(mut launch) => {
            if options.has('i') {
                launch.stdin = Reader::socket(std::sync::Arc::clone(&sockets[0]));
                // Replies to the last sender are not needed, so they are not simulated.
                launch.stdout = Writer::closed();
            }
            // Keep the sockets open until the program exits.
            let status = invocation.become_program(launch).await;
            drop(sockets);
            status
        }
        Err(_) => {
            invocation.complain("Failed to execp: No such file or directory");
            1
        }
    }
}
