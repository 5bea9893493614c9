//! The lab's network, and the package repositories and registries that stand in for the internet.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use hyper::StatusCode;

use super::{PREFIX, SUBNET, isolation};
use crate::command::Cmd;
use crate::paths::write_mode;
use crate::recipe::Images;
use crate::recipe::rpms::Engines;
use crate::recipe::services::{REGISTRY_CONFIG, REGISTRY_PRIVATE_CONFIG};
use crate::registry::{Image, Registry};

/// The address of the package repositories.
pub(crate) const REPOSITORIES: Ipv4Addr = Ipv4Addr::new(10, 77, 255, 2);
/// The address of the public registry.
const REGISTRY: Ipv4Addr = Ipv4Addr::new(10, 77, 255, 3);
/// The address of the private registry, which serves the same images but requires a password.
const PRIVATE: Ipv4Addr = Ipv4Addr::new(10, 77, 255, 4);

/// The address of a package mirror whose name does not resolve.
pub(crate) const MIRROR: Ipv4Addr = Ipv4Addr::new(10, 77, 255, 5);

/// The address of the name server, which knows no names. The engine resolves those of the services itself.
pub(crate) const NAME_SERVER: Ipv4Addr = Ipv4Addr::new(10, 77, 255, 53);

/// The user name for the private registry.
pub(crate) const PRIVATE_USER: &str = "puller";

/// The versions of MKE that the registry has.
pub(crate) const MKE_VERSIONS: [&str; 2] = ["3.8.8", "3.8.9"];

/// The MKE images. All contain the same fake MKE binary.
const MKE_IMAGES: [&str; 4] = ["ucp", "ucp-agent", "ucp-controller", "ucp-proxy"];

/// The versions of MSR that the registry has.
pub(crate) const MSR_VERSIONS: [&str; 2] = ["2.9.28", "2.9.29"];

/// The MSR images, which also contain the fake MKE binary.
const MSR_IMAGES: [&str; 10] = [
    "dtr",
    "dtr-api",
    "dtr-garant",
    "dtr-jobrunner",
    "dtr-nginx",
    "dtr-notary-server",
    "dtr-notary-signer",
    "dtr-postgres",
    "dtr-registry",
    "dtr-rethink",
];

/// How long a service may take to answer.
const START: Duration = Duration::from_secs(30);

/// The file of a run that holds the private registry's password.
pub(crate) const PRIVATE_PASSWORD_FILE: &str = "private-registry-password";

/// Starts the services and fills the registry.
pub(crate) async fn start(images: &Images, dir: &Path) -> Result<()> {
    Cmd::new("docker")
        .args(["network", "create", "--label", PREFIX, "--subnet", SUBNET])
        .args([
            "--opt",
            &format!("com.docker.network.bridge.name={PREFIX}"),
            PREFIX,
        ])
        .run()
        .await?;
    isolation::add_rules().await?;
    let tls = mount(&images.keys.tls(), "/tls");
    let repositories = repositories(images, Engines::Real);
    let data = format!("{PREFIX}-registry:/data");
    Cmd::new("docker")
        .args([
            "volume",
            "create",
            "--label",
            PREFIX,
            &format!("{PREFIX}-registry"),
        ])
        .run()
        .await?;
    let names = [
        "registry-1.docker.io",
        "registry.mirantis.com",
        "registry.lab",
        // A host name for testing package repositories that refuse connections.
        "refused.lab",
    ];
    let registry = service("registry", REGISTRY, &names)
        .args(["-v", &data, "-v", &tls, &images.services])
        .args(["docker-registry", "serve", REGISTRY_CONFIG]);
    let name_server = service("names", NAME_SERVER, &[])
        .args([&images.services, "dnsmasq", "--keep-in-foreground"])
        .args(["--no-resolv", "--no-hosts", "--address=/#/"]);
    tokio::try_join!(repositories.run(), registry.run(), name_server.run())?;
    let mut registry = connect(&images.keys.ca(), REGISTRY, "registry.lab").await?;
    push_busybox(&mut registry, &images.busybox).await?;
    if let Some(stand_ins) = &images.stand_ins {
        push_fakes(&mut registry, &stand_ins.ucp).await?;
        renew_private(images, dir).await?;
    }
    wait_repository(REPOSITORIES).await
}

