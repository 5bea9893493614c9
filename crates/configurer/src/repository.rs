//! The engine's package repository and its signing key.

use std::time::Duration;

use bytes::Bytes;
use rig::packages::Manager;

use crate::action::Action;
use crate::family::Selection;

/// The keyring for the apt repository.
pub(crate) const KEYRING: &str = "/usr/share/keyrings/mirantis-archive-keyring.gpg";

/// The host name of the vendor's repositories.
pub(crate) const VENDOR: &str = "repos.mirantis.com";

/// The id of the engine's repository in dnf and zypper.
pub(crate) const ID: &str = "mirantis";

/// The vendor's signing keys for apt and rpm packages. Source: "Install MCR on Ubuntu" (MCR 29) and
/// "Install MCR on Oracle Linux" (MCR 23.0).
const APT_FINGERPRINT: &str = "DD911E995A64A202E85907D6BC14F10B6D085F96";
const RPM_FINGERPRINT: &str = "77FEDA131A831D29A418D3E899E5FF2E76682BC9";

/// Rejects unexpected keys. Arguments: key file, space-separated fingerprints. An empty list
/// accepts any key.
pub(crate) const CHECK_KEYS: &str = include_str!("scripts/check_keys.sh");

/// Inserts the key check at the script's `#check` placeholder.
fn with_check(script: &str) -> String {
    script.replace("#check\n", CHECK_KEYS)
}

/// Returns the script that downloads the key and converts it to a keyring. Arguments: URL, keyring,
/// fingerprints.
///
/// The old keyring is replaced only if the download contains public keys and nothing else. apt then
/// verifies the repository against the keyring.
pub(crate) fn apt_key() -> String {
    with_check(include_str!("scripts/fetch_apt_key.sh"))
}

/// The file that lists the keys that launchpad imported into rpm, one per line.
pub(crate) const RPM_KEYS: &str = "/var/lib/launchpad/rpm-keys";

/// Removes the imported keys from rpm. Argument: the file that lists them.
pub(crate) const FORGET_RPM_KEYS: &str = include_str!("scripts/forget_rpm_keys.sh");

/// Returns the script that downloads the key and imports it into rpm. Arguments: URL, the file that
/// lists newly imported keys, fingerprints.
pub(crate) fn rpm_key() -> String {
    with_check(include_str!("scripts/fetch_rpm_key.sh"))
}

/// Returns the path of the repository file.
pub(crate) fn path_of(manager: Manager) -> &'static str {
    match manager {
        Manager::Apt => "/etc/apt/sources.list.d/mirantis.sources",
        Manager::Dnf => "/etc/yum.repos.d/docker-ee.repo",
        Manager::Zypper => "/etc/zypp/repos.d/mirantis.repo",
    }
}

/// The engine's repository, as configured for one host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Repository {
    /// The path of the repository file.
    pub path: &'static str,
    /// The octal mode of the file.
    pub mode: &'static str,
    /// The content of the file.
    pub text: String,
    /// The first URL that a host downloads: the key, or the installer on Windows.
    pub first_url: String,
    /// The accepted key fingerprints, separated by spaces. If empty, any key is accepted.
    pub fingerprints: String,
    /// Candidate URLs of the channel's package index. At least one exists if the channel exists.
    pub list_urls: Vec<String>,
    /// The base URL.
    pub(crate) url: String,
    pub(crate) channel: String,
    /// The vendor's installer, which Windows hosts run.
    pub(crate) installer: Installer,
}

/// The vendor's installer for Windows hosts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Installer {
    /// The download URL, or `None` if the installer is a local file.
    pub url: Option<String>,
    /// The content of the local file, if any.
    pub content: Bytes,
    /// The expected SHA-256, if known.
    pub sha256: Option<String>,
}

/// The configured source of the engine.
#[derive(Debug, Clone, Copy)]
pub struct EngineSource<'a> {
    /// The base URL of the repositories.
    pub url: &'a str,
    /// The accepted key fingerprints. If empty and `url` is the vendor's, the vendor's keys are used.
    pub channel: &'a str,
    /// The accepted key fingerprints. If empty, the vendor's keys apply to the vendor's repository.
    pub keys: &'a [String],
    /// The installer for Windows hosts.
    pub installer: &'a Installer,
}

