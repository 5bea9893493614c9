//! Tests offline clusters whose installers were pruned, and archives that lack a release.

use crate::recovery::restore::Backup;
use crate::site::{Site, assert_has, settle};
use crate::{shared, shrink_images};

/// Returns an installed cluster without internet access, and the spare hosts `m4`, `w2` and `r3`.
async fn offline() -> Site {
    let names = ["m1", "m2", "m3", "w1", "r1", "r2"];
    let spare = ["m4", "w2", "r3"];
    let mut site = Site::describe(1, &names, &spare);
    site.fleet = shared((), async || {
        let site = Site::bare(&names, &spare);
        shrink_images(&site.fleet);
        site.expect("apply", 0).await;
        site.on("m3", "docker pull mirantis/ucp:3.8.8").await;
        settle().await;
        site.fleet
    });
    cut_off(&site, &names);
    site
}

pub(crate) fn cut_off(site: &Site, names: &[&str]) {
    let ids = names.iter().map(|name| site.id(name));
    site.fleet
        .world(|world| world.network.without_outside.extend(ids));
}

pub(crate) async fn prune_images(site: &Site, names: &[&str]) {
    for name in names {
        site.on(name, "docker image prune -af").await;
    }
}

/// Saves an image of the host `from` in a new `imageDir` of the hosts `to`.
async fn archive(
    site: &mut Site,
    from: &str,
    image: &str,
    to: &[&'static str],
) -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().display();
    site.on(
        from,
        &format!("docker save -o /tmp/a.tar {image} && chmod 644 /tmp/a.tar"),
    )
    .await;
    site.expect(
        &format!("download --target {from} /tmp/a.tar {path}/a.tar"),
        0,
    )
    .await;
    let key: &str = format!("imageDir: {path}").leak();
    site.hosts.extend(to.iter().map(|name| (*name, key)));
    directory
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn the_ca_is_read_without_an_installer() {
    let site = offline().await;
    prune_images(&site, &["m1", "m2", "m3"]).await;

    for line in [
        "roll --yes --only w1 -- true",
        "client-config",
        "tunnel -- /bin/sh -c true",
        "status --all",
    ] {
        let ran = site.expect(line, 0).await;

        assert!(
            !ran.transcript().contains("[mke-login]"),
            "{}",
            ran.transcript()
        );
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn both_installers_come_from_image_dir_as_the_hint_says() {
    for (hosts, image) in [
        (&["m1", "m2", "m3"][..], "mirantis/ucp:3.8.8"),
        (&["r1", "r2"], "mirantis/dtr:2.9.27"),
    ] {
        let site = offline().await;
        let mut cured = site.clone();
        let _directory = archive(&mut cured, hosts[0], image, &hosts[1..2]).await;
        prune_images(&site, hosts).await;

        let failed = site.expect("backup", 1).await;
        let ran = cured.expect("backup", 0).await;

        assert_has(
            &failed.stderr,
            "add an archive with the image to the host's `imageDir`",
        );
        assert_has(
            &site.expect_after(ran, "backup verify", 0).await.stdout,
            "MKE,MSR",
        );
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn both_installers_come_from_another_host() {
    let site = offline().await;
    let backup = Backup::of(&site, "backup").await;
    site.make_leader("m1");
    prune_images(&site, &["m1", "m2", "r1"]).await;

    let ran = site.expect(&backup.restore("--msr --yes"), 0).await;

    assert_has(&ran.log(), "mirantis/ucp:3.8.8` from m3");
    assert_has(&ran.log(), "mirantis/dtr:2.9.27` from r2");
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn archives_must_have_what_a_new_node_cannot_pull() {
    for (new, from, saved, lacked) in [
        ("m4", "m1", "ucp-agent:3.8.8", "ucp:3.8.8"),
        ("w2", "m1", "ucp:3.8.8", "ucp-agent:3.8.8"),
        ("r3", "r1", "ucp-agent:3.8.8", "dtr:2.9.27"),
        ("r3", "r1", "dtr:2.9.27", "dtr-rethink:2.9.27"),
    ] {
        let mut site = offline().await;
        let _directory = archive(&mut site, from, &format!("mirantis/{saved}"), &[new]).await;
        site.expect("plan", 3).await;
        cut_off(&site, &[new]);

        site.expect_refusal(
            "apply",
            &format!("/{lacked}`, and it cannot reach the registry"),
        )
        .await;
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn without_a_stored_ca_the_installer_comes_from_image_dir() {
    let mut site = offline().await;
    let managers = ["m1", "m2", "m3"];
    let _directory = archive(&mut site, "m1", "mirantis/ucp:3.8.8", &["m1"]).await;
    prune_images(&site, &managers).await;
    for name in managers {
        site.on(
            name,
            "rm /var/lib/docker/volumes/ucp-node-certs/_data/ca.pem",
        )
        .await;
    }

    let status = site.expect("status --verbose", 0).await;
    site.expect("client-config", 0).await;

    assert_has(&status.stdout, "ca.pem: No such file or directory");
    assert_has(&status.stdout, "`docker load`");
    site.on("m1", "docker image inspect mirantis/ucp:3.8.8")
        .await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn the_plan_of_a_restore_refuses_a_missing_installer() {
    for (hosts, image) in [
        (&["m1", "m2", "m3"][..], "mirantis/ucp:3.8.8"),
        (&["r1", "r2"], "mirantis/dtr:2.9.27"),
    ] {
        let site = offline().await;
        let backup = Backup::of(&site, "backup").await;
        let plan = backup.restore("--msr --dry-run");
        let mut cured = site.clone();
        let _directory = archive(&mut cured, hosts[0], image, &hosts[1..2]).await;
        prune_images(&site, hosts).await;

        site.expect_refusal(&plan, &format!("{image}`, but the host cannot pull it"))
            .await;

        cured.expect(&plan, 3).await;
        site.fleet
            .world(|world| world.network.without_outside.clear());
        site.expect(&plan, 3).await;
    }
}
