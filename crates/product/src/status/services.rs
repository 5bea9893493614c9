//! Warns of services that lack replicas. They do not make the cluster itself unhealthy.

use phase::Finding;

use super::Survey;
use crate::check_id::CheckId;
use crate::drain::workloads::list;

const HINT: &str = "see `docker service ps --no-trunc NAME` on a manager; \
    `docker service update --force NAME` replaces tasks that the swarm has given up on";

pub(super) fn finding(survey: &Survey) -> Option<Finding> {
    Some(match survey.services.as_ref()? {
        Ok(lacking) if lacking.is_empty() => return None,
        Ok(lacking) => {
            let message = format!("services lack replicas: {}", list(lacking.iter(), ", "));
            CheckId::MissingReplicas.warning(None, message, HINT)
        }
        Err(failure) => {
            let message = format!("the state of the services is unknown: {failure}");
            CheckId::WorkloadsUnknown.warning(None, message, "see `docker service ls` on a manager")
        }
    })
}
