//! The installers that there are. Another one is another value in this file.

use std::fmt;

/// A vendor's installer: an image that is run on a host.
#[derive(Debug)]
pub struct Tool {
    /// What it installs, as messages name it.
    pub product: &'static str,
    /// Name of its image, without repository and version.
    pub image_name: &'static str,
    /// Name of its container. Discovery finds containers whose names begin with it.
    pub container: &'static str,
    /// What it sees of the host, as `docker run --volume` takes it.
    pub volumes: &'static [&'static str],
    /// What its log has before an administrator's password that it has generated.
    pub before_password: Option<&'static str>,
}

/// All installers. Discovery asks each host for their containers.
pub const TOOLS: &[&Tool] = &[&MKE, &MSR];

/// The installer of MKE. It requires the name of its container.
pub const MKE: Tool = Tool {
    product: "MKE",
    image_name: "ucp",
    container: "ucp",
    volumes: &["/var/run/docker.sock:/var/run/docker.sock"],
    // The Go Launchpad looks for the same words.
    before_password: Some("Generated random admin password: "),
};

/// The installer of MSR. It reaches the cluster through the API of MKE, not through the engine of its host.
pub const MSR: Tool = Tool {
    product: "MSR",
    image_name: "dtr",
    container: "dtr",
    volumes: &[],
    before_password: None,
};

impl fmt::Display for Tool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the {} installer", self.product)
    }
}

impl Tool {
    /// Returns its image in a repository.
    pub fn image(&self, repository: &str, version: impl fmt::Display) -> String {
        format!("{repository}/{}:{version}", self.image_name)
    }

    /// Returns the options of `docker run` that each of its containers gets.
    pub(crate) fn options(&self, selinux_enforcing: bool) -> Vec<String> {
        let mut options: Vec<String> = self
            .volumes
            .iter()
            .map(|volume| format!("--volume={volume}"))
            .collect();
        if selinux_enforcing {
            options.push("--security-opt=label=disable".to_owned());
        }
        options
    }
}

/// Label: the operation.
pub const LABEL_OPERATION: &str = "com.mirantis.launchpad.operation";

/// Label: the version of the installer.
pub const LABEL_VERSION: &str = "com.mirantis.launchpad.version";

/// Label: a hash of what was asked, without its secrets.
pub const LABEL_REQUEST: &str = "com.mirantis.launchpad.request";

/// The name of the operation that upgrades a product.
pub const UPGRADE_OPERATION: &str = "upgrade";
