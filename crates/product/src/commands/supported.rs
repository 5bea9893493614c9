//! Detects settings that no phase supports. Such a setting fails the run before any change is
//! made, rather than being silently ignored.

use config::{Code, Config, Diagnostic, NoPath};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// `apply` and `plan`.
    Install,
    /// `reset`, which ignores settings that only prevent an installation.
    Removal,
}

fn unsupported(config: &Config, path: &str, what: &str) -> Diagnostic {
    config.problem_at(Code::NotYet, path, format!("launchpad cannot {what}"))
}

pub fn unsupported_settings(config: &Config, purpose: Purpose) -> Vec<Diagnostic> {
    let mut found = Vec::new();
    // Removal does not depend on how the software was installed.
    if purpose == Purpose::Removal {
        return found;
    }
    if let Some(msr) = config.msr.as_ref().filter(|msr| msr.version.major() != 2) {
        let what = format!("install MSR {}", msr.version.major());
        found.push(unsupported(config, "spec.msr.version", &what));
    }
    let version = config.mke.as_ref().map(|mke| mke.version.major());
    if let Some(version) = version.filter(|major| *major != 3) {
        let what = format!("install MKE {version}");
        let mut problem = unsupported(config, "spec.mke.version", &what);
        problem.hint = (version == 4).then(|| NoPath::MKE4_HINT.to_owned());
        found.push(problem);
    }
    found
}
