//! Lists a product's Docker objects, so that cleanup removes only those created by a failed step.

use std::collections::BTreeSet;
use std::time::Duration;

use phase::{Context, Failure, HostId, Polled, Polling};
use rig::{Command, Effect};

use crate::facts::{Inventory, Object};
use crate::run::ClusterDomain;
use crate::run::failure::Classify as _;
use crate::run::retry::run_with_retry;
use crate::tool::names::{is_mke_name, is_msr_name};

const LIST: &str = include_str!("scripts/list_objects.sh");

/// Timeout for removal, which is retried because agents may create containers while shutting down.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(300);

/// Object kinds in removal order. An object may use or recreate objects of the kinds after it.
const KINDS: [&str; 5] = ["service", "container", "volume", "config", "secret"];

/// A product whose objects can be listed. Only Linux hosts are supported.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Product {
    Mke,
    Msr,
}

impl Product {
    fn owns(self, name: &str) -> bool {
        match self {
            Self::Mke => is_mke_name(name),
            Self::Msr => is_msr_name(name),
        }
    }
}

/// Lists the objects on a host whose names match the product.
pub(crate) async fn list(
    cx: &Context<ClusterDomain>,
    id: HostId,
    product: Product,
) -> Result<Inventory, Failure> {
    let command = Command::script(LIST, Effect::Read)
        .arg(match product {
            Product::Mke => "swarm",
            Product::Msr => "host",
        })
        .title("list containers and volumes")
        .timeout(Duration::from_secs(60))
        .docker();
    let output = run_with_retry(cx, id, "cannot list containers and volumes", command).await?;
    let object = |line: &str| {
        let (kind, names) = line.split_once(' ')?;
        let kind = KINDS.into_iter().find(|known| *known == kind)?;
        // A linked container has several names.
        let name = names.split(',').find(|name| !name.contains('/'))?;
        let name = name.to_owned();
        product.owns(&name).then_some(Object { kind, name })
    };
    Ok(output.stdout_text().lines().filter_map(object).collect())
}

/// Removes the product's objects that match `selects`, and logs their names. Returns whether any
/// object matched.
pub(crate) async fn remove(
    cx: &Context<ClusterDomain>,
    id: HostId,
    product: Product,
    selects: impl Fn(&Object) -> bool + Sync,
) -> Result<bool, Failure> {
    let selected = || async {
        let all = list(cx, id, product).await?.into_iter();
        Ok::<Inventory, Failure>(all.filter(&selects).collect())
    };
    if selected().await?.is_empty() {
        return Ok(false);
    }
    let what = "containers and volumes to be removed";
    let removed = cx.wait_until(id, what, Polling::until(REMOVAL_TIMEOUT), || async {
        let left = selected().await?;
        let names = |kind: &str| -> BTreeSet<&str> {
            let of_kind = left.iter().filter(|object| object.kind == kind);
            of_kind.map(|object| object.name.as_str()).collect()
        };
        let Some(kind) = KINDS.into_iter().find(|kind| !names(kind).is_empty()) else {
            return Ok(Polled::Done(true));
        };
        let listed = Vec::from_iter(names(kind)).join(", ");
        cx.progress(id, format!("removing {kind}s: {listed}"));
        let command = match kind {
            "container" => Command::change("docker").args(["rm", "--force"]),
            _ => Command::change("docker").args([kind, "rm"]),
        };
        let command = command.args(names(kind)).timeout(REMOVAL_TIMEOUT).docker();
        Ok(match cx.run.host(id)?.run(command).await {
            Ok(_) => Polled::NotYet(format!("{kind}s were removed")),
            Err(error) => error.polled(),
        })
    });
    removed.await
}
