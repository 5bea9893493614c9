//! The life of an offline cluster in use, with three replicas of MSR and a Windows worker. Its unused
//! images are pruned before each task.

use std::fs::File;

use tempfile::TempDir;

use crate::images::bundle::{bundle, install_engine, install_windows_engine};
use crate::images::installers::{cut_off, prune_images};
use crate::mke::settings::{create_config, license};
use crate::msr::lifecycle::authority;
use crate::msr::storage::{NFS, assert_volume};
use crate::recovery::restore::Backup;
use crate::site::in_use::{SITE_KEYS, start_edited_workloads};
use crate::site::{CHANNELS, Site, assert_has, settle};
use crate::{Ran, run, shrink_images};

const HOSTS: [&str; 9] = ["m1", "m2", "m3", "w1", "w2", WINDOWS, "r1", "r2", "r3"];
const WINDOWS: &str = "w3";
const SPARE: [&str; 3] = ["r4", "r5", "r6"];
/// The hosts with internet access: Linux and Windows.
const CONNECTED: [&str; 2] = ["w8", "w9"];
/// The registry of the site. Only the workloads use it.
const REGISTRY: &str = "registry.site";
/// `status` fails for a service that never stays up, unless the file accepts that.
const CRASH_LOOP: (&str, &str) = (
    "cluster:",
    "update: {ignoreWorkloads: [looping]}\n  cluster:",
);

#[tokio::test(start_paused = true)]
#[ignore = "takes minutes"]
async fn an_offline_cluster_is_maintained_after_its_images_were_pruned() {
    let mut stack = Stack::install().await;
    stack.inspect_and_roll().await;
    stack.back_up().await;
    stack.renew_certificates().await;
    stack.replace_a_dead_replica().await;
    stack.upgrade().await;
    stack.restore().await;
    stack.repair_msr().await;
    stack.recover().await;
    stack.reset().await;
}

struct Stack {
    site: Site,
    /// The bundle of the configured releases.
    bundle: (TempDir, String),
    images: TempDir,
}

async fn collect(site: &Site) -> (TempDir, String) {
    bundle(
        &site.fleet,
        &site.config(),
        &["lab@10.77.1.18", "lab@10.77.1.19"],
    )
    .await
}

fn add_registry(site: &Site) {
    site.fleet.add_registry(REGISTRY);
    site.fleet.world(|world| {
        // Hosts that are cut off reach only the sites in this list.
        world.network.proxies.insert(REGISTRY.to_owned());
        let registries = &mut world.engines.registries;
        let mut images = registries.registry("docker.io").repositories.clone();
        images.insert("windows/nginx".to_owned(), images["library/nginx"].clone());
        registries.registry(REGISTRY).repositories = images;
    });
}

/// Gives a service an image from the site's registry, and keeps it on the system of that image.
fn use_registry(line: &str) -> String {
    if line.contains("os==windows") {
        return line.replace("nginx", &format!("{REGISTRY}/windows/nginx"));
    }
    let prefix = format!("--constraint node.platform.os==linux {REGISTRY}/library");
    line.replace("nginx", &format!("{prefix}/nginx"))
        .replace("busybox", &format!("{prefix}/busybox"))
}

impl Stack {
    async fn install() -> Self {
        let site = Site::describe(1, &HOSTS, &[&SPARE[..], &CONNECTED].concat());
        let mut site = site.provision(&CHANNELS, |_, spec| {
            if [WINDOWS, CONNECTED[1]].contains(&spec.name.as_str()) {
                "windows-2022".clone_into(&mut spec.profile);
            }
        });
        site.cluster = "prune: true";
        site.edits = vec![NFS, ("cluster:", SITE_KEYS), CRASH_LOOP];
        shrink_images(&site.fleet);
        install_engine(&site.fleet, site.id(CONNECTED[0]), site.channel).await;
        install_windows_engine(&site.fleet, site.id(CONNECTED[1])).await;
        cut_off(&site, &[&HOSTS[..], &SPARE].concat());
        let bundle = collect(&site).await;

        site.expect_refusal("apply", "pass `--bundle FILE`").await;
        site.expect(&format!("apply --bundle {}", bundle.1), 0)
            .await;

        settle().await;
        add_registry(&site);
        start_edited_workloads(&site.fleet, site.id("m1"), use_registry).await;
        Self {
            site,
            bundle,
            images: tempfile::tempdir().unwrap(),
        }
    }

    async fn prune(&self) {
        let site = &self.site;
        let mut names = Vec::from_iter(site.hosts.keys().copied());
        names.retain(|name| {
            site.fleet
                .world(|world| world.engine(site.id(name)).is_running)
        });
        let (windows, linux): (Vec<_>, Vec<_>) =
            names.into_iter().partition(|name| *name == WINDOWS);
        prune_images(site, &linux).await;
        for name in windows {
            site.expect(
                &format!("exec --target {name} -- docker image prune -af"),
                0,
            )
            .await;
        }
    }

    async fn expect(&self, line: &str, status: u8) -> Ran {
        self.prune().await;
        self.site.expect(line, status).await
    }

