//! `ctr`, limited to listing and removing the tasks of MKE. A container exists only while its task does.

use fleet::daemon::clock::enter;
use fleet::daemon::mke::kubelet::{self, NAMESPACE};

use super::{Invocation, Program};

pub(crate) const PROGRAMS: &[Program] = &[Program {
    name: "ctr",
    run: |invocation| Box::pin(async { ctr(invocation) }),
}];

fn ctr(invocation: &mut Invocation) -> u8 {
    let (host, arguments) = (invocation.host, invocation.arguments.clone());
    let words = Vec::from_iter(arguments.iter().map(String::as_str));
    let tasks = invocation.world(|world| kubelet::tasks(world, host));
    match words.strip_prefix(&["-n", NAMESPACE]).unwrap_or_default() {
        ["tasks" | "containers", "ls", "-q"] => {
            for (name, _) in tasks {
                invocation.print(&format!("{name}\n"));
            }
        }
        ["tasks", "ls"] => {
            invocation.print("TASK    PID    STATUS    \n");
            for (name, pid) in tasks {
                invocation.print(&format!("{name}    {}    RUNNING\n", pid.0));
            }
        }
        ["tasks", "rm", "-f", names @ ..] => {
            for name in names {
                enter(&invocation.fleet, |world, now| {
                    kubelet::remove(world, host, name, now)
                });
            }
        }
        _ => return invocation.not_simulated("anything but the tasks of MKE"),
    }
    0
}
