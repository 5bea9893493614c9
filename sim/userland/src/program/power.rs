//! `reboot`, `poweroff`, `shutdown`.

use std::time::Duration;

use futures_util::future::BoxFuture;

use super::{Invocation, Program};
use fleet::files::Credentials;
use fleet::host::Init;

/// Where systemd-logind records a pending shutdown.
const SCHEDULE_DIRECTORY: &str = "/run/systemd/shutdown";
const SCHEDULE: &str = "/run/systemd/shutdown/scheduled";

pub(crate) const PROGRAMS: &[Program] = &[
    Program {
        name: "reboot",
        run: power,
    },
    Program {
        name: "poweroff",
        run: power,
    },
    Program {
        name: "halt",
        run: power,
    },
    Program {
        name: "shutdown",
        run: shutdown,
    },
];

/// Returns the program to run if `systemctl` is invoked under a name such as `reboot`.
pub(crate) fn by_name(name: &str) -> Option<for<'a> fn(&'a mut Invocation) -> BoxFuture<'a, u8>> {
    let name = name.rsplit('/').next();
    let found = PROGRAMS.iter().find(|one| Some(one.name) == name);
    found.map(|one| one.run)
}

fn power(invocation: &mut Invocation) -> BoxFuture<'_, u8> {
    Box::pin(async move {
        let name = invocation.name.clone();
        let verb = name.rsplit('/').next().unwrap_or_default();
        ask(invocation, verb).await
    })
}

fn shutdown(invocation: &mut Invocation) -> BoxFuture<'_, u8> {
    Box::pin(async move {
        if invocation.host(|host| host.init) != Init::Systemd {
            return super::openrc::shutdown(invocation).await;
        }
        let verb = match invocation.arguments.first().map(String::as_str) {
            Some("-r" | "--reboot") => "reboot",
            Some("-h" | "-P" | "--poweroff") => "poweroff",
            Some("-c") => return cancel(invocation),
            _ => return invocation.not_simulated("without -r, -h or -c"),
        };
        let time = invocation.arguments.get(1).cloned().unwrap_or("+1".into());
        if time == "now" {
            return ask(invocation, verb).await;
        }
        match time.strip_prefix('+').unwrap_or(&time).parse::<u64>() {
            Ok(minutes) => schedule(invocation, verb, Duration::from_secs(60 * minutes)).await,
            Err(_) => invocation.not_simulated(&format!("time {time}")),
        }
    })
}

/// Schedules a reboot or a power-off. Another request, `shutdown -c` or a boot cancels it.
async fn schedule(invocation: &mut Invocation, verb: &str, delay: Duration) -> u8 {
    if invocation.credentials.uid != 0 {
        return ask(invocation, verb).await;
    }
    let action = match verb {
        "reboot" => "Reboot",
        _ => "Shutdown",
    };
    let now = invocation.fleet.time_of(invocation.host);
    let when = fleet::date::format("%a %Y-%m-%d %H:%M:%S UTC", now + delay).unwrap_or_default();
    invocation.complain(&format!(
        "{action} scheduled for {when}, use 'shutdown -c' to cancel."
    ));
    let microseconds = (now + delay).as_micros();
    let record = format!("USEC={microseconds}\nWARN_WALL=1\nMODE={verb}\n");
    let written = invocation.host(|host| {
        let root = Credentials::root();
        host.files
            .make_dirs(SCHEDULE_DIRECTORY, 0o755, &root, now)?;
        host.files
            .write(SCHEDULE, record.clone(), 0o644, &root, now)
    });
    go_down(invocation, verb, delay, written.ok().map(|()| record));
    0
}

fn cancel(invocation: &mut Invocation) -> u8 {
    if invocation.credentials.uid != 0 {
        return invocation.not_simulated("-c without root");
    }
    let now = invocation.fleet.time_of(invocation.host);
    // The command also succeeds if nothing is scheduled.
    let _ = invocation.host(|host| host.files.remove_file(SCHEDULE, &Credentials::root(), now));
    0
}

/// Handles a request to reboot or power off now, which requires root.
pub(crate) async fn ask(invocation: &mut Invocation, verb: &str) -> u8 {
    if invocation.credentials.uid != 0 {
        if invocation.host(|host| host.init) != Init::Systemd {
            invocation.complain(&format!("{verb}: must be superuser."));
            return 1;
        }
        invocation.complain(&format!(
            "Failed to set wall message, ignoring: Access denied\nFailed to {verb} system via \
             logind: Access denied\n"
        ));
        return 1;
    }
    go_down(invocation, verb, Duration::ZERO, None);
    0
}

/// Takes the host down after `delay`, unless the `record` of the schedule has changed by then.
fn go_down(invocation: &Invocation, verb: &str, delay: Duration, record: Option<String>) {
    let (fleet, host) = (invocation.fleet.clone(), invocation.host);
    let is_reboot = verb == "reboot";
    tokio::spawn(async move {
        // Let the command return before the host goes down.
        tokio::time::sleep(delay + Duration::from_millis(500)).await;
        if record.is_some() && fleet.host(host, |host| host.files.text(SCHEDULE)) != record {
            return;
        }
        fleet::daemon::seam::shut_down(&fleet, host);
        match is_reboot {
            true => fleet.reboot(host).await,
            false => fleet.power_off(host),
        }
    });
}
