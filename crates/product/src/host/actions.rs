//! Executes the actions from `configurer` on hosts.

use configurer::Next;
use configurer::action::Action;
use phase::{Context, Failure, HostId};

use crate::host::reboot::{Request, reboot};
use crate::run::ClusterDomain;
use crate::run::failure::explain_action;

/// Executes actions in order, and stops at the first failure. If an action requires a reboot, the
/// host reboots before the next action.
pub async fn execute(
    cx: &Context<ClusterDomain>,
    host: HostId,
    actions: &[Action],
) -> Result<(), Failure> {
    for action in actions {
        let carried_out = configurer::carry_out(cx.run.host(host)?, action).await;
        follow(
            cx,
            host,
            carried_out.map_err(|error| explain_action(&error))?,
        )
        .await?;
    }
    Ok(())
}

/// Reboots the host if the preceding action requires it.
pub async fn follow(cx: &Context<ClusterDomain>, host: HostId, next: Next) -> Result<(), Failure> {
    match next {
        Next::Nothing => Ok(()),
        Next::Reboot { booted, has_begun } => {
            let request = if has_begun {
                Request::Sent
            } else {
                Request::NotSent
            };
            reboot(cx, host, &booted, request).await
        }
    }
}

/// Like [`execute`], for slow actions: reports each action as progress.
pub async fn execute_with_progress(
    cx: &Context<ClusterDomain>,
    host: HostId,
    actions: &[Action],
) -> Result<(), Failure> {
    for action in actions {
        cx.progress(host, action.what());
        execute(cx, host, std::slice::from_ref(action)).await?;
    }
    Ok(())
}
