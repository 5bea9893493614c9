//! Runs the jobs of docs/automation.md as printed, in a real shell.
//!
//! The shell hands each `launchpad` command to the test, which runs it on simulated hosts.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Command, Stdio};

use serde_json::json;

use super::read;
use super::snippets::{self, blocks};
use crate::harness::binary::BINARY;
use crate::reset::cleanups::fail_installers_at;
use crate::site::{Site, assert_has, settle};
use crate::{Given, PASSWORD, run_words};

// Each job is the `sh` block with this text, so the prose around it may change.
const VALIDATE: &str = "launchpad validate";
const PLAN: &str = "--out plan.json";
const APPLY: &str = "--plan plan.json";
const DRIFT: &str = "has drifted";

/// Commands that need no hosts run as processes.
const PRELUDE: &str = r#"exec 3>&1 >job.log 2>&1
launchpad() {
  case $1 in validate | rehearse) "$BINARY" "$@"; return ;; esac
  echo "$*" >&3
  read -r answer
  cat stdout
  cat stderr >&2
  return "$answer"
}
"#;

struct Pipeline {
    site: Site,
    config: String,
    /// Further variables. The validate job gets placeholders.
    secrets: BTreeMap<String, String>,
    home: Option<tempfile::TempDir>,
}

impl Pipeline {
    async fn new() -> Self {
        let site = Site::in_use(&["m1", "w1", "w2"], &[]).await;
        Self {
            config: site.config().replace(PASSWORD, "\"${MKE_ADMIN_PASSWORD}\""),
            site,
            secrets: BTreeMap::new(),
            home: tempfile::tempdir().ok(),
        }
    }

    fn edit(&mut self, old: &str, new: &str) {
        assert_has(&self.config, old);
        self.config = self.config.replace(old, new);
    }

    /// Runs a job, asserts its exit status, and returns its log.
    async fn job(&mut self, job: &str, status: i32) -> String {
        let scripts = blocks(&read("docs/automation.md"), "sh");
        let script = scripts
            .iter()
            .find(|script| script.contains(job))
            .expect(job);
        let home = self.home.as_ref().unwrap().path().to_owned();
        let work = home.join("work");
        std::fs::create_dir_all(&work).unwrap();
        std::fs::write(work.join("launchpad.yaml"), &self.config).unwrap();
        let mut secrets = self.secrets.clone();
        if job == VALIDATE {
            secrets
                .values_mut()
                .for_each(|value| "placeholder".clone_into(value));
        } else {
            secrets.insert("MKE_ADMIN_PASSWORD".into(), PASSWORD.into());
            secrets.insert(
                "MKE_BACKUP_PASSPHRASE".into(),
                "passphrase-of-the-job".into(),
            );
        }
        let mut shell = Command::new("/bin/sh")
            .args(["-ec", &format!("{PRELUDE}{script}")])
            .env_clear()
            .envs([("PATH", "/usr/bin:/bin"), ("BINARY", BINARY)])
            .envs(&secrets)
            .env("HOME", home)
            .current_dir(&work)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        for line in BufReader::new(shell.stdout.take().unwrap())
            .lines()
            .map(Result::unwrap)
        {
            let given = Given {
                home: self.home.take(),
                environment: secrets.clone(),
                ..Given::default()
            };
            let words = Vec::from_iter(line.split(' '));
            let ran = Box::pin(run_words(&self.site.fleet, &self.config, &words, given)).await;
            std::fs::write(work.join("stdout"), ran.stdout).unwrap();
            std::fs::write(work.join("stderr"), ran.stderr).unwrap();
            writeln!(shell.stdin.as_ref().unwrap(), "{}", ran.status).unwrap();
            self.home = Some(ran.home);
        }
        let code = shell.wait().unwrap().code();
        let log = std::fs::read_to_string(work.join("job.log")).unwrap();
        assert_eq!(code, Some(status), "{job}: {log}");
        log
    }

    /// Takes a change from drift to none, and returns the logs of its plan and of its run.
    async fn deliver(&mut self) -> (String, String) {
        assert_has(&self.job(DRIFT, 1).await, "has drifted");
        let logs = (self.job(PLAN, 0).await, self.job(APPLY, 0).await);
        self.job(DRIFT, 0).await;
        logs
    }
}

