//! The SELinux tools `getenforce`, `setenforce` and `sestatus`. The current mode is stored in
//! `/sys/fs/selinux/enforce`, and the mode for the next boot in `/etc/selinux/config`.

use super::{Invocation, Program};
use fleet::selinux::{NOW, configured, is_enforcing};

pub(crate) const PROGRAMS: &[Program] = &[
    Program {
        name: "getenforce",
        run: |invocation| Box::pin(async { getenforce(invocation) }),
    },
    Program {
        name: "setenforce",
        run: |invocation| Box::pin(async { setenforce(invocation) }),
    },
    Program {
        name: "sestatus",
        run: |invocation| Box::pin(async { sestatus(invocation) }),
    },
];

fn getenforce(invocation: &mut Invocation) -> u8 {
    let said = match invocation.host(|host| is_enforcing(host)) {
        Some(true) => "Enforcing\n",
        Some(false) => "Permissive\n",
        None => "Disabled\n",
    };
    invocation.print(said);
    0
}

fn setenforce(invocation: &mut Invocation) -> u8 {
    let word = invocation.arguments.first().cloned().unwrap_or_default();
    let value = match word.to_ascii_lowercase().as_str() {
        "1" | "enforcing" => "1",
        "0" | "permissive" => "0",
        _ => {
            invocation.complain("usage:  setenforce [ Enforcing | Permissive | 1 | 0 ]\n");
            return 1;
        }
    };
    if invocation.host(|host| is_enforcing(host)).is_none() {
        invocation.complain("setenforce: SELinux is disabled\n");
        return 1;
    }
    if invocation.credentials.uid != 0 {
        invocation.complain("setenforce:  security_setenforce() failed:  Permission denied\n");
        return 1;
    }
    match invocation.write_file(NOW, format!("{value}\n").into_bytes()) {
        Ok(()) => 0,
        Err(errno) => {
            invocation.complain(&format!(
                "setenforce:  security_setenforce() failed:  {errno}\n"
            ));
            1
        }
    }
}

fn sestatus(invocation: &mut Invocation) -> u8 {
    let (now, later) = invocation.host(|host| (is_enforcing(host), configured(host)));
    let text = match now {
        None => "SELinux status:                 disabled\n".to_owned(),
        Some(is_enforcing) => format!(
            "SELinux status:                 enabled\nSELinuxfs mount:                \
             /sys/fs/selinux\nSELinux root directory:         /etc/selinux\nLoaded policy name:             \
             targeted\nCurrent mode:                   {}\nMode from config file:          {later}\n\
             Policy MLS status:              enabled\nPolicy deny_unknown status:     allowed\n\
             Memory protection checking:     actual (secure)\nMax kernel policy version:      33\n",
            if is_enforcing {
                "enforcing"
            } else {
                "permissive"
            }
        ),
    };
    invocation.print(&text);
    0
}