/// Recreates the repository server, with the engine RPMs that `engines` selects.
pub(crate) async fn renew_repositories(images: &Images, engines: Engines) -> Result<()> {
    Cmd::new("docker")
        .args(["rm", "--force", &format!("{PREFIX}-repositories")])
        .run()
        .await?;
    repositories(images, engines).run().await?;
    wait_repository(REPOSITORIES).await
}

/// Recreates the mirror of the engine's apt repository, with the certificate and key in `tls`.
pub(crate) async fn start_mirror(images: &Images, tls: &Path) -> Result<()> {
    Cmd::new("docker")
        .args(["rm", "--force", &format!("{PREFIX}-mirror")])
        .run()
        .await?;
    let repository = images.stand_ins()?.packages.repository();
    service("mirror", MIRROR, &[])
        .args(["-v", &mount(&repository, "/www/ubuntu")])
        .args(["-v", &mount(tls, "/tls"), &images.services, "nginx"])
        .run()
        .await?;
    wait_repository(MIRROR).await
}

fn repositories(images: &Images, engines: Engines) -> Cmd {
    let names = ["repos.mirantis.com", "archive.lab", "busy.lab"];
    let mut run = service("repositories", REPOSITORIES, &names)
        .args(["-v", &mount(&images.keys.tls(), "/tls")]);
    if let Some(stand_ins) = &images.stand_ins {
        run = run
            .args([
                "-v",
                &mount(&stand_ins.packages.repository(), "/www/ubuntu"),
            ])
            .args(["-v", &mount(&stand_ins.archive.dir, "/www/archive")]);
        if let Some(rpms) = stand_ins.rpm.as_ref().map(|rpm| &rpm.repositories) {
            run = run.args(["-v", &mount(&rpms.archive(), "/www/rpm-archive")]);
            for (vendor, dir) in rpms.products(engines) {
                run = run.args(["-v", &mount(&dir, &format!("/www/{vendor}"))]);
            }
        }
    }
    for (release, debian) in &images.debian {
        let inside = format!("/srv/debian/dists/{}", release.codename());
        run = run.args(["-v", &mount(&debian.dist, &inside)]);
    }
    run.args([images.services.as_str(), "nginx"])
}

/// Recreates the private registry, with the lab's certificate and a new random password.
pub(crate) async fn renew_private(images: &Images, dir: &Path) -> Result<()> {
    use rand::distr::{Alphanumeric, SampleString};
    let password = Alphanumeric.sample_string(&mut rand::rng(), 24);
    let authority = (images.keys.ca(), images.keys.tls());
    start_private(images, dir, &password, (&authority.0, &authority.1)).await
}

/// Recreates the private registry with the given password and certificate. `ca` is the CA file, and `tls` is the
/// directory of the certificate and its key.
pub(crate) async fn start_private(
    images: &Images,
    dir: &Path,
    password: &str,
    (ca, tls): (&Path, &Path),
) -> Result<()> {
    Cmd::new("docker")
        .args(["rm", "--force", &format!("{PREFIX}-private")])
        .run()
        .await?;
    let htpasswd = write_password(dir, password)?;
    service("private", PRIVATE, &["private.lab"])
        .args(["-v", &format!("{PREFIX}-registry:/data")])
        .args(["-v", &mount(tls, "/tls")])
        .args([
            "-v",
            &mount(&htpasswd, "/etc/registry-htpasswd"),
            &images.services,
        ])
        .args(["docker-registry", "serve", REGISTRY_PRIVATE_CONFIG])
        .run()
        .await?;
    check_private(ca, password).await
}

fn service(name: &str, address: Ipv4Addr, aliases: &[&str]) -> Cmd {
    let run = Cmd::new("docker")
        .args([
            "run",
            "--detach",
            "--label",
            PREFIX,
            "--name",
            &format!("{PREFIX}-{name}"),
        ])
        .args(["--network", PREFIX, "--ip", &address.to_string()]);
    aliases
        .iter()
        .fold(run, |run, alias| run.args(["--network-alias", alias]))
}

fn mount(path: &Path, inside: &str) -> String {
    format!("{}:{inside}:ro", path.display())
}