#[tokio::test(start_paused = true)]
async fn jobs_pass_with_nothing_to_do_also_without_a_san() {
    let mut pipeline = Pipeline::new().await;
    pipeline.edit("--san=10.77.1.1", "");

    pipeline.job(PLAN, 0).await;
    pipeline.job(APPLY, 0).await;

    assert_has(&pipeline.job(DRIFT, 0).await, "the cluster matches");
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn jobs_install_a_new_certificate() {
    let mut pipeline = Pipeline::new().await;
    let new = rcgen::generate_simple_self_signed(["10.77.1.1".to_owned()]).unwrap();
    let (pem, key) = (new.cert.pem(), new.signing_key.serialize_pem());
    pipeline.edit(
        "mke: {",
        &format!("mke: {{caCertData: {pem:?}, certData: {pem:?}, keyData: {key:?}, "),
    );

    let (planned, applied) = pipeline.deliver().await;

    assert_has(&planned, "Install MKE certificates");
    assert_has(&applied, "download all client bundles again");
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn jobs_write_a_new_file_whose_owner_only_the_real_hosts_have() {
    let mut pipeline = Pipeline::new().await;
    pipeline.site.on("w1", "useradd agent").await;
    pipeline.edit(
        "name: w1,",
        "name: w1, files: [{dst: /etc/agent.conf, data: settings, user: agent}],",
    );

    pipeline.job(VALIDATE, 0).await;
    let (planned, _) = pipeline.deliver().await;

    assert_has(&planned, "Write files");
    pipeline
        .site
        .on("w1", "grep settings /etc/agent.conf")
        .await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn failed_upgrade_continues_when_its_job_runs_again() {
    let mut pipeline = Pipeline::new().await;
    pipeline.edit("3.8.8", "3.8.12");
    pipeline.job(PLAN, 0).await;
    fail_installers_at(&pipeline.site.fleet, "deployed");
    assert_has(&pipeline.job(APPLY, 1).await, "no quorum of etcd");
    pipeline.site.fleet.set_bootstrapper_faults(BTreeMap::new());
    settle().await;

    let again = pipeline.job(APPLY, 0).await;

    assert_has(&again, "Backup: the upgrade relies on the backup");
    pipeline.job(DRIFT, 0).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn failed_maintenance_hook_is_planned_and_run_again() {
    let mut pipeline = Pipeline::new().await;
    let keys = "mcrConfig: {debug: true}, hooks: {maintenance: {after: [test ! -e /tmp/broken]}},";
    pipeline.edit("name: w1,", &format!("name: w1, {keys}"));
    pipeline.site.on("w1", "touch /tmp/broken").await;
    pipeline.job(PLAN, 0).await;
    pipeline.job(APPLY, 1).await;
    pipeline.site.on("w1", "rm /tmp/broken").await;

    let (planned, applied) = pipeline.deliver().await;

    assert_has(&planned, "Planned, but not rehearsed");
    assert_has(&applied, "Run pending hooks");
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn jobs_deliver_all_snippets_of_the_manual_in_one_file() {
    let site = Site::bare(&["m1", "w1", "w2"], &[]);
    let home = tempfile::tempdir().unwrap();
    let mut document = snippets::parse(&site.config());
    snippets::add_all(&mut document, home.path());
    // The guides describe these secrets without a snippet.
    let secret_keys = json!({"spec": {
        "mke": {
            "adminPassword": "${MKE_ADMIN_PASSWORD}",
            "caCertData": "${MKE_CERT}",
            "certData": "${MKE_CERT}",
            "keyData": "${MKE_KEY}",
            "configData": "${MKE_SETTINGS}",
        },
        "hostDefaults": {"all": {"files": [
            {"dst": "/etc/systemd/system/docker.service.d/site.conf", "data": "${DROP_IN}"},
        ]}},
    }});
    snippets::merge(&mut document, secret_keys);
    let new = rcgen::generate_simple_self_signed(["10.77.1.1".to_owned()]).unwrap();
    let secrets = BTreeMap::from([
        ("MKE_CERT".to_owned(), new.cert.pem()),
        ("MKE_KEY".to_owned(), new.signing_key.serialize_pem()),
        (
            "MKE_SETTINGS".to_owned(),
            "auth.sessions.lifetime_minutes = 5".to_owned(),
        ),
        (
            "DROP_IN".to_owned(),
            "[Service]\nLimitNOFILE=1048576\n".to_owned(),
        ),
    ]);
    snippets::provide(&site, &document).await;
    let mut pipeline = Pipeline {
        site,
        config: document.to_string(),
        secrets,
        home: Some(home),
    };

    let validated = pipeline.job(VALIDATE, 0).await;
    pipeline.deliver().await;
    settle().await;
    // Only a change of an existing cluster is rehearsed with a rewritten configuration.
    document["spec"]["hosts"][1]["mcrConfig"]["debug"] = json!(true);
    pipeline.config = document.to_string();
    let (planned, _) = pipeline.deliver().await;

    assert_has(
        &validated,
        "`spec.mke.keyData`, which is missing or a placeholder",
    );
    assert_has(&planned, "Restart engines");
    pipeline
        .site
        .on("w1", "ls /etc/docker/certs.d/*/ca.crt")
        .await;
}
