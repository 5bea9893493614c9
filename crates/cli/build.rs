//! Embeds the Git commit in release builds.

use std::process::Command;

fn main() {
    println!("cargo:rerun-if-env-changed=LAUNCHPAD_COMMIT");
    println!("cargo:rerun-if-changed=build.rs");
    // Skip other profiles, which would otherwise be rebuilt after every commit.
    let is_release = std::env::var("PROFILE").is_ok_and(|profile| profile == "release");
    if !is_release || std::env::var_os("LAUNCHPAD_COMMIT").is_some() {
        return;
    }
    let git = |arguments: &[&str]| {
        let output = Command::new("git").args(arguments).output().ok()?;
        let text = String::from_utf8(output.stdout).ok()?;
        output.status.success().then(|| text.trim().to_owned())
    };
    // A source archive may have been unpacked in another repository.
    if git(&["rev-parse", "--show-prefix"]).as_deref() != Some("crates/cli/") {
        return;
    }
    // The reflog changes with every checkout and commit.
    if let Some(log) = git(&["rev-parse", "--git-path", "logs/HEAD"]) {
        println!("cargo:rerun-if-changed={log}");
    }
    if let Some(commit) = git(&["rev-parse", "HEAD"]) {
        println!("cargo:rustc-env=LAUNCHPAD_COMMIT={commit}");
    }
}
