//! Installs packages and the engine on Linux. The repository channel determines the version.

use std::collections::BTreeMap;
use std::time::Duration;

use rig::packages::{Manager, install_script, refresh_script, replace_script};
use rig::{Command, Effect};

use super::Linux;
use super::download::{Download, Origin};
use crate::action::Action;
use crate::family::{ExtraScript, Needed, Selection};
use crate::owned::{Owned, hash};
use crate::package_sources::place;
use crate::platform::{PackageConflict, PackageOps, Packages};
use crate::proxy;
use crate::repository::{self, EngineSource, KEYRING, Repository};

/// The engine's packages, in installation order. The CLI is listed explicitly, because the engine
/// package accepts any CLI version and would not upgrade an old one.
pub const PACKAGES: &[&str] = &[CONTAINERD, "docker-ee-cli", ENGINE];

pub const ENGINE: &str = "docker-ee";

pub const CONTAINERD: &str = "containerd.io";

/// Timeout for package manager commands.
pub(super) const TIMEOUT: Duration = Duration::from_secs(45 * 60);

/// Enables and starts the engine, and waits until it responds.
const START: &str = include_str!("../scripts/start_engine.sh");

/// Prints the engine's log if the engine failed to start.
pub(super) const SHOW_LOG: &str = include_str!("../scripts/show_engine_log.sh");

/// Distribution packages that containerd.io replaces. They are declared as conflicts, and in the
/// RPM also as obsolete (`containerd.spec` and `debian/control` in docker/containerd-packaging).
pub const REPLACED: &[&str] = &["containerd", "runc"];

/// Enables shared mount propagation if the host is a container. Other hosts already have it.
const SHARED_MOUNTS: &str = include_str!("../scripts/share_mounts.sh");

/// Downloads the package index. The script's header documents its arguments and output.
const READ_CHANNEL: &str = include_str!("../scripts/read_channel.sh");

impl PackageOps for Linux {
    fn missing_packages(&self, needed: Needed, installed: &Packages) -> Vec<&'static str> {
        let all = self.selection.row.prerequisites.iter();
        all.filter(|one| one.needed == needed)
            .filter(|one| {
                let mut names = one.satisfied_by.iter();
                !names.any(|name| installed.contains_key(*name))
            })
            .map(|one| one.package)
            .collect()
    }

    fn obstacle(&self, installed: &Packages) -> Option<PackageConflict> {
        let is_installed = |name: &str| installed.contains_key(name);
        let mut conflicts = self.selection.row.conflicts.iter();
        let conflict = conflicts
            .find(|one| one.release == self.selection.release && is_installed(one.replaced))?;
        let mut packages = conflict.needed_by.to_vec();
        packages.retain(|name| is_installed(name));
        if packages.is_empty() {
            return None;
        }
        let (packages, replaced) = (packages.join(" "), conflict.replaced);
        Some(PackageConflict {
            removal: self.removal_command(&format!("{packages} {replaced}"))?,
            packages,
            replaced,
        })
    }

    fn removal_command(&self, packages: &str) -> Option<String> {
        let remove = match self.selection.row.manager {
            Manager::Apt => "apt-get remove",
            Manager::Dnf => "dnf remove",
            Manager::Zypper => "zypper remove",
        };
        Some(format!("{remove} {packages}"))
    }

    fn package_database_hint(&self) -> &'static str {
        match self.selection.row.manager {
            Manager::Apt => {
                "compare /var/lib/dpkg/status on the host with /var/lib/dpkg/status-old, the state before \
                 the last change"
            }
            Manager::Dnf | Manager::Zypper => "run `rpm --rebuilddb` on the host",
        }
    }

    fn install_packages(&self, packages: &[&str]) -> Vec<Action> {
        let manager = self.selection.row.manager;
        refresh_and_run(manager, "", install_script(manager), packages)
    }

    fn install_engine_packages(&self, packages: &[&str]) -> Vec<Action> {
        let manager = self.selection.row.manager;
        let install = with_engine_log(&install_script(manager));
        self.with_start(refresh_and_run(manager, "", install, packages))
    }

    fn repository(&self, source: &EngineSource<'_>) -> Repository {
        repository::repository(&self.selection, source.url, source.channel).signed_by(source.keys)
    }

    fn read_channel(
        &self,
        repository: &Repository,
        connect_timeout: Duration,
        environment: &BTreeMap<String, String>,
    ) -> Command {
        let kind = match self.selection.row.manager {
            Manager::Apt => "apt",
            Manager::Dnf | Manager::Zypper => "rpm",
        };
        let command = Command::script(READ_CHANNEL, Effect::Read)
            .args([kind, &connect_timeout.as_secs().to_string()])
            .args(&repository.list_urls)
            .title("read the versions in the channel of the engine")
            .timeout(Duration::from_secs(180))
            .sensitive_output();
        proxy::with(command, environment)
    }

    fn install_engine(
        &self,
        repository: &Repository,
        installed: &Packages,
        owned: &mut Owned,
    ) -> Vec<Action> {
        let manager = self.selection.row.manager;
        let mut actions = vec![record_install(repository, installed, owned)];
        actions.extend(before_install(&self.selection));
        actions.extend([repository.fetch_key(manager, KEYRING), repository.write()]);
        let install = install_engine_script(manager, installed);
        let packages = self.engine_packages(installed);
        actions.extend(refresh_and_run(
            manager,
            &index_url(repository),
            install,
            &packages,
        ));
        self.with_start(actions)
    }

    fn download(&self, run: &str, origin: Origin) -> Option<Download> {
        Some(Download::new(self.clone(), run, origin))
    }
}

