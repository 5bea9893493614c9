//! Tests that a drill and a real cluster of the same name keep their local state apart.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use self::Kind::{Drill, Real};
use crate::harness::binary;
use crate::site::{Site, assert_has, settle};
use crate::{Given, run_in, run_words};

#[derive(Clone, Copy)]
enum Kind {
    Real,
    Drill,
}

/// One home directory for both kinds. They use the same hosts, so no id or address tells them apart.
struct Machine {
    site: Site,
    home: Option<tempfile::TempDir>,
}

impl Machine {
    async fn new() -> Self {
        Self {
            site: Site::installed(&["m1"], &[]).await,
            home: tempfile::tempdir().ok(),
        }
    }

    fn home(&self) -> &Path {
        self.home.as_ref().unwrap().path()
    }

    fn path(&self, path: &str) -> PathBuf {
        self.home().join(".mirantis-launchpad").join(path)
    }

    /// Asserts the exit status of a command, and returns its output, or else its errors.
    async fn run(&mut self, kind: Kind, line: &str, status: u8) -> String {
        let config = match kind {
            Real => self.site.config(),
            Drill => format!("{}\n{}", config::SIMULATED, self.site.config()),
        };
        let given = Given {
            home: self.home.take(),
            ..Given::default()
        };
        let words = Vec::from_iter(line.split(' '));
        let ran = Box::pin(run_words(&self.site.fleet, &config, &words, given)).await;
        assert_eq!(ran.status, status, "{line}: {}{}", ran.stdout, ran.stderr);
        self.home = Some(ran.home);
        if status == 0 { ran.stdout } else { ran.stderr }
    }

    async fn back_up(&mut self, kind: Kind) -> PathBuf {
        // The name of a backup has its time.
        settle().await;
        self.run(kind, "backup", 0).await.trim().into()
    }

    /// Returns one key of each item that a command lists.
    async fn list(&mut self, kind: Kind, line: &str, key: &str) -> Vec<String> {
        let text = self.run(kind, &format!("{line} --output json"), 0).await;
        let rows: Vec<Value> = serde_json::from_str(&text).unwrap();
        Vec::from_iter(rows.iter().map(|row| row[key].as_str().unwrap().to_owned()))
    }

    async fn backups(&mut self, kind: Kind) -> Vec<PathBuf> {
        let files = self.list(kind, "backup list", "file").await;
        files.into_iter().map(PathBuf::from).collect()
    }

    /// Merges a new client bundle, and returns its context.
    async fn merge(&mut self, kind: Kind) -> Value {
        let text = self
            .run(kind, "client-config --merge --output json", 0)
            .await;
        serde_json::from_str::<Value>(&text).unwrap()["context"].clone()
    }

    fn edit_kubeconfig(&self, old: &str, new: &str) {
        let path = self.home().join(".kube/config");
        let text = fs::read_to_string(&path).unwrap();
        assert_has(&text, old);
        fs::write(path, text.replace(old, new)).unwrap();
    }

    fn client_key(&self, parent: &str) -> Vec<u8> {
        fs::read(self.path(parent).join("toy/bundle/admin/key.pem")).unwrap()
    }
}

#[tokio::test(start_paused = true)]
async fn drill_beside_a_real_cluster_gets_its_own_directory_and_context() {
    let mut machine = Machine::new().await;
    let real = machine.back_up(Real).await;
    machine.merge(Real).await;
    let key = machine.client_key("cluster");

    let drill = machine.back_up(Drill).await;
    let context = machine.merge(Drill).await;

    assert_eq!(context, "toy:drill");
    assert_eq!(machine.client_key("cluster"), key);
    assert!(drill.starts_with(machine.path("drill/toy/backups")));
    assert_eq!(machine.backups(Real).await, [real]);
    assert_eq!(machine.backups(Drill).await, [drill]);
    for (kind, name) in [(Real, "toy"), (Drill, "toy:drill")] {
        assert_eq!(
            machine
                .list(kind, "runs -c launchpad.yaml", "cluster")
                .await,
            [name]
        );
    }
    assert_has(&machine.run(Real, "report", 0).await, "cluster/toy/runs");
    let page = machine
        .run(Drill, "report --cluster toy:drill --out -", 0)
        .await;
    assert_has(&page, "simulated hosts");
    let ran = run_in(machine.home.unwrap(), &machine.site.fleet, "", "report").await;
    assert_has(&ran.stderr, "A simulated cluster has a newer run");
}

