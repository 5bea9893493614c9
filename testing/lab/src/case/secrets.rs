//! Passwords reach MKE, the registry and sudo, and do not leak into processes, files or output.

use std::path::Path;

use anyhow::{Context, Result};
use serde_json::{Value, json};

use super::TestContext;
use crate::lab::config::{ADMIN, literal};
use crate::lab::launchpad::Launchpad;
use crate::lab::services::{MKE_VERSIONS, PRIVATE_PASSWORD_FILE, PRIVATE_USER};
use crate::lab::watch::{ProcessField, ScanResults, Secret, SecretScanner};
use crate::lab::{Host, cluster};

/// A password with special characters, to expose quoting bugs.
pub(crate) const ADMIN_PASSWORD: &str = r#"orca'9 "$x\`pw&*"#;

/// The password of the login user, which sudo asks for.
const SUDO_PASSWORD: &str = r#"narwhal'7 "$y\`pw;|"#;

/// Planted in arguments and in a file, to prove that the searches find a secret.
const PLANTED: &str = "planted-beluga-31";

/// Makes sudo ask for the password, with the settings of a hardened site.
const HARDEN: &str = "printf '%s\\n' 'Defaults use_pty, umask=0077, umask_override, timestamp_timeout=0' \
    'Defaults logfile=/var/log/sudo.log' 'lab ALL=(ALL) ALL' >/etc/sudoers.d/lab";

/// Makes sudo record the input and output of commands. Scripts carry the other secrets, so this is
/// enabled only after the install.
const LOG_INPUT: &str = "echo 'Defaults log_input, log_output, !compress_io' >>/etc/sudoers.d/lab";

/// The directories to search for secrets. Excludes the engine's image layers, which are public, and the
/// swarm's encrypted store, in which MKE keeps its settings.
const PLACES: &str = "/etc /root /home /tmp /var/tmp /var/log /var/cache /var/spool /opt /usr/local \
    /run /dev/shm /var/lib/docker/containers";

pub(crate) async fn run(test: &mut TestContext) -> Result<()> {
    let registry = std::fs::read_to_string(test.lab.dir().join(PRIVATE_PASSWORD_FILE))
        .context("cannot read the password of the private registry")?;
    let secrets = vec![
        Secret::new("admin password", ADMIN_PASSWORD),
        Secret::new("registry password", &registry),
        Secret::new("sudo password", SUDO_PASSWORD),
    ];
    let planted = Secret::new("planted secret", PLANTED);
    for host in &test.lab.hosts {
        let account = format!("lab:{SUDO_PASSWORD}\n");
        host.exec(["chpasswd"]).input(account).run().await?;
        host.sh(HARDEN).await?;
    }
    let config = test
        .lab
        .config()
        .with(
            "/spec/mke/adminPassword",
            Value::from(literal(ADMIN_PASSWORD)),
        )
        .with("/spec/mke/imageRepo", json!("private.lab/mirantis"))
        .with(
            "/spec/hostDefaults/all/sudoPassword",
            json!("${SUDO_PASSWORD}"),
        )
        .with(
            "/spec/hostDefaults/all/hooks/maintenance",
            json!({ "before": ["sudo touch /root/hook"], "after": ["sudo -u root rm /root/hook"] }),
        );
    let path = test.save(&config)?;
    let launchpad = test
        .launchpad()?
        .clone()
        .env("REGISTRY_USERNAME", PRIVATE_USER)
        .env("REGISTRY_PASSWORD", &registry);
    check_wrong_password(test, &launchpad, &path).await?;
    let launchpad = launchpad.env("SUDO_PASSWORD", SUDO_PASSWORD);

    let watch = SecretScanner::start([&secrets[..], std::slice::from_ref(&planted)].concat())?;
    let printed = use_cluster(test, &launchpad, &path).await;
    let mut seen = watch.stop()?;
    let printed = printed?;
    test.moment("after-apply").await?;

    check_searches(test, &mut seen, &planted).await?;
    check_processes(test, &seen);
    check_arrived(test).await?;
    for secret in &secrets {
        test.check(!secret.is_in(printed.as_bytes()), || {
            format!("the {} is in launchpad's output", secret.name)
        });
        let home = test.lab.home();
        let files = files_with(&home, secret)?;
        test.check(files.is_empty(), || {
            format!("the {} is in {files:?}", secret.name)
        });
        for host in test.lab.hosts.clone() {
            for problem in search_host(&host, secret).await? {
                test.problem(problem);
            }
        }
    }
    Ok(())
}