    async fn with_bundle(&self, line: &str, status: u8) -> Ran {
        self.expect(&format!("{line} --bundle {}", self.bundle.1), status)
            .await
    }

    /// Returns the output of `status`.
    async fn assert_healthy(&self) -> String {
        settle().await;
        let status = self.expect("status --all", 0).await.stdout;
        assert_has(&status, "MSR replicas  3 of 3 healthy");
        assert!(!status.contains("[mke-login]"), "{status}");
        for name in self.site.hosts.keys().filter(|name| name.starts_with('r')) {
            assert_volume(&self.site, name, "dtr-registry-nfs-.*").await;
        }
        status
    }

    async fn lose(&mut self, names: &[&str]) {
        for name in names {
            self.site.fleet.power_off(self.site.id(name));
            self.site.hosts.remove(*name);
        }
        settle().await;
    }

    async fn inspect_and_roll(&self) {
        create_config(&self.site, "com.docker.license-9", &license(20)).await;
        let status = self.assert_healthy().await;
        assert_has(&status, "MSR 2027-03-24");
        assert_has(&status, "Also upload it to MSR");
        let adopted = run(&self.site.fleet, "", "init --from-cluster lab@10.77.1.1").await;
        assert_has(&adopted.stdout, "--nfs-storage-url=nfs://nas.lab/msr");
        self.site.on("r1", "grep Welcome /etc/site/motd").await;
        for line in [
            "client-config",
            "tunnel -- /bin/sh -c true",
            "check ports",
            "roll --reboot --yes",
        ] {
            self.expect(line, 0).await;
        }
    }

    async fn back_up(&self) {
        let site = &self.site;
        assert_has(&self.expect("backup", 1).await.stderr, "with `--bundle`");
        self.with_bundle("apply", 0).await;
        let complete = site.expect("backup", 0).await;
        assert_has(
            &site.expect_after(complete, "backup verify", 0).await.stdout,
            "MKE,MSR",
        );

        prune_images(site, &["r1", "r2", "r3"]).await;
        let partial = site.expect("backup", 1).await;
        assert_has(&partial.stderr, "[backup-incomplete]");
        assert_has(
            &site.expect_after(partial, "status --all", 0).await.stdout,
            "[backup-contents]",
        );
    }

    async fn renew_certificates(&mut self) {
        let authority = authority("Site CA");
        for block in ["mke: {", "msr: {"] {
            let keys = authority.keys(&authority.issue("site.lab", [2020, 2090]));
            let keys = format!("{block}{}", keys.replace('\n', ", "));
            self.site.edits.push((block, keys.leak()));
        }

        self.with_bundle("apply", 0).await;

        let status = self.assert_healthy().await;
        assert!(!status.contains("[certificate]"), "{status}");
    }

    async fn replace_a_dead_replica(&mut self) {
        self.lose(&["r1"]).await;
        self.site.hosts.insert("r4", "");

        self.with_bundle("apply", 0).await;

        self.assert_healthy().await;
    }

    /// The backup before the upgrade needs the old installers, which the new bundle lacks.
    async fn upgrade(&mut self) {
        let old = File::open(&self.bundle.1).unwrap();
        self.site.mke = "3.8.12";
        self.site.msr = "2.9.28";
        self.bundle = collect(&self.site).await;
        assert_has(
            &self.with_bundle("apply --multi-hop", 2).await.stderr,
            "--bundle",
        );
        assert_has(&self.with_bundle("apply", 1).await.stderr, "`imageDir`");
        tar::Archive::new(old).unpack(self.images.path()).unwrap();
        let key = format!("all: {{imageDir: {}/images, ", self.images.path().display());
        self.site.edits.push(("all: {", key.leak()));

        self.with_bundle("apply", 0).await;

        self.site.edits.pop();
        assert_has(&self.assert_healthy().await, "MKE 3.8.12, MSR 2.9.28");
    }

    async fn restore(&self) {
        self.with_bundle("apply", 0).await;
        let backup = Backup::of(&self.site, "backup").await;
        let restore = backup.restore("--msr --yes");

        assert_has(&self.expect(&restore, 1).await.stderr, "`--bundle");
        self.assert_healthy().await;
        self.with_bundle(&restore, 0).await;

        self.assert_healthy().await;
    }

    async fn repair_msr(&mut self) {
        self.lose(&["r2", "r3"]).await;
        self.site.hosts.extend([("r5", ""), ("r6", "")]);

        assert_has(&self.with_bundle("apply", 1).await.stderr, "`--repair-msr`");
        self.with_bundle("apply --repair-msr", 0).await;

        self.assert_healthy().await;
    }

    async fn recover(&mut self) {
        self.lose(&["m2", "m3"]).await;

        self.with_bundle("recover --lost 10.77.1.2,10.77.1.3 --yes", 0)
            .await;

        self.assert_healthy().await;
        self.site.on("m1", "docker service inspect shop").await;
    }

    async fn reset(&self) {
        self.expect("reset --force", 0).await;

        self.site
            .on("r4", "! ls /var/lib/docker/volumes | grep ^dtr-")
            .await;
        self.site.on("m1", "! command -v dockerd").await;
    }
}
