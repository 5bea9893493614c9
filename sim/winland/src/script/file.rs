//! Scripts that read, write, transfer and remove files.

use fleet::files::Credentials;
use futures_util::future::BoxFuture;
use sha2::{Digest as _, Sha256};

use super::Script;
use crate::call::{Call, Outcome};

pub(super) const SCRIPTS: &[Script] = &[
    Script {
        name: "read_file",
        run: read,
    },
    Script {
        name: "write_file",
        run: write,
    },
    Script {
        name: "remove_paths",
        run: remove,
    },
    Script {
        name: "remove_partial_copies",
        run: remove_partial_copies,
    },
    Script {
        name: "remove_own_path",
        run: remove_own,
    },
    Script {
        name: "remove_empty_directories",
        run: remove_empty,
    },
    Script {
        name: "receive_file",
        run: receive,
    },
    Script {
        name: "send_file",
        run: send,
    },
];

pub(super) fn sum(bytes: &[u8]) -> String {
    hex::encode(Sha256::digest(bytes))
}

fn read(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        let Some(content) = call.read(call.argument(0)) else {
            return Ok(44);
        };
        // The client may be gone.
        let _ = call.stdout.write_content(&content).await;
        Ok(0)
    })
}

fn write(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        let (path, wanted) = (call.argument(0), call.argument(3));
        let old = call.read(path);
        if old.is_some_and(|old| sum(&old.whole()) == wanted) {
            call.say("same").await;
            return Ok(0);
        }
        let content = call.rest().await;
        if sum(&content) != wanted {
            return Err("the content arrived incomplete".to_owned());
        }
        call.write(path, content)?;
        call.say("written").await;
        Ok(0)
    })
}

fn remove(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        for path in &call.arguments {
            call.remove(path)?;
        }
        Ok(0)
    })
}

fn remove_partial_copies(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        for path in &call.arguments {
            let (directory, file) = path.rsplit_once(['\\', '/']).unwrap_or_default();
            let place = call.place(directory);
            let names = call.on_host(|host| host.files.list(&place, &Credentials::root()));
            for name in names.unwrap_or_default() {
                if let Some((stem, process)) = name.rsplit_once(".launchpad-")
                    && stem.eq_ignore_ascii_case(file)
                    && process.parse::<u32>().is_ok()
                {
                    call.remove(&format!("{directory}\\{name}"))?;
                }
            }
        }
        Ok(0)
    })
}

fn remove_own(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        remove_own_path(call, call.argument(0))?;
        Ok(0)
    })
}

/// Removes a file or directory, and then its parent if that is empty.
pub(super) fn remove_own_path(call: &Call, path: &str) -> Result<(), String> {
    call.remove(path)?;
    let (above, _) = path.rsplit_once('\\').unwrap_or_default();
    remove_if_empty(call, above)
}

fn remove_empty(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        for path in &call.arguments {
            remove_if_empty(call, path)?;
        }
        Ok(0)
    })
}

fn remove_if_empty(call: &Call, directory: &str) -> Result<(), String> {
    let place = call.place(directory);
    let names = call.on_host(|host| host.files.list(&place, &Credentials::root()));
    match names.is_ok_and(|names| names.is_empty()) {
        true => call.remove(directory),
        false => Ok(()),
    }
}

/// Returns the state of a path, as `Get-PathState` in the discovery script prints it.
pub(super) fn state(call: &Call, path: &str) -> String {
    let exists = |path: &str| {
        let place = call.place(path);
        call.on_host(|host| host.files.exists(&place))
    };
    if let Some(content) = call.read(path) {
        return format!("file:{}", sum(&content.whole()));
    }
    if exists(path) {
        return "directory".to_owned();
    }
    let mut above = path
        .rmatch_indices('\\')
        .map(|(end, _)| &path[..end])
        .enumerate();
    match above.find(|(_, directory)| exists(directory)) {
        Some((missing, found)) if call.read(found).is_none() => format!("absent:{missing}"),
        Some(_) | None => "blocked".to_owned(),
    }
}

/// Strips a leading `~/` or `~\`, because relative paths already start at the home directory.
fn from_home(path: &str) -> &str {
    path.strip_prefix("~/")
        .or_else(|| path.strip_prefix("~\\"))
        .unwrap_or(path)
}

fn is_file_name(name: &str) -> bool {
    let stem = name.split('.').next().unwrap_or_default().to_uppercase();
    let is_device = matches!(
        stem.as_bytes(),
        b"CON"
            | b"PRN"
            | b"AUX"
            | b"NUL"
            | [b'C', b'O', b'M', b'1'..=b'9']
            | [b'L', b'P', b'T', b'1'..=b'9']
    );
    !is_device && !name.contains(['<', '>', ':', '"', '/', '\\', '|', '?', '*'])
}

fn receive(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        let path = from_home(call.argument(0));
        let size: u64 = call.argument(3).parse().unwrap_or_default();
        let is_directory = |place: &str| {
            call.on_host(|host| {
                let root = fleet::files::Credentials::root();
                let stat = host.files.stat(place, fleet::files::Follow::Yes, &root);
                stat.is_ok_and(|stat| !stat.is_file())
            })
        };
        let mut place = call.place(path);
        if path.ends_with(['/', '\\']) || is_directory(&place) {
            let name = call.argument(1);
            if !is_file_name(name) {
                return Err(format!(
                    "{name} is not a valid file name on Windows; add a name to the target"
                ));
            }
            place = call.place(&format!("{path}/{name}"));
        }
        let path = fleet::windows::path_of(&place);
        if is_directory(&place) {
            return Err(format!("{path} is a directory"));
        }
        let old = call.read(&path).filter(|old| old.size() == size);
        match old {
            Some(old) => call.say(format!("there {}", sum(&old.whole()))).await,
            None => call.say("new").await,
        }
        if call.next_chunk().await.as_deref() == Some(b"keep\n") {
            call.say(format!("same {path}")).await;
            return Ok(0);
        }
        let (mut content, mut last) = (Vec::new(), call.next_chunk().await.unwrap_or_default());
        while let Some(piece) = call.next_chunk().await {
            content.extend(std::mem::replace(&mut last, piece));
        }
        if content.len() as u64 != size {
            return Err("the file arrived incomplete".to_owned());
        }
        let arrived = sum(&content);
        if arrived.as_bytes() != last.trim_ascii_end() {
            call.say(arrived).await;
            return Ok(45);
        }
        call.write(&path, content)?;
        call.say(format!("written {path}")).await;
        Ok(0)
    })
}

fn send(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        let path = from_home(call.argument(0));
        let Some(content) = call.read(path) else {
            let place = call.place(path);
            let path = fleet::windows::path_of(&place);
            let said = match call.on_host(|host| host.files.exists(&place)) {
                true => format!("{path} is not a file"),
                false => format!("there is no {path}"),
            };
            call.complain(said).await;
            return Ok(44);
        };
        call.say(format!("{} 644", sum(&content.whole()))).await;
        // The client may be gone.
        let _ = call.stdout.write_content(&content).await;
        Ok(0)
    })
}
