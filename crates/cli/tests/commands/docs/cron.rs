//! Runs the crontabs of docs/cron.md as cron would: in a real shell with the real `flock`, and with
//! only their own variables. Any output would be a mail.
//!
//! `launchpad` is a script that hands its arguments to the test, which runs them on simulated hosts.

use std::io::{BufRead as _, BufReader, Lines, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::Duration;

use tempfile::TempDir;

use super::read;
use super::snippets::blocks;
use crate::maintenance::roll::{boot_ids, rebooted};
use crate::site::kind::Kind;
use crate::site::{Site, assert_has};
use crate::{Given, run_words};

const PAGE: &str = "docs/cron.md";

const STAND_IN: &str = r#"#!/bin/sh
mkdir running 2>/dev/null || echo 'two jobs overlap' >&2
echo "${0##*/} $*" >&3
read -r status
cat stdout
cat stderr >&2
rmdir running
exit "$status"
"#;

// Each job is the line with this text.
const BACKUP: &str = "launchpad backup";
const PATCH: &str = "launchpad patch";
const CHECK: &str = "launchpad status";

/// A machine that has been set up as the page says.
struct Machine<'s> {
    site: &'s Site,
    /// Stands for `/srv/launchpad` and `/usr/local/bin`.
    directory: TempDir,
    config: String,
    crontab: String,
    boot_id: Option<String>,
    run_id: &'static str,
}

struct Job {
    shell: Child,
    requests: Lines<BufReader<ChildStdout>>,
    mail: tempfile::NamedTempFile,
}

impl<'s> Machine<'s> {
    /// `host` is the one on which cron runs, if any.
    fn new(site: &'s Site, crontab: &str, host: Option<&str>) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().to_str().unwrap();
        let local = |text: &str| {
            let text = text.replace("/srv/launchpad", path);
            text.replace("/usr/local/bin", path)
        };
        let set_up = read("docs/backups.md");
        let commands = blocks(&set_up, "console");
        let passphrase = commands.iter().find(|block| block.contains("openssl"));
        let passphrase = local(passphrase.unwrap().trim_start_matches("$ "));
        let created = Command::new("sh").args(["-c", &passphrase]).status();
        assert!(created.unwrap().success());
        let program = format!("{path}/launchpad");
        std::fs::write(&program, STAND_IN).unwrap();
        std::fs::set_permissions(program, std::fs::Permissions::from_mode(0o755)).unwrap();
        let mut config = super::snippets::parse(&site.config());
        let settings = local(&blocks(&set_up, "yaml")[0]);
        super::snippets::merge(&mut config, super::snippets::parse(&settings));
        Self {
            site,
            config: config.to_string(),
            crontab: local(crontab),
            boot_id: host.map(|name| boot_ids(site)[name].clone()),
            run_id: if host == Some("m2") {
                "22222222"
            } else {
                "11111111"
            },
            directory,
        }
    }

    fn start(&self, job: &str) -> Job {
        let lines = || self.crontab.lines();
        let variables = lines().filter_map(|line| line.split_once('='));
        let line = lines().find(|line| line.contains(job)).expect(job);
        assert!(!line.contains('%'), "cron would end the command there");
        let command = line.splitn(6, ' ').last().unwrap();
        let mail = tempfile::NamedTempFile::new().unwrap();
        let mut shell = Command::new("/bin/sh")
            .args(["-c", &format!("exec 3>&1 >&2; {command}")])
            .env_clear()
            .envs(variables)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(mail.reopen().unwrap())
            .spawn()
            .unwrap();
        let requests = BufReader::new(shell.stdout.take().unwrap()).lines();
        Job {
            shell,
            requests,
            mail,
        }
    }

    async fn answer(&self, job: &Job, request: &str) {
        let given = Given {
            boot_id: self.boot_id.clone(),
            run_id: Some(self.run_id),
            ..Given::default()
        };
        let words = Vec::from_iter(request.split(' ').skip(1));
        let ran = Box::pin(run_words(&self.site.fleet, &self.config, &words, given)).await;
        std::fs::write(self.directory.path().join("stdout"), ran.stdout).unwrap();
        std::fs::write(self.directory.path().join("stderr"), ran.stderr).unwrap();
        writeln!(job.shell.stdin.as_ref().unwrap(), "{}", ran.status).unwrap();
    }

