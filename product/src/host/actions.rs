//! Carries out on hosts what `configurer` has decided.

use configurer::Next;
use configurer::action::Action;
use phase::{Context, Failure, HostId};

use crate::host::reboot::reboot;
use crate::run::MkeDomain;
use crate::run::failure::explain_action;

/// Carries actions out, one after the other. A host that needs a reboot gets it before the next one.
///
/// # Errors
///
/// Fails at the first that fails.
pub async fn execute(
    cx: &Context<MkeDomain>,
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

/// Does what has to follow an action.
///
/// # Errors
///
/// Fails where a reboot does.
pub async fn follow(cx: &Context<MkeDomain>, host: HostId, next: Next) -> Result<(), Failure> {
    match next {
        Next::Nothing => Ok(()),
        Next::Reboot { booted, has_begun } => reboot(cx, host, booted, has_begun).await,
    }
}

/// Carries actions out that take long, and reports each as progress.
///
/// # Errors
///
/// Fails at the first that fails.
pub async fn carry_out_with_progress(
    cx: &Context<MkeDomain>,
    host: HostId,
    actions: &[Action],
) -> Result<(), Failure> {
    for action in actions {
        cx.progress(host, action.what());
        execute(cx, host, std::slice::from_ref(action)).await?;
    }
    Ok(())
}
