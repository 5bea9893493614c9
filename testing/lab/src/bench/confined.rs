//! Runs a launchpad in the lab's network, and with the lab's name server. A request to an outside address then fails at
//! once, and does not add to the time.

use std::path::Path;

use anyhow::{Context, Result};

use crate::command::Cmd;
use crate::lab::launchpad::Launchpad;
use crate::lab::services::NAME_SERVER;
use crate::lab::{Lab, PREFIX};
use crate::paths::{write, write_mode};

const CONFINE: &str = r#"#!/bin/sh
cd "$DIRECTORY" && exec nsenter --net="$NETWORK" unshare --mount \
    sh -c 'mount --bind resolv.conf /etc/resolv.conf && exec "$BINARY" "$@"' sh "$@"
"#;

/// Returns a launchpad that works in `dir`.
pub(super) async fn launchpad(lab: &Lab, binary: &Path, dir: &Path) -> Result<Launchpad> {
    let script = dir.join("confine");
    write_mode(&script, CONFINE, 0o755)?;
    write(
        &dir.join("resolv.conf"),
        format!("nameserver {NAME_SERVER}\n"),
    )?;
    let process = Cmd::new("docker")
        .args(["inspect", "--format", "{{.State.Pid}}"])
        .arg(format!("{PREFIX}-names"))
        .run()
        .await?;
    let binary = binary
        .canonicalize()
        .with_context(|| format!("cannot find `{}`", binary.display()))?;
    Ok(
        Launchpad::new(&script, &lab.home(), &lab.dir().join("output"))?
            .env("NETWORK", &format!("/proc/{}/ns/net", process.text()))
            .env("DIRECTORY", &dir.display().to_string())
            .env("BINARY", &binary.display().to_string()),
    )
}