/// Saves the password of the private registry, and returns the path of its htpasswd file.
fn write_password(dir: &Path, password: &str) -> Result<PathBuf> {
    // The minimum bcrypt cost is enough for a throwaway password.
    let hash = bcrypt::hash(password, 4).context("cannot hash a password")?;
    write_mode(&dir.join(PRIVATE_PASSWORD_FILE), password, 0o600)?;
    let file = dir.join("htpasswd");
    write_mode(&file, format!("{PRIVATE_USER}:{hash}\n"), 0o644)?;
    Ok(file)
}

/// Pushes the images of the fake MKE and MSR.
async fn push_fakes(registry: &mut Registry, files: &[(PathBuf, String)]) -> Result<()> {
    let ucp = Image::of(files, &[], &["tmp"], &["/ucp"])?;
    let references: Vec<String> = MKE_VERSIONS
        .iter()
        .flat_map(|version| {
            MKE_IMAGES
                .iter()
                .map(move |name| format!("mirantis/{name}:{version}"))
        })
        .collect();
    registry.push(&ucp, &references).await?;
    let dtr = Image::of(files, &[], &["tmp"], &["/ucp", "dtr"])?.with_image_variable();
    let references: Vec<String> = MSR_IMAGES
        .into_iter()
        .flat_map(|name| MSR_VERSIONS.map(|version| format!("mirantis/{name}:{version}")))
        .collect();
    registry.push(&dtr, &references).await
}

async fn push_busybox(registry: &mut Registry, binary: &Path) -> Result<()> {
    let busybox = on_busybox(binary, Vec::new(), &["tmp"], &[]).await?;
    let references = ["library/busybox:1", "mirantis/busybox:1"].map(str::to_owned);
    registry.push(&busybox, &references).await
}

/// Pushes an image with busybox, `files`, and an empty `/data`.
pub(crate) async fn push_on_busybox(
    images: &Images,
    files: Vec<(PathBuf, String)>,
    entrypoint: &str,
    reference: &str,
) -> Result<()> {
    let image = on_busybox(&images.busybox, files, &["tmp", "data"], &[entrypoint]).await?;
    let mut registry = connect(&images.keys.ca(), REGISTRY, "registry.lab").await?;
    registry.push(&image, &[reference.to_owned()]).await
}

async fn on_busybox(
    binary: &Path,
    mut files: Vec<(PathBuf, String)>,
    directories: &[&str],
    entrypoint: &[&str],
) -> Result<Image> {
    let applets = Cmd::new(binary).arg("--list").run().await?;
    let links: Vec<(String, &str)> = applets
        .stdout
        .lines()
        .filter(|applet| *applet != "busybox")
        .map(|applet| (format!("bin/{applet}"), "busybox"))
        .collect();
    files.push((binary.to_owned(), "bin/busybox".to_owned()));
    Image::of(&files, &links, directories, entrypoint)
}

async fn connect(ca: &Path, address: Ipv4Addr, host: &str) -> Result<Registry> {
    let started = Instant::now();
    let address = SocketAddr::from((address, 443));
    loop {
        match Registry::connect(address, host, ca).await {
            Ok(registry) => return Ok(registry),
            Err(error) if started.elapsed() > START => return Err(error),
            Err(_) => tokio::time::sleep(Duration::from_millis(50)).await,
        }
    }
}

/// Checks that the private registry requires the password, and accepts it.
async fn check_private(ca: &Path, password: &str) -> Result<()> {
    let mut registry = connect(ca, PRIVATE, "private.lab").await?;
    let anonymous = registry.version().await?;
    registry.log_in(PRIVATE_USER, password);
    let known = registry.version().await?;
    if (anonymous, known) != (StatusCode::UNAUTHORIZED, StatusCode::OK) {
        bail!("the private registry answers {anonymous} without and {known} with its password");
    }
    Ok(())
}

/// Waits until a web server accepts connections.
pub(crate) async fn wait_repository(address: Ipv4Addr) -> Result<()> {
    let started = Instant::now();
    let address = SocketAddr::from((address, 443));
    while let Err(error) = tokio::net::TcpStream::connect(address).await {
        if started.elapsed() > START {
            return Err(error).context("the package repository does not answer");
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    Ok(())
}