/// Returns the repository of a host for a channel (`stable-25.0`) under a base URL.
pub(crate) fn repository(selection: &Selection, repo_url: &str, channel: &str) -> Repository {
    let base = format!(
        "{}/{}",
        repo_url.trim_end_matches('/'),
        selection.row.directory
    );
    let key_url = format!("{base}/gpg");
    let Selection {
        codename,
        architecture,
        release,
        ..
    } = selection;
    // Avoid `$releasever`: on a host that is pinned to a minor release it expands to `9.4`, and the
    // repository has directories only for major versions.
    let directory = format!("{base}/{release}/$basearch/{channel}");
    let list_urls = match selection.row.manager {
        Manager::Apt => {
            let list = format!("{base}/dists/{codename}/{channel}/binary-{architecture}/Packages");
            // Mirrors may have only the compressed indexes.
            ["", ".gz", ".xz"]
                .map(|ending| format!("{list}{ending}"))
                .to_vec()
        }
        Manager::Dnf | Manager::Zypper => {
            let directory = directory.replace("$basearch", architecture);
            vec![format!("{directory}/repodata/repomd.xml")]
        }
    };
    let text = match selection.row.manager {
        Manager::Apt => format!(
            "Types: deb\nURIs: {base}\nSuites: {codename}\nArchitectures: {architecture}\n\
             Components: {channel}\nSigned-by: {KEYRING}\n"
        ),
        Manager::Dnf => format!(
            "[{ID}]\nname=Mirantis Container Runtime\n\
             baseurl={directory}\nenabled=1\ngpgcheck=1\n\
             gpgkey={key_url}\n"
        ),
        Manager::Zypper => format!(
            "[{ID}]\nname=mirantis\nenabled=1\nautorefresh=1\n\
             baseurl={directory}\ntype=rpm-md\ngpgcheck=1\n\
             gpgkey={key_url}\n"
        ),
    };
    let is_vendor = host_of(repo_url) == VENDOR;
    let fingerprints = match selection.row.manager {
        _ if !is_vendor => "",
        Manager::Apt => APT_FINGERPRINT,
        Manager::Dnf | Manager::Zypper => RPM_FINGERPRINT,
    };
    Repository {
        fingerprints: fingerprints.to_owned(),
        path: path_of(selection.row.manager),
        mode: mode_of(repo_url),
        text,
        first_url: key_url,
        list_urls,
        url: repo_url.to_owned(),
        channel: channel.to_owned(),
        installer: Installer::default(),
    }
}

/// Returns the mode for a file that contains `url`: root-only if the URL has credentials.
pub(crate) fn mode_of(url: &str) -> &'static str {
    if has_login(url) { "0600" } else { "0644" }
}

/// Returns whether a URL contains credentials (`https://ann:secret@mirror.lab`).
fn has_login(url: &str) -> bool {
    authority_of(url).contains('@')
}

fn authority_of(url: &str) -> &str {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    rest.split('/').next().unwrap_or_default()
}

fn host_of(url: &str) -> &str {
    let authority = authority_of(url);
    let place = authority.rsplit('@').next().unwrap_or(authority);
    place.split(':').next().unwrap_or(place)
}

impl Repository {
    /// Restricts the accepted signing keys to these fingerprints. An empty list has no effect.
    #[must_use]
    pub fn signed_by(mut self, fingerprints: &[String]) -> Self {
        if !fingerprints.is_empty() {
            self.fingerprints = fingerprints.join(" ");
        }
        self
    }

    /// Returns the action that writes the key to `keyring` for apt, or imports it into rpm.
    pub(crate) fn fetch_key(&self, manager: Manager, keyring: &str) -> Action {
        let limit = Duration::from_secs(600);
        let (text, place) = match manager {
            Manager::Apt => (apt_key(), keyring),
            Manager::Dnf | Manager::Zypper => (rpm_key(), RPM_KEYS),
        };
        let arguments = [&self.first_url, place, &self.fingerprints];
        let title = "fetch the key of the package repository";
        Action::script(title, text, &arguments, limit)
    }

    /// Returns the action that writes the repository file.
    pub(crate) fn write(&self) -> Action {
        Action::write(self.path, self.mode, &self.text)
    }
}

/// Extracts the channel of the first enabled entry from the content of a repository file. The
/// vendor's install script writes an entry for every channel, and enables one.
pub fn channel_of(text: &str) -> Option<&str> {
    find_in_entries(text, channel_of_entry)
}

/// Extracts the base URL of the first enabled entry. Returns `None` if the URL does not have the
/// layout of the vendor's server.
pub fn url_of(text: &str) -> Option<&str> {
    find_in_entries(text, |lines| lines.iter().copied().find_map(url_of_line))
}