/// Checks that a wrong password is tried only once, on one host, because repeated failures lock accounts.
async fn check_wrong_password(
    test: &mut TestContext,
    launchpad: &Launchpad,
    path: &str,
) -> Result<()> {
    let launchpad = launchpad.clone().env("SUDO_PASSWORD", "not-the-password");
    let run = launchpad.run(&["apply", "-c", path]).await?.expect(1)?;
    for text in ["sudo rejects the password", "was not tried", "is not root"] {
        test.check(run.text().contains(text), || {
            format!("`{text}` is not in: {}", run.text())
        });
    }
    let mut attempts = Vec::new();
    for host in &test.lab.hosts {
        let script =
            "journalctl --sync; journalctl -t sudo | grep -o '[0-9]* incorrect password.' || :";
        attempts.extend(
            host.sh(script)
                .await?
                .text()
                .lines()
                .map(|line| line.trim().to_owned()),
        );
    }
    let once = vec!["1 incorrect password".to_owned()];
    test.check_equal("the failures that sudo has logged", attempts, once);
    Ok(())
}

/// Installs the cluster, uploads a file and reboots a host. Returns the output of launchpad.
async fn use_cluster(test: &mut TestContext, launchpad: &Launchpad, path: &str) -> Result<String> {
    let run = async |words: &[&str]| {
        let words = [words, &["--debug", "-c", path]].concat();
        anyhow::Ok(launchpad.run(&words).await?.expect(0)?.text())
    };
    let worker = test.lab.host("w1")?.clone();
    test.moment("during-apply").await?;
    let plant = worker.exec(["sh", "-c", "echo \"$0\" >/root/planted; sleep 2", PLANTED]);
    let (installed, planted) = tokio::join!(run(&["apply"]), plant.run());
    let mut printed = installed?;
    planted?;

    worker.sh(LOG_INPUT).await?;
    let (file, content) = (test.lab.dir().join("upload"), "the content of an upload");
    std::fs::write(&file, content).context("cannot write a file")?;
    let file = file.display().to_string();
    printed += &run(&[
        "upload",
        "--sudo",
        "--role",
        "worker",
        &file,
        "/root/uploaded",
    ])
    .await?;
    let uploaded = worker.exec(["cat", "/root/uploaded"]).run().await?;
    test.check_equal("the uploaded file", uploaded.text(), content);
    worker
        .sh(&format!("grep -rq '{content}' /var/log/sudo-io"))
        .await
        .context("sudo has not recorded the input")?;

    let boot = worker.boot_id().await?;
    printed += &run(&["roll", "--yes", "--reboot", "--only", "worker"]).await?;
    let is_rebooted = worker.boot_id().await? != boot;
    test.check(is_rebooted, || "the worker was not rebooted".to_owned());
    Ok(printed)
}

/// Checks that the process scan and the file search find the planted secret, and removes it from `seen`.
async fn check_searches(
    test: &mut TestContext,
    seen: &mut ScanResults,
    planted: &Secret,
) -> Result<()> {
    let mut sightings = seen.sightings.iter();
    let is_seen = sightings.any(|one| {
        (one.secret, one.place, one.program.as_str())
            == (planted.name, ProcessField::Arguments, "sh")
    });
    test.check(is_seen, || {
        "the watch has missed the planted secret".to_owned()
    });
    seen.sightings.retain(|one| one.secret != planted.name);
    let found = search_host(test.lab.host("w1")?, planted).await?;
    test.check(
        found.iter().any(|text| text.contains("/root/planted")),
        || format!("the search has missed the planted secret: {found:?}"),
    );
    Ok(())
}

/// Checks that no secret was in process arguments, or in an environment other than launchpad's or a container's.
fn check_processes(test: &mut TestContext, seen: &ScanResults) {
    test.say(format!("all processes were looked at {} times", seen.looks));
    test.check(seen.looks > 0, || "no process was inspected".to_owned());
    for sighting in &seen.sightings {
        // Each host is a container, so a container on a host is the second one in the cgroup path.
        let depth = sighting.group.matches("docker").count();
        let is_launchpad = Path::new(&sighting.program).ends_with("launchpad");
        let is_in_installer = depth >= 2 && sighting.secret != "sudo password";
        let is_allowed =
            sighting.place == ProcessField::Environment && (is_in_installer || is_launchpad);
        test.check(is_allowed, || {
            format!(
                "the {} was in the {:?} of `{}` ({})",
                sighting.secret, sighting.place, sighting.program, sighting.group
            )
        });
    }
}

