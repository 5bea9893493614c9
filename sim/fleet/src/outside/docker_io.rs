//! `docker.io`, the engine in the archives of Debian and Ubuntu.
//!
//! The behaviour follows Debian's packages. Ubuntu's differ only in their versions and paths.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{
    CONTAINERD_POSTINST, CONTAINERD_PRERM, CONTAINERD_SERVICE, DOCKER_SOCKET, ENGINE_INIT,
    ENGINE_INIT_POSTINST, ENGINE_INIT_POSTRM, ENGINE_INIT_PRERM, ENGINE_PRERM,
};
use crate::packages::{Package, PackageFile, Relation};

const SERVICE: &str = include_str!("../../data/engine/docker.io.service");

const POSTINST: &str = include_str!("../../data/engine/docker.io.postinst");

const POSTRM: &str = include_str!("../../data/engine/docker.io.postrm");

/// Each suite, with its versions of `docker.io`, `containerd` and `runc`.
const VERSIONS: &[[&str; 4]] = &[
    [
        "bookworm",
        "20.10.24+dfsg1-1+deb12u2",
        "1.6.20~ds1-1+deb12u3",
        "1.1.5+ds1-1+deb12u1",
    ],
    [
        "trixie",
        "26.1.5+dfsg1-9+deb13u1+b1",
        "1.7.24~ds1-6+deb13u1",
        "1.1.15+ds1-2+b4",
    ],
    [
        "focal",
        "26.1.3-0ubuntu1~20.04.1",
        "1.7.24-0ubuntu1~20.04.2",
        "1.1.12-0ubuntu2~20.04.1",
    ],
    [
        "jammy",
        "29.1.3-0ubuntu3~22.04.2",
        "2.2.1-0ubuntu1~22.04.1",
        "1.3.4-0ubuntu1~22.04.1",
    ],
    [
        "noble",
        "29.1.3-0ubuntu3~24.04.2",
        "2.2.1-0ubuntu1~24.04.1",
        "1.3.4-0ubuntu1~24.04.1",
    ],
    [
        "resolute",
        "29.1.3-0ubuntu4",
        "2.2.1-0ubuntu1",
        "1.3.4-0ubuntu1",
    ],
];

/// Returns the engine of a suite, and its dependencies.
pub(super) fn archive(suite: &str) -> Vec<Arc<Package>> {
    let Some([_, version, containerd, runc]) = VERSIONS.iter().find(|row| row[0] == suite) else {
        return Vec::new();
    };
    let containerd = Package {
        depends: vec![vec![Relation::parse("runc")]],
        files: vec![
            program("/usr/bin/containerd"),
            program("/usr/bin/containerd-shim-runc-v2"),
            program("/usr/bin/ctr"),
            unit("containerd.service", CONTAINERD_SERVICE),
        ],
        scripts: BTreeMap::from([
            ("postinst".to_owned(), CONTAINERD_POSTINST.to_owned()),
            ("prerm".to_owned(), CONTAINERD_PRERM.to_owned()),
        ]),
        ..package("containerd", containerd, 25_903_404)
    };
    let runc = Package {
        files: vec![program("/usr/sbin/runc")],
        ..package("runc", runc, 2_709_960)
    };
    let all = engine(suite, version).into_iter().chain([containerd, runc]);
    all.map(Arc::new).collect()
}

/// Returns `docker.io` in a version, followed by its client if that is a separate package.
pub(super) fn engine(suite: &str, version: &str) -> Vec<Package> {
    let is_debian = ["bookworm", "trixie"].contains(&suite);
    let dockerd = if is_debian {
        "/usr/sbin/dockerd"
    } else {
        "/usr/bin/dockerd"
    };
    let init = ENGINE_INIT.replace("/usr/bin/dockerd", dockerd);
    let scripts = [
        ("postinst", POSTINST, ENGINE_INIT_POSTINST),
        ("prerm", ENGINE_PRERM, ENGINE_INIT_PRERM),
        ("postrm", POSTRM, ENGINE_INIT_POSTRM),
    ];
    let scripts = scripts.map(|(name, own, init)| (name.to_owned(), format!("{own}{init}")));
    let depends = ["containerd", "runc", "iptables"].map(|name| vec![Relation::parse(name)]);
    let mut engine = Package {
        depends: depends.into(),
        conflicts: ["docker-ce", "docker-ce-cli"].map(Relation::parse).into(),
        files: vec![
            program(dockerd),
            PackageFile::Directory("/etc/docker".to_owned()),
            unit(
                "docker.service",
                &SERVICE.replace("/usr/sbin/dockerd", dockerd),
            ),
            unit("docker.socket", DOCKER_SOCKET),
            PackageFile::Configuration("/etc/default/docker".to_owned(), 0o644, String::new()),
            PackageFile::Configuration("/etc/init.d/docker".to_owned(), 0o755, init),
        ],
        scripts: BTreeMap::from(scripts),
        ..package("docker.io", version, 36_200_000)
    };
    if suite != "trixie" {
        engine.files.push(program("/usr/bin/docker"));
        return vec![engine];
    }
    engine.recommends.push(Relation::parse("docker-cli"));
    let client = Package {
        files: vec![program("/usr/bin/docker")],
        ..package("docker-cli", version, 7_300_000)
    };
    vec![engine, client]
}

fn package(name: &str, version: &str, size: u64) -> Package {
    Package {
        size,
        installed_size: 4 * size,
        section: "admin".to_owned(),
        summary: "Linux container runtime".to_owned(),
        ..Package::base(name, version, "amd64")
    }
}

fn program(path: &str) -> PackageFile {
    PackageFile::Program(path.to_owned())
}

fn unit(name: &str, text: &str) -> PackageFile {
    let path = format!("/usr/lib/systemd/system/{name}");
    PackageFile::Text(path, 0o644, text.to_owned())
}
