//! The answer of [`test_container_start`](crate::platform::SystemOps::test_container_start).

/// The runtime looks for the program last, so this error shows that everything else has worked. The
/// exit status does not: it is also 127 if the runtime itself is missing.
const EXPECTED: &str = "stat /absent: no such file or directory";

const MISSING_BRIDGE: &str = "missing bridge ";
const LOG_DRIVER: &str = "failed to initialize logging driver";

/// Whether a host can start a container. Failures have the engine's message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Start {
    Works,
    /// The log driver does not work, perhaps only until its server is back.
    LacksLogServer(String),
    Fails(String),
}

/// Interprets the output of the test.
pub fn parse(output: &str) -> Start {
    let mut lines = output.lines();
    if let Some(bridge) = lines.find_map(|line| line.strip_prefix(MISSING_BRIDGE)) {
        return Start::Fails(format!("the network interface `{bridge}` is missing"));
    }
    if output.contains(EXPECTED) {
        return Start::Works;
    }
    let error = output
        .lines()
        .find(|line| !line.is_empty() && !line.starts_with("WARNING"));
    let error = error.unwrap_or("the engine gave no reason");
    let error = error.trim_start_matches("docker: ").to_owned();
    if error.contains(LOG_DRIVER) {
        return Start::LacksLogServer(error);
    }
    Start::Fails(error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_error_about_the_absent_program_is_a_success() {
        let absent = "docker: Error response from daemon: exec: \"/absent\": stat /absent: no such \
                      file or directory: unknown.\n";
        let no_runtime = "exec: \"runc\": executable file not found in $PATH";

        assert_eq!(parse(absent), Start::Works);
        assert_eq!(parse(no_runtime), Start::Fails(no_runtime.to_owned()));
        assert!(matches!(parse(""), Start::Fails(_)));
        assert!(matches!(
            parse(&format!("{absent}missing bridge docker0\n")),
            Start::Fails(_)
        ));
        assert!(matches!(parse(LOG_DRIVER), Start::LacksLogServer(_)));
    }
}
