//! `apply` with missing prerequisites: an unreachable package repository, too little disk space, a wrong registry
//! password, and an untrusted registry certificate.

use std::time::Duration;

use anyhow::{Context, Result};
use serde_json::json;

use super::refusal::{Baseline, ExpectedRefusal, refused};
use super::{TestContext, converged};
use crate::command::Cmd;
use crate::lab::launchpad::Launchpad;
use crate::lab::services::{self, MKE_VERSIONS, PRIVATE_USER};
use crate::lab::{Flavour, Host, PREFIX};
use crate::recipe::keys;

/// A password with special characters, to expose quoting bugs.
const PASSWORD: &str = r#"pa$s "wo'rd" \ ! & 100% `x`"#;

/// Timeout for a run to detect an unreachable source. Each probe may take 20 s.
const PROBED: Duration = Duration::from_secs(40);

/// How long a run may take to get to a step that fails.
const MIDWAY: Duration = Duration::from_secs(120);

/// The host that joins after the registry has switched to a private CA.
const NEW: &str = "w2";

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let done = shortages(test).await;
    // Restore the services for later test cases, even after a failure.
    let repositories = Cmd::new("docker").args(["start", &service("repositories")]);
    repositories.run().await?;
    services::renew_private(&test.lab.images, test.lab.dir()).await?;
    done
}

async fn shortages(test: &mut TestContext) -> Result<()> {
    let config = test
        .lab
        .config()
        .with("/spec/mke/imageRepo", json!("private.lab/mirantis"));
    let path = test.save(&config)?;
    no_repository(test, &path).await?;
    no_room(test, &path).await?;
    let launchpad = wrong_password(test, &path).await?;
    let run = launchpad.run(&["apply", "-c", &path]).await?.expect(0)?;
    test.check(!run.text().contains(PASSWORD), || {
        "the password of the registry is in launchpad's output".to_owned()
    });
    converged::check(test, MKE_VERSIONS[0]).await?;
    own_authority(test, &launchpad).await?;
    converged::check(test, MKE_VERSIONS[0]).await?;
    converged::check_clean(test, "after all shortages").await
}

fn service(name: &str) -> String {
    format!("{PREFIX}-{name}")
}

/// An unreachable package repository is detected before any host is changed.
async fn no_repository(test: &mut TestContext, path: &str) -> Result<()> {
    let when = "without its package repository";
    let before = Baseline::of(&test.lab.hosts).await?;
    let repositories = service("repositories");
    Cmd::new("docker")
        .args(["stop", "--time", "0", &repositories])
        .run()
        .await?;
    let refusal = ExpectedRefusal {
        when,
        within: PROBED,
        says: &[
            "2 hosts: the host cannot reach",
            "repos.mirantis.com",
            "spec.mcr.repoURL",
        ],
        never_says: &[],
    };
    refused(test, &["apply", "-c", path], &refusal).await?;
    test.moment("after-refusal").await?;
    before.check_unchanged(test, when).await?;
    Cmd::new("docker")
        .args(["start", &repositories])
        .run()
        .await?;
    Ok(())
}

/// A small data disk is detected before any change. A full disk that is not checked fails the step with a clear error.
async fn no_room(test: &mut TestContext, path: &str) -> Result<()> {
    let host = test.lab.host("w1")?.clone();
    let address = host.ip.to_string();
    let others: Vec<Host> = test
        .lab
        .hosts
        .iter()
        .filter(|one| one.name != host.name)
        .cloned()
        .collect();
    let before = Baseline::of(&others).await?;
    host.sh("mkdir /var/lib/docker && mount -t tmpfs -o size=300m lab /var/lib/docker")
        .await?;
    let when = "with a disk that is too small";
    let refusal = ExpectedRefusal {
        when,
        within: PROBED,
        says: &[
            &address,
            "500.0 MB of free disk under /var/lib/docker",
            "has 314.6 MB",
            "free disk space there",
        ],
        never_says: &[],
    };
    refused(test, &["apply", "-c", path], &refusal).await?;
    before.check_unchanged(test, when).await?;
    host.sh("umount /var/lib/docker && rmdir /var/lib/docker")
        .await?;

    host.sh("mount -t tmpfs -o size=1m lab /var/cache/apt")
        .await?;
    let refusal = ExpectedRefusal {
        when: "with a full disk",
        within: MIDWAY,
        says: &[
            &address,
            "No space left on device",
            "free disk space on the host (`df -h`",
        ],
        never_says: &["journalctl", "REGISTRY_"],
    };
    refused(test, &["apply", "-c", path], &refusal).await?;
    let engine = host
        .exec(["sh", "-c", "command -v dockerd"])
        .finish()
        .await?;
    test.check(engine.text().is_empty(), || {
        "w1 has an engine, although its disk was full".to_owned()
    });
    host.sh("umount /var/cache/apt").await?;
    Ok(())
}