/// Adds the repository and the new packages to `owned`, and returns the action that saves it.
pub(super) fn record_install(
    repository: &Repository,
    installed: &Packages,
    owned: &mut Owned,
) -> Action {
    owned
        .files
        .insert(repository.path.to_owned(), hash(&repository.text));
    own_packages(installed, owned);
    owned.record()
}

pub(super) fn install_engine_script(manager: Manager, installed: &Packages) -> String {
    require_newest(manager, installed).to_owned() + &with_engine_log(&replace_script(manager))
}

/// Packages start their engine, so an install also fails if the engine rejects its settings.
fn with_engine_log(install: &str) -> String {
    format!("({install}) && exit 0\nstatus=$?\n{SHOW_LOG}exit $status\n")
}

/// Returns the start of a script that adds options for an upgrade to its arguments. With `best=False`,
/// `dnf install` keeps installed packages. yum always upgrades them, and rejects the option.
pub(super) fn require_newest(manager: Manager, installed: &Packages) -> &'static str {
    if manager == Manager::Dnf && installed.contains_key(ENGINE) {
        "if command -v dnf >/dev/null; then set -- --best \"$@\"; fi\n"
    } else {
        ""
    }
}

/// Returns the part of a URL by which apt's errors name the index of `repository`.
pub(super) fn index_url(repository: &Repository) -> String {
    let base = place(repository.first_url.trim_end_matches("/gpg"));
    format!("{base}/dists/")
}

/// `required` is a part of the URL of a repository that must respond, or empty.
fn refresh_and_run(
    manager: Manager,
    required: &str,
    script: String,
    packages: &[&str],
) -> Vec<Action> {
    let refresh = refresh_script(manager);
    let arguments = match manager {
        Manager::Apt => [&[required], packages].concat(),
        Manager::Dnf | Manager::Zypper => Vec::new(),
    };
    vec![
        Action::script("refresh the package index", refresh, &arguments, TIMEOUT),
        Action::script("install packages", script, packages, TIMEOUT),
    ]
}

fn extra(extra: &ExtraScript) -> Action {
    Action::script(extra.title, extra.script, &[], TIMEOUT)
}

pub(super) fn before_install(selection: &Selection) -> impl Iterator<Item = Action> {
    selection.row.before_install.iter().map(extra)
}

/// Adds the engine packages to `owned`, except packages that are already installed.
pub(super) fn own_packages(installed: &Packages, owned: &mut Owned) {
    let new = PACKAGES
        .iter()
        .filter(|name| !installed.contains_key(**name));
    owned.packages.extend(new.map(|name| (*name).to_owned()));
}

pub(super) fn start() -> Action {
    Action::script("start the engine", START, &[], Duration::from_secs(300))
}

fn share_mounts() -> Action {
    Action::script("share mounts", SHARED_MOUNTS, &[], Duration::from_secs(30))
}

