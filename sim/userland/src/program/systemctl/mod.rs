//! `systemctl`, and Debian's wrappers `deb-systemd-helper` and `deb-systemd-invoke`.

mod control;
mod daemon;
mod jobs;
mod list;
mod show;

use std::time::Duration;

use futures_util::future::BoxFuture;

pub(crate) use control::{boot, kill_engine};
pub(crate) use jobs::{restart, start, stop};

use super::{Invocation, Program};
use fleet::files::{Credentials, Follow};
use fleet::systemd::{self, Load, Systemd, Unit, full_name};

pub(crate) const PROGRAMS: &[Program] = &[
    Program {
        name: "systemctl",
        run: systemctl,
    },
    Program {
        name: "deb-systemd-helper",
        run: helper,
    },
    Program {
        name: "deb-systemd-invoke",
        run: invoke,
    },
];

/// The parsed command line, without the verb.
#[derive(Debug, Default)]
pub(crate) struct Args {
    pub(crate) is_quiet: bool,
    pub(crate) now: bool,
    pub(crate) only_value: bool,
    pub(crate) all: bool,
    pub(crate) no_legend: bool,
    pub(crate) plain: bool,
    pub(crate) properties: Vec<String>,
    pub(crate) kinds: Vec<String>,
    pub(crate) states: Vec<String>,
    pub(crate) names: Vec<String>,
}

fn systemctl(invocation: &mut Invocation) -> BoxFuture<'_, u8> {
    Box::pin(async move {
        invocation.spend(fleet::time::of("systemctl")).await;
        if let Some(run) = super::power::by_name(&invocation.name) {
            return run(invocation).await;
        }
        let (verb, args) = match parse(&invocation.arguments) {
            Ok(parsed) => parsed,
            Err(option) => return invocation.not_simulated(&option),
        };
        let is_there = invocation.host(|host| host.files.exists("/run/systemd/system"));
        if !is_there {
            invocation.complain(
                "System has not been booted with systemd as init system (PID 1). Can't operate.\n\
                 Failed to connect to bus: Host is down\n",
            );
            return 1;
        }
        run(invocation, &verb, &args).await
    })
}

fn parse(arguments: &[String]) -> Result<(String, Args), String> {
    let mut args = Args::default();
    let mut words = arguments.iter();
    let lists = |text: &str| text.split(',').map(str::to_owned).collect::<Vec<_>>();
    while let Some(word) = words.next() {
        let (name, inline) = match word.split_once('=') {
            Some((name, value)) if name.starts_with("--") => (name, Some(value.to_owned())),
            _ => (word.as_str(), None),
        };
        let value = |words: &mut std::slice::Iter<'_, String>| {
            inline
                .clone()
                .or_else(|| words.next().cloned())
                .unwrap_or_default()
        };
        match name {
            "-q" | "--quiet" => args.is_quiet = true,
            "--no-pager" | "-l" | "--full" | "--no-block" | "--no-reload" | "--no-ask-password"
            | "--system" => {}
            "--now" => args.now = true,
            "--value" => args.only_value = true,
            "-a" | "--all" => args.all = true,
            "--no-legend" => args.no_legend = true,
            "--plain" => args.plain = true,
            "-p" | "--property" => args.properties.extend(lists(&value(&mut words))),
            "-t" | "--type" => args.kinds.extend(lists(&value(&mut words))),
            "--state" => args.states.extend(lists(&value(&mut words))),
            "--failed" => args.states.push("failed".to_owned()),
            "-n" | "--lines" => drop(value(&mut words)),
            "--version" => args.names.insert(0, "--version".to_owned()),
            option if option.starts_with('-') && option.len() > 1 => {
                return Err(format!("option {option}"));
            }
            _ => args.names.push(word.clone()),
        }
    }
    let verb = if args.names.is_empty() {
        "list-units".to_owned()
    } else {
        args.names.remove(0)
    };
    Ok((verb, args))
}

