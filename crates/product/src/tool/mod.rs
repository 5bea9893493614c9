//! The vendor's installers, and the names and messages by which launchpad recognises the vendor's
//! software. To add an installer, define another [`Tool`] here.
//!
//! The simulation has its own copy of these, so that tests notice a mistake in either.

pub(crate) mod messages;
pub(crate) mod names;
pub(crate) mod origin;

use std::fmt;

/// A vendor installer: an image that runs on a host.
#[derive(Debug)]
pub struct Tool {
    /// The product name, for messages.
    pub product: &'static str,
    /// The image name without repository or tag.
    pub image_name: &'static str,
    /// The container name. Discovery finds containers whose names start with it.
    pub container: &'static str,
    /// Values for `docker run --volume`.
    pub volumes: &'static [&'static str],
    /// The text that precedes a generated administrator password in the log.
    pub before_password: Option<&'static str>,
}

/// Discovery queries each host for the containers of these installers.
pub const TOOLS: &[&Tool] = &[&MKE, &MSR];

/// The MKE installer requires this exact container name.
pub const MKE: Tool = Tool {
    product: "MKE",
    image_name: "ucp",
    container: "ucp",
    volumes: &["/var/run/docker.sock:/var/run/docker.sock"],
    before_password: Some(messages::BEFORE_PASSWORD),
};

/// The MSR installer accesses the cluster through the MKE API, not through the local engine.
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
    pub fn image(&self, repository: &str, version: impl fmt::Display) -> String {
        format!("{repository}/{}:{version}", self.image_name)
    }

    /// Returns the key of the product in the configuration, such as `spec.mke`.
    pub(crate) fn block(&self) -> String {
        format!("spec.{}", self.product.to_lowercase())
    }

    /// Returns the `docker run` options that all operations share.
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

pub const LABEL_OPERATION: &str = "com.mirantis.launchpad.operation";

pub const LABEL_VERSION: &str = "com.mirantis.launchpad.version";

/// The label that holds a hash of the request, excluding secrets.
pub const LABEL_REQUEST: &str = "com.mirantis.launchpad.request";

pub const UPGRADE_OPERATION: &str = "upgrade";

/// The dry run of an upgrade. Its container counts as ended, so the next operation removes it.
pub(crate) const CHECKS_OPERATION: &str = "upgrade-checks";