impl Linux {
    /// Returns the engine's packages, after its missing prerequisites.
    pub(super) fn engine_packages(&self, installed: &Packages) -> Vec<&'static str> {
        let mut packages = self.missing_packages(Needed::ForEngine, installed);
        packages.extend(PACKAGES);
        packages
    }

    /// Completes an install from repositories with the actions that start the engine.
    pub(super) fn with_start(&self, mut actions: Vec<Action>) -> Vec<Action> {
        actions.extend(self.selection.before_start.map(extra));
        actions.push(start());
        self.with_shared_mounts(actions)
    }

    /// Prepends an action that enables shared mount propagation, if the host is a container.
    pub(super) fn with_shared_mounts(&self, mut actions: Vec<Action>) -> Vec<Action> {
        if self.is_container {
            actions.insert(0, share_mounts());
        }
        actions
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::repository::repository;

    fn installed(names: &[&str]) -> Packages {
        let versions = names
            .iter()
            .map(|name| ((*name).to_owned(), "1".to_owned()));
        versions.collect()
    }

    /// Summarizes each action: its title, its arguments, and the lines that call a package manager.
    fn transcript(actions: &[Action]) -> Vec<String> {
        actions
            .iter()
            .map(|action| match action {
                Action::Run(command) => {
                    let (text, arguments) = command.as_posix_script().unwrap();
                    let calls: Vec<&str> = text
                        .lines()
                        .map(str::trim)
                        .filter(|line| !line.starts_with('#'))
                        .filter(|line| {
                            ["apt-get", "zypper ", "\"$tool\" ", "rpm --import", "curl "]
                                .iter()
                                .any(|tool| line.contains(tool))
                        })
                        .collect();
                    format!("{command} [{}] {}", arguments.join(" "), calls.join(" ; "))
                }
                other => other.what(),
            })
            .collect()
    }

    fn installing(id: &str, version: &str) -> Vec<String> {
        let linux = Linux::of(id, version);
        let repository = repository(
            &linux.selection,
            "https://repos.mirantis.com",
            "stable-25.0",
        );
        transcript(&linux.install_engine(&repository, &Packages::new(), &mut Owned::default()))
    }

    #[test]
    fn installs_with_apt_on_ubuntu() {
        assert_eq!(
            installing("ubuntu", "22.04"),
            [
                "write /var/lib/launchpad/owned.json",
                "fetch the key of the package repository \
                 [https://repos.mirantis.com/ubuntu/gpg \
                 /usr/share/keyrings/mirantis-archive-keyring.gpg \
                 DD911E995A64A202E85907D6BC14F10B6D085F96] \
                 printf 'url = %s\\n' \"$1\" | curl -K - -fsSL --retry 3 --connect-timeout 20 --max-time 120 -o \"$temp/key\"",
                "write /etc/apt/sources.list.d/mirantis.sources",
                "refresh the package index [repos.mirantis.com/ubuntu/dists/ \
                 apt-utils socat iputils-ping containerd.io docker-ee-cli docker-ee] \
                 said=$(apt-get update -q ${places-} 2>&1) && break ; \
                 *) apt-get install -s -q ${places-} \"$@\" >/dev/null 2>&1 && exit 0 ;;",
                "install packages \
                 [apt-utils socat iputils-ping containerd.io docker-ee-cli docker-ee] \
                 if apt-get -y -q --reinstall --no-remove -o DPkg::Lock::Timeout=300 \\ ; \
                 echo \"$name is half unpacked: \
                 run \\`apt-get install --reinstall $name\\` as root\" >&2 ; \
                 exec apt-get install -y -q -o DPkg::Lock::Timeout=300 \\",
                "start the engine [] ",
            ]
        );
    }

    #[test]
    fn installs_with_dnf_on_el_and_updates_rhui_only_on_rhel() {
        let rocky = installing("rocky", "9.4");

        assert_eq!(
            rocky,
            [
                "write /var/lib/launchpad/owned.json",
                "fetch the key of the package repository \
                 [https://repos.mirantis.com/rocky/gpg /var/lib/launchpad/rpm-keys \
                 77FEDA131A831D29A418D3E899E5FF2E76682BC9] \
                 printf 'url = %s\\n' \"$1\" | curl -K - -fsSL --retry 3 --connect-timeout 20 --max-time 120 -o \"$temp\" ; \
                 rpm --import \"$temp\"",
                "write /etc/yum.repos.d/docker-ee.repo",
                "refresh the package index [] exec \"$tool\" makecache -q >&2",
                "install packages [socat iptables iputils gzip openssh containerd.io docker-ee-cli \
                 docker-ee] exec \"$tool\" install -y -q \"$@\" >&2",
                "start the engine [] ",
            ]
        );
        let rhel = installing("rhel", "9.4");
        assert_eq!(rhel.len(), rocky.len() + 1);
        assert!(rhel[1].contains("rh-amazon-rhui-client"), "{rhel:?}");
        for id in ["centos", "ol"] {
            assert_eq!(installing(id, "9").len(), rocky.len(), "{id}");
        }
    }

    #[test]
    fn removes_the_distro_docker_package_before_installing_on_sles() {
        let sles = installing("sles", "15.5");

        assert!(sles[1].contains("remove --clean-deps docker"), "{sles:?}");
        assert!(
            sles[3].contains("/etc/zypp/repos.d/mirantis.repo"),
            "{sles:?}"
        );
        assert!(
            sles[5].contains("zypper --non-interactive --quiet ${places-} install"),
            "{sles:?}"
        );
    }

    #[test]
    fn does_not_take_ownership_of_preinstalled_packages() {
        let linux = Linux::of("ubuntu", "22.04");
        let repository = repository(
            &linux.selection,
            "https://repos.mirantis.com",
            "stable-25.0",
        );
        let mut owned = Owned::default();
        linux.install_engine(&repository, &installed(&["containerd.io"]), &mut owned);

        assert!(!owned.packages.contains("containerd.io"));
        assert!(owned.packages.contains("docker-ee"));
    }

    #[test]
    fn packages_that_depend_on_runc_conflict_on_el_8() {
        let has = installed(&["podman", "runc"]);

        let obstacle = |version| Linux::of("rocky", version).obstacle(&has);
        assert_eq!(obstacle("8.10").unwrap().removal, "dnf remove podman runc");
        assert_eq!(obstacle("9.4"), None);
    }

    #[test]
    fn only_missing_prerequisites_are_installed() {
        let linux = Linux::of("ubuntu", "22.04");
        let installed = installed(&["curl", "gpg", "iputils-ping"]);

        let missing = |needed| linux.missing_packages(needed, &installed);
        assert!(missing(Needed::ForRepository).is_empty());
        assert_eq!(missing(Needed::ForEngine), ["apt-utils", "socat"]);
    }
}