#[tokio::test(start_paused = true)]
async fn drill_has_the_usual_paths_until_a_real_cluster_needs_them() {
    let mut machine = Machine::new().await;
    let drill = machine.back_up(Drill).await;
    assert!(drill.starts_with(machine.path("cluster/toy/backups")));
    assert_eq!(machine.merge(Drill).await, "toy");
    let key = machine.client_key("cluster");
    let copied = machine.path("cluster/toy/backups/from-the-vault.tar");
    fs::write(&copied, "real").unwrap();
    assert!(machine.backups(Real).await.is_empty());
    assert!(
        machine
            .list(Real, "runs -c launchpad.yaml", "id")
            .await
            .is_empty()
    );

    let context = machine.merge(Real).await;

    assert_eq!(context, "toy");
    let kubeconfig = fs::read_to_string(machine.home().join(".kube/config")).unwrap();
    assert!(!kubeconfig.contains("simulated-"));
    assert_eq!(machine.client_key("drill"), key);
    assert!(copied.exists() && !drill.exists());
    assert_eq!(machine.list(Real, "runs", "cluster").await, ["toy:drill"]);
    assert_has(
        &machine.run(Drill, "backup verify", 0).await,
        "drill/toy/backups",
    );
}

#[tokio::test(start_paused = true)]
async fn rehearsal_does_not_take_the_paths_of_a_drill() {
    let mut machine = Machine::new().await;
    fs::write(machine.home().join("launchpad.yaml"), machine.site.config()).unwrap();

    for _ in 0..2 {
        let rehearsal = binary::launchpad(machine.home()).arg("rehearse").output();
        assert!(rehearsal.unwrap().status.success());
        let drill = machine.back_up(Drill).await;

        assert!(drill.starts_with(machine.path("cluster/toy/backups")));
    }
}

#[tokio::test(start_paused = true)]
async fn drill_leaves_a_real_context_from_another_machine() {
    let mut machine = Machine::new().await;
    machine.merge(Real).await;
    fs::remove_dir_all(machine.path("cluster")).unwrap();
    // Unlike these tests, a real cluster does not share its swarm with a drill.
    machine.edit_kubeconfig("cluster-id: ", "cluster-id: real");

    assert_eq!(machine.merge(Drill).await, "toy:drill");
}

#[tokio::test(start_paused = true)]
async fn drill_renews_the_context_that_an_earlier_release_has_merged() {
    let mut machine = Machine::new().await;
    machine.merge(Drill).await;
    machine.edit_kubeconfig("simulated-", "");

    assert_eq!(machine.merge(Drill).await, "toy");
}

#[tokio::test(start_paused = true)]
async fn backups_stay_apart_in_a_shared_directory() {
    let mut machine = Machine::new().await;
    std::fs::write(machine.home().join("passphrase"), "shared").unwrap();
    machine.site.edits.push((
        "cluster:",
        "backup: {directory: ~/shared, passphraseFile: ~/passphrase, keep: 1}\n  cluster:",
    ));

    let real = machine.back_up(Real).await;
    let drill = machine.back_up(Drill).await;
    let refusal = machine
        .run(Real, &format!("restore {} --yes", drill.display()), 1)
        .await;

    assert_has(&refusal, "is from a simulated cluster");
    let verify = format!("backup verify {} -c launchpad.yaml", drill.display());
    assert_has(
        &machine.run(Real, &verify, 1).await,
        "is from a simulated cluster",
    );
    assert_eq!(machine.backups(Real).await, [real]);
    assert_eq!(machine.backups(Drill).await, [drill]);
}

#[tokio::test(start_paused = true)]
async fn real_backups_do_not_stop_the_install_of_a_drill() {
    let mut machine = Machine::new().await;
    machine.back_up(Real).await;
    machine.site.wipe("m1").await;
    machine.site.cluster = "protect: true";

    machine.run(Real, "plan", 1).await;
    machine.run(Drill, "plan", 3).await;
}

#[tokio::test(start_paused = true)]
async fn backup_of_an_earlier_release_is_real_unless_it_has_the_addresses_of_a_fleet() {
    let mut machine = Machine::new().await;
    let file = machine.back_up(Real).await.with_added_extension("json");
    let mut manifest: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    manifest
        .as_object_mut()
        .unwrap()
        .remove("simulated")
        .unwrap();

    for (address, owner, other) in [("10.0.0.9", Real, Drill), ("127.77.0.1", Drill, Real)] {
        fs::write(&file, manifest.to_string().replace("10.77.1.1", address)).unwrap();

        assert_eq!(machine.backups(owner).await.len(), 1, "{address}");
        assert!(machine.backups(other).await.is_empty(), "{address}");
    }
}