async fn run(invocation: &mut Invocation, verb: &str, args: &Args) -> u8 {
    match verb {
        "--version" => {
            invocation.print("systemd 252 (252.39-1~deb12u2)\n");
            0
        }
        "start" | "stop" | "restart" | "try-restart" | "reload" | "reload-or-restart" | "kill" => {
            for_each(invocation, verb, &args.names).await
        }
        "daemon-reload" | "daemon-reexec" => reload(invocation).await,
        "enable" | "disable" | "mask" | "unmask" | "reenable" => {
            let status = change_links(invocation, verb, args);
            if status == 0 && args.now {
                let action = if verb == "enable" { "start" } else { "stop" };
                return for_each(invocation, action, &args.names).await;
            }
            status
        }
        "is-active" | "is-failed" => show::is_in_state(invocation, verb, args),
        "is-enabled" => show::is_enabled(invocation, args),
        "show" => show::show(invocation, args),
        "status" => show::status(invocation, args),
        "cat" => show::cat(invocation, args),
        "reset-failed" => reset_failed(invocation, args),
        "list-units" => list::units(invocation, args),
        "list-jobs" if args.no_legend => list::jobs(invocation),
        "list-unit-files" => list::files(invocation, args),
        "is-system-running" => list::is_running(invocation),
        "get-default" => {
            invocation.print("multi-user.target\n");
            0
        }
        "reboot" | "poweroff" | "halt" => crate::program::power::ask(invocation, verb).await,
        "list-dependencies" => list::dependencies(invocation, args),
        other if VERBS.contains(&other) => invocation.not_simulated(&format!("verb {other}")),
        other => {
            invocation.complain(&format!("Unknown command verb {other}.\n"));
            1
        }
    }
}

/// Verbs of the real `systemctl` that are not simulated.
const VERBS: &[&str] = &[
    "add-requires",
    "add-wants",
    "bind",
    "cancel",
    "clean",
    "condreload",
    "condrestart",
    "condstop",
    "default",
    "edit",
    "emergency",
    "exit",
    "force-reload",
    "freeze",
    "get-property",
    "help",
    "hibernate",
    "import-environment",
    "isolate",
    "kexec",
    "link",
    "list-automounts",
    "list-machines",
    "list-paths",
    "list-sockets",
    "list-timers",
    "log-level",
    "log-target",
    "mount-image",
    "preset",
    "preset-all",
    "rescue",
    "revert",
    "service-log-level",
    "service-watchdogs",
    "set-default",
    "set-environment",
    "set-property",
    "show-environment",
    "suspend",
    "switch-root",
    "thaw",
    "unset-environment",
    "whoami",
];

/// Expands glob patterns to the names of matching loaded units. Other names are kept.
pub(crate) fn expand(invocation: &Invocation, names: &[String]) -> Vec<String> {
    let known = invocation.host(|host| {
        host.systemd
            .read
            .keys()
            .map(str::to_owned)
            .collect::<Vec<_>>()
    });
    let mut all = Vec::new();
    for name in names {
        if name.contains(['*', '?', '[']) {
            let fits = known.iter().filter(|one| fleet::pattern::fits(name, one));
            all.extend(fits.cloned());
        } else {
            all.push(name.clone());
        }
    }
    all
}

/// Returns the unit as systemd has loaded it.
pub(crate) fn unit(invocation: &Invocation, name: &str) -> std::sync::Arc<Unit> {
    invocation.host(|host| {
        let files = host.files.clone();
        host.systemd.unit(&files, name)
    })
}

async fn for_each(invocation: &mut Invocation, verb: &str, names: &[String]) -> u8 {
    if names.is_empty() {
        invocation.complain("Too few arguments.\n");
        return 1;
    }
    let mut status = 0;
    for name in expand(invocation, names) {
        let name = full_name(&name);
        if invocation.credentials.uid != 0 {
            invocation.complain(&format!(
                "Failed to {verb} {name}: Access denied\nSee system logs and 'systemctl status \
                 {name}' for details.\n"
            ));
            status = 4;
            continue;
        }
        if verb != "kill" && needs_reload(invocation, &name) {
            invocation.complain(&format!(
                "Warning: The unit file, source configuration file or drop-ins of {name} changed \
                 on disk. Run 'systemctl daemon-reload' to reload units.\n"
            ));
        }
        let ended = match verb {
            "start" => start(invocation, &name).await,
            "stop" => stop(invocation, &name).await,
            "kill" => jobs::kill(invocation, &name).await,
            "reload" | "reload-or-restart" => jobs::reload(invocation, &name, verb).await,
            "try-restart" => match unit_is_active(invocation, &name) {
                true => restart(invocation, &name).await,
                false => Ok(()),
            },
            _ => restart(invocation, &name).await,
        };
        if let Err(refused) = ended {
            invocation.complain(&refused.text);
            status = refused.status;
        }
    }
    status
}

fn needs_reload(invocation: &Invocation, name: &str) -> bool {
    invocation.host(|host| host.systemd.needs_reload(&host.files, name))
}

fn unit_is_active(invocation: &Invocation, name: &str) -> bool {
    let unit = unit(invocation, name);
    invocation.host(|host| host.systemd.is_active(&unit.name))
}

async fn reload(invocation: &mut Invocation) -> u8 {
    if invocation.credentials.uid != 0 {
        invocation.complain("Failed to reload daemon: Access denied\n");
        return 1;
    }
    invocation
        .spend(fleet::time::of("systemctl daemon-reload"))
        .await;
    invocation.host(|host| {
        let files = host.files.clone();
        host.systemd.reload(&files);
    });
    0
}

