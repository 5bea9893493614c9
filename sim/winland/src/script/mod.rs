//! The Rust equivalents of launchpad's PowerShell scripts.

mod docker;
mod engine;
mod file;
mod host;
mod login;
mod packages;

use futures_util::future::BoxFuture;

use crate::call::{Call, Outcome};

pub(crate) struct Script {
    /// The script's file name, without the extension.
    name: &'static str,
    run: for<'a> fn(&'a mut Call) -> BoxFuture<'a, Outcome>,
}

const TABLES: &[&[Script]] = &[
    docker::SCRIPTS,
    engine::SCRIPTS,
    file::SCRIPTS,
    host::SCRIPTS,
    login::SCRIPTS,
    packages::SCRIPTS,
];

/// Identifies a script by its text, and runs its simulation.
pub(crate) async fn run(call: &mut Call, text: &str) -> Outcome {
    let name = configurer::windows::scripts()
        .find(|script| script.text() == text)
        .map(|script| script.name);
    let mut known = TABLES.iter().flat_map(|table| table.iter());
    match known.find(|script| Some(script.name) == name) {
        Some(script) => (script.run)(call).await,
        None => {
            let first = text.lines().next().unwrap_or_default();
            let what = name.unwrap_or(first);
            Ok(call.not_simulated("powershell.exe", what).await)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_script_is_simulated() {
        let known: Vec<&str> = TABLES
            .iter()
            .flat_map(|table| table.iter().map(|script| script.name))
            .collect();

        // `start` launches the other scripts, and is simulated in `shell`.
        let scripts = configurer::windows::scripts().filter(|script| script.name != "start");
        let missing: Vec<&str> = scripts
            .map(|script| script.name)
            .filter(|name| !known.contains(name))
            .collect();

        assert_eq!(missing, Vec::<&str>::new());
    }
}
