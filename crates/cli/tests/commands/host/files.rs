//! Tests `files` of hosts.

mod engine;
mod interrupted;
mod preparing;

use fleet::fault::Fault;

use crate::host::windows::{mixed, with_windows};
use crate::site::{Site, assert_has};
use crate::*;

const SECRET: &str = "hunter2-in-a-file";

/// Returns a home directory whose working directory has these files.
fn with_local(files: &[(&str, &[u8])]) -> Given {
    let home = tempfile::tempdir().unwrap();
    std::fs::create_dir(home.path().join("work")).unwrap();
    for (name, content) in files {
        std::fs::write(home.path().join("work").join(name), content).unwrap();
    }
    Given {
        home: Some(home),
        ..Given::default()
    }
}

fn with_defaults(config: &str, files: &str) -> String {
    format!("{config}  hostDefaults: {{all: {{files: [{files}]}}}}\n")
}

async fn assert_file(site: &Site, path: &str, attributes: &str, content: &str) {
    let stat = format!("test \"$(stat -c '%a %U:%G' '{path}')\" = '{attributes}'");
    let script = format!("{stat} && test \"$(cat '{path}')\" = '{content}'");
    site.on("m1", &script).await;
}

#[tokio::test(start_paused = true)]
async fn created_files_follow_the_configuration_without_a_restart() {
    let mut site = Site::installed(&["m1"], &[]).await;
    let starts = site.fleet.starts()[0].engine;
    let path = "/opt/site/a b/token";

    let files = "files: [{dst: /opt/site/a b/token, data: hunter2-in-a-file}]";
    site.hosts.insert("m1", files);
    let planned = site
        .expect("plan --out plan.json --facts facts.json", 3)
        .await;
    let created = site.expect("apply --debug", 0).await;
    assert_file(&site, path, "600 root:root", SECRET).await;
    site.expect("apply", 0).await;
    assert_eq!(sent(&site.fleet), (1, 0));

    site.on("m1", &format!("echo edited >'{path}'")).await;
    let reverted = site.expect("apply", 0).await;
    assert_file(&site, path, "600 root:root", SECRET).await;

    let files = "files: [{dst: /opt/site/a b/token, data: new, perm: 4750, user: lab, group: 0}]";
    site.hosts.insert("m1", files);
    let updated = site.expect("apply", 0).await;
    assert_file(&site, path, "4750 lab:root", "new").await;

    site.hosts.insert("m1", "");
    let removed = site.expect("apply", 0).await;
    site.on("m1", "test ! -e /opt/site && test -d /opt").await;
    site.expect("apply", 0).await;
    assert_eq!(sent(&site.fleet), (1, 0));

    assert_has(&planned.stdout, "create /opt/site/a b/token (mode 0600)");
    assert_has(&created.log(), "write /opt/site/a b/token");
    let what = "overwrite the edited /opt/site/a b/token (content)";
    assert_has(&reverted.log(), what);
    let what = "update /opt/site/a b/token (content, mode 0600 to 4750, user root to lab)";
    assert_has(&updated.log(), what);
    assert_has(&removed.log(), "remove /opt/site/a b/token");
    assert_eq!(site.fleet.starts()[0].engine, starts);
    for ran in [planned, created] {
        let mut written = ran.files();
        written.retain(|path, _| !path.ends_with("launchpad.yaml"));
        for text in written.values().chain([&ran.stdout, &ran.stderr]) {
            assert!(!text.contains(SECRET) && !text.contains(&rig::hash::sha256(SECRET)));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn existing_and_edited_files_are_never_removed() {
    for line in ["apply", "reset --force"] {
        let mut site = Site::installed(&["m1"], &[]).await;
        let before = "echo old >/etc/a; chown lab /etc/a; chmod 640 /etc/a; printf same >/etc/b";
        site.on("m1", before).await;
        let files = "files: [{dst: /etc/a, data: new}, {dst: /etc/b, data: same}, \
                     {dst: /etc/site/c, data: c}, {dst: /etc/site/d, data: d}]";
        site.hosts.insert("m1", files);

        let planned = site.expect("plan", 3).await;
        site.expect("apply", 0).await;
        site.on("m1", "echo edited >/etc/site/c").await;
        site.hosts.insert("m1", "");
        let dropped = site.expect(line, 0).await;

        let what = "overwrite the existing /etc/a (content), create /etc/site/c";
        assert_has(&planned.stdout, what);
        assert_has(&dropped.log(), "stop managing /etc/site/c");
        assert_file(&site, "/etc/a", "640 lab:root", "new").await;
        assert_file(&site, "/etc/site/c", "600 root:root", "edited").await;
        site.on("m1", "test -e /etc/b && test ! -e /etc/site/d")
            .await;
    }
}

#[tokio::test(start_paused = true)]
async fn reset_removes_files_after_its_hooks_and_needs_no_source() {
    let mut site = Site::installed(&["m1"], &[]).await;
    let files = "files: [{dst: /opt/lb/leave, src: leave, perm: '755'}], \
                 hooks: {reset: {after: [/opt/lb/leave]}}";
    site.hosts.insert("m1", files);
    let script = b"#!/bin/sh\ntouch /tmp/left\n";
    site.expect_with(with_local(&[("leave", script)]), "apply", 0)
        .await;

    let refused = site.expect("apply", 2).await;
    site.expect("roll --dry-run -- true", 3).await;
    site.expect("reset --force", 0).await;

    assert_has(&refused.stderr, "there is no such file");
    site.on("m1", "test -e /tmp/left && test ! -e /opt/lb")
        .await;
    site.on("m1", "! grep -s created /var/lib/launchpad/owned.json")
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_file_with_two_paths_survives_a_change_of_its_dst() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.on("m1", "mkdir /srv/real && ln -s real /srv/link")
        .await;
    site.hosts
        .insert("m1", "files: [{dst: /srv/link/a, data: a}]");
    site.expect("apply", 0).await;

    site.hosts
        .insert("m1", "files: [{dst: /srv/real/a, data: a}]");
    site.expect("apply", 0).await;

    assert_file(&site, "/srv/real/a", "600 root:root", "a").await;
}

#[tokio::test(start_paused = true)]
async fn unusable_paths_are_refused_before_any_change() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.on("m1", "ln -s /etc/passwd /etc/link").await;
    let files = r"files: [{dst: /etc/ssh, data: a}, {dst: /etc/link, data: a}, {dst: /etc/passwd/a/b, data: a}, {dst: /etc/good, data: a}]";
    site.hosts.insert("m1", files);

    let ran = site.refused("apply").await;

    for problem in [
        "`/etc/ssh` is a directory",
        "`/etc/link` is a symbolic link",
        "`/etc/passwd/a/b` is below something that is not a directory",
    ] {
        assert_has(&ran.stderr, problem);
    }
}

#[tokio::test(start_paused = true)]
async fn a_file_that_could_not_be_written_is_not_owned() {
    let mut site = Site::installed(&["m1"], &[]).await;
    let files = "files: [{dst: /etc/site/a, data: a, user: unknown}]";
    site.hosts.insert("m1", files);

    let failed = site.expect("apply", 1).await;
    site.on(
        "m1",
        "test -z \"$(ls -A /etc/site)\" && printf a >/etc/site/a",
    )
    .await;
    site.hosts.insert("m1", "");
    site.expect("apply", 0).await;

    assert_has(&failed.stderr, "cannot write `/etc/site/a`");
    site.on("m1", "test -e /etc/site/a").await;
}

#[tokio::test(start_paused = true)]
async fn a_saved_plan_pins_the_content() {
    let mut site = Site::installed(&["m1"], &[]).await;
    site.hosts.insert("m1", "files: [{dst: /etc/a, src: a}]");
    let reviewed = with_local(&[("a", b"reviewed")]);
    let saved = site.expect_with(reviewed, "plan --out plan.json", 3).await;
    let plan = std::fs::read(saved.home.path().join("work/plan.json")).unwrap();

    for (content, status, check) in [
        ("replaced", 1, "test ! -e /etc/a"),
        ("reviewed", 0, "grep -q reviewed /etc/a"),
    ] {
        let given = with_local(&[("a", content.as_bytes()), ("plan.json", &plan)]);

        site.expect_with(given, "apply --plan plan.json", status)
            .await;

        site.on("m1", check).await;
    }
}

#[tokio::test(start_paused = true)]
async fn new_hosts_pull_from_a_registry_whose_ca_is_in_files() {
    let hosts = bare();
    hosts.add_registry("registry.lab:5000");
    let authority = Fault::SiteOwnAuthority("registry.lab".to_owned());
    hosts.inject(HostId(0), authority).await;
    let config = format!("{CONFIG}    imageRepo: registry.lab:5000/mirantis\n");
    let files = "{dst: '/etc/docker/certs.d/registry.lab:5000/ca.crt', src: ca.crt}";
    let given = with_local(&[("ca.crt", hosts.registry_authority().unwrap().as_bytes())]);

    let refused = run(&hosts, &config, "apply").await;
    let ran = run_words(&hosts, &with_defaults(&config, files), &["apply"], given).await;

    assert_has(
        &refused.stderr,
        "add the CA certificate of the registry to `files`",
    );
    assert_eq!(ran.status, 0, "{}", ran.stderr);
}

#[tokio::test(start_paused = true)]
async fn restore_writes_the_files() {
    let mut site = Site::installed(&["m1"], &[]).await;
    let backup = site.expect("backup", 0).await;
    let mut stored = backup.files().into_keys();
    let file = stored.find(|path| path.extension() == Some("gpg".as_ref()));
    site.hosts.insert(
        "m1",
        "files: [{dst: /etc/a, data: a}], hooks: {apply: {afterFiles: [sudo cp /etc/a /etc/b]}}",
    );

    let line = format!("restore --yes {}", file.unwrap().display());
    site.expect_after(backup, &line, 0).await;

    assert_file(&site, "/etc/a", "600 root:root", "a").await;
    site.on("m1", "test -e /etc/b").await;
}

#[tokio::test(start_paused = true)]
async fn each_host_gets_the_defaults_for_its_operating_system() {
    let fleet = mixed("windows-2022");
    let files = "{dst: /etc/site/tool, src: tool}, \
                 {dst: 'C:/ProgramData/docker/certs.d/registry/tool', src: tool}";
    let config = with_windows().replace("stable-25.0}", "stable-25.0, prune: true}");
    let config = with_defaults(&config, files);
    let bytes: Vec<u8> = (0..=255).cycle().take(300_000).collect();
    let command = async |words: &[&str]| {
        let ran = run_words(&fleet, &config, words, with_local(&[("tool", &bytes)])).await;
        assert_eq!(ran.status, 0, "{}{}", ran.stdout, ran.stderr);
    };
    let copies = || {
        let windows = "/C:/ProgramData/docker/certs.d/registry/tool";
        [(0, "/etc/site/tool"), (1, windows)].map(|(host, path)| {
            let root = fleet::files::Credentials::root();
            let content = fleet.host(HostId(host), |host| host.files.read(path, &root));
            content.ok().map(|content| content.whole() == bytes)
        })
    };

    command(&["apply"]).await;
    assert_eq!(copies(), [Some(true); 2]);
    command(&["plan"]).await;
    command(&["reset", "--force"]).await;

    assert_eq!(copies(), [None; 2]);
    assert_eq!(fleet.not_simulated(), []);
}

#[tokio::test(start_paused = true)]
async fn a_file_that_a_hook_creates_keeps_its_mode_and_is_never_removed() {
    let mut site = Site::installed(&["m1"], &[]).await;
    let files = "files: [{dst: /tmp/a, data: new}], \
                 hooks: {apply: {before: [echo old >/tmp/a && chmod 640 /tmp/a]}}";
    site.hosts.insert("m1", files);
    site.expect("apply", 0).await;

    site.hosts.insert("m1", "");
    site.expect("apply", 0).await;

    assert_file(&site, "/tmp/a", "640 lab:lab", "new").await;
}

#[tokio::test(start_paused = true)]
async fn new_directories_in_a_home_belong_to_its_user() {
    let mut site = Site::installed(&["m1"], &[]).await;
    let files = "files: [{dst: /home/lab/.a/b/c, data: c}, {dst: /opt/a/b, data: b, user: lab}]";
    site.hosts.insert("m1", files);

    site.expect("apply", 0).await;

    let owners = "$(stat -c %U:%G /home/lab/.a /home/lab/.a/b /opt/a)";
    site.on(
        "m1",
        &format!("set -- {owners}; test \"$*\" = 'lab:lab lab:lab root:root'"),
    )
    .await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn recover_keeps_a_file_whose_source_is_missing() {
    let mut site = Site::installed(&["m1", "m2", "m3"], &[]).await;
    site.hosts.insert("m1", "files: [{dst: /etc/a, src: a}]");
    site.expect_with(with_local(&[("a", b"a")]), "apply", 0)
        .await;
    for name in ["m2", "m3"] {
        site.fleet.power_off(site.id(name));
    }
    crate::site::settle().await;

    let ran = site.expect("recover --lost m2,m3 --yes", 0).await;

    assert_has(&ran.log(), "Restore MKE");
    site.on("m1", "test -e /etc/a").await;
}