fn reset_failed(invocation: &mut Invocation, args: &Args) -> u8 {
    let mut status = 0;
    if args.names.is_empty() {
        invocation.host(|host| {
            for (name, mut state) in (*host.systemd.states).clone() {
                state.clear_failure();
                host.systemd.set_state(&name, state);
            }
        });
    }
    for name in expand(invocation, &args.names) {
        let unit = unit(invocation, &name);
        let is_loaded = invocation.host(|host| {
            let is_loaded = unit.load != Load::NotFound;
            let mut state = host.systemd.state(&unit.name);
            if is_loaded || host.systemd.states.contains_key(&unit.name) {
                state.clear_failure();
                host.systemd.set_state(&unit.name, state);
            }
            is_loaded
        });
        if !is_loaded {
            let name = full_name(&name);
            invocation.complain(&format!(
                "Failed to reset failed state of unit {name}: Unit {name} not loaded.\n"
            ));
            status = 1;
        }
    }
    status
}

/// Prints messages about symlinks to stderr. Uses `->` for the arrow in a non-UTF-8 locale, and CRLF on a terminal.
fn tell(invocation: &mut Invocation, said: &str) {
    if said.is_empty() {
        return;
    }
    let mut names = ["LC_ALL", "LC_CTYPE", "LANG"].into_iter();
    let locale = names.find_map(|name| invocation.variable(name).filter(|value| !value.is_empty()));
    let has_arrows = locale.is_none_or(|locale| locale.to_uppercase().contains("UTF"));
    let said = match has_arrows {
        true => said.to_owned(),
        false => said.replace('→', "->"),
    };
    if invocation.stderr.is_terminal() {
        invocation.complain(&said.replace('\n', "\r\n"));
    } else {
        invocation.complain(&said);
    }
}

/// Creates or removes the symlinks that enable or mask units.
fn change_links(invocation: &mut Invocation, verb: &str, args: &Args) -> u8 {
    let now = invocation.now();
    for name in &args.names {
        let name = full_name(name);
        if invocation.credentials.uid != 0 {
            invocation.complain(&format!("Failed to {verb} unit: Access denied\n"));
            return 1;
        }
        let said = invocation.host(|host| {
            let files = &mut host.files;
            match verb {
                "enable" | "reenable" => enable(files, &name, now),
                "disable" => disable(files, &name, now),
                "mask" => mask(files, &name, now),
                _ => Ok(unmask(files, &name, now)),
            }
        });
        match said {
            Ok(said) if !args.is_quiet => tell(invocation, &said),
            Ok(_) => {}
            Err(said) => {
                invocation.complain(&said);
                return 1;
            }
        }
        // These verbs imply a `daemon-reload`.
        invocation.host(|host| {
            let files = host.files.clone();
            host.systemd.reload(&files);
        });
    }
    0
}

type Files = fleet::files::Files;

fn enable(files: &mut Files, name: &str, now: Duration) -> Result<String, String> {
    let unit = Systemd::on_disk(files, name);
    match unit.load {
        Load::NotFound => {
            return Err(format!(
                "Failed to enable unit: Unit file {name} does not exist.\n"
            ));
        }
        Load::Masked => {
            let path = unit.fragment.unwrap_or_default();
            return Err(format!(
                "Failed to enable unit: Unit file {path} is masked.\n"
            ));
        }
        Load::Loaded | Load::BadSetting => {}
    }
    let mut said = String::new();
    for (link, target) in systemd::install_links(&unit) {
        said.push_str(&make_link(files, &link, &target, now));
    }
    Ok(said)
}

fn disable(files: &mut Files, name: &str, now: Duration) -> Result<String, String> {
    let root = Credentials::root();
    let unit = Systemd::on_disk(files, name);
    if unit.load == Load::NotFound {
        return Err(format!(
            "Failed to disable unit: Unit file {name} does not exist.\n"
        ));
    }
    let mut said = String::new();
    for (link, _) in systemd::install_links(&unit) {
        if files.stat(&link, Follow::No, &root).is_ok()
            && files.remove_file(&link, &root, now).is_ok()
        {
            said.push_str(&format!("Removed \"{link}\".\n"));
        }
    }
    Ok(said)
}

fn mask(files: &mut Files, name: &str, now: Duration) -> Result<String, String> {
    let path = format!("/etc/systemd/system/{name}");
    let mut said = String::new();
    if !systemd::is_known(files, name) {
        said = format!("Unit {name} does not exist, proceeding anyway.\n");
    }
    let root = Credentials::root();
    let is_masked = Systemd::on_disk(files, name).load == Load::Masked;
    let found = files.stat(&path, Follow::No, &root);
    if found.is_ok_and(|found| found.target.is_none()) {
        return Err(format!(
            "Failed to mask unit: File {path} already exists.\n"
        ));
    }
    if !is_masked {
        said.push_str(&make_link(files, &path, "/dev/null", now));
    }
    Ok(said)
}

