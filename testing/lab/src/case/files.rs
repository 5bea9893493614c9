//! New hosts use a mirror and a registry that only their `files` make reachable and trusted. No
//! drop-in in `files` may stop an engine, or hide its data.

use anyhow::{Context, Result};
use serde_json::{Value, json};

use super::TestContext;
use crate::lab::launchpad::Run;
use crate::lab::services::{self, PRIVATE_USER};
use crate::lab::{Flavour, Host};
use crate::recipe::keys;

const PASSWORD: &str = "puller-of-files";
const CA: &str = "/etc/docker/certs.d/private.lab/ca.crt";
/// Has every byte value, and is larger than the buffers of a connection.
const BINARY: &str = "/opt/site/a b/tool";
/// Exists before the first run.
const EXISTING: &str = "/etc/site.conf";
const MIRROR: &str = "mirror.lab";
const DROP_IN: &str = "/etc/systemd/system/docker.service.d/override.conf";
const START: &str =
    "ExecStart=\nExecStart=/usr/bin/dockerd -H fd:// --containerd=/run/containerd/containerd.sock";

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
    let mirror = dir.join("mirror");
    keys::make_certificates_for(&mirror, "Mirror CA", &[MIRROR])?;
    services::start_mirror(&test.lab.images, &mirror.join("tls")).await?;
    let hosts = format!(
        "127.0.0.1 localhost m1 {NEW}\n{} {MIRROR}\n",
        services::MIRROR
    );
    let hosts = json!({ "dst": "/etc/hosts", "data": hosts });
    let files = json!([
        hosts,
        { "dst": "/usr/local/share/ca-certificates/mirror.crt", "src": mirror.join("ca.crt"), "perm": "0644" },
        { "dst": "/home/lab/.site/token", "data": "a", "user": "lab" },
        { "dst": CA, "src": ca },
        { "dst": BINARY, "src": binary, "perm": "2750", "user": "lab", "group": 4 },
        { "dst": EXISTING, "data": "ours\n" },
    ]);
    let manager = test.lab.host("m1")?.clone();
    let existing = format!("echo theirs >{EXISTING}; chown lab {EXISTING}; chmod 640 {EXISTING}");
    manager.sh(&existing).await?;
    // The hosts have no `setfacl`.
    manager
        .sh(&format!(
            "echo 'a+ {EXISTING} - - - - u:nobody:r' | systemd-tmpfiles --create -"
        ))
        .await?;

    check_refusal(test, &json!([]), &["apply"], "cannot reach").await?;
    check_refusal(test, &json!([hosts]), &["apply"], "curl: (60)").await?;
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
    let read = format!("runuser -u nobody cat {EXISTING} || :");
    check(test, &manager, "the access by ACL", &read, "ours").await?;
    check(
        test,
        &new,
        "the owner of a new directory",
        "stat -c %U /home/lab/.site",
        "lab",
    )
    .await?;
    let log = test.lab.service_log("mirror").await?;
    let is_install = |line: &str| line.contains(".deb ") && line.contains(&address);
    test.check(log.lines().any(is_install), || {
        format!("{NEW} has installed nothing from the mirror")
    });
    run_with(test, &files, &["plan"]).await?;
    drop_ins(test, &files, &manager, &new).await?;

    new.sh(&format!("echo edited >{EXISTING}")).await?;
    run_with(test, &json!([]), &["reset", "--force"]).await?;
    let left = format!("cat {EXISTING}; ls -d /etc/docker/certs.d /opt/site 2>/dev/null || :");
    check(test, &manager, "what is left", &left, "ours").await?;
    check(test, &new, "what is left", &left, "edited").await
}

/// Checks that launchpad refuses harmful drop-ins, and that they do harm if they are written by hand.
async fn drop_ins(
    test: &mut TestContext,
    files: &Value,
    manager: &Host,
    worker: &Host,
) -> Result<()> {
    let node = "timeout 20 docker info --format '{{.Swarm.NodeID}}' 2>/dev/null || :";
    let with = |text: &str| {
        let entry =
            json!({ "dst": DROP_IN, "data": format!("[Service]\n{}\n", text.replace('$', "$$")) });
        Value::from_iter(
            files
                .as_array()
                .into_iter()
                .flatten()
                .cloned()
                .chain([entry]),
        )
    };
    let write = |text: &str| {
        format!("mkdir -p $(dirname {DROP_IN}) && echo '[Service]\n{text}' >{DROP_IN}")
    };
    let restart = "systemctl stop docker.socket docker; systemctl daemon-reload; systemctl reset-failed; systemctl start docker || :";
    worker
        .sh("echo 'A=\"--data-root /var/lib/big\"' >/srv/env")
        .await?;
    for (host, text, reason) in [
        (
            worker,
            "ExecStart=/usr/bin/dockerd".to_owned(),
            "a second `ExecStart`",
        ),
        (worker, format!("{START} --bogus"), "passes `--bogus`"),
        (
            worker,
            format!("{START} $A\nEnvironmentFile=-/srv/env"),
            "`data-root` would change",
        ),
        (
            manager,
            format!("{START} --data-root /var/lib/big"),
            "`data-root` would change",
        ),
    ] {
        let id = host.sh(node).await?.text().to_owned();
        check_refusal(test, &with(&text), &["apply"], reason).await?;
        let written = format!("grep -s ExecStart {DROP_IN} || :");
        check(test, host, "the refused drop-in", &written, "").await?;
        host.sh(&write(&text)).await?;
        check_refusal(test, files, &["roll", "--dry-run", "--", "true"], reason).await?;
        host.sh(restart).await?;
        check(test, host, "the node with the drop-in", node, "").await?;

        run_with(test, &with("TasksMax=infinity"), &["apply"]).await?;
        check(test, host, "the node after the correction", node, &id).await?;
    }
    Ok(())
}

async fn check_refusal(
    test: &mut TestContext,
    files: &Value,
    words: &[&str],
    reason: &str,
) -> Result<()> {
    let text = try_with(test, files, words).await?.expect(1)?.text();
    test.check(text.contains(reason), || {
        format!("`{reason}` is not in: {text}")
    });
    Ok(())
}

async fn run_with(test: &mut TestContext, files: &Value, words: &[&str]) -> Result<Run> {
    try_with(test, files, words).await?.expect(0)
}

/// Runs a command with these `files` on all hosts.
async fn try_with(test: &mut TestContext, files: &Value, words: &[&str]) -> Result<Run> {
    let hooks = json!({ "apply": { "afterFiles": ["sudo update-ca-certificates"] } });
    let config = test
        .lab
        .config()
        .with("/spec/mke/imageRepo", json!("private.lab/mirantis"))
        .with("/spec/mcr/repoURL", json!(format!("https://{MIRROR}")))
        .with("/spec/hostDefaults/all/hooks", hooks);
    let path = test.save(&config.with("/spec/hostDefaults/all/files", files.clone()))?;
    let words = [&[words[0], "-c", &path], &words[1..]].concat();
    test.launchpad()?.run(&words).await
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
