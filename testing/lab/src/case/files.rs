//! New hosts pull from a registry with a private CA after one `apply`, with that CA in `files`.

use anyhow::{Context, Result};
use serde_json::{Value, json};

use super::TestContext;
use crate::lab::services::{self, PRIVATE_USER};
use crate::lab::{Flavour, Host};
use crate::recipe::keys;

const PASSWORD: &str = "puller-of-files";
const CA: &str = "/etc/docker/certs.d/private.lab/ca.crt";
/// Has every byte value, and is larger than the buffers of a connection.
const BINARY: &str = "/opt/site/a b/tool";
/// Exists before the first run.
const EXISTING: &str = "/etc/site.conf";

/// The host that joins the installed cluster.
const NEW: &str = "w1";

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let dir = test.lab.dir().join("files");
    keys::make_certificates(&dir, "Private CA")?;
    let (ca, tls, binary) = (dir.join("ca.crt"), dir.join("tls"), dir.join("tool"));
    services::start_private(&test.lab.images, test.lab.dir(), PASSWORD, (&ca, &tls)).await?;
    let bytes: Vec<u8> = (0..=255).cycle().take(3_000_000).collect();
    std::fs::write(&binary, &bytes).context("cannot write a file")?;
    let launchpad = test.launchpad()?.clone();
    let launchpad = launchpad.env("REGISTRY_USERNAME", PRIVATE_USER);
    test.launchpad = Some(launchpad.env("REGISTRY_PASSWORD", PASSWORD));
    let files = json!([
        { "dst": CA, "src": ca },
        { "dst": BINARY, "src": binary, "perm": "2750", "user": "lab", "group": 4 },
        { "dst": EXISTING, "data": "ours\n" },
    ]);
    let manager = test.lab.host("m1")?.clone();
    let existing = format!("echo theirs >{EXISTING}; chown lab {EXISTING}; chmod 640 {EXISTING}");
    manager.sh(&existing).await?;

    run_with(test, &files, &["apply"]).await?;
    test.lab.add_hosts(&[NEW.parse()?], Flavour::Bare).await?;
    run_with(test, &files, &["apply"]).await?;

    test.moment("after-apply").await?;
    let new = test.lab.host(NEW)?.clone();
    let pull = "docker pull private.lab/mirantis/busybox:1 2>&1 | grep -c x509 || :";
    check(test, &new, "the errors of TLS", pull, "0").await?;
    let log = test.lab.service_log("private").await?;
    let address = new.ip.to_string();
    let is_pull = |line: &str| line.contains("/manifests/") && line.contains(&address);
    test.check(log.lines().any(is_pull), || {
        format!("{NEW} has pulled nothing from the registry")
    });
    let stat = format!("stat -c '%a %U %g %s' '{BINARY}'; stat -c '%a %U' {EXISTING}");
    let wanted = |rest| format!("2750 lab 4 {}\n{rest}", bytes.len());
    check(test, &manager, "the files", &stat, &wanted("640 lab")).await?;
    check(test, &new, "the files", &stat, &wanted("600 root")).await?;
    let copy = new.exec(["cmp", BINARY, "-"]).input(bytes).succeeds().await;
    test.check(copy, || format!("{BINARY} differs from its source"));
    run_with(test, &files, &["plan"]).await?;

    new.sh(&format!("echo edited >{EXISTING}")).await?;
    run_with(test, &json!([]), &["reset", "--force"]).await?;
    let left = format!("cat {EXISTING}; ls -d /etc/docker/certs.d /opt/site 2>/dev/null || :");
    check(test, &manager, "what is left", &left, "ours").await?;
    check(test, &new, "what is left", &left, "edited").await
}

/// Runs a command that must succeed, with these `files` on all hosts.
async fn run_with(test: &mut TestContext, files: &Value, words: &[&str]) -> Result<()> {
    let config = test.lab.config();
    let config = config.with("/spec/mke/imageRepo", json!("private.lab/mirantis"));
    let path = test.save(&config.with("/spec/hostDefaults/all/files", files.clone()))?;
    let words = [words, &["-c", &path]].concat();
    test.launchpad()?.run(&words).await?.expect(0)?;
    Ok(())
}

async fn check(
    test: &mut TestContext,
    host: &Host,
    what: &str,
    script: &str,
    wanted: &str,
) -> Result<()> {
    let found = host.sh(script).await?;
    test.check_equal(&format!("{what} on {}", host.name), found.text(), wanted);
    Ok(())
}
