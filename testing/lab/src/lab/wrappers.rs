//! Wrappers that intercept a host's programs, so that a test case can hold or break one step.

use anyhow::Result;

use super::Host;

/// The volume that resumes a fake tool after `--sim-hold`.
pub(crate) const RELEASE: &str = "ucp-sim-release";

impl Host {
    /// Runs the `branches` of a `case` on the arguments of `program`, and then the program itself.
    pub(crate) async fn wrap(&self, program: &str, branches: &str) -> Result<()> {
        let script = format!(
            r#"cat >/usr/local/bin/{program} <<'END'
#!/bin/sh
case "$*" in {branches} esac
exec /usr/bin/{program} "$@"
END
chmod 755 /usr/local/bin/{program}"#
        );
        self.sh(&script).await.map(drop)
    }

    /// Wraps the client, so that it passes `flags` to the fake tools whose command matches `pattern`.
    pub(crate) async fn add_tool_flags(&self, pattern: &str, flags: &str) -> Result<()> {
        let branches = format!(r#"*--help*) ;; {pattern}) set -- "$@" {flags} ;;"#);
        self.wrap("docker", &branches).await
    }

    pub(crate) async fn remove_wrapper(&self, program: &str) -> Result<()> {
        let script = format!("rm /usr/local/bin/{program}");
        self.sh(&script).await.map(drop)
    }
}
