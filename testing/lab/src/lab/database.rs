//! A database that is slow to shut down, and a client that remembers which of its rows were acknowledged.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use futures_util::future::select_ok;
use jiff::Timestamp;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::{Host, Lab, services, traffic};
use crate::paths::write;
use crate::recipe::postgres;

const ENTRY_POINT: &str = include_str!("../../files/site/database.sh");

/// The port that the database publishes on its node.
const PORT: u16 = 5432;

/// The pause between two rows.
const INTERVAL: Duration = Duration::from_millis(250);

/// Timeout for one row.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Timeout for a node to pull the image and start the database.
const READY: Duration = Duration::from_secs(180);

/// PostgreSQL sends this tag after the commit. The stand-in sends it, too.
const ACKNOWLEDGED: &str = "INSERT 0 1";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Database {
    Postgres,
    /// A shell script that appends rows to a file.
    StandIn,
}

impl Database {
    pub(crate) fn image(self) -> &'static str {
        match self {
            Self::Postgres => "lab/postgres:15",
            Self::StandIn => "lab/stand-in:1",
        }
    }

    /// Pushes the image to the lab's registry.
    pub(crate) async fn publish(self, lab: &Lab) -> Result<()> {
        let mut files = match self {
            Self::Postgres => postgres::files(&lab.paths, lab.progress).await?,
            Self::StandIn => Vec::new(),
        };
        let script = lab.dir().join("database.sh");
        write(&script, ENTRY_POINT)?;
        files.push((script, "bin/database".to_owned()));
        services::push_on_busybox(&lab.images, files, "database", self.image()).await
    }

    /// Returns all that a client sends to insert a row.
    fn request(self, row: u64) -> Vec<u8> {
        match self {
            // The start-up message of protocol 3.0, a simple query, and the end of the session.
            Self::Postgres => [
                message(b"", b"\0\x03\0\0user\0postgres\0\0"),
                message(
                    b"Q",
                    format!("insert into rows values ({row})\0").as_bytes(),
                ),
                message(b"X", b""),
            ]
            .concat(),
            Self::StandIn => format!("{row}\n").into_bytes(),
        }
    }
}

/// Frames a message of PostgreSQL's protocol. The length includes itself.
fn message(kind: &[u8], body: &[u8]) -> Vec<u8> {
    let length = body.len() as u32 + 4;
    [kind, &length.to_be_bytes(), body].concat()
}

/// A client that writes numbered rows to the database, on whichever host it answers.
pub(crate) struct Writer {
    database: Database,
    addresses: Vec<SocketAddr>,
    last_row: u64,
    acknowledged: BTreeSet<u64>,
    /// When each row was acknowledged.
    times: Vec<Timestamp>,
}

impl Writer {
    pub(crate) fn new(database: Database, hosts: &[Host]) -> Self {
        Self {
            database,
            addresses: traffic::addresses(hosts, &[PORT]),
            last_row: 0,
            acknowledged: BTreeSet::new(),
            times: Vec::new(),
        }
    }

    pub(crate) fn acknowledged(&self) -> usize {
        self.acknowledged.len()
    }

    /// Returns the longest time between two rows that were acknowledged after `since`.
    pub(crate) fn longest_outage(&self, since: Timestamp) -> Duration {
        let pairs = self.times.array_windows();
        let gaps = pairs.filter(|[earlier, _]| *earlier >= since);
        let gaps = gaps.map(|[earlier, later]| later.duration_since(*earlier).unsigned_abs());
        gaps.max().unwrap_or_default()
    }

    /// Writes rows until `work` has finished.
    pub(crate) async fn during<T>(&mut self, work: impl Future<Output = T>) -> T {
        let client = async {
            loop {
                self.write().await;
                tokio::time::sleep(INTERVAL).await;
            }
        };
        tokio::select! {
            result = work => result,
            never = client => never,
        }
    }

    /// Waits until the database acknowledges a row.
    pub(crate) async fn wait_ready(&mut self) -> Result<()> {
        let started = Instant::now();
        while !self.write().await {
            ensure!(started.elapsed() < READY, "the database accepts no row");
            tokio::time::sleep(INTERVAL).await;
        }
        Ok(())
    }

    /// Counts the acknowledged rows that are missing from the database that `service` now runs.
    pub(crate) async fn count_lost(&self, hosts: &[Host], service: &str) -> Result<usize> {
        let list = format!("docker ps -q --filter label=com.docker.swarm.service.name={service}");
        for host in hosts {
            let listed = host.sh(&list).await?;
            if let Some(container) = listed.text().lines().next() {
                let read = host.exec(["docker", "exec", container, "database", "rows"]);
                let rows = read.run().await?.stdout;
                let rows = rows.lines().map(str::parse).collect::<Result<_, _>>()?;
                return Ok(self.acknowledged.difference(&rows).count());
            }
        }
        bail!("no host runs the database");
    }

    /// Sends the next row to all hosts, and returns whether one has acknowledged it.
    async fn write(&mut self) -> bool {
        self.last_row += 1;
        let request = self.database.request(self.last_row);
        let addresses = self.addresses.iter();
        let inserts = addresses.map(|address| Box::pin(insert(*address, &request)));
        let first = tokio::time::timeout(TIMEOUT, select_ok(inserts)).await;
        let is_acknowledged = matches!(first, Ok(Ok(_)));
        if is_acknowledged {
            self.acknowledged.insert(self.last_row);
            self.times.push(Timestamp::now());
        }
        is_acknowledged
    }
}

async fn insert(address: SocketAddr, request: &[u8]) -> Result<()> {
    let mut stream = TcpStream::connect(address).await?;
    stream.write_all(request).await?;
    let mut response = Vec::new();
    stream.read_to_end(&mut response).await?;
    let response = String::from_utf8_lossy(&response);
    ensure!(response.contains(ACKNOWLEDGED), "{response}");
    Ok(())
}
