//! Scripts that transfer engine packages to air-gapped hosts, as `tar.exe` archives.

use fleet::files::{Archive, Content, Member};
use futures_util::future::BoxFuture;

use super::Script;
use super::engine::save_installer;
use super::file::remove_own_path;
use crate::call::{Call, Outcome};
use crate::installer::{self, Mode};

pub(super) const SCRIPTS: &[Script] = &[
    Script {
        name: "collect_packages",
        run: collect,
    },
    Script {
        name: "receive_packages",
        run: receive,
    },
];

fn collect(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        let directory = call.argument(0).to_owned();
        let outcome = collect_in(call, &directory).await;
        remove_own_path(call, &directory)?;
        outcome
    })
}

async fn collect_in(call: &Call, directory: &str) -> Outcome {
    let path = format!(r"{directory}\install.ps1");
    let status = save_installer(call, &path, [call.argument(1), call.argument(2)]).await?;
    if status != 0 {
        return Ok(status);
    }
    let source = [call.argument(3), call.argument(4)];
    let (outcome, said) = installer::run(call, &path, Mode::DownloadOnly(directory), source).await;
    for line in said {
        call.complain(line).await;
    }
    let status = outcome?;
    if status != 0 {
        return Ok(status);
    }
    match pack(
        call,
        directory,
        &["install.ps1", "docker.zip", "containerd.zip"],
    ) {
        Ok(archive) => {
            // The client may be gone.
            let _ = call.stdout.write_content(&archive).await;
            Ok(0)
        }
        Err(said) => {
            call.complain(said).await;
            Ok(1)
        }
    }
}

/// `tar.exe -cf`.
fn pack(call: &Call, directory: &str, names: &[&str]) -> Result<Content, String> {
    let member = |name: &&str| {
        let content = call.read(&format!(r"{directory}\{name}"));
        let content = content
            .ok_or_else(|| format!("tar: {name}: Couldn't find file: No such file or directory"))?;
        Ok(Member::file(*name, content, 0))
    };
    let members: Result<Vec<Member>, String> = names.iter().map(member).collect();
    Ok(Content::Archive(Archive::new(members?).into()))
}

fn receive(call: &mut Call) -> BoxFuture<'_, Outcome> {
    Box::pin(async move {
        let directory = call.argument(0).to_owned();
        let content = call.rest().await;
        let unpacked = unpack(call, &directory, &content.into());
        if unpacked.is_err() {
            remove_own_path(call, &directory)?;
        }
        unpacked.map(|()| 0)
    })
}

/// `tar.exe -xf`.
fn unpack(call: &Call, directory: &str, content: &Content) -> Result<(), String> {
    let archive = Archive::read(content);
    let archive = archive.map_err(|_damage| "the packages cannot be unpacked")?;
    for member in archive.members() {
        let path = format!(r"{directory}\{}", member.name);
        call.write(&path, member.content.clone())?;
    }
    Ok(())
}
