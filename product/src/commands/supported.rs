//! What a configuration asks for that has no phase yet: an error before any change, never skipped.

use config::Config;

/// Something in the configuration that cannot be done yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NotYet {
    /// Where it stands (`spec.msr.version`).
    pub path: String,
    /// What cannot be done, as a phrase.
    pub message: String,
}

/// What the hosts are to be worked on for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// `apply` and `plan`: the cluster becomes what the configuration says.
    Install,
    /// `reset`: it is removed. What can only not be installed does not matter then.
    Removal,
}

fn not_yet(path: impl Into<String>, what: &str) -> NotYet {
    NotYet {
        path: path.into(),
        message: format!("this version of launchpad cannot {what} yet"),
    }
}

/// Returns everything that cannot be done yet; pure.
pub fn not_yet_supported(config: &Config, purpose: Purpose) -> Vec<NotYet> {
    let mut found = Vec::new();
    // What is there is removed, whatever installs it.
    if purpose == Purpose::Removal {
        return found;
    }
    if let Some(msr) = config.msr.as_ref().filter(|msr| msr.version.major() != 2) {
        let what = format!("install MSR {}", msr.version.major());
        found.push(not_yet("spec.msr.version", &what));
    }
    let version = config.mke.version.major();
    if version != 3 {
        found.push(not_yet(
            "spec.mke.version",
            &format!("install MKE {version}"),
        ));
    }
    found
}