fn url_of_line(line: &str) -> Option<&str> {
    let parent = |url| Some(str::trim_end_matches(url, '/').rsplit_once('/')?.0);
    let url = match (line.strip_prefix("URIs:"), line.split_once('=')) {
        (Some(urls), _) => parent(urls.split_whitespace().next()?)?,
        (None, Some(("url", url))) => url,
        (None, Some((key, url))) if key.trim() == "baseurl" => {
            let mut architectures = ARCHITECTURES.iter();
            let (release, _) = architectures.find_map(|one| url.trim().split_once(one))?;
            parent(parent(release)?)?
        }
        (None, _) => return None,
    };
    (url.contains("://") && !host_of(url).starts_with('$')).then_some(url)
}

/// The path segments that precede the channel in the URL of an rpm repository.
const ARCHITECTURES: [&str; 3] = ["/$basearch/", "/x86_64/", "/aarch64/"];

fn find_in_entries<'a>(
    text: &'a str,
    find: impl Fn(&[&'a str]) -> Option<&'a str>,
) -> Option<&'a str> {
    let lines = Vec::from_iter(text.lines().map(str::trim));
    // An entry of rpm begins with its `[id]`. Those of apt are separated by empty lines.
    let has_sections = lines.iter().any(|line| line.starts_with('['));
    let mut entries = lines
        .split(|line| match has_sections {
            true => line.starts_with('['),
            false => line.is_empty(),
        })
        .filter(|entry| !entry.iter().any(|line| disables_entry(line)));
    entries.find_map(find)
}

fn disables_entry(line: &str) -> bool {
    let line = line.to_ascii_lowercase();
    line.split_once(['=', ':']).is_some_and(|(key, value)| {
        key.trim() == "enabled" && ["0", "no", "false", "off"].contains(&value.trim())
    })
}

