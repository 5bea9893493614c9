//! Keeps the causes of the failed parts that only leave a fact unknown.

use super::beginning;
use super::part::Part;
use crate::facts::Cause;

/// The subjects for `MkeOnHost::authorities`.
pub(crate) const AUTHORITIES: [&str; 2] = [
    "the certificate of the CA of etcd",
    "the certificate of the CA for clients",
];

/// The hosts on which a part can succeed.
#[derive(PartialEq)]
enum On {
    Any,
    WithMke,
}

/// The name of each part, and its subject.
const PARTS: [(&str, &str, On); 7] = [
    ("disks", "the free disk space", On::Any),
    ("ping", "the health of MKE", On::WithMke),
    ("replica-ping", "the health of MSR", On::Any),
    ("swarm-certificate", "the node's swarm certificate", On::Any),
    (
        "swarm-authority",
        "the certificate of the swarm's CA",
        On::Any,
    ),
    ("etcd-authority", AUTHORITIES[0], On::WithMke),
    ("client-authority", AUTHORITIES[1], On::WithMke),
];

/// Returns the subject and the cause of each part that has failed.
pub(super) fn failed_parts(part: &impl Fn(&str) -> Part, has_mke: bool) -> Vec<(String, Cause)> {
    let mut all = Vec::new();
    for (name, subject, on) in PARTS {
        let Part { status, mut lines } = part(name);
        if status == 0 {
            continue;
        }
        // This is the HTTP status that curl prints without a response.
        lines.retain(|line| line != "000");
        let cause = if lines == ["absent"] {
            Cause::Absent("its file does not exist".to_owned())
        } else if on == On::WithMke && !has_mke {
            Cause::Absent(why_failed(status, &lines.join(" ")))
        } else {
            Cause::Failed(why_failed(status, &lines.join(" ")))
        };
        all.push((subject.to_owned(), cause));
    }
    all
}

pub(super) fn why_failed(status: i32, output: &str) -> String {
    match (status, output) {
        (124 | 137, _) => "the query timed out".to_owned(),
        (0, "") => "the query got no answer".to_owned(),
        (_, "") => format!("the query ended with status {status}"),
        _ => beginning(output),
    }
}
