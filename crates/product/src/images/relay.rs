//! Copies one image between hosts, through this machine. Unlike `sharing`, this needs no free port,
//! which a manager may not have.

use std::time::Duration;

use async_trait::async_trait;
use configurer::docker;
use phase::{Context, Failure, HostId};
use rig::attached::Attached;
use tokio::io::{AsyncWrite, AsyncWriteExt as _};
use tokio::time::timeout;

use crate::run::ClusterDomain;
use crate::run::failure::explain;
use crate::run::receive::{ChunkSink, Transfer, read_beginning, receive};
use crate::tool::messages::UNPACK_ERROR;

/// Timeout for the whole copy. An installer has about 50 MB.
const COPY_TIMEOUT: Duration = Duration::from_secs(30 * 60);
const IDLE_TIMEOUT: Duration = Duration::from_secs(5 * 60);

const FAILED: &str = "cannot copy the image";

pub(super) async fn copy(
    cx: &Context<ClusterDomain>,
    from: HostId,
    to: HostId,
    image: &str,
) -> Result<(), Failure> {
    let host = cx.run.host(to)?;
    let images = [image.to_owned()];
    let attached = host.attach(docker::load_images(), true).await;
    let Attached {
        stdin,
        stdout,
        stderr,
        mut ending,
    } = attached.map_err(|error| explain(FAILED, &error))?;
    let output = async { Ok(tokio::join!(read_beginning(stdout), read_beginning(stderr))) };
    let copy = async {
        let ((), (printed, errors)) =
            tokio::try_join!(send(cx, from, &images, Load(stdin)), output)?;
        let status = ending
            .wait()
            .await
            .map_err(|error| explain(FAILED, &error))?;
        if !status.success() {
            return Err(Failure::new(format!("{FAILED}: {}", errors.trim())));
        }
        Ok(printed)
    };
    let copied = timeout(COPY_TIMEOUT, copy).await;
    let copied =
        copied.unwrap_or_else(|_| Err(Failure::new(format!("{FAILED} within 30 minutes"))));
    if copied.is_err() {
        ending.end().await;
    }
    let printed = copied?;
    if printed.contains(UNPACK_ERROR) {
        // Otherwise, the broken image would count as present.
        let removed = host.run(docker::remove_images(&images)).await;
        removed.map_err(|error| explain("cannot remove a broken image", &error))?;
        return Err(Failure::new(format!("{FAILED}: {}", printed.trim())));
    }
    Ok(())
}

async fn send(
    cx: &Context<ClusterDomain>,
    from: HostId,
    images: &[String],
    mut load: Load,
) -> Result<(), Failure> {
    let transfer = Transfer {
        name: "copy of the image",
        failed: FAILED,
        silence: IDLE_TIMEOUT,
    };
    let saved = receive(cx, from, docker::save_images(images), &transfer, &mut load).await?;
    if !saved.status.success() {
        return Err(Failure::new(format!("{FAILED}: {}", saved.stderr.trim())));
    }
    // If `docker load` has exited already, its status shows why.
    let _ = load.0.shutdown().await;
    Ok(())
}

/// The standard input of `docker load`.
struct Load(Box<dyn AsyncWrite + Send + Unpin>);

#[async_trait]
impl ChunkSink for Load {
    async fn take(&mut self, piece: &[u8]) -> Result<(), Failure> {
        let written = self.0.write_all(piece).await;
        written.map_err(|error| Failure::new(FAILED).caused_by(&error))
    }
}
