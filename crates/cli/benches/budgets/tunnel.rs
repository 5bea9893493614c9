//! Compares a transfer through `tunnel` with one through `ssh -L`, to the same sshd.

use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Instant;

use crate::figures::{Figure, median, memory};
use crate::port::ReservedPort;
use crate::run::BINARY;
use crate::ssh::{FILE_SIZE, ROUNDS, config};
use crate::stored_bundle;

/// The first byte of a connection selects the direction.
const DOWNLOAD: u8 = b'd';
const UPLOAD: u8 = b'u';
const CHUNK: usize = 256 << 10;
/// Keeps a tunnel open until standard input is closed.
const HOLD: &str = "echo open; cat";

/// `home` has an ssh_config with the host `direct0`.
pub(crate) fn measure(home: &Path, figures: &mut Vec<Figure>) {
    let server = serve();
    let reserved = [(); 3].map(|()| ReservedPort::new());
    let [ours, theirs, unused] = reserved.each_ref().map(|port| port.number);
    stored_bundle::store(home, "bench", &[]);
    let text = config("direct", 1).replace(
        "{version: 3.8.8}",
        &stored_bundle::mke_section(server, unused),
    );
    std::fs::write(home.join("tunnel.yaml"), text).unwrap();
    let port = format!("--mke-port={ours}");
    let mut launchpad = open(
        home,
        BINARY,
        &["tunnel", "tunnel.yaml", &port, "--", "sh", "-c"],
    );
    let forward = format!("-L127.0.0.1:{theirs}:127.0.0.1:{server}");
    let mut ssh = open(
        home,
        "ssh",
        &[
            "-F.ssh/config",
            "-oUserKnownHostsFile=scp_hosts",
            &forward,
            "direct0",
        ],
    );

    for (name, direction, about) in [
        (
            "tunnel-down",
            DOWNLOAD,
            "receiving 1 GiB through `tunnel`, compared with `ssh -L`",
        ),
        ("tunnel-up", UPLOAD, "sending 1 GiB in the same comparison"),
    ] {
        let round = |_| (transfer(ours, direction), transfer(theirs, direction));
        let (ours, theirs) = (0..ROUNDS).map(round).unzip();
        let (ours, theirs) = (median(ours), median(theirs));
        println!("{name}: {ours:.2} s, ssh -L {theirs:.2} s");
        figures.push(Figure {
            name,
            value: ours / theirs,
            unit: "×",
            budget: 1.5,
            about,
        });
    }
    figures.push(Figure {
        name: "tunnel-memory",
        value: memory(&launchpad.id().to_string(), "VmHWM:").unwrap(),
        unit: "MB",
        budget: 100.0,
        about: "peak memory of that tunnel",
    });
    assert!(launchpad.wait().unwrap().success() && ssh.wait().unwrap().success());
}

fn open(home: &Path, program: &str, arguments: &[&str]) -> Child {
    let mut child = Command::new(program)
        .args(arguments)
        .arg(HOLD)
        .current_dir(home)
        .env("HOME", home)
        .env_remove("SSH_AUTH_SOCK")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        // launchpad warns that the server is not MKE.
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let line = BufReader::new(child.stdout.as_mut().unwrap())
        .lines()
        .next();
    assert!(line.is_some(), "{program} has opened no tunnel");
    child
}

/// Starts the far end, and returns its port.
fn serve() -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let answer = |mut stream: TcpStream| {
        let mut direction = [0];
        match stream.read_exact(&mut direction).map(|()| direction) {
            Ok([DOWNLOAD]) => send(stream),
            Ok([UPLOAD]) => receive(stream),
            _ => {}
        }
    };
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            std::thread::spawn(move || answer(stream));
        }
    });
    port
}

/// Returns the seconds until all data has arrived.
fn transfer(port: u16, direction: u8) -> f64 {
    let started = Instant::now();
    let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
    stream.write_all(&[direction]).unwrap();
    match direction {
        DOWNLOAD => receive(stream),
        _ => send(stream),
    }
    started.elapsed().as_secs_f64()
}

/// Sends the data, and waits for the receipt.
fn send(mut stream: TcpStream) {
    let chunk = Vec::from_iter(rand::random_iter::<u8>().take(CHUNK));
    for _ in 0..FILE_SIZE / CHUNK as u64 {
        stream.write_all(&chunk).unwrap();
    }
    stream.shutdown(Shutdown::Write).unwrap();
    stream.read_exact(&mut [0]).unwrap();
}

fn receive(mut stream: TcpStream) {
    let size = io::copy(
        &mut BufReader::with_capacity(CHUNK, &stream),
        &mut io::sink(),
    );
    assert_eq!(size.unwrap(), FILE_SIZE);
    stream.write_all(&[0]).unwrap();
}
