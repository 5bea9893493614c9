//! Installs and erases RPM packages: their files, scriptlets and database entries.

use std::sync::Arc;

use crate::program::Invocation;
use crate::program::dpkg::{place, take_away};
use fleet::files::{Content, Credentials, Errno, Kind};
use fleet::handle::Launch;
use fleet::packages::rpm::nvra;
use fleet::packages::{Installed, Package, PackageFile, State};
use fleet::stream::{Reader, pipe};

/// One step of installing or erasing a package.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum PackageStep {
    /// A scriptlet ran. Holds its output and rpm's messages about it.
    Script(String),
    /// Files were installed or removed. Holds rpm's messages about them.
    Files(String),
}

/// The outcome of installing or erasing a package.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct PackageOutcome {
    /// The steps, in order.
    pub(crate) steps: Vec<PackageStep>,
    /// dnf's name for the scriptlet that failed, if any.
    pub(crate) failed_script: Option<&'static str>,
    /// Whether the operation was aborted.
    pub(crate) is_refused: bool,
}

/// The origin of a package and the options for installing it.
#[derive(Debug, Clone, Default)]
pub(crate) struct InstallOptions {
    /// The ID of the repository.
    pub(crate) repository: String,
    /// Whether the package is installed as a dependency.
    pub(crate) is_automatic: bool,
    /// Whether to skip the scriptlets.
    pub(crate) is_quiet: bool,
}

/// Installs a package. The caller erases any previous version afterwards.
pub(crate) async fn install(
    invocation: &mut Invocation,
    package: &Arc<Package>,
    source: &InstallOptions,
) -> PackageOutcome {
    let mut done = PackageOutcome::default();
    let old = invocation.host(|host| host.packages.get(&package.name).cloned());
    let count = if old.is_some() { "2" } else { "1" };
    if !source.is_quiet {
        script(invocation, package, "pre", count, &mut done).await;
    }
    if done.is_refused {
        return done;
    }
    invocation.spend(fleet::time::of("dpkg unpack")).await;
    invocation.flush().await;
    let now = invocation.now();
    let placed = invocation.host(|host| {
        let mut said = String::new();
        for file in &package.files {
            said.push_str(&put(host, file, old.as_ref(), now)?);
        }
        host.packages.set(Installed {
            package: Arc::clone(package),
            state: State::Installed,
            is_automatic: old.as_ref().map_or(source.is_automatic, |old| {
                old.is_automatic && source.is_automatic
            }),
            is_held: false,
            configured_version: String::new(),
            origin: source.repository.clone(),
            since: now,
        });
        Ok::<String, (String, Errno)>(said)
    });
    match placed {
        Ok(said) => done.steps.push(PackageStep::Files(said)),
        Err((path, errno)) => {
            let reason = match errno {
                Errno::NoSpace => "cpio: write failed - No space left on device".to_owned(),
                other => format!("cpio: open failed - {other}"),
            };
            done.steps.push(PackageStep::Files(format!(
                "error: unpacking of archive failed on file {path}: {reason}\nerror: {}: install \
                 failed\n",
                nvra(package)
            )));
            done.is_refused = true;
            return done;
        }
    }
    if !source.is_quiet {
        script(invocation, package, "post", count, &mut done).await;
    }
    done
}

/// Erases a package. `left` is the number of its versions that remain installed.
pub(crate) async fn erase(
    invocation: &mut Invocation,
    package: &Arc<Package>,
    left: u8,
) -> PackageOutcome {
    let mut done = PackageOutcome::default();
    let count = left.to_string();
    script(invocation, package, "preun", &count, &mut done).await;
    if done.is_refused {
        return done;
    }
    let now = invocation.now();
    let said = invocation.host(|host| {
        if left == 0 {
            host.packages.forget(&package.name);
        }
        let mut said = String::new();
        for file in package.files.iter().rev() {
            let path = file.path();
            let is_owned = host.packages.installed.values().any(|one| {
                let mut files = one.package.files.iter();
                files.any(|other| other.path() == path)
            });
            if is_owned {
                continue;
            }
            if let PackageFile::Configuration(_, _, text) = file
                && host.files.text(path).is_some_and(|found| found != *text)
            {
                let saved = format!("{path}.rpmsave");
                let root = Credentials::root();
                // As in real rpm, a failure to save the file does not stop the removal.
                let _ = host.files.rename(path, &saved, &root, now);
                said.push_str(&format!("warning: {path} saved as {saved}\n"));
                continue;
            }
            take_away(&mut host.files, file, now);
        }
        said
    });
    done.steps.push(PackageStep::Files(said));
    script(invocation, package, "postun", &count, &mut done).await;
    done
}

