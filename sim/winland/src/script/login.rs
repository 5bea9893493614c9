//! Scripts that check the login user's access, and that run and kill user commands.

use fleet::process::Signal;
use futures_util::future::BoxFuture;

use super::Script;
use crate::call::{Call, Outcome};
use crate::program;

pub(super) const SCRIPTS: &[Script] = &[
    Script {
        name: "detect_privilege",
        run: detect_privilege,
    },
    Script {
        name: "report_status",
        run: |_| Box::pin(async { Ok(44) }),
    },
    Script {
        name: "look_at_access",
        run: look_at_access,
    },
    Script {
        name: "run_program",
        run: run_program,
    },
    Script {
        name: "run_text",
        run: run_text,
    },
    Script {
        name: "end_process",
        run: end_process,
    },
];

fn privilege(call: &Call) -> &'static str {
    match call.windows(|windows| windows.is_administrator) {
        true => "administrator",
        false => "none\nwindows> filtered",
    }
}

fn detect_privilege(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        call.say(privilege(call)).await;
        Ok(0)
    })
}

fn look_at_access(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        let home = format!(r"C:\Users\{}", call.user());
        let name = call.on_host(|host| host.name.to_lowercase());
        call.say(format!("user {name}\\{}\nhome {home}", call.user()))
            .await;
        call.say("shell powershell.exe").await;
        call.say(format!("privilege {}", privilege(call))).await;
        for path in [home.as_str(), r"C:\ProgramData"] {
            let place = call.place(path);
            call.say(format!("place {path}")).await;
            if call.on_host(|host| host.files.exists(&place)) {
                call.say("exists yes").await;
            }
            let free = call.on_host(|host| host.disk_free(&place)) / 1024;
            let drive = "writable yes\ndevice C:\\\nmount C:\\\noptions rw";
            call.say(format!("{drive}\nfree_kib {free}")).await;
        }
        call.say("end yes").await;
        Ok(0)
    })
}

fn run_program(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        let name = call.argument(0).to_owned();
        let words = program::words(call.argument(1));
        let plain = name.to_lowercase();
        if let Some(status) = program::run(call, plain.trim_end_matches(".exe"), &words).await {
            return Ok(status);
        }
        match call.argument(2) {
            "" => {
                call.complain(format!("there is no program \"{name}\""))
                    .await;
                Ok(9009)
            }
            _ => Ok(program::not_recognized(call, &name).await),
        }
    })
}

fn run_text(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        let text = call.argument(0).to_owned();
        call.writes_xml = true;
        Ok(program::text(call, &text).await)
    })
}

fn end_process(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        let id = call.argument(0).parse().unwrap_or_default();
        // The process may have exited already.
        let _ = call.on_host(|host| {
            let leader = fleet::process::Pid(id);
            host.processes.kill_group(leader, Signal::KILL, "root")
        });
        Ok(0)
    })
}
