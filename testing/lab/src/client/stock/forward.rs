//! HTTPS through ports that `ssh` forwards: the API of MKE, and a registry.

use std::path::PathBuf;

use anyhow::{Context, Result};
use sha2::{Digest, Sha256};
use tokio::net::TcpSocket;

use super::super::{Fixture, ensure_same, ensure_true};
use crate::command::Cmd;
use crate::paths::write_mode;

/// The body of the administrator's login request.
const LOGIN: &str = r#"{"username":"admin","password":"a-rehearsal-needs-no-secret"}"#;

/// A local port that `ssh -L` forwards through `m1`.
struct Forwarded {
    /// The name in the server's certificate.
    name: &'static str,
    /// The CA file that verifies the server's certificate.
    authority: PathBuf,
    port: u16,
    socket: PathBuf,
}

impl Forwarded {
    async fn open(
        bench: &Fixture,
        target: &str,
        name: &'static str,
        authority: PathBuf,
    ) -> Result<Self> {
        let socket = bench.path("forward");
        // Reserves the port until `ssh`, which also sets `SO_REUSEADDR`, listens on it.
        let reserved = TcpSocket::new_v4()?;
        reserved.set_reuseaddr(true)?;
        reserved.bind(([127, 0, 0, 1], 0).into())?;
        let port = reserved.local_addr()?.port();
        let line = format!(
            "{} -o ExitOnForwardFailure=yes -M -S {} -f -N -L {port}:{target}:443 m1 \
             >/dev/null 2>&1 </dev/null",
            bench.sim.ssh_line(),
            socket.display()
        );
        Cmd::new("sh").args(["-c", &line]).run().await?;
        Ok(Self {
            name,
            authority,
            port,
            socket,
        })
    }

    /// Forwards a port to the MKE API on `m1`.
    async fn api(bench: &Fixture) -> Result<Self> {
        let script = "cat /var/lib/docker/volumes/ucp-node-certs/_data/ca.pem";
        let authority = bench.path("ca.pem");
        write_mode(&authority, bench.sim.root("m1", script).await?, 0o600)?;
        Self::open(bench, "127.0.0.1", "mke.example.com", authority).await
    }

    fn curl(&self, path: &str) -> Cmd {
        let (name, port) = (self.name, self.port);
        Cmd::new("curl")
            .args(["--silent", "--show-error", "--fail", "--max-time", "30"])
            .arg("--cacert")
            .arg(&self.authority)
            .args(["--resolve", &format!("{name}:{port}:127.0.0.1")])
            .arg(format!("https://{name}:{port}{path}"))
    }

    async fn close(self, bench: &Fixture) -> Result<()> {
        let end = bench.sim.client("ssh").arg("-S").arg(&self.socket);
        end.args(["-O", "exit", "m1"]).run().await?;
        Ok(())
    }
}

/// MKE's certificate is signed by the cluster's CA and covers the configured SAN, and the API requires a valid token.
pub(super) async fn forward(bench: &Fixture) -> Result<()> {
    let api = Forwarded::api(bench).await?;
    let ping = api.curl("/_ping").run().await?;
    let login = api.curl("/auth/login").args(["--data", LOGIN]);
    let token: serde_json::Value = serde_json::from_str(&login.run().await?.stdout)?;
    let token = token["auth_token"].as_str().context("no token")?.to_owned();
    let bearer = format!("Authorization: Bearer {token}");
    let nodes = api.curl("/nodes").args(["--header", &bearer]).run().await?;
    let wrong = api
        .curl("/nodes")
        .args(["--header", "Authorization: Bearer x"]);
    let wrong = wrong.finish().await?;
    let stranger = api.curl("/_ping");
    let stranger = stranger.args(["--cacert", "/etc/ssl/certs/ca-certificates.crt"]);
    let stranger = stranger.finish().await?;
    whole(&api, &bearer).await?;
    api.close(bench).await?;

    ensure_same("the ping", ping.text(), "OK")?;
    let nodes: serde_json::Value = serde_json::from_str(&nodes.stdout)?;
    let names = |node: &serde_json::Value| node["Description"]["Hostname"].clone();
    let mut names: Vec<_> = nodes
        .as_array()
        .context("no nodes")?
        .iter()
        .map(names)
        .collect();
    names.sort_by_key(ToString::to_string);
    ensure_same("the nodes", names, vec!["m1", "w1", "w2", "w3", "w4"])?;
    ensure_same("without a token", wrong.code(), 22)?;
    ensure_same("to a client with another CA", stranger.code(), 60)
}

/// Responses are not truncated, either with many requests on one connection or after the client's half-close.
async fn whole(api: &Forwarded, bearer: &str) -> Result<()> {
    let many = api.curl("/nodes?[1-40]").args(["--header", bearer]);
    let many = many.run().await?.stdout;
    // The responses vary in length, because MKE keeps adding to the managers' labels for a while.
    let answers = serde_json::Deserializer::from_str(&many).into_iter();
    let answers = answers.collect::<Result<Vec<Vec<serde_json::Value>>, _>>()?;
    let counts: Vec<usize> = answers.iter().map(Vec::len).collect();
    ensure_same("the nodes in forty answers", counts, vec![5; 40])?;
    ensure_true(many.len() > 100_000, "they are long", many.len())?;
    let half = Cmd::new("python3")
        .args(["-c", include_str!("half_closed.py"), &api.port.to_string()])
        .arg(&api.authority)
        .finish()
        .await?;
    ensure_true(
        half.stdout.ends_with("\r\n\r\nOK"),
        "an answer on a half-closed connection",
        &half,
    )
}

/// The registry serves a manifest and a config whose digests match the image that a host pulls.
pub(super) async fn registry(bench: &Fixture) -> Result<()> {
    let authority = bench.sim.file("registries.pem");
    let name = "registry-1.docker.io";
    let registry = Forwarded::open(bench, name, name, authority).await?;
    let tags = registry.curl("/v2/library/alpine/tags/list").run().await?;
    let manifest = registry.curl("/v2/library/alpine/manifests/latest");
    let manifest = manifest.run().await?.stdout;
    let named: serde_json::Value = serde_json::from_str(&manifest)?;
    let config = named["config"]["digest"].as_str().unwrap_or_default();
    let config = registry.curl(&format!("/v2/library/alpine/blobs/{config}"));
    let config = config.run().await?.stdout;
    let nothing = registry.curl("/v2/library/alpine/manifests/0.0");
    let nothing = nothing.finish().await?;
    registry.close(bench).await?;
    let pull = "docker pull -q alpine >/dev/null && docker image inspect --format \
                '{{.Id}} {{index .RepoDigests 0}}' alpine";
    let pulled = bench.sim.root("m1", pull).await?;

    let tags: serde_json::Value = serde_json::from_str(&tags.stdout)?;
    ensure_same("the tags", &tags["tags"], &serde_json::json!(["latest"]))?;
    let digests = [config, manifest].map(|text| hex::encode(Sha256::digest(text)));
    let expected = format!("sha256:{} alpine@sha256:{}\n", digests[0], digests[1]);
    ensure_same("what a host has pulled", pulled, expected)?;
    ensure_same("a tag that there is not", nothing.code(), 22)
}
