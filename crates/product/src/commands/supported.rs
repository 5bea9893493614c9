//! Detects settings that no phase supports. Such a setting fails the run before any change is
//! made, rather than being silently ignored.

use config::Config;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unsupported {
    /// The path of the setting, such as `spec.msr.version`.
    pub path: String,
    pub message: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// `apply` and `plan`.
    Install,
    /// `reset`, which ignores settings that only prevent an installation.
    Removal,
}

fn unsupported(path: impl Into<String>, what: &str) -> Unsupported {
    Unsupported {
        path: path.into(),
        message: format!("launchpad cannot {what}"),
    }
}

pub fn unsupported_settings(config: &Config, purpose: Purpose) -> Vec<Unsupported> {
    let mut found = Vec::new();
    // Removal does not depend on how the software was installed.
    if purpose == Purpose::Removal {
        return found;
    }
    if let Some(msr) = config.msr.as_ref().filter(|msr| msr.version.major() != 2) {
        let what = format!("install MSR {}", msr.version.major());
        found.push(unsupported("spec.msr.version", &what));
    }
    let version = config.mke.version.major();
    if version != 3 {
        found.push(unsupported(
            "spec.mke.version",
            &format!("install MKE {version}"),
        ));
    }
    found
}