fn unmask(files: &mut Files, name: &str, now: Duration) -> String {
    let root = Credentials::root();
    let path = format!("/etc/systemd/system/{name}");
    let target = files
        .stat(&path, Follow::No, &root)
        .ok()
        .and_then(|stat| stat.target);
    let is_masked = target.as_deref() == Some("/dev/null");
    if is_masked && files.remove_file(&path, &root, now).is_ok() {
        return format!("Removed \"{path}\".\n");
    }
    String::new()
}

fn make_link(files: &mut Files, link: &str, target: &str, now: Duration) -> String {
    let root = Credentials::root();
    if let Ok(stat) = files.stat(link, Follow::No, &root) {
        if stat.target.as_deref() == Some(target) {
            return String::new();
        }
        // An existing file or link is replaced, even without `--force`.
        let _ = files.remove_file(link, &root, now);
    }
    let (directory, _) = fleet::files::split(link);
    let made = files
        .make_dirs(directory, 0o755, &root, now)
        .and_then(|()| files.link_symbolic(target, link, &root, now));
    match made {
        Ok(()) => format!("Created symlink {link} → {target}.\n"),
        Err(errno) => format!("Failed to create symlink {link}: {errno}\n"),
    }
}

/// `deb-systemd-helper`: manages the symlinks of units when packages are installed or removed.
fn helper(invocation: &mut Invocation) -> BoxFuture<'_, u8> {
    Box::pin(async move {
        let mut words: Vec<String> = invocation.arguments.clone();
        words.retain(|word| word != "--quiet");
        let Some((verb, units)) = words.split_first() else {
            return invocation.not_simulated("no verb");
        };
        let now = invocation.now();
        for name in units {
            let name = full_name(name);
            let said = invocation.host(|host| {
                let files = &mut host.files;
                // Only `enable` prints anything, because the real helper delegates it to `systemctl preset`.
                match verb.as_str() {
                    "enable" => return enable(files, &name, now).unwrap_or_default(),
                    "update-state" => drop(enable(files, &name, now)),
                    "mask" => drop(mask(files, &name, now)),
                    "unmask" => drop(unmask(files, &name, now)),
                    "purge" => drop(purge(files, &name, now)),
                    "disable" => drop(disable(files, &name, now)),
                    _ => {}
                }
                String::new()
            });
            tell(invocation, &said);
        }
        let known = [
            "enable",
            "disable",
            "mask",
            "unmask",
            "purge",
            "update-state",
        ];
        match verb.as_str() {
            verb if known.contains(&verb) => 0,
            "was-enabled" | "debian-installed" => 0,
            other => invocation.not_simulated(&format!("verb {other}")),
        }
    })
}

/// Removes the `.wants` symlinks of a purged unit. Returns whether any was removed.
fn purge(files: &mut Files, name: &str, now: Duration) -> bool {
    let root = Credentials::root();
    let mut links = Vec::new();
    files.visit("/etc/systemd/system", &mut |path, node| {
        let is_link = matches!(node.kind, fleet::files::Kind::Link(_));
        if is_link && path.ends_with(&format!("/{name}")) && path.contains(".wants/") {
            links.push(path.to_owned());
        }
    });
    // Remove the drop-in directory only if it is empty.
    let _ = files.remove_dir(&format!("/etc/systemd/system/{name}.d"), &root, now);
    let removed = links
        .iter()
        .filter(|link| files.remove_file(link, &root, now).is_ok());
    removed.count() > 0
}

/// `deb-systemd-invoke`: starts and stops services for maintainer scripts, skipping masked units.
fn invoke(invocation: &mut Invocation) -> BoxFuture<'_, u8> {
    Box::pin(async move {
        let words = invocation.arguments.clone();
        let Some((verb, units)) = words.split_first() else {
            return invocation.not_simulated("no verb");
        };
        for name in units {
            let unit = unit(invocation, name);
            if unit.load == Load::Masked {
                continue;
            }
            let ended = match verb.as_str() {
                "start" => start(invocation, &unit.name).await,
                "stop" => stop(invocation, &unit.name).await,
                "restart" | "try-restart" => restart(invocation, &unit.name).await,
                other => return invocation.not_simulated(&format!("verb {other}")),
            };
            if let Err(refused) = ended {
                invocation.complain(&refused.text);
                return refused.status;
            }
        }
        0
    })
}
