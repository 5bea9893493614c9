//! Finds the reason for a failed install in the output of the package manager.

/// The number of lines of an explanation. Of more, the middle is omitted.
const MAX_LINES: usize = 20;

/// How apt, dnf and zypper announce a package, or one of its scripts.
const STARTS: &[&str] = &[
    "Setting up ",
    "Preparing to unpack ",
    "Processing triggers for ",
    "Removing ",
    "Running scriptlet: ",
    ") Installing: ",
];

/// How dpkg and rpm report that such a script has failed.
const FAILURES: &[&str] = &[
    "dpkg: error processing ",
    "scriptlet failed",
    "script failed",
];

/// Returns what the first failed package has printed. Later failures often only follow from it.
pub fn explanation(log: &str) -> Vec<String> {
    // An earlier command of the same install may have failed on a package that apt then replaced.
    let start = log.rfind("Reading package lists").unwrap_or(0);
    let lines = log[start..].lines().filter(|line| !line.trim().is_empty());
    let lines: Vec<&str> = lines.collect();
    let has = |line: &&str, texts: &[&str]| texts.iter().any(|text| line.contains(text));
    let mut part = match lines.iter().position(|line| has(line, FAILURES)) {
        Some(failure) => {
            let start = lines[..failure].iter().rposition(|line| has(line, STARTS));
            // dpkg continues its message on indented lines.
            let details = lines[failure + 1..].iter();
            let details = details.take_while(|line| line.starts_with(' ') && !line.contains(" : "));
            lines[start.unwrap_or(failure)..=failure + details.count()].to_vec()
        }
        None => lines[lines.len().saturating_sub(MAX_LINES / 2)..].to_vec(),
    };
    if part.len() > MAX_LINES {
        part.splice(MAX_LINES / 2..=part.len() - MAX_LINES / 2, ["…"]);
    }
    part.iter().map(|line| line.trim().to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const GRUB: &str = "Setting up grub-pc (2.06-2) ...
The disk /dev/vdq is gone. Choose another one:

  dpkg --configure -a
dpkg: error processing package grub-pc (--configure):
 installed grub-pc package post-installation script subprocess returned error exit status 1
";

    #[test]
    fn shows_the_whole_output_of_the_failed_script_once() {
        let log = format!(
            "{GRUB}Reading package lists...\nSetting up tzdata (2) ...\n{GRUB}\
             Errors were encountered while processing:\n grub-pc\n"
        );

        let expected = GRUB.lines().map(str::trim).filter(|it| !it.is_empty());
        assert_eq!(explanation(&log), expected.collect::<Vec<_>>());
    }

    #[test]
    fn a_long_output_keeps_its_start_and_its_end() {
        let log = GRUB.replace("\n\n", &"\nprobing\n".repeat(500));

        let lines = explanation(&log);

        assert_eq!(lines.len(), MAX_LINES);
        assert!(lines[1].contains("/dev/vdq") && lines[MAX_LINES - 1].ends_with("status 1"));
    }

    #[test]
    fn finds_the_script_of_an_rpm_package() {
        let log = "  Upgrading        : flaky-1.1-1.noarch  1/2
  Running scriptlet: flaky-1.1-1.noarch  1/2
no such user
warning: %post(flaky-1.1-1.noarch) scriptlet failed, exit status 1
  Cleanup          : flaky-1.0-1.noarch  2/2
";

        assert_eq!(explanation(log)[1], "no such user");
        assert_eq!(explanation(log).len(), 3);
    }

    #[test]
    fn without_a_failed_script_the_end_explains() {
        let log = format!("{}E: Could not get lock\n", "Waiting\n".repeat(300));

        assert_eq!(explanation(&log).last().unwrap(), "E: Could not get lock");
    }
}
