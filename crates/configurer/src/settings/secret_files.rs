//! Files whose entire content is secret. Discovery reads only their hashes.

use rig::hash::sha256;
use secrecy::{ExposeSecret, SecretString};

use crate::action::Action;
use crate::owned::Owned;
use crate::platform::Platform;

/// The desired state of a secret file.
#[derive(Debug, Clone)]
pub struct SecretFile {
    /// Absolute path.
    pub path: String,
    /// Octal mode.
    mode: &'static str,
    text: SecretString,
}

/// Returns the license file for the data directory `root`. The mode matches the Go Launchpad.
pub(crate) fn license(root: &str, text: SecretString) -> SecretFile {
    license_at(format!("{}/docker.lic", root.trim_end_matches('/')), text)
}

pub(crate) fn license_at(path: String, text: SecretString) -> SecretFile {
    let mode = "0400";
    SecretFile { path, mode, text }
}

/// Returns the Kubernetes cloud configuration file, if the provider uses one.
pub(crate) fn cloud_config(provider: &str, text: SecretString) -> Option<SecretFile> {
    let name = match provider {
        "azure" => "azure.json",
        "openstack" => "openstack.conf",
        _ => return None,
    };
    Some(SecretFile {
        path: format!("/etc/kubernetes/{name}"),
        mode: "0600",
        text,
    })
}

impl SecretFile {
    pub fn sha256(&self) -> String {
        sha256(self.text.expose_secret())
    }

    /// Returns the path and the SHA-256 of the content, as discovery reports them.
    pub fn into_fact(self) -> (String, String) {
        let hash = self.sha256();
        (self.path, hash)
    }

    /// Adds the file to `owned`, and returns the actions that write the record and then the file.
    pub fn write(self, platform: &dyn Platform, owned: &mut Owned) -> [Action; 2] {
        owned.files.insert(self.path.clone(), self.sha256());
        let write = Action::Write {
            path: self.path,
            mode: self.mode,
            content: self.text,
        };
        [platform.record(owned), write]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_azure_and_openstack_have_a_cloud_config() {
        let path = |provider| cloud_config(provider, "x".into()).map(|file| file.path);

        assert_eq!(path("azure").as_deref(), Some("/etc/kubernetes/azure.json"));
        assert_eq!(
            path("openstack").as_deref(),
            Some("/etc/kubernetes/openstack.conf")
        );
        assert_eq!(path("aws"), None);
    }

    #[test]
    fn the_record_is_written_first_and_omits_the_secret() {
        let mut owned = Owned::default();
        let platform = crate::platform(crate::System {
            os_release: "ID=rocky\nVERSION_ID=9\n",
            architecture: "x86_64",
            is_container: false,
        });

        let license = license("/data/docker/", "hunter2".into());
        let actions = license.write(&*platform.unwrap(), &mut owned);

        assert_eq!(
            actions.each_ref().map(Action::what),
            [
                "write /var/lib/launchpad/owned.json",
                "write /data/docker/docker.lic"
            ]
        );
        assert!(!owned.to_text().contains("hunter2"));
        assert!(!format!("{actions:?}").contains("hunter2"));
    }
}
