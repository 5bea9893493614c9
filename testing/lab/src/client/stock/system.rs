//! Checks of the simulated operating system: clock, reboots, `/tmp`, SELinux, OpenRC and arm64.

use anyhow::Result;

use super::super::{Fixture, ensure_same, ensure_true};
use crate::command::Cmd;

/// `/tmp` on `w4` is mounted `noexec`, so a script there runs with `sh FILE` but cannot be executed directly.
pub(super) async fn noexec(bench: &Fixture) -> Result<()> {
    let line = "printf '#!/bin/sh\\necho ran\\n' > /tmp/own; chmod 755 /tmp/own; /tmp/own; \
                echo $?; sh /tmp/own; cp /tmp/own ~/own; ~/own";
    let ran = bench.sim.ssh("w4", line).await?;
    ensure_same("what ran", ran.stdout.as_str(), "126\nran\nran\n")?;
    ensure_true(
        ran.stderr.contains("/tmp/own: Permission denied"),
        "why",
        &ran.stderr,
    )
}

/// A reboot keeps files on disk, clears `/run`, changes the boot ID, and starts the services again.
pub(super) async fn reboot(bench: &Fixture) -> Result<()> {
    let id = "cat /proc/sys/kernel/random/boot_id";
    let before = bench.sim.ssh("w1", id).await?;
    let script = "touch /run/volatile /etc/durable; reboot";
    let told = bench
        .sim
        .ssh("w1", &format!("sudo sh -c '{script}'"))
        .await?;
    ensure_true(matches!(told.code(), 0 | 255), "the reboot", &told)?;
    // All hosts share a clock, so sleeping on another host lets the reboot finish.
    bench.sim.root("m1", "sleep 120").await?;
    let line = format!("{id}; ls -d /run/volatile /etc/durable; systemctl is-active docker");
    let after = bench.sim.ssh("w1", &line).await?;
    let (id, rest) = after.stdout.split_once('\n').unwrap_or_default();
    ensure_true(id.len() == 36 && id != before.text(), "the id", &after)?;
    ensure_same("what is left", rest, "/etc/durable\nactive\n")
}

pub(super) async fn clock(bench: &Fixture) -> Result<()> {
    let here = Cmd::new("date").arg("+%Y").run().await?.stdout;
    for host in ["m1", "w1", "w4"] {
        let there = bench.sim.root(host, "date +%Y").await?;
        ensure_same("the year of the host", there.as_str(), here.as_str())?;
    }
    Ok(())
}

/// On `w2`, `setenforce` and `getenforce` agree with `/sys/fs/selinux/enforce`.
pub(super) async fn selinux(bench: &Fixture) -> Result<()> {
    for (value, mode) in [("1", "Enforcing"), ("0", "Permissive"), ("1", "Enforcing")] {
        let line = format!("sudo setenforce {value} && sudo getenforce");
        let said = bench.sim.ssh("w2", &line).await?;
        ensure_same("what is said", (said.code(), said.text()), (0, mode))?;
        let kept = bench.sim.root("w2", "cat /sys/fs/selinux/enforce").await?;
        ensure_same("what is so", kept.trim(), value)?;
    }
    Ok(())
}

/// `w4` has OpenRC, and sysvinit's `shutdown`.
pub(super) async fn openrc(bench: &Fixture) -> Result<()> {
    // Sleep forever, because simulated time would jump to the end of a finite sleep.
    let (script, own) = (
        "#!/sbin/openrc-run\ncommand=/usr/bin/sleep\ncommand_args=infinity\n\
         command_background=yes\npidfile=/run/judged.pid\n",
        "/etc/init.d/judged",
    );
    let line = format!(
        "printf '{}' | sudo tee {own} >/dev/null && sudo chmod 755 {own} && \
         sudo rc-service judged start && sudo rc-update add judged default",
        script.replace('\n', "\\n")
    );
    let begun = bench.sim.ssh("w4", &line).await?;
    ensure_true(begun.code() == 0, "a service", &begun)?;
    let look = "pgrep -c -x sleep; readlink /etc/runlevels/default/judged";
    let kept = bench.sim.root("w4", look).await?;
    ensure_same("it runs", kept, format!("1\n{own}\n"))?;
    let ended = "sudo rc-service judged stop && sudo rc-update del judged default";
    let ended = bench.sim.ssh("w4", ended).await?;
    ensure_true(ended.code() == 0, "its end", &ended)?;
    let kept = bench.sim.root("w4", &format!("{look}; true")).await?;
    ensure_same("it is gone", kept.as_str(), "0\n")?;

    let refused = bench.sim.ssh("w4", "sudo shutdown --reboot 0").await?;
    let is_said = refused.stderr.contains("shutdown: invalid option -- '-'\n");
    ensure_true(refused.code() == 1 && is_said, "a long option", &refused)
}

/// `w4` is an arm64 host, so apt finds packages only in sources for that architecture.
pub(super) async fn processor(bench: &Fixture) -> Result<()> {
    let source = |architectures: &str| {
        format!(
            "sed 's/^deb \\(\\[.*\\]\\)* */deb [arch={architectures} trusted=yes] /' \
             /etc/apt/sources.list | sudo tee /etc/apt/sources.list.d/other.list >/dev/null; \
             cp /etc/apt/sources.list /tmp/kept; sudo cp /dev/null /etc/apt/sources.list; \
             sudo apt-get -qq update; sudo apt-get -qq -y install jq >/dev/null; echo $?; \
             sudo cp /tmp/kept /etc/apt/sources.list; sudo rm /etc/apt/sources.list.d/other.list"
        )
    };
    let other = bench.sim.ssh("w4", &source("amd64")).await?;
    ensure_same("for others", other.text(), "100")?;
    let is_said = other.stderr.contains("E: Unable to locate package jq");
    ensure_true(is_said, "its words", &other.stderr)?;
    let own = bench.sim.ssh("w4", &source("amd64,arm64")).await?;
    ensure_true(own.text() == "0", "for its own", &own)?;
    let kept = bench
        .sim
        .root("w4", "uname -m; dpkg-query -Wf '${Architecture}' jq")
        .await?;
    ensure_same("what is there", kept.as_str(), "aarch64\narm64")
}
