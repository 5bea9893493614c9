//! The programs that a benchmark compares: launchpad, and the Go Launchpad if `OTHER_LAUNCHPAD` names it.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use futures_util::future::try_join_all;

use crate::case::TestContext;
use crate::command::Cmd;
use crate::lab::launchpad::Launchpad;
use crate::lab::services::NAME_SERVER;
use crate::lab::{Config, PREFIX};
use crate::paths::{write, write_mode};
use crate::recipe::host::USER;

/// Runs `$BINARY` in the network of a lab container, and with the lab's name server. A request to an outside address
/// then fails at once, and does not add to the time.
const CONFINE: &str = r#"#!/bin/sh
exec nsenter --net="$NETWORK" unshare --mount \
    sh -c 'mount --bind "$RESOLVER" /etc/resolv.conf && exec "$BINARY" "$@"' sh "$@"
"#;

pub(super) struct Program {
    is_other: bool,
    launchpad: Launchpad,
    config: PathBuf,
}

impl Program {
    pub(super) async fn all(test: &TestContext) -> Result<Vec<Self>> {
        let mut all = vec![Self::new(test, test.launchpad()?.binary(), false).await?];
        if let Some(other) = std::env::var_os("OTHER_LAUNCHPAD") {
            all.push(Self::new(test, Path::new(&other), true).await?);
        }
        Ok(all)
    }

    async fn new(test: &TestContext, binary: &Path, is_other: bool) -> Result<Self> {
        let dir = test.lab.dir();
        let (script, resolver) = (dir.join("confine"), dir.join("resolv.conf"));
        write_mode(&script, CONFINE, 0o755)?;
        write(&resolver, format!("nameserver {NAME_SERVER}\n"))?;
        let process = Cmd::new("docker")
            .args(["inspect", "--format", "{{.State.Pid}}"])
            .arg(format!("{PREFIX}-names"))
            .run()
            .await?;
        let binary = binary
            .canonicalize()
            .with_context(|| format!("cannot find `{}`", binary.display()))?;
        let mut launchpad = Launchpad::new(&script, &test.lab.home(), &dir.join("output"))?
            .env("NETWORK", &format!("/proc/{}/ns/net", process.text()))
            .env("RESOLVER", &resolver.display().to_string())
            .env("BINARY", &binary.display().to_string());
        if is_other {
            // The Go Launchpad asks for another type of host key than launchpad has recorded, and reports a mismatch.
            launchpad = launchpad.env("SSH_KNOWN_HOSTS", "/dev/null");
        }
        Ok(Self {
            is_other,
            launchpad,
            config: dir.join("measured.yaml"),
        })
    }

    /// Writes the configuration for the running hosts, and gives them what this program needs.
    pub(super) async fn prepare(&self, test: &TestContext) -> Result<()> {
        if !self.is_other {
            return test.lab.config().save(&self.config);
        }
        // The Go Launchpad treats the engine and MKE as absent if the login user has no access to the engine.
        let joins = format!("groupadd --force --system docker && usermod -aG docker {USER}");
        try_join_all(test.lab.hosts.iter().map(|host| host.sh(&joins))).await?;
        // It also rejects `spec.mcr.repoKeys`.
        Config::of(&test.lab.hosts, &test.lab.key()).save(&self.config)
    }

    pub(super) async fn time(&self, words: &[&str]) -> Result<Duration> {
        super::time(&self.launchpad, words, &self.config.display().to_string()).await
    }

    pub(super) fn title(&self, words: &[&str]) -> String {
        let name = if self.is_other { "other" } else { "launchpad" };
        format!("{name} {}", words.join(" "))
    }
}
