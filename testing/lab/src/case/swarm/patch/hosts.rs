//! Checks what has happened to the hosts.

use anyhow::Result;
use futures_util::future::try_join_all;

use crate::case::TestContext;

const COUNT_BOOTS: &str = r#"
cat >/etc/systemd/system/count-boots.service <<END
[Unit]
DefaultDependencies=no
After=local-fs.target
[Service]
Type=oneshot
ExecStart=sh -c "echo >>/srv/boots"
[Install]
WantedBy=sysinit.target
END
systemctl enable --quiet count-boots.service
: >/srv/boots
"#;

/// Prints each deleted library that a process has mapped, with the name of that process. Containers
/// have their own PID namespace. A process can end at any time, so read errors are ignored.
const STALE_LIBRARIES: &str = r#"
host=$(readlink /proc/1/ns/pid)
for process in /proc/[0-9]*; do
    [ "$(readlink $process/ns/pid)" = "$host" ] || continue
    grep -o '/.*\.so[^/]* (deleted)$' $process/maps | sed "s|^|$(tr -cd a-z- <$process/comm): |"
done 2>/dev/null | sort -u
"#;

/// Runs a script on all hosts, and returns the outputs in their order.
pub(super) async fn on_all(test: &TestContext, script: &str) -> Result<Vec<String>> {
    let all = try_join_all(test.lab.hosts.iter().map(|host| host.sh(script))).await?;
    Ok(all.iter().map(|run| run.text().to_owned()).collect())
}

pub(super) async fn count_boots(test: &TestContext) -> Result<()> {
    on_all(test, COUNT_BOOTS).await.map(drop)
}

pub(super) async fn check_versions(
    test: &mut TestContext,
    name: &str,
    wanted: &[&str],
) -> Result<()> {
    let script = format!(
        "dpkg-query -W -f '${{Version}}' {name} 2>/dev/null || \
         rpm -q --qf '%{{VERSION}}' {name} || :"
    );
    let found = on_all(test, &script).await?;
    test.check_equal(
        &format!("the versions of {name}"),
        found.join(" "),
        wanted.join(" "),
    );
    Ok(())
}

/// Returns the deleted libraries that each host still uses outside its containers.
pub(super) async fn stale_libraries(test: &TestContext) -> Result<Vec<String>> {
    on_all(test, STALE_LIBRARIES).await
}

pub(super) async fn check_libraries(test: &mut TestContext) -> Result<()> {
    let found = stale_libraries(test).await?;
    for (host, stale) in test.lab.hosts.clone().iter().zip(found) {
        test.check(stale.is_empty(), || {
            format!("{} still uses replaced libraries:\n{stale}", host.name)
        });
    }
    Ok(())
}

/// `wanted` is the name of the only node that is not active, if any.
pub(super) async fn check_drained(test: &mut TestContext, wanted: &str) -> Result<()> {
    let list =
        "docker node ls --format '{{.Hostname}} {{.Availability}}' | sed '/Active/d; s/ .*//'";
    let found = test.lab.host("m1")?.sh(list).await?;
    test.check_equal("the drained nodes", found.text(), wanted);
    Ok(())
}

pub(super) async fn check_clean(test: &mut TestContext) -> Result<()> {
    let left = on_all(test, "ls -d /var/cache/launchpad-* 2>/dev/null || :").await?;
    test.check_equal("the leftovers", left.concat(), String::new());
    Ok(())
}

/// The number of boots and the containers of the service on each host.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Snapshot {
    boots: Vec<usize>,
    containers: Vec<String>,
}

impl Snapshot {
    pub(super) async fn take(test: &TestContext) -> Result<Self> {
        let boots = on_all(test, "wc -l </srv/boots").await?;
        Ok(Self {
            boots: boots
                .iter()
                .map(|count| count.parse())
                .collect::<Result<_, _>>()?,
            containers: on_all(test, "docker ps -q --filter name=web").await?,
        })
    }

    pub(super) async fn check_undisturbed(self, test: &mut TestContext) -> Result<()> {
        let now = Self::take(test).await?;
        test.check_equal("the boots and the containers", now, self);
        check_clean(test).await
    }

    pub(super) async fn check_reboots(
        &self,
        test: &mut TestContext,
        wanted: &[usize],
    ) -> Result<()> {
        let now = Self::take(test).await?;
        let pairs = now.boots.iter().zip(&self.boots);
        let reboots: Vec<usize> = pairs.map(|(now, before)| now - before).collect();
        test.check_equal("the reboots", &reboots[..], wanted);
        Ok(())
    }
}
