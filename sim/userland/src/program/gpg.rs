//! The subset of `gpg` that handles repository keys. A simulated key is text that contains its fingerprint.

use futures_util::future::BoxFuture;

use super::{Invocation, Program};
use fleet::packages::armour::{BEGIN, keys};
use fleet::packages::rpm::version::compare;

pub(crate) const PROGRAMS: &[Program] = &[Program {
    name: "gpg",
    run: gpg,
}];

fn gpg(invocation: &mut Invocation) -> BoxFuture<'_, u8> {
    Box::pin(async move {
        invocation.spend(fleet::time::of("gpg")).await;
        let (mut verb, mut output, mut files) = (None, None, Vec::new());
        let arguments = invocation.arguments.clone();
        let mut words = arguments.iter();
        while let Some(word) = words.next() {
            match word.as_str() {
                "--batch"
                | "--quiet"
                | "-q"
                | "--no-tty"
                | "--yes"
                | "--with-colons"
                | "--with-fingerprint"
                | "--no-default-keyring" => {}
                "--show-keys" | "--dearmor" | "--import" => verb = Some(word.clone()),
                "--output" | "-o" => output = words.next().cloned(),
                "--homedir" => drop(words.next()),
                word if word.starts_with('-') && word != "-" => {
                    return invocation.not_simulated(&format!("option {word}"));
                }
                word => files.push(word.to_owned()),
            }
        }
        if verb.as_deref() == Some("--show-keys") {
            if is_old(invocation) {
                invocation.complain("gpg: invalid option \"--show-keys\"\n");
                return 2;
            }
            make_home(invocation);
        }
        let bytes = match files.first() {
            None => Ok(invocation.read_input().await),
            Some(path) => invocation.read_file(path),
        };
        let bytes = match bytes {
            Ok(bytes) => bytes,
            Err(errno) => {
                let path = files.first().cloned().unwrap_or_default();
                invocation.complain(&format!("gpg: can't open '{path}': {errno}\n"));
                return 2;
            }
        };
        let text = String::from_utf8_lossy(&bytes).into_owned();
        match verb.as_deref() {
            Some("--show-keys") => show(invocation, &text),
            // Without a command, gpg infers the action from the file.
            None if !files.is_empty() => show(invocation, &text),
            Some("--dearmor") => dearmour(invocation, &text, output.as_deref()),
            _ => invocation.not_simulated("no command, or --import"),
        }
    })
}

/// Returns whether the installed version lacks `--show-keys`. It is missing in 2.2.4 and present in 2.2.19.
fn is_old(invocation: &Invocation) -> bool {
    let own = invocation.host(|host| {
        let names = ["gpg", "gnupg", "gnupg2", "gpg2"].iter();
        let mut found = names.filter_map(|name| host.packages.get(name));
        found.next().map(|one| one.package.version.clone())
    });
    own.is_some_and(|own| compare(&own, "2.2.8").is_lt())
}

/// Creates `~/.gnupg` on first use and reports that, unless `--quiet` or `GNUPGHOME` is set.
fn make_home(invocation: &mut Invocation) {
    let own = invocation.variable("GNUPGHOME").is_some();
    let home = invocation.variable("HOME").unwrap_or("/root").to_owned();
    let home = format!("{home}/.gnupg");
    let is_quiet = ["--quiet", "-q"]
        .iter()
        .any(|word| invocation.arguments.iter().any(|one| one == word));
    if own || is_quiet || invocation.host(|host| host.files.exists(&home)) {
        return;
    }
    let made = invocation.files(|files, who, now| {
        files.make_dirs(&home, 0o700, who, now)?;
        files.write(&format!("{home}/pubring.kbx"), "", 0o600, who, now)?;
        files.write(&format!("{home}/trustdb.gpg"), "", 0o600, who, now)
    });
    if made.is_ok() {
        invocation.complain(&format!(
            "gpg: directory '{home}' created\ngpg: keybox '{home}/pubring.kbx' created\ngpg: \
             {home}/trustdb.gpg: trustdb created\n"
        ));
    }
}

fn show(invocation: &mut Invocation, text: &str) -> u8 {
    let keys = keys(text);
    if keys.is_empty() {
        invocation.complain("gpg: no valid OpenPGP data found.\n");
        return 2;
    }
    let is_for_programs = invocation
        .arguments
        .iter()
        .any(|word| word == "--with-colons");
    for key in keys {
        if is_for_programs {
            let short = key.get(24..).unwrap_or_default();
            invocation.print(&format!(
                "pub:-:3072:1:{short}:1795640000:::-:::scSC::::::23::0:\nfpr:::::::::{key}:\n"
            ));
            continue;
        }
        invocation.print(&format!(
            "pub   rsa3072 2026-11-25 [SC]\n      {key}\nuid                      Package \
             repository\n\n"
        ));
    }
    0
}

fn dearmour(invocation: &mut Invocation, text: &str, output: Option<&str>) -> u8 {
    let keys = keys(text);
    if !text.contains(BEGIN) || keys.is_empty() {
        invocation.complain("gpg: no valid OpenPGP data found.\ngpg: dearmoring failed: eof\n");
        return 2;
    }
    // Pad to the size of a keyring with an RSA key. Only the fingerprints are ever read.
    let ring = format!("{}\n{:861}", keys.join("\n"), "");
    match output {
        None => invocation.print(&ring),
        Some(path) => {
            if let Err(errno) = invocation.write_file(path, ring.into_bytes()) {
                invocation.complain(&format!("gpg: can't create '{path}': {errno}\n"));
                return 2;
            }
        }
    }
    0
}