    /// Returns the mail of a job.
    async fn finish(&self, mut job: Job) -> String {
        while let Some(request) = job.requests.next() {
            self.answer(&job, &request.unwrap()).await;
        }
        let has_succeeded = job.shell.wait().unwrap().success();
        let mail = std::fs::read_to_string(job.mail.path()).unwrap();
        assert!(has_succeeded || !mail.is_empty(), "a job failed silently");
        mail
    }

    async fn run(&self, job: &str) -> String {
        self.finish(self.start(job)).await
    }
}

async fn swarm() -> Site {
    let site = Site::installed_as(Kind::Debian13, &["m1", "m2", "m3"], &[], &[]).await;
    let service = "docker service create --detach --name web --replicas 2 nginx";
    site.on("m1", service).await;
    crate::site::settle().await;
    site.fleet.offer_update("libc6", "");
    site
}

#[tokio::test(start_paused = true)]
async fn jobs_are_silent_even_if_they_overlap() {
    let site = swarm().await;
    let machine = Machine::new(&site, &blocks(&read(PAGE), "crontab")[0], None);
    let before = boot_ids(&site);

    let mut patch = machine.start(PATCH);
    let request = patch.requests.next().unwrap().unwrap();
    let backup = machine.start(BACKUP);
    let mut mails = vec![machine.run(CHECK).await];
    machine.answer(&patch, &request).await;
    mails.push(machine.finish(patch).await);
    mails.push(machine.finish(backup).await);
    mails.push(machine.run(CHECK).await);

    assert_eq!(mails, [""; 4]);
    assert_eq!(rebooted(&site, &before), ["m1", "m2", "m3"]);
}

#[tokio::test(start_paused = true)]
async fn the_check_is_silent_during_a_deployment_and_mails_a_dead_service() {
    let site = swarm().await;
    let machine = Machine::new(&site, &blocks(&read(PAGE), "crontab")[0], None);
    let update = "docker service create --detach --name api --constraint node.labels.a==b nginx";
    site.on("m1", &format!("{update}; sleep 30")).await;

    let early = machine.run(CHECK).await;
    site.on("m1", "sleep 120").await;
    let late = machine.run(CHECK).await;

    assert_eq!(early, "");
    assert_has(&late, "no ready replica: api (0/1)");
}

#[tokio::test(start_paused = true)]
async fn each_job_mails_its_failure() {
    let site = swarm().await;
    let machine = Machine::new(&site, &blocks(&read(PAGE), "crontab")[0], None);
    site.fleet.offer_update("tzdata", "exit 1");

    let patch = machine.run(PATCH).await;
    let check = machine.run(CHECK).await;
    std::fs::remove_file(machine.directory.path().join("passphrase")).unwrap();
    let backup = machine.run(BACKUP).await;

    assert_has(&patch, "an update has failed");
    assert_has(&check, "[failed-command]");
    assert_has(&backup, "passphrase");
}

#[tokio::test(start_paused = true)]
async fn two_managers_patch_each_other_without_an_alert() {
    let site = swarm().await;
    let crontabs = blocks(&read(PAGE), "crontab");
    let first = crontabs[0].replace(PATCH, "launchpad patch --only '!m1'");
    let m1 = Machine::new(&site, &first, Some("m1"));
    let before = boot_ids(&site);

    let mut mails = m1.run(BACKUP).await + &m1.run(PATCH).await + &m1.run(CHECK).await;
    let on_sunday = rebooted(&site, &before);
    let before = boot_ids(&site);
    let m2 = Machine::new(&site, &crontabs[1], Some("m2"));
    let checks = async {
        for _ in 0..4 {
            tokio::time::sleep(Duration::from_secs(10)).await;
            mails += &m1.run(CHECK).await;
        }
    };
    let (on_m2, ()) = tokio::join!(m2.run(PATCH), checks);

    assert_eq!(mails + &on_m2, "");
    assert_eq!(on_sunday, ["m2", "m3"]);
    assert_eq!(rebooted(&site, &before), ["m1"]);
}