/// Checks that the passwords were actually used. Otherwise the absence of leaks would prove nothing.
async fn check_arrived(test: &mut TestContext) -> Result<()> {
    let manager = test.lab.host("m1")?.clone();
    let ca = cluster::ca(&manager, MKE_VERSIONS[0]).await?;
    cluster::wait_healthy(&[&manager], &ca, std::time::Duration::from_secs(60)).await?;
    let is_let_in = cluster::log_in(&manager, &ca, ADMIN, ADMIN_PASSWORD).await?;
    test.check(is_let_in, || {
        "the administrator's password does not open MKE".to_owned()
    });
    let other = cluster::log_in(&manager, &ca, ADMIN, "another").await?;
    test.check(!other, || "any password opens MKE".to_owned());
    let log = test.lab.service_log("private").await?;
    let pulls = log
        .lines()
        .filter(|line| line.contains("/manifests/") && line.contains("ucp"));
    test.check(pulls.count() > 0, || {
        "nothing was pulled from the private registry".to_owned()
    });
    Ok(())
}

/// Describes each place on a host that has the secret.
async fn search_host(host: &Host, secret: &Secret) -> Result<Vec<String>> {
    // Pass the patterns on stdin, so that the search itself does not leak the secret.
    let patterns: String = secret
        .forms()
        .iter()
        .map(|form| format!("{form}\n"))
        .collect();
    let search = |script: String| host.exec(["sh", "-c", &script]).input(patterns.clone());
    let questions = [
        (
            "files",
            format!("grep -rlaF -f - {PLACES} 2>/dev/null | grep -v '^/run/log/journal/'"),
        ),
        ("journal", with_patterns("journalctl --no-pager -o verbose")),
        (
            "docker inspect",
            with_patterns(
                "docker ps -aq | xargs -r docker inspect; docker service ls -q 2>/dev/null | \
                 xargs -r docker service inspect; docker images -q | xargs -r docker inspect",
            ),
        ),
        (
            "docker logs",
            with_patterns("for id in $(docker ps -aq); do docker logs \"$id\" 2>&1; done"),
        ),
    ];
    let mut places = Vec::new();
    for (what, script) in questions {
        let found = search(script).finish().await?;
        let (name, text) = (secret.name, found.text());
        if !text.is_empty() {
            places.push(format!("the {name} is in {what} of {}: {text}", host.name));
        }
    }
    Ok(places)
}

/// Returns a script that counts the output lines of `commands` that match a pattern on stdin. It omits a count of 0.
fn with_patterns(commands: &str) -> String {
    format!(
        "umask 077; patterns=$(mktemp /dev/shm/patterns.XXXXXX); cat >\"$patterns\"; \
         {{ {commands}; }} </dev/null 2>/dev/null | grep -acF -f \"$patterns\" | grep -v '^0$'; \
         rm -f \"$patterns\""
    )
}

/// Returns the files below a directory that hold a secret.
fn files_with(dir: &Path, secret: &Secret) -> Result<Vec<String>> {
    let mut found = Vec::new();
    let mut open = vec![dir.to_owned()];
    while let Some(dir) = open.pop() {
        let entries =
            std::fs::read_dir(&dir).with_context(|| format!("cannot read `{}`", dir.display()))?;
        for entry in entries {
            let entry = entry.context("cannot read a directory")?;
            let path = entry.path();
            let kind = entry
                .file_type()
                .context("cannot read the type of a file")?;
            if kind.is_dir() {
                open.push(path);
            } else if kind.is_file() {
                let content = std::fs::read(&path)
                    .with_context(|| format!("cannot read `{}`", path.display()))?;
                if secret.is_in(&content) {
                    found.push(path.display().to_string());
                }
            }
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_with_a_secret_is_found_at_any_depth() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(dir.path().join("a/b")).unwrap();
        let content = json!({ "password": ADMIN_PASSWORD }).to_string();
        std::fs::write(dir.path().join("a/b/events.jsonl"), content).unwrap();
        std::fs::write(dir.path().join("a/clean"), "nothing").unwrap();

        let found = files_with(dir.path(), &Secret::new("x", ADMIN_PASSWORD)).unwrap();

        assert_eq!(found.len(), 1, "{found:?}");
        assert!(found[0].ends_with("a/b/events.jsonl"), "{found:?}");
    }
}
