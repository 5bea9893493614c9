//! Lets a real API server answer in place of the fake, so that tests can compare the two.

use std::fmt;
use std::sync::Arc;

use super::{Kubelet, Kubernetes};
use crate::http::{Answer, Request};

type Forward = dyn Fn(&Request, &[Kubelet]) -> Answer + Send + Sync;

#[derive(Clone)]
pub(super) struct Upstream(pub(super) Arc<Forward>);

impl Kubernetes {
    /// Passes all later requests to `forward`, with the current state of the kubelets.
    pub fn forward_to(
        &mut self,
        forward: impl Fn(&Request, &[Kubelet]) -> Answer + Send + Sync + 'static,
    ) {
        self.upstream = Some(Upstream(Arc::new(forward)));
    }
}

impl fmt::Debug for Upstream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Upstream")
    }
}

impl PartialEq for Upstream {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for Upstream {}
