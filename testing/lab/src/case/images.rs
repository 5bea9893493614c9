//! An image archive is uploaded once. Hosts copy the images from each other, and leave no temporary files.

use anyhow::{Context, Result};
use serde_json::Value;

use super::TestContext;
use crate::lab::PREFIX;

/// The size of the archive in MB.
const SIZE: u64 = 100;

/// Creates an incompressible image archive, and removes the image from the engine.
const SAVE: &str = "cd /var/tmp && head -c 100000000 /dev/urandom >blob && tar c blob | docker import - lab/big:1 \
                    && docker save -o all.tar lab/big:1 && chmod 644 all.tar && docker rmi lab/big:1 && rm blob";

/// Prints the files and processes that an image transfer left behind.
const LEFT: &str =
    "ls -d /run/launchpad-ima* 2>/dev/null; pgrep -f '[l]aunchpad-images|[d]ocker save'; :";

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let images = test.lab.dir().join("images");
    std::fs::create_dir_all(&images).context("cannot create a directory for images")?;
    let images = images.display().to_string();
    let path = test.save(&test.lab.config())?;
    test.lab.host("m1")?.sh(SAVE).await?;
    let target = format!("{images}/all.tar");
    let download = ["download", "-c", &path, "--target", "10.77.1.1"];
    let download = [&download[..], &["/var/tmp/all.tar", &target]].concat();
    test.launchpad()?.run(&download).await?.expect(0)?;
    let hosts = test.lab.hosts.clone();
    let config = hosts.iter().fold(test.lab.config(), |config, host| {
        config.with_host(host, "imageDir", Value::from(images.as_str()))
    });
    let path = test.save(&config)?;
    test.moment("before-apply").await?;
    let before = sent()?;

    let applied = test.launchpad()?.run(&["apply", "-c", &path]).await?;

    let sent = (sent()? - before) / 1_000_000;
    applied.expect(0)?;
    test.say(format!("{sent} MB were sent to {} hosts", hosts.len()));
    test.check(sent >= SIZE, || {
        format!("the count of {sent} MB misses the upload of {SIZE} MB")
    });
    test.check(sent <= SIZE * 12 / 10, || {
        format!("an archive of {SIZE} MB was sent more than once: {sent} MB")
    });
    for host in hosts {
        let id = host.sh("docker image ls -q lab/big:1").await?;
        test.check(!id.text().is_empty(), || {
            format!("the image is not on {}", host.name)
        });
        let left = host.sh(LEFT).await?;
        test.check_equal(&format!("left on {}", host.name), left.text(), "");
    }
    Ok(())
}

/// Returns the number of bytes that this machine has sent to hosts, excluding traffic between hosts.
fn sent() -> Result<u64> {
    let path = format!("/sys/class/net/{PREFIX}/statistics/tx_bytes");
    let text = std::fs::read_to_string(&path).with_context(|| format!("cannot read `{path}`"))?;
    text.trim().parse().context("the count is no number")
}
