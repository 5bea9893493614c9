//! The errors that package managers print if their database is corrupt.

use super::Invocation;

/// The Berkeley DB errors after a crashed process on EL 8, taken from user reports.
const RPM: &str = "\
error: rpmdb: BDB0113 Thread/process 24080/139819371984640 failed: BDB1507 Thread died in Berkeley DB library
error: db5 error(-30973) from dbenv->failchk: BDB0087 DB_RUNRECOVERY: Fatal error, run database recovery
error: cannot open Packages index using db5 -  (-30973)
error: cannot open Packages database in /var/lib/rpm
";

const DPKG: &str =
    "error: parsing file '/var/lib/dpkg/status' near line 7:\n missing 'Version' field\n";

/// Options that work without the database.
const WITHOUT: &[&str] = &[
    "--version",
    "-E",
    "--eval",
    "--print-architecture",
    "--compare-versions",
];

/// Handles a package manager command if the database is corrupt. Returns `None` if the program should run normally.
pub(crate) fn answer(invocation: &mut Invocation, program: &str) -> Option<u8> {
    if !invocation.host(|host| host.packages.is_damaged) {
        return None;
    }
    let first = invocation.arguments.first().map_or("", String::as_str);
    if WITHOUT.contains(&first) {
        return None;
    }
    let (said, status) = match program {
        "rpm" if first == "--rebuilddb" => {
            invocation.host(|host| host.packages.is_damaged = false);
            return Some(0);
        }
        "rpm" => (RPM.to_owned(), 1),
        "dnf" | "dnf-3" | "yum" => (format!("{RPM}Error: Error: rpmdb open failed\n"), 1),
        "zypper" => (
            format!("{RPM}Target initialization failed:\nRpm Exception\n"),
            4,
        ),
        "dpkg" | "dpkg-query" => (format!("{program}: {DPKG}"), 2),
        "apt" | "apt-get" | "apt-cache" | "apt-mark" => (
            "E: Unable to parse package file /var/lib/dpkg/status (1)\nE: The package lists or status \
             file could not be parsed or opened.\n"
                .to_owned(),
            100,
        ),
        _ => return None,
    };
    invocation.complain(&said);
    Some(status)
}
