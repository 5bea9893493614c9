//! Simulates the vendor's engine installer (`install.ps1`), based on version 1.0.11. Newer versions choose the
//! packages from an index, and exit with status 3010 if the host needs a reboot.

use std::time::Duration;

use fleet::files::Content;
use fleet::windows::{
    ENGINE_PROGRAMS, ENGINE_SERVICE, Feature, INSTALLER, Service, newest_package,
};

use crate::call::{Call, Outcome};
use crate::{service, web};

/// The time needed to enable the Windows feature `Containers`.
const FEATURE: Duration = Duration::from_secs(70);

/// The time needed to unpack and register the programs.
const UNPACKING: Duration = Duration::from_secs(25);

/// The package names, as the installer spells them in file names.
const PACKAGES: [&str; 2] = ["Docker", "Containerd"];

/// The operation that the installer's flags select.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Mode<'a> {
    /// Install the engine of a channel.
    Install,
    /// `-DownloadOnly`: save the packages in an existing directory.
    DownloadOnly(&'a str),
    /// `-Offline`: install the packages from a directory.
    Offline(&'a str),
    /// `-Uninstall`.
    Uninstall,
}

/// Runs the installer at `path`. `source` is the repository URL and the channel. Returns the result and the output.
pub(crate) async fn run(
    call: &Call,
    path: &str,
    mode: Mode<'_>,
    source: [&str; 2],
) -> (Outcome, Vec<String>) {
    let installer = call.read(path).map(|content| content.whole());
    if installer.as_deref() != Some(INSTALLER.as_bytes()) {
        let status = call.not_simulated("powershell.exe", "another installer");
        return (Ok(status.await), Vec::new());
    }
    let mut said = Vec::new();
    let outcome = match mode {
        Mode::Install => install(call, None, source, &mut said).await,
        Mode::Offline(directory) => install(call, Some(directory), source, &mut said).await,
        Mode::DownloadOnly(directory) => save(call, directory, source, &mut said).await,
        Mode::Uninstall => uninstall(call, &mut said).await,
    };
    (outcome, said)
}

async fn install(
    call: &Call,
    directory: Option<&str>,
    source: [&str; 2],
    said: &mut Vec<String>,
) -> Outcome {
    if call.windows(|windows| windows.containers) == Feature::Off {
        said.push("Installing the containers feature. It is a prerequisite for containers on Windows and requires a reboot.".to_owned());
        tokio::time::sleep(FEATURE).await;
        call.windows(|windows| windows.containers = Feature::Pending);
    }
    let packages = match directory {
        Some(directory) => saved(call, directory)?,
        None => download(call, source).await?,
    };
    let version =
        version_of(&packages[0]).ok_or("End of Central Directory record could not be found.")?;
    tokio::time::sleep(UNPACKING).await;
    service::stop(&call.fleet, call.host, ENGINE_SERVICE).await;
    for name in ["docker", "dockerd"] {
        let place = format!("{ENGINE_PROGRAMS}\\{name}.exe");
        call.write(&place, Content::Program(name.into()))?;
    }
    call.windows(|windows| {
        windows.engine = Some(version.clone());
        let service = Service {
            display_name: "Docker Engine".to_owned(),
            is_running: false,
            is_automatic: true,
        };
        windows.services.insert(ENGINE_SERVICE.to_owned(), service);
    });
    said.push(format!("Installed Docker {version}"));
    if call.windows(|windows| windows.containers) == Feature::Pending {
        said.push("Your machine needs to be rebooted now. Installed packages will not work without reboot.".to_owned());
        return Ok(3010);
    }
    service::start(&call.fleet, call.host, ENGINE_SERVICE)?;
    Ok(0)
}

/// Returns the version in the package of the engine.
fn version_of(package: &[u8]) -> Option<String> {
    let text = std::str::from_utf8(package).ok()?;
    text.trim().strip_prefix("docker ").map(str::to_owned)
}

/// Fetches the packages of a channel.
async fn download(call: &Call, [url, channel]: [&str; 2]) -> Result<Vec<Vec<u8>>, String> {
    // The vendor's server accepts only lowercase paths.
    let directory = format!("{url}/win/static/{}/x86_64", channel.to_lowercase());
    let index = web::page(call, &format!("{directory}/index.json")).await?;
    let index = String::from_utf8_lossy(&index).into_owned();
    let mut packages = Vec::new();
    for name in PACKAGES.map(str::to_lowercase) {
        let version = newest_package(&index, &name).unwrap_or_else(|| "latest".to_owned());
        packages.push(web::page(call, &format!("{directory}/{name}-{version}.zip")).await?);
    }
    Ok(packages)
}

/// Downloads the packages into `directory` without installing them.
async fn save(call: &Call, directory: &str, source: [&str; 2], said: &mut Vec<String>) -> Outcome {
    let packages = download(call, source).await?;
    let place = call.place(directory);
    if !call.on_host(|host| host.files.exists(&place)) {
        return Err(format!("Could not find a part of the path '{directory}'."));
    }
    for (name, content) in PACKAGES.into_iter().zip(packages) {
        call.write(&format!(r"{directory}\{name}.zip"), content)?;
        said.push(format!("Download of package {name} finished"));
    }
    Ok(0)
}

/// Returns packages that were downloaded before.
fn saved(call: &Call, directory: &str) -> Result<Vec<Vec<u8>>, String> {
    let read = |name: &str| {
        let path = format!(r"{directory}\{name}.zip");
        let content = call.read(&path).map(|content| content.whole().to_vec());
        content.ok_or_else(|| {
            format!("Offline install: zip file {name}.zip not found at expected path {path}")
        })
    };
    PACKAGES.into_iter().map(read).collect()
}

async fn uninstall(call: &Call, said: &mut Vec<String>) -> Outcome {
    if call.windows(|windows| windows.engine.is_none()) {
        said.push("Uninstall - package Docker does not exist".to_owned());
        return Ok(0);
    }
    service::stop(&call.fleet, call.host, ENGINE_SERVICE).await;
    call.windows(|windows| {
        windows.engine = None;
        windows.services.remove(ENGINE_SERVICE);
    });
    call.remove(ENGINE_PROGRAMS)?;
    said.push("Uninstalled package Docker".to_owned());
    Ok(0)
}