/// Checks the error for a wrong registry password. Returns a `Launchpad` with the correct password.
async fn wrong_password(test: &mut TestContext, path: &str) -> Result<Launchpad> {
    let authority = (test.lab.images.keys.ca(), test.lab.images.keys.tls());
    let authority = (authority.0.as_path(), authority.1.as_path());
    services::start_private(&test.lab.images, test.lab.dir(), PASSWORD, authority).await?;
    let right = test
        .launchpad()?
        .clone()
        .env("REGISTRY_USERNAME", PRIVATE_USER);
    // Drop the backslash, as a shell would.
    let wrong = right
        .clone()
        .env("REGISTRY_PASSWORD", &PASSWORD.replace('\\', ""));
    let manager = test.lab.host("m1")?.clone();
    let address = manager.ip.to_string();
    let refusal = ExpectedRefusal {
        when: "with a password that the registry does not take",
        within: MIDWAY,
        says: &[
            &address,
            "cannot log in to the registry `private.lab`",
            "401 Unauthorized",
            "REGISTRY_PASSWORD",
        ],
        never_says: &["pa$s"],
    };
    test.launchpad = Some(wrong);
    refused(test, &["apply", "-c", path], &refusal).await?;
    let swarm = manager
        .exec(["docker", "info", "--format", "{{.Swarm.LocalNodeState}}"])
        .run()
        .await?;
    test.check_equal("the swarm of m1", swarm.text(), "inactive");
    let right = right.env("REGISTRY_PASSWORD", PASSWORD);
    test.launchpad = Some(right.clone());
    Ok(right)
}

/// Switches the registry to a private CA. A new host can join only once it trusts that CA.
async fn own_authority(test: &mut TestContext, launchpad: &Launchpad) -> Result<()> {
    let dir = test.lab.dir().join("own-authority");
    keys::make_certificates(&dir, "Another CA")?;
    let authority = (dir.join("ca.crt"), dir.join("tls"));
    let paths = (authority.0.as_path(), authority.1.as_path());
    services::start_private(&test.lab.images, test.lab.dir(), PASSWORD, paths).await?;
    test.lab.add_hosts(&[NEW.parse()?], Flavour::Bare).await?;
    let path = test.save(
        &test
            .lab
            .config()
            .with("/spec/mke/imageRepo", json!("private.lab/mirantis")),
    )?;
    let host = test.lab.host(NEW)?.clone();
    let before = Baseline::of(&test.lab.hosts).await?;
    let (when, address) = ("with a registry of an unknown CA", host.ip.to_string());
    let refusal = ExpectedRefusal {
        when,
        within: PROBED,
        says: &[
            &address,
            "the host cannot reach `private.lab`",
            "SSL certificate problem",
            "`/etc/docker/certs.d/private.lab/ca.crt`",
        ],
        never_says: &[],
    };
    refused(test, &["apply", "-c", &path], &refusal).await?;
    before.check_unchanged(test, when).await?;

    let ca = std::fs::read_to_string(&authority.0).context("cannot read the other CA")?;
    host.exec([
        "sh",
        "-c",
        "mkdir -p /etc/docker/certs.d/private.lab && cat >/etc/docker/certs.d/private.lab/ca.crt",
    ])
    .input(ca)
    .run()
    .await?;
    launchpad.run(&["apply", "-c", &path]).await?.expect(0)?;
    let log = test.lab.service_log("private").await?;
    let pulls = log
        .lines()
        .filter(|line| line.contains("/manifests/") && line.contains(&address));
    test.check(pulls.count() > 0, || {
        format!("{NEW} has pulled nothing from the registry of the unknown CA")
    });
    Ok(())
}
