//! Fake programs for the test server. They match the programs in `winrm_host.py`.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use sha2::{Digest as _, Sha256};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex};
use tokio::sync::watch;
use winrm_host::{Running, Signal};

struct Streams {
    stdin: DuplexStream,
    stdout: DuplexStream,
    stderr: DuplexStream,
    signals: watch::Receiver<Option<Signal>>,
}

pub(crate) fn start(line: &str) -> Running {
    let (stdin, stdin_inside) = duplex(64 << 10);
    let (stdout_inside, stdout) = duplex(64 << 10);
    let (stderr_inside, stderr) = duplex(64 << 10);
    let (signal, signals) = watch::channel(None);
    let signal = Arc::new(signal);
    let streams = Streams {
        stdin: stdin_inside,
        stdout: stdout_inside,
        stderr: stderr_inside,
        signals,
    };
    let running = tokio::spawn(run(line.to_owned(), streams));
    let kept = Arc::clone(&signal);
    Running {
        stdin: Box::new(stdin),
        stdout: Box::new(stdout),
        stderr: Box::new(stderr),
        exit: async move {
            let status = running.await.unwrap();
            drop(kept);
            Some(status)
        }
        .boxed(),
        stop: Box::new(move |wanted| {
            signal.send_replace(Some(wanted));
        }),
    }
}

async fn run(line: String, mut streams: Streams) -> u32 {
    let (name, rest) = line.split_once(' ').unwrap_or((&line, ""));
    let Streams {
        stdin,
        stdout,
        stderr,
        signals,
    } = &mut streams;
    match name {
        "copy" => {
            // The client may have disconnected.
            let _ = tokio::io::copy(stdin, stdout).await;
        }
        "digest" => {
            let (mut hash, mut length, mut piece) = (Sha256::new(), 0, vec![0; 64 << 10]);
            while let Ok(read @ 1..) = stdin.read(&mut piece).await {
                hash.update(&piece[..read]);
                length += read;
            }
            let digest = hex::encode(hash.finalize());
            say(stdout, &format!("{length} {digest}")).await;
        }
        "say" => say(stdout, rest).await,
        "fail" => {
            // Windows sends the CLIXML marker in a separate chunk.
            say(stderr, "#< CLIXML\r\n").await;
            tokio::time::sleep(Duration::from_millis(10)).await;
            say(
                stderr,
                "<Objs Version=\"1.1.0.1\" xmlns=\"http://schemas.microsoft.com/powershell/2004/04\">\
                 <S S=\"Error\">it &lt;failed&gt;_x000D__x000A_</S></Objs>",
            )
            .await;
            return rest.parse().unwrap();
        }
        "powershell.exe" => {
            let text = "This program is blocked by group policy.\r\n";
            say(stderr, text).await;
            return 1;
        }
        "large" => {
            let text = "0123456789abcdef".repeat(256);
            let mut left: usize = rest.parse().unwrap();
            while left > 0 {
                let piece = &text[..left.min(text.len())];
                left -= piece.len();
                say(stdout, piece).await;
            }
        }
        "silent" => {
            tokio::time::sleep(Duration::from_secs_f64(rest.parse().unwrap())).await;
            say(stdout, "at last").await;
        }
        "wait" => {
            say(stdout, "ready").await;
            let _ = signals.wait_for(Option::is_some).await;
            return 3_221_225_786;
        }
        "stubborn" => {
            say(stdout, "ready").await;
            let is_last = |signal: &Option<Signal>| *signal == Some(Signal::Terminate);
            let _ = signals.wait_for(is_last).await;
            return 1;
        }
        _ => {
            let text =
                format!("'{name}' is not recognized as an internal or external command,\r\n");
            say(stderr, &text).await;
            return 9009;
        }
    }
    0
}

async fn say(stream: &mut DuplexStream, text: &str) {
    // The client may have disconnected.
    let _ = stream.write_all(text.as_bytes()).await;
}
