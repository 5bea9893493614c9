//! `dockerd` as users call it: `--validate` and `--version`. Engines are started by their services.

use futures_util::future::BoxFuture;

use super::{Invocation, Program};
use fleet::daemon::seam;
use fleet::engine::build::Maker;
use fleet::engine::settings::{Flags, Settings};

pub(crate) const PROGRAMS: &[Program] = &[Program {
    name: "dockerd",
    run: dockerd,
}];

fn dockerd(invocation: &mut Invocation) -> BoxFuture<'_, u8> {
    Box::pin(async move {
        let version = invocation.host(|host| seam::version_of(&host.packages));
        match run(invocation, &version).await {
            Ok(status) => status,
            Err(said) => {
                invocation.complain(&said);
                1
            }
        }
    })
}

async fn run(invocation: &mut Invocation, version: &str) -> Result<u8, String> {
    let flags = Flags::parse(&invocation.arguments, version)?;
    if flags.has("help") {
        return Ok(invocation.not_simulated("the option --help"));
    }
    if flags.has("version") {
        let maker = invocation.host(|host| Maker::of(&host.packages));
        let build = invocation.world(|world| world.build(version, maker));
        let (version, commit) = (build.version, build.commit);
        invocation.print(&format!("Docker version {version}, build {commit}\n"));
        return Ok(0);
    }
    if !flags.has("validate") {
        return Ok(invocation.not_simulated("an engine that no service starts"));
    }
    let found = match flags.file() {
        "/dev/stdin" => Ok(invocation.read_input().await.into()),
        file => invocation.opener().content(&invocation.path(file)),
    };
    Settings::read(found, &flags)?;
    invocation.complain("configuration OK");
    Ok(0)
}