/// Installs a file and returns any warning. A locally modified configuration file is kept.
fn put(
    host: &mut fleet::host::Host,
    file: &PackageFile,
    old: Option<&Installed>,
    now: std::time::Duration,
) -> Result<String, (String, Errno)> {
    let PackageFile::Configuration(path, mode, text) = file else {
        place(&mut host.files, file, now)?;
        return Ok(String::new());
    };
    let before = old.and_then(|old| {
        let mut files = old.package.files.iter();
        files.find_map(|file| match file {
            PackageFile::Configuration(own, _, text) if own == path => Some(text.clone()),
            _ => None,
        })
    });
    let found = host.files.text(path);
    let is_changed = found.is_some() && found != before && found.as_ref() != Some(text);
    let (target, said) = match (is_changed, before.as_ref() == Some(text)) {
        (true, true) => return Ok(String::new()),
        (true, false) => {
            let beside = format!("{path}.rpmnew");
            let said = format!("warning: {path} created as {beside}\n");
            (beside, said)
        }
        (false, _) => (path.clone(), String::new()),
    };
    let plain = PackageFile::Text(target, *mode, text.clone());
    place(&mut host.files, &plain, now)?;
    Ok(said)
}

/// Runs a scriptlet from a temporary file, and records its output in `done`.
async fn script(
    invocation: &mut Invocation,
    package: &Package,
    which: &'static str,
    count: &str,
    done: &mut PackageOutcome,
) {
    let Some(text) = package.scripts.get(which) else {
        return;
    };
    let (path, now) = (
        format!("/var/tmp/rpm-tmp.{}", package.name),
        invocation.now(),
    );
    let root = Credentials::root();
    let content = Content::from(text.as_str());
    let written = invocation.host(|host| {
        // Remove any file left by an interrupted run.
        let _ = host.files.remove_file(&path, &root, now);
        let kind = Kind::File(content);
        host.files.make_node(&path, kind, 0o644, &root, now)
    });
    let words = ["/bin/sh", path.as_str(), count].map(str::to_owned);
    let (status, mut said) = match (written, invocation.launch(words.to_vec())) {
        (Ok(()), Ok(launch)) => {
            let (writer, reader) = pipe();
            let launch = Launch {
                stdin: Reader::null(),
                stdout: writer.clone(),
                stderr: writer,
                ..launch
            };
            let (status, said) = tokio::join!(invocation.run_launch(launch), reader.read_to_end());
            let said = said.unwrap_or_default();
            (status, String::from_utf8_lossy(&said).into_owned())
        }
        (_, Err(status)) => (status, String::new()),
        (Err(_), _) => (127, String::new()),
    };
    let _ = invocation.host(|host| host.files.remove_file(&path, &root, now));
    if status != 0 {
        let (long, short) = match which {
            "pre" => ("%prein", "PREIN"),
            "post" => ("%post", "POSTIN"),
            "preun" => ("%preun", "PREUN"),
            _ => ("%postun", "POSTUN"),
        };
        done.is_refused = matches!(which, "pre" | "preun");
        let severity = if done.is_refused { "error" } else { "warning" };
        let name = nvra(package);
        said.push_str(&format!(
            "{severity}: {long}({name}) scriptlet failed, exit status {status}\n"
        ));
        done.failed_script = Some(short);
    }
    done.steps.push(PackageStep::Script(said));
}
