//! `socat`, limited to relaying between stdio and a TCP connection.

use tokio::io::AsyncWriteExt as _;

use super::{Invocation, Program};

pub(crate) const PROGRAMS: &[Program] = &[Program {
    name: "socat",
    run: |invocation| Box::pin(socat(invocation)),
}];

/// The size of the copy buffer.
const PIECE: usize = 64 << 10;

async fn socat(invocation: &mut Invocation) -> u8 {
    let operands: Vec<&str> = invocation.arguments.iter().map(String::as_str).collect();
    let target = match operands.as_slice() {
        ["-" | "STDIO", target] => target
            .strip_prefix("TCP:")
            .and_then(|to| to.rsplit_once(':')),
        _ => None,
    };
    let parsed = target.and_then(|(address, port)| Some((address.to_owned(), port.parse().ok()?)));
    let Some((address, port)) = parsed else {
        return invocation.not_simulated("a call that is not between its streams and TCP");
    };
    let stream = fleet::daemon::seam::dial(&invocation.fleet, invocation.host, &address, port);
    let Some(stream) = stream else {
        invocation.error(&format!(
            "E connect(5, AF=2 {address}:{port}, 16): Connection refused"
        ));
        return 1;
    };
    let (mut from, mut to) = tokio::io::split(stream);
    let send = async {
        while let Ok(bytes) = invocation.stdin.read(PIECE).await {
            if bytes.is_empty() || to.write_all(&bytes).await.is_err() {
                break;
            }
        }
        // The peer may already have closed the connection.
        let _ = to.shutdown().await;
        std::future::pending::<()>().await;
    };
    let receive = async {
        let mut buffer = vec![0; PIECE];
        while let Ok(count @ 1..) = tokio::io::AsyncReadExt::read(&mut from, &mut buffer).await {
            if invocation.stdout.write(&buffer[..count]).await.is_err() {
                break;
            }
        }
    };
    tokio::select! {
        () = send => {}
        () = receive => {}
    }
    0
}