fn channel_of_entry<'a>(lines: &[&'a str]) -> Option<&'a str> {
    lines.iter().find_map(|line| {
        if let Some(components) = line.strip_prefix("Components:") {
            return components.split_whitespace().next();
        }
        if let Some(channel) = line.strip_prefix("channel=") {
            return Some(channel);
        }
        // `dnf config-manager` writes spaces around the sign.
        if let Some((key, url)) = line.split_once('=')
            && key.trim() == "baseurl"
        {
            let url = url.trim().trim_end_matches('/');
            // A channel may contain a slash (`stable-29.2.1/fips`), so take everything after the
            // architecture.
            let behind = ARCHITECTURES
                .iter()
                .find_map(|architecture| url.split_once(architecture));
            let last = url.rsplit_once('/');
            let (_, channel) = behind.or(last)?;
            return Some(channel).filter(|channel| !channel.is_empty());
        }
        // The one-line format of older apt versions.
        let rest = line.strip_prefix("deb ")?;
        rest.split_whitespace().next_back()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::family::select;

    fn of(id: &str, version: &str) -> Repository {
        of_channel(id, version, "stable-25.0")
    }

    fn of_channel(id: &str, version: &str, channel: &str) -> Repository {
        let text = format!("ID={id}\nVERSION_ID={version}\nVERSION_CODENAME=jammy\n");
        let selection = select(&text, "aarch64").unwrap();
        repository(&selection, "https://repos.mirantis.com/", channel)
    }

    #[test]
    fn an_apt_source_contains_codename_architecture_and_channel() {
        let repository = of("ubuntu", "22.04");

        assert_eq!(
            repository.text,
            "Types: deb\nURIs: https://repos.mirantis.com/ubuntu\nSuites: jammy\n\
             Architectures: arm64\nComponents: stable-25.0\n\
             Signed-by: /usr/share/keyrings/mirantis-archive-keyring.gpg\n"
        );
        assert_eq!(
            repository.first_url,
            "https://repos.mirantis.com/ubuntu/gpg"
        );
    }

    #[test]
    fn the_vendor_repository_requires_the_published_key() {
        let of = |id: &str, url: &str| {
            let text = format!("ID={id}\nVERSION_ID=9\nVERSION_CODENAME=jammy\n");
            repository(&select(&text, "x86_64").unwrap(), url, "stable-25.0")
        };
        let own = ["AA".to_owned(), "BB".to_owned()];

        for url in [
            "http://repos.mirantis.com/",
            "https://a:b@repos.mirantis.com:443/x",
        ] {
            assert_eq!(of("ubuntu", url).fingerprints, APT_FINGERPRINT);
            assert_eq!(of("rocky", url).fingerprints, RPM_FINGERPRINT);
            assert_eq!(of("rocky", url).signed_by(&own).fingerprints, "AA BB");
        }
        for url in [
            "https://mirror.lab/repos.mirantis.com",
            "https://repos.mirantis.com.lab",
        ] {
            assert_eq!(of("ubuntu", url).fingerprints, "", "{url}");
            assert_eq!(of("ubuntu", url).signed_by(&[]).fingerprints, "", "{url}");
        }
    }

    #[test]
    fn oracle_linux_uses_the_oraclelinux_directory() {
        assert_eq!(
            of("ol", "9.4").text,
            "[mirantis]\nname=Mirantis Container Runtime\n\
             baseurl=https://repos.mirantis.com/oraclelinux/9/$basearch/stable-25.0\n\
             enabled=1\ngpgcheck=1\ngpgkey=https://repos.mirantis.com/oraclelinux/gpg\n"
        );
    }

    #[test]
    fn repository_file_with_a_password_is_readable_only_by_root() {
        let selection = select("ID=rocky\nVERSION_ID=9.4\n", "x86_64").unwrap();

        for (url, mode) in [
            ("https://ann:secret@mirror.lab/mcr", "0600"),
            ("https://mirror.lab/mcr@2", "0644"),
        ] {
            assert_eq!(
                repository(&selection, url, "stable-25.0").mode,
                mode,
                "{url}"
            );
        }
    }

    #[test]
    fn builds_the_package_index_url_of_a_channel() {
        let base = "https://repos.mirantis.com";
        let apt = "ubuntu/dists/jammy/stable-25.0/binary-arm64/Packages";

        for (id, version, list) in [
            ("ubuntu", "22.04", apt),
            (
                "rocky",
                "9.4",
                "rocky/9/aarch64/stable-25.0/repodata/repomd.xml",
            ),
            (
                "sles",
                "15.5",
                "sles/15/aarch64/stable-25.0/repodata/repomd.xml",
            ),
        ] {
            assert_eq!(of(id, version).list_urls[0], format!("{base}/{list}"));
        }
    }

    #[test]
    fn extracts_the_channel_from_every_repository_format() {
        for (id, version) in [("ubuntu", "22.04"), ("rhel", "9.4"), ("sles", "15.5")] {
            for channel in ["stable-25.0", "stable-29.2.1/fips"] {
                let repository = of_channel(id, version, channel);

                assert_eq!(channel_of(&repository.text), Some(channel), "{id}");
            }
        }
        // Formats that other tools and earlier releases write.
        let url = "baseurl=https://repos.mirantis.com/rhel";
        for (directory, channel) in [
            ("$releasever/$basearch/stable-25.0/", "stable-25.0"),
            ("9/x86_64/stable-29.2.1/fips", "stable-29.2.1/fips"),
            ("stable-25.0", "stable-25.0"),
        ] {
            assert_eq!(channel_of(&format!("{url}/{directory}")), Some(channel));
        }
        let line = "deb [arch=amd64] https://repos.mirantis.com/ubuntu jammy stable-20.10";
        assert_eq!(channel_of(line), Some("stable-20.10"));
        assert_eq!(channel_of("# nothing"), None);
    }

    #[test]
    fn ignores_disabled_entries() {
        let url = "https://repos.mirantis.com/rhel/9/$basearch";
        for text in [
            format!("[a]\nbaseurl={url}/stable\n\nenabled=0\n[b]\nbaseurl={url}/stable-25.0/fips"),
            format!(
                "[a]\nenabled = False\nbaseurl = {url}/test\n[b]\nbaseurl = {url}/stable-25.0/fips\nenabled = 1"
            ),
            "Components: stable\nEnabled: no\n\nComponents: stable-25.0/fips".to_owned(),
        ] {
            assert_eq!(channel_of(&text), Some("stable-25.0/fips"), "{text}");
        }
        let disabled = format!("[a]\nbaseurl={url}/stable\nenabled=0");
        assert_eq!(channel_of(&disabled), None);
    }

    #[test]
    fn finds_the_base_url_in_a_repository_file() {
        for text in [
            "Types: deb\nURIs: https://a.lab/mcr/ubuntu\n",
            "[old]\nbaseurl=https://b.lab/rhel/9/x86_64/test\nenabled=0\n\
             [new]\nbaseurl = https://a.lab/mcr/rhel/9/$basearch/stable-25.0/fips\n",
            "channel=stable\nurl=https://a.lab/mcr\n",
        ] {
            assert_eq!(url_of(text), Some("https://a.lab/mcr"), "{text}");
        }
        assert_eq!(url_of("[a]\nbaseurl=$dockerurl/9/$basearch/stable\n"), None);
        assert_eq!(url_of("URIs: https://a.lab\n"), None);
    }
}
